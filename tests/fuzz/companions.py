"""Specs that accompany one of `constructs`, for the constructs that add no step to a protocol.

| companion | what must be so |
| --- | --- |
| `Imports` | split over files, the spec has the same hash and the same verdict |
| `Scenarios` | one that the interpreter takes is found, and one that it cannot take is not |
| `Possibility` | the goal of a claim that holds stays possible |
| `Formulas` | the model and the interpreter agree on properties, and no false one is proved |
| `Objects` | the model and the interpreter judge a history alike, and a proof excludes violations |
| `Upgrades` | the evaluator, the interpreter, the prover and the checker agree, as in `run` |
"""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import ClassVar

from accordant.emit.identity import spec_hash
from accordant.finite.steps import successors
from accordant.frontend import Compiled, compile_file, demanding
from accordant.interpreter import Machine, search
from accordant.model.system import Model
from accordant.modelcheck.executions.replaying import broken_assertions
from accordant.modelcheck.instances.slots import with_slots
from accordant.modelcheck.liveness import eventually, possible
from accordant.modelcheck.scenarios.check import decide
from accordant.options.settings import MODES, UpgradeSettings
from accordant.pipeline.checks.interpreted import replay, spec_of
from accordant.pipeline.upgrades.plan import plan_of
from accordant.upgrade import compose
from accordant.verdict import Impossible, Reachable, Trace

from tests.fuzz.cases import compiled
from tests.fuzz.liveness import holds_inductively
from tests.fuzz.opinions import Comparison, Outcome
from tests.fuzz.scenarios import Execution
from tests.fuzz.walks import walks

STATES = 400
"""The model checker's limit in an instance."""

_MAIN = "fuzz.accord"


@dataclass
class Companion:
    """A companion of the spec with this `text`, whose instance has these `sizes`."""

    text: str
    sizes: dict[str, int]
    random: Random

    def files(self) -> dict[str, str]:
        """Return texts by their paths; none if the spec is not suitable."""
        raise NotImplementedError

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        """Add the findings on the compiled `files`, and return what happened in a few words.

        `status` is the model checker's verdict on the claim of the accompanied spec.
        """
        raise NotImplementedError

    def examine(self, status: str, outcome: Outcome) -> None:
        if not (files := self.files()):
            return
        outcome.text += "".join(f"# --- {name}\n{text}" for name, text in files.items())
        with TemporaryDirectory() as folder:
            Path(folder, "lib").mkdir()
            for name, text in files.items():
                Path(folder, name).write_text(text, encoding="utf-8")
            result = self.compare(compile_file(Path(folder, _MAIN)), status, outcome)
        outcome.counts[f"{type(self).__name__.lower()}: {result}"] += 1

    @property
    def _unclaimed(self) -> str:
        return self.text.partition("eventually ends")[0]

    def _often(self, usual: str, *others: str) -> str:
        return usual if self.random.random() < 0.85 else self.random.choice(others or ("",))


class Imports(Companion):
    def files(self) -> dict[str, str]:
        kept, types, others, names = list[str](), "", "", list[str]()
        for line in re.split(r"(?m)^(?=\w)", self.text)[1:]:
            found = re.match(r"(opaque|ordered|counter|enum|record|union)|func|const|defin", line)
            if not found or self.random.random() < 0.2:
                kept.append(line)
                continue
            names.append(re.findall(r"\w+", line)[1])
            types, others = (types + line, others) if found[1] else (types, others + line)
        ways = ("import common", "from common import *", f"from common import {', '.join(names)}")
        kept.insert(1, self.random.choice(ways[: 2 + bool(names)]) + "\n")
        ignored = "network fifo\nopaque Unused\nrole A stops\nsafety wrong: false\n"
        return {
            _MAIN: re.sub(
                "(eventually ends)(.*)", r'\1 on demand\2\n    """Why."""', "".join(kept)
            ),
            "common.accord": f'protocol Common\n    """Shared."""\nimport lib.types\n{others}',
            "lib/types.accord": f"protocol Types\n{types}{ignored}",
        }

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        if spec_hash(spec.protocol) != spec_hash(compiled(self.text).protocol):
            outcome.findings.append("imports change the hash")
        model = demanding(spec, ["ends"]).model
        found = eventually.decide_eventually(
            model, *model.eventualities, 600.0, None, STATES, self.sizes
        )
        if found.status != status:
            outcome.findings.append(f"with imports the verdict is {found.status}")
        return found.status


