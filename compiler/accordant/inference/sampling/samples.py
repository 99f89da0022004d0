"""Random reachable states of small instances, stored as bit columns.

A column is an integer with one bit per state, so a formula is evaluated in all states at once.
Walks run in C (`native/roam.c`), or without a C compiler in the far slower evaluator.

Whatever the spec leaves open (constants, owners of ordered values, faulty nodes) is drawn again for
each initial state. Otherwise a property of one such choice would pass for an invariant.
"""

import random
from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice, product
from typing import Self

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.finite.domains import Row, Structure, Value, all_sets, constants, rigid_structure
from accordant.finite.reference import carrier, evaluate
from accordant.finite.steps import initial_structure
from accordant.inference.language import has_position
from accordant.inference.sampling.free_quorums import freed, of_nodes
from accordant.inference.sampling.random_walks import Walker
from accordant.inference.sampling.sets import set_constructors
from accordant.inference.sampling.sizes import ON_LINKS
from accordant.model.formulas.forms import instantiate
from accordant.model.layout import Flat, leaves
from accordant.model.sorts import RoleSort, SetSort
from accordant.model.system import Action, Crashed, Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    Apply,
    Sort,
    Symbol,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    negation,
)
from accordant.modelcheck.instances import assumed_constants, fitting
from accordant.modelcheck.sizes import Scope, carriers, is_sized, most_faulty
lazy from accordant.native import NoCompiler, Roamer

_SETS = 8
"""The most sets of one type that messages may carry in a sample."""

_SLOWER = 200
"""How many times fewer steps the evaluator takes than a compiled instance."""

_MAX_BYTES = 1 << 27
"""The most bytes of states that are requested at a time."""

_WIDE = 1_500
"""Bytes of a state beyond which fewer steps are taken, as each takes longer."""

_FITTING, _HOPELESS = 5.0, 60.0
"""The most work to find constants of which the assumptions hold, and the seconds for one query."""

_INITIAL_STATES = 128
"""The number of initial states, if the spec leaves something open."""

type Places = tuple[int, ...]
type Column = int | list[int]
"""For a relation's row, the states in which it holds; for a function's, a column per value."""


class NoInitialState(Exception):
    """No constants satisfy the spec's assumptions in an instance."""


@dataclass(frozen=True, slots=True)
class Sample:
    """Reachable states of one instance.

    `sizes`: of every carrier. `cells`: the column of every symbol at every row of places, symbol
    after symbol, with the rows in their order.
    """

    sizes: Mapping[Sort, int]
    count: int
    cells: Mapping[tuple[Symbol, Places], Column]

    @property
    def all(self) -> int:
        """The column with all states."""
        return (1 << self.count) - 1


class States(ABC):
    """States of random executions, in their order."""

    count: int

    @abstractmethod
    def sample(self, symbols: Collection[Symbol] | None = None) -> Sample:
        """Return the columns of some symbols, or of all."""

    @abstractmethod
    def roam(self, steps: int, every: int, count: int, seed: int) -> Self:
        """Return states of random executions that begin in these.

        They have up to `steps` steps; one of `every` states is kept, about `count` in all.
        """

    @abstractmethod
    def discover(self, steps: int, most: int, seed: int) -> Self:
        """Return these states, and up to `most` varied ones that `steps` further steps reach."""

    @abstractmethod
    def chosen(self, numbers: Sequence[int]) -> Self:
        """Return some of the states."""

    @abstractmethod
    def joined(self, others: Self) -> Self:
        """Return these states and others of the same instance."""

    @abstractmethod
    def structure(self, number: int) -> Structure:
        """Return one state as the evaluator has it."""


