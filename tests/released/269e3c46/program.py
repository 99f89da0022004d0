"""Opens what 269e3c46 stored: a service whose identity has the format 4, and a plain one.

`python PROGRAM CHECKOUT`. The data must stay; these calls may follow the manual.
"""
import asyncio
import importlib.util
import os
import shutil
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from glob import glob
from pathlib import Path

from accordant_runtime import start

HERE = Path(__file__).resolve().parent
POSTGRESQL = "postgresql://postgres@127.0.0.1:9433/postgres"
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


async def put(url, folder, ids):
    """Returns the counts after the last of the ids."""
    shop = load(Path("shop.py").resolve())
    async with start(shop, "c1", role="Client", data=folder, services={"Store": url, "Tally": url}) as client:
        counted = [await client.call(shop.Put(one), shop.Counted) for one in ids][-1]
        return counted.late, counted.total


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, 60))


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
        server("pg_ctl", "-w", "-l", f"{folder}/log", "-o", f"-p 9433 -k {folder} -c listen_addresses=127.0.0.1", "start")
        try:
            yield lambda name, *words: subprocess.run([programs / name, "-d", POSTGRESQL, *words], check=True, capture_output=True, text=True).stdout
        finally:
            server("pg_ctl", "-m", "immediate", "stop")


def check():
    subprocess.run(["tar", "-xJf", HERE / "stored.tar.xz"], check=True)
    subprocess.run(["accordant", "build", HERE / "specs/shop.accord", "--output", "."], check=True, stdout=subprocess.DEVNULL)
    ok("its services on SQLite", run(put("sqlite:///shop.db", "sqlite", [20])) == (5, 11))
    with postgresql() as client:
        client("psql", "-v", "ON_ERROR_STOP=1", "-f", "shop.sql")
        ok("its services on PostgreSQL", run(put(POSTGRESQL, "postgresql", [20])) == (5, 11))
        query = "SELECT count(*) FROM pg_tables WHERE schemaname = 'public' AND tablename NOT LIKE 'shop%'"
        ok("the prefix of its tables", client("psql", "-At", "-c", query).strip() == "0")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        check()
        os.chdir(HERE)
    sys.exit(bool(failed))
