"""Model-based quantifier instantiation, outside Z3: the solver sees only ground instances.

Z3's own instantiation is overwhelmed by sixty invariants, mostly by instances of transitivity. Here
Z3 finds a model of the instances so far, the evaluator finds instances that are false in it, and
these are added, until there is no model (Ge and de Moura, Complete Instantiation for Quantified
Formulas in Satisfiability Modulo Theories, 2009). Instances with shallow terms come first, up to a
bound on the depth, and those that add elements last (Feldman and others, Bounded Quantifier
Instantiation for Checking Inductive Invariants, 2017).

The choice of instances affects whether a proof is found, not whether it is valid: see `rules`.
Without a proof, the last model shows what is missing.

Needed by benchmarks/papers/vertical_paxos.accord.
"""

import re
import time
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import lru_cache
from itertools import chain, count, groupby, islice, zip_longest
from operator import attrgetter
from typing import Literal, NamedTuple

import z3

from accordant.deadline import spend
from accordant.finite.domains import Normalizer, Row
from accordant.finite.fast import Indexes, Program
from accordant.model.term import (
    Apply,
    Quantified,
    Symbol,
    Term,
    Var,
    conjuncts,
    exists,
    forall,
    negation,
    symbols_of,
)
from accordant.prove.encoding import Rule, Signature
from accordant.prove.goals import Hypothesis
from accordant.prove.obligations import total_digest
from accordant.prove.solvers.ground_model import Candidate, Name, any_of, model_of

HORIZON = 4
"""The greatest depth of the terms in an instance."""

WORK = 60_000
"""The work budget of one proof, in terms of candidate models; about a second."""

_STEPS, _EXAMINED = 100, 4
"""How many of the solver's steps, and how many examined instances, count as one such term."""

_SEEN, _TAKEN = 400, 30
"""The most violated instances of a rule that are examined in one model, and that are added."""

_NEW = 10
"""The most instances that add elements to the next model."""

_LATER, _LAST = 2, 6
"""The penalty, in ranks, for adding elements; the rank of the counters' totality axioms."""

_ASIDE = 6
"""The penalty, in ranks, for an instance about a value that is in no row.

What matters of a log is mostly at the positions that a step reads, and seldom at its end (Bradley,
Manna and Sipma, What's Decidable About Arrays?, 2006).
"""

_BUDGET = 600_000
"""Steps that the solver may take for one model."""

_ROWS = 200_000  # of all functions in a model; a comprehension can have many arguments
ELEMENTS = 120
"""The size of a model at which the attempt is abandoned."""


@dataclass(frozen=True, slots=True)
class Result:
    """`unsat`, from the hypotheses of `core`; else what the `last` model was.

    `sat`: all is true in it, but that the last value has a next one.
    `horizon`: all but what is said of far terms. `constants`: what the
    free variables of the formulas are called.
    """

    status: Literal["unsat", "sat", "horizon", "unknown"]
    core: frozenset[str] = frozenset()
    last: Candidate | None = None
    constants: Mapping[Var, Name] = field(default_factory=dict)


class _Active(NamedTuple):
    """A rule that holds where an `atom` does, with terms for what it is given.

    It is looked at after those of a lower `rank`, and for terms up to a depth of `reach`.
    """

    rule: Rule
    atom: str
    given: tuple[Name, ...] = ()
    rank: int = 0
    reach: int = 1 << 30


class _Instance(NamedTuple):
    active: _Active
    terms: tuple[Name, ...]
    depth: int
    delay: int

    @property
    def distance(self) -> tuple[int, int, list[str]]:
        terms = self.terms
        return self.delay + self.depth, sum(n.depth for n in terms), [n.text for n in terms]

    @property
    def key(self) -> tuple[object, ...]:
        return self.active.rule, self.active.atom, *(name.text for name in self.terms)

    @property
    def turn(self) -> int:
        far = max(0, self.depth - _LATER * (not self.active.rule.witnesses))
        return self.active.rank + self.delay + far


