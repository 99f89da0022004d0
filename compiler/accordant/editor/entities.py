"""Everything that has a name in a spec: where it is declared, what it is, and what it says.

The syntax tree says what is declared at the top and in roles. Local names come from the checker,
which knows their types.
"""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from textwrap import dedent
from typing import assert_never

from accordant.diagnostics import Span
from accordant.syntax import tree
from accordant.syntax.parser import bucket_library
from accordant.typecheck.names.declarations import Declarations, Declared, Routine, routines_of
from accordant.typecheck.names.uses import Place, place_of

_LONGEST = 24
"""Lines of a formula that are shown."""


class Kind(StrEnum):
    """What a name can be the name of; the value is the noun for it."""

    PROTOCOL = "protocol"
    TYPE = "type"
    ENUM = "enum"
    MEMBER = "enum value"
    RECORD = "record"
    UNION = "union"
    CASE = "case"
    FIELD = "field"
    MESSAGE = "message"
    REQUEST = "request"
    OUTPUT = "output"
    QUESTION = "question to the application"
    PARAMETER = "parameter"
    QUORUM = "quorum"
    DEFINITION = "definition"
    FUNCTION = "function"
    PROCEDURE = "procedure"
    CONSTANT = "constant"
    PROPERTY = "property"
    ROLE = "role"
    OBJECT = "object"
    SERVICE = "service"
    OPERATION = "operation"
    VARIABLE = "variable"
    GHOST = "ghost variable"
    TIMER = "timer"
    STATE = "state"
    SCENARIO = "scenario"
    LOCAL = "local name"


_SIGNATURES = {
    "message": Kind.MESSAGE,
    "request": Kind.REQUEST,
    "output": Kind.OUTPUT,
    "ask": Kind.QUESTION,
}


@dataclass(frozen=True, slots=True)
class Entity:
    """One declared or bound thing.

    `span` is that of its name, `whole` that of its declaration; `text` is how it is declared,
    `within` the entity that it is a part of.
    """

    kind: Kind
    name: str
    span: Span
    whole: Span
    text: str
    doc: str | None = None
    within: str | None = None


def entities(declarations: Declarations) -> dict[Place, Entity]:
    """Return all entities of a spec by the places of their names."""
    path = declarations.protocol.span.source.path
    found = {
        place_of(e.span): e for e in _declared(declarations.protocol) if e.span.source.path == path
    }
    for place, binding in declarations.uses.bindings.items():
        if not binding.name.isidentifier():  # the checker has named the result of an `await`
            continue
        # The one node of a `single` role is bound under the role's name in a scenario.
        found.setdefault(
            place,
            Entity(
                Kind.LOCAL,
                binding.name,
                binding.span,
                binding.span,
                f"{binding.name}: {binding.type}",
            ),
        )
    return found


def imported_entities(declarations: Declarations) -> dict[Span, Entity]:
    """Return the entities of imported declarations and of `Bucket`, by the spans of their names."""
    protocol = declarations.protocol
    others = (d for d in protocol.declarations if d.span.source.path != protocol.span.source.path)
    instances = [role for role in declarations.roles() if role.library]
    library = bucket_library().declarations if any(r.is_bucket for r in instances) else ()
    found = (entity for one in (*others, *instances, *library) for entity in _of(one))
    return {e.span: e for e in found if e.span.source.path != protocol.span.source.path}


def _declared(protocol: tree.Protocol) -> Iterator[Entity]:
    name = protocol.name
    yield Entity(
        Kind.PROTOCOL, name.text, name.span, protocol.span, f"protocol {name.text}", protocol.doc
    )
    for declaration in written(protocol):
        yield from _of(declaration)


def written(protocol: tree.Protocol) -> Iterator[tree.Declaration]:
    """Yield the declarations of a spec, without the type `Call` that the checker adds."""
    for one in protocol.declarations:
        if not (isinstance(one, tree.OpaqueDeclaration) and one.name.text == protocol.call_type):
            yield one


