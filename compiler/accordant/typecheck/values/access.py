"""Reads: a node's variables, a record's fields, a map's entries, what belongs to ordered values."""

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.claims import linearization_points
from accordant.typecheck.context import Context
from accordant.typecheck.environment import clocks, groups
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_role, is_service
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.suggestions import listing, suggest
from accordant.typecheck.tasks.names import task_names
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import (
    INT,
    ListType,
    MapType,
    OptionType,
    OrderedType,
    RecordType,
    RoleType,
    SetType,
    TupleType,
    Type,
    UnionType,
)
from accordant.typecheck.values import integers, lists
from accordant.typecheck.values.python_hints import SIZE_WORDS

NEIGHBOURS = ("next", "previous")


def read(
    place: Context,
    node: checked.Expression | None,
    variable: checked.Variable,
    span: Span,
    group: tuple[checked.Expression, ...] = (),
) -> checked.Expression:
    """Return a read of `variable`, in a `group` if it is grouped, if this place may read it."""
    label = (Label(variable.span, "declared here"),)
    if place.mode is Mode.INITIAL and not (variable.role is None and variable.kind == "const"):
        return bad_initial_value(place, span, variable.span)
    if place.mode is Mode.CODE and variable.kind == "ghost":
        return place.error(
            Code.GHOST_IN_CODE,
            f"`{variable.name}` is a ghost, and code can't read it",
            span,
            "ghosts exist only for the proof: use them in properties and in assignments "
            "to other ghosts",
            label,
        )
    return terms.looked_up(checked.Read(node, variable, span), group)


def bad_initial_value(place: Context, span: Span, declared: Span | None) -> checked.Expression:
    """Report an initial value that reads a variable."""
    return place.error(
        Code.BAD_INITIAL_VALUE,
        "an initial value can't depend on a variable",
        span,
        "write a fixed value, or assign the variable in `on start`",
        () if declared is None else (Label(declared, "declared here"),),
    )


def field_of(place: Context, node: tree.FieldExpression, hint: Type | None) -> checked.Expression:
    """Return `e.name`; `hint` is the type that would fit here."""
    counted = hint if node.field.text in NEIGHBOURS else None
    subject = (
        linearization_points.object_named(place, node.subject)
        or groups.instance(place, node.subject)
        or place.infer(node.subject, counted)
    )
    if isinstance(subject.type, OptionType) and isinstance(subject.type.content, RecordType):
        if not place.scope.known.has(subject):
            _report_untested(place, node.subject)
        subject = checked.Content(subject.type.content, subject, subject.span, implicit=True)
    subject = place.content(subject)
    type_ = subject.type
    name = node.field.text
    if broken(type_) and not isinstance(type_, RecordType):
        return failure(node.span)
    match type_:
        case RecordType(fields=fields):
            for index, (field_name, field_type) in enumerate(fields):
                if field_name == name:
                    place.symbols.declarations.note_part(node.field, type_.name)
                    return checked.FieldOf(field_type, subject, name, index, node.span)
            return unknown_field(place, node, type_, [field_name for field_name, _ in fields])
        case OrderedType(counts=True):
            if name in NEIGHBOURS:
                place.symbols.declarations.uses.word(node.field, type_)
            if name == "next":
                return checked.Neighbour(type_, subject, "next", node.span)
            if name == "previous":
                return checked.Neighbour(type_, subject, "previous", node.span)
            return unknown_field(place, node, type_, list(NEIGHBOURS))
        case OrderedType(owner=owner):
            if name in NEIGHBOURS:
                return place.error(
                    Code.UNKNOWN_FIELD,
                    f"values of {type_} are only ordered: there is no {name} one",
                    node.field.span,
                    f"declare it `counter {type_}`, or `pick` a value above others",
                    (Label(type_.span, "declared here"),),
                )
            if name == "owner" and owner is not None:
                place.symbols.declarations.uses.word(node.field, owner)
                return checked.OwnerOf(owner, subject, node.span)
            if name == "owner":
                return place.error(
                    Code.UNKNOWN_FIELD,
                    f"values of {type_} have no owner",
                    node.field.span,
                    f"declare it `ordered {type_} owned by ROLE`",
                    (Label(type_.span, "declared here"),),
                )
            return unknown_field(place, node, type_, ["owner"])
        case SetType() if name in SIZE_WORDS:
            help_ = f"write `size({node.subject.span.text})`"
            return place.error(Code.UNKNOWN_FIELD, "a set has no fields", node.field.span, help_)
        case ListType():
            text = node.subject.span.text
            help_ = (
                f"write `len({text})`"
                if name in SIZE_WORDS
                else f"the last element is `{text}[-1]`"
            )
            return place.error(Code.UNKNOWN_FIELD, "a list has no fields", node.field.span, help_)
        case UnionType(cases=cases):
            case = next((case for case in cases if name in dict(case.fields)), cases[0])
            parts = ", ".join(field if field == name else "_" for field, _ in case.fields)
            pattern = f"{case}({parts})" if parts else str(case)
            return place.error(
                Code.UNKNOWN_FIELD,
                f"the fields of a value of {type_} depend on its case",
                node.field.span,
                f"match it first: `if {node.subject.span.text} is {pattern}:`",
            )
        case RoleType():
            return variable_of(place, node, subject, type_)
        case _:
            return place.error(
                Code.UNKNOWN_FIELD,
                f"a value of type {type_} has no fields",
                node.field.span,
                "match it first: `if … is some x:`" if str(type_).startswith("option") else None,
            )


