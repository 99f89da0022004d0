"""Finding the invariants that make a spec's properties inductive.

The search knows of quorums and counters no more than a proof does. If it comes to a state that it
can't exclude, it begins again with what holds by itself; and in the end once more with quorums and
counters as they are, so that the state which is shown is one that people can judge.

Nothing here is a verdict. The result is text for a spec, and whoever uses it has the spec verified
with it like any other.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count, islice

from msgspec import structs

from accordant.cache import Cache
from accordant.deadline import GRACE, Deadline, OutOfTime, limited, time_left
from accordant.finite.integers import has_computed_values
from accordant.inference.atoms.atom import Word
from accordant.inference.atoms.vocabulary import vocabulary
from accordant.inference.clauses.refinement import sends_tagged_sets
from accordant.inference.declaration import Declaration
from accordant.inference.denial.search import LEVELS, DenialSearch, compares_logs, is_applicable
from accordant.inference.lemma import Lemma
from accordant.inference.lemma_cache import recall, remember
from accordant.inference.logs.evidence import DefiningEvidence
from accordant.inference.logs.histories import Histories
from accordant.inference.logs.schema import Schema
from accordant.inference.logs.shape import find_log
from accordant.inference.numeric.houdini import Houdini
from accordant.inference.numeric.search import NumericSearch
from accordant.inference.printing.declare import declarations
from accordant.inference.printing.formulas import Phrases, Unsayable
from accordant.inference.printing.histories import history_declaration
from accordant.inference.quorum_facts import missing_facts
from accordant.inference.replication.search import prove_log
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search.cti import Claim
from accordant.inference.search.cti_solver import Steps
from accordant.inference.search.induction import Proofs
from accordant.inference.search.ledger import Ledger
from accordant.inference.search.loop import FEWER_SECONDS, Search, Stuck
from accordant.inference.search.sparse import SparseTransition, narrowed
from accordant.inference.search.transition import Transition
from accordant.inference.simplify import Simplified, simplifications
from accordant.model.system import Model, Property
from accordant.model.term import symbols_of
from accordant.modelcheck.scope import Scope
from accordant.prove.counterexample import Context, CounterexampleFinder
from accordant.prove.facts import prove_facts, usable
from accordant.verdict import Counterexample, FactProved, FactResult, Obligation

_AGAIN = 2
"""How often a search may come to a state that it can't exclude, and begin again."""

_INAPT = 24
"""What a word costs more that does not behave as it is meant to."""

_SIMPLIFIED = 2 / 3
"""The share of the time that simplified models may take before the original is tried."""

_HEAD = 1 / 5
"""The share of the time for which the original goes before a simplified model that waits."""

_NEARLY = 4
"""The most lemmas in `Found.nearly`."""

_LAST_SECONDS = 10.0
"""Seconds for the proof of what is told of a search that did not succeed."""


@dataclass(frozen=True, slots=True)
class Options:
    """How to look. `seconds` in all; `states` to sample of each instance.

    `native`: whether instances may be compiled. `name`: under which the `cache` has the lemmas of
    the last search, if this one is to begin with them. `swapped`: whether to begin with the kind of
    search that seems less suited to the model. `simplify`: whether to search simplified models too.
    """

    seconds: float = 120.0
    seed: int = 0
    jobs: int = 1
    cache: Cache | None = None
    states: int = 30_000
    native: bool = True
    name: str = ""
    swapped: bool = False
    simplify: bool = True


@dataclass(frozen=True, slots=True)
class Found:
    """What came of it.

    `complete`: the prover has shown all properties with these `invariants`, for all sizes.
    Otherwise they are those that hold by themselves, and `reason` says what is in the way: `broken`
    is the name of a claim, `open` a step that breaks it, from a state that nothing excludes.
    `proved` are the safety properties that they do suffice for. `nearly` are a few further lemmas
    that hold in all samples and that an open claim needs, but that are not proved. `exhausted`:
    every search ended before its time did. `simplified`: the proof was of a simplified model, so
    the verifier may reject it.
    """

    invariants: tuple[Declaration, ...]
    complete: bool
    reason: str = ""
    broken: str = ""
    open: Counterexample | None = None
    proved: tuple[str, ...] = ()
    nearly: tuple[Declaration, ...] = ()
    exhausted: bool = False
    simplified: bool = False


