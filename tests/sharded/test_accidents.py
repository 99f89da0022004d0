"""A seeded state machine: two accidents, and an operator who tries the lossy commands at random.

The model is the last acknowledged value of each key. A client may be refused, but may read another
value only if a refusal has named the loss before the operator accepted it. That is judged by the
refusal's text, since it is all that the operator sees.
"""

import asyncio
import json
import re
import sqlite3
from contextlib import closing, contextmanager, suppress
from functools import partial
from itertools import count
from pathlib import Path
from random import Random

import pytest
from accordant_runtime.sharded import AsyncStore, DataLoss, OutcomeUnknown, Store, StoreError
from accordant_runtime.sharded.placement import slot_and_page

from tests.sharded.stores import URL, Died, copy

SLOTS = 4
KEYS = [f"k{number}" for number in range(20)]
SLOT = {key: slot_and_page(key, SLOTS)[0] for key in KEYS}
HASTY = 0.3  # seconds, where a refusal is allowed, and waiting for it would only cost time
PATIENT = 30  # where an answer is required, even on a busy machine


def on_keys(keys, operation, timeout=HASTY):
    """Return the result or the error for each key, of a client that then notes its writes."""

    async def run():
        async with AsyncStore(URL, timeout=timeout) as client:

            async def one(key):
                try:
                    return await operation(client, key)
                except StoreError as error:
                    return error

            return dict(zip(keys, await asyncio.gather(*map(one, keys)), strict=True))

    return asyncio.run(run())


def command(name, *arguments, **options):
    with Store(URL, timeout=5) as store:
        return getattr(store, name)(*arguments, **options)