def _report_untested(place: Context, option: tree.Expression) -> None:
    """Report the use of a field of an option that is not known to have a value."""
    text = " ".join(option.span.text.split())
    if place.mode is Mode.FORMULA:
        help_ = f"test it first: `{text} is some and …`, or `{text} is some implies …`"
    elif any(isinstance(part, tree.AskExpression) for part in nodes(option)):
        help_ = f"name its value: `if {text} is some x:`"
    else:
        help_ = (
            f"test it first: `if {text} is some:`. Test it again after an `await`, or an "
            "assignment that may change it"
        )
    place.error(Code.UNTESTED_OPTION, f"`{text}` may be `none` here", option.span, help_)


def unknown_field(
    place: Context, node: tree.FieldExpression, subject: Type, known: list[str]
) -> checked.Expression:
    """Report a field that there is not, with those that there are."""
    place.symbols.declarations.uses.unknown(node.field, known)
    help_ = suggest(node.field.text, known)
    if help_ is None:
        help_ = f"{subject} has {listing(known)}"
    return place.error(
        Code.UNKNOWN_FIELD, f"{subject} has no field `{node.field.text}`", node.field.span, help_
    )


def variable_of(
    place: Context, node: tree.FieldExpression, subject: checked.Expression, role: RoleType
) -> checked.Expression:
    """Return `n.variable`: of any node in a formula, of `self` in code."""
    if place.mode is Mode.INITIAL:
        return bad_initial_value(place, node.span, None)
    own = place.symbols.variables.get(role.name, {})
    variable = own.get(node.field.text)
    group = groups.keys_of(place, node.subject, role, variable)
    if variable is None and node.field.text == "now":
        return clocks.now(place, subject, node.field, node.span)
    if variable is None:
        clock = ["now"] if clocks.are_declared(place) else []
        place.symbols.declarations.uses.unknown(node.field, [*own, *clock])
        help_ = suggest(node.field.text, own) or clocks.advice(
            place, node.field.text, f"{node.subject.span.text}."
        )
        if node.field.text in place.symbols.timers.get(role.name, {}):
            help_ = f"it is a timer: with clocks, a formula can read `deadline({node.span.text})`"
        declaration = place.symbols.declarations.names.get(role.name)
        if is_role(declaration) and node.field.text in task_names(declaration):
            help_ = f"it is a task: a formula can read `{node.span.text}.awaits`, and its locals"
        if help_ is None and own:
            help_ = f"{role} has {listing(own)}"
        return place.error(
            Code.UNKNOWN_FIELD,
            f"{role} has no variable `{node.field.text}`",
            node.field.span,
            help_,
        )
    place.symbols.declarations.note_part(node.field, role.name)
    if place.mode is not Mode.FORMULA and not isinstance(subject, checked.SelfNode):
        if is_service(place.symbols.declarations.names.get(role.name)):
            service = node.subject.span.text if group else role
            help_ = f"declare an operation that returns it, and `await {service}.NAME()`"
            if group and place.role == role:
                help_ = f"an operation sees only its own group: write `{variable.name}`"
            message = f"code can't read a variable of the service {role}"
            return place.error(Code.FOREIGN_VARIABLE, message, node.span, help_)
        return place.error(
            Code.FOREIGN_VARIABLE,
            f"`{variable.name}` is a variable of another node",
            node.span,
            "a node reads only its own variables; send the value in a message",
            (Label(variable.span, "declared here"),),
        )
    return read(place, subject, variable, node.span, group)


