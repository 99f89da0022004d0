"""Relative induction in a small instance, by incremental SAT: counterexamples or unsat cores.

One step is grounded once (see `transition`). Each claim has an activation literal, so one solver
serves every set of hypotheses. The solver also chooses the *witnesses*: the elements for which the
claim is false after the step.
"""

import random
from collections.abc import Iterable, Sequence
from functools import partial
from itertools import chain, combinations, product

from accordant.deadline import Deadline
from accordant.finite.domains import Structure
from accordant.finite.fast import projection
from accordant.inference.language import Atom, Lemma, Part, scoped
from accordant.inference.printing import TaskNames
from accordant.inference.search.cti import CTI, Claim
from accordant.model.sorts import OpaqueSort, RoleSort, SetSort
from accordant.model.system import Action, Assertion, Model, Property
from accordant.model.term import BOOL, Sort, symbols_of
from accordant.modelcheck.circuits import (
    FALSE_LITERAL,
    TRUE_LITERAL,
    Clause,
    Grounder,
    Literal,
    Solver,
    Transition,
    counted,
)
from accordant.modelcheck.sizes import Scope

type Row = tuple[int, ...]


_OTHERS = 6
"""The further states that are drawn to estimate what a step's core implies."""

_CONFLICTS = 3_000
"""The conflict limit for showing that a claim does not need another."""

_BATCH_CONFLICTS = 300
"""The conflict limit for finding a step that breaks any of several claims."""


