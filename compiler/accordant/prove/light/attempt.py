"""The first attempt at every obligation: a few milliseconds in the light encoding.

It proves nearly all obligations of a service, and about half of those of a consensus protocol. The
rest go to `prover`. See `light_encoding` for why its proofs are sound.

Proofs of both kinds make one induction. Each shows that a step of the model itself keeps a
property, if the properties of its core hold before the step.

Z3 is loaded only for a proof that is not in the cache.

Needed by benchmarks/rounds/certificates.accord, in a quick round.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Final, NamedTuple

from accordant.cache import Cache
from accordant.deadline import Deadline
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    TRUE,
    Quantified,
    Symbol,
    Term,
    Var,
    children,
    subterms,
    symbols_of,
)
from accordant.prove.goals import Goal, Hypothesis, Question
from accordant.prove.light.breakage import Breakage
from accordant.prove.light.columns import Columns
from accordant.prove.light.light_encoding import Formula, LightEncoding, digest
from accordant.prove.light.relevance import Relevance
lazy from accordant.prove.light.light_solver import LightSolver

_MATCHING: Final = 40_000
_MODEL_BASED: Final = 60_000
"""Z3's steps for E-matching, and for model-based instantiation after that."""

_EXACT_MATCHING: Final = 200_000
"""The steps for E-matching in a spec with services, where it mostly succeeds."""

_STEPS_PER_CHARACTER: Final = 2
"""The least budget, by the length of the hypotheses. Z3 counts about a third of a step for each
character before it makes any instance, so a fixed budget would go to reading a large proof."""

_HARD: Final = "proved by the other engines"
"""In the cache, a core with only this says that the proof is filed under the obligation's task."""


class Tactic(NamedTuple):
    """So many steps of E-matching, which may be followed by model-based instantiation."""

    steps: int
    is_model_based: bool


@dataclass(frozen=True, slots=True)
class _Hypothesis:
    name: str
    formula: Formula
    digest: str


@dataclass(frozen=True, slots=True)
class _Step:
    """The constants for an action's parameters, its guard, and the macros for its updates."""

    names: Mapping[Var, str]
    guard: Formula
    updates: Mapping[Symbol, Formula]


@dataclass(frozen=True, slots=True)
class _Query:
    """An obligation holds if its `facts` contradict the hypotheses. The `label` is their digest."""

    facts: tuple[str, ...]
    label: str
    reads: frozenset[Symbol]
    is_exact: bool


