"""Instruments a model with labels for its fairness conditions.

An *event* is the delivery of a message, the firing of a timer, or a node's start or recovery. The
labelled model has further relations, false in every state, that only steps set. They say which
event a step `took`, and which it `sent`, even if that was sent before. Further actions change
nothing else, and only say which events `can` be taken in a state, and whether the two formulas of
an `eventually` hold. So the native engine and the evaluator get the labels as bits of a successor.

Timers behave as in generated code: they run from when they are armed until they fire, are disarmed,
or their node crashes. Restarting a timer *sends* it, which `arm … if idle` does not. A timer that
fires when no handler accepts it is gone.

An event that is accepted, except that the instance lacks a value (see `Action.takers`), counts as
enabled. No step takes it, so no cycle is fair to it, and it is one of the instance's `lacks`. If
other answers or picks take the same event without that value, the step that lacks it has an event
of its own, which is never taken (see `_lacking`).

The delivery of a reliable message is awaited, like a timer; see `links`. So is a request that the
property calls fair. For a fair question, see `answers`, and for calls, `calls`.

Steps without a fairness condition have no event: other requests, crashes, steps of faulty nodes,
and the roles and timers that the property lists after `without`. If such a step needs a greater
value, it gets an event that is never awaited, so that an instance without one is reported as open.

A step that would store a value outside the instance's ranges is not taken either. Its events stay
enabled, so no cycle that omits them is fair, and its state is marked with the event `_BEYOND`.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from dataclasses import replace as changed
from itertools import islice
from typing import Final

from msgspec.structs import replace

from accordant.finite import needed_sorts
from accordant.finite.domains import (
    assume,
    blocked,
    collection_sorts,
    computed_sorts,
    has_integers,
    new_positions,
    unblocked,
)
from accordant.finite.steps import (
    after_questions,
    asks,
    enabling,
    event_inputs,
    refused,
    same_event,
)
from accordant.model.answers import answers_in
from accordant.model.formulas.forms import numbered, rename
from accordant.model.layout import leaves
from accordant.model.slicing import relevant
from accordant.model.sorts import SetSort
from accordant.model.system import (
    Action,
    Crashed,
    Eventuality,
    FieldParameters,
    Forged,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Ticked,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    negation,
    symbols_of,
)
from accordant.modelcheck.executions import formals as _formals
from accordant.modelcheck.executions import lost_timers, with_arming
from accordant.modelcheck.liveness.fairness.answers import WITH_OPTION, answered, with_refusals
from accordant.modelcheck.liveness.fairness.budget import Budget
from accordant.modelcheck.liveness.fairness.calls import OUTCOMES, CallStep, call_step
from accordant.modelcheck.liveness.fairness.draws import holders, occurs, recyclable, recycled
from accordant.modelcheck.liveness.fairness.links import (
    deliveries,
    link_of,
    must_advance,
    sends_on,
    stalls,
    stays_up,
    undelivered,
    with_links,
)
from accordant.modelcheck.liveness.fairness.picks import orders, other_pick
from accordant.modelcheck.liveness.fairness.reductions import (
    keeps_all_executions,
    leaves_out_executions,
)

GROUPS: Final = ("can", "took", "sent")
"""The three labels of each event, in the order of their bits."""

CHOICES: Final = "choices of"
"""Begins the names of the events in which one way to take a required event lacks a value."""

COPY: Final = "copy of"
"""Begins the names of the events that only limit the duplicates of a message."""

REPEATED: Final = "repeated call"
"""Begins the names of the events that an unknown outcome takes and an answer sends."""


@dataclass(frozen=True, slots=True)
class Event:
    """A family of events, one for each row of `columns`.

    `history`: the relation of the sent messages, or of the armed timers; None for a start or
    recovery. `awaited`: whether it must be taken even if it is not sent again. `finite`: whether it
    is taken infinitely often only if it is sent infinitely often.
    """

    name: str
    columns: tuple[Sort, ...]
    history: Symbol | None = None
    awaited: bool = True
    finite: bool = False

    def symbol(self, group: str) -> Symbol:
        """Return the relation for one of the `GROUPS`."""
        return Symbol(f"{group} {self.name}", self.columns, BOOL, mutable=True)


_BEYOND: Final = Event("beyond the range", (), awaited=False)
"""The first event of a model with `has_ranges`. It is set by whatever builds the state graph."""


FULL: Final = Event("full link", (), awaited=False)
"""Enabled wherever a full link blocks a step, whose own events stay enabled too."""

IN_RANGE: Final = Symbol("in the range", (INT,), BOOL, mutable=False)
"""The integers of an instance, for which alone the formulas of a property are evaluated."""


def in_range(sort: Sort) -> Symbol:
    """Return the same as `IN_RANGE` for any computed sort."""
    return IN_RANGE if sort == INT else Symbol(f"in the range of {sort}", (sort,), BOOL, False)


def has_ranges(model: Model) -> bool:
    """Whether a model has integers, lists or maps."""
    return has_integers(model) or bool(collection_sorts(model))


@dataclass(frozen=True, slots=True)
class Labelled:
    """The model with labels.

    Its first actions are steps: those of the model itself, and crashes and timeouts that change
    nothing but timers. `lasts`: for each, whether it can be taken infinitely often. `lacks`: for
    each further action, the sorts of which the instance may lack a value. `kept`: the cone of
    influence of the labels, whose own bits come last. `always`: whether the goal has to last.
    `monotone`: see `Labels`.
    """

    model: Model
    events: tuple[Event, ...]
    before: Symbol
    after: Symbol
    lasts: tuple[bool, ...]
    lacks: tuple[tuple[Sort, ...], ...]
    kept: frozenset[Symbol]
    always: bool = False
    monotone: frozenset[Symbol] = frozenset()

    @property
    def actions(self) -> int:
        """How many actions are steps."""
        return len(self.lasts)

    @property
    def labels(self) -> tuple[Symbol, ...]:
        """The relations that only steps set, in the order of their bits."""
        of_events = (event.symbol(group) for group in GROUPS for event in self.events)
        return (*of_events, self.before, self.after)


@dataclass(frozen=True, slots=True)
class Taking:
    """That an action takes the `event` with this row of `terms`, where `condition` holds."""

    event: Event
    terms: tuple[Term, ...]
    condition: Term

    def says(self, group: str) -> Update:
        """Return the update that sets one label of this event, and of no other."""
        formals = _formals(self.event.columns)
        same = (equal(f, term) for f, term in zip(formals, self.terms, strict=True))
        value = conjunction((self.condition, *same))
        return Update(self.event.symbol(group), formals, value)


@leaves_out_executions("only with a budget; see `left_out.budgets`")
def labelled(model: Model, eventuality: Eventuality, budget: Budget | None = None) -> Labelled:
    """Return the model with labels for the fairness conditions of a claim."""
    if budget is not None:
        model = budget.bounded(model)
    model = with_links(replace(model, actions=tuple(with_timers(model))), eventuality)
    model = with_refusals(model, eventuality.fair)
    if budget is not None:  # after the refusals, or a spent budget would count as one
        model = budget.with_few_duplicates(model)
    taken, enabled, given = (dict[str, tuple[Taking, ...]]() for _ in range(3))
    for action in model.actions:
        if (step := call_step(model, action)) is not None:
            shown, taken[action.name], given[action.name] = _of_call(
                model, eventuality, action, step
            )
            enabled[action.name] = _enabled(model, eventuality, action, shown)
            continue
        own = tuple(events_of(model, eventuality, action))
        enabled[action.name] = _enabled(model, eventuality, action, own)
        taken[action.name] = (
            own if any(one.event.finite for one in own) else (*own, *_copies(model, action))
        )
    asked = with_labels(model, eventuality, taken, enabled, given=given)
    return with_recycling(model, eventuality, asked)


@keeps_all_executions("a draw ends the fairness that is owed to unused values")
def with_recycling(model: Model, claim: Eventuality, asked: Labelled) -> Labelled:
    """Return the labelled form of a model with its fresh values recycled; see `draws`.

    A call with a recycled value repeats no earlier one. So a draw sends the finite events of all
    values that are not in use.
    """
    named = [variable.sort for variable in claim.variables]
    for action in model.actions:
        if isinstance(action.trigger, Requested) and action.trigger.request in claim.fair:
            named += (variable.sort for variable in event_inputs(action))
    questions = {f"{a.role}.ask {name}" for a in model.actions for name in claim.fair}
    for event in asked.events:
        named += event.columns if event.name.partition(WITH_OPTION)[0] in questions else ()
    if not (used := recyclable(model, (claim.before, claim.after), named)):
        return asked
    whole, sorts = asked.model, {symbol.arguments[0] for symbol in used}
    kept = holders(whole, asked.labels, (*used, *asked.labels))

    def excusing(action: Action) -> Action:
        updates = {update.symbol: update for update in action.updates}
        for event in (e for e in asked.events if e.name.startswith(REPEATED)):
            symbol, row = event.symbol("sent"), _formals(event.columns)
            old = updates.get(symbol, Update(symbol, row, FALSE))
            free = (negation(occurs(whole, kept, v)) for v in row if v.sort in sorts)
            updates[symbol] = replace(old, value=disjunction((old.value, *free)))
        return replace(action, updates=tuple(updates.values()))

    actions = (excusing(a) if any(v.sort in sorts for v in a.fresh) else a for a in whole.actions)
    return changed(
        asked,
        model=recycled(replace(whole, actions=tuple(actions)), used, kept),
        kept=asked.kept.difference(used),
        monotone=frozenset(s for s in asked.monotone if sorts.isdisjoint(s.arguments)),
    )


@keeps_all_executions("no step reads a label")
def with_labels(
    model: Model,
    eventuality: Eventuality,
    taken: Mapping[str, Sequence[Taking]],
    enabled: Mapping[str, Sequence[Taking]],
    flags: Mapping[Event, Term] = {},
    given: Mapping[str, Sequence[Taking]] = {},
) -> Labelled:
    """Return the model with the events that each action, by name, has `taken` and shows `enabled`.

    Other actions get no labels, and are in no cycle. `flags` are enabled where their formulas hold.
    `given` are events without a history that actions send.
    """
    marked = (*taken.values(), *enabled.values(), *given.values())
    counted = [action for action in model.actions if action.name in taken]
    answers = {a.name: list(answered(counted, a, eventuality.fair)) for a in counted}
    questions = {
        one.name: Event(one.name, one.columns, awaited=False, finite=True)
        for found in answers.values()
        for one in found
    }
    events = (*_first_events(model), *dict.fromkeys(one.event for found in marked for one in found))
    stalled = {Event(s.name, s.arguments, awaited=False): s for s in stalls(model)}
    lacking = {a.name: _lacking(model, counted, a, enabled[a.name]) for a in counted}
    choices = dict.fromkeys(event for found in lacking.values() for event, _ in found)
    events += (*stalled, *questions.values(), *flags, *choices)
    events += (FULL,) * (model.positions is not None)
    computed = computed_sorts(model)
    inside = [Apply(in_range(v.sort), (v,)) for v in eventuality.variables if v.sort in computed]
    model = replace(model, symbols=(*model.symbols, *dict.fromkeys(a.symbol for a in inside)))
    columns = tuple(variable.sort for variable in eventuality.variables)
    before, after = (Symbol(name, columns, BOOL, mutable=True) for name in ("before", "after"))
    actions, further, lacks = [], [], list[tuple[Sort, ...]]()
    others = [action for action in model.actions if action.name not in taken]
    for action in model.actions:
        if action.name not in taken:
            actions.append(replace(after_questions(others, action), assertions=()))
            continue
        step = after_questions(counted, action)
        can = tuple(one.says("can") for one in enabled[action.name])
        labels = [*can, *(one.says("took") for one in taken[action.name])]
        labels += _sent(action, events)
        labels += (one.says("sent") for one in given.get(action.name, ()))
        for one in answers[action.name]:
            labels.append(Update(questions[one.name].symbol("took"), one.row, one.asked))
            labels.append(Update(questions[one.name].symbol("sent"), one.row, one.given))
        for event in stalled:
            sender, receiver = ends = _ends(event)
            if (sends := sends_on(model, action, sender, receiver)) != FALSE:
                labels.append(Update(event.symbol("sent"), ends, sends))
        actions.append(replace(step, updates=(*action.updates, *labels), assertions=()))
        if new_positions(model, action):
            waiting = blocked(model, action)
            full = Update(FULL.symbol("can"), (), TRUE)
            further.append(_label_only(waiting, waiting.name, (*can, full)))
            lacks.append(())
        free = unblocked(model, action)
        sorts = _may_lack(model, action)
        if can and sorts:
            for taker in replace(free, assumption=TRUE).takers:
                further.append(_label_only(taker, taker.name, can))
                lacks.append(sorts)
        for event, taker in lacking[action.name]:
            flag = Update(event.symbol("can"), (), TRUE)
            further.append(_label_only(taker, f"{taker.name} with these choices", (flag,)))
            lacks.append(sorts)
    for event, symbol in stalled.items():  # enabled and never taken: sending on for ever is unfair
        ends = _ends(event)
        can, forged = (Taking(event, ends, TRUE).says("can"),), Forged("", ends[1].sort, None, ())
        guard, role = Apply(symbol, ends), ends[1].sort.name
        further.append(Action(event.name, role, "", ends[1], forged, (), (), ends, guard, can, ()))
        lacks.append(())
    every = (event.symbol(group) for group in GROUPS for event in events)
    flagged = {event.symbol("can"): formula for event, formula in flags.items()}
    look = (
        *(Update(s, _formals(s.arguments), flagged.get(s, FALSE)) for s in every),
        Update(before, eventuality.variables, conjunction((*inside, eventuality.before))),
        Update(after, eventuality.variables, conjunction((*inside, eventuality.after))),
    )
    armed = [timer.armed for timer in model.timers if timer.armed not in model.symbols]
    whole = _with_look(model, armed, (*actions, *further), look)
    kept = relevant(whole, (update.symbol for update in look))
    lasts = tuple(a.name in taken and not isinstance(a.trigger, Crashed) for a in actions)
    return Labelled(whole, events, before, after, lasts, (*lacks, ()), kept, eventuality.always)


def _ends(link: Event) -> tuple[Var, Var]:
    return Var("link sender", link.columns[0]), Var("link receiver", link.columns[1])


def _first_events(model: Model) -> tuple[Event, ...]:
    return (_BEYOND,) * has_ranges(model)


def _lacking(
    model: Model, actions: Sequence[Action], action: Action, events: Sequence[Taking]
) -> list[tuple[Event, Action]]:
    """Return an event for the choices with which code takes a step, but the instance cannot.

    It is enabled where one of the actions is. Without answers and picks the step's own `events`
    show this, since there is no other way to take them.
    """
    free = replace(unblocked(model, action), assumption=TRUE)
    chosen = [v for choice in free.choices for v in choice.variables if v not in free.fresh]
    earlier = [one for one in actions[: actions.index(action)] if same_event(one, action)]
    if not (events and _may_lack(model, action) and (chosen or any(map(asks, earlier)))):
        return []
    required = any(one.event.awaited or one.event.history is not None for one in events)
    name = f"{CHOICES} {action.name}"
    event = Event(name if required else f"optional {name}", (), awaited=False)
    given = {free.node, *event_inputs(free), *chosen}
    there = enabling(free, [p for p in free.parameters if p not in given])
    lacks = negation(rename(there, numbered("lacking "), {}))
    takers = (replace(one, guard=conjunction((one.guard, lacks))) for one in free.takers)
    return [(event, refused(earlier, refused(earlier, one), asking=False)) for one in takers]


def waits(claim: Eventuality, action: Action) -> bool:
    """Whether a step waits, by an `assume`, for answers that the application need never give."""
    return not answers_in(action, action.assumption).issubset(claim.fair)


def _enabled(
    model: Model, claim: Eventuality, action: Action, taken: tuple[Taking, ...]
) -> tuple[Taking, ...]:
    """Return the events that are enabled wherever the action is."""
    # Unless an `assume` waits for an answer, some step takes the event, if only to ignore it.
    if taken and not waits(claim, action):
        return taken
    if not needed_sorts(model, unblocked(model, action)):
        return ()
    event = Event(f"optional {action.name}", (action.node.sort,), awaited=False)
    return (Taking(event, (action.node,), TRUE),)


@keeps_all_executions("no step reads a label")
def looked_at(model: Model, formula: Term, lasts: Sequence[bool]) -> Labelled:
    """Return the model with labels that say where a formula holds.

    Its only event is a step with a `pick` that generated code would not make. Timers fire at any
    time. `lasts`: see `Labelled`.
    """
    before, after = (Symbol(name, (), BOOL, mutable=True) for name in ("before", "after"))
    event = Event("another pick", (), awaited=False)
    events = (*_first_events(model), event)
    unset = (Update(one.symbol(group), (), FALSE) for group in GROUPS for one in events)
    look = (*unset, Update(before, (), formula), Update(after, (), FALSE))
    actions = []
    for action in model.actions:
        label = Update(event.symbol("took"), (), other_pick(action))
        step = after_questions(model.actions, action)
        actions.append(replace(step, updates=(*action.updates, label), assertions=()))
    model = replace(model, symbols=(*model.symbols, *orders(model)))
    whole = _with_look(model, (), actions, look)
    kept = relevant(whole, (update.symbol for update in look))
    return Labelled(whole, events, before, after, tuple(lasts), ((),), kept)


@keeps_all_executions("it only adds an action that sets labels")
def _with_look(
    model: Model, symbols: Sequence[Symbol], actions: Sequence[Action], look: tuple[Update, ...]
) -> Model:
    """Return the model with further symbols, false at first, and an action that sets `look`."""
    nobody = Var("self", BOOL)
    forged = Forged("", BOOL, None, ())
    last = Action("look", "", "look", nobody, forged, (), (), (), TRUE, look, ())
    new = (*symbols, *(update.symbol for update in look))
    return replace(
        model.without_instances,
        symbols=(*model.symbols, *new),
        initial=(
            *model.initial,
            *(Update(symbol, _formals(symbol.arguments), FALSE) for symbol in new),
        ),
        actions=(*actions, last),
        properties=(),
    )


def _label_only(action: Action, name: str, updates: tuple[Update, ...]) -> Action:
    """Return an action that only sets labels. No handler has priority over it."""
    return replace(
        action,
        name=name,
        trigger=Forged("", Sort(action.role), None, ()),
        choices=(),
        updates=updates,
        assertions=(),
        assumption=TRUE,
        sets=TRUE,
        fresh=(),
        above=TRUE,
    )


def _may_lack(model: Model, action: Action) -> tuple[Sort, ...]:
    """Return the sorts of the values and sets that a step may lack, apart from room on links."""
    members = {d.member: d.sort for d in model.sorts_of(SetSort)}
    sets = (members[symbol] for symbol in symbols_of(action.sets) if symbol in members)
    return tuple(dict.fromkeys((*needed_sorts(model, unblocked(model, action)), *sets)))


# --- timers ------------------------------------------------------------------------------------


def with_timers(model: Model) -> Iterator[Action]:
    """Yield the actions with the state of the timers, and the steps that change only that."""
    by_role = {
        timer.role: [t for t in model.timers if t.role == timer.role] for timer in model.timers
    }
    crashing = {action.role for action in model.actions if isinstance(action.trigger, Crashed)}
    actions = [with_arming(model, action) for action in model.actions]
    yield from actions
    for role, timers in by_role.items():
        node = Var("self", role)
        first = next((action for action in model.actions if action.role == role.name), None)
        if first is None:
            continue
        if timers[0].crashes and role.name not in crashing:
            lost = tuple(lost_timers(timers, node))
            yield _plain(first, f"{role}.crash", Crashed(), (node,), TRUE, lost)
        for timer in timers:
            formals = _formals(timer.armed.arguments)
            row = (node, *(Var(f"field {n}", f.sort) for n, f in enumerate(formals[1:])))
            columns = iter(row[1:])
            widths = [len(leaves(shape)) for shape in timer.fields]
            fields = tuple(FieldParameters(tuple(islice(columns, width))) for width in widths)
            same = conjunction(equal(f, v) for f, v in zip(formals, row, strict=True))
            gone = conjunction((Apply(timer.armed, formals), negation(same)))
            trigger = TimedOut(timer.name, fields)
            updates = (Update(timer.armed, formals, gone),)
            armed = Apply(timer.armed, row)
            ignoring = _plain(first, f"{role}.ignore_{timer.name}", trigger, row, armed, updates)
            yield refused(actions, ignoring)


def _plain(
    like: Action,
    name: str,
    trigger: TimedOut | Crashed,
    parameters: tuple[Var, ...],
    guard: Term,
    updates: tuple[Update, ...],
) -> Action:
    """Return an action of the role of another one."""
    handler = name.partition(".")[2]
    return Action(
        name, like.role, handler, parameters[0], trigger, (), (), parameters, guard, updates, ()
    )


# --- events ------------------------------------------------------------------------------------


def events_of(model: Model, eventuality: Eventuality, action: Action) -> Iterator[Taking]:
    """Yield the events that an action takes, if fairness applies to them."""
    if action.role in eventuality.without:
        return
    faulty = [b.faulty for b in model.byzantine if b.role.name == action.role]
    correct = conjunction(negation(Apply(symbol, (action.node,))) for symbol in faulty)
    history: Symbol | None = None
    match action.trigger:
        case Received():
            for one in _deliveries(model, eventuality, action, action.trigger):
                yield Taking(one.event, one.terms, conjunction((correct, one.condition)))
            return
        case TimedOut(timer=timer) if timer in eventuality.without:
            return
        case TimedOut(timer=timer, fields=fields):
            name, variables = f"timeout {timer}", [v for field in fields for v in field.variables]
            (history,) = (
                t.armed for t in model.timers if (t.name, t.role) == (timer, action.node.sort)
            )
        case Started():
            name, variables = "start", []
        case Recovered():
            name, variables = "recover", []
        case Requested(request=request) if request in eventuality.fair:
            name, variables = f"request {request}", event_inputs(action)
        case Requested() | Crashed() | Forged() | Ticked():
            return
    terms = (action.node, *variables)
    columns = tuple(variable.sort for variable in terms)
    yield Taking(Event(f"{action.role}.{name}", columns, history), terms, correct)


def call_event(step: CallStep, outcome: str, condition: Term = TRUE) -> Taking:
    """Return the event in which a task's call has one of the `OUTCOMES`."""
    name, row = f"{step.site.role}.{step.site.task} {outcome}", step.awaits.arguments
    return Taking(Event(name, step.awaits.symbol.arguments), row, condition)


