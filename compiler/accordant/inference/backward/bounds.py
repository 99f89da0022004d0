"""Consequences of inequalities, by Fourier-Motzkin elimination.

An ordered value counts as an integer, and an exact clock as a real number of milliseconds. The
language reads an inequality with one clock as rounded and one with several as exact, so a
consequence is weakened where it changes between the two.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations, product
from math import gcd

from accordant.inference.numeric import comparison, difference, written
from accordant.model.clocks import is_clock, rounded
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Model
from accordant.model.term import (
    INT,
    ONE,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Not,
    Number,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    free_among,
    negation,
)

_MOST = 60
"""The number of inequalities beyond which no more are derived."""


@dataclass(frozen=True, slots=True)
class Bound:
    """`form + constant <= 0`, or `< 0` if it is `strict`. Its clocks are exact."""

    form: tuple[tuple[Term, int], ...]
    constant: int
    strict: bool = False

    @staticmethod
    def of(parts: Iterable[tuple[Term, int]], strict: bool = False) -> Bound:
        """Return the bound on a sum of multiples, in lowest terms. `ONE` has the constant."""
        form: dict[Term, int] = {}
        for term, factor in parts:
            form[term] = form.get(term, 0) + factor
        constant = form.pop(ONE, 0)
        terms = sorted((part for part in form.items() if part[1]), key=repr)
        if strict and not any(is_clock(term) for term, _ in terms):
            constant, strict = constant + 1, False
        divisor = gcd(*(factor for _, factor in terms)) or 1
        if any(is_clock(term) for term, _ in terms):
            divisor = gcd(divisor, constant)
        return Bound(tuple((t, c // divisor) for t, c in terms), -(-constant // divisor), strict)

    def plus(self, factor: int, other: Bound, others: int) -> Bound:
        """Return the sum of positive multiples of two bounds."""
        pairs = (self, factor), (other, others)
        parts = ((t, c * n) for one, n in pairs for t, c in (*one.form, (ONE, one.constant)))
        return Bound.of(parts, self.strict or other.strict)


class Bounds:
    """Reads the comparisons of a model as bounds, and writes bounds as literals."""

    def __init__(self, model: Model) -> None:
        self._orders, self._successors = model.orders, {*model.counters.values()}
        self._clocks = model.clocks
        self._units = model.clocks.units if model.clocks else 1

    def of(self, literal: Term) -> list[Bound]:
        """Return the bounds that a literal implies."""
        match literal:
            case Apply(symbol=symbol, arguments=(a, b)) if symbol in self._successors:
                return [self._at_most(a, b, 1), self._at_most(b, a, -1)]
            case Apply(symbol=Symbol(kind="less"), arguments=(a, b)):
                return [self._at_most(a, b, 1)]
            case Not(operand=AtMost(left=b, right=a)):
                return [self._at_most(a, b, 1)]
            case AtMost(left=a, right=b):
                return [self._at_most(a, b)]
            case Not(operand=Apply(symbol=Symbol(kind="less"), arguments=(b, a))):
                return [self._at_most(a, b)]
            case Equal(left=a, right=b) if a.sort == INT or a.sort in self._orders:
                return [self._at_most(a, b), self._at_most(b, a)]
            case _:
                return []

    def _at_most(self, low: Term, high: Term, gap: int = 0) -> Bound:
        form = difference(low, high)
        strict = bool(gap) and any(map(is_clock, form))
        parts: list[tuple[Term, int]] = [(ONE, 0 if strict else gap)]
        for term, factor in form.items():
            if (clock := rounded(term)) is not None:  # now <= clock < now + 1
                parts += ((clock, factor), (ONE, -max(factor, 0)))
                strict |= factor > 0
            else:
                parts.append((term, factor * self._units if is_clock(term) else factor))
        return Bound.of(parts, strict)

    def literal(self, bound: Bound) -> Term | None:
        """Return a literal that a bound implies, if there is one."""
        form, constant = dict(bound.form), bound.constant
        clocks = [term for term in form if is_clock(term)]
        if len(clocks) > 1:
            signed = [*form.items(), (ONE, constant)]
            low, high = (self._exact((t, c * s) for t, c in signed if c * s > 0) for s in (1, -1))
            return negation(at_most(high, low)) if bound.strict else at_most(low, high)
        for clock in clocks:
            factor = form[Arithmetic("//", clock, Number(self._units))] = form.pop(clock)
            parts = (*form.items(), (ONE, constant + min(factor, 0)))
            whole = Bound.of(parts, bound.strict or factor < 0)
            form, constant = dict(whole.form), whole.constant
        if not form or (less := self._orders.get(next(iter(form)).sort)) is None:
            return comparison(form, -constant, exact=False) if form else None
        if constant < 0:
            return None
        high, low = sorted(form, key=form.__getitem__)
        return Apply(less, (low, high)) if constant else Not(Apply(less, (high, low)))

    def _exact(self, parts: Iterable[tuple[Term, int]]) -> Term:
        form = dict(parts)
        clocks = written({term: c for term, c in form.items() if is_clock(term)})
        others = written({term: c for term, c in form.items() if not is_clock(term)})
        return arithmetic("+", clocks, arithmetic("*", others, Number(self._units)))

    def before_tick(self, literals: Sequence[Term], amount: Var) -> list[Term]:
        """Eliminate the amount of a tick. Each clock gets the rate that suits each inequality."""
        assert self._clocks is not None
        slow, fast = self._clocks.rates
        moving = [literal for literal in literals if free_among((amount,), literal)]
        bounds = [b for one in moving for b in self.of(instantiate(one, {amount: ZERO}))]
        slopes: Mapping[Bound, int] = {
            bound: sum(c * (slow if c > 0 else fast) for t, c in bound.form if is_clock(t))
            for bound in bounds
        }
        found = [bound for bound, slope in slopes.items() if slope >= 0]
        for (one, rise), (other, fall) in product(slopes.items(), repeat=2):
            if fall < 0 < rise:
                found.append(one.plus(-fall, other, rise))
        return [*(x for x in literals if x not in moving), *filter(None, map(self.literal, found))]

    def consequences(
        self, literals: Sequence[Term], hidden: Collection[Var], rounds: int
    ) -> Iterator[Term]:
        """Yield sums of inequalities that cancel a term. Only a `hidden` one makes them longer."""
        strongest: dict[object, Bound] = {}

        def keep(bound: Bound) -> None:
            old = strongest.setdefault(bound.form, bound)
            strongest[bound.form] = max(old, bound, key=lambda b: (b.constant, b.strict))

        for literal in literals:
            for bound in self.of(literal):
                keep(bound)
        for literal in literals:
            if isinstance(literal, Not) and isinstance(literal.operand, Equal):
                for bound in self.of(literal.operand):
                    if strongest.get(bound.form) == bound:
                        keep(Bound.of((*bound.form, (ONE, bound.constant)), strict=True))
        for _ in range(rounds):
            for one, other in combinations([*strongest.values()], 2):
                short, long = sorted((len(one.form), len(other.form)))
                for (term, a), (same, b) in product(one.form, other.form):
                    if a * b < 0 and term == same and len(strongest) < _MOST:
                        total = one.plus(abs(b), other, abs(a))
                        if term in hidden or (short <= 2 and 0 < len(total.form) <= long):
                            keep(total)
        yield from filter(None, map(self.literal, strongest.values()))
        for bound in () if self._clocks else strongest.values():  # times are seldom equal for long
            match bound:
                case Bound(form=((left, 1), (right, -1)), constant=0) if left.sort == INT:
                    if Bound(((left, -1), (right, 1)), 0) in strongest.values():
                        yield Equal(left, right)
                case _:
                    pass

    def weaker(self, literal: Term) -> Iterator[Term]:
        """Yield the simple comparisons that a literal implies, the weakest first."""
        for bound in self.of(literal):
            factors = sorted(factor for _, factor in bound.form)
            clocks = [factor for term, factor in bound.form if is_clock(term)]
            if factors != [-1, 1] and (self._clocks or factors not in ([-1], [1])):
                continue
            if not clocks and bound.constant > 0 and bound.form[0][0].sort != INT:
                yield Not(Equal(bound.form[0][0], bound.form[1][0]))
            # Samples seldom have a clock exactly at a bound, so that one stays strict.
            for constant in (0, 1) if not clocks else (0,) if clocks == [1] else (1,):
                weak = Bound(bound.form, constant, clocks == [1])
                if len(clocks) < 2 and (constant, weak.strict) <= (bound.constant, bound.strict):
                    yield from filter(None, [self.literal(weak)])
