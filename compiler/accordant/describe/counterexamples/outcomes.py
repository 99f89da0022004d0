"""Whether a counterexample needs an unknown outcome or a late effect."""

from collections.abc import Iterator
from itertools import islice

from accordant.describe.counterexamples.calls import part_of
from accordant.describe.counterexamples.executions import shown_steps
from accordant.finite.domains import Structure, Value
from accordant.finite.steps import event_fields, machine
from accordant.model.system import Action, Model
from accordant.model.term import Var
from accordant.modelcheck.executions import take, violations
from accordant.verdict import Reachable, Step, Trace

_NOTES = {
    "late": "this execution needs {}late effect{}. A call that was given up can still run, "
    "even after later calls. Make the operation conditional, so that a late one does no harm.",
    "unknown": "this execution needs {}unknown outcome{}. A call that times out may have run, may "
    "run later, or may never run, and the code must be right in each case.",
}


def needed(model: Model, found: Reachable) -> Iterator[str]:
    """Yield a note on the outcome without which a counterexample to safety is none.

    The execution is replayed with calls that run at once, and that are also answered.
    """
    kinds = [(part_of(model, step.action) or (None, ""))[1] for step in found.trace.steps]
    if {"lands", "unknown"}.isdisjoint(kinds) or _violates(model, found, answer=True):
        return
    late = "lands" in kinds and not _violates(model, found, answer=False)
    kind = "late" if late else "unknown"
    shown = enumerate(shown_steps(model, found.trace, found), 1)
    if steps := [str(number) for number, one in shown if one.call and one.call.outcome == kind]:
        several = "some or all of the ", f"s in steps {', '.join(steps)}"
        yield _NOTES[kind].format(*(several if steps[1:] else ("the ", f" in step {steps[0]}")))


def _violates(model: Model, found: Reachable, answer: bool) -> bool:
    states, taken = [found.trace.states[0]], list[Step]()
    for step in found.trace.steps:
        for options in _instead(model, step, states, answer):
            for done, state in islice(
                filter(None, (take(model, states[-1], s) for s in options)), 1
            ):
                taken.append(done)
                states.append(state)
                if found.name in violations(model, Trace(tuple(states), tuple(taken))):
                    return True
    return False


def _instead(
    model: Model, step: Step, states: list[Structure], answer: bool
) -> Iterator[Iterator[Step]]:
    """Yield the steps that replace one, each as its candidates in the last of the `states`."""
    site, kind = part_of(model, step.action) or (None, "")
    node = step.arguments[step.action.node]
    values = [step.arguments[variable] for variable in _fields(step.action)]

    def enabled(wanted: str, given: list[Value], at: Value | None = None) -> Iterator[Step]:
        for action in (a for a in model.actions if part_of(model, a) == (site, wanted)):
            known = dict(zip(_fields(action), given, strict=False))
            known |= {} if at is None else {action.node: at}
            for arguments in machine(model).enabled(action, states[-1], known):
                yield Step(action, dict(arguments))

    if kind == "delayed":
        yield enabled("runs", values[1:])
    elif kind == "unknown" and answer:
        yield enabled("runs", [node, *values])
        yield enabled("answered", values, node)
    elif kind == "answered":  # the result may be another one now
        made = next(a for a in model.actions if part_of(model, a) == (site, "unknown"))
        yield enabled("answered", values[: len(_fields(made))], node)
    elif kind != "lands":
        yield iter([step])


def _fields(action: Action) -> list[Var]:
    return [v for one in event_fields(action) for v in (*one.variables, one.present) if v]
