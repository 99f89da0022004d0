"""Look for false liveness proofs in tiny random specs:

    python -m tests.fuzz.liveness FIRST COUNT [--all-forms]

A spec is a chain of timers and messages whose last handler reaches the goal, with random faults and
disturbances. A greedy search builds a proof from templates. A claim that it proves and that the
model checker refutes is a finding, and so is an exception. The exit code is 1 if there is one.

Effort is limited in solver steps and in states, so a seed has the same outcome on a busy machine.
"""

import dataclasses
import traceback
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from itertools import islice
from random import Random
from types import SimpleNamespace
from unittest.mock import patch

import z3
from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.model.liveness_rule import reduced, step_name
from accordant.model.system import Model, ProofStep
from accordant.model.term import free_variables
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.solvers import engines
from accordant.prove.solvers.prover import Prover
from accordant.verdict import Proved
from msgspec.structs import replace

from tests.fuzz.cases import compiled
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.opinions import Outcome
from tests.prove.both import solve_both

ALL_FORMS = False
"""Whether claims also use `when stable` and `leads to always`, if the model checker has them."""

_STATES = 3000

_FIELDS = {
    "": ("",),
    "bool": ("true", "flag", "not flag"),
    "option bool": ("none", "some flag", "(some true if flag else none)"),
    "Try": ("tries",),
}
"""The types of an event's field, and the values that it is given."""

_PATTERNS = {"bool": ("true", "false"), "option bool": ("none", "some _", "some true")}


@dataclass(frozen=True)
class Event:
    """A timer of `role`, or a message from `source` to it."""

    name: str
    source: str
    role: str
    field: str
    link: str | None  # None for a timer

    def applied(self, argument: str) -> str:
        return f"{self.name}({argument})" if self.field else self.name

    @property
    def atom(self) -> str:
        """That it is yet to happen, between the nodes of the claim."""
        node = self.role.lower()
        if self.link is not None:
            return f"pending {self.applied('_')} from {self.source.lower()} to {node}"
        armed = f"armed({node}.{self.applied('x')})"
        return f"(exists x: {self.field}: {armed})" if self.field else armed


