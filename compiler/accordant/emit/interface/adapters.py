"""The interface of each service's adapter. It is for type checkers; nothing uses it at run time."""

from __future__ import annotations

import keyword
from collections.abc import Callable

from accordant.emit.code.simplify import called
from accordant.emit.data import types
from accordant.emit.python.names import Scope
from accordant.emit.python.text import cleaned, docstring
from accordant.emit.python.wrap import wrap
from accordant.emit.scopes import Names
from accordant.typecheck.tree import checked


def adapters(protocol: checked.Protocol, names: Names, free: Callable[[str], str]) -> list[str]:
    """Return a `typing.Protocol` for each service, with the operations that are called."""
    requests = {one.name: one.fields for one in protocol.requests}
    outputs = {one.name: one.fields for one in protocol.outputs}
    lines: list[str] = []
    for role in (role for role in protocol.roles if role.service):
        service, docs = role.type.name, {one.name: one.doc for one in called(role)[1]}
        lines += ["", "", *wrap(f"class {free(f'{names.role(role.type)}Adapter')}(_Protocol):", 0)]
        doc = f"Your own implementation of {service}.\n\n"
        if role.doc:
            doc += f"{cleaned(role.doc)}\n\n"
        doc += "A method is async, or blocks in a thread. One that raises has an unknown outcome."
        lines += docstring(doc, " " * 4)
        for name, site in {c.operation: c for c in protocol.calls if c.service == service}.items():
            scope = Scope(["self"])
            parameters = [
                f"{scope.give(field.name, field.name)}: {types.fixed(field.type, names)}"
                for field in requests[site.runs][1 + site.keys :]
            ]
            listed = ", ".join(["self", *parameters, *["/"] * bool(parameters)])
            result = next((types.fixed(one.type, names) for one in outputs[site.returns]), "None")
            method = name + "_" * keyword.iskeyword(name)
            lines += ["", *wrap(f"def {method}({listed}) -> _Awaitable[{result}] | {result}:", 4)]
            lines += docstring(docs.get(name) or f"The operation {name}.", " " * 8)
    return ["", "", "# --- what an adapter of a service implements ---", *lines] if lines else []
