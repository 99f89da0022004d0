"""Tuples and records that only grow, in the order of their parts.

The dataflow has bounds only between single values. Where code compares a variable with several
parts, a value in a message, an output or a row is guessed to be at most that variable. So is a
number that was drawn from a field of a table's rows.

Needed by tests/inference/derived/growing_pair.accord.
"""

from collections.abc import Iterator, Sequence
from itertools import islice, product
from typing import Final

from accordant.inference.derived.analysis import (
    Bound,
    Candidate,
    Flow,
    Kind,
    Orders,
    Supply,
    has_row,
    row_of,
    rule,
)
from accordant.model.formulas.membership import mentioned
from accordant.model.term import (
    BOOL,
    And,
    Apply,
    Equal,
    Or,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    subterms,
)

type _Pairs = list[tuple[Term, Term]]

_KEYS: Final = 4
"""The most choices of a variable's node and keys among the columns of one row."""


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield that the rows with a compared variable's sorts are at most that variable."""
    rows = [
        holder
        for holder in flow.holders
        if holder.task is None and holder.parent is None and holder.row.sort == BOOL
    ]
    for parts, holder in product(_compared(flow), rows):
        columns = holder.row.arguments
        for start in range(len(columns)):
            own = columns[start : start + len(parts)]
            if [one.sort for one in own] != [part.result for part in parts]:
                continue
            others = [one for one in columns if one not in own]
            choices = ([c for c in others if c.sort == sort] for sort in parts[0].arguments)
            for keys in islice(product(*choices), _KEYS):
                pairs = [(low, Apply(part, keys)) for low, part in zip(own, parts, strict=True)]
                formula = rule(holder.premise, _at_most(flow.orders, [*pairs]))
                yield Candidate(Kind.CARRIED, holder.name, formula)


def of_field(flow: Flow, supply: Supply) -> Iterator[Candidate]:
    """Yield that the numbers which a field of a table's rows has issued are at most that field."""
    if (counter := supply.counter) is None:
        return
    table, own = counter.symbol, row_of(flow.model, counter.symbol, "counter")
    first = len(own) - table.unique
    keys = [one for one in own[:first] if isinstance(one, Var)]
    if [one.sort for one in keys] != [one.sort for one in supply.keys]:
        return
    value, contents = Var("value", own[counter.column].sort), free_variables(Apply(table, own))
    for place, gap in product((one for one in supply.places if one.symbol != table), (0, 1)):
        row, premises = supply.row_with(place, value, keys, "other")
        bound = flow.orders.formula(Bound(value, own[counter.column], gap))
        body = conjunction((Apply(table, own), bound))
        issued = exists(sorted(contents.difference(keys), key=repr), body)
        formula = rule((has_row(place.symbol, row), *premises), issued)
        yield Candidate(Kind.CARRIED, f"issued {table.declared}", formula)


def _compared(flow: Flow) -> dict[tuple[Symbol, ...], None]:
    """Return the parts of each variable that is one side of such a comparison."""
    found: dict[tuple[Symbol, ...], None] = {}
    for term in (part for whole in mentioned(flow.model) for part in subterms(whole)):
        pairs = _less(flow.orders, term) if isinstance(term, Or) else []
        for side in zip(*pairs, strict=True):
            reads = [one for one in side if isinstance(one, Apply) and one.symbol.mutable]
            if len(reads) == len(side) and len({one.arguments for one in reads}) == 1:
                found[tuple(one.symbol for one in reads)] = None
    return found


def _less(orders: Orders, formula: Term) -> _Pairs:
    """Read `a < b or a = b and c < d` as the pairs `(a, b)` and `(c, d)`; else there are none."""
    match formula:
        case Or(operands=(first, And(operands=(Equal(), rest)))):
            head, tail = _less(orders, first), _less(orders, rest)
            return [*head, *tail] if head and tail else []
        case _ if orders.is_comparison(formula):
            return [(bound.low, bound.high) for bound in orders.bounds(formula)]
        case _:
            return []


def _at_most(orders: Orders, pairs: Sequence[tuple[Term, Term]]) -> Term:
    (low, high), *rest = pairs
    if not rest:
        return orders.formula(Bound(low, high, 0))
    same = conjunction((equal(low, high), _at_most(orders, rest)))
    return disjunction((orders.formula(Bound(low, high, 1)), same))
