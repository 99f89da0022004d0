"""All candidates for one model."""

from __future__ import annotations

from collections.abc import Iterable

from accordant.deadline import Deadline
from accordant.inference.derived import fresh, rings
from accordant.inference.derived.candidate import Candidate
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.late_calls import of_late_calls
from accordant.inference.derived.lemmas import lemmas
from accordant.inference.derived.preconditions import preconditions
from accordant.model.system import Model


def candidates(model: Model, deadline: Deadline, sent: Iterable[Candidate] = ()) -> list[Candidate]:
    """Return the candidates, the most reliable ones first. Raises `OutOfTime`.

    `sent` are those that outlines make for messages; see `messages`.
    """
    flow = Flow(model, deadline)
    absences = [*fresh.lemmas(flow)]
    carried = [*dict.fromkeys((*of_late_calls(flow, model.properties), *sent))]
    late = of_late_calls(flow, absences)
    every = (*lemmas(flow), *absences, *carried, *late, *preconditions(flow, carried))
    return [*dict.fromkeys((*every, *rings.lemmas(flow)))]
