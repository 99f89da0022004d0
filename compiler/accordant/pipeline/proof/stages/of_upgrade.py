"""The stages for one mode of an upgrade, which end in a proof or a counterexample.

The written proof is the new version's invariants, or for a full stop those of both. If the old
version has outlines or operations of its own, it is all lemmas. The derived lemmas are the further
candidates that `upgrade.lemmas` makes of the versions' invariants. The first search comes earlier
than its stage if a proof needs the solver's slower attempts.

Every proof is Houdini on all actions of the composed model, so no lemma and no other proof is
trusted. Linearizability is proved by its linearization points in the same way, or else model
checked. If the composition has payloads, all but inference is first tried with opaque ones.
"""

from collections.abc import Iterator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import pairwise, product
from typing import TYPE_CHECKING, Final

from msgspec import Struct, structs

from accordant.deadline import OutOfTime, limited, time_left
from accordant.diagnostics import Span, SpecError
from accordant.lower.payloads import abstract as abstract_payloads
from accordant.model.stable_names import by_position
from accordant.model.system import Linearizability, Model, Requested
from accordant.model.term import Symbol
from accordant.modelcheck.bugs import (
    BugSearch,
    NoveltySearch,
    Question,
    ViolationSearch,
    claim_names,
    steps_for,
    work_of_steps,
)
from accordant.modelcheck.executions import by_name, confirmed, taken_again
from accordant.modelcheck.linearizability import check as linearizability
from accordant.options.stages import Stage
from accordant.pipeline.proof.lemmas import check_single
from accordant.pipeline.proof.obligations import Engine, ProofState, run
from accordant.pipeline.proof.stages.inference import find
from accordant.prove import Evidence, VerifyOptions, findings
from accordant.prove.lemmas import Declaration, Filtered, Houdini, text_of
from accordant.prove.obligations import Observer, Progress
from accordant.prove.quorums import contradictory, prove_facts
from accordant.upgrade import Composed, Lemma
from accordant.upgrade.losses import exact, forgetting, lossy, needed, observed
from accordant.upgrade.phases import Part, phases, until_stop
from accordant.upgrade.quorums import inclusions, of_all_nodes
from accordant.verdict import FactProved, Induction, Obligation, Reachable, Unknown

if TYPE_CHECKING:
    from accordant.inference import Found

type _Lost = frozenset[Symbol]
"""The histories of messages that a full stop empties."""

_FIRST_SEARCH = 3.0
"""The work of the search for a violation before the slower ways of proving."""


_OBJECT_SHARE = 4.0
"""Model checking of linearizability may take so many times the work of a search."""

_NEW = "by the new version's invariants"
_MIGRATED = "the old invariants and the migration imply the new ones"
_BOTH = "by the invariants of both versions"
_BRIDGE = (
    "Keep the name and type, or convert the old value in `on upgrade:` with `old(…)`.",
    "If the claim is about something else in the new version, give it another name.",
)
_LEMMA = "An `upgrade invariant` in the new spec can supply a missing lemma."
_MARK = "Linearization points, with invariants for them in both versions, can prove it instead."


@dataclass(frozen=True, slots=True)
class Attempt:
    """What came of one mode. `how` says what proves it, or what is in the way.

    The `execution` is one of `composed`. `notes` are advice on a failed proof, and `bounds` lines
    on claims that hold in some instances only. `induction` is the proof. Without one, the versions'
    invariants leave some obligations `unproved`, some of them are `dropped`, and inference has left
    `unfinished` proofs.
    """

    composed: Composed
    proved: bool
    how: str
    execution: Reachable | None = None
    notes: tuple[str, ...] = ()
    bounds: tuple[str, ...] = ()
    induction: Induction | None = None
    unproved: tuple[Obligation, ...] = ()
    dropped: tuple[str, ...] = ()
    unfinished: tuple[tuple[Composed, Found], ...] = ()


class _Saved(Struct, frozen=True, omit_defaults=True):
    """The lemmas that a proof has `kept`, the `inferred` ones, and what a stop has `lost`.

    A certificate may choose the same, so any choice is sound.
    """

    kept: tuple[str, ...]
    inferred: tuple[tuple[str, str], ...] = ()
    lost: tuple[str, ...] = ()
    marks: bool = False


