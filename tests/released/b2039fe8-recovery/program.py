"""Opens what b2039fe8 stored in the middle of accidents: a restore and a move that were killed, an accepted loss,
a rollback on mapped tables, and a node's notes of its tables.

`python PROGRAM CHECKOUT`. The data must stay; these calls may follow the manual.
`python PROGRAM --store FOLDER`, run with b2039fe8, made stored.tar.xz.
"""
import multiprocessing
import os
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import chdir, closing
from pathlib import Path

import accordant
import sqlalchemy as sa
from accordant_runtime import HostOptions, Rows, ServiceError, Tables, start
from accordant_runtime.sharded import Store

HERE = Path(__file__).resolve().parent
URL = "sqlite:///directory.db"
KEYS = [f"k{number}" for number in range(16)]
failed = []


def ok(name, held):
    print("ok  " if held else "FAIL", name)
    if not held:
        failed.append(name)


def sql(file, text):
    with closing(sqlite3.connect(file)) as connection, connection:
        return connection.execute(text).fetchall()


def copy(source, target):
    with closing(sqlite3.connect(source)) as one, closing(sqlite3.connect(target)) as other:
        one.backup(other)


def values(store):
    return [store.get(key) for key in KEYS]


def fill(store, value):
    for key in KEYS:
        store.put(key, value)


def modules():
    old = accordant.build(HERE / "specs/stock_1.accord", output="built", jobs=1)
    new = accordant.build(HERE / "specs/stock_2.accord", output="built", previous=[HERE / "specs/stock_1.accord"], mode="rollback", jobs=1)
    return accordant.load(old.path), accordant.load(new.path)


def mapped(module, *variables):
    engine = sa.create_engine("sqlite:///items.db")
    rows = Rows(sa.Table("items", sa.MetaData(), autoload_with=engine))
    tables = Tables(engine, **dict.fromkeys(variables, rows))
    tables.create_triggers(module, "Store")  # the step of 0.11.0
    return start(module, role="Front", services={"Store": tables}, log_level="error")


def add(node):
    return node.call(node.module.Add("zoë"), node.module.Level, timeout=120).count


class Adapter:
    async def add(self, key):
        return 7


def with_tables(module):
    options = HostOptions(submissions="sqlite:///requests.db", versions="sqlite:///versions.db")
    return start(module, "f1", data="f1", role="Front", services={"Store": Adapter()}, options=options, log_level="critical")


def refuses_without(module, file):
    os.rename(file, "away")
    try:
        with with_tables(module):
            return False
    except ServiceError as error:
        return "has used the instance" in str(error)
    finally:
        os.replace("away", file)


def killed_restore():
    from accordant_runtime.sharded import restoring

    restoring._Run.end = lambda _: os._exit(0)
    with Store(URL) as store:
        store.create(slots=4)
        fill(store, 1)
        store.backup("backup")
        fill(store, 2)
        store.restore("backup", accept_loss=True)


def killed_move():
    from accordant_runtime.sharded import reserves

    reserves.SIZE = 8
    with Store(URL) as store:
        store.create(slots=4)
        fill(store, 3)
        store.add("b", progress=lambda done, _: done and os._exit(0))


def accepted_loss():
    with Store(URL) as store:
        store.create(slots=4)
        store.add("b")
        for value in 1, 7, 8:
            fill(store, value)
            store.close()
            for group in "ab":
                copy(f"group-{group}.db", f"{group}-{value}")
        copy("a-1", "group-a.db")
        for file in Path().glob("group-b.db*"):
            file.unlink()
        store.set_url("b", "sqlite:///b-7", accept_loss=True)


def store():
    for accident in killed_restore, killed_move, accepted_loss:
        os.mkdir(accident.__name__)
        with chdir(accident.__name__):
            process = multiprocessing.Process(target=accident)
            process.start()
            process.join()
            assert process.exitcode == 0
    old, new = modules()
    sql("items.db", "CREATE TABLE items (id text PRIMARY KEY, stock int NOT NULL DEFAULT 0, most int NOT NULL DEFAULT 5)")
    for count, (module, *variables) in enumerate([(old, "stock"), (new, "stock", "most"), (old, "stock")], 1):
        with mapped(module, *variables) as node:
            assert add(node) == count
    with with_tables(old) as node:
        assert add(node) == 7
    shutil.rmtree("built")


def check():
    subprocess.run(["tar", "-xJf", HERE / "stored.tar.xz"], check=True)
    with chdir("killed_restore"), Store(URL) as store:
        ok("a killed restore is called off", store.abort_restore() and (store.check(), values(store)) == ([], [2] * 16))
    with chdir("killed_move"), Store(URL) as store:
        reserved = list(Path().glob("*-reserve"))
        store.confirm()  # the files have moved
        store.rebalance()
        ok("a killed move ends, and frees its reserve", (store.check(), values(store), [file.exists() for file in reserved]) == ([], [3] * 16, [False]))
    with chdir("accepted_loss"), Store(URL) as store:
        store.confirm()
        plans = []
        store.repair(accept_loss=True, show=plans.append)
        lost = [group for loss in plans[0].losses for group in loss.groups]
        ok("an accepted loss is not asked about again", (lost, store.check(), set(values(store))) == (["a"], [], {1, 7}))
    old, new = modules()
    for count, (module, *variables) in enumerate([(old, "stock"), (new, "stock", "most")], 4):
        with mapped(module, *variables) as node:
            ok(f"after a rollback, a version with {len(variables)} variables", add(node) == count)
    ok("a node misses its lost tables", refuses_without(old, "requests.db") and refuses_without(old, "versions.db"))
    with with_tables(old) as node:
        ok("it starts with them", add(node) == 7)


if __name__ == "__main__":
    if sys.argv[1] == "--store":
        os.chdir(sys.argv[2])
        store()
    else:
        with tempfile.TemporaryDirectory() as top:
            os.chdir(top)
            check()
            os.chdir(HERE)
    sys.exit(bool(failed))
