"""Events in formulas: `sent M(…)`, `requested R(…)`, `output O(…)`, and pending copies."""

from dataclasses import replace

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.mentions import mentions, nodes
from accordant.typecheck.names.suggestions import listing
from accordant.typecheck.rules.neighbours import with_named_literals
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, agree, broken
from accordant.typecheck.tree.types import RoleType, Type
from accordant.typecheck.values import keyword_arguments
from accordant.typecheck.values.operators import failure_of_type

Copies = tuple[tuple[checked.Binding, ...], checked.Sent, list[checked.Expression]]
"""Variables that a pending copy binds, the pattern with them, and further conditions on them."""


def sent(place: Context, node: tree.SentExpression) -> checked.Expression:
    """Return `sent M(…)`, `requested R(…)` or `output O(…)`."""
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"code can't see what was {'sent' if node.kind == 'sent' else node.kind} elsewhere",
            node.span,
            "only properties and ghosts can read the history; keep what a node needs in a variable",
        )
    subject: checked.Message | checked.Request | checked.Output | None
    match node.kind:
        case "sent":
            subject = place.symbols.message(node.message)
        case "requested":
            subject = place.symbols.request(node.message)
        case _:
            subject = place.symbols.output(node.message)
    if subject is None:
        for argument in (*node.arguments, node.sender, node.receiver):
            if argument is not None:
                place.infer(argument, ERROR)
        return failure_of_type(node.span)
    found, wildcards = event(place, node, subject)
    if not isinstance(subject, checked.Message):
        require_role(place, node, subject, found.sender)
    return for_some(wildcards, with_named_literals(place.scope, found))


def event(
    place: Context,
    node: tree.SentExpression,
    subject: checked.Message | checked.Request | checked.Output,
) -> tuple[checked.Sent, tuple[checked.Binding, ...]]:
    """Return the pattern of an event, and a variable for each `_` inside an argument."""
    wildcards: list[checked.Binding] = []
    arguments = _arguments(replace(place, wildcards=wildcards), node, subject)
    sender = None if node.sender is None else _node(place, node.sender)
    receiver = None if node.receiver is None else _node(place, node.receiver)
    if isinstance(subject, checked.Message):
        _require_channel(place, node, subject, sender, receiver)
    return checked.Sent(subject, arguments, sender, receiver, node.span), tuple(wildcards)


def for_some(bindings: tuple[checked.Binding, ...], body: checked.Expression) -> checked.Expression:
    """Return `exists bindings: body`, or the body if there are none."""
    return checked.Quantified("exists", bindings, body, body.span) if bindings else body


def _arguments(
    place: Context,
    node: tree.SentExpression,
    subject: checked.Message | checked.Request | checked.Output,
) -> tuple[checked.Expression | None, ...]:
    fields = tuple((f.name, f.type) for f in subject.fields)
    arguments = keyword_arguments.in_order(place, subject.name, fields, node.arguments, node.span)
    if arguments is None or len(arguments) != len(fields):
        if arguments is not None:
            place.wrong_count(subject.name, fields, len(arguments), node.span, subject.span)
        return tuple(None for _ in subject.fields)
    return tuple(
        None
        if argument is None
        or (isinstance(argument, tree.NameExpression) and argument.name.text == "_")
        else place.argument(argument, field.type, field.name, subject.name, subject.span)
        for argument, field in zip(arguments, subject.fields, strict=True)
    )


def _node(place: Context, node: tree.Expression) -> checked.Expression:
    value = place.infer(node)
    if isinstance(value.type, RoleType) or broken(value.type):
        return value
    return place.error(
        Code.TYPE_MISMATCH,
        f"this should be a node, but it is of type {value.type}",
        node.span,
    )


def _require_channel(
    place: Context,
    node: tree.SentExpression,
    message: checked.Message,
    sender: checked.Expression | None,
    receiver: checked.Expression | None,
) -> None:
    """Report it if no statement sends the message between these roles."""
    if not place.symbols.channels_known:
        return
    for channel in message.channels:
        if (sender is None or agree(sender.type, channel.sender)) and (
            receiver is None or agree(receiver.type, channel.receiver)
        ):
            return
    who = "nothing" if sender is None or broken(sender.type) else f"no {sender.type}"
    whom = "" if receiver is None else f" to {receiver.type}"
    ways = listing(f"{c.sender} to {c.receiver}" for c in message.channels)
    place.error(
        Code.NO_SENDER,
        f"{who} sends `{message.name}`{whom}, so this is never true",
        node.span,
        f"it travels from {ways}" if ways else None,
        (Label(message.span, "declared here"),),
    )


def require_role(
    place: Context,
    node: tree.SentExpression,
    subject: checked.Request | checked.Output,
    at: checked.Expression | None,
) -> None:
    """Report it if no such node handles the request or makes the output."""
    verb = "handles request" if isinstance(subject, checked.Request) else "makes output"
    if any(at is None or agree(at.type, role) for role in subject.roles):
        return
    who = "no role" if at is None or broken(at.type) else f"no {at.type}"
    place.error(
        Code.NO_SENDER,
        f"{who} {verb} `{subject.name}`, so this is never true",
        node.span,
        labels=(Label(subject.span, "declared here"),),
    )


