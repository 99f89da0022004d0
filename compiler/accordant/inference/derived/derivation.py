"""All candidates for one model."""

from collections.abc import Iterable, Sequence

from accordant.deadline import Deadline
from accordant.inference.derived import (
    agreement,
    consumed,
    fresh,
    locks,
    pairs,
    places,
    records,
    scopes,
)
from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.late_calls import of_late_calls, of_outputs
from accordant.inference.derived.lemmas import lemmas
from accordant.inference.derived.preconditions import of_preconditions, preconditions
from accordant.model.system import Model


def candidates(model: Model, deadline: Deadline) -> list[Candidate]:
    """Return the candidates, the most reliable ones first. Raises `OutOfTime`."""
    return first_candidates(Flow(model, deadline))


def first_candidates(flow: Flow) -> list[Candidate]:
    """Return the `candidates` from an analysis that the caller keeps for `further`."""
    absences = [*fresh.lemmas(flow, places.of_fresh(flow))]
    carried = [*dict.fromkeys(of_late_calls(flow, flow.model.properties))]
    late = of_late_calls(flow, absences)
    every = (*lemmas(flow), *absences, *carried, *late, *preconditions(flow, carried))
    return [*dict.fromkeys((*every, *pairs.lemmas(flow), *records.lemmas(flow)))]


def further(flow: Flow, deadline: Deadline, loops: Sequence[Candidate] = ()) -> list[Candidate]:
    """Return the candidates for a proof that has failed with the first ones. Raises `OutOfTime`.

    Few proofs need them, and compiling one costs more than most proofs. `loops` are those about the
    elements of loops.
    """
    flow.deadline = deadline
    numbered = [*places.of_variables(flow)]
    found = [*fresh.lemmas(flow, numbered)]
    for supply in (*places.of_fresh(flow), *numbered):
        found += (*agreement.lemmas(flow, supply), *consumed.lemmas(flow, supply))
        found += pairs.of_field(flow, supply)
    found += (*locks.lemmas(flow), *scopes.lemmas(flow.model))
    outputs = [*of_outputs(flow, flow.model.outlines)]
    if outputs:
        found += (*outputs, *preconditions(flow, outputs))
    if loops:
        found += (*loops, *of_late_calls(flow, loops))
    return [*dict.fromkeys(found)]


def supporting(flow: Flow, deadline: Deadline, failed: Iterable[Candidate]) -> list[Candidate]:
    """Return candidates that may prove some which have `failed`. Raises `OutOfTime`."""
    flow.deadline = deadline
    goals = [candidate for candidate in failed if candidate.kind is Kind.PRECONDITION]
    return [*dict.fromkeys(of_preconditions(flow, goals))]
