"""What may be concluded about a record: the schema of lemmas for replicated logs.

Every conclusion is offered for every record that has the terms for it. Samples decide under which
conditions it holds, and the prover whether it is needed. See `notions` for the vocabulary.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import partial
from itertools import combinations, permutations, product
from typing import NamedTuple

from accordant.inference.replication.notions import Notions, new_in, units
from accordant.inference.replication.records import Record, Records
from accordant.inference.replication.shape import read, variables_of
from accordant.inference.shapes import cases_of
from accordant.model import operations
from accordant.model.forms import instantiate
from accordant.model.layout import Variant, leaves
from accordant.model.operations import length
from accordant.model.tags import between, in_range
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
    Element,
    Number,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    negation,
)

ELECTION, MATCHING, COMPLETENESS, COMMITMENT = range(4)
"""The layers of a proof. A lemma rarely needs one of a later layer."""


class Conclusion(NamedTuple):
    """Formulas about a record, each stronger than the next. `title` ends the lemma's name.

    Lemmas of a lower `rank` are preferred.
    """

    title: str
    rank: int
    formulas: tuple[Term, ...]
    layer: int = ELECTION


def _one(title: str, rank: int, *formulas: Term) -> Conclusion:
    return Conclusion(title, rank, formulas)


def _plus(term: Term, amount: int) -> Term:
    if isinstance(term, Arithmetic) and term.operator == "+" and term.right == Number(-amount):
        return term.left
    return arithmetic("+" if amount > 0 else "-", term, Number(abs(amount)))


def _all(variables: Sequence[Var], given: Sequence[Term], then: Term) -> Term:
    return forall(variables, implication(conjunction(given), then))


def _about(formula: Term, variable: Var, value: Term) -> Term:
    return instantiate(formula, {variable: value})


def core(notions: Notions, records: Records) -> Iterator[tuple[str, int, Term]]:
    """Yield the lemmas about the leaders' logs themselves, with their names and layers."""
    shape, had, n = notions.shape, notions.had, notions.shape.node
    t, u, i, j = notions.epoch("t"), notions.epoch(), notions.index(), notions.index("j")
    e, f, tag = notions.entry(), notions.entry(), notions.shape.tag
    first, row = read(had, t, i, *e), [t, i, *new_in(e)]
    yield "positions_are_natural", MATCHING, _all(row, [first], at_most(ZERO, i))
    yield "entries_have_a_leader", MATCHING, _all(row, [first], _started(notions, t))
    same = read(notions.same, *e, *f)
    yield (
        "one_entry_per_position",
        MATCHING,
        _all([*row, *new_in(f)], [first, read(had, t, i, *f)], same),
    )
    now, has = equal(read(shape.epoch, n), t), read(notions.has, read(shape.log, n), i, *e)
    yield "leaders_keep_their_entries", MATCHING, _all([n, *row], [first, shape.leads, now], has)
    own = notions.entry(t)
    some = exists(new_in(own, [t]), read(had, t, i, *own))
    yield "held_entries_exist", MATCHING, _all([n, t, i], [read(notions.held, n, t, i)], some)
    live, given = _live(notions, u, i, own := notions.entry(u))
    given += (read(notions.led, n, t), notions.less(u, t))
    yield "leader_completeness", COMPLETENESS, _all([n, t, *live], given, read(had, t, i, *own))
    both = [*row, j, *new_in(f)]
    if isinstance(tag, int):
        yield "entries_are_not_later", MATCHING, _all(row, [first], notions.at_most(e[tag], t))
        here, there = read(had, t, j, *f), read(had, e[tag], j, *f)
        yield "log_matching", MATCHING, _all(both, [first, here, at_most(j, i)], there)
        yield "log_matching_conversely", MATCHING, _all(both, [first, there, at_most(j, i)], here)
    for column, (one, other) in enumerate(zip(e, f, strict=True)):
        if column != tag and one not in notions.unions:
            if one.sort == INT or one.sort in notions.model.orders:
                given = [first, read(had, t, j, *f), notions.less(i, j)]
                yield "entries_ascend", MATCHING, _all(both, given, notions.at_most(one, other))
            for amount in (0, 1) if one.sort == INT else ():
                yield (
                    "entries_know_their_position",
                    MATCHING,
                    _all(row, [first], equal(one, _plus(i, amount))),
                )
    for signature in notions.model.requests:
        for history in signature.histories:
            asked = records.row(history.symbol)
            for columns, used in _embeddings(notions, asked.arguments[1:]):
                some = exists(new_in(asked.arguments, used), asked)
                premise = read(had, t, i, *columns)
                yield (
                    "entries_were_requested",
                    MATCHING,
                    _all([t, i, *new_in(columns)], [premise], some),
                )


