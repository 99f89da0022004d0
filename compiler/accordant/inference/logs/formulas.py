"""The formulas from which lemmas about a replicated log are made."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from accordant.inference.denial.frames import constants
from accordant.inference.denial.records import cone
from accordant.inference.logs.histories import Histories
from accordant.inference.logs.shape import Log, zero_of
from accordant.model.system import Model
from accordant.model.term import (
    Apply,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    negation,
)

OPEN = "open"
"""How the names of those columns begin of which `some` says that they have a value."""


@dataclass(frozen=True, slots=True)
class Family:
    """That the `premises` imply the `conclusion`, perhaps only with some of the `guards`."""

    premises: tuple[Term, ...]
    conclusion: Term
    guards: tuple[Term, ...] = ()


def some(formula: Term, row: Sequence[Term]) -> Term:
    """Return a formula with the open columns of a row quantified."""
    return exists((v for v in row if isinstance(v, Var) and v.name.startswith(OPEN)), formula)


class Formulas:
    """Makes the formulas about one `log`. `epochs` and `indexes` are its sorts."""

    def __init__(self, model: Model, log: Log, histories: Histories) -> None:
        self.model, self.log, self.histories, self.symbols = model, log, histories, cone(model)
        self.epochs, self.indexes = log.epoch.result, log.end.result

    def less(self, low: Term, high: Term) -> Term:
        """Return `low < high`."""
        return Apply(self.model.orders[low.sort], (low, high))

    def at_most(self, low: Term, high: Term) -> Term:
        """Return `low <= high`."""
        return negation(self.less(high, low))

    def positive(self, value: Term) -> Term:
        """Return `value != zero`."""
        return negation(equal(value, zero_of(self.model, value.sort)))

    def epoch(self, node: Term) -> Term:
        """Return the epoch of a node."""
        return Apply(self.log.epoch, (node,))

    def end(self, node: Term) -> Term:
        """Return where the log of a node ends."""
        return Apply(self.log.end, (node,))

    def stored(self, node: Term, index: Term, name: str) -> tuple[Term, tuple[Term, ...]]:
        """Return that a node's log has an entry at an index, and the entry."""
        log = self.log
        entry = log.entry(name) if log.entries.unique else (Apply(log.entries, (node, index)),)
        return log.has(node, index, entry), entry

    def has_own(self, node: Term, epoch: Term, index: Term) -> Term:
        """Return that a node's log has an entry of an epoch at an index."""
        entry = self.log.entry(OPEN, epoch)
        return some(self.log.has(node, index, entry), entry)

    def had(self, epoch: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the log of an epoch's leader had an entry."""
        return Apply(self.histories.had, (epoch, index, *entry))

    def held(self, node: Term, epoch: Term, index: Term) -> Term:
        """Return that a node had an entry of an epoch while it was in that epoch."""
        return Apply(self.histories.held, (node, epoch, index))

    def led(self, node: Term, epoch: Term) -> Term:
        """Return that a node was the leader of an epoch."""
        return Apply(self.histories.led, (node, epoch))

    def reached(self, epoch: Term, index: Term | None = None) -> Term:
        """Return that an epoch had a leader, and that its log was so long."""
        return Apply(self.histories.reached, (epoch, index or zero_of(self.model, self.indexes)))

    def certified(self, epoch: Term, index: Term) -> Term:
        """Return that a quorum has held an entry in its epoch."""
        return Apply(self.histories.certified, (epoch, index))

    def possible(self, epoch: Term, index: Term) -> Term:
        """Return that a quorum has held an entry in its epoch, or still can."""
        return negation(Apply(self.histories.lost, (epoch, index)))

    def committed(self, by: Term | None, index: Term, entry: Sequence[Term]) -> Term:
        """Return that an entry is committed in an epoch up to `by`."""
        if (symbol := self.histories.committed) is None:
            return self.covered(by, index, entry)
        ever = Var("ever", self.epochs)
        if self.histories.finite and by is not None:
            row = Apply(symbol, (ever, index, *entry))
            return exists((ever,), conjunction((row, self.at_most(ever, by))))
        return exists((ever,) * (by is None), Apply(symbol, (by or ever, index, *entry)))

    def covered(self, by: Term | None, index: Term, entry: Sequence[Term]) -> Term:
        """Return that a quorum has held an entry, or one after it, in an epoch up to `by`."""
        epoch, later = Var("epoch", self.epochs), Var("later", self.indexes)
        parts = (
            self.had(epoch, index, entry),
            self.certified(epoch, later),
            self.at_most(index, later),
            *(() if by is None else (self.at_most(epoch, by),)),
        )
        return exists((epoch, later), conjunction(parts))

    def scalars(self, node: Term) -> list[Term]:
        """Return the variables of a node that have no keys."""
        symbols = (s for s in self.symbols if s.holder and s.arguments == (node.sort,))
        return [Apply(symbol, (node,)) for symbol in symbols if symbol.kind != "phase"]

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
