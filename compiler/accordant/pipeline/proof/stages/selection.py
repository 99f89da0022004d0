"""Selecting the derived lemmas that the claims of a spec need.

The first candidates suffice for most proofs. If a claim fails with them, the selection continues
with the further ones in reserve; see `on_demand`.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from msgspec import structs

from accordant.deadline import Deadline, OutOfTime, time_left
from accordant.diagnostics import Span
from accordant.frontend import Compiled, abstracted
from accordant.heuristics import heuristic
from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.derivation import first_candidates, further, supporting
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.lasting import lasting_outlines
from accordant.inference.derived.late_calls import outlines_of_call
from accordant.inference.derived.stating import declarations
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model, Property
from accordant.model.term import FALSE, Term, symbols_of
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.pipeline.proof.declarations import with_those_that_compile
from accordant.pipeline.proof.loop_lemmas import of_loops
from accordant.pipeline.proof.stages.failing_states import FailingStates
from accordant.prove.findings import DerivedLemmas, Findings, Unsettled
from accordant.prove.lemmas.declaration import Declaration
from accordant.prove.lemmas.on_demand import Examine, OnDemand, Sample
from accordant.prove.lemmas.spec_names import spec_words
from accordant.prove.observer import NOBODY, Observer
from accordant.prove.options import VerifyOptions
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.stopwatch import timed
from accordant.verdict import Obligation

_SHARE: Final = 0.7
"""The share of the time that is left which a selection may take."""

_DERIVATION: Final = 10.0
"""The most work for reading candidate lemmas off the code."""

_SAMPLING: Final = 0.1
"""The work of the walks that test some candidates."""

_WITHOUT_FAILING: Final = 0.5, 20.0
"""The work for proofs that do without a failing invariant, in a hurried run and in another. Those
of an earlier run are in the cache, and cost none."""


@dataclass(frozen=True, slots=True)
class Selected:
    """A `spec` with the `lemmas` in its model, and what else is `known` of the candidates.

    A lemma with a span in the model is not proved: it shows why the outline there fails.
    `cut_short`: the time limit ended the selection, so further lemmas might have sufficed.
    `spare` are the declarations of the likely candidates. `earlier` names those not derived.
    """

    spec: Compiled
    lemmas: tuple[Declaration, ...] = ()
    known: DerivedLemmas = field(default_factory=DerivedLemmas)
    suffice: bool = False
    cut_short: bool = False
    spare: tuple[Declaration, ...] = ()
    earlier: frozenset[str] = frozenset()
    lasting: tuple[tuple[Term, ...], ...] = ()
    """For the advice on a failed proof, which would have to analyse the code again."""
    is_too_large: bool = False
    """Whether the derivation has exceeded its limit on work."""


def select(
    one: Compiled,
    options: VerifyOptions,
    observer: Observer = NOBODY,
    findings: Findings | None = None,
    *,
    optional: Sequence[str] = (),
    earlier: Sequence[Declaration] = (),
) -> Selected:
    """Return the lemmas that the claims use. They are proved, unless they are postponed.

    The `optional` invariants of the spec stay in its model only where no derived lemma will do.
    The `earlier` invariants, of another version of the spec, are candidates too. The facts among
    them must be proved; they are kept if any of these invariants is.
    """
    deadline = Deadline(_SHARE * min(options.timeout, time_left()))
    observer.progress(0, 1, "deriving lemmas from the code")
    kept = tuple(claim for claim in one.model.properties if claim.name not in optional)
    # The same object keeps what the searches have compiled of it.
    required = structs.replace(one.model, properties=kept) if optional else one.model
    try:
        flow = Flow(required, deadline.after_work(_DERIVATION), options.cache)
        found = first_candidates(flow)
    except OutOfTime:
        if deadline.remaining > 0:  # the work ran out, which more time would not change
            return Selected(one, is_too_large=True)
        unknown = Property("invariant", "the lemmas that were not derived", FALSE)
        return Selected(one, known=DerivedLemmas(unsettled=Unsettled((unknown,))), cut_short=True)
    findings = findings or Findings()
    selector = _Selector(one, required, options, observer, findings, deadline)
    offers = selector.offers_of(found, earlier)
    if not offers.lemmas:
        return Selected(one)
    # A round has no work for failures that the further candidates may prevent.
    is_preliminary = options.policy.is_rationed
    selection = selector.select(offers, until_failure=is_preliminary)
    if selection.failed:
        doubtful = selection.dropped | (selection.assumed if is_preliminary else set())
        more: list[Candidate] = []
        with suppress(OutOfTime):
            limit = deadline.after_work(_DERIVATION)
            more += supporting(flow, limit, offers.candidates_named(doubtful))
            more += further(flow, limit, of_loops(one))
        if is_preliminary or not {*found}.issuperset(more):
            first, ended = offers, selection
            offers = selector.offers_of([*found, *more], earlier)
            selection = selector.select(offers, {*offers.order} - {*first.order})
            if ended.has_ended and not selection.has_ended and deadline.remaining <= 0:
                # No step could be shown that satisfies hundreds of unsettled guesses.
                return replace(selector.result(first, ended), cut_short=True)
    chosen = selector.result(offers, selection)
    with suppress(OutOfTime):
        return replace(chosen, lasting=lasting_outlines(flow)) if selection.failed else chosen
    return chosen


class _Selector:
    """The selections for the `required` claims of one spec. Each continues the one before."""

    def __init__(
        self,
        one: Compiled,
        required: Model,
        options: VerifyOptions,
        observer: Observer,
        findings: Findings,
        deadline: Deadline,
    ) -> None:
        self._one = one
        self._options = options
        self._progress = observer.progress
        self._findings = findings
        self._deadline = deadline
        self._roots = _roots(required, options.only)
        self._states = FailingStates(required, options, observer)
        self._optional = [p.name for p in one.model.properties if p not in required.properties]
        self._abstract = abstracted(one.protocol, one.model)
        self._last: OnDemand | None = None
        self._sample: Sample = lambda names: frozenset()
        self._needed: dict[OnDemand, set[str]] = {}
        self._examine: Examine = lambda obligation, assumed: None

    def offers_of(self, found: Sequence[Candidate], earlier: Sequence[Declaration]) -> _Offers:
        """Return some candidates and `earlier` invariants as lemmas of the spec."""
        one = self._one
        taken = spec_words(one.model, one.source.text) | {lemma.name for lemma in earlier}
        written = declarations(one.model, found, taken, self._abstract)
        if self._options.needs_texts:
            written = {candidate: lemma for candidate, lemma in written.items() if lemma.text}
        offers = _Offers(one, written, earlier)
        offers.order += self._optional  # they come last, so that a derived lemma is preferred
        return offers

    def select(
        self, offers: _Offers, reserve: Set[str] = frozenset(), *, until_failure: bool = False
    ) -> OnDemand:
        """Select with opaque payloads if that suffices, and otherwise in the spec's own model."""
        if (abstract := self._abstraction(offers)) is not None:
            selection = self._selection(abstract, offers, frozenset())
            selection.ends_at_failure = self._options.policy.is_rationed
            self._needed[selection] = self._run(selection, self._roots)
            if selection.is_complete:
                return selection
        model = offers.spec.model
        facts = usable(model, prove_facts(model, self._options.cache))

        def examine(obligation: Obligation, assumed: Set[str]) -> Set[str] | None:
            false = self._states.false_candidates(model, facts, obligation, assumed)
            # Before there is a reserve, a candidate that is yet to be derived may exclude the step.
            left = selection.reserve - selection.dropped
            if reserve and false is not None and false.isdisjoint(left):
                self._states.show(obligation)
            return false

        search = NoveltySearch(model, seed=self._options.seed)

        def sample(names: Set[str]) -> Set[str]:
            with timed("samples"), heuristic("the sampling of derived lemmas"):
                return search.false_in_walks(names, _SAMPLING)
            return frozenset()

        self._sample = sample
        selection = self._selection(model, offers, reserve)
        selection.ends_at_failure = until_failure
        if self._last is not None:
            selection.resume(self._last)
        self._last = selection
        self._examine = examine
        self._needed[selection] = self._run(selection, self._roots)
        return selection

    def _run(self, selection: OnDemand, roots: Sequence[str]) -> set[str]:
        advance = partial(self._progress, 0, 1)
        return selection.select(roots, self._deadline, advance, self._examine, self._sample)

    def _abstraction(self, offers: _Offers) -> Model | None:
        """Return the model with opaque payloads, without the terms that read a payload."""
        if self._abstract is None:
            return None
        spec = offers.spec
        plain = frozenset(self._abstract.symbols)
        terms = {lemma.name for lemma in offers.lemmas if lemma.term}
        kept = tuple(
            claim
            for claim in spec.model.properties
            if claim.name not in terms or symbols_of(claim.formula) <= plain
        )
        return abstracted(spec.protocol, structs.replace(spec.model, properties=kept))

    def _selection(
        self, model: Model, offers: _Offers, reserve: Set[str], optional: Sequence[str] = ()
    ) -> OnDemand:
        facts = usable(model, prove_facts(model, self._options.cache))
        return OnDemand(
            model,
            facts,
            [*optional, *offers.order],
            offers.groups,
            self._options,
            self._findings,
            offers.restated,
            reserve,
        )

    def _without_failing(self, offers: _Offers, selection: OnDemand) -> set[str]:
        """Return the lemmas that prove claims without the failing invariants that block them.

        An unsat core prefers what is written, so a further invariant could displace such a proof.
        """
        model, failing = offers.spec.model, selection.failing
        safety = {claim.name for claim in model.properties if claim.kind == "safety"}
        if not (blocked := [name for name in selection.blocked(self._roots) if name in safety]):
            return set()
        stated = (claim.name for claim in model.properties if claim.name in self._roots)
        optional = [name for name in stated if name not in failing]
        again = self._selection(model, offers, frozenset(), optional)
        again.resume(selection)
        again.dropped |= selection.dropped | selection.blamed.keys() | failing
        work = _WITHOUT_FAILING[0 if self._options.policy.is_hurried else 1]
        proved = again.select(blocked, self._deadline.after_work(work), lambda activity: None)
        has_helped = not again.failing and not proved.isdisjoint(blocked)
        return proved.intersection(offers.order) if has_helped else set()

    def result(self, offers: _Offers, selection: OnDemand) -> Selected:
        """Return the spec with the lemmas that the last selection needs."""
        own = self._one.model
        needed = self._needed[selection]
        for obligation in selection.failed:
            self._states.show(obligation)
        self._options.policy.leave_open(selection.open_labels(self._roots))
        broken = _broken_outlines(own, selection, offers)
        if broken:  # so that only those of their obligations are reported which no lemma proves
            selection.require(broken.keys())
            needed = self._run(selection, [*broken, *self._roots]) | broken.keys()
        spans = {outline.waiting: outline.span for outline in own.outlines}
        broken |= {name: spans[claim] for name, claim in selection.blamed.items()}
        proved = self._without_failing(offers, selection)
        needed |= proved
        if not needed.isdisjoint(offers.earlier):
            needed |= offers.facts
        properties = offers.spec.model.properties
        likely = offers.of_kind[Kind.FACT] - needed - selection.dropped
        live = {*offers.order} - needed - selection.dropped - selection.blamed.keys()
        unsettled = Unsettled(
            tuple(claim for claim in properties if claim.name in live - selection.reserve),
            frozenset(obligation.key for obligation in selection.failed),
        )
        known = DerivedLemmas(
            postponed=frozenset(selection.postponed - proved),
            likely=tuple(claim for claim in properties if claim.name in likely - selection.reserve),
            unsettled=None if selection.has_ended else unsettled,
            steps=self._states.steps_in(offers.spec.model),
        )
        return Selected(
            _without(offers.spec, {*offers.order, *offers.facts} - needed, broken),
            tuple(lemma for lemma in offers.lemmas if lemma.name in needed),
            known,
            selection.is_complete,
            cut_short=not selection.has_ended and self._deadline.remaining <= 0,
            spare=tuple(lemma for lemma in offers.lemmas if lemma.name in likely),
            earlier=frozenset(needed & (offers.earlier | offers.facts)),
        )


