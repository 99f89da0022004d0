"""Compare the interpreter and real SQLite files on random migrations with loops:

    python -m tests.fuzz.migrations FIRST COUNT

The old version of a service or a role fills its variables, and the new one migrates and outputs
them. The interpreter runs the loops as they are written, and the module runs their rewrite, so the
outputs must agree. The validator must not find a difference between that rewrite's code and model.

The exit code is 1 if there is a finding.
"""

import sys
from collections import Counter
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from accordant.diagnostics import SpecError
from accordant.interpreter import Upgrade
from accordant.interpreter.machine import SpecStep
from accordant.interpreter.state import SHARED, Instance
from accordant.pipeline.checks.interpreted import spec_of
from accordant.pipeline.checks.validator_run import upgrade_code
from accordant.pipeline.upgrades.records import previous
from accordant.validation.validator import validate
from accordant_runtime import start

from tests.features.live_upgrades.versions import build
from tests.fuzz.opinions import Outcome
from tests.upgrade.versions import versions

KEYS = range(3)
NAMES = ("keys", "key", "amounts", "element", "elements", "item", "keys_", "rows_old")
"""For the spec's own locals: the rewrites and the generator use the same names."""


class Versions:
    """Two versions of a spec, whose data is in a service for even seeds and else in a role."""

    def __init__(self, seed):
        random = self._random = Random(f"migrations {seed}")
        self.is_service = seed % 2 == 0
        fill = [line for _ in range(4) for line in self._filling()]
        self.old = self._text("a: int, b: int", "", fill, [])
        fields = random.choice(("a: int, b: int", "added: int = 7, a: int, b: int"))
        initial = random.choice(("", "", " = 1"))
        names = random.sample(NAMES, len(NAMES))
        migration = [f"let {names[0]} = {{x + 1 for x in old(seen)}}"]
        for _ in range(random.randint(1, 2)):
            migration += self._loop(names[1:], names[0])
        migration.append(f"counts[size({names[0]})] += 1")
        self.new = self._text(fields, initial, ["pass"], migration)

    def _filling(self):
        x, y = self._random.choices(KEYS, k=2)
        return [
            f"rows[{x}] := some Row({10 * x}, {y})",
            f"counts[{y}] += {x + 2}",
            f"pairs += ({x}, {y})",
            f"log := log + [({y}, {x})]",
            f"seen += {x}",
        ]

    def _loop(self, names, outer):
        random = self._random
        x, y, z, *_ = names
        domain = random.choice(("old(pairs)", "old(log)", "pairs", "[(0, 1), (1, 1), (0, 1)]"))
        lines = [f"for ({x}, {y}) in {domain}:"]
        depth, keys = 1, [x, y]
        if random.random() < 0.25:
            lines.append(f"    for {z} in {outer}:")
            depth += 1
            keys.append(z)
        if random.random() < 0.3:
            lines.append(f"{'    ' * depth}if {x} = {random.choice(keys[1:])}: continue")
        for _ in range(random.randint(2, 3)):
            lines.append("    " * depth + self._statement(keys))
        return lines

    def _statement(self, keys):
        choice = self._random.choice
        key, other, sign = choice(keys), choice(keys), choice(("+=", "-="))
        amount = choice(("1", "5", other, f"old(counts[{other}])"))
        on_row = f"if {key} in rows and {other} in rows: rows[{key}].{choice('ab')} {sign} {amount}"
        return choice(
            (
                on_row,
                on_row,
                on_row,
                f"counts[{key}] {sign} {amount}",
                f"total {sign} {amount}",
                f"if {key} < {other} + 1: seen += {key} + 1",
            )
        )

    def _text(self, fields, initial, fill, migration):
        variables = [
            "rows: map int to option Row",
            f"counts: map int to int{initial}",
            "pairs: set (int, int)",
            "log: list (int, int)",
            "seen: set int",
            "total: int",
        ]
        values = ["total", "size(pairs)", "len(log)", "sum(seen)"]
        for key in KEYS:
            values += (f"(rows[{key}].{field} if {key} in rows else -1)" for field in "ab")
            values.append(f"counts[{key}]")
        read = f"[{', '.join(values)}]"
        upgrade = []
        if migration:
            variables.append("spare: bool")
            upgrade = ["on upgrade:", *_indented(migration)]
        lines = ["protocol Migrating", f"record Row({fields})", "request Go"]
        lines.append("output Seen(values: list int)")
        if self.is_service:
            operation = ["operation go(): list int:", *_indented([*fill, f"return {read}"])]
            lines += ["service S:", *_indented([*variables, *upgrade, *operation])]
            lines += ["role N:", "    async on request Go: output Seen(await S.go())"]
        else:
            handler = ["on request Go:", *_indented([*fill, f"output Seen({read})"])]
            durable = [f"durable {variable}" for variable in variables]
            # With a service, a node can start without a cluster file.
            lines += ["service S:", "    unused: bool", "    operation go(): pass"]
            lines += ["role N:", *_indented([*durable, *upgrade, *handler])]
        return "\n".join(lines) + "\n"


def _indented(lines):
    return [f"    {line}" for line in lines]


def interpreted(old, new, is_service):
    """Return the output of `Go` after an earlier `Go` and the upgrade, by the interpreter."""
    machine = Upgrade(spec_of(old), spec_of(new), "stop")
    instance = Instance({"N": (0,), "S": (1,), "Call": (0,)}, {SHARED: {}})

    def take(state, step):
        return machine.take(state, step, lambda word, type_, options: options[0])

    def go(state, is_old):
        step = SpecStep("request", 0, "Go", old=is_old)
        (handler,) = machine.handlers_for(state, step)
        state = take(state, step._replace(handler=handler))
        for kind in ("runs", "answered") if is_service else ():
            state = take(state, SpecStep(kind, 0, "S.go", old=is_old))
        return state

    state = take(go(machine.initial(instance), True), SpecStep("stop"))
    for node in (0, 1) if is_service else (0,):
        state = take(state, SpecStep("upgrade", node))
    return go(state, False).events["output", "Seen"][-1].row[-1]


def executed(modules, directory):
    """Return the same output by the modules of both versions, on files."""
    services = {"S": f"sqlite:///{directory}/service.db"}
    for module in modules:
        options = {"data": directory / "node", "services": services, "log_level": "warning"}
        with start(module, "n", role="N", **options) as node:
            values = node.call(module.Go(), module.Seen, queue=True).values
    return values


def examine(seed, validating=True):
    """Return the outcome of one seed."""
    texts = Versions(seed)
    outcome = Outcome(seed, "service" if texts.is_service else "role", texts.old + texts.new)
    old, new = versions(texts.old, texts.new)
    try:
        entry = previous(old, new, proved="stop")
    except SpecError:
        outcome.counts["refused"] += 1
        return outcome
    with TemporaryDirectory() as name:
        directory = Path(name)
        first = build(directory, "old", texts.old)
        second = build(directory, "new", texts.new, "old", proved="stop")
        found = executed((first, second), directory)
        code = (directory / "new.py").read_text()
    expected = interpreted(old, new, texts.is_service)
    outcome.counts["compared"] += 1
    if found != expected:
        outcome.findings.append(f"the files have {found}, and the interpreter {expected}")
    if validating:
        upgrades = list(upgrade_code([entry]))
        validation = validate(code, new.protocol, new.model, upgrades=upgrades, seconds=30)
        for check in validation.checks:
            if check.name.startswith("upgrade "):
                outcome.counts[check.status] += 1
            if check.status in ("differs", "unsupported"):
                outcome.findings.append(f"{check.title} {check.status}: {check.reason}")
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
