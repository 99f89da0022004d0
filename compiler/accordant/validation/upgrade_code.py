"""The code that runs at an upgrade, as modules that the validator can read.

For each earlier version, the table `UPGRADES` names up to two functions, whose bodies define
classes and tables as a module does. `old` has the earlier version's roles without handlers, and
their constructors read the stored rows. `migration` has roles with the variables of both versions.
There, `on upgrade: choice := old(voted)` is the handler of a request, which assigns `choice` from
`voted`.

Such a body means the same at the top level of a module, after the outer definitions that it uses,
provided that it hides no name from those. `as_module` checks this by Python's own scope analysis.
"""

import ast
import symtable
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Literal

from accordant.typecheck.tree import checked
from accordant.validation.events import DRIVER_CLASSES
from accordant.validation.python.source import Source, Unsupported, outside, without_docstring


@dataclass(frozen=True, slots=True)
class UpgradeCode:
    """A function of `UPGRADES`: the entry's hash, the key in it, and what it must implement."""

    version: str
    key: Literal["old", "migration"]
    protocol: checked.Protocol

    @property
    def title(self) -> str:
        """What a report calls it."""
        return f"{'version' if self.key == 'old' else 'migration from'} {self.version[:8]}"


def as_module(source: Source, code: UpgradeCode) -> ast.Module:
    """Return a module that defines what the function does. Raises `Unsupported`."""
    function = _function(source, code)
    body = _definitions(function)
    inner = {name for statement in body for name in _defined_by(statement)}
    if "locals" in inner or "locals" in source.names:
        raise outside(function, f"redefining `locals`, which `{function.name}` uses,")
    outer = {name: one for one in source.tree.body for name in _defined_by(one)}
    needed: set[ast.stmt] = set()
    waiting = [*_global_names(function), *DRIVER_CLASSES, "note"]
    while waiting:
        name = waiting.pop()
        if name in inner:
            raise outside(function, f"redefining `{name}`, which the module's own code uses,")
        if name in outer and outer[name] not in needed:
            needed.add(outer[name])
            waiting += _global_names(outer[name])
    imports = ast.Import | ast.ImportFrom
    kept = [one for one in source.tree.body if one in needed or isinstance(one, imports)]
    return ast.Module([*kept, *body], [])


def _function(source: Source, code: UpgradeCode) -> ast.FunctionDef:
    """Return the function that the runtime finds in the table."""
    entry = source.entries("UPGRADES").get(code.version)
    fields: dict[object, ast.expr] = {}
    if isinstance(entry, ast.Dict):
        for key, value in zip(entry.keys, entry.values, strict=True):
            if not isinstance(key, ast.Constant):
                raise outside(entry)
            fields[key.value] = value
    named = fields.get(code.key)
    if not isinstance(named, ast.Name) or named.id not in source.functions:
        raise Unsupported(f"the table `UPGRADES` lacks the {code.title}", entry)
    return source.functions[named.id]


def _definitions(function: ast.FunctionDef) -> list[ast.stmt]:
    body = without_docstring(function.body)
    if ast.unparse(function.args) or not body or ast.unparse(body[-1]) != "return locals()":
        raise outside(function, f"this form of `{function.name}`")
    return body[:-1]


def _defined_by(statement: ast.stmt) -> list[str]:
    """Return the name that a definition binds. `Source` refuses other ways to bind one."""
    match statement:
        case (
            ast.FunctionDef(name=name)
            | ast.ClassDef(name=name)
            | ast.AnnAssign(target=ast.Name(id=name))
            | ast.Assign(targets=[ast.Name(id=name)])
        ):
            return [name]
        case ast.Import(names=aliases) | ast.ImportFrom(names=aliases):
            return [alias.asname or alias.name for alias in aliases]
        case _:
            return []


def _global_names(statement: ast.stmt) -> Iterator[str]:
    """Yield the names that a top-level statement looks up in its module, or among the builtins."""
    text = f"from __future__ import annotations\n{ast.unparse(statement)}"
    tables = [symtable.symtable(text, "<definition>", "exec")]
    for table in tables:
        tables += table.get_children()
        for symbol in table.get_symbols():
            if symbol.is_referenced() and symbol.is_global():
                yield symbol.get_name()