def find(
    model: Model,
    options: Options | None = None,
    progress: Callable[[str], None] = lambda text: None,
) -> Found:
    """Return invariants that the safety properties and assertions of a model need."""
    if sizes.first(model) is None:
        return Found((), False, "the spec allows no small number of nodes", exhausted=True)
    chosen = options or Options()
    chosen = replace(chosen, seconds=min(chosen.seconds, time_left()))
    try:
        return limited(chosen.seconds, lambda: _find(model.without_instances, chosen, progress))
    except OutOfTime:
        return Found((), False, "time ran out")


def _find(model: Model, options: Options, progress: Callable[[str], None]) -> Found:
    """Search in the promising simplifications of a model, in the model, and in the other ones."""
    deadline, simpler = (
        Deadline(options.seconds),
        [*simplifications(model)] if options.simplify else [],
    )
    share, exhausted = deadline.within(options.seconds * _SIMPLIFIED), True

    def attempt(simple: Simplified, seconds: float) -> Found:
        scope, own = sizes.first(simple.model), replace(options, seconds=seconds, name="")
        with suppress(Unsayable, OutOfTime):
            if scope is not None and seconds > 0:
                progress("trying a simplified model")
                found = _search(simple.model, scope, own, progress, simple)
                invariants = *simple.quorums, *found.invariants
                return replace(found, invariants=invariants, simplified=True)
        return Found((), False)

    def original(seconds: float) -> Found:
        scope = sizes.first(model)
        assert scope is not None
        return _search(model, scope, replace(options, seconds=seconds), progress)

    own: Found | None = None
    for simple in sorted((one for one in simpler if one.is_promising), key=lambda one: one.waits):
        if simple.waits and own is None and (own := original(options.seconds * _HEAD)).complete:
            return own
        if (found := attempt(simple, share.remaining)).complete:
            return found
        exhausted &= found.exhausted
    if own is None or not own.exhausted:
        own = original(deadline.remaining)
    for simple in (simple for simple in simpler if own.exhausted and not simple.is_promising):
        if (found := attempt(simple, deadline.remaining - _LAST_SECONDS)).complete:
            return found
        exhausted &= found.exhausted
    return replace(own, exhausted=exhausted and own.exhausted)


def _search(
    model: Model,
    scope: Scope,
    options: Options,
    progress: Callable[[str], None],
    simple: Simplified | None = None,
) -> Found:
    """Run the searches that suit a model, which may be the `simple` one of another."""
    if has_computed_values(model):
        return _NumericFinding(model, scope, options, progress, simple).result()
    if not sends_tagged_sets(model):
        return _Finding(model, scope, options, progress, simple).result()
    deadline = Deadline(options.seconds)
    third = replace(options, seconds=options.seconds / 3)
    first = _Finding(model, scope, third, progress, simple).result()
    if first.complete:
        return first
    rest = replace(options, seconds=deadline.remaining)
    second = _NumericFinding(model, scope, rest, progress, simple).result()
    best = second if second.complete or len(second.proved) > len(first.proved) else first
    return replace(best, exhausted=first.exhausted and second.exhausted)


def _last(seconds: float) -> Deadline:
    """Return a deadline for describing a failed search, early enough not to be interrupted."""
    return Deadline(min(seconds, time_left() + GRACE / 4))


class _Solved(Exception):
    """A search has found a proof during the turn that another gave it."""

    def __init__(self, found: Found) -> None:
        super().__init__()
        self.found = found


