"""Services on PostgreSQL as it is deployed: poolers, standbys, schemas and rights."""

import asyncio
import socket
from urllib.parse import quote

import pytest
from accordant_runtime.services.connection import ServiceError, Unknown
from accordant_runtime.services.engines import postgresql
from accordant_runtime.services.sql.transaction import Failure
from psycopg.conninfo import conninfo_to_dict

from tests.servers.postgresql import PASSWORD, PgBouncer, SynchronousPair, shared, wait_until
from tests.services.test_databases import (
    Gate,
    call,
    created,
    of_text,
    opened,
    opening,
    released,
    sql,
    variables,
)

pytestmark = pytest.mark.ci


def with_options(url, options):
    return f"{url}?options={quote(options)}"


def name_of(url):
    return url.rpartition("/")[2]


async def settings_at_commit(connection, *names):
    """Make a call, and return the values that settings have in its transaction."""
    run, found = connection._database.run, []

    def looking(statements):
        if statements[-1][0] == "COMMIT":
            found[:] = [rows[0][0] for rows in run([(f"SHOW {name}", ()) for name in names])]
        return run(statements)

    connection._database.run = looking
    await connection.call("add", ())
    connection._database.run = run
    return found


# --- PgBouncer ---


@pytest.fixture(scope="module")
def pooler():
    """All clients of a database share one session."""
    with PgBouncer(shared(), default_pool_size=1, ignore_startup_parameters="options") as one:
        yield one


@pytest.mark.regression
def test_nodes_share_a_pool_and_leave_nothing_in_it(pooler):
    url = pooler.url(shared().database())
    # PgBouncer itself gives each client its own `application_name`.
    settings = "SELECT pg_backend_pid(), name, setting FROM pg_settings "
    settings += "WHERE name <> 'application_name' "
    # The defaults of PL/pgSQL are listed only once a session has used it.
    settings += "AND NOT (name ^@ 'plpgsql.' AND source = 'default') ORDER BY name"
    before = sql(url, settings)

    async def main():
        connections = await asyncio.gather(*(opening(of_text(), url) for _ in range(3)))

        async def add(connection, first):
            await connection.call(first, ())
            return [await connection.call("add", ()) for _ in range(5)]

        totals = await asyncio.gather(*map(add, connections, ("go_left", "go_right", "go_left")))
        await asyncio.gather(*(connection.close() for connection in connections))
        assert sorted(total for some in totals for total in some) == list(range(1, 16))

    asyncio.run(main())
    assert sql(url, settings) == before
    assert sql(url, "SELECT name FROM pg_prepared_statements") == []


@pytest.mark.regression
@pytest.mark.parametrize(
    ("earlier", "isolation"), [(False, "read committed"), (True, "serializable")]
)
def test_what_other_clients_leave_in_the_pool_has_no_effect(pooler, earlier, isolation):
    direct = created(of_text(), earlier=True) if earlier else shared().database()
    url = pooler.url(direct)
    left = [
        # Earlier releases name their statements so.
        *(f'PREPARE "{verb}_{n}" AS SELECT 1' for verb in ("BEGIN", "SELECT") for n in range(40)),
        "CREATE TEMP TABLE tally__store__total (id text PRIMARY KEY, key text, value text)",
        "CREATE SCHEMA other",
        "SET search_path = other",
        "SET synchronous_commit = off",
        "SET lock_timeout = 0",
        "SET statement_timeout = '1min'",
        "SET client_min_messages = error",
        "SET default_transaction_isolation = 'repeatable read'",
    ]
    sql(url, ";".join(left))
    wanted = {
        "synchronous_commit": "on",
        "lock_timeout": "10s",
        "statement_timeout": "0",
        "client_min_messages": "warning",
        "row_security": "off",
        "transaction_isolation": isolation,
    }

    async def main():
        async with opened(of_text(), url) as connection:
            sql(url, "SET default_transaction_read_only = on")
            assert await settings_at_commit(connection, *wanted) == list(wanted.values())

    with released(earlier=earlier):
        asyncio.run(main())
    assert sql(direct, "SELECT value FROM public.tally__store__total") == [("1",)]


@pytest.mark.regression
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_the_url_changes_only_settings_that_are_not_required(pooler, pooled):
    direct = shared().database()
    sql(direct, 'CREATE SCHEMA "My, own"')
    url = pooler.url(direct) if pooled else direct
    options = r'-c lock_timeout=7s --statement-timeout=9min -csearch_path="My,\ own",public'
    options += " -c row_security=on -c synchronous_commit="
    names = "lock_timeout", "statement_timeout", "row_security", "synchronous_commit"

    async def main():
        for given, used in (("local", "on"), ("remote_apply", "remote_apply")):
            async with opened(of_text(), with_options(url, options + given)) as connection:
                assert await settings_at_commit(connection, *names) == ["7s", "9min", "off", used]

    asyncio.run(main())
    assert sql(direct, 'SELECT value FROM "My, own".tally__store__total') == [("2",)]


