"""Keeps the limits on integers from outside, which zones would forget.

After `until := now + ms`, a zone knows nothing about `until`, even if the guard has `ms <= 200`. So
the model gets another variable, a *limit* of `until`, which that step sets to `now + 200`. It has
an upper and a lower limit if every step that sets the variable has one. A comparison then consults
the limits first: `until <= now` becomes `upper limit <= now or until <= now`.

Each variable lies within its limits in every reachable state. So each comparison keeps its result,
and the model keeps its executions.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Set
from dataclasses import dataclass
from dataclasses import replace as changed
from enum import Enum
from itertools import product
from typing import NamedTuple

from msgspec.structs import replace

from accordant.finite.domains.clock_taint import (
    arbitrary_symbols,
    reached_from,
    timed_parameters,
    timed_symbols,
)
from accordant.finite.domains.integer_classes import alternatives
from accordant.model.formulas import forms
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    INT,
    ONE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Ite,
    Join,
    Not,
    Number,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    conjuncts,
    disjunction,
    free_variables,
    ite,
    negation,
    symbols_of,
)
from accordant.modelcheck.liveness.clocks.timed_inputs import with_changed_terms
from accordant.modelcheck.liveness.reductions import keeps_all_executions


class _Side(Enum):
    UPPER = "upper"
    LOWER = "lower"

    @property
    def other(self) -> _Side:
        """The opposite side."""
        return _Side.LOWER if self is _Side.UPPER else _Side.UPPER


class _Fact(NamedTuple):
    """A term, or each value of a constant, has a limit on one side."""

    subject: Term | Symbol
    side: _Side
    limit: Term


@keeps_all_executions("it adds variables, with which each comparison has the same result")
def with_limits(model: Model) -> Model:
    """Return a model with marks as one with limits; `model` itself if there are none."""
    marks = {symbol for symbol in model.symbols if symbol.kind == "arbitrary"}
    if not marks:
        return model
    vague = reached_from(model, marks | arbitrary_symbols(model))
    variables = (s for s in model.symbols if s in vague and s.mutable and s.result == INT)
    limits = {
        (s, side): Symbol(f"{side.value} limit of {s}", s.arguments, INT, True, kind="variable")
        for s, side in product(variables, _Side)
    }
    timed = timed_symbols(model)
    while True:
        known = _Known(vague, limits, tuple(_assumed(model)), {})
        steps = [known.within(action).given(action.guard) for action in model.actions]
        initial = known.updates(model.initial)
        updates = [s.updates(a.updates) for s, a in zip(steps, model.actions, strict=True)]
        lacking = {s for s, u in initial.items() if u is None or vague & symbols_of(u.value)}
        for action, own in zip(model.actions, updates, strict=True):
            readings = timed | timed_parameters(action, timed)
            lacking.update(s for s, u in own.items() if u is None or not _is_storable(u, readings))
        if not lacking:
            break
        limits = {key: symbol for key, symbol in limits.items() if symbol not in lacking}

    def limited(action: Action, step: _Known, own: Iterable[Update | None]) -> Action:
        every = (*action.updates, *filter(None, own))
        values = (replace(u, value=step.binding(u.formals).compared(u.value)) for u in every)
        action = with_changed_terms(action, known.within(action).compared)
        return replace(action, updates=tuple(values))

    new = replace(
        model,
        symbols=(*model.symbols, *limits.values()),
        initial=(*model.initial, *filter(None, initial.values())),
        actions=tuple(map(limited, model.actions, steps, (own.values() for own in updates))),
    )
    return model if new == model else new


def _is_storable(update: Update, readings: Set[Symbol | Var]) -> bool:
    """Whether a value cannot leave the range of an instance: a literal, a copy or a reading."""
    return all(
        isinstance(one, Number | Apply) or _mentions(one, readings)
        for one in alternatives(update.value)
    )


def _mentions(term: Term, names: Set[Symbol | Var]) -> bool:
    return not names.isdisjoint((*symbols_of(term), *free_variables(term)))


def _assumed(model: Model) -> Iterator[_Fact]:
    """Yield the limits that hold of all values of a constant or a parameter."""
    formulas = [a.formula for a in model.axioms if a.origin in ("assumption", "parameter")]
    for formula in formulas:  # the list grows
        if isinstance(formula, And):
            formulas += conjuncts(formula)
        elif isinstance(formula, Quantified) and formula.kind == "forall":
            formulas.append(formula.body)
        else:
            for subject, side, limit in _facts(formula, {}):
                if (
                    isinstance(subject, Apply)
                    and _is_any_row(subject)
                    and not free_variables(limit)
                ):
                    yield _Fact(subject.symbol, side, limit)


def _is_any_row(cell: Apply) -> bool:
    """Whether the arguments of a constant are distinct variables."""
    return len({one for one in cell.arguments if isinstance(one, Var)}) == len(cell.arguments)


def _facts(formula: Term, definitions: Mapping[Var, Term]) -> Iterator[_Fact]:
    """Yield some limits that follow from a formula."""
    match formula:
        case Var() if formula in definitions:
            yield from _facts(definitions[formula], definitions)
        case Not(operand=Var() as named) if named in definitions:
            yield from _facts(negation(definitions[named]), definitions)
        case And(operands=operands):
            for operand in operands:
                yield from _facts(operand, definitions)
        case Not(operand=Or(operands=operands)):
            for operand in operands:
                yield from _facts(negation(operand), definitions)
        case AtMost(left=left, right=right):
            yield from _solved(left, _Side.UPPER, right)
            yield from _solved(right, _Side.LOWER, left)
        case Not(operand=AtMost(left=left, right=right)):
            yield from _solved(left, _Side.LOWER, arithmetic("+", right, ONE))
            yield from _solved(right, _Side.UPPER, arithmetic("-", left, ONE))
        case _:
            pass


def _solved(term: Term, side: _Side, limit: Term) -> Iterator[_Fact]:
    """Yield a limit of a term, and what that means for `a` if the term is `a - b`."""
    yield _Fact(term, side, limit)
    if isinstance(term, Arithmetic) and term.operator == "-":
        yield from _solved(term.left, side, arithmetic("+", term.right, limit))


@dataclass(frozen=True, slots=True)
class _Known:
    """What is known in some place. `vague`: what may hold values computed from the marked ones."""

    vague: frozenset[Symbol | Var]
    limits: Mapping[tuple[Symbol, _Side], Symbol]
    facts: tuple[_Fact, ...]
    definitions: Mapping[Var, Term]

    def within(self, action: Action) -> _Known:
        """Return what is known of the terms of an action, whether or not it is enabled."""
        symbols = {one for one in self.vague if isinstance(one, Symbol)}
        vague = self.vague | timed_parameters(action, symbols)
        return changed(self, vague=vague, definitions=action.definitions)

    def given(self, formula: Term) -> _Known:
        """Return what is known where a formula holds."""
        return changed(self, facts=(*self.facts, *_facts(formula, self.definitions)))

    def binding(self, variables: Collection[Var]) -> _Known:
        """Return what is known where some variables get a new meaning."""
        bound = frozenset(variables)
        facts = (
            fact
            for fact in self.facts
            if isinstance(fact.subject, Symbol)
            or not (_mentions(fact.subject, bound) or _mentions(fact.limit, bound))
        )
        definitions = {} if bound & self.definitions.keys() else self.definitions
        return changed(self, facts=tuple(facts), definitions=definitions)

    def updates(self, updates: Iterable[Update]) -> dict[Symbol, Update | None]:
        """Return the updates of the limits that go with some updates; None where there is none."""
        found = dict[Symbol, Update | None]()
        for update, side in product(updates, _Side):
            if (symbol := self.limits.get((update.symbol, side))) is not None:
                value = self.binding(update.formals)._limit(update.value, side)
                found[symbol] = None if value is None else Update(symbol, update.formals, value)
        return found

    def compared(self, term: Term) -> Term:
        """Return an equivalent term whose comparisons consult the limits."""
        if not _mentions(term, self.vague):
            return term
        inside = self.binding(term.variables) if isinstance(term, Quantified | Sum | Join) else self
        own = forms.rebuild(term, inside.compared)
        if not isinstance(term, AtMost):
            return own
        if (possible := self._at_most(term, _Side.LOWER)) is not None:
            own = conjunction((possible, own))
        if (certain := self._at_most(term, _Side.UPPER)) is not None:
            own = disjunction((certain, own))
        return own

    def _at_most(self, test: AtMost, side: _Side) -> Term | None:
        """Return a comparison with one limit of its left side, and the other of its right side."""
        left = self._limit(test.left, side)
        right = self._limit(test.right, side.other)
        return None if left is None or right is None else at_most(left, right)

    def _limit(self, term: Term, side: _Side) -> Term | None:
        """Return a limit of an integer that zones can keep; the tightest if all are literals."""
        if not _mentions(term, self.vague):
            return term
        subjects = (term, term.symbol) if isinstance(term, Apply) else (term,)
        rest = changed(self, facts=tuple(f for f in self.facts if f.subject not in subjects))
        stated = (f.limit for f in self.facts if f.subject in subjects and f.side is side)
        candidates = (*(rest._limit(one, side) for one in stated), self._computed(term, side))
        found = [one for one in candidates if one is not None]
        if found and all(isinstance(one, Number) for one in found):
            values = [one.value for one in found if isinstance(one, Number)]
            return Number(min(values) if side is _Side.UPPER else max(values))
        return found[-1] if found else None

    def _computed(self, term: Term, side: _Side) -> Term | None:
        """Return the limit that follows from those of the parts of a term."""
        match term:
            case Var() if term in self.definitions:
                return self._limit(self.definitions[term], side)
            case Apply(symbol=symbol, arguments=arguments) if (symbol, side) in self.limits:
                return Apply(self.limits[symbol, side], arguments)
            case Ite(condition=condition):
                then = self.given(condition)._limit(term.then, side)
                otherwise = self.given(negation(condition))._limit(term.otherwise, side)
                if then is None or otherwise is None:
                    return None
                return ite(condition, then, otherwise)
            case Arithmetic(operator="+" | "-"):
                left = self._limit(term.left, side)
                right = self._limit(term.right, side if term.operator == "+" else side.other)
                if left is None or right is None:
                    return None
                return arithmetic(term.operator, left, right)
            case Arithmetic(operator="*" | "//", right=Number(value=factor)) if factor > 0:
                left = self._limit(term.left, side)
                return None if left is None else arithmetic(term.operator, left, term.right)
            case _:
                return None
