"""Specs that nest one statement in others:

    python -m tests.fuzz.nested_specs FIRST COUNT

Each seed puts every statement into every block, with a random further block around some. No spec
may cause an internal error, and one that keeps the manual's rules must be accepted. The interpreter
and the model then take random executions of it in lockstep.

The exit code is 1 if there is a finding.
"""

import sys
import traceback
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import product
from random import Random
from textwrap import indent
from unittest.mock import patch

from accordant.diagnostics import Source, SpecError
from accordant.emit import emit
from accordant.frontend import compile_source

from tests.fuzz.opinions import Outcome
from tests.fuzz.services import Comparison


@dataclass(frozen=True)
class Form:
    """One way to write the statement of a grammar `rule`.

    `BODY` is its block, and `@` a number that keeps its names apart. It `binds` that integer for
    the rest of its block. `traits` say what it does and needs: see `Nesting.is_valid`.
    """

    rule: str
    text: str
    traits: str = ""
    binds: str = ""

    def has(self, *traits: str) -> bool:
        return not set(traits).isdisjoint(self.traits.split())


SIMPLE = (
    Form("assign", "seen += k", "effect"),
    Form("assign", "let t@ = 0\nt@ += k", "chooses", "t@"),
    Form("clear", "fill(1)\nfill(k)\nclear rows[c@] where c@ < k", "effect whole"),
    Form("let", "let (a@, _) = (k, o)", binds="a@"),
    Form("let", "let f@ = fresh Id", "chooses"),
    Form("let", "let r@ = await Db.add(k)", "awaits", "r@"),
    Form("let", "let r@ = 1 + 0 * k\nlet s@ = await Db.add(r@) + 1", "awaits", "s@"),
    Form("send", "send Note(k) to self", "effect node"),
    Form("reply", "reply Note(k)", "effect node replies"),
    Form("broadcast", "broadcast Note(k) to N", "effect node"),
    Form("become", "become Busy", "effect node whole"),
    Form("output_statement", "output Out(k)", "effect"),
    Form("pick", "pick p@ in {k, k + 1}", "chooses", "p@"),
    Form("pick", "pick (p@, q@) in {(k, 0), (1, 1)} where q@ >= 0", "chooses", "p@"),
    Form("pick", "pick p@ in {k, 1} where o is some v@", "chooses", "v@"),
    Form("pick", "pick b@ in bool\nlet p@ = 1 if b@ else k", "chooses", "p@"),
    Form("pick", "pick e@ in Epoch where e@ > zero", "chooses"),
    Form("arm", "arm tick if idle", "effect node"),
    Form("disarm", "disarm tick", "effect node"),
    Form("require", "require o is some v@", "refuses node", "v@"),
    Form("require", "require (k, o) is (_, some v@)", "refuses node", "v@"),
    Form("assert_statement", "assert k != 2", "whole"),
    Form("outline", "invariant k >= 0 or k < 0", "node whole"),
    Form("outline_end", "end invariant", "node whole"),
    Form("unreachable", "unreachable", "whole"),
    Form("assume", "assume k != 2", "refuses node"),
    Form("linearize", "linearize", "node marks"),
    Form("perform", "note(k)", "effect"),
    Form("pass_statement", "pass"),
    Form("await_statement", "await Db.add(k) until answered", "awaits"),
    Form("await_statement", "await sleep(1)", "awaits"),
    Form("return_statement", "return", "sequential leaves"),
    Form("jump", "break", "leaves breaks"),
    Form("jump", "continue", "leaves continues"),
)