def in_flight(
    place: Context, node: tree.SentExpression, *, copies: bool = True
) -> checked.Message | None:
    """Return the message of `pending M(…)`; None after an error. `copies` are told apart."""
    if place.mode is not Mode.FORMULA:
        place.error(
            Code.FORMULA_IN_CODE,
            "code can't see which messages are pending",
            node.span,
            "only properties and ghosts can; a node can count its sends and acknowledgements",
        )
        return None
    message = place.symbols.message(node.message)
    if message is not None and message.order == "any" and (copies or not place.proof):
        place.error(
            Code.BAD_LINKS,
            f"`{message.name}` may be duplicated, so it is pending forever once it is sent",
            node.span,
            "declare it `at most once` or `fifo`, after its fields or in a `network` line; or "
            "write `sent` instead of `pending`",
            (Label(message.span, "declared here"),),
        )
        return None
    return message


def pattern(
    place: Context, node: tree.SentExpression, message: checked.Message
) -> tuple[checked.Sent, tuple[checked.Binding, ...]] | None:
    """Return the pattern of `pending M(…)` like `event`; None after an error."""
    mark = len(place.diagnostics.items)
    found = event(place, node, message)
    return None if len(place.diagnostics.items) > mark else found


def copies(place: Context, node: tree.SentExpression, *, binds: bool = True) -> Copies | None:
    """Return the copies that `pending M(x) to b` ranges over; None after an error.

    With `binds`, each new name that stands for a field or a node is bound in the present scope.
    """
    message = in_flight(place, node)
    own = _bind_new(place, node, message) if binds and message is not None else {}
    found = None if message is None else pattern(place, node, message)
    if found is None:
        place.scope.forgiven.update(mentions(node))
        return None
    written, wildcards = found
    bindings: list[checked.Binding] = []
    conditions: list[checked.Expression] = []

    def whole(value: checked.Expression | None) -> checked.Expression | None:
        """Replace what depends on the copy by a variable of its own, and compare that."""
        if value is None:
            return None
        if isinstance(value, checked.Local) and own.get(value.binding.number) == value.span:
            bindings.append(value.binding)
            return value
        used = [x.binding for x in walk.everything(value) if isinstance(x, checked.Local)]
        hidden = tuple(w for w in wildcards if w in used)
        if not hidden and not any(binding.number in own for binding in used):
            return value
        bindings.append(place.scope.anonymous("field", value.type, value.span))
        field = checked.Local(bindings[-1], value.span)
        equal = checked.Compare("=", field, value, value.span)
        conditions.append(for_some(hidden, equal))
        return field

    arguments = tuple(map(whole, written.arguments))
    sender, receiver = whole(written.sender), whole(written.receiver)
    copy = checked.Sent(written.subject, arguments, sender, receiver, node.span)
    return tuple(bindings), copy, conditions


def _refuse_nested(place: Context, argument: tree.Expression) -> None:
    """Report new names inside an argument, as in `for pending M(Put(k, v))`."""
    if any(isinstance(part, tree.AnyBinder | tree.IsExpression) for part in nodes(argument)):
        return
    names = (part.name.text for part in nodes(argument) if isinstance(part, tree.NameExpression))
    if new := [name for name in names if name != "_" and not place.is_known(name)]:
        help_ = f"bind the field to a name `x`, and add `where x is {argument.span.text}`"
        message = "`for pending` binds only whole fields"
        place.error(Code.PATTERN_NOT_ALLOWED, message, argument.span, help_)
        place.scope.forgiven.update(new)


def _bind_new(
    place: Context, node: tree.SentExpression, message: checked.Message
) -> dict[int, Span]:
    """Bind the new names of a pattern; return where each is bound, by its number."""
    mark = len(place.diagnostics.items)
    fields = tuple((f.name, f.type) for f in message.fields)
    arguments = (
        keyword_arguments.in_order(place, message.name, fields, node.arguments, node.span) or ()
    )
    del place.diagnostics.items[mark:]  # reported with the pattern
    found: dict[int, Span] = {}

    def bind(written: tree.Expression | None, types: list[Type]) -> None:
        if isinstance(written, tree.CallExpression | tree.SomeExpression | tree.TupleExpression):
            _refuse_nested(place, written)
        if not isinstance(written, tree.NameExpression):
            return
        name = written.name
        if name.text == "_" or place.is_known(name.text):
            return
        if len(types) > 1:
            text = f"`{name.text}` could be a node of {listing(map(str, types))}"
            help_ = f"bind it first: `for {name.text}: {types[0]} for pending …`"
            place.error(Code.AMBIGUOUS_SENDER, text, name.span, help_)
        type_ = types[0] if len(types) == 1 else ERROR
        found[place.scope.bind(name, type_, place.diagnostics).number] = written.span

    for argument, (_, type_) in zip(arguments, fields, strict=False):
        bind(argument, [type_])
    bind(node.sender, list(dict.fromkeys(channel.sender for channel in message.channels)))
    bind(node.receiver, list(dict.fromkeys(channel.receiver for channel in message.channels)))
    return found
