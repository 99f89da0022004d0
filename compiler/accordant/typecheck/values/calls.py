"""Calls of functions and procedures, and uses of named constants.

The model has no calls, while generated code keeps the spec's functions. So a checked call has both
forms. With `function double(x: int): int = 2 * x`, the call `double(n)` holds the function and its
argument for `emit`, and the value `2 * n` for `lower`.

A procedure may assign what its arguments read. In `step_down(term + 1)`, the argument is therefore
bound by a `let` before the inlined body, and keeps its value when the body changes `term`.
"""

from itertools import islice
from typing import Final

from msgspec.structs import replace

from accordant.diagnostics import Code, Label, Span
from accordant.diagnostics.placed import preorder
from accordant.syntax import tree
from accordant.syntax.words import FOREIGN_WORDS
from accordant.typecheck.claims import linearization_points
from accordant.typecheck.context import Context
from accordant.typecheck.environment import groups, settings
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import Routine, is_service, kind_of, routines_of
from accordant.typecheck.names.suggestions import suggest
from accordant.typecheck.rules import undefined
from accordant.typecheck.tasks import control
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import MapType, OrderedType, RoleType, TupleType, Type
from accordant.typecheck.values import extremes, integers, numerals, python_hints

LARGEST: Final = 200_000
"""Nodes of the checked tree that one call may expand to."""


def constant(
    place: Context,
    node: tree.NameExpression,
    declaration: tree.FunctionDeclaration,
    hint: Type | None,
) -> checked.Expression:
    """Return the value of a named constant. One without a declared type acts like a literal."""
    if declaration.kind != "const":
        arguments = "…" if declaration.parameters else ""
        message = f"`{node.name.text}` is a function, not a value"
        return place.error(
            Code.UNKNOWN_NAME, message, node.span, f"call it: `{node.name.text}({arguments})`"
        )
    found = place.symbols.routine(declaration, None, node.span)
    if not isinstance(found, checked.Function):
        return failure(node.span)
    number = integers.constant(found.body)
    if number is None:
        return replace(found.body, span=node.span)
    if declaration.result is None and isinstance(hint, OrderedType):
        return numerals.literal(place, number, hint, node.span)
    return checked.IntValue(number, node.span)


def call(place: Context, node: tree.CallExpression) -> checked.Expression | None:
    """Return the call of a function; None if the name is not that of a function or procedure."""
    if _lacks_await(place, node):
        return _failed(place, node)
    subject = _subject(place, node)
    if node.node is not None and (subject is None or not isinstance(subject.type, RoleType)):
        return _no_method(place, node, subject)
    declaration, role = _declaration(place, node, subject)
    if declaration is None:
        return None if node.node is None else _unknown(place, node, subject, "function")
    name, label = node.function.text, (Label(declaration.name.span, "declared here"),)
    if isinstance(declaration, tree.ProcedureDeclaration):
        help_ = "call it on a line of its own; for a value, declare a `function`"
        return place.error(Code.UNKNOWN_NAME, f"`{name}` is a procedure", node.span, help_, label)
    if role is not None and place.mode is Mode.INITIAL:
        message = "an initial value can't call a function of a role"
        return place.error(
            Code.BAD_INITIAL_VALUE, message, node.span, "declare it at the top level"
        )
    function = place.symbols.routine(declaration, role, node.function.span)
    if not isinstance(function, checked.Function):
        return _failed(place, node)
    if place.mode is not Mode.FORMULA and not function.executable:
        return place.error(
            Code.FORMULA_IN_CODE,
            f"the body of `{name}` is a formula, so code can't call it",
            node.span,
            "code can't read ghosts, histories or other nodes: pass what it needs as arguments",
            label,
        )
    if role is not None and place.mode is Mode.CODE and not isinstance(subject, checked.SelfNode):
        message = f"`{name}` reads the variables of another node"
        help_ = "a node reads only its own variables; send the value in a message"
        return place.error(Code.FOREIGN_VARIABLE, message, node.span, help_, label)
    settings.check_place(place, function.body, node.span)
    arguments = _arguments(place, node, function, role)
    given = {p.number: a for p, a in zip(function.parameters, arguments, strict=True)}
    value = walk.substituted(function.body, given, subject if role is not None else None)
    found: checked.Expression
    found = checked.Call(function.body.type, function, arguments, value, node.span)
    if subject is not None:
        found = undefined.strict((subject,), found)
    if place.mode is not Mode.CODE and any(extremes.within(value)):
        return extremes.in_formula(place, found, node.span)
    return failure(node.span) if _too_large(place, found, node.span) else found


