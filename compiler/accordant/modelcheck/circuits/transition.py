"""The transition relation of a small instance as a Boolean circuit.

The action and its parameters are inputs, like the state. So the circuit grows with the rows of a
state and not with the number of steps, and rows of the next state are built on demand. With free
quorums, counters may have gaps too: a proof does not know that successors reach every value.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cached_property
from itertools import combinations
from typing import Final

from accordant.deadline import Deadline, OutOfTime, spend
from accordant.finite.domains import Row, Structure, Value
from accordant.model.formulas.forms import numbered, rename
from accordant.model.formulas.tags import padding_invariants
from accordant.model.system import Action, Forged, Model, Received, Requested, TimedOut
from accordant.model.term import (
    BOOL,
    Apply,
    Ite,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    forall,
    implication,
    symbols_of,
)
from accordant.modelcheck.circuits.ground import Choice, Formula, Grounder, Place, PlaceRow
from accordant.modelcheck.circuits.sat import Clause, Literal, SolvedCircuit
from accordant.modelcheck.sizes import Scope
from accordant.verdict import Step

Core = dict[tuple[Symbol, Row], Sequence[Value]]
"""Cells of a state, each with the values that it may have."""

MOST_VARIABLES: Final = 500_000
"""State variables of an instance. A message of 16 fields alone has 65,536 with two values each."""


class _Remembering(Grounder):
    """Expands a formula once for the same elements: a term of inputs has many cases."""

    remembers_all = True


class _Later[V](dict[PlaceRow, V]):
    """The table of a symbol after the step; a row is made when it is asked for."""

    def __init__(self, before: Grounder, formals: list[Var], value: Callable[[], V]) -> None:
        self._before, self._formals, self._value = before, formals, value

    def __missing__(self, row: PlaceRow) -> V:
        for formal, place in zip(self._formals, row, strict=True):
            self._before.bind(formal, place)
        found = self[row] = self._value()
        return found


class State:
    """Any state of an instance: its tables in `before`, and `clauses` that are true of every one.

    `state` are its variables.
    """

    def __init__(self, model: Model, scope: Scope) -> None:
        """Raises `OutOfTime` if the instance is too large."""
        self.model, self.scope, self.circuit = model, scope, SolvedCircuit()
        before = self.before = _Remembering(model, scope, self.circuit)
        for successor in model.counters.values() if scope.free_quorums else ():
            table = before.relations[successor]
            table.update((row, self.circuit.variable()) for row in table if table[row] > 0)
        mutable = [symbol for symbol in model.symbols if symbol.mutable]
        if sum(map(before.variables_of, mutable)) > MOST_VARIABLES:
            raise OutOfTime
        for symbol in mutable:
            before.add(symbol)
        self.state = range(2, self.circuit.count + 1)
        self.clauses: list[Clause] = [*before.rigid_constraints, *before.one_value_each(mutable)]
        self.clauses += [[before.closed(axiom.formula)] for axiom in model.axioms]
        for padding in padding_invariants(model):  # the grounder itself pads relations
            if any(s.mutable and s.result != BOOL for s in symbols_of(padding.formula)):
                self.clauses.append([before.closed(padding.formula)])

    def is_initial(self) -> Literal:
        """Return the literal that this is the initial state."""
        return self.circuit.conjunction(
            self.before.closed(forall(u.formals, equal(Apply(u.symbol, u.formals), u.value)))
            for u in self.model.initial
        )

    def structure(self, true: Collection[Literal]) -> Structure:
        """Return the state where some literals are true."""
        return self.before.structure(true)


class Transition(State):
    """The states `before` and `after` a step, and `clauses` that are true of every step.

    `taken` and `guards` have a literal for each action, by its name.
    """

    def __init__(self, model: Model, scope: Scope, deadline: Deadline) -> None:
        """Raises `OutOfTime`, also if the instance is too large."""
        super().__init__(model, scope)
        self.actions, before = model.actions, self.before
        self.inputs: dict[Symbol, Apply] = {}
        self._parameters = {action.name: self._inputs_of(action) for action in model.actions}
        self.taken = {action.name: before.closed(self._is(action)) for action in model.actions}
        self.guards: dict[str, Literal] = {}
        for action in model.actions:
            deadline.check()
            gates = self.circuit.count
            read = (implication(exists(c.variables, c.formula), c.formula) for c in action.contents)
            self.guards[action.name] = self.holds(action, conjunction((action.guard, *read)))
            spend(1e-4 * (self.circuit.count - gates))
        self.clauses += [[-taken, self.guards[name]] for name, taken in self.taken.items()]
        self.clauses += [[-one, -other] for one, other in combinations(self.taken.values(), 2)]
        self.clauses.append([*self.taken.values()])
        self.after = before.alike()
        for symbol in (symbol for symbol in model.symbols if symbol.mutable):
            self._update(symbol)

    def takes(self, action: Action) -> Literal:
        """Return that the action is taken, with first values in the columns of absent fields."""
        inputs, parts = self._parameters[action.name], [self.taken[action.name]]
        for present, column in absent_fields(action):
            (_, first), *_ = self.choice(inputs[column])
            parts.append(self.circuit.disjunction((self.before.closed(inputs[present]), first)))
        return self.circuit.conjunction(parts)

    def fails(self, action: Action, names: Collection[str] | None) -> Literal:
        """Return that one of the action's assertions with these names (None: any) is false."""
        asserted = (a.formula for a in action.assertions if names is None or a.name in names)
        return -self.holds(action, conjunction(asserted))

    def holds(self, action: Action, formula: Term) -> Literal:
        """Return the literal of a formula over the parameters of an action."""
        given = rename(formula, numbered("b"), self._parameters[action.name])
        return self.formula(given, self.before)()

    def formula(self, term: Term, ground: Grounder) -> Formula:
        """Compile a formula for the state `before` or `after` the step."""
        return ground.formula(term)

    def step(self, true: Collection[Literal]) -> Step:
        """Return the step that is taken where some literals are true."""
        action = next(a for a in self.actions if self.taken[a.name] in true)
        arguments = {
            parameter: self.before.carriers[parameter.sort][place]
            for parameter, term in self._parameters[action.name].items()
            for place, literal in self.choice(term)
            if literal in true
        }
        return Step(action, arguments)

    def cells(self, literals: Collection[Literal], true: Collection[Literal]) -> Core:
        """Return what some of the `true` literals say of the state before the step."""
        before, found = self.before, Core()
        for literal in literals:
            symbol, places = self._cells[abs(literal)]
            pairs = zip(symbol.arguments, places, strict=True)
            key = symbol, tuple(before.carriers[sort][place] for sort, place in pairs)
            choice = before.functions.get(symbol, {}).get(places, 0)
            if isinstance(choice, int):
                found[key] = [literal > 0]
                continue
            possible = [place for place, x in choice if x in literals]
            possible = possible or [place for place, x in choice if -x not in literals]
            found[key] = [before.carriers[symbol.result][place] for place in possible]
        return found

    @cached_property
    def _cells(self) -> dict[Literal, tuple[Symbol, PlaceRow]]:
        before = self.before
        found = {x: (s, row) for s, table in before.relations.items() for row, x in table.items()}
        for symbol, values in before.functions.items():
            for row, choice in values.items():
                found.update(
                    (x, (symbol, row)) for _, x in (() if isinstance(choice, int) else choice)
                )
        return found

    def choice(self, term: Term) -> Choice:
        """Return the values that an input may have, each with its literal."""
        found: Place | Choice = self.before.expression(term)()
        assert not isinstance(found, int)
        return found

    def _input(self, name: str, sort: Sort) -> Apply:
        symbol = Symbol(name, (), sort, mutable=True)
        if symbol not in self.inputs:
            self.inputs[symbol] = Apply(symbol, ())
            self.before.add(symbol)
            self.clauses += self.before.one_value_each([symbol])
        return self.inputs[symbol]

    def _is(self, action: Action) -> Term:
        return self._input(f"taken {action.name}", BOOL)

    def _inputs_of(self, action: Action) -> dict[Var, Term]:
        """Return inputs for the parameters. Actions share them, since only one is taken."""
        numbers = counted(parameter.sort for parameter in action.parameters)
        pairs = zip(action.parameters, numbers, strict=True)
        return {p: self._input(f"parameter {number}", p.sort) for p, number in pairs}

    def _update(self, symbol: Symbol) -> None:
        formals = [Var(f"row {i}", sort) for i, sort in enumerate(symbol.arguments)]
        value: Term = Apply(symbol, tuple(formals))
        for action in self.model.actions:
            for update in action.updates:
                if update.symbol == symbol:
                    given = self._parameters[action.name] | dict(
                        zip(update.formals, formals, strict=True)
                    )
                    value = Ite(self._is(action), rename(update.value, numbered("b"), given), value)
        before = self.before
        if symbol.result == BOOL:
            self.after.relations[symbol] = _Later(before, formals, before.formula(value))
        else:
            self.after.functions[symbol] = _Later(before, formals, before.expression(value))


def absent_fields(action: Action) -> Iterator[tuple[Var, Var]]:
    """Yield the parameters in optional fields, each after the one that says if it is present."""
    if isinstance(action.trigger, Received | Requested | TimedOut | Forged):
        free = {*action.parameters} - action.definitions.keys()
        for field in action.trigger.fields:
            if field.present is not None and field.present in free:
                yield from ((field.present, v) for v in field.variables if v in free)


def counted(sorts: Iterable[Sort]) -> Iterator[int]:
    """Yield for each sort the number of its earlier occurrences."""
    seen: Counter[Sort] = Counter()
    for sort in sorts:
        yield seen[sort]
        seen[sort] += 1
