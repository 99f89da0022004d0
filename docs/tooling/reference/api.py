"""The Python API, from the signatures and docstrings of exported names: a page for each package.

It reads the source text, so that signatures appear as they are written, on every version of Python.
"""

import ast
import inspect
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from enum import Enum
from functools import cache
from importlib import import_module
from itertools import pairwise
from operator import attrgetter

from docs.tooling.reference.markdown import ROOT, anchor, with_links

_PACKAGES = {
    "accordant": "compiler/accordant",
    "accordant_runtime": "runtime/accordant_runtime",
    "accordant_runtime.replicated": "runtime/accordant_runtime/replicated",
    "accordant_runtime.atomic": "runtime/accordant_runtime/atomic",
    "accordant_runtime.sharded": "runtime/accordant_runtime/sharded",
    "accordant_runtime.mapreduce": "runtime/accordant_runtime/mapreduce",
}
PAGES = {
    "accordant": "api.md",
    "accordant_runtime": "api-runtime.md",
    "accordant_runtime.replicated": "api-replicated.md",
    "accordant_runtime.atomic": "api-atomic.md",
    "accordant_runtime.sharded": "api-sharded.md",
    "accordant_runtime.mapreduce": "api-mapreduce.md",
}
_WIDTH = 80
_Function = ast.FunctionDef | ast.AsyncFunctionDef


def page(package: str) -> Iterator[str]:
    """Yield the blocks of a package's page."""
    *links, last = (f"[`{one}`]({name})" for one, name in PAGES.items() if one != package)
    others = f"{', '.join(links)} and {last}"
    yield f"# Python API: {package}"
    yield (
        f"These are all the names that `{package}` exports. The other packages are {others}. "
        "[Commands](tools/commands.md#python-api) shows how to call a command from Python."
    )
    exports = _exports(package)
    yield ", ".join(f"[`{name}`](#{anchor(f'{package}.{name}')})" for name in exports)
    for name, origin in exports.items():
        yield f"## {package}.{name}"
        first_package, first_name = _first_export(origin)
        if (first_package, first_name) == (package, name):
            yield from _entry(name, *origin)
        else:
            first = f"{first_package}.{first_name}"
            yield f"The same as [`{first}`]({PAGES[first_package]}#{anchor(first)})."


def _first_export(origin: tuple[str, str]) -> tuple[str, str]:
    """Return the package and name under which a definition is described, since it may have many."""
    module, own_name = origin
    value = getattr(import_module(module), own_name)
    if inspect.isclass(value) and _is_exported(value):
        origin = value.__module__, value.__name__  # differs for an alias
    return next(
        (package, name)
        for package in _PACKAGES
        for name, other in _exports(package).items()
        if other == origin
    )


@cache
def _exports(package: str) -> dict[str, tuple[str, str]]:
    """Return the module of each exported name, and its name there."""
    path = ROOT / _PACKAGES[package] / "__init__.py"
    found = {
        alias.asname or alias.name: (node.module or "", alias.name)
        for node in ast.parse(path.read_text("utf-8")).body
        if isinstance(node, ast.ImportFrom) and node.is_lazy
        for alias in node.names
    }
    return {name: found[name] for name in sorted(found, key=lambda name: (name[0].isupper(), name))}


@cache
def _body(module: str) -> list[ast.stmt]:
    """Return the statements of a module. A default that names a number becomes that number."""

    def resolved(default: ast.expr) -> ast.expr:
        if isinstance(default, ast.Name | ast.Attribute):
            with suppress(AttributeError):  # a builtin, or a local name
                value = attrgetter(ast.unparse(default))(sys.modules[module])
                if type(value) in (int, float):
                    return ast.Constant(value)
        return default

    tree = ast.parse(inspect.getsource(sys.modules[module]))
    for node in ast.walk(tree):
        if isinstance(node, ast.arguments):
            node.defaults = [resolved(one) for one in node.defaults]
            node.kw_defaults = [None if one is None else resolved(one) for one in node.kw_defaults]
    return tree.body


def _definition(value: Callable[..., object]) -> ast.ClassDef | _Function:
    """Return the last definition of a class or function, which follows its overloads."""
    return [
        one
        for one in _body(value.__module__)
        if isinstance(one, ast.ClassDef | _Function) and one.name == value.__name__
    ][-1]


def _entry(name: str, module: str, own_name: str) -> Iterator[str]:
    value = getattr(import_module(module), own_name)
    if inspect.isclass(value):
        yield from _class(name, value)
    elif inspect.isfunction(value):
        node = _definition(value)
        assert isinstance(node, _Function)
        yield _code(_signature(name, node))
        yield with_links(ast.get_docstring(node) or "")
    else:
        _, text = _variables(_body(module)).get(own_name, ("", ""))
        yield with_links(text) or f"An instance of `{type(value).__name__}`."


