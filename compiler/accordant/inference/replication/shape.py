"""Which variables are the log and the epoch, and when a node is the leader.

The handlers suggest a few readings. The first one that some executions bear out is taken: in each
epoch the leader's log only grows, and every log is a prefix of a leader's.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import dataclass
from itertools import combinations, islice, pairwise, product
from typing import Any, Final

from accordant.finite.structure import Structure
from accordant.finite.successors import machine
from accordant.finite.sweeps import ghosts
from accordant.model.forms import branches, instantiate
from accordant.model.layout import Flat, leaves
from accordant.model.operations import is_empty
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model, QuorumLayout, Received
from accordant.model.term import (
    INT,
    TRUE,
    Apply,
    Element,
    Equal,
    Operation,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    free_variables,
    subterms,
    symbols_of,
)

_LONGEST: Final = 4
"""The most entries of a log in a sample."""

_READINGS: Final = 40
"""The most conditions for a leader that are tried for one handler."""


@dataclass(frozen=True)
class Shape:
    """The parts of a replicated log. `leads` is a formula about `node`.

    `tag` says whose log a node has: it is a variable with the epoch in which the node last took a
    leader's log, or the column of an entry with the epoch in which it was appended.
    `seeded`: the logs do not start empty.
    """

    quorum: QuorumLayout
    log: Symbol
    entry: Flat
    epoch: Symbol
    tag: Symbol | int
    node: Var
    leads: Term
    seeded: bool


def variables_of(model: Model, *keys: Sort) -> list[Symbol]:
    """Return the variables of a role that have these key columns, the role's first."""
    hidden = ghosts(model)
    own = (s for s in model.symbols if s.mutable and s.holder and s.kind == "variable")
    return [symbol for symbol in own if symbol.arguments == keys and symbol not in hidden]


def logs(model: Model) -> Iterator[tuple[QuorumLayout, Symbol, Action, Term]]:
    """Yield the lists of a role with quorums, each with a step that appends, and its condition."""
    lists = {declaration.sort for declaration in model.sorts_of(ListSort)}
    if model.byzantine or model.clocks is not None:
        return
    for quorum in (q for q in model.quorums if q.base is None and q.met is None):
        own = [symbol for symbol in variables_of(model, quorum.of) if symbol.result in lists]
        for action in sorted(model.actions, key=lambda a: isinstance(a.trigger, Received)):
            for update in (u for u in action.updates if u.symbol in own):
                value = instantiate(update.value, {update.formals[0]: action.node})
                for condition, result in branches(unfolded(action, value), TRUE):
                    if _appends(result):
                        given = conjunction((unfolded(action, action.guard), condition))
                        yield quorum, update.symbol, action, given


def unfolded(action: Action, term: Term) -> Term:
    """Return a term with the shared subterms of an action in place of their names."""
    for variable, value in reversed(action.definitions_in(term).items()):
        term = instantiate(term, {variable: value})
    return term


def _appends(value: Term) -> bool:
    if isinstance(value, Operation) and value.operator == "+":
        added = value.arguments[1]
        return isinstance(added, Var) or (isinstance(added, Operation) and added.operator == "unit")
    return False


def about_node(action: Action, condition: Term, node: Var) -> list[Term]:
    """Return the conjuncts that test the acting node's own variables, as formulas about `node`."""
    return [
        instantiate(part, {action.node: node})
        for part in conjuncts(condition)
        if free_variables(part) == {action.node}
        and not any(s.kind == "phase" or s.is_history for s in symbols_of(part))
        and not any(isinstance(t, Quantified) or t.sort == INT for t in subterms(part))
    ]


def counted(model: Model, role: Sort) -> Iterator[tuple[Action, Symbol]]:
    """Yield the steps that note the sender of a message in a tally, each with that message."""
    for action in model.actions:
        if isinstance(trigger := action.trigger, Received) and trigger.sender.sort == role:
            notes = (u for u in action.updates if u.symbol.holder and not u.symbol.unique)
            keyed = (u for u in notes if role in u.symbol.arguments[1:])
            if any(trigger.sender in subterms(unfolded(action, u.value)) for u in keyed):
                rows = (term for term in subterms(action.guard) if isinstance(term, Apply))
                yield from ((action, row.symbol) for row in rows if row.symbol.kind == "sent")


def epochs(model: Model, role: Sort) -> list[Symbol]:
    """Return the variables that may be epochs, those of ordered sorts first."""
    own = variables_of(model, role)
    ordered = [symbol for symbol in own if symbol.result in model.orders]
    return ordered or [symbol for symbol in own if symbol.result == INT]


