"""Warnings about a spec that is right as far as it goes, but has loose ends."""

from collections import Counter
from collections.abc import Container

from accordant.diagnostics import Code, Diagnostics
from accordant.syntax import tree
from accordant.typecheck.environment.channels import handlers, statements_of
from accordant.typecheck.names.declarations import Declarations, is_role, routines_of
from accordant.typecheck.names.mentions import mentions
from accordant.typecheck.tree import checked


def report_unused(
    protocol: checked.Protocol, declarations: Declarations, diagnostics: Diagnostics
) -> None:
    """Warn of what is sent and not handled, or declared and not used."""
    handled = {
        (event.message.name, event.sender.type, role.type)
        for role in protocol.roles
        for handler in role.handlers
        if isinstance(event := handler.event, checked.MessageEvent)
    }
    for message in protocol.messages:
        _message(message, handled, diagnostics)
    for request in protocol.requests:
        if not request.roles:
            diagnostics.warning(
                Code.NEVER_HANDLED,
                f"no role handles request `{request.name}`",
                request.span,
                f"write `on request {request.name}(…)` in a role",
            )
    for role in declarations.roles():
        _timers(role, diagnostics)
    mentioned = Counter(mentions(declarations.protocol))
    public = declarations.protocol.public_operations()
    for role in (*declarations.roles(), *declarations.objects()):
        private = (one for one in role.operations if (role.name.text, one.name.text) not in public)
        for routine in () if role.library else (*routines_of(role), *private):
            if mentioned[routine.name.text] == 1:
                message_ = f"`{routine.name.text}` is never used"
                diagnostics.warning(Code.UNUSED_NAME, message_, routine.name.span)
    for name, declaration in declarations.names.items():
        quiet = is_role(declaration) or (
            isinstance(declaration, tree.SignatureDeclaration)
            and declaration.kind in ("message", "request")
        )
        if isinstance(declaration, tree.EnumDeclaration | tree.UnionDeclaration):
            quiet = any(
                mentioned[member.text] > len(declarations.members[member.text])
                for member in declaration.members
            )
        own = declaration.span.source.path == protocol.source.path
        if mentioned[name] == 1 and own and not quiet and name != declarations.protocol.call_type:
            diagnostics.warning(Code.UNUSED_NAME, f"`{name}` is never used", declaration.name.span)


def _message(
    message: checked.Message, handled: Container[object], diagnostics: Diagnostics
) -> None:
    if not message.channels:
        diagnostics.warning(
            Code.NEVER_SENT,
            f"`{message.name}` is never sent",
            message.span,
            "send it with `send`, `reply` or `broadcast`, or remove it",
        )
    for channel in message.channels:
        if (message.name, channel.sender, channel.receiver) not in handled:
            diagnostics.warning(
                Code.NEVER_HANDLED,
                f"`{message.name}` is sent to {channel.receiver} by {channel.sender}, "
                "and no handler there accepts it",
                message.span,
                f"write `on {message.name}(…)` in {channel.receiver}",
            )


def _timers(role: tree.RoleDeclaration, diagnostics: Diagnostics) -> None:
    armed = {s.timer.name.text for s in statements_of(role) if isinstance(s, tree.Arm)}
    handled = set()
    for handler, _ in handlers(role):
        if handler.event.kind == "timeout" and handler.event.name is not None:
            handled.add(handler.event.name.text)
    for timer in role.timers:
        name = timer.name.text
        if name not in handled:
            diagnostics.warning(
                Code.NEVER_HANDLED,
                f"no handler of {role.name.text} reacts to timer `{name}`",
                timer.name.span,
                f"write `on timeout {name}`",
            )
        elif name not in armed:
            diagnostics.warning(
                Code.UNUSED_NAME,
                f"timer `{name}` is never armed, so it never fires",
                timer.name.span,
                f"write `arm {name}` where it should start",
            )