class StepSolver:
    """A SAT solver for one step of one instance, under any set of claims."""

    def __init__(
        self, model: Model, scope: Scope, deadline: Deadline, kind: type[Transition] = Transition
    ) -> None:
        """Ground a step. Raises `OutOfTime` if the instance is too large."""
        self.model, self.deadline = model, deadline
        self.transition = kind(model, scope, deadline)
        self.ground, self._circuit = self.transition.before, self.transition.circuit
        self.sizes = {sort: len(elements) for sort, elements in self.ground.carriers.items()}
        self._solver = Solver()
        self._rng = random.Random(0)
        self._defined: set[int] = set()
        self._add([[TRUE_LITERAL], *self.transition.clauses])
        self._on: dict[Claim, Literal] = {}
        self._broken: dict[Claim, list[Literal]] = {}
        self._choices: dict[Claim, Literal] = {}
        self._atoms: dict[tuple[Atom, Grounder], dict[Row, Literal]] = {}
        self._parts: dict[tuple[Atom, Row], tuple[Literal, Literal]] = {}
        self._cases: dict[Literal, list[tuple[Row, Literal]]] = {}
        self._witnesses: dict[tuple[Sort, int], list[Literal]] = {}
        self._asked: list[Literal] = []
        members = {symbol for quorum in model.quorums for symbol in quorum.relations}
        self._rows = [
            literal
            for symbol in self.transition.model.symbols
            if symbol.result == BOOL and symbol not in members
            for literal in self.ground.relations[symbol].values()
            if literal in self.transition.state
        ]
        sites = TaskNames(model).sites  # a task that runs counts as a row; place 0 is idle
        awaits = {symbol for symbol in model.symbols if symbol.result in sites}
        for table in (one for s, one in self.ground.functions.items() if s in awaits):
            choices = (choice for choice in table.values() if not isinstance(choice, int))
            self._rows += (literal for choice in choices for place, literal in choice if place)
        self._solver.prefer([-literal for literal in self._rows])

    def _add(self, clauses: Sequence[Clause]) -> None:
        self._define(chain.from_iterable(clauses))
        self._solver.add(clauses)

    def _define(self, literals: Iterable[Literal]) -> None:
        self._solver.add(self._circuit.definitions(literals, self._defined))

    # --- claims -----------------------------------------------------------------------------

    def forget(self, claim: Claim) -> None:
        """Disable the clauses of a claim for good, so that the solver can delete them."""
        if claim in self._on:
            self._solver.add([[-self._on.pop(claim)]])

    def _as_lemma(self, claim: Property | Lemma) -> Lemma:
        return claim if isinstance(claim, Lemma) else Lemma.saying(claim.formula)

    def _activation(self, claim: Claim) -> Literal:
        """Return the activation literal that asserts a claim before the step."""
        on = self._on.get(claim)
        if on is None:
            self.deadline.check()
            on = self._on[claim] = self._circuit.variable()
            if isinstance(claim, Assertion):
                self._add([[-on, -self._fails(claim)]])
            else:
                self._solver.add([-on, *clause] for clause in self._clauses(claim))
        return on

    def _clauses(self, claim: Property | Lemma) -> Iterable[Iterable[Literal]]:
        lemma = self._as_lemma(claim)
        return self._join([self._factor(part) for part in lemma.parts])

    def _factor(self, part: Part) -> tuple[Row, dict[Row, Literal]]:
        """Return the variables of a part, and its literal for those places where it can hold."""
        variables = tuple(dict.fromkeys(part.row))
        sign, table = 1 if part.truth else -1, self._atom(part.atom, self.ground)
        if variables != part.row:
            first = projection([part.row.index(variable) for variable in variables])
            again = projection([part.row.index(variable) for variable in part.row])
            table = {first(row): x for row, x in table.items() if again(row) == row}
        return variables, {row: sign * x for row, x in table.items() if sign * x != FALSE_LITERAL}

    def _join(self, factors: list[tuple[Row, dict[Row, Literal]]]) -> Iterable[Iterable[Literal]]:
        """Return the ground clauses of "not all factors hold", by a hash join."""
        bound: list[int] = []
        rows: list[tuple[Row, Row]] = [((), ())]
        while factors:
            factors.sort(key=lambda f: (len({*f[0]} - {*bound}), len(f[1])), reverse=True)
            variables, table = factors.pop()
            old = projection([k for k, v in enumerate(variables) if v in bound])
            new = projection([k for k, v in enumerate(variables) if v not in bound])
            known = projection([bound.index(v) for v in old(variables)])
            bound += new(variables)
            index: dict[Row, list[tuple[Row, Row]]] = {}
            for row, x in table.items():
                index.setdefault(old(row), []).append((new(row), (-x,) * (x != TRUE_LITERAL)))
            rows = [
                (places + more, clause + literal)
                for places, clause in rows
                for more, literal in index.get(known(places), ())
            ]
        return {frozenset(clause) for _, clause in rows}

    def _atom(self, atom: Atom, ground: Grounder) -> dict[Row, Literal]:
        """Return the literal of an atom at each row, before the step or after it."""
        table = self._atoms.get((atom, ground))
        if table is None:
            holds, table = self.transition.formula(scoped(atom.term), ground), {}
            for row in ground.rows([formal.sort for formal in atom.formals]):
                for formal, place in zip(atom.formals, row, strict=True):
                    ground.bind(formal, place)
                table[row] = holds()
            self._define(table.values())
            self._atoms[atom, ground] = table
        return table

    def _fails(self, claim: Assertion) -> Literal:
        circuit, transition = self._circuit, self.transition
        return circuit.disjunction(
            circuit.conjunction((transition.taken[a.name], -transition.holds(a, one.formula)))
            for a in self.model.actions
            for one in a.assertions
            if one.name == claim.name
        )

    def _breaks(self, claim: Claim) -> list[Literal]:
        """Return literals which say together that the step breaks a claim."""
        if claim not in self._broken:
            if isinstance(claim, Assertion):
                self._broken[claim] = [self._fails(claim)]
                self._define(self._broken[claim])
            else:
                self._broken[claim] = self._witnessed(self._as_lemma(claim))
        return self._broken[claim]

    def _witnessed(self, lemma: Lemma) -> list[Literal]:
        """Return literals which say that a lemma holds of the witnesses before the step, not after.

        The first part is redundant, but its clauses imply it only for one tuple of elements at a
        time.
        """
        numbers = list(counted(lemma.sorts))
        before, after = [], []
        for part in lemma.parts:
            then, now = self._part(part.atom, tuple(numbers[i] for i in part.row))
            before.append(then if part.truth else -then)
            after.append(now if part.truth else -now)
        held = self._circuit.variable()
        self._solver.add([[-held, *(-literal for literal in before)]])
        return [held, *after]

    def _part(self, atom: Atom, numbers: Row) -> tuple[Literal, Literal]:
        """Return whether an atom holds of some witnesses before the step, and after it."""
        if (atom, numbers) not in self._parts:
            symbols, taken = symbols_of(atom.term), self.transition.taken
            changing = [taken[a.name] for a in self.model.actions if a.changed & symbols]
            then = now = self._of_witnesses(atom, numbers, self.ground)
            if changing:
                now = self._of_witnesses(atom, numbers, self.transition.after)
                self._solver.add([[-then, now, *changing], [then, -now, *changing]])
            self._parts[atom, numbers] = then, now
        return self._parts[atom, numbers]

    def _of_witnesses(self, atom: Atom, numbers: Row, ground: Grounder) -> Literal:
        holds, table = self._circuit.variable(), self._atom(atom, ground)
        witnesses = [*map(self._witness, (formal.sort for formal in atom.formals), numbers)]
        rows = product(*(range(len(one)) for one in witnesses))
        others = product(*([-x for x in one] for one in witnesses))
        cases = self._cases[holds] = [
            (other, table[row]) for other, row in zip(others, rows, strict=True)
        ]
        self._solver.add([*other, -holds, literal] for other, literal in cases)
        self._solver.add([*other, holds, -literal] for other, literal in cases)
        return holds

    def _witness(self, sort: Sort, number: int) -> list[Literal]:
        """Return a one-hot encoding of a witness of a sort, with symmetry breaking.

        Steps and claims are symmetric in nodes and opaque values, so a witness is an earlier
        witness or the next unused element. The first node is special if it owns the least value.
        """
        if (sort, number) not in self._witnesses:
            size, named = self.sizes[sort], self.sizes[sort]
            if sort != BOOL and isinstance(
                self.model.sort(sort.name), RoleSort | OpaqueSort | SetSort
            ):
                named = any(owner.result == sort for owner in self.model.owners.values())
            places = [self._circuit.variable() for _ in range(min(size, named + number + 1))]
            self._solver.add([places, *([-x, -y] for x, y in combinations(places, 2))])
            for place in range(named + 1, len(places)):
                earlier = (self._witness(sort, n)[place - 1 : place] for n in range(number))
                self._solver.add([[-places[place], *chain.from_iterable(earlier)]])
            self._witnesses[sort, number] = places
        return self._witnesses[sort, number]

    # --- questions --------------------------------------------------------------------------

    def needed(
        self, claim: Claim, given: Iterable[Claim], *, soon: bool = False, by: Action | None = None
    ) -> list[Claim] | None:
        """Return the `given` claims in an unsat core for `claim`; None if a step breaks it.

        The claim is assumed before the step, unless it is an assertion, which may assume no
        assertion. `soon`: also return None at the conflict limit. `by`: the only action to
        consider.
        """
        known: dict[Literal, Claim]
        if isinstance(claim, Assertion):
            known = {self._activation(c): c for c in given if not isinstance(c, Assertion)}
        else:
            known = {self._activation(c): c for c in (claim, *given)}
        off = [-on for on in self._on.values() if on not in known]
        taken = [] if by is None else [self.transition.taken[by.name]]
        self._asked = [*off, *taken, *self._breaks(claim), *known]
        if self._solver.solve(self._asked, self.deadline, _CONFLICTS if soon else None):
            return None
        core = set(self._solver.core())
        return [other for on, other in known.items() if on in core and other != claim]

    def implying(self, claim: Property | Lemma, given: Iterable[Claim]) -> list[Claim] | None:
        """Return which of the `given` claims imply a property in one state; None if not soon."""
        known = {self._activation(c): c for c in given if not isinstance(c, Assertion)}
        lemma = self._as_lemma(claim)
        numbers = list(counted(lemma.sorts))
        parts = ((p, self._part(p.atom, tuple(numbers[i] for i in p.row))[0]) for p in lemma.parts)
        false = [literal if part.truth else -literal for part, literal in parts]
        off = [-on for on in self._on.values() if on not in known]
        if self._solver.solve([*off, *false, *known], self.deadline, _CONFLICTS):
            return None
        core = set(self._solver.core())
        return [other for on, other in known.items() if on in core]

    def shows(self, claim: Claim, given: Iterable[Claim], by: Action | None) -> bool:
        """Whether a counterexample to induction is found within the conflict limit."""
        return self.needed(claim, given, soon=True, by=by) is None and self.has_step

    def broken_among(self, claims: Sequence[Claim], given: Iterable[Claim]) -> Claim | None:
        """Return one of some claims that a step is soon found to break, where the `given` hold."""
        known = dict.fromkeys(map(self._activation, (*claims, *given)))
        off = [-on for on in self._on.values() if on not in known]
        chosen = {self._chooses(claim): claim for claim in claims}
        some = self._circuit.variable()
        self._solver.add([[-some, *chosen]])
        found = self._solver.solve([*off, *known, some], self.deadline, _BATCH_CONFLICTS)
        true = self._solver.model if found else ()
        self._solver.add([[-some]])
        return next((claim for literal, claim in chosen.items() if literal in true), None)

    def _chooses(self, claim: Claim) -> Literal:
        """Return a variable which implies that the step breaks a claim."""
        if claim not in self._choices:
            choice = self._choices[claim] = self._circuit.variable()
            self._solver.add([[-choice, literal] for literal in self._breaks(claim)])
        return self._choices[claim]

    @property
    def has_step(self) -> bool:
        """Whether the last query was satisfiable."""
        return bool(self._solver.model)

    def arises(self, atom: Atom) -> bool:
        """Whether a step from any state at all can make an atom true."""
        then, now = self._part(atom, tuple(counted(formal.sort for formal in atom.formals)))
        return self._solver.solve([-then, now], self.deadline)

    def breaking(self, claim: Claim, *, others: bool = True) -> CTI:
        """Return the counterexample that `needed` has just found, with a minimized state.

        `others`: whether to add further states from which the step breaks the claim.
        """
        true = self._solver.model
        true = self._minimized(true, self._core(claim, true))
        core, step = self._core(claim, true), self.transition.step(true)
        state, cells = self.transition.structure(true), self.transition.cells(core, true)
        question = [*self._asked, *self._chosen(true), *core]
        more = self._others(question, true) if others else ()
        blocks = partial(self._blocks, question)
        return CTI(state, cells, step, self.sizes, others=more, blocks=blocks)

    def _blocks(self, question: Clause, lemma: Lemma) -> bool:
        is_new, on = lemma not in self._on, self._activation(lemma)
        possible = self._solver.solve(
            [*(x for x in question if x != -on), on], self.deadline, _CONFLICTS
        )
        if possible and is_new:
            self.forget(lemma)
        return not possible

    def _others(self, question: Clause, true: frozenset[Literal]) -> tuple[Structure, ...]:
        """Return the states of further models, randomized to differ from the given one."""
        found, rows = [], {*self._rows}
        free = [x for x in self.transition.state if x not in rows or x in true]
        for _ in range(_OTHERS):
            self._solver.prefer([x if self._rng.random() < 0.3 else -x for x in free])
            self._solver.solve(question, self.deadline)
            found.append(self.transition.structure(self._solver.model))
        self._solver.prefer([-x for x in free if x in rows])
        return tuple(found)

    def _chosen(self, true: frozenset[Literal]) -> list[Literal]:
        """Return the literals of a model that select the step and the witnesses."""
        choices = map(self.transition.choice, self.transition.inputs.values())
        inputs = (x for choice in choices for _, x in choice)
        return [x for x in chain(inputs, *self._witnesses.values()) if x in true]

    def _core(self, claim: Claim, true: frozenset[Literal]) -> frozenset[Literal]:
        """Return literals of the state that suffice for the step and for the violation."""
        roots = [self.transition.guards[self.transition.step(true).action.name]]
        for literal in self._breaks(claim):
            cases = self._cases.get(abs(literal), [((), literal)])
            roots += [x if x in true else -x for other, x in cases if true.isdisjoint(other)]
        return self._circuit.reasons(roots, true, self.transition.state)

    def _minimized(self, true: frozenset[Literal], core: frozenset[Literal]) -> frozenset[Literal]:
        """Return a model with the same step and few rows: extra ones mislead generalization."""
        fixed = [
            *self._asked,
            *self._chosen(true),
            *core,
            *(-x for x in self._rows if x not in true),
        ]
        soft = [-x for x in self._rows if x in true and x not in core]
        while not self._solver.solve([*fixed, *soft], self.deadline):
            unmet = set(self._solver.core())
            soft.remove(next(wanted for wanted in soft if wanted in unmet))
        return self._solver.model
