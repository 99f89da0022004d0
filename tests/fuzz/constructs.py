"""Compare the three checks of liveness on tiny random specs with every construct of the language:

    python -m tests.fuzz.constructs FIRST COUNT

The specs are those of `liveness`, with questions, picks and other statements in their handlers. A
finding is a claim that is proved and refuted, a simulated run that is stuck although the claim is
proved or holds, a step of the code that the model lacks, or an exception. The exit code is 1 if
there is one.

The model checker sees every spec. The prover is left out if an answer can disable a handler, of
which it proves little, and the simulator's stable phase if the claim is refuted. Every tenth seed
gets all three. About a third of the seeds also get one of `companions`, which have imports,
scenarios, `possible`, objects and upgrades.
"""

from __future__ import annotations

import dataclasses
import re
import traceback
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from random import Random
from unittest.mock import patch

from accordant.conformance import Monitor
from accordant.frontend import Compiled
from accordant.model.answers import may_decline
from accordant.modelcheck.liveness.eventually import decide
from accordant.modelcheck.liveness.state_graph import CompiledGraph
from accordant.native.build import NoCompiler
from accordant.pipeline.modules import module_of
from accordant.testing.campaign import Plan, simulate_seed, stable_runs
from msgspec.structs import replace

from tests.end_to_end.many import limited
from tests.fuzz.cases import compiled
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.companions import COMPANIONS, STATES
from tests.fuzz.liveness import Event, Spec, is_proved, proof_from
from tests.fuzz.opinions import Outcome

_STEPS, _RUNS = 12, 3

_LONGEST = 3
"""Seconds of processor time after which a spec is given up."""

_DECLARATIONS = {
    "ok": "ask ok(): bool",
    "allowed": "ask allowed(right: Right): bool",
    "lookup": "ask lookup(): option bool",
    "verdict": "ask verdict(): Answer",
    "amount": "ask amount(): int",
    "healthy": "ask healthy(view: View): bool",
    "Right": "enum Right: Read, Write",
    "Answer": "union Answer: No, Yes(sure: bool)",
    "Pair": "record Pair(left: bool, right: bool)",
    "View": "counter View",
    "Ballot": "ordered Ballot",
    "Token": "opaque Token",
    "Told": "output Told(what: bool)",
    "favoured": "const favoured(view: View): A",
    "LIMIT": "const LIMIT = 1",
    "spare": "parameter spare: spare < total A",
    "Most": "quorum Most of A: size >= total // 2 + 1\nfact enough: Most survives 0",
    "flipped": "function flipped(x: bool): bool = not x",
    "asked": "definition asked: exists a: A: not a.began",
    "ever": "history ever: exists a: A: a.flag",
    "witnessed": "ghost witnessed: bool",
    "strict": "const strict: bool default true",
    "Epoch": "ordered Epoch owned by A",
    "Shown": "output Shown volatile",
    "Ping": "message Ping(x: bool) unreliable",
    "Pong": "message Pong(x: bool) at most once",
}
"""Declarations, by the name whose use needs them."""

_MEMBERS = {
    "view": "durable view: View",
    "ballot": "durable ballot: Ballot",
    "last": "last: option bool",
    "seen": "seen: set bool",
    "table": "table: map bool to bool",
    "items": "items: list bool",
    "pair": "pair: Pair = Pair(false, false)",
    "both": "both: (bool, bool) = (false, true)",
    "count": "count: int",
    "token": "const token: Token",
    "noted": "ghost noted: bool",
    "toggle": "procedure toggle(): flag := not flag",
    "epoch": "epoch: Epoch",
    "Ping": "on Ping(x) from n: ROLE: flag := x",
    "Pong": "on Pong(_): pass",
    "Busy": "state Idle (initial)\n    state Busy",
}
"""The same for the members of a role."""

_CONDITIONS = (
    *("ask ok()", "not ask ok()", "ask allowed(Write)", "ask allowed(Read)") * 2,
    "ask allowed(Write if flag else Read)",
    "ask lookup() is some true",
    "ask verdict() is Yes(_)",
    "ask amount() > 1",
    "ask healthy(view)",
    "flag or ask ok()",
)

