"""The warning for a retransmission timer that steady load keeps from firing.

`arm` restarts a running timer. That is the purpose of an election timeout or a lease, and a bug
where one timer resends a whole backlog and every addition to the backlog restarts it. The two are
told apart by the timeout: one that resends arms the timer again, sends according to the backlog,
and leaves the backlog for acknowledgements to shrink.
"""

from collections.abc import Iterable, Iterator

from accordant.diagnostics import Code, Diagnostics
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import RoleType, SetType
from accordant.typecheck.tree.walk import all_statements, everything, inner_blocks, own_expressions
from accordant.typecheck.warnings.stalled_timers import timeout_handlers


def report_starvation(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Warn of each `arm` that postpones the resending of earlier work for new work."""
    for role in protocol.roles:
        timeouts = timeout_handlers(role)
        backlogs = {timer.name: _backlog(timeouts[timer.name], timer) for timer in role.timers}
        for handler in role.handlers:
            if not isinstance(handler.event, checked.RequestEvent | checked.MessageEvent):
                continue
            guard = () if handler.guard is None else (handler.guard,)
            for arm, conditions, path in _restarts(handler.body, guard, ()):
                grown = backlogs[arm.timer.name].intersection(_grown(path, arm))
                if grown and _repeats(handler, conditions, path):
                    name = arm.timer.name
                    diagnostics.warning(
                        Code.STARVED_TIMER,
                        f"timer `{name}` restarts whenever `{min(grown)}` grows, so under steady "
                        "load it never fires and nothing is resent",
                        arm.span,
                        "leave a running timer alone: "
                        f"`arm {name}{'(…)' if arm.arguments else ''} if idle`",
                    )


def _backlog(timeouts: list[checked.Handler], timer: checked.Timer) -> set[str]:
    """Return the variables that decide what a periodic timer resends."""
    found: set[str] = set()
    for handler in timeouts:
        body = list(all_statements(handler.body))
        periodic = any(isinstance(s, checked.Arm) and s.timer == timer for s in body)
        if (
            not periodic
            or not _may_be_lost(body)
            or any(isinstance(s, checked.Become) for s in body)
        ):
            continue
        deciding = [] if handler.guard is None else [handler.guard]
        for statement in body:
            if isinstance(statement, checked.PickFrom | checked.Require) or any(
                _sends(all_statements(block)) for block in inner_blocks(statement)
            ):
                deciding += own_expressions(statement)
        written = {s.variable.name for s in body if isinstance(s, checked.Assign | checked.Clear)}
        found |= _variables(deciding) - written
    return found


def _restarts(
    block: tuple[checked.Statement, ...],
    conditions: tuple[checked.Expression, ...],
    outer: tuple[checked.Statement, ...],
) -> Iterator[tuple[checked.Arm, tuple[checked.Expression, ...], tuple[checked.Statement, ...]]]:
    """Yield each plain `arm`, the conditions it is under, and the statements that run with it."""
    plain = (*outer, *(s for s in block if not isinstance(s, checked.If)))
    conditions += tuple(s.condition for s in block if isinstance(s, checked.Require))
    for statement in block:
        if isinstance(statement, checked.Arm) and not statement.if_idle:
            yield statement, conditions, tuple(all_statements((*outer, *block)))
        for inner in inner_blocks(statement):
            yield from _restarts(inner, (*conditions, *own_expressions(statement)), plain)


def _grown(path: tuple[checked.Statement, ...], arm: checked.Arm) -> Iterator[str]:
    """Yield the variables that gain an item which has no timer of its own."""
    own = _locals(arm.arguments)
    named = {
        s.pattern.binding: s.value
        for s in path
        if isinstance(s, checked.Let) and isinstance(s.pattern, checked.BindPattern)
    }
    for statement in path:
        if not isinstance(statement, checked.Assign):
            continue
        name, value = statement.variable.name, statement.value
        if statement.operator in ("add", "union"):
            # A set of nodes holds votes or members: it is bounded, and is not a backlog.
            item = {b for b in _locals((value,)) if not isinstance(b.type, RoleType)}
            if not own.intersection(item) and not isinstance(value.type, RoleType):
                yield name
        elif statement.operator == "set" and not arm.arguments:
            if isinstance(value, checked.Local):
                value = named.get(value.binding, value)
            counts = isinstance(value, checked.Neighbour) and value.direction == "next"
            if counts and name in _variables((value,)) and _sends(path):
                yield name


def _repeats(
    handler: checked.Handler,
    conditions: tuple[checked.Expression, ...],
    path: tuple[checked.Statement, ...],
) -> bool:
    """Whether the next event can take the same path: the step does not seem to disable it."""
    if any(isinstance(s, checked.Become) and handler.state not in (None, s.state) for s in path):
        return False
    assigned = [s for s in path if isinstance(s, checked.Assign)]
    replaced = {s.variable.name for s in assigned if s.operator == "set" and not s.keys}
    compared = _variables(
        part
        for condition in conditions
        for part in everything(condition)
        if isinstance(part, checked.Includes)
        or (isinstance(part, checked.Compare) and isinstance(part.left.type, SetType))
    )
    return replaced.isdisjoint(_variables(conditions)) and compared.isdisjoint(
        s.variable.name for s in assigned
    )


def _sends(statements: Iterable[checked.Statement]) -> bool:
    return any(isinstance(s, checked.Send | checked.Broadcast) for s in statements)


def _may_be_lost(statements: Iterable[checked.Statement]) -> bool:
    """Whether a message is sent on links that are not reliable; others need no resending."""
    sends = (s for s in statements if isinstance(s, checked.Send | checked.Broadcast))
    return any(not send.message.reliable for send in sends)


def _variables(expressions: Iterable[checked.Expression]) -> set[str]:
    parts = (part for expression in expressions for part in everything(expression))
    return {part.variable.name for part in parts if isinstance(part, checked.Read)}


def _locals(expressions: Iterable[checked.Expression]) -> set[checked.Binding]:
    parts = (part for expression in expressions for part in everything(expression))
    return {part.binding for part in parts if isinstance(part, checked.Local)}
