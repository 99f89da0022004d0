"""The bounds `timers late …` and `messages within …`: what they exclude, and `age(…)`.

The model enforces a bound by not letting time pass while an event is overdue. If the event could
not happen, time would stop, and a claim such as "two leases never overlap" could hold only because
no lease ever expires. So this module refuses what could block such an event, for example an
`assume` in `on timeout renew` under `timers late 10`. `lower/environment/time_bounds.py` has the
encoding.
"""

from collections.abc import Iterator
from typing import Final

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.syntax.foreign_syntax import BOUNDS
from accordant.typecheck.claims import events
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import failure

_CLAUSES: Final = ("timers late", "messages within", "skew")
_AGE: Final = "write `age(sent M(…) to n) <= e`, with `<`, `<=`, `>` or `>=`, in an `invariant`"


def declared(clocks: tree.Clocks, diagnostics: Diagnostics) -> tuple[int | None, ...]:
    """Return the bounds on the lateness of timers, on the delay of messages, and on skew."""
    found: dict[str, int] = {}
    for bound in clocks.bounds:
        if bound.words not in _CLAUSES:
            diagnostics.error(Code.BAD_CLOCKS, f"`{bound.words}` is no bound", bound.span, BOUNDS)
        elif bound.words in found:
            message = f"`{bound.words}` is written twice"
            diagnostics.error(Code.BAD_CLOCKS, message, bound.span, "keep the larger bound")
        elif not bound.milliseconds:
            is_skew = bound.words == "skew"
            message = "no two clocks agree exactly" if is_skew else "a bound of 0 could stop time"
            help_ = "the least bound is 1 millisecond"
            diagnostics.error(Code.BAD_CLOCKS, message, bound.span, help_)
        found[bound.words] = bound.milliseconds
    return tuple(map(found.get, _CLAUSES))


def age(place: Context, call: tree.CallExpression) -> checked.Expression | None:
    """Return `age(sent M(…))` or `age(pending M(…))`; None for other arguments."""
    match call.arguments:
        case (tree.SentExpression(kind="sent" | "pending") as node,):
            message = place.symbols.message(node.message)
        case _:
            return None
    clocks = place.symbols.declarations.protocol.clocks
    if not any(bound.words == _CLAUSES[1] for one in clocks for bound in one.bounds):
        return place.error(Code.BAD_CLOCKS, "`age` needs `messages within`", call.span, BOUNDS)
    if place.mode is not Mode.FORMULA:
        return place.error(Code.FORMULA_IN_CODE, "code can't read an age", call.span, _AGE)
    if message is None or (found := events.pattern(place, node, message)) is None:
        return failure(call.span)
    if found[1]:
        text = "under `age`, `_` can only stand for a whole field"
        return place.error(Code.BAD_CLOCKS, text, node.span, "bind a variable")
    if node.kind == "pending" and not message.reliable:
        text = f"`{message.name}` is not `reliable`, so its delivery is never due"
        return place.error(Code.BAD_CLOCKS, text, node.span, "write `sent` instead of `pending`")
    return checked.Age(found[0], node.kind == "pending", call.span)


def ages_in(expression: checked.Expression) -> Iterator[checked.Age]:
    """Yield the ages that an inequality, or a side of one, has in sums and multiples."""
    match expression:
        case checked.Age():
            yield expression
        case (
            checked.Compare(operator="<" | "<=" | ">" | ">=", left=left, right=right)
            | checked.Arithmetic(operator="+" | "-" | "*", left=left, right=right, nonlinear=False)
        ):
            yield from ages_in(left)
            yield from ages_in(right)
        case _:
            pass


def check_bounds(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Report what cannot be combined with the bounds that a protocol declares."""
    if (clocks := protocol.clocks) is None or not clocks.bounded:
        return
    label = Label(clocks.span, "the bound is declared here")
    for message, span, help_ in dict.fromkeys((*_excluded(protocol, clocks), *_ages(protocol))):
        diagnostics.error(Code.BAD_CLOCKS, message, span, help_, (label,))


def _excluded(p: checked.Protocol, clocks: checked.Clocks) -> Iterator[tuple[str, Span, str]]:
    for byzantine in p.byzantine:
        yield "Byzantine nodes keep no bound on time", byzantine.span, "remove one of the two"
    messages = p.messages if clocks.within else ()
    restarting = {role.type for role in p.roles if not role.never_crashes and not role.stops}
    awaited = any(message.order == "fifo" and message.reliable for message in messages)
    for message in (one for one in messages if one.reliable or one.order == "fifo"):
        ends = (end for channel in message.channels for end in (channel.sender, channel.receiver))
        if role := next((end for end in ends if end in restarting), None):
            text = f"`{message.name}` is retransmitted after a crash of a {role}, however late"
            help_ = f"declare that {role} `stops` or `never crashes`, or the message `unreliable`"
            yield text, message.span, help_
        elif awaited and not message.reliable:
            text = f"a lost `{message.name}` would hold up `reliable` messages on its fifo link"
            yield text, message.span, "declare it `reliable` too, or `at most once`"
    for one in p.roles:
        receives = {
            message.name
            for message in messages
            if message.reliable and any(c.receiver == one.type for c in message.channels)
        }
        for handler in (h for h in one.handlers if _is_awaited(h.event, clocks, receives)):
            for part in walk.all_statements(handler.body):
                if isinstance(part, checked.Assume) and not part.implied:
                    text = "time waits for this handler, so an `assume` in it could stop time"
                    yield text, part.span, "use `require`, which lets the node ignore the event"


def _is_awaited(event: checked.Event, clocks: checked.Clocks, reliable: set[str]) -> bool:
    if isinstance(event, checked.MessageEvent):
        return event.message.name in reliable
    if isinstance(event, checked.TimeoutEvent):
        return clocks.late is not None
    return isinstance(event, checked.StartEvent) and bool(reliable)


def _ages(p: checked.Protocol) -> Iterator[tuple[str, Span, str]]:
    """Yield the misplaced ages. Only invariants have them, since no trace shows real time."""
    for owner in (*p.roles, *p.objects, *p.properties, *p.scenarios, *p.facts):
        parts = [*checked.walk(owner)]
        calls = [part for part in parts if isinstance(part, checked.CallDefinition)]
        parts += (part for call in calls for part in walk.everything(call.definition.body))
        is_invariant = isinstance(owner, checked.Property) and owner.kind == "invariant"
        if not is_invariant or any(getattr(part, "old", False) for part in parts):
            for part in (one for one in parts if isinstance(one, checked.Age)):
                yield "`age` can stand only in a named `invariant` without `old`", part.span, _AGE
        else:
            assert isinstance(owner, checked.Property)
            for whole in (one for one in walk.everything(owner.body) if not any(ages_in(one))):
                operands = (o for o in walk.parts(whole) if not isinstance(o, checked.Compare))
                for part in (one for operand in operands for one in ages_in(operand)):
                    yield "an age can only be added, multiplied and compared", part.span, _AGE
