"""Choosing the counterexample to induction that a failed proof shows.

A state that violates a proved lemma is certainly unreachable, and one that violates a lemma of all
sampled states probably is. Either would send the reader after an invariant that is not the missing
one. Nothing here proves anything: one counterexample is replaced by another, or by `unknown`.
"""

from collections.abc import Sequence
from contextlib import suppress

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, allowance, limited, time_left
from accordant.describe.proofs.failure import failure_of
from accordant.finite.domains import Structure, has_integers
from accordant.finite.steps import machine
from accordant.model.system import Model, Property
from accordant.model.term import symbols_of
from accordant.prove import VerifyOptions
from accordant.prove.obligations import Context, CounterexampleFinder, Progress
from accordant.verdict import Counterexample, Obligation, ObligationResult, Refuted, Report
lazy from accordant.inference import Sampled

_WORK, _ATTEMPTS = 6.0, 6
"""The work for a likelier step, which suffices for at least so many attempts."""


def satisfies(model: Model, state: Structure, lemma: Property) -> bool:
    """Whether a lemma is true in a state, which must have all of its symbols."""
    return bool(machine(model).compile(lemma.formula)(state))


def with_likely_step(report: Report, options: VerifyOptions, progress: Progress) -> Report:
    """Return a report whose failing step satisfies as many of the `likely` lemmas as possible.

    If inference has not run, a spec with integers gets a few samples of its own for this.
    """
    failure = failure_of(report, "")
    old = None if failure is None else failure.obligation
    if old is None or not isinstance(old.verdict, Refuted) or old.obligation.action is None:
        return report
    attempt = report.inferred.attempt or report
    if all(result is not old for result in attempt.obligations):
        return report
    progress(0, 1, f"looking for a more plausible step that breaks {old.obligation.name}")
    context = Context(attempt.model, attempt.model.properties, attempt.axioms)
    search = _StepSearch(context, old.obligation, old.verdict.counterexample)

    def improve() -> None:
        likely = [*report.inferred.likely]
        if not report.inferred.reason and has_integers(attempt.model):
            facts = Sampled(attempt.model, options.seed).facts
            likely += (Property("invariant", "a sampled fact", formula) for formula in facts)
        symbols = {*attempt.model.symbols}
        usable = [lemma for lemma in likely if symbols.issuperset(symbols_of(lemma.formula))]
        search.improve(usable, _WORK)

    with suppress(OutOfTime):
        limited(time_left() / 2, improve)
    new = structs.replace(old, verdict=Refuted(search.best))
    if report.inferred.attempt is not None:
        inferred = structs.replace(report.inferred, attempt=_replaced(attempt, old, new))
        report = structs.replace(report, inferred=inferred)
    return _replaced(report, old, new)


def _replaced(report: Report, old: ObligationResult, new: ObligationResult) -> Report:
    results = tuple(new if result is old else result for result in report.obligations)
    return structs.replace(report, obligations=results)


class _StepSearch:
    """A greedy search. Only lemmas that the `best` state so far violates go to the solver."""

    def __init__(self, context: Context, obligation: Obligation, first: Counterexample) -> None:
        self.best = first
        self._finder = CounterexampleFinder(context)
        self._model = context.model
        self._obligation = obligation

    def improve(self, likely: Sequence[Property], work: float) -> None:
        """Satisfy further lemmas, the earlier ones first."""
        deadline, left = allowance(work), [*likely]
        while deadline.remaining > 0 and (lemma := self._first_violated(left, deadline)):
            left.remove(lemma)
            finder = self._finder.assuming(lemma)
            found = finder.find(self._obligation, min(work / _ATTEMPTS, deadline.work_left))
            if found is not None and found.real >= self.best.real:
                self._finder = finder
                self.best = found

    def _first_violated(self, lemmas: Sequence[Property], deadline: Deadline) -> Property | None:
        for lemma in lemmas:
            deadline.check()
            if not satisfies(self._model, self.best.before, lemma):
                return lemma
        return None
