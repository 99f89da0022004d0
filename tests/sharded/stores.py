"""Faults of a store's databases and calls."""

import sqlite3
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from accordant_runtime.sharded import OutcomeUnknown
from accordant_runtime.sharded.links import Link

URL = "sqlite:///directory.db"
NAMES = [f"k{number}" for number in range(16)]
FULL = dict.fromkeys(NAMES, 100)


def everything(store):
    keys = store.keys()
    return {key: store.get(key) for key in keys}


def copy(source, target):
    """Copy a database in one transaction, also under running clients."""
    with closing(sqlite3.connect(source)) as one, closing(sqlite3.connect(target)) as other:
        one.backup(other)


def destroy(group):
    for file in Path().glob(f"group-{group}.db*"):
        file.unlink()


def rows(group):
    with closing(sqlite3.connect(f"group-{group}.db")) as file:
        return file.execute("SELECT count(*) FROM sharded_store__store__rows").fetchone()[0]


class Died(Exception):
    """Ends a command at a call."""


class Calls:
    """Runs a test's coroutine in place of each call of an operation. It gets the real call."""

    def __init__(self, monkeypatch):
        self.instead = {}
        real = Link.call

        def call(link, operation, *arguments):
            replacement = self.instead.get(operation, lambda run: run())
            return replacement(lambda: real(link, operation, *arguments))

        monkeypatch.setattr(Link, "call", call)

    def lose(self, operation, *, has_run):
        """Make the next call unknown. If it has not run, `late` runs it."""

        async def lost(run):
            del self.instead[operation]
            self.late = run
            if has_run:
                await run()
            raise OutcomeUnknown("lost")

        self.instead[operation] = lost

    @contextmanager
    def dying(self, operation, after=0):
        """End the block at a call, once so many have run."""
        allowed = iter(range(after))

        async def die(run):
            if next(allowed, None) is None:
                raise Died
            return await run()

        self.instead[operation] = die
        with pytest.raises(Died):
            yield
        del self.instead[operation]