class Instantiation:
    """One question: whether formulas in negation normal form have a model.

    `instances`: how many were made of each hypothesis, by its digest; of the formulas by "".
    """

    def __init__(
        self,
        signature: Signature,
        formulas: Sequence[Term],
        hypotheses: Sequence[tuple[Hypothesis, int]],
        seed: int = 0,
    ) -> None:
        """Each of the `hypotheses` has a rank: those of a higher one are looked at later.

        Among them are the axioms of the orders, and that each function has one value at most.
        """
        self._signature, self._formulas = signature, formulas
        self._hypotheses = [hypothesis for hypothesis, _ in hypotheses]
        self._solver = z3.SimpleSolver(ctx=z3.Context())
        self._solver.set("random_seed", seed, "rlimit", _BUDGET, "arith.solver", 2)
        self._examined = 0  # the rules and violated instances that were examined
        self._terms, self._abandoned = 0, False
        self._numbers = count()
        self._last: Candidate | None = None
        self._constants: dict[str, Name] = {}
        self._active: list[_Active] = []
        self._made: set[tuple[object, ...]] = set()
        self._digests: dict[str, str] = {}
        self._assumed: dict[str, z3.BoolRef] = {}
        self.instances: Counter[str] = Counter()
        self.elements = ELEMENTS
        for hypothesis, rank in hypotheses:
            if not signature.says(hypothesis):
                self._add_hypothesis(hypothesis.digest, hypothesis.formula, rank)
        for symbol in signature.successors:
            if any(
                symbol in h.symbols and any(s.mutable for s in h.symbols) for h, _ in hypotheses
            ):
                self._add_hypothesis(total_digest(symbol), _total(symbol), _LAST, reach=1)
        own = [signature.rule(formula) for formula in formulas]
        self._text = [*signature.declarations()]
        for sort in signature.sorts:
            self._declare(Name(2, any_of(signature, sort), sort))
        free = dict.fromkeys(variable for rule in own for variable in rule.given)
        self._free = {variable: self._new(variable, 0) for variable in free}
        for rule in own:
            self._add(_Active(rule, "true", tuple(self._free[v] for v in rule.given)), (), 0)

    def _add_hypothesis(self, digest: str, formula: Term, rank: int, reach: int = 1 << 30) -> None:
        atom, rule = f"h{len(self._digests)}", self._signature.rule(formula)
        self._digests[atom] = digest
        for part in rule.inner if _is_universal(rule.body) else [rule]:
            later = _LATER if rank and part.witnesses else 0
            self._active.append(_Active(part, atom, (), rank + later, reach))

    def run(self, deadline: float, horizon: int = HORIZON, work: int = WORK) -> Result:
        """Add instances until the question is settled, or until `deadline` (`time.monotonic`).

        After `unknown` it may be run again, and continues until all runs have taken `work`.
        """
        before = self._work
        result = self._run(deadline, horizon, work)
        spend(0.01 + (self._work - before) / WORK)
        return result

    @property
    def _work(self) -> int:
        return self._terms + self._steps // _STEPS + self._examined // _EXAMINED

    def _run(self, deadline: float, horizon: int, work: int) -> Result:
        while not self._abandoned and work > self._work:
            answer = self._check() if time.monotonic() < deadline else z3.Z3_L_UNDEF
            if answer == z3.Z3_L_FALSE:
                return self._proof({self._digests[atom] for atom in self._core()})
            if answer != z3.Z3_L_TRUE:
                self._abandoned = True
                break
            last = self._last = Candidate(self._signature, model_of(self._solver), self._constants)
            if sum(map(len, last.names.values())) > self.elements or last.function_rows > _ROWS:
                self._abandoned = True
                break
            self._terms += last.terms
            due, broken = self._next_instances(last, horizon)
            if not due:
                return Result("horizon" if broken else "sat", last=last, constants=self._free)
            for one in due:
                self._made.add(one.key)
                self._add(one.active, one.terms, one.depth + 1)
        return Result("unknown")

    @property
    def _steps(self) -> int:
        """The steps that the solver has taken."""
        statistics = self._solver.statistics()
        found = re.search(
            r":rlimit-count\s+(\d+)", z3.Z3_stats_to_string(statistics.ctx.ref(), statistics.stats)
        )
        return int(found[1]) if found else 0

    def _proof(self, digests: Set[str]) -> Result:
        """Return a proof from some hypotheses, and from those that the encoding builds in."""
        signature = self._signature
        used = set[Symbol]().union(
            *map(symbols_of, self._formulas),
            *(h.symbols for h in self._hypotheses if h.digest in digests),
        )
        silent = [h for h in self._hypotheses if signature.says(h) and h.symbols <= used]
        functions = used & signature.functions.keys()
        if not functions <= {s for h in silent for s in h.symbols}:
            return Result("unknown")  # for all that is given, one of them has two values
        core = (*digests, *(h.digest for h in silent), *map(total_digest, functions))
        return Result("unsat", frozenset(core))

    def _check(self) -> int:
        solver = self._solver
        solver.from_string("".join(self._text))
        self._text.clear()
        atoms = (z3.Ast * len(self._assumed))(*(atom.as_ast() for atom in self._assumed.values()))
        return int(
            z3.Z3_solver_check_assumptions(solver.ctx.ref(), solver.solver, len(atoms), atoms)
        )

    def _next_instances(self, model: Candidate, horizon: int) -> tuple[list[_Instance], bool]:
        """Return the instances to add, and whether the model violates any."""
        broken, turn = False, 1 << 30
        found: list[_Instance] = []
        self._active.sort(key=attrgetter("rank"))
        for active in self._active:
            if active.rank > turn:
                break
            for one in self._violated(active, model):
                broken |= one.depth <= active.reach
                if one.depth <= min(horizon, active.reach) and one.key not in self._made:
                    found.append(one)
                    turn = min(turn, one.turn)
        due = [one for one in found if one.turn == turn]
        making = groupby((one for one in due if one.active.rule.witnesses), attrgetter("active"))
        in_turn = filter(None, chain(*zip_longest(*(list(some) for _, some in making))))
        plain = [one for one in due if not one.active.rule.witnesses]
        return [*plain, *islice(in_turn, _NEW)], broken

    def _violated(self, active: _Active, model: Candidate) -> list[_Instance]:
        """Return the shallowest instances of a rule that are false in a model."""
        if active.atom not in model.true and active.atom not in self._digests:
            return []
        given = tuple(map(model.value, active.given))
        rows = {
            *islice(_compiled(active.rule, self._signature.indexes)(model.state, *given), _SEEN)
        }
        self._examined += 1 + len(rows)
        if not rows:
            return []
        columns = [model.names[variable.sort] for variable in active.rule.variables]
        found = []
        for row in rows:
            terms = tuple(map(dict.__getitem__, columns, row))
            depth, delay = _depth((*active.given, *terms)), 0
            if active.rank and active.rule.of_state:
                delay = _ASIDE * (not model.aside.isdisjoint(terms))
                delay += _LATER * (1 + depth) * self._reads_more(active.rule, given + row, model)
            found.append(_Instance(active, terms, depth, delay))
        return sorted(found, key=attrgetter("distance"))[:_TAKEN]

    def _reads_more(self, rule: Rule, row: Row, model: Candidate) -> bool:
        """Whether an instance asks for a value of a function that nothing has asked for yet."""
        return any(
            tuple(row[place] for place in places) not in model.tables.get(symbol, ())
            for symbol, places in rule.reads
        )

    def _add(self, active: _Active, terms: Sequence[Name], depth: int) -> None:
        """Add an instance. A hypothesis is declared to the solver with its first one."""
        rule = active.rule
        if active.atom in self._digests and active.atom not in self._assumed:
            self._assume(active.atom)
        self.instances[self._digests.get(active.atom, "")] += bool(terms)
        names = dict(zip((*rule.given, *rule.variables), (*active.given, *terms), strict=True))
        names |= {variable: self._new(variable, depth) for variable in rule.witnesses}
        atoms = [f"q{next(self._numbers)}" for _ in rule.inner]
        for inner, atom in zip(rule.inner, atoms, strict=True):
            self._text.append(f"(declare-const {atom} Bool)")
            self._active.append(_Active(inner, atom, tuple(names[v] for v in inner.given)))
        text = rule.text.format(*[name.text for name in names.values()], atoms=atoms)
        self._text.append(f"(assert (=> {active.atom} {text}))")

    def _assume(self, atom: str) -> None:
        self._text.append(f"(declare-const {atom} Bool)")
        self._assumed[atom] = z3.Bool(atom, self._solver.ctx)

    def _core(self) -> list[str]:
        """Return the assumed atoms that the last `unsat` has needed."""
        return [atom.decl().name() for atom in self._solver.unsat_core()]

    def _new(self, variable: Var, depth: int) -> Name:
        return self._declare(Name(depth, f"c{next(self._numbers)}", variable.sort))

    def _declare(self, name: Name) -> Name:
        self._constants[name.text] = name
        self._text.append(f"(declare-const {name.text} {self._signature.sort(name.sort)})")
        return name


def _total(symbol: Symbol) -> Term:
    """Return that each value of a counter has a next one."""
    one, other = (Var(name, symbol.arguments[0]) for name in "xy")
    return forall((one,), exists((other,), Apply(symbol, (one, other))))


def _depth(names: Sequence[Name]) -> int:
    return max([name.depth for name in names], default=0)


def _is_universal(formula: Term) -> bool:
    """Whether a formula says no more than that some rules hold."""
    return all(isinstance(p, Quantified) and p.kind == "forall" for p in conjuncts(formula))


@lru_cache(10_000)
def _compiled(rule: Rule, indexes: Indexes) -> Callable[..., Iterator[Row]]:
    """Return a function from a state and the `given` values to the rows that violate a rule."""
    program = Program(rule.given, indexes, {})
    program.normalizer = Normalizer()  # of quorums no more is known here than the facts
    program.yields = True
    row = "".join(f"{program.name(variable)}, " for variable in rule.variables)
    false = program.normalizer.formula(negation(rule.body))
    program.collect(rule.variables, [false], rule.given, lambda: [f"yield ({row})"])
    return program.build()[1]
