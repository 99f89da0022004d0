"""A real PostgreSQL on loopback, with password login. Its programs must be on PATH.

`shared()` is the server of this test process, and `shared().database()` the URL of a new database.
A test that stops or pauses the shared server must bring it back. `PgBouncer` is a real pooler in
front of a server, and `SynchronousPair` a primary with its standby.
"""

import atexit
import os
import pwd
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from contextlib import ExitStack, suppress
from functools import cache
from itertools import count
from pathlib import Path

import psycopg

from benchmarks.ports import free_port
from tests.processes import children

USER, PASSWORD = "accordant", "pw-7f3a9c-secret"


def _private_directory(prefix):
    """Return a new directory, and the options of `Popen` for a server that works in it."""
    directory = Path(tempfile.mkdtemp(prefix=prefix))
    options = {"cwd": directory}
    if os.geteuid() == 0:  # the servers refuse to run as root
        nobody = pwd.getpwnam("nobody")
        options |= {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        os.chown(directory, nobody.pw_uid, nobody.pw_gid)
    return directory, options


def _write(path, text):
    """Write a file for the owner of its directory."""
    path.write_text(text)
    os.chown(path, path.parent.stat().st_uid, -1)


def wait_until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.01)


class PostgreSQL:
    """A running server with these `settings`; a context manager. `USER` is its superuser.

    Given a `primary`, it is a standby of that server.
    """

    def __init__(self, primary=None, **settings):
        if shutil.which("initdb") is None:
            raise RuntimeError("PostgreSQL's programs are not on PATH; see .ci/programs")
        # Only a loss of power needs `fsync`, and with it a restart takes many seconds.
        self.settings = {"unix_socket_directories": "", "fsync": "off", **settings}
        self.directory, self._options = _private_directory("postgresql-")
        self.data, self._numbers, self._process = self.directory / "data", count(), None
        _write(self.directory / "password", PASSWORD)
        if primary is None:
            command = f"initdb -D data -U {USER} --pwfile password -A scram-sha-256 -E UTF8"
            command += " --no-locale --no-sync"
        else:
            command = f"pg_basebackup -D data -d {primary.url()} -R -c fast --no-sync"
        done = subprocess.run(command.split(), capture_output=True, text=True, **self._options)
        assert done.returncode == 0, done.stderr
        self.port = free_port()
        self.start()

    def sql(self, text):
        """Run a statement in the database `postgres`, and return its rows."""
        with psycopg.connect(self.url(), autocommit=True) as connection:
            cursor = connection.execute(text)
            return cursor.fetchall() if cursor.description else []

    def url(self, database="postgres", *, port=None, user=USER, password=PASSWORD):
        return f"postgresql://{user}:{password}@127.0.0.1:{port or self.port}/{database}"

    def database(self):
        """Return the URL of a new, empty database."""
        name = f"test_{next(self._numbers)}"
        self.sql(f"CREATE DATABASE {name}")
        return self.url(name)

    def start(self):
        """Start the server unless it runs, and wait until it accepts connections."""
        deadline, log = time.monotonic() + 120, self.directory / "log"
        settings = {**self.settings, "listen_addresses": "127.0.0.1", "port": self.port}
        command = ["postgres", "-D", "data", *(f"--{k}={v}" for k, v in settings.items())]
        while True:
            # After a kill it refuses to start until the old processes are gone.
            if self._process is None or self._process.poll() is not None:
                with log.open("a") as file:
                    self._process = subprocess.Popen(
                        command, stdout=file, stderr=file, **self._options
                    )
            with suppress(psycopg.OperationalError):
                return psycopg.connect(self.url(), connect_timeout=5).close()
            assert time.monotonic() < deadline, log.read_text()[-2000:]
            time.sleep(0.05)

    def stop(self):
        """Shut down in order, ending all sessions."""
        self.resume()
        self._process.send_signal(signal.SIGINT)
        self._process.wait()

    def kill(self):
        """Kill all of the server's processes at once."""
        self._signal(signal.SIGKILL)
        self._process.wait()

    def restart(self):
        """Kill the server, and start it again on the same port."""
        self.kill()
        self.start()

    def pause(self):
        self._signal(signal.SIGSTOP)

    def resume(self):
        self._signal(signal.SIGCONT)

    def close(self):
        if self._process.poll() is None:
            self.resume()
            self._process.send_signal(signal.SIGQUIT)  # unlike a kill, this frees shared memory
            self._process.wait()
        shutil.rmtree(self.directory, ignore_errors=True)

    def _signal(self, number):
        if self._process.poll() is None:
            self._process.send_signal(signal.SIGSTOP)  # so that it starts no more children
            for pid in (*children(self._process.pid), self._process.pid):
                with suppress(ProcessLookupError):
                    os.kill(pid, number)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class SynchronousPair:
    """A `primary` whose commits wait for its `standby`; a context manager."""

    def __init__(self, **settings):
        with ExitStack() as stack:
            self.primary = stack.enter_context(PostgreSQL(**settings))
            self.standby = stack.enter_context(
                PostgreSQL(self.primary, wal_retrieve_retry_interval="50ms", **settings)
            )
            self.primary.sql("ALTER SYSTEM SET synchronous_standby_names = '*'")
            self.primary.sql("SELECT pg_reload_conf()")
            states = "SELECT sync_state FROM pg_stat_replication"
            wait_until(lambda: self.primary.sql(states) == [("sync",)])
            self._stack = stack.pop_all()

    def url(self, database="postgres"):
        """Return a URL that leads to whichever of them is the primary."""
        ports = f"{self.primary.port},127.0.0.1:{self.standby.port}"
        return self.primary.url(database, port=ports)

    def waiting(self):
        """Return the ids of the primary's processes whose commits wait for the standby."""
        query = "SELECT pid FROM pg_stat_activity WHERE wait_event = 'SyncRep'"
        return [pid for (pid,) in self.primary.sql(query)]

    def fail_over(self):
        """Kill the primary, and promote the standby."""
        self.primary.kill()
        self.standby.start()
        assert self.standby.sql("SELECT pg_promote(true, 120)") == [(True,)]

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stack.close()