_FORMS = (
    *["on EVENT when ASK:\n GO"] * 2,
    *["on EVENT when ASK:\n GO\non EVENT:\n RETRY"] * 2,
    *["on EVENT when ASK:\n GO\non EVENT when ASK:\n RETRY"] * 2,
    "on EVENT when ask ok():\n GO\non EVENT when not ask ok():\n GO",
    "on EVENT when ask allowed(Write):\n RETRY\non EVENT when ask allowed(Read):\n GO",
    *["on EVENT:\n if ASK:\n  GO\n else:\n  RETRY"] * 3,
    *["on EVENT:\n if ASK:\n  GO\n else:\n  RETRY\n  GO"] * 3,
    *["on EVENT when ASK:\n GO\non EVENT:\n RETRY\n GO"] * 2,
    "on EVENT:\n pick c in {true, false}\n if c:\n  GO\n else:\n  RETRY\n  GO",
    "on EVENT:\n require ASK\n GO",
    "on EVENT:\n let answer = ASK\n require answer or not flag\n GO\non EVENT:\n pass",
    "on EVENT:\n let answer = ask lookup()\n last := answer\n GO",
    "on EVENT:\n let a = ask verdict()\n match a:\n  case Yes(true):\n   GO\n  case _:\n   RETRY",
    *["on EVENT:\n pick c in {true, false}\n if c:\n  GO\n else:\n  RETRY"] * 2,
    "on EVENT:\n pick c in [false, true] where c or flag\n if c:\n  GO\n else:\n  RETRY",
    "on EVENT:\n pick (c, d) in {(true, flag), (flag, true)}\n if c or d:\n  GO",
    "on EVENT:\n pick r in {Read, Write}\n require ask allowed(r)\n GO\non EVENT:\n RETRY",
    "on EVENT:\n pick c in seen\n GO\non EVENT:\n seen += true\n RETRY",
    "on EVENT:\n pick b in Ballot where b > ballot\n if ASK:\n  GO\n else:\n  ballot := b\n  AGAIN",
    "on EVENT:\n assume flag\n require flag\n GO",
    "on EVENT:\n require not flag\n assume not flag\n GO",
    "on EVENT:\n if max({0, 1}, key=lambda n: 0) = 0:\n  GO\n else:\n  RETRY",
)
"""Handlers around a body, `GO`. `AGAIN` repeats the event; `RETRY` may also raise a counter."""

_RAISES = (
    "pass",
    "pass",
    "view := view.next",
    "view += 1\nflag := favoured(view) = favoured(zero)",
)

_EFFECTS = (
    "seen += flag",
    "seen := {x: bool where x != flag} - {not x for x in seen}",
    "table[flag] := true\nclear table[key] where key != flag",
    "table := {true: flag}",
    "table := {x: flag for x in {true}}",
    "items := [not x for x in [flag, true]][1:]",
    "pair := Pair(left=not flag, right=pair.left)",
    "let (one, other) = both\nboth := (other, one)",
    "last := some flag if last is none else none",
    "match last:\n case none: flag := true\n case some x: flag := x",
    "count := min(count + 1, LIMIT)",
    "count := sum(1 for x in seen) % 2",
    "flag := token = token and spare >= 0",
    "flag := {n: A where true} includes Most",
    "flag := forall x in seen: x implies flipped(flag)",
    "for x in {true, false}: table[x] := flag",
    "noted := asked",
    "assert flag or not flag",
    "output Told(flag)",
    "toggle()",
    "become Busy",
)

