"""Opens what a200cd45 stored: public operations on mapped tables in SQLite (identity format 6),
with numbered rows, a sum, and models for the other variables.

`python PROGRAM CHECKOUT`. The data must stay; these calls may follow the manual.
"""
import importlib.util
import os
import subprocess
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path

import sqlalchemy as sa
from accordant_runtime import CallRefused, Rows, Tables, operations

HERE = Path(__file__).resolve().parent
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


@contextmanager
def opened(module, file="books.db", create=False):
    """Yields the operations, their connection and all models."""
    books, engine, metadata = load(module), sa.create_engine(f"sqlite:///{file}"), sa.MetaData()
    entry = sa.Table(
        "entry",
        metadata,
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("account", sa.Text, nullable=False, index=True),
        sa.Column("amount", sa.Integer, sa.CheckConstraint("amount != 0"), nullable=False),
    )
    tables = Tables(engine, entries=Rows(entry))
    tables.add_models(books, "Store", metadata)
    if create:
        metadata.create_all(engine)
    tables.create_triggers(books, "Store")  # the step of 0.11.0
    with engine.connect() as connection:
        yield operations(books.StoreOperations, tables, connection), connection, metadata
    engine.dispose()


def is_refused(books):
    try:
        books.book("nothing", "ada", 0)
    except CallRefused:
        return True
    return False


def use(module, name, balance, count):
    """Takes 10 from Ada, who has `balance`, in one more than `count` entries."""
    with opened(module) as (books, connection, _):
        ok(f"its sums, with {name}", [books.summary("ada"), books.summary("zoë")] == [(balance, count), (50, count)])
        ok(f"its references, with {name}", books.book("r2", "zoë", 50) == 2)
        ok(f"refusals, with {name}", books.book("too much", "ada", -balance - 1) is None and is_refused(books))
        books.book("rolled back", "ada", 5)
        connection.rollback()
        ok(f"a new row, with {name}", books.book(name, "ada", -10) == count + 1)
        connection.commit()


def check():
    subprocess.run(["tar", "-xJf", HERE / "stored.tar.xz"], check=True)
    ok("its spec is built", command("build", HERE / "specs/books.accord", "--output", "."))
    now = Path("books.py").resolve()
    use(now, "a first connection", 70, 3)
    use(now, "a second one", 60, 4)
    with opened(now) as (_, source, metadata), opened(now, "copy.db", create=True) as (books, target, _):
        for table in metadata.tables.values():
            for row in source.execute(table.select()).mappings():
                target.execute(table.insert(), row)
        target.commit()
        ok("a copy of its models", (books.book("r3", "ada", -30), books.summary("ada")) == (3, (50, 5)))


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as top:
        os.chdir(top)
        check()
        os.chdir(HERE)
    sys.exit(bool(failed))
