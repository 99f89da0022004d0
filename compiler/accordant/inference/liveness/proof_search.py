"""Counterexample-guided search, in a small instance, for the steps that prove an `eventually`.

While some state satisfies all steps so far, the search adds a `never` step for an event that is
pending there. Houdini finds its condition among the atoms of that state. If a step can take the
event, the events that this step causes are tried first. If none succeeds, it adds a `shrinks` step
for each finite set that no step adds to: a ranking argument.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import chain, combinations_with_replacement, count
from typing import NamedTuple

from msgspec.structs import replace

from accordant.inference.liveness.atoms import Atoms
from accordant.inference.liveness.facts import ALWAYS, MEANWHILE, Facts, Layer
from accordant.inference.liveness.instance import Instance, Values, values_of
from accordant.inference.liveness.separation import Frame
from accordant.model.fairness import Fairness, row_of
from accordant.model.formulas import forms
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.sorts import OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Axiom, Eventuality, Model
from accordant.model.term import (
    TRUE,
    Apply,
    Equal,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    exists,
    forall,
    free_variables,
    negation,
    symbols_of,
)
from accordant.modelcheck.bmc.sat import TRUE_LITERAL, Literal
from accordant.modelcheck.instances.scope import Scope, Sizes
from accordant.prove.lemmas.spec_names import declared_names

_EVENTS = 40
"""How many events are tried in the search for one `never`."""


class Bounds(NamedTuple):
    """The sizes of an instance, and the most variables and literals of a lemma."""

    sizes: Sizes
    variables: int
    literals: int


BOUNDS = (
    Bounds(Sizes(3, 2, 4, 2, 2), 2, 5),
    Bounds(Sizes(3, 2, 5, 2, 3), 3, 6),
)
"""The bounds that are tried, in this order."""


class _Event(NamedTuple):
    """Any event of one kind, whose columns are the `witnesses`, and the atoms about it."""

    witnesses: list[Symbol]
    variables: list[Var]
    atom: Term
    pending: Literal
    ends: Literal
    parts: dict[Literal, tuple[Term, Term]]  # of the variables, and of the witnesses
    cone: list[int]


class Search:
    """The search for one claim of a model whose properties and `facts` are proved."""

    def __init__(
        self, model: Model, claim: Eventuality, facts: Sequence[Axiom], bounds: Bounds, seed: int
    ) -> None:
        self._model, self._claim, self._axioms = model, claim, facts
        own: dict[Var, Term] = {v: _constant(f"the {v.name}", v.sort) for v in claim.variables}
        names = [name for name, columns in claim.names for _ in range(columns)]
        constants = dict(zip(own.values(), names, strict=True))
        fairness = self._fairness = Fairness(model, claim, tuple(own.values()))
        self._tops = dict(self._maxima({*names, *declared_names(model)}))
        constants |= {top: top.symbol.name for top in self._tops}
        self._atoms, self._constants = Atoms(model, fairness, constants), constants
        fair = [symbol for symbol in fairness.symbols if not fairness.why_unfair(symbol)]
        rows = {s: [_constant(f"{v.name} of {s}", v.sort) for v in row_of(s)] for s in fair}
        added = (s for c in (*constants, *chain(*rows.values())) for s in symbols_of(c))
        known = [axiom.formula for axiom in (*model.axioms, *facts)]
        known += (one.formula for one in model.properties)
        scope = Scope(tuple(bounds.sizes.by_name(model).items()), (), free_quorums=True)
        whole = replace(model, symbols=(*model.symbols, *added))
        self._instance = Instance(whole, fairness, known, scope, seed)
        self._premise, self._goal = (forms.instantiate(f, own) for f in (claim.before, claim.after))
        self._layers = [*self._sampled(bounds.variables)]
        self._facts = Facts(self._instance, self._layers, own, bounds.literals)
        self._events = {symbol: self._event(symbol, row) for symbol, row in rows.items()}
        self._sets = {formula: self._set(formula) for formula in self._finite_sets()}

    def _maxima(self, taken: set[str]) -> Iterator[tuple[Apply, Term]]:
        """Yield a constant for each ordered type, and that no node's value is above it."""
        names = (name for n in count(1) if (name := f"top{n if n > 1 else ''}") not in taken)
        ordered = self._ordered_variables()
        for sort in dict.fromkeys(symbol.result for symbol in ordered):
            top = _constant(next(names), sort)
            yield top, conjunction(self._at_most(s, top) for s in ordered if s.result == sort)

    def _ordered_variables(self) -> list[Symbol]:
        """Return the variables of nodes whose greatest value matters: only on a stable network."""
        roles, stable = dict(self._model.role_sorts()), self._fairness.quiet_start != TRUE
        return [
            s
            for s in self._model.symbols
            if stable and s.kind == "variable" and s.result in self._model.orders
            if [a in roles for a in s.arguments] == [True]
        ]

    def _at_most(self, symbol: Symbol, bound: Term) -> Term:
        above = Apply(self._model.orders[symbol.result], (bound, Apply(symbol, row_of(symbol))))
        return forall(row_of(symbol), negation(above))

    def _witnesses(self, used: frozenset[Symbol]) -> Iterator[tuple[Sequence[Var], Term]]:
        """Yield what the conclusion may need by name: quorums that exist, and the greatest nodes.

        In an instance these are enumerated. The prover is slow to find the former, and knows of the
        latter only through `choose`.
        """
        fresh = forms.numbered("witness ")
        members = used & {quorum.member for quorum in self._model.quorums}
        for formula in (forms.rename(axiom.formula, fresh, {}) for axiom in self._axioms):
            match formula:
                case Quantified(kind="exists") if members & symbols_of(formula):
                    yield formula.variables, formula.body
        for symbol in self._ordered_variables():
            if symbol in used and symbol.arguments[0] not in self._model.singles:
                node = fresh(row_of(symbol)[0])
                yield (node,), self._at_most(symbol, Apply(symbol, (node,)))

    def _frames(self, sorts: Sequence[Sort], size: int) -> Iterator[list[Var]]:
        roles = dict(self._model.role_sorts())
        for row in combinations_with_replacement(sorts, size):
            if all(row.count(sort) == 1 or sort in roles for sort in row):
                yield [Var(f"{sort} {row[:n].count(sort)}", sort) for n, sort in enumerate(row)]

    def _sampled(self, size: int) -> Iterator[Layer]:
        """Yield the three kinds of lemma, each with samples of the states that it is about."""
        instance, fairness, model = self._instance, self._fairness, self._model
        before, goal = instance.before.closed, self._goal
        due, still = (TRUE_LITERAL,) * 2 if self._claim.always else self._both(negation(goal))
        up, quiet = before(fairness.up), before(fairness.quiet_start)
        bounded, tail = before(conjunction(self._tops.values())), instance.in_tail
        kinds = RoleSort, OrderedSort, OpaqueSort
        sorts = [
            d.sort for d in model.sorts if isinstance(d, kinds) and d.sort not in model.singles
        ]
        frames = next(f for n in range(size, -1, -1) if (f := [*self._frames(sorts, n)]))
        tops = {top.symbol for top in self._tops}

        def layer(one: Layer, states: Sequence[Values], without: set[Symbol]) -> Layer:
            samples = instance.joined(states)
            for row in frames if states else ():
                one.frames.append(Frame(instance, row, self._atoms.over(row, without), samples))
            return one

        states = instance.run(instance.initial_states(), False, TRUE_LITERAL)
        first = instance.initial, -tail
        yield layer(Layer("inductive", (-tail,), first), states, fairness.lossy | tops)
        first = due, before(self._premise)
        states = instance.run(instance.among(states, instance.gates.conjunction(first)), False, due)
        self._premise_stays = not any(instance.holds(-first[1], state) for state in states)
        waiting = Layer("meanwhile", (-tail, due, still), first)
        yield layer(waiting, () if self._premise_stays else states, fairness.lossy | tops)
        start = instance.gates.conjunction((due, up, quiet, bounded))
        stable = fairness.quiet_start != TRUE
        states = instance.run(instance.among(states, start), True, due) if stable else []
        yield layer(Layer("always", (tail, due, still, up), (start,)), states, set())

    def _both(self, formula: Term) -> tuple[Literal, Literal]:
        return self._instance.before.closed(formula), self._instance.after.closed(formula)

    def steps(self) -> list[str] | None:
        """Return the steps of a proof that is right in the instance, if one is found."""
        facts, closed = self._facts, self._instance.before.closed
        premise = facts.conjecture(MEANWHILE, self._premise) if self._premise_stays else None
        end = closed(negation(self._goal) if self._claim.always else self._fairness.quiet_start)
        self._shrinks(False)
        while True:
            if states := facts.example(facts.in_tail(end), learn=False):
                if not self._advance(states[0]):
                    return None
            elif (found := facts.support(facts.in_tail(end))) is not None:
                break
        used = frozenset[Symbol]().union(*(symbols_of(fact.formula) for fact in found))
        waiting = [fact for fact in found if fact.rank == MEANWHILE]
        text, lines = self._atoms.text, list[tuple[int, str]]()
        if not waiting and not (premise and self._premise == TRUE):
            lines.append((MEANWHILE, "meanwhile true"))
        for top, formula in self._tops.items():
            if top.symbol in used or any(fact.rank == ALWAYS for fact in found):
                lines.append((ALWAYS, text(f"choose {top.symbol}: {top.sort} where", (), formula)))
        shown = (fact for fact in found if fact is not premise or len(waiting) > 1)
        lines += ((fact.rank, text(fact.kind, fact.variables, fact.formula)) for fact in shown)
        if witnesses := [one for one in self._witnesses(used) if self._atoms.can_express(one[1])]:
            rows, parts = zip(*witnesses, strict=True)
            lines.append((facts.rank + 1, text("choose", [*chain(*rows)], conjunction(parts))))
        return [line for _, line in sorted(lines, key=lambda line: line[0])]

    def _advance(self, state: Values) -> bool:
        """Add a step or a lemma, since a state satisfies all so far. The cheap ways come first."""
        return (
            self._never(state, False)
            or self._shrinks(False)
            or self._facts.exclude(state, self._instance.stored)
            or self._never(state, True)
            or self._shrinks(True)
            or self._add_unsent()
            or self._facts.exclude(state, self._instance.inputs)
        )

    # --- `never` ---

    def _event(self, symbol: Symbol, row: Sequence[Apply]) -> _Event:
        instance, columns = self._instance, row_of(symbol)
        variables = [v for v in columns if not self._atoms.single(v.sort)]
        atom = Apply(symbol, tuple(self._atoms.single(v.sort) or v for v in columns))
        given: dict[Var, Term] = dict(zip(columns, row, strict=True))
        event = Apply(symbol, tuple(row))
        pending, stays = self._both(conjunction((event, self._fairness.awaited(event))))
        served = instance.after.closed(Apply(instance.served[symbol], event.arguments))
        without = {*self._fairness.symbols, *(s for s in self._model.symbols if s.is_history)}
        nodes = {c for c in self._constants if (c.sort, False) in self._model.role_sorts()}
        parts = dict[Literal, tuple[Term, Term]]()
        for part in (*self._atoms.over(variables, without), *self._goals()):
            used = part.arguments if isinstance(part, Apply) else ()
            if len(used) > 2 and nodes & {*used} and {*variables} & {*used}:
                continue  # there are many, and equations can say most of it
            now = instance.before.closed(closed := forms.instantiate(part, given))
            if abs(now) != TRUE_LITERAL and now not in parts:
                parts |= {now: (part, closed), -now: (negation(part), negation(closed))}
        same = {x for x, (part, _) in parts.items() if isinstance(part, Equal)}
        parts = dict(sorted(parts.items(), key=lambda x: (-x[0] in same) - (x[0] in same)))
        ends = instance.gates.disjunction((served, -stays))
        cone = instance.gates.cone([pending, *parts])
        return _Event(
            [witness.symbol for witness in row], variables, atom, pending, ends, parts, cone
        )

    def _goals(self) -> list[Term]:
        return [self._goal] * (self._claim.always and self._atoms.can_express(self._goal))

    def _pending(self, state: Values) -> Iterator[tuple[Symbol, tuple[Literal, ...]]]:
        """Yield the events of a state, each with the literals that are true of it."""
        instance = self._instance
        for symbol, event in self._events.items():
            rows = [row for row, cell in instance.before.relations[symbol].items() if state[cell]]
            every = (1 << len(rows)) - 1
            cells = {cell: every * state[cell] for cell in instance.inputs}
            for column, witness in enumerate(event.witnesses):
                for place, cell in enumerate(instance.cells(witness)):
                    cells[cell] = sum(1 << n for n, row in enumerate(rows) if row[column] == place)
            values = instance.gates.evaluate(event.cone if rows else (), values_of(cells, every))
            for n in (n for n in range(len(rows)) if values[event.pending] >> n & 1):
                yield symbol, tuple(x for x in event.parts if values[x] >> n & 1)

    def _never(self, state: Values, learn: bool) -> bool:
        """Add a `never` for an event of a state, or for one that prevents that."""
        todo = [*dict.fromkeys(self._pending(state))]
        for symbol, cube in (todo[n] for n in range(_EVENTS) if n < len(todo)):
            event, obstacles = self._events[symbol], list[Values]()
            if (kept := self._waiting_condition(event, cube, learn, obstacles)) is not None:
                self._add_never(event, kept)
                return True
            for other in reversed(obstacles):
                todo += [one for one in dict.fromkeys(self._pending(other)) if one not in todo]
        return False

    def _ends(self, event: _Event, cube: Sequence[Literal]) -> Literal:
        """Return that a step takes or postpones an event, or makes a literal about it false."""
        lost = (-self._instance.after.closed(event.parts[literal][1]) for literal in cube)
        return self._instance.gates.disjunction((event.ends, *lost))

    def _waiting_condition(
        self, event: _Event, cube: Sequence[Literal], learn: bool, obstacles: list[Values]
    ) -> Sequence[Literal] | None:
        """Return a few of the literals under which an event would wait forever (by Houdini).

        If there are none, the states of a step that ends the wait are added to the `obstacles`.
        """
        facts, needed = self._facts, list[Literal]()
        while True:
            ends = event.pending, self._ends(event, needed)
            if states := facts.example(facts.in_tail(*ends, *cube), learn):
                if not needed:
                    obstacles += states
                    return None
                after = self._instance.gates.evaluate(event.cone, states[1])
                cube, needed = [literal for literal in cube if after[literal]], []
            elif more := facts.fewest(facts.in_tail(*ends, *needed), cube):
                needed += more
            else:
                return needed

    def _add_never(self, event: _Event, cube: Sequence[Literal]) -> None:
        parts = event.atom, *(event.parts[literal][0] for literal in cube)
        assert isinstance(event.atom, Apply)
        fair = exists(event.variables, conjunction((*parts, self._fairness.awaited(event.atom))))
        literal = self._instance.gates.conjunction(self._both(negation(fair)))
        formula = exists_conjunction(event.variables, parts)
        self._facts.step(
            "never", (), formula, literal, (event.pending, self._ends(event, cube), *cube)
        )

    # --- `shrinks` and `always` ---

    def _finite_sets(self) -> Iterator[Term]:
        """Yield formulas that finitely many values of their free variables satisfy."""
        model, atoms = self._model, self._atoms
        roles = [role for role, single in model.role_sorts() if not single]
        without = {*self._fairness.symbols, *(s for s in model.symbols if s.is_history)}
        members = {quorum.member for quorum in model.quorums}
        yield from map(negation, self._goals())
        for row in (row for size in range(3, -1, -1) for row in self._frames(roles, size)):
            for atom in atoms.over(row, without):
                if free_variables(atom) == {*row} and symbols_of(atom).isdisjoint(members):
                    yield from (atom, negation(atom))
            singles = filter(None, map(atoms.single, model.singles))
            for low in atoms.values([*row, *self._constants, *singles]):
                for high in self._constants if low.sort in model.orders else ():
                    between, less = Var("between", low.sort), model.orders[low.sort]
                    if high.sort == low.sort:
                        pairs = (between, low), (high, between)
                        yield conjunction(negation(Apply(less, pair)) for pair in pairs)

    def _set(self, formula: Term) -> tuple[list[Var], Literal, Literal]:
        """Return the variables of a set, that a step adds to it, and that one takes from it."""
        row, instance = sorted(free_variables(formula), key=str), self._instance
        now, then = instance.before.formula(formula), instance.after.formula(formula)
        pairs = [(now(), then()) for _ in instance.bindings(row, instance.before, instance.after)]
        some, both = instance.gates.disjunction, instance.gates.conjunction
        return row, some(both((-a, b)) for a, b in pairs), some(both((a, -b)) for a, b in pairs)

    def _shrinks(self, learn: bool) -> bool:
        """Add the sets that no step adds to, but some step takes from."""
        facts, gates, number = self._facts, self._instance.gates, self._facts.rank
        for formula, (row, grows, loses) in self._sets.items():
            if learn and facts.core(facts.in_tail(loses)) is None:
                facts.example(facts.in_tail(grows))
            if facts.core(facts.in_tail(grows)) is None:
                continue
            if facts.core(facts.in_tail(loses)) is None:
                constant = gates.conjunction((-grows, -loses))
                facts.step("shrinks", row, formula, constant, (grows,))
        return facts.rank > number

    def _add_unsent(self) -> bool:
        """Add the messages that are no longer sent, in a tail that begins without any."""
        facts, number = self._facts, self._facts.rank
        quiet = self._instance.before.closed(self._fairness.quiet_start)
        for event in self._events.values() if quiet != TRUE_LITERAL else ():
            formula = negation(exists(event.variables, event.atom))
            now, then = self._both(formula)
            broken = (quiet, -now), (now, -then)
            is_new = facts.core(facts.in_tail(-now)) is None
            if is_new and not any(facts.example(facts.in_tail(*literals)) for literals in broken):
                facts.step("always", (), formula, now, *broken)
        return facts.rank > number


def _constant(name: str, sort: Sort) -> Apply:
    return Apply(Symbol(name, (), sort, mutable=False), ())
