"""Frames: the variables that a lemma quantifies over, and their values in sampled states.

A frame is a quantifier prefix with a guard, and plays the part of a program point in Daikon. Its
`Dataset` has a row for each sampled state and assignment, and a column for each template.

A plain frame has a few variables for nodes and keys. Other frames have a variable for each column
of a history, or of a set, option or map that holds integers or lists; its rows guard them.
"""

import random
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, lru_cache
from itertools import combinations_with_replacement, islice, product
from typing import NamedTuple, cast

from accordant.finite.domains import Row, Structure, Value, rank
from accordant.finite.fast import Compiled
from accordant.finite.reference import carrier, evaluate
from accordant.finite.steps import machine
from accordant.inference.language import argument_shapes, records, stored_parts
from accordant.inference.numeric.table import Table
from accordant.inference.numeric.templates import Template, Templates
from accordant.model.layout import StoredVariant, leaves
from accordant.model.term import BOOL, INT, TRUE, ZERO, Apply, Equal, Not, Sort, Term, Truth, Var

_VARIABLES = 3
"""The most variables of a plain frame."""

_ROWS = 2_500
"""The most rows of a frame's table."""

_COLUMNS = 48
"""The most quantities of a frame, and the most conditions."""

_CONTAINERS = 8
"""The most lists and maps of a frame."""


@lru_cache(maxsize=1 << 14)
def row_rank(row: Row) -> str:
    """Return a key that orders rows with lists and maps in the same way in every process."""
    return str(rank(row))


class Inner(NamedTuple):
    """Further variables among `columns`, for the `rows` at which `guard` holds; see `inner`.

    With `pair`, a statement must mention these and variables of the `outer` frame.
    """

    outer: Frame
    guard: Term
    columns: tuple[Term, ...]
    rows: Callable[[Structure, Mapping[Var, Value]], Iterable[Row]]
    pair: bool = False


class Frame(NamedTuple):
    """Variables that range over all values, or over the rows at which `source` is true or not 0.

    With `further`, the last variable is not in `source`, and ranges over all values, or as
    `inner` says.
    """

    variables: tuple[Var, ...]
    source: Apply | None = None
    further: bool = False
    inner: Inner | None = None

    @property
    def is_plain(self) -> bool:
        """Whether all variables range over all values."""
        return self.source is None and self.inner is None

    @property
    def is_pair(self) -> bool:
        """Whether it ranges over two rows of relations, or elements of lists."""
        return self.inner is not None and self.inner.pair

    def needs(self, used: Collection[Var]) -> bool:
        """Whether a statement about some variables belongs here, and not to a smaller frame."""
        if self.is_plain:
            return len(used) == len(self.variables)
        if self.further:
            return self.variables[-1] in used and len(used) > 1
        if self.inner is None:
            return True
        outer = self.inner.outer.variables
        sides = (self.variables[len(outer) :], outer if self.is_pair else ())
        return all(any(v in used for v in side) for side in sides if side)

    @property
    def guard(self) -> tuple[Term, ...]:
        """The condition that restricts the variables, if any."""
        if self.inner is not None:
            return (*self.inner.outer.guard, *[self.inner.guard] * (self.inner.guard != TRUE))
        if self.source is None:
            return ()
        return (self.source if self.source.sort == BOOL else Not(Equal(self.source, ZERO)),)


@dataclass(frozen=True, slots=True)
class Column:
    """A template at some variables of a frame."""

    template: Template
    row: tuple[Var, ...]
    term: Term


def variable(sort: Sort, number: int) -> Var:
    """Return a variable of frames."""
    return Var(f"{sort} #{number}", sort)


def frames(templates: Templates) -> Iterator[Frame]:
    """Yield the plain frames, smallest first, and then the guarded ones."""
    yield from _plain(templates)
    for source in sources(templates):
        yield Frame(tuple(v for v in source.arguments if isinstance(v, Var)), source)


