"""The manual's commands back up and restore a deployment on PostgreSQL."""

import subprocess

import psycopg
import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime import HostOptions, start

from tests.compiling import compile_text
from tests.manual import ROOT, block, shell_in
from tests.servers.postgresql import PASSWORD, USER, PostgreSQL, wait_until

pytestmark = pytest.mark.slow

PAGE = "docs/operators/restore.md#postgresql"
SPEC = ROOT / "compiler/accordant/library/starters/jobs.accord"
PATIENCE = 60


class Deployment:
    """The page's two databases, which belong to a user who is no administrator."""

    def __init__(self, server, shell):
        self.server = server
        self.shell = shell
        self.module = module_of(compile_text(SPEC.read_text()).protocol)
        self.services = {
            "Database": server.url("jobs", user="app"),
            "Payments": server.url("payments", user="app"),
        }
        server.sql(f"CREATE ROLE app LOGIN PASSWORD '{PASSWORD}'")
        server.sql("CREATE DATABASE jobs OWNER app")
        server.sql("CREATE DATABASE payments OWNER app")
        shell.write("jobs.accord", SPEC.read_text())
        shell.environment |= {
            "PGHOST": "127.0.0.1",
            "PGPORT": str(server.port),
            "PGUSER": USER,
            "PGPASSWORD": PASSWORD,
        }

    def node(self, role, **options):
        return start(self.module, role=role, services=self.services, options=HostOptions(**options))

    def sql(self, text):
        with psycopg.connect(self.services["Database"]) as connection:
            return connection.execute(text).fetchall()

    def finish(self, job):
        with self.node("Worker"), self.node("Front", submissions=False) as front:
            front.call(self.module.Enqueue(job), self.module.Queued)
            wait_until(lambda: self.sql(f"SELECT 1 FROM jobs__database__done WHERE key ~ '{job}'"))

    def back_up(self, database):
        self.shell.run(block(PAGE, "sh", "pg_dump").replace("jobs", database))

    def restore(self, database):
        self.server.sql(f"ALTER DATABASE {database} RENAME TO old_{database}")
        self.shell.run(block(PAGE, "sh", "pg_restore").replace("jobs", database))

    def attempt(self, command):
        return subprocess.run(
            ["sh", "-c", command],
            cwd=self.shell.directory,
            env=self.shell.environment,
            capture_output=True,
            text=True,
            check=False,
        )


@pytest.fixture
def deployment(tmp_path):
    with PostgreSQL() as server, shell_in(tmp_path) as shell:
        yield Deployment(server, shell)


def test_a_restore_brings_back_the_services_and_the_waiting_requests(deployment):
    with deployment.node("Front"):
        pass
    deployment.finish("first")
    deployment.sql(
        "INSERT INTO jobs__front__requests (request, fields) "
        """VALUES ('Enqueue', '{"job": "waiting"}') RETURNING id"""
    )
    deployment.back_up("jobs")
    deployment.back_up("payments")
    deployment.restore("jobs")
    deployment.restore("payments")
    assert deployment.sql("SELECT 1 FROM pg_trigger WHERE tgname = 'work$'")
    assert "the safety proof applies" in deployment.shell.run(block(PAGE, "sh", "audit"))
    with deployment.node("Front") as front:
        assert next(front.outputs(timeout=PATIENCE)) == deployment.module.Queued("waiting")
    deployment.finish("second")
    assert len(deployment.sql("SELECT 1 FROM jobs__database__done")) == 3


def test_a_restore_that_meets_a_table_restores_nothing(deployment):
    with deployment.node("Front"):
        deployment.back_up("jobs")
    create, restore = block(PAGE, "sh", "pg_restore").splitlines()
    deployment.server.sql("DROP DATABASE jobs")
    deployment.shell.run(f"{create}\npsql jobs -c 'CREATE TABLE jobs__front__requests ()'")
    failed = deployment.attempt(restore)
    assert failed.returncode == 1
    assert "already exists" in failed.stderr
    tables = deployment.sql("SELECT tablename FROM pg_tables WHERE schemaname = 'public'")
    assert tables == [("jobs__front__requests",)]


def test_the_audit_names_dumps_of_different_moments_as_a_cause(deployment):
    deployment.finish("first")
    deployment.back_up("payments")
    deployment.finish("second")
    deployment.back_up("jobs")
    deployment.restore("jobs")
    deployment.restore("payments")
    audit = deployment.attempt(block(PAGE, "sh", "audit"))
    assert audit.returncode == 1
    assert "done_is_paid" in audit.stdout
    assert "from the same moment" in audit.stdout