def initial_states(model: Model, scope: Scope, seed: int, native: bool = True) -> States:
    """Return initial states of an instance. `native`: whether to compile it, if possible.

    Raises `NoInitialState`.
    """
    rng = random.Random(seed)
    free = [s for quorum in of_nodes(model) if scope.free_quorums for s in quorum.relations]
    count = _INITIAL_STATES if free or _open(model) else 1
    rigid = _rigid(model, Scope(scope.sizes, scope.parameters), count, rng)
    first = [
        initial_structure(model, one)
        for one in (freed(model, scope, rigid, rng) if free else rigid)
    ]
    if not first:
        raise NoInitialState(scope.describe(model))
    lacking = [
        d.sort
        for d in model.sorts_of(SetSort)
        if not all_sets(d.element, first[0].carriers, limit=_SETS)
    ]
    actions = (_with_least_picks(model, scope, action) for action in model.actions)
    model = replace(model, actions=(*actions, *set_constructors(model, lacking)))
    if native:
        try:
            return _compiled(_varied(model, (*_open(model), *free)), first)
        except NoCompiler:
            pass
    return _Evaluated(model, first)


def _with_least_picks(model: Model, scope: Scope, action: Action) -> Action:
    """Return an action that picks the least possible value of each long sort; see `ON_LINKS`."""
    picked = {v for choice in action.choices for v in choice.variables}.intersection(action.fresh)
    least = []
    for variable in sorted((v for v in picked if v.sort in model.orders), key=lambda v: v.name):
        if scope.size(variable.sort.name) >= ON_LINKS + (model.positions is None):
            parts = (p for p in conjuncts(action.above) if variable in free_variables(p))
            own = conjunction(p for p in parts if not has_position(model, free_variables(p)))
            lower = Var(f"below {variable.name}", variable.sort)
            below = Apply(model.orders[variable.sort], (lower, variable))
            better = conjunction((below, instantiate(own, {variable: lower})))
            least.append(negation(exists((lower,), better)))
    return replace(action, guard=conjunction((action.guard, *least))) if least else action


def sample_of(model: Model, states: Sequence[Structure]) -> Sample:
    """Return some states of one instance as columns."""
    return _Evaluated(model, states).sample()


# --- what the spec leaves open ------------------------------------------------------------------


def _open(model: Model) -> tuple[Symbol, ...]:
    """Return the rigid symbols whose interpretation may differ between executions."""
    return (*model.owners.values(), *constants(model))


def _rigid(model: Model, scope: Scope, count: int, rng: random.Random) -> Iterator[Structure]:
    """Yield up to `count` interpretations of the rigid symbols.

    All satisfy the assumptions about constants. Most also satisfy the assumptions of steps, without
    which hardly any step is enabled.
    """
    known = dict(carriers(model, scope))
    for declaration in model.sorts_of(SetSort):
        every = all_sets(declaration.element, known, limit=_SETS)
        known[declaration.sort] = every or _some_sets(declaration.element, known, rng)
    given = {d.sort: known[d.sort] for d in model.sorts if is_sized(d)}
    deadline = Deadline(_HOPELESS).after_work(_FITTING)
    fits = fitting(model, dict(scope.sizes), dict(scope.parameters), deadline)
    assumed = [axiom.formula for axiom in model.axioms if axiom.origin == "assumption"]
    parameters = dict(scope.parameters)
    allowed = assumed_constants(model, known, parameters) if assumed else iter(())
    possible = list(islice(allowed, _INITIAL_STATES))
    faulty = {byzantine.faulty for byzantine in model.byzantine}
    for number in range(count):
        drawn = {s: _meaning(model, scope, s, known, rng) for s in constants(model)}
        if possible:
            meanings = rng.choice(possible)
            drawn |= {symbol: meanings[symbol] for symbol in drawn.keys() - faulty}
        fit = next(fits, None) if number % 4 else None
        if fit is not None:
            for symbol in drawn.keys() - faulty:
                drawn[symbol] = (fit.relations if symbol.result == BOOL else fit.functions)[symbol]
        rigid = rigid_structure(
            model,
            given,
            parameters=parameters,
            owners={
                sort: {element: rng.choice(known[owner.result]) for element in known[sort]}
                for sort, owner in model.owners.items()
            },
            constants=drawn,
        )
        if all(evaluate(formula, rigid, {}) for formula in assumed):
            yield rigid


def _some_sets(
    element: Flat, known: Mapping[Sort, Sequence[Value]], rng: random.Random
) -> tuple[Value, ...]:
    """Return the empty set and some others, of a type that has more."""
    rows = list(product(*(known[sort] for sort in leaves(element))))
    found: dict[Value, None] = {frozenset(): None}
    while len(found) < _SETS:
        found[frozenset(rng.sample(rows, rng.randint(1, len(rows))))] = None
    return tuple(found)


