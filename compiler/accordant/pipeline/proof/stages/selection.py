"""Selecting the derived lemmas that the claims of a spec need.

The small instance comes first: it finds a step that fails whichever candidates are assumed, or the
candidates with which none does. The prover then gets these, and all others only if it needs them.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from msgspec import structs

from accordant.deadline import Deadline, time_left
from accordant.diagnostics import Span
from accordant.frontend import Compiled, abstracted
from accordant.inference.derived.analysis import Kind
from accordant.model.claims import assertions_of, selects_all
from accordant.model.system import Model, Property
from accordant.model.term import Term, symbols_of
from accordant.pipeline.proof.lemmas import with_those_that_compile
from accordant.pipeline.proof.stages.candidates import Candidates
from accordant.prove import VerifyOptions
from accordant.prove.lemmas import Declaration, InInstance
from accordant.prove.obligations import (
    NOBODY,
    Context,
    CounterexampleFinder,
    DerivedLemmas,
    Findings,
    Observer,
)
from accordant.prove.quorums import prove_facts, usable
from accordant.verdict import Counterexample, Key, Obligation, ObligationResult, Refuted
lazy from accordant.prove.lemmas import OnDemand

_SHARE: Final = 0.7
"""The share of the time that is left which a selection may take."""


@dataclass(frozen=True, slots=True)
class Selected:
    """A `spec` with the `lemmas` in its model, and what else is `known` of the candidates.

    A lemma with a span in the model is not proved: it shows why the outline there fails.
    `earlier` names the lemmas that are not derived.
    """

    spec: Compiled
    lemmas: tuple[Declaration, ...] = ()
    known: DerivedLemmas = field(default_factory=DerivedLemmas)
    suffice: bool = False
    earlier: frozenset[str] = frozenset()
    likely: tuple[Property, ...] = ()
    """The reliable candidates that no step has broken and no proof needs."""
    spare: tuple[Declaration, ...] = ()
    """Their declarations, if inference may follow."""
    lasting: tuple[tuple[Term, ...], ...] = ()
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
    """Return the lemmas that the claims use, and the steps that fail in spite of all candidates.

    The `optional` invariants of the spec stay in its model only where no derived lemma will do.
    The `earlier` invariants, of another version of the spec, are candidates too. The facts among
    them must be proved; they are kept if any of these invariants is.
    """
    selector = _Selector(one, options, observer, findings or Findings(), optional, earlier)
    selector.ask_instance()
    return selector.result()


class _Selector:
    def __init__(
        self,
        one: Compiled,
        options: VerifyOptions,
        observer: Observer,
        findings: Findings,
        optional: Sequence[str],
        earlier: Sequence[Declaration],
    ) -> None:
        if any(action.name in options.only for action in one.model.actions):
            options = replace(options, stops_at_bugs=False)  # a step of another one is no answer
        self._options = options
        self._observer = observer
        self._end = Deadline(_SHARE * min(options.timeout, time_left()))
        kept = tuple(claim for claim in one.model.properties if claim.name not in optional)
        # The same object keeps what the searches have compiled of it.
        required = structs.replace(one.model, properties=kept) if optional else one.model
        self._roots = _roots(required, options.only)
        self._own = {claim.name for claim in kept}
        self._optional = [one.name for one in one.model.properties if one.name not in self._own]
        self._spec, self._earlier = with_those_that_compile(one, [*earlier])
        taken = {lemma.name for lemma in earlier}
        self._facts = taken.intersection(fact.name for fact in self._spec.model.facts)
        self._pool = Candidates(one, required, taken, options, self._end)
        self._instance = self._first_instance(findings.suspects)
        if optional:  # no step will call for the derived lemmas that are to replace these
            self._instance.grow()
        self._broken: dict[str, Span] = {}
        self._steps: dict[Key, Counterexample] = {}
        self._causes: dict[Key, str] = {}

    # --- the instance -------------------------------------------------------------------------

    def _first_instance(self, suspects: Set[Key]) -> InInstance:
        whole = self._spec.model
        claims = tuple(claim for claim in whole.properties if claim.name in self._own)
        model = whole if claims == whole.properties else structs.replace(whole, properties=claims)
        facts = tuple(usable(whole, prove_facts(whole, self._options.cache)))
        finder = CounterexampleFinder(Context(model, claims, facts))
        others = (claim for claim in whole.properties if claim.name not in self._own)
        return InInstance(finder, others, self._pool, suspects)

    def ask_instance(self) -> None:
        """Look for failing steps. A quick run needs one."""
        self._observer.progress(0, 1, "looking for a step that breaks a claim")
        self._instance.settle(self._roots, self._end, until_failure=self._options.ends_at_step)
        self._show_steps()

    @property
    def _outlines(self) -> dict[str, Span]:
        """The claims that outlines stand for."""
        model = self._spec.model
        spans = {outline.span for outline in model.outlines}
        claims = (*model.properties, *assertions_of(model))
        return {one.name: one.span for one in claims if one.span is not None and one.span in spans}

    def _show_steps(self) -> None:
        """Find the states for the failed obligations that are causes, and report the new ones.

        An outline fails where its task continues, if a step has broken its precondition there.
        """
        instance, outlines = self._instance, self._outlines
        needs_one = self._options.ends_at_step
        if needs_one and instance.failed and instance.failing.isdisjoint(outlines):
            instance.settle(
                [n for n in outlines if n in self._roots], self._end, until_failure=True
            )
        failed = [*instance.failed.values()]
        if needs_one:
            failed = [one for one in failed if one.name in outlines][:1] or failed[:1]
        for key in [
            key for key in self._steps if key not in instance.failed and key[1] in self._roots
        ]:
            del self._steps[key]  # a later candidate may exclude it
        for obligation in (one for one in failed if one.key not in self._steps):
            causes = self._pool.preconditions(obligation) & instance.broken_by.keys()
            if obligation.name in outlines and causes:
                cause = instance.broken_by[min(causes)]
                if self._show(cause):
                    self._broken[cause.name] = outlines[obligation.name]
                    self._causes[obligation.key] = cause.name
            if obligation.key not in self._causes:
                self._show(obligation)
            if obligation.name in instance.blamed:
                self._broken[obligation.name] = outlines[instance.blamed[obligation.name]]

    def _show(self, obligation: Obligation) -> bool:
        is_stated = obligation.name not in self._pool.named or self._pool.declared(obligation.name)
        if obligation.key not in self._steps and is_stated:
            if (found := self._instance.step(obligation)) is None:
                return False
            self._steps[obligation.key] = found
            if obligation.name not in self._instance.candidates:
                result = ObligationResult(obligation, Refuted(found), 0.0)
                self._observer.step(self._instance.finder.context.model, result)
        return obligation.key in self._steps

    # --- the prover ---------------------------------------------------------------------------

    @property
    def _is_over(self) -> bool:
        return (self._options.ends_at_step and bool(self._steps)) or self._end.remaining <= 0

    def _prove(self) -> tuple[Compiled, OnDemand | None, set[str]]:
        """Return the spec with the candidates of the last selection, that, and the needed ones."""
        instance = self._instance
        found: tuple[Compiled, OnDemand | None, set[str]] = self._spec, None, set()
        offered = instance.candidates.keys() - instance.dropped
        while not self._is_over:
            known = len(instance.candidates)
            spec = self._pool.stated(offered, self._earlier)
            unstated = offered.difference(claim.name for claim in spec.model.properties)
            instance.dropped |= unstated
            for model, is_abstract in self._models(spec):
                selection = self._selection(model, instance)
                needed = self._run(selection, self._roots, is_trial=is_abstract)
                if selection.is_complete:
                    break
            found = spec, selection, needed
            self._show_steps()
            if selection.has_ended and not selection.stuck and len(instance.candidates) == known:
                break
            while selection.stuck and instance.grow():
                pass  # no step says which candidates may help
            if len(instance.candidates) == known:
                break
            self.ask_instance()
            offered = instance.candidates.keys() - instance.dropped
        return found

    def _models(self, spec: Compiled) -> Iterator[tuple[Model, bool]]:
        """Yield the model with opaque payloads, without terms that read one; then the spec's."""
        if (abstract := self._pool.abstract) is not None and not self._instance.failed:
            compiled = {claim.name for claim in spec.protocol.properties} | self._own
            plain = frozenset(abstract.symbols)
            kept = tuple(
                claim
                for claim in spec.model.properties
                if claim.name in compiled or symbols_of(claim.formula) <= plain
            )
            if found := abstracted(spec.protocol, structs.replace(spec.model, properties=kept)):
                yield found, True
        yield spec.model, False

    def _selection(self, model: Model, instance: InInstance) -> OnDemand:
        facts = usable(model, prove_facts(model, self._options.cache))
        # The optional invariants come last, so that a derived lemma is preferred.
        order = [
            *self._pool.named,
            *(name for name in instance.candidates if name not in self._pool.named),
        ]
        there = {claim.name for claim in model.properties}
        offered, optional = [name for name in order if name in there], {*self._optional}
        return OnDemand(model, facts, offered, self._groups, self._options, instance, optional)

    def _groups(self, obligation: Obligation) -> Iterator[Set[str]]:
        """Yield the candidates for an obligation, the most reliable ones first."""
        of_kind = self._pool.of_kind
        yield of_kind[Kind.FACT].union(lemma.name for lemma in self._earlier)
        yield of_kind[Kind.CARRIED] | self._pool.preconditions(obligation)
        yield of_kind[Kind.CASES]

    def _run(self, selection: OnDemand, roots: Sequence[str], *, is_trial: bool) -> set[str]:
        advance = partial(self._observer.progress, 0, 1)
        return selection.select(roots, self._end, advance, is_trial=is_trial)

    def _without_failing(self, model: Model, selection: OnDemand) -> set[str]:
        """Return the lemmas that prove claims without the failing invariants that block them.

        An unsat core prefers what is written, so a further invariant could displace such a proof.
        """
        instance = self._instance
        safety = {claim.name for claim in model.properties if claim.kind == "safety"}
        if not (blocked := [name for name in selection.blocked(self._roots) if name in safety]):
            return set()
        without = instance.without_failing(self._own.difference(blocked))
        again = self._selection(model, without)
        proved = again.select(blocked, self._end, is_trial=True)
        return proved - self._own if again.is_complete else set()

    # --- the result ---------------------------------------------------------------------------

    def result(self) -> Selected:
        """Have the prover select, unless the run is over; return the spec with its lemmas."""
        instance, pool = self._instance, self._pool
        spec, selection, needed = self._prove()
        if self._options.ends_at_step and self._steps:
            spec, needed = self._spec, set()
        elif selection is not None and instance.failed:
            needed |= self._without_failing(spec.model, selection)
        needed |= self._broken.keys()
        if not needed.isdisjoint(lemma.name for lemma in self._earlier):
            needed |= self._facts
        if not self._broken.keys() <= {claim.name for claim in spec.model.properties}:
            spec = pool.stated(needed, self._earlier)
        derived = [*filter(None, (pool.declared(name) for name in pool.named if name in needed))]
        earlier = [lemma for lemma in self._earlier if lemma.name in needed]
        kept = needed.intersection(self._optional).union(one.name for one in (*derived, *earlier))
        suffice = selection is not None and selection.is_complete
        likely = (
            {}
            if suffice
            else {
                name: Property("invariant", name, one.formula)
                for name, one in pool.named.items()
                if one.kind is Kind.FACT and name not in needed and name not in instance.dropped
            }
        )
        has_ended = selection is not None and selection.has_ended
        is_late = self._end.remaining <= 0 and not has_ended
        return Selected(
            _without(spec, {*instance.candidates, *self._facts} - kept, self._broken),
            (*derived, *earlier),
            DerivedLemmas(steps=self._steps, causes=self._causes, is_settled=not is_late),
            suffice,
            frozenset(lemma.name for lemma in earlier),
            (*likely.values(),),
            () if self._options.is_quick else (*filter(None, map(pool.declared, likely)),),
            pool.lasting() if instance.failed else (),
            pool.is_too_large,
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


def _roots(model: Model, only: Sequence[str]) -> list[str]:
    """Return the names of the claims that are to be proved, first those that others build on."""
    properties = sorted(model.properties, key=lambda claim: claim.kind == "safety")
    claims = (*assertions_of(model), *properties)
    names = [*dict.fromkeys(claim.name for claim in claims)]
    if selects_all(model, only) or any(action.name in only for action in model.actions):
        return names
    return [name for name in names if name in only]