def _without(spec: Compiled, unused: Set[str], spans: Mapping[str, Span]) -> Compiled:
    """Return a spec without some of its lemmas, and with `spans` for some others."""
    properties = tuple(
        structs.replace(claim, span=spans.get(claim.name, claim.span))
        for claim in spec.model.properties
        if claim.name not in unused
    )
    facts = tuple(fact for fact in spec.model.facts if fact.name not in unused)
    model = structs.replace(spec.model, properties=properties, facts=facts)
    claims = tuple(claim for claim in spec.protocol.properties if claim.name not in unused)
    stated = tuple(fact for fact in spec.protocol.facts if fact.name not in unused)
    protocol = structs.replace(spec.protocol, properties=claims, facts=stated)
    return replace(spec, protocol=protocol, model=model)


def _broken_outlines(model: Model, selection: OnDemand, offers: _Offers) -> dict[str, Span]:
    """Return the dropped preconditions of outlines that have failed, each with its outline's span.

    The outline fails where its task continues. The cause is the step that breaks the precondition.
    """
    spans = {claim.name: claim.span for claim in (*model.properties, *assertions_of(model))}
    outlines = {outline.span for outline in model.outlines}
    return {
        name: span
        for obligation in selection.failed
        if (span := spans.get(obligation.name)) is not None and span in outlines
        for name in offers.preconditions(obligation) & selection.dropped
    }


