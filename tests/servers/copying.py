"""Copies of a real PostgreSQL, and of its databases."""

import subprocess

import psycopg

from tests.servers.postgresql import PostgreSQL, wait_until


class Clone(PostgreSQL):
    """A server that starts by itself from a `pg_basebackup` of another."""

    def start(self):
        (self.data / "standby.signal").unlink(missing_ok=True)
        super().start()


def promoted(primary, **settings):
    """Return a server that has been a standby, with all that its primary has."""
    standby = PostgreSQL(primary, **settings)
    assert standby.sql("SELECT pg_promote(true, 120)") == [(True,)]
    wait_until(lambda: standby.sql("SELECT pg_is_in_recovery()") == [(False,)])
    return standby


def become_standby(server):
    """Restart a server in recovery, as an old primary comes back after a failover."""
    server.stop()
    (server.data / "standby.signal").touch()
    server.start()


def on(server, url):
    """Return the URL of the database with the same name on a server."""
    return server.url(url.rpartition("/")[2])


def dumped(url, server):
    """Return the URL of a new database on a server, restored from a `pg_dump` of another."""
    copy = server.database()
    dump = subprocess.run(["pg_dump", url], capture_output=True, check=True).stdout
    restore = ["psql", "-v", "ON_ERROR_STOP=1", copy]
    subprocess.run(restore, input=dump, capture_output=True, check=True)
    return copy


def from_template(url, server):
    """Return the URL of a new database that has another of the same server as its template."""
    name = url.rpartition("/")[2]
    server.sql(f"CREATE DATABASE {name}_copy TEMPLATE {name}")
    return f"{url}_copy"


def make_read_only(url, value="on"):
    """Change the default of a database, which spares its open sessions."""
    server, _, name = url.rpartition("/")
    with psycopg.connect(f"{server}/postgres", autocommit=True) as connection:
        connection.execute(f"ALTER DATABASE {name} SET default_transaction_read_only = {value}")