class Scenarios(Companion):
    def files(self) -> dict[str, str]:
        if re.search("clocks| by peer|const sign", self.text):  # the search would choose `sign`
            return {}
        # With several nodes, the search would choose a `favoured` of its own.
        sizes = dict.fromkeys(self.sizes, 1) if "favoured" in self.text else self.sizes
        text = self._unclaimed
        if self.random.random() < 0.3:  # a constant that the scenarios set
            text = re.sub(r"(?m)^role .*\n", r"\g<0>    const wary: bool\n", text)
            text = text.replace("done := true", "done := wary")
        if "message M" in text and not re.search("byzantine|service|A single", text):
            text += "byzantine at most 1 of A\n" * (Random(text).random() < 0.4)
        execution = Execution(compiled(text), sizes, self.random)
        return {_MAIN: text + execution.scenarios()} if execution.has_started else {}

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        machine, kinds = Machine(spec_of(spec)), list[str]()
        for scenario in spec.model.scenarios:
            found = decide(spec.model, scenario, 600.0).verdict
            kinds.append(type(found).__name__.lower())
            if isinstance(found, Impossible if scenario.name.startswith("can") else Reachable):
                outcome.findings.append(f"the scenario {scenario.name} is {kinds[-1]}")
            if isinstance(found, Reachable):
                answer = replay(machine, spec.model, found, found.name == "differs")
                outcome.findings += [answer.reason] * (answer.status == "contradicted")
        return ", ".join(kinds)


class Possibility(Companion):
    def files(self) -> dict[str, str]:
        *_, nodes, claim = self.text.splitlines()
        premise, goal = claim.replace("always ", "").split(" leads to ")
        idle = "".join(re.findall(r" without [AB]\b", self.text))
        head = f'possible can_end{idle}:\n    """It is not stuck."""'
        text = f"{self._unclaimed}{head}\n{nodes}\n{premise} implies {goal}\n"
        # The goals of several nodes need not hold at the same time.
        return {_MAIN: text} if max(self.sizes.values()) == 1 else {}

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        if status != "holds":
            return "not run"
        found = possible.decide_possible(
            spec.model, *spec.model.possibilities, 600.0, None, STATES, self.sizes
        )
        if found.status == "refuted":
            outcome.findings.append("the goal is eventually reached, but not possible")
        return found.status


def _violates(trace: Trace, name: str, machine: Machine, model: Model, outcome: Outcome) -> bool:
    """Whether an execution ends in a violation. It is a finding if the interpreter disagrees."""
    broken = not successors.machine(model).properties[name](trace.states[-1])
    answer = replay(machine, model, Reachable(name, trace), violates=True)
    agrees = "the claim holds at its end" in answer.reason
    if not (answer.status == "confirmed" if broken else agrees):
        steps = [f"{s.action.name}{tuple(s.arguments.values())}" for s in trace.steps]
        outcome.findings.append(f"histories differ on {name}: {answer} after {steps}")
    return broken


