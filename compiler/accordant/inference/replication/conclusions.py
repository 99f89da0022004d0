"""The conclusions of candidate lemmas about a record, for a log that is a list.

Every conclusion is offered for every record that has the terms for it. Samples decide under which
conditions it holds, and the prover whether it is needed.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, permutations, product
from typing import NamedTuple

from accordant.inference.language import cases_of, constants
from accordant.inference.logs import (
    COMMITMENT,
    COMPLETENESS,
    ELECTION,
    MATCHING,
    Family,
    Step,
    read,
    units,
    variables_of,
)
from accordant.inference.replication.records import Record, Records, new_in
from accordant.model.formulas import operations
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.operations import length
from accordant.model.formulas.tags import between, in_range
from accordant.model.layout import Variant, leaves
from accordant.model.term import (
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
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


def contents(f: Records) -> Iterator[Step]:
    """Yield lemmas about the columns of entries, besides their epochs."""
    _, t, i, j = f.variables
    e, later = f.entry(), f.entry()
    first = f.had(t, i, e)
    for column, (one, other) in enumerate(zip(e, later, strict=True)):
        if column != f.log.stamp and one not in f.log.unions:
            if one.sort == INT or one.sort in f.model.orders:
                given = first, f.had(t, j, later), f.less(i, j)
                yield Step("entries_ascend", MATCHING, Family(given, f.at_most(one, other)))
            for amount in (0, 1) if one.sort == INT else ():
                family = Family((first,), equal(one, _plus(i, amount)))
                yield Step("entries_know_their_index", MATCHING, family)
    for history in (h for signature in f.model.requests for h in signature.histories):
        asked = f.row(history.symbol)
        for entry, used in _embeddings(f, asked.arguments[1:]):
            family = Family((f.had(t, i, entry),), exists(new_in(asked.arguments, used), asked))
            yield Step("entries_were_requested", MATCHING, family)


def _embeddings(
    f: Records, values: Sequence[Term]
) -> Iterator[tuple[tuple[Term, ...], tuple[Term, ...]]]:
    """Yield entries that consist of some values and of new variables, each with those values."""
    parts = [*units(f.log.shapes[0])]
    sorts, offset = leaves(f.log.shapes[0]), 0

    def runs(wanted: Sequence[object]) -> Iterator[tuple[Term, ...]]:
        for start in range(len(values)):
            run = tuple(values[start : start + len(wanted)])
            if [term.sort for term in run] == [*wanted]:
                yield run

    yield from ((run, run) for run in runs(sorts))
    for part in parts:
        width, entry = len(leaves(part)), f.entry()
        found = [(run, run) for run in runs(leaves(part)) if len(parts) > 1]
        plain = [f.variable(sort) for sort in leaves(part)]
        for case in cases_of(part, plain) if isinstance(part, Variant) else ():
            for column in new_in(case):
                for run in runs([column.sort]):
                    found.append((tuple(run[0] if x == column else x for x in case), run))
        yield from (((*entry[:offset], *own, *entry[offset + width :]), run) for own, run in found)
        offset += width


class Conclusions:
    """The conclusions about one record."""

    def __init__(self, f: Records, record: Record) -> None:
        self._f, self._record = f, record
        shape = self._log = f.log
        self._tagged = isinstance(shape.stamp, int)
        own, stored = record.own, f.stored if record.node else ()
        self._is_node = own == stored
        self._stored = () if self._is_node else stored
        self._epochs = [*filter(f.is_epoch, own)]
        self._all_epochs = [*self._epochs, *filter(f.is_epoch, self._stored)]
        self._numbers = [t for t in own if t.sort == INT and not f.is_epoch(t)]
        self._lists = [term for term in own if term.sort in f.lists]
        self._logs = [term for term in self._lists if term.sort == shape.entries.result]
        self._node_logs = [term for term in self._stored if term.sort == shape.entries.result]
        self._nodes = [term for term in record.variables if term.sort == f.role]
        self._kind = record.rows[0].symbol.kind if record.rows else "variable"
        self._is_sender = self._kind == "sent" and record.node == record.member
        self._is_noted = not record.rows or bool(record.rows[0].symbol.holder)
        # What a node has noted belongs to its own epoch.
        now = [read(shape.epoch, record.node)] if record.node and self._is_noted else []
        self._main = [*dict.fromkeys((*now, *self._epochs))]

    def every(self) -> Iterator[Conclusion]:
        """Yield them all."""
        rows, f = self._record.rows, self._f
        if len(rows) > 1:
            yield from self._agreements(*rows)
            return
        yield from self._orders()
        if rows and rows[0].symbol == f.histories.held:
            return
        yield from self._elections()
        if not rows or rows[0].symbol not in f.histories.bodies:
            for layer, found in (
                (MATCHING, (*self._bounds(), *self._contents(), *self._acknowledgements())),
                (COMPLETENESS, self._completeness()),
                (COMMITMENT, self._commitments()),
            ):
                yield from (conclusion._replace(layer=layer) for conclusion in found)

    # --- scalars ------------------------------------------------------------------------------

    def _agreements(self, first: Apply, second: Apply) -> Iterator[Conclusion]:
        f = self._f
        nodes = [[x for x in row.arguments if x.sort == f.role] for row in (first, second)]
        if all(nodes) and second.symbol in f.votes:
            yield _one("is_unique", 1, equal(nodes[0][-1], nodes[1][-1]))
        for one, other in zip(first.arguments, second.arguments, strict=False):
            if one.sort == other.sort == self._log.entries.result:
                shorter = at_most(length(one), length(other))
                yield Conclusion("has_one_length", 3, (shorter,), MATCHING)

    def _orders(self) -> Iterator[Conclusion]:
        f = self._f
        for low, high in permutations(self._all_epochs, 2):
            if low in self._epochs or high in self._epochs:
                # Further epochs of a message may be those of entries.
                layer = MATCHING if self._tagged and {low, high} & {*self._epochs[1:]} else ELECTION
                chain = f.less(low, high), f.at_most(low, high)
                yield Conclusion("epochs", 1, chain, layer)
        for epoch in self._epochs:
            yield _one("is_not_first", 2, f.less(f.zero, epoch))
            if epoch.sort == INT:
                yield _one("is_natural", 1, at_most(ZERO, epoch))

    def _bounds(self) -> Iterator[Conclusion]:
        f = self._f
        for number in self._numbers:
            yield _one("is_natural", 1, *(at_most(Number(least), number) for least in (1, 0, -1)))
        own = [*self._numbers, *map(length, self._lists)]
        ends = [*map(length, self._node_logs)]
        for low, high in permutations([*own, *ends], 2):
            if low in own or high in own:
                chain = [f.less(low, high), at_most(low, high)]
                # A number may be the last position from 0, or the next one from 1, as `nextIndex`.
                is_last = low in ends and high in self._numbers
                is_next = high in ends and low in self._numbers and self._is_noted
                if is_last or is_next:
                    chain.append(at_most(low, _plus(high, 1)))
                yield _one("bounds", 2, *chain)
        for whole in self._lists:
            yield _one("is_empty", 3, at_most(length(whole), ZERO))
        fields = [term for term in self._record.own if term not in self._epochs[:1]]
        for log, value in product(self._node_logs if self._is_sender else (), fields):
            last = _plus(length(log), -1)
            for column in f.element(log, last) if value not in f.log.unions else ():
                if column.sort == value.sort and (value.sort == INT or value in self._epochs):
                    some = implication(at_most(ONE, length(log)), equal(column, value))
                    yield _one("has_the_last_entry", 2, some)
            if value in self._epochs and self._tagged:
                none = implication(at_most(length(log), ZERO), equal(value, f.zero))
                yield _one("has_no_entry", 2, none)

    def _elections(self) -> Iterator[Conclusion]:
        f, record = self._f, self._record
        node, member = record.node, record.member
        is_led = any(row.symbol == f.histories.led for row in record.rows)
        if node is not None and (self._is_node or record.rows):
            yield from (_one("state", 2, test) for test in f.literals)
        for one, other in combinations(self._nodes, 2):
            yield _one("nodes", 2, equal(one, other))
            yield _one("nodes", 2, negation(equal(one, other)))
        for symbol in variables_of(f.model, f.role, f.role) if node else ():
            for other in self._nodes if symbol.unique and record.rows and node else ():
                yield _one("is_remembered", 2, read(symbol, f.node, other))
        for epoch in self._epochs:
            if member is not None and not is_led:
                yield _one("is_from_a_leader", 1, f.led(member, epoch))
            if not is_led:
                yield _one("has_a_leader", 1, f.reached(epoch))
            for owner, one in product(f.owners(), self._nodes):
                yield _one("is_owned", 1, equal(read(owner, epoch), one))
        if node is None or member is None or not self._main:
            return
        epoch = self._main[0]
        if member != node and self._is_noted:
            yield _one("epochs", 1, f.at_most(epoch, f.epoch(member)))
            for vote in self._votes(member, node, epoch):
                yield _one("is_from_a_message", 2, vote)
        if is_led:
            voter = f.variable(f.role)
            past = f.blocking(voter, f.at_most(epoch, f.epoch(voter)))
            yield _one("has_a_quorum", 1 if f.owners() else 2, past)  # else votes say more
            for vote in self._votes(voter, node, epoch):
                cases = (vote, disjunction((equal(voter, node), vote)))
                chain = (f.blocking(voter, case) for case in cases)
                first = equal(epoch, f.zero)
                yield _one("was_elected", 2, *(disjunction((first, one)) for one in chain))

    def _votes(self, voter: Term, receiver: Term, epoch: Term) -> Iterator[Term]:
        """Yield that a node has sent some vote of an epoch to another, for each kind of vote."""
        f = self._f
        for row in map(f.row, self._f.votes):
            fields = new_in(row.arguments)
            nodes = [v for v in fields if v.sort == voter.sort]
            given = dict(zip(nodes, (voter, receiver), strict=False))
            given |= dict.fromkeys([v for v in fields if f.is_epoch(v)][:1], epoch)
            kinds: list[dict[Var, Term]] = [{}]
            for field in (field for field in fields if field not in self._f.log.unions):
                kinds += ({field: value} for value in constants(f.model, field.sort))
            for known in (given | kind for kind in kinds):
                yield exists([v for v in fields if v not in known], instantiate(row, known))

    # --- whose entries a record has -----------------------------------------------------------

    def _entries(self) -> Iterator[tuple[Term, tuple[Term, ...], list[Var]]]:
        """Yield the positions and entries that a record may name, with the unknown columns."""
        f, own = self._f, self._record.own
        for number, amount in product(self._numbers, (0, -1)):
            values = [term for term in own if term != number]
            for entry, used in _embeddings(f, values) if not self._is_node else ():
                yield _plus(number, amount), entry, new_in(entry, used)

    def _contents(self) -> Iterator[Conclusion]:
        f, had, tag = self._f, self._f.had, self._log.stamp
        i, j = f.variable(), f.variable()
        for log, own in product(self._logs, self._node_logs if self._is_sender else ()):
            yield _one("has_the_senders_log", 1, operations.prefix(log, own))
        for log in self._logs:
            if isinstance(tag, int) and log != read(self._log.entries, self._f.node):
                owner, inside = f.element(log, i)[tag], [at_most(ZERO, j), at_most(j, i)]
                copied = had(owner, j, f.element(log, j))
                yield _one("log_matches", 0, _all([i, j], [*inside, in_range(log, i)], copied))
            starts = (
                [] if self._is_node else [_plus(x, d) for x in self._numbers for d in (0, 1, -1)]
            )
            for epoch, start in product(self._main, (ZERO, *starts)):
                copied = had(epoch, arithmetic("+", start, i), f.element(log, i))
                yield _one("has_the_leaders_entries", 0, _all([i], [in_range(log, i)], copied))
        for epoch in self._main:
            for place, entry, unknown in self._entries():
                some = exists(unknown, had(epoch, place, entry))
                rank = 1 if epoch == self._main[0] else 3
                yield _one("names_an_entry", rank, implication(at_most(ZERO, place), some))
                if isinstance(tag, int) and entry[tag] in unknown:
                    some = instantiate(had(epoch, place, entry), {unknown[0]: epoch})
                    some = implication(at_most(ZERO, place), exists(unknown, some))
                    yield _one("names_an_entry", rank, some)
            for number in self._numbers:
                entry, places = f.entry(), (number, _plus(number, -1))
                chain = (
                    implication(at_most(ZERO, x), exists(new_in(entry), had(epoch, x, entry)))
                    for x in places
                )
                yield _one("is_within_the_log", 2, *chain)

    def _ends(self, numbers: Sequence[Term]) -> Iterator[tuple[Term, ...]]:
        """Yield each integer as a last position, and as a length."""
        return ((_plus(x, 1), x) if x in self._numbers else (x,) for x in numbers)

    def _acknowledgements(self) -> Iterator[Conclusion]:
        f, member, i = self._f, self._record.member, self._f.variable()
        if member is None or self._is_node or self._kind == "output":
            return
        if self._kind == "sent" and self._record.rows[0].symbol not in self._f.counted:
            return
        ends = [*self._numbers, *map(length, self._logs)]
        ends += map(length, self._node_logs) if member != self._record.node else ()
        for epoch, chain in product(self._main, self._ends(ends)):
            held, entry = f.held(member, epoch, i), f.entry(epoch)
            given = f.had(epoch, i, entry) if self._tagged else at_most(ZERO, i)
            variables = [i, *new_in(entry, [epoch])]
            found = (_all(variables, [given, f.less(i, end)], held) for end in chain)
            yield _one("acknowledges", 1, *found)

    # --- what cannot be lost ------------------------------------------------------------------

    def _completeness(self) -> Iterator[Conclusion]:
        f, record = self._f, self._record
        u, i = f.variable(f.epochs), f.variable()
        entry = f.entry(u)
        live = [u, i, *new_in(entry, [u])]
        given = [f.had(u, i, entry), f.possible(u, i)]
        for log, epoch in product(self._logs, self._epochs):
            has = read(self._log.is_at, log, i, *entry)
            yield _one("is_complete", 1, _all(live, [*given, f.less(u, epoch)], has))
        if record.member is None or self._kind == "output":
            return
        held = f.held(record.member, u, i)
        if self._kind == "sent" and record.rows[0].symbol not in self._f.counted:
            return
        logs = [*self._logs, *(self._node_logs if record.member != record.node else ())]
        for log, epoch in product(logs, self._main[:1]):
            before = [held] if self._is_node else [held, f.less(u, epoch)]
            if self._tagged and not self._is_node:
                has = read(self._log.is_at, log, i, *entry)
                yield _one("covers_the_voter", 1, _all(live, [*before, *given], has))
            for last in () if self._tagged else self._all_epochs:
                longer = conjunction((equal(u, last), f.less(i, length(log))))
                later = disjunction((f.less(u, last), longer))
                if last != epoch or self._log.stamp == self._log.epoch or record.rows:
                    yield _one("covers_what_was_held", 1, _all([u, i], before, later))

    def _commit_point(self, bound: Term | None, u: Var, k: Var, more: Term) -> Term:
        """Return that a quorum has held the entry that the leader of `u` has appended at `k`."""
        f, entry = self._f, self._f.entry(u)
        early = TRUE if bound is None else f.at_most(u, bound)
        own = (f.had(u, k, entry), early, f.certified(u, k), more)
        return exists((u, k, *new_in(entry, [u])), conjunction(own))

    def _commitments(self) -> Iterator[Conclusion]:
        f, shape = self._f, self._log
        i = f.variable()
        u = f.variable(f.epochs)
        k = f.variable()
        bounds: list[Term | None] = [*self._main[:1]]
        log = read(shape.entries, self._f.node) if self._is_node else None
        if self._is_node and isinstance(shape.stamp, Symbol):
            bounds = [read(shape.stamp, self._f.node)]

        def prefix(bound: Term | None, end: Term, whole: Term | None) -> Term:
            inside, entry = between(ZERO, i, end), f.entry()
            if self._tagged:
                more = [at_most(end, _plus(k, 1))]
                if whole is not None:
                    last = _plus(end, -1)  # log matching does the rest
                    more += (
                        at_most(end, length(whole)),
                        f.had(u, last, f.element(whole, last)),
                    )
                return implication(
                    at_most(ONE, end), self._commit_point(bound, u, k, conjunction(more))
                )
            has = TRUE if whole is None else read(shape.is_at, whole, i, *entry)
            some = conjunction((has, f.covered(bound, i, entry)))
            return _all([i], [inside], exists(new_in(entry), some))

        counts = self._numbers if self._record.name != "tally" else ()
        for bound, chain in product(bounds, self._ends(counts)):
            yield _one("is_committed", 1, *(prefix(bound, end, log) for end in chain))
        for bound in (*bounds, None):
            for whole in (whole for whole in self._lists if whole != log):
                if whole in self._logs:
                    yield _one("is_committed", 1, prefix(bound, length(whole), whole))
                    continue
                for entry, used in _embeddings(f, f.element(whole, i)):
                    some = exists(new_in(entry, used), f.covered(bound, i, entry))
                    yield _one("is_committed", 1, _all([i], [in_range(whole, i)], some))
            for place, entry, unknown in self._entries() if self._kind == "output" else ():
                yield _one("is_committed", 1, exists(unknown, f.covered(bound, place, entry)))
