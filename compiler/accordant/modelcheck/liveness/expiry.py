"""`eventually` where guards read clocks: an over-approximation with timers in place of time.

An *expiry* is a comparison of a node's clock with one of its variables, such as `now < free`. As
time passes it changes its value at most once, and since time does not stop it reaches its final
value unless the variable is written again. So a flag says that it is still *waiting*, a timer
clears the flag, and the clocks are left out. A write sets the flag to the comparison with the new
value, which is a constant or another expiry. If the value is `now` plus a literal, the timer has
that delay. A comparison of a stored reading with a constant is a flag without a timer.

Any other comparison of readings is *guessed*, like the answer to a question, and the readings in
messages become constants. On a stable network messages take no time, so a reading that is only
passed on from `now` is the present, which `resolves` most guesses. Older messages do not matter:
unless messages are exchanged for ever, the stable phase can be taken to begin with none in flight.

A timer *outlasts* an expiry if it was armed after the write, with at least its delay. Both use the
same clock, so the expiry is over when that timer fires.

**Soundness.** `timers late` and `messages within` only exclude executions, and are left out. Every
fair execution then has a fair counterpart here, with the same steps, the right guesses, and a
timeout wherever an expiry reaches its final value. It has further states only at the start, and
between timeouts of the same instant. A goal that is monotone in the flags holds in such a state
only if it does before or after that instant. So a property that holds here holds with clocks.

The converse is false, so a lasso counts only if `timing` finds times for it.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Set
from dataclasses import dataclass, field
from itertools import starmap
from typing import Final, NamedTuple

from msgspec.structs import replace

from accordant.finite.links import placement
from accordant.finite.priority import event_inputs
from accordant.finite.ranges import computed_sorts
from accordant.finite.ticks import Linear, linear_forms
from accordant.finite.timed import timed_parameters, timed_symbols
from accordant.model import forms
from accordant.model.clocks import REAL_TIME
from accordant.model.pending import same_row
from accordant.model.system import (
    Action,
    Choice,
    Content,
    Elements,
    Eventuality,
    FieldParameters,
    Forged,
    Model,
    Received,
    Ticked,
    TimedOut,
    TimerLayout,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Arithmetic,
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
    disjunction,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.cone_of_influence import relevant
from accordant.modelcheck.liveness.stable.phases import echoing
from accordant.modelcheck.untimed import formals, rewritten, untimed

_TIME: Final = Element("time", REAL_TIME)

_DERIVED: Final = 2
"""How often an expiry is followed through writes to further ones. Later ones are guessed."""


class Expiry(NamedTuple):
    """It is waiting while `rate * now + rest <= 0`."""

    variable: Symbol
    rate: int
    part: Term  # over the `formals` of the variable
    offset: int

    @property
    def rest(self) -> Term:
        """The sum of `part` and `offset`."""
        return arithmetic("+", self.part, Number(self.offset))


class _Write(NamedTuple):
    """Where a `condition` holds, an expiry is `waiting` anew: for `delay`, or 0 if that is open."""

    condition: Term
    waiting: Term
    delay: int


@dataclass
class _Context:
    """What is known in an action, and what is found there; see `Expiries`."""

    action: Action
    timed: Set[Var]
    present: Mapping[Var, Term]
    guesses: dict[Term, Var] = field(default_factory=dict)
    writes: dict[Expiry, tuple[tuple[Var, ...], list[_Write]]] = field(default_factory=dict)


class Expiries:
    """The over-approximation of a model with clocks: `model` and `claim`, if there is one.

    `flags`: the relation of each expiry. `armed`: the flag of each of their timers. `outlasts`: by
    a timer and a flag, the relation between their rows. `guesses` and `resolves`: by action, its
    guesses, and their values once the network is stable.
    """

    def __init__(self, model: Model, claim: Eventuality) -> None:
        assert model.clocks is not None
        self.original, self._clocks = model, model.clocks
        self._model = model = _without_bounds(model)
        self.timed, self._depth = timed_symbols(model), 0
        self.flags, self.outlasts = dict[Expiry, Symbol](), dict[tuple[Symbol, Symbol], Symbol]()
        self.resolves = {action.name: dict[Var, Term]() for action in model.actions}
        before, after = (self._replaced(formula) for formula in (claim.before, claim.after))
        self.claim = replace(claim, before=before, after=after)
        origins = _origins(model) if claim.stable and not echoing(model) else {}
        contexts = [
            _Context(a, timed_parameters(a, self.timed), _present(model, a, origins))
            for a in model.actions
            if not isinstance(a.trigger, Ticked)
        ]
        actions, followed = [self._compared(context) for context in contexts], 0
        while new := list(self.flags)[followed:]:
            followed, self._depth = len(self.flags), self._depth + 1
            for context in contexts:
                self._follow(context, new)
        self.guesses = {one.action.name: set(one.guesses.values()) for one in contexts}
        initial = {flag: self._at_first(expiry) for expiry, flag in self.flags.items()}
        self._timers: dict[Expiry, dict[int, TimerLayout]] = {one: {} for one in self.flags}
        for expiry, flag in self.flags.items():
            writes = (w for c in contexts for w in c.writes.get(expiry, ((), ()))[1])
            delays = {w.delay for w in (*writes, _Write(TRUE, initial[flag], 0)) if w[1] != FALSE}
            for delay in sorted(delays) if expiry.rate else ():
                self._add_timer(expiry, delay)
        timers = {t: expiry for expiry, own in self._timers.items() for t in own.values()}
        self.armed = {timer.armed: self.flags[expiry] for timer, expiry in timers.items()}
        first = [Update(flag, formals(flag.arguments), value) for flag, value in initial.items()]
        for timer, expiry in timers.items():
            row = (Var("real time", REAL_TIME), *formals(expiry.variable.arguments))
            first.append(
                Update(timer.armed, row, FALSE if timer.delay[0] else initial[self.flags[expiry]])
            )
        first += (Update(s, formals(s.arguments), FALSE) for s in self.outlasts.values())
        whole = replace(
            model,
            symbols=(*model.symbols, *(update.symbol for update in first)),
            initial=(*model.initial, *first),
            actions=(
                *map(self._writing, contexts, actions),
                *starmap(self._timeout, timers.items()),
            ),
            timers=(*model.timers, *timers),
        )
        self.model = untimed(whole, (before, after), armed=False)
        if self.model is not None and not self._is_sound(whole, self.model):
            self.model = None

    # --- comparisons -----------------------------------------------------------------------------

    def _is_timed(self, term: Term, timed: Set[Var] = frozenset()) -> bool:
        return bool(symbols_of(term) & self.timed or free_variables(term) & timed)

    def _replaced(self, term: Term, context: _Context | None = None, guess: bool = False) -> Term:
        """Return a term with flags for the expiries in it, and perhaps guesses for the rest."""
        timed = context.timed if context else frozenset[Var]()
        if not isinstance(term, AtMost | Equal) or term.left.sort != INT:
            return forms.rebuild(term, lambda child: self._replaced(child, context, guess))
        whole = _unfolded(context.action, term) if context else term
        if not self._is_timed(whole, timed):
            return term
        whole = forms.rebuild(whole, lambda child: self._replaced(child, context, guess))
        if not isinstance(whole, AtMost | Equal) or not self._is_timed(whole, timed):
            return whole
        if (lifted := forms.lift_conditionals(whole)) != whole:
            return self._replaced(lifted, context, guess)
        sides = [(whole.left, whole.right), (whole.right, whole.left)]
        flags = [
            self._flag(arithmetic("-", *pair), timed)
            for pair in sides[: 1 + (type(whole) is Equal)]
        ]
        if None not in flags:
            return conjunction(filter(None, flags))
        if not (context and guess and free_variables(whole) <= set(context.action.parameters)):
            return whole
        if whole not in context.guesses:
            own = context.guesses[whole] = Var(f"guess {len(context.guesses)}", BOOL)
            exact = self._replaced(forms.instantiate(whole, context.present), context)
            if not self._is_timed(exact, timed):
                self.resolves[context.action.name][own] = exact
        return context.guesses[whole]

    def _flag(self, gap: Term, timed: Set[Var]) -> Term | None:
        """Return `gap <= 0` in terms of a flag, if it is an expiry or a constant."""
        if (form := _linear(gap)) is None:
            return None
        read = {t for t in subterms(form.rest) if isinstance(t, Apply) and t.symbol.mutable}
        if not (form.factor or self._is_timed(form.rest, timed)):
            return at_most(form.rest, ZERO)
        cells: list[Apply | None] = [term for term in read if term.sort == INT] or [form.clock]
        if cells[1:] or (cell := cells[0]) is None:
            return None
        if form.factor and form.clock and cell.arguments[:1] != form.clock.arguments:
            return None
        row, computed = formals(cell.symbol.arguments), computed_sorts(self._model)
        own = Apply(cell.symbol, row)
        rest = forms.replace(form.rest, {**dict(zip(cell.arguments, row, strict=True)), cell: own})
        rest = arithmetic("-", ONE, rest) if form.factor < 0 else rest
        others = symbols_of(forms.replace(rest, {own: ZERO}))
        if not free_variables(rest) <= set(row) or any(s.mutable for s in others):
            return None
        expiry = Expiry(cell.symbol, abs(form.factor), *_normal(rest, own))
        if at_most(rest, ZERO) == FALSE:  # no clock is negative
            return TRUE if form.factor < 0 else FALSE
        if expiry not in self.flags:
            if self._depth > _DERIVED or any(v.sort in computed for v in row):
                return None
            name = f"expiry {len(self.flags)}"
            self.flags[expiry] = Symbol(name, cell.symbol.arguments, BOOL, mutable=True)
        waiting = Apply(self.flags[expiry], cell.arguments)
        return negation(waiting) if form.factor < 0 else waiting

    def _compared(self, context: _Context) -> Action:
        """Return an action with flags and guesses, and with constants for the readings it sends."""
        action = context.action
        placing, assumed = placement(self._model, action), conjuncts(action.assumption)

        def constant(term: Term) -> Term:
            stored = (t for t in subterms(term) if isinstance(t, Apply) and t.sort == INT)
            return forms.replace(term, {t: ZERO for t in stored if t.symbol in self.timed})

        def sending(term: Term, columns: tuple[Var, ...]) -> Term:
            if _fills(term, columns):
                return constant(term)
            return forms.rebuild(term, lambda child: sending(child, columns))

        def sent(value: tuple[Term, ...] | Elements) -> tuple[Term, ...] | Elements:
            if isinstance(value, Elements):
                return replace(value, formula=constant(value.formula))
            return tuple(map(constant, value))

        def part(term: Term) -> Term:  # what decides a send is in the update of its history too
            replaced = self._replaced(term, context, guess=term not in assumed)
            return constant(replaced) if term in placing else replaced

        def new(term: Term) -> Term:
            return conjunction(map(part, conjuncts(term))) if term.sort == BOOL else part(term)

        own = [u for u in action.updates if u.symbol not in self._clocks.deadlines]
        whole = rewritten(replace(action, updates=tuple(own), contents=()), new)
        contents = (
            replace(c, formula=new(c.formula))
            if c.value is None
            else Content.defining(c.variables[0], new(c.value))
            for c in action.contents
        )
        effects = (replace(one, fields=tuple(map(sent, one.fields))) for one in whole.effects)
        updates = (
            replace(u, value=sending(u.value, u.formals)) if is_mail(u.symbol) else u
            for u in whole.updates
        )
        return replace(
            whole, contents=tuple(contents), updates=tuple(updates), effects=tuple(effects)
        )

    # --- writes ----------------------------------------------------------------------------------

    def _gap(self, expiry: Expiry, row: tuple[Term, ...], value: Term, now: Term) -> Term:
        """Return what is compared with zero, if a row of the variable has a value."""
        own = formals(expiry.variable.arguments)
        given: dict[Term, Term] = {**dict(zip(own, row, strict=True))}
        rest = forms.replace(expiry.rest, {**given, Apply(expiry.variable, own): value})
        return arithmetic("+", arithmetic("*", now, Number(expiry.rate)), rest)

    def _at_first(self, expiry: Expiry) -> Term:
        """Return where an expiry can be waiting in the initial state."""
        row = formals(expiry.variable.arguments)
        (first,) = (update for update in self._model.initial if update.symbol == expiry.variable)
        value = forms.instantiate(first.value, dict(zip(first.formals, row, strict=True)))
        return at_most(self._gap(expiry, row, value, ZERO), ZERO)

    def _follow(self, context: _Context, expiries: list[Expiry]) -> None:
        """Note what an action writes to the variables of some expiries."""
        action, updates = context.action, {u.symbol: u for u in context.action.updates}
        for expiry in (one for one in expiries if one.variable in updates):
            update, writes = updates[expiry.variable], list[_Write]()
            at = {v: action.node for v in update.formals[:1] if update.symbol.holder == action.role}
            row = tuple(at.get(v, v) for v in update.formals)
            now = self._clocks.reading(row[0]) if expiry.rate else ZERO
            for condition, leaf in forms.branches(_unfolded(action, update.value), TRUE):
                if (value := forms.instantiate(leaf, at)) != Apply(update.symbol, row):
                    gap = self._gap(expiry, row, value, now)
                    form = _linear(forms.instantiate(gap, context.present))
                    delay = 0
                    if expiry.rate and form and not form.factor and isinstance(form.rest, Number):
                        delay = max(0, -form.rest.value // expiry.rate + 1)
                        for field_, reading in context.present.items():
                            # Before the network is stable it is older, which must not add time.
                            older = {**context.present, field_: arithmetic("-", reading, ONE)}
                            other = _linear(forms.instantiate(gap, older))
                            rest = other.rest if other else None
                            if not isinstance(rest, Number) or rest.value < form.rest.value:
                                delay = 0
                    parts = (condition, at_most(gap, ZERO))
                    where, waiting = (self._replaced(one, context, guess=True) for one in parts)
                    writes.append(_Write(where, waiting, delay))
            context.writes[expiry] = update.formals, writes

    def _add_timer(self, expiry: Expiry, delay: int) -> None:
        flag = self.flags[expiry]
        name = f"{flag} after {delay}"
        armed = Symbol(name, (REAL_TIME, *flag.arguments), BOOL, mutable=True)
        self._timers[expiry][delay] = TimerLayout(name, REAL_TIME, armed, False, (), (delay, delay))
        for timer in self._model.timers:
            if timer.role == flag.arguments[0] and 0 < delay <= timer.delay[0]:
                columns = (*timer.armed.arguments, *flag.arguments[1:])
                symbol = Symbol(f"{timer.armed} outlasts {flag}", columns, BOOL, mutable=True)
                self.outlasts[timer.armed, flag] = symbol

    def _updates(
        self,
        expiry: Expiry,
        row: tuple[Var, ...],
        ended: Term,
        writes: list[_Write],
        restarts: Mapping[Symbol, Update],
    ) -> Iterator[Update]:
        """Yield how a step changes an expiry, which it has `ended` or `writes` at some rows."""
        flag, time = self.flags[expiry], Var("real time", REAL_TIME)
        stays = negation(disjunction((ended, *(write.condition for write in writes))))

        def later(old: Term, delay: int | None = None) -> Term:
            new = (conjunction(w[:2]) for w in writes if delay in (None, w.delay))
            return disjunction((conjunction((old, stays)), *new))

        timers = self._timers[expiry]
        running = {d: later(Apply(timer.armed, (time, *row)), d) for d, timer in timers.items()}
        if stays != TRUE:
            yield Update(flag, row, later(Apply(flag, row)))
            yield from (Update(timers[d].armed, (time, *row), new) for d, new in running.items())
        for timer in (one for one in self._model.timers if (one.armed, flag) in self.outlasts):
            symbol = self.outlasts[timer.armed, flag]
            own = (row[0], *(Var(f"key {n}", s) for n, s in enumerate(timer.armed.arguments[1:])))
            started: Term = FALSE
            if (restart := restarts.get(timer.armed)) is not None:
                named = dict(zip(restart.formals, own, strict=True))
                started = forms.rename(restart.value, forms.numbered("restarting "), named)
                started = forms.transform(started, lambda a: FALSE if a.symbol in restarts else a)
            short = disjunction(new for d, new in running.items() if 0 < d <= timer.delay[0])
            started = conjunction((started, forms.instantiate(short, {time: _TIME})))
            kept = conjunction((Apply(symbol, (*own, *row[1:])), stays))
            if (started, stays) != (FALSE, TRUE):
                yield Update(symbol, (*own, *row[1:]), disjunction((kept, started)))

    def _writing(self, context: _Context, action: Action) -> Action:
        """Return an action of `_compared` with its guesses, and its effect on the expiries."""
        fired = action.trigger.timer if isinstance(action.trigger, TimedOut) else None
        armed = [
            t.armed for t in self._model.timers if (t.role, t.name) == (action.node.sort, fired)
        ]
        outlasted = {flag: s for (timer, flag), s in self.outlasts.items() if timer in armed}

        def ends(flag: Symbol, row: tuple[Term, ...]) -> Term:
            if flag not in outlasted:
                return FALSE
            before = Apply(outlasted[flag], (action.node, *event_inputs(action), *row[1:]))
            return conjunction((same_row(row[:1], (action.node,)), before))

        def due(term: Term) -> Term:
            return forms.transform(
                term,
                lambda a: (
                    conjunction((a, negation(ends(a.symbol, a.arguments))))
                    if a.symbol in outlasted
                    else a
                ),
            )

        action = rewritten(action, due)
        restarts, added = {update.symbol: update for update in action.restarts}, list[Update]()
        for expiry, flag in self.flags.items():
            row, writes = context.writes.get(expiry, (formals(flag.arguments), []))
            writes = [_Write(due(w.condition), due(w.waiting), w.delay) for w in writes]
            added += self._updates(expiry, row, ends(flag, row), writes, restarts)
        guesses = tuple(context.guesses.values())
        asked = (Choice("ask", v.name, (v,), key=f"{v.name} of {action.name}") for v in guesses)
        timers = (update for update in added if update.symbol.arguments[:1] == (REAL_TIME,))
        return replace(
            action,
            parameters=(*action.parameters, *guesses),
            choices=(*action.choices, *asked),
            updates=(*action.updates, *added),
            restarts=(*action.restarts, *timers),
        )

    def _timeout(self, timer: TimerLayout, expiry: Expiry) -> Action:
        """Return the action in which an expiry ends, as do those that cannot end later."""
        row = formals(expiry.variable.arguments)
        own = tuple(Var(f"expired {n}", sort) for n, sort in enumerate(timer.armed.arguments))
        earlier = (
            one for one in self.flags if one[:3] == expiry[:3] and one.offset >= expiry.offset
        )
        ended = same_row(row, own[1:])
        updates = (update for one in earlier for update in self._updates(one, row, ended, [], {}))
        return Action(
            name=f"{REAL_TIME}.{timer.name}",
            role=REAL_TIME.name,
            handler=timer.name,
            node=own[0],
            trigger=TimedOut(timer.name, tuple(FieldParameters((v,)) for v in own[1:])),
            choices=(),
            contents=(),
            parameters=own,
            guard=TRUE,
            updates=tuple(updates),
            assertions=(),
        )

    def _is_sound(self, whole: Model, plain: Model) -> bool:
        """Whether the goal is monotone, and no reading that is left makes a difference."""
        claim, flags = self.claim, {flag for expiry, flag in self.flags.items() if expiry.rate}
        asked = symbols_of(claim.before) | symbols_of(claim.after)
        goal = forms.lift_conditionals(claim.after)
        signs = (_is_positive(forms.negation_normal(goal, sign), flags) for sign in (True, False))
        if (all(signs) and not claim.always) or asked & self.timed:
            return False
        asked |= {s for own in self.resolves.values() for t in own.values() for s in symbols_of(t)}
        kept = relevant(plain, asked) | {timer.armed for timer in plain.timers}
        if not all(map(is_mail, kept & self.timed)):
            return False
        for action in plain.actions:
            own = next(one for one in whole.actions if one.name == action.name)
            timed = timed_parameters(own, self.timed)
            given = conjuncts(action.assumption)
            terms = [
                part
                for part in conjuncts(action.guard)
                if part in given or not any(map(is_mail, symbols_of(part)))
            ]
            terms += (c.formula for c in action.contents if timed.isdisjoint(c.variables))
            for update in (*action.updates, *action.arming):
                if is_mail(update.symbol):
                    terms += _decisions(update.value, update.formals)
                elif update.symbol in kept:
                    terms.append(update.value)
            if any(self._is_timed(term, timed) for term in terms):
                return False
        return True


def _without_bounds(model: Model) -> Model:
    """Return the model without `timers late` and `messages within`, apart from its ticks."""
    if model.clocks is None or not model.clocks.bounded:
        return model
    gone = {*model.clocks.stamps, model.clocks.real}
    actions = (
        replace(
            action,
            guard=conjunction(c for c in conjuncts(action.guard) if gone.isdisjoint(symbols_of(c))),
            conditions=tuple(c for c in action.conditions if gone.isdisjoint(symbols_of(c[0]))),
            updates=tuple(update for update in action.updates if update.symbol not in gone),
        )
        for action in model.actions
    )
    return replace(
        model,
        symbols=tuple(symbol for symbol in model.symbols if symbol not in gone),
        initial=tuple(update for update in model.initial if update.symbol not in gone),
        actions=tuple(actions),
        properties=(),
        clocks=replace(model.clocks, late=None, within=None, real=None, stamps=()),
    )


# --- readings in messages ----------------------------------------------------------------------

_Origins = Mapping[tuple[str, int, int], tuple[bool, Term]]
"""By message, field and column: whether it is the sender's `now` or the receiver's, plus what."""


def _origins(model: Model) -> _Origins:
    """Return the columns of messages that hold the present, if messages take no time."""
    assert model.clocks is not None
    found: _Origins = {}
    forged = {a.trigger.message for a in model.actions if isinstance(a.trigger, Forged)}
    for _ in model.messages:
        seen: dict[tuple[str, int, int], set[tuple[bool, Term] | None]] = {}
        for action in model.actions:
            present = _present(model, action, found)
            for send in (e for e in action.effects if e.kind == "send" and e.name not in forged):
                for number, terms in enumerate(send.fields):
                    for column, term in enumerate(terms if isinstance(terms, tuple) else ()):
                        form = _linear(forms.instantiate(_unfolded(action, term), present))
                        origin = None
                        if form and form.clock and form.factor == 1 and type(form.rest) is Number:
                            (node,) = form.clock.arguments
                            if node in (action.node, send.receiver):
                                origin = node == action.node, form.rest
                        seen.setdefault((send.name, number, column), set()).add(origin)
        found = {key: one for key, (one, *others) in seen.items() if one and not others}
    return found


def _present(model: Model, action: Action, origins: _Origins) -> dict[Var, Term]:
    """Return the values of the fields that an action receives, as far as `origins` has them."""
    assert model.clocks is not None
    found, trigger = dict[Var, Term](), action.trigger
    if isinstance(trigger, Received):
        for (message, number, column), (sender, offset) in origins.items():
            if message == trigger.message:
                node = trigger.sender if sender else action.node
                if model.clocks.clock_of(node.sort) is not None:
                    value = arithmetic("+", model.clocks.reading(node), offset)
                    found[trigger.fields[number].variables[column]] = value
    return found


# --- terms -------------------------------------------------------------------------------------


def is_mail(symbol: Symbol) -> bool:
    """Whether a symbol holds messages."""
    return symbol.kind in ("sent", "pending")


def _unfolded(action: Action, term: Term) -> Term:
    """Return a term with the values of the action's shared integers in it."""
    for variable, value in reversed(action.definitions_in(term).items()):
        term = forms.instantiate(term, {variable: value}) if variable.sort == INT else term
    return term


