"""A real PostgreSQL on loopback, with password login. Its programs must be on PATH.

`shared()` is the server of this test process, and `shared().database()` the URL of a new database.
A test that stops or pauses the shared server must bring it back.
"""

from __future__ import annotations

import atexit
import os
import pwd
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from contextlib import suppress
from functools import cache
from itertools import count
from pathlib import Path

import psycopg

from tests.processes import children

USER, PASSWORD = "accordant", "pw-7f3a9c-secret"


class PostgreSQL:
    """A running server with these `settings`; a context manager. `USER` is its superuser."""

    def __init__(self, **settings):
        if shutil.which("initdb") is None:
            raise RuntimeError("PostgreSQL's programs are not on PATH; see .ci/programs")
        # Only a loss of power needs `fsync`, and with it a restart takes many seconds.
        self.settings = {"unix_socket_directories": "", "fsync": "off", **settings}
        self.directory = Path(tempfile.mkdtemp(prefix="postgresql-"))
        self.data, self._numbers, self._process = self.directory / "data", count(), None
        self._options = {"cwd": self.directory}
        (self.directory / "password").write_text(PASSWORD)
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            nobody = pwd.getpwnam("nobody")
            self._options |= {"user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
            for path in (self.directory, self.directory / "password"):
                os.chown(path, nobody.pw_uid, nobody.pw_gid)
        command = f"initdb -D data -U {USER} --pwfile password -A scram-sha-256 -E UTF8"
        command += " --no-locale --no-sync"
        done = subprocess.run(command.split(), capture_output=True, text=True, **self._options)
        assert done.returncode == 0, done.stderr
        with socket.create_server(("127.0.0.1", 0)) as free:
            self.port = free.getsockname()[1]
        self.start()

    def url(self, database="postgres", *, port=None, user=USER, password=PASSWORD):
        return f"postgresql://{user}:{password}@127.0.0.1:{port or self.port}/{database}"

    def database(self):
        """Return the URL of a new, empty database."""
        name = f"test_{next(self._numbers)}"
        with psycopg.connect(self.url(), autocommit=True) as connection:
            connection.execute(f"CREATE DATABASE {name}")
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


@cache
def shared():
    """Return this process's server, which ends with it."""
    server = PostgreSQL()
    atexit.register(server.close)
    return server
