"""Lowering: a checked protocol becomes a model.

One handler becomes one action (`handlers`), one formula one term (`expressions`); `storage`
says where everything is kept. What is added here: the guard that a handler's event brings
with it, the action by which a node crashes, and the initial state.

Starting and recovering. A role with a handler for `start` or `recover` has a phase. Its nodes
begin in `Fresh` if there is a start handler, which takes them to `Up`; a crash takes them to
`Down` if there is a recover handler, which takes them back to `Up`; and every other step
needs `Up`. A role with neither has no phase: a crash then is the restart as well. Where no start
(or recover) handler is enabled the event is ignored, like any other, and the node is up all the
same: that is an action too, `skip_start` (or `skip_recover`). Without it the model would have
nodes stand still that in truth go on. A node of a role that `stops` is `Down` for ever once it
has crashed; its variables stay what they were, for formulas that speak of what it did.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from functools import cached_property
from typing import Literal, assert_never

from msgspec.structs import astuple, replace

from accordant.diagnostics import Code, Diagnostic, Span, SpecError
from accordant.lower.actions.events import bind_fields
from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.actions.limits import limit_size, too_large
from accordant.lower.actions.obligations import raising_actions
from accordant.lower.actions.sharing import NeedsSharing
from accordant.lower.actions.unhandled_events import skip_actions, yielding
from accordant.lower.claims.linearization_points import with_marks
from accordant.lower.claims.objects import with_objects
from accordant.lower.claims.scenarios import lower_scenario
from accordant.lower.claims.temporal import with_histories
from accordant.lower.claims.temporal_symbols import history_relation
from accordant.lower.environment.clock_terms import firing
from accordant.lower.environment.clocks import with_clocks
from accordant.lower.environment.forgeries import forgeries
from accordant.lower.environment.links import with_links
from accordant.lower.environment.time_bounds import with_time_bounds
from accordant.lower.state.axioms import sort_axioms
from accordant.lower.state.defaults import initial_value
from accordant.lower.state.membership import without_unused_sorts
from accordant.lower.state.parameters import parameter_axioms
from accordant.lower.state.storage import Storage, build_storage, relative_quorums
from accordant.lower.state.thresholds import (
    lower_condition,
    lower_fact,
    lower_faults,
    lower_quorum,
    lower_relative_quorum,
)
from accordant.lower.state.updates import define
from accordant.lower.terms.expressions import Scope, recorded
from accordant.lower.terms.option_contents import eliminated
from accordant.lower.terms.values import (
    Names,
    Scalar,
)
from accordant.model import system
from accordant.model.clocks import armed_symbol
from accordant.model.formulas.forms import uniqueness
from accordant.model.formulas.substitute import substitute
from accordant.model.formulas.tags import padding_axioms
from accordant.model.layout import (
    RoleLayout,
    SignatureLayout,
    leaves,
    symbols_in,
)
from accordant.model.system import (
    Action,
    Axiom,
    Model,
    Trigger,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Sort,
    Term,
    Var,
    conjunction,
    equal,
    free_among,
    negation,
)
from accordant.typecheck.code.questions import answer_keys
from accordant.typecheck.rules.active_domain import with_guards
from accordant.typecheck.tree import checked, find_nodes
lazy from accordant.model.liveness_rule import reduced


def lower(protocol: checked.Protocol) -> Model:
    """Return the model of a protocol.

    Raises `SpecError` for what only lowering can see: a value that a loop assigns without
    determining it, a handler that is too large, and a step of a proof in a wrong form.
    """
    protocol = with_marks(with_guards(protocol))
    storage = build_storage(protocol, _spoken_of(protocol))
    for definition in protocol.definitions:
        if definition.history:
            history_relation(Scope(storage, Names()), definition)
    actions: list[Action] = []
    for role in protocol.roles:
        timers, keys = _Timers(storage, role), answer_keys(role)
        own = [
            a
            for h in role.handlers
            for a in _handler_actions(storage, role, timers, h, keys.get(h.name, {}))
        ]
        last = {handler.name for handler in role.handlers if handler.fallback}
        own = [
            yielding(storage, role, a, own[:n]) if a.handler in last else a
            for n, a in enumerate(own)
        ]
        actions.extend(own)
        actions.extend(skip_actions(storage, protocol, role, [a for a in own if not a.raises]))
        crash = _crash_action(storage, protocol, role)
        if crash is not None:
            actions.append(crash)
        if any(byzantine.role == role.type for byzantine in protocol.byzantine):
            actions.extend(forgeries(storage, protocol, role))
    model = Model(
        name=protocol.name,
        imports=system.Imports(tuple(Span(source, 1, 1, 1, 1) for source in protocol.imports)),
        sorts=storage.sorts,
        symbols=storage.symbols,
        axioms=(
            *(axiom for sort in storage.sorts for axiom in sort_axioms(sort)),
            *(
                Axiom(f"{s}: one content", uniqueness(s), "option")
                for s in storage.symbols
                if s.unique and not s.mutable
            ),
            *(
                Axiom(p.name, _closed(storage, p.body), "assumption", p.span)
                for p in protocol.assumptions
            ),
            *parameter_axioms(storage, protocol),
        ),
        initial=tuple(_initial(storage, protocol)),
        actions=tuple(actions),
        properties=tuple(
            _property(storage, p.kind, p)
            for p in protocol.properties
            if p.kind in ("safety", "invariant")
        ),
        quorums=(
            *(lower_quorum(storage, quorum) for quorum in protocol.quorums),
            *(lower_relative_quorum(storage, quorum) for quorum in relative_quorums(protocol)),
        ),
        assumptions=tuple(
            system.Assumption(
                p.name,
                system.Boolean("true", ())
                if p.assumption is None
                else lower_condition(p.assumption),
                p.span,
            )
            for p in protocol.parameters
        ),
        facts=tuple(lower_fact(storage, fact) for fact in protocol.facts),
        roles=storage.roles,
        ghosts=storage.ghosts,
        messages=storage.messages,
        requests=storage.requests,
        outputs=storage.outputs,
        questions=tuple((q.name, q.span) for q in protocol.questions),
        services=tuple(role.type.name for role in protocol.roles if role.service),
        tasks=tuple(system.Task(*astuple(task)) for task in protocol.tasks),
        calls=tuple(_call_site(protocol, call) for call in protocol.calls),
        public=tuple(system.PublicOperation(*astuple(one)) for one in protocol.public),
        outlines=tuple(map(_outline, protocol.outlines)),
        draws=tuple(q.name for q in protocol.questions if q.fresh and not q.absent_from),
        row_numbers=tuple(q.name for q in protocol.questions if q.absent_from),
        settings=tuple(
            (q.name, (q.setting.low, q.setting.high)) for q in protocol.questions if q.setting
        ),
        setting_defaults=tuple(
            (q.name, q.setting.default) for q in protocol.questions if q.setting
        ),
        possibilities=tuple(
            _possibility(storage, p) for p in protocol.properties if p.kind == "possible"
        ),
        eventualities=tuple(
            _eventuality(storage, p)
            for p in protocol.properties
            if p.kind == "eventually" and not p.on_demand
        ),
        on_demand=tuple((p.name, p.span) for p in protocol.properties if p.on_demand),
        proved_on_demand=tuple(p.name for p in protocol.properties if p.on_demand and p.proof),
        scenarios=tuple(lower_scenario(storage, actions, s) for s in protocol.scenarios),
        byzantine=tuple(lower_faults(byzantine) for byzantine in protocol.byzantine),
        timers=tuple(timer for role in protocol.roles for timer in _Timers(storage, role).all),
    )
    model = with_links(storage, protocol, with_clocks(storage, protocol, model))
    model = with_objects(storage, protocol, with_histories(storage, with_time_bounds(model)))
    model = eliminated(storage.shapes, model)
    symbols = tuple(dict.fromkeys((*storage.symbols, *model.symbols)))
    model = replace(model, sorts=tuple(storage.shapes.sorts.values()), symbols=symbols)
    model = replace(model, axioms=(*model.axioms, *padding_axioms(model)))
    for claim in filter(model.lacks_recovery, model.eventualities):
        if not model.recovering:
            message = "`without recover` has no effect, since no role has `on recover`"
            help_ = "add `on recover: pass` to each role whose nodes may stay down"
            assert claim.span is not None
            raise SpecError((Diagnostic(Code.UNKNOWN_ROLE, message, claim.span, help_),))
    for claim in (one for one in model.eventualities if one.proof):
        reduced(model, claim)  # only the rule knows whether each step has the right form
    return without_unused_sorts(model) if storage.compares_sets else model


def _call_site(protocol: checked.Protocol, call: checked.CallSite) -> system.CallSite:
    *shared, _caught = astuple(call)
    service = next(role for role in protocol.roles if role.type.name == call.service)
    return replace(system.CallSite(*shared), grouped=service.group is not None)


def _outline(outline: checked.Outline) -> system.Outline:
    labels = tuple(one.label.member for one in outline.awaits)
    waiting = outline.waiting if labels else None
    return system.Outline(outline.role.name, outline.task, labels, waiting, outline.span)


def _closed(storage: Storage, body: checked.Expression) -> Term:
    return Scope(storage, Names()).formula(body)


def _property(
    storage: Storage, kind: Literal["safety", "invariant"], property_: checked.Property
) -> system.Property:
    scope = Scope(storage, Names())
    formula = scope.formula(property_.body)
    compared = tuple(scope.compared.items())
    return system.Property(kind, property_.name, formula, property_.span, compared=compared)


def _possibility(storage: Storage, property_: checked.Property) -> system.Possibility:
    scope = Scope(storage, Names())
    formula = scope.formula(property_.body)
    without = tuple(role.name for role in property_.without)
    compared = tuple(scope.compared.items())
    return system.Possibility(property_.name, formula, without, property_.span, compared)


def _eventuality(storage: Storage, property_: checked.Property) -> system.Eventuality:
    """Lower `forall x: T: a leads to b`, which is checked as an `implies` under its quantifiers."""
    scope, body = Scope(storage, Names()), property_.body
    variables, names, valid = list[Var](), list[tuple[str, int]](), list[Term]()
    bound = dict[int, Sequence[Var]]()
    while isinstance(body, checked.Quantified):
        for binding in body.bindings:
            columns, holds = scope.bind_quantified(binding)
            bound[binding.number] = columns
            valid.append(holds)
            variables += columns
            names.append((binding.name, len(columns)))
        body = body.body
    assert isinstance(body, checked.Logical)
    return system.Eventuality(
        property_.name,
        tuple(variables),
        conjunction((*valid, scope.formula(body.left))),
        scope.formula(body.right),
        (*(role.name for role in property_.without), *property_.timers),
        tuple(names),
        property_.span,
        property_.stable,
        property_.always,
        property_.fair,
        tuple(_proof_step(scope, step, bound) for step in property_.proof),
        tuple(scope.compared.items()),
    )


def _proof_step(
    scope: Scope, step: checked.ProofStep, bound: dict[int, Sequence[Var]]
) -> system.ProofStep:
    """Lower a step. `bound` has the columns of each variable so far."""
    valid = list[Term]()
    for binding in step.bindings:
        bound[binding.number], holds = scope.bind_quantified(binding)
        valid.append(holds)
    numbers = *step.arguments, *(binding.number for binding in step.bindings)
    variables = tuple(column for number in numbers for column in bound[number])
    formula = conjunction((*valid, scope.formula(step.body)))
    names = tuple((binding.name, len(bound[binding.number])) for binding in step.bindings)
    return system.ProofStep(step.kind, variables, formula, step.span, step.name, names)


# --- what properties speak of ----------------------------------------------------------------


def _spoken_of(protocol: checked.Protocol) -> frozenset[tuple[str, str]]:
    """Return the requests and outputs whose history some formula mentions."""
    found: set[tuple[str, str]] = set()
    for node in find_nodes.find(checked.Sent, protocol):
        match node.subject:
            case checked.Request(name=name):
                found.add(("request", name))
            case checked.Output(name=name):
                found.add(("output", name))
            case checked.Message():
                pass
    return frozenset(found)


# --- actions ---------------------------------------------------------------------------------


def _handler_actions(
    storage: Storage,
    role: checked.Role,
    timers: _Timers,
    handler: checked.Handler,
    keys: Mapping[str, str],
) -> list[Action]:
    with suppress(NeedsSharing, RecursionError, SpecError):  # an error in the spec comes again
        return _lowered(storage, role, timers, handler, keys, sharing=False)
    try:
        return _lowered(storage, role, timers, handler, keys, sharing=True)
    except RecursionError:  # each statement goes on from the values that the last one left
        raise too_large(handler.span) from None


def _lowered(
    storage: Storage,
    role: checked.Role,
    timers: _Timers,
    handler: checked.Handler,
    keys: Mapping[str, str],
    sharing: bool,
) -> list[Action]:
    names = Names()
    node = names.fresh("self", Sort(role.type.name))
    scope = HandlerScope(storage, names, role.type.name, node, handler.span, sharing)
    scope.keys = keys
    trigger = _trigger(scope, handler.event)
    for due in scope.guard:
        scope.conditions[due] = handler.span
    if handler.state is not None:
        present = scope.now[role.type.name, "state"]
        assert isinstance(present, Scalar)
        scope.require(equal(present.term, Element(handler.state, present.term.sort)), handler.span)
    if handler.when == "up":
        _enter_phase(scope, handler.event)
    elif handler.when == "restart":
        _crash(scope, role, up=False)
    if handler.guard is not None:
        scope.when(handler.guard)
    scope.run(handler.body, TRUE)
    fired = None
    if isinstance(trigger, system.TimedOut):
        fired = trigger.timer, tuple(v for field in trigger.fields for v in field.variables)
    touched = scope.effects.timers().union(fired[:1] if fired else ())
    action = Action(
        name=f"{role.type.name}.{handler.name}",
        role=role.type.name,
        handler=handler.name,
        node=node,
        trigger=trigger,
        choices=tuple(scope.choices),
        contents=tuple(scope.contents),
        parameters=tuple(scope.parameters),
        guard=conjunction(scope.guard),
        updates=tuple(scope.updates()),
        assertions=tuple(scope.obligations.take()),
        span=handler.span,
        assumption=scope.assumption,
        conditions=tuple(scope.conditions.items()),
        sets=conjunction(scope.sets),
        fresh=tuple(scope.fresh),
        above=conjunction(scope.above),
        arming=tuple(scope.effects.arming(timers.named(touched), fired)),
        restarts=tuple(scope.effects.restarts(timers.named(touched))),
        effects=tuple(scope.effects.lowered()),
        branches=tuple(scope.effects.branches),
        questions=tuple(scope.questions.lowered()),
        has_assume=scope.has_assume,
        compared=tuple(scope.compared.items()),
    )
    if handler.when == "restart":
        disarmed = tuple(_disarmed(timer, node) for timer in timers.all)
        action = replace(action, arming=disarmed, loses_timers=True)
    raising = list(raising_actions(action, scope.raising))
    for formula in (
        *(one.guard for one in (action, *raising)),
        *(update.value for update in action.updates),
        *(content.formula for content in action.contents),
    ):
        scope.sharing.check(formula)
        limit_size(formula, handler.span)
    return [*raising, action]


class _Timers:
    """The timers of a role. They are laid out on first use, which may declare sorts."""

    def __init__(self, storage: Storage, role: checked.Role) -> None:
        self._storage, self._role = storage, role
        self._numbers = {timer.name: number for number, timer in enumerate(role.timers)}

    @cached_property
    def all(self) -> tuple[system.TimerLayout, ...]:
        """Each timer, with the relation that says which of its instances run."""
        sort, crashes = Sort(self._role.type.name), not self._role.never_crashes
        found = []
        for timer in self._role.timers:
            shapes = tuple(self._storage.shapes.of(field.type) for field in timer.fields)
            columns = (leaf for shape in shapes for leaf in leaves(shape))
            armed = armed_symbol(sort, timer.name, columns)
            found.append(
                system.TimerLayout(
                    timer.name, sort, armed, crashes, shapes, timer.delay, timer.tuned
                )
            )
        return tuple(found)

    def named(self, names: set[str]) -> list[system.TimerLayout]:
        """Return some of the timers, in the order of their declarations."""
        timers = self.all
        return [timers[number] for number in sorted(self._numbers[name] for name in names)]


def _enter_phase(scope: HandlerScope, event: checked.Event) -> None:
    """Require the phase in which the event is handled, and go on to the next."""
    place = scope.storage.phase(scope.role)
    if place not in scope.now:
        return
    present = scope.now[place]
    assert isinstance(present, Scalar)
    match event:
        case checked.StartEvent():
            needed = "Fresh"
        case checked.RecoverEvent():
            needed = "Down"
        case _:
            needed = "Up"
    scope.guard.append(equal(present.term, Element(needed, present.term.sort)))
    if needed != "Up":
        scope.now[place] = Scalar(Element("Up", present.term.sort))


def _trigger(scope: HandlerScope, event: checked.Event) -> Trigger:
    """Bind the names of an event, put what it needs into the guard, and describe it."""
    match event:
        case checked.MessageEvent(message=message, patterns=patterns):
            layout = scope.storage.signature("message", message.name)
            (sender,) = scope.bind_fresh((event.sender,))
            scope.parameters.append(sender)
            fields, arguments = bind_fields(
                scope, message.fields, patterns, layout.tagged, "history"
            )
            node = scope.stepping
            scope.guard.append(recorded(layout, sender, node, arguments, scope.names))
            return system.Received(message.name, sender, fields)
        case checked.RequestEvent(request=request, patterns=patterns):
            layout = scope.storage.signature("request", request.name)
            fields, arguments = bind_fields(scope, request.fields, patterns)
            scope.remember(layout, arguments)
            return system.Requested(request.name, fields)
        case checked.TimeoutEvent(timer=timer, patterns=patterns):
            fields, _ = bind_fields(scope, timer.fields, patterns, source="timer")
            scope.timings.append(firing(timer.name, (field.variables for field in fields)))
            return system.TimedOut(timer.name, fields)
        case checked.StartEvent():
            return system.Started()
        case checked.RecoverEvent():
            return system.Recovered()
    assert_never(event)


def _crash_action(
    storage: Storage, protocol: checked.Protocol, role: checked.Role
) -> Action | None:
    """Return the action by which a node of the role loses what is volatile.

    None if it loses nothing, unless a scenario has such a crash or a step property would see it.
    """
    if role.never_crashes:
        return None
    names = Names()
    node = names.fresh("self", Sort(role.type.name))
    scope = HandlerScope(storage, names, role.type.name, node)
    _crash(scope, role, up=True)
    updates = tuple(scope.updates())
    loses_deadlines = protocol.clocks is not None and role.timers
    if not (updates or loses_deadlines or _is_observed(protocol, role)):
        return None
    return Action(
        name=f"{role.type.name}.crash",
        role=role.type.name,
        handler="crash",
        node=node,
        trigger=system.Crashed(role.stops),
        choices=(),
        contents=(),
        parameters=tuple(scope.parameters),
        guard=conjunction(scope.guard),
        updates=updates,
        assertions=(),
        span=role.span,
    )


def _crash(scope: HandlerScope, role: checked.Role, *, up: bool) -> None:
    """Crash the node, which has started; unless it has to be `up`, it may be down already."""
    for variable in role.variables:
        if variable.kind == "volatile" and not role.stops:
            place = (role.type.name, variable.name)
            scope.now[place] = initial_value(scope.storage, variable, scope.names, scope.stepping)
    scope.run(role.on_crash, TRUE)
    if role.states and not role.state_durable and not role.stops:
        assert role.initial_state is not None
        scope.now[role.type.name, "state"] = _state_value(role.type.name, role.initial_state)
    phase = scope.storage.phase(role.type.name)
    if phase in scope.now:
        present = scope.now[phase]
        assert isinstance(present, Scalar)
        there = equal(present.term, Element("Up" if up else "Fresh", present.term.sort))
        scope.guard.append(there if up else negation(there))
        if role.stops or _handles(role, checked.RecoverEvent):
            scope.now[phase] = Scalar(Element("Down", present.term.sort))


def _disarmed(timer: system.TimerLayout, node: Var) -> Update:
    columns = tuple(Var(f"column {n}", sort) for n, sort in enumerate(timer.armed.arguments))
    others = negation(equal(columns[0], node))
    return Update(timer.armed, columns, conjunction((Apply(timer.armed, columns), others)))


def _is_observed(protocol: checked.Protocol, role: checked.Role) -> bool:
    """Whether the spec can tell that a node has crashed without losing anything."""
    return any(getattr(node, "old", False) for node in checked.walk(protocol.properties)) or any(
        isinstance(step, checked.GivenStep)
        and step.event == "crash"
        and step.node.type == role.type
        for scenario in protocol.scenarios
        for step in scenario.steps
    )


def _handles(role: checked.Role, event: type[checked.StartEvent | checked.RecoverEvent]) -> bool:
    return any(isinstance(handler.event, event) for handler in role.handlers)


# --- the initial state -------------------------------------------------------------------------


def _state_value(role: str, state: str) -> Scalar:
    return Scalar(Element(state, Sort(f"{role}.state")))


def _initial(storage: Storage, protocol: checked.Protocol) -> Iterator[Update]:
    owners: list[tuple[RoleLayout, tuple[checked.Variable, ...], checked.Role | None]] = [
        (layout, role.variables, role)
        for layout, role in zip(storage.roles, protocol.roles, strict=True)
    ]
    owners.append((storage.ghosts, protocol.ghosts, None))
    for layout, variables, role in owners:
        own_names = {variable.name: Names() for variable in layout.variables}
        node = Var("self", layout.sort or BOOL)
        initial = {
            variable.name: initial_value(storage, variable, own_names[variable.name], node)
            for variable in variables
            if variable.kind != "const"
        }
        if role is not None and role.initial_state is not None:
            initial["state"] = _state_value(role.type.name, role.initial_state)
        if role is not None and (name := storage.phase(layout.name)[1]) in own_names:
            (symbol,) = symbols_in(storage.variable(layout.name, name).stored)
            phase = "Fresh" if _handles(role, checked.StartEvent) else "Up"
            initial[name] = Scalar(Element(phase, symbol.result))
        for stored_variable in layout.variables:
            if stored_variable.kind == "const":
                continue
            names = own_names[stored_variable.name]
            formals = () if layout.sort is None else (names.fresh("n", layout.sort),)
            value = initial[stored_variable.name]
            for symbol, columns, term in define(stored_variable.stored, formals, value, names):
                own = dict(zip(free_among((node,), term), formals, strict=False))
                yield Update(symbol, columns, substitute(term, own))
    signature: SignatureLayout
    for signature in (*storage.messages, *storage.requests, *storage.outputs):
        for history in signature.histories:
            names = Names()
            columns = tuple(
                names.fresh(sort.name[0].lower(), sort) for sort in history.symbol.arguments
            )
            yield Update(history.symbol, columns, FALSE)