def shared(
    place: Context, node: tree.CallExpression, declaration: tree.VariableDeclaration
) -> checked.Expression:
    """Return the call of a constant function, as a lookup in the map that it is."""
    variable = place.symbols.constants[declaration.name.text]
    map_ = variable.type
    if not isinstance(map_, MapType) or broken(map_):
        return _failed(place, node)
    names = [parameter.name.text for parameter in declaration.parameters]
    types = map_.key.parts if len(names) > 1 and isinstance(map_.key, TupleType) else (map_.key,)
    parameters = tuple(zip(names, types, strict=True))
    arguments = place.asking(False).arguments(
        variable.name, parameters, node.arguments, node.span, declaration.name.span
    )
    key = arguments[0]
    if len(arguments) > 1:
        key = checked.TupleValue(TupleType(types), arguments, node.span)
    return checked.Lookup(map_.value, checked.Read(None, variable, node.span), key, node.span)


def perform(place: Context, node: tree.Perform) -> checked.Statement | None:
    """Return the call of a procedure."""
    if _lacks_await(place, node.call):
        return None
    written, subject = node.call, _subject(place, node.call)
    if not isinstance(subject, checked.SelfNode):
        _no_method(place, written, subject)
        return None
    declaration, role = _declaration(place, written, subject)
    if not isinstance(declaration, tree.ProcedureDeclaration):
        _unknown(place, written, subject, "procedure")
        return None
    procedure = place.symbols.routine(declaration, role, written.function.span)
    if not isinstance(procedure, checked.Procedure):
        _failed(place, written)
        return None
    arguments = _arguments(place, written, procedure, role)
    pairs = list(zip(procedure.parameters, arguments, strict=True))
    if control.is_inlined(procedure.body):
        given = (checked.Let(checked.BindPattern(p), a, node.span) for p, a in pairs)
        block = control.Block((), node.span, (*given, *procedure.body))
        return None if _too_large(place, block, node.span) else block
    # A name is passed as it is, so that the rules for loops still recognise a loop variable.
    names = {p.number: a for p, a in pairs if isinstance(a, checked.Local)}
    lets = (
        checked.Let(checked.BindPattern(p), a, node.span) for p, a in pairs if p.number not in names
    )
    body = (*lets, *walk.substituted(procedure.body, names))
    found = checked.Perform(procedure, arguments, body, node.span)
    return None if _too_large(place, found, node.span) else found


def _lacks_await(place: Context, node: tree.CallExpression) -> bool:
    """Whether an operation, an async procedure or `sleep` is called; report it if so."""
    declarations, name = place.symbols.declarations, node.function.text
    if node.node is not None:
        service = groups.service_of(place, node.node)
        found = is_service(service) and any(one.name.text == name for one in service.operations)
    else:
        own = place.role and declarations.routine(place.role.name, name)
        found = isinstance(own, tree.ProcedureDeclaration) and own.asynchronous
        found |= name == "sleep" and place.role is not None and not place.is_declared(name)
    if found:
        help_ = f"write `await {node.span.text}` in an `async on` handler"
        if place.mode is Mode.FORMULA:
            help_ = "a formula can read a service's variables, and call its `function`s"
        place.error(Code.BAD_TASK, f"`{name}` must be awaited", node.span, help_)
    return found