def lookup(place: Context, node: tree.IndexExpression) -> checked.Expression:
    """Return `m[k]`, `xs[i]` or `pair[0]`."""
    if (service := groups.instance(place, node)) and str(service.type) in place.symbols.groups:
        help_ = "use the group itself. To tell which group made an output, pass `self` in a field"
        message = "an instance of a service is not a value"
        return place.error(Code.BAD_SERVICE, message, node.span, help_)
    subject = place.content(place.container(node.subject))
    type_ = subject.type
    if isinstance(type_, TupleType):
        return _part(place, node, subject, type_)
    if isinstance(type_, ListType):
        return lists.element(place, node, subject)
    if not isinstance(type_, MapType):
        for index in node.indices:
            place.infer(index, ERROR)
        if not broken(type_):
            place.error(
                Code.NOT_A_MAP,
                f"only a map, list or tuple can be indexed, and this is of type {type_}",
                node.subject.span,
                "for a set, write `x in s`" if isinstance(type_, SetType) else None,
            )
        return failure(node.span)
    return checked.Lookup(type_.value, subject, key(place, node, type_), node.span)


def _part(
    place: Context, node: tree.IndexExpression, subject: checked.Expression, type_: TupleType
) -> checked.Expression:
    """Return a part of a tuple. Its index must be constant, since its type depends on that."""
    indices = [place.check(index, INT) for index in node.indices]
    if any(broken(index.type) for index in indices):
        return failure(node.span)
    size = len(type_.parts)
    number = integers.constant(indices[0])
    if len(indices) > 1 or number is None or not -size <= number < size:
        return place.error(
            Code.NOT_A_MAP,
            f"the index of a tuple of type {type_} must be a constant from 0 to {size - 1}",
            node.indices[0].span.to(node.indices[-1].span),
            "for values that are chosen by a variable, use a list or a map",
        )
    number %= size
    return checked.FieldOf(type_.parts[number], subject, str(number), number, node.span)


def key(place: Context, node: tree.IndexExpression, type_: MapType) -> checked.Expression:
    """Return the key that the indices make."""
    if len(node.indices) == 1:
        return place.check(node.indices[0], type_.key)
    if not isinstance(type_.key, TupleType) or len(type_.key.parts) != len(node.indices):
        for index in node.indices:
            place.infer(index, ERROR)
        if broken(type_.key):
            return failure(node.span)
        return place.error(
            Code.WRONG_ARGUMENT_COUNT,
            f"the key of this map is of type {type_.key}, but {len(node.indices)} values are given",
            node.indices[0].span.to(node.indices[-1].span),
        )
    parts = tuple(
        place.check(index, part) for index, part in zip(node.indices, type_.key.parts, strict=True)
    )
    return checked.TupleValue(type_.key, parts, node.indices[0].span.to(node.indices[-1].span))