def _linear(term: Term) -> Linear | None:
    """Return an integer term as a linear function of at most one clock, if it is one."""
    branches = any(isinstance(part, Ite) for part in subterms(term))  # one may have no form
    found = linear_forms(term, {}) if term.sort == INT and not branches else []
    return found[0] if len(found) == 1 else None


def _normal(rest: Term, cell: Apply) -> tuple[Term, int]:
    """Return a term as a sum; as `cell * a` and `b` if it is linear, whatever its spelling."""
    low, high = (forms.replace(rest, {cell: value}) for value in (ZERO, ONE))
    divides = any(type(t) is Arithmetic and t.operator in ("//", "%") for t in subterms(rest))
    if divides or not (isinstance(low, Number) and isinstance(high, Number)):
        return rest, 0
    factor = high.value - low.value
    return arithmetic("*", cell, Number(factor)) if factor else ZERO, low.value


def _fills(term: Term, columns: tuple[Var, ...]) -> bool:
    """Whether an atom says what is sent in an integer column."""
    sides = (term.left, term.right) if isinstance(term, Equal) else ()
    return any(side.sort == INT and side in columns for side in sides)


def _decisions(term: Term, columns: tuple[Var, ...]) -> Iterator[Term]:
    """Yield the atoms of a history's update, except those that only carry integers into it."""
    if _fills(term, columns) or (isinstance(term, Apply) and is_mail(term.symbol)):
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
