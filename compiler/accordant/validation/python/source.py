"""Reads the declarations of a module, and refuses those whose meaning is not modelled.

Importing an accepted module binds each name once and changes nothing else, so a name means its
declaration. Accepted classes have no bases and no special methods that change what attribute
access, equality, hashing or truth mean.

Generated handlers use a small subset of Python, in which every loop terminates and every guard
precedes the first update. The validator accepts that subset and the usual ways to rewrite it. Code
outside it is `unsupported`, and the report says why.

- module: Imports from `collections.abc`, `dataclasses`, `enum` and `typing`; constants, functions
  and classes, each defined once.
- classes: Frozen dataclasses, `NamedTuple`s, enums, and classes with `__slots__`. No inheritance,
  and no special methods but `__init__` and `__post_init__`.
- statements: Assignments, also augmented ones and to tuples; `del d[k]`; `if`, `for`, `return`,
  `assert`, `raise`, `pass`. No `while`, `try`, `with`, `break`, `continue`, recursion, or `return`
  in a loop.
- operators: `+`, `-`, `*`, `//` and `%` on integers; comparisons; `and`, `or`, `not`, `:=`,
  conditional expressions; `|`, `&`, `-`, `^` on sets; `+`, indexes and slices on tuples and lists.
  `is` with `None`, a `bool` or an enum member.
- functions: `abs`, `all`, `any`, `bool`, `cast`, `dict`, `dict.fromkeys`, `frozenset`,
  `isinstance`, `len`, `list`, `max`, `min`, `range` without a step, `set`, `sum`, `tuple`, and
  `sorted` with no key, `repr` or `_order`.
- methods: Of sets: `add`, `clear`, `copy`, `discard`, `remove`, `update`, and `difference`,
  `intersection`, `union` with their `_update` forms. Of dicts: `clear`, `get`, `items`, `keys`,
  `pop` with a default, `setdefault`, `values`. Of lists: `append`, `extend`.
- comprehensions: All kinds. A generator only as the sole argument of one of the functions above,
  and a `lambda` only as the key of `min` or `max`. Neither may change an object.

Loops are proved for every order of iterations. So no local variable may carry a value from one
iteration to the next, and no effect may depend on the order of an unsorted set. Each mutable object
must have one owner, so `self.a = self.b` is an error.
"""

import ast
import builtins
import hashlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, Final, Literal

LIBRARY: Final = {
    "_DurableLists": ("26130fff944413ea",),
    "_DurableSets": ("6e412c746560dfe1", "242e8b7450691e2c"),
    "_FrozenMap": ("389b6c07139c7989",),
    "_apply": ("572b3be98ad23165",),
    "_canonical": ("0e98acd9648dda58",),
    "_changes": ("3203aef0e6033933", "1538692969629d29"),
    "_check_opaque": ("1b866fa762bcce0a",),
    "_order": ("25aac91424bffff4", "ff66bb691e5a11a5"),
}
"""The routines that are modelled by their contracts, each with the fingerprints of its texts."""

_NOTE: Final = "b897d6b5980e1933"
"""That of `note`. The contract of `_DurableLists` holds only with it."""

_TYPE: Final = (
    *(ast.Name, ast.Constant, ast.Subscript, ast.Tuple, ast.BinOp, ast.BitOr, ast.expr_context),
)
IMPORTS: Final = ("__future__", "collections.abc", "dataclasses", "enum", "typing", "warnings")
_INERT: Final = (
    *(ast.Constant, ast.Name, ast.Attribute, ast.Subscript, ast.Tuple, ast.List, ast.Set, ast.Dict),
    *(ast.BinOp, ast.UnaryOp, ast.Call, ast.keyword, ast.operator, ast.unaryop, ast.expr_context),
)
_INERT_CALLS: Final = ("frozenset", "typing.cast", "typing.TypeVar")


class Unsupported(Exception):
    """Code does something that is not modelled.

    `foreign` code uses syntax or names outside the subset, and is therefore never run.
    """

    def __init__(self, reason: str, node: ast.AST | None = None, foreign: bool = False) -> None:
        super().__init__(reason)
        self.reason, self.foreign = reason, foreign
        self.line: int | None = getattr(node, "lineno", None)


def outside(node: ast.AST, what: str = "") -> Unsupported:
    """Return the exception for syntax or a name outside the subset."""
    text = what or f"`{ast.unparse(node).splitlines()[0][:60]}`"
    return Unsupported(f"{text} is outside the subset of Python", node, foreign=True)