def _subject(place: Context, node: tree.CallExpression) -> checked.Expression | None:
    """Return the node at which a call is made, if there is one."""
    if node.node is not None:
        return (
            linearization_points.object_named(place, node.node)
            or groups.instance(place, node.node)
            or place.container(node.node)
        )
    return None if place.role is None else checked.SelfNode(place.role, node.span)


def _declaration(
    place: Context, node: tree.CallExpression, subject: checked.Expression | None
) -> tuple[Routine | None, RoleType | None]:
    """Return what is called, and its role."""
    declarations, name = place.symbols.declarations, node.function
    if subject is not None and isinstance(subject.type, RoleType):
        own = declarations.routine(subject.type.name, name.text)
        if own is not None:
            declarations.uses.note(name, own.name.span)
            return own, subject.type
    found = declarations.names.get(name.text) if node.node is None else None
    if isinstance(found, tree.FunctionDeclaration) and found.kind == "function":
        declarations.note(name)
        return found, None
    return None, None


def _arguments(
    place: Context,
    node: tree.CallExpression,
    routine: checked.Function | checked.Procedure,
    role: RoleType | None,
) -> tuple[checked.Expression, ...]:
    group: tuple[checked.Expression, ...] = ()
    if role is not None:
        group = groups.named(place, node.node, role) if node.node else groups.own(place, node.span)
    parameters = tuple((p.name, p.type) for p in routine.parameters[len(group) :])
    return group + place.asking(False).arguments(
        routine.name, parameters, node.arguments, node.span, routine.span
    )


def _too_large(place: Context, node: object, span: Span) -> bool:
    if next(islice(preorder(node), LARGEST, None), None) is None:
        return False
    help_ = "the model inlines every call: name repeated results with `let`"
    place.error(Code.TOO_LARGE, "this call expands to too much code", span, help_)
    return True


def _failed(place: Context, node: tree.CallExpression) -> checked.Expression:
    for argument in node.arguments:
        place.infer(argument, ERROR)
    return failure(node.span)


def _no_method(
    place: Context, node: tree.CallExpression, subject: checked.Expression | None
) -> checked.Expression:
    """Report `e.f(…)` where `e` is not a node that the call can be made at."""
    if subject is None or broken(subject.type):
        return _failed(place, node)
    if isinstance(subject.type, RoleType):
        message = "a node can't call a procedure of another node"
        return place.error(Code.FOREIGN_VARIABLE, message, node.span, "send it a message")
    message = f"a value of type {subject.type} has no method `{node.function.text}`"
    help_ = python_hints.for_method(subject.type, node)
    return place.error(Code.UNKNOWN_FIELD, message, node.function.span, help_)


def _unknown(
    place: Context, node: tree.CallExpression, subject: checked.Expression | None, noun: str
) -> checked.Expression:
    assert subject is not None
    declarations, name = place.symbols.declarations, node.function.text
    role = declarations.names[str(subject.type)]
    assert isinstance(role, tree.RoleDeclaration)
    known = [routine.name.text for routine in routines_of(role)]
    declarations.uses.unknown(node.function, known)
    declared = declarations.names.get(name)
    message, help_ = f"{subject.type} has no {noun} `{name}`", FOREIGN_WORDS.get(name)
    if name in known or isinstance(declared, tree.FunctionDeclaration):
        if noun == "procedure":
            message, help_ = (
                f"`{name}` is a function, and its value is not used",
                "assign the value",
            )
    elif isinstance(declared, tree.SignatureDeclaration) and declared.kind in ("message", "output"):
        message = f"`{name}` is {kind_of(declared)}, not a {noun}"
        text = node.span.text
        help_ = (
            f"write `send {text} to n`" if declared.kind == "message" else f"write `output {text}`"
        )
    else:
        help_ = help_ or suggest(name, known)
    return place.error(Code.UNKNOWN_NAME, message, node.function.span, help_)
