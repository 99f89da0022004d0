"""Whole proofs that cost little to guess: those of earlier runs, and the first try at inference."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cached_property, partial
from typing import NamedTuple

from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.inference.declaration import Declaration
from accordant.pipeline.claims import Progress, VerifyOptions
from accordant.pipeline.declarations import keep, stored, with_those_that_compile
from accordant.pipeline.derived import if_proved, verify_derived
from accordant.pipeline.extended_proof import verify_with
from accordant.pipeline.last_run import recall, record
from accordant.pipeline.linearizable import Tell
from accordant.prove.facts import prove_facts
from accordant.verdict import FactProved, Report


class _Proof(NamedTuple):
    """A `report` in which all is proved with some `lemmas`, which are `inferred` or all derived."""

    report: Report
    lemmas: Sequence[Declaration]
    inferred: bool


class Guesses:
    """The guesses for one spec. Each method returns a report in which all is proved, or None."""

    def __init__(
        self, one: Compiled, options: VerifyOptions, progress: Progress, reached: Tell
    ) -> None:
        self._one, self._options = one, options
        self._progress, self._reached = progress, reached
        self._last = recall(one, options.cache)
        self._tried: set[tuple[Declaration, ...]] = {()}

    def before_written(self) -> Report | None:
        """Try the invariants of this very model, then the last run's if its claims were the same.

        With other claims the written proof comes first, since it may now need no lemma. It also
        does wherever needless lemmas could change a verdict: a liveness proof may use them, and
        they may show that a handler never runs. A run with an empty cache would not have them.
        """
        model = self._one.model
        if report := self._accept(self._inferred(next(stored(model, self._options.cache), ()))):
            return report
        has_liveness_proof = any(claim.proof for claim in model.eventualities)
        if has_liveness_proof or not self._last.has_claims_of(self._one):
            return None
        proof = self._with_last_lemmas
        if proof is None or not _uses_lemmas(proof.report):
            return None
        if any(finding.kind == "dead_action" for finding in proof.report.findings):
            return None
        return self._accept(proof)

    def last_run(self) -> Report | None:
        """Try the lemmas of the last run."""
        return self._accept(self._with_last_lemmas)

    def earlier(self) -> tuple[Declaration, ...]:
        """Return the last run's inferred lemmas as single candidates, with its facts that hold.

        Lemmas about histories are of no use alone.
        """
        last = self._last
        if not last.inferred or any(lemma.is_auxiliary for lemma in last.lemmas):
            return ()
        spec, lemmas = with_those_that_compile(self._one, [*last.lemmas])
        facts = prove_facts(spec.model, self._options.cache)
        false = {fact.name for fact in facts if not isinstance(fact.verdict, FactProved)}
        return tuple(lemma for lemma in lemmas if lemma.name not in false)

    def selection(self, lemmas: Sequence[Declaration]) -> Report | None:
        """Try some lemmas of the last run together with derived ones."""
        return self._accept(self._inferred(lemmas))

    def first_try(self) -> Report | None:
        """Try the provenance lemmas of a small spec."""
        from accordant.inference.first_try import first_try
        from accordant.inference.source import Options

        options = Options(seed=self._options.seed, cache=self._options.cache)
        found = first_try(self._one.model, options, partial(self._progress, 0, 1))
        return None if found is None else self._accept(self._inferred(found.invariants))

    @cached_property
    def _with_last_lemmas(self) -> _Proof | None:
        last = self._last
        # `build` does not search. Its modules count the obligations, whatever ran before.
        is_wanted = last.sufficed and (last.inferred or self._options.search)
        if not is_wanted or last.lemmas in self._tried:
            return None
        self._progress(0, 1, "trying the lemmas of the last run")
        return self._inferred(last.lemmas) if last.inferred else self._derived(last.lemmas)

    def _accept(self, proof: _Proof | None) -> Report | None:
        """Store the lemmas of a proof for later runs, and return its report."""
        if proof is None:
            return None
        if proof.inferred:
            keep(self._one.model, proof.lemmas, self._options.cache)
        record(self._one, self._options.cache, proof.lemmas, inferred=proof.inferred)
        return proof.report

    def _inferred(self, lemmas: Sequence[Declaration]) -> _Proof | None:
        if tuple(lemmas) in self._tried:
            return None
        self._tried.add(tuple(lemmas))

        def attempt(options: VerifyOptions, tell: Tell) -> Report:
            return verify_with(self._one, lemmas, options, self._progress, tell)

        try:
            report = if_proved(lemmas, self._options, self._reached, attempt)
        except (SpecError, ValueError):
            return None
        return None if report is None else _Proof(report, lemmas, inferred=True)

    def _derived(self, earlier: Sequence[Declaration]) -> _Proof | None:
        self._tried.add(tuple(earlier))
        spec, lemmas = with_those_that_compile(self._one, [*earlier])

        def attempt(options: VerifyOptions, tell: Tell) -> Report:
            return verify_derived(spec, lemmas, options, self._progress, tell)

        report = if_proved(lemmas, self._options, self._reached, attempt) if lemmas else None
        return None if report is None else _Proof(report, lemmas, inferred=False)


def _uses_lemmas(report: Report) -> bool:
    """Whether the proof of one of the spec's own claims uses a lemma that was added."""
    added = set(report.inferred.names)
    own = (result for result in report.properties if result.property.name not in added)
    return any(not added.isdisjoint(result.depends_on) for result in own)