class Machine:
    def __init__(self, seed, calls):
        self.random = Random(seed)
        self.calls = calls
        self.numbers = count()
        self.history = []
        self.model = {}
        self.excused = set()
        self.backup = {}
        self.files = {}  # of each group, the one that it was last known to use
        self.copies = []  # each group with a file that has some state of it
        self.exposed = {}  # the slots that each group had at an accident
        self.is_restoring = False

    # --- before the accidents ---

    def prepare(self):
        command("create", slots=SLOTS)
        self.files["a"] = "group-a.db"
        self.add("east")
        self.add("west")
        self.write(KEYS[:12], must=True)
        command("backup", "backup")
        self.backup = dict(self.model)
        for group, file in self.files.items():
            copy(file, f"{group}-old.db")
        changes = [lambda: None, lambda: None, partial(self.add, "new"), self.add_halfway]
        change = self.random.choice(changes)
        is_forgotten = self.random.random() < 0.5
        if not is_forgotten:
            change()
        # A loss is noticed by the directory's notes, so its dump is later than those of the groups.
        self.write(KEYS, must=True)
        copy("directory.db", "directory-old.db")
        if is_forgotten:
            change()
        self.write(self.random.sample(KEYS, 8), must=True)

    def add(self, group):
        self.history.append(f"add {group}")
        self.files[group] = f"group-{group}.db"
        command("add", group)

    def add_halfway(self):
        with self.maybe_dying(["install", "drop", "advance"]):
            self.add("new")

    @contextmanager
    def maybe_dying(self, operations):
        operation = self.random.choice(operations)
        allowed = self.random.randrange(8 if operation == "swap" else 3)
        made = count()

        async def die(run):
            if next(made) >= allowed:
                self.history.append(f"(dies at {operation} {allowed})")
                raise Died
            return await run()

        self.calls.instead[operation] = die
        with suppress(Died):
            yield
        del self.calls.instead[operation]

    def write(self, keys, *, must=False):
        values = {key: next(self.numbers) for key in keys}
        for key, error in on_keys(keys, lambda client, key: client.put(key, values[key])).items():
            if error is not None and must:
                command("put", key, values[key])
            if error is None or must:
                self.model[key] = values[key]
                self.excused.discard(key)
            elif isinstance(error, OutcomeUnknown):
                self.excused.add(key)

    # --- accidents ---

    def accident(self):
        kinds = [self.go_back, self.go_back, self.lose, self.lose, self.forget, self.restore]
        self.random.choice(kinds)()

    def victim(self, groups):
        group = self.random.choice([one for one in groups if Path(self.files[one]).exists()])
        with closing(sqlite3.connect(self.files[group])) as file:
            pages = file.execute("SELECT key FROM sharded_store__store__pages").fetchall()
        self.exposed.setdefault(group, set()).update(json.loads(key)[1] for (key,) in pages)
        if self.random.random() < 0.5:
            self.keep(group, self.files[group])
        return group

    def keep(self, group, file):
        kept = f"{group}-{next(self.numbers)}.db"
        copy(file, kept)
        self.copies.append((group, kept))

    def go_back(self):
        group = self.victim(["a", "east", "west"])
        self.history.append(f"{group} goes back")
        copy(f"{group}-old.db", self.files[group])

    def lose(self):
        group = self.victim(self.files)
        self.history.append(f"{group} is lost")
        for file in Path().glob(f"{self.files[group]}*"):
            file.unlink()
        if group != "new":
            self.keep(group, f"{group}-old.db")

    def forget(self):
        self.history.append("the directory goes back")
        copy("directory-old.db", "directory.db")
        command("check")  # as the manual demands before clients start

    def restore(self):
        with self.maybe_dying(["swap", "swap", "annotate"]):
            self.lossy("restore", "backup", may_die=False)
            return
        self.is_restoring = any("`restore` was interrupted" in one for one in command("check"))
        if not self.is_restoring and "accepted" in self.history[-3:]:
            self.restored()

    def restored(self):
        self.model = dict(self.backup)
        self.excused.clear()
        self.is_restoring = False

    # --- the operator ---

    def operate(self):
        choices = [partial(self.set_url, *one) for one in self.copies] * 2
        choices += [partial(self.lossy, "repair"), self.abandon]
        if self.is_restoring:
            choices += [self.abort, partial(self.lossy, "restore", "backup", may_die=False)]
        self.random.choice(choices)()

    def set_url(self, group, file):
        if Path(file).exists():
            self.lossy("set_url", group, f"sqlite:///{file}")
            for status in command("status"):
                if status.name == group:
                    self.files[group] = Path(status.url).name

    def abandon(self, *, may_die=True):
        listed = {group.name for group in command("status")}
        if lost := [one for one in sorted(listed) if not Path(self.files[one]).exists()]:
            self.lossy("abandon", *lost, may_die=may_die)

    def abort(self):
        self.history.append("abort")
        with suppress(StoreError):
            assert command("abort_restore")
            self.is_restoring = False

    def lossy(self, name, *arguments, may_die=True):
        self.history.append(" ".join([name, *arguments]))
        try:
            command(name, *arguments)
        except DataLoss as refusal:
            self.history.append(str(refusal))
            self.accept(refusal, partial(command, name, *arguments), may_die=may_die)
            if name == "restore":
                self.restored()
        except StoreError as error:
            self.history.append(str(error))

    def accept(self, refusal, run, *, may_die):
        lines = [line for line in str(refusal).splitlines() if not line.startswith("  step:")]
        text = "\n".join(lines)
        slots = set()
        for group in re.findall(r"(?:writes to|older state of) the group (\w+)", text):
            slots |= self.exposed.get(group, set())
        for one, many in re.findall(r"slot (\d+)|slots \(([\d, ]+)\)", text):
            slots.update(map(int, (one or many).split(", ")))
        self.excused.update(key for key in KEYS if SLOT[key] in slots)
        self.history.append("accepted")
        options = {"accept_loss": True} if self.random.random() < 0.7 else {"plan": refusal.plan}
        if may_die and self.random.random() < 0.25:
            with self.maybe_dying(["install", "freeze", "begin"]):
                run(**options)
        else:
            run(**options)

    def recover(self):
        """Whatever has happened, the manual's steps lead to a store that works."""
        listed = {group.name for group in command("status")}
        for group, file in self.files.items():
            if group not in listed and Path(file).exists():
                with suppress(StoreError):  # it may have been abandoned
                    command("set_url", group, f"sqlite:///{file}")
        self.abandon(may_die=False)
        self.lossy("repair", may_die=False)
        if self.is_restoring:
            self.abort()
        assert command("check") == []

    # --- the invariant ---

    def compare(self, timeout=HASTY):
        """Return the keys that are refused."""
        found = on_keys(KEYS, AsyncStore.get, timeout)
        refused = {key for key, value in found.items() if isinstance(value, StoreError)}
        wrong = [key for key in KEYS if key not in refused and found[key] != self.model.get(key)]
        unnamed = [key for key in wrong if key not in self.excused]
        assert not unnamed, f"no refusal has named the loss of {unnamed}"
        return refused

    def run(self):
        self.prepare()
        self.accident()
        self.compare()
        steps = [self.operate] * 2
        steps.insert(self.random.choice([0, 0, 1]), self.accident)
        for step in steps:
            step()
            self.compare()
            self.write(self.random.sample(KEYS, 3))
        self.recover()
        assert not self.compare(PATIENT)


def run_machine(seed, calls):
    machine = Machine(seed, calls)
    try:
        machine.run()
    finally:
        print(*machine.history, sep="\n")


@pytest.mark.ci
@pytest.mark.slow(but=["166"])  # one group is lost and has a standby that lags; another goes back
@pytest.mark.parametrize("seed", [166, *range(12)])
def test_every_acknowledged_write_is_readable_or_was_named_as_lost(seed, calls):
    run_machine(seed, calls)


@pytest.mark.soak("test_every_acknowledged_write_is_readable_or_was_named_as_lost")
@pytest.mark.parametrize("seed", range(12, 166))
def test_more_accidents(seed, calls):
    run_machine(seed, calls)
