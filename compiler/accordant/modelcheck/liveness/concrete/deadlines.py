"""Clocks for a model that has none, so that its timers can fire within their declared delays."""

from msgspec.structs import replace

from accordant.finite.domains import Structure
from accordant.finite.steps import event_inputs, initial_structure
from accordant.model.clocks import NANOSECONDS, REAL_TIME, ClockLayout, Ticked, TimerLayout
from accordant.model.formulas.forms import instantiate
from accordant.model.formulas.pending import same_row
from accordant.model.sorts import EnumSort, IntegerSort
from accordant.model.system import Action, Model, TimedOut, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Number,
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
from accordant.modelcheck.executions import formals, replay
from accordant.modelcheck.liveness.fairness import leaves_out_executions, with_timers
from accordant.verdict import Step, Trace

_DEADLINE = Var("the deadline", INT)


@leaves_out_executions("it only serves to refute")
def with_deadlines(model: Model) -> Model:
    """Return a model whose timers fire only while they are armed, and not before their delays."""
    roles = [role for role, _ in model.role_sorts()]
    clocks = tuple(Symbol(f"clock {r}", (r,), INT, True, 0, "clock", "now", r.name) for r in roles)
    layout = ClockLayout((0, 1), NANOSECONDS, clocks, tuple(map(_deadlines, model.timers)))
    timers = (*(timer.armed for timer in model.timers), *layout.deadlines)
    integers = () if model.sorts_of(IntegerSort) else (IntegerSort(),)
    return replace(
        model,
        sorts=(*model.sorts, *integers, EnumSort(REAL_TIME, ("time",))),
        symbols=(*model.symbols, *timers, *clocks),
        initial=(
            *model.initial,
            *(Update(symbol, formals(symbol.arguments), FALSE) for symbol in timers),
            *(Update(symbol, formals(symbol.arguments), ZERO) for symbol in clocks),
        ),
        actions=(*(_timed(model, layout, one) for one in with_timers(model)), _tick(layout)),
        clocks=layout,
    )


def without_ticks(model: Model, trace: Trace) -> Trace | None:
    """Return an execution of `with_deadlines(model)` as one of the model."""
    first = trace.states[0]
    own = set(model.symbols)
    rigid = Structure(
        {one.sort: first.carriers[one.sort] for one in model.sorts},
        {symbol: rows for symbol, rows in first.relations.items() if symbol in own},
        {symbol: table for symbol, table in first.functions.items() if symbol in own},
    )
    actions = {action.name: action for action in model.actions}
    steps = [
        # A step that changes nothing but timers changes nothing in the model.
        Step(actions.get(action.name) or replace(action, guard=TRUE, updates=()), arguments)
        for action, arguments in ((step.action, step.arguments) for step in trace.steps)
        if not isinstance(action.trigger, Ticked)
    ]
    return replay(model, initial_structure(model, rigid), steps)


def _deadlines(timer: TimerLayout) -> Symbol:
    name = f"deadline {timer.role}.{timer.name}"
    columns = (*timer.armed.arguments, INT)
    return Symbol(name, columns, BOOL, True, 1, "deadline", timer.name, timer.role.name)


def _timed(model: Model, layout: ClockLayout, action: Action) -> Action:
    """Return an action with its effect on deadlines; a timeout waits for its own."""
    guard = action.guard
    updates = list(action.updates)
    for timer in (timer for timer in model.timers if timer.role == action.node.sort):
        symbol = layout.deadline_of(timer)
        now = layout.reading(action.node)
        row = formals(timer.armed.arguments)
        ended = [_at(one, row) for one in action.restarts if one.symbol == timer.armed]
        if isinstance(action.trigger, TimedOut) and action.trigger.timer == timer.name:
            fired = (action.node, *event_inputs(action))
            is_due = conjunction((Apply(symbol, (*fired, _DEADLINE)), at_most(_DEADLINE, now)))
            guard = conjunction((exists((_DEADLINE,), is_due), guard))
            ended.append(same_row(row, fired))
        for arming in (one for one in action.updates if one.symbol == timer.armed):
            runs_on = conjunction((Apply(timer.armed, row), negation(disjunction(ended))))
            new = equal(_DEADLINE, arithmetic("+", now, Number(timer.delay[0])))
            value = ite(runs_on, Apply(symbol, (*row, _DEADLINE)), new)
            updates.append(
                Update(symbol, (*row, _DEADLINE), conjunction((_at(arming, row), value)))
            )
    return replace(action, guard=guard, updates=tuple(updates))


def _at(update: Update, row: tuple[Var, ...]) -> Term:
    return instantiate(update.value, dict(zip(update.formals, row, strict=True)))


def _tick(layout: ClockLayout) -> Action:
    time = Var("time", REAL_TIME)
    amount = Var("amount", INT)
    updates = tuple(
        Update(clock, row, arithmetic("+", Apply(clock, row), amount))
        for clock in layout.clocks
        for row in (formals(clock.arguments),)
    )
    return Action(
        name=f"{REAL_TIME}.tick",
        role=REAL_TIME.name,
        handler="tick",
        node=time,
        trigger=Ticked(amount, ()),
        choices=(),
        contents=(),
        parameters=(time, amount),
        guard=at_most(ONE, amount),
        updates=updates,
        assertions=(),
    )
