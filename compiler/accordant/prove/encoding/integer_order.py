"""Integers as an ordered sort with a successor, for `instantiation`, which has no arithmetic.

Many obligations only compare integers and add one, or do not depend on them at all. Model-based
instantiation is the best engine for those, so it gets a weakened copy of the question:

- `a <= b` is `not b < a` in a new ordered sort;
- each literal, and each ground arithmetic term, is a constant of which its order is known;
- `t + 1` under a quantifier is every `x` with `next(t, x)`, and likewise `t - 1`;
- an atom with other arithmetic, a conditional or a sum is dropped.

Why it is sound. Read the new sort as the integers, with their order and successor, and each new
constant as its term. Then the first three changes keep the value of a formula, and the facts added
are true. Formulas are in negation normal form, so making a literal true keeps them true. So if the
copy has no model, the question has none. A model of the copy means nothing.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache
from itertools import pairwise
from typing import Final

from msgspec import structs

from accordant.model.formulas.forms import miniscope, numbered, quantified, rebuild, rename
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Not,
    Number,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Truth,
    Var,
    conjunction,
    disjunction,
    forall,
    free_variables,
    negation,
    symbols_of,
)
from accordant.prove.encoding.rules import Signature
from accordant.prove.goals import Hypothesis
from accordant.prove.obligations import digest, has_integers, total_digest

_ORDERED: Final = Sort("ordered integer")
_LESS: Final = Symbol("ordered integer.<", (_ORDERED, _ORDERED), BOOL, False, kind="less")
_NEXT: Final = Symbol("ordered integer.next", (_ORDERED, _ORDERED), BOOL, False)

_ARGUMENTS: Final = 3
"""A list or map with more arguments is treated like arithmetic: models tabulate functions."""


class IntegerOrder:
    """Weakens the questions about one vocabulary."""

    def __init__(
        self,
        symbols: Sequence[Symbol],
        total: Sequence[Symbol],
        members: Mapping[Sort, Sequence[Element]],
    ) -> None:
        self._symbols = (*map(_symbol, symbols), _LESS, _NEXT)
        self._total, self._members = tuple(map(_symbol, total)), members
        self._originals = {total_digest(_symbol(s)): total_digest(s) for s in total}
        self._signatures: dict[tuple[object, ...], Signature] = {}

    def question(
        self, formulas: Sequence[Term], hypotheses: Sequence[Hypothesis]
    ) -> tuple[Signature, list[Term], list[Hypothesis]]:
        """Return the copy of a task's formulas and hypotheses, whose digests stay."""
        weakening = _Weakening(frozenset[Var]().union(*map(free_variables, formulas)))
        own = [_tidy(weakening.formula(formula)) for formula in formulas]
        copies = [_hypothesis(hypothesis) for hypothesis in hypotheses]
        numbers = tuple(sorted(weakening.numbers.union(*(found for _, found in copies))))
        own += weakening.facts
        own += [
            Apply(_NEXT if high == low + 1 else _LESS, (_number(low), _number(high)))
            for low, high in pairwise(numbers)
        ]
        given = [copy for copy, _ in copies if copy.formula != TRUE]
        if any(_NEXT in symbols_of(one) for one in own) or any(_NEXT in h.symbols for h in given):
            own += _successor_axioms()
        used = set[Symbol]().union(*map(symbols_of, own), *(h.symbols for h in given))
        encoded = sorted((s for s in used if s.kind in ("constructor", "observer")), key=str)
        key = (*numbers, *encoded)
        if key not in self._signatures:
            symbols = (*self._symbols, *(_number(value).symbol for value in numbers), *encoded)
            self._signatures[key] = Signature(symbols, self._total, self._members)
        return self._signatures[key], [one for one in own if one != TRUE], given

    def core(self, digests: frozenset[str]) -> frozenset[str]:
        """Return the core of a proof of the copy as one of the question."""
        return frozenset(self._originals.get(one, one) for one in digests)


class _UnsupportedError(Exception):
    """The atom has to be dropped."""