class Formulas(Companion):
    """Safety properties about the spec's ghosts, events, links and clocks."""

    def _atoms(self, text: str) -> Iterator[str]:
        """Yield formulas about `a` and `n`, which are nodes of the first and the last role."""
        choice = self.random.choice
        yield from ("a.flag", "lit(n, true)", "was_lit(a, false)", "toggled")
        events = ["requested Go at a"] * ("on request Go" in text)
        events += ["requested Poke"] * ("on request Poke" in text)
        messages = re.findall(r"(?m)^message (M\d)(\(.*\))?(.*)", text)
        for name, fields, link in messages:
            message = name + "(_)" * bool(fields)
            to = "a" if name in re.findall(r" on (M\d)", text.partition("role B")[0]) else "n"
            events.append(f"sent {message} to {to}")
            if re.search("fifo|once", link):
                yield choice((f"repeated(pending {message})", f"size(pending {message}) = 1"))
                yield from [f"any(x for pending {name}(x))"] * (fields == "(x: bool)")
            if "role B" not in text:
                copy = f"pending {message} from a to n"
                yield from [
                    f"sent {message} from a to n",
                    *[f"{copy} before {copy}"] * ("fifo" in link),
                ]
            yield from [f"age(sent {message}) > 1"] * 4 * ("messages within" in text)
        for event in events:
            yield from (f"repeated({event})", f"{event} before {choice(events)}")
        if "clocks" in text and "timer t0 " in text:
            yield from ["deadline(a.t0) is some"] * 3

    def files(self) -> dict[str, str]:
        text, last = self._unclaimed, max(self.sizes)
        if "byzantine" in text:
            return {}
        if "message M" in text and not re.search("clocks|assume|fifo|reliable", text):
            text += "clocks drift 0, messages within 5\n" * (self.random.random() < 0.5)
        atoms = list(self._atoms(text))
        text = re.sub(r"( +)done := true\n", r"\g<0>\1toggled := not toggled\n", text)
        text += (
            "ghost toggled: bool = true for first\n"
            f"definition lit(m: {last}, x: bool): m.done = x\n"
            "history was_lit(m: A, x: bool): m.flag != x\n"
        )
        ghosts = ["witnessed"] * ("witnessed" in text)
        for role, node in (("A", "a"), ("B", "n")):
            own = re.search(rf"(?m)^role {role}.*\n( .*\n)*", text)
            ghosts += [f"{node}.noted"] * bool(own and "noted" in own[0])
        formulas = [*ghosts, *self.random.sample(atoms, 3)][:3]
        for name, formula in zip(("first", "second", "third"), formulas, strict=True):
            clause = self.random.choice(("{}", "not ({})", "not ({}) or n.done")).format(formula)
            text += f"{'invariant' if 'age(' in clause else 'safety'} {name}: "
            text += f"forall a: A, n: {last}: {clause}\n"
        return {_MAIN: text}

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        machine, model, violated = Machine(spec_of(spec)), spec.model, False
        for trace in walks(model, outcome.seed, 2):
            if not any(map(broken_assertions, trace.states, trace.steps)):
                for name in ("first", "second", "third"):
                    violated |= _violates(trace, name, machine, model, outcome)
        proved = holds_inductively(model)
        outcome.findings += ["a violated property is proved"] * (proved and violated)
        return "violated" if violated else "proved" if proved else "neither"


