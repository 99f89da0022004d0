"""Random executions, for a fixed amount of work, in search of a violated claim."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from random import Random

from accordant.interpreter.machine import Claim, Machine, SpecStep
from accordant.interpreter.proposals import Proposer, literals
from accordant.interpreter.spec import OF_CALLS
from accordant.interpreter.state import Instance, Meter, OutOfWork, State
from accordant.interpreter.statements import Failed, Impossible
from accordant.interpreter.text import execution_text
from accordant.interpreter.upgrades import Upgrade
from accordant.interpreter.values import Type, Undecided, Undefined, Value

_Taken = tuple[SpecStep, list[Value]]
"""A step with its choices."""


@dataclass(frozen=True, slots=True)
class Violation:
    """A claim that is false, and an execution that shows it."""

    claim: str
    execution: str
    steps: int


@dataclass(frozen=True, slots=True)
class Search:
    """What random executions found.

    `decided` are the claims that had a definite value wherever they were evaluated. `undecided`
    says of the others why not; under `steps` it has why some steps could not be run.
    """

    violation: Violation | None
    executions: int
    steps: int
    decided: tuple[str, ...]
    undecided: Mapping[str, str]
    work: int


class _Violated(Exception):
    """The argument names the claim."""


@contextmanager
def limited(meter: Meter, work: int) -> Iterator[None]:
    """Make whatever takes more than this work undecided."""
    meter.limit = meter.spent + work
    try:
        yield
    except OutOfWork, RecursionError:
        raise Undecided("it takes too much work") from None
    finally:
        meter.limit = 1 << 62


def search(
    machine: Machine,
    claims: Collection[str] | None = None,
    *,
    assertions: bool = True,
    work: int | None = None,
    seed: int = 0,
) -> Search:
    """Check the named claims, or all, on random executions. The result depends on no clock."""
    if work is None:
        work = min(200_000, 40_000 + 40 * machine.spec.size)
    chosen = [claim for claim in machine.claims() if claims is None or claim.name in claims]
    return _Searcher(machine, chosen, assertions, work, Random(seed)).run()


class _Searcher:
    def __init__(
        self, machine: Machine, claims: list[Claim], assertions: bool, work: int, random: Random
    ) -> None:
        self.machine, self.claims, self.assertions = machine, claims, assertions
        self.work, self.random, self.meter = work, random, Meter()
        self.executions = self.steps = 0
        self.undecided: dict[str, str] = {}
        self.cost: dict[str, int] = {}  # the work that each claim has taken
        self.stepping = 0  # and that steps have

    def run(self) -> Search:
        numbers, violation = literals(self.machine.specs), None
        while (
            violation is None and self.meter.spent < self.work and (self.claims or self.assertions)
        ):
            proposer = Proposer(self.random, numbers, self.random.choice((0, 0, 0.5, 1)))
            if (instance := self._instance(proposer)) is None:
                continue
            taken: list[_Taken] = []
            try:
                self._execute(proposer, instance, taken)
            except _Violated as error:
                violation = self._shrunk(instance, taken, error.args[0])
            except Undefined as error:  # a step turns it into `Failed`
                if self.assertions:
                    violation = Violation(_assertion(Failed(error.span)), "in an initial value", 0)
            for span, reason in instance.open_assertions.items() if self.assertions else ():
                self.undecided.setdefault(f"assertion at line {span.line}", reason)
        names = [claim.name for claim in self.claims]
        for name in names if violation is None else ():
            if name not in self.cost:
                met = "no execution reached it" if self.executions else "no instance was found"
                self.undecided.setdefault(name, met)
        decided = tuple(name for name in self.cost if name not in self.undecided)
        counts = self.executions, self.steps
        return Search(violation, *counts, decided, self.undecided, self.meter.spent)

    def _instance(self, proposer: Proposer) -> Instance | None:
        """Return a random instance, if one soon meets the assumptions."""
        specs = self.machine.specs
        instance = proposer.sizes(specs, self.meter)
        instance.ordered_loops = True  # a claim has to hold in every order
        if isinstance(self.machine, Upgrade) and self.machine.mode == "stop":
            instance.born = frozenset()  # such nodes would idle until the stop
        for _ in range(8):
            self.meter.spend(10)
            instance.constants = {"": {}}
            instance.finite.clear()
            try:
                with limited(self.meter, self.work // 10):
                    for spec in specs:
                        proposer.configure(spec, instance)
                    if self.machine.unmet_assumption(instance) is None:
                        return instance
            except Undecided as reason:
                self.undecided.setdefault("assumptions", str(reason))
        return None

    def _execute(self, proposer: Proposer, instance: Instance, taken: list[_Taken]) -> None:
        self.executions += 1
        state = self.machine.initial(instance)
        self._check(state, ("instance", "state"), always=self.executions < 3)
        for _ in range(self.random.choice((8, 15, 30, 60)) * (1 + self.machine.spec.size // 400)):
            if self.meter.spent >= self.work:
                break
            began = self.meter.spent
            after = self._step(proposer, state, taken)
            self.stepping += self.meter.spent - began
            if after is not None:
                self.steps += 1
                changed = not after.is_like(state)
                step = taken[-1][0]
                self._check(after, ("state",) * changed + ("step",) * self._observed(step))
                if changed:
                    state = after
                else:
                    taken.pop()
        self._check(state, ("state",), always=self.executions % 4 == 1)

    def _observed(self, step: SpecStep) -> bool:
        """Whether step properties are about a step."""
        if step.kind == "lands":
            return any(name == step.name for _, name in self.machine.tasks.writing)
        return step.handler is not None or step.kind in ("public", "crash", "upgrade", "rollback")

    def _step(self, proposer: Proposer, state: State, taken: list[_Taken]) -> State | None:
        """Take a random step, and add it to `taken`; or return None."""
        machine = self.machine
        proposed = (
            machine.propose(proposer, state)
            if isinstance(machine, Upgrade)
            else proposer.step(machine, state)
        )
        if proposed is None:
            return None
        choices: list[Value] = []

        def choose(word: str, type_: Type, options: Sequence[Value]) -> Value:
            if options:
                choices.append(self.random.choice(options))
            else:
                choices.append(proposer.value(self.machine.spec_of(state, proposed), state, type_))
            return choices[-1]

        handlers = list(self.machine.handlers_for(state, proposed))
        # The proof leaves out a shared handler's copy for a role that an earlier handler always
        # serves. So where there are copies, the first enabled handler runs, as in the code.
        if len({one.span for one in handlers}) == len(handlers):
            self.random.shuffle(handlers)
        ignored = not handlers or proposed.kind not in ("request", *OF_CALLS)
        for handler in [*handlers, *[None] * ignored]:
            choices.clear()
            step = proposed._replace(handler=handler)
            try:
                with limited(self.meter, self.work // 10):
                    after = self.machine.take(state, step, choose)
            except Impossible:
                continue
            except Undecided as reason:
                self.undecided.setdefault("steps", str(reason))
                return None
            except Failed as failure:
                if not self.assertions:
                    return None
                taken.append((step, choices))
                raise _Violated(_assertion(failure)) from None
            taken.append((step, choices))
            return after
        return None

    def _check(self, state: State, about: Collection[str], always: bool = False) -> None:
        """Evaluate claims. One that has had more than its share of the work is left out."""
        share = 2 * (self.stepping + 500) // max(1, len(self.claims))
        for claim in self.claims:
            if claim.about in about and (always or self.cost.get(claim.name, 0) <= share):
                began = self.meter.spent
                holds = self._holds(claim, state)
                self.cost[claim.name] = self.cost.get(claim.name, 0) + self.meter.spent - began
                if not holds:
                    raise _Violated(claim.name)

    def _holds(self, claim: Claim, state: State) -> bool:
        try:
            with limited(self.meter, self.work // 10):
                self.meter.spend(2)
                return claim.holds(state)
        except Undecided as reason:
            self.undecided.setdefault(claim.name, str(reason))
            return True

    # --- shrinking ---------------------------------------------------------------------

    def _replayed(
        self, instance: Instance, taken: Sequence[_Taken], name: str
    ) -> tuple[list[_Taken], list[State]] | None:
        """Return the possible ones of these steps, up to a violation, with the states; or None."""
        states, kept = [self.machine.initial(instance)], list[_Taken]()
        claims = [claim for claim in self.claims if claim.name == name]
        if any(c.about != "step" and not self._holds(c, states[0]) for c in claims):
            return kept, states
        for step, choices in taken:
            rest = list(choices)

            def choose(
                word: str, type_: Type, options: Sequence[Value], rest: Value = rest
            ) -> Value:
                if not rest:
                    raise Impossible("a choice is missing")
                return rest.pop(0)

            try:
                with limited(self.meter, self.work // 10):
                    states.append(self.machine.take(states[-1], step, choose))
            except Impossible, Undecided:
                continue
            except Failed as failure:
                if _assertion(failure) == name:
                    return [*kept, (step, choices)], states
                continue
            kept.append((step, choices))
            observed = self._observed(step)
            if any(
                (observed or c.about != "step") and not self._holds(c, states[-1]) for c in claims
            ):
                return kept, states
        return None

    def _shrunk(self, instance: Instance, taken: list[_Taken], name: str) -> Violation:
        """Drop steps for as long as the claim stays violated."""
        best = self._replayed(instance, taken, name) or (taken, [])
        stop = self.meter.spent + 5 * self.work
        for index in 2 * [*reversed(range(len(best[0])))]:
            if index < len(best[0]) and self.meter.spent < stop:
                fewer = best[0][:index] + best[0][index + 1 :]
                best = self._replayed(instance, fewer, name) or best
        steps = [step for step, _ in best[0]]
        return Violation(name, execution_text(self.machine, instance, steps, best[1]), len(steps))


def _assertion(failure: Failed) -> str:
    return f"`{failure.span.text}` at line {failure.span.line}"
