"""Records: the places that can hold an epoch, a position, an entry or a log.

A record is a node, two nodes with what one has noted about the other, or a row of a relation such
as a sent message. A row comes once for each of its nodes, whose variables it is compared with.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.finite.sweeps import ghosts
from accordant.inference.numeric.classes import RESULT, Classes
from accordant.inference.printing.names import snake
from accordant.inference.replication.notions import Notions
from accordant.inference.replication.shape import about_node, read, unfolded, variables_of
from accordant.model.layout import History, SignatureLayout
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Element,
    Equal,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    negation,
)


@dataclass(frozen=True)
class Record:
    """The values of `variables` of which the `rows` hold.

    `own` are the terms that it adds to the variables of its `node`, if it has one. `member` is the
    node that it speaks for: a sender, or the key of a tally. `conditions` may restrict a lemma.
    """

    name: str
    variables: tuple[Var, ...]
    rows: tuple[Apply, ...]
    own: tuple[Term, ...]
    node: Var | None
    member: Var | None
    conditions: tuple[Term, ...]
    joins: tuple[Term, ...] = ()
    """Conditions that relate the rows to the node or to each other. They do not count."""


class Records:
    """The records of one protocol."""

    def __init__(self, notions: Notions) -> None:
        self._notions, self._model = notions, notions.model
        self.node = notions.shape.node
        steps = replace(self._model, initial=())  # where unrelated columns have equal names
        self._classes = Classes(steps) if notions.epochs == INT else None
        self._columns: dict[Term, tuple[Symbol, int]] = {}
        self.stored = tuple(read(s, self.node) for s in variables_of(self._model, notions.role))
        self.tests = (*self.flags(self.stored), *self._comparisons())
        """The literals about the node."""
        guards = tuple(self._guards())
        self.plain = {*guards, *(test for test in self.tests if _is_state(test))}
        """The conditions on the node that are likely to matter."""
        self._conditions = tuple(
            dict.fromkeys((*self.tests, negation(notions.shape.leads), *guards))
        )

    def is_epoch(self, term: Term) -> bool:
        """Whether a term is an epoch. Integers are told apart by what they are compared with."""
        if self._classes is None or term.sort != INT:
            return term.sort == self._notions.epochs
        place = (term.symbol, RESULT) if isinstance(term, Apply) else self._columns.get(term)
        return self._classes.find(place) == self._classes.find((self._notions.shape.epoch, RESULT))

    def every(self) -> Iterator[Record]:
        """Yield all records; the node comes first."""
        notions, model, node = self._notions, self._model, self.node
        yield Record("node", (node,), (), self.stored, node, node, self._conditions)
        yield self._tally()
        for symbol in (
            notions.led,
            notions.held,
            *(s for s in notions.votes if s in notions.named),
        ):
            yield from self._with_nodes(symbol.name, self.row(symbol))
        for signature in (*model.messages, *model.outputs):
            for history in () if signature.tagged else signature.histories:
                row = self._message(signature, history)
                yield from self._with_nodes(snake(signature.name), row, history.receiver is None)
        hidden = ghosts(model)
        for symbol in model.symbols:
            own = symbol.holder == notions.role.name and symbol.mutable and symbol not in hidden
            if own and symbol.result == BOOL and symbol.arguments[1:] not in ((), (node.sort,)):
                row = read(symbol, node, *self.row(symbol).arguments[1:])
                others = new_nodes(row, node)
                yield self._record(symbol.declared, row, node, others[0] if others else node)
        yield from self._pairs()

    def row(self, symbol: Symbol) -> Apply:
        """Return a relation applied to new variables."""
        for signature in (*self._model.messages, *self._model.requests):
            for history in (h for h in signature.histories if h.symbol == symbol):
                return self._message(signature, history)
        return self._noted(read(symbol, *(self._notions.variable("", s) for s in symbol.arguments)))

    def _message(self, signature: SignatureLayout, history: History) -> Apply:
        notions, sorts = self._notions, history.symbol.arguments
        columns = [notions.variable("", sort) for sort in sorts]
        for field, _, places in signature.split(history, range(len(sorts))):
            for place, column in zip(places, notions.fresh(field.shape, field.name), strict=False):
                columns[place] = column
        return self._noted(read(history.symbol, *columns))

    def _noted(self, row: Apply) -> Apply:
        self._columns |= {term: (row.symbol, i) for i, term in enumerate(row.arguments)}
        return row

    def _tally(self) -> Record:
        node, other = self.node, self._notions.variable("r", self.node.sort)
        noted = [read(s, node, other) for s in variables_of(self._model, node.sort, node.sort)]
        members = tuple(term for term in noted if term.sort == BOOL and not term.symbol.unique)
        own: tuple[Term, ...] = (other, *(term for term in noted if term.sort != BOOL))
        conditions = (*self._conditions, negation(equal(other, node)), *self.flags(own))
        return Record("tally", (node, other), (), own, node, other, conditions, members)

    def _with_nodes(self, name: str, row: Apply, broadcast: bool = False) -> Iterator[Record]:
        places = [i for i, term in enumerate(row.arguments) if term.sort == self.node.sort]
        for place in places:
            own = read(row.symbol, *row.arguments[:place], self.node, *row.arguments[place + 1 :])
            yield self._record(name, own, self.node, _sender(own, self.node))
        if broadcast and row.symbol.kind == "sent":
            yield self._record(name, row, self.node, _sender(row, self.node))
        elif not places:
            yield self._record(name, row, None, None)

    def _record(self, name: str, row: Apply, node: Var | None, member: Var | None) -> Record:
        variables = tuple(v for v in dict.fromkeys((*row.arguments, node)) if isinstance(v, Var))
        own = tuple(term for term in row.arguments if term != node)
        conditions, joins = [*self.flags(own)], list[Term]()
        if node is not None:
            passive = (
                row.symbol.is_history and node != member and row.symbol not in self._notions.counted
            )
            conditions += () if passive else self._conditions
            conditions += (negation(equal(other, node)) for other in new_nodes(row, node))
            shape = self._notions.shape
            clocks = [read(s, node) for s in (shape.epoch, shape.tag) if isinstance(s, Symbol)]
            joins += (equal(t, now) for t in [*filter(self.is_epoch, own)][:1] for now in clocks)
        unique = tuple(dict.fromkeys(joins))
        return Record(name, variables, (row,), own, node, member, tuple(conditions), unique)

    def _pairs(self) -> Iterator[Record]:
        """Yield two rows of one epoch: two votes, two leaders, a leader's vote, or two logs."""
        notions = self._notions
        pairs = [(notions.led, other) for other in (notions.led, *notions.votes)]
        pairs += ((vote, vote) for vote in notions.votes)
        for signature in self._model.messages:
            for symbol in (history.symbol for history in signature.histories):
                if notions.shape.log.result in symbol.arguments:
                    pairs.append((symbol, symbol))
        for symbols in pairs:
            first, second = map(self.row, symbols)
            one, other = (next(filter(self.is_epoch, r.arguments), None) for r in (first, second))
            if one is not None and other is not None:
                second = read(second.symbol, *(one if x == other else x for x in second.arguments))
                variables = tuple(new_variables(first, second))
                senders = first.arguments[0], second.arguments[0]
                same = (equal(*senders),) if senders[0].sort == senders[1].sort else ()
                name = snake(second.symbol.declared)
                tests = [[*self.flags(row.arguments)] for row in (first, second)]
                both = map(conjunction, zip(*tests, strict=True)) if tests[0] else tests[1]
                yield Record(name, variables, (first, second), (), None, None, tuple(both), same)

    # --- conditions ---------------------------------------------------------------------------

    def flags(self, terms: Sequence[Term]) -> Iterator[Term]:
        """Yield the literals about the Booleans and enums among some terms."""
        for term in (term for term in terms if term not in self._notions.unions):
            if term.sort == BOOL:
                yield from (term, negation(term))
            members = self._model.enums.get(term.sort, ())
            for name in members:
                yield (atom := equal(term, Element(name, term.sort)))
                yield from (negation(atom),) * (len(members) > 2)

    def _comparisons(self) -> Iterator[Term]:
        notions, node = self._notions, self.node
        shape, now = notions.shape, read(notions.shape.epoch, node)
        if isinstance(shape.tag, Symbol) and shape.tag != shape.epoch:
            yield from (behind := notions.less(read(shape.tag, node), now), negation(behind))
        for symbol in variables_of(self._model, node.sort, node.sort):
            if symbol.unique:
                yield read(symbol, node, node)
        for owner in self.owners():
            yield equal(read(owner, now), node)

    def owners(self) -> list[Symbol]:
        """Return the constant functions from epochs to nodes."""
        sorts = ((self._notions.epochs,), self.node.sort)
        return [
            s for s in self._model.symbols if not s.mutable and (s.arguments, s.result) == sorts
        ]

    def _guards(self) -> Iterator[Term]:
        """Yield that the node leads, and what each handler asks of it."""
        yield self._notions.shape.leads
        for action in self._model.actions:
            whole = conjunction(about_node(action, unfolded(action, action.guard), self.node))
            if action.node.sort == self.node.sort and whole != TRUE:
                yield whole


def new_variables(*rows: Apply) -> Iterator[Var]:
    """Yield the variables of some rows, each once."""
    terms = dict.fromkeys(term for row in rows for term in row.arguments)
    return (term for term in terms if isinstance(term, Var))


def new_nodes(row: Apply, node: Var) -> list[Var]:
    """Return the other nodes of a row."""
    return [v for v in new_variables(row) if v.sort == node.sort and v != node]


def _is_state(test: Term) -> bool:
    return isinstance(test, Equal) and isinstance(test.right, Element)


def _sender(row: Apply, node: Var) -> Var | None:
    first = row.arguments[0]
    return first if isinstance(first, Var) and first.sort == node.sort else None
