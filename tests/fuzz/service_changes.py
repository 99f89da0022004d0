"""Compare the engines and real SQLite files on random changes of a service:

    python -m tests.fuzz.service_changes FIRST COUNT

The evaluator, the interpreter, the prover and the proof checker give their opinions on the upgrade.
Then the calls of random executions of the composed model are made on a file, by the modules of both
versions. Whatever an operation reads changes the variable `score`, which must agree after each
call, as must the whole state once the new version has opened the file. An upgrade without a
migration rewrites no row, and no row has an added field with its default. The file may refuse an
old call only if it is late, or meets a new value in the model.

The exit code is 1 if there is a finding.
"""

import asyncio
import logging
import re
import sys
from collections import Counter
from contextlib import AsyncExitStack
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from accordant.modelcheck.executions.replaying import broken_assertions
from accordant.upgrade import compose
from accordant.upgrade.gates import symbol_of
from accordant_runtime.membership import make_cluster
from accordant_runtime.services.connection import Caller, ServiceError
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.places import connect
from msgspec.structs import replace

from tests.features.live_upgrades.versions import build
from tests.fuzz.opinions import Comparison, Outcome
from tests.fuzz.service_states import of_code, of_model
from tests.fuzz.walks import walks
from tests.services.test_databases import sql
from tests.upgrade.versions import versions

CHANGES = ("constant", "body", "member", "case", "field", "field of a case", "migration")
OPERATIONS = ("f", "g")
LARGE_VARIABLES = """\
    keyed: map Item to int
    nested: map Key to map Colour to set (Key, Item)
    log: list Item
"""


class Version:
    """A spec with some `changes`. Versions of one seed differ only where these apply.

    A `large` one also has records in keys, tuples and a list, which are too slow for the provers.
    """

    def __init__(self, seed, changes, large=False):
        self._large = large
        self._seed = seed
        self._changes = changes

    def _either(self, change, old, new):
        return new if change in self._changes else old

    def _grown(self, random, change, old, new):
        """Return an old value, or in some places of a version with the change a new one."""
        return self._either(change, old, new) if random.random() < 0.4 else old

    def _colour(self, random):
        return self._grown(random, "member", random.choice(("Red", "Green")), "Blue")

    def _item(self, random):
        colour = self._colour(random)
        votes = self._grown(random, "field of a case", "3, ", "4, ")
        rated = f"Rated({self._either('field of a case', '', votes)}1)"
        mark = self._grown(random, "case", random.choice(("Plain", rated)), "Lost")
        weight = self._either("field", "", self._grown(random, "field", "2, ", "5, "))
        return f"Item({weight}{colour}, {mark})"

    def _statement(self, random):
        key, item, colour = random.choice("AB"), self._item(random), self._colour(random)
        weight = self._either("field", "2", "found.weight")
        large = (
            f"keyed[{item}] += 1",
            f"if keyed[{item}] > 0: score += 19",
            f"nested[{key}][{colour}] += ({key}, {item})",
            f"if ({key}, {item}) in nested[{key}][{colour}]: score += 23",
            f"log := [{item}] + log[:1]",
            f"if {item} in log: score += 29",
        )
        return random.choice(
            (
                f"rows[{key}] := some {item}",
                f"rows[{key}] := none",
                f"if rows[{key}] is some found: score += {weight}",
                f"if rows[{key}] = some {item}: score += 3",
                f"if rows[{key}] is some found and found.colour != {colour}: score += 5",
                f"items += {item}",
                f"items -= {item}",
                f"if {item} in items: score += 7",
                "if items != {}: score += 11",
                f"counts[{colour}] += 1",
                f"if counts[{colour}] > 0: score += 13",
                f"last := {colour}",
                f"if last = {colour}: score += 17",
                "score += STEP",
                *(large if self._large else ()),
            )
        )

    def _operation(self, name):
        rewritten = name == "f" and "body" in self._changes
        random = Random(f"{self._seed} {name} {rewritten}")
        length = 6 if self._large else 4
        body = "".join(f"        {self._statement(random)}\n" for _ in range(length))
        return f"    operation {name}():\n{body}        score += 1\n"

    @property
    def text(self):
        """The spec."""
        claim = Random(self._seed).choice(("S.score >= 0", "S.score != 4", "S.last = Red"))
        migration = (
            "    spare: bool\n    on upgrade: score := old(score) + old(counts[Red]) + 100\n"
        )
        votes = self._either("field of a case", "", "votes: int = 3, ")
        return f"""\
protocol Changing
enum Key: A, B
enum Colour: Red, {self._either("member", "", "Blue, ")}Green
union Mark: Plain, {self._either("case", "", "Lost, ")}Rated({votes}stars: int)
record Item({self._either("field", "", "weight: int = 2, ")}colour: Colour, mark: Mark)
const STEP = {self._either("constant", 1, 20)}
request F
request G
service S:
    rows: map Key to option Item
    items: set Item
    counts: map Colour to int
{LARGE_VARIABLES if self._large else ""}    last: Colour = Red
    score: int
{self._either("migration", "", migration)}{"".join(map(self._operation, OPERATIONS))}role N:
    async on request F: await S.f()
    async on request G: await S.g()
safety claim: {claim}
"""


