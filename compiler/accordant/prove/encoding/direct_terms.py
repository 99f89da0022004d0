"""Formulas of the model itself, in the form that `direct` gives to the solver.

Only uninterpreted symbols and linear arithmetic remain, and every universal quantifier heads a
clause. Each step keeps satisfiability, so an `unsat` is one of the original formulas:

- A list has a length and an element at each position. Reads of a constructed list become reads of
  its parts. A prefix, and the inequality of two lists, are spelled out by positions. Nothing is
  said of a position out of range.
- An ordered value has an integer *rank*. A refutation uses finitely many instances, and finitely
  many values of a total order have ranks in the same order. Those of a counter are its numbers.
- Closed conditionals and lists, and existential subformulas, get new names with definitions.
  Formulas that differ only in their variables share a name, and so share their witnesses.
- Sums, comprehensions and maps become uninterpreted, which only loses information.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import count, product
from math import prod
from typing import Final, assert_never

from accordant.model.formulas.forms import instantiate, numbered, rebuild, rename
from accordant.model.formulas.operations import at, empty, is_empty, length
from accordant.model.formulas.tags import between, in_range
from accordant.model.layout import leaves
from accordant.model.sorts import DeclaredSort, ListSort, OrderedSort
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    implication,
    ite,
    negation,
    subterms,
)
from accordant.prove.encoding.triggers import noticed

_CLAUSES: Final = 32
"""A disjunction that would make more clauses gets names for its parts."""

_BOUND: Final = "?"
"""How the names of bound variables begin. Other variables are constants."""


@dataclass(frozen=True, slots=True)
class Clause:
    """One of the `literals` holds, for all values of the bound variables in them.

    A clause with `triggers` is instantiated for each of these terms, and for no others.
    """

    literals: tuple[Term, ...]
    triggers: tuple[Term, ...] = ()


@lru_cache(200_000)
def bound_in(term: Term) -> tuple[Var, ...]:
    """Return the variables that are free in a term and bound outside it, in order."""
    if type(term) is Var:
        return (term,) if term.name.startswith(_BOUND) else ()
    own = term.variables if isinstance(term, Quantified | Sum | Join) else ()
    return tuple(dict.fromkeys(v for c in children(term) for v in bound_in(c) if v not in own))


def _function(name: str, arguments: Sequence[Term], result: Sort) -> Apply:
    sorts = tuple(argument.sort for argument in arguments)
    return Apply(Symbol(f"({name})", sorts, result, False, kind="observer"), tuple(arguments))


def element(whole: Term, index: Term) -> Apply:
    """Return the term through which all columns of an element are read."""
    return _function("element", (whole, index), Sort(f"element of {whole.sort}"))


def _column(row: Term, column: int, sort: Sort) -> Term:
    return _function(f"column {column}", (row,), sort)


def is_element(term: Term) -> bool:
    """Whether `element` has made a term."""
    return type(term) is Apply and len(term.arguments) == 2 and term == element(*term.arguments)


def size(whole: Term) -> Apply:
    """Return the term for the length of a list that is not constructed."""
    return _function("length", (whole,), INT)


def _rank(value: Term) -> Term:
    if isinstance(value, Ite):
        return ite(value.condition, _rank(value.then), _rank(value.otherwise))
    return _function("rank", (value,), INT)


def _greater(one: Term, other: Term) -> Term:
    return ite(at_most(one, other), other, one)


class Encoder:
    """Encodes formulas. `definitions` has the clauses that give each new symbol its meaning.

    `witnesses` are the functions for what is said to exist.
    """

    def __init__(self, sorts: Iterable[DeclaredSort]) -> None:
        self._sorts = {declaration.sort: declaration for declaration in sorts}
        self.lists = {s: d for s, d in self._sorts.items() if isinstance(d, ListSort)}
        self.orders = {s: d for s, d in self._sorts.items() if isinstance(d, OrderedSort)}
        self.definitions: dict[Symbol, list[Clause]] = {}
        self.witnesses: set[Symbol] = set()
        self._names: dict[tuple[Term, str], Symbol] = {}
        self._terms: dict[Term, Term] = {}
        self._numbers = count()

    def clauses(self, formula: Term) -> list[Clause]:
        """Return clauses for a formula whose free variables are constants."""
        return self._finished(self._normal(rename(formula, self._bound, {}), True))

    def laws(self) -> Iterator[Clause]:
        """Yield what holds of all lengths and ranks."""
        for sort in self.lists:
            whole = Var(f"{_BOUND}list", sort)
            nothing = equal(whole, self._term(empty(sort)))
            yield Clause((at_most(ZERO, size(whole)),), (size(whole),))
            yield Clause((at_most(ONE, size(whole)), nothing), (size(whole),))
        for sort, order in self.orders.items():
            value = Var(f"{_BOUND}value", sort)
            back = equal(_function(f"{sort} of rank", (_rank(value),), sort), value)
            yield Clause((conjunction((back, at_most(ZERO, _rank(value)))),), (_rank(value),))
            yield Clause((equal(_rank(Apply(order.zero, ())), ZERO),))

    def _bound(self, like: Var) -> Var:
        return Var(f"{_BOUND}{next(self._numbers)}", like.sort)

    def _index(self) -> Var:
        return self._bound(Var("", INT))

    # --- names --------------------------------------------------------------------------------

    def _name(self, term: Term, kind: str) -> tuple[Apply, bool]:
        """Return a name for a term, applied to its bound variables, and whether it is new."""
        variables = bound_in(term)
        formals = {v: Var(f"{_BOUND}a{i}", v.sort) for i, v in enumerate(variables)}
        key = rename(term, numbered(f"{_BOUND}b"), formals), kind
        new = key not in self._names
        if new:
            self._names[key] = _function(f"{kind} {len(self._names)}", variables, term.sort).symbol
        return Apply(self._names[key], variables), new

    def _implying(self, formula: Term) -> Term:
        """Return an atom that implies a formula in negation normal form."""
        atom, new = self._name(formula, "part")
        if new:
            body = formula
            if isinstance(body, Quantified) and body.kind == "forall":
                body = body.body
            if isinstance(body, Quantified) and body.kind == "exists":
                body = conjunction(self._opened(body))
            self.definitions[atom.symbol] = [
                Clause((Not(atom), *literals)) for literals in self._distributed(body)
            ]
        return atom

    def _opened(self, formula: Quantified) -> tuple[Term, Term]:
        """Return that new witnesses for a quantifier are noticed, and its body with them."""
        found = {
            variable: _function(f"witness {next(self._numbers)}", bound_in(formula), variable.sort)
            for variable in formula.variables
        }
        self.witnesses.update(one.symbol for one in found.values())
        return conjunction(map(noticed, found.values())), instantiate(formula.body, dict(found))

    def _condition(self, formula: Term) -> Term:
        """Return a formula without quantifiers, which may stand inside a term."""
        if not any(map(self._has_positions, subterms(formula))):
            return self._term(formula)
        atom, new = self._name(formula, "condition")
        if new:
            self.definitions[atom.symbol] = [
                Clause(clause.literals, (atom,) if bound_in(atom) == _bound_in(clause) else ())
                for truth, literal in ((True, Not(atom)), (False, atom))
                for clause in self._finished(disjunction((literal, self._normal(formula, truth))))
            ]
        return atom

    def _has_positions(self, term: Term) -> bool:
        """Whether a formula is a quantifier, or stands for one."""
        if isinstance(term, Equal):
            return term.left.sort in self.lists
        if isinstance(term, Operation):
            return term.operator in ("prefix", "contains") and term.arguments[0].sort in self.lists
        return isinstance(term, Quantified)

    # --- formulas -----------------------------------------------------------------------------

    def _normal(self, term: Term, truth: bool) -> Term:
        """Return the negation normal form of a formula or of its negation."""
        match term:
            case Not(operand=operand):
                return self._normal(operand, not truth)
            case And(operands=parts) | Or(operands=parts):
                join = conjunction if isinstance(term, And) == truth else disjunction
                return join([self._normal(part, truth) for part in parts])
            case Implies(left=left, right=right):
                return self._normal(Or((Not(left), right)), truth)
            case Iff(left=left, right=right):
                return self._normal(Ite(left, right, Not(right)), truth)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                if bound_in(condition):
                    yes, no = (self._normal(condition, value) for value in (True, False))
                else:
                    yes = self._condition(condition)
                    no = negation(yes)
                then, otherwise = self._normal(then, truth), self._normal(otherwise, truth)
                return conjunction((disjunction((no, then)), disjunction((yes, otherwise))))
            case Quantified(kind=kind) if (kind == "exists") == truth and not bound_in(term):
                known, body = self._opened(term)
                return conjunction((known, self._normal(body, truth)))
            case Quantified(kind=kind, variables=variables, body=body):
                own = {variable: self._bound(variable) for variable in variables}
                inner = self._normal(instantiate(body, dict(own)), truth)
                return (forall if (kind == "forall") == truth else exists)(own.values(), inner)
            case Equal(left=left, right=right) if left.sort in self.lists:
                same = equal(self._term(left), self._term(right))
                spelled = conjunction(
                    (equal(length(left), length(right)), self._agree(left, right))
                )
                if is_empty(left) or is_empty(right):
                    return self._normal(equal(length(left), length(right)), truth)
                if truth and not bound_in(term):
                    return same
                return conjunction(
                    (same if truth else negation(same), self._normal(spelled, truth))
                )
            case Operation(operator="prefix", arguments=(part, whole)):
                fits = at_most(length(part), length(whole))
                return self._normal(conjunction((fits, self._agree(part, whole))), truth)
            case Operation(arguments=(whole, *row)) if self._has_positions(term):
                index = self._index()
                there = (in_range(whole, index), *map(equal, self._row(whole, index), row))
                return self._normal(exists((index,), conjunction(there)), truth)
            case (
                Var()
                | Truth()
                | Element()
                | Number()
                | Arithmetic()
                | Apply()
                | Equal()
                | AtMost()
                | Sum()
                | Join()
                | Operation()
            ):
                return self._term(term) if truth else negation(self._term(term))
            case _:
                assert_never(term)

    def _row(self, whole: Term, index: Term) -> list[Term]:
        sorts = leaves(self.lists[whole.sort].element)
        return [at(whole, index, column, sort) for column, sort in enumerate(sorts)]

    def _agree(self, part: Term, whole: Term) -> Term:
        index = self._index()
        same = conjunction(map(equal, self._row(part, index), self._row(whole, index)))
        return forall((index,), implication(in_range(part, index), same))

    def _finished(self, formula: Term) -> list[Clause]:
        return [Clause(literals) for literals in self._distributed(formula)]

    def _distributed(self, term: Term) -> list[tuple[Term, ...]]:
        """Return the clauses of a formula in negation normal form."""
        match term:
            case And(operands=operands):
                return [clause for operand in operands for clause in self._distributed(operand)]
            case Or(operands=operands):
                parts = [self._operand(operand) for operand in operands]
                while prod(map(len, parts)) > _CLAUSES:
                    place = max(range(len(parts)), key=lambda i: len(parts[i]))
                    parts[place] = [(self._implying(operands[place]),)]
                return [sum(choice, ()) for choice in product(*parts)]
            case Quantified(kind="forall", body=body) if not _is_existential(body):
                return self._distributed(body)
            case Quantified():
                return [(self._implying(term),)]
            case _:
                return [] if term == TRUE else [(term,)]

    def _operand(self, term: Term) -> list[tuple[Term, ...]]:
        """Return the clauses of a disjunct. One that offers no trigger stays in one piece."""
        if isinstance(term, And | Quantified) and not bound_in(term):
            return [(self._implying(term) if _has_quantifier(term) else term,)]
        if isinstance(term, And) and not any(map(_is_premise, _literals(term))):
            return [(term,)]
        return self._distributed(term)

    # --- terms --------------------------------------------------------------------------------

    def _term(self, term: Term) -> Term:
        if term not in self._terms:
            self._terms[term] = self._encoded(term)
        return self._terms[term]

    def _encoded(self, term: Term) -> Term:
        match term:
            case Apply(symbol=symbol, arguments=(low, high)) if low.sort in self.orders and (
                symbol in (self.orders[low.sort].less, self.orders[low.sort].next)
            ):
                low, high = _rank(self._term(low)), _rank(self._term(high))
                if symbol.kind == "less":
                    return negation(at_most(high, low))
                return equal(high, arithmetic("+", low, ONE))
            case Apply(symbol=symbol, arguments=arguments):
                return Apply(symbol, tuple(self._constant(self._argument(a)) for a in arguments))
            case Ite(condition=condition, then=then, otherwise=otherwise):
                chosen = ite(self._condition(condition), self._term(then), self._term(otherwise))
                return self._constant(chosen)
            case Operation(operator="length", arguments=(whole,)) if whole.sort in self.lists:
                return (
                    self._term(self._length(whole))
                    if self._is_open(whole)
                    else size(self._term(whole))
                )
            case Operation(operator="at", arguments=(whole, index)):
                return self._read(whole, index, term.position, term.sort)
            case Operation() if term.sort in self.lists and term.operator != "get":
                return self._constructed(term)
            case Operation(operator=operator, arguments=arguments):
                name = f"{operator} {term.position} of sort {term.sort}"
                return _function(name, [*map(self._argument, arguments)], term.sort)
            case Sum() | Join():
                return self._name(term, "uninterpreted")[0]
            case (
                Var()
                | Truth()
                | Element()
                | Number()
                | Arithmetic()
                | Equal()
                | AtMost()
                | Not()
                | And()
                | Or()
                | Implies()
                | Iff()
                | Quantified()
            ):
                return rebuild(term, self._argument)
            case _:
                assert_never(term)

    def _constant(self, term: Term) -> Term:
        """Return a name for a closed conditional or sum, so that it can be part of a trigger."""
        if bound_in(term) or term.sort == BOOL or not isinstance(term, Ite | Arithmetic):
            return term
        name, _ = self._name(term, "value")
        self.definitions[name.symbol] = [Clause((equal(name, term),))]
        return name

    def _argument(self, term: Term) -> Term:
        return self._condition(term) if term.sort == BOOL else self._term(term)

    def _is_open(self, whole: Term) -> bool:
        """Whether a list is read through its parts, since it has no name of its own."""
        return isinstance(whole, Ite) or (_is_built(whole) and bool(bound_in(whole)))

    def _read(self, whole: Term, index: Term, column: int, sort: Sort) -> Term:
        if isinstance(whole, Ite):
            then, otherwise = (at(one, index, column, sort) for one in children(whole)[1:])
            return self._term(ite(whole.condition, then, otherwise))
        inside = element(self._term(whole), self._term(index))
        plain = _column(inside, column, sort)
        if not _is_built(whole) or is_empty(whole):
            return plain
        known = self._term(self._element(whole, index, column, sort))
        return ite(self._term(in_range(whole, index)), known, plain)

    def _length(self, whole: Term) -> Term:
        match whole:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, length(then), length(otherwise))
            case Operation(operator="+", arguments=(first, second)):
                return arithmetic("+", length(first), length(second))
            case Operation(operator="slice", arguments=(inner, start, stop)):
                end = ite(at_most(stop, length(inner)), stop, length(inner))
                return _greater(ZERO, arithmetic("-", end, _greater(ZERO, start)))
            case _:
                return length(whole)

    def _element(self, whole: Term, index: Term, column: int, sort: Sort) -> Term:
        """Return a column of a constructed list, at an index in its range."""
        match whole:
            case Operation(operator="+", arguments=(first, second)):
                later = at(second, arithmetic("-", index, length(first)), column, sort)
                if isinstance(second, Operation) and second.operator == "unit":
                    later = second.arguments[column]
                return ite(at_most(length(first), index), later, at(first, index, column, sort))
            case Operation(operator="slice", arguments=(inner, start, _)):
                return at(inner, arithmetic("+", index, _greater(ZERO, start)), column, sort)
            case _:
                assert isinstance(whole, Operation)
                return whole.arguments[column]

    def _constructed(self, whole: Operation) -> Term:
        name, new = self._name(whole, "list")
        if new and not name.arguments:
            self._terms[whole] = name
            found = [Clause((equal(size(name), self._term(self._length(whole))),))]
            index = self._index()
            if whole.arguments:
                row, sorts = element(name, index), leaves(self.lists[whole.sort].element)
                same = (
                    equal(_column(row, i, sort), self._term(self._element(whole, index, i, sort)))
                    for i, sort in enumerate(sorts)
                )
                outside = negation(between(ZERO, index, size(name)))
                found.append(Clause((outside, conjunction(same)), (row,)))
            self.definitions[name.symbol] = found
        return name


def _is_built(whole: Term) -> bool:
    return isinstance(whole, Operation) and whole.operator not in ("at", "get")


def _bound_in(clause: Clause) -> tuple[Var, ...]:
    return bound_in(Or(clause.literals))


def _is_existential(term: Term) -> bool:
    return isinstance(term, Quantified) and term.kind == "exists"


def _has_quantifier(term: Term) -> bool:
    return any(isinstance(literal, Quantified) for literal in _literals(term))


def _literals(term: Term) -> Iterator[Term]:
    if isinstance(term, And | Or):
        for operand in term.operands:
            yield from _literals(operand)
    else:
        yield term


def _is_constant(term: Term) -> bool:
    if isinstance(term, Apply):
        return not term.arguments and term.symbol.kind != "observer"
    return isinstance(term, Element)


def _is_premise(literal: Term) -> bool:
    """Whether a literal has to stand in a clause by itself: it may give variables their values."""
    if not isinstance(literal, Not):
        return isinstance(literal, Quantified)
    atom = literal.operand
    if isinstance(atom, Equal):
        fixed = any(map(_is_constant, children(atom)))
        return not fixed and any(isinstance(x, Var) and bound_in(x) for x in children(atom))
    return isinstance(atom, Apply) and bool(bound_in(atom))
