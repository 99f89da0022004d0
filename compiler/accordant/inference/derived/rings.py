"""Candidates for a message that is passed around a ring: it has not skipped a node.

A ring is a constant `next` of each node, and an assumption that relates it to the order of the
nodes: to a position that each node has, or to a relation that says which is between two others.

Needed by tests/inference/messages/ring_election.accord.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from functools import partial
from typing import TypeAlias

from accordant.inference.derived.bounds import Bound
from accordant.inference.derived.candidate import Candidate, Kind, rule
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.holders import columns
from accordant.inference.derived.literals import substituted
from accordant.model.formulas.forms import replace
from accordant.model.term import (
    BOOL,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    negation,
    symbols_of,
)

_Between: TypeAlias = Callable[[Term, Term, Term], Term]
"""Gives the formula that the second of three nodes comes after the first and before the third."""


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield that each node between a message's origin and its receiver has sent it on."""
    for history, successor, column, name in dict.fromkeys(_first_sends(flow)):
        origin, passed = (Var(word, successor.result) for word in ("origin", "passed"))
        row = [*columns(flow.model, history.arguments)]
        row[column] = substituted(name, {_node(successor): origin})
        receiver = row[1]
        forwarded = [*columns(flow.model, history.arguments, "forwarded")]
        forwarded[:2] = passed, Apply(successor, (passed,))
        forwarded[column] = row[column]
        others = [one for one in forwarded[2:] if isinstance(one, Var) and one != origin]
        has_sent = exists(others, Apply(history, tuple(forwarded)))
        # Most rings pass on all fields unchanged. That needs no `exists`, so it is easier to prove.
        has_sent_same = Apply(history, (*forwarded[:2], *row[2:]))
        is_back = conjunction((equal(receiver, origin), negation(equal(passed, origin))))
        for between in _orders(flow, successor):
            is_behind = disjunction((is_back, between(origin, passed, receiver)))
            for conclusion in dict.fromkeys((has_sent_same, has_sent)):
                formula = rule((Apply(history, tuple(row)), is_behind), conclusion)
                yield Candidate(Kind.CARRIED, f"{history.declared} around the ring", formula)


def _node(successor: Symbol) -> Var:
    return Var("node", successor.result)


def _first_sends(flow: Flow) -> Iterator[tuple[Symbol, Symbol, int, Term]]:
    """Yield each message to a successor, with a column that names its sender, and that name."""
    histories = (history for message in flow.model.messages for history in message.histories)
    sent = {history.symbol for history in histories if history.receiver is not None}
    for path in flow.paths:
        for history in (symbol for symbol in path.updates if symbol in sent):
            for write in path.gains[history]:
                sender, receiver, *fields = write.row
                if not _is_constant_of(receiver, sender) or receiver.sort != sender.sort:
                    continue
                assert isinstance(receiver, Apply)
                for column, value in enumerate(fields, 2):
                    if value == sender or _is_constant_of(value, sender):
                        name = replace(value, {sender: _node(receiver.symbol)})
                        yield history, receiver.symbol, column, name


def _is_constant_of(term: Term, node: Term) -> bool:
    return isinstance(term, Apply) and not term.symbol.mutable and term.arguments == (node,)


def _orders(flow: Flow, successor: Symbol) -> Iterator[_Between]:
    """Yield the cyclic orders that the assumptions about a successor may be about."""
    role = successor.result
    assumed = (symbols_of(axiom.formula) for axiom in flow.model.axioms)
    related = set[Symbol]().union(*(symbols for symbols in assumed if successor in symbols))
    for symbol in (symbol for symbol in flow.model.symbols if symbol in related):
        if symbol.arguments == (role, role, role) and symbol.result == BOOL:
            yield partial(_in_relation, symbol)
        elif symbol.arguments == (role,) and flow.orders.has(symbol.result):
            rising = partial(_by_position, flow, symbol)
            yield rising
            yield partial(_reversed, rising)


def _in_relation(relation: Symbol, first: Term, middle: Term, last: Term) -> Term:
    return Apply(relation, (first, middle, last))


def _reversed(between: _Between, first: Term, middle: Term, last: Term) -> Term:
    return between(last, middle, first)


def _by_position(flow: Flow, position: Symbol, first: Term, middle: Term, last: Term) -> Term:
    def below(low: Term, high: Term) -> Term:
        return flow.orders.formula(Bound(Apply(position, (low,)), Apply(position, (high,)), 1))

    rotations = (first, middle, last), (middle, last, first), (last, first, middle)
    return disjunction(conjunction((below(a, b), below(b, c))) for a, b, c in rotations)
