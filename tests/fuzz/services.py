"""Compare the engines on tiny random specs with services, tasks and sequential loops:

    python -m tests.fuzz.services FIRST COUNT [--outlines | --data | --choices | --settings]

Model and code come from one rewrite of the tasks, and the interpreter runs them as written. For
each seed, the interpreter and the model checker's transition relation take random executions in
lockstep (see `service_steps`), and the interpreter replays the counterexamples among them. Some
seeds get further checks, as `SHARES` says:

- `code`: the simulator runs the generated module. Model and interpreter must take its steps.
- `prover`: no proved claim may be false in an execution, or in the interpreter's own search.
- `search`: the interpreter must confirm what the model checker's search finds.
- `validator`: the module must not differ from the model.

With `--outlines` the specs have true and false outlines, which must also leave the code as it is.
With `--data` they have the constructs of `data_specs`, and with `--choices` also `first`.
With `--settings` their roles read settings.

The exit code is 1 if there is a finding.
"""

import argparse
import gc
import re
import sys
import traceback
from collections import Counter
from collections.abc import Collection
from contextlib import suppress
from difflib import unified_diff
from functools import partial
from itertools import count
from random import Random
from unittest.mock import patch

from accordant.conformance import Monitor
from accordant.diagnostics import SpecError
from accordant.emit import emit
from accordant.frontend import Compiled
from accordant.interpreter import Machine, search
from accordant.interpreter.state import State
from accordant.interpreter.statements import Failed
from accordant.interpreter.values import Undecided
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline.checks.interpreted import _outcomes, replay, spec_of
from accordant.pipeline.files.modules import module_of
from accordant.testing.campaign import Plan, simulate_seed
from accordant.validation.validator import validate
from accordant.verdict import Reachable, Step, Trace

from tests.end_to_end.many import limited
from tests.fuzz.cases import Crash, compiled
from tests.fuzz.data_specs import DataSpec
from tests.fuzz.first_specs import FirstSpec
from tests.fuzz.group_specs import GroupSpec
from tests.fuzz.lockstep import Disagreement
from tests.fuzz.opinions import Outcome
from tests.fuzz.outline_specs import OutlinedSpec
from tests.fuzz.proofs import Quick, hasty
from tests.fuzz.service_specs import ServiceSpec, Stuck
from tests.fuzz.service_steps import Values, Walk, differences
from tests.fuzz.setting_specs import SettingSpec

SHARES = {"code": 3, "prover": 16, "search": 5, "validator": 31}
"""Each check is made if this number divides the seed."""

_LONGEST = 6
"""Seconds of processor time after which a spec is given up."""

FEATURES = {
    "loops": r"^ +(while|for) .*:$",
    "nested loops": r"^( +)(while|for) .*:\n(\1 .*\n)*?\1 +(while|for) .*:$",
    "try in a loop": r"^( +)(while|for) .*:\n(\1 .*\n)*?\1 +try:",
    "break or continue": r"\b(break|continue)$",
    "continue before an await": r"^ +continue\n.*await ",
    "fields of optional records": r"rows\d+\[\w+\]\.",
    "keys of maps": r"for \w+ in rows",
    "products": r"\) \* ",
    "until answered": "until answered",
    "sleep": r"sleep\(",
    "every": "every ",
    "keys": r" by \w",
    "fresh": "fresh ",
    "a procedure called twice": r"await (p\d+)\((?s:.*)await \1\(",
    "a pick in an operation": r"operation .*\n(.* return.*\n)? +pick",
    "two services": r"^service (?s:.*)^service ",
    "a bucket": r"await B\.",
    "a caller that stops": "role N stops",
    "a caller that never crashes": "role N never",
    "messages": "^message",
    "clocks": "^clocks",
}


def spec_of_seed(
    seed: int, counts: Counter[str], kind: type[ServiceSpec] = ServiceSpec
) -> Compiled:
    """Return the first spec of a seed that compiles and has a call."""
    for attempt in count():
        try:
            text = kind(Random(f"services {seed} {attempt}")).text
            if re.search(r"await \w+[.\[]", text) and text.count("\n") < 62:
                return compiled(text)
        except SpecError as error:
            counts[f"drafts rejected: {re.findall(r'error.(E[0-9]+)', str(error))[0]}"] += 1
        except Stuck:
            continue
    raise AssertionError


