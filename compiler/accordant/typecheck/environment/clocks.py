"""Time: the declaration `clocks drift …`, `now` and `deadline(…)`."""

from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.environment import time_bounds
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_object
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import INT, RoleType

_UNITS: Final = {"percent": 100, "ppm": 1_000_000}
_DECLARE: Final = (
    "declare a bound on clock drift at the top level, such as `clocks drift 1 percent`"
)
_OTHER_NAMES: Final = frozenset(
    {"now", "time", "clock", "datetime", "monotonic", "current_time", "timestamp", "local_time"}
)


def declared(protocol: tree.Protocol, diagnostics: Diagnostics) -> checked.Clocks | None:
    """Return the protocol's `clocks` declaration."""
    if not protocol.clocks:
        return None
    first, *others = protocol.clocks
    for other in others:
        diagnostics.error(
            Code.BAD_CLOCKS,
            "`clocks` is declared twice",
            other.span,
            "one bound holds for all nodes: keep the larger",
            (Label(first.span, "the first is here"),),
        )
    drift = Fraction(first.amount) / _UNITS.get(first.unit or "", 1)
    if drift and first.unit is None:
        help_ = f"write `{first.amount} percent` or `{first.amount} ppm`"
        diagnostics.error(Code.BAD_CLOCKS, "the drift needs a unit", first.span, help_)
    elif drift >= 1:
        help_ = "at 100 percent a clock may stop; quartz clocks stay within about `200 ppm`"
        message = "the drift must be below 100 percent"
        diagnostics.error(Code.BAD_CLOCKS, message, first.span, help_)
    bounds = time_bounds.declared(first, diagnostics)
    return checked.Clocks((drift.numerator, drift.denominator), first.span, *bounds)


def are_declared(place: Context) -> bool:
    """Whether the spec has clocks."""
    return bool(place.symbols.declarations.protocol.clocks)


def is_meant(place: Context) -> bool:
    """Whether an undefined `now` means the clock, and not a name that is defined elsewhere."""
    elsewhere = "now" in place.scope.forgiven or "now" in place.scope.matched
    if are_declared(place):
        return True
    return not elsewhere and place.symbols.declarations.role_variable("now") is None


def advice(place: Context, name: str, node: str = "") -> str | None:
    """Return how to read the clock, if an unknown name seems to; `node` is like `n.` or empty."""
    if name.lower() not in _OTHER_NAMES:
        return None
    node = node or ("n." if place.role is None else "")
    text = f"a node's clock is `{node}now`, in milliseconds"
    return text if are_declared(place) else f"{text}; {_DECLARE}"


def now(
    place: Context, node: checked.Expression | None, name: tree.Name, span: Span
) -> checked.Expression:
    """Return `n.now`; `node` is None for a bare `now` outside a role."""
    if not are_declared(place):
        return place.error(Code.BAD_CLOCKS, "`now` needs a `clocks` declaration", span, _DECLARE)
    place.symbols.declarations.uses.word(name, INT)
    if node is not None and is_object(place.symbols.declarations.names.get(str(node.type))):
        help_ = "an operation depends only on its request and the object's variables"
        return place.error(Code.BAD_OBJECT, "an object has no clock", span, help_)
    if node is not None and str(node.type) in place.symbols.groups:
        help_ = (
            "its instances share no clock, but a proof has only one for each service. Keep leases "
            "in a service without `by`, and let the groups check a fencing token"
        )
        return place.error(Code.BAD_CLOCKS, "a service with groups has no `now`", span, help_)
    if place.mode is Mode.INITIAL:
        message = "an initial value can't read the clock"
        return place.error(
            Code.BAD_INITIAL_VALUE, message, span, "assign the variable in `on start`"
        )
    if node is None:
        return place.error(
            Code.BAD_CLOCKS,
            "there is no global time: each node has its own clock",
            span,
            "name the node, `n.now`; or pass the reading as an argument",
        )
    if place.mode is Mode.CODE and not isinstance(node, checked.SelfNode):
        return place.error(
            Code.FOREIGN_VARIABLE,
            "the clock of another node can't be read",
            span,
            "a node reads only its own `now`; send a duration in a message",
        )
    return checked.Now(node, span)


