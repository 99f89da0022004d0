"""The stages of a proof that need no inference: the written proof, shallow bugs, derived lemmas.

Derived lemmas are declarations of the language, like inferred ones. The spec is compiled with them
and verified like any other, so their derivation is not trusted.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import TYPE_CHECKING

from msgspec import structs

from accordant.cache import RunCache
from accordant.frontend import Compiled, abstracted
from accordant.inference.declaration import Declaration, text_of
from accordant.model.claims import selects_all
from accordant.pipeline.claims import Progress, VerifyOptions, verify
from accordant.pipeline.declarations import claim_names, compiled_with, keep, remembered
from accordant.pipeline.linearizable import Tell
from accordant.verdict import (
    FactProved,
    FactResult,
    Inferred,
    ObligationResult,
    PropertyResult,
    Report,
    Result,
)

if TYPE_CHECKING:
    from accordant.modelcheck.evaluated import EvaluatedSearch
    from accordant.pipeline.derived_selection import Selected

_KIND = "derived lemmas"
"""What they are called in the cache."""


class _Failed(Exception):
    """A proof does not suffice. The `result` has a counterexample to induction, if one is known."""

    def __init__(self, result: ObligationResult | None = None) -> None:
        super().__init__()
        self.result = result


def _fail(result: ObligationResult) -> None:
    raise _Failed(result)


def verify_with_derived(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress = lambda done, total, text: None,
    on_verdict: Tell = lambda result: None,
) -> Report:
    """Verify a spec, with those derived lemmas that its proof needs."""
    stages = Stages(one, options, progress, on_verdict)
    return stages.written() or stages.refuted() or stages.report(stages.select())


class Stages:
    """The stages for one spec, which share their proofs. `lemmas` are those of the last report."""

    def __init__(
        self, one: Compiled, options: VerifyOptions, progress: Progress, on_verdict: Tell
    ) -> None:
        self._one, self._progress = one, progress
        self._lasting = options.cache
        self._options = replace(options, cache=RunCache(options.cache))
        self._tell = _once(on_verdict)
        self._failure: ObligationResult | None = None
        self.lemmas: tuple[Declaration, ...] = ()

    def written(self) -> Report | None:
        """Return the report on the written proof; None at its first counterexample to induction.

        The lemmas that were derived for this very model count as written. Without these an outline
        is not tried, since it is written for them.
        """
        one, options = self._one, self._options
        if selects_all(one.model, options.only):
            self.lemmas = remembered(one, self._lasting, _KIND)
        if one.model.outlines and not self.lemmas:
            return None
        spec, watching = compiled_with(one, self.lemmas), replace(options, on_failure=_fail)
        try:
            return verify_derived(spec, self.lemmas, watching, self._progress, self._tell)
        except _Failed as failure:
            self._failure = failure.result
            if options.on_step is not None and failure.result is not None:
                options.on_step(spec.model, failure.result)
        return None

    def refuted(self) -> Report | None:
        """Return the report without lemmas if the spec has a shallow bug, which comes first."""
        from accordant.pipeline.shallow_bugs import with_shallow_bugs

        if not (self._options.search and self._options.stops_at_bugs):
            return None
        options = with_shallow_bugs(self._one.model, self._options, self._failure, self._progress)
        self._options = replace(self._options, begun=options.begun, scenarios=options.scenarios)
        if not options.has_violation:
            return None
        self.lemmas = ()
        return verify_derived(self._one, (), options, self._progress, self._tell)

    @property
    def begun(self) -> EvaluatedSearch | None:
        """The search for shallow bugs, if there has been one."""
        return self._options.begun

    def select(self, earlier: Sequence[Declaration] = ()) -> Selected:
        """Return those of the derived and the `earlier` lemmas that the claims need."""
        from accordant.pipeline.derived_selection import select

        first = None if self._failure is None else self._failure.obligation
        return select(self._one, self._options, self._progress, first, earlier=earlier)

    def report(self, chosen: Selected) -> Report:
        """Return the report on the spec with the lemmas that were chosen."""
        options = replace(self._options, likely=chosen.likely)
        report = verify_derived(chosen.spec, chosen.lemmas, options, self._progress, self._tell)
        known = structs.replace(
            report.inferred,
            derived=tuple(name for name in report.inferred.names if name not in chosen.earlier),
            likely=chosen.likely,
            spare=tuple((lemma.name, lemma.text) for lemma in chosen.spare),
            cut_short=chosen.cut_short,
        )
        report = structs.replace(report, inferred=known)
        self.lemmas = chosen.lemmas
        is_whole = not options.only and all(r.status == "proved" for r in report.properties)
        if is_whole and not chosen.earlier:
            keep(self._one.model, chosen.lemmas, self._lasting, _KIND)
        return report


def if_proved(
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    reached: Tell,
    attempt: Callable[[VerifyOptions, Tell], Report],
) -> Report | None:
    """Return the report of an attempt with lemmas that are only a guess, if it proves everything.

    It ends as soon as a property, or a fact among the lemmas, is seen not to be proved.
    """
    guessed = claim_names(lemmas)

    def watch(result: Result) -> None:
        if isinstance(result, PropertyResult) and result.status != "proved":
            raise _Failed
        match result:
            case FactResult(name=name, verdict=verdict) if name in guessed:
                if not isinstance(verdict, FactProved):
                    raise _Failed
        reached(result)

    with suppress(_Failed):
        report = attempt(replace(options, on_failure=_fail), watch)
        if all(result.status == "proved" for result in report.properties):
            return report
    return None


def _once(on_verdict: Tell) -> Tell:
    """Return a callback that skips the facts which an abandoned verification has reported."""
    reported: set[tuple[str, str]] = set()

    def tell(result: Result) -> None:
        if isinstance(result, FactResult):
            if (result.kind, result.name) in reported:
                return
            reported.add((result.kind, result.name))
        on_verdict(result)

    return tell


def verify_derived(
    spec: Compiled,
    lemmas: Sequence[Declaration],
    options: VerifyOptions,
    progress: Progress,
    on_verdict: Tell,
) -> Report:
    """Verify a spec that has been compiled with some lemmas, which `on_verdict` does not get."""
    names = tuple(lemma.name for lemma in lemmas)
    options = replace(options, derived=frozenset(names))

    def tell(result: Result) -> None:
        if not (isinstance(result, PropertyResult) and result.property.name in names):
            on_verdict(result)

    report = verify(spec.model, options, progress, tell, abstracted(spec.protocol, spec.model))
    texts = tuple((lemma.name, lemma.text) for lemma in lemmas)
    inferred = Inferred(names, text=text_of(lemmas), lemmas=texts, derived=names)
    return structs.replace(report, inferred=inferred)
