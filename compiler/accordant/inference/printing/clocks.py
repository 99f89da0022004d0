"""Clocks and deadlines as a spec writes them; the inverse of `lower.environment.clock_terms`."""

from collections.abc import Callable, Iterator, Sequence
from functools import partial

from accordant.inference.language import Inexpressible, Values, some
from accordant.model.clocks import ClockLayout, is_clock, rounded
from accordant.model.layout import Product
from accordant.model.system import Model, TimerLayout
from accordant.model.term import Apply, Arithmetic, AtMost, Ite, Number, Symbol, Term, is_nonlinear


def written_sides(layout: ClockLayout | None, atom: AtMost) -> tuple[Term, Term]:
    """Return the sides of an inequality in milliseconds.

    An inequality with the clocks of two nodes means their exact values. So one that compares two
    rounded clocks cannot be stated, nor one that has a single exact clock.
    """
    if layout is None:
        return atom.left, atom.right
    clocks = [clock for side in (atom.left, atom.right) for clock in _clocks(side)]
    if any(isinstance(clock, Apply) and clock.symbol == layout.real for clock in clocks):
        raise Inexpressible("real time")
    exact = any(map(is_clock, clocks))
    if exact != (len(set(clocks)) > 1):
        raise Inexpressible("a comparison of clocks")
    if not exact:
        return atom.left, atom.right
    return _unscaled(layout, atom.left), _unscaled(layout, atom.right)


def _clocks(term: Term) -> Iterator[Term]:
    """Yield the exact and rounded clocks that an integer depends on linearly."""
    if is_clock(term) or rounded(term):
        yield term
    elif isinstance(term, Arithmetic) and term.operator in ("+", "-", "*"):
        if not is_nonlinear(term):
            yield from (*_clocks(term.left), *_clocks(term.right))
    elif isinstance(term, Ite):
        yield from (*_clocks(term.then), *_clocks(term.otherwise))


def _unscaled(layout: ClockLayout, term: Term) -> Term:
    match term:
        case Apply(arguments=(node,)) if is_clock(term):
            return layout.reading(node)
        case Number(value=value) if value % layout.units == 0:
            return Number(value // layout.units)
        case Arithmetic(operator="*", left=left, right=right):
            if any(map(is_clock, _clocks(left))):
                return Arithmetic("*", _unscaled(layout, left), right)
            if right == Number(layout.units) and not any(_clocks(left)):
                return left
        case Arithmetic(operator="+" | "-", left=left, right=right):
            return Arithmetic(term.operator, _unscaled(layout, left), _unscaled(layout, right))
        case _:
            pass
    raise Inexpressible("a fraction of a millisecond")


def deadline_atoms(
    model: Model, values: Values
) -> dict[Symbol, Callable[[Sequence[str], bool], str]]:
    """Return for each timer how to state, or deny, a row of its deadline relation."""

    def render(timer: TimerLayout, row: Sequence[str], yes: bool) -> str:
        node, *columns, deadline = row
        fields = values.text(Product(timer.fields), columns) if timer.fields else ""
        return f"deadline({node}.{timer.name}{fields}) {'=' if yes else '!='} {some(deadline)}"

    layout = model.clocks
    return {layout.deadline_of(t): partial(render, t) for t in model.timers} if layout else {}
