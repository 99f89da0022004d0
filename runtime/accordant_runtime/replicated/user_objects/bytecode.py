"""What the bytecode of a user's class shows: its attributes, its calls, and whether it changed."""

import builtins
import dataclasses
import dis
import inspect
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from functools import cache, partial, partialmethod
from hashlib import sha256
from types import CodeType, FunctionType, MemberDescriptorType, ModuleType
from typing import Any

from accordant_common.introspection import attribute_of, resolved


def members(kind: type) -> dict[str, Any]:
    """Return the attributes of a class and its bases."""
    return {name: one for base in kind.__mro__[-2::-1] for name, one in vars(base).items()}


def functions(member: Any) -> Iterator[FunctionType]:
    """Yield the Python functions behind a method, a property or a decorator."""
    if isinstance(member, FunctionType):
        yield member
        yield from functions(vars(member).get("__wrapped__"))
    elif isinstance(member, staticmethod | classmethod):
        yield from functions(member.__func__)
    elif isinstance(member, property):
        yield from (*functions(member.fget), *functions(member.fset))


def methods(kind: type, only: str | None = None) -> Iterator[FunctionType]:
    """Yield the functions of a class, overridden ones too; with `only`, those of that name."""
    for base in kind.__mro__:
        for name, member in vars(base).items():
            if only in (None, name):
                yield from functions(member)


def own_methods(kind: type) -> list[FunctionType]:
    """Return the functions of a class without those that it inherits from a library."""
    package = kind.__module__.partition(".")[0]
    return [one for one in methods(kind) if (one.__module__ or "").partition(".")[0] == package]


def codes(code: CodeType) -> Iterator[CodeType]:
    """Yield a function's code, and that of the functions and comprehensions in it."""
    yield code
    for constant in code.co_consts:
        if isinstance(constant, CodeType):
            yield from codes(constant)


def names(function: FunctionType) -> set[str]:
    """Return the attributes and global variables that a function names."""
    return {name for code in codes(function.__code__) for name in code.co_names}


def assigned(kind: type, only: str | None = None) -> set[str]:
    """Return the attributes that a class's methods assign to `self`."""
    return assigned_in(methods(kind, only))


def assigned_in(given: Iterable[FunctionType]) -> set[str]:
    """Return the attributes that these methods assign to `self`."""
    found = set()
    for function in given:
        own = function.__code__.co_varnames[:1]
        for code in codes(function.__code__):
            loaded: object = None
            for step in dis.get_instructions(code):
                if step.opname == "STORE_ATTR" and loaded in own:
                    found.add(step.argval)
                if step.opname != "EXTENDED_ARG":  # one instruction may load two variables
                    pair = "FAST" in step.opname and isinstance(step.argval, tuple)
                    loaded = step.argval[-1] if pair else step.argval
    return found


def hidden(kind: type) -> set[str]:
    """Return the properties and like descriptors that ignore an instance's value of their name."""
    found = set()
    for name, member in members(kind).items():
        if inspect.isdatadescriptor(member) and not isinstance(member, MemberDescriptorType):
            own = (*functions(member), *methods(type(member)))
            if all({"__dict__", "vars"}.isdisjoint(one.__code__.co_names) for one in own):
                found.add(name)
    return found


def references(function: FunctionType) -> Iterator[tuple[object, str]]:
    """Yield what a function names, such as `time.time`, each with its file and line."""
    scope = {**vars(builtins), **function.__globals__}
    local: dict[str, object] = {}  # imports, and variables of enclosing functions
    for name, cell in zip(function.__code__.co_freevars, function.__closure__ or (), strict=True):
        with suppress(ValueError):  # not assigned yet
            local[name] = cell.cell_contents
    start = f"{function.__code__.co_filename}:{function.__code__.co_firstlineno}"
    for default in (*(function.__defaults__ or ()), *(function.__kwdefaults__ or {}).values()):
        yield default, start
    if function.__code__.co_qualname.startswith("__create_fn__"):
        return  # a dataclass's generated method has no lines; see `factories`
    for code in codes(function.__code__):
        value: object = None
        module, imported = None, False
        for step in dis.get_instructions(code):
            operation, name = step.opname, step.argval
            if operation == "EXTENDED_ARG":
                continue
            if operation == "LOAD_GLOBAL":
                value = resolved(scope.get(name))
            elif operation in ("LOAD_ATTR", "LOAD_METHOD", "IMPORT_FROM"):
                value = _attribute(module if operation == "IMPORT_FROM" else value, name)
            elif operation == "IMPORT_NAME":
                value = module = sys.modules.get(name)
            elif operation.startswith(("LOAD_FAST", "LOAD_DEREF")):
                value = local.get(name[-1] if isinstance(name, tuple) else name)
            else:
                if imported and operation.startswith(("STORE_FAST", "STORE_DEREF")):
                    local[name[0] if isinstance(name, tuple) else name] = value
                value = None
            imported = operation.startswith("IMPORT")
            if value is not None and not imported and step.positions is not None:
                yield value, f"{code.co_filename}:{step.positions.lineno}"


