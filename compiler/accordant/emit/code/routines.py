"""Functions and procedures: Python functions and methods, for those that code calls."""

from accordant.emit.code.copy_avoidance import without_copies
from accordant.emit.code.effects import durability
from accordant.emit.code.frame import Frame, Lines
from accordant.emit.code.handlers import HandlerWriter, rendered
from accordant.emit.code.local_lifetimes import Extents
from accordant.emit.code.simplify import called, executable, walk
from accordant.emit.code.statements import Body
from accordant.emit.code.traits import needs_cluster, needs_now
from accordant.emit.data import types
from accordant.emit.indexing.scans import has_search, service_code
from accordant.emit.python import names as python_names
from accordant.emit.python.names import Scope
from accordant.emit.python.text import comment, declared_at, docstring
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked


def functions(protocol: checked.Protocol, names: Names, place: str) -> list[str]:
    """Return the top-level functions."""
    found: dict[str, list[str]] = {}
    for role in protocol.roles:
        for function in called(role)[0]:
            if function.role is None and function.name not in found:
                writer = HandlerWriter(protocol, role, names, place)
                found[function.name] = _function(writer, function)
    return [line for lines in found.values() for line in ("", "", *lines)]


def methods(writer: HandlerWriter) -> list[str]:
    """Return the methods for the functions and procedures of a role."""
    own, procedures = called(writer.role)
    found = [_function(writer, function) for function in own if function.role is not None]
    found += [_procedure(writer, procedure) for procedure in procedures]
    return [line for lines in found for line in ("", *lines)]


def _function(writer: HandlerWriter, function: checked.Function) -> list[str]:
    names, expressions = writer.names, writer.expressions()
    value = without_copies(function.body)
    nodes = list(walk(value))
    used = {node.binding.number for node in nodes if isinstance(node, checked.Local)}
    frame = Frame(expressions, Scope(("self", "cluster"), names.globals), used, Extents(value, ()))
    parameters = _parameters(frame, function)
    if function.role is None:
        expressions.cluster, name = "cluster", names.function(function)
        parameters += ["cluster: Cluster"] if needs_cluster(function) else []
    else:
        name, parameters = names.routine(function.role, function.name), ["self", *parameters]
    parameters += ["now: int"] if needs_now(function.body) else []
    frame.name_elements(nodes)
    frame.lines.add(f"return {expressions.fixed(value).text}")
    head = f"def {name}({', '.join(parameters)}) -> {types.fixed(value.type, names)}:"
    return _definition(writer, function, head, frame.lines, 0 if function.role is None else 4)


def _procedure(writer: HandlerWriter, procedure: checked.Procedure) -> list[str]:
    kept = durability(writer.protocol, writer.role)
    statements = without_copies(executable(procedure.body))
    if writer.indexes is not None:
        statements = service_code(writer.names, executable(procedure.body))
        statements = writer.indexes.with_searches_first(statements)
    scope = Scope(python_names.HANDLER, writer.names.globals)
    body = Body(writer.expressions(), scope, kept, None, statements)
    parameters = ["self", *_parameters(body, procedure)]
    parameters += [f"{name}: {name.capitalize()}" for name in kept.lists(statements)]
    parameters += ["now: int"] if needs_now(executable(procedure.body)) else []
    searches = writer.indexes is not None and has_search(writer.names, statements)
    if searches and "writes" in kept.lists(statements):
        body.lines.add("if self._index:")
        body.lines.items.append((1, "writes = self._index.tracked(writes)"))
    name = writer.names.routine(writer.role.type, procedure.name)
    head = f"def {name}({', '.join(parameters)}) -> None:"
    return _definition(writer, procedure, head, body.write_procedure(), 4)


def _parameters(frame: Frame, routine: checked.Function | checked.Procedure) -> list[str]:
    return [f"{frame.bind(p)}: {types.fixed(p.type, frame.names)}" for p in routine.parameters]


def _definition(
    writer: HandlerWriter,
    routine: checked.Function | checked.Procedure,
    head: str,
    body: Lines,
    indent: int,
) -> list[str]:
    kind = type(routine).__name__.lower()
    return [
        comment(declared_at(routine.span, writer.protocol.source, writer.place), " " * indent),
        " " * indent + head,
        *docstring(routine.doc or f"The {kind} {routine.name}.", " " * (indent + 4)),
        *rendered(body, indent + 4),
    ]