def _of(declaration: tree.Declaration) -> Iterator[Entity]:
    match declaration:
        case tree.OpaqueDeclaration():
            yield _entity(declaration, Kind.TYPE, f"opaque {declaration.name.text}")
        case tree.OrderedDeclaration(owner=owner):
            owned = "" if owner is None else f" owned by {owner.text}"
            yield _entity(declaration, Kind.TYPE, f"ordered {declaration.name.text}{owned}")
        case tree.CounterDeclaration():
            yield _entity(declaration, Kind.TYPE, f"counter {declaration.name.text}")
        case tree.EnumDeclaration(name=name, members=members):
            listed = ", ".join(member.text for member in members)
            yield _entity(declaration, Kind.ENUM, f"enum {name.text}: {listed}")
            for member in members:
                text = f"{member.text}: {name.text}"
                yield Entity(
                    Kind.MEMBER, member.text, member.span, member.span, text, within=name.text
                )
        case tree.RecordDeclaration(name=name, fields=fields):
            yield _entity(declaration, Kind.RECORD, f"record {name.text}{_fields(fields)}")
            yield from _parts(fields, name.text)
        case tree.UnionDeclaration(name=name, cases=cases):
            texts = [f"{case.name.text}{_fields(case.fields)}" for case in cases]
            yield _entity(declaration, Kind.UNION, f"union {name.text}: {', '.join(texts)}")
            for case, text in zip(cases, texts, strict=True):
                yield _entity(case, Kind.CASE, f"{text}: {name.text}", name.text)
                yield from _parts(case.fields, case.name.text)
        case tree.SignatureDeclaration(kind=kind, name=name, fields=fields, result=result):
            answer = "" if result is None else f": {result.span.text}"
            links = ",".join(f" {word.text}" for word in declaration.links)
            text = f"{kind} {name.text}{_fields(fields)}{answer}{links}"
            yield _entity(declaration, _SIGNATURES[kind], text)
            yield from _parts(fields, name.text)
        case tree.ParameterDeclaration(name=name, assumption=assumption):
            bound = "" if assumption is None else f": {assumption.span.text}"
            yield _entity(declaration, Kind.PARAMETER, f"parameter {name.text}{bound}")
        case tree.QuorumDeclaration(name=name, role=role, threshold=threshold):
            text = f"quorum {name.text} of {role.text}: {threshold.span.text}"
            yield _entity(declaration, Kind.QUORUM, text)
        case tree.ByzantineDeclaration():
            pass
        case tree.DefinitionDeclaration(name=name, parameters=parameters, body=body):
            word = "history" if declaration.history else "definition"
            head = f"{word} {name.text}{_fields(parameters)}:"
            yield _entity(declaration, Kind.DEFINITION, _with_body(head, body))
            yield from _parts(parameters, name.text)
        case tree.FunctionDeclaration():
            yield _routine(declaration, None)
        case tree.PropertyDeclaration(kind=kind, name=name, body=body):
            by = "" if declaration.by is None else f" by {declaration.by.text}"
            yield _entity(declaration, Kind.PROPERTY, _with_body(f"{kind} {name.text}:", body) + by)
        case tree.VariableDeclaration(kind="const", name=name, parameters=parameters):
            text = f"const {name.text}{_fields(parameters)}: {declaration.type.span.text}"
            yield _entity(declaration, Kind.CONSTANT, text)
            yield from _parts(parameters, name.text)
        case tree.VariableDeclaration():
            yield _variable(declaration, None)
        case tree.RoleDeclaration():
            yield from _role(declaration)
        case tree.ScenarioDeclaration(name=name):
            yield _entity(declaration, Kind.SCENARIO, f"scenario {name.text}")
        case _:
            assert_never(declaration)


