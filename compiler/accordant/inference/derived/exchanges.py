"""A node sends a request, waits in some state, and gets one answer, on links without duplicates.

Then at most one request or answer of that node is pending, and only while the node waits. These are
guesses: a timer may send the request again, or end the wait.

Needed by tests/inference/derived/one_exchange.accord.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import combinations
from typing import NamedTuple

from accordant.inference.derived.analysis import Candidate, Flow, Kind, Path
from accordant.inference.language import Links
from accordant.model.formulas.pending import Pattern, Query
from accordant.model.links import Pending
from accordant.model.system import Received
from accordant.model.term import (
    TRUE,
    Apply,
    Element,
    Term,
    Truth,
    Var,
    conjunction,
    equal,
    forall,
    implication,
    negation,
)


class _Sent(NamedTuple):
    """A message that a `path` sends. Its `row` has the sender, the receiver and the fields."""

    path: Path
    pending: Pending
    row: tuple[Term, ...]


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the guesses for each message whose sender begins to wait."""
    links = Links(flow.model)
    sends = [
        _Sent(path, pending, write.row[: pending.position])
        for path in flow.paths
        for pending in links.relations
        for write in path.gains.get(pending.symbol, ())
    ]
    for request in sends:
        for waits, columns in _waiting(request):
            for scope in dict.fromkeys((columns, tuple(sorted({*columns, 1})))):
                names = {column: _name(request, column) for column in scope}
                patterns = [_pattern(request, names), *_answers(request, sends, names)]
                for body in _bodies(links, [*dict.fromkeys(patterns)], waits):
                    subject = f"exchange {request.pending.history.declared}"
                    yield Candidate(Kind.CARRIED, subject, forall(names.values(), body))


def _name(request: _Sent, column: int) -> Var:
    return Var(f"party {column}", request.row[column].sort)


def _waiting(request: _Sent) -> Iterator[tuple[Term, tuple[int, ...]]]:
    """Yield each state that the sender enters, with the columns of the message that it is about."""
    path, row = request.path, request.row
    for symbol, writes in path.gains.items():
        is_own = symbol.mutable and symbol.holder == path.action.role
        for key in (write.row[: len(symbol.arguments)] for write in writes if is_own):
            value = path.after(Apply(symbol, key))
            if isinstance(value, Element | Truth) and all(part in row for part in key):
                columns = tuple(map(row.index, key))
                state = Apply(symbol, tuple(_name(request, column) for column in columns))
                yield equal(state, value), tuple(sorted({0, *columns}))


def _answers(request: _Sent, sends: Sequence[_Sent], names: Mapping[int, Var]) -> Iterator[Pattern]:
    """Yield the messages that a request's handler sends back, with the same values in them."""
    for answer in sends:
        trigger, path = answer.path.action.trigger, answer.path
        if isinstance(trigger, Received) and trigger.message == request.pending.history.declared:
            fields = (variable for field in trigger.fields for variable in field.variables)
            got = [*map(path.value, (trigger.sender, path.action.node, *fields))]
            if answer.row[1] == got[0] and all(
                c < len(got) and got[c] in answer.row for c in names
            ):
                places = {1 if c == 0 else answer.row.index(got[c]): v for c, v in names.items()}
                yield _pattern(answer, places)


def _pattern(sent: _Sent, names: Mapping[int, Var]) -> Pattern:
    row = tuple(names.get(n) or Var(f"field {n}", one.sort) for n, one in enumerate(sent.row))
    free = tuple(variable for variable in row if variable not in names.values())
    return Pattern(sent.pending.history, row, free, TRUE)


def _bodies(links: Links, patterns: Sequence[Pattern], waits: Term) -> Iterator[Term]:
    pending = [links.term(Query("some", (pattern,))) for pattern in patterns]
    yield from (negation(links.term(Query("twice", (pattern,)))) for pattern in patterns)
    yield from (implication(one, waits) for one in pending)
    yield from (negation(conjunction(both)) for both in combinations(pending, 2))
