"""What a service, an async procedure, a handler with `by`, and a type with `fresh` can't have."""

import keyword
import re
from collections.abc import Iterator
from typing import Final, TypeGuard

from accordant.diagnostics import Code, Diagnostics, Span
from accordant.syntax import tree
from accordant.typecheck.environment.channels import handlers
from accordant.typecheck.names.declarations import Declarations
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.tree import checked, types

type _Problem = tuple[str, Span, str]

_SPECIAL: Final = re.compile("_[_A-Z]")
"""Python's special and private names, and those of a generated class, such as `_SERVICE`."""

_PASSIVE: Final = "a service only answers calls: model what else acts on it as a role with a task"
_TOTAL: Final = "an operation always answers: use `if`, and return a value that reports the failure"
_ATOMIC: Final = "an operation is atomic: await each call in a task of a role"
_FORBIDDEN: Final[dict[type, tuple[str, str]]] = {
    tree.Send: ("send", "return the value; only roles exchange messages"),
    tree.Reply: ("reply", "write `return` with the value"),
    tree.Broadcast: ("broadcast", _PASSIVE),
    tree.Become: ("become", "keep the state in a variable of an enum type"),
    tree.Arm: ("arm", "with `clocks`, store a deadline and compare it with `now`"),
    tree.Disarm: ("disarm", _PASSIVE),
    tree.Require: ("require", _TOTAL),
    tree.Assume: ("assume", _TOTAL),
    tree.AskExpression: ("ask", "pass the value as an argument, or `pick` it"),
    tree.AwaitExpression: ("await", _ATOMIC),
    tree.Try: ("try", _ATOMIC),
    tree.While: ("while", "use `for`, a comprehension, `min` or `max`"),
}


def check_declarations(declarations: Declarations, diagnostics: Diagnostics) -> None:
    """Report the parts of roles and services that belong elsewhere."""
    for role in (*declarations.roles(), *declarations.objects()):
        code = Code.BAD_SERVICE if role.service else Code.BAD_TASK
        problems = _of_service(role) if role.service else _of_role(role, declarations)
        for message, span, help_ in (*problems, *_of_procedures(role)):
            diagnostics.error(code, message, span, help_)


def _of_service(service: tree.RoleDeclaration) -> Iterator[_Problem]:
    if service.library is not None and not service.operations:
        name = service.library
        if service.is_bucket:
            yield "a bucket needs two types", name.span, "write `Bucket of KEY to VALUE`"
        else:
            help_ = (
                f"write `from FILE import {name.text}`, or `Bucket of KEY to VALUE`, or declare "
                "the operations in a block"
            )
            yield f"there is no imported service `{name.text}`", name.span, help_
    elif service.is_bucket and service.group is not None:
        help_ = "an object store keeps no rows by group: put the group into the key"
        yield "a bucket can't have groups", service.group.span, help_
    for handler, _ in handlers(service):
        help_ = f"write `operation NAME(…):`; {_PASSIVE}"
        yield "a service can't have handlers", handler.event.span, help_
    for constant in (one for one in service.variables if one.kind == "const"):
        help_ = "move it to the top level of the spec, where all nodes give it the same value"
        yield "a service can't have constants", constant.name.span, help_
    for timer in service.timers:
        yield "a service can't have timers", timer.name.span, _FORBIDDEN[tree.Arm][1]
    for span in (*(state.name.span for state in service.states), service.durable_state):
        if span is not None:
            yield "a service can't have states", span, _FORBIDDEN[tree.Become][1]
    for procedure in (one for one in service.procedures if one.asynchronous):
        yield "a service can't have async procedures", procedure.name.span, _ATOMIC
    yield from _of_method_names(service)
    for node in nodes((service.operations, service.procedures)):
        if type(node) in _FORBIDDEN:
            word, help_ = _FORBIDDEN[type(node)]
            yield f"`{word}` is not allowed in a service", getattr(node, "span"), help_  # noqa: B009
        elif isinstance(node, tree.Assert) and node.outline:
            help_ = "an operation never waits: write `assert`, or an invariant at the top level"
            yield "`invariant` is not allowed in a service", node.span, help_
        elif service.group and isinstance(node, tree.FieldExpression) and _is_self(node.subject):
            yield "`self` is the group here", node.span, f"write `{node.field.text}`"
        elif not service.group and _is_self(node):
            help_ = "to know the caller, make it a parameter, and pass `self` in the call"
            yield "a service has no `self`", node.span, help_


