"""Deploy random chains of three and four versions of a service over real data:

    python -m tests.fuzz.service_chains FIRST COUNT [sqlite | postgresql | raft]

After each upgrade, the admitted versions make random calls, and restart at random. Every answer is
compared with `Expected`, which holds the state as Python values and shares no code with the
runtime. Versions that are no longer admitted must be refused. The seeds take turns at the ways to
declare the service, with groups and by an import. Each group has a place of its own.

The chain's claim is true, so its upgrade must be proved too, unless it has no composition.

The exit code is 1 if there is a finding.
"""

import logging
import sys
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

import pytest
from accordant.diagnostics import SpecError
from accordant.frontend import compile_file
from accordant.upgrade import compose
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.connection import ServiceError

from tests.features.live_upgrades.versions import build
from tests.fuzz.chain_specs import CASES, FORMS, OPERATIONS, random_chain
from tests.fuzz.proofs import QuickUpgrade
from tests.services.test_change_deployments import on_place
from tests.services.test_databases import declared
from tests.services.test_raft import answered

CALLS = 60
"""The number of calls after each upgrade."""


@dataclass(frozen=True)
class Record:
    """A record or case. Its fields are pairs of a name and a value, in no order."""

    name: str
    fields: frozenset


def random_value(random, version, type_):
    """Return a value of a type. There are few, so that calls often meet each other's keys."""
    match type_:
        case "int":
            return random.randrange(2)
        case "(Colour, Seat)":
            return random.choice(version.colours), random_value(random, version, "Seat")
        case "Target":
            case = random.choice(["Whole", *(one for one in CASES if one in version.records)])
            return case if case == "Whole" else random_value(random, version, case)
    fields = ((f.name, random_value(random, version, f.type)) for f in version.records[type_])
    return Record(type_, frozenset(fields))


def each(convert, value):
    """Return a value with a function applied to its direct parts."""
    match value:
        case Record():
            return Record(value.name, frozenset((n, convert(part)) for n, part in value.fields))
        case dict():
            return {convert(key): convert(entry) for key, entry in value.items()}
        case set() | list() | tuple():
            return type(value)(map(convert, value))
    return value


def widened(value, version):
    """Return a value of the version before `version`, with the defaults of the added fields."""
    value = each(lambda part: widened(part, version), value)
    if not isinstance(value, Record):
        return value
    defaults = {one.name: one.default for one in version.records[value.name]}
    return Record(value.name, frozenset((defaults | dict(value.fields)).items()))


class NewValue(Exception):
    """An older version cannot represent a value."""


def narrowed(value, older, newer):
    """Undo `widened`. Raises `NewValue`."""
    if isinstance(value, str) and value not in ("Whole", *older.colours):
        raise NewValue
    value = each(lambda part: narrowed(part, older, newer), value)
    if not isinstance(value, Record):
        return value
    if value.name not in older.records:
        raise NewValue
    names = {one.name for one in older.records[value.name]}
    added = {(f.name, f.default) for f in newer.records[value.name] if f.name not in names}
    if not added <= value.fields:
        raise NewValue
    return Record(value.name, value.fields - added)


def plain(value):
    """Return a value as plain JSON."""
    match value:
        case Record():
            fields = {name: plain(part) for name, part in value.fields}
            return {value.name: fields} if value.name in CASES else fields
        case set() | list() | tuple():
            return [plain(part) for part in value]
    return value


def applied(verb, state, arguments):
    """Return the result of an operation on a variable, and its next state."""
    match verb, *arguments:
        case "add", element:
            return element in state, state | {element}
        case "remove", element:
            return None, state - {element}
        case "bump", key:
            count = state.get(key, 0) + 1
            return count, state | {key: count}
        case "put", key, element:
            return None, state | {key: element}
        case "get", key:
            return state.get(key), state
        case "append", element:
            return None, [*state, element]
    return state, state


class Expected:
    """The state of the service. A variable's values have the types of its newest version."""

    def __init__(self):
        self.total = 0
        self.variables = {}
        self.newest = None

    def can_upgrade(self, version):
        """Whether a version may follow: no variable comes back."""
        current = self.newest.variables if self.newest else ()
        return not any(v.name in self.variables and v not in current for v in version.variables)

    def upgrade(self, version):
        """Go to the next version."""
        if version.migrates:
            self.total += 1000
        for one in version.variables:
            empty = {"set": set(), "list": []}.get(one.container, {})
            self.variables[one.name] = widened(self.variables.get(one.name, empty), version)
        self.newest = version


class Node:
    """A connection of one version, which is opened again after a restart."""

    def __init__(self, place, version, module, group=None):
        self.version, self.module = version, module
        self._group = group
        self._place = place
        label = "Shop" if group is None else f"Shop.{group}"
        self._service = declared(
            module, label, **({} if version.cap is None else {"cap": version.cap})
        )
        self._codec = PlainCodec(module)
        self._connection = None

    async def restart(self):
        """Open the service again. Raises `ServiceError`."""
        if self._connection is not None:
            await self._connection.close()
        self._connection = await self._place.site.open(self._service, self._place.url)

    async def expect(self, name, arguments, result):
        """Make a call, and compare its result with the one that `result` returns."""
        operation = self._service.operations[name]
        arguments = arguments if self._group is None else (self._group, *arguments)
        given = map(self._codec.decode, operation.parameters.values(), map(plain, arguments))
        found = await answered(self._connection, name, *given)
        if operation.result is not None:
            wanted = self._codec.decode(operation.result, plain(result()))
            assert found == wanted, f"{name}{arguments} of step {self.version.step}"