class Spec:
    """The `text` of a random spec that ends with its claim, and `candidates` for proof steps."""

    lengths: tuple[int, ...] = (1, 2, 2, 3)
    role_counts: tuple[int, ...] = (1, 2, 2)
    failures: tuple[str, ...] = ("", "", *[" never crashes"] * 3, " stops")

    def __init__(self, seed: int, all_forms: bool) -> None:
        self._random = random = Random(seed)
        self._stable, self._always = (all_forms and self._chance(p) for p in (0.6, 0.3))
        self.roles = "AB"[: random.choice(self.role_counts)]
        self._failures = {role: random.choice(self.failures) for role in self.roles}
        self._byzantine = "B" in self.roles and self._chance(0.08)
        self._byzantine &= "single" not in self._failures.get("B", "")
        self._requested = self._chance(0.4)
        self._events = list(self._chain())
        self._handlers = defaultdict[str, list[tuple[str, list[str]]]](list)
        self._add_handlers()
        self._premise = "a.began" if self._requested else "true"
        self._done = f"{self._events[-1].role.lower()}.done"
        self.text = "\n".join((*self._declarations(), *self._claim(), ""))

    def _chance(self, probability: float) -> bool:
        return self._random.random() < probability

    def _chain(self) -> Iterator[Event]:
        choice, role, resent = self._random.choice, "A", self._stable
        for number in range(choice(self.lengths)):
            field = choice(("", "", "", "bool", "option bool"))
            if self._chance(0.25 if number else 0.75):
                yield Event(f"t{number}", role, role, field, None)
                resent = True
                continue
            link = " reliable" * self._chance(0.4 if resent else 0.85)
            link += ", fifo" * (bool(link) and self._chance(0.1))
            source, role = role, choice(self.roles)
            yield Event(f"M{number}", source, role, "Try" if self._chance(0.08) else field, link)

    def _cause(self, event: Event, received: Event | None = None) -> list[str]:
        """Return statements that arm the timer or send the message."""
        what = event.applied(self._random.choice(_FIELDS[event.field]))
        if event.link is None:
            return [f"arm {what}" + " if idle" * self._chance(0.65)]
        ways = [f"broadcast {what} to {event.role}", f"for n in {event.role}: send {what} to n"]
        ways += [f"send {what} to self"] * (2 * (event.source == event.role))
        if received is not None and received.link is not None and received.source == event.role:
            ways += [f"reply {what}"] * 2
        return ["tries := tries.next"] * (event.field == "Try") + [self._random.choice(ways)]

    def _disturbance(self, role: str) -> list[str]:
        own = [event for event in self._events if event.source == role]
        found = [["flag := true"], ["flag := not flag"], ["done := false"]]
        found += [self._cause(event) for event in own for _ in range(3)]
        for timer in (event for event in own if event.link is None):
            found.append([f"disarm {timer.applied(_FIELDS[timer.field][0])}"])
        return self._random.choice(found)

    def _add(self, role: str, head: str, body: list[str]) -> None:
        if self._chance(0.05):
            body = ["if flag:", *(f"    {line}" for line in body)]
        if self._chance(0.15):
            body = [*body, *self._disturbance(role)]
        if self._chance(0.06):
            body = [self._random.choice(("assume flag", "require ask agrees()")), *body]
        if " when " not in head and self._chance(0.15):
            head += " when " + self._random.choice(("flag", "not flag", "not done", "not done"))
        self._handlers[role].append((head, body))

    def _add_handlers(self) -> None:
        random, events = self._random, self._events
        if self._requested:
            head = "request Go" + " when not began" * self._chance(0.8)
            self._add("A", head, ["began := true", *self._cause(events[0])])
        else:
            self._add("A", "start", self._cause(events[0]))
        for role in self.roles:
            own = [event for event in events if event.source == role]
            if own and not self._failures[role] and self._chance(0.9):
                self._add(role, "recover", self._cause(own[0]))
            if self._chance(0.3):
                self._add(role, "request Poke", self._disturbance(role))
        for event, following in zip(events, (*events[1:], None), strict=True):
            body = ["done := true"] if following is None else self._cause(following, event)
            if event.link is None and following is not None and self._chance(0.9):
                body += self._cause(event)
            narrow = event.field in _PATTERNS and self._chance(0.25)
            pattern = random.choice(_PATTERNS[event.field]) if narrow else "_"
            word = "timeout " * (event.link is None)
            if self._chance(0.08):
                rival = f"{word}{event.applied('_')} when flag and began"
                self._add(event.role, rival, self._disturbance(event.role))
            self._handle(event, word + event.applied(pattern), body)

    def _handle(self, event: Event, head: str, body: list[str]) -> None:
        self._add(event.role, head, body)

    def _declarations(self) -> Iterator[str]:
        counts = any(event.field == "Try" for event in self._events)
        yield from ("protocol Fuzz", "request Go", "request Poke", "ask agrees(): bool")
        yield from ["counter Try"] * counts + ["byzantine at most 1 of B"] * self._byzantine
        for event in (one for one in self._events if one.link is not None):
            yield f"message {event.applied(f'x: {event.field}')}{event.link}"
        for role in self.roles:
            yield f"role {role}{self._failures[role]}:"
            yield from ["    durable tries: Try"] * counts
            for name, durable in (("began", 0.9), ("done", 0.9), ("flag", 0.5)):
                yield f"    {'durable ' * self._chance(durable)}{name}: bool"
            for timer in (one for one in self._events if one.link is None and one.role == role):
                delay = self._random.choice(("", "", " after 10 to 20", " after 500 to 500"))
                yield f"    timer {timer.applied(f'x: {timer.field}')}{delay}"
            for head, body in self._handlers[role]:
                yield from (f"    on {head}:", *(f"        {line}" for line in body))

    def _clauses(self) -> str:
        idle = (*self.roles, *(event.name for event in self._events if event.link is None))
        without = f" without {self._random.choice(idle)}" * self._chance(0.08)
        return " when stable" * self._stable + without

    def _claim(self) -> Iterator[str]:
        stopping = (role for role in self.roles if self._failures[role] == " stops")
        excuses = [f"{role.lower()} is down" for role in stopping if self._chance(0.75)]
        premise = self._premise
        if self._byzantine and self._done == "b.done":
            premise = f"b is correct and {premise}"
        clauses = self._clauses()
        variables = ", ".join(f"{role.lower()}: {role}" for role in self.roles)
        goal = "always " * self._always + " or ".join((self._done, *excuses))
        yield from (f"eventually ends{clauses}:", f"    forall {variables}:")
        yield f"        {premise} leads to {goal}"

    def _waits(self, event: Event) -> list[str]:
        """Return the formulas of which one holds from the cause of an event to that of the next."""
        return [event.atom] * (event.link != "")

    def _steps(self, event: Event, waiting: str) -> list[str]:
        """Return the steps which show that an event leads to the next."""
        return [f"never {event.atom}{waiting}"]

    @property
    def candidates(self) -> list[str]:
        """Steps of a proof, in the order in which to try them."""
        excuses = [self._done] + ["a is new"] * (not self._requested)
        for role in self.roles:
            recovers = any(head.startswith("recover") for head, _ in self._handlers[role])
            excuses += [f"{role.lower()} is down"] * (recovers or self._failures[role] == " stops")
        lasting = [" or ".join(waits) for waits in map(self._waits, self._events) if waits]
        found = [
            f"inductive {self._premise} implies {' or '.join((*excuses, *lasting[:n]))}"
            for n in range(1, len(lasting) + 1)
        ]
        found += [f"meanwhile {self._premise}", "meanwhile true"]
        found += ["meanwhile b is correct"] * self._byzantine
        waiting = f" and not {self._done}" * self._always
        found += [f"shrinks not {self._done}"] * self._always
        for node in self.roles.lower() if self._chance(0.3) else ():
            found.append("shrinks " + self._random.choice((f"{node}.flag", f"not {node}.flag")))
        messages = [event.atom for event in self._events if event.link is not None]
        found += [f"always not {atom}" for atom in messages if self._stable]
        found += (step for event in reversed(self._events) for step in self._steps(event, waiting))
        return list(dict.fromkeys(found))