def _meaning(
    model: Model,
    scope: Scope,
    symbol: Symbol,
    known: Mapping[Sort, Sequence[Value]],
    rng: random.Random,
) -> Mapping[Row, Value] | Collection[Row]:
    """Return a random interpretation of a constant; half of the functions are injective."""
    for byzantine in model.byzantine:
        if byzantine.faulty == symbol:
            most = most_faulty(byzantine, scope)
            number = rng.choice((0, most, most))
            return [(node,) for node in rng.sample(list(known[byzantine.role]), number)]
    keys = symbol.arguments[: len(symbol.arguments) - symbol.unique]
    rows = list(product(*(known[sort] for sort in keys)))
    if symbol.result == BOOL:
        content = [known[sort] for sort in symbol.arguments[len(keys) :]]
        often = rng.random()
        return [
            (*row, *(rng.choice(list(column)) for column in content))
            for row in rows
            if rng.random() < often
        ]
    values = list(known[symbol.result])
    if len(rows) <= len(values) and rng.random() < 0.5:
        return dict(zip(rows, rng.sample(values, len(rows)), strict=True))
    return {row: rng.choice(values) for row in rows}


# --- states as columns --------------------------------------------------------------------------


def _sample(
    states: Iterable[tuple[int, Structure]], start: Structure, count: int, symbols: Iterable[Symbol]
) -> Sample:
    """Transpose `count` states of the instance of `start`; each comes with its bits in a column."""
    columns = {symbol: defaultdict[tuple[Row, Value], int](int) for symbol in symbols}
    for bits, state in states:
        for symbol, found in columns.items():
            if symbol.result == BOOL:
                for row in state.relations[symbol]:
                    found[row, True] |= bits
            else:
                for entry in state.functions[symbol].items():
                    found[entry] |= bits
    places = {s: {e: i for i, e in enumerate(carrier(start, s))} for s in (BOOL, *start.carriers)}
    cells: dict[tuple[Symbol, Places], Column] = {}
    for symbol, found in columns.items():
        for row in product(*(carrier(start, sort) for sort in symbol.arguments)):
            key = symbol, tuple(places[s][e] for s, e in zip(symbol.arguments, row, strict=True))
            if symbol.result == BOOL:
                cells[key] = found.get((row, True), 0)
            else:
                cells[key] = [found.get((row, value), 0) for value in places[symbol.result]]
    return Sample({sort: len(elements) for sort, elements in places.items()}, count, cells)


# --- with a compiler ----------------------------------------------------------------------------


def _compiled(model: Model, first: Sequence[Structure]) -> States:
    """Compile an instance. Raises `NoCompiler`."""
    roamer = Roamer(model, first[0])
    return _Packed(roamer, roamer.pack(first))


def _varied(model: Model, drawn: Sequence[Symbol]) -> Model:
    """Return the model with the `drawn` symbols as state, by steps that are never enabled."""
    node = Var("node", model.sorts_of(RoleSort)[0].sort)
    never = tuple(
        Action(
            name=f"draw {symbol}",
            role=node.sort.name,
            handler="draw",
            node=node,
            trigger=Crashed(),
            choices=(),
            contents=(),
            parameters=(node,),
            guard=FALSE,
            updates=(Update(symbol, formals, Apply(symbol, formals)),),
            assertions=(),
        )
        for symbol in drawn
        for formals in [tuple(Var(f"x{i}", sort) for i, sort in enumerate(symbol.arguments))]
    )
    return replace(
        model,
        actions=(*model.actions, *never),
        properties=(),
        possibilities=(),
        eventualities=(),
        scenarios=(),
    )