async def random_call(random, node, expected, counts):
    """Make one call, and update what is expected."""
    version, newest = node.version, expected.newest
    if not version.variables or random.random() < 0.1:
        expected.total += version.step + (version.cap or 0)
        await node.expect("count", (), lambda: expected.total)
        return
    variable = random.choice(version.variables)
    verb, template = random.choice([*OPERATIONS[variable.container].items()])
    types = (("k: ", "int"), ("x: ", variable.element))
    arguments = [random_value(random, version, of) for mark, of in types if mark in template]
    owner = newest if variable in newest.variables else version
    before = expected.variables[variable.name]
    result, after = applied(verb, before, widened(arguments, owner))
    try:
        name = f"{verb}_{variable.name}"
        await node.expect(name, arguments, lambda: narrowed(result, version, owner))
    except ServiceError:
        with pytest.raises(NewValue):  # the only reason to refuse a call
            narrowed(before, version, owner)
        counts["refused calls"] += 1
        await node.restart()
    else:
        expected.variables[variable.name] = after
        counts["calls of the newest" if version is newest else "calls of the previous"] += 1


async def deploy(random, nodes, counts):
    """Start the versions in turn."""
    expected = Expected()
    for index, node in enumerate(nodes):
        if not expected.can_upgrade(node.version):
            with pytest.raises(ServiceError, match="An earlier version had a variable"):
                await node.restart()
            counts["refused upgrades"] += 1
            return
        await node.restart()
        expected.upgrade(node.version)
        first = max(index - 1, 0) if node.version.mode == "rolling" else index
        admitted = nodes[first : index + 1]
        hashes = {one.module.SPEC_SHA256 for one in admitted}
        for older in nodes[:first]:
            if older.module.SPEC_SHA256 not in hashes:
                with pytest.raises(ServiceError, match="its state belongs to version"):
                    await older.restart()
                counts["refused versions"] += 1
        for _ in range(CALLS):
            caller = random.choice(admitted)
            if random.random() < 0.07:
                await caller.restart()
                counts["restarts"] += 1
            await random_call(random, caller, expected, counts)


def prove(chain, directory, counts):
    """Prove the last upgrade of a chain whose specs are in a directory."""
    *old, new = (compile_file(directory / f"v{number}.accord") for number in range(len(chain)))
    *earlier, mode = (version.mode for version in chain[1:])
    try:
        composed = compose(old, new, mode, earlier)
    except SpecError:
        counts["chains without a composition"] += 1
        return
    attempt = QuickUpgrade(composed).decide(0)
    failures = [one for one in attempt.unproved if "natural" in one.name]
    assert attempt.proved or not failures, failures
    counts["proved chains" if attempt.proved else "chains that are not proved"] += 1


def examine(seed, directory, kind="sqlite", form="plain", proves=False):
    """Deploy the chain of one seed, and return counts. Raises whatever is wrong."""
    random, counts = Random(f"chain {seed}"), Counter()
    # A Raft server has one module for each hash, so it would need a restart for a revert.
    chain = random_chain(random, reverts=kind != "raft", form=form)
    texts = []
    for text, library in (version.files for version in chain):
        texts.append(text)
        for name, content in library.items():
            (directory / name).write_text(content)
    modules = [build(directory, "v0", texts[0])]
    for number, version in enumerate(chain[1:], 1):
        earlier = tuple(one.SPEC_SHA256 for one in modules[:-1])
        names = f"v{number}", texts[number], f"v{number - 1}"
        modules.append(build(directory, *names, proved=version.mode, covers=earlier))
    counts["reverts"] = len(modules) - len({one.SPEC_SHA256 for one in modules})

    for group in chain[0].zones if chain[0].is_grouped else (None,):

        async def test(place, group=group):
            nodes = [Node(place, *pair, group) for pair in zip(chain, modules, strict=True)]
            await deploy(random, nodes, counts)

        (own := directory / f"place_{group}").mkdir()
        on_place(kind, own, modules, test)
    if proves:
        prove(chain, directory, counts)
    return counts


def main(first, count, kind="sqlite"):
    """Print the findings and the counts of some seeds; return the exit code."""
    counts = Counter()
    for seed in range(int(first), int(first) + int(count)):
        with TemporaryDirectory() as directory:
            try:
                form = FORMS[seed % len(FORMS)]
                counts.update(examine(seed, Path(directory), kind, form, proves=True))
            except Exception, pytest.fail.Exception:
                logging.exception("seed %d", seed)
                counts["findings"] += 1
    print(dict(counts))
    return int(counts["findings"] > 0)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
