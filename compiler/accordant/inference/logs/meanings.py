"""Candidate lemmas that say what a message, an output or a variable means for a log.

It may name an entry of a leader's log, acknowledge a prefix, say that a prefix is committed, or be
a vote. Samples decide which it does. A weaker meaning is tried only where a stronger one fails.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import permutations, product

from accordant.inference.denial.acknowledgements import tallies
from accordant.inference.logs.formulas import OPEN, Family, Formulas, some
from accordant.inference.logs.shape import content_of
from accordant.model.forms import replace
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    free_variables,
    negation,
)


@dataclass(frozen=True, slots=True)
class Place:
    """Some `values` that belong together where the `premises` hold: a row of a `symbol`.

    `node`: whose variables they are. `guards`: tests of its state, or of the fields of a message.
    """

    symbol: Symbol | None
    premises: tuple[Term, ...]
    values: tuple[Term, ...]
    guards: tuple[Term, ...]
    node: Term | None = None

    def of(self, sort: Sort) -> list[Term]:
        """Return the values of a sort."""
        return [value for value in self.values if value.sort == sort]


def places(f: Formulas) -> Iterator[Place]:
    """Yield the nodes, the entries of their maps and sets, the messages and the outputs."""
    own = {f.log.entries, *f.log.contents, *f.histories.bodies}
    for role in dict.fromkeys(action.node.sort for action in f.model.actions):
        node = Var("node", role)
        yield Place(None, (), (node, *f.scalars(node)), f.states(node), node)
    for symbol in f.symbols:
        if not symbol.mutable or symbol in own or symbol.kind == "requested":
            continue
        row = tuple(Var(f"field{i}", sort) for i, sort in enumerate(symbol.arguments))
        atom, is_relation = Apply(symbol, row), symbol.result == BOOL
        premises, values = ((atom,), row) if is_relation else ((), (*row, atom))
        if not symbol.holder:
            yield Place(symbol, premises, values, f.tests(row))
        elif len(row) > 1:
            yield Place(symbol, premises, values, f.states(row[0]), row[0])


class Meanings:
    """The meanings of one place.

    `holds` says whether the samples satisfy some lemma of a family; `offer` also keeps these.
    """

    def __init__(
        self,
        f: Formulas,
        place: Place,
        holds: Callable[[Family], bool],
        offer: Callable[[Family], bool],
    ) -> None:
        self._f, self._log, self._place, self._holds = f, f.log, place, holds
        self._keep = offer
        self._nodes, self._stamps = place.of(f.log.node.sort), place.of(f.epochs)
        if place.node is not None:
            self._stamps = self._stamps or [v for v in f.scalars(place.node) if v.sort == f.epochs]
        self._epochs = [e for e in self._stamps if all(self._is_below(x, e) for x in self._stamps)]

    def offer(self) -> None:
        """Offer the lemmas. The epoch of a place is the greatest among its values."""
        f, place = self._f, self._place
        for epoch in self._epochs[:1]:
            is_own = place.node is not None and epoch not in place.values
            started = not is_own and self._offer(f.reached(epoch))
            leaders = [n for n in self._nodes if not place.node and self._offer(f.led(n, epoch))]
            by_leader = place.values[0] in leaders
            for premises, index in self._positions(by_leader):
                self._names(premises, epoch, index, by_leader)
            for index in place.of(f.indexes):
                self._prefix(epoch, index, leaders)
            if not started or place.node is not None:
                self._vote(epoch)
        for index in place.of(f.indexes):
            if place.node is None and (
                place.symbol and place.symbol.kind != "sent" or not self._epochs
            ):
                self._decided(index)
            elif place.node is not None and place.node.sort == self._log.node.sort:
                self._stored(place.node, index)

    def _is_below(self, low: Term, high: Term) -> bool:
        return low == high or self._holds(Family(self._place.premises, self._f.at_most(low, high)))

    def _offer(self, conclusion: Term, *more: Term, guards: Sequence[Term] = ()) -> bool:
        """Offer that the place and `more` imply a conclusion, and of a ghost also the converse."""
        place = self._place
        tests = tuple(dict.fromkeys((*place.guards, *guards)))
        found = self._keep(Family((*place.premises, *more), conclusion, tests))
        stored = place.symbol is not None and not place.symbol.is_history
        if found and stored and not more and len(place.premises) == 1:
            if free_variables(place.premises[0]) <= free_variables(conclusion):
                self._keep(Family((conclusion,), place.premises[0], tuple(guards)))
        return found

    def _positions(self, by_leader: bool) -> Iterator[tuple[tuple[Term, ...], Term]]:
        """Yield the indexes and their neighbours, each with the premises that define it."""
        f, place = self._f, self._place
        successor, beside = f.model.counters.get(f.indexes), Var("beside", f.indexes)
        indexes = place.of(f.indexes)
        for index in indexes:
            if place.node is None or index != f.end(place.node):
                yield (), index
        is_sent = place.symbol is not None and place.symbol.kind == "sent"
        if successor is None or not is_sent or not (by_leader or self._log.exclusive):
            return
        pairs = permutations(indexes, 2)
        if any(self._keep(Family(place.premises, Apply(successor, pair))) for pair in pairs):
            return
        for index in indexes:
            ways = [(index, beside), (beside, index)] if len(self._stamps) > 1 else []
            yield from (((Apply(successor, pair),), beside) for pair in ways)

    def _rows(self, open_: Sequence[Term], given: dict[int, Term]) -> Iterator[tuple[Term, ...]]:
        """Yield a row with some columns `given` and values of the place in all others, or none."""
        full = [
            [given[n]] if n in given else self._place.of(x.sort) or [x] for n, x in enumerate(open_)
        ]
        bare = tuple(given.get(n, column) for n, column in enumerate(open_))
        return iter(dict.fromkeys((*product(*full), bare)))

    def _entries(self, stamp: Term) -> Iterator[tuple[Term, ...]]:
        return self._rows(self._log.entry(OPEN), {self._log.stamp: stamp})

    def _names(self, more: tuple[Term, ...], epoch: Term, index: Term, by_leader: bool) -> None:
        """The place names an entry of the leader's log, or else of an earlier log and a node's."""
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
        if self._place.node is not None and self._place.node in self._nodes:
            for stamp in self._place.of(f.epochs) if self._place.symbol else others:
                self._offer(f.has_own(self._place.node, stamp, index), guards=real)
        elif self._place.node is None and not (stamps and by_leader):
            for stamp in others:
                had(stamp, stamp)
                entry = self._log.entry("e", stamp)
                if by_leader and not more:
                    self._offer(FALSE, f.had(epoch, index, entry))
                for node in self._nodes[:1] * (not by_leader):
                    current, waits = equal(epoch, f.epoch(node)), negation(f.reached(epoch))
                    guards = (*real, *f.states(node), waits)
                    self._offer(f.has_own(node, stamp, index), *more, current, guards=guards)

    def _contents(self, stamp: Term, index: Term) -> Iterator[list[Term]]:
        """Yield for each further map of the log what the place may say of its entry."""
        place = self._place
        for symbol, created in self._f.histories.created.items():
            columns = content_of(symbol, f"{OPEN} content")
            rows = [row for row in self._rows(columns, {}) if row != columns]
            found = [some(Apply(created, (stamp, index, *row)), row) for row in rows]
            if not found and symbol.unique and place.symbol is not None:
                cases = (s for s in self._f.symbols if s.declared == place.symbol.declared)
                if any(columns[0].sort in case.arguments for case in cases):
                    found = [negation(exists(columns, Apply(created, (stamp, index, *columns))))]
            yield found

    def _created(self, more: tuple[Term, ...], stamp: Term, index: Term) -> None:
        for formulas in self._contents(stamp, index):
            for formula in formulas:
                self._offer(formula, *more)

    def _prefix(self, epoch: Term, index: Term, leaders: Sequence[Term]) -> None:
        """The place says that a prefix of the leader's log is at some node, or is committed."""
        f, log, place, k = self._f, self._log, self._place, Var("k", self._f.indexes)
        if place.node is not None and index == f.end(place.node):
            return
        guards = (*place.guards, f.positive(index))
        inside, entry, real = log.within(k, index), log.entry("e"), (f.positive(k),)
        if not self._holds(Family(place.premises, f.reached(epoch, index), guards)):
            stamps = [stamp for stamp in self._stamps if stamp != epoch]
            if (
                place.node
                or not stamps
                or not self._holds(Family(place.premises, f.reached(epoch)))
            ):
                return
            inside = conjunction((inside, f.had(epoch, index, log.entry("last", stamps[0]))))
        for node in (node for node in self._nodes if node not in leaders):
            if node != place.node and place.values[0] not in leaders:
                own = f.had(epoch, k, log.entry("e", epoch))
                self._offer(f.held(node, epoch, k), inside, own)
            if node != place.node or place.symbol is None:
                current = equal(epoch, f.epoch(node))
                had = f.had(epoch, k, entry)
                self._offer(log.has(node, k, entry), inside, had, current, guards=real)
        if place.node is None:
            had = f.had(epoch, k, entry)
            self._offer(f.committed(epoch, k, entry), inside, had, guards=real)

    def _stored(self, node: Term, index: Term) -> None:
        """The place is an index in the node's log, up to which that may be committed."""
        f, k = self._f, Var("k", self._f.indexes)
        if index != f.end(node) and self._offer(f.at_most(index, f.end(node))):
            has, entry = f.stored(node, k, "e")
            committed = f.committed(f.epoch(node), k, entry)
            self._offer(committed, self._log.within(k, index), has, guards=(f.positive(k),))

    def _decided(self, index: Term) -> None:
        """The place says that the entry at an index is committed."""
        f, real = self._f, (self._f.positive(index),)
        any_ = self._log.entry(OPEN)
        for epoch in self._stamps:
            self._offer(f.certified(epoch, index), guards=real)
        for by, stamp in product((*self._stamps, None), (*self._stamps, any_[self._log.stamp])):
            for entry in self._entries(stamp):
                contents = [some or [TRUE] for some in self._contents(stamp, index)]
                ways = product(
                    [say(by, index, entry) for say in (f.committed, f.covered)], *contents
                )
                if any(self._offer(some(conjunction(way), entry), guards=real) for way in ways):
                    return

    def _vote(self, epoch: Term) -> None:
        """The place says that a candidate has what a voter held and can still be committed."""
        f, place = self._f, self._place
        if place.of(f.indexes) or (place.node is not None and place.symbol not in tallies(f.model)):
            return
        t, k = Var("t", f.epochs), Var("k", f.indexes)
        if len(self._nodes) != 2:
            return
        voter, candidate = self._nodes if place.node is None else self._nodes[::-1]
        now = f.epoch(candidate)
        premises = equal(epoch, now), f.held(voter, t, k), f.less(t, now), f.possible(t, k)
        self._offer(f.has_own(candidate, t, k), *premises, guards=f.states(candidate))
        if place.node is None:
            flags = [v for v in place.values if v.sort == BOOL]
            others = {v: Var(f"other {n}", v.sort) for n, v in enumerate(place.values)}
            same = {v: others[v] for v in place.values if v not in (voter, epoch, *flags)}
            again = (replace(premise, same) for premise in place.premises)
            self._offer(equal(candidate, others[candidate]), *again)
