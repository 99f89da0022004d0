"""The interface to a replicated log, whether it is stored in a list or in maps.

A leader appends entries during its epoch, and a quorum stores them. An entry is a row of columns.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from accordant.finite.domains import Row, Structure, Value
from accordant.finite.runs import ghosts
from accordant.model.formulas.forms import instantiate
from accordant.model.layout import Flat
from accordant.model.system import Action, Model, QuorumLayout
from accordant.model.term import Apply, Sort, Symbol, Term, Var, conjunction, equal, exists

OPEN = "open"
"""The prefix of the names of the columns that `some` quantifies existentially."""


@dataclass(frozen=True)
class Log(ABC):
    """The `entries` of each `node`, which appends to them while it `leads` its `epoch`.

    `stamp` says whose log a node has: it is the column of an entry with the epoch in which that was
    appended, or a variable with the epoch in which the node last took a leader's log.
    `shapes` group the columns of an entry into values. `seeded`: the logs do not start empty.
    """

    node: Var
    quorum: QuorumLayout
    leads: Term
    epoch: Symbol
    entries: Symbol
    stamp: int | Symbol
    shapes: tuple[Flat, ...]
    indexes: Sort
    seeded: bool

    @abstractmethod
    def columns(self, name: str) -> tuple[Var, ...]:
        """Return variables for an entry."""

    @abstractmethod
    def has(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """Return that the log of a node has an entry at an index."""

    @abstractmethod
    def stored(self, node: Term, index: Term, name: str) -> tuple[Term, tuple[Term, ...]]:
        """Return that the log of a node has some entry at an index, and that entry."""

    @abstractmethod
    def has_own(self, node: Term, epoch: Term, index: Term) -> Term:
        """Return that the log of a node has an entry of an epoch at an index."""

    @abstractmethod
    def value(self, state: Structure, node: Value) -> Sequence[Row]:
        """Return the entries of a node in a state."""

    def meaning(self, formula: Term, free: Sequence[Var] = ()) -> Term:
        """Return a formula about some `free` values without the abbreviations of these methods."""
        return formula

    def entry(self, name: str, epoch: Term | None = None) -> tuple[Term, ...]:
        """Return variables for an entry; if entries carry an epoch, it is the given one."""
        row: list[Term] = [*self.columns(name)]
        if epoch is not None and isinstance(self.stamp, int):
            row[self.stamp] = epoch
        return tuple(row)

    def is_leader(self, node: Term, epoch: Term) -> Term:
        """Return that a node is the leader of an epoch."""
        leads = instantiate(self.leads, {self.node: node})
        return conjunction((leads, equal(read(self.epoch, node), epoch)))


def read(symbol: Symbol, *arguments: Term) -> Apply:
    """Return a symbol applied to some terms."""
    return Apply(symbol, arguments)


def some(formula: Term, row: Sequence[Term]) -> Term:
    """Return a formula with the open columns of a row quantified."""
    return exists((v for v in row if isinstance(v, Var) and v.name.startswith(OPEN)), formula)


def variables_of(model: Model, *keys: Sort) -> list[Symbol]:
    """Return the variables of a role that have these key columns, the role's first."""
    hidden = ghosts(model)
    own = (s for s in model.symbols if s.mutable and s.holder and s.kind == "variable")
    return [symbol for symbol in own if symbol.arguments == keys and symbol not in hidden]


def unfolded(action: Action, term: Term) -> Term:
    """Return a term with the shared subterms of an action in place of their names."""
    for variable, value in reversed(action.definitions_in(term).items()):
        term = instantiate(term, {variable: value})
    return term
