"""Records: the rows that can hold an epoch, a position, an entry or a log.

A record is a node, two nodes with what one has noted about the other, or a row of a relation such
as a sent message. A row comes once for each of its nodes, whose variables it is compared with.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import count

from msgspec.structs import replace

from accordant.finite.domains import result_of
from accordant.finite.runs import ghosts
from accordant.inference.language import Split, fields, records, tag_sorts
from accordant.inference.logs import (
    Formulas,
    Histories,
    ListLog,
    about_node,
    element,
    expanded,
    read,
    unfolded,
    variables_of,
)
from accordant.inference.numeric import Classes
from accordant.inference.printing import snake
from accordant.model.formulas.forms import instantiate
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model, Received
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Element,
    Equal,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
)


@dataclass(frozen=True)
class Record:
    """The values of `variables` of which the `rows` hold.

    `own` are the terms that it adds to the variables of its `node`, if it has one. `member` is the
    node that it is about: a sender, or the key of a tally. `conditions` may restrict a lemma.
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


class Records(Formulas[ListLog]):
    """The records of one protocol, and formulas with new variables about them."""

    def __init__(self, model: Model, log: ListLog) -> None:
        super().__init__(log, Histories(model, log))
        self._numbers = count()
        self.lists = {d.sort: d.element for d in model.sorts_of(ListSort)}
        """The elements of each sort of lists."""
        counts = [*_counted(self.model, self.role)]
        self.counted = [*dict.fromkeys(message for _, message in counts)]
        """The messages whose senders are counted: votes and acknowledgements."""
        electing = [message for action, message in counts if self.histories.led in action.changed]
        self.votes = [*map(self._vote, dict.fromkeys(electing or self.counted))]
        """Relations that say who has voted for whom in which epoch."""
        self.node = Var("n", self.role)
        self._leads = instantiate(log.leads, {log.node: self.node})
        steps = replace(self.model, initial=())  # where unrelated columns have equal names
        self._classes = Classes(steps) if self.epochs == INT else None
        self._columns: dict[Term, tuple[Symbol, int]] = {}
        self.stored = tuple(read(s, self.node) for s in variables_of(self.model, self.role))
        self.literals = (*self.flags(self.stored), *self._comparisons())
        """The literals about the node."""
        guards = tuple(self._guards())
        self.plain = {*guards, *(test for test in self.literals if _is_state(test))}
        """The conditions on the node that are likely to matter."""
        self._conditions = tuple(dict.fromkeys((*self.literals, negation(self._leads), *guards)))

    def _vote(self, message: Symbol) -> Symbol:
        """Return a message, or a history without its payload, which would need witnesses."""
        row = [self.variable(sort) for sort in message.arguments]
        first = [variable for variable in row if variable.sort == self.epochs][:1]
        kept = [v for v in row if v in first or v.sort in (self.role, BOOL, *self.model.enums)]
        if kept == row or not tag_sorts(self.model).isdisjoint(message.arguments):
            return message
        body = exists([v for v in row if v not in kept], read(message, *row))
        comment = "Such a vote has been sent."
        return self.histories.add(f"sent_{snake(message.declared)}", kept, body, comment)

    def variable(self, sort: Sort = INT) -> Var:
        """Return a new variable."""
        return Var(f"x {next(self._numbers)}", sort)

    def entry(self, epoch: Term | None = None) -> tuple[Term, ...]:
        """Return new variables for an entry; if entries carry an epoch, it is the given one."""
        return self.log.entry(f" {next(self._numbers)} ", epoch)

    def element(self, whole: Term, index: Term) -> tuple[Term, ...]:
        """Return the columns of an element of a list."""
        return element(self.lists[whole.sort], whole, index)

    def expanded(self, formula: Term) -> Term:
        """Return a formula without abbreviations and definitions."""
        return expanded(self.histories.monotone, self.log.meaning(formula))

    def is_epoch(self, term: Term) -> bool:
        """Whether a term is an epoch. Integers are told apart by what they are compared with."""
        if self._classes is None or term.sort != INT:
            return term.sort == self.epochs
        slot = result_of(term.symbol) if isinstance(term, Apply) else self._columns.get(term)
        find = self._classes.find
        return slot is not None and find(slot) == find(result_of(self.log.epoch))

    def every(self) -> Iterator[Record]:
        """Yield all records; the node comes first."""
        model, node = self.model, self.node
        yield Record("node", (node,), (), self.stored, node, node, self._conditions)
        yield self._tally()
        votes = (symbol for symbol in self.votes if symbol in self.histories.bodies)
        for symbol in (self.histories.led, self.histories.held, *votes):
            yield from self._with_nodes(symbol.name, self.row(symbol))
        for signature in (*model.messages, *model.outputs):
            for history in signature.histories:
                for row in self._rows(history.symbol, "fields"):
                    yield from self._with_nodes(
                        snake(signature.name), row, history.receiver is None
                    )
        hidden = ghosts(model)
        for symbol in model.symbols:
            own = symbol.holder == self.role.name and symbol.mutable and symbol not in hidden
            if own and symbol.result == BOOL and symbol.arguments[1:] not in ((), (node.sort,)):
                row = read(symbol, node, *self.row(symbol).arguments[1:])
                others = new_nodes(row, node)
                yield self._record(symbol.declared, row, node, others[0] if others else node)
        yield from self._pairs()

    def row(self, symbol: Symbol) -> Apply:
        """Return a relation applied to new variables."""
        return next(self._rows(symbol, ""))

    def _rows(self, symbol: Symbol, split: Split) -> Iterator[Apply]:
        columns = tuple(map(self.variable, symbol.arguments))
        for field, _, own in fields(self.model, symbol, columns):
            self.log.noted(field.shape, own)
        self._columns |= {term: (symbol, i) for i, term in enumerate(columns)}
        return records(self.model, [symbol], lambda i, _: columns[i], split)

    def _tally(self) -> Record:
        node, other = self.node, self.variable(self.node.sort)
        noted = [read(s, node, other) for s in variables_of(self.model, node.sort, node.sort)]
        members = tuple(term for term in noted if term.sort == BOOL and not term.symbol.unique)
        own: tuple[Term, ...] = (other, *(term for term in noted if term.sort != BOOL))
        conditions = (*self._conditions, negation(equal(other, node)), *self.flags(own))
        return Record("tally", (node, other), (), own, node, other, conditions, members)

    def _with_nodes(self, name: str, row: Apply, broadcast: bool = False) -> Iterator[Record]:
        places = [
            i
            for i, term in enumerate(row.arguments)
            if term.sort == self.node.sort and isinstance(term, Var)
        ]
        for place in places:
            own = read(row.symbol, *row.arguments[:place], self.node, *row.arguments[place + 1 :])
            yield self._record(name, own, self.node, _sender(own, self.node))
        if broadcast and row.symbol.kind == "sent":
            yield self._record(name, row, self.node, _sender(row, self.node))
        elif not places:
            yield self._record(name, row, None, None)

    def _record(self, name: str, row: Apply, node: Var | None, member: Var | None) -> Record:
        variables = tuple(v for v in dict.fromkeys((*row.arguments, node)) if isinstance(v, Var))
        own = tuple(term for term in row.arguments if term != node and isinstance(term, Var))
        conditions, joins = [*self.flags(own)], list[Term]()
        if node is not None:
            passive = row.symbol.is_history and node != member and row.symbol not in self.counted
            conditions += () if passive else self._conditions
            conditions += (negation(equal(other, node)) for other in new_nodes(row, node))
            for epoch in [*filter(self.is_epoch, own)][:1]:
                joins += (equal(epoch, read(symbol, node)) for symbol in self.log.clocks)
        return Record(name, variables, (row,), own, node, member, tuple(conditions), tuple(joins))

    def _pairs(self) -> Iterator[Record]:
        """Yield two rows of one epoch: two votes, a leader's vote, or two logs."""
        pairs = [(self.histories.led, vote) for vote in self.votes]
        pairs += ((vote, vote) for vote in self.votes)
        for signature in self.model.messages:
            for symbol in (history.symbol for history in signature.histories):
                if self.log.entries.result in symbol.arguments:
                    pairs.append((symbol, symbol))
        for symbols in pairs:
            first, second = map(self.row, symbols)
            one, other = (next(filter(self.is_epoch, r.arguments), None) for r in (first, second))
            if one is not None and other is not None:
                second = read(second.symbol, *(one if x == other else x for x in second.arguments))
                variables = tuple(dict.fromkeys(new_in((*first.arguments, *second.arguments))))
                senders = first.arguments[0], second.arguments[0]
                same = (equal(*senders),) if senders[0].sort == senders[1].sort else ()
                name = snake(second.symbol.declared)
                tests = [self.flags(row.arguments) for row in (first, second)]
                both = map(conjunction, zip(*tests, strict=True)) if tests[0] else tests[1]
                yield Record(name, variables, (first, second), (), None, None, tuple(both), same)

    # --- conditions ---------------------------------------------------------------------------

    def flags(self, terms: Sequence[Term]) -> tuple[Term, ...]:
        """Return the literals about the Booleans and enums among some terms."""
        return self.tests([term for term in terms if term not in self.log.unions])

    def _comparisons(self) -> Iterator[Term]:
        node, now = self.node, self.epoch(self.node)
        for stamp in self.log.clocks[1:]:
            yield from (behind := self.less(read(stamp, node), now), negation(behind))
        for symbol in variables_of(self.model, node.sort, node.sort):
            if symbol.unique:
                yield read(symbol, node, node)
        for owner in self.owners():
            yield equal(read(owner, now), node)

    def owners(self) -> list[Symbol]:
        """Return the constant functions from epochs to nodes."""
        sorts = ((self.epochs,), self.node.sort)
        return [s for s in self.model.symbols if not s.mutable and (s.arguments, s.result) == sorts]

    def _guards(self) -> Iterator[Term]:
        """Yield that the node leads, and what each handler asks of it."""
        yield self._leads
        for action in self.model.actions:
            whole = conjunction(about_node(action, unfolded(action, action.guard), INT))
            if action.node.sort == self.node.sort and whole != TRUE:
                yield instantiate(whole, {action.node: self.node})


