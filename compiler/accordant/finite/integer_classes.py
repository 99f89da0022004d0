"""How a model uses its integers.

A *slot* is a column of a symbol, a variable, or the inside of a list or map sort. Slots between
which a value can be copied form a *class*. Its *sources* are the terms that put other values into
it: literals, arithmetic, and clocks.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Iterator
from typing import TypeAlias

from accordant.finite.priority import event_fields
from accordant.model.clocks import is_clock
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    INT,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Operation,
    Sum,
    Symbol,
    Term,
    Var,
    subterms,
)

Slot: TypeAlias = tuple[Hashable, Hashable]
"""A symbol and a column, where the result is the last; a place and a variable; a sort and None."""

Place: TypeAlias = str
"""What variables belong to: the name of an action, property, initial value or assumption."""


class IntegerClasses:
    """The classes of a model's initial state, actions, properties and assumptions.

    `tests`: comparisons that copy nothing. `operands`: terms that are computed with, other than by
    arithmetic. `timed`: the classes that may hold readings of clocks.
    """

    def __init__(self, model: Model) -> None:
        self._parents: dict[Slot, Slot] = {}
        self._fields = {
            (action.name, v)
            for action in model.actions
            for field in event_fields(action)
            for v in field.variables
        }
        self._sources: list[tuple[Slot, Place, Term]] = []
        self.tests: list[tuple[Place, Equal | AtMost]] = []
        self.operands: list[tuple[Place, Term]] = []
        for update in model.initial:
            self._read(f"initial {update.symbol}", (update,), ())
        for axiom in (axiom for axiom in model.axioms if axiom.origin == "assumption"):
            self._read(f"assumed {axiom.name}", (), (axiom.formula,))
        for claim in model.properties:
            self._read(claim.name, (), (claim.formula,))
        for action in model.actions:
            self._read(action.name, action.updates, _formulas(action))
        self.timed: set[Slot] = set()
        while new := {c for c, at, term in self.sources if self.is_timed(at, term)} - self.timed:
            self.timed |= new

    @property
    def sources(self) -> list[tuple[Slot, Place, Term]]:
        """Each source, after its class."""
        return [(self.find(slot), place, term) for slot, place, term in self._sources]

    def find(self, slot: Slot) -> Slot:
        """Return the class of a slot, which is one of its slots."""
        while (parent := self._parents.setdefault(slot, slot)) != slot:
            slot = parent
        return slot

    def join(self, one: Slot, other: Slot) -> None:
        """Make two classes one."""
        self._parents[self.find(other)] = self.find(one)

    def slots(self, whole: Slot) -> list[Slot]:
        """Return the slots of a class."""
        return [slot for slot in list(self._parents) if self.find(slot) == whole]

    def of(self, place: Place, term: Term) -> Slot | None:
        """Return the class from which an integer term copies its value, if it is just a copy."""
        match term:
            case Var():
                return self.find((place, term))
            case Apply(symbol=symbol) if not is_clock(term):
                return self.find(result_of(symbol))
            case Operation(operator="at" | "get", arguments=(whole, *_)):
                return self.find((whole.sort, None))
            case _:
                return None

    def is_timed(self, place: Place, term: Term) -> bool:
        """Whether a reading may flow into the value of an integer term."""
        return any(is_clock(leaf) or self.of(place, leaf) in self.timed for leaf in leaves(term))

    def _read(self, place: Place, updates: Iterable[Update], formulas: Iterable[Term]) -> None:
        terms = list(formulas)
        for update in (u for u in updates if u.symbol.kind != "clock"):
            self._row(place, update.symbol, (*update.formals, update.value))
            terms.append(update.value)
        for part in dict.fromkeys(part for term in terms for part in subterms(term)):
            match part:
                case Apply(symbol=symbol, arguments=arguments):
                    self._row(place, symbol, arguments)
                case Equal() | AtMost() if part.left.sort == INT:
                    self._compared(place, part)
                case Sum(body=body):
                    self.operands.append((place, body))
                case Operation(operator=operator, arguments=arguments):
                    whole = part if operator in ("unit", "entry") or not arguments else arguments[0]
                    for argument in (a for a in arguments if a.sort == INT):
                        if operator in ("at", "slice"):
                            self.operands.append((place, argument))
                        else:
                            self._flow((whole.sort, None), place, argument)
                case _:
                    pass

    def binding(self, place: Place, atom: Equal | AtMost) -> tuple[Var, Term] | None:
        """Return the variable to which an equation may give a value, and the value."""
        for one, other in ((atom.left, atom.right), (atom.right, atom.left)):
            if (
                isinstance(atom, Equal)
                and isinstance(one, Var)
                and (place, one) not in self._fields
            ):
                return one, other
        return None

    def _compared(self, place: Place, atom: Equal | AtMost) -> None:
        if (bound := self.binding(place, atom)) is None:
            self.tests.append((place, atom))
        else:
            self._flow((place, bound[0]), place, bound[1])

    def _row(self, place: Place, symbol: Symbol, terms: Iterable[Term]) -> None:
        for column, term in enumerate(terms):
            if term.sort == INT:
                self._flow((symbol, column), place, term)

    def _flow(self, slot: Slot, place: Place, term: Term) -> None:
        for branch in alternatives(term):
            if (other := self.of(place, branch)) is None:
                self._sources.append((slot, place, branch))
            else:
                self.join(slot, other)


def result_of(symbol: Symbol) -> Slot:
    """Return the slot of a function's values."""
    return symbol, len(symbol.arguments)


def alternatives(term: Term) -> Iterator[Term]:
    """Yield the branches of a conditional term, or the term."""
    if isinstance(term, Ite):
        yield from alternatives(term.then)
        yield from alternatives(term.otherwise)
    else:
        yield term


def leaves(term: Term) -> Iterator[Term]:
    """Yield the terms from which conditionals, sums and arithmetic compute an integer."""
    for branch in alternatives(term):
        if isinstance(branch, Arithmetic):
            yield from leaves(branch.left)
            yield from leaves(branch.right)
        elif isinstance(branch, Sum):
            yield from leaves(branch.body)
        else:
            yield branch


def _formulas(action: Action) -> Iterator[Term]:
    yield action.guard
    yield from (content.formula for content in action.contents)
    yield from (assertion.formula for assertion in action.assertions)
