"""All candidates for one model."""

from collections.abc import Iterable, Sequence

from accordant.deadline import Deadline
from accordant.inference.derived import (
    agreement,
    at_most_one,
    consumed,
    exchanges,
    fresh,
    locks,
    other_members,
    pairs,
    records,
    scopes,
)
from accordant.inference.derived.analysis import Candidate, Flow, Kind, places
from accordant.inference.derived.late_calls import of_late_calls, of_outputs
from accordant.inference.derived.lemmas import lemmas
from accordant.inference.derived.preconditions import of_guesses, of_preconditions, preconditions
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
    found += exchanges.lemmas(flow)
    found += (*other_members.lemmas(flow), *at_most_one.lemmas(flow))
    outputs = dict.fromkeys(of_outputs(flow, flow.model.outlines))
    found += (*outputs, *of_guesses(flow, outputs))
    if loops:
        found += (*loops, *of_late_calls(flow, loops))
    return [*dict.fromkeys(found)]


def supporting(flow: Flow, deadline: Deadline, failed: Iterable[Candidate]) -> list[Candidate]:
    """Return candidates that may prove some which have `failed`. Raises `OutOfTime`."""
    flow.deadline = deadline
    failed = [*failed]
    found = [*of_preconditions(flow, (one for one in failed if one.kind is Kind.PRECONDITION))]
    before = of_guesses(flow, (one for one in failed if one.kind is Kind.GUESS))
    # That only one task is about to call rests on only one having got the answer that leads there.
    return [*dict.fromkeys((*found, *before, *of_guesses(flow, before)))]
