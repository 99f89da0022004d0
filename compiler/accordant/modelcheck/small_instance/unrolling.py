"""The unrolling of a model's steps in one instance.

A step has a literal for each action, of which one at most is true. Parameters are free values that
the actions share, so an integer input is one unknown of the solver and can have any size.

A *round* is a sequence of optional steps, one for each action, so that long executions need few
rounds (serial steps, in Dubrovin, Junttila and Heljanko: Exploiting Step Semantics for Efficient
Bounded Model Checking of Asynchronous Systems, 2012). Each step is taken in the state after the one
before it, so every solution is an execution; and an execution of n steps fits in n rounds.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, combinations

from accordant.deadline import Deadline
from accordant.model.formulas.forms import Names
from accordant.model.formulas.tags import well_formed
from accordant.model.layout import Leaf
from accordant.model.sorts import IntegerSort
from accordant.model.system import Action, Model, Quantity, Ticked, quantities
from accordant.model.term import (
    Sort,
    Term,
    Var,
    conjunction,
)
from accordant.modelcheck.circuits import TRUE_LITERAL, Literal, Node, absent_fields
from accordant.modelcheck.sizes import Scope, longest
from accordant.modelcheck.small_instance.instance import Instance
from accordant.modelcheck.small_instance.states import Change, State, Updated
from accordant.modelcheck.small_instance.values import Cell, Drawn
from accordant.verdict import Step

type _Inputs = dict[tuple[Sort, int], tuple[Cell, Drawn]]


class Move:
    """An action with unknown arguments in some state. `enabled` is the literal of its guard.

    Actions that are never taken together can share their `inputs`.
    """

    def __init__(self, before: State, action: Action, inputs: _Inputs) -> None:
        self.before = before
        self.action = action
        self.arguments: dict[Var, Cell] = {}
        self.drawn = Drawn()
        self._draw(inputs)
        instance, values = before.instance, before.instance.values
        mark = len(instance.limits)
        for content in action.contents:
            self._read(content.variables, content.formula, content.value)
        self._limits = instance.limits[mark:]
        del instance.limits[mark:]
        blank = (  # the columns of a field that is none have their first values
            (self.arguments[present], values.equal(v.sort, self.arguments[v], values.blank(v.sort)))
            for present, v in absent_fields(action)
            if v in self._chosen
        )
        forms = (
            well_formed(
                values.collections, Leaf(v.sort), (v,), Names([p.name for p in action.parameters])
            )
            for v in self._chosen
        )
        guard = before.holds(conjunction((action.guard, *forms)), self.arguments)
        circuit = instance.circuit
        self.enabled = circuit.conjunction((guard, *self._limits, *map(circuit.disjunction, blank)))

    def _draw(self, inputs: _Inputs) -> None:
        read = {variable for content in self.action.contents for variable in content.variables}
        self._chosen = [parameter for parameter in self.action.parameters if parameter not in read]
        used = Counter[Sort]()
        for parameter in self._chosen:
            used[parameter.sort] += 1
            if (key := (parameter.sort, used[parameter.sort])) not in inputs:
                drawn = Drawn()
                inputs[key] = self.before.instance.values.free(parameter.sort, drawn), drawn
            self.arguments[parameter], drawn = inputs[key]
            self.drawn.flags += drawn.flags
            self.drawn.unknowns += drawn.unknowns

    def _read(self, variables: tuple[Var, ...], formula: Term, value: Term | None) -> None:
        """Give the variables of a content the one row that it has, if any."""
        before, values = self.before, self.before.instance.values
        if value is not None:
            self.arguments[variables[0]] = before.value(value, self.arguments)
            return
        sorts = [variable.sort for variable in variables]
        found = tuple(map(values.blank, sorts))
        for there, row in before.instance.joins.solutions(
            before, variables, formula, self.arguments
        ):
            found = values.choose_row(sorts, there, row, found)
        self.arguments.update(zip(variables, found, strict=True))

    def changes(self, taken: Literal = TRUE_LITERAL) -> Iterator[Change]:
        """Yield its updates."""
        return (Change(taken, update, self.arguments) for update in self.action.updates)

    def step(self) -> Step:
        """Return the step as it is in the last solution, without what it reads from the state."""
        solved = self.before.instance.values.solved
        return Step(self.action, {v: solved(v.sort, self.arguments[v]) for v in self._chosen})

    @property
    def tick(self) -> Node | None:
        """The nanoseconds that pass, if it is a tick."""
        trigger = self.action.trigger
        return self.arguments[trigger.amount] if isinstance(trigger, Ticked) else None


class Layer:
    """One step from a state, or none. `fires`: by the action's name, whether it is taken."""

    def __init__(self, before: State, actions: Sequence[Action]) -> None:
        self._circuit = circuit = before.instance.circuit
        inputs: _Inputs = {}
        self._moves = {circuit.variable(): Move(before, action, inputs) for action in actions}
        self.fires = {move.action.name: taken for taken, move in self._moves.items()}
        circuit.require([-one, -other] for one, other in combinations(self._moves, 2))
        circuit.require([-taken, move.enabled] for taken, move in self._moves.items())
        self.active = circuit.disjunction(self._moves)
        changes = chain.from_iterable(move.changes(taken) for taken, move in self._moves.items())
        self.after = Updated(before, changes, before.instance.values.rows)

    def fails(self, name: str | None) -> Literal:
        """Return the literal that the step breaks an assertion of that name (None: any)."""
        return self._circuit.disjunction(
            self._circuit.conjunction((taken, move.before.fails(one.formula, move.arguments)))
            for taken, move in self._moves.items()
            for one in move.action.assertions
            if name in (None, one.name)
        )

    @property
    def move(self) -> Move | None:
        """What is taken in the last solution."""
        return next(
            (one for taken, one in self._moves.items() if self._circuit.is_true(taken)), None
        )


