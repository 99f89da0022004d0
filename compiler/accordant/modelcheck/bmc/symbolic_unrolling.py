"""The unrolling of a model's steps in one circuit (see `symbolic`).

A step has a literal for each action, of which one at most is true. Parameters are free values that
the actions share, so an integer input is one unknown of the solver and can have any size.

A *round* is a sequence of optional steps, one for each action, so that long executions need few
rounds (serial steps, in Dubrovin, Junttila and Heljanko: Exploiting Step Semantics for Efficient
Bounded Model Checking of Asynchronous Systems, 2012). Each step is taken in the state after the one
before it, so every solution is an execution; and an execution of n steps fits in n rounds.
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from itertools import combinations

from msgspec import structs

from accordant.deadline import Deadline
from accordant.model.formulas.substitute import substitute
from accordant.model.sorts import IntegerSort
from accordant.model.system import Action, Model, Quantity, Ticked, Update, quantities
from accordant.model.term import Apply, Sort, Symbol, Term, Var, exists
from accordant.modelcheck.bmc.sat import TRUE_LITERAL, Literal
from accordant.modelcheck.bmc.smt import Node
from accordant.modelcheck.bmc.symbolic import Cell, SymbolicGrounder, plain
from accordant.modelcheck.bmc.symbolic_domains import has_spans
from accordant.modelcheck.bmc.transition import absent_fields
from accordant.modelcheck.instances.scope import Scope
from accordant.verdict import Step


class Layer:
    """One step from a state, or none. `fires`: by the action's name, whether it is taken.

    The step is one of `actions`, if these are given.
    """

    def __init__(self, before: SymbolicGrounder, actions: Sequence[Action] | None = None) -> None:
        self._ground = ground = before.alike()
        self._shared: dict[tuple[Sort, int], Cell] = {}
        self._arguments: dict[str, dict[Var, Cell]] = {}
        self._assertions: dict[tuple[str, str], Term] = {}
        actions = self._actions = ground.model.actions if actions is None else actions
        circuit = ground.circuit
        self.fires = {action.name: circuit.variable() for action in actions}
        circuit.require([-one, -other] for one, other in combinations(self.fires.values(), 2))
        self.active = circuit.disjunction(self.fires.values())
        updates = [(self.fires[a.name], update) for a in actions for update in self._add(a)]
        self.after = ground.updated(updates)

    def _add(self, action: Action) -> list[Update]:
        """Let the action's literal imply its guard; return its updates."""
        ground, definitions = self._ground, action.definitions
        names: dict[Var, Term] = {}

        def name(variable: Var, cell: Cell) -> None:
            symbol = Symbol(f"{variable.name} in {action.name}", (), variable.sort, mutable=True)
            ground.set_table(symbol, lambda row: cell)
            names[variable] = Apply(symbol, ())

        arguments = self._arguments[action.name] = {}
        used = Counter[Sort]()
        # A limit on one of its ranges must not restrict the inputs of other actions.
        shared = {} if has_spans(action) else self._shared
        for parameter in (p for p in action.parameters if p not in definitions):
            used[parameter.sort] += 1
            key = (parameter.sort, used[parameter.sort])
            if key not in shared:
                shared[key] = ground.new_cell(parameter.sort)
            arguments[parameter] = shared[key]
            name(parameter, shared[key])
        required = [  # the columns of a field that is none have their first values
            [plain(arguments[present]), ground.same(v.sort, arguments[v], ground.blank(v.sort))]
            for present, v in absent_fields(action)
        ]
        for content in action.contents:
            if content.value is not None:
                name(content.variables[0], ground.value(substitute(content.value, names)))
                continue
            some = ground.closed(substitute(exists(content.variables, content.formula), names))
            required.append([-some, ground.closed(substitute(content.formula, names))])
        required.append([ground.closed(substitute(action.guard, names))])
        ground.circuit.require([-self.fires[action.name], *clause] for clause in required)
        for assertion in action.assertions:
            self._assertions[action.name, assertion.name] = substitute(assertion.formula, names)
        return [structs.replace(u, value=substitute(u.value, names)) for u in action.updates]

    def fails(self, name: str | None) -> Literal:
        """Return the literal that the step breaks an assertion of that name (None: any)."""
        ground = self._ground
        return ground.circuit.disjunction(
            ground.circuit.conjunction((self.fires[action], -ground.closed(formula)))
            for (action, assertion), formula in self._assertions.items()
            if name in (None, assertion)
        )

    def step(self) -> Step | None:
        """Return the step of the last solution, without its definitions; None if there is none."""
        ground = self._ground
        for action in self._actions:
            if self.fires[action.name] in ground.circuit.assignment.true:
                cells = self._arguments[action.name].items()
                return Step(action, {v: ground.element(v.sort, cell) for v, cell in cells})
        return None

    def tick(self) -> Node | None:
        """Return the nanoseconds that pass, if the step of the last solution is a tick."""
        step = self.step()
        if step is None or not isinstance(step.action.trigger, Ticked):
            return None
        return plain(self._arguments[step.action.name][step.action.trigger.amount])

    def first_elements(self) -> list[Literal]:
        """Return the values of the finite parameters of the last solution's step, least first."""
        step = self.step()
        cells = {} if step is None else self._arguments[step.action.name]
        return [x for cell in cells.values() if not isinstance(cell, int) for _, x in cell]

    def unknowns(self) -> list[Node]:
        """Return the integers in the parameters of the step of the last solution."""
        step = self.step()
        cells = {} if step is None else self._arguments[step.action.name]
        inside = self._ground.collections.unknowns
        return [node for variable, cell in cells.items() for node in inside(variable.sort, cell)]


