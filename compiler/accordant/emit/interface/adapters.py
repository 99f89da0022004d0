"""The typed classes of each service: what its adapter implements, and what other code calls."""

import keyword
from collections.abc import Callable, Iterator
from typing import NamedTuple

from accordant.emit.code.simplify import called
from accordant.emit.data import types
from accordant.emit.python.names import Scope
from accordant.emit.python.text import cleaned, docstring, literal
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked


class _Method(NamedTuple):
    """An operation in Python. `parameters` has their annotations, by their names."""

    operation: str
    name: str
    parameters: dict[str, str]
    result: str
    doc: str

    def head(self, *more: str) -> str:
        listed = (f"{name}: {type_}" for name, type_ in self.parameters.items())
        return f"def {self.name}({', '.join(['self', *listed, *more])})"


def _methods(protocol: checked.Protocol, role: checked.Role, names: Names) -> Iterator[_Method]:
    """Yield the operations of a service that tasks call, and its public ones."""
    requests = {one.name: one.fields for one in protocol.requests}
    outputs = {one.name: one.fields for one in protocol.outputs}
    service, docs = role.type.name, {one.name: one.doc for one in called(role)[1]}
    signatures = {
        site.operation: (requests[site.runs][1 + site.keys :], outputs[site.returns])
        for site in protocol.calls
        if site.service == service
    }
    for public in (one for one in protocol.public if one.service == service):
        signatures[public.operation] = requests[public.request], outputs[public.returns]
    for name, (fields, results) in signatures.items():
        scope = Scope(["self"])
        yield _Method(
            name,
            name + "_" * keyword.iskeyword(name),
            {scope.give(one.name, one.name): types.fixed(one.type, names) for one in fields},
            next((types.fixed(one.type, names) for one in results), "None"),
            docs.get(name) or f"The operation {name}.",
        )


def adapters(protocol: checked.Protocol, names: Names, free: Callable[[str], str]) -> list[str]:
    """Return a `typing.Protocol` for each service. Nothing uses it at run time."""
    lines: list[str] = []
    for role in (role for role in protocol.roles if role.service):
        lines += ["", "", f"class {free(f'{names.role(role.type)}Adapter')}(_Protocol):"]
        doc = f"Your own implementation of {role.type.name}.\n\n"
        if role.doc:
            doc += f"{cleaned(role.doc)}\n\n"
        doc += "A method is async, or blocks in a thread. One that raises has an unknown outcome."
        lines += docstring(doc, " " * 4)
        for method in _methods(protocol, role, names):
            head, result = method.head(*["/"] * bool(method.parameters)), method.result
            lines += ["", f"    {head} -> _Awaitable[{result}] | {result}:"]
            lines += docstring(method.doc, " " * 8)
    return ["", "", "# --- what an adapter of a service implements ---", *lines] if lines else []


def operation_classes(protocol: checked.Protocol, names: Names) -> list[str]:
    """Return `SOperations` and `AsyncSOperations` for each service with public operations."""
    lines, classes = list[str](), Scope(names.globals)  # `S` and `AsyncS` want the same name
    for role in protocol.roles:
        public = {one.operation for one in protocol.public if one.service == role.type.name}
        methods = [one for one in _methods(protocol, role, names) if one.operation in public]
        for prefix in ("", "Async") if methods else ():
            name = classes.give(
                (prefix, role.type.name), f"{prefix}{names.role(role.type)}Operations"
            )
            lines += ["", "", *_operation_class(name, role.type.name, methods, bool(prefix))]
    return ["", "", "# --- the operations that other code may call ---", *lines] if lines else []


def _operation_class(name: str, service: str, methods: list[_Method], awaits: bool) -> list[str]:
    doc = f"The public operations of {service}. `accordant_runtime.operations` makes an instance."
    call = f"_Callable[[str, tuple[_Any, ...]], {'_Awaitable[_Any]' if awaits else '_Any'}]"
    lines = [f"class {name}:", *docstring(doc, " " * 4), ""]
    lines.append(f"    _SERVICE: ClassVar[str] = {literal(service)}")
    lines += ['    __slots__ = ("__call",)']
    lines += ["", f"    def __init__(self, call: {call}) -> None:"]
    lines.append("        self.__call = call")
    for method in methods:
        arguments = ", ".join(method.parameters) + "," * (len(method.parameters) == 1)
        made = f"{'await ' * awaits}self.__call({literal(method.operation)}, ({arguments}))"
        lines += ["", f"    {'async ' * awaits}{method.head()} -> {method.result}:"]
        lines += docstring(method.doc, " " * 8)
        if method.result == "None":
            lines.append(f"        {made}")
        else:  # a parameter may hide any name in a `cast`, but an annotation is not evaluated
            lines += [f"        _result: {method.result} = {made}", "        return _result"]
    return lines
