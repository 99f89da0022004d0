"""The `Log` interface for a log that is a list.

`l[i] = e` is one relation over all columns of an entry, so that it is printed as one comparison.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from itertools import islice
from typing import cast

from accordant.finite.domains import Row, Structure, Value
from accordant.inference.logs.log import Log, read, unfolded, variables_of
from accordant.model.formulas.forms import branches, instantiate, rebuild, transform
from accordant.model.formulas.operations import at, is_empty
from accordant.model.formulas.tags import in_range, padded
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model, QuorumLayout
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    Apply,
    Operation,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    forall,
    implication,
)


@dataclass(frozen=True)
class ListLog(Log):
    """`unions` has for each column of a variable that is a union or an option all its columns."""

    unions: dict[Var, tuple[Variant, tuple[Var, ...]]] = field(default_factory=dict, compare=False)

    @cached_property
    def is_at(self) -> Symbol:
        """The abbreviation `l[i] = e`."""
        return Symbol("has", (self.entries.result, INT, *leaves(self.shapes[0])), BOOL, False)

    @property
    def clocks(self) -> list[Symbol]:
        """The epoch, and the stamp if it is another variable."""
        return [s for s in dict.fromkeys((self.epoch, self.stamp)) if isinstance(s, Symbol)]

    def columns(self, name: str) -> tuple[Var, ...]:
        """See `Log`."""
        sorts = enumerate(leaves(self.shapes[0]))
        return self.noted(self.shapes[0], [Var(f"{name}{n}", sort) for n, sort in sorts])

    def noted(self, shape: Flat, columns: Sequence[Var]) -> tuple[Var, ...]:
        """Return the variables for a value, after noting which of them are unions."""
        rest = iter(columns)
        for unit in units(shape):
            own = tuple(islice(rest, len(leaves(unit))))
            if isinstance(unit, Variant):
                self.unions.update(dict.fromkeys(own, (unit, own)))
        return tuple(columns)

    def has(self, node: Term, index: Term, entry: Sequence[Term]) -> Term:
        """See `Log`."""
        return read(self.is_at, read(self.entries, node), index, *entry)

    def stored(self, node: Term, index: Term, name: str) -> tuple[Term, tuple[Term, ...]]:
        """See `Log`."""
        whole = read(self.entries, node)
        return in_range(whole, index), element(self.shapes[0], whole, index)

    def has_own(self, node: Term, epoch: Term, index: Term) -> Term:
        """See `Log`. Where entries carry no epoch, all are of the log's."""
        inside, entry = self.stored(node, index, "")
        stamp = entry[self.stamp] if isinstance(self.stamp, int) else read(self.stamp, node)
        return conjunction((inside, equal(stamp, epoch)))

    def value(self, state: Structure, node: Value) -> Sequence[Row]:
        """See `Log`."""
        return cast(Sequence[Row], state.functions[self.entries][node,])

    def meaning(self, formula: Term, free: Sequence[Var] = ()) -> Term:
        """See `Log`. It is what lowering would make of the formula's text."""

        def meant(atom: Apply) -> Term:
            if atom.symbol != self.is_at:
                return atom
            whole, index, *entry = atom.arguments
            same = map(equal, element(self.shapes[0], whole, index), entry)
            return conjunction((in_range(whole, index), *same))

        return conjunction((self._valid(free), transform(self._with_valid(formula), meant)))

    def _valid(self, variables: Sequence[Var]) -> Term:
        return conjunction(padded(*self.unions[v]) for v in variables if v in self.unions)

    def _with_valid(self, term: Term) -> Term:
        """Restrict the quantifiers over unions to columns that are a value."""
        term = rebuild(term, self._with_valid)
        if not isinstance(term, Quantified):
            return term
        valid = self._valid(term.variables)
        if term.kind == "forall":
            return forall(term.variables, implication(valid, term.body))
        return exists(term.variables, conjunction((valid, term.body)))


def units(shape: Flat) -> Iterator[Leaf | Variant]:
    """Yield the parts of a value that are no records or tuples."""
    if isinstance(shape, Product):
        for part in shape.parts:
            yield from units(part)
    else:
        yield shape


def element(shape: Flat, whole: Term, index: Term) -> tuple[Term, ...]:
    """Return the columns of an element of a list."""
    return tuple(at(whole, index, column, sort) for column, sort in enumerate(leaves(shape)))


def appended_lists(
    model: Model, action: Action, quorums: Sequence[QuorumLayout]
) -> Iterator[tuple[Term, list[ListLog]]]:
    """Yield each condition under which an action appends to a list, with candidate logs.

    Any ordered or integer variable may be the epoch, and any other of its type the stamp.
    """
    if model.byzantine or model.clocks is not None:
        return
    node, lists = action.node, {d.sort: d.element for d in model.sorts_of(ListSort)}
    own = variables_of(model, node.sort)
    epochs = [s for s in own if s.result in model.orders] + [s for s in own if s.result == INT]
    for update in (u for u in action.updates if u.symbol in own and u.symbol.result in lists):
        entries, shape, logs = update.symbol, lists[update.symbol.result], []
        seeded = not any(u.symbol == entries and is_empty(u.value) for u in model.initial)
        for epoch in epochs:
            stamps: list[Symbol | int] = [s for s in epochs if s.result == epoch.result]
            stamps.remove(epoch)
            stamps += (i for i, sort in enumerate(leaves(shape)) if sort == epoch.result)
            for stamp in (*stamps, epoch):
                logs.append(
                    ListLog(node, quorums[0], TRUE, epoch, entries, stamp, (shape,), INT, seeded)
                )
        value = unfolded(action, instantiate(update.value, {update.formals[0]: node}))
        for condition, result in branches(value, TRUE) if logs else ():
            if isinstance(result, Operation) and result.operator == "+":
                yield condition, logs