@dataclass(eq=False, slots=True)
class Class:
    """A frozen dataclass, a `NamedTuple`, an enum, or a plain class with slots.

    `fields` have their defaults. An enum's `members` are positions in its distinct `values`.
    `type` is the `types.Type` of the instances, once the schema has matched the class to the spec.
    """

    name: str
    kind: Literal["record", "tuple", "enum", "object"]
    fields: dict[str, ast.expr | None] = field(default_factory=dict)
    methods: dict[str, ast.FunctionDef] = field(default_factory=dict)
    getters: dict[str, ast.FunctionDef] = field(default_factory=dict)
    setters: dict[str, ast.FunctionDef] = field(default_factory=dict)
    attributes: dict[str, ast.expr] = field(default_factory=dict)
    members: dict[str, int] = field(default_factory=dict)
    values: list[str] = field(default_factory=list)
    slots: tuple[str, ...] = ()
    type: Any = None

    def __repr__(self) -> str:
        return self.name


class Source:
    """The declarations of a module. Raises `Unsupported`."""

    def __init__(self, tree: ast.Module) -> None:
        self.tree = tree
        self.imports: dict[str, str] = {}
        self.classes: dict[str, Class] = {}
        self.functions: dict[str, ast.FunctionDef] = {}
        self.constants: dict[str, ast.expr] = {}
        self.library: dict[str, ast.stmt] = {}
        self.calls: list[ast.Call] = []  # of the module's own code, during its import
        self.names: set[str] = set()
        self._built_in: set[str] = set()  # names that the import has used in that meaning
        self._members: set[str] = set()  # of the class that is being read
        self._entries: dict[ast.expr, Mapping[Any, ast.expr]] = {}
        for statement in without_docstring(tree.body):
            self._declare(statement)
        # Without this import, `dataclass` and `NamedTuple` run the annotations of fields, which
        # are not read here.
        if self.imports.get("annotations") != "__future__.annotations":
            raise outside(tree, "a module that evaluates its annotations")
        for name, routine in self.library.items():
            for node in ast.walk(routine):
                if isinstance(node, ast.Name) and node.id in self.names & vars(builtins).keys():
                    raise outside(routine, f"redefining `{node.id}`, which `{name}` uses,")
        note = self.functions.get("note")
        if "_DurableLists" in self.library and (note is None or fingerprint(note) != _NOTE):
            raise outside(note or tree, "this version of `note`, which `_DurableLists` uses,")

    def casts(self) -> Iterator[ast.expr]:
        """Yield the types that functions and methods cast to, if they are written as types."""
        classes = self.classes.values()
        methods = (
            m for c in classes for own in (c.methods, c.getters, c.setters) for m in own.values()
        )
        functions = (one for one in self.functions.values() if not one.decorator_list)
        for function in (*functions, *methods):
            for node in ast.walk(function):
                match node:
                    case ast.Call(func=ast.Name(id=name), args=[type_, _]) if is_type(type_):
                        yield from [type_] if self.imports.get(name) == "typing.cast" else []

    def table(self, name: str, holder: Class | None = None) -> ast.expr:
        """Return a constant of the module or of a class, under its name or with an underscore."""
        constants = self.constants if holder is None else holder.attributes
        found = constants.get(f"{name}_", constants.get(name))
        if found is None:
            raise Unsupported(f"the table `{name}` is missing; build the module again")
        return found

    def entries(self, name: str, holder: Class | None = None) -> Mapping[Any, ast.expr]:
        """Return the entries of a table whose keys are literals."""
        table = self.table(name, holder)
        if table not in self._entries:
            if not isinstance(table, ast.Dict) or None in table.keys:
                raise outside(table)
            self._entries[table] = dict(zip(map(plain, table.keys), table.values, strict=True))
        return self._entries[table]

    @cached_property
    def class_tests(self) -> Mapping[ast.stmt, tuple[str, Class]]:
        """The statements `if isinstance(name, Class)` without `else`, with their name and class.

        Whether a local variable hides `isinstance` or the class is left to the caller.
        """
        found: dict[ast.stmt, tuple[str, Class]] = {}
        if "isinstance" in self.names:
            return found
        methods = (method for one in self.classes.values() for method in one.methods.values())
        for statement in (statement for method in methods for statement in method.body):
            match statement:
                case ast.If(
                    test=ast.Call(
                        func=ast.Name(id="isinstance"),
                        args=[ast.Name(id=name), ast.Name(id=class_)],
                        keywords=[],
                    ),
                    orelse=[],
                ) if class_ in self.classes:
                    found[statement] = name, self.classes[class_]
        return found

    def class_of(self, node: ast.expr | str) -> Class:
        """Return the class with a name."""
        name = node if isinstance(node, str) else ast.unparse(node)
        if name not in self.classes:
            raise Unsupported(f"the class `{name}` is missing")
        return self.classes[name]

    def qualified(self, node: ast.expr) -> str:
        """Return what a name or attribute refers to, as in `enum.Enum`."""
        head, dot, rest = ast.unparse(node).partition(".")
        if head in self.imports:
            return f"{self.imports[head]}{dot}{rest}"
        return "" if head in self.names else f"{head}{dot}{rest}"

    def _bind(self, name: str, node: ast.AST) -> str:
        if name in self.names or name in self._built_in or name.startswith("__"):
            raise outside(node, f"this definition of `{name}`")
        self.names.add(name)
        return name

    def _declare(self, node: ast.stmt) -> None:
        match node:
            case ast.Import(names=names) if all(one.name in IMPORTS for one in names):
                for one in names:
                    self.imports[self._bind(one.asname or one.name, node)] = one.name
            case ast.ImportFrom(module=module, names=names, level=0) if module in IMPORTS:
                for one in names:
                    if one.name == "*":
                        raise outside(node)
                    self.imports[self._bind(one.asname or one.name, node)] = f"{module}.{one.name}"
            case ast.FunctionDef(name=name) | ast.ClassDef(name=name) if name in LIBRARY:
                if fingerprint(node) not in LIBRARY[name]:
                    raise outside(node, f"this version of the library routine `{name}`")
                self.library[self._bind(name, node)] = node
            case ast.FunctionDef(name=name):
                decorators = [self.qualified(decorator) for decorator in node.decorator_list]
                if decorators not in ([], ["typing.no_type_check"]):
                    raise outside(node.decorator_list[0])
                self.functions[self._bind(name, node)] = self._function(node)
            case ast.Assign(targets=[ast.Name(id="__all__")], value=ast.List(elts=listed)) if all(
                isinstance(one, ast.Constant) for one in listed
            ):
                pass  # only `import *` reads it, which no accepted module has
            case ast.ClassDef(name=name) if self._is_interface(node):
                self._bind(name, node)  # it gets no meaning, so code that uses it is refused
            case ast.ClassDef(name=name):
                class_ = self._class(node)
                self.classes[self._bind(name, node)] = class_
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=value)
                | ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            ):
                self._inert(value)
                self.constants[self._bind(name, node)] = value
            case _:
                raise outside(node)

    def _is_interface(self, node: ast.ClassDef) -> bool:
        """Whether a class is a `Protocol` of empty methods: defining it evaluates nothing."""
        bases = [self.qualified(base) for base in node.bases]
        if bases != ["typing.Protocol"] or node.keywords or node.decorator_list:
            return False
        return all(
            isinstance(one, ast.FunctionDef | ast.AsyncFunctionDef)
            and not one.name.startswith("_")
            and not (one.decorator_list or one.args.defaults or one.args.kwonlyargs)
            and not without_docstring(one.body)
            for one in without_docstring(node.body)
        )

    def _inert(self, value: ast.expr) -> ast.expr:
        """Check an expression that the import evaluates."""
        for node in ast.walk(value):
            if not isinstance(node, _INERT):
                raise outside(node)
            if isinstance(node, ast.Name) and not (
                node.id in self.names or node.id in vars(builtins)
            ):
                raise outside(node, f"the undefined name `{node.id}`")
            if isinstance(node, ast.Name) and node.id in self._members:
                raise outside(node, f"the name `{node.id}`, which its class has redefined,")
            if isinstance(node, ast.Name) and node.id not in self.names:
                self._built_in.add(node.id)
            if isinstance(node, ast.Call) and self.qualified(node.func) not in _INERT_CALLS:
                self.calls.append(node)
        return value

    def _function[Function: (ast.FunctionDef, ast.AsyncFunctionDef)](
        self, node: Function
    ) -> Function:
        if node.type_params:  # they would hide global names from its code
            raise outside(node.type_params[0], "a type parameter")
        for default in (*node.args.defaults, *filter(None, node.args.kw_defaults)):
            self._inert(default)
        return node

    def _class(self, node: ast.ClassDef) -> Class:
        if node.type_params:
            raise outside(node.type_params[0], "a type parameter")
        class_ = Class(node.name, self._kind(node))
        seen = self._members = set()
        for part in without_docstring(node.body):
            name = self._member(class_, part)
            special = name.startswith("__") and name not in _SPECIAL[class_.kind]
            if name in seen or special:
                raise outside(part, f"this definition of `{node.name}.{name}`")
            seen.add(name)
        self._members = set()
        if class_.kind == "object":
            class_.slots = plain(self.table("__slots__", class_))
            if not isinstance(class_.slots, tuple) or seen.intersection(class_.slots):
                raise outside(node, f"`{node.name}.__slots__`")
        return class_

    def _kind(self, node: ast.ClassDef) -> Literal["record", "tuple", "enum", "object"]:
        match node.decorator_list, [self.qualified(base) for base in node.bases], node.keywords:
            case [], [], []:
                return "object"
            case [], ["typing.NamedTuple"], []:
                return "tuple"
            case [], ["enum.Enum"], []:
                return "enum"
            case [ast.Call(func=function, args=[], keywords=keywords)], [], []:
                options = {keyword.arg: plain(keyword.value) for keyword in keywords}
                options.pop("slots", None)
                named = self.qualified(function) == "dataclasses.dataclass"
                if named and options == {"frozen": True}:
                    return "record"
        raise outside(node, f"the kind of class that `{node.name}` is")

    def _member(self, class_: Class, node: ast.stmt) -> str:
        """Add a statement of a class's body; return what it defines."""
        has_fields = class_.kind in ("record", "tuple")
        match node:
            case ast.FunctionDef(name=name, decorator_list=[]) if class_.kind != "enum":
                class_.methods[name] = self._function(node)
            case ast.AsyncFunctionDef(name=name, decorator_list=[]) if class_.kind == "object":
                self._function(node)  # it is not among the methods, so no step can call it
            case ast.FunctionDef(name=name, decorator_list=[one]) if class_.kind == "object":
                if self.qualified(one) == "property" and "property" not in class_.methods:
                    class_.getters[name] = self._function(node)
                elif ast.unparse(one) == f"{name}.setter" and name in class_.getters:
                    class_.setters[name] = self._function(node)
                    return f"{name}.setter"
                else:
                    raise outside(one)
            case ast.AnnAssign(target=ast.Name(id=name), value=value) if has_fields:
                words = ("ClassVar", "InitVar", *(() if name == "_" else ("KW_ONLY",)))
                if any(word in ast.unparse(node.annotation) for word in words):
                    raise outside(node)
                class_.fields[name] = value and self._inert(value)
            case ast.AnnAssign(target=ast.Name(id=name), value=None):
                return f"{name}: type"
            case ast.Assign(targets=[ast.Name(id=name)], value=ast.Constant(value=str(text))) if (
                class_.kind == "enum" and not name.startswith("_")
            ):
                class_.values += [] if text in class_.values else [text]
                class_.members[name] = class_.values.index(text)
            case (
                ast.Assign(targets=[ast.Name(id=name)], value=value)
                | ast.AnnAssign(target=ast.Name(id=name), value=ast.expr() as value)
            ) if class_.kind == "object":
                class_.attributes[name] = self._inert(value)
            case _:
                raise outside(node)
        return name


