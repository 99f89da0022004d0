"""Chooses the carriers of a scenario's instance: its nodes, its named values, and spare values."""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from math import comb
from typing import assert_never

from msgspec.structs import replace

from accordant.finite.domains import (
    Row,
    ShapeRows,
    Structure,
    Value,
    burst,
    integer_range,
    shape_size,
    with_ranges,
)
from accordant.finite.reference import element_names, evaluate, with_settings
from accordant.finite.steps import event_inputs
from accordant.model.layout import Flat, leaves
from accordant.model.sorts import (
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import (
    Action,
    GivenStep,
    Model,
    OpenSteps,
    Requested,
    Scenario,
    Started,
)
from accordant.model.term import BOOL, INT, Apply, Sort, Symbol, Term, Var, symbols_of
from accordant.modelcheck.sizes.scope import drawn_sorts

_CAPACITY = 3
"""The initial capacity of links, as a number of steps that send."""

_SETS = 500
"""The most sets of one type. Small sets are taken first."""

_ELEMENTS = 2_000
"""The most values that those sets are made of."""


def instance(
    model: Model, scenario: Scenario, further: int = 0, counted: int = 0, all_kinds: bool = False
) -> dict[Sort, tuple[Value, ...]]:
    """Return the carriers of all sorts but quorums.

    Nodes and named opaque values are called what the scenario calls them. Of an opaque sort without
    names there is one value, and one more than the named for the constants of roles. Of an ordered
    sort there are as many as the scenario is likely to need, and `further` ones for each owner; of
    a counter, `counted` ones. Steps that draw a fresh value or delay a call add what they need.
    With `all_kinds`, the integers include a value of each kind of the settings that have few.
    """
    found: dict[Sort, tuple[Value, ...]] = {BOOL: (False, True)}
    constants = {s.result for s in model.symbols if not s.mutable and s.arguments}
    for declaration in model.sorts:
        sort = declaration.sort
        match declaration:
            case RoleSort():
                found[sort] = tuple(node.name for node in scenario.nodes if node.sort == sort)
            case EnumSort():
                found[sort] = declaration.elements
            case OpaqueSort():
                names = tuple(
                    v.name for v in known_from_the_start(model, scenario) if v.sort == sort
                )
                other = element_names(model, sort, 1) if not names or sort in constants else ()
                if more := _consumed(model, scenario, sort, further):
                    some = element_names(model, sort, more + 1 + len(names))
                    other = tuple(x for x in some if x not in names)[: more + (sort in constants)]
                found[sort] = tuple(dict.fromkeys((*other, *names)))
            case OrderedSort():
                more = further if declaration.next is None else counted
                size = _size(model, scenario, declaration, more)
                found[sort] = element_names(model, sort, size)
            case IntegerSort():
                # One execution is enough, and the defaults of settings would only slow its search.
                plain = replace(model, setting_defaults=())
                near = integer_range(plain, dict(scenario.parameters), further=_terms(scenario))
                found[sort] = with_settings(model, near) if all_kinds else near
            case QuorumSort() | SetSort() | ListSort() | MapSort():
                pass
            case _:
                assert_never(declaration)
    found = with_ranges(model, found)
    for declaration in model.sorts_of(SetSort):
        found[declaration.sort] = small_sets(declaration.element, found)
    return found


def _terms(scenario: Scenario) -> Iterator[Term]:
    """Yield the terms that a scenario states."""
    yield from (value for _, value in scenario.constants)
    for step in scenario.steps:
        if isinstance(step, GivenStep):
            yield from (c for field in step.fields for c in field.columns if c is not None)
    if not isinstance(scenario.expectation, str):
        yield scenario.expectation


def fixed_constants(scenario: Scenario) -> dict[Symbol, dict[Row, Value]]:
    """Return the values that a scenario gives to constants of its nodes."""
    nodes: dict[Var, Value] = {node: node.name for node in scenario.nodes}
    nothing = Structure({}, {}, {})
    found: dict[Symbol, dict[Row, Value]] = {}
    for read, value in scenario.constants:
        assert isinstance(read, Apply)
        row = tuple(evaluate(argument, nothing, nodes) for argument in read.arguments)
        found.setdefault(read.symbol, {})[row] = evaluate(value, nothing, nodes)
    return found


def known_from_the_start(model: Model, scenario: Scenario) -> tuple[Var, ...]:
    """Return the named opaque values. They are symmetric, so each gets an element in advance."""
    opaque = {d.sort for d in model.sorts_of(OpaqueSort)}
    return tuple(vs[0] for vs in scenario.values if len(vs) == 1 and vs[0].sort in opaque)


def owners(
    model: Model, carriers: Mapping[Sort, Sequence[Value]]
) -> dict[Sort, dict[Value, Value]]:
    """Return the owners of ordered values: nodes in turn, in the order in which code makes them."""
    found: dict[Sort, dict[Value, Value]] = {}
    for declaration in model.sorts_of(OrderedSort):
        if declaration.owner is not None:
            nodes = carriers[declaration.owner.result]
            found[declaration.sort] = {
                value: nodes[max(place - 1, 0) % len(nodes)]
                for place, value in enumerate(carriers[declaration.sort])
            }
    return found


def starting(model: Model, node: Var) -> tuple[Action, ...]:
    """Return the actions by which a node may start."""
    return tuple(
        action
        for action in model.actions
        if action.role == node.sort.name and isinstance(action.trigger, Started)
    )


def _size(model: Model, scenario: Scenario, declaration: OrderedSort, further: int) -> int:
    """Return how many values of an ordered sort the scenario is likely to need, and `further`."""
    sort, owner = declaration.sort, declaration.owner
    actions = {action.name: action for action in model.actions}
    given = [step for step in scenario.steps if isinstance(step, GivenStep)]
    if sort == model.positions:
        return max(1, burst(model)) * min(len(given) + 1, _CAPACITY) + further
    made = sum(any(_makes(actions[a], declaration) for a in step.actions) for step in given)
    made += sum(
        any(_makes(action, declaration) for action in starting(model, node))
        for node in scenario.nodes
    )
    if any(isinstance(step, OpenSteps) for step in scenario.steps):
        made += 1 if declaration.next is None else 2
    named = sum(variable.sort == sort for columns in scenario.values for variable in columns)
    nodes = 1 if owner is None else sum(node.sort == owner.result for node in scenario.nodes)
    return 1 + (max(1, made, named) + further) * nodes


def _consumed(model: Model, scenario: Scenario, sort: Sort, further: int) -> int:
    """Return how many values of an opaque sort a scenario's draws or delayed calls can need."""
    actions = {action.name: action for action in model.actions}
    given = [[actions[a] for a in s.actions] for s in scenario.steps if isinstance(s, GivenStep)]
    if sort == model.call_sort:
        delays = {site.delayed for site in model.calls}
        triggers = ([action.trigger for action in own] for own in given)
        return sum(
            any(isinstance(t, Requested) and t.request in delays for t in own) for own in triggers
        )
    if sort not in (places := drawn_sorts(model)):
        return 0
    hidden = {name for s in model.calls for name in s.requests}

    def values(action: Action) -> int:
        answers = (v for choice in action.choices if choice.kind == "ask" for v in choice.variables)
        trigger = action.trigger
        asked = isinstance(trigger, Requested) and trigger.request not in hidden
        sent = event_inputs(action) if asked else ()  # what a client sends is used up as well
        return sum(variable.sort == sort for variable in (*answers, *sent))

    given += ([*starting(model, node)] for node in scenario.nodes)
    free = any(isinstance(step, OpenSteps) for step in scenario.steps)
    made = sum(max(map(values, own), default=0) for own in given)
    return made + free * (places[sort] + min(further, 2))


def _makes(action: Action, declaration: OrderedSort) -> bool:
    """Whether a step may need a value of the sort that was not there before it."""
    if declaration.next is not None:
        return declaration.next in symbols_of(action.guard)
    chosen = (variable for choice in action.choices for variable in choice.variables)
    return any(variable.sort == declaration.sort for variable in chosen)


def has_all_sets(model: Model, carriers: Mapping[Sort, Sequence[Value]]) -> bool:
    """Whether the carriers have every set that a message can carry, not only the small ones."""
    return all(
        INT not in leaves(d.element)
        and len(carriers[d.sort]) == 2 ** shape_size(d.element, carriers)
        for d in model.sorts_of(SetSort)
    )


def small_sets(
    element: Flat, carriers: Mapping[Sort, Sequence[Value]]
) -> tuple[frozenset[Row], ...]:
    """Return all sets of elements of a shape, up to the greatest size that `_SETS` allows.

    A record of five integers has millions of values. Only a sample of them gets a set.
    """
    every = ShapeRows(element, carriers)
    stride = every.size // _ELEMENTS + 1
    rows = [every.row(place) for place in range(0, every.size, stride)]
    found: list[frozenset[Row]] = []
    for size in range(len(rows) + 1):
        if size > 1 and len(found) + comb(len(rows), size) > _SETS:
            break
        found += map(frozenset, combinations(rows, size))
    return tuple(found)
