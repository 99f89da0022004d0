"""A log in maps from an ordered index to entries. A variable of the node says where it ends."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product

from accordant.finite.domains import Row, Structure, Value
from accordant.inference.denial import comparisons, tallies
from accordant.inference.language import argument_shapes, cases_of
from accordant.inference.logs.log import OPEN, Log, read, some, variables_of
from accordant.inference.printing import snake
from accordant.model.formulas.forms import branches, instantiate
from accordant.model.layout import Leaf
from accordant.model.system import Action, Model, QuorumLayout, Update
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    symbols_of,
)


@dataclass(frozen=True)
class Content:
    """A part of an entry: that the map `symbol` has a `row`, for some values of its `variables`."""

    name: str
    symbol: Symbol
    row: tuple[Term, ...]
    variables: tuple[Var, ...]

    def named(self, name: str) -> tuple[Var, ...]:
        """Return new variables for its values."""
        return tuple(Var(f"{name}{n}", variable.sort) for n, variable in enumerate(self.variables))

    def at(self, node: Term, index: Term, values: Sequence[Term]) -> Term:
        """Return that the entry of a node at an index has some values."""
        given = dict(zip(self.variables, values, strict=True))
        row = [instantiate(column, given) for column in self.row]
        rest = [x for x in self.row if isinstance(x, Var) and x not in given]
        if not self.symbol.unique:
            return equal(Apply(self.symbol, (node, index)), row[0])
        return exists(rest, Apply(self.symbol, (node, index, *row)))


@dataclass(frozen=True)
class MapLog(Log):
    """An entry is one of its `cases`, and has further `contents` in other maps.

    The index `end` is that of the last entry, or `exclusive`ly the one after it. When a quorum has
    stored an entry, the leader may advance its `commit` index.
    """

    stamp: int
    cases: tuple[Content, ...]
    contents: tuple[Content, ...]
    end: Symbol
    exclusive: bool
    less: Symbol
    commit: Symbol | None

    @property
    def symbols(self) -> set[Symbol]:
        """The maps that it is stored in."""
        return {self.entries, *(content.symbol for content in self.contents)}

    def within(self, index: Term, end: Term) -> Term:
        """Return that an index is in a log that has some end."""
        if self.exclusive:
            return read(self.less, index, end)
        return negation(read(self.less, end, index))

    def stores(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the map of a node has an entry at an index, in its log or after it."""
        return disjunction(case.at(node, index, entry) for case in self.cases)

    def columns(self, name: str) -> tuple[Var, ...]:
        """See `Log`."""
        return self.cases[0].named(name)

    def has(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """See `Log`."""
        stored = self.stores(node, index, entry)
        return conjunction((self.within(index, read(self.end, node)), stored))

    def stored(self, node: Term, index: Term, name: str) -> tuple[Term, tuple[Term, ...]]:
        """See `Log`."""
        entry = self.entry(name) if self.entries.unique else (read(self.entries, node, index),)
        return self.has(node, index, entry), entry

    def has_own(self, node: Term, epoch: Term, index: Term) -> Term:
        """See `Log`."""
        entry = self.entry(OPEN, epoch)
        return some(self.has(node, index, entry), entry)

    def value(self, state: Structure, node: Value) -> Sequence[Row]:
        """See `Log`."""
        every, case = state.carriers[self.indexes], self.cases[0]
        end = every.index(state.functions[self.end][node,])
        indexes = every[:end] if self.exclusive else every[1 : end + 1]
        if not self.entries.unique:
            return [(state.functions[self.entries][node, index],) for index in indexes]
        rows = {row[1]: row[2:] for row in state.relations[self.entries] if row[0] == node}
        columns = [*map(case.row.index, case.variables)]
        return [tuple(rows[i][column] for column in columns) for i in indexes if i in rows]


def appended_maps(
    model: Model, action: Action, quorums: Sequence[QuorumLayout]
) -> Iterator[tuple[Term, list[MapLog]]]:
    """Yield each condition under which an action stores an epoch at the end of a map.

    Each comes with candidate logs, whose epoch is the stored variable or one like it.
    """
    node = action.node
    maps = [u for u in action.updates if u.symbol.holder and _key(u.symbol) in model.orders]
    ends = [u for u in action.updates if u.symbol.holder and len(u.formals) == 1]
    for entries, end in product(maps, ends):
        index = end.symbol.result
        if _key(entries.symbol) != index:
            continue
        keys = [b for a, b, _ in comparisons([entries.value]) if a == entries.formals[1]]
        old = read(end.symbol, node)
        moves = [
            (condition, new)
            for condition, new in branches(end.value, TRUE)
            if free_variables(new) <= {*action.parameters} and (old in keys or new in keys)
        ]
        for (stamp, epoch), (condition, _) in product(_stamps(model, action, entries), moves):
            others = (u.symbol for u in maps if u != entries and _key(u.symbol) == index)
            contents = [case for symbol in others for case in _cases(model, symbol)]
            cases = _cases(model, entries.symbol)
            if len(cases) > 1:  # an entry is then its epoch, and each case is a content
                column = Var(f"column{stamp}", epoch.result)
                for case in cases:
                    rest = tuple(v for v in case.variables if v != column)
                    contents.append(replace(case, variables=rest))
                cases = [replace(case, variables=(column,)) for case in cases]
            if not all({*case.variables} <= {*case.row} for case in cases):
                continue
            counts = _counts(model, quorums, index)
            log = MapLog(
                node=node,
                quorum=max(quorums, key=lambda quorum: bool(_counts(model, [quorum], index))),
                leads=TRUE,
                epoch=epoch,
                entries=entries.symbol,
                stamp=stamp if len(cases) == 1 else 0,
                shapes=tuple(Leaf(column.sort) for column in cases[0].variables),
                indexes=index,
                seeded=False,
                cases=tuple(cases),
                contents=tuple(contents),
                end=end.symbol,
                exclusive=old in keys,
                less=model.orders[index],
                commit=next(_advanced(model, counts, end.symbol), None),
            )
            alike = (s for s in variables_of(model, node.sort) if s.result == epoch.result)
            yield condition, [log, *(replace(log, epoch=s) for s in alike if s != epoch)]


def _cases(model: Model, symbol: Symbol) -> list[Content]:
    """Return the content of a map, once for each case of the options and unions in it."""
    sorts = symbol.arguments[2:] if symbol.unique else (symbol.result,)
    row = tuple(Var(f"column{number}", sort) for number, sort in enumerate(sorts))
    shape, keys = argument_shapes(model).get(symbol), [Var("key", s) for s in symbol.arguments[:2]]
    rows = [r[2:] for r in cases_of(shape, (*keys, *row))] if shape and symbol.unique else [row]
    found = []
    for case in rows:
        labels = (column.name for column in case if isinstance(column, Element))
        name = snake("_".join((symbol.name.partition(".")[2], *labels)))
        found.append(Content(name, symbol, case, tuple(x for x in case if isinstance(x, Var))))
    return found


def _counts(model: Model, quorums: Sequence[QuorumLayout], index: Sort) -> set[Symbol]:
    """Return the variables in which a leader counts who has an index."""
    return {one for one in tallies(model, quorums) if index in (*one.arguments, one.result)}


def _advanced(model: Model, counts: set[Symbol], end: Symbol) -> Iterator[Symbol]:
    """Yield the indexes of a node that change depending on such counts."""
    for action in model.actions:
        for update in action.updates:
            symbol = update.symbol
            if symbol != end and (symbol.arguments, symbol.result) == (end.arguments, end.result):
                terms = action.unfolded(action.guard, update.value)
                if any(not counts.isdisjoint(symbols_of(term)) for term in terms):
                    yield symbol


def _key(symbol: Symbol) -> Sort | None:
    """Return the one key of a node's map to values or options."""
    is_map = symbol.result != BOOL or symbol.unique
    return symbol.arguments[1] if is_map and len(symbol.arguments) - symbol.unique == 2 else None


def _stamps(model: Model, action: Action, update: Update) -> Iterator[tuple[int, Symbol]]:
    """Yield each column of a map's content that gets an ordered variable of the node, and that."""
    terms = action.unfolded(update.value)
    if update.symbol.unique:
        content = update.formals[2:]
        written = [(content.index(a), b) for a, b, _ in comparisons(terms) if a in content]
    else:
        written = [(0, value) for _, value in branches(update.value, TRUE)]
    for column, value in written:
        own = isinstance(value, Apply) and value.arguments == (action.node,)
        if own and value.sort in model.orders and value.sort != _key(update.symbol):
            assert isinstance(value, Apply)
            yield column, value.symbol