def moves_of(layers: Iterable[Layer]) -> list[Move]:
    """Return what some layers take in the last solution."""
    return [move for layer in layers if (move := layer.move) is not None]


class Unrolling:
    """The initial state of an instance, and further states with layers between them."""

    def __init__(self, model: Model, scope: Scope, deadline: Deadline) -> None:
        self.instance = Instance(model, scope, longest(model), deadline)
        self.circuit = self.instance.circuit
        self._layers: list[Layer] = []
        self._rounds: list[Layer] = []

    def layer(self, number: int) -> Layer:
        """Return a step, counted from 0. It is taken only if the one before it is."""
        while len(self._layers) <= number:
            layer = Layer(self.after(self._layers), self.instance.model.actions)
            self.circuit.require([-layer.active, last.active] for last in self._layers[-1:])
            self._layers.append(layer)
        return self._layers[number]

    def rounds(self, number: int) -> list[Layer]:
        """Return the steps of so many rounds from the first state, apart from those of `layer`."""
        actions, steps = self.instance.model.actions, self._rounds
        while len(steps) < number * len(actions):
            steps.append(Layer(self.after(steps), [actions[len(steps) % len(actions)]]))
        return steps[: number * len(actions)]

    def after(self, layers: Sequence[Layer]) -> State:
        """Return the state after some steps from the first one."""
        return layers[-1].after if layers else self.instance.initial

    def follow(self, actions: Iterable[Action]) -> list[Layer]:
        """Append a layer for each action, in which it is taken or nothing happens."""
        first = len(self._layers)
        for action in actions:
            self._layers.append(Layer(self.after(self._layers), (action,)))
        return self._layers[first:]

    def broken(self, layers: Sequence[Layer], name: str | None) -> Literal:
        """Return that `name` is violated after the layers, or in the last step that they take."""
        circuit, state, is_last = self.circuit, self.after(layers), TRUE_LITERAL
        claims = self.instance.model.properties
        cases = [state.fails(claim.formula) for claim in claims if name in (None, claim.name)]
        for layer in reversed(layers):
            cases.append(circuit.conjunction((layer.fails(name), is_last)))
            is_last = circuit.conjunction((is_last, -layer.active))
        return circuit.disjunction(cases)


def with_free_parameters(model: Model, scope: Scope) -> Scope:
    """Return the scope without the integer parameters, if the solver can choose them.

    It can if the axioms say all that is assumed of them, and no quorum or fault bound uses them.
    """
    integers = {
        Quantity("parameter", symbol.declared)
        for declaration in model.sorts_of(IntegerSort)
        for symbol in declaration.parameters
    }
    bounds = (*(q.threshold for q in model.quorums), *(b.limit for b in model.byzantine))
    assumed = [set(quantities(assumption.condition)) for assumption in model.assumptions]
    if any(not integers.isdisjoint(quantities(bound)) for bound in bounds) or any(
        some & integers and some - integers for some in assumed
    ):
        return scope
    kept = (pair for pair in scope.parameters if Quantity("parameter", pair[0]) not in integers)
    return replace(scope, parameters=tuple(kept))