def _class(name: str, class_: type) -> Iterator[str]:
    """Describe a class, with what it inherits from our classes that have no entry of their own."""
    node = _definition(class_)
    body: list[ast.stmt] = []
    shown_base = ""
    for base in class_.__mro__:
        is_ours = base.__module__.startswith("accordant")
        if base is class_ or (is_ours and not _is_exported(base)):
            body = [*_definition(base).body, *body]
        elif is_ours or issubclass(base, BaseException | Enum):
            shown_base = f"({base.__name__})"
            break
    methods = {one.name: one for one in body if isinstance(one, _Function)}
    variables = _variables(body)
    if issubclass(class_, Enum):
        variables = {key: (key, "") for key in class_.__members__} | variables
    header = f"class {name}{shown_base}"
    if constructor := methods.get("__init__"):
        header += "\n" + _signature(name, constructor).removeprefix("def ")
        variables |= {key: one for key, one in _variables(constructor.body).items() if one[1]}
    yield _code(header)
    yield with_links(ast.get_docstring(node) or "")
    members = [_member(declaration, text) for declaration, text in variables.values()]
    for method in methods.values():
        if not method.name.startswith("_"):
            members.append(_member(_method(method), ast.get_docstring(method) or ""))
    if members:
        yield "\n".join(members)


def _is_exported(class_: type) -> bool:
    return any(
        (class_.__module__, class_.__name__) in _exports(package).values() for package in _PACKAGES
    )


def _variables(body: list[ast.stmt]) -> dict[str, tuple[str, str]]:
    """Return the declaration and the docstring of each public variable or attribute."""
    found = {}
    for statement, following in pairwise([*body, ast.Pass()]):
        match statement:
            case ast.AnnAssign(target=target):
                declaration = ast.unparse(statement).removeprefix("self.")
                declaration = declaration.partition(" = field(")[0]
            case ast.Assign(targets=[target]):
                declaration = ast.unparse(target).removeprefix("self.")
            case _:
                continue
        name = ast.unparse(target).removeprefix("self.")
        if name.isidentifier() and not name.startswith("_"):
            match following:
                case ast.Expr(value=ast.Constant(value=str(text))):
                    found[name] = declaration, inspect.cleandoc(text)
                case _ if isinstance(statement, ast.AnnAssign):
                    found[name] = declaration, ""
    return found


def _member(declaration: str, docstring: str) -> str:
    return f"- `{declaration}` {' '.join(with_links(docstring).split())}".rstrip()


def _method(node: _Function) -> str:
    if any(ast.unparse(one).endswith("property") for one in node.decorator_list):
        return f"{node.name}: {_result(node).removeprefix(' -> ')}"
    prefix = "async " if isinstance(node, ast.AsyncFunctionDef) else ""
    return f"{prefix}{node.name}({', '.join(_parameters(node))}){_result(node)}"


def _signature(name: str, node: _Function) -> str:
    keyword = "async def" if isinstance(node, ast.AsyncFunctionDef) else "def"
    result = "" if node.name == "__init__" else _result(node)
    parameters = _parameters(node)
    line = f"{keyword} {name}({', '.join(parameters)}){result}"
    if len(line) <= _WIDTH:
        return line
    return "\n".join([f"{keyword} {name}(", *(f"    {one}," for one in parameters), f"){result}"])


def _result(node: _Function) -> str:
    return "" if node.returns is None else f" -> {ast.unparse(node.returns)}"


def _parameters(node: _Function) -> list[str]:
    def written(argument: ast.arg, default: ast.expr | None) -> str:
        text = ast.unparse(argument)
        return text if default is None else f"{text} = {ast.unparse(default)}"

    arguments = node.args
    positional = [*arguments.posonlyargs, *arguments.args]
    without_default = [None] * (len(positional) - len(arguments.defaults))
    found = list(map(written, positional, [*without_default, *arguments.defaults]))
    if arguments.vararg:
        found.append(f"*{ast.unparse(arguments.vararg)}")
    elif arguments.kwonlyargs:
        found.append("*")
    found += map(written, arguments.kwonlyargs, arguments.kw_defaults)
    if arguments.kwarg:
        found.append(f"**{ast.unparse(arguments.kwarg)}")
    return [one for one in found if one not in ("self", "cls")]


def _code(text: str) -> str:
    return f"```python\n{text}\n```"
