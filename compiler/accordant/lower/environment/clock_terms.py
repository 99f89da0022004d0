"""`now`, `deadline(…)` and inequalities between clocks, as terms. See `clocks` for the model."""

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from accordant.lower.claims.temporal_symbols import earlier
from accordant.lower.environment.pending import patterns
from accordant.lower.terms.context import Context
from accordant.lower.terms.values import Columns, Names, OptionValue, all_equal
from accordant.model.clocks import NANOSECONDS, REAL_TIME, stamp_symbol
from accordant.model.formulas.forms import rename
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.layout import Leaf
from accordant.model.liveness.symbols import recorded_row
from accordant.model.system import Effect
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Element,
    Number,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    exists,
    ite,
    negation,
)
from accordant.typecheck.environment.time_bounds import ages_in
from accordant.typecheck.tree import checked, types


def units(clocks: checked.Clocks | None) -> int:
    """Return the units of an exact clock per millisecond."""
    assert clocks is not None, "the checker allows no clock without the declaration"
    return clocks.drift[1] * NANOSECONDS


def clock_symbol(role: Sort) -> Symbol:
    """Return the exact clock of a role."""
    return Symbol(f"clock {role}", (role,), INT, True, 0, "clock", "now", role.name)


def deadline_symbol(role: Sort, timer: str, fields: Iterable[Sort]) -> Symbol:
    """Return the relation between a node, the columns of a timer's fields and its deadline."""
    columns = (role, *fields, INT)
    return Symbol(f"deadline {role}.{timer}", columns, BOOL, True, 1, "deadline", timer, role.name)


REAL_CLOCK: Final = clock_symbol(REAL_TIME)


def real_time() -> Term:
    """Return real time, in the units of exact clocks."""
    return Apply(REAL_CLOCK, (Element("time", REAL_TIME),))


def _exact(context: Context, now: checked.Now) -> Term:
    node = context.term(now.node)
    return Apply(earlier(context, clock_symbol(node.sort), now.old), (node,))


def lower_now(context: Context, now: checked.Now) -> Term:
    """Return the node's exact clock, rounded down to milliseconds."""
    return arithmetic("//", _exact(context, now), Number(units(context.storage.clocks)))


# --- inequalities between clocks ---------------------------------------------------------------


def compare_clocks(context: Context, comparison: checked.Compare) -> Term | None:
    """Return an inequality over exact clocks if it has an age or two nodes' clocks.

    An invariant such as `server.now - granted <= 2 * (client.now - asked)` relates two clocks. On
    rounded readings it would not be inductive, because one reading can step to its next millisecond
    while the other stands still. So both sides are scaled to the units of exact clocks. Code reads
    only its own clock, and its comparisons keep the rounding.
    """
    left, right = comparison.left, comparison.right
    if context.storage.clocks is None or comparison.operator in ("=", "!="):
        return None
    if not isinstance(left.type, types.IntType):
        return None
    clocks = [*_clocks_in(left), *_clocks_in(right)]
    ages = {id(age): age for age in ages_in(comparison)}  # equal ones may match different messages
    stamps = {key: context.names.fresh("stamp", INT) for key in ages}
    nodes = (context.term(now.node) for now in clocks if isinstance(now, checked.Now))
    if not stamps and (len(clocks) < 2 or len(set(nodes)) < 2):
        return None
    low, high = _scaled(context, left, stamps), _scaled(context, right, stamps)
    if comparison.operator in (">=", "<"):
        low, high = high, low
    holds = at_most(low, high)
    holds = holds if comparison.operator in ("<=", ">=") else negation(holds)
    for key, stamp in stamps.items():
        holds = exists((stamp,), conjunction((_stamped(context, ages[key], stamp), holds)))
    return holds


def _stamped(context: Context, age: checked.Age, stamp: Var) -> Term:
    """Return the formula that some message of an age's pattern has this stamp."""
    layout, found = context.storage.signature("message", age.event.subject.name), []
    histories = {history.symbol: history for history in layout.histories}
    for one in patterns(context, age.event):
        history = histories[one.history]
        message = recorded_row(history, one.row)
        there = Apply(stamp_symbol(history, age.due), (*(one.row if age.due else message), stamp))
        parts = (there, Apply(history.symbol, message), one.condition)
        found.append(exists(one.free, conjunction(parts)))
    return disjunction(found)


def _clocks_in(expression: checked.Expression) -> Iterator[checked.Now | checked.Age]:
    """Yield the clocks and ages that an integer depends on linearly."""
    match expression:
        case checked.Now() | checked.Age():
            yield expression
        case checked.Call(value=value):
            yield from _clocks_in(value)
        case (
            checked.Arithmetic(operator="+" | "-" | "*", left=one, right=other, nonlinear=False)
            | checked.Extremum(left=one, right=other)
            | checked.Conditional(then=one, otherwise=other)
        ):
            yield from _clocks_in(one)
            yield from _clocks_in(other)
        case _:
            pass