_KEY: Final = ("candidates",)


def section_of(composed: Composed) -> str:
    """Return the section of the proof file for a mode. A certificate names its part the same."""
    return ", then ".join(step.mode for step in composed.steps)


def attempt(
    composed: Composed, options: VerifyOptions, seconds: float, progress: Progress
) -> Attempt:
    """Decide one mode. `seconds` are for inference."""
    hints = options.hints.within(section_of(composed))
    proof = _Proof(composed, replace(options, hints=hints), progress)
    try:
        return limited(None, lambda: proof.decide(seconds))
    except OutOfTime:
        if proof.violation is not None:
            return proof.refuted(proof.violation)
        if proof.search is not None and proof.search.has_found:
            return proof.refuted(proof.search.executions[-1])
        return proof.unknown("the time limit was reached; raise it with --timeout")


class _Proof(ProofState):
    def __init__(self, composed: Composed, options: VerifyOptions, progress: Progress) -> None:
        super().__init__(options=options, observer=Observer(progress))
        self._composed = composed
        self._verdict: Attempt | None = None
        self._starts: dict[_Lost, Filtered] = {}  # the inductive candidates
        self._has_searched = False
        model, requests = composed.model, {step.stop for step in composed.steps}
        self._required = {p.name for p in model.properties if p.kind == "safety"}
        self._written = {p.name for p in model.properties} - self._required
        self._stops = {
            action.name
            for action in model.actions
            if isinstance(action.trigger, Requested) and action.trigger.request in requests
        }
        self._newly_reliable = {link.message for link in model.links} - {
            old.name("message", message.name)
            for old in composed.versions[:-1]
            for message in old.compiled.protocol.messages
            if message.reliable
        }
        self._row_uses = row_uses(composed)
        self._facts: list[Lemma] = []
        self._added = "".join(_version_order(composed))
        self._open = Attempt(composed, False, "")  # what is known of a failed proof
        self._vacuous = ""
        self._induction: Induction | None = None
        self._opaque = False  # whether payloads are abstracted
        self._has_looked = False
        self.violation: Reachable | None = None
        self._given_up: Filtered | None = None  # the attempt during which a violation was found

    @cached_property
    def _real(self) -> Model:
        """The model that is searched: its executions are those of a real cluster."""
        return exact(_only(self._composed.model, self._required), self._stops, self._newly_reliable)

    @cached_property
    def _begun(self) -> NoveltySearch:
        """Its search, which each later search continues."""
        return NoveltySearch(self._real)

    def unknown(self, reason: str) -> Attempt:
        """Return the verdict without a proof or a counterexample."""
        return replace(self._open, how=reason)

    def decide(self, seconds: float) -> Attempt:
        """Decide all claims. A counterexample to one settles it."""
        self._find_facts()
        if self._vacuous:
            return self.unknown(self._vacuous)
        composed = self._composed
        claims = composed.model.linearizabilities if self.options.objects else ()
        marked, found = any(claim.marks for claim in claims), None
        self._opaque = abstract_payloads(composed.whole) is not None
        while found is None:
            if marked and self._marks_hold():
                found = self._proved("by the invariants and the linearization points")
                claims = tuple(claim for claim in claims if claim.marks is None)
            elif not (marked and self._opaque):
                found = self._safety(seconds)
            self._opaque = False
        for claim in claims:
            if found.execution is None:
                found = self._model_checked(claim, found)
        if found.proved and composed.gaps:
            return Attempt(composed, False, composed.gaps[0], None, (*composed.gaps, *_BRIDGE))
        return found

    def _marks_hold(self) -> bool:
        """Whether the versions' invariants prove the linearization points too."""
        lemmas = self._composed.lemmas
        return self._as_saved(marks=True) is not None or any(
            not self._filter(lemmas, lost, marks=True).failed for lost in self._losses(lemmas)
        )

    @cached_property
    def _stable_names(self) -> dict[str, str]:
        return by_position(lemma.property.name for lemma in self._composed.lemmas)

    def _as_saved(self, *, marks: bool) -> str | None:
        """Prove the claims with only the candidates that an earlier proof has kept, and say how."""
        composed, names = self._composed, self._stable_names
        for saved in self.options.hints.recall(_KEY, _Saved):
            if saved.marks != marks or (saved.inferred and not self.uses_inferred):
                continue
            lemmas = [one for one in composed.lemmas if names[one.property.name] in saved.kept]
            more = [Declaration(*pair) for pair in saved.inferred]
            if any(one.is_auxiliary for one in more):  # a composition has only invariants
                continue
            lost = frozenset(one for one in composed.model.symbols if one.name in saved.lost)
            with suppress(SpecError, ValueError):
                if more:
                    check_single(more)
                    composed.check_finite(text_of(more))
                if not self._filter(lemmas, lost, more, marks=marks).failed:
                    return _with(more) if more else self._how(lemmas)
        return None

    def _how(self, lemmas: Sequence[Lemma]) -> str:
        if self._composed.steps[-1].mode == "stop":
            return _BOTH if any(lemma.restricted for lemma in lemmas) else _MIGRATED
        return _BOTH if any(lemma.origin == "old" for lemma in lemmas) else _NEW

    def saved_proof(self) -> None:
        """Prove the claims as an earlier proof did."""
        if (how := self._as_saved(marks=False)) is not None:
            self._conclude(self._proved(how))

    def _model_checked(self, claim: Linearizability, rest: Attempt) -> Attempt:
        """Add a claim of linearizability to the verdict on the `rest`."""
        options, model = (
            self.options,
            exact(self._composed.model, self._stops, self._newly_reliable),
        )
        self.progress(0, 1, f"checking linearizability of {claim.name}")
        work = _OBJECT_SHARE * options.search_seconds
        found = linearizability.decide(
            model, claim, work, options.liveness_states, options.cache, None, dict(options.sizes)
        )
        if isinstance(found, Reachable):
            return self.refuted(found)
        if not rest.proved:
            return rest
        if isinstance(found, Unknown):
            how = f"`{claim.name}` is undecided across the upgrade: {found.reason}"
            return Attempt(self._composed, False, how, None, (how, _MARK))
        sizes = "; ".join(one.sizes for one in found.instances)
        bound = (
            f"`{claim.name}` is not proved for every size; it holds across the upgrade with {sizes}"
        )
        if skipped := len(found.skipped):
            bound += f"; {skipped} larger instance{'s' * (skipped > 1)} not checked completely"
        how = f"{rest.how}; {claim.name} is only model checked"
        return replace(rest, how=how, bounds=(*rest.bounds, bound))

    def _safety(self, seconds: float) -> Attempt | None:
        """Take the safety claims through the stages; None if opaque payloads do not do."""
        self.infer_seconds = seconds
        self.is_decided = self.violation is not None
        self._starts, self.search = {}, None
        run(_ENGINES, self)
        if self.is_decided or self._opaque:
            return self._verdict
        return self.unknown("no inductive invariant and no counterexample was found")

    def _conclude(self, verdict: Attempt) -> None:
        self._verdict = verdict
        self.is_decided = True

    @cached_property
    def _plain(self) -> list[Lemma]:
        """The versions' invariants, as they are written."""
        return [lemma for lemma in self._composed.lemmas if not lemma.restricted]

    @cached_property
    def _own(self) -> list[Lemma]:
        """Those of them that are the new version's."""
        return [lemma for lemma in self._plain if lemma.origin != "old"]

    @cached_property
    def _own_losses(self) -> list[_Lost]:
        return self._losses(self._own)

    def written_proof(self) -> None:
        """Prove the claims with the versions' own invariants."""
        composed, losses = self._composed, self._own_losses
        if composed.steps[-1].mode == "stop":
            if any(not self._filter(self._plain, lost).failed for lost in losses):
                self._conclude(self._proved(_MIGRATED))
            return
        lemmas = composed.lemmas if _needs_old_lemmas(composed) else self._own
        if not (first := self._filter(lemmas, losses[0])).failed:
            old = {lemma.property.name for lemma in composed.lemmas if lemma.origin == "old"}
            self._conclude(self._proved(_NEW if old.isdisjoint(first.kept) else _BOTH))

    def derived_lemmas(self) -> None:
        """Prove them with all candidates, and keep those that are inductive for inference."""
        for lost in self._own_losses:
            self._starts[lost] = self._filter(self._composed.lemmas, lost, finish=True)
            if not self._starts[lost].failed:
                self._conclude(self._proved(_BOTH))
                return

    def second_search(self) -> None:
        """Search a little longer, and with the solver, once."""
        if not self._has_searched:
            self._has_searched = True
            if (found := self._short_search(self._real)) is not None:
                self._conclude(self.refuted(confirmed(self._real, found)))

    def verdicts(self) -> None:
        """Note the obligations that no lemma proves."""
        if self._opaque or not self._starts:
            return
        first = self._starts[self._own_losses[0]]
        dropped = tuple(sorted(self._written - first.kept))
        self._open = replace(self._open, unproved=tuple(first.failed), dropped=dropped)

    def inference(self) -> None:
        """Infer further lemmas, beside the long search."""
        if self._opaque:
            return
        losses, starts = self._own_losses, self._starts
        keeping = forgetting(_only(self._composed.model, self._required), self._stops, losses[0])
        if len(starts) > 1 and self._short_search(keeping) is not None:
            del starts[losses[0]]
        seconds = min(self.infer_seconds, time_left())
        self._conclude(self._inferred(self._real, starts, seconds))

    def first_search(self) -> None:
        """Take the first steps of the search, once."""
        if self._has_looked or Stage.SEARCH in self.options.skipped:
            return
        self._has_looked = True
        if (found := self._first_look()) is not None:
            self.violation = found
            self._conclude(self.refuted(found))

    def _is_refuted(self) -> bool:
        """Whether a violation is known, or the first search finds one now."""
        self.first_search()
        return self.violation is not None

    def _first_look(self) -> Reachable | None:
        """Return a violation that takes little work to find.

        A claim that old data violates fails at the full stop. Few states lead there, compared with
        those that can follow, so that part is searched by itself first.
        """
        self.progress(0, 1, "searching for a counterexample")
        real = self._real
        before = until_stop(self._composed, real)
        if before is not None and (found := self._first_steps(before)) is not None:
            bound = f"{found.bound} (only upgrades were tried after the full stop)"
            return confirmed(real, taken_again(real, by_name(structs.replace(found, bound=bound))))
        return confirmed(real, self._first_steps(real))

    def _first_steps(self, model: Model) -> Reachable | None:
        search, steps = ViolationSearch(model, begun=self._begun), steps_for(model).first
        work = min(work_of_steps(steps), self.options.search_seconds)
        found = search.find(claim_names(model), work, steps)
        return found and search.shown(found)

    def _short_search(self, model: Model) -> Reachable | None:
        self.progress(0, 1, "searching for a counterexample")
        search = ViolationSearch(model, begun=self._begun)
        work = min(_FIRST_SEARCH, self.options.search_seconds)
        # Meeting a new value takes many steps, but no rare ones, so random walks find it first.
        if self._row_uses and (met := next(search.novelty.violations(self._row_uses, work), None)):
            return met
        return search.violation(claim_names(model), work)

    def _find_facts(self) -> None:
        """Find the true facts about quorums of different versions; check for vacuity."""
        composed, texts = self._composed, dict(inclusions(self._composed))
        model = composed.model
        if composed.facts or texts:
            model = composed.extended(composed.facts, "".join(texts.values())).model
        self.progress(0, 1, "proving facts about quorums")
        if contradictory(model):
            self._vacuous = "the versions' assumptions about parameters contradict each other"
            return
        results = prove_facts(model, self.options.cache)
        for result in results:
            if result.kind == "available" and not isinstance(result.verdict, FactProved):
                self._vacuous = f"there may be no quorum {result.name}"
        true = {r.name for r in results if r.kind == "fact" and isinstance(r.verdict, FactProved)}
        self._facts = [fact for fact in composed.facts if fact.property.name in true]
        self._added += "".join(text for name, text in texts.items() if name in true)

    def _losses(self, lemmas: Sequence[Lemma]) -> list[_Lost]:
        """Return choices of histories for a stop to empty: those that no lemma needs, and all."""
        if not self._stops or not lossy(self._composed.model):
            return [frozenset()]
        model = self._composed.extended(lemmas).model
        every = lossy(model) - observed(model)
        return list(dict.fromkeys((every - needed(p.formula for p in model.properties), every)))

    def _extended(self, lemmas: Sequence[Lemma], more: Sequence[Declaration] = ()) -> Composed:
        return self._composed.extended((*self._facts, *lemmas), self._added + text_of(more))

    def _forgetting(self, model: Model, lost: _Lost) -> Model:
        names = {symbol.name for symbol in lost}
        own = {symbol for symbol in lossy(model) - observed(model) if symbol.name in names}
        return forgetting(model, self._stops, own)

    def _phases(self, model: Model, claims: Set[str]) -> tuple[Model, list[Part]]:
        model = _only(model, claims)
        model = structs.replace(model, axioms=(*model.axioms, *of_all_nodes(self._composed, model)))
        return phases(self._composed, model)

    def _filter(
        self,
        lemmas: Sequence[Lemma],
        lost: _Lost,
        more: Sequence[Declaration] = (),
        *,
        finish: bool = False,
        marks: bool = False,
    ) -> Filtered:
        if self._given_up is not None:
            return self._given_up
        one = self._extended(lemmas, more)
        real = one.model.with_marks if marks else one.model
        abstract = one.abstracted(real) if self._opaque else None
        model = self._forgetting(abstract or real, lost)
        required = self._required | {c.name for c in model.linearizabilities if marks and c.marks}
        first = {p.formula: p.name for p in reversed(model.properties)}
        candidates = {*first.values(), *self._written} - required
        first_phase, others = self._phases(model, required | candidates)
        houdini = Houdini(first_phase, candidates, self.options, self.progress, self._is_refuted)
        filtered = houdini.run(others, finish=finish)
        if filtered.failed and self.violation is not None:
            self._given_up = filtered
        if not filtered.failed:
            self._induction = Induction(
                tuple(lemma.property.name for lemma in (*self._facts, *lemmas)),
                self._added + text_of(more),
                tuple(sorted(symbol.name for symbol in lost)),
                marks,
                frozenset((*required, *filtered.kept)),
                filtered.proofs,
                abstract is not None,
                frozenset(candidates) - filtered.kept,
                filtered.phases,
            )
            names = (one.property.name for one in lemmas if one.property.name in filtered.kept)
            kept = tuple(map(self._stable_names.__getitem__, names))
            inferred = tuple((one.name, one.text) for one in more)
            self.options.hints.remember(_KEY, _Saved(kept, inferred, self._induction.lost, marks))
            if abstract is not None and self._stops:  # vacuity does not carry over
                first_phase, _ = self._phases(self._forgetting(real, lost), self._induction.kept)
                houdini = Houdini(first_phase, set(), self.options, self.progress)
        if not filtered.failed and houdini.excludes(self._stops):
            self._vacuous = "the assumptions of `on upgrade` never hold, so the proof is vacuous"
        return filtered

    def _inferred(self, real: Model, starts: Mapping[_Lost, Filtered], seconds: float) -> Attempt:
        """Infer further lemmas, and search for a counterexample meanwhile."""
        suspects = [obligation.name for start in starts.values() for obligation in start.failed]
        claims = [*self._required, *(c.name for a in real.actions for c in a.assertions)]
        names = [name for name in dict.fromkeys((*suspects, *sorted(claims))) if name in claims]
        options = self.options
        question = Question(real, tuple(names), options.search_seconds, options.seed)
        self.search = search = BugSearch(question, options.jobs, options.pool, self._begun)
        search.ask_workers()
        search.take_steps(steps_for(real).before_inference, names)
        for lost, start in starts.items():
            if seconds >= 1 and not search.has_found:
                complete = partial(self._completed, start, lost, seconds / len(starts))
                found = search.beside(complete, steps_for(real).all)
                if found is not None:
                    return self._proved(_with(found))
        self.progress(0, 1, "searching for a counterexample")
        search.unless_found(
            partial(search.finish, options.search_seconds, steps_for(real).all, names)
        )
        if search.has_found:
            return self.refuted(search.executions[-1])
        if time_left() <= 0:
            raise OutOfTime
        self._open = replace(self._open, notes=(_LEMMA,))
        return self.unknown("no inductive invariant and no counterexample was found")

    def _completed(
        self, start: Filtered, lost: _Lost, seconds: float
    ) -> Sequence[Declaration] | None:
        """Return inferred invariants that complete the proof, if there are any."""
        lemmas = [one for one in self._composed.lemmas if one.property.name in start.kept]
        one = self._extended(lemmas)
        model = _only(self._forgetting(one.model, lost), self._required | start.kept)
        one = replace(one, model=model)
        found = find(one, self.options, self.progress, seconds)
        if found.complete and not self._filter(lemmas, lost, found.invariants).failed:
            return found.invariants
        self._open = replace(self._open, unfinished=(*self._open.unfinished, (one, found)))
        return None

    def _proved(self, how: str) -> Attempt:
        model = self._composed.model
        if not self._vacuous and any(a.origin == "assumption" for a in model.axioms):
            self.progress(0, 1, "checking for vacuity")
            every = Evidence(looked="nothing")
            for finding in findings(model, ViolationSearch(model), every, 20.0):
                if finding.severity == "error" or finding.undecided:
                    self._vacuous = f"the versions' assumptions do not fit: {finding.message}"
        if self._vacuous:
            return self.unknown(self._vacuous)
        return Attempt(self._composed, True, how, induction=self._induction)

    def refuted(self, execution: Reachable) -> Attempt:
        """Return the verdict with a counterexample."""
        return Attempt(self._composed, False, "", execution)