def sources(templates: Templates) -> Iterator[Apply]:
    """Yield each case of each history, and of the variables with integers or lists in rows."""
    model, shapes = templates.model, argument_shapes(templates.model)
    signatures = (*model.messages, *model.requests, *model.outputs)
    symbols = [history.symbol for signature in signatures for history in signature.histories]
    for symbol in model.symbols:
        computed = not templates.computed.isdisjoint(symbol.arguments)
        wanted = computed and symbol.result in (BOOL, INT)
        symbols += [symbol] * (symbol.kind == "variable" and wanted and symbol in shapes)
    for source in records(model, symbols, lambda i, sort: Var(f"y{i}", sort)):
        counts, arguments = Counter[Sort](), list[Term]()
        for argument in source.arguments:
            sort = argument.sort
            if sort in model.singles:
                argument = Apply(model.singles[sort], ())
            elif isinstance(argument, Var):
                argument = variable(sort, counts[sort])
                counts[sort] += 1
            arguments.append(argument)
        found = Apply(source.symbol, tuple(arguments))
        finite = templates.computed.isdisjoint(source.symbol.arguments)
        listed = finite or source.symbol in templates.supported
        if listed and templates.is_expressible(Frame((), found).guard[0]):
            yield found


def widened(templates: Templates, frame: Frame) -> Iterator[Frame]:
    """Yield a guarded frame with one more variable, for any node or key that has an integer."""
    stored = (t for t in templates.quantities if t.origin == "stored" and len(t.formals) == 1)
    sorts = [v.sort for v in frame.variables]
    few = sum(sort not in templates.computed for sort in sorts) < _VARIABLES
    if frame.source is not None and frame.inner is None and few:
        for sort in dict.fromkeys(t.formals[0].sort for t in stored):
            if sort not in templates.computed:
                more = variable(sort, sorts.count(sort))
                yield Frame((*frame.variables, more), frame.source, further=True)


def _plain(templates: Templates) -> list[Frame]:
    """Return frames for each pair of stored variables, and for two nodes of a role."""
    every = (*templates.quantities, *templates.conditions, *templates.containers)
    stored = (t.formals for t in every if t.origin == "stored")
    keys = {tuple(v.sort for v in row if v.sort not in templates.computed) for row in stored} | {()}
    keys |= {
        tuple(sort for sort in leaves(shape) if sort not in (INT, *templates.model.singles))
        for shape, part in stored_parts(templates.model)
        if isinstance(part, StoredVariant)
    }
    found = {
        tuple(sorted((Counter(first) | Counter(second)).elements(), key=str))
        for first, second in combinations_with_replacement(keys, 2)
    }
    found |= {(role, role) for role, _ in templates.model.role_sorts() if (role,) in keys}
    return [
        Frame(tuple(variable(sort, sorts[:i].count(sort)) for i, sort in enumerate(sorts)))
        for sorts in sorted(found, key=lambda sorts: (len(sorts), str(sorts)))
        if len(sorts) <= _VARIABLES
    ]


class Samples:
    """Reachable states, in which templates are evaluated."""

    def __init__(self, templates: Templates, states: Sequence[Structure], seed: int) -> None:
        self.templates, self.states, self.rng = templates, states, random.Random(seed)
        self._machine = machine(templates.model)
        self._functions: dict[tuple[Term, tuple[Var, ...]], Compiled] = {}
        self.rows: dict[Frame, list[tuple[Structure, Row]]] = {}
        """The rows that were drawn for each frame."""

    def function(self, term: Term, variables: tuple[Var, ...]) -> Callable[..., Value]:
        """Return a term as a function of a state and some variables."""
        if (term, variables) not in self._functions:
            self._functions[term, variables] = self._machine.compile(term, variables)
        return self._functions[term, variables].function