class Light:
    """The light encoding of one `model`, whose other claims are given by name in `properties`."""

    def __init__(
        self, model: Model, axioms: Sequence[Hypothesis], properties: Mapping[str, Term]
    ) -> None:
        self._model = model
        self._given_axioms = axioms
        self._sources = properties
        self._positions = {name: position for position, name in enumerate(properties)}
        self._encoding = LightEncoding(model)
        self._steps: dict[tuple[str, bool], _Step] = {}
        self._queries: dict[Goal, _Query] = {}
        self._breakages: dict[Goal, _Query | None] = {}
        self._failures: dict[str, str] = {}
        self._named: tuple[object, dict[str, str]] | None = None
        """The last hypotheses that `cached` was asked about, and their names by their digests."""

    # --- the cache ----------------------------------------------------------------------------

    def cached(self, goal: Goal, usable: Set[str], cache: Cache) -> frozenset[str] | None:
        """Return the core of a stored proof from the axioms and the `usable` properties."""
        key = goal.inductive, frozenset(usable)
        if self._named is None or self._named[0] != key:
            hypotheses = self._hypotheses(goal, usable)
            self._named = key, {one.digest: one.name for one in reversed(hypotheses)}
        names = self._named[1]
        if (core := cache.find(self._query(goal).label, names.keys())) is None:
            return None
        # Of equal properties, a proof counts as using its own.
        name = goal.obligation.name
        own = {h.digest for h in self._hypotheses(goal, usable & {name}) if h.name == name}
        return frozenset(name if used in own else names[used] for used in core)

    def is_stored(self, goal: Goal, usable: Set[str], cache: Cache) -> bool:
        """Whether the cache has a proof, or the other engines have found one before."""
        return self.cached(goal, usable, cache) is not None or self.was_hard(goal, cache)

    def store(self, goal: Goal, core: Set[str], cache: Cache) -> None:
        """Store a proof. Axioms may share a name, so all those of a name count as used."""
        used = (one for one in self._hypotheses(goal, core) if one.name in core)
        cache.store(self._query(goal).label, (one.digest for one in used))

    def is_new(self, goal: Goal, cache: Cache) -> bool:
        """Whether the stored proof of a goal was made in this run."""
        return cache.is_new(self._query(goal).label)

    def was_hard(self, goal: Goal, cache: Cache) -> bool:
        """Whether the other engines have proved a goal before, so that their cache comes first."""
        return cache.find(f"hard {self._query(goal).label}", {_HARD}) is not None

    def note_hard(self, goal: Goal, cache: Cache) -> None:
        """Store that the other engines have proved a goal."""
        cache.store(f"hard {self._query(goal).label}", (_HARD,))

    # --- attempts -----------------------------------------------------------------------------

    def prove(self, goal: Goal, usable: Set[str], deadline: Deadline) -> frozenset[str] | None:
        """Return a proof's core, which is small since the `usable` properties come in stages."""
        query, name = self._query(goal), goal.obligation.name
        every = self._hypotheses(goal, self.relevant(goal, usable))
        alone = self._hypotheses(goal, usable & {name})
        near = [one for one in every if one in alone or _is_near(one.formula.reads, query.reads)]
        status, core = "unknown", frozenset[str]()
        for hypotheses in {len(some): some for some in (alone, near, every)}.values():
            status, core = self._by_matching(goal, hypotheses, deadline)
            if status in ("unsat", "unknown"):
                break
        if status == "saturated":
            status, core = self._check(query, every, deadline, model_based=True)
        return core if status == "unsat" else None

    def attempt(self, goal: Goal, usable: Set[str], deadline: Deadline) -> frozenset[str] | None:
        """Return a core if E-matching proves a goal with some properties at once."""
        status, core = self._by_matching(goal, self._hypotheses(goal, usable), deadline)
        return core if status == "unsat" else None

    def alone(
        self, goal: Goal, names: Sequence[str], how: Tactic, seed: int, deadline: Deadline
    ) -> tuple[frozenset[str], int] | None:
        """Return a core and the solver's steps, if the named hypotheses prove a goal.

        The query has a context of its own, with only the declarations that it needs.
        """
        hypotheses = self._only(goal, names)
        query, given = self._query(goal), frozenset[str]()
        if not how.is_model_based and (broken := self._assuming_own(goal, hypotheses)):
            query, given = broken, frozenset((goal.obligation.name,))
        texts = [one.formula.text for one in hypotheses]
        solver = LightSolver(self._encoding.needed_for((*query.facts, *texts)), seed)
        steps = max(how.steps, _STEPS_PER_CHARACTER * sum(map(len, texts)))
        answer = solver.check(
            query.facts, texts, steps, deadline.seconds_left, model_based=how.is_model_based
        )
        core = given.union(hypotheses[position].name for position in answer.core)
        return (core, answer.steps) if answer.status == "unsat" else None

    def label(self, goal: Goal, names: Sequence[str]) -> str:
        """Return a digest of a goal and of the named hypotheses."""
        return digest(self._query(goal).label, *(one.digest for one in self._only(goal, names)))

    def symbols(self, goal: Goal, names: Set[str]) -> set[Symbol]:
        """Return the symbols of a goal and of the named hypotheses, the rigid ones too."""
        question = goal.question
        terms = [question.goal, *question.assumed, *(self._sources.get(n, TRUE) for n in names)]
        terms += (one.formula for one in self._given_axioms if one.name in names)
        terms += (question.action.guard,) if question.action else ()
        terms += (one.value for one in question.updates if one.symbol in symbols_of(question.goal))
        return set[Symbol]().union(*map(symbols_of, terms))

    def relevant(self, goal: Goal, usable: Set[str]) -> frozenset[str]:
        """Return those of some properties that can matter to a goal."""
        own = self._sources.get(goal.obligation.name, TRUE)
        read = self._variables(self._query(goal).reads) | symbols_of(own)
        return self._relevance.among(usable, read).names

    def distance(self, goal: Goal, name: str) -> int:
        """Return how many variables a property reads that a goal does not."""
        if name not in self._properties:
            return 0
        variables = self._variables(self._properties[name].formula.reads)
        return len(variables - self._variables(self._query(goal).reads))

    def _by_matching(
        self, goal: Goal, hypotheses: Sequence[_Hypothesis], deadline: Deadline
    ) -> tuple[str, frozenset[str]]:
        if (query := self._assuming_own(goal, hypotheses)) is not None:
            status, core = self._check(query, hypotheses, deadline, model_based=False)
            return status, core | {goal.obligation.name}
        return self._check(self._query(goal), hypotheses, deadline, model_based=False)

    def _assuming_own(self, goal: Goal, hypotheses: Sequence[_Hypothesis]) -> _Query | None:
        """Return the `breakage` of a property. It assumes the property, which joins the core."""
        own = self._properties.get(goal.obligation.name)
        return self._breakage(goal) if any(one is own for one in hypotheses) else None

    def _check(
        self,
        query: _Query,
        hypotheses: Sequence[_Hypothesis],
        deadline: Deadline,
        *,
        model_based: bool,
    ) -> tuple[str, frozenset[str]]:
        if deadline.remaining <= 0:
            return "unknown", frozenset()
        texts = [one.formula.text for one in hypotheses]
        key = digest(query.label, str(model_based), *(one.digest for one in hypotheses))
        if key in self._failures:
            return self._failures[key], frozenset()
        is_easy = query.is_exact and self._model.calls
        steps = _MODEL_BASED if model_based else _EXACT_MATCHING if is_easy else _MATCHING
        steps = max(steps, _STEPS_PER_CHARACTER * sum(map(len, texts)))
        answer = self._solver.check(
            query.facts, texts, steps, deadline.remaining, model_based=model_based
        )
        if answer.status != "unsat" and deadline.seconds_left > 0:
            self._failures[key] = answer.status
        return answer.status, frozenset(hypotheses[position].name for position in answer.core)

    # --- texts --------------------------------------------------------------------------------

    @cached_property
    def _solver(self) -> LightSolver:
        return LightSolver(self._encoding.declarations)

    @cached_property
    def _relevance(self) -> Relevance:
        return Relevance(self._model, self._sources, (one.formula for one in self._given_axioms))

    @cached_property
    def _columns(self) -> Columns:
        return Columns(self._model, every=True)

    @cached_property
    def _tables(self) -> dict[Symbol, Symbol]:
        """The relation that each function for a column belongs to."""
        tables = self._columns.tables.items()
        return {part: whole for whole, table in tables for part in (table.has, *table.columns)}

    def _variables(self, reads: Iterable[Symbol]) -> set[Symbol]:
        return {self._tables.get(symbol, symbol) for symbol in reads}

    @cached_property
    def _axioms(self) -> list[_Hypothesis]:
        """The axioms, but for those about symbols that only the other encodings have."""
        own = frozenset(self._model.symbols)
        stated = (one for one in self._given_axioms if one.symbols <= own)
        return [self._hypothesis(one.name, one.formula) for one in stated]

    @cached_property
    def _properties(self) -> dict[str, _Hypothesis]:
        found = (self._hypothesis(name, formula) for name, formula in self._sources.items())
        return {one.name: one for one in found if one.formula.text != "true"}

    def _hypothesis(self, name: str, term: Term) -> _Hypothesis:
        formula = self._encoding.formula(self._columns.term(term))
        return _Hypothesis(name, formula, digest(formula.text))

    def _hypotheses(self, goal: Goal, usable: Set[str]) -> list[_Hypothesis]:
        """Return the axioms, and the `usable` properties unless the goal is about the start."""
        if not goal.inductive:
            return self._axioms
        names = sorted(self._properties.keys() & usable, key=self._positions.__getitem__)
        return [*self._axioms, *(self._properties[name] for name in names)]

    def _only(self, goal: Goal, names: Sequence[str]) -> list[_Hypothesis]:
        """Return the named axioms, and then the named properties in the order of the names."""
        axioms = sorted((one for one in self._axioms if one.name in names), key=lambda a: a.name)
        known = (name for name in names if goal.inductive and name in self._properties)
        return [*axioms, *(self._properties[name] for name in known)]

    def _query(self, goal: Goal) -> _Query:
        if goal not in self._queries:
            self._queries[goal] = self._written(goal.question)
        return self._queries[goal]

    def _written(self, question: Question) -> _Query:
        step = self._step(question.action, question.updates)
        write, rewritten = self._encoding.formula, self._columns.term
        assumed = [write(rewritten(formula), step.names) for formula in question.assumed]
        claim = write(rewritten(question.goal), step.names, step.updates)
        parts = (step.guard, *assumed, claim)
        laws = sorted(frozenset[str]().union(*(part.laws for part in parts)))
        facts = (*laws, *(part.text for part in parts[:-1]), f"(not {claim.text})")
        reads = frozenset[Symbol]().union(*(part.reads for part in parts))
        return _Query(facts, digest("light", *facts), reads, all(part.is_exact for part in parts))

    def _breakage(self, goal: Goal) -> _Query | None:
        """Return the query that a step breaks a property, if that has nested quantifiers."""
        if goal not in self._breakages:
            self._breakages[goal] = None
            question = goal.question
            claim = self._columns.term(question.goal)
            if question.goal == self._sources[goal.obligation.name] and _has_inner_quantifier(
                claim
            ):
                step = self._step(question.action, question.updates)
                breakage = Breakage(step.updates)
                macros = {breakage.primed[symbol]: macro for symbol, macro in step.updates.items()}
                broken = self._encoding.formula(breakage.of(claim), step.names, macros)
                plain = self._query(goal)
                self._breakages[goal] = replace(plain, facts=(*plain.facts[:-1], broken.text))
        return self._breakages[goal]

    def _step(self, action: Action | None, updates: Sequence[Update]) -> _Step:
        """Return a step with all updates of an action or of the start, or with none."""
        key = "" if action is None else action.name, bool(updates)
        if key not in self._steps:
            encoding, columns = self._encoding, self._columns
            names = encoding.parameters(action)
            guard = encoding.guard(action and columns.action(action), names)
            rewritten = (new for update in updates for new in columns.updates(update))
            macros = {update.symbol: encoding.macro(update, names) for update in rewritten}
            self._steps[key] = _Step(names, guard, macros)
        return self._steps[key]


def _has_inner_quantifier(formula: Term) -> bool:
    parts = (part for child in children(formula) for part in subterms(child))
    return any(type(part) is Quantified for part in parts)


def _is_near(hypothesis: Set[Symbol], query: Set[Symbol]) -> bool:
    """Whether a hypothesis is about the variables of a query, and one more at most."""
    others = {symbol.declared or symbol.name for symbol in hypothesis - query}
    return len(others) <= 1 and not hypothesis.isdisjoint(query)
