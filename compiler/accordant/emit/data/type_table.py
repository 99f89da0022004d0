"""The table `TYPES` of a generated module; accordant_runtime/types.py defines its notation."""

from collections.abc import Iterable, Iterator
from typing import assert_never

from accordant.emit.interface.shared_constants import signature
from accordant.emit.python.text import literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree import types as t


def type_table(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return the lines of the table."""
    name = "TYPES"
    while name in names.globals:  # the spec's class keeps its name, which stored data contains
        name += "_"
    table = _dict(_entries(protocol, names))
    return [f"{name}: Final[Mapping[str, tuple[object, ...]]] = {table}"]


def _entries(protocol: checked.Protocol, names: Names) -> Iterator[tuple[str, str]]:
    def entry(kind: str, class_: str, fields: Iterable[tuple[str, t.Type]], *more: str) -> str:
        table = _dict((names.field(class_, name), _type(type_, names)) for name, type_ in fields)
        return _form(kind, table, *more)

    yield "NodeId", _form("node", *(literal(role.type.name) for role in protocol.roles))
    for role in protocol.roles if len(protocol.roles) > 1 else ():
        yield names.identity(role.type), _form("node", literal(role.type.name))
    if protocol.integers:
        assumed = protocol.assumptions if protocol.constants else ()
        nodes = checked.walk((protocol.roles, protocol.ghosts, protocol.properties, assumed))
        literals = {node.value for node in nodes if isinstance(node, checked.IntValue)}
        yield "int", _form("integer", *map(str, sorted(literals)))
    yield from ((names.type(opaque), _form("opaque")) for opaque in protocol.opaques)
    for ordered in protocol.ordereds:
        owner = () if ordered.owner is None else (_type(ordered.owner, names),)
        yield names.type(ordered), _form("counter" if ordered.counts else "ordered", *owner)
    yield from ((names.type(enum), _form("enum")) for enum in protocol.enums)
    yield from ((names.states(role.type), _form("enum")) for role in protocol.roles if role.states)
    yield from ((names.type(r), entry("record", names.type(r), r.fields)) for r in protocol.records)
    for union in protocol.unions:
        cases = _dict((case.name, literal(names.type(case))) for case in union.cases)
        yield names.type(union), _form("union", cases)
    yield from ((class_, entry("case", class_, c.fields)) for c, class_ in names.cases.items())
    for kind, class_, fields in (
        *(("message", names.signature(m), m.fields) for m in protocol.messages),
        *(("request", names.signature(r), r.fields) for r in protocol.requests),
        *(("output", names.signature(o), o.fields) for o in protocol.outputs),
        *(("timer", names.timer(x), x.fields) for role in protocol.roles for x in role.timers),
    ):
        yield class_, entry(kind, class_, ((f.name, f.type) for f in fields))
    for question in protocol.questions:
        class_, answer = names.question(question), _type(question.result, names)
        yield class_, entry("question", class_, ((f.name, f.type) for f in question.fields), answer)
    if protocol.constants:
        constants = ((names.shared(c), _shared(c, names)) for c in protocol.constants)
        yield "Cluster", _form("cluster", _dict(constants))
    yield from ((names.role(role.type), _role(role, names)) for role in protocol.roles)


def _shared(constant: checked.Variable, names: Names) -> str:
    arguments, result = signature(constant, names)
    parts = [_type(type_, names) for type_ in (*arguments, result)]
    return _form("function", *parts) if arguments else parts[0]


def _role(role: checked.Role, names: Names) -> str:
    constants: list[tuple[str, str]] = []
    variables = [("state", literal(names.states(role.type)))] if role.states else []
    for v in role.variables:
        if v.kind != "ghost":
            pair = names.variable(role.type, v.name), _type(v.type, names)
            (constants if v.kind == "const" else variables).append(pair)
    events = []
    for handler in role.handlers:
        match handler.event:
            case checked.MessageEvent(message=event) | checked.RequestEvent(request=event):
                events.append(literal(names.signature(event)))
            case checked.TimeoutEvent(timer=timer):
                events.append(literal(names.timer(timer)))
    handles = f"[{', '.join(dict.fromkeys(events))}]"
    parts = {"constants": _dict(constants), "variables": _dict(variables), "handles": handles}
    return _form("role", _dict(parts.items()))


def _type(type_: t.Type, names: Names) -> str:
    match type_:
        case t.BoolType() | t.IntType():
            return literal(str(type_))
        case t.RoleType():
            return literal(names.identity(type_))
        case t.EnumType() | t.OpaqueType() | t.OrderedType() | t.RecordType() | t.UnionType():
            return literal(names.type(type_))
        case t.QuorumType(of=member):
            return _form("set", _type(member, names))
        case t.OptionType(content=content):
            return _form("option", _type(content, names))
        case t.SetType(element=element):
            return _form("set", _type(element, names))
        case t.ListType(element=element):
            return _form("list", _type(element, names))
        case t.MapType(key=key, value=value):
            return _form("map", _type(key, names), _type(value, names))
        case t.TupleType(parts=parts):
            return _form("tuple", *(_type(part, names) for part in parts))
        case _:
            assert_never(type_)


def _form(kind: str, *arguments: str) -> str:
    return f"({literal(kind)}, {', '.join(arguments)})" if arguments else f"({literal(kind)},)"


def _dict(pairs: Iterable[tuple[str, str]]) -> str:
    return f"{{{', '.join(f'{literal(key)}: {value}' for key, value in pairs)}}}"
