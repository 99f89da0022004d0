"""The proof of one mode of an upgrade, or a counterexample to it.

The cheap ways come first: for a full stop, the two versions' own proofs; then the new version's
invariants; a short search for a violation; the invariants of all versions; and inference, beside a
longer search. Every proof ends with Houdini on the composed model, so no lemma is trusted.
"""

from __future__ import annotations

from collections.abc import Sequence, Set
from contextlib import suppress
from dataclasses import dataclass, replace

from msgspec import structs

from accordant.api import inferred
from accordant.deadline import Deadline, OutOfTime, limited, time_left
from accordant.diagnostics import SpecError
from accordant.inference.declaration import Declaration, text_of
from accordant.model.system import Model
from accordant.modelcheck.background import Beside
from accordant.modelcheck.search import Search
from accordant.prove.facts import contradictory, prove_facts
from accordant.prove.houdini import Filtered, Houdini
from accordant.prove.options import VerifyOptions
from accordant.prove.unfinished import Progress
from accordant.prove.vacuity import Evidence, findings
from accordant.report.text.infer import notes
from accordant.report.text.plurals import plural
from accordant.upgrade import Composed, Lemma
from accordant.verdict import FactProved, Obligation, Reachable

_GLANCE = 3.0
"""Seconds of search for a violation before the slower ways of proving."""


@dataclass(frozen=True, slots=True)
class Attempt:
    """What came of one mode. `how` says what proves it, or what is in the way.

    The `execution` is one of `composed`. `notes` are lines on a failed proof.
    """

    composed: Composed
    proved: bool
    how: str
    execution: Reachable | None = None
    notes: tuple[str, ...] = ()


def attempt(
    composed: Composed, reusable: bool, options: VerifyOptions, seconds: float, progress: Progress
) -> Attempt:
    """Decide one mode. `reusable`: each version is proved. `seconds` are for inference."""
    proof = _Proof(composed, options, progress)
    try:
        return limited(None, lambda: proof.decide(reusable, seconds))
    except OutOfTime:
        return proof.unknown("the time limit was reached; raise it with --timeout")


