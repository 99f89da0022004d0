"""Fitting a case to the state that earlier trials have left.

A plan begins in the initial state. But a version has grown since, or a lock is held, and the
planned calls may then do nothing.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from accordant_runtime.calls import draws
from accordant_runtime.contract import Role

from accordant.testing.adapters.arguments import Call, Names
from accordant.testing.adapters.plan import Case, Plan
from accordant.testing.adapters.rehearsal import Rehearsal
from accordant.testing.adapters.session import Session
from accordant.testing.adapters.turns import detour

_TRIES: Final = 150


def clearing(session: Session, names: Names, case: Case) -> list[Call]:
    """Return a call that uses up what earlier trials have left, if a detour needs that first."""
    plan = session.plan
    # The real names of `fresh` values are known only after the setup has run.
    if case.detour is None or draws(session.declaration.module):
        return []
    setup = [names.real(call) for call in case.setup]
    calls = [names.real(call) for call in case.calls]

    def suits(state: Role) -> bool:
        steps = plan.rehearsal.steps(state, setup)
        if steps is None:
            return False
        return detour(plan.rehearsal, steps[-1].after if steps else state, calls) == case.detour

    if suits(session.guess):
        return []
    draining = (step for call in calls for step in plan.limits.draining(session.guess, call))
    return next(([step.call] for step in draining if suits(step.after)), [])


def repaired(session: Session, names: Names, case: Case) -> Case | None:
    """Return a case whose calls have their planned effects after its setup; None if none is found.

    The setup of the given case has run already.
    """
    rehearsal = session.plan.rehearsal
    drawing = session.plan.drawing
    random = drawing.random
    operations = session.declaration.operations
    changing = [name for name, one in operations.items() if one.changes]
    planned = [names.real(call) for call in case.calls]
    if fitted := _fitted(session.plan, session.guess, [], planned, case):
        return fitted
    for attempt in range(_TRIES):
        state = session.guess
        setup: list[Call] = []
        for name in random.choices(changing, k=attempt % 3):
            drawn = drawing.call(name, rehearsal.seen(state, session.recent))
            if step := rehearsal.step(state, names.real(drawn)):
                state = step.after
                setup.append(step.call)
        seen = rehearsal.seen(state, [*session.recent, *setup] if attempt % 2 else setup)
        calls: dict[object, Call] = {}  # equal calls stay equal
        for call in planned:
            drawn = names.real(drawing.call(call.operation, seen))
            pairs = zip(call.arguments, drawn.arguments, strict=True)
            calls[call[:2]] = Call(call.operation, tuple(map(random.choice, pairs)))
        if fitted := _fitted(session.plan, state, setup, [calls[c[:2]] for c in planned], case):
            return fitted
    return None


def _fitted(
    plan: Plan, state: Role, setup: Sequence[Call], calls: Sequence[Call], case: Case
) -> Case | None:
    """Return the case with other calls, if these do in a state what it has planned."""
    found = replace(case, setup=tuple(setup), calls=tuple(calls))
    if case.detour is not None:
        return found if detour(plan.rehearsal, state, calls) == case.detour else None
    if not _fits(plan.rehearsal, state, calls, case):
        return None
    if case.limit is None:
        return found
    for limit in plan.limits.of(state, calls):
        if limit.renamed == case.limit.renamed:
            return replace(found, setup=(*setup, *limit.setup), calls=limit.calls)
    return None


def _fits(rehearsal: Rehearsal, state: Role, calls: Sequence[Call], case: Case) -> bool:
    footprints = []
    for call, is_planned in zip(calls, case.effects, strict=True):
        step = rehearsal.step(state, call)
        if step is None or (is_planned and not step.footprint.has_effect):
            return False
        footprints.append(step.footprint)
    if len(footprints) == 1 or not any(one.written for one in footprints):
        return True
    first, second = footprints
    return bool(first.affects(second) or second.affects(first))