class _Packed(States):
    """States in the compiled instance's binary layout."""

    def __init__(self, roamer: Roamer, states: bytes) -> None:
        self._roamer, self._states = roamer, states
        self.count = len(states) // roamer.size

    def roam(self, steps: int, every: int, count: int, seed: int) -> Self:
        count = min(count, _MAX_BYTES // self._roamer.size)
        found = self._roamer.roam(seed, self._states, steps, every, count)
        return type(self)(self._roamer, found or self._states)

    def discover(self, steps: int, most: int, seed: int) -> Self:
        most = min(most, _MAX_BYTES // self._roamer.size)
        steps = steps * _WIDE // max(_WIDE, self._roamer.size)
        return type(self)(self._roamer, self._roamer.discover(seed, self._states, steps, most))

    def chosen(self, numbers: Sequence[int]) -> Self:
        size = self._roamer.size
        states = [self._states[number * size : (number + 1) * size] for number in numbers]
        return type(self)(self._roamer, b"".join(states))

    def joined(self, others: Self) -> Self:
        return type(self)(self._roamer, self._states + others._states)

    def structure(self, number: int) -> Structure:
        return self._roamer.layout.unpack(int.from_bytes(self.chosen([number])._states, "little"))

    def sample(self, symbols: Collection[Symbol] | None = None) -> Sample:
        layout = self._roamer.layout
        wanted = layout.model.symbols if symbols is None else symbols
        rigid = (symbol for symbol in wanted if symbol not in layout.cells)
        fixed = _sample([((1 << self.count) - 1, layout.start)], layout.start, self.count, rigid)
        cells = dict(fixed.cells)
        for symbol in wanted:
            if symbol in layout.cells:
                cells.update(self._columns(symbol))
        return Sample(fixed.sizes, self.count, cells)

    def _columns(self, symbol: Symbol) -> Iterator[tuple[tuple[Symbol, Places], Column]]:
        """Yield the column of a symbol at each row."""
        layout = self._roamer.layout
        cells, values = layout.cells[symbol], layout.size(symbol.result)
        found = self._roamer.columns(self._states, cells.start, cells.width * cells.count)
        bits = [0]
        for size, stride in zip(cells.sizes, cells.strides, strict=True):
            bits = [bit + place * stride * cells.width for bit in bits for place in range(size)]
        keys = [(symbol, row) for row in product(*map(range, cells.sizes))]
        columns: Iterator[Column]
        if symbol.result == BOOL:
            columns = (found[bit] for bit in bits)
        elif cells.spread:
            columns = (found[bit : bit + values] for bit in bits)
        else:
            columns = (self._decoded(found[bit : bit + cells.width])[:values] for bit in bits)
        return zip(keys, columns, strict=True)

    def _decoded(self, digits: Sequence[int]) -> list[int]:
        """Return the column of each number, for those of its binary digits."""
        found = [(1 << self.count) - 1]
        for digit in digits:
            found = [column & ~digit for column in found] + [column & digit for column in found]
        return found


# --- without one --------------------------------------------------------------------------------


class _Evaluated(States):
    """States as structures of the evaluator."""

    def __init__(self, model: Model, states: Sequence[Structure]) -> None:
        self._model, self._states = model, states
        self.count = len(states)

    def roam(self, steps: int, every: int, count: int, seed: int) -> Self:
        rng, found = random.Random(seed), list[Structure]()
        walker = Walker(self._model, rng)
        for _ in range(count):
            start, first = rng.choice(self._states), rng.randrange(every)
            walk = islice(walker.swarm(start), first, rng.randint(1, steps), every)
            found += (state for _, _, state in walk)
            if len(found) >= count:
                break
        return type(self)(self._model, found[:count] or self._states)

    def discover(self, steps: int, most: int, seed: int) -> Self:
        return self.joined(self.roam(60, 1, min(most, steps // _SLOWER), seed))

    def chosen(self, numbers: Sequence[int]) -> Self:
        return type(self)(self._model, [self._states[number] for number in numbers])

    def joined(self, others: Self) -> Self:
        return type(self)(self._model, [*self._states, *others._states])

    def structure(self, number: int) -> Structure:
        return self._states[number]

    def sample(self, symbols: Collection[Symbol] | None = None) -> Sample:
        wanted = self._model.symbols if symbols is None else symbols
        states = ((1 << number, state) for number, state in enumerate(self._states))
        return _sample(states, self._states[0], self.count, wanted)
