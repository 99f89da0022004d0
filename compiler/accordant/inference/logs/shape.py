"""A replicated log, as the handlers show it.

A log is a map of a role from an ordered index to entries. A leader stamps each new entry with its
own epoch, and a variable of the node says where the log ends.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import product

from accordant.inference.atoms.quorums import of_all_nodes
from accordant.inference.denial.acknowledgements import comparisons, tallies
from accordant.model.forms import branches, instantiate
from accordant.model.sorts import OrderedSort
from accordant.model.system import Action, Model, QuorumLayout, Update
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    equal,
    free_variables,
    negation,
    subterms,
    symbols_of,
)


@dataclass(frozen=True)
class Log:
    """The `entries` of each `node`, with its `epoch` in the column `stamp` of the content.

    `contents` are further maps that are written with it. The index `end` is that of the last entry,
    or `exclusive`ly the one after it. A node that `leads` creates entries, and a `quorum` stores
    them. Then the leader may advance its `commit` index.
    """

    node: Var
    entries: Symbol
    stamp: int
    contents: tuple[Symbol, ...]
    epoch: Symbol
    end: Symbol
    exclusive: bool
    leads: Term
    less: Symbol
    quorum: QuorumLayout
    commit: Symbol | None

    def within(self, index: Term, end: Term) -> Term:
        """Return that an index is in a log that has some end."""
        if self.exclusive:
            return Apply(self.less, (index, end))
        return negation(Apply(self.less, (end, index)))

    def has(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the log of a node has an entry at an index."""
        stored = holds(self.entries, (node, index), entry)
        return conjunction((self.within(index, Apply(self.end, (node,))), stored))

    def is_leader(self, node: Term, epoch: Term) -> Term:
        """Return that a node is the leader of an epoch."""
        leads = instantiate(self.leads, {self.node: node})
        return conjunction((leads, equal(Apply(self.epoch, (node,)), epoch)))

    def entry(self, name: str, epoch: Term | None = None) -> tuple[Term, ...]:
        """Return variables for an entry; it is of an `epoch`, if one is given."""
        row: list[Term] = [*content_of(self.entries, name)]
        row[self.stamp] = row[self.stamp] if epoch is None else epoch
        return tuple(row)


def content_of(symbol: Symbol, name: str) -> tuple[Var, ...]:
    """Return variables for the value of a function, or the content of an option."""
    sorts = symbol.arguments[-symbol.unique :] if symbol.unique else (symbol.result,)
    return tuple(Var(f"{name}{number}", sort) for number, sort in enumerate(sorts))


def holds(symbol: Symbol, keys: Sequence[Term], content: Sequence[Term]) -> Term:
    """Return that a function has a value at some keys, or an option some content."""
    if symbol.unique:
        return Apply(symbol, (*keys, *content))
    return equal(Apply(symbol, tuple(keys)), content[0])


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
                yield Log(
                    node,
                    entries.symbol,
                    stamp,
                    tuple(others),
                    epoch,
                    end.symbol,
                    old in keys,
                    leads,
                    model.orders[index],
                    max(quorums, key=lambda quorum: bool(_counts(model, [quorum], index))),
                    next(_advanced(model, _counts(model, quorums, index), end.symbol), None),
                )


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