def shape_of(model: Model, executions: Sequence[Sequence[Structure]]) -> Shape | None:
    """Return the first reading of the handlers that the executions bear out."""
    readings = dict.fromkeys(_readings(model))
    return next((shape for shape in readings if _fits(model, shape, executions)), None)


def _readings(model: Model) -> Iterator[Shape]:
    for quorum, log, action, condition in logs(model):
        node, of = Var("n", quorum.of), model.sort(log.result.name)
        assert isinstance(of, ListSort)
        seeded = not any(u.symbol == log and is_empty(u.value) for u in model.initial)
        found = epochs(model, quorum.of)
        for leads in _wider(model, about_node(action, condition, node)):
            for epoch in found:
                tags: list[Symbol | int] = [s for s in found if s.result == epoch.result]
                tags.remove(epoch)
                tags += (i for i, sort in enumerate(leaves(of.element)) if sort == epoch.result)
                for tag in (*tags, epoch):
                    yield Shape(quorum, log, of.element, epoch, tag, node, leads, seeded)


def _wider(model: Model, parts: Sequence[Term]) -> list[Term]:
    """Return a condition, then weaker ones: a leader may set up its log before it appends."""

    def options(part: Term) -> Iterator[tuple[int, Term]]:
        yield 0, part
        if isinstance(part, Equal) and isinstance(value := part.right, Element):
            others = [Element(name, value.sort) for name in model.enums[value.sort]]
            others.remove(value)
            for count in (1, 2):
                for more in combinations(others, count):
                    yield count, disjunction(equal(part.left, one) for one in (*more, value))
        yield 2, TRUE

    choices = sorted(
        islice(product(*map(options, parts)), _READINGS**2),
        key=lambda choice: sum(cost for cost, _ in choice),
    )
    found = (conjunction(part for _, part in choice) for choice in choices[:_READINGS])
    return [condition for condition in found if condition != TRUE]


def _fits(model: Model, shape: Shape, executions: Sequence[Sequence[Structure]]) -> bool:
    leads = machine(model).compile(shape.leads, (shape.node,))
    sort, changed = shape.epoch.result, False
    for execution in filter(None, executions):
        first = execution[0]
        nodes = first.carriers[shape.node.sort]
        rank: Any = int if sort == INT else first.carriers[sort].index

        def value(state: Structure, symbol: Symbol, node: Any) -> Any:
            return state.functions[symbol][node,]

        known = {value(first, shape.epoch, nodes[0]): value(first, shape.log, nodes[0])}
        for before, state in pairwise(execution):
            for node in nodes:
                log, epoch = value(state, shape.log, node), value(state, shape.epoch, node)
                if rank(epoch) < rank(value(before, shape.epoch, node)):
                    return False
                if leads(state, node):
                    if not _is_prefix(known.get(epoch, ()), log):
                        return False
                    known[epoch] = log
            for node in nodes:
                log, tag = value(state, shape.log, node), shape.tag
                if isinstance(tag, int):
                    owner = log[-1][tag] if log else None
                else:
                    owner = value(state, tag, node)
                if not _is_prefix(log, known.get(owner, ())):
                    return False
                if log and rank(owner) > rank(value(state, shape.epoch, node)):
                    return False
        changed |= sum(map(bool, known.values())) > 1
    return changed


def situation(model: Model, shape: Shape) -> Callable[[Structure], Hashable]:
    """Return what tells states apart: who leads, whose logs the nodes have, and how they lag.

    It is None for a state with a long log, which shows nothing new.
    """
    leads, role = machine(model).compile(shape.leads, (shape.node,)), shape.node.sort
    clocks = [s for s in (shape.epoch, shape.tag) if isinstance(s, Symbol)]
    counts = [s for s in variables_of(model, role) if s.result == INT and s not in clocks]

    def of(state: Structure) -> Hashable:
        tables: Any = state.functions
        nodes = state.carriers[role]
        logs = [tables[shape.log][node,] for node in nodes]
        if max(map(len, logs)) > _LONGEST:
            return None
        return frozenset(
            (
                leads(state, node),
                tuple(entry[shape.tag] for entry in log)
                if isinstance(shape.tag, int)
                else len(log),
                *(tables[symbol][node,] for symbol in clocks),
                any(tables[symbol][node,] for symbol in counts),
            )
            for node, log in zip(nodes, logs, strict=True)
        )

    return of


def _is_prefix(part: Sequence[object], whole: Sequence[object]) -> bool:
    return tuple(whole[: len(part)]) == tuple(part)


def read(symbol: Symbol, *arguments: Term) -> Apply:
    """Return a symbol applied to some terms."""
    return Apply(symbol, arguments)