BLOCKS = (
    Form("if_statement", "if o is some w@:\n    seen += w@\nelif k = 0:\n    BODY"),
    Form("if_statement", "if k = 0:\n    pass\nelse:\n    BODY"),
    Form(
        "match_statement",
        "match o:\n    case some m@ if m@ = 0: pass\n    case some _:\n        BODY\n"
        "    case none: pass",
    ),
    Form("for_statement", "for i@ in {0, 1}:\n    BODY", "parallel"),
    Form("for_statement", "for i@ in {0, 1}:\n    await Db.add(i@)\n    BODY", "awaits loop late"),
    Form("for_statement", "for i@ in range(2):\n    BODY\n    await sleep(1)", "awaits loop early"),
    Form("while_statement", "while await Db.add(1) < 2:\n    BODY", "awaits loop late"),
    Form(
        "try_statement",
        "try:\n    BODY\n    let x@ = await Db.add(k)\nexcept Unknown:\n    return",
        "awaits keeps",
        "x@",
    ),
    Form(
        "try_statement",
        "try:\n    await Db.add(k)\n    BODY\nexcept Unknown:\n"
        "    match o:\n        case some _: return\n        case none: return",
        "awaits keeps late",
    ),
    Form("try_statement", "try:\n    await Db.add(k)\nexcept Unknown:\n    BODY", "awaits late"),
    Form("perform", "plain@(k, o)", "procedure"),
    Form("await_statement", "await waiting@(k, o)", "awaits procedure"),
)

PLACES = ("task", "handler", "operation")

_SPEC = """\
protocol Nested
request Go(k: int, o: option int)
output Out(k: int)
{declarations}
service Db:
    n: int
    operation add(number: int): int:
        n := (n + number) % 3
        return n
{service}
role N:
{role}
"""

_NEEDS = {
    "fresh Id": ("opaque Id", ""),
    "Epoch": ("ordered Epoch", ""),
    "seen": ("", "seen: set int"),
    "rows": ("", "rows: map int to bool\nprocedure fill(key: int): rows[key] := true"),
    "note(": ("", "notes: set int\nprocedure note(number: int): notes += number"),
    "Busy": ("", "state Idle (initial)\nstate Busy"),
    "tick": ("", "timer tick\non timeout tick: output Out(0)"),
    "Note(": ("message Note(k: int)", "on Note(k): output Out(k)"),
    "on Ask(": (
        "message Ask(both: (int, option int))",
        "on request Go(k, o): broadcast Ask((k, o)) to N",
    ),
    "linearize": (
        "output Done\nobject Register:\n    on request Go(_, _): output Done\n"
        "linearizable atomic: Register",
        "on request Go(_, _): output Done",
    ),
}
"""What code with some text needs at the top level and in its role. Small specs compile faster."""


