"""Opens what a00f9352 stored: a service with groups, a sharded store, and a certificate of version 4.

`python PROGRAM CHECKOUT`. The data must stay; these calls may follow the manual.
"""
import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from glob import glob
from pathlib import Path

from accordant_runtime import ConfigError, StorageError, start

HERE = Path(__file__).resolve().parent
POSTGRESQL = "postgresql://postgres@127.0.0.1:9451/postgres"
GROUPS = {"a": "sqlite:///a.db", "b": POSTGRESQL}
NAMES = ["ada", "zoë", *(f"name{number}" for number in range(14))]
failed = []


def ok(name, held):
    print("ok  " if held else "FAIL", name)
    if not held:
        failed.append(name)


def load(path):
    spec = importlib.util.spec_from_file_location(f"m{len(sys.modules)}", path)
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def command(*words):
    done = subprocess.run(["accordant", *map(str, words)], capture_output=True, text=True)
    if done.returncode:
        print(done.stdout, done.stderr)
    return done.returncode == 0


def add(module, groups, additions):
    """Returns the answer to each addition."""
    tally = load(module)
    with start(tally, role="Client", services={"Log": "sqlite:///log.db", "Counts": groups}) as client:
        answers = [client.call(tally.Add(*one), tally.Counted, queue=True, timeout=60) for one in additions]
    return [(one.count, one.calls) for one in answers]


def is_refused(module, groups):
    try:
        add(module, groups, [])
    except (ConfigError, StorageError) as error:
        return "Counts.a" in str(error)
    return False


def sharded(*lines, options=()):
    words = ["accordant", "example", "sharded_store", *options, "batch"]
    return subprocess.run(words, input="\n".join(lines), stdout=subprocess.PIPE, encoding="utf-8", check=True).stdout.splitlines()


@contextmanager
def postgresql():
    """Yields a function that runs one of PostgreSQL's clients on a new server."""
    programs = Path(max(glob("/usr/lib/postgresql/*/bin/initdb"), default=None) or shutil.which("initdb")).resolve().parent
    user = "nobody" if os.geteuid() == 0 else None
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o777)

        def server(name, *words):
            subprocess.run([programs / name, "-D", f"{folder}/data", *words], user=user, cwd=folder, check=True, stdout=subprocess.DEVNULL)

        server("initdb", "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync")
        server("pg_ctl", "-w", "-l", f"{folder}/log", "-o", f"-p 9451 -k {folder} -c listen_addresses=127.0.0.1", "start")
        try:
            yield lambda name, *words: subprocess.run([programs / name, "-d", POSTGRESQL, *words], check=True, capture_output=True, text=True).stdout
        finally:
            server("pg_ctl", "-m", "immediate", "stop")


def check():
    subprocess.run(["tar", "-xJf", HERE / "stored.tar.xz"], check=True)
    ok("its certificate", command("check-proof", "locks.proof", "--spec", HERE / "specs/locks.accord"))
    ok("its spec is built", command("build", HERE / "specs/tally.accord", "--output", "."))
    own = Path("tally.py").resolve()
    both = [("a", "ada"), ("b", "ada")]
    with postgresql() as client:
        client("psql", "-v", "ON_ERROR_STOP=1", "-f", "b.sql")
        ok("its identity refuses an empty group", is_refused(own, {"a": "sqlite:///empty.db"}))
        ok("its groups", add(own, GROUPS, both) == [(2, 4), (3, 5)])
    gets = [f"get {name}" for name in NAMES]
    balances = ["70", "130", *("100" for _ in NAMES[2:])]
    ok("its sharded store", sharded(*gets, "remove a", *gets) == [*balances, "moved 2 of 4 slots", *balances])


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        check()
        os.chdir(HERE)
    sys.exit(bool(failed))
