"""Selecting the derived lemmas that the claims of a spec need."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache, partial

from msgspec import structs

from accordant.cache import key_of
from accordant.deadline import Deadline, OutOfTime
from accordant.diagnostics import Span
from accordant.frontend import Compiled, abstracted
from accordant.inference.declaration import Declaration
from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.derivation import first_candidates, further, supporting
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.late_calls import outlines_of_call
from accordant.inference.derived.stating import declarations
from accordant.inference.printing.spec_names import spec_words
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model, Property
from accordant.model.term import FALSE
from accordant.options.stages import Stage
from accordant.pipeline.proof.declarations import with_those_that_compile
from accordant.pipeline.proof.loop_lemmas import of_loops
from accordant.pipeline.proof.sent_outlines import of_messages
from accordant.pipeline.proof.stages.budget import Budget
from accordant.prove.facts import prove_facts, usable
from accordant.prove.on_demand import OnDemand
from accordant.prove.options import Progress, Unsettled, VerifyOptions
from accordant.verdict import Obligation


@dataclass(frozen=True, slots=True)
class Selected:
    """A `spec` that is compiled with the `lemmas`. Other candidates are `likely` to hold.

    A lemma with a span in the model is not proved: it shows why the outline there fails.
    `cut_short`: the time limit ended the selection, so further lemmas might have sufficed.
    `unsettled` are these lemmas, also if the selection has stopped for another reason.
    `spare` are the declarations of the `likely` candidates. `earlier` names those not derived.
    """

    spec: Compiled
    lemmas: tuple[Declaration, ...] = ()
    likely: tuple[Property, ...] = ()
    suffice: bool = False
    cut_short: bool = False
    spare: tuple[Declaration, ...] = ()
    earlier: frozenset[str] = frozenset()
    unsettled: Unsettled | None = None
    is_too_large: bool = False
    """Whether the derivation has exceeded its limit on work."""


def select(
    one: Compiled,
    options: VerifyOptions,
    progress: Progress,
    optional: Sequence[str] = (),
    earlier: Sequence[Declaration] = (),
    on_failure: Callable[[], None] = lambda: None,
) -> Selected:
    """Return the proved lemmas that the claims use.

    The `optional` invariants of the spec stay in its model only where no derived lemma will do.
    The `earlier` invariants, of another version of the spec, are candidates too. The facts among
    them must be proved; they are kept if any of these invariants is. `on_failure` is called
    whenever no candidate helps with an obligation of a claim.
    """
    budget = Budget(options)
    deadline = Deadline(budget.seconds(Stage.DERIVED))
    advance = partial(progress, 0, 1)
    advance("deriving lemmas from the code")
    kept = tuple(claim for claim in one.model.properties if claim.name not in optional)
    # The same object keeps what the searches have compiled of it.
    required = structs.replace(one.model, properties=kept) if optional else one.model
    try:
        flow = Flow(required, deadline.after_work(budget.derivation), options.cache)
        found = first_candidates(flow, of_messages(one))
    except OutOfTime:
        if deadline.remaining > 0:  # the work ran out, which more time would not change
            return Selected(one, is_too_large=True)
        unknown = Property("invariant", "the lemmas that were not derived", FALSE)
        return Selected(one, cut_short=True, unsettled=Unsettled((unknown,)))
    roots = _roots(required, options.only)

    @cache
    def guesses() -> list[Candidate]:
        return further(flow, deadline.after_work(budget.derivation), of_loops(one))

    def with_further(failed: Sequence[Candidate]) -> list[Candidate]:
        with suppress(OutOfTime):
            limit = deadline.after_work(budget.derivation)
            return [*found, *supporting(flow, limit, failed), *guesses()]
        return found

    # An unfinished proof needs the further candidates in every round, so it begins with them.
    offered = found
    if options.round is not None and (digests := options.round.failed_candidates) is not None:
        offered = with_further([c for c in found if key_of(c.formula) in digests])
    attempt = _Attempt(one, offered, optional, earlier)
    if not attempt.lemmas:
        return Selected(one)
    selection, needed = attempt.select(roots, options, deadline, advance, on_failure)
    if selection.failed:
        dropped = {*attempt.candidates_named(selection.dropped)}
        failed = [candidate for candidate in found if candidate in dropped]
        if options.round is not None:
            options.round.failed_candidates = frozenset(key_of(c.formula) for c in failed)
        if not {*offered}.issuperset(more := with_further(failed)):
            attempt = _Attempt(one, more, optional, earlier)
            selection, needed = attempt.select(roots, options, deadline, advance, on_failure)
    if options.round is not None:
        options.round.leave_open(selection.open_labels(roots))
    whole = attempt.whole
    broken = _broken_outlines(one.model, selection, attempt.offers)
    if broken:  # so that only those of their obligations are reported which no lemma proves
        selection.require(broken.keys())
        needed = selection.select([*broken, *roots], deadline, advance) | broken.keys()
    spans = {outline.waiting: outline.span for outline in one.model.outlines}
    broken |= {name: spans[claim] for name, claim in selection.blamed.items()}
    if not needed.isdisjoint(attempt.earlier):
        needed |= attempt.facts
    unused = {*attempt.order, *attempt.facts} - needed
    likely = attempt.offers.of_kind[Kind.FACT] - needed - selection.dropped
    properties = tuple(
        structs.replace(claim, span=broken.get(claim.name, claim.span))
        for claim in whole.model.properties
        if claim.name not in unused
    )
    facts = tuple(fact for fact in whole.model.facts if fact.name not in unused)
    model = structs.replace(whole.model, properties=properties, facts=facts)
    claims = tuple(claim for claim in whole.protocol.properties if claim.name not in unused)
    stated = tuple(fact for fact in whole.protocol.facts if fact.name not in unused)
    protocol = structs.replace(whole.protocol, properties=claims, facts=stated)
    live = set(attempt.order) - needed - selection.dropped - selection.blamed.keys()
    unsettled = Unsettled(
        tuple(claim for claim in whole.model.properties if claim.name in live),
        frozenset(obligation.key for obligation in selection.failed),
    )
    return Selected(
        replace(whole, protocol=protocol, model=model),
        tuple(lemma for lemma in attempt.lemmas if lemma.name in needed),
        tuple(claim for claim in whole.model.properties if claim.name in likely),
        selection.is_complete,
        cut_short=not selection.has_ended and deadline.remaining <= 0,
        spare=tuple(lemma for lemma in attempt.lemmas if lemma.name in likely),
        earlier=frozenset(needed & (attempt.earlier | attempt.facts)),
        unsettled=None if selection.has_ended else unsettled,
    )


class _Attempt:
    """The `whole` spec with `lemmas` for some candidates. The `optional` invariants come last."""

    def __init__(
        self,
        one: Compiled,
        offered: Sequence[Candidate],
        optional: Sequence[str],
        earlier: Sequence[Declaration],
    ) -> None:
        old = {lemma.name for lemma in earlier}
        taken = spec_words(one.model, one.source.text) | old
        written = declarations(one.model, offered, taken, abstracted(one.protocol, one.model))
        every = [*dict.fromkeys((*written.values(), *earlier))]
        self.whole, self.lemmas = with_those_that_compile(one, every)
        compiled = [lemma.name for lemma in self.lemmas]
        self.facts = {fact.name for fact in self.whole.model.facts}.intersection(compiled)
        self.earlier = old.intersection(compiled) - self.facts
        self.order = [*(name for name in compiled if name not in self.facts), *optional]
        names = {*self.order}
        self._names = {c: d.name for c, d in written.items() if d.name in names}
        self.offers = _Offers(self._names, self.earlier)

    def select(
        self,
        roots: Sequence[str],
        options: VerifyOptions,
        deadline: Deadline,
        progress: Callable[[str], None],
        on_failure: Callable[[], None],
    ) -> tuple[OnDemand, set[str]]:
        """Return the selection for some claims, and the candidates that it needs."""
        whole = self.whole
        restated = {
            name: [one.waiting for one in outlines_of_call(whole.model, candidate) if one.waiting]
            for candidate, name in self._names.items()
        }
        for model in filter(None, (abstracted(whole.protocol, whole.model), whole.model)):
            facts = usable(model, prove_facts(model, options.cache))
            selection = OnDemand(model, facts, self.order, self.offers.groups, options, restated)
            needed = selection.select(roots, deadline, progress, on_failure)
            if selection.is_complete:
                break
        return selection, needed

    def candidates_named(self, names: Set[str]) -> list[Candidate]:
        """Return the candidates whose declarations have some names."""
        return [candidate for candidate, name in self._names.items() if name in names]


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
    """Which candidates are offered to an obligation. `names` are those of their declarations."""

    def __init__(self, names: Mapping[Candidate, str], earlier: Set[str]) -> None:
        self._earlier = earlier
        self.of_kind: dict[Kind, set[str]] = {kind: set() for kind in Kind}
        self._before: dict[tuple[str, str], set[str]] = {}
        for candidate, name in names.items():
            self.of_kind[candidate.kind].add(name)
            if candidate.kind is Kind.PRECONDITION:
                goal = candidate.goal
                claim = goal if isinstance(goal, str) else names.get(goal, "")
                self._before.setdefault((claim, candidate.action), set()).add(name)

    def groups(self, obligation: Obligation) -> Iterator[Set[str]]:
        """Yield the candidates for an obligation, the most reliable ones first."""
        yield self.of_kind[Kind.FACT] | self._earlier
        yield self.of_kind[Kind.CARRIED] | self.preconditions(obligation)
        yield self.of_kind[Kind.CASES]

    def preconditions(self, obligation: Obligation) -> set[str]:
        """Return the weakest preconditions of an obligation's claim at its step."""
        action = "" if obligation.action is None else obligation.action.name
        return self._before.get((obligation.name, action), set())