class _Weakening:
    """Collects the `numbers` in some formulas, and `facts` about terms over their `constants`."""

    def __init__(self, constants: frozenset[Var]) -> None:
        self.numbers: set[int] = set()
        self.facts: dict[Term, None] = {}
        self._constants = constants

    def formula(self, formula: Term) -> Term:
        """Return the weakened copy of a formula in negation normal form."""
        if not has_integers(formula):
            return formula
        if isinstance(formula, And | Or):
            return rebuild(formula, self.formula)
        if isinstance(formula, Quantified):
            variables = map(_variable, formula.variables)
            return quantified(formula.kind, variables, self.formula(formula.body))
        steps: dict[Var, Term] = {}
        try:
            literal = self._term(formula, steps)
        except _UnsupportedError:
            return TRUE
        return forall(steps, disjunction((*map(negation, steps.values()), literal)))

    def _term(self, term: Term, steps: dict[Var, Term]) -> Term:
        match term:
            case Var():
                return _variable(term)
            case Truth() | Element():
                return term
            case Number(value=value):
                self.numbers.add(value)
                return _number(value)
            case Apply(symbol=Symbol(kind="constructor")) if len(term.arguments) > _ARGUMENTS:
                if not free_variables(term) <= self._constants:
                    raise _UnsupportedError
                return Var(f"value {digest((term,), {})}", term.sort)
            case Apply(symbol=symbol, arguments=arguments):
                if any(a.sort == BOOL and not isinstance(a, Var | Truth) for a in arguments):
                    raise _UnsupportedError
                return Apply(_symbol(symbol), tuple(self._term(a, steps) for a in arguments))
            case Not() | Equal():
                return rebuild(term, lambda part: self._term(part, steps))
            case AtMost(left=left, right=right):
                return Not(Apply(_LESS, (self._term(right, steps), self._term(left, steps))))
            case Arithmetic():
                return self._arithmetic(term, steps)
            case _:
                raise _UnsupportedError

    def _arithmetic(self, term: Arithmetic, steps: dict[Var, Term]) -> Term:
        value, offset = Var(f"value {digest((term,), {})}", _ORDERED), 0
        if term.operator in ("+", "-") and isinstance(term.right, Number):
            offset = term.right.value if term.operator == "+" else -term.right.value
        ground = free_variables(term) <= self._constants
        if not ground and abs(offset) != 1:
            raise _UnsupportedError
        if offset:
            base = self._term(term.left, steps)
            pair = (base, value) if offset > 0 else (value, base)
            related = Apply(_NEXT if abs(offset) == 1 else _LESS, pair)
            if ground:
                self.facts[related] = None
            else:
                steps[value] = related
        return value


@lru_cache(10_000)
def _hypothesis(hypothesis: Hypothesis) -> tuple[Hypothesis, frozenset[int]]:
    """Return the copy of a hypothesis, and its numbers. Its ground terms are quantified."""
    weakening = _Weakening(frozenset())
    weakened = conjunction((weakening.formula(hypothesis.formula), *weakening.facts))
    named = sorted(free_variables(weakened), key=lambda variable: variable.name)
    formula = _tidy(quantified("exists", named, weakened))
    copy = replace(hypothesis, formula=formula, symbols=symbols_of(formula))
    return copy, frozenset(weakening.numbers)


def _tidy(formula: Term) -> Term:
    return miniscope(rename(formula, numbered("a"), {}))


def _successor_axioms() -> Iterator[Term]:
    a, b, c = (Var(f"a{number}", _ORDERED) for number in (1, 2, 3))
    unrelated = Not(Apply(_NEXT, (a, b)))
    yield forall((a, b), Or((unrelated, Apply(_LESS, (a, b)))))
    yield forall((a, b, c), Or((unrelated, Not(Apply(_LESS, (a, c))), Not(Apply(_LESS, (c, b))))))


def _sort(sort: Sort) -> Sort:
    return _ORDERED if sort == INT else sort


def _variable(variable: Var) -> Var:
    return Var(variable.name, _sort(variable.sort))


@lru_cache(10_000)
def _symbol(symbol: Symbol) -> Symbol:
    arguments = tuple(map(_sort, symbol.arguments))
    return structs.replace(symbol, arguments=arguments, result=_sort(symbol.result))


def _number(value: int) -> Apply:
    return Apply(Symbol(f"number {value:x}", (), _ORDERED, False), ())