def _of_method_names(service: tree.RoleDeclaration) -> Iterator[_Problem]:
    """Operations are methods, which users call and adapters implement. So none is renamed."""
    names = {operation.name.text for operation in service.operations}
    for name in (operation.name for operation in service.operations):
        if _SPECIAL.match(name.text):
            help_ = "rename it: begin with a letter"
            yield f"`{name.text}` is reserved in the service's Python classes", name.span, help_
        elif keyword.iskeyword(name.text) and f"{name.text}_" in names:
            message = f"`{name.text}` and `{name.text}_` would be the same method in Python"
            yield message, name.span, "rename one of the operations"


def _is_self(node: object) -> TypeGuard[tree.NameExpression]:
    return isinstance(node, tree.NameExpression) and node.name.text == "self"


def is_allowed(operation: tree.ProcedureDeclaration) -> bool:
    """Whether an operation has only statements that a service can have."""
    return not any(type(node) in _FORBIDDEN for node in nodes(operation))


def _of_role(role: tree.RoleDeclaration, declarations: Declarations) -> Iterator[_Problem]:
    for operation in role.operations:
        help_ = "declare it in `service NAME:`; a role has `procedure` and `async procedure`"
        yield "only a service has operations", operation.name.span, help_
    for handler, _ in handlers(role):
        if handler.keys and not handler.asynchronous:
            help_ = "write `async on`, or remove `by`"
            yield "only an async handler has tasks to tell apart", handler.keys[0].span, help_
        if handler.asynchronous and role.sequential:
            help_ = "an object's operations are atomic: remove `async`"
            yield "an object can't have tasks", handler.event.span, help_
    for node in nodes(role):
        if isinstance(node, tree.FreshExpression) and role.sequential:
            help_ = "an object is deterministic: pass the value as a field of the request"
            yield "`fresh` is not allowed in an object", node.span, help_
        call = node.call if isinstance(node, tree.AwaitExpression) else None
        faulty = role.name.text in declarations.byzantine
        if faulty and isinstance(call, tree.CallExpression) and call.node is not None:
            help_ = "the model has no forged calls: let a correct role make this one"
            yield "a Byzantine role can't call a service", call.span, help_


def _of_procedures(role: tree.RoleDeclaration) -> Iterator[_Problem]:
    for procedure in (one for one in role.procedures if not one.asynchronous):
        if procedure.result is not None:
            help_ = "write `async procedure`, or a `function` for one expression"
            yield "only an async procedure returns a value", procedure.result.span, help_


def check_fresh(protocol: checked.Protocol, diagnostics: Diagnostics) -> None:
    """Report `fresh T` if values of `T` come from where the model does not note them as used."""
    sources: list[tuple[str, types.Type]] = []
    variables = (*protocol.constants, *(v for role in protocol.roles for v in role.variables))
    sources += ((f"the constant `{v.name}`", v.type) for v in variables if v.kind == "const")
    sources += ((f"`ask {q.name}`", q.result) for q in protocol.questions if not q.fresh)
    sources += (
        (f"`{q.span.text}` in a public operation", q.result)
        for q in protocol.questions
        if q.absent_from
    )
    for message in protocol.messages:
        if any(message.ways(faults.role) for faults in protocol.byzantine):
            sources += ((f"a forged `{message.name}`", field.type) for field in message.fields)
    calls = {n for c in protocol.calls for n in (c.runs, c.answered, c.unknown, c.delayed, c.lands)}
    for request in (one for one in protocol.requests if one.name not in calls):
        parts = (part for field in request.fields for part in types.components(field.type))
        sources += ((f"a map in `{request.name}`", t) for t in parts if type(t) is types.MapType)
    for question in (one for one in protocol.questions if one.fresh and not one.absent_from):
        for what in (w for w, type_ in sources if question.result in types.components(type_)):
            message_ = f"`fresh {question.result}` could equal a value from {what}"
            help_ = "declare a separate opaque type for the fresh values"
            diagnostics.error(Code.BAD_TASK, message_, question.span, help_)
            break