_ENGINES: Final[Sequence[Engine[_Proof]]] = (
    Engine(Stage.SAVED, _Proof.saved_proof),
    Engine(Stage.WRITTEN, _Proof.written_proof),
    Engine(Stage.SEARCH, _Proof.first_search),
    Engine(Stage.DERIVED, _Proof.derived_lemmas),
    Engine(Stage.SEARCH, _Proof.second_search),
    Engine(Stage.VERDICTS, _Proof.verdicts),
    Engine(Stage.INFERENCE, _Proof.inference),
)


def row_uses(composed: Composed) -> dict[str, Span]:
    """Return the assertions that an old node can represent a stored value, with their places."""
    claims = (claim for action in composed.model.actions for claim in action.assertions)
    return {one.name: one.span for one in claims if one.span and one.span in composed.row_uses}


def _needs_old_lemmas(composed: Composed) -> bool:
    """Whether an old version has outlines or operations of its own, which only its lemmas cover."""
    *olds, new = composed.versions
    services = {role.type.name for role in composed.protocol.roles if role.service}
    own = frozenset[str]().union(*(old.actions for old in olds)) - new.actions
    if any(action.role in services and action.name in own for action in composed.model.actions):
        return True
    return any(old.compiled.model.outlines for old in olds)


def _version_order(composed: Composed) -> Iterator[str]:
    """Yield the lemmas that a node which has taken an upgrade of a chain has taken those before."""
    for role, (first, second) in product(composed.model.roles, pairwise(composed.steps)):
        if {first.flag, second.flag} <= {variable.name for variable in role.variables}:
            claim = f"forall n_: {role.name}: n_.{second.flag} implies n_.{first.flag}"
            yield f"invariant {role.name}_{second.flag}_in_order: {claim}\n"


def _only(model: Model, names: Set[str]) -> Model:
    return structs.replace(model, properties=tuple(p for p in model.properties if p.name in names))


def _with(invariants: Sequence[Declaration]) -> str:
    return f"with {len(invariants)} inferred invariant{'s' * (len(invariants) != 1)}"
