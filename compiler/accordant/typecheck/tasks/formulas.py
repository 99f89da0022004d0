"""What formulas can say of tasks and calls: `n.T.awaits`, `T.used` and `delayed(S.f(a))`.

The first pass over a spec meets some formulas before their tasks, and leaves them to the second.
"""

from dataclasses import replace

from accordant.diagnostics import Code, Span
from accordant.syntax import tree
from accordant.typecheck.claims import events
from accordant.typecheck.context import Context
from accordant.typecheck.environment import groups
from accordant.typecheck.mode import Mode
from accordant.typecheck.names.declarations import is_service
from accordant.typecheck.names.suggestions import listing
from accordant.typecheck.tasks import build
from accordant.typecheck.tasks.names import AWAITS, IDLE, task_names
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.error_type import ERROR, broken, failure
from accordant.typecheck.tree.types import EnumType, RoleType, SetType, TupleType, Type


def is_label(place: Context, node: tree.Expression) -> bool:
    """Whether an expression can only be a value of `awaits`."""
    if isinstance(node, tree.FieldExpression):
        if (service := groups.service_of(place, node.subject)) is None:
            return False
        own = place.symbols.variables.get(service.name.text, {})
        return node.field.text not in (*own, "now")
    named = isinstance(node, tree.NameExpression) and not place.is_known(node.name.text)
    return named and node.span.text.partition("_")[0] == "sleep"


def special(place: Context, node: tree.Expression, hint: Type | None) -> checked.Expression | None:
    """Return an expression about tasks or calls; None if it is an ordinary one."""
    symbols = place.symbols
    if isinstance(hint, EnumType) and IDLE in hint.members:  # no declared enum has that member
        match node:
            case tree.FieldExpression(subject=tree.NameExpression(name=name), field=field):
                symbols.declarations.note_call(name, field)
                labels = (one.partition(".") for one in hint.members)
                symbols.declarations.uses.unknown(
                    field, (c for s, _, c in labels if s == name.text)
                )
            case _:
                pass
        if (written := "".join(node.span.text.split())) in hint.members:
            return checked.EnumValue(hint, written, node.span)
        if is_label(place, node):
            help_ = f"it can await {listing(hint.members)}"
            return place.error(Code.BAD_TASK, f"{hint} never awaits this", node.span, help_)
    match node:
        case _ if hint is not None and broken(hint) and is_label(place, node):
            return failure(node.span)
        case tree.FieldExpression(subject=tree.FieldExpression() as task):
            return _member(place, task, node)
        case tree.FieldExpression(subject=tree.NameExpression(name=name), field=field) if (
            field.text == "used"
            and isinstance(symbols.declarations.names.get(name.text), tree.OpaqueDeclaration)
            and place.scope.find(name.text) is None
        ):
            symbols.declarations.note(name)
            help_ = f"it exists only if the spec has `fresh {name.text}`"
            return _ghost(place, f"{name.text}.used", node.span, help_)
        case tree.CallExpression(function=tree.Name(text="delayed"), node=None) if (
            not place.is_declared("delayed") and symbols.declarations.protocol.call_type
        ):
            return _delayed(place, node)
        case _:
            return None


def _ghost(place: Context, name: str, span: Span, help_: str) -> checked.Expression:
    if place.mode is not Mode.FORMULA:
        help_ = "only properties and ghosts can; keep what a node needs in a variable"
        return place.error(Code.FORMULA_IN_CODE, f"code can't read `{span.text}`", span, help_)
    if name in place.symbols.ghosts:
        return checked.Read(None, place.symbols.ghosts[name], span)
    place.symbols.lacks_ghost = True
    if place.symbols.channels_known:
        place.error(Code.BAD_TASK, f"there is no `{span.text}`", span, help_)
    return failure(span)


def _member(
    place: Context, task: tree.FieldExpression, node: tree.FieldExpression
) -> checked.Expression | None:
    symbols, name = place.symbols, task.field.text
    roles = [role.name.text for role in symbols.declarations.roles() if name in task_names(role)]
    # A composition of versions has only the variables of its tasks.
    roles += (role for role, own in symbols.variables.items() if f"{name}.{AWAITS}" in own)
    role = place.as_formula().glance(task.subject).type if roles else None
    if not isinstance(role, RoleType) or role.name not in roles:
        return None
    subject, whole = place.infer(task.subject), f"{name}.{node.field.text}"
    variables, declarations = symbols.variables[role.name], symbols.declarations
    declared = next(one for one in declarations.roles() if one.name.text == role.name)
    handler = task_names(declared).get(name)
    if handler is not None and handler.event.name is not None:
        timers = (one for one in declared.timers if handler.event.kind == "timeout")
        event = handler.event.name.text
        named = next((t for t in timers if t.name.text == event), declarations.names.get(event))
        declarations.note_stem(task.field, (named.name if named else handler.event.name).span)
    if member := variables.get(whole) or symbols.ghosts.get(f"{role}.{whole}"):
        declarations.note_stem(node.field, member.span)
    if whole in variables and place.mode is Mode.FORMULA:
        return checked.Read(subject, variables[whole], node.span)
    known = (*variables, *(ghost.removeprefix(f"{role}.") for ghost in symbols.ghosts))
    own = [one.partition(".")[2] for one in known if one.startswith(f"{name}.")]
    declarations.uses.unknown(node.field, own)
    help_ = f"{name} has {listing(own)}; a local is there only if the task uses it after an `await`"
    found = _ghost(place, f"{role}.{whole}", node.span, help_)
    return found if broken(found.type) else terms.looked_up(found, [subject])


def _delayed(place: Context, node: tree.CallExpression) -> checked.Expression:
    call, *identity = node.arguments or (node,)
    if not isinstance(call, tree.CallExpression) or call.node is None or len(identity) > 1:
        help_ = "write `delayed(SERVICE.OPERATION(a, _))`"
        return place.error(Code.BAD_TASK, "`delayed` takes a call", node.span, help_)
    written = groups.service_name(call.node) or tree.Name(call.node.span.text, call.node.span)
    name = f"{written.text}.{call.function.text}"
    place.symbols.declarations.note_call(written, call.function)
    help_ = "only a call that a task makes, of an operation with an effect, can be delayed"
    calls = _ghost(place, name, node.span, help_)
    if not isinstance(calls.type, SetType):
        for argument in (a for a in (*call.arguments, *identity) if a.span.text != "_"):
            place.infer(argument, ERROR)
        return calls
    row = calls.type.element
    first, *types = row.parts if isinstance(row, TupleType) else (row,)
    service = place.symbols.declarations.names[written.text]
    assert is_service(service)
    declared = next(one for one in service.operations if one.name.text == call.function.text)
    wildcards: list[checked.Binding] = []
    inner, any_ = replace(place, wildcards=wildcards), tree.Name("_", node.span)
    which = inner.check(identity[0] if identity else tree.NameExpression(any_, node.span), first)
    group = groups.named(inner, call.node, RoleType(written.text, service.span))
    names = (parameter.name.text for parameter in declared.parameters)
    parameters = tuple(zip(names, types[len(group) :], strict=True))
    values = inner.arguments(name, parameters, call.arguments, call.span, declared.name.span)
    member = checked.Member(build.joined([which, *group, *values]), calls, node.span)
    return events.for_some(tuple(wildcards), member)
