"""The base class of all lemma sources, and their shared problem, options and result."""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import chain, islice, product

from msgspec import structs

from accordant.cache import Cache
from accordant.deadline import GRACE, Deadline, OutOfTime, time_left
from accordant.inference.derived_seeds import as_lemmas, seeds
from accordant.inference.houdini import Ledger
from accordant.inference.language import Lemma
from accordant.inference.logs import Schema
from accordant.inference.printing import (
    FormulaPrinter,
    Inexpressible,
    Supports,
    declarations,
    history_declaration,
)
from accordant.inference.quorum_facts import QuorumFact, missing_facts
from accordant.inference.sampling import Store
from accordant.inference.search import Claim
from accordant.inference.simplify import Simplified
from accordant.model.system import Model
from accordant.model.term import Term, symbols_of
from accordant.modelcheck.sizes import Scope
from accordant.prove.lemmas import Declaration
from accordant.prove.quorums import prove_facts, usable
from accordant.verdict import TIME_RAN_OUT, Counterexample, FactProved, FactResult

LAST_SECONDS = 10.0
"""Seconds for proving what a failed search reports."""

SCHEMA_CREDIT = 60.0
"""The credit of a source whose schema fits the model: it is slow, but it mostly succeeds."""

_NEARLY = 4
"""The most lemmas in `Found.nearly`."""


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of a search. `seconds` is its time limit, and `states` the samples per instance.

    `native`: whether instances may be compiled. `name`: the key of earlier lemmas in the `cache`,
    if the search should start from them. `simplify`: search simplified models too. `earlier`:
    formulas that held of an earlier version of the spec, from which the searches start. `patience`:
    the work without an improvement after which they end.
    """

    seconds: float = 120.0
    seed: int = 0
    jobs: int = 1
    cache: Cache | None = None
    states: int = 30_000
    native: bool = True
    name: str = ""
    simplify: bool = True
    earlier: tuple[Term, ...] = ()
    patience: float = math.inf


@dataclass(frozen=True, slots=True)
class Found:
    """The result of inference.

    `complete`: the prover has shown all properties with these `invariants`, for all sizes.
    Otherwise they are the ones that could be proved, `reason` says why that is all, and `open` is a
    counterexample to induction of the claim `broken`. `proved` are the safety properties for which
    they suffice. `nearly` are a few unproved lemmas that hold in all samples and that an open claim
    needs. `exhausted`: every search ended before the time limit. `simplified`: the proof was of a
    simplified model, so the verifier may reject it. `work`: that of all searches; see `deadline`.
    `stalled`: the search was stopped early, since nothing had improved for a while.
    `violated`: a sampled state violates a claim.
    `likely`: candidates that no sampled state refutes, the simplest first.
    `out_of_time`: the time limit ended the search that `reason` is about.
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
    work: float = field(default=0.0, compare=False)
    stalled: bool = False
    violated: bool = False
    likely: tuple[Term, ...] = field(default=(), compare=False, repr=False)
    out_of_time: bool = False


def last(seconds: float = LAST_SECONDS) -> Deadline:
    """Return a deadline for describing a failed search, early enough not to be interrupted."""
    return Deadline(min(seconds, time_left() + GRACE / 4))


@dataclass(eq=False)
class Problem:
    """A `plain` model, which may be the `simple` one of another, and the `sources` that work on it.

    `settled_by`: a source after which no other can prove more.
    """

    plain: Model
    scope: Scope
    options: Options
    deadline: Deadline
    progress: Callable[[str], None]
    simple: Simplified | None = None
    sources: list[Source] = field(default_factory=list)
    samples: Store = field(default_factory=Store)
    settled_by: Source | None = None

    @cached_property
    def facts(self) -> tuple[QuorumFact, ...]:
        """The facts about quorums that hold, and that the spec does not state."""
        return missing_facts(self.plain, self.options.cache)

    @cached_property
    def model(self) -> Model:
        """The model with all facts about quorums as axioms."""
        model = self.plain
        results = [*prove_facts(model, self.options.cache)] if model.facts else []
        results += (FactResult("fact", one.fact.name, FactProved(), None) for one in self.facts)
        model = structs.replace(model, facts=(*model.facts, *(found.fact for found in self.facts)))
        return structs.replace(model, axioms=(*model.axioms, *usable(model, results)))

    @cached_property
    def derived(self) -> list[Lemma]:
        """The candidates that can be read off the code."""
        return seeds(self.plain, self.deadline)

    @cached_property
    def earlier(self) -> list[Lemma]:
        """The candidates from an earlier version of the spec."""
        symbols = {*self.plain.symbols}
        formulas = (one for one in self.options.earlier if symbols >= symbols_of(one))
        return as_lemmas(self.plain, formulas)

    @property
    def taken(self) -> set[str]:
        """The names that no lemma can have."""
        return {p.name for p in self.model.properties} | {f.name for f in self.model.facts}