def _attribute(owner: object, name: str) -> object:
    if isinstance(owner, ModuleType):
        return attribute_of(owner, name)
    return getattr(owner, name, None) if isinstance(owner, type) else None


def factories(kind: type) -> Iterator[tuple[object, str]]:
    """Yield the default factories of a class's fields, each with the place of the class."""
    fields = dataclasses.fields(kind) if dataclasses.is_dataclass(kind) else ()
    found: list[object] = [field.default_factory for field in fields]
    found += (getattr(one, "factory", None) for one in getattr(kind, "__struct_defaults__", ()))
    for factory in filter(callable, found):
        place = f"class {kind.__qualname__}"
        if factory not in (list, dict, set):
            with suppress(OSError, TypeError):
                place = f"{inspect.getfile(kind)}:{inspect.getsourcelines(kind)[1]}"
        yield factory, place


def reachable(start: list[FunctionType]) -> Iterator[tuple[object, str]]:
    """Yield the references of functions, and of the user's functions and classes among them."""
    waiting: list[Any] = list(start)
    seen = set(map(id, waiting))
    while waiting:
        one = waiting.pop()
        if isinstance(one, type):
            found = [*factories(one), *((method, "") for method in methods(one))]
        else:
            found = [*references(one), *((inner, "") for inner in functions(one))]
        for value, place in found:
            if place:
                yield value, place
            if isinstance(value, FunctionType | type) and id(value) not in seen:
                seen.add(id(value))
                if not is_library(value.__module__ or "", start):
                    waiting.append(value)


def is_library(module: str, own: list[FunctionType]) -> bool:
    """Whether a module is Python's or an installed one, other than that of the `own` functions."""
    package = module.partition(".")[0]
    if any(package == (function.__module__ or "").partition(".")[0] for function in own):
        return False
    file = getattr(sys.modules.get(module), "__file__", None) or ""
    installed = "site-packages" in file or "dist-packages" in file
    return installed or package in sys.stdlib_module_names or package == "accordant_runtime"


def all_functions(kind: type) -> list[FunctionType]:
    """Return the functions of a class, and those of the user's that they lead to."""
    own = list(methods(kind))
    helpers: list[FunctionType] = []
    for value, _ in reachable(own):
        if isinstance(value, FunctionType | type) and not is_library(value.__module__ or "", own):
            helpers += methods(value) if isinstance(value, type) else [value]
    return list(dict.fromkeys([*own, *helpers]))


def _indirect(function: FunctionType, classes: list[type]) -> Iterator[FunctionType]:
    """Yield what a function may call through a cache, a partial, a table or `getattr`."""
    named = names(function)
    values: list[Any] = [value for value, _ in references(function)]
    texts = (one for code in codes(function.__code__) for one in code.co_consts)
    starts = tuple(one for one in texts if one and type(one) is str and "getattr" in named)
    for kind in classes:
        values += (one for n, one in members(kind).items() if n in named or n.startswith(starts))
    for value in values:
        is_map = type(value) in (dict, frozendict)
        table = value.values() if is_map else value if type(value) is tuple else [value]
        for one in list(table):
            wrapped = getattr(one, "__wrapped__", None) if hasattr(type(one), "cache_info") else one
            yield from functions(one.func if isinstance(one, partial | partialmethod) else wrapped)


def called(kind: type, method: str) -> list[FunctionType]:
    """Return the user's functions that a method may run, judging by the names in their code."""
    own, classes, found = own_methods(kind), used_classes(kind), list(methods(kind, method))
    for function in found:  # which grows
        more = [one for name in names(function) for c in classes for one in methods(c, name)]
        for value, _ in references(function):
            if isinstance(value, type) and value in classes and not issubclass(kind, value):
                more += (one for one in methods(value) if one.__name__.startswith("__"))
            more += functions(value)
        more += _indirect(function, classes)
        for one in dict.fromkeys(more):
            if one not in found and not is_library(one.__module__ or "", own):
                found.append(one)
    return found


@cache
def used_classes(kind: type) -> list[type]:
    """Return a class, and the user's classes that its code names."""
    own = list(methods(kind))
    named = (value for value, _ in reachable(own) if isinstance(value, type))
    return list(dict.fromkeys([kind, *(c for c in named if not is_library(c.__module__, own))]))


def may_use(kind: type, attribute: str) -> bool:
    """Whether a class or its helpers name an attribute, or use attributes by computed names."""
    uses = {attribute, "setattr", "__setattr__", "vars", "__dict__"}
    return any(uses & names(function) for function in all_functions(kind))


def fingerprint(kind: type) -> bytes:
    """Return a digest of the code of a class and of its helpers, without line numbers."""
    return digest(all_functions(kind))


def digest(given: Iterable[FunctionType]) -> bytes:
    """Return a digest of the code of functions, without line numbers."""
    parts = {
        repr((code.co_name, code.co_code, code.co_names, *map(_constant, code.co_consts)))
        for function in given
        for code in codes(function.__code__)
    }
    return sha256(repr(sorted(parts)).encode()).digest()[:16]


def _constant(value: object) -> str:
    if isinstance(value, CodeType):
        return ""
    return repr(sorted(map(repr, value)) if isinstance(value, frozenset) else value)