_RARE_EFFECTS = (
    "items.append(flag)\nitems := items[-1:]",
    "if last is some: flag := true\nelif last is not none: unreachable",
    "flag := 0 <= 2 * count < 2 iff true not in seen",
    "seen -= flag\nflag := forall x, y in seen: x = y",
    "flag := strict = strict and epoch.owner = epoch.owner",
    "noted := ever",
    "noted := exists q: Most of {n: A where true}: exists n: A: n in q",
    "witnessed := output Shown\noutput Shown",
    "witnessed := sent Ping(true)\nsend Ping(flag) to self",
    "if not done: send Pong(flag) to self\nnoted := any(x for pending Pong(x))",
)
"""These have their own source of randomness, so a new one leaves most specs as they are."""

_CLOCKS = ("1 percent", "100 ppm")


def _filled(form: str, parts: dict[str, list[str]]) -> Iterator[str]:
    """Yield the lines of a form, with the lines of `parts` for its words, and full indentation."""
    for line in form.splitlines():
        indent = "    " * (len(line) - len(line.lstrip()))
        yield from (indent + part for part in parts.get(line.strip(), [line.strip()]))


def _needed(table: dict[str, str], text: str) -> list[str]:
    found = list[str]()
    for name, declaration in table.items():
        if re.search(rf"\b{name}\b", "\n".join((text, *found))):
            found.append(declaration)
    return found


class _Spec(Spec):
    """A spec of `liveness` in which the handlers of the chain have more forms."""

    lengths, role_counts = (1, 1, 1, 2), (1, 1, 1, 2)
    failures = ("", " stops", *[" never crashes"] * 3, *[" single never crashes"] * 3)

    def __init__(self, seed: int) -> None:
        self._rare = Random(f"rare {seed}")
        super().__init__(seed, all_forms=True)
        self.sizes = {
            role: 1 + (seed % 16 == n and "single" not in self._failures[role])
            for n, role in enumerate(self.roles)
        }
        kind = COMPANIONS[seed % len(COMPANIONS)]
        self.companion = kind and kind(self.text, self.sizes, self._rare)

    def _handle(self, event: Event, head: str, body: list[str]) -> None:
        choice = self._random.choice
        if self._chance(0.4):
            body = [*body, *_filled(choice(_EFFECTS), {})]
        if self._rare.random() < 0.1:
            body = [*body, *self._rare.choice(_RARE_EFFECTS).splitlines()]
        if self._chance(0.15):
            self._add(event.role, head, body)
            return
        again = self._cause(event) if event.source == event.role else ["pass"]
        parts = {"GO": body, "AGAIN": again, "RETRY": [*choice(_RAISES).splitlines(), *again]}
        form = re.sub("ASK", lambda _: choice(_CONDITIONS), choice(_FORMS).replace("EVENT", head))
        form = form.replace("> 1", self._rare.choice(("> 1", "< 5")))  # zero is not always enough
        for line in _filled(form, parts):
            if line.startswith("on "):
                self._handlers[event.role].append((line[3:-1], []))
            else:
                self._handlers[event.role][-1][1].append(line[4:])

    def _declarations(self) -> Iterator[str]:
        lines = list[str]()
        for line in super()._declarations():
            lines.append(line)
            if line.startswith("role "):
                used = str(self._handlers[line[5]])
                lines += (f"    {one}".replace("ROLE", line[5]) for one in _needed(_MEMBERS, used))
                lines += ["    durable state"] * ("Busy" in used and self._rare.random() < 0.5)
        text = "\n".join(lines)
        lines += _needed(_DECLARATIONS, text)
        lines += ["network at most once"] * (self._chance(0.05) and "fifo" not in text)
        lines += [f"clocks drift {self._rare.choice(_CLOCKS)}"] * self._chance(0.03)
        self._questions = [name for name in ("ok", "allowed") if f"ask {name}(" in text]
        yield from lines

    @property
    def candidates(self) -> list[tuple[str, str]]:
        return [] if "clocks" in self.text else super().candidates

    def _clauses(self) -> str:
        fair = [name for name in self._questions if self._chance(0.35)]
        fair += ["Go"] * (self._requested and self._chance(0.15))
        return super()._clauses() + f" with fair {', '.join(fair)}" * bool(fair)


