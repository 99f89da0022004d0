"""Candidate lemmas that relate a message, an output or a variable to a replicated log.

It may name an entry of a leader's log, acknowledge a prefix, say that a prefix is committed, or be
a vote. Samples decide which it does. A weaker meaning is tried only where a stronger one fails.
"""

from collections.abc import Callable, Iterator, Sequence
from itertools import permutations, product

from accordant.inference.denial import tallies
from accordant.inference.logs.formulas import Family, Formulas
from accordant.inference.logs.log import OPEN, some
from accordant.inference.logs.maps import MapLog
from accordant.inference.logs.subjects import Subject
from accordant.model.formulas.forms import replace
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    free_variables,
    negation,
)


class Meanings:
    """The meanings of one subject.

    `holds` says whether the samples satisfy some lemma of a family; `offer` also keeps these.
    """

    def __init__(
        self,
        f: Formulas[MapLog],
        subject: Subject,
        holds: Callable[[Family], bool],
        offer: Callable[[Family], bool],
    ) -> None:
        self._f, self._log, self._subject, self._holds = f, f.log, subject, holds
        self._keep = offer
        self._nodes, self._stamps = subject.of(f.log.node.sort), subject.of(f.epochs)
        if subject.node is not None:
            self._stamps = self._stamps or [
                v for v in f.scalars(subject.node) if v.sort == f.epochs
            ]
        self._epochs = [e for e in self._stamps if all(self._is_below(x, e) for x in self._stamps)]

    def offer(self) -> None:
        """Offer the lemmas. The epoch of a subject is the greatest among its values."""
        f, subject = self._f, self._subject
        if subject.premises and self._keep(Family(subject.premises, FALSE)):
            return
        end = subject.node and Apply(self._log.end, (subject.node,))
        indexes = [index for index in subject.of(f.indexes) if index != end]
        for epoch in self._epochs[:1]:
            started = epoch in subject.values and subject.symbol and self._offer(f.reached(epoch))
            leaders = [n for n in self._nodes if not subject.node and self._offer(f.led(n, epoch))]
            by_leader = bool(leaders) and subject.values[0] == leaders[0]
            for more, index in self._positions(indexes, by_leader):
                self._names(more, epoch, index, by_leader)
            for index in indexes:
                self._prefix(epoch, index, leaders)
            if subject.symbol in tallies(f.model) if subject.node else not started:
                self._vote(epoch, indexes)
        is_sent = subject.symbol is not None and subject.symbol.kind == "sent"
        for index in indexes:
            if subject.node is None and not (is_sent and self._epochs):
                self._decided(index)
            elif subject.node is not None and subject.node in self._nodes:
                self._stored(subject.node, index)

    def _is_below(self, low: Term, high: Term) -> bool:
        return low == high or self._holds(
            Family(self._subject.premises, self._f.at_most(low, high))
        )

    def _offer(self, conclusion: Term, *more: Term, guards: Sequence[Term] = ()) -> bool:
        """Offer that the subject and `more` imply a conclusion, and of a set also the converse."""
        subject = self._subject
        tests = tuple(dict.fromkeys((*subject.guards, *guards)))
        found = self._keep(Family((*subject.premises, *more), conclusion, tests))
        stored = subject.symbol is not None and not subject.symbol.is_history
        for row in subject.premises if found and stored and not more else ():
            if free_variables(row) <= free_variables(conclusion):
                self._keep(Family((conclusion,), row, tuple(guards)))
        return found

    def _positions(
        self, indexes: Sequence[Term], by_leader: bool
    ) -> Iterator[tuple[tuple[Term, ...], Term]]:
        """Yield the indexes and their neighbours, each with the premises that define it."""
        f, subject = self._f, self._subject
        successor, beside = f.model.counters.get(f.indexes), Var("beside", f.indexes)
        yield from (((), index) for index in indexes)
        if successor is None or subject.node or not (by_leader or self._log.exclusive):
            return
        pairs = permutations(indexes, 2)
        if any(self._keep(Family(subject.premises, Apply(successor, pair))) for pair in pairs):
            return
        for index in indexes if len(self._stamps) > 1 else ():
            for pair in ((index, beside), (beside, index)):
                yield (Apply(successor, pair),), beside

    def _rows(self, open_: Sequence[Term], given: dict[int, Term]) -> Iterator[tuple[Term, ...]]:
        """Yield a row with some columns `given` and the subject's values in all others, or none."""
        full = [
            [given[n]] if n in given else self._subject.of(x.sort) or [x]
            for n, x in enumerate(open_)
        ]
        bare = tuple(given.get(n, column) for n, column in enumerate(open_))
        return iter(dict.fromkeys((*product(*full), bare)))

    def _entries(self, stamp: Term) -> Iterator[tuple[Term, ...]]:
        return self._rows(self._log.entry(OPEN), {self._log.stamp: stamp})

    def _names(self, more: tuple[Term, ...], epoch: Term, index: Term, by_leader: bool) -> None:
        """The subject names an entry of the leader's log, or of an earlier log and a node's."""
        f, real = self._f, (self._f.positive(index),)
        others = [stamp for stamp in self._stamps if stamp != epoch]

        def had(leader: Term, stamp: Term) -> bool:
            formulas = (some(f.had(leader, index, e), e) for e in self._entries(stamp))
            return any(self._offer(formula, *more, guards=real) for formula in formulas)

        stamps = [stamp for stamp in others if had(epoch, stamp)]
        if not stamps and had(epoch, epoch):
            stamps = [epoch]
        if not more:
            self._offer(f.reached(epoch, index), guards=real)
        for stamp in stamps:
            self._created(more, stamp, index)
        if (node := self._subject.node) is not None and node in self._nodes:
            for stamp in self._subject.of(f.epochs) if self._subject.symbol else others:
                self._offer(self._log.has_own(node, stamp, index), guards=real)
            return
        for stamp in () if stamps and by_leader else others:
            had(stamp, stamp)
            if by_leader and not more:
                self._offer(FALSE, f.had(epoch, index, self._log.entry("e", stamp)))
            for node in () if by_leader else self._nodes[:1]:
                current, waits = equal(epoch, f.epoch(node)), negation(f.reached(epoch))
                guards = (*real, *f.states(node), waits)
                self._offer(self._log.has_own(node, stamp, index), *more, current, guards=guards)

    def _contents(self, stamp: Term, index: Term) -> Iterator[list[Term]]:
        """Yield for each further map of the log what the subject may say of its entry."""
        subject = self._subject
        for part, created in self._f.histories.created.items():
            columns = part.named(f"{OPEN} content")
            rows = [row for row in self._rows(columns, {}) if row != columns or not columns]
            found = [some(Apply(created, (stamp, index, *row)), row) for row in rows]
            if not found and part.symbol.unique and subject.symbol is not None:
                cases = (s for s in self._f.symbols if s.declared == subject.symbol.declared)
                if subject.node is None and any(columns[0].sort in c.arguments for c in cases):
                    found = [negation(exists(columns, Apply(created, (stamp, index, *columns))))]
            yield found

    def _created(self, more: tuple[Term, ...], stamp: Term, index: Term) -> None:
        for formulas in self._contents(stamp, index):
            for formula in formulas:
                self._offer(formula, *more)

    def _prefix(self, epoch: Term, index: Term, leaders: Sequence[Term]) -> None:
        """The subject says that a prefix of the leader's log is at some node, or is committed."""
        f, log, subject, k = self._f, self._log, self._subject, Var("k", self._f.indexes)
        guards = (*subject.guards, f.positive(index))
        inside, entry, real = log.within(k, index), log.entry("e"), (f.positive(k),)
        if not self._holds(Family(subject.premises, f.reached(epoch, index), guards)):
            stamps = [stamp for stamp in self._stamps if stamp != epoch]
            if (
                subject.node
                or not stamps
                or not self._holds(Family(subject.premises, f.reached(epoch)))
            ):
                return
            inside = conjunction((inside, f.had(epoch, index, log.entry("last", stamps[0]))))
        for node in (node for node in self._nodes if node not in leaders):
            if node != subject.node and subject.values[0] not in leaders:
                own = f.had(epoch, k, log.entry("e", epoch))
                self._offer(f.held(node, epoch, k), inside, own)
            if node != subject.node or subject.symbol is None:
                had, now = f.had(epoch, k, entry), f.epoch(node)
                current = equal(epoch, now)
                keeps = self._offer(log.has(node, k, entry), inside, had, current, guards=real)
                if keeps and current != TRUE:
                    self._offer(f.at_most(epoch, now), guards=(f.positive(index),))
        if subject.node is None:
            had = f.had(epoch, k, entry)
            self._offer(f.committed(epoch, k, entry), inside, had, guards=real)

    def _stored(self, node: Term, index: Term) -> None:
        """The subject is an index in the node's log, up to which that may be committed, or from
        which on it has entries of the node's own epoch."""
        f, k, end = self._f, Var("k", self._f.indexes), Apply(self._log.end, (node,))
        if self._subject.symbol is None:
            has, entry = self._log.stored(node, k, "e")
            self._offer(equal(entry[self._log.stamp], f.epoch(node)), has, f.at_most(index, k))
        successor, before = f.model.counters.get(f.indexes), Var("before", f.indexes)
        if successor is not None and not self._holds(
            Family(self._subject.premises, f.at_most(index, end))
        ):
            self._offer(f.at_most(before, end), Apply(successor, (before, index)))
        if self._offer(f.at_most(index, end)) and self._subject.symbol not in tallies(f.model):
            has, entry = self._log.stored(node, k, "e")
            committed = f.committed(f.epoch(node), k, entry)
            self._offer(committed, self._log.within(k, index), has, guards=(f.positive(k),))

    def _decided(self, index: Term) -> None:
        """The subject says that the entry at an index is committed."""
        f, real = self._f, (self._f.positive(index),)
        any_, done = self._log.entry(OPEN), set[object]()
        for epoch in self._stamps:
            self._offer(f.certified(epoch, index), guards=real)
        for by, stamp in product((None, *self._stamps), (*self._stamps, any_[self._log.stamp])):
            for entry in self._entries(stamp):
                contents = [[*ways, TRUE] for ways in self._contents(stamp, index)]
                ways = product(
                    [render(by, index, entry) for render in (f.committed, f.covered)], *contents
                )
                if by not in done and any(
                    self._offer(some(conjunction(way), entry), guards=real) for way in ways
                ):
                    done.add(by)

    def _vote(self, epoch: Term, indexes: Sequence[Term]) -> None:
        """The subject says that a log has what a voter held and can still be committed.

        It is the log of a candidate, or the one that ends at a position in the subject. Without a
        voter, the subject appoints a leader whose log has all such entries.
        """
        f, subject, log = self._f, self._subject, self._log
        t, k = Var("t", f.epochs), Var("k", f.indexes)
        earlier, own = (f.less(t, epoch), f.possible(t, k)), log.entry(OPEN, t)
        voters = [node for node in self._nodes if node != subject.node]
        if subject.node is None:
            voters = [node for node in voters if node == subject.values[0]]
        held = [f.held(voter, t, k) for voter in voters[:1]]
        for stamp, index in product(
            (s for s in self._stamps if s != epoch), indexes if held else ()
        ):
            covers = conjunction((log.within(k, index), some(f.had(stamp, k, own), own)))
            self._offer(covers, *held, *earlier, guards=(f.positive(t),))
        for candidate in (node for node in self._nodes if node not in voters and not indexes):
            premises = equal(epoch, f.epoch(candidate)), *held, *earlier
            guards = (*f.states(candidate), negation(f.reached(epoch)))
            self._offer(self._log.has_own(candidate, t, k), *premises, guards=guards)
            if subject.node is None:
                fixed = {*voters, epoch, *subject.of(BOOL)}
                others = {v: Var(f"other {n}", v.sort) for n, v in enumerate(subject.values)}
                again = {value: other for value, other in others.items() if value not in fixed}
                second = (replace(premise, again) for premise in subject.premises)
                self._offer(equal(candidate, again[candidate]), *second)
