"""Random constants that satisfy a spec's assumptions, with which a cluster is set up.

An assumption may be about constants alone: that the nodes form a ring, or have distinct identities.
Values drawn at random rarely satisfy it, and then no node ever takes a step. So random values are
given to a solver as assumptions, and one of each unsat core is dropped until the rest has a model.
"""

import random
from collections.abc import Iterator, Mapping
from itertools import cycle

from msgspec.structs import replace

from accordant.deadline import Deadline, OutOfTime
from accordant.finite.domains import Structure, constants, has_computed_values
from accordant.model.system import Action, Axiom, Model
from accordant.model.term import (
    BOOL,
    And,
    Symbol,
    Term,
    forall,
    free_variables,
    symbols_of,
)
from accordant.modelcheck.circuits import Grounder, Literal, State
from accordant.modelcheck.sizes import Scope, sized_sorts
lazy from accordant.modelcheck.small_instance import initial_states

_VALUES = 3
"""How many values opaque and ordered types have at least; there is one for each node."""


def assumed_of_constants(model: Model) -> tuple[Term, ...]:
    """Return what the spec's assumptions say of the constants of nodes, whatever happens."""
    known = frozenset(constants(model)) - {byzantine.faulty for byzantine in model.byzantine}
    found = (formula for action in model.actions for formula in _of_constants(action, known))
    return tuple(dict.fromkeys(found))


def _of_constants(action: Action, known: frozenset[Symbol]) -> Iterator[Term]:
    given = action.assumption
    for part in given.operands if isinstance(given, And) else (given,):
        symbols, free = symbols_of(part), free_variables(part)
        changing = any(symbol.mutable for symbol in symbols)
        if free <= {action.node} and not changing and not known.isdisjoint(symbols):
            yield forall((action.node,), part) if free else part


def fitting(
    model: Model, totals: Mapping[str, int], parameters: Mapping[str, int], deadline: Deadline
) -> Iterator[Structure]:
    """Yield states with constants that fulfil the assumptions, other ones each time, without end.

    `totals`: the number of nodes of each role. There is nothing if there are no such constants, or
    none is found in time; and what can change is not in the states.
    """
    formulas = assumed_of_constants(model)
    if not formulas:
        return
    rng = random.Random(0)
    rigid = _rigid(model, formulas)
    size = max(_VALUES, *totals.values()) + 1
    sizes = tuple((name, totals.get(name, size)) for name in sized_sorts(rigid))
    try:
        scope = Scope(sizes, tuple(parameters.items()))
        if has_computed_values(rigid):
            yield from cycle(initial_states(rigid, scope, deadline))
            return
        state = State(rigid, scope)
        circuit = state.circuit
        circuit.require(state.clauses)
        if not circuit.solve([], deadline):
            return
        while True:
            soft = list(_random_values(state.before, rng))
            while not circuit.solve(soft, deadline):
                core = set(circuit.sat.core())
                soft.remove(rng.choice([literal for literal in soft if literal in core]))
            yield state.structure(circuit.assignment.true)
    except OutOfTime:
        return


def _rigid(model: Model, formulas: tuple[Term, ...]) -> Model:
    """Return the model without all that changes, in which the formulas hold."""
    used = {sort for f in formulas for s in symbols_of(f) for sort in (*s.arguments, s.result)}
    sorts = tuple(d for d in model.sorts if not d.composite or d.sort in used)
    known = {d.sort for d in sorts} | {BOOL}
    return replace(
        model,
        sorts=sorts,
        symbols=tuple(
            s for s in model.symbols if not s.mutable and known.issuperset((*s.arguments, s.result))
        ),
        axioms=(
            *(
                a
                for a in model.axioms
                if all(known.issuperset(s.arguments) for s in symbols_of(a.formula))
            ),
            *(Axiom(f"assumed {i}", f, "fact") for i, f in enumerate(formulas)),
        ),
        initial=(),
        actions=(),
        properties=(),
        quorums=tuple(q for q in model.quorums if q.sort in known),
        possibilities=(),
        eventualities=(),
        scenarios=(),
    )


def _random_values(ground: Grounder, rng: random.Random) -> Iterator[Literal]:
    """Yield a random value for each constant of each node, in a random order."""
    rows: list[Literal] = []
    for symbol in constants(ground.model):
        if symbol.result == BOOL:
            rows += [rng.choice((v, -v)) for v in ground.relations[symbol].values()]
        else:
            for choice in ground.functions[symbol].values():
                if not isinstance(choice, int):
                    rows.append(rng.choice([literal for _, literal in choice]))
    rng.shuffle(rows)
    yield from rows
