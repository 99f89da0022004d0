"""Modules as files, plain SQL beside a service, and Django in processes of its own."""

import atexit
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import asynccontextmanager, closing
from functools import cache
from pathlib import Path

import psycopg
import structlog
from accordant_runtime import Tables
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.connection import Caller
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect
from psycopg.conninfo import conninfo_to_dict

ROOT = Path(__file__).parents[3]


@cache
def built(text, before=None, *, rollback=False):
    """Return the file of a spec's module, since a mapping reads its source.

    It upgrades from the spec `before`, as if that had been proved safe to roll, and to `rollback`.
    """
    from accordant.emit import Previous, emit
    from accordant.upgrade import migrations

    from tests.compiling import compile_text
    from tests.upgrade.versions import versions

    directory = Path(tempfile.mkdtemp(prefix="mapped-"))
    atexit.register(shutil.rmtree, directory, ignore_errors=True)
    protocol = compile_text(text).protocol
    upgrades = []
    if before is not None:
        old, new = versions(before, text)
        protocol = new.protocol
        moves = migrations(old, new).moves
        upgrades.append(
            Previous(old.protocol, "rolling", "", rollback, moves, None, (), ("Store",))
        )
    path = directory / "module.py"
    source = emit(protocol, spec_path="test.accord", proved=False, upgrades=upgrades)
    path.write_text(source, "utf-8")
    return path


def module_file(name):
    [spec] = (ROOT / "tests/services").glob(f"*/{name}.accord")
    return built(spec.read_text("utf-8"))


@cache
def service_in(file):
    module = load(Path(file))
    return Declaration(module, "Store", make_cluster(module, {}))


@asynccontextmanager
async def opened(service, place, log=None, **options):
    """Yield a connection. Its log is appended to `log`."""

    def keep(_logger, _level, event):
        if log is not None:
            log.append(event)
        raise structlog.DropEvent

    logger = structlog.wrap_logger(None, processors=[keep])
    connection = await connect(service, place, Caller("n1", logger, **options))
    try:
        yield connection
    finally:
        await connection.close()


def application(url):
    """Return a connection of the application's own."""
    if url.startswith("sqlite"):
        return sqlite3.connect(url.removeprefix("sqlite:///"), isolation_level=None, timeout=60)
    return psycopg.connect(url, autocommit=True)


def sql(url, *statements):
    """Run statements, and return the rows of the last."""
    with closing(application(url)) as connection:
        for text in statements:
            cursor = connection.execute(text)
        return cursor.fetchall() if cursor.description else []


def django_database(url):
    """Return an entry of Django's `DATABASES`."""
    if url.startswith("sqlite"):
        options = {"transaction_mode": "IMMEDIATE", "timeout": 60}
        name = url.removeprefix("sqlite:///")
        return {"ENGINE": "django.db.backends.sqlite3", "NAME": name, "OPTIONS": options}
    given = conninfo_to_dict(url)
    parts = {key.upper(): given[key] for key in ("user", "password", "host", "port")}
    return {"ENGINE": "django.db.backends.postgresql", "NAME": given["dbname"], **parts}


def command_for(function, *arguments):
    """Return the command that calls a function with texts as its arguments.

    A function whose module imports Django is given by its name, which keeps that from this process.
    """
    name = function if isinstance(function, str) else f"{function.__module__}.{function.__name__}"
    program = f"import sys, {name.rpartition('.')[0]}; {name}(*sys.argv[1:])"
    return [sys.executable, "-c", program, *map(str, arguments)]


def in_own_process(function, *arguments):
    """Call a function that sets Django up, which a process can do only once."""
    done = subprocess.run(
        command_for(function, *arguments), cwd=ROOT, capture_output=True, text=True, timeout=600
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def unchecked(*database, **variables):
    """Return `Tables` for a test of something else, which fills its tables as it likes."""
    return Tables(*database, **variables).waive("audit", "guard", "models")
