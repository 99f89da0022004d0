"""Time: clocks, the action in which time passes, and the deadlines of timers.

Each node has a hidden exact clock, and `now` is that clock rounded down to milliseconds. With a
drift of p/D, a clock gains D - p or D + p units in each nanosecond of real time, and D * 10**6
units are a millisecond. One action, the tick, advances all clocks by the same real time. Every
other action takes no time, and a tick is always enabled, so a node can pause for any time,
unless the spec states bounds (see `time_bounds`).

Why the clocks are exact. Two clocks cross their millisecond boundaries at different instants. If a
tick added whole milliseconds at a bounded ratio, it could not add 1 to one reading and 0 to
another, and a proof could rely on that. Here the rounding that code sees is part of the model, and
costs a lease up to a millisecond, as it does in reality.

Why two rates are enough. Between two steps of a run, let T nanoseconds pass, and let a clock gain g
units with (D - p) * T <= g <= (D + p) * T. It gains the same by running fast for some of the T
nanoseconds and slow for the others, to within 2p units, which is less than two nanoseconds. Choose
the split so that the model's clock is the greatest possible one that is not ahead of the real one:
then the error does not accumulate. Nodes switch at different instants, so k clocks need at most
k + 1 ticks. Hence every run is an execution of the model up to the resolution of the clocks. No
rate outside the bounds is added, so a counterexample is a possible run as well.

With a bound on skew, the clocks start within it, and a tick is enabled only if they are within it
afterwards. Time cannot stop, since a tick with equal rates keeps all differences. No run is lost:
the bound is linear, so it holds on the straight line between the readings of two steps, and ticks
of a nanosecond follow that line up to the resolution of the clocks.

A timer has a deadline while it is armed: `now` at arming plus its lowest delay. It can fire at that
reading or any later one, which covers every delay that the runtime may draw. A timer that fires is
idle even if no handler accepts the timeout; that step is `skip_timeout_…`.
"""

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from accordant.lower.actions.events import bind_fields
from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.actions.unhandled_events import disabled
from accordant.lower.claims.temporal import unused_names
from accordant.lower.environment.clock_terms import (
    clock_symbol,
    deadline_after,
    deadline_symbol,
    due_at,
    firing,
    units,
)
from accordant.lower.state.storage import Storage, set_member, set_sort
from accordant.lower.terms.values import Names, Scalar
from accordant.model.answers import well_typed
from accordant.model.clocks import REAL_TIME, ClockLayout, Ticked
from accordant.model.formulas.forms import rename
from accordant.model.formulas.substitute import substitute
from accordant.model.history import after_updates
from accordant.model.layout import Leaf
from accordant.model.sorts import EnumSort, SetSort
from accordant.model.system import Action, Axiom, Crashed, Model, TimedOut, TimerLayout, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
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
    conjuncts,
    equal,
    exists,
    forall,
    ite,
    negation,
)
from accordant.typecheck.tree import checked, find_nodes, types


