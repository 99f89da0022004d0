"""Notices when a call changes a variable that no snapshot holds.

Those are the variables that the code of a class can reach without an instance: globals, class
attributes, closures, default arguments and attributes of functions. Their contents are compared
before and after a call. A node then stops; checking.py tests whether it does harm.
"""

import dis
import gc
from collections import deque
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import suppress
from functools import partial
from types import FunctionType, GeneratorType, ModuleType
from typing import Any, Final

from accordant_common.introspection import resolved

from accordant_runtime.replicated.divergence.budget import Budget
from accordant_runtime.replicated.user_objects import bytecode, shapes

_MOST: Final = 10_000
"""How many values of one variable are compared."""
_CHANGES: Final = (
    "add",
    "append",
    "clear",
    "extend",
    "next",
    "pop",
    "remove",
    "setdefault",
    "update",
)
_CODE: Final = type, FunctionType, ModuleType

Contents = dict[tuple[str, str], list[object]]
"""By the owner and the name of each variable."""


class Outside:
    """The variables around one class. `found` has each that a call has changed, with the line."""

    def __init__(self, kind: type) -> None:
        self.found: dict[str, str] = {}
        self._kind, self._own = kind, bytecode.own_methods(kind)
        self._budget, self._watched = Budget(), set[str]()
        self._functions = [f for f in bytecode.all_functions(kind) if self._is_users(f)]
        self._scopes: list[tuple[str, Callable[[], Mapping[str, object]]]] = [
            (base.__name__, partial(_class_attributes, base))
            for base in dict.fromkeys(b for c in bytecode.used_classes(kind) for b in c.__mro__)
            if self._is_users(base)
        ]
        modules: dict[int, tuple[dict[str, Any], set[str]]] = {}
        for function in self._functions:
            named = (value for value, _ in bytecode.references(function))
            users = [vars(m) for m in named if isinstance(m, ModuleType) and self._is_users(m)]
            for scope in (function.__globals__, *users):
                modules.setdefault(id(scope), (scope, set()))[1].update(bytecode.names(function))
            self._scopes.append((function.__qualname__, partial(_variables, function)))
        for scope, names in modules.values():
            self._scopes.append((scope.get("__name__", ""), partial(_among, scope, names)))

    def _is_users(self, value: Any) -> bool:
        module = value.__name__ if isinstance(value, ModuleType) else value.__module__
        return not bytecode.is_library(module or "", self._own)

    def before(self, instance: object, method: str) -> Contents | None:
        """Return the contents before a call, if it is watched. The first of each method is."""
        if method in self._watched and not self._budget.is_left:
            return None
        self._watched.add(method)
        return self._contents(instance)

    def after(self, instance: object, method: str, before: Contents | None) -> None:
        """Note the variables that a call has changed."""
        if before is None or (after := self._contents(instance)) is None or after == before:
            return
        for owner, name in sorted(before.keys() | after.keys()):
            changed = before.get((owner, name)) != after.get((owner, name))
            if changed and f"{owner}.{name}" not in self.found:
                self.found[f"{owner}.{name}"] = self._place(name, method)

    def _contents(self, instance: object) -> Contents | None:
        with self._budget.spending(), suppress(Exception):  # another thread may change them
            return {
                (owner, name): self._content(value, instance)
                for owner, scope in self._scopes
                for name, value in scope().items()
                if not isinstance(value, _CODE)
            }
        return None

    def _content(self, root: object, instance: object) -> list[object]:
        """Return a flat list that changes when a value does. No `__eq__` of the user's runs."""
        found: list[object] = []
        values, seen = [root], {id(instance)}
        for value in values:  # which grows
            if type(value) in shapes.ATOMS:
                found.append(value)
            elif isinstance(value, _CODE) or id(value) in seen:
                found.append(id(value))
            else:
                seen.add(id(value))
                parts = self._parts(value)
                found += (type(value), len(parts))
                values += parts[: _MOST - len(values)]
        return found

    def _parts(self, value: Any) -> list[object]:
        kind: Any = type(value)
        if kind in shapes.STANDARD:
            shape = shapes.STANDARD[kind]
            return [*shape.parts(value), *shape.attributes(value).values()]
        if kind is GeneratorType:
            frame = value.gi_frame
            return [frame.f_lasti, *frame.f_locals.values()] if frame else []
        if kind.__module__ == "itertools" or hasattr(kind, "__length_hint__"):
            return [repr(value), getattr(value, "__length_hint__", int)()]
        if hasattr(kind, "cache_info"):  # a cached method depends on the state; a function may not
            return [value.cache_info().misses] if "." in value.__qualname__ else []
        if isinstance(value, dict | frozendict | list | set | deque):
            return gc.get_referents(value)
        if self._is_users(kind):
            slots = [getattr(value, name, None) for name in shapes.slots_of(kind)]
            own = getattr(value, "__dict__", {})  # `_name_` is a cache of `enum`
            return slots + [own[name] for name in own if not name[0] == name[-1] == "_"]
        return [len(value)] if isinstance(value, Collection) else []  # not a logger's caches

    def _place(self, name: str, method: str) -> str:
        """Return the line that most likely changes a variable, when a method is called."""
        called = bytecode.called(self._kind, method)
        places = [
            (function not in called, not changes, file, line)
            for function in self._functions
            for changes, file, line in _uses(function, name)
        ]
        return "{2}:{3}".format(*min(places)) if places else f"the method `{method}`"


def _class_attributes(kind: type) -> dict[str, object]:
    """Return those that are not Python's own, such as `__doc__` and an enum's `_member_map_`."""
    return {name: one for name, one in vars(kind).items() if not name[0] == name[-1] == "_"}


def _among(scope: Mapping[str, object], names: set[str]) -> dict[str, object]:
    return {name: resolved(scope[name]) for name in names & scope.keys()}


def _variables(function: FunctionType) -> dict[str, object]:
    """Return the default arguments, closure and attributes of a function."""
    code, defaults = function.__code__, function.__defaults__ or ()
    found = dict(zip(code.co_varnames[: code.co_argcount][::-1], defaults[::-1], strict=False))
    for name, cell in zip(code.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # not assigned yet
            found[name] = cell.cell_contents
    return found | (function.__kwdefaults__ or {}) | vars(function)


def _uses(function: FunctionType, name: str) -> Iterator[tuple[bool, str, int]]:
    """Yield each line that names a variable, after whether it seems to change something."""
    for code in bytecode.codes(function.__code__):
        lines: dict[int, list[dis.Instruction]] = {}
        for step in dis.get_instructions(code):
            if step.positions is not None and step.positions.lineno is not None:
                lines.setdefault(step.positions.lineno, []).append(step)
        for line, steps in lines.items():
            if any(name in (s.argval if type(s.argval) is tuple else [s.argval]) for s in steps):
                yield any(_changes(step, name) for step in steps), code.co_filename, line


def _changes(step: dis.Instruction, name: str) -> bool:
    stores = step.opname.startswith(("STORE", "DELETE"))
    return (stores and step.argval in (name, None)) or step.argval in _CHANGES