class Comparison:
    """Raises `Disagreement` at the first finding."""

    def __init__(self, spec: Compiled, outcome: Outcome) -> None:
        self.spec, self.model, self.outcome = spec, spec.model, outcome
        self.seed, self.counts = outcome.seed, outcome.counts
        self.machine, self.false = Machine(spec_of(spec)), dict[str, Trace]()

    def lockstep(self, steps: int = 70) -> None:
        walk = Walk(self.machine, self.model, Random(self.seed), self.counts)
        try:
            while steps > 5:
                steps -= walk.run(min(steps, 35))
        except Disagreement as error:
            events = "\n".join(f"  {e.node} {e.kind} {e.name}{e.arguments}" for e in walk.taken)
            raise Disagreement(f"{error}\n{events}") from None
        self.false = walk.false
        self.counts["outlines false while waiting"] += sum("waiting" in one for one in walk.false)
        for name, trace in list(walk.false.items())[-1:]:
            if name:
                self._replay(Reachable(name, trace))

    def _replay(self, execution: Reachable) -> None:
        answer = replay(self.machine, self.model, execution)
        self.counts[f"counterexamples {answer.status}"] += 1
        if answer.status == "contradicted":
            raise Disagreement(f"false counterexample to {execution.name}: {answer.reason}")

    def search(self) -> None:
        for found in ViolationSearch(self.model).novelty.violations(None, 0.05):
            self._replay(found)

    def prover(self) -> None:
        with hasty(self.seed):
            results = Quick(self.model, None).report().properties
        proved = {one.property.name for one in results if one.status == "proved"}
        self.counts.update({"claims proved": len(proved), "claims violated": len(self.false)})
        self.counts["outlines proved"] += sum(name.startswith("invariant at") for name in proved)
        if wrong := proved & self.false.keys():
            raise Disagreement(f"false proof: an execution violates {wrong}")
        asserts = all(r.status == "proved" for r in results if r.property.kind == "assertion")
        if asserts and "" in self.false:
            raise Disagreement("false proof: an execution violates an assertion")
        found = search(self.machine, proved, assertions=asserts, work=3000, seed=self.seed)
        if found.violation is not None:
            raise Disagreement(f"false proof: {found.violation.claim}\n{found.violation.execution}")

    def code(self) -> None:
        model, monitor = self.model, Monitor(self.model, check="end")
        monitor.moves = []
        sizes = {role.name: 1 if role.single else 1 + self.seed % 2 for role in model.roles}
        plan = Plan("", sizes, steps=90, model=model)
        with patch("accordant.emit.module.spec_hash", lambda _: "0" * 64):  # a third of the time
            module = module_of(self.spec.protocol)
        run = simulate_seed(plan, module, self.seed, monitor, record=False)
        for violation in monitor.violations:
            if violation.kind not in ("property", "assertion"):
                raise Disagreement(f"the code is not the model: {violation}")
        if run.failed is not None and not any(action.assertions for action in model.actions):
            raise Disagreement(f"the code fails: {run.failed}")
        self.counts["steps of code"] += len(monitor.moves)
        if model.clocks is None and run.failed is None:  # the monitor takes no steps for ticks
            with suppress(Undecided):  # a client can ask for a loop over a huge range
                self._interpreted(monitor)

    def _interpreted(self, monitor: Monitor) -> None:
        """Take the steps of the code in the interpreter, and compare the last states."""
        last = monitor._state.freeze()
        steps = tuple(Step(action, arguments) for action, arguments, _ in monitor.moves)
        values = Values(self.machine, self.model, last)
        values.trace = Trace((last,) * (len(steps) + 1), steps)
        states = [self.machine.initial(values.instance(truncated=False))]
        for index, step in enumerate(steps):
            (event,), choices = values.steps(index), partial(values.choices, step)
            found = [o for state in states for o in _outcomes(self.machine, state, event, choices)]
            if any(isinstance(one, Failed) for one in found):
                return
            if not (states := [one for one in found if isinstance(one, State)]):
                raise Disagreement(f"the interpreter rejects the code's {event[:5]}: {found}")
            if len(states) > 50:
                return
        theirs = values.of_model(last)
        if all(why := [differences(values.of_interpreter(one), theirs) for one in states]):
            raise Disagreement(f"the code ends in another state: {why[0]}")
        self.counts["steps of code that the interpreter takes"] += len(steps)

    def unchanged(self) -> None:
        plain = compiled(
            re.sub(r"(?m)^( +)(invariant .*|end invariant)", r"\1pass", self.spec.source.text)
        )
        texts = [emit(one.protocol, spec_path="fuzz", proved=False) for one in (self.spec, plain)]
        ours, theirs = (re.sub("LEGACY_SHA256.*", "", text).splitlines() for text in texts)
        if ours != theirs:
            changes = "\n".join(unified_diff(theirs, ours, lineterm=""))
            raise Disagreement(f"outlines change the code:\n{changes}")

    def validator(self) -> None:
        text = emit(self.spec.protocol, spec_path="fuzz.accord", proved=False)
        found = validate(text, self.spec.protocol, self.model, seconds=60)
        self.counts[f"modules {found.status}"] += 1
        if wrong := [one for one in found.checks if one.status not in ("validated", "undecided")]:
            raise Disagreement(f"the validator objects: {wrong[0]}")