def _scaled(context: Context, expression: checked.Expression, stamps: Mapping[int, Var]) -> Term:
    """Lower milliseconds to the units of exact clocks, without rounding the clocks."""
    match expression if any(_clocks_in(expression)) else None:
        case checked.Now() as now:
            return _exact(context, now)
        case checked.Age() as age:
            return arithmetic("-", real_time(), stamps[id(age)])
        case checked.Call(arguments=arguments, value=value):
            context.evaluate(arguments)
            return _scaled(context, value, stamps)
        case checked.Arithmetic(operator="*", left=left, right=right):
            timed, factor = (left, right) if any(_clocks_in(left)) else (right, left)
            return arithmetic("*", _scaled(context, timed, stamps), context.term(factor))
        case checked.Arithmetic(operator=operator, left=left, right=right):
            return arithmetic(
                operator, _scaled(context, left, stamps), _scaled(context, right, stamps)
            )
        case checked.Extremum(kind=kind, left=left, right=right):
            one, other = _scaled(context, left, stamps), _scaled(context, right, stamps)
            return ite(at_most(one, other), *((other, one) if kind == "max" else (one, other)))
        case checked.Conditional(condition=test, then=then, otherwise=otherwise):
            condition = context.formula(test)
            with context.given(condition):
                one = _scaled(context, then, stamps)
            with context.given(negation(condition)):
                other = _scaled(context, otherwise, stamps)
            return ite(condition, one, other)
        case _:
            return arithmetic("*", context.term(expression), Number(units(context.storage.clocks)))


# --- deadlines ---------------------------------------------------------------------------------


def lower_deadline(
    context: Context, deadline: checked.Deadline, stepping: Term | None, effects: Iterable[Effect]
) -> OptionValue:
    """Return a timer's deadline. In a handler, `effects` are the timer statements so far."""
    node, timer = context.term(deadline.node), deadline.timer
    fields = tuple(c for argument in deadline.arguments for c in context.columns(argument))
    symbol = deadline_symbol(node.sort, timer.name, (field.sort for field in fields))
    symbol = earlier(context, symbol, deadline.old)
    if stepping is None or stepping.sort != node.sort:
        return OptionValue(Leaf(INT), lambda row: Apply(symbol, (node, *fields, *row)))
    so_far, due = tuple(effects), due_at(context.storage.clocks, stepping, timer)

    def some(row: Columns) -> Term:
        atom = Apply(symbol, (node, *fields, *row))
        return deadline_after(atom, stepping, due, so_far, context.names)

    return OptionValue(Leaf(INT), some)


def due_at(clocks: checked.Clocks | None, node: Term, timer: checked.Timer) -> Term:
    """Return the deadline of a timer that the node arms in this step."""
    now = arithmetic("//", Apply(clock_symbol(node.sort), (node,)), Number(units(clocks)))
    return arithmetic("+", now, Number(timer.delay[0]))


def firing(timer: str, fields: Iterable[Columns]) -> Effect:
    """Return the effect of a timeout itself: a timer is idle in its own handler."""
    return Effect("disarm", timer, (), TRUE, tuple(fields))


def deadline_after(
    atom: Apply, node: Term, due: Term, effects: Iterable[Effect], names: Names
) -> Term:
    """Return the value of a row of a deadline relation after some effects of `node`.

    Every `arm` of one step sets the same deadline, `due`. So a timer has either kept its old
    deadline, or has that one, or is idle.
    """
    *key, deadline = atom.arguments
    kept: Term = TRUE
    new: Term = FALSE
    for effect in effects:
        if effect.name != atom.symbol.declared or effect.kind in ("send", "output"):
            continue
        row = [node]
        for field in effect.fields:
            assert isinstance(field, tuple)
            row += field
        rounds = tuple(map(names.again, effect.rounds))
        own = dict(zip(effect.rounds, rounds, strict=True))
        same = all_equal(tuple(key), tuple(rename(column, names.again, own) for column in row))
        these = exists_conjunction(rounds, (same, rename(effect.condition, names.again, own)))
        if effect.kind == "arm if idle":
            old = names.fresh("deadline", INT)
            running = conjunction((kept, exists((old,), Apply(atom.symbol, (*key, old)))))
            new = disjunction((new, conjunction((these, negation(running)))))
            continue
        kept = conjunction((kept, negation(these)))
        if effect.kind == "arm":
            new = disjunction((new, these))
        else:
            new = conjunction((new, negation(these)))
    value = disjunction((conjunction((atom, kept)), conjunction((new, equal(deadline, due)))))
    return rename(value, names.again, {})