def with_clocks(storage: Storage, protocol: checked.Protocol, model: Model) -> Model:
    """Return the model with clocks, ticks and deadlines, if the protocol declares clocks."""
    if protocol.clocks is None:
        return model
    read = {node.node.type for node in find_nodes.find(checked.Now, protocol)}
    roles = [role for role in protocol.roles if role.timers or role.type in read]
    if protocol.clocks.skew:  # any node may be compared with one that reads its clock
        roles = list(protocol.roles)
    if protocol.clocks.within:  # real time passes in ticks, and these need a clock
        roles = roles or list(protocol.roles[:1])
    sorts = [Sort(role.type.name) for role in roles]
    layout = ClockLayout(
        protocol.clocks.drift,
        units(protocol.clocks),
        tuple(map(clock_symbol, sorts)),
        tuple(deadline_symbol(t.role, t.name, t.armed.arguments[1:]) for t in model.timers),
        protocol.clocks.span,
        tuple(Symbol(f"start of clock {s}", (s,), INT, False, kind="start") for s in sorts),
        protocol.clocks.late,
        protocol.clocks.within,
        skew=protocol.clocks.skew,
    )
    initial = [Update(symbol, _formals(symbol, Names()), FALSE) for symbol in layout.deadlines]
    axioms = []
    for clock, start in zip(layout.clocks, layout.starts, strict=True):
        node = _formals(clock, Names())
        initial.append(Update(clock, node, Apply(start, node)))
        formula = forall(node, at_most(ZERO, Apply(start, node)))
        axioms.append(Axiom(f"{start}: not negative", formula, "clock", layout.span))
    axioms += (Axiom(*named, "clock", layout.span) for named in layout.within_skew(layout.starts))
    actions: list[Action] = []
    for role in protocol.roles:
        own = [action for action in model.actions if action.role == role.type.name]
        timers = [timer for timer in model.timers if timer.role.name == role.type.name]
        own += _ignored_timeouts(storage, protocol, role, timers, own)
        deadlines = [layout.deadline_of(timer) for timer in timers]
        actions += (_timed(protocol, layout, role, deadlines, action) for action in own)
    if roles:
        actions.append(_tick(storage, layout, roles))
    members = (d.member for d in storage.shapes.sorts.values() if isinstance(d, SetSort))
    symbols = (*model.symbols, *members, *layout.starts, *layout.clocks, *layout.deadlines)
    return replace(
        model,
        sorts=tuple(storage.shapes.sorts.values()),
        symbols=tuple(dict.fromkeys(symbols)),
        axioms=(*model.axioms, *axioms),
        initial=(*model.initial, *initial),
        actions=tuple(actions),
        clocks=layout,
    )


def _formals(symbol: Symbol, names: Names) -> tuple[Var, ...]:
    return tuple(names.fresh(sort.name[0].lower(), sort) for sort in symbol.arguments)


def _tick(storage: Storage, layout: ClockLayout, roles: Sequence[checked.Role]) -> Action:
    """Return the action in which time passes, and declare the sorts of its parameters."""
    names, sorts = Names(), storage.shapes.sorts
    sorts[REAL_TIME] = EnumSort(REAL_TIME, ("time",), span=layout.span)
    time, amount = names.fresh("time", REAL_TIME), names.fresh("amount", INT)
    slow_gain, fast_gain = (arithmetic("*", amount, Number(rate)) for rate in layout.rates)
    fast: list[tuple[Sort, Var]] = []
    updates = []
    for role, clock in zip(roles, layout.clocks, strict=True):
        (node,) = _formals(clock, names)
        is_fast: Term = FALSE
        if slow_gain != fast_gain:
            nodes = types.SetType(role.type)
            chosen = names.fresh(f"fast_{node.sort}", BOOL if role.single else set_sort(nodes))
            fast.append((node.sort, chosen))
            is_fast = chosen
            if not role.single:
                member = set_member(nodes)
                sorts.setdefault(chosen.sort, SetSort(chosen.sort, member, Leaf(node.sort)))
                is_fast = Apply(member, (node, chosen))
        later = arithmetic("+", Apply(clock, (node,)), ite(is_fast, fast_gain, slow_gain))
        updates.append(Update(clock, (node,), later))
    close = conjunction(formula for _, formula in layout.within_skew(layout.clocks))
    by_clock = {update.symbol: update for update in updates}
    stays_close = after_updates(rename(close, names.again, {}), by_clock, names)
    return Action(
        name=f"{REAL_TIME}.tick",
        role=REAL_TIME.name,
        handler="tick",
        node=time,
        trigger=Ticked(amount, tuple(fast)),
        choices=(),
        contents=(),
        parameters=(time, amount, *(variable for _, variable in fast)),
        guard=conjunction((at_most(ONE, amount), stays_close)),
        updates=tuple(updates),
        assertions=(),
        span=layout.span,
    )


