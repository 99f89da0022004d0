"""Union-find classes of the places that hold integers: columns, and variables of actions.

Two places are in one class if a value is copied from one to the other, or compared with it.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from itertools import pairwise

from accordant.finite.integers import inputs
from accordant.inference.numeric.linear import coefficients, difference
from accordant.model.layout import (
    Stored,
    StoredMap,
    StoredProduct,
    StoredVariant,
    leaves,
    symbols_in,
)
from accordant.model.system import Model, Update
from accordant.model.term import (
    INT,
    ONE,
    Apply,
    AtMost,
    Equal,
    Ite,
    Term,
    Var,
    children,
)

RESULT = -1
"""The place of a function's value, beside those of its arguments."""


def offset(term: Term) -> tuple[Term | None, int] | None:
    """Return a term as a variable, stored value or conditional plus a literal, if it is one."""
    parts = coefficients(term)
    constant = parts.pop(ONE, 0)
    if not parts:
        return None, constant
    (base, factor), *others = parts.items()
    return (base, constant) if factor == 1 and not others and is_place(base) else None


def is_place(term: Term) -> bool:
    """Whether an integer term belongs to a class."""
    return isinstance(term, Var | Ite) or (
        isinstance(term, Apply) and term.symbol.kind != "parameter"
    )


def compared(atom: AtMost | Equal) -> tuple[Term | None, int, Term | None] | None:
    """Return a comparison as one of `a + k` with `b`, if it is one; None stands for 0."""
    parts = difference(atom.left, atom.right)
    constant = parts.pop(ONE, 0)
    sides = {factor: term for term, factor in parts.items() if is_place(term)}
    if not parts or len(sides) < len(parts) or not sides.keys() <= {1, -1}:
        return None
    return sides.get(1), constant, sides.get(-1)


def assignment(atom: Term, targets: Iterable[Var]) -> tuple[Var, Term] | None:
    """Return the variable and value of an equation that gives one of `targets` its value."""
    if isinstance(atom, Equal):
        for side, other in ((atom.left, atom.right), (atom.right, atom.left)):
            if isinstance(side, Var) and side in targets:
                return side, other
    return None


def _given(model: Model) -> Iterator[Hashable]:
    """Yield the places of inputs and constants."""
    yield from ((action.name, v) for action in model.actions for v in inputs(action))
    for symbol in model.symbols:
        if not symbol.mutable and symbol.kind != "member":
            yield from ((symbol, place) for place in range(RESULT, len(symbol.arguments)))


class Classes:
    """The classes of integer places: columns of symbols, and variables of actions or properties.

    `whole`: claims join classes too, and a class may also be decreased by one. It then has the
    `values` of each class that holds nothing but literals, and the `opaque` classes, whose values
    come from outside and are only tested for equality.
    """

    def __init__(self, model: Model, *, whole: bool = False) -> None:
        self._lowest = -1 if whole else 0
        self._parents: dict[Hashable, Hashable] = {}
        self._computed: list[Hashable] = []
        self._moved: list[Hashable] = []
        self._ordered: list[Hashable] = []
        self._literals: list[tuple[Hashable, int]] = []
        self._owner, self._targets = "", frozenset[Var]()
        for signature in (*model.messages, *model.requests, *model.outputs):
            for history in signature.histories:
                columns = range(len(history.symbol.arguments))
                for field, _, payload in signature.split(history, columns):
                    for leaf, column in enumerate(payload):
                        self._join((history.symbol, column), (signature.name, field.name, leaf))
        for variable in (v for role in (*model.roles, model.ghosts) for v in role.variables):
            self._share_keys(variable.stored, int(bool(next(symbols_in(variable.stored)).holder)))
        self._updates(model.initial)
        for action in model.actions:
            self._owner, self._targets = action.name, frozenset(action.definitions)
            for formula in (action.guard, *(content.formula for content in action.contents)):
                self._visit(formula)
            for assertion in (
                action.assertions if whole or model.positions else ()
            ):  # see `Abstraction`
                self._visit(assertion.formula)
            self._updates(action.updates)
        for claim in model.properties if whole else ():
            self._owner, self._targets = claim.name, frozenset()
            self._visit(claim.formula)
        self.erased = {*map(self.find, self._computed)}
        self.least: dict[Hashable, int] = {}
        self.values: dict[Hashable, set[int]] = {}
        moved = {*self.erased, *map(self.find, self._moved)}
        given = {*map(self.find, _given(model))} if whole else set()
        self.opaque = given - moved - {*map(self.find, self._ordered)}
        for place, value in self._literals:
            if whole and self.find(place) not in moved | given:
                self.values.setdefault(self.find(place), set()).add(value)
            self.least[self.find(place)] = min(value, self.least.get(self.find(place), 0))

    def find(self, place: Hashable) -> Hashable:
        """Return the representative of a place's class."""
        while place in self._parents:
            place = self._parents[place]
        return place

    def _join(self, one: Hashable, other: Hashable) -> None:
        if self.find(one) != self.find(other):
            self._parents[self.find(one)] = self.find(other)

    def _share_keys(self, stored: Stored, columns: int) -> None:
        """Put the key columns of all parts of a map's entry into the same classes."""
        if isinstance(stored, StoredMap):
            self._share_keys(stored.value, columns + len(leaves(stored.key)))
        elif isinstance(stored, StoredProduct | StoredVariant):
            for part in stored.parts if isinstance(stored, StoredProduct) else ():
                self._share_keys(part, columns)
            for one, other in pairwise(symbols_in(stored)):
                for column in range(columns):
                    self._join((one, column), (other, column))

    def _updates(self, updates: Iterable[Update]) -> None:
        for update in updates:
            self._targets |= {*update.formals}
            self._visit(Apply(update.symbol, update.formals))
            self._flow(update.value, (update.symbol, RESULT))

    def _place(self, term: Term) -> Hashable:
        self._visit(term)
        return (term.symbol, RESULT) if isinstance(term, Apply) else (self._owner, term)

    def _flow(self, term: Term, target: Hashable) -> None:
        """Note that the value of a term goes to a place."""
        if term.sort != INT:
            self._visit(term)
            return
        base, constant = offset(term) or (term, -2)
        if base is None:
            self._literals.append((target, constant))
        elif constant < self._lowest:
            self._computed.append(target)
        else:
            self._moved += [target] * bool(constant)
            self._join(self._place(base), target)

    def _visit(self, term: Term) -> None:
        if isinstance(term, Apply):
            for column, argument in enumerate(term.arguments):
                self._flow(argument, (term.symbol, column))
        elif isinstance(term, Ite) and term.sort == INT:
            self._visit(term.condition)
            self._flow(term.then, (self._owner, term))
            self._flow(term.otherwise, (self._owner, term))
        elif isinstance(term, AtMost | Equal) and term.left.sort == INT:
            if (assigned := assignment(term, self._targets)) is not None:
                self._flow(assigned[1], (self._owner, assigned[0]))
            elif (sides := compared(term)) is not None:
                first, *others = (self._place(t) for t in sides[::2] if t is not None)
                self._ordered += [first] * (isinstance(term, AtMost) or bool(others and sides[1]))
                for other in others:
                    self._join(first, other)
        else:
            for child in children(term):
                self._visit(child)