def _started(notions: Notions, epoch: Term) -> Term:
    leader = notions.variable("s", notions.role)
    some = exists((leader,), read(notions.led, leader, epoch))
    return disjunction((equal(epoch, notions.zero), some))


def _live(notions: Notions, u: Var, i: Var, entry: Sequence[Term]) -> tuple[list[Var], list[Term]]:
    """Return variables and premises for an entry that its leader may yet commit, or has."""
    given: list[Term] = [read(notions.had, u, i, *entry), read(notions.may_commit, u, i)]
    return [u, i, *new_in(entry, [u])], given


def _embeddings(
    notions: Notions, values: Sequence[Term]
) -> Iterator[tuple[tuple[Term, ...], tuple[Term, ...]]]:
    """Yield entries that consist of some values and of new variables, each with those values."""
    parts = [*units(notions.shape.entry)]
    sorts, offset = leaves(notions.shape.entry), 0

    def runs(wanted: Sequence[object]) -> Iterator[tuple[Term, ...]]:
        for start in range(len(values)):
            run = tuple(values[start : start + len(wanted)])
            if [term.sort for term in run] == [*wanted]:
                yield run

    yield from ((run, run) for run in runs(sorts))
    for part in parts:
        width, entry = len(leaves(part)), notions.entry()
        found = [(run, run) for run in runs(leaves(part)) if len(parts) > 1]
        plain = [notions.variable("", sort) for sort in leaves(part)]
        for case in cases_of(part, plain) if isinstance(part, Variant) else ():
            for column in new_in(case):
                for run in runs([column.sort]):
                    found.append((tuple(run[0] if x == column else x for x in case), run))
        yield from (((*entry[:offset], *own, *entry[offset + width :]), run) for own, run in found)
        offset += width