class _Problem:
    """A model with the quorum facts that hold of it, and the time for a search."""

    def __init__(
        self,
        model: Model,
        scope: Scope,
        options: Options,
        progress: Callable[[str], None],
        simple: Simplified | None = None,
    ) -> None:
        self.scope, self.options, self.progress, self.simple = scope, options, progress, simple
        self.words: tuple[Word, ...] = ()
        self.search: Search | None = None
        self.deadline = Deadline(options.seconds - min(_LAST_SECONDS, options.seconds / 10))
        self._seconds = self.deadline.remaining
        self.schema: Schema | None = None
        self.facts = missing_facts(model, options.cache)
        results = [*prove_facts(model, options.cache)] if model.facts else []
        results += (FactResult("fact", one.fact.name, FactProved(), None) for one in self.facts)
        model = structs.replace(model, facts=(*model.facts, *(found.fact for found in self.facts)))
        self.taken = {p.name for p in model.properties} | {f.name for f in model.facts}
        facts = usable(model, results)
        self.model = structs.replace(model, axioms=(*model.axioms, *facts))

    def _said(
        self, proofs: Ledger, needs: Mapping[Claim, Collection[Claim]]
    ) -> tuple[Declaration, ...]:
        """Return the lemmas among some proved claims, and the facts that the proofs lean on."""
        supports: dict[Lemma, list[tuple[Lemma | str, str]]] = {}
        for claim in needs:
            for other, action in proofs.uses(claim):
                if isinstance(other, Lemma) and other in needs:
                    user = claim if isinstance(claim, Lemma) else claim.name
                    supports.setdefault(other, []).append((user, action))
        uses = {lemma: users[0] for lemma, users in supports.items()}
        facts = [
            found.declaration for found in self.facts if found.fact.name in proofs.axioms(needs)
        ]
        lemmas = [claim for claim in needs if isinstance(claim, Lemma)]
        if self.simple is not None:
            return (*facts, *self._carried(self.simple, lemmas, supports))
        if self.schema is None:
            return (*facts, *declarations(self.model, lemmas, self.taken, uses, supports))
        histories = self.schema.histories
        used = histories.declarations({s for lemma in lemmas for s in symbols_of(lemma.formula)})
        own = declarations(
            histories.model, lemmas, self.taken, uses, supports, [*used], self.schema.implied
        )
        return (*facts, *own)

    def _carried(
        self,
        simple: Simplified,
        lemmas: Sequence[Lemma],
        supports: Mapping[Lemma, Sequence[tuple[Lemma | str, str]]],
    ) -> tuple[Declaration, ...]:
        """Return lemmas of a simplified model in the words of the spec. Raises `Unsayable`."""
        model, implied, said, used = simple.original, {}, [], []
        if self.schema is not None:
            histories, implied = self.schema.histories, self.schema.implied
            used = histories.needed({s for lemma in lemmas for s in symbols_of(lemma.formula)})
            model, bodies = simple.with_histories((s, *histories.bodies[s]) for s in used)
            for symbol in used:
                own = symbol.name, *bodies[symbol.name], histories.comments[symbol]
                said.append(history_declaration(Phrases(model), *own))
        back = {lemma: simple.lemma(lemma) for lemma in lemmas}
        simple.check(model, (back[lemma] for lemma in lemmas if lemma not in implied))
        users = {
            back[lemma]: [(back[c] if isinstance(c, Lemma) else c, action) for c, action in uses]
            for lemma, uses in supports.items()
        }
        first = {lemma: uses[0] for lemma, uses in users.items()}
        implied = {back[lemma]: name for lemma, name in implied.items() if lemma in back}
        every = [*dict.fromkeys(back.values())]
        found = declarations(model, every, self.taken, first, users, said, implied)
        # The bounds stay apart and have no hints, so that every proof may use them.
        taken = self.taken.union(declaration.name for declaration in found)
        return (*found, *declarations(model, simple.bounds(used), taken))

    def _nearly(
        self, lemmas: Iterable[Claim], said: Collection[Declaration]
    ) -> tuple[Declaration, ...]:
        """Return the first few lemmas that compile with the spec and what is `said`."""
        names = {declaration.name for declaration in said}
        derived = () if self.schema is None else self.schema.histories.bodies
        missing = {symbol for symbol in derived if symbol.name not in names}
        usable = (c for c in lemmas if isinstance(c, Lemma))
        usable = (c for c in usable if missing.isdisjoint(symbols_of(c.formula)))
        model = self.model if self.schema is None else self.schema.histories.model
        return declarations(model, [*islice(usable, _NEARLY)], self.taken | names)


