"""The formulas from which lemmas about a replicated log are made."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from accordant.inference.language import cone, constants
from accordant.inference.logs.histories import Histories, less, zero_of
from accordant.inference.logs.log import OPEN, Log, read, some
from accordant.model.system import Model
from accordant.model.term import (
    INT,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    negation,
)


@dataclass(frozen=True, slots=True)
class Family:
    """That the `premises` imply the `conclusion`, perhaps only with some of the `guards`."""

    premises: tuple[Term, ...]
    conclusion: Term
    guards: tuple[Term, ...] = ()


class Formulas[L: Log]:
    """Makes the formulas about one `log`. `epochs` and `indexes` are its sorts.

    `variables` are a node, an epoch and two indexes.
    """

    def __init__(self, log: L, histories: Histories) -> None:
        self.log: Final = log
        self.histories, self.symbols = histories, cone(histories.model)
        self.role, self.epochs, self.indexes = log.node.sort, log.epoch.result, log.indexes
        self.zero, indexes = zero_of(self.model, self.epochs), (Var(x, log.indexes) for x in "ij")
        self.variables = Var("s", self.role), Var("t", self.epochs), *indexes

    @property
    def model(self) -> Model:
        """The model with the histories."""
        return self.histories.model

    def less(self, low: Term, high: Term) -> Term:
        """Return `low < high`."""
        return less(self.model, low, high)

    def at_most(self, low: Term, high: Term) -> Term:
        """Return `low <= high`."""
        return negation(self.less(high, low))

    def positive(self, value: Term) -> Term:
        """Return that a value is above zero."""
        zero = zero_of(self.model, value.sort)
        return self.less(zero, value) if value.sort == INT else negation(equal(value, zero))

    def is_index(self, index: Term) -> Term:
        """Return that an index is not before the first entry: a list has one at zero."""
        zero = zero_of(self.model, index.sort)
        return self.at_most(zero, index) if index.sort == INT else self.positive(index)

    def epoch(self, node: Term) -> Term:
        """Return the epoch of a node."""
        return read(self.log.epoch, node)

    def had(self, epoch: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the log of an epoch's leader had an entry."""
        return read(self.histories.had, epoch, index, *entry)

    def held(self, node: Term, epoch: Term, index: Term) -> Term:
        """Return that a node had an entry of an epoch while it was in that epoch."""
        return read(self.histories.held, node, epoch, index)

    def led(self, node: Term, epoch: Term) -> Term:
        """Return that a node was the leader of an epoch."""
        return read(self.histories.led, node, epoch)

    def reached(self, epoch: Term, index: Term | None = None) -> Term:
        """Return that an epoch had a leader; with a history for it, that its log was so long."""
        if (symbol := self.histories.reached) is not None:
            return read(symbol, epoch, index or zero_of(self.model, self.indexes))
        leader = Var("leader", self.role)
        return disjunction((equal(epoch, self.zero), exists((leader,), self.led(leader, epoch))))

    def elected(self, epoch: Term) -> Term:
        """Return the premise that an epoch had a leader. It may have a free variable for that."""
        leader = Var("leader", self.role)
        return self.reached(epoch) if self.histories.reached else self.led(leader, epoch)

    def certified(self, epoch: Term, index: Term) -> Term:
        """Return that a quorum has held an entry in its epoch."""
        return read(self.histories.certified, epoch, index)

    def possible(self, epoch: Term, index: Term) -> Term:
        """Return that a quorum has held an entry in its epoch, or still can."""
        return negation(read(self.histories.lost, epoch, index))

    def blocking(self, member: Var, holds: Term) -> Term:
        """Return that a formula holds of a member of every quorum."""
        q = Var("q", self.log.quorum.sort)
        inside = read(self.log.quorum.member, member, q)
        return forall((q,), exists((member,), conjunction((inside, holds))))

    def committed(self, by: Term | None, index: Term, entry: Sequence[Term]) -> Term:
        """Return that an entry is committed in an epoch up to `by`."""
        if (symbol := self.histories.committed) is None:
            return self.covered(by, index, entry)
        ever = Var("ever", self.epochs)
        if self.histories.finite and by is not None:
            row = read(symbol, ever, index, *entry)
            return exists((ever,), conjunction((row, self.at_most(ever, by))))
        return exists((ever,) * (by is None), read(symbol, by or ever, index, *entry))

    def covered(self, by: Term | None, index: Term, entry: Sequence[Term]) -> Term:
        """Return that a quorum has held an entry, or one after it, in an epoch up to `by`.

        Where entries carry no epoch, a node holds those of earlier epochs too.
        """
        epoch, later = Var("epoch", self.epochs), Var("later", self.indexes)
        parts = [self.had(epoch, index, entry), *(() if by is None else (self.at_most(epoch, by),))]
        if not isinstance(self.log.stamp, int):
            return exists((epoch,), conjunction((*parts, self.certified(epoch, index))))
        parts += self.certified(epoch, later), self.at_most(index, later)
        if self.indexes == INT:  # a pattern for `later`, which else occurs only under quantifiers
            own = self.log.entry(OPEN, epoch)
            parts.append(some(self.had(epoch, later, own), own))
        return exists((epoch, later), conjunction(parts))

    def scalars(self, node: Term) -> list[Term]:
        """Return the variables of a node that have no keys."""
        symbols = (s for s in self.symbols if s.holder and s.arguments == (node.sort,))
        return [read(symbol, node) for symbol in symbols if symbol.kind != "phase"]

    def tests(self, values: Sequence[Term]) -> tuple[Term, ...]:
        """Return the tests of Booleans and of members of enums, the weaker ones first."""
        found: list[Term] = []
        for value in values:
            tests = [equal(value, one) for one in constants(self.model, value.sort)]
            found += [*map(negation, tests), *tests] if len(tests) > 2 else tests
        return tuple(found)

    def states(self, node: Term) -> tuple[Term, ...]:
        """Return the tests of a node's state."""
        return self.tests(self.scalars(node))