async def on_sqlite(composed, modules, trace, url, counts):
    """Make the calls of an execution; return what differs, if anything."""
    model, change = composed.model, composed.steps[0]
    (service,) = (role for role in model.roles if role.name == "S")
    (caller,) = (role for role in model.roles if role.name == "N")
    connections, late = {}, {}
    declarations = [Declaration(one, "S", make_cluster(one, {})) for one in modules]

    async def connection(new):
        if new not in connections:
            declaration = declarations[new]
            rows = stored_rows(url) if connections else None
            connections[new] = await connect(declaration, url, Caller("n", logging.getLogger()))
            stack.push_async_callback(connections[new].close)
            assert change.migrated or rows in (None, stored_rows(url)), "a row was rewritten"
        return connections[new]

    async with AsyncExitStack() as stack:
        if not (change.migrated and trace.states[0].relations[symbol_of(service, change.flag)]):
            await connection(False)
        for before, step, after in zip(trace.states, trace.steps, trace.states[1:], strict=False):
            request = getattr(step.action.trigger, "request", None)
            sites = [
                site for site in model.calls if request in (site.runs, site.delayed, site.lands)
            ]
            if request is None or not sites:
                continue
            site = sites[0]
            values = [step.arguments[field.variables[0]] for field in step.action.trigger.fields]
            if request == site.lands:
                new = late[site.lands, values[0]]
            else:
                new = (values[-1],) in before.relations[symbol_of(caller, change.flag)]
            if request == site.delayed:
                late[site.lands, values[0]] = new
                continue
            place = await connection(new)
            try:
                await place.call(site.operation, ())
            except ServiceError as error:
                counts["refused calls"] += 1
                expected = request == site.lands or broken_assertions(before, step)
                return None if expected and not new else f"{request} is refused: {error}"
            counts["new calls" if new else "old calls"] += 1
            name = composed.versions[new].name("variable", "score", "S")
            (score,) = after.functions[symbol_of(service, name)].values()
            if (stored := stored_score(url)) != score:
                return (
                    f"after {request}, the score is {stored} in the file and {score} in the model"
                )
            if re.search('"weight":2|"votes":3', str(stored_rows(url))):
                return f"after {request}, a row has a default: {stored_rows(url)}"
            if True in connections:
                counts["compared states"] += 1
                found = of_code(declarations[True], (await connections[True].state()).code)
                expected = of_model(model, after, composed.versions[-1])
                if wrong := [name for name in found if found[name] != expected[name]]:
                    return f"after {request}, {wrong} differ: {found} in the file, and {expected}"
    return None


def stored_rows(url):
    """Return the rows of the variables whose types may grow."""
    tables = "rows", "items", "counts", "keyed", "nested", "log", "last"
    return [sorted(sql(url, f"SELECT * FROM changing__s__{one}")) for one in tables]


def stored_score(url):
    """Return the score in a file."""
    [(value,)] = sql(url, "SELECT value FROM changing__s__score")
    return int(value)


def with_rare_upgrades(composed):
    """Return the model with copies of its other actions, so that a walk stays old for a while."""
    others = [one for one in composed.model.actions if one.name not in composed.upgrade_actions]
    copies = (one for one in others for _ in range(15))
    return replace(composed.model, actions=(*composed.model.actions, *copies))


def examine(seed):
    """Return the outcome of one seed."""
    random = Random(f"changes {seed}")
    changes = {CHANGES[seed % len(CHANGES)], *random.sample(CHANGES[:-1], random.randrange(3))}
    mode = "stop" if "migration" in changes else random.choice(("rolling", "rolling", "stop"))
    small = Version(seed, ()).text, Version(seed, changes).text
    texts = Version(seed, (), large=True).text, Version(seed, changes, large=True).text
    outcome = Outcome(seed, f"{mode}: {', '.join(sorted(changes))}", "\n".join((*small, *texts)))
    old, new = versions(*small)
    Comparison(outcome).upgrade(compose([old], new, mode))
    old, new = versions(*texts)
    composed = compose([old], new, mode)
    with TemporaryDirectory() as name:
        directory = Path(name)
        first = build(directory, "old", texts[0])
        modules = first, build(directory, "new", texts[1], "old", proved=mode)
        for number, trace in enumerate(walks(with_rare_upgrades(composed), seed, 6, 50)):
            url = f"sqlite:///{directory}/{number}.db"
            if finding := asyncio.run(on_sqlite(composed, modules, trace, url, outcome.counts)):
                outcome.findings.append(finding)
    return outcome


def main(first, count):
    """Print the findings and the counts of some seeds; return the exit code."""
    counts = Counter()
    for outcome in map(examine, range(first, first + count)):
        counts.update(outcome.counts)
        counts["findings"] += len(outcome.findings)
        for finding in outcome.findings:
            print(f"seed {outcome.seed}, {outcome.kind}: {finding}\n{outcome.text}", flush=True)
    print(dict(counts))
    return int(counts["findings"] > 0)


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
