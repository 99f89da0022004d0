"""The successor relation on finite states: the enabled steps, and the state after each.

A `Machine` compiles each action or property on first use, and there is one per model object. It
computes the model's semantics independently of the code generator.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from math import prod
from typing import Final

from accordant.deadline import spend
from accordant.finite.domains import (
    Met,
    Row,
    Structure,
    Value,
    canonical,
    computed_sorts,
    each_row,
    extended,
    grown_rows,
    rigid_structure,
    size_of,
    sized_carriers,
)
from accordant.finite.fast import Compiled, known_sizes
from accordant.finite.reference import carrier, evaluate, table_rows
from accordant.finite.steps.effects import Occurrences
from accordant.finite.steps.initial import Initial
from accordant.finite.steps.inputs import StructuredInputs, Values, assignments
from accordant.finite.steps.programs import programs_for
from accordant.finite.steps.stepping import Change, Guard, Updates
from accordant.finite.steps.ticks import Ticks
from accordant.model.system import Action, Model, Ticked
from accordant.model.term import BOOL, FALSE, Sort, Symbol, Term, Var, free_among, free_variables

__all__ = [
    "Machine",
    "apply",
    "enabled",
    "extend",
    "initial_structure",
    "machine",
    "rigid_structure",
    "sized_carriers",
    "successors",
]

_STEPS: Final = 1000
"""The most combinations enumerated at once for parameters that the guard does not mention."""

_VALUES: Final = 100
"""The same for inputs that hold lists, maps or variants; other inputs multiply them."""

_LOOPS: Final = 10
"""The most such parameters that become loops of the compiled guard; Python nests 20."""

_INPUT_WORK: Final = 2e-5
"""The work for trying one value of a large input, whether the guard accepts it or not."""

Successor = tuple[Action, Mapping[Var, Value], Structure]


class Machine:
    """A model made executable.

    Not to be shared between threads: the indexes follow the structure last seen.
    """

    def __init__(self, model: Model) -> None:
        self.model = model
        self._sizes = known_sizes(model)
        self.programs = programs_for(self._sizes)
        self._indexes = self.programs.indexes
        self._guards: dict[tuple[str, tuple[Var, ...]], Guard] = {}
        # By action and known parameters, where these leave nothing to enumerate in any structure.
        self._direct: dict[tuple[object, ...], tuple[Guard, tuple[Var, ...]]] = {}
        self._free: dict[str, tuple[Var, ...]] = {}
        self._inputs: dict[str, StructuredInputs] = {}
        self._updates: dict[str, Updates] = {}
        self._effects: dict[str, tuple[Occurrences, ...]] = {}
        self.initial = Initial(model, self._indexes, self._sizes)
        self._assertions: dict[str, dict[str, Compiled]] = {}
        self._properties: dict[str, Compiled] | None = None
        self._closed: dict[Term, Compiled] = {}
        self._ticks: Ticks | None = None

    def compile(self, term: Term, parameters: Sequence[Var] = ()) -> Compiled:
        """Compile any term; it shares its indexes with the rest of the machine."""
        return self.programs.formula(term, tuple(parameters))

    def holds(self, formula: Term, structure: Structure) -> bool:
        """Evaluate a closed formula, which is compiled only once."""
        if formula not in self._closed:
            self._closed[formula] = self.compile(formula)
        return bool(self._closed[formula](structure))

    def effects(self, action: Action) -> tuple[Occurrences, ...]:
        """Return the effects of an action, compiled."""
        if action.name not in self._effects:
            self._effects[action.name] = tuple(
                Occurrences(effect, action.parameters, self._indexes, self._sizes)
                for effect in action.effects
            )
        return self._effects[action.name]

    def outputs(
        self, action: Action, before: Structure, arguments: Mapping[Var, Value]
    ) -> Iterator[tuple[str, Row]]:
        """Yield the name and the fields of each output of a step, even if no history records it."""
        hidden = self.model.hidden_outputs
        for index, effect in enumerate(action.effects):
            if effect.kind == "output" and effect.name not in hidden:
                given = tuple(arguments[parameter] for parameter in action.parameters)
                for fields, _ in self.effects(action)[index](before, given):
                    yield effect.name, fields

    @property
    def properties(self) -> Mapping[str, Compiled]:
        """The properties of the model by name, compiled."""
        if self._properties is None:
            self._properties = {p.name: self.compile(p.formula) for p in self.model.properties}
        return self._properties

    def assertions(self, action: Action) -> Mapping[str, Compiled]:
        """Return the assertions of an action by name, compiled for its parameters, in order."""
        compiled = self._assertions.get(action.name)
        if compiled is None:
            compiled = {
                a.name: self.compile(a.formula, action.parameters) for a in action.assertions
            }
            self._assertions[action.name] = compiled
        return compiled

    def guard(self, action: Action, known: Collection[Var]) -> Guard:
        """Return the guard of an action, compiled for the parameters that are `known`."""
        ordered = tuple(parameter for parameter in action.parameters if parameter in known)
        key = (action.name, ordered)
        guard = self._guards.get(key)
        if guard is None:
            guard = self.programs.guard(action, ordered)
            self._guards[key] = guard
        return guard

    def updates(self, action: Action) -> Updates:
        """Return the updates of an action, compiled."""
        updates = self._updates.get(action.name)
        if updates is None:
            updates = self.programs.updates(action.updates, action.parameters)
            self._updates[action.name] = updates
        return updates

    def ticks(self, action: Action) -> Ticks:
        """Return the selection of the ticks, given their action."""
        if self._ticks is None:
            self._ticks = Ticks(self.model, action, self._indexes, self._sizes)
        return self._ticks

    def enabled(
        self, action: Action, structure: Structure, known: Mapping[Var, Value]
    ) -> Iterator[Mapping[Var, Value]]:
        """Yield the assignments of the action's parameters that extend `known`; see `enabled`."""
        key = (action.name, *known)
        if (direct := self._direct.get(key)) is not None:
            guard, given = direct
            for row in guard(structure, map(known.__getitem__, given)):
                yield dict(zip(action.parameters, row, strict=True))
            return
        if isinstance(action.trigger, Ticked) and action.trigger.amount not in known:
            bounded = (layout := self.model.clocks) and (layout.bounded or layout.skew)
            ticks = self.ticks(action)(structure)
            for tick in (row for row in ticks if known.items() <= row.items()):
                yield from self.enabled(action, structure, tick) if bounded else (tick,)
            return
        if large := self.large_inputs(action, structure, known.keys()):
            for inputs in assignments(large):
                spend(_INPUT_WORK)
                yield from self.enabled(action, structure, {**known, **inputs})
            return
        choices = self.choices(action, structure, known.keys())
        if choices:
            rows: list[Mapping[Var, Value]] = []
            dependent = any(free_among(choices, value) for value in action.definitions.values())
            for values in each_row(*choices.values()):
                chosen = dict(zip(choices, values, strict=True))
                if not rows or dependent:  # else the other parameters are the same for all
                    rows = list(self.enabled(action, structure, {**known, **chosen}))
                if not rows:
                    return
                yield from ({**row, **chosen} for row in rows)
            return
        guard = self.guard(action, known.keys())
        given = tuple([p for p in action.parameters if p in known])
        free = self._free.get(action.name, ())
        if known.keys() >= set(free) and not self._inputs[action.name].values(structure, known):
            self._direct[key] = guard, given
        for row in guard(structure, map(known.__getitem__, given)):
            yield dict(zip(action.parameters, row, strict=True))

    def large_inputs(self, action: Action, structure: Structure, known: Collection[Var]) -> Values:
        """Return the values of the inputs that hold lists, maps or variants, if they are many."""
        inputs = self._inputs.get(action.name)
        if inputs is None:
            inputs = self._inputs[action.name] = StructuredInputs(self.model, action)
        values = inputs.values(structure, known)
        return values if values and prod(rows.size for _, rows in values) > _VALUES else ()

    def choices(
        self, action: Action, structure: Structure, known: Collection[Var]
    ) -> Mapping[Var, tuple[Value, ...]]:
        """Return the values of the parameters that the guard does not mention, if there are many.

        With few combinations the result is empty, since it is faster to enumerate them in the
        guard.
        """
        if isinstance(action.trigger, Ticked):
            return {}
        free = self._free.get(action.name)
        if free is None:
            options = (content.formula for content in action.contents if content.value is None)
            said = {v for content in action.contents for v in content.variables}
            said.update(*map(free_variables, action.unfolded(action.guard, *options)))
            free = self._free[action.name] = tuple(p for p in action.parameters if p not in said)
        values = {p: carrier(structure, p.sort) for p in free if p not in known} if free else {}
        many = len(values) > _LOOPS or prod(map(size_of, values.values())) > _STEPS
        return values if many else {}

    def apply(
        self, action: Action, structure: Structure, arguments: Mapping[Var, Value]
    ) -> Structure:
        """Return the state after the action; see `apply`."""
        values = tuple([arguments[parameter] for parameter in action.parameters])
        return self.updates(action)(structure, values)

    def changes(
        self, action: Action, structure: Structure, arguments: Mapping[Var, Value]
    ) -> Mapping[Symbol, Change]:
        """Return what the action changes of each symbol; the structure stays as it is."""
        values = tuple(map(arguments.__getitem__, action.parameters))
        return self.updates(action).changes(structure, values)

    def successors(self, structure: Structure) -> Iterator[Successor]:
        """Yield every possible step and the state after it."""
        for action in self.model.actions:
            for arguments in self.enabled(action, structure, {}):
                yield action, arguments, self.apply(action, structure, arguments)


