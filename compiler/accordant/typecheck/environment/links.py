"""Links: `network` and its words after a message, and formulas about pending messages."""

from typing import Final, cast

from msgspec.structs import replace

from accordant.diagnostics import Code, Diagnostics, Label, Span
from accordant.syntax import tree
from accordant.syntax.foreign_syntax import IN_FLIGHT, IN_FLIGHT_WORDS
from accordant.typecheck.claims import events
from accordant.typecheck.context import Context, all_of
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken, failure
from accordant.typecheck.tree.types import INT, RoleType
from accordant.typecheck.values import generators
from accordant.typecheck.values.operators import failure_of_type

_ORDERS: Final = ("fifo", "at most once")


def network(protocol: tree.Protocol, diagnostics: Diagnostics) -> checked.Network | None:
    """Return the protocol's `network` declaration."""
    if not protocol.networks:
        return None
    first, *others = protocol.networks
    for other in others:
        diagnostics.error(
            Code.BAD_LINKS,
            "`network` is declared twice",
            other.span,
            "write one line, such as `network fifo, reliable`; a message that differs has the "
            "words after its fields",
            (Label(first.span, "the first is here"),),
        )
    return checked.Network(*_applied(first.words, "any", False, diagnostics), first.span)


def of_message(
    message: tree.SignatureDeclaration, default: checked.Network | None, diagnostics: Diagnostics
) -> tuple[checked.Order, bool]:
    """Return the order of a message's links, and whether they are reliable."""
    if default is None:
        return _applied(message.links, "any", False, diagnostics)
    return _applied(message.links, default.order, default.reliable, diagnostics)


def _applied(
    words: tuple[tree.Name, ...], order: checked.Order, reliable: bool, diagnostics: Diagnostics
) -> tuple[checked.Order, bool]:
    orders = [word for word in words if word.text in _ORDERS]
    losses = [word for word in words if word.text not in _ORDERS]
    for first, second in (group[:2] for group in (orders, losses) if len(group) > 1):
        message, help_ = f"`{second.text}` contradicts `{first.text}`", "remove one of the two"
        if first.text == second.text:
            message = f"`{second.text}` is written twice"
        elif first.text in _ORDERS:
            message, help_ = "`fifo` already implies `at most once`", "keep one of the two"
        diagnostics.error(Code.BAD_LINKS, message, second.span, help_)
    if losses:
        reliable = losses[0].text == "reliable"
        order = order if reliable else "any"
    return cast("checked.Order", orders[0].text) if orders else order, reliable


def advice(name: str) -> str | None:
    """Return how to speak of messages in flight, if an unknown name seems to."""
    return IN_FLIGHT if name.lower() in IN_FLIGHT_WORDS else None


def _pattern(
    place: Context, node: tree.SentExpression, *, copies: bool = True
) -> tuple[checked.Sent, tuple[checked.Binding, ...]] | None:
    message = events.in_flight(place, node, copies=copies)
    return None if message is None else events.pattern(place, node, message)


def pending(place: Context, node: tree.SentExpression) -> checked.Expression:
    """Return `pending M(…) from a to b`."""
    found = _pattern(place, node, copies=False)
    if found is None:
        return failure(node.span)
    awaited = isinstance(message := found[0].subject, checked.Message) and message.order == "any"
    return events.for_some(found[1], checked.Pending(found[0], node.span, awaited=awaited))


def repeated(place: Context, node: tree.SentExpression, span: Span) -> checked.Expression:
    """Return `repeated(pending M(…))`."""
    found = _pattern(place, node)
    if found is None:
        return failure_of_type(span)
    if found[1]:
        message = "under `repeated`, `_` can only stand for a whole field"
        return place.error(Code.BAD_TEMPORAL, message, span, f"write `size({node.span.text}) > 1`")
    return checked.Pending(found[0], span, twice=True)


def count(place: Context, node: tree.SentExpression, span: Span) -> checked.Expression:
    """Return `size(pending M(…))`."""
    found = events.copies(place, node, binds=False)
    if found is None:
        return failure(span)
    bindings, event, conditions = found
    condition = all_of(conditions) if conditions else None
    return checked.PendingSum(bindings, event, condition, checked.IntValue(1, span), span)


