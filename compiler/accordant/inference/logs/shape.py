"""A replicated log, as the handlers show it.

A log is a map of a role from an ordered index to entries. A leader stamps each new entry with its
own epoch, and a variable of the node says where the log ends.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import product

from accordant.inference.atoms.quorums import of_all_nodes
from accordant.inference.denial.acknowledgements import comparisons, tallies
from accordant.inference.printing.names import snake
from accordant.inference.shapes import argument_shapes, cases_of
from accordant.model.forms import branches, instantiate
from accordant.model.sorts import OrderedSort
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
    conjuncts,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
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
class Log:
    """The `entries` of each `node`, with its `epoch` as their value number `stamp`.

    An entry is one of its `cases`, and has further `contents`. The index `end` is that of the last
    entry, or `exclusive`ly the one after it. A node that `leads` creates entries, and a `quorum`
    stores them. Then the leader may advance its `commit` index.
    """

    node: Var
    entries: Symbol
    stamp: int
    cases: tuple[Content, ...]
    contents: tuple[Content, ...]
    epoch: Symbol
    end: Symbol
    exclusive: bool
    leads: Term
    less: Symbol
    quorum: QuorumLayout
    commit: Symbol | None

    @property
    def symbols(self) -> set[Symbol]:
        """The maps that it is stored in."""
        return {self.entries, *(content.symbol for content in self.contents)}

    def within(self, index: Term, end: Term) -> Term:
        """Return that an index is in a log that has some end."""
        if self.exclusive:
            return Apply(self.less, (index, end))
        return negation(Apply(self.less, (end, index)))

    def has(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the log of a node has an entry at an index."""
        stored = self.stores(node, index, entry)
        return conjunction((self.within(index, Apply(self.end, (node,))), stored))

    def stores(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the map of a node has an entry at an index, in its log or after it."""
        return disjunction(case.at(node, index, entry) for case in self.cases)

    def is_leader(self, node: Term, epoch: Term) -> Term:
        """Return that a node is the leader of an epoch."""
        leads = instantiate(self.leads, {self.node: node})
        return conjunction((leads, equal(Apply(self.epoch, (node,)), epoch)))

    def entry(self, name: str, epoch: Term | None = None) -> tuple[Term, ...]:
        """Return variables for an entry; it is of an `epoch`, if one is given."""
        row: list[Term] = [*self.cases[0].named(name)]
        row[self.stamp] = row[self.stamp] if epoch is None else epoch
        return tuple(row)


def zero_of(model: Model, sort: Sort) -> Term:
    """Return the least value of an ordered sort."""
    return next(Apply(d.zero, ()) for d in model.sorts_of(OrderedSort) if d.sort == sort)


def find_log(model: Model) -> Log | None:
    """Return the log of a model, if it has one."""
    found = [log for action in model.actions for log in _appended(model, action)]
    return found[0] if found else None


def _appended(model: Model, action: Action) -> Iterator[Log]:
    """Yield the logs to which an action appends an entry of the node's epoch."""
    node = action.node
    quorums = [quorum for quorum in of_all_nodes(model) if quorum.of == node.sort]
    maps = [u for u in action.updates if u.symbol.holder and _key(u.symbol) in model.orders]
    ends = [u for u in action.updates if u.symbol.holder and len(u.formals) == 1]
    for entries, end in product(maps, ends) if quorums else ():
        index = end.symbol.result
        if _key(entries.symbol) != index:
            continue
        keys = [b for a, b, _ in comparisons([entries.value]) if a == entries.formals[1]]
        old = Apply(end.symbol, (node,))
        moves = [
            pair
            for pair in branches(end.value, TRUE)
            if free_variables(pair[1]) <= {*action.parameters}
        ]
        for (stamp, epoch), (condition, new) in product(_stamps(model, action, entries), moves):
            leads = _state(model, action, condition, index)
            if leads != TRUE and (old in keys or new in keys):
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
                yield Log(
                    node,
                    entries.symbol,
                    stamp if len(cases) == 1 else 0,
                    tuple(cases),
                    tuple(contents),
                    epoch,
                    end.symbol,
                    old in keys,
                    leads,
                    model.orders[index],
                    max(quorums, key=lambda quorum: bool(_counts(model, [quorum], index))),
                    next(_advanced(model, _counts(model, quorums, index), end.symbol), None),
                )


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


def _state(model: Model, action: Action, condition: Term, index: Sort) -> Term:
    """Return what is true of the node alone before a step that has a condition, and after it."""
    parts = []
    for part in (*conjuncts(action.guard), *conjuncts(condition)):
        if free_variables(part) == {action.node} and all(x.sort != index for x in subterms(part)):
            if not action.changed.isdisjoint(symbols_of(part)):
                return TRUE
            parts += [part] * all(symbol.kind != "phase" for symbol in symbols_of(part))
    return conjunction(dict.fromkeys(parts))
