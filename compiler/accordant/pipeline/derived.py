"""The proof of a spec with derived lemmas, where its written proof does not suffice.

They are declarations of the language, like inferred ones. The spec is compiled with them and
verified like any other, so their derivation is not trusted.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from msgspec import structs

from accordant.cache import RunCache
from accordant.frontend import Compiled, abstracted
from accordant.inference.declaration import Declaration, text_of
from accordant.model.claims import selects_all
from accordant.pipeline.claims import Progress, VerifyOptions, verify
from accordant.pipeline.declarations import compiled_with, keep, remembered
from accordant.pipeline.linearizable import Tell
from accordant.verdict import (
    FactResult,
    Inferred,
    Obligation,
    ObligationResult,
    PropertyResult,
    Refuted,
    Report,
    Result,
)

_KIND = "derived lemmas"
"""What they are called in the cache."""


class _Failed(Exception):
    """An obligation of the written proof is false; the `result` has its counterexample."""

    def __init__(self, result: ObligationResult) -> None:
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
    """Verify a spec, with those derived lemmas that its proof needs.

    The written proof comes first, and ends at its first counterexample to induction. A spec with an
    outline starts with the derivation, since an outline is written for it.
    """
    lasting, tell = options.cache, _once(on_verdict)
    options = replace(options, cache=RunCache(lasting))
    watching = replace(options, on_failure=_fail)
    first: Obligation | None = None
    known = remembered(one, lasting, _KIND) if selects_all(one.model, options.only) else ()
    if known or not one.model.outlines:
        spec = compiled_with(one, known)
        try:
            return _verify(spec, known, watching, progress, tell)
        except _Failed as failure:
            first = failure.result.obligation
            if options.on_step is not None:
                options.on_step(spec.model, failure.result)
    from accordant.pipeline.derived_selection import select

    chosen = select(one, options, progress, first)
    options = replace(options, likely=chosen.likely)
    report = _verify(chosen.spec, chosen.lemmas, options, progress, tell)
    if not options.only and all(result.status == "proved" for result in report.properties):
        keep(one.model, chosen.lemmas, lasting, _KIND)
    failing = [result for result in report.obligations if isinstance(result.verdict, Refuted)]
    if failing and options.on_step is not None and report.status != "refuted":
        options.on_step(report.model, failing[0])
    return report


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


def _verify(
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