def summed(place: Context, generator: tree.Generator, span: Span) -> checked.Expression:
    """Return a `sum` with `for pending …`, as one sum inside another for each `for`."""
    binders = generator.binders
    plain = next(
        (i for i, binder in enumerate(binders) if isinstance(binder, tree.PendingBinder)),
        len(binders),
    )
    conditions: list[checked.Expression] = []
    found: events.Copies | None = None
    with place.scope.nested():
        ranges = generators.ranges(place, binders[:plain])
        if isinstance(first := binders[0], tree.PendingBinder):
            found = events.copies(place, first.event)
            conditions += found[2] if found else ()
        if rest := binders[plain or 1 :]:
            element = summed(place, replace(generator, binders=rest), span)
        else:
            if generator.condition is not None:
                conditions.append(place.matching(generator.condition))
            element = place.check(generator.element, INT)
    condition = all_of(conditions) if conditions else None
    if plain:
        return checked.Sum(ranges, condition, element, span)
    if found is None:
        return failure(span)
    return checked.PendingSum(found[0], found[1], condition, element, span)


def _is_pending(node: tree.Expression) -> bool:
    return isinstance(node, tree.SentExpression) and node.kind == "pending"


def is_ordering(node: tree.BinaryExpression) -> bool:
    """Whether `a before b` is about the order on a link."""
    return _is_pending(node.left) or _is_pending(node.right)


def ahead(place: Context, node: tree.BinaryExpression) -> checked.Expression:
    """Return `pending A(…) before pending B(…)`; an end that one side leaves out is shared."""
    sides: list[checked.Sent] = []
    hidden: tuple[checked.Binding, ...] = ()
    for side in (node.left, node.right):
        if not isinstance(side, tree.SentExpression) or side.kind != "pending":
            return place.error(
                Code.BAD_LINKS,
                "`before` compares a pending message only with another pending message",
                side.span,
                "write `pending` on both sides for the order on a link, or `sent` on both for "
                "the order of the sends",
            )
        found = _pattern(place, side)
        if found is None:
            return failure_of_type(node.span)
        sides.append(found[0])
        hidden += found[1]
    first, second = sides
    links: list[set[tuple[RoleType, RoleType]]] = []
    for event in sides:
        message = event.subject
        assert isinstance(message, checked.Message)
        if message.order != "fifo":
            return place.error(
                Code.BAD_LINKS,
                f"`{message.name}` may be reordered, so its pending copies have no order",
                event.span,
                "declare it `fifo`, after its fields or with `network fifo`",
                (Label(message.span, "declared here"),),
            )
        links.append({(c.sender, c.receiver) for c in message.channels if _is_on(event, c)})
    ends = ((first.sender, second.sender), (first.receiver, second.receiver))
    if not place.symbols.channels_known or any(e and broken(e.type) for p in ends for e in p):
        return failure_of_type(node.span)
    shared = links[0] & links[1]
    if len(shared) != 1:
        return place.error(
            Code.BAD_LINKS,
            "these messages share links between several pairs of roles"
            if shared
            else "these messages never share a link, so this is never true",
            node.span,
            "a link leads from one node to another: write `from a to b` on both sides",
        )
    nodes: list[checked.Expression] = []
    equal: list[checked.Expression] = []
    for (left, right), role in zip(ends, shared.pop(), strict=True):
        if left is not None and right is not None and left != right:
            equal.append(checked.Compare("=", left, right, node.span))
        end = left or right
        if end is None:
            hidden += (place.scope.anonymous("node", role, node.span),)
            end = checked.Local(hidden[-1], node.span)
        nodes.append(end)
    first, second = (replace(event, sender=nodes[0], receiver=nodes[1]) for event in sides)
    return events.for_some(hidden, all_of((*equal, checked.Ahead(first, second, node.span))))


def _is_on(event: checked.Sent, channel: checked.Channel) -> bool:
    return (event.sender is None or event.sender.type == channel.sender) and (
        event.receiver is None or event.receiver.type == channel.receiver
    )
