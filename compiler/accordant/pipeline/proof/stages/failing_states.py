"""The steps that break claims while their lemmas are still being selected.

The state before such a step says which further candidates are worth a try: one that is true there
cannot exclude the step. Once none is left that could, the step is shown, since it is the answer.
"""

from collections.abc import Sequence, Set
from contextlib import suppress
from typing import Final

from msgspec import structs

from accordant.deadline import meter
from accordant.finite.evaluate import TooManyIntegers, evaluate
from accordant.model.system import Axiom, Model
from accordant.pipeline.proof.induction import FIRST_LOOK
from accordant.prove.observer import Observer
from accordant.prove.options import VerifyOptions
from accordant.stopwatch import timed
from accordant.verdict import Counterexample, Key, Obligation, ObligationResult, Refuted
lazy from accordant.prove.counterexample import Context, CounterexampleFinder

_WORK: Final = 4.0
"""The work for all looks of one selection. They also end when one finds nothing."""


class FailingStates:
    """One state for each claim of a spec, at the first of its obligations that fails."""

    def __init__(self, own: Model, options: VerifyOptions, observer: Observer) -> None:
        """`own` is the spec's model without candidates."""
        self._claims = {claim.name for claim in own.properties}
        self._options = options
        self._observer = observer
        self._work = _WORK
        self._chosen: dict[str, Key] = {}
        self._steps: dict[Key, Counterexample] = {}
        self._shown: set[Key] = set()
        self._truth: dict[Key, dict[str, bool]] = {}
        """What is known of the properties in the state of each step."""
        self._finder: CounterexampleFinder | None = None

    def false_candidates(
        self, model: Model, facts: Sequence[Axiom], obligation: Obligation, assumed: Set[str]
    ) -> set[str] | None:
        """Return the properties that are false in a state from which an obligation fails.

        The `assumed` ones hold there. Returns None if no such state is found.
        """
        is_stated = obligation.kind == "assertion" or obligation.name in self._claims
        if (
            not is_stated
            or self._chosen.setdefault(obligation.name, obligation.key) != obligation.key
        ):
            return None
        finder = self._finder_for(model, facts)
        if obligation.key in self._steps:
            false = self._false(model, obligation.key)
            if false.isdisjoint(assumed):
                return false
        hypotheses = tuple(claim for claim in model.properties if claim.name in assumed)
        if (found := self._look(finder.with_hypotheses(hypotheses), obligation)) is None:
            return None
        self._steps[obligation.key] = found
        self._truth[obligation.key] = dict.fromkeys(assumed, True)
        return self._false(model, obligation.key)

    def show(self, obligation: Obligation) -> None:
        """Report the last step that was found for an obligation, which no candidate excludes."""
        if self._finder is not None and obligation.key in self._steps.keys() - self._shown:
            self._shown.add(obligation.key)
            result = ObligationResult(obligation, Refuted(self._steps[obligation.key]), 0.0)
            self._observer.step(self._finder.context.model, result)

    def steps_in(self, model: Model) -> dict[Key, Counterexample]:
        """Return the steps that were shown, if their states have the symbols of a model."""
        is_same = self._finder is not None and self._finder.context.model.symbols == model.symbols
        return {key: self._steps[key] for key in self._shown if is_same}

    def _finder_for(self, model: Model, facts: Sequence[Axiom]) -> CounterexampleFinder:
        """Return the same finder as before, unless a candidate has added a history to the model."""
        if self._finder is None or self._finder.context.model.symbols != model.symbols:
            claims = tuple(claim for claim in model.properties if claim.name in self._claims)
            context = Context(structs.replace(model, properties=claims), claims, tuple(facts))
            self._finder = CounterexampleFinder(context, is_hurried=self._options.policy.is_hurried)
            self._steps.clear()
            self._shown.clear()
        return self._finder

    def _look(self, finder: CounterexampleFinder, obligation: Obligation) -> Counterexample | None:
        work = min(FIRST_LOOK, self._options.counterexample_seconds, self._work)
        if work <= 0:
            return None
        self._observer.progress(0, 1, f"looking for a step that breaks {obligation.name}")
        begun = meter().done
        with timed("failing steps"):
            found = self._options.policy.step(finder, obligation, work, is_likely=True)
        self._work = 0.0 if found is None else self._work - (meter().done - begun)
        return found

    def _false(self, model: Model, key: Key) -> set[str]:
        truth = self._truth[key]
        for claim in model.properties:
            if claim.name not in truth:
                truth[claim.name] = True  # unless it is shown to be false; this is only a hint
                with suppress(TooManyIntegers):
                    truth[claim.name] = bool(evaluate(claim.formula, self._steps[key].before, {}))
        return {name for name, holds in truth.items() if not holds}
