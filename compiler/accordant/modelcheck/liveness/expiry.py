"""`eventually` where guards read clocks: an over-approximation with timers in place of time.

An *expiry* is a comparison of a node's clock with one of its variables, such as `now >= free`. As
time passes it changes its value at most once, and since time does not stop it reaches its final
value unless the variable is written again. That is the behaviour of a timer that each write
restarts. So each expiry becomes a timer, and the clocks are left out. Readings that travel in
messages are replaced by constants if nothing but expiries can depend on them.

**Soundness.** Every fair execution has a fair counterpart here, with the same steps, and with a
timeout wherever an expiry reaches its final value. The counterpart has further states in which some
of these timeouts are still to come. The goal may therefore only become true by a timeout, never
false. Then a property that holds here holds with clocks.

The converse is false, since these timers fire in any order. A lasso counts only if it can be
replayed with clocks, and its cycle reads them only in expiries that have their final values.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass
from functools import partial
from itertools import product

from msgspec.structs import replace

from accordant.finite.evaluate import carrier, evaluate
from accordant.finite.links import placement
from accordant.finite.ranges import computed_sorts
from accordant.finite.structure import Row, Structure
from accordant.finite.ticks import linear_forms
from accordant.finite.timed import timed_parameters, timed_symbols
from accordant.model import forms
from accordant.model.clocks import REAL_TIME, is_clock
from accordant.model.system import (
    Action,
    Eventuality,
    FieldParameters,
    Model,
    Ticked,
    TimedOut,
    TimerLayout,
    Update,
)
from accordant.model.term import (
    BOOL,
    INT,
    TRUE,
    ZERO,
    Apply,
    AtMost,
    Element,
    Equal,
    Ite,
    Not,
    Number,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    conjuncts,
    equal,
    free_variables,
    ite,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.cone_of_influence import relevant
from accordant.modelcheck.untimed import Retiming, formals, untimed
from accordant.verdict import Reachable, Step

_TIME = Element("time", REAL_TIME)


@dataclass(frozen=True, slots=True)
class _Expiry:
    """While `waiting` holds of a row of `variable`, the comparison lacks its final value."""

    variable: Symbol
    waiting: Term


class Expiries:
    """The over-approximation of a model with clocks: `model` and `claim`, if there is one."""

    def __init__(self, model: Model, claim: Eventuality) -> None:
        self._original, self._timed = model, timed_symbols(model)
        self._timers: dict[_Expiry, TimerLayout] = {}
        before, after = (self._replaced(formula, {}) for formula in (claim.before, claim.after))
        self.claim = replace(claim, before=before, after=after)
        actions = [self._action(action) for action in model.actions]
        armed = [timer.armed for timer in self._timers.values()]
        whole = replace(
            model,
            symbols=(*model.symbols, *armed),
            initial=(*model.initial, *(Update(s, formals(s.arguments), TRUE) for s in armed)),
            actions=(*map(self._restarting, actions), *map(_timeout, self._timers.values())),
            timers=(*model.timers, *self._timers.values()),
        )
        self.model = untimed(whole, (before, after), armed=False)
        if self.model is not None and not self._is_sound(whole, self.model):
            self.model = None

    def _replaced(self, term: Term, definitions: Mapping[Var, Term]) -> Term:
        """Return a term with timers for the expiries in it."""
        if not isinstance(term, AtMost):
            return forms.rebuild(term, lambda child: self._replaced(child, definitions))
        if (lifted := forms.lift_conditionals(term)) != term:
            return self._replaced(lifted, definitions)
        found = linear_forms(arithmetic("-", term.left, term.right), definitions)
        if _branches(term) or len(found) != 1 or (form := found[0]).clock is None:
            return term
        if not form.factor:
            return at_most(form.rest, ZERO)
        read = {t for t in subterms(form.rest) if isinstance(t, Apply) and t.symbol.mutable}
        cell = read.pop() if read else form.clock
        row, computed = formals(cell.symbol.arguments), computed_sorts(self._original)
        if read or cell.arguments[:1] != form.clock.arguments or cell.sort != INT:
            return term
        rest = forms.replace(form.rest, dict(zip(cell.arguments, row, strict=True)))
        if not free_variables(rest) <= set(row) or any(v.sort in computed for v in row):
            return term
        assert self._original.clocks is not None
        now = arithmetic("*", self._original.clocks.reading(row[0]), Number(form.factor))
        holds = at_most(arithmetic("+", now, rest), ZERO)
        expiry = _Expiry(cell.symbol, holds if form.factor > 0 else negation(holds))
        if expiry not in self._timers:
            name = f"expiry {len(self._timers)}"
            symbol = Symbol(name, (REAL_TIME, *cell.symbol.arguments), BOOL, mutable=True)
            self._timers[expiry] = TimerLayout(name, REAL_TIME, symbol, crashes=False)
        waiting = Apply(self._timers[expiry].armed, (_TIME, *cell.arguments))
        return waiting if form.factor > 0 else negation(waiting)

    def _action(self, action: Action) -> Action:
        """Return an action with timers for its expiries, and zero for the readings it sends."""
        shared = action.definitions.items()
        definitions = {v: t for v, t in shared if v.sort == INT and not _branches(t)}

        placing = placement(self._original, action)

        def part(term: Term) -> Term:  # what decides a send is in the update of its history too
            replaced = self._replaced(term, definitions)
            return _at_zero(replaced) if term in placing else replaced

        def new(term: Term) -> Term:
            return conjunction(map(part, conjuncts(term))) if term.sort == BOOL else part(term)

        def updated(updates: tuple[Update, ...]) -> tuple[Update, ...]:
            values = ((u, new(u.value)) for u in updates)
            return tuple(
                replace(u, value=_sending_zero(v, u.formals) if _is_mail(u.symbol) else v)
                for u, v in values
            )

        if isinstance(action.trigger, Ticked):
            return action
        return replace(
            action,
            guard=new(action.guard),
            assumption=new(action.assumption),
            sets=new(action.sets),
            above=new(action.above),
            conditions=tuple((new(term), span) for term, span in action.conditions),
            contents=tuple(replace(c, formula=new(c.formula)) for c in action.contents),
            updates=updated(action.updates),
            arming=updated(action.arming),
            restarts=updated(action.restarts),
        )

    def _restarting(self, action: Action) -> Action:
        """Return an action that restarts the timers of the variables that it writes."""
        restarts = []
        for update, (expiry, timer) in product(action.updates, self._timers.items()):
            if update.symbol == expiry.variable and update.symbol.kind != "clock":
                row = (Var("real time", REAL_TIME), *update.formals)
                old = Apply(update.symbol, update.formals)
                value = _written(update.value, old, Apply(timer.armed, row))
                restarts.append(Update(timer.armed, row, value))
        return replace(
            action, updates=(*action.updates, *restarts), restarts=(*action.restarts, *restarts)
        )

    def _is_sound(self, whole: Model, plain: Model) -> bool:
        """Whether the goal is monotone, and no reading in a message makes a difference."""
        claim, armed = self.claim, {timer.armed for timer in self._timers.values()}
        asked = symbols_of(claim.before) | symbols_of(claim.after)
        goal = forms.negation_normal(forms.lift_conditionals(claim.after))
        if _is_positive(goal, armed) or asked & self._timed:
            return False
        kept = relevant(plain, asked) | {timer.armed for timer in plain.timers}
        if not all(map(_is_mail, kept & self._timed)):
            return False
        for action in plain.actions:
            own = next(one for one in whole.actions if one.name == action.name)
            timed = timed_parameters(own, self._timed)
            given = conjuncts(action.assumption)
            terms = [
                part
                for part in conjuncts(action.guard)
                if part in given or not any(map(_is_mail, symbols_of(part)))
            ]
            terms += (c.formula for c in action.contents if timed.isdisjoint(c.variables))
            for update in (*action.updates, *action.arming):
                if _is_mail(update.symbol):
                    terms += _decisions(update.value, update.formals)
                elif update.symbol in kept:
                    terms.append(update.value)
            if any(free_variables(t) & timed or symbols_of(t) & self._timed for t in terms):
                return False
        return True

    def confirmed(self, found: Reachable) -> Reachable | None:
        """Return a lasso as one of the model with clocks, if it is one."""
        model, trace, endless = self._original, found.trace, found.endless
        assert model.clocks is not None
        assert endless is not None
        expiries = {timer.name: expiry for expiry, timer in self._timers.items()}
        armed = {timer.armed for timer in self._timers.values()}
        stored = self._timed.difference(model.clocks.deadlines)
        run = Retiming(model, trace.states[0])
        if endless.raised or armed & (symbols_of(self.claim.before) | symbols_of(self.claim.after)):
            return None
        for number, (step, after) in enumerate(zip(trace.steps, trace.states[1:], strict=True)):
            if step.action.role == REAL_TIME.name:
                expiry = expiries[step.action.handler]
                row = tuple(step.arguments[v] for v in step.action.parameters[1:])
                taken = run.wait(partial(_waits, expiry, row))
            else:
                own = run.own(step).action
                timed = timed_parameters(own, self._timed)
                if number >= endless.again and not stored.isdisjoint(own.changed):
                    return None
                taken = run.take(
                    Step(own, {v: x for v, x in step.arguments.items() if v not in timed})
                )
            if not taken or not self._agree(run.states[-1], after):
                return None
        result = run.finished(found)
        assert result.endless is not None
        state = result.trace.states[result.endless.again]
        for expiry in self._timers:
            rows = product(*(carrier(state, sort) for sort in expiry.variable.arguments))
            if any(_waits(expiry, row, state) for row in rows):
                return None
        return result

    def _agree(self, state: Structure, other: Structure) -> bool:
        """Whether two states differ only in readings of clocks, and in positions."""
        hidden = (*computed_sorts(self._original), self._original.positions)

        def visible(symbol: Symbol, one: Structure) -> object:
            if symbol not in self._timed:
                return (one.relations if symbol.result == BOOL else one.functions)[symbol]
            columns = [i for i, sort in enumerate(symbol.arguments) if sort not in hidden]
            return {tuple(row[i] for i in columns) for row in one.relations[symbol]}

        symbols = (s for s in self._original.symbols if s not in self._timed or _is_mail(s))
        return all(visible(symbol, state) == visible(symbol, other) for symbol in symbols)


def _waits(expiry: _Expiry, row: Row, state: Structure) -> bool:
    values = dict(zip(formals(expiry.variable.arguments), row, strict=True))
    return bool(evaluate(expiry.waiting, state, values))


def _timeout(timer: TimerLayout) -> Action:
    """Return the action in which an expiry reaches its final value."""
    columns = formals(timer.armed.arguments)
    row = tuple(Var(f"expired {number}", v.sort) for number, v in enumerate(columns))
    others = negation(conjunction(map(equal, columns, row)))
    update = Update(timer.armed, columns, conjunction((Apply(timer.armed, columns), others)))
    return Action(
        name=f"{REAL_TIME}.{timer.name}",
        role=REAL_TIME.name,
        handler=timer.name,
        node=row[0],
        trigger=TimedOut(timer.name, tuple(FieldParameters((v,)) for v in row[1:])),
        choices=(),
        contents=(),
        parameters=row,
        guard=TRUE,
        updates=(update,),
        assertions=(),
    )


def _branches(term: Term) -> bool:
    return any(isinstance(part, Ite) for part in subterms(term))


def _is_mail(symbol: Symbol) -> bool:
    return symbol.kind in ("sent", "pending")


def _written(value: Term, old: Term, waiting: Term) -> Term:
    """Return `waiting` where an update keeps the `old` value, and true elsewhere."""
    if isinstance(value, Ite):
        then, otherwise = (_written(t, old, waiting) for t in (value.then, value.otherwise))
        return ite(value.condition, then, otherwise)
    return waiting if value == old else TRUE


def _fills(term: Term, columns: tuple[Var, ...]) -> bool:
    """Whether an atom says what is sent in an integer column."""
    sides = (term.left, term.right) if isinstance(term, Equal) else ()
    return any(side.sort == INT and side in columns for side in sides)


def _at_zero(term: Term) -> Term:
    return forms.transform(term, lambda atom: ZERO if is_clock(atom) else atom)


def _sending_zero(term: Term, columns: tuple[Var, ...]) -> Term:
    """Return the update of a history in which the clocks in the fields stand at zero."""
    if _fills(term, columns):
        return _at_zero(term)
    return forms.rebuild(term, lambda child: _sending_zero(child, columns))


def _decisions(term: Term, columns: tuple[Var, ...]) -> Iterator[Term]:
    """Yield the atoms of a history's update, except those that only carry integers into it."""
    if _fills(term, columns) or (isinstance(term, Apply) and _is_mail(term.symbol)):
        return
    if term.sort == BOOL and children(term) and all(c.sort == BOOL for c in children(term)):
        for child in children(term):
            yield from _decisions(child, columns)
    else:
        yield term


def _is_positive(formula: Term, symbols: Set[Symbol]) -> bool:
    """Whether one of some relations occurs without a negation, in negation normal form."""
    if isinstance(formula, Not) and isinstance(formula.operand, Apply):
        return False
    if isinstance(formula, Apply) or any(child.sort != BOOL for child in children(formula)):
        return not symbols.isdisjoint(symbols_of(formula))
    return any(_is_positive(child, symbols) for child in children(formula))