@pytest.mark.slow
def test_a_paused_client_gives_up_its_place_in_the_pool(pooler):
    url = pooler.url(shared().database())
    hasty = with_options(url, "-c idle_in_transaction_session_timeout=500")

    async def main():
        async with opened(of_text(), hasty) as paused, opened(of_text(), url) as other:
            gate = Gate(paused)
            added = asyncio.ensure_future(paused.call("add", ()))
            await gate.wait()
            assert await other.call("add", ()) == 1
            gate.open.set()
            with pytest.raises(Unknown):
                await added

    asyncio.run(main())


@pytest.mark.slow
def test_a_pooler_that_refuses_options_is_explained():
    with PgBouncer(shared()) as strict:
        url = with_options(strict.url(shared().url()), "-c lock_timeout=7s")
        with pytest.raises(ServiceError, match="add it to `ignore_startup_parameters`"):
            call(of_text(), url, "add")


@pytest.mark.slow
def test_a_login_that_times_out_points_to_the_poolers_log():
    """PgBouncer stays silent like this if the database does not exist."""
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"postgresql://app@127.0.0.1:{silent.getsockname()[1]}/missing?connect_timeout=2"
        with pytest.raises(Failure, match=r"timeout expired.*see its log"):
            postgresql._PostgreSQL(conninfo_to_dict(url), []).run([])


@pytest.mark.regression
def test_tables_that_only_the_poolers_session_finds_are_not_ignored(pooler):
    direct = shared().database()
    sql(direct, "CREATE SCHEMA app")
    call(of_text(), with_options(direct, "-c search_path=app"), "add")
    url = pooler.url(direct)
    sql(url, "SET search_path = app")  # as the pooler's `connect_query` can
    with pytest.raises(ServiceError, match="session finds them in `app`"):
        call(of_text(), url, "add")
    assert call(of_text(), with_options(url, "-c search_path=app"), "add") == 2


# --- a synchronous standby ---


@pytest.fixture(scope="module")
def pair():
    with SynchronousPair() as one:
        yield one


@pytest.mark.regression(only=["pooled"])
@pytest.mark.slow(but=["pooled"])
@pytest.mark.parametrize("pooled", [False, True], ids=["direct", "pooled"])
def test_no_answer_rests_on_a_commit_that_the_standby_lacks(pair, pooled):
    """Each transaction is seen to wait for the standby. Cancelling that wait commits it locally."""
    direct = pair.primary.database()
    for setting in ("synchronous_commit = local", "client_min_messages = error"):
        sql(direct, f"ALTER DATABASE {name_of(direct)} SET {setting}")

    async def unanswered(work, error=Unknown):
        task = asyncio.ensure_future(work)
        await asyncio.to_thread(wait_until, lambda: task.done() or pair.waiting())
        for pid in pair.waiting():
            pair.primary.sql(f"SELECT pg_cancel_backend({pid})")
        with pytest.raises(error, match="wait for the synchronous standby was cancelled"):
            await task

    async def main(url):
        async with opened(variables(), url) as connection:
            pair.standby.stop()
            try:
                await unanswered(connection.call("add", ("a",)))
                assert sql(direct, "SELECT key FROM variables__store__keys") == [('"a"',)]
                await unanswered(connection.call("has", ("a",)))
                await unanswered(connection.call("add", ("a",)))
                await unanswered(connection.state())
                await unanswered(connection.update_identity(lambda same: same))
                await unanswered(opening(variables(), url), ServiceError)
            finally:
                pair.standby.start()
            assert await connection.call("has", ("a",))

    with PgBouncer(pair.primary) as pooler:
        asyncio.run(main(pooler.url(direct) if pooled else direct))


@pytest.mark.slow
def test_a_call_that_gives_up_on_the_standby_leaves_no_backend(pair, monkeypatch):
    async def main():
        async with opened(variables(), pair.primary.database()) as connection:
            pair.standby.pause()
            try:
                with monkeypatch.context() as patch:
                    patch.setattr("accordant_runtime.services.sql.database.PATIENCE", 1)
                    with pytest.raises(Unknown):
                        await connection.call("add", ("a",))
                assert pair.waiting() == []
            finally:
                pair.standby.resume()

    asyncio.run(main())


@pytest.mark.slow
def test_a_pooler_that_leads_to_a_standby_is_refused(pair):
    direct = pair.primary.database()
    call(of_text(), with_options(direct, "-c synchronous_commit=remote_apply"), "add")
    with (
        PgBouncer(pair.standby) as pooler,
        pytest.raises(ServiceError, match=r"read-only|recovery"),
    ):
        call(of_text(), pooler.url(pair.standby.url(name_of(direct))), "add")


@pytest.mark.slow
def test_without_a_standby_a_read_writes_nothing():
    url = shared().database()

    async def main():
        async with opened(variables(), url) as connection:
            await connection.call("add", ("a",))
            versions = "SELECT id, xmin::text, xmax::text FROM variables__store ORDER BY id"
            before = sql(url, versions)
            assert await connection.call("has", ("a",))
            assert sql(url, versions) == before

    asyncio.run(main())


