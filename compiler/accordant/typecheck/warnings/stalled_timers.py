"""Warnings about timers that something arms, but that never fire.

Either every handler that arms a timer depends, through timers and messages, on that timer firing.
Or a crash disarms a timer that the node still needs, and nothing arms it again. Neither violates a
safety property, so a proof does not show them.
"""

from collections import defaultdict
from collections.abc import Iterator
from typing import assert_never

from accordant.diagnostics import Code, Diagnostics
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import RoleType
from accordant.typecheck.tree.walk import all_statements, everything


def report_stalled_timers(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Warn of timers that nothing can start, and of those that a crash ends for good."""
    possible = _possible(protocol)
    for role in protocol.roles:
        armers: defaultdict[str, list[checked.Handler]] = defaultdict(list)
        for handler in role.handlers:
            for name in _armed(handler):
                armers[name].append(handler)
        timeouts = timeout_handlers(role)
        recovering = any(isinstance(h.event, checked.RecoverEvent) for h in role.handlers)
        for timer in role.timers:
            arming, expiring = armers[timer.name], timeouts[timer.name]
            if not arming or not expiring:
                continue  # which is told as something that is not used
            if not any((role.type, handler.name) in possible for handler in arming):
                diagnostics.warning(
                    Code.NEVER_STARTED,
                    f"timer `{timer.name}` of {role.type} never fires: it is armed only after it "
                    "has fired",
                    timer.span,
                    f"arm it at startup: `on start: arm {timer.name}`",
                )
            elif _recovers(role) and _stays_silent(role, arming, expiring, recovering):
                which = "" if not timer.fields else ", for each value that it was armed with"
                diagnostics.warning(
                    Code.NEVER_STARTED,
                    f"a crash disarms timer `{timer.name}` of {role.type}, and nothing arms it "
                    "again after recovery",
                    timer.span,
                    f"arm it again in `on recover`{which}",
                )


def _stays_silent(
    role: checked.Role,
    arming: list[checked.Handler],
    expiring: list[checked.Handler],
    recovering: bool,
) -> bool:
    """Whether a node that was down lacks a timer that it needs.

    It does if only its first start and the timer itself have armed it. It may if the timeout is
    still to be handled, and the role has no `on recover` that could see to it in another way.
    """
    if all(h in expiring or isinstance(h.event, checked.StartEvent) for h in arming):
        return True
    return not recovering and any(_goes_on(role, handler) for handler in expiring)


def timeout_handlers(role: checked.Role) -> defaultdict[str, list[checked.Handler]]:
    """Return the handlers of each timer of a role, by the timer's name."""
    found: defaultdict[str, list[checked.Handler]] = defaultdict(list)
    for handler in role.handlers:
        if isinstance(handler.event, checked.TimeoutEvent):
            found[handler.event.timer.name].append(handler)
    return found


def _possible(protocol: checked.Protocol) -> set[tuple[RoleType, str]]:
    """Return the handlers, by role and name, whose event can occur. Guards are ignored."""
    waiting: defaultdict[object, list[tuple[RoleType, checked.Handler]]] = defaultdict(list)
    for role in protocol.roles:
        for handler in role.handlers:
            waiting[_cause(role, handler.event)].append((role.type, handler))
    forging = {byzantine.role for byzantine in protocol.byzantine}
    causes: list[object] = [True]
    causes += (
        ("message", channel.receiver, message.name)
        for message in protocol.messages
        for channel in message.channels
        if channel.sender in forging
    )
    found: set[tuple[RoleType, str]] = set()
    while causes:
        for type_, handler in waiting.pop(causes.pop(), ()):
            found.add((type_, handler.name))
            causes += (("timer", type_, name) for name in _armed(handler))
            causes += (("message", *sent) for sent in _sent(handler))
    return found


def _cause(role: checked.Role, event: checked.Event) -> tuple[str, RoleType, str] | bool:
    """Return what must be sent or armed before an event; or else whether it can occur."""
    match event:
        case checked.MessageEvent(message=message):
            return "message", role.type, message.name
        case checked.TimeoutEvent(timer=timer):
            return "timer", role.type, timer.name
        case checked.RequestEvent() | checked.StartEvent():
            return True
        case checked.RecoverEvent():
            return _recovers(role)
        case _:
            assert_never(event)


def _recovers(role: checked.Role) -> bool:
    return not role.never_crashes and not role.stops


def _armed(handler: checked.Handler) -> set[str]:
    return {s.timer.name for s in all_statements(handler.body) if isinstance(s, checked.Arm)}


def _sent(handler: checked.Handler) -> Iterator[tuple[RoleType, str]]:
    for statement in all_statements(handler.body):
        if isinstance(statement, checked.Broadcast):
            yield statement.role, statement.message.name
        elif isinstance(statement, checked.Send):
            receiver = statement.receiver.type
            assert isinstance(receiver, RoleType)
            yield receiver, statement.message.name


def _goes_on(role: checked.Role, handler: checked.Handler) -> bool:
    """Whether a node that was down still has to handle the timeout.

    Its condition speaks of what is durable then, and of nothing that a crash takes back.
    """
    kinds = {"durable" if role.state_durable else "volatile"} if handler.state else set()
    for expression in () if handler.guard is None else everything(handler.guard):
        if isinstance(expression, checked.Read):
            kinds.add(expression.variable.kind)
    return "durable" in kinds and "volatile" not in kinds