def _of_call(
    model: Model, claim: Eventuality, action: Action, step: CallStep
) -> tuple[tuple[Taking, ...], tuple[Taking, ...], tuple[Taking, ...]]:
    """Return the events that a step of a call shows as enabled, takes and sends."""
    site, outcome, owed = step.site, step.outcome, stays_up(model, step.caller, claim.without)
    served = site.service not in claim.without
    if owed == FALSE or outcome == "delayed" or (outcome == "runs" and not served):
        return (), (), ()
    own = (call_event(step, outcome, owed),)
    if outcome == "runs":
        return own, own, ()
    ends = tuple(call_event(step, one, owed) for one in OUTCOMES)
    (request,) = (one for one in model.requests if one.name == site.unknown)
    trigger = action.trigger
    assert isinstance(trigger, Requested)
    call = replace(action, trigger=replace(trigger, fields=trigger.fields[: len(request.fields)]))
    row = (action.node, *event_inputs(call))
    event = Event(f"{REPEATED} {site.call}", tuple(v.sort for v in row), None, False, finite=True)
    again = (Taking(event, row, owed),) * served
    return (own, ends, again) if outcome == "answered" else (own, (*ends, *again), ())


def _deliveries(
    model: Model, claim: Eventuality, action: Action, trigger: Received
) -> Iterator[Taking]:
    """Yield the events of what a handler receives."""
    link = link_of(model, action)
    owed = stays_up(model, trigger.sender, claim.without)
    reliable, order = (link.reliable and owed != FALSE, link.order) if link else (False, "any")
    if order == "fifo":
        ends = (trigger.sender, action.node)
        if (due := conjunction((owed, must_advance(model, *ends)))) != FALSE:
            sorts = (trigger.sender.sort, action.node.sort)
            yield Taking(Event(f"link from {sorts[0]} to {sorts[1]}", sorts), ends, due)
        if reliable:
            return
    for history, row, condition in deliveries(model, action):
        name, columns = f"{history.name} at {action.role}", tuple(term.sort for term in row)
        if reliable and order == "any":
            condition = conjunction((condition, undelivered(history, row)))
        if reliable:
            yield Taking(Event(name, columns), row, conjunction((owed, condition)))
        else:
            yield Taking(Event(name, columns, history, False, finite=True), row, condition)


def _copies(model: Model, action: Action) -> Iterator[Taking]:
    """Yield events that only limit the duplicates of a message, where fair loss does not apply."""
    link = link_of(model, action)
    if isinstance(action.trigger, Received) and (link is None or link.order == "any"):
        for history, row, condition in deliveries(model, action):
            name, columns = f"{COPY} {history.name} at {action.role}", tuple(t.sort for t in row)
            yield Taking(Event(name, columns, history, False, finite=True), row, condition)


def _sent(action: Action, events: Sequence[Event]) -> Iterator[Update]:
    """Yield the updates that say what an action sends, whether it was sent before or not."""
    for event in events:
        for update in action.restarts if event.awaited else action.updates:
            if event.history == update.symbol:
                rows = Apply(update.symbol, update.formals)
                value = assume(update.value, rows, False)
                receiver = _formals(event.columns)[len(update.formals) :]
                yield Update(event.symbol("sent"), (*update.formals, *receiver), value)
