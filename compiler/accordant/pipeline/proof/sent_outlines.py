"""The formula of an outline as a candidate for the messages that are sent in its scope.

The model has an outline only as it is at its line, in terms of the state before the step. So these
candidates are built from the checked tree, and lowered like invariants.

Needed by `MESSAGE` in tests/inference/derived/specs.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import count

from msgspec import structs

from accordant.diagnostics import SpecError
from accordant.frontend import Compiled
from accordant.inference.derived.candidate import Candidate, Kind
from accordant.inference.derived.carried import parts
from accordant.inference.derived.paths import with_singles
from accordant.lower.protocol import lower
from accordant.typecheck.tree import checked, terms, walk
from accordant.typecheck.tree.checked import Binding, Expression
from accordant.typecheck.tree.types import RoleType, Type

_Send = checked.Send | checked.Broadcast

_CHANGING = (checked.Now, checked.AskValue, checked.Deadline, checked.Armed, checked.InState)
"""Besides variables, what makes an argument differ from one time to another."""


def of_messages(one: Compiled) -> list[Candidate]:
    """Return that each message satisfies the outlines around its `send`, or around one of them."""
    protocol = one.protocol
    channels: dict[tuple[RoleType, str, Type], list[tuple[checked.Outline, _Send]]] = {}
    for written in protocol.outlines:
        outline = structs.replace(written, formula=_with_trigger(protocol, written))
        for send in outline.sends:
            receiver = send.role if isinstance(send, checked.Broadcast) else send.receiver.type
            channels.setdefault((outline.role, send.message.name, receiver), []).append(
                (outline, send)
            )
    claims = [
        checked.Property("invariant", f"sent {name} {number}", body, None, body.span)
        for (_, name, receiver), sends in channels.items()
        for number, body in enumerate(_claims(receiver, sends), 1 + len(protocol.properties))
    ]
    if not claims:
        return []
    try:
        model = lower(structs.replace(protocol, properties=(*protocol.properties, *claims)))
    except SpecError:  # too large
        return []
    names = {claim.name for claim in claims}
    return [
        Candidate(Kind.CARRIED, claim.name.rpartition(" ")[0], formula)
        for claim in model.properties
        if claim.name in names
        for formula in parts(with_singles(model, claim.formula))
    ]


def _with_trigger(protocol: checked.Protocol, outline: checked.Outline) -> Expression:
    """Return an outline's formula, and that its handler's message was sent if it needs to know.

    It does if it reads a field or the sender of that message, and a `send` does not pass that on.
    """
    lost = {
        binding
        for send in outline.sends
        for binding in _free([outline.formula])
        if checked.Local(binding, send.span) not in walk.own_expressions(send)
    }
    handlers = (h for role in protocol.roles if role.type == outline.role for h in role.handlers)
    for event in (handler.event for handler in handlers):
        if not isinstance(event, checked.MessageEvent):
            continue
        span = outline.span
        fields = tuple(
            checked.Local(pattern.binding, span)
            if isinstance(pattern, checked.BindPattern)
            else None
            for pattern in event.patterns
        )
        sender = checked.Local(event.sender, span)
        if any(local is not None and local.binding in lost for local in (sender, *fields)):
            sent = checked.Sent(
                event.message, fields, sender, checked.SelfNode(outline.role, span), span
            )
            return terms.all_of((sent, outline.formula), span)
    return outline.formula


def _claims(
    receiving: Type, sends: Sequence[tuple[checked.Outline, _Send]]
) -> Iterator[Expression]:
    """Yield the claims about one message between two roles."""
    outline, first = sends[0]
    span = first.span
    bindings = (part for part in checked.walk(tuple(sends)) if isinstance(part, Binding))
    numbers = count(1 + max((binding.origin for binding in bindings), default=0))

    def variable(name: str, type_: Type) -> checked.Local:
        return checked.Local(Binding(name, type_, next(numbers), span), span)

    sender, receiver = variable("sender", outline.role), variable("receiver", receiving)
    fields = tuple(variable(field.name, field.type) for field in first.message.fields)
    sent = checked.Sent(first.message, fields, sender, receiver, span)

    def claim(said: Expression) -> Expression:
        every = (one.binding for one in (sender, receiver, *fields))
        return terms.for_all(every, terms.implies(sent, walk.substituted(said, {}, sender)))

    by_statement: dict[_Send, list[Expression]] = {}
    for outline, send in sends:
        by_statement.setdefault(send, []).append(outline.formula)
        yield claim(_of_row(outline.formula, send, fields, receiver))
    if len(sends) > 1:
        each = (
            _of_row(terms.all_of(formulas, span), send, fields, receiver)
            for send, formulas in by_statement.items()
        )
        yield claim(terms.any_of(each, span))


def _of_row(
    formula: Expression, send: _Send, fields: Sequence[Expression], receiver: Expression
) -> Expression:
    """Return a formula about a message's own values. Other locals are quantified existentially."""
    pairs = [*zip(send.arguments, fields, strict=True)]
    if isinstance(send, checked.Send):
        pairs.append((send.receiver, receiver))
    links: list[Expression] = []
    for index, (argument, field) in enumerate(pairs):
        if isinstance(argument, checked.Local) or _changes(argument):
            # What the formula says of a variable that is sent, it says of the value that was sent.
            formula = _replaced(formula, argument, field)
            pairs[index + 1 :] = [(_replaced(a, argument, field), f) for a, f in pairs[index + 1 :]]
            links = [_replaced(link, argument, field) for link in links]
        else:
            links.append(terms.equals(field, argument))
    own = {*_free((*fields, receiver))}
    hidden = [binding for binding in _free([formula]) if binding not in own]
    links = [link for link in links if not {*hidden}.isdisjoint(_free([link]))]
    body = terms.all_of((*links, formula), send.span)
    hidden = [binding for binding in _free([body]) if binding not in own]
    return checked.Quantified("exists", tuple(hidden), body, send.span) if hidden else body


def _changes(argument: Expression) -> bool:
    return any(isinstance(part, (checked.Read, *_CHANGING)) for part in walk.everything(argument))


def _replaced(whole: Expression, old: Expression, new: Expression) -> Expression:
    return walk.rewritten(whole, lambda part: new if part == old else part)


def _free(nodes: Sequence[Expression]) -> list[Binding]:
    """Return the locals that some expressions read and do not bind."""
    every = [part for node in nodes for part in walk.everything(node)]
    bound = {binding for part in every for binding in walk.binders(part)}
    read = (part.binding for part in every if isinstance(part, checked.Local))
    return [*dict.fromkeys(binding for binding in read if binding not in bound)]