def examine(
    seed: int,
    checks: Collection[str] | None = None,
    outlines: bool = False,
    data: bool = False,
    first: bool = False,
    settings: bool = False,
    groups: bool = False,
) -> Outcome:
    """Return the outcome of a seed, with its share of the further checks or with these."""
    outcome = Outcome(seed)
    if checks is None:
        checks = [name for name, share in SHARES.items() if seed % share == 0]
        checks += ["unchanged"] if outlines else []
    try:
        with outcome.timed("compiler"):
            kind = DataSpec if data else ServiceSpec
            if first:
                kind = FirstSpec
            if settings:
                kind = SettingSpec
            if groups:
                kind = GroupSpec
            spec = spec_of_seed(seed, outcome.counts, OutlinedSpec if outlines else kind)
        outcome.text, comparison = spec.source.text, Comparison(spec, outcome)
        for name in ("lockstep", *checks):
            with outcome.timed(name):
                getattr(comparison, name)()
            outcome.counts[f"specs checked: {name}"] += 1
    except Disagreement as error:
        outcome.findings.append(str(error))
    except Exception as error:
        if "TimeoutError" in repr(error):  # ctypes turns it into another error
            outcome.counts["given up"] += 1
        else:
            outcome.text = error.args[0] if isinstance(error, Crash) else outcome.text
            outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, help="how many specs")
    parser.add_argument("--outlines", action="store_true", help="give the specs outlines")
    parser.add_argument("--data", action="store_true", help="give the specs tables and products")
    parser.add_argument("--choices", action="store_true", help="let the specs choose with `first`")
    parser.add_argument("--settings", action="store_true", help="let the roles read settings")
    parser.add_argument("--groups", action="store_true", help="give a service many instances")
    given, counts = parser.parse_args(arguments), Counter[str]()
    for done, seed in enumerate(range(given.first, given.first + given.count), 1):
        outcome = Outcome(seed, counts=Counter({"given up": 1}))
        with suppress(TimeoutError), limited(_LONGEST):  # the limit can strike after the end
            outcome = examine(
                seed,
                outlines=given.outlines,
                data=given.data,
                first=given.choices,
                settings=given.settings,
                groups=given.groups,
            )
        counts.update({**outcome.counts, "specs": 1, "findings": len(outcome.findings)})
        counts.update(
            f"with {f}" for f, re_ in FEATURES.items() if re.search(re_, outcome.text, re.M)
        )
        if outcome.findings or "given up" in outcome.counts:
            print(
                f"# seed {seed}",
                outcome.text,
                *outcome.findings or ["given up"],
                sep="\n",
                flush=True,
            )
        if done % 250 == 0:
            print(f"{done:,} specs, {counts['findings']:,} findings", flush=True)
    for name, number in sorted(counts.items()):
        print(f"{number:10,} {name}")
    return 1 if counts["findings"] else 0


if __name__ == "__main__":
    gc.freeze()
    gc.set_threshold(200_000)  # as in a command
    sys.exit(main(sys.argv[1:]))
