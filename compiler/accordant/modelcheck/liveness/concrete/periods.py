"""Shows that a run with punctual timers repeats itself exactly, and avoids a goal meanwhile.

A recurrent set has only bounds on the differences of deadlines, and allows every order of timers
that are due together. That loses a livelock in which the nodes stay out of step by a fixed time.

The model must read no clock but for its deadlines (see `deadlines`). Then two settled states have
the same executions if they agree in what steps read, and in how long each timer has left. The steps
between them can be taken again for ever. That execution is stable and fair for the reasons that
`recurrence` gives. Races and fair questions need several outcomes, so they are left to it.
"""

from collections.abc import Hashable
from contextlib import suppress
from typing import Final

from accordant.finite import Unbounded, needed_sorts
from accordant.finite.domains import Row
from accordant.model.term import BOOL
from accordant.modelcheck.executions import replay
from accordant.modelcheck.liveness.concrete.events import Unsuited
from accordant.modelcheck.liveness.concrete.runs import Environment, Run, Wait
from accordant.modelcheck.liveness.concrete.tails import Tail

_INSTANTS: Final = 300
"""The most instants until a state repeats."""


def repeats_for_ever(entry: Run, row: Row, environment: Environment) -> bool:
    """Whether a settled run has a fair, periodic continuation in which a goal stays false."""
    if any(timer.slack for timer in entry.events.timers):
        return False
    with suppress(Unsuited):
        run = _until_repetition(entry, row, environment)
        trace = replay(run.events.model, entry.state, run.steps[len(entry.steps) :])
        claim = run.events.claim
        goal = Unbounded(run.events.model, claim.after, claim.variables)
        return trace is not None and all(goal(state, *row) is False for state in trace.states)
    return False


def _until_repetition(entry: Run, row: Row, environment: Environment) -> Run:
    """Return the continuation up to the first state that it has had before. Raises `Unsuited`."""
    events = entry.events
    run = entry.fork()
    tail = Tail(run, environment, longest=0, patience=0)
    seen: set[Hashable] = set()
    while len(seen) < _INSTANTS and row in run.owed():
        deadlines = [one.deadline for one in run.armed(environment.excused)]
        if not deadlines or min(deadlines) <= run.now or run.flying:
            break
        if (key := _key(run, environment)) in seen:
            return run
        seen.add(key)
        steps = len(run.steps)
        taken = len(run.taken)
        run.play(Wait(min(deadlines) - run.now))
        tail.fire_due()
        actions = [step.action for step in run.steps[steps:]]
        for action in actions:
            if needed_sorts(events.model, action):
                raise Unsuited(f"{action.name} takes a new value")
        # A handler that has refused an event may accept it after another answer.
        refusing = [rival for one in run.taken[taken:] for rival, _ in one.rivals]
        for action in (*actions, *refusing):
            if any(question.name in events.claim.fair for question in action.questions):
                raise Unsuited(f"{action.name} asks a fair question")
    raise Unsuited("no state repeats")


def _key(run: Run, environment: Environment) -> Hashable:
    """Return all that the continuation of a settled run depends on."""
    events = run.events
    state = run.state
    data = tuple(
        frozenset(state.relations[one] if one.result == BOOL else state.functions[one].items())
        for one in events.kept
        if one not in events.transient and one.kind != "deadline"
    )
    armed = run.armed(environment.excused)
    return data, tuple((one.timer.event, one.row, one.deadline - run.now) for one in armed)