@dataclass(frozen=True)
class _Identity:
    """A key that compares by identity, since comparing whole models would be slow."""

    model: Model = field(compare=False)
    number: int

    def __hash__(self) -> int:
        return self.number


@lru_cache(maxsize=32)
def _machine(key: _Identity) -> Machine:
    return Machine(key.model)


def machine(model: Model) -> Machine:
    """Return the machine of a model; the same one for the same object."""
    # The cached key holds the model, so the number is not used again while it is there.
    return _machine(_Identity(model, id(model)))


def enabled(
    model: Model, action: Action, structure: Structure, known: Mapping[Var, Value]
) -> Iterator[Mapping[Var, Value]]:
    """Yield every assignment of the action's parameters that extends `known` and satisfies
    the guard, each once, in an order that the carriers determine.

    The contents of options are what the structure says; where there is no content they are
    the first elements of their carriers, unless `known` has others. Of ticks without a given
    amount there is a selection; see `ticks`.
    """
    return machine(model).enabled(action, structure, known)


def apply(
    model: Model, action: Action, structure: Structure, arguments: Mapping[Var, Value]
) -> Structure:
    """Return the state after the action, all updates made at once.

    `arguments` gives every parameter. Whether the guard holds is not looked at. What does not
    change is the same object as before.
    """
    return machine(model).apply(action, structure, arguments)