def _counted(model: Model, role: Sort) -> Iterator[tuple[Action, Symbol]]:
    """Yield the steps that note the sender of a message in a tally, each with that message."""
    for action in model.actions:
        if isinstance(trigger := action.trigger, Received) and trigger.sender.sort == role:
            notes = (u for u in action.updates if u.symbol.holder and not u.symbol.unique)
            keyed = (u for u in notes if role in u.symbol.arguments[1:])
            if any(trigger.sender in subterms(unfolded(action, u.value)) for u in keyed):
                rows = (term for term in subterms(action.guard) if isinstance(term, Apply))
                yield from ((action, row.symbol) for row in rows if row.symbol.kind == "sent")


def new_in(terms: Sequence[Term], known: Sequence[Term] = ()) -> list[Var]:
    """Return the variables among some terms that the `known` terms do not mention."""
    old = frozenset[Var]().union(*map(free_variables, known))
    return [term for term in terms if isinstance(term, Var) and term not in old]


def new_nodes(row: Apply, node: Var) -> list[Var]:
    """Return the other nodes of a row."""
    return [v for v in new_in(row.arguments, [node]) if v.sort == node.sort]


def _is_state(test: Term) -> bool:
    return isinstance(test, Equal) and isinstance(test.right, Element)


def _sender(row: Apply, node: Var) -> Var | None:
    first = row.arguments[0]
    return first if isinstance(first, Var) and first.sort == node.sort else None