def _role(role: tree.RoleDeclaration) -> Iterator[Entity]:
    name = role.name.text
    clauses = [
        clause
        for clause, said in (
            (" single", role.single),
            (" never crashes", role.never_crashes),
            (" stops", role.stops),
        )
        if said
    ]
    if role.sequential:
        yield _entity(role, Kind.OBJECT, f"object {name}")
    elif role.service:
        by = "" if role.group is None else f" by {role.group.span.text}"
        text = f"service {name}{by}" if role.library is None else role.span.text.partition("\n")[0]
        yield _entity(role, Kind.SERVICE, text)
    else:
        yield _entity(role, Kind.ROLE, f"role {name}{''.join(clauses)}")
    for variable in role.variables:
        yield _variable(variable, name)
    for timer in role.timers:
        ends = (end.text if isinstance(end, tree.Name) else str(end) for end in timer.delay or ())
        delay = f" after {' to '.join(dict.fromkeys(ends))}" if timer.delay else ""
        text = f"timer {timer.name.text}{_fields(timer.fields)}{delay}"
        yield _entity(timer, Kind.TIMER, text, name)
        yield from _parts(timer.fields, timer.name.text)
    yield from (_routine(routine, name) for routine in routines_of(role))
    for operation in role.operations:
        yield _entity(operation, Kind.OPERATION, f"operation {_signature(operation)}", name)
    for state in role.states:
        initial = " (initial)" if state.initial else ""
        yield _entity(state, Kind.STATE, f"state {state.name.text}{initial}", name)


def _signature(routine: Routine) -> str:
    result = "" if routine.result is None else f": {routine.result.span.text}"
    return f"{routine.name.text}{_fields(routine.parameters) or '()'}{result}"


def _routine(routine: Routine, role: str | None) -> Entity:
    signature = _signature(routine)
    if isinstance(routine, tree.ProcedureDeclaration):
        text = f"{'async ' * routine.asynchronous}procedure {signature}"
        return _entity(routine, Kind.PROCEDURE, text, role)
    if routine.kind == "const":
        result = "" if routine.result is None else f": {routine.result.span.text}"
        text = _with_body(f"const {routine.name.text}{result} =", routine.body)
        return _entity(routine, Kind.CONSTANT, text)
    text = _with_body(f"function {signature} =", routine.body)
    return _entity(routine, Kind.FUNCTION, text, role)


def _variable(variable: tree.VariableDeclaration, role: str | None) -> Entity:
    kind = "" if variable.kind == "volatile" else f"{variable.kind} "
    initial = "" if variable.initial is None else f" = {variable.initial.span.text}"
    text = f"{kind}{variable.name.text}: {variable.type.span.text}{initial}"
    return _entity(variable, Kind.GHOST if variable.kind == "ghost" else Kind.VARIABLE, text, role)


def _parts(fields: Iterable[tree.Parameter], within: str) -> Iterator[Entity]:
    for part in fields:
        text = f"{part.name.text}: {part.type.span.text}"
        yield Entity(Kind.FIELD, part.name.text, part.name.span, part.span, text, within=within)


def _fields(fields: tuple[tree.Parameter, ...]) -> str:
    parts = ", ".join(f"{part.name.text}: {part.type.span.text}" for part in fields)
    return f"({parts})" if parts else ""


def _with_body(head: str, body: tree.Expression) -> str:
    """Return a formula's declaration with the lines that it was written in."""
    span = body.span
    lines = list(span.source.lines[span.line - 1 : span.end_line])
    lines[-1] = lines[-1][: span.end_column - 1]
    lines[0] = " " * (span.column - 1) + lines[0][span.column - 1 :]
    if len(lines) == 1:
        return f"{head} {lines[0].strip()}"
    if len(lines) > _LONGEST:
        lines[_LONGEST:] = ["…"]
    return "\n".join([head, *(f"    {line}" for line in dedent("\n".join(lines)).split("\n"))])


_Named = (
    Declared
    | tree.PropertyDeclaration
    | tree.ProcedureDeclaration
    | tree.TimerDeclaration
    | tree.StateDeclaration
    | tree.ScenarioDeclaration
)


def _entity(node: _Named, kind: Kind, text: str, within: str | None = None) -> Entity:
    doc = node.doc or _comment(node.name.span)
    return Entity(kind, node.name.text, node.name.span, node.span, text, doc, within)


def _comment(name: Span) -> str | None:
    """Return the comment at the end of the line of a name: a short declaration's documentation."""
    line = name.source.line(name.line)
    found = re.search(r"#\s*(.*\S)", line[name.end_column - 1 :])
    return None if found is None else found[1]