class _Finding(_Problem):
    def result(self) -> Found:
        try:
            found = self._result()
            return replace(found, exhausted=not found.complete)
        except _Solved as solved:
            return solved.found
        except OutOfTime:
            self._remember()
            return self._partial(
                "time ran out" if self.deadline.remaining <= 0 else "the states are too large"
            )

    def argument(self) -> dict[Claim, tuple[Claim, ...]]:
        """Return the claims that a search needs, successful or not, and what each depends on."""
        with suppress(OutOfTime):
            free = sizes.as_proofs_see(self.model, self.scope)
            small = sizes.affordable(self.model, free)
            self.words = self._apt(vocabulary(self.model), small)
            search = self._search(small, self._evidence(free))
            for seed in range(self.options.seed + 1, self.options.seed + 1 + _AGAIN):
                if search.run() is None:
                    search.fewer()
                    break
                search.begin_again(seed)
        if self.search is None:
            return {}
        return {c: self.search.argument.needs.get(c, ()) for c in self.search.argument.needed()}

    def _remember(self) -> None:
        cache, name = self.options.cache, self.options.name
        if cache is not None and name and self.search is not None:
            needed = self.search.argument.needed()
            remember(cache, name, (claim for claim in needed if isinstance(claim, Lemma)))

    def _result(self) -> Found:
        free = sizes.as_proofs_see(self.model, self.scope)
        small = sizes.affordable(self.model, free)
        bounded = self.options.native and is_applicable(self.model)
        has_log = bounded and (compares_logs(self.model) or find_log(self.model) is not None)
        if bounded and has_log != self.options.swapped:
            if (found := self._bounded(free)) is not None:
                return found
            bounded = False
        self.words = self._apt(vocabulary(self.model), small)
        evidence = self._evidence(free)
        hopeful = self._is_safe(evidence)
        if hopeful:
            search, left = self._search(small, evidence), _AGAIN
            if bounded:
                search.on_turn = partial(self._turn, free)
            for seed in count(self.options.seed + 1):
                stuck = search.run()
                if stuck is None:
                    return self._complete(search)
                left -= stuck.found is not None
                if not left:
                    break
                search.begin_again(seed)
            evidence.forget_supposed()
            if bounded and (found := self._bounded(free)) is not None:
                return found
        if self.simple is not None and not (hopeful and self.model.quorums):
            return Found((), False)  # only of the original is a failure explained
        if self.model.quorums:
            evidence = self._evidence(self.scope)
            if not hopeful and self._is_safe(evidence):
                return self._partial("the quorum facts are too weak for any inductive invariant")
        search = self._search(self.scope, evidence)
        stuck = search.run()
        if stuck is None:
            return self._complete(search)
        if stuck.found is None:
            return self._partial("the search made no progress")
        return self._partial(
            "no formula over the spec's predicates excludes a counterexample to induction", stuck
        )

    def _bounded(self, free: Scope) -> Found | None:
        """Search in the bounded language, and the schema for a log; None if they have no proof."""
        plain, log = self.model, find_log(self.model)
        finite = self.simple is not None and self.simple.counters is not None
        histories = None if log is None else Histories(plain, log, finite=finite)
        if log is None or histories is None or not histories.can_be_declared:
            evidence = self._evidence(free)
        else:
            self.model = histories.model
            evidence = self._evidence(free, partial(DefiningEvidence, histories.monotone))
            self.schema = Schema(evidence, log, histories, self.deadline)
        if self._is_safe(evidence):
            small = sizes.affordable(narrowed(self.model), free)
            search = self._search(small, evidence, partial(DenialSearch, schema=self.schema))
            for level in range(LEVELS):
                if level:
                    search.begin_again(self.options.seed + level)
                if search.run() is None:
                    return self._complete(search)
        self.model = plain
        return None

    def _turn(self, free: Scope) -> None:
        """Give `_bounded` half as long as all has taken so far. Raises `_Solved` if it succeeds."""
        kept = self.deadline, self.model, self.schema, self.search, self.words
        seconds = (self._seconds - self.deadline.remaining) / 2
        self.deadline, self.words, found = self.deadline.within(seconds), (), None
        with suppress(OutOfTime):
            found = self._bounded(free)
        self.deadline, self.model, self.schema, self.search, self.words = kept
        if found is not None:
            raise _Solved(found)

    def _apt(self, words: tuple[Word, ...], scope: Scope) -> tuple[Word, ...]:
        """Make those words dear which say "it can still happen", and may be so anew."""
        if not any(word.fading for word in words):
            return words
        steps = Steps(self.model, scope, self.deadline)
        return tuple(
            structs.replace(w, cost=w.cost + _INAPT) if w.fading and steps.arises(w) else w
            for w in words
        )

    def _evidence(self, scope: Scope, kind: Callable[..., Evidence] = Evidence) -> Evidence:
        options = self.options
        self.progress(
            f"sampling states with {self.scope.describe(self.model)} and larger instances"
        )
        evidence = kind(
            self.model,
            self.words,
            options.seed,
            states=options.states,
            jobs=options.jobs,
            native=options.native,
        )
        evidence.gather(sizes.samples(self.model, scope))
        self.deadline.check()
        return evidence

    def _is_safe(self, evidence: Evidence) -> bool:
        """Whether the samples satisfy safety; in a simplified model, the spec's invariants too."""
        own = (p for p in self.model.properties if p.kind == "safety" or self.simple is not None)
        return all(evidence.holds(p.formula) for p in own)

    def _search(
        self, scope: Scope, evidence: Evidence, kind: Callable[..., Search] = Search
    ) -> Search:
        """Begin a search, without those of the spec's own invariants that a known state breaks."""
        kept = [p for p in self.model.properties if p.kind == "safety" or evidence.holds(p.formula)]
        model = structs.replace(self.model, properties=tuple(kept))
        steps = Steps(
            model, scope, self.deadline, Transition if kind is Search else SparseTransition
        )
        proofs = Proofs(model, self.deadline)
        self.search = kind(steps, proofs, evidence, self.options.seed, self.progress)
        if self.options.cache is not None and self.options.name:
            known = recall(self.options.cache, self.options.name, self.words)
            self.search.argument.lemmas |= dict.fromkeys(filter(evidence.allows, known))
        return self.search

    # --- results ----------------------------------------------------------------------------

    def _complete(self, search: Search) -> Found:
        with suppress(OutOfTime):
            search.fewer(max(FEWER_SECONDS, (self.options.seconds - self.deadline.remaining) / 3))
        self._remember()
        return Found(
            self._said(
                search.proofs, {c: search.argument.needs[c] for c in search.argument.needed()}
            ),
            True,
        )

    def _partial(self, reason: str, stuck: Stuck | None = None) -> Found:
        """Return what holds by itself of what was found, and a step that this leaves open."""
        if self.search is None or self.simple is not None:
            return Found((), False, reason)
        model = self.search.steps.model
        actions = tuple(structs.replace(action, assertions=()) for action in model.actions)
        proofs = Proofs(structs.replace(model, actions=actions), _last(_LAST_SECONDS))
        argument = self.search.argument
        own = [p for p in model.properties if p.kind == "invariant"]
        sure: list[Claim] = [*own, *argument.closed(own)]
        hoped = [c for c in argument.closed(argument.wanted) if c not in sure]
        safety = [p for p in model.properties if p.kind == "safety" and p in argument.needs]
        self.progress(f"proving {len(sure) + len(hoped)} invariants for all sizes")
        proved = proofs.among(sure, argument.needs)
        proved = max(proved, proofs.among([*proved, *safety, *hoped], argument.needs), key=len)
        if stuck is None or stuck.found is None or not stuck.found.whole:
            stuck = self._open(model, self.search.argument.wanted, [*proved])
        said, names = self._said(proofs, proved), tuple(p.name for p in safety if p in proved)
        nearly = self._nearly((c for c in argument.needed() if c not in proved), said)
        if stuck is None or stuck.found is None:
            return Found(said, False, reason, proved=names, nearly=nearly)
        shown = Counterexample(stuck.found.state, stuck.found.step, None)
        return Found(said, False, reason, stuck.name, shown, names, nearly)

    def _open(self, model: Model, wanted: list[Claim], proved: list[Claim]) -> Stuck | None:
        """Return a step that breaks what the spec claims, from a state in which all is so."""
        with suppress(OutOfTime):
            steps = Steps(model, self.scope, _last(_LAST_SECONDS / 2))
            for claim in wanted:
                if not isinstance(claim, Lemma) and steps.needed(claim, wanted + proved) is None:
                    return Stuck(claim.name, steps.breaking(claim))
        return None