class Source(ABC):
    """One way to find lemmas. After `run`, `reason` says why there is no proof, or is empty."""

    credit = 0.0
    explains = True
    """Whether its `failure` is preferred to that of a source which has proved as much."""

    def __init__(self, problem: Problem) -> None:
        self.problem, self.options, self.deadline = problem, problem.options, problem.deadline
        self.model = problem.plain
        self.schema: Schema | None = None
        self.reason, self.work = TIME_RAN_OUT, 0.0
        self.out_of_time = True  # until the search ends for another reason
        self.has_begun = self.has_ended = self.is_exhausted = False
        self.is_allowed: Callable[[], bool] = lambda: True
        problem.sources.append(self)

    @property
    def is_wanted(self) -> bool:
        """Whether it should start or continue. After the deadline it only finishes up."""
        if self.deadline.remaining <= 0:
            return self.has_begun
        return self.problem.settled_by in (None, self) and self.is_allowed()

    @property
    def follows_schema(self) -> bool:
        """Whether it is working through a schema that fits the model."""
        return self.credit >= SCHEMA_CREDIT and self.has_begun and not self.has_ended

    def run(self) -> None:
        """Search until there is a proof, no candidate or no time."""
        self.has_begun, self.model = True, self.problem.model
        try:
            self.reason, self.is_exhausted = self._search(), True
            self.out_of_time = False
        except OutOfTime:
            if self.deadline.remaining > 0:
                self.reason = "the states are too large"
                self.out_of_time = False
        self.has_ended = True

    @abstractmethod
    def _search(self) -> str:
        """Return why there is no proof, or nothing if there is one. Raises `OutOfTime`."""

    @abstractmethod
    def inductive(self) -> Collection[object] | None:
        """Return the claims that seem inductive together so far; None if it has no candidates."""

    def likely(self) -> Iterable[Lemma]:
        """Return candidates that hold in its samples, whether or not they are inductive."""
        return (claim for claim in self.inductive() or () if isinstance(claim, Lemma))

    @abstractmethod
    def proof(self) -> tuple[Declaration, ...]:
        """Return few declarations that suffice, after a success. Raises `Inexpressible`."""

    @abstractmethod
    def failure(self) -> Found:
        """Return what is proved and what is open, if it has candidates but no proof."""

    def _known(self) -> list[Lemma]:
        """Return the derived, the earlier and the others' inductive lemmas, without histories."""
        symbols = {*self.problem.model.symbols}
        others = (source.inductive() or () for source in self.problem.sources if source is not self)
        lemmas = (claim for claims in others for claim in claims if isinstance(claim, Lemma))
        every = dict.fromkeys((*self.problem.derived, *self.problem.earlier, *lemmas))
        return [one for one in every if symbols >= symbols_of(one.formula)]

    def _facts(self, used: Collection[str]) -> list[Declaration]:
        """Return the facts about quorums that are among some axioms, and that the spec lacks."""
        return [found.declaration for found in self.problem.facts if found.fact.name in used]

    def _declarations(
        self, proofs: Ledger[Lemma], needs: Mapping[Claim, Collection[Claim]]
    ) -> tuple[Declaration, ...]:
        """Return the lemmas among some proved claims, and the quorum facts that they use."""
        supports: dict[Lemma, list[tuple[Lemma | str, str]]] = {}
        for claim in needs:
            for other, action in proofs.uses(claim):
                if isinstance(other, Lemma) and other in needs:
                    user = claim if isinstance(claim, Lemma) else claim.name
                    supports.setdefault(other, []).append((user, action))
        facts = self._facts(proofs.axioms(needs))
        lemmas = [claim for claim in needs if isinstance(claim, Lemma)]
        if (simple := self.problem.simple) is not None:
            return (*facts, *self._carried(simple, lemmas, supports))
        if self.schema is None and (self.model.tasks or self.model.outlines):
            return (*facts, *self._apart(lemmas, supports))
        if self.schema is None:
            return (*facts, *declarations(self.model, lemmas, self.problem.taken, supports))
        histories, implied = self.schema.histories, self.schema.implied
        used = histories.declarations({s for lemma in lemmas for s in symbols_of(lemma.formula)})
        own = declarations(histories.model, lemmas, self.problem.taken, supports, [*used], implied)
        return (*facts, *own)

    def _apart(self, lemmas: Sequence[Lemma], supports: Supports) -> tuple[Declaration, ...]:
        """Return the derived ones among some lemmas as declarations of their own, then the rest."""
        taken, derived = self.problem.taken, dict[Lemma | str, Declaration]()
        for lemma in (lemma for lemma in self.problem.derived if lemma in lemmas):
            (declaration,) = declarations(self.model, [lemma], taken)
            derived[lemma] = replace(declaration, derived=True)
            taken.add(declaration.name)
        users = {
            lemma: [(derived[user].name if user in derived else user, step) for user, step in uses]
            for lemma, uses in supports.items()
        }
        rest = [lemma for lemma in lemmas if lemma not in derived]
        return (*derived.values(), *declarations(self.model, rest, taken, users))

    def _carried(
        self, simple: Simplified, lemmas: Sequence[Lemma], supports: Supports
    ) -> tuple[Declaration, ...]:
        """Return a simplified model's lemmas as the spec's invariants. Raises `Inexpressible`."""
        model, implied, printed, used = simple.original, {}, [], []
        if self.schema is not None:
            histories, implied = self.schema.histories, self.schema.implied
            used = histories.needed({s for lemma in lemmas for s in symbols_of(lemma.formula)})
            model, bodies = simple.with_histories((s, *histories.bodies[s]) for s in used)
            for symbol in used:
                own = symbol.name, *bodies[symbol.name], histories.comments[symbol]
                printed.append(history_declaration(FormulaPrinter(model), *own))
        back = {lemma: simple.lemmas(lemma) for lemma in lemmas}
        if not all(
            simple.can_state(one) for old in lemmas if old not in implied for one in back[old]
        ):
            raise Inexpressible("all integers")
        users: dict[Lemma, list[tuple[Lemma | str, str]]] = {}
        for lemma, uses in supports.items():
            for user, action in uses:
                cases: Sequence[Lemma | str] = back[user] if isinstance(user, Lemma) else [user]
                for one, case in product(back[lemma], cases):
                    users.setdefault(one, []).append((case, action))
        implied = {one: name for lemma, name in implied.items() for one in back.get(lemma, ())}
        every = [*dict.fromkeys(chain(*back.values()))]
        found = declarations(model, every, self.problem.taken, users, printed, implied)
        # The bounds stay apart and have no hints, so that every proof may use them.
        taken = self.problem.taken.union(declaration.name for declaration in found)
        return (*found, *declarations(model, simple.bounds(used), taken))

    def _nearly(
        self, lemmas: Iterable[object], printed: Collection[Declaration]
    ) -> tuple[Declaration, ...]:
        """Return the first few lemmas that compile with the spec and the `printed` declarations."""
        names = {declaration.name for declaration in printed}
        derived = () if self.schema is None else self.schema.histories.bodies
        missing = {symbol for symbol in derived if symbol.name not in names}
        usable = (c for c in lemmas if isinstance(c, Lemma))
        usable = (c for c in usable if missing.isdisjoint(symbols_of(c.formula)))
        model = self.model if self.schema is None else self.schema.histories.model
        return declarations(model, [*islice(usable, _NEARLY)], self.problem.taken | names)