def deadline(place: Context, call: tree.CallExpression) -> checked.Expression:
    """Return `deadline(n.timer(…))`; in a role, the node may be left out."""
    span = call.span
    if not are_declared(place):
        return place.error(
            Code.BAD_CLOCKS, "`deadline` needs a `clocks` declaration", span, _DECLARE
        )
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            "code can't read the deadline of a timer",
            span,
            "store it where the timer is armed: `until := now + 1000`",
        )
    return _of_timer(place, call, checked.Deadline)


def awaited(place: Context, call: tree.CallExpression) -> checked.Expression | None:
    """Return `armed(n.timer(…))`, `due_before(…)` or `owed(…)`; None for another call."""
    word, span = call.function.text, call.span
    if word == "armed":
        return _of_timer(place, call, checked.Armed)
    if word == "due_before":
        parts = call.arguments[:1], call.arguments[1:]
        fast, slow = (_of_timer(place, replace(call, arguments=p), checked.Armed) for p in parts)
        if isinstance(fast, checked.Armed) and isinstance(slow, checked.Armed):
            return replace(fast, later=slow)
        return failure(span)
    if word != "owed":
        return None
    subject, name, arguments = _of_node(place, call.arguments[:1], span)
    if subject is not None and broken(subject.type):
        return failure(span)
    if name is None or subject is None or not isinstance(subject.type, RoleType):
        help_ = "write `owed(n.Request(x))`, or `owed(n.question(x), answer)`"
        return place.error(
            Code.BAD_PROOF, "`owed` takes a request or question of a node", span, help_
        )
    asked = name.text in place.symbols.questions
    event = place.symbols.question(name) if asked else place.symbols.request(name)
    if event is None:
        return failure(span)
    fields = tuple((f.name, f.type) for f in event.fields)
    fields += (("answer", event.result),) if isinstance(event, checked.Question) else ()
    values = place.arguments(name.text, fields, (*arguments, *call.arguments[1:]), span, event.span)
    return checked.Armed(subject, event, values, span)


def _of_node(
    place: Context, parts: tuple[tree.Expression, ...], span: Span
) -> tuple[checked.Expression | None, tree.Name | None, tuple[tree.Expression, ...]]:
    """Return the node, name and arguments of `n.name(…)`, if that is the one of the `parts`."""
    written: tree.Expression | None = None
    name: tree.Name | None = None
    arguments: tuple[tree.Expression, ...] = ()
    match parts:
        case (tree.FieldExpression() as field,):
            written, name = field.subject, field.field
        case (tree.CallExpression() as inner,):
            written, name, arguments = inner.node, inner.function, inner.arguments
        case (tree.NameExpression() as bare,):
            name = bare.name
        case _:
            pass
    node = None if place.role is None else checked.SelfNode(place.role, span)
    return node if written is None else place.infer(written), name, arguments


def _of_timer(
    place: Context, call: tree.CallExpression, kind: type[checked.Deadline | checked.Armed]
) -> checked.Expression:
    span, word = call.span, call.function.text
    subject, name, arguments = _of_node(place, call.arguments, span)
    if subject is not None and broken(subject.type):
        return failure(span)
    if name is None or subject is None or not isinstance(subject.type, RoleType):
        help_ = f"write `{word}(n.retry)`, or `{word}(n.retry(x))` for a timer with fields"
        help_ = "write `due_before(m.beat, n.retry)`" if word == "due_before" else help_
        code = Code.BAD_PROOF if kind is checked.Armed else Code.BAD_CLOCKS
        return place.error(code, f"`{word}` takes a timer of a node", span, help_)
    timer = place.symbols.timer(subject.type, name)
    if timer is None:
        return failure(span)
    fields = tuple((f.name, f.type) for f in timer.fields)
    values = place.arguments(timer.name, fields, arguments, span, timer.span)
    return kind(subject, timer, values, span)
