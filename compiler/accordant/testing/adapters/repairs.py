"""Fitting a case to the state that earlier trials have left.

A plan begins in the initial state. But a version has grown since, or a lock is held, and the
planned calls may then do nothing.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from accordant_runtime.contract import Role

from accordant.testing.adapters.arguments import Call, Names
from accordant.testing.adapters.plan import Case
from accordant.testing.adapters.rehearsal import Rehearsal
from accordant.testing.adapters.session import Session

_TRIES: Final = 150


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
    if _fits(rehearsal, session.guess, planned, case):
        return Case((), tuple(planned), case.effects, case.probes)
    for attempt in range(_TRIES):
        state = session.guess
        setup: list[Call] = []
        for name in random.choices(changing, k=attempt % 3):
            drawn = drawing.call(name, rehearsal.seen(state, session.recent))
            if step := rehearsal.step(state, names.real(drawn)):
                state = step.after
                setup.append(step.call)
        seen = rehearsal.seen(state, [*session.recent, *setup] if attempt % 2 else setup)
        calls = []
        for call in planned:
            drawn = names.real(drawing.call(call.operation, seen))
            pairs = zip(call.arguments, drawn.arguments, strict=True)
            calls.append(Call(call.operation, tuple(map(random.choice, pairs))))
        if _fits(rehearsal, state, calls, case):
            return Case(tuple(setup), tuple(calls), case.effects, case.probes)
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
