"""The histories and definitions in which a proof about a replicated log is stated.

- `led(n, t)`: node n has been the leader of epoch t.
- `leader_had(t, i, e)`: the leader of t has had entry e at position i.
- `held(n, t, i)`: while it was in t, node n has had the entry of t's leader at position i. Where
  entries carry an epoch, only those of t count. An acknowledgement means this, whatever its form.
- `acknowledged(t, i)`: a quorum has held it.
- `may_commit(t, i)`: each member of some quorum has held it, or has not yet left t.

Lemmas are written with *abbreviations*, so that they can be printed as they were meant.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from itertools import count

from accordant.inference.printing.names import snake
from accordant.inference.printing.spec_names import spec_words
from accordant.inference.replication.shape import Shape, counted, read
from accordant.inference.shapes import tag_sorts
from accordant.model.forms import instantiate, rebuild, rename, transform
from accordant.model.history import with_history
from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.operations import at
from accordant.model.sorts import ListSort, OrderedSort
from accordant.model.system import Model
from accordant.model.tags import in_range, padded
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ZERO,
    Apply,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    negation,
)


@dataclass(frozen=True)
class Named:
    """A history or a definition: `body` is over the columns of its `parameters`."""

    keyword: str
    parameters: tuple[tuple[Flat, tuple[Var, ...]], ...]
    body: Term

    @property
    def formals(self) -> tuple[Var, ...]:
        """The columns of all parameters."""
        return tuple(column for _, columns in self.parameters for column in columns)


def units(shape: Flat) -> Iterator[Leaf | Variant]:
    """Yield the parts of a value that are no records or tuples."""
    if isinstance(shape, Product):
        for part in shape.parts:
            yield from units(part)
    else:
        yield shape


class Notions:
    """Builds formulas about one shape. `model` has the histories."""

    def __init__(self, model: Model, shape: Shape) -> None:
        self.model, self.shape = model, shape
        self.role, self.epochs = shape.node.sort, shape.epoch.result
        self.taken = set(spec_words(model))
        self.named: dict[Symbol, Named] = {}
        self.unions: dict[Var, tuple[Variant, tuple[Var, ...]]] = {}
        """For each column of a variable that is a union or an option, all of its columns."""
        self._numbers = count()
        self._lists = {d.sort: d.element for d in model.sorts_of(ListSort)}
        columns, whole = leaves(shape.entry), shape.log.result
        self.has = Symbol("has", (whole, INT, *columns), BOOL, False)
        """`l[i] = e`."""
        self.copies = Symbol("copies", (self.epochs, INT, whole, INT), BOOL, False)
        """`leader_had(t, i, l[k])`."""
        self.same = Symbol("same", (*columns, *columns), BOOL, False)
        """`e = f`."""
        self._declare()
        steps = [*counted(self.model, self.role)]
        self.counted = [*dict.fromkeys(message for _, message in steps)]
        """The messages whose senders are counted: votes and acknowledgements."""
        electing = [message for action, message in steps if self.led in action.changed]
        self.votes = [*map(self._vote, dict.fromkeys(electing or self.counted))]
        """Relations that say who has voted for whom in which epoch."""

    def _vote(self, message: Symbol) -> Symbol:
        """Return a message, or a history without its payload, which would need witnesses."""
        row = [self.variable("", sort) for sort in message.arguments]
        first = [variable for variable in row if variable.sort == self.epochs][:1]
        kept = [v for v in row if v in first or v.sort in (self.role, BOOL, *self.model.enums)]
        if kept == row or not tag_sorts(self.model).isdisjoint(message.arguments):
            return message
        body = exists([v for v in row if v not in kept], read(message, *row))
        return self._name("history", f"sent_{snake(message.declared)}", kept, body)

    def _declare(self) -> None:
        shape, n, t, i = self.shape, self.shape.node, self.epoch("t"), self.index("i")
        log, now = read(shape.log, n), equal(read(shape.epoch, n), t)
        self.led = self._name("history", "led", (n, t), conjunction((shape.leads, now)))
        source = disjunction((shape.leads, equal(t, self.zero) if shape.seeded else FALSE))
        entry = self.fresh(shape.entry, "e")
        body = exists((n,), conjunction((source, now, read(self.has, log, i, *entry))))
        self.had = self._name("history", "leader_had", (t, i, entry), body)
        if isinstance(shape.tag, int):
            own = equal(self.row(log, i)[shape.tag], t)
        else:
            own = equal(read(shape.tag, n), t)
        body = conjunction((now, in_range(log, i), own))
        self.held = self._name("history", "held", (n, t, i), body)
        body = self.quorum(lambda member: read(self.held, member, t, i))
        self.acknowledged = self._name("definition", "acknowledged", (t, i), body)
        body = self.quorum(
            lambda r: disjunction((self.at_most(read(shape.epoch, r), t), read(self.held, r, t, i)))
        )
        self.may_commit = self._name("definition", "may_commit", (t, i), body)

    def _name(
        self, keyword: str, hint: str, given: Sequence[Var | tuple[Var, ...]], body: Term
    ) -> Symbol:
        parameters = tuple(
            (Leaf(one.sort), (one,)) if isinstance(one, Var) else (self.shape.entry, one)
            for one in given
        )
        named, name = Named(keyword, parameters, body), self.unused(hint)
        symbol = Symbol(name, tuple(formal.sort for formal in named.formals), BOOL, False)
        if keyword == "history":
            whole = conjunction((self._valid(named.formals), self.expanded(body)))
            shapes = [shape for shape, _ in parameters]
            self.model, symbol = with_history(self.model, name, named.formals, whole, shapes)
        self.named[symbol] = named
        return symbol

    def unused(self, hint: str) -> str:
        """Return a top-level name that means nothing yet."""
        names = (hint if number == 1 else f"{hint}_{number}" for number in count(1))
        self.taken.add(name := next(name for name in names if name not in self.taken))
        return name

    # --- terms --------------------------------------------------------------------------------

    def variable(self, hint: str, sort: Sort) -> Var:
        """Return a new variable; its name starts with `hint` and a space."""
        return Var(f"{hint} {next(self._numbers)}", sort)

    def epoch(self, hint: str = "u") -> Var:
        """Return a new variable for an epoch."""
        return self.variable(hint, self.epochs)

    def index(self, hint: str = "i") -> Var:
        """Return a new variable for a position."""
        return self.variable(hint, INT)

    def fresh(self, shape: Flat, hint: str = "") -> tuple[Var, ...]:
        """Return new variables for the columns of a value."""
        found: list[Var] = []
        for unit in units(shape):
            own = hint if unit is shape else ""
            columns = tuple(self.variable(own, sort) for sort in leaves(unit))
            if isinstance(unit, Variant):
                self.unions |= dict.fromkeys(columns, (unit, columns))
            found += columns
        return tuple(found)

    def entry(self, tag: Term | None = None) -> tuple[Term, ...]:
        """Return new variables for an entry; if entries carry an epoch, it is `tag`."""
        columns: list[Term] = [*self.fresh(self.shape.entry)]
        if tag is not None and isinstance(self.shape.tag, int):
            columns[self.shape.tag] = tag
        return tuple(columns)

    def element(self, whole: Term) -> Flat | None:
        """Return the shape of a list's elements; None if the term is no list."""
        return self._lists.get(whole.sort)

    def row(self, whole: Term, index: Term) -> tuple[Term, ...]:
        """Return the columns of an element of a list."""
        sorts = enumerate(leaves(self._lists[whole.sort]))
        return tuple(at(whole, index, column, sort) for column, sort in sorts)

    @property
    def zero(self) -> Term:
        """The first epoch."""
        order = self.model.sort(self.epochs.name)
        return read(order.zero) if isinstance(order, OrderedSort) else ZERO

    # --- formulas -----------------------------------------------------------------------------

    def less(self, low: Term, high: Term) -> Term:
        """Return `low < high`."""
        if low.sort == INT:
            return negation(at_most(high, low))
        return FALSE if low == high else read(self.model.orders[low.sort], low, high)

    def at_most(self, low: Term, high: Term) -> Term:
        """Return `low <= high`."""
        return negation(self.less(high, low))

    def quorum(self, holds: Callable[[Var], Term]) -> Term:
        """Return that something holds of all members of some quorum."""
        layout = self.shape.quorum
        quorum, member = self.variable("q", layout.sort), self.variable("m", self.role)
        every = forall((member,), implication(read(layout.member, member, quorum), holds(member)))
        return exists((quorum,), every)

    def blocking(self, holds: Callable[[Var], Term]) -> Term:
        """Return that something holds of a member of every quorum. That needs fewer witnesses."""
        layout = self.shape.quorum
        quorum, member = self.variable("q", layout.sort), self.variable("m", self.role)
        some = exists((member,), conjunction((read(layout.member, member, quorum), holds(member))))
        return forall((quorum,), some)

    def expanded(self, formula: Term) -> Term:
        """Return a formula as lowering would make it from its text."""

        def meaning(atom: Apply) -> Term:
            arguments = atom.arguments
            if atom.symbol == self.has:
                whole, index, *entry = arguments
                same = map(equal, self.row(whole, index), entry)
                return conjunction((in_range(whole, index), *same))
            if atom.symbol == self.copies:
                return read(self.had, *arguments[:2], *self.row(*arguments[2:]))
            if atom.symbol == self.same:
                half = len(arguments) // 2
                return conjunction(map(equal, arguments[:half], arguments[half:]))
            named = self.named.get(atom.symbol)
            if named is None or named.keyword == "history":
                return atom
            given = dict(zip(named.formals, arguments, strict=True))
            return rename(named.body, lambda old: self.variable("x", old.sort), given)

        return transform(self._with_valid(formula), meaning)

    def _with_valid(self, term: Term) -> Term:
        """Restrict the quantifiers over unions to columns that are a value."""
        term = rebuild(term, self._with_valid)
        if not isinstance(term, Quantified):
            return term
        valid = self._valid(term.variables)
        if term.kind == "forall":
            return forall(term.variables, implication(valid, term.body))
        return exists(term.variables, conjunction((valid, term.body)))

    def _valid(self, variables: Sequence[Var]) -> Term:
        return conjunction(padded(*self.unions[v]) for v in variables if v in self.unions)

    def leader(self, node: Term) -> Term:
        """Return that a node is the leader of its epoch."""
        return instantiate(self.shape.leads, {self.shape.node: node})


def new_in(terms: Sequence[Term], known: Sequence[Term] = ()) -> list[Var]:
    """Return the variables among some terms that the `known` terms do not mention."""
    old = frozenset[Var]().union(*map(free_variables, known))
    return [term for term in terms if isinstance(term, Var) and term not in old]
