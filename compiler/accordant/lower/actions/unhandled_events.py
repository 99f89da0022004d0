"""The steps in which a node consumes an event that no handler accepts.

A real node drops a `Vote` if the guard of `on Vote when campaigning` is false. On the default
network that needs no action, since the model may simply never deliver the message. But on a `fifo`
link, the dropped message makes way for the next one. Without an action for that, the link would be
blocked in the model, and a proof would miss all that the real node does afterwards. The same holds
for a node whose `on start` or `on recover` declines: it is up all the same.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from accordant.lower.actions.events import bind_fields
from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.state.histories import recorded
from accordant.lower.state.storage import Storage
from accordant.lower.terms.values import (
    Names,
    Scalar,
)
from accordant.model import system
from accordant.model.answers import may_decline, new_answers, well_typed
from accordant.model.formulas.substitute import bound_variables, exists_conjunction, substitute
from accordant.model.system import (
    Action,
    Trigger,
)
from accordant.model.term import (
    FALSE,
    Element,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    negation,
)
from accordant.typecheck.tree import checked

_Receivers = list[tuple[Action, system.Received]]


def skip_actions(
    storage: Storage, protocol: checked.Protocol, role: checked.Role, handled: Sequence[Action]
) -> Iterator[Action]:
    """Yield the actions that consume a start, a recovery or a pending message without a handler."""
    triggers: tuple[tuple[str, str, Trigger], ...] = (
        ("start", "Fresh", system.Started()),
        ("recover", "Down", system.Recovered()),
    )
    for event, phase, trigger in triggers:
        handlers = [action for action in handled if action.trigger == trigger]
        if not handlers:
            continue
        scope = _scope(storage, role, handlers)
        place = storage.phase(role.type.name)
        present = scope.now[place]
        assert isinstance(present, Scalar)
        due = equal(present.term, Element(phase, present.term.sort))
        takers = [taker for action in handlers for taker in action.takers]
        blocked = [disabled(scope, taker) for taker in takers]
        if negation(due) in blocked:
            continue  # a handler that takes the event whatever the state is
        scope.now[place] = Scalar(Element("Up", present.term.sort))
        yield _skip(scope, role, f"skip_{event}", trigger, (due,), blocked)
    taken = {"skip_start", "skip_recover", *(f"skip_timeout_{t.name}" for t in role.timers)}
    receiving: defaultdict[tuple[str, Sort], _Receivers] = defaultdict(list)
    for action in handled:
        if isinstance(received := action.trigger, system.Received):
            receiving[received.message, received.sender.sort].append((action, received))
    timely = protocol.clocks is not None and protocol.clocks.within is not None
    for message in protocol.messages:
        consumed = message.order != "any" or (message.reliable and timely)
        for channel in message.channels if consumed else ():
            if channel.receiver == role.type:
                origin = Sort(channel.sender.name)
                receivers = receiving[message.name, origin]
                if skip := _skip_message(storage, role, message, origin, receivers):
                    while skip.handler in taken:  # a message may be called `start`
                        skip = replace(skip, name=f"{skip.name}_", handler=f"{skip.handler}_")
                    taken.add(skip.handler)
                    yield skip


def yielding(
    storage: Storage, role: checked.Role, action: Action, earlier: Sequence[Action]
) -> Action:
    """Return an action for the case that no `earlier` one takes its event, which has no fields.

    One that an answer can disable does not count.
    """
    rivals = [a for a in earlier if a.trigger == action.trigger and not a.raises]
    scope = _scope(storage, role, rivals)
    takers = (taker for rival in rivals if not may_decline(rival) for taker in rival.takers)
    blocked = (disabled(scope, replace(taker, choices=())) for taker in takers)
    return replace(action, guard=conjunction((action.guard, *blocked)))


def _skip_message(
    storage: Storage,
    role: checked.Role,
    message: checked.Message,
    origin: Sort,
    handlers: _Receivers,
) -> Action | None:
    """Return the action that consumes a message from a node of `origin`, unless none is refused."""
    scope = _scope(storage, role, [action for action, _ in handlers])
    layout, node = storage.signature("message", message.name), scope.stepping
    phase = scope.now.get(storage.phase(role.type.name))
    if isinstance(phase, Scalar):
        scope.guard.append(equal(phase.term, Element("Up", phase.term.sort)))
    sender = scope.names.fresh("sender", origin)
    scope.parameters.append(sender)
    patterns = tuple(checked.IgnorePattern(field.type) for field in message.fields)
    fields, arguments = bind_fields(scope, message.fields, patterns, layout.tagged, "history")
    scope.guard.append(recorded(layout, sender, node, arguments, scope.names))
    own, known = system.Received(message.name, sender, fields), conjuncts(conjunction(scope.guard))
    blocked: list[Term] = []
    for action, trigger in handlers:
        given = dict(zip(_inputs(trigger), _inputs(own), strict=True))
        ours: dict[Var, Term] = {action.node: node, **given}
        for taker in action.takers:
            parts = [p for p in conjuncts(taker.guard) if substitute(p, ours) not in known]
            blocked.append(disabled(scope, replace(taker, guard=conjunction(parts)), given))
    if FALSE in blocked:
        return None
    several = sum(channel.receiver == role.type for channel in message.channels) > 1
    name = f"skip_{message.name}" + (f"_from_{origin}" if several else "")
    return _skip(scope, role, name, own, scope.guard, blocked)


def _inputs(trigger: system.Received) -> Iterator[Var]:
    yield trigger.sender
    for field in trigger.fields:
        yield from field.variables if field.present is None else (field.present, *field.variables)


def _scope(storage: Storage, role: checked.Role, handlers: Sequence[Action]) -> HandlerScope:
    names = Names()
    node = names.fresh("self", Sort(role.type.name))
    for action in handlers:
        names.avoid(bound_variables(action.guard))
        names.avoid(v for content in action.contents for v in bound_variables(content.formula))
    return HandlerScope(storage, names, role.type.name, node)


def _skip(
    scope: HandlerScope,
    role: checked.Role,
    name: str,
    trigger: Trigger,
    due: Sequence[Term],
    blocked: Sequence[Term],
) -> Action:
    return Action(
        name=f"{role.type.name}.{name}",
        role=role.type.name,
        handler=name,
        node=scope.stepping,
        trigger=trigger,
        choices=tuple(scope.choices),
        contents=(),
        parameters=tuple(scope.parameters),
        guard=conjunction((*due, well_typed(scope.choices), *blocked)),
        updates=tuple(scope.updates()),
        assertions=(),
        span=role.span,
    )


def disabled(scope: HandlerScope, action: Action, given: Mapping[Var, Var] | None = None) -> Term:
    """Return the formula that an action is not enabled; answers become parameters.

    `given` has the scope's own parameters for the inputs of the event.

    The two kinds of choice differ. A node tries all candidates of a `pick`, so the handler is
    disabled only if none fits. An `ask` gets one answer from outside, so one bad answer suffices.
    """
    known = {action.node: scope.stepping, **(given or {})}
    fresh = {v: scope.names.fresh(v.name, v.sort) for v in action.parameters if v not in known}
    own = {**known, **fresh}
    for choice in new_answers(action, own, scope.asked):
        scope.parameters.extend(choice.variables)
        scope.choices.append(choice)
    renamed: dict[Var, Term] = {**own}
    conditions = [substitute(action.guard, renamed)]
    needed = action.definitions_in(action.guard)
    for content in action.contents:
        if content.value is not None and content.variables[0] not in needed:
            continue
        formula = substitute(content.formula, renamed)
        others = {fresh[v]: scope.names.fresh(v.name, v.sort) for v in content.variables}
        some = exists(others.values(), substitute(formula, others))
        conditions.append(disjunction((formula, negation(some))))
    asked = {v for choice in action.choices if choice.kind == "ask" for v in choice.variables}
    chosen = [new for v, new in fresh.items() if v not in asked]
    return negation(exists_conjunction(chosen, conditions))