class SymbolicUnrolling:
    """States with layers between them. The `first` is the initial state, or else any.

    `deadline` limits the grounding, which continues whenever a new formula is read in a state.
    """

    def __init__(self, model: Model, scope: Scope, from_initial: bool, deadline: Deadline) -> None:
        self.scope, self.deadline = scope, deadline
        rigid = self.rigid = SymbolicGrounder(model, scope, lambda: self.deadline)
        self.circuit = rigid.circuit
        self.first = rigid.initial() if from_initial else rigid.arbitrary()
        self._layers: list[Layer] = []
        self._rounds: list[Layer] = []

    def layer(self, number: int) -> Layer:
        """Return a step, counted from 0. It is taken only if the one before it is."""
        while len(self._layers) <= number:
            layer = Layer(self.after(self._layers))
            self.circuit.require([-layer.active, last.active] for last in self._layers[-1:])
            self._layers.append(layer)
        return self._layers[number]

    def rounds(self, number: int) -> list[Layer]:
        """Return the steps of so many rounds from the first state, apart from those of `layer`."""
        actions, steps = self.rigid.model.actions, self._rounds
        while len(steps) < number * len(actions):
            steps.append(Layer(self.after(steps), [actions[len(steps) % len(actions)]]))
        return steps[: number * len(actions)]

    def after(self, layers: Sequence[Layer]) -> SymbolicGrounder:
        """Return the state after some steps from the first one."""
        return layers[-1].after if layers else self.first

    def follow(self, actions: Iterable[Action]) -> list[Layer]:
        """Append a layer for each action, in which it is taken or nothing happens."""
        first = len(self._layers)
        for action in actions:
            self._layers.append(Layer(self.after(self._layers), (action,)))
        return self._layers[first:]


def broken(unrolling: SymbolicUnrolling, layers: Sequence[Layer], name: str | None) -> Literal:
    """Return that `name` is violated after the layers, or in the last step that they take."""
    circuit, state, is_last = unrolling.circuit, unrolling.after(layers), TRUE_LITERAL
    cases = [-state.closed(p.formula) for p in state.model.properties if name in (None, p.name)]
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
