"""What only formulas say: quantifiers, comprehensions, the history of messages, definitions."""

from __future__ import annotations

from dataclasses import replace
from typing import Literal, cast

from accordant.check import checked, keywords, lists
from accordant.check.failure import ERROR, agree, broken
from accordant.check.mode import Mode
from accordant.check.operators import failure_of_type
from accordant.check.suggestions import listing
from accordant.check.surroundings import Surroundings
from accordant.check.types import (
    BOOL,
    INT,
    ListType,
    MapType,
    QuorumType,
    RoleType,
    SetType,
    TupleType,
    Type,
    element_type,
)
from accordant.diagnostics import Code, Label
from accordant.syntax import tree

_Kind = Literal["forall", "exists"]


def quantifier(place: Surroundings, node: tree.Quantifier) -> checked.Expression:
    """Return a quantifier; over whole types only in formulas, over a set also in code."""
    kind = cast("_Kind", node.kind)
    if place.mode is not Mode.FORMULA:
        for binder in node.binders:
            if isinstance(binder, tree.Binder):
                place.error(
                    Code.QUANTIFIER_IN_CODE,
                    f"code can't quantify over all values of {_written(binder.type)}",
                    binder.span,
                    _what_code_can_ask(place, kind, binder.type),
                )
                return failure_of_type(node.span)
    domains: list[checked.Expression | None] = []
    bindings: list[tuple[checked.Binding, ...]] = []
    parts: dict[int, checked.TuplePattern | None] = {}
    with place.scope.nested():
        for binder in node.binders:
            match binder:
                case tree.Binder():
                    bound = _bind(place, binder, quorum=True)
                    if domains and domains[-1] is None:
                        bindings[-1] += bound
                    else:
                        domains.append(None)
                        bindings.append(bound)
                case tree.SetBinder():
                    each = bind_each(place, binder)
                    domains.append(each.domain)
                    bindings.append((each.binding,))
                    parts[each.binding.number] = each.parts
        body = place.asking(False).check(node.body, BOOL)
    for domain_, names in zip(reversed(domains), reversed(bindings), strict=True):
        if domain_ is None:
            body = checked.Quantified(kind, names, body, node.span)
        else:
            (name,) = names
            body = checked.QuantifiedIn(kind, name, parts[name.number], domain_, body, node.span)
    return body


def enumerated(place: Surroundings, binder: tree.SetBinder) -> checked.Range | None:
    """Bind `(i, x) in enumerate(xs)`: `i` ranges over the indexes, and `x` stands for `xs[i]`."""
    match binder.pattern, binder.domain:
        case (
            tree.TuplePattern(parts=(tree.NamePattern(name=index), pattern)),
            tree.CallExpression(function=tree.Name(text="enumerate"), arguments=(xs,), node=None),
        ) if not place.is_declared("enumerate"):
            list_, span = lists.as_list(place, xs, "`enumerate`"), binder.domain.span
            binding = place.scope.anonymous("index", INT, index.span)
            if index.text != "_":
                binding = place.scope.bind(index, INT, place.diagnostics)
            type_ = list_.type.element if isinstance(list_.type, ListType) else ERROR
            element = checked.Element(type_, list_, checked.Local(binding, span), span)
            if place.matched(element, pattern):
                help_ = (
                    f"bind a name `x`, and test `x is {pattern.span.text}` in an `if` or `where`"
                )
                place.error(Code.BAD_PATTERN, "this pattern must match all", pattern.span, help_)
            return checked.Range(binding, None, lists.positions(list_, span))
        case _:
            return None


def bind_each(
    place: Surroundings, binder: tree.SetBinder, what: str = "a quantifier ranges over"
) -> checked.Range:
    """Bind the names of `p in s` in the present scope; `what` begins the error for a wrong `s`."""
    if (found := enumerated(place, binder)) is not None:
        return found
    domain = place.as_set(binder.domain)
    type_ = element_of(place, domain, binder.domain, what)
    return checked.Range(*place.element(binder.pattern, type_), domain)


def element_of(
    place: Surroundings,
    set_: checked.Expression,
    node: tree.Expression,
    what: str = "a quantifier ranges over",
) -> Type:
    """Return the type of the elements of a set, list or quorum."""
    if isinstance(set_.type, SetType | ListType | QuorumType):
        return element_type(set_.type)
    if not broken(set_.type):
        place.error(
            Code.NOT_A_SET,
            f"{what} a set or list, and this is of type {set_.type}",
            node.span,
            "a map has an entry for every key: iterate over a role, or keep its keys in a set"
            if isinstance(set_.type, MapType)
            else None,
        )
    return ERROR


