"""Reads the public interface from the code: a set of items for each module, command or object."""

from __future__ import annotations

import argparse
import inspect
import json
from collections.abc import Iterable, Iterator, Mapping
from importlib import import_module
from typing import Any

from accordant.command.options import command_line
from accordant.document.schema import json_schema
from accordant.document.status import EXIT_CODES

from docs.tooling.reference.options import subcommands

Surface = dict[str, set[str]]


def surface(names: Mapping[str, Iterable[str]]) -> Surface:
    """Return all that is public, given the public names of each module."""
    found: Surface = {}
    for module, own in names.items():
        found[f"module {module}"] = set(own)
        for name in own:
            found[f"name {module}.{name}"] = set(_parts(getattr(import_module(module), name)))
    for name, command in subcommands(command_line()).items():
        found.update(_commands(name, command))
    for status, code in EXIT_CODES.items():
        found.setdefault(f"exit code {code}", set()).add(status)
    for name, definition in json_schema()["$defs"].items():
        found[f"JSON {name}"] = set(_keys_and_values(definition))
    return found


def _parts(value: object) -> Iterator[str]:
    """Yield the parameters of a function, or the members of a class with their parameters."""
    yield from (f"({name})" for name in _parameters(value))
    for base in inspect.getmro(value) if inspect.isclass(value) else ():
        if base.__module__.startswith("accordant"):
            for name in {*vars(base), *inspect.get_annotations(base)}:
                member = inspect.getattr_static(value, name, None)
                if name == "__init__":
                    yield from (f"({one})" for one in _parameters(member))
                elif not name.startswith("_"):
                    yield name
                    yield from (f"{name}({one})" for one in _parameters(member))


def _parameters(value: object) -> list[str]:
    function = getattr(value, "__func__", value)
    if not inspect.isfunction(function):
        return []
    return [
        one.name
        for one in inspect.signature(function).parameters.values()
        if one.kind in (one.POSITIONAL_OR_KEYWORD, one.KEYWORD_ONLY)
        and one.name not in ("self", "cls")
    ]


def _commands(name: str, parser: argparse.ArgumentParser) -> Iterator[tuple[str, set[str]]]:
    items = set()
    for action in parser._actions:
        if action.dest != "help":
            items.update(action.option_strings)
            for choice in action.choices or ():
                items.add(" ".join([*action.option_strings[:1], str(choice)]))
    yield f"command {name}", items
    for inner, command in subcommands(parser).items():
        yield from _commands(f"{name} {inner}", command)


def _keys_and_values(schema: Mapping[str, Any], key: str = "") -> Iterator[str]:
    """Yield each key of an object, and each fixed value as `key=value`."""
    for name, inner in schema.get("properties", {}).items():
        yield name
        yield from _keys_and_values(inner, name)
    for value in [schema["const"]] if "const" in schema else schema.get("enum", ()):
        yield f"{key}={value}"
    for inner in (*schema.get("anyOf", ()), *schema.get("oneOf", ()), schema.get("items")):
        if isinstance(inner, Mapping):
            yield from _keys_and_values(inner, key)


def lacking(found: Surface, wanted: Surface) -> list[str]:
    """Return what is `wanted` but not `found`."""
    missing = [owner for owner in wanted if owner not in found]
    for owner in wanted.keys() & found.keys():
        missing += (f"{owner}: {item}" for item in wanted[owner] - found[owner])
    return sorted(missing)


def parsed(text: str) -> Surface:
    return {owner: set(items) for owner, items in json.loads(text).items()}


def written(*surfaces: Surface) -> str:
    """Return the union of some surfaces as JSON, with one line for each owner."""
    lines = []
    for owner in sorted(set().union(*surfaces)):
        items = set().union(*(one.get(owner, ()) for one in surfaces))
        lines.append(f"{json.dumps(owner)}: {json.dumps(sorted(items))}")
    return "{\n" + ",\n".join(lines) + "\n}\n"