def written(steps: Sequence[str]) -> str:
    """Return the proof with these steps."""
    return "".join(("    proof:\n", *(f"        {step}\n" for step in steps))) * bool(steps)


def drafted(text: str) -> Compiled:
    """Compile a spec whose proof may have steps in a wrong form."""
    with patch("accordant.lower.protocol.reduced"):
        return compiled(text)


def _failures(
    model: Model, proof: Sequence[ProofStep], numbers: Sequence[int], strict: bool = True
) -> set[int]:
    """Return those of the steps with these `numbers` that are not proved; 0 is the conclusion.

    If a step has a wrong form, these are all, or none if not `strict`.
    """
    claim = replace(model.eventualities[0], proof=tuple(proof))
    bound = {*claim.variables, *(v for one in proof if one.kind == "choose" for v in one.variables)}
    if any(free_variables(one.formula) - bound - {*one.variables} for one in proof):
        return {*numbers}  # its `choose` has failed
    try:
        problem = reduced(model, claim)
    except SpecError:
        return {*numbers} if strict else set()
    names = {step_name(claim, number): number for number in numbers}
    inductive = any(one.name in names for one in problem.properties)
    actions = (
        action
        for action in problem.actions
        if (action.assertions[0].name in names if action.assertions else inductive)
    )
    work = work_of(replace(problem, actions=tuple(actions)), ())
    goals = tuple(goal for goal in work.goals if goal.obligation.name in names)
    answers = solve_both(dataclasses.replace(work, goals=goals), effort="normal", fails_once=True)
    return {names[a.obligation.name] for a in answers if not isinstance(a.outcome, Proved)}


