"""The interpreter's opinion on verdicts: proved claims on random executions, and replays."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import partial
from typing import Literal

from accordant.frontend import Compiled
from accordant.interpreter.machine import Machine, SpecStep
from accordant.interpreter.search import Search, limited, search
from accordant.interpreter.spec import Spec
from accordant.interpreter.state import State
from accordant.interpreter.statements import Failed, Impossible
from accordant.interpreter.text import execution_text
from accordant.interpreter.upgrades import Upgrade
from accordant.interpreter.values import Type, Undecided, Value
from accordant.model.system import Model
from accordant.options.settings import MODES
from accordant.pipeline.checks.interpreted_traces import Reader
from accordant.verdict import FactProved, Reachable, Report
lazy from accordant.pipeline.checks.interpreted_upgrades import UpgradeReader
lazy from accordant.pipeline.upgrades import Checked
lazy from accordant.upgrade import Composed

_WORK = 400_000  # for one replay


@dataclass(frozen=True, slots=True)
class Interpreted:
    """What the interpreter made of a report.

    `decided` are the proved claims that held wherever they were evaluated, and `replayed` counts
    the executions that it confirmed. `undecided` has the name of everything else, with the reason.
    A `disagreement` is a bug in Accordant; its text includes the execution.
    """

    executions: int = 0
    steps: int = 0
    decided: tuple[str, ...] = ()
    replayed: int = 0
    undecided: tuple[tuple[str, str], ...] = ()
    disagreement: str | None = None

    def __add__(self, other: Interpreted) -> Interpreted:
        return Interpreted(
            self.executions + other.executions,
            self.steps + other.steps,
            self.decided + other.decided,
            self.replayed + other.replayed,
            self.undecided + other.undecided,
            self.disagreement or other.disagreement,
        )


@dataclass(frozen=True, slots=True)
class Replayed:
    """The interpreter's answer on one execution of the model."""

    status: Literal["confirmed", "undecided", "contradicted"]
    reason: str = ""


def spec_of(compiled: Compiled) -> Spec:
    """Return a spec for the interpreter, which takes nothing but the text from the compiler."""
    return Spec(compiled.source, compiled.protocol.imports)


def interpret(
    compiled: Compiled, report: Report, *, work: int | None = None, seed: int = 0
) -> Interpreted:
    """Check the proved claims of a report on random executions, and replay its executions."""
    try:
        machine = Machine(spec_of(compiled))
    except (Undecided, RecursionError) as reason:
        return Interpreted(undecided=(("the spec", str(reason)),))
    result = Interpreted()
    # Proofs use the facts and that quorums exist; a selection of actions proves nothing reachable.
    if all(isinstance(f.verdict, FactProved) for f in report.facts) and not report.given:
        proved = {r.property.name for r in report.properties if r.status == "proved"}
        proved |= {r.name for r in report.facts if r.kind == "fact"}
        proved -= {r.claim.name for r in report.linearizabilities}
        proved |= {r.claim.name for r in report.linearizabilities if r.status == "proved"}
        asserts = [r.status for r in report.properties if r.property.kind == "assertion"]
        assertions = set(asserts) <= {"proved"} and not report.selected
        assertions &= bool(asserts) or report.status == "proved"
        found = search(machine, proved, assertions=assertions, work=work, seed=seed)
        result += _of_search(found, "")
    scenarios = [r.verdict for r in report.scenarios if isinstance(r.verdict, Reachable)]
    for execution in (*report.executions, *scenarios):
        answer = replay(machine, report.model, execution, execution not in scenarios)
        result += _of_replay(answer, execution.name)
    return result


def interpret_upgrade(checked: Checked, *, work: int | None = None, seed: int = 0) -> Interpreted:
    """Check each proved mode of an upgrade on random executions, and replay counterexamples."""
    result, plan = Interpreted(), checked.plan
    for mode in MODES:
        attempt = checked.attempts.get(mode)
        if not checked.proves(mode) and not (attempt and attempt.execution):
            continue
        try:
            *earlier, last = map(spec_of, plan.old)
            if earlier and attempt and attempt.execution:
                raise Undecided("the counterexample has more than two versions")
            machine = Upgrade(last, spec_of(plan.new), mode, earlier)
        except (Undecided, RecursionError) as error:
            result += Interpreted(undecided=((mode, str(error)),))
            continue
        if attempt and attempt.execution:
            answer = replay_upgrade(machine, attempt.composed, attempt.execution)
            result += _of_replay(answer, f"{attempt.execution.name} ({mode})")
        else:
            result += _of_search(search(machine, work=work, seed=seed), f"{mode}: ")
    if checked.unsafe is not None:
        index = checked.unsafe[0]
        result += interpret(plan.old[index], checked.old[index], work=work, seed=seed)
    return result


def _of_replay(answer: Replayed, name: str) -> Interpreted:
    if answer.status == "confirmed":
        return Interpreted(replayed=1)
    if answer.status == "undecided":
        return Interpreted(undecided=((f"execution of {name}", answer.reason),))
    text = f"the interpreter cannot replay the execution of {name}: {answer.reason}"
    return Interpreted(disagreement=text)


