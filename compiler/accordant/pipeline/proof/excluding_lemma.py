"""A lemma to offer for the failing step that a report shows first.

It holds in all sampled states and is false before the step. That is evidence, and no proof: the
user adds it to the spec, where it is verified like any other invariant.
"""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import count
from typing import Final

from msgspec import structs

from accordant.deadline import OutOfTime, allowance, limited, time_left
from accordant.describe.proofs.failure import failure_of
from accordant.finite.domains import Structure
from accordant.finite.reference import TooManyIntegers
from accordant.finite.steps import machine
from accordant.inference import Sampled
from accordant.inference.derived import Writer
from accordant.model.bookkeeping import is_bookkeeping
from accordant.model.system import Action, Model
from accordant.model.term import (
    Apply,
    AtMost,
    Equal,
    Number,
    Term,
    Var,
    children,
    subterms,
    symbols_of,
)
from accordant.modelcheck.bugs import ViolationSearch
from accordant.prove.obligations import goal_of
from accordant.verdict import Refuted, Report

_WORK: Final = 0.5
"""The most work for testing the candidates."""

_SEARCH: Final = 3.0
"""The most work for an execution with the step, if the samples have none."""

_LONGEST: Final = 200
"""The most characters of a formula that is offered."""


def with_excluding_lemma(report: Report, seed: int) -> Report:
    """Return a report with such a lemma, if one is found."""
    failure = failure_of(report, "")
    if failure is None or (chosen := failure.obligation) is None:
        return report
    if not isinstance(chosen.verdict, Refuted) or (action := chosen.obligation.action) is None:
        return report
    model, before = failure.model, chosen.verdict.counterexample.before
    # A lemma that reads nothing of the claim or the step excludes this state, but hardly the step.
    read = symbols_of(action.guard) | symbols_of(goal_of(model, chosen.obligation))

    def first() -> str:
        sampled = Sampled(model, seed)
        if not sampled.enables(action) and _is_taken(model, action):
            return ""  # the samples would suggest that it never is
        mined = (one for one in sampled.facts if not _has_ceiling(one))
        candidates = (*(one.formula for one in report.inferred.likely), *mined)
        related = (one for one in candidates if any(s.mutable for s in symbols_of(one) & read))
        return next(_declarations(model, related, before, sampled), "")

    with suppress(OutOfTime):
        inferred = structs.replace(report.inferred, excluding=limited(time_left() / 2, first))
        return structs.replace(report, inferred=inferred)
    return report


def _is_taken(model: Model, action: Action) -> bool:
    """Whether the search for bugs, which goes deeper than the samples, takes an action."""
    return bool(ViolationSearch(model).novelty.actions(frozenset({action.name}), _SEARCH))


def _has_ceiling(formula: Term) -> bool:
    """Whether a single value is at most a number. Short executions suggest that of any counter."""
    for part in subterms(formula):
        match part:
            case AtMost(left=Var() | Apply(), right=Number()):
                return True
            case Equal(left=Var() | Apply() | Number(), right=Var() | Apply() | Number()):
                if any(isinstance(side, Number) for side in children(part)):
                    return True
            case _:
                pass
    return False


def _declarations(
    model: Model, candidates: Iterable[Term], before: Structure, sampled: Sampled
) -> Iterator[str]:
    """Yield those candidates that exclude a state, hold in the samples, and are easy to read."""
    deadline = allowance(_WORK)
    writer = Writer(model)
    taken = {*writer.printer.reserved, *(claim.name for claim in model.properties)}
    name = next(name for number in count(1) if (name := f"lemma_{number}") not in taken)
    for formula in (one for one in candidates if symbols_of(one).issubset(model.symbols)):
        deadline.check(1e-3)
        with suppress(TooManyIntegers):
            if not machine(model).compile(formula)(before) and sampled.holds(formula):
                text = writer.text(writer.plain(formula))
                if 0 < len(text) <= _LONGEST and not is_bookkeeping(model, text):
                    yield f"invariant {name}: {text}"
