"""What is known of a spec while `verify` still works on it."""

from collections.abc import Callable, Sequence
from functools import cache, partial

from msgspec.structs import replace

from accordant.describe.proofs.news import in_words
from accordant.describe.proofs.verify import provisional_step, verification, with_verdicts
from accordant.document.proofs import ProvisionalStep, Verification
from accordant.document.status import UNFINISHED
from accordant.heuristics import failed_searches
from accordant.model.claims import assertions_of, names_of
from accordant.model.system import Model
from accordant.options.settings import VerifySettings
from accordant.pipeline.context import Extras, SpecRun
from accordant.pipeline.proof.obligations import name_of
from accordant.prove.obligations import Observer
from accordant.report.text.failure import claim_name
from accordant.report.text.verify import is_held_back
from accordant.verdict import (
    EventualityResult,
    FactResult,
    ObligationResult,
    PropertyResult,
    Result,
    report_so_far,
)

_Step = Callable[[], ProvisionalStep | None]
"""A failing step is described only if someone looks at it."""


class Stream:
    """Reports on a spec before its report is complete.

    Each final verdict extends an unfinished document. Others have been reached but wait for their
    turn, since inference may add to them. These and the failing steps are in the provisional
    document, of which each replaces the last.
    """

    def __init__(self, run: SpecRun[VerifySettings]) -> None:
        one = run.spec
        call = run.call
        self.details = run.settings.details or run.settings.profile
        self.ended = False
        self.observer = Observer(
            call.advance, self._add, self._reach, self._fail, in_words(call.warn)
        )
        self._one = one
        self._call = call
        self._only = run.settings.only
        self._known: list[Result] = []
        self._reached: list[Result] = []
        self._steps: dict[str, _Step] = {}
        self._model_of_steps: Model | None = None
        empty = verification(report_so_far(one.model, ()), one.source.path)
        self._document = self._empty = replace(empty, status=UNFINISHED)
        actions = {action.name for action in one.model.actions}
        self._claims = [*dict.fromkeys(n for n in names_of(one.model) if n not in actions)]

    def stop(self, upgrade: bool) -> None:
        """Report all that was reached before an interrupt, and the claims without a verdict."""
        if self.ended:
            return
        document = self._so_far(self._decided(), [*self._steps.values()])
        if upgrade:
            document = replace(document, not_decided=[*(document.not_decided or ()), "the upgrade"])
        self._call.preview(None)
        self._call.report(document, Extras(self._one.source, details=self.details))

    def in_order(self, final: Verification) -> Verification:
        """Return the final document with its facts as they were reported: inferred ones last."""
        order = {(fact.kind, fact.name): n for n, fact in enumerate(self._document.facts)}
        facts = sorted(final.facts, key=lambda fact: order.get((fact.kind, fact.name), len(order)))
        return replace(final, facts=facts)

    def _add(self, result: Result) -> None:
        first = len(self._known)
        self._known.append(result)
        self._document = with_verdicts(self._document, self._one.model, self._known, first)
        self._call.report(self._document, Extras(self._one.source, details=self.details))
        self._preview()

    def _reach(self, result: Result) -> None:
        if name_of(result) in self._claims:  # inferred claims and marks come here too
            self._reached.append(result)
            self._preview()

    def _fail(self, model: Model, result: ObligationResult) -> None:
        name = result.obligation.name
        claims = (*model.properties, *assertions_of(model))
        if not any(claim.name == name and claim.span for claim in claims):
            return
        if model is not self._model_of_steps:  # its further lemmas may exclude the earlier steps
            self._model_of_steps = model
            self._steps = {}
        if name not in self._steps:
            self._steps[name] = cache(partial(provisional_step, model, result))
            self._preview()

    def _preview(self) -> None:
        """Offer a provisional document, if it says more than the text of the unfinished one."""
        decided = self._decided()
        reported = {name_of(result) for result in self._known}
        if is_held_back(self._document, self.details):
            reported.clear()
        news = [r for r in decided if not isinstance(r, FactResult) and name_of(r) not in reported]
        load = cache(partial(self._so_far, decided, [*self._steps.values()]))
        self._call.know(load)
        self._call.preview(load if news or self._steps else None)

    def _decided(self) -> list[Result]:
        """Return the verdicts that further work does not change, and those with a failed proof."""
        objects = {claim.name for claim in self._one.model.linearizabilities}
        decided: dict[tuple[str, str], Result] = {}
        for result in self._reached:
            is_marks = isinstance(result, PropertyResult) and name_of(result) in objects
            if not is_marks and _says_something(result):
                decided[_key(result)] = result
        for result in self._known:
            if not isinstance(result, PropertyResult) or result.status != "unknown":
                decided[_key(result)] = result
        return [*decided.values()]

    def _so_far(self, results: Sequence[Result], steps: Sequence[_Step]) -> Verification:
        with failed_searches():  # the final report has the notes
            document = with_verdicts(self._empty, self._one.model, results)
        names = {name_of(result) for result in results}
        asked = self._only or self._claims
        left = [name for name in self._claims if name not in names and name in asked]
        document = replace(document, not_decided=left)
        properties = [result for result in results if isinstance(result, PropertyResult)]
        # Beside an execution, a state that may be unreachable only misleads.
        is_refuted = any(result.status == "refuted" for result in properties)
        is_proved = len(properties) >= len(document.claims)
        if is_refuted or is_proved:
            return document
        by_claim: dict[str, ProvisionalStep] = {}
        with failed_searches():
            described = [load() for load in steps]
        for step in filter(None, described):
            if step.claim.name not in names:
                by_claim.setdefault(claim_name(step.claim), step)
        if not by_claim:
            return document
        first, *others = by_claim.values()
        return replace(document, provisional=first, other_provisional=others)


def _says_something(result: Result) -> bool:
    """Whether a verdict that waits for its turn is worth showing meanwhile."""
    if isinstance(result, EventualityResult) and result.proof and result.proof.fails:
        return True
    return isinstance(result, FactResult) or result.status != "unknown"


def _key(result: Result) -> tuple[str, str]:
    """Return what a verdict is about. The facts about one quorum share its name."""
    return result.kind if isinstance(result, FactResult) else "", name_of(result)