def _what_code_can_ask(place: Surroundings, kind: _Kind, type_: tree.TypeExpression) -> str:
    name = type_.name.text if isinstance(type_, tree.NamedType) else ""
    declared = place.symbols.declarations.names.get(name)
    if isinstance(declared, tree.RoleDeclaration | tree.EnumDeclaration):
        return f"use the name as a set: `{kind} x in {name}: …`"
    return f"quantify over a set that the node holds: `{kind} x in s: …`"


def _written(type_: tree.TypeExpression) -> str:
    return f"`{type_.name.text}`" if isinstance(type_, tree.NamedType) else "a type"


def _bind(place: Surroundings, binder: tree.Binder, *, quorum: bool) -> tuple[checked.Binding, ...]:
    what = "a quantified variable" if quorum else "an element of a set"
    type_ = place.symbols.types.value(binder.type, what, quorum=quorum)
    return tuple(place.scope.bind(name, type_, place.diagnostics) for name in binder.names)


def comprehension(place: Surroundings, node: tree.Comprehension) -> checked.Expression:
    """Return `{x: T where e}` in a formula."""
    binders = [binder for binder in node.binders if isinstance(binder, tree.Binder)]
    with place.scope.nested():
        bindings = tuple(b for binder in binders for b in _bind(place, binder, quorum=False))
        condition = place.check(node.condition, BOOL)
    types = tuple(binding.type for binding in bindings)
    element = types[0] if len(types) == 1 else TupleType(types)
    return checked.Comprehension(SetType(element), bindings, condition, node.span)


def sent(place: Surroundings, node: tree.SentExpression) -> checked.Expression:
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
    wildcards: list[checked.Binding] = []
    arguments = _arguments(replace(place, wildcards=wildcards), node, subject)
    sender = None if node.sender is None else _node(place, node.sender)
    receiver = None if node.receiver is None else _node(place, node.receiver)
    if isinstance(subject, checked.Message):
        _require_channel(place, node, subject, sender, receiver)
    else:
        _require_role(place, node, subject, sender)
    found = checked.Sent(subject, arguments, sender, receiver, node.span)
    return checked.Quantified("exists", tuple(wildcards), found, node.span) if wildcards else found


def _arguments(
    place: Surroundings,
    node: tree.SentExpression,
    subject: checked.Message | checked.Request | checked.Output,
) -> tuple[checked.Expression | None, ...]:
    fields = tuple((f.name, f.type) for f in subject.fields)
    arguments = keywords.in_order(place, subject.name, fields, node.arguments, node.span)
    if arguments is None or len(arguments) != len(fields):
        if arguments is not None:
            place.wrong_count(subject.name, fields, len(arguments), node.span, subject.span)
        return tuple(None for _ in subject.fields)
    return tuple(
        None
        if argument is None
        or (isinstance(argument, tree.NameExpression) and argument.name.text == "_")
        else place.check(argument, field.type)
        for argument, field in zip(arguments, subject.fields, strict=True)
    )


def _node(place: Surroundings, node: tree.Expression) -> checked.Expression:
    value = place.infer(node)
    if isinstance(value.type, RoleType) or broken(value.type):
        return value
    return place.error(
        Code.TYPE_MISMATCH,
        f"this should be a node, but it is of type {value.type}",
        node.span,
    )


def _require_channel(
    place: Surroundings,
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


def _require_role(
    place: Surroundings,
    node: tree.SentExpression,
    subject: checked.Request | checked.Output,
    at: checked.Expression | None,
) -> None:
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


def call(
    place: Surroundings, node: tree.CallExpression, declaration: tree.DefinitionDeclaration
) -> checked.Expression:
    """Return the use of a definition."""
    if place.mode is not Mode.FORMULA:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"`{node.function.text}` is a definition, and code can't use it",
            node.span,
            f"if it needs only its arguments, declare `function {declaration.name.text}"
            f"({', '.join(p.span.text for p in declaration.parameters)}): bool = …` instead",
            (Label(declaration.name.span, "declared here"),),
        )
    definition = place.symbols.definition(declaration, node.function.span)
    if definition is None:
        for argument in node.arguments:
            place.infer(argument, ERROR)
        return failure_of_type(node.span)
    parameters = tuple((p.name, p.type) for p in definition.parameters)
    arguments = place.arguments(
        definition.name, parameters, node.arguments, node.span, declaration.name.span
    )
    return checked.CallDefinition(definition, arguments, node.span)
