"""A node without data of its own notices that a migration has dropped its tables."""

from secrets import token_hex

import pytest
import sqlalchemy as sa
from accordant_runtime import HostOptions, ServiceError, start
from alembic.autogenerate import produce_migrations
from alembic.migration import MigrationContext
from alembic.operations import Operations

from generated import job_queue as jobs
from tests.command.running import run
from tests.embedding.tallies import tally
from tests.embedding.test_lost_tables import tables
from tests.embedding.test_submit import KINDS, TABLE, Database
from tests.host.modules import GENERATED

pytestmark = pytest.mark.filterwarnings("ignore:Skipped unsupported reflection")


@pytest.fixture(params=KINDS)
def database(request, tmp_path):
    return Database(request.param, tmp_path)


def use(database, module=jobs, **options):
    services = {"Database" if module is jobs else "Store": database.url}
    with start(module, role="Front", services=services, options=HostOptions(**options)):
        pass


def autogenerate(database):
    """Make and run Alembic's migration for an application without models."""
    url = database.url.replace("postgresql:", "postgresql+psycopg:")
    with sa.create_engine(url, poolclass=sa.NullPool).begin() as connection:
        context = MigrationContext.configure(connection)
        for step in produce_migrations(context, sa.MetaData()).upgrade_ops.ops:
            for operation in getattr(step, "ops", [step]):
                Operations(context).invoke(operation)


def drop(database, names):
    for (name,) in names:
        database.sql(f'DROP TABLE "{name}"' + ("" if database.kind == "sqlite" else " CASCADE"))


def drop_markers(database):
    """Leave the database as Accordant 0.10.0 has made it."""
    query = "SELECT viewname FROM pg_views"
    if database.kind == "sqlite":
        query = "SELECT name FROM sqlite_master"
    for (name,) in database.sql(query):
        if name.startswith("created$"):
            database.sql(f'DROP VIEW "{name}"')


def start_afresh(database, module=jobs):
    """See a start refused without a change, and follow the advice."""
    before = tables(database)
    for _ in range(2):
        with pytest.raises(ServiceError, match="has been dropped") as refusal:
            use(database, module)
    assert tables(database) == before
    for statement in str(refusal.value).rpartition("run: ")[2].split("; "):
        database.sql(statement)
    use(database, module)


@pytest.mark.regression
def test_a_service_that_alembic_has_dropped_starts_only_on_purpose(database):
    """This service has no variable, and so no view that would stop Alembic in PostgreSQL."""
    use(database, tally(), submissions=False)
    autogenerate(database)
    start_afresh(database, tally())


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("lost", ["all", "metadata"])
def test_one_advice_covers_all_that_remains(database, lost):
    use(database)
    before = sorted(tables(database))
    drop(database, before if lost == "all" else [("job_queue__database",)])
    start_afresh(database)
    assert sorted(tables(database)) == before


@pytest.mark.regression
def test_a_dropped_table_of_requests_is_created_only_on_purpose(database):
    use(database, tally())
    identity = database.sql("SELECT value FROM tally__store WHERE id = 'identity'")
    drop(database, [(TABLE,)])
    start_afresh(database, tally())
    assert (TABLE,) in tables(database)
    assert database.sql("SELECT value FROM tally__store WHERE id = 'identity'") == identity


@pytest.mark.parametrize("lost", ["tally__store", TABLE])
def test_the_tables_of_an_earlier_release_get_markers(database, lost):
    use(database, tally())
    drop_markers(database)
    use(database, tally())
    drop(database, [(lost,)])
    start_afresh(database, tally())


@pytest.mark.ci
def test_a_user_who_may_not_create_markers_opens_the_tables_of_an_earlier_release(tmp_path):
    database = Database("postgresql", tmp_path)
    use(database, tally())
    drop_markers(database)
    user = f"user_{token_hex(4)}"
    database.sql(
        f"""CREATE ROLE {user}; REVOKE CREATE ON SCHEMA public FROM PUBLIC;
        GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO {user}"""
    )
    database.url += f"?options=-c%20role%3D{user}"
    use(database, tally(), submissions=database.url)
    assert database.sql("SELECT viewname FROM pg_views WHERE schemaname = 'public'") == []


@pytest.mark.regression
def test_the_views_of_an_earlier_release_show_the_loss_too(tmp_path):
    database = Database("sqlite", tmp_path)
    use(database)
    drop_markers(database)
    autogenerate(database)
    start_afresh(database)


def test_a_rebound_service_needs_no_further_step(database):
    use(database)
    drop(database, tables(database))
    use(database, rebind={"Database": "old"})
    use(database)


@pytest.mark.ci
def test_the_command_refuses_a_dropped_service(tmp_path):
    database = Database("sqlite", tmp_path)
    use(database)
    autogenerate(database)
    node = "--id", "f1", "--role", "Front", "--data", tmp_path / "f1"
    result = run("node", GENERATED / "job_queue.py", *node, "--service", f"Database={database.url}")
    assert (result.code, "has been dropped" in result.err) == (2, True)