class _NumericFinding(_Problem):
    def result(self) -> Found:
        """Try the schema for replicated logs, if it fits; then the general search."""
        share = self.deadline.within(self.deadline.remaining * 3 / 4)
        proof = prove_log(self.model, self.scope, self.options.seed, share, self.progress)
        if proof is None:
            return self._general()
        facts = (found.declaration for found in self.facts if found.fact.name in proof.axioms)
        said = (*facts, *proof.declarations)
        if not proof.open:
            return Found(said, True)
        safety = (p.name for p in self.model.properties if p.kind == "safety")
        proved = tuple(name for name in safety if name in proof.proved)
        found = self._general()
        if found.complete or len(found.proved) >= len(proved):
            return found
        reason = f"no candidate invariants make {', '.join(proof.open)} inductive"
        return Found(said, False, reason, proved=proved, exhausted=found.exhausted)

    def _general(self) -> Found:
        search = NumericSearch(
            self.model, self.scope, self.options.seed, self.deadline, self.progress, self._argument
        )
        reason = search.run(whole=self.simple is not None)
        exhausted, nearly = self.deadline.remaining > 0, search.houdini.nearly()
        if reason and self.simple is not None:
            return Found((), False, exhausted=exhausted)
        proved = search.proved(_last(_LAST_SECONDS))
        said = self._said(search.houdini, proved)
        if not reason:
            return Found(said, True)
        safety = (p.name for p in self.model.properties if p.kind == "safety" and p in proved)
        found = Found(said, False, reason, proved=tuple(safety), exhausted=exhausted)
        found = replace(found, nearly=self._nearly(nearly, said))
        obligation = search.houdini.failure() if time_left() > _LAST_SECONDS else None
        step = obligation and self._breaking(obligation, proved, search.houdini)
        return replace(found, broken=obligation.name, open=step) if obligation and step else found

    def _breaking(
        self, obligation: Obligation, proved: Iterable[Claim], houdini: Houdini
    ) -> Counterexample | None:
        """Return a step that breaks an obligation, from a state in which all claims hold."""
        lemmas = (
            Property("invariant", f"lemma {i}", c.formula)
            for i, c in enumerate(proved)
            if isinstance(c, Lemma)
        )
        own = (
            p for p in self.model.properties if p.name == obligation.name or p not in houdini.false
        )
        context = Context(self.model, (*own, *lemmas))
        with suppress(OutOfTime):
            return CounterexampleFinder(context).find(
                obligation, _last(_LAST_SECONDS / 2).remaining
            )
        return None

    def _argument(self, model: Model, seconds: float) -> dict[Claim, tuple[Claim, ...]]:
        """Return an argument for the properties of a model without integers."""
        scope = sizes.first(model)
        if scope is None:
            return {}
        options = replace(self.options, seconds=seconds, name="")
        return _Finding(model, scope, options, self.progress).argument()