def successors(model: Model, structure: Structure) -> Iterator[Successor]:
    """Yield every possible step of a state, with its arguments and the state after it."""
    return machine(model).successors(structure)


def initial_structure(model: Model, rigid: Structure) -> Structure:
    """Return the initial state over the carriers and rigid symbols of `rigid`."""
    relations = dict(rigid.relations)
    functions = dict(rigid.functions)
    for update in model.initial:
        if update.value == FALSE:  # as histories are, which can have very many rows
            relations[update.symbol] = frozenset()
            continue
        computed = not computed_sorts(model).isdisjoint(update.symbol.arguments)
        # Its rows need not be within the ranges, and four columns of 40 values have millions.
        if (computed or len(update.formals) > 2) and update.symbol.result == BOOL:
            relations[update.symbol] = frozenset(
                machine(model).initial.below(rigid, update.symbol, ())
            )
            continue
        sparse = [formal for formal in update.formals if update.symbol.is_sparse_in(formal.sort)]
        if update.symbol.lists or (sparse and not free_among(sparse, update.value)):
            # Only the default is stored. A key of eight integers has far too many rows to list.
            functions[update.symbol] = machine(model).initial.below(rigid, update.symbol, ())
            continue
        every = list(table_rows(rigid, update.symbol))
        if every and not free_variables(update.value):
            rows = dict.fromkeys(every, evaluate(update.value, rigid, {}))
        else:
            rows = {
                row: evaluate(update.value, rigid, dict(zip(update.formals, row, strict=True)))
                for row in every
            }
        if update.symbol.result == BOOL:
            relations[update.symbol] = frozenset(row for row, holds in rows.items() if holds)
        else:
            functions[update.symbol] = canonical(update.symbol, rows)
    return Structure(rigid.carriers, relations, functions)


def extend(
    model: Model,
    structure: Structure,
    sort: Sort,
    element: Value,
    position: int | None = None,
    *,
    owner: Value | None = None,
    constants: Mapping[Symbol, Mapping[Row, Value] | Collection[Row]] | None = None,
) -> Structure:
    """Return the structure with one more element in the carrier of a sort that can grow.

    An ordered element goes to `position` (the end if None) and belongs to `owner`. A set is the
    frozenset of its rows, and a quorum of non-node values that of its members. Mutable symbols get
    their initial values at the new rows, as if the element had been there unused from the start
    (but see `sweeps`). `constants` gives the new rows of rigid symbols that the sorts do not
    define.

    Raises `ValueError` for a sort that cannot grow, a duplicate, a second zero, a missing owner, or
    a counter that would not grow at its end.
    """
    if element in structure.carriers[sort]:
        raise ValueError(f"{element!r} is in the sort {sort} already")
    place, defined = grown_rows(model, structure, sort, element, position, owner)
    elements = structure.carriers[sort]
    carriers = dict(structure.carriers)
    carriers[sort] = (*elements[:place], element, *elements[place:])
    relations = dict(structure.relations)
    functions = dict(structure.functions)
    less = model.orders.get(sort)
    if less is not None:
        relations[less] = extended(relations[less], elements, element, place)

    def add(symbol: Symbol, rows: Mapping[Row, Value] | Collection[Row]) -> None:
        if symbol.result == BOOL:
            relations[symbol] = relations[symbol] | frozenset(rows)
        else:
            assert isinstance(rows, Mapping)
            functions[symbol] = {**functions[symbol], **rows}

    for symbol, rows in (*defined, *(constants or {}).items()):
        add(symbol, rows)
    met = next((q.met for q in model.quorums if q.sort == sort), None)
    if met is not None:
        known = relations[met]
        assert isinstance(known, Met)
        relations[met] = known.listing(carriers[sort])
    grown = Structure(carriers, dict(relations), dict(functions))
    for symbol, new in machine(model).initial.with_element(grown, sort, element):
        add(symbol, new)
    return Structure(carriers, relations, functions)