class PgBouncer:
    """A running pooler for all databases of a `server`, in transaction mode; a context manager."""

    def __init__(self, server, **settings):
        if shutil.which("pgbouncer") is None:
            raise RuntimeError("pgbouncer is not on PATH; see .ci/programs")
        self.server, self.port = server, free_port()
        self.directory, self._options = _private_directory("pgbouncer-")
        settings = {
            "listen_addr": "127.0.0.1",
            "listen_port": self.port,
            "unix_socket_dir": "",
            "auth_type": "scram-sha-256",
            "auth_file": "users",
            "pool_mode": "transaction",
            "server_login_retry": 0.1,
            **settings,
        }
        lines = ["[databases]", f"* = host=127.0.0.1 port={server.port}", "[pgbouncer]"]
        lines += [f"{name} = {value}" for name, value in settings.items()]
        _write(self.directory / "pgbouncer.ini", "\n".join(lines))
        _write(self.directory / "users", f'"{USER}" "{PASSWORD}"\n')
        self.start()

    def url(self, direct):
        """Return the URL that leads through the pooler, given one of the server."""
        return direct.replace(f":{self.server.port}/", f":{self.port}/")

    def redirect(self, direct, other):
        """Lead the clients of one database of the server to another, without disconnecting them."""
        name = direct.rpartition("/")[2]
        target = other.rpartition("/")[2]
        entry = f"[databases]\n{name} = host=127.0.0.1 port={self.server.port} dbname={target}"
        file = self.directory / "pgbouncer.ini"
        file.write_text(file.read_text().replace("[databases]", entry))
        self._process.send_signal(signal.SIGHUP)

        def has_arrived():
            with psycopg.connect(self.url(direct)) as client:
                return client.execute("SELECT current_database()").fetchall() == [(target,)]

        wait_until(has_arrived)

    def start(self):
        """Start the pooler, and wait until it accepts connections."""
        log = self.directory / "log"
        with log.open("a") as file:
            self._process = subprocess.Popen(
                ["pgbouncer", "pgbouncer.ini"], stdout=file, stderr=file, **self._options
            )

        def listens():
            assert self._process.poll() is None, log.read_text()[-2000:]
            with socket.socket() as client:
                return client.connect_ex(("127.0.0.1", self.port)) == 0

        wait_until(listens)

    def kill(self):
        self._process.kill()
        self._process.wait()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.kill()
        shutil.rmtree(self.directory, ignore_errors=True)


@cache
def shared():
    """Return this process's server, which ends with it."""
    server = PostgreSQL()
    atexit.register(server.close)
    return server