@contextmanager
def hurried() -> Iterator[None]:
    """Let the prover make one attempt at each obligation, and all in one context of Z3.

    Further attempts and new contexts would take most of the time, and rarely prove more.
    """
    attempts, shared = (
        Prover._attempts,
        SimpleNamespace(**vars(z3) | {"Context": cache(z3.Context)}),
    )
    with (
        patch.object(Prover, "_attempts", lambda *given: islice(attempts(*given), 1)),
        patch.object(engines, "z3", shared),
    ):
        yield


def proof_from(model: Model, candidates: Sequence[str]) -> list[str] | None:
    """Return a proof of the claim, if a greedy search finds one among the steps of its draft."""
    lines = dict(zip(model.eventualities[0].proof, candidates, strict=True))
    with hurried():
        proof = _search(model, list(lines))
    return None if proof is None else [lines[step] for step in proof]


def _search(model: Model, candidates: Sequence[ProofStep]) -> list[ProofStep] | None:
    proof = list[ProofStep]()
    for kind in ("inductive", "meanwhile"):  # these may use each other, so drop the failures
        group = [step for step in candidates if step.kind == kind]
        while group:
            numbers = range(len(proof) + 1, len(proof) + len(group) + 1)
            if not (failed := _failures(model, (*proof, *group), numbers)):
                break
            group = [step for n, step in zip(numbers, group, strict=True) if n not in failed]
        proof += group
    left = [step for step in candidates if step.kind not in ("inductive", "meanwhile")]
    if _failures(model, (*proof, *left), (0,), strict=False):  # even if all steps were true
        return None
    tried = dict.fromkeys(left, -1)  # each with the length of the proof after which it failed
    while again := [step for step, length in tried.items() if length < len(proof)]:
        for step in again:
            tried[step] = before = len(proof)
            if not _failures(model, (*proof, step), (before + 1,)):
                proof.append(step)
                del tried[step]
        if not _failures(model, proof, (0,)):
            return proof
    return None


def holds_inductively(model: Model) -> bool:
    """Whether the prover's first attempts prove all properties of a model."""
    answers = solve_both(work_of(model, ()), effort="normal", first_failure=True)
    return all(isinstance(answer.outcome, Proved) for answer in answers)


def _compare(spec: Spec, outcome: Outcome) -> None:
    candidates = spec.candidates
    outcome.text = spec.text + written(candidates)
    with outcome.timed("compiler"):
        model = drafted(outcome.text).model
    (claim,) = model.eventualities
    with outcome.timed("prover"):
        proof = proof_from(model, candidates)
    sizes = {role: 1 + (outcome.seed % 5 == n) for n, role in enumerate(spec.roles)}
    with outcome.timed("model checker"):
        status = decide(model, replace(claim, proof=()), 600.0, None, _STATES, sizes).status
    outcome.kind = f"{'proved' if proof is not None else 'not proved'}, {status}"
    outcome.text = spec.text + written(proof or ())
    if proof is not None and status == "refuted":
        model = compiled(outcome.text).model
        whole = holds_inductively(reduced(model, *model.eventualities))
        outcome.findings.append("false proof" if whole else "the search accepts a wrong step")


def examine(seed: int, all_forms: bool = ALL_FORMS) -> Outcome:
    """Return the outcome of a seed. Its `kind` has the prover's and the model checker's verdict."""
    outcome = Outcome(seed, "failed")
    try:
        _compare(Spec(seed, all_forms), outcome)
    except Exception:
        outcome.findings.append(f"internal error: {traceback.format_exc()}")
    return outcome


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    parser = seed_parser(__doc__)
    parser.add_argument("--all-forms", action="store_true", default=ALL_FORMS)
    given = parser.parse_args(arguments)
    counts = Counter[str]()
    for seed in range(given.first, given.first + given.count):
        outcome = examine(seed, given.all_forms)
        counts.update({**outcome.counts, outcome.kind: 1, "findings": len(outcome.findings)})
        if outcome.findings:
            print(f"seed {seed}", outcome.text, *outcome.findings, sep="\n", flush=True)
    return reported(counts)


if __name__ == "__main__":
    as_command(main)