# --- schemas, tables and rights ---


@pytest.mark.regression
def test_tables_in_a_later_schema_are_neither_used_nor_ignored():
    url = shared().database()
    assert call(of_text(), url, "add") == 1
    staging = with_options(url, "-c search_path=staging,public")
    with pytest.raises(ServiceError, match=r"`staging`, the first in its URL's .* is missing"):
        call(of_text(), staging, "add")
    sql(url, "CREATE SCHEMA staging")
    with pytest.raises(ServiceError, match=r"schema `staging`.* but `public` has them"):
        call(of_text(), staging, "add")
    assert call(of_text(), with_options(url, "-c search_path=staging"), "add") == 1
    assert call(of_text(), staging, "add") == 2
    sql(url, "DROP TABLE staging.tally__store__total CASCADE")
    with pytest.raises(ServiceError, match="tally__store__total"):
        call(of_text(), staging, "add")
    assert call(of_text(), url, "add") == 2


@pytest.mark.regression
@pytest.mark.parametrize("schema", ["app", '"My app"'])
def test_a_new_schema_of_the_user_does_not_empty_a_service(schema):
    url = shared().database()
    sql(url, f"CREATE SCHEMA {schema}")
    sql(url, f'ALTER DATABASE {name_of(url)} SET search_path = "$user", {schema}')

    async def main():
        async with opened(of_text(), url) as connection:
            assert await connection.call("add", ()) == 1
            sql(url, "CREATE SCHEMA AUTHORIZATION CURRENT_USER")
            await connection._ask(lambda: connection._database.close())
            assert await connection.call("add", ()) == 2

    asyncio.run(main())
    with pytest.raises(ServiceError, match=r"as in (\S+);") as caught:
        call(of_text(), url, "add")
    advised = str(caught.value).partition("as in ")[2].partition(";")[0]
    assert call(of_text(), url + advised, "add") == 3


@pytest.fixture
def guest():
    """The URLs of a service's database for its owner and for a user with all rights, and that."""
    url = shared().database()
    user = f"guest_{name_of(url)}"
    call(of_text(), url, "add")
    sql(url, f"CREATE ROLE {user} LOGIN PASSWORD '{PASSWORD}'")
    sql(url, f"GRANT ALL ON ALL TABLES IN SCHEMA public TO {user}")
    return url, shared().url(name_of(url), user=user), user


@pytest.mark.regression(only=["row security"])
@pytest.mark.slow(but=["row security"])
@pytest.mark.parametrize(
    ("take", "give", "message"),
    [
        (
            "REVOKE ALL ON tally__store__total FROM {0}",
            "GRANT ALL ON tally__store__total TO {0}",
            "permission denied for table",
        ),
        (
            "REVOKE USAGE ON SCHEMA public FROM PUBLIC",
            "GRANT USAGE ON SCHEMA public TO PUBLIC",
            "permission denied for schema|needs a schema",
        ),
        (
            "ALTER TABLE tally__store__total ENABLE ROW LEVEL SECURITY;"
            "CREATE POLICY blind ON tally__store__total USING (value <> '2')",
            "ALTER ROLE {0} BYPASSRLS",
            "affected by row-level security",
        ),
    ],
    ids=["table", "schema", "row security"],
)
def test_calls_are_unknown_while_rights_are_missing(guest, take, give, message):
    owner, url, user = guest

    async def main():
        async with opened(of_text(), url) as connection:
            assert await connection.call("add", ()) == 2
            sql(owner, take.format(user))
            with pytest.raises(Unknown, match=message):
                await connection.call("add", ())
            with pytest.raises(ServiceError, match=message):
                await opening(of_text(), url)
            sql(owner, give.format(user))
            assert await connection.call("add", ()) == 3

    asyncio.run(main())


@pytest.mark.regression
def test_tables_in_a_schema_that_the_user_cannot_use_are_not_ignored(guest):
    owner, url, user = guest
    sql(owner, f"CREATE SCHEMA spare AUTHORIZATION {user}")
    sql(owner, f"ALTER ROLE {user} SET search_path = public, spare")
    sql(owner, "REVOKE USAGE ON SCHEMA public FROM PUBLIC")
    with pytest.raises(ServiceError, match="but `public` has them"):
        call(of_text(), url, "add")


@pytest.mark.regression
def test_an_unlogged_table_and_a_view_are_refused():
    url = shared().database()
    call(of_text(), url, "add")
    sql(url, "ALTER TABLE tally__store__total SET UNLOGGED")
    with pytest.raises(ServiceError, match="ALTER TABLE tally__store__total SET LOGGED"):
        call(of_text(), url, "add")
    sql(url, "ALTER TABLE tally__store__total SET LOGGED")
    assert call(of_text(), url, "add") == 2
    sql(url, "ALTER TABLE tally__store__total RENAME TO moved")
    sql(url, "CREATE VIEW tally__store__total AS SELECT * FROM moved WHERE value <> '2'")
    with pytest.raises(ServiceError, match="tally__store__total is not a table"):
        call(of_text(), url, "add")