@dataclass(frozen=True)
class Nesting:
    """The `forms`, outermost first, in one of `PLACES`."""

    place: str
    forms: tuple[Form, ...]

    @property
    def is_valid(self) -> bool:
        """Whether the manual allows it for certain."""
        return all(self._fits(form, self.forms[:depth]) for depth, form in enumerate(self.forms))

    def _fits(self, form: Form, around: tuple[Form, ...]) -> bool:
        procedures = [depth for depth, one in enumerate(around) if one.has("procedure")]
        own = around[procedures[-1] + 1 :] if procedures else around
        loops = [one for one in own if one.has("loop", "parallel")]
        is_plain = any(one.has("procedure") and not one.has("awaits") for one in around)
        is_parallel = any(one.has("parallel") for one in around)
        is_sequential = self.place != "handler" and not is_plain and not is_parallel
        refused = {
            "awaits": self.place != "task" or not is_sequential,
            "node": self.place == "operation",
            "sequential": not is_sequential,
            "breaks": not loops or is_parallel or is_plain,
            "continues": not loops or (loops[-1].has("early") and loops[-1] is not around[-1]),
            "refuses": any(one.has("late", "loop", "parallel", "procedure") for one in around),
            "chooses": is_parallel,
            "whole": is_parallel,
            "replies": bool(procedures),
            "marks": bool(around),
        }
        return not any(form.has(trait) for trait, is_refused in refused.items() if is_refused)

    def _code(self, depth: int, procedures: list[str]) -> tuple[str, list[str]]:
        """Return the forms from some depth on, and the names that are known after them."""
        form = self.forms[depth]
        text = form.text.replace("@", str(depth))
        names = form.binds.replace("@", str(depth)).split()
        if form not in BLOCKS:
            return text, names
        body, inner = self._used(depth + 1, procedures)
        if form.has("procedure"):
            head = text.replace("await ", "").replace("(k, o)", "(k: int, o: option int):")
            word = "async procedure" if form.has("awaits") else "procedure"
            procedures.append(f"{word} {head}\n{indent(body, '    ')}")
            return text, names
        (line,) = (one for one in text.splitlines() if one.endswith("BODY"))
        text = text.replace(line, indent(body, line.removesuffix("BODY")))
        return text, names + inner if form.has("keeps") else names

    def _used(self, depth: int, procedures: list[str]) -> tuple[str, list[str]]:
        """Return `_code`, with a use of each name after it."""
        if depth == len(self.forms):
            return "seen += 0", []
        text, names = self._code(depth, procedures)
        return "\n".join((text, *(f"output Out({name})" for name in names))), names

    @property
    def text(self) -> str:
        """The spec."""
        procedures: list[str] = []
        body, names = self._used(0, procedures)
        if self.place == "task":
            body += "\nawait sleep(1)" + "".join(f"\nseen += {name}" for name in names)
        replies = any(form.has("replies") for form in self.forms)
        event = "on Ask((k, o))" if replies else "on request Go(k, o)"
        head = {
            "task": f"async {event}",
            "handler": event,
            "operation": "operation run(k: int, o: option int)",
        }[self.place]
        code = "\n".join((*procedures, f"{head}:", indent(body, "    ")))
        needs = [need for text, need in _NEEDS.items() if text in code]
        service, role = "", "\n".join((*(parts for _, parts in needs), code))
        if self.place == "operation":
            service, role = role, "async on request Go(k, o): await Db.run(k, o)"
        return _SPEC.format(
            declarations="\n".join(declarations for declarations, _ in needs),
            service=indent(service, "    "),
            role=indent(role, "    "),
        )


def nestings(seed: int) -> Iterator[Nesting]:
    """Yield a form of each statement in each block, where possible at a place that allows it.

    The seed 0 adds no third statement.
    """
    random, forms = Random(f"nested {seed}"), (*SIMPLE, *BLOCKS)
    for block, rule in product(BLOCKS, dict.fromkeys(form.rule for form in forms)):
        nested = [block, random.choice([form for form in forms if form.rule == rule])]
        if seed and nested[-1] in BLOCKS:
            nested.append(random.choice(SIMPLE))
        if seed and random.random() < 0.5:
            nested.insert(0, random.choice(BLOCKS))
        found = Nesting(random.choice(PLACES), tuple(nested))
        yield found if found.is_valid or random.random() < 0.15 else replace(found, place="task")


def examine(nesting: Nesting, seed: int, steps: int) -> Outcome:
    """Return what is wrong with the treatment of one spec. It takes so many `steps` in lockstep."""
    outcome = Outcome(seed, nesting.place, nesting.text)
    try:
        spec = compile_source(Source("nested.accord", nesting.text))
        with patch("accordant.emit.module.spec_hash", lambda _: "0" * 64):  # a third of the time
            code = emit(spec.protocol, spec_path="nested.accord", proved=False)
        compile(code, "nested.py", "exec")
        outcome.counts["accepted"] += 1
        if steps and "linearize" not in nesting.text:  # the comparison knows no objects
            Comparison(spec, outcome).lockstep(steps)
    except SpecError as error:
        outcome.counts["refused"] += 1
        if nesting.is_valid:
            outcome.findings.append(f"a valid spec is refused:\n{error}")
    except Exception:
        outcome.findings.append(traceback.format_exc())
    return outcome


def main(first: int, count: int) -> int:
    """Print the findings and the counts of some seeds; return the exit code."""
    counts = Counter[str]()
    for seed in range(first, first + count):
        for nesting in nestings(seed):
            outcome = examine(nesting, seed, steps=35)
            counts.update({**outcome.counts, "findings": len(outcome.findings)})
            for finding in outcome.findings:
                print(f"# seed {seed}\n{outcome.text}{finding}", flush=True)
    print(dict(counts))
    return 1 if counts["findings"] else 0


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