def _simulated(spec: Compiled, sizes: dict[str, int], stable: bool, outcome: Outcome) -> str:
    """Return whether some run is stuck; other violations are findings."""
    module, endings = module_of(spec.protocol), set[str | None]()
    plan = Plan(
        "", sizes | {p.name: 0 for p in spec.protocol.parameters}, steps=_STEPS, model=spec.model
    )
    for seed in range(_RUNS if stable else 1):
        monitor = Monitor(spec.model)
        faulty = simulate_seed(plan, module, seed, monitor, record=True)
        claims = ["ends"] * (stable and not monitor.violations)
        for run in stable_runs(plan, module, seed, monitor, faulty.schedule, claims):
            endings.add("stuck" if run.stuck else "recovers" if run.recovery else None)
        # A node cannot put off its start until an `assume` holds, and the simulator says so.
        violations = (str(one) for one in monitor.violations)
        outcome.findings += (text for text in violations if "violates an `assume`" not in text)
        if "stuck" in endings:
            return "stuck"
    return "recovers" if "recovers" in endings else "no evidence" if stable else "not run"


def _compare(spec: _Spec, outcome: Outcome) -> None:
    candidates, whole = spec.candidates, outcome.seed % 10 == 0
    outcome.text = spec.with_proof(candidates)
    with outcome.timed("compiler"):
        built = compiled(outcome.text)
    (claim,) = built.model.eventualities
    steps = [replace(s, kind=kind) for s, (kind, _) in zip(claim.proof, candidates, strict=True)]
    claim = replace(claim, proof=())
    built = dataclasses.replace(built, model=replace(built.model, eventualities=(claim,)))
    outcome.text = spec.text
    with outcome.timed("model checker"):
        status = decide(built.model, claim, 600.0, None, STATES, spec.sizes).status
    proved = "not run"
    if steps and (whole or not any(map(may_decline, built.model.actions))):
        with outcome.timed("prover"):
            proof = proof_from(built.model, steps)
            proved = "proved" if proof is not None and is_proved(built.model, proof) else "no proof"
    with outcome.timed("simulator"):
        runs = _simulated(built, spec.sizes, whole or status != "refuted", outcome)
    outcome.kind = f"model checker: {status}; prover: {proved}; simulator: {runs}"
    if proved == "proved" and status == "refuted":
        outcome.findings.append("proved and refuted")
    if runs == "stuck" and (proved == "proved" or status == "holds"):
        outcome.findings.append("stuck in the simulator")
    if spec.companion is not None:
        with outcome.timed("companions"):
            spec.companion.examine(status, outcome)


def texts_of(seed: int) -> list[str]:
    """Return the spec of a seed, and the files of its companion."""
    spec = _Spec(seed)
    files = spec.companion.files() if spec.companion else {}
    return [spec.with_proof(spec.candidates), *files.values()]


def examine(seed: int) -> Outcome:
    """Return the outcome of a seed. Its `kind` has the three results."""
    outcome = Outcome(seed, "failed")
    try:
        with patch.object(CompiledGraph, "__init__", side_effect=NoCompiler("slow to start")):
            _compare(_Spec(seed), outcome)
    except Exception as error:
        if isinstance(error, TimeoutError) or "TimeoutError" in str(error):  # also while loading
            outcome.kind = "given up"  # with the findings so far
        else:
            outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    given, counts = seed_parser(__doc__).parse_args(arguments), Counter[str]()
    for done, seed in enumerate(range(given.first, given.first + given.count), 1):
        outcome = Outcome(seed, "given up")
        with suppress(TimeoutError), limited(_LONGEST):
            outcome = examine(seed)
        counts.update({**outcome.counts, outcome.kind: 1, "findings": len(outcome.findings)})
        if outcome.findings:
            print(f"seed {seed}", outcome.text, outcome.kind, *outcome.findings, sep="\n")
        elif outcome.kind == "given up":
            print(f"seed {seed} is given up")
        if done % 250 == 0:
            print(f"{done:,} specs, {counts['findings']:,} findings", flush=True)
    return reported(counts)


if __name__ == "__main__":
    as_command(main)