class Objects(Companion):
    """A register of its own, often with a bug or a misplaced mark.

    In its lines, `<…>` is for a claim `by id`, and `[…]` for one without.
    """

    _VALUES: ClassVar = ("x", "not held", "held or x")

    def _lines(self) -> Iterator[str]:
        often, choice = self._often, self.random.choice
        value, guard = choice(self._VALUES), often("< when id not in seen>")
        yield from ("protocol Fuzz", "<opaque Id>", "request Write(<id: Id, >x: bool)")
        yield from ("request Read<(id: Id)>", "output Found(<id: Id, >x: bool)")
        yield from (
            'object Register:\n    """One bit."""',
            "    held: bool",
            "    on request Write(<id, >x):",
        )
        yield from ('        """Replaces it."""', f"        held := {value}")
        yield "        output Found(<id, >held)"
        yield "    on request Read<(id)>: output Found(<id, >held)"
        yield 'linearizable atomic:\n    """Like one bit."""\n    Register< by id>'
        yield often("", "clocks drift 0, timers late 5, messages within 5")
        yield f"role Node{often(' single')}{choice(('', ' never crashes', ' stops'))}:"
        yield from (f"    {often('durable ')}held: bool", "<    durable seen: set Id>")
        mark, answer = choice(("linearize", "linearize <id>[self]")), "output Found(<id, >held)"
        write = ["<seen += id>", often(mark), f"held := {often(value, *self._VALUES)}"]
        write.insert(3 if often("late") else 2, answer)
        yield f"    on request Write(<id, >x){guard}:"
        yield from (f"        {line}" for line in write)
        yield from (f"    on request Read<(id)>{guard}:", "<        seen += id>", f"        {mark}")
        if self.random.random() < 0.7:
            yield f"        {answer}"
        else:
            yield "        send Late(<id, >held) to self"
            yield f"    on Late(<id, >x): output Found(<id, >{often('x', 'held')})"
            yield f"message Late(<id: Id, >x: bool){choice(('', ' at most once'))}"
            yield "<invariant late:>"
            yield "<    forall i: Id, x: bool: sent Late(i, x) implies linearized Found(i, x)>"
        yield "invariant same: forall n: Node: n.held = Register.held"
        yield "invariant applied: not invoked Write(<_, >_)"
        yield "<invariant known: forall n: Node, i: Id:>"
        yield "<    requested Write(i, _) or requested Read(i) implies i in n.seen>"

    def files(self) -> dict[str, str]:
        kept = r"\1" if self.random.random() < 0.5 else r"\2"
        return {_MAIN: re.sub(r"<(.*?)>|\[(.*?)\]", kept, "\n".join((*self._lines(), "")))}

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        machine, (claim,) = Machine(spec_of(spec)), spec.model.linearizabilities
        derived = with_slots(spec.model, claim, 3)  # which the model checker searches
        violated = search(machine, {"atomic"}, work=1500, seed=outcome.seed).violation is not None
        for trace in walks(derived, outcome.seed, 4):
            violated |= _violates(trace, "atomic", machine, derived, outcome)
        proved = holds_inductively(spec.model.with_marks)
        outcome.findings += ["marks prove a violated claim"] * (proved and violated)
        return "violated" if violated else "proved" if proved else "neither"


class Upgrades(Companion):
    """The next version renames `began`, and perhaps converts it wrongly."""

    def files(self) -> dict[str, str]:
        often, mode = self._often, self.random.choice(MODES)
        old = re.sub(r"(durable )?began: bool", "durable began: bool", self._unclaimed)
        old = re.sub(r", (timers late|messages within) \w+", "", old)  # upgrades refuse these
        cause = "requested Go at a" if "on request Go" in old else "false"
        old += f"ghost moved: bool\nsafety caused: forall a: A: a.began implies {cause}\n"
        migrations = (
            f"    on upgrade: begun := {often('old(began)', 'true', 'not old(began)')}\n"
            f"    on rollback: began := {often('old(begun)', 'true')}\n"
        )
        new = old.replace("began", "begun").replace("moved", "carried")
        new = re.sub(r"(?m)^role .*\n", lambda role: role[0] + migrations, new)
        new += f'upgrades from "old.accord" by {mode}\non upgrade: carried := old(moved)\n'
        stored = "a.begun if a is upgraded else a.began"
        new += f"upgrade invariant stored: forall a: A: ({stored}) implies {cause}\n"
        return {_MAIN: new, "old.accord": old}

    def compare(self, spec: Compiled, status: str, outcome: Outcome) -> str:
        plan = plan_of(spec, UpgradeSettings())
        Comparison(outcome).upgrade(compose(plan.old, plan.new, plan.mode))
        return plan.mode


COMPANIONS = (
    *[None] * 24,
    *[Formulas] * 2,
    *[Scenarios] * 5,
    *[Possibility] * 6,
    Imports,
    Imports,
    Objects,
    Upgrades,
)
"""Seeds take them in turn. Their number is prime, so that each meets all sizes."""