def _of_search(found: Search, prefix: str) -> Interpreted:
    text = None
    if (violation := found.violation) is not None:
        text = f"{prefix}{violation.claim} is proved, but fails in the interpreter\n"
        text += violation.execution
    decided = tuple(prefix + name for name in found.decided)
    undecided = tuple((prefix + name, why) for name, why in found.undecided.items())
    return Interpreted(found.executions, found.steps, decided, 0, undecided, text)


def replay(machine: Machine, model: Model, execution: Reachable, violates: bool = True) -> Replayed:
    """Take the steps of an execution. If it `violates` a safety claim, check that too."""
    reader = Reader(machine, model, execution.trace)
    return _replayed(reader, execution.name if violates else None)


def replay_upgrade(machine: Upgrade, composed: Composed, execution: Reachable) -> Replayed:
    """Take the steps of a counterexample to an upgrade, and check that it is one."""
    reader = UpgradeReader(machine, composed, execution.trace)
    last = (claim for step in execution.trace.steps[-1:] for claim in step.action.assertions)
    if not any(claim.name == execution.name and claim.span in composed.row_uses for claim in last):
        return _replayed(reader, execution.name)
    answer = _replayed(reader, None)
    if answer.status == "confirmed":
        return Replayed("undecided", "the interpreter does not know which rows a call uses")
    return answer


def _replayed(reader: Reader, name: str | None) -> Replayed:
    try:
        run = partial(_replay, reader, name)
        answer = run(truncated=False)
        if answer.status == "contradicted" and run(truncated=True).status != answer.status:
            return Replayed("undecided", "it needs an ordered type to have a greatest value")
    except Undecided as reason:
        return Replayed("undecided", str(reason))
    except (LookupError, StopIteration, ValueError) as error:
        return Replayed("undecided", f"the execution has no value for {error}")
    return answer


def _replay(reader: Reader, name: str | None, truncated: bool) -> Replayed:
    machine, trace = reader.machine, reader.trace
    instance = reader.instance(truncated)
    claim = next((one for one in machine.claims() if one.name == name), None)
    last = trace.steps[-1].action.assertions if trace.steps else ()
    asserts = claim is None and any(assertion.name == name for assertion in last)
    steps: list[SpecStep] = []
    with limited(instance.meter, _WORK):
        states = [machine.initial(instance)]  # several, where the model's choices are ambiguous

        def contradicted(reason: str) -> Replayed:
            text = execution_text(machine, instance, steps, _path(states[0]))
            return Replayed("contradicted", f"{reason}\n{text}")

        if (unmet := machine.unmet_assumption(instance)) is not None:
            return contradicted(f"its instance violates the assumption `{unmet}`")
        for index, given in enumerate(trace.steps):
            for step in reader.steps(index):
                steps.append(step)
                choices = partial(reader.choices, given)
                outcomes = [o for state in states for o in _outcomes(machine, state, step, choices)]
                if failed := [o for o in outcomes if isinstance(o, Failed)]:
                    if asserts and index == len(trace.steps) - 1:
                        return Replayed("confirmed")
                    raise Undecided(f"line {failed[0].span.line} fails in step {index + 1}")
                if not (after := [o for o in outcomes if isinstance(o, State)]):
                    return contradicted(f"step {len(steps)} is impossible: {outcomes[0]}")
                states = after
        if asserts and str(name).startswith(("index in range", "non-zero divisor")):
            # The compiler also asks that of a handler's formulas; here they are merely false.
            raise Undecided("no index in the handler's code is out of range, and no divisor is 0")
        if asserts:
            return contradicted("no assertion fails in its last step")
        if claim is not None:
            ends = [
                s for end in states for s in (_path(end)[1:] if claim.about == "step" else [end])
            ]
            if all(map(claim.holds, ends)):
                reader.require_complete(claim)
                return contradicted("the claim holds at its end")
    return Replayed("confirmed")


def _path(state: State) -> list[State]:
    path = [state]
    while path[-1].previous is not None:
        path.append(path[-1].previous)
    return path[::-1]


def _outcomes(
    machine: Machine, state: State, step: SpecStep, given: partial[list[Value]]
) -> Iterator[State | Exception]:
    """Yield what a step leads to, for each way to make its choices as the model did."""
    scripts: list[list[Value]] = [[]]
    made: list[Value] = []

    def choose(word: str, type_: Type, options: Sequence[Value]) -> Value:
        if len(made) == len(script):
            if not (candidates := given(word, type_) or list(options)):
                raise Undecided(f"the execution has no value for `{word}`")
            scripts.extend([*made, other] for other in candidates[1:])
            script.append(candidates[0])
        made.append(script[len(made)])
        return made[-1]

    while scripts:
        script = scripts.pop()
        made.clear()
        try:
            yield machine.take(state, step, choose)
        except (Impossible, Failed) as error:
            yield error