class Dataset:
    """A frame's `quantities` and `conditions`, evaluated in rows drawn from the samples.

    `given` is what holds of all rows: the frame's guard, and that its nodes are not faulty.
    """

    def __init__(self, frame: Frame, samples: Samples) -> None:
        self.frame, self._samples = frame, samples
        templates = samples.templates
        self._correct = templates.correct(frame.variables)
        self.given = (*frame.guard, *self._correct)
        integers = [v for v in frame.variables if v.sort == INT]
        self._value = Template((Var("x0", INT),), Var("x0", INT), "stored")
        self.quantities = [
            *islice(filter(self._belongs, self._columns(templates.quantities)), _COLUMNS),
            *(Column(self._value, (v,), v) for v in integers),
        ]
        self.conditions = [*islice(self._columns(templates.conditions), _COLUMNS)]
        self.containers = [*islice(self._columns(templates.containers), _CONTAINERS)]
        self.values = [*islice(self._columns(templates.values), _COLUMNS)]
        self.rows = samples.rows[frame] = self._drawn()

    @cached_property
    def _values(self) -> list[Sequence[int]]:
        """The values of all columns. Rows are in the order of states, which suits the indexes."""
        number = {v: i for i, v in enumerate(self.frame.variables)}
        readers = [
            (
                self._samples.function(c.template.term, c.template.formals),
                [number[v] for v in c.row],
            )
            for c in (*self.quantities, *self.conditions)
        ]
        table = [
            [read(state, *[row[i] for i in at]) for read, at in readers] for state, row in self.rows
        ]
        return cast("list[Sequence[int]]", [*zip(*table, strict=True)])

    @cached_property
    def table(self) -> Table:
        """The values of the quantities."""
        return Table(self._values[: len(self.quantities)], len(self.rows))

    @cached_property
    def truths(self) -> list[int]:
        """For each condition, the mask of the rows in which it holds."""
        return [*map(self.table.where, self._values[len(self.quantities) :])]

    def _columns(self, templates: Iterable[Template]) -> Iterator[Column]:
        seen: set[Term] = set()
        for template in templates:
            choices = (
                [v for v in self.frame.variables if v.sort == f.sort] for f in template.formals
            )
            for row in product(*choices):
                term = template.at(row)
                if term not in seen and not isinstance(term, Truth):
                    seen.add(term)
                    yield Column(template, row, term)

    def _belongs(self, column: Column) -> bool:
        """Whether a quantity is useful here: an added sum is useful only in its own frame."""
        return column.template.origin in ("stored", "written") or self.is_own(column)

    def is_own(self, column: Column) -> bool:
        """Whether this is the plain frame with just the variables of a column."""
        return self.frame.is_plain and {*column.row} == {*self.frame.variables}

    def _drawn(self) -> list[tuple[Structure, Row]]:
        states, rng = self._samples.states, self._samples.rng
        if self.frame.inner is None:
            found = [(state, row) for state in states for row in self._assignments(state)]
        else:
            found = [*self._extended(self.frame.inner)]
        chosen = sorted(rng.sample(range(len(found)), min(_ROWS, len(found))))
        return [
            (state, row)
            for state, row in map(found.__getitem__, chosen)
            for values in [dict(zip(self.frame.variables, row, strict=True))]
            if all(evaluate(condition, state, values) for condition in self._correct)
        ]

    def _extended(self, inner: Inner) -> Iterator[tuple[Structure, Row]]:
        for state, outer in self._samples.rows[inner.outer]:
            rows = inner.rows(state, dict(zip(inner.outer.variables, outer, strict=True)))
            yield from ((state, (*outer, *row)) for row in _matching(rows, inner.columns, state))

    def _assignments(self, state: Structure) -> Iterable[Row]:
        source = self.frame.source
        if source is None:
            return product(*(carrier(state, v.sort) for v in self.frame.variables))
        if source.sort == BOOL:
            rows = [*state.relations[source.symbol]]
        else:  # the default is 0
            rows = [row for row, value in state.functions[source.symbol].items() if value]
        order = row_rank if self._samples.templates.collections else repr
        found = _matching(sorted(rows, key=order), source.arguments, state)
        if not self.frame.further:
            return found
        return [(*row, x) for row in found for x in carrier(state, self.frame.variables[-1].sort)]


def _matching(rows: Iterable[Row], columns: Sequence[Term], state: Structure) -> list[Row]:
    """Return the values of the variables among some columns, in the rows that match the others."""
    free = [i for i, term in enumerate(columns) if isinstance(term, Var)]
    for i, term in enumerate(columns):
        if i not in free:
            value = evaluate(term, state, {})
            rows = [row for row in rows if row[i] == value]
    return [tuple([row[i] for i in free]) for row in rows]