def _roots(model: Model, only: Sequence[str]) -> list[str]:
    """Return the names of the claims that are to be proved, first those that others build on."""
    properties = sorted(model.properties, key=lambda claim: claim.kind == "safety")
    claims = (*assertions_of(model), *properties)
    names = [*dict.fromkeys(claim.name for claim in claims)]
    if selects_all(model, only) or any(action.name in only for action in model.actions):
        return names
    return [name for name in names if name in only]


class _Offers:
    """The `spec` with `lemmas` for some candidates, and which of them an obligation is offered.

    `order` has their names, without the `facts` about quorums. `earlier` are those not derived.
    """

    def __init__(
        self,
        one: Compiled,
        written: Mapping[Candidate, Declaration],
        earlier: Sequence[Declaration],
    ) -> None:
        every = [*dict.fromkeys((*written.values(), *earlier))]
        self.spec, self.lemmas = with_those_that_compile(one, every)
        compiled = [lemma.name for lemma in self.lemmas]
        self.facts = {fact.name for fact in self.spec.model.facts}.intersection(compiled)
        self.earlier = {lemma.name for lemma in earlier}.intersection(compiled) - self.facts
        self.order = [name for name in compiled if name not in self.facts]
        usable = {*self.order}
        self._names = {c: lemma.name for c, lemma in written.items() if lemma.name in usable}
        self.restated: dict[str, list[str]] = {}
        self.of_kind: dict[Kind, set[str]] = {kind: set() for kind in Kind}
        self._before: dict[tuple[str, str], set[str]] = {}
        for candidate, name in self._names.items():
            outlines = outlines_of_call(self.spec.model, candidate)
            self.restated[name] = [outline.waiting for outline in outlines if outline.waiting]
            self.of_kind[candidate.kind].add(name)
            if candidate.kind is Kind.PRECONDITION:
                goal = candidate.goal
                claim = goal if isinstance(goal, str) else self._names.get(goal, "")
                self._before.setdefault((claim, candidate.action), set()).add(name)

    def candidates_named(self, names: Set[str]) -> list[Candidate]:
        """Return the candidates whose declarations have some names."""
        return [candidate for candidate, name in self._names.items() if name in names]

    def groups(self, obligation: Obligation) -> Iterator[Set[str]]:
        """Yield the candidates for an obligation, the most reliable ones first."""
        yield self.of_kind[Kind.FACT] | self.earlier
        yield self.of_kind[Kind.CARRIED] | self.preconditions(obligation)
        yield self.of_kind[Kind.CASES]

    def preconditions(self, obligation: Obligation) -> set[str]:
        """Return the weakest preconditions of an obligation's claim at its step."""
        action = "" if obligation.action is None else obligation.action.name
        return self._before.get((obligation.name, action), set())