_SPECIAL: Final = {
    "record": ("__post_init__",),
    "object": ("__init__", "__slots__"),
    "tuple": (),
    "enum": (),
}


def is_type(node: ast.expr) -> bool:
    """Whether an expression has only the syntax of types."""
    return all(isinstance(part, _TYPE) for part in ast.walk(node))


def check_function(function: ast.FunctionDef) -> None:
    """Refuse what changes the meaning of a function even where it is not reached."""
    for node in ast.walk(function):
        name = (
            getattr(node, "id", None) or getattr(node, "attr", None) or getattr(node, "arg", None)
        )
        mangled = name and name.startswith("__") and not name.endswith("__")
        if mangled or isinstance(node, ast.Yield | ast.YieldFrom | ast.Global | ast.Nonlocal):
            raise outside(node)


def plain(node: ast.expr | None) -> Any:
    """Return the value of a literal."""
    assert node is not None
    try:
        return ast.literal_eval(node)
    except ValueError, TypeError:
        raise outside(node) from None


def without_docstring(body: list[ast.stmt]) -> list[ast.stmt]:
    """Return the statements that do something."""
    return [
        statement
        for statement in body
        if not isinstance(statement, ast.Pass)
        and not (isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant))
    ]


def fingerprint(node: ast.AST) -> str:
    """Return a hash of code without its layout, comments, docstrings and annotations."""
    return hashlib.sha256(" ".join(_tokens(node)).encode()).hexdigest()[:16]


def _tokens(node: object) -> Iterator[str]:
    if isinstance(node, ast.Constant):
        yield repr(node.value)
    elif isinstance(node, ast.AST):
        yield f"({type(node).__name__}"
        for name, value in sorted(ast.iter_fields(node)):
            if name not in ("annotation", "returns") and value not in (None, []):
                yield name
                yield from _tokens(value)
        yield ")"
    elif isinstance(node, list):
        for part in without_docstring(node):
            yield from _tokens(part)
    else:
        yield repr(node)