def _timed(
    protocol: checked.Protocol,
    layout: ClockLayout,
    role: checked.Role,
    deadlines: Sequence[Symbol],
    action: Action,
) -> Action:
    """Return an action of a role with its effect on deadlines; a timeout waits for its own."""
    names, trigger, node = unused_names(action), action.trigger, action.node
    guard, effects, updates = action.guard, action.effects, list(action.updates)
    for timer, symbol in zip(role.timers, deadlines, strict=True):
        if isinstance(trigger, TimedOut) and trigger.timer == timer.name:
            fields = [field.variables for field in trigger.fields]
            deadline = names.fresh("deadline", INT)
            armed = Apply(symbol, (node, *(v for field in fields for v in field), deadline))
            due = exists((deadline,), conjunction((armed, at_most(deadline, layout.reading(node)))))
            guard, effects = conjunction((due, guard)), (firing(timer.name, fields), *effects)
        formals = _formals(symbol, names)
        row = Apply(symbol, formals)
        if isinstance(trigger, Crashed) or action.loses_timers:
            value = conjunction((row, negation(equal(formals[0], node))))
        else:
            value = deadline_after(row, node, due_at(protocol.clocks, node, timer), effects, names)
        if value != row and not action.raises:
            updates.append(Update(symbol, formals, value))
    return replace(action, guard=guard, updates=tuple(updates))


def _ignored_timeouts(
    storage: Storage,
    protocol: checked.Protocol,
    role: checked.Role,
    timers: Sequence[TimerLayout],
    actions: Sequence[Action],
) -> list[Action]:
    """Return the actions in which a timer fires and no handler accepts the timeout."""
    found = []
    for timer in role.timers:
        handlers = [
            action
            for action in actions
            if isinstance(action.trigger, TimedOut)
            and action.trigger.timer == timer.name
            and not action.raises
        ]
        names = unused_names(*handlers)
        node = names.fresh("self", Sort(role.type.name))
        scope = HandlerScope(storage, names, role.type.name, node)
        ignored = tuple(checked.IgnorePattern(field.type) for field in timer.fields)
        fields, _ = bind_fields(scope, timer.fields, ignored, source="timer")
        phase = scope.now.get(storage.phase(role.type.name))
        if isinstance(phase, Scalar):
            scope.guard.append(equal(phase.term, Element("Up", phase.term.sort)))
        columns = tuple(v for field in fields for v in field.variables)
        takers = [*_takers(handlers, node, columns, scope.guard)]
        if any(taker.guard == TRUE for taker, _ in takers):
            continue
        blocked = [disabled(scope, taker, given) for taker, given in takers]
        found.append(
            Action(
                name=f"{role.type.name}.skip_timeout_{timer.name}",
                role=role.type.name,
                handler=f"skip_timeout_{timer.name}",
                node=node,
                trigger=TimedOut(timer.name, fields),
                choices=tuple(scope.choices),
                contents=(),
                parameters=tuple(scope.parameters),
                guard=conjunction((*scope.guard, well_typed(scope.choices), *blocked)),
                updates=(),
                assertions=(),
                span=timer.span,
                arming=tuple(scope.effects.arming(timers, (timer.name, columns))),
            )
        )
    return found


def _takers(
    handlers: Sequence[Action], node: Var, columns: Sequence[Var], known: Sequence[Term]
) -> Iterator[tuple[Action, dict[Var, Var]]]:
    """Yield the takers of a timeout without the `known` conjuncts, each with its inputs."""
    for taker in (taker for handler in handlers for taker in handler.takers):
        assert isinstance(taker.trigger, TimedOut)
        own = (taker.node, *(v for field in taker.trigger.fields for v in field.variables))
        given = dict(zip(own, (node, *columns), strict=True))
        parts = (p for p in conjuncts(taker.guard) if substitute(p, given) not in known)
        yield replace(taker, guard=conjunction(parts)), given