class Schema:
    """The conclusions about one record."""

    def __init__(self, notions: Notions, records: Records, record: Record) -> None:
        self._notions, self._records, self._record = notions, records, record
        shape = self._shape = notions.shape
        self._tagged = isinstance(shape.tag, int)
        own, stored = record.own, records.stored if record.node else ()
        self._is_node = own == stored
        self._stored = () if self._is_node else stored
        self._epochs = [*filter(records.is_epoch, own)]
        self._all_epochs = [*self._epochs, *filter(records.is_epoch, self._stored)]
        self._numbers = [t for t in own if t.sort == INT and not records.is_epoch(t)]
        self._lists = [term for term in own if notions.element(term)]
        self._logs = [term for term in self._lists if term.sort == shape.log.result]
        self._node_logs = [term for term in self._stored if term.sort == shape.log.result]
        self._nodes = [term for term in record.variables if term.sort == notions.role]
        self._kind = record.rows[0].symbol.kind if record.rows else "variable"
        self._is_sender = self._kind == "sent" and record.node == record.member
        self._is_noted = not record.rows or bool(record.rows[0].symbol.holder)
        # What a node has noted belongs to its own epoch.
        now = [read(shape.epoch, record.node)] if record.node and self._is_noted else []
        self._main = [*dict.fromkeys((*now, *self._epochs))]

    def conclusions(self) -> Iterator[Conclusion]:
        """Yield them all."""
        rows, notions = self._record.rows, self._notions
        if len(rows) > 1:
            yield from self._agreements(*rows)
            return
        yield from self._orders()
        if rows and rows[0].symbol == notions.held:
            return
        yield from self._elections()
        if not rows or rows[0].symbol not in notions.named:
            for layer, found in (
                (MATCHING, (*self._bounds(), *self._contents(), *self._acknowledgements())),
                (COMPLETENESS, self._completeness()),
                (COMMITMENT, self._commitments()),
            ):
                yield from (conclusion._replace(layer=layer) for conclusion in found)

    # --- scalars ------------------------------------------------------------------------------

    def _agreements(self, first: Apply, second: Apply) -> Iterator[Conclusion]:
        notions = self._notions
        nodes = [[x for x in row.arguments if x.sort == notions.role] for row in (first, second)]
        if all(nodes) and second.symbol in (notions.led, *notions.votes):
            yield _one("is_unique", 1, equal(nodes[0][-1], nodes[1][-1]))
        for one, other in zip(first.arguments, second.arguments, strict=False):
            if one.sort == other.sort == self._shape.log.result:
                yield Conclusion(
                    "has_one_length", 3, (at_most(length(one), length(other)),), MATCHING
                )

    def _orders(self) -> Iterator[Conclusion]:
        notions = self._notions
        for low, high in permutations(self._all_epochs, 2):
            if low in self._epochs or high in self._epochs:
                # Further epochs of a message may be those of entries.
                layer = MATCHING if self._tagged and {low, high} & {*self._epochs[1:]} else ELECTION
                chain = notions.less(low, high), notions.at_most(low, high)
                yield Conclusion("epochs", 1, chain, layer)
        for epoch in self._epochs:
            yield _one("is_not_first", 2, notions.less(notions.zero, epoch))
            if epoch.sort == INT:
                yield _one("is_natural", 1, at_most(ZERO, epoch))

    def _bounds(self) -> Iterator[Conclusion]:
        notions = self._notions
        for number in self._numbers:
            yield _one("is_natural", 1, *(at_most(Number(least), number) for least in (1, 0, -1)))
        own = [*self._numbers, *map(length, self._lists)]
        ends = [*map(length, self._node_logs)]
        for low, high in permutations([*own, *ends], 2):
            if low in own or high in own:
                chain = [notions.less(low, high), at_most(low, high)]
                if low in ends and high in self._numbers:  # it may be the last position
                    chain.append(at_most(low, _plus(high, 1)))
                yield _one("bounds", 2, *chain)
        for whole in self._lists:
            yield _one("is_empty", 3, at_most(length(whole), ZERO))
        fields = [term for term in self._record.own if term not in self._epochs[:1]]
        for log, value in product(self._node_logs if self._is_sender else (), fields):
            last = _plus(length(log), -1)
            for column in notions.row(log, last) if value not in notions.unions else ():
                if column.sort == value.sort and (value.sort == INT or value in self._epochs):
                    some = implication(at_most(ONE, length(log)), equal(column, value))
                    yield _one("has_the_last_entry", 2, some)
            if value in self._epochs and self._tagged:
                none = implication(at_most(length(log), ZERO), equal(value, notions.zero))
                yield _one("has_no_entry", 2, none)

    def _elections(self) -> Iterator[Conclusion]:
        notions, records, record = self._notions, self._records, self._record
        node, member = record.node, record.member
        is_led = any(row.symbol == notions.led for row in record.rows)
        if node is not None and (self._is_node or record.rows):
            yield from (_one("state", 2, test) for test in records.tests)
        for one, other in combinations(self._nodes, 2):
            yield _one("nodes", 2, equal(one, other))
            yield _one("nodes", 2, negation(equal(one, other)))
        for symbol in variables_of(notions.model, notions.role, notions.role) if node else ():
            for other in self._nodes if symbol.unique and record.rows and node else ():
                yield _one("is_remembered", 2, read(symbol, records.node, other))
        for epoch in self._epochs:
            if member is not None and not is_led:
                yield _one("is_from_a_leader", 1, read(notions.led, member, epoch))
            if not is_led:
                yield _one("has_a_leader", 1, _started(notions, epoch))
            for owner, one in product(records.owners(), self._nodes):
                yield _one("is_owned", 1, equal(read(owner, epoch), one))
        if node is None or member is None or not self._main:
            return
        epoch = self._main[0]
        if member != node and self._is_noted:
            yield _one("epochs", 1, notions.at_most(epoch, read(self._shape.epoch, member)))
            for vote in self._votes(member, node, epoch):
                yield _one("is_from_a_message", 2, vote)
        if is_led:
            past = notions.blocking(lambda m: notions.at_most(epoch, read(self._shape.epoch, m)))
            yield _one("has_a_quorum", 1 if records.owners() else 2, past)  # else votes say more
            for vote in self._votes(voter := notions.variable("m", notions.role), node, epoch):
                cases = (vote, disjunction((equal(voter, node), vote)))
                chain = (notions.blocking(partial(_about, case, voter)) for case in cases)
                first = equal(epoch, notions.zero)
                yield _one("was_elected", 2, *(disjunction((first, one)) for one in chain))

    def _votes(self, voter: Term, receiver: Term, epoch: Term) -> Iterator[Term]:
        """Yield that a node has sent some vote of an epoch to another, for each kind of vote."""
        records, enums = self._records, self._notions.model.enums
        for row in map(records.row, self._notions.votes):
            fields = new_in(row.arguments)
            nodes = [v for v in fields if v.sort == voter.sort]
            given = dict(zip(nodes, (voter, receiver), strict=False))
            given |= dict.fromkeys([v for v in fields if records.is_epoch(v)][:1], epoch)
            kinds: list[dict[Var, Term]] = [{}]
            for field in (field for field in fields if field not in self._notions.unions):
                members = [Element(name, field.sort) for name in enums.get(field.sort, ())]
                kinds += ({field: x} for x in ((TRUE, FALSE) if field.sort == BOOL else members))
            for known in (given | kind for kind in kinds):
                yield exists([v for v in fields if v not in known], instantiate(row, known))

    # --- whose entries a record has -----------------------------------------------------------

    def _entries(self) -> Iterator[tuple[Term, tuple[Term, ...], list[Var]]]:
        """Yield the positions and entries that a record may name, with the unknown columns."""
        notions, own = self._notions, self._record.own
        for number, amount in product(self._numbers, (0, -1)):
            values = [term for term in own if term != number]
            for entry, used in _embeddings(notions, values) if not self._is_node else ():
                yield _plus(number, amount), entry, new_in(entry, used)

    def _contents(self) -> Iterator[Conclusion]:
        notions, had, tag = self._notions, self._notions.had, self._shape.tag
        i, j = notions.index(), notions.index("j")
        for log, own in product(self._logs, self._node_logs if self._is_sender else ()):
            yield _one("has_the_senders_log", 1, operations.prefix(log, own))
        for log in self._logs:
            if isinstance(tag, int):
                owner, inside = notions.row(log, i)[tag], [at_most(ZERO, j), at_most(j, i)]
                copied = read(notions.copies, owner, j, log, j)
                yield _one("log_matches", 0, _all([i, j], [*inside, in_range(log, i)], copied))
                for epoch in self._epochs if self._is_node else ():
                    early = _all([i], [in_range(log, i)], notions.at_most(owner, epoch))
                    yield _one("entries_are_not_later", 1, early)
            starts = (
                [] if self._is_node else [_plus(x, d) for x in self._numbers for d in (0, 1, -1)]
            )
            for epoch, start in product(self._main, (ZERO, *starts)):
                copied = read(notions.copies, epoch, arithmetic("+", start, i), log, i)
                yield _one("has_the_leaders_entries", 0, _all([i], [in_range(log, i)], copied))
        for epoch in self._main:
            for place, entry, unknown in self._entries():
                some = exists(unknown, read(had, epoch, place, *entry))
                rank = 1 if epoch == self._main[0] else 3
                yield _one("names_an_entry", rank, implication(at_most(ZERO, place), some))
                if isinstance(tag, int) and entry[tag] in unknown:
                    some = instantiate(read(had, epoch, place, *entry), {unknown[0]: epoch})
                    some = implication(at_most(ZERO, place), exists(unknown, some))
                    yield _one("names_an_entry", rank, some)
            for number in self._numbers:
                entry, places = notions.entry(), (number, _plus(number, -1))
                chain = (
                    implication(
                        at_most(ZERO, x), exists(new_in(entry), read(had, epoch, x, *entry))
                    )
                    for x in places
                )
                yield _one("is_within_the_log", 2, *chain)

    def _ends(self, numbers: Sequence[Term]) -> Iterator[tuple[Term, ...]]:
        """Yield each integer as a last position, and as a length."""
        return ((_plus(x, 1), x) if x in self._numbers else (x,) for x in numbers)

    def _acknowledgements(self) -> Iterator[Conclusion]:
        notions, member, i = self._notions, self._record.member, self._notions.index()
        if member is None or self._is_node or self._kind == "output":
            return
        if self._kind == "sent" and self._record.rows[0].symbol not in self._notions.counted:
            return
        ends = [*self._numbers, *map(length, self._logs)]
        ends += map(length, self._node_logs) if member != self._record.node else ()
        for epoch, chain in product(self._main, self._ends(ends)):
            held, entry = read(notions.held, member, epoch, i), notions.entry(epoch)
            given: Term = read(notions.had, epoch, i, *entry) if self._tagged else at_most(ZERO, i)
            variables = [i, *new_in(entry, [epoch])]
            found = (_all(variables, [given, notions.less(i, end)], held) for end in chain)
            yield _one("acknowledges", 1, *found)

    # --- what cannot be lost ------------------------------------------------------------------

    def _completeness(self) -> Iterator[Conclusion]:
        notions, record = self._notions, self._record
        u, i = notions.epoch(), notions.index()
        entry = notions.entry(u)
        live, given = _live(notions, u, i, entry)
        for log, epoch in product(self._logs, self._epochs):
            has = read(notions.has, log, i, *entry)
            yield _one("is_complete", 1, _all(live, [*given, notions.less(u, epoch)], has))
        if record.member is None or self._kind == "output":
            return
        held = read(notions.held, record.member, u, i)
        if self._is_node and self._tagged:
            has = read(notions.has, read(self._shape.log, self._records.node), i, *entry)
            yield _one("keeps_what_it_held", 0, _all(live, [held, *given], has))
        if self._kind == "sent" and record.rows[0].symbol not in self._notions.counted:
            return
        logs = [*self._logs, *(self._node_logs if record.member != record.node else ())]
        for log, epoch in product(logs, self._main[:1]):
            before = [held] if self._is_node else [held, notions.less(u, epoch)]
            if self._tagged and not self._is_node:
                has = read(notions.has, log, i, *entry)
                yield _one("covers_the_voter", 1, _all(live, [*before, *given], has))
            for last in () if self._tagged else self._all_epochs:
                longer = conjunction((equal(u, last), notions.less(i, length(log))))
                later = disjunction((notions.less(u, last), longer))
                if last != epoch or self._shape.tag == self._shape.epoch or record.rows:
                    yield _one("covers_what_was_held", 1, _all([u, i], before, later))

    def _committed(self, bound: Term | None, i: Term, entry: Sequence[Term]) -> Term:
        """Return that an entry is committed, in an epoch up to `bound`."""
        u, k = self._notions.epoch(), self._notions.index("k")
        had = read(self._notions.had, u, i, *entry)
        if self._tagged:
            return self._commit_point(bound, u, k, conjunction((at_most(i, k), had)))
        early = TRUE if bound is None else self._notions.at_most(u, bound)
        return exists((u,), conjunction((had, early, read(self._notions.acknowledged, u, i))))

    def _commit_point(self, bound: Term | None, u: Var, k: Var, more: Term) -> Term:
        """Return that a quorum has held the entry that the leader of `u` has appended at `k`."""
        notions, entry = self._notions, self._notions.entry(u)
        early = TRUE if bound is None else notions.at_most(u, bound)
        own = (read(notions.had, u, k, *entry), early, read(notions.acknowledged, u, k), more)
        return exists((u, k, *new_in(entry, [u])), conjunction(own))

    def _commitments(self) -> Iterator[Conclusion]:
        notions, shape = self._notions, self._shape
        i, u, k = notions.index(), notions.epoch(), notions.index("k")
        bounds: list[Term | None] = [*self._main[:1]]
        log = read(shape.log, self._records.node) if self._is_node else None
        if self._is_node and isinstance(shape.tag, Symbol):
            bounds = [read(shape.tag, self._records.node)]

        def prefix(bound: Term | None, end: Term, whole: Term | None) -> Term:
            inside, entry = between(ZERO, i, end), notions.entry()
            if self._tagged:
                more = [at_most(end, _plus(k, 1))]
                if whole is not None:
                    last = _plus(end, -1)  # log matching does the rest
                    more += (
                        at_most(end, length(whole)),
                        read(notions.copies, u, last, whole, last),
                    )
                return implication(
                    at_most(ONE, end), self._commit_point(bound, u, k, conjunction(more))
                )
            has = TRUE if whole is None else read(notions.has, whole, i, *entry)
            some = conjunction((has, self._committed(bound, i, entry)))
            return _all([i], [inside], exists(new_in(entry), some))

        counts = self._numbers if self._record.name != "tally" else ()
        for bound, chain in product(bounds, self._ends(counts)):
            yield _one("is_committed", 1, *(prefix(bound, end, log) for end in chain))
        for bound in (*bounds, None):
            for whole in (whole for whole in self._lists if whole != log):
                if whole in self._logs:
                    yield _one("is_committed", 1, prefix(bound, length(whole), whole))
                    continue
                for entry, used in _embeddings(notions, notions.row(whole, i)):
                    some = exists(new_in(entry, used), self._committed(bound, i, entry))
                    yield _one("is_committed", 1, _all([i], [in_range(whole, i)], some))
            for place, entry, unknown in self._entries() if self._kind == "output" else ():
                yield _one("is_committed", 1, exists(unknown, self._committed(bound, place, entry)))