class _Proof:
    def __init__(self, composed: Composed, options: VerifyOptions, progress: Progress) -> None:
        self._composed, self._options, self._progress = composed, options, progress
        self._required = {p.name for p in composed.model.properties if p.kind == "safety"}
        self._written = {p.name for p in composed.model.properties} - self._required
        self._facts: list[Lemma] = []
        self._notes: list[str] = []
        self._vacuous = ""

    def unknown(self, reason: str) -> Attempt:
        """Return the verdict without a proof or a counterexample."""
        return Attempt(self._composed, False, reason, None, tuple(self._notes))

    def decide(self, reusable: bool, seconds: float) -> Attempt:
        """Try everything in turn."""
        composed, options = self._composed, self._options
        self._facts = self._true_facts()
        if self._vacuous:
            return self.unknown(self._vacuous)
        plain = [lemma for lemma in composed.lemmas if not lemma.restricted]
        if reusable and composed.reuses_proofs and self._follows(plain):
            return self._proved("the old invariants and the migration imply the new ones")
        own = [lemma for lemma in plain if lemma.origin != "old"]
        if composed.steps[-1].mode != "stop" and not self._filter(own).failed:
            return self._proved("by the new version's invariants")
        for known in inferred.stored(composed.model, options.cache) if seconds >= 1 else ():
            with suppress(SpecError):
                if not self._filter(composed.lemmas, known).failed:
                    return self._proved(_with(known))
        safety = _only(composed.model, self._required)
        self._progress(0, 1, "searching for a counterexample")
        found = Search(safety).find_violation(
            None, min(_GLANCE, options.search_seconds, time_left())
        )
        if isinstance(found, Reachable):
            return self._refuted(found)
        filtered = self._filter(composed.lemmas, finish=True)
        if not filtered.failed:
            return self._proved("by the invariants of both versions")
        self._notes += _failures("With the invariants of both versions", filtered.failed)
        if dropped := sorted(self._written - filtered.kept):
            self._notes.append(f"Not inductive, so not used: {', '.join(dropped)}.")
        return self._inferred(safety, filtered, min(seconds, time_left()))

    def _true_facts(self) -> list[Lemma]:
        """Return the true facts about quorums of different versions; check for vacuity."""
        composed = self._composed
        model = composed.extended(composed.facts).model if composed.facts else composed.model
        self._progress(0, 1, "facts about quorums")
        if contradictory(model):
            self._vacuous = "the versions' assumptions about parameters contradict each other"
            return []
        results = prove_facts(model, self._options.cache)
        for result in results:
            if result.kind == "available" and not isinstance(result.verdict, FactProved):
                self._vacuous = f"there may be no quorum {result.name}"
        true = {r.name for r in results if r.kind == "fact" and isinstance(r.verdict, FactProved)}
        return [fact for fact in composed.facts if fact.property.name in true]

    def _extended(self, lemmas: Sequence[Lemma], more: Sequence[Declaration] = ()) -> Composed:
        return self._composed.extended((*self._facts, *lemmas), text_of(more))

    def _filter(
        self, lemmas: Sequence[Lemma], more: Sequence[Declaration] = (), *, finish: bool = False
    ) -> Filtered:
        model = self._extended(lemmas, more).model
        first = {p.formula: p.name for p in reversed(model.properties)}
        candidates = {*first.values(), *self._written} - self._required
        return self._run(_only(model, self._required | candidates), candidates, finish=finish)

    def _run(
        self,
        model: Model,
        candidates: set[str],
        assumed: frozenset[str] = frozenset(),
        *,
        finish: bool = False,
    ) -> Filtered:
        houdini = Houdini(model, candidates, self._options, self._progress)
        filtered = houdini.run(assumed=assumed, finish=finish)
        requests = {step.stop for step in self._composed.steps}
        stops = {a.name for a in model.actions if getattr(a.trigger, "request", "") in requests}
        if not filtered.failed and houdini.excludes(stops):
            self._vacuous = "the assumptions of `on upgrade` never hold, so the proof is vacuous"
        return filtered

    def _follows(self, lemmas: Sequence[Lemma]) -> bool:
        """Whether the full stop alone establishes the new version's invariants.

        Before the stop the system is the old version and after it the new one, so their own proofs
        cover all other actions. Lemmas about the composition are proved for all actions first.
        """
        model = self._extended(lemmas).model
        structure = {one.property.name for one in lemmas if one.origin == "structure"}
        old = {one.property.name for one in lemmas if one.origin == "old"}
        silent = tuple(structs.replace(action, assertions=()) for action in model.actions)
        frame = structs.replace(_only(model, structure), actions=silent)
        houdini = Houdini(frame, structure, self._options, self._progress)
        framed = houdini.run(assumed=houdini.generated)
        names = {p.name for p in model.properties} - (structure - framed.kept) - self._written
        actions = tuple(a for a in model.actions if a.name in self._composed.upgrade_actions)
        stop = structs.replace(_only(model, names), actions=actions)
        failed = self._run(stop, set(), frozenset(old | framed.kept)).failed
        self._notes += _failures("With the old version's invariants", failed)
        return not failed

    def _inferred(self, safety: Model, filtered: Filtered, seconds: float) -> Attempt:
        """Infer further lemmas, and search for a counterexample meanwhile."""
        options = self._options
        suspects = [obligation.name for obligation in filtered.failed]
        claims = [*self._required, *(c.name for a in safety.actions for c in a.assertions)]
        names = [name for name in dict.fromkeys((*suspects, *sorted(claims))) if name in claims]
        until = Deadline(min(time_left(), options.search_seconds))
        with Beside(safety, names, until.remaining) as search:
            if seconds >= 1:
                lemmas = [
                    one for one in self._composed.lemmas if one.property.name in filtered.kept
                ]
                one = self._extended(lemmas)
                one = replace(one, model=_only(one.model, self._required | filtered.kept))
                found = inferred.find_beside(one, options, search, self._progress, seconds)
                if found is not None and found.complete:
                    if not self._filter(lemmas, found.invariants).failed:
                        inferred.keep(self._composed.model, found.invariants, options.cache)
                        return self._proved(_with(found.invariants))
                elif found is not None:
                    self._notes += notes(one, found)
            self._progress(0, 1, "searching for a counterexample")
            while not search.has_found and until.remaining > 0 and len(search.answers) < len(names):
                search.wait(min(0.2, until.remaining))
            for answer in search.answers.values():
                if isinstance(answer, Reachable):
                    return self._refuted(answer)
        if time_left() <= 0:
            raise OutOfTime
        return self.unknown("no inductive invariant and no counterexample was found")

    def _proved(self, how: str) -> Attempt:
        model = self._composed.model
        if not self._vacuous and any(a.origin == "assumption" for a in model.axioms):
            every = Evidence(looked="nothing")
            for finding in findings(model, Search(model), every, min(20.0, time_left())):
                if finding.severity == "error" or finding.undecided:
                    self._vacuous = f"the versions' assumptions do not fit: {finding.message}"
        return self.unknown(self._vacuous) if self._vacuous else Attempt(self._composed, True, how)

    def _refuted(self, execution: Reachable) -> Attempt:
        return Attempt(self._composed, False, f"{execution.name} is violated", execution)


def _only(model: Model, names: Set[str]) -> Model:
    return structs.replace(model, properties=tuple(p for p in model.properties if p.name in names))


def _with(invariants: Sequence[Declaration]) -> str:
    return f"with {plural(len(invariants), 'inferred invariant')}"


def _failures(premise: str, failed: Sequence[Obligation]) -> list[str]:
    lines = [f"{premise}, these obligations are not proved:"] if failed else []
    for one in failed:
        lines.append(
            f"  {one.name} {'initially' if one.action is None else f'in {one.action.name}'}"
        )
    return lines
