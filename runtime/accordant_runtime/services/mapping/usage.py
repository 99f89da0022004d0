"""How a service's generated code uses its variables, as read off the module's source.

A module states a map's initial value only where it reads an entry, as in `self.limit.get(item, 5)`.
Everything else here serves only for messages at the start: a call that does more than is predicted
is still run, or refused, by the rules for every call.
"""

import ast
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final, NamedTuple

from accordant_runtime.calls import Calls
from accordant_runtime.services.declaration import Declaration
from accordant_runtime.services.mapping.models import Misfit
from accordant_runtime.types import MapShape, SetShape, Shape

_LOOKUPS: Final = ("get", "setdefault")
_ADDS: Final = ("add", "update")
_REMOVES: Final = ("pop", "discard", "difference_update")
_FRESH: Final = "answer_to_fresh_"


class Search(NamedTuple):
    """A search of a `kind`, with the numbers of its `indexes`."""

    kind: str
    indexes: tuple[int, ...]


class Scan(NamedTuple):
    """An `operation` reads all of a `variable` below so many `keys`, unless a `search` answers."""

    operation: str
    variable: str
    keys: int
    search: Search | None


@dataclass
class Usage:
    """The `initial` entries of maps, and the operations that add, remove or assign, by variable.

    An operation adds to a map if it plainly gives a value to a key without any.
    """

    initial: dict[str, Any] = field(default_factory=dict)
    scans: list[Scan] = field(default_factory=list)
    adds: dict[str, str] = field(default_factory=dict)
    removes: dict[str, str] = field(default_factory=dict)
    assigns: dict[str, str] = field(default_factory=dict)


def usage_of(declaration: Declaration, cluster: object = None) -> Usage:
    """Return the usage of all variables. Raises `Misfit`.

    It lacks the initial values that depend on what a `cluster`, or else the declaration's, lacks.
    """
    role = declaration.module.ROLES[declaration.name]
    classes = (node for node in _source(declaration).body if isinstance(node, ast.ClassDef))
    class_ = next(node for node in classes if node.name == role.__name__)
    methods = {node.name: node for node in class_.body if isinstance(node, ast.FunctionDef)}
    by_request = {
        ast.unparse(parameter.annotation): method
        for method in methods.values()
        for parameter in method.args.args
        if parameter.annotation is not None
    }
    reader = _Reader(declaration, class_, cluster or declaration.cluster)
    for site in Calls(declaration.module).uses:
        if site.service == declaration.name:
            for attribute in _attributes(by_request[site.runs.__name__], methods):
                reader.note(site.operation, attribute)
    for operation, name in sorted(reader.assigned - reader.read):
        reader.usage.adds.setdefault(name, operation)
    return reader.usage


def _source(declaration: Declaration) -> ast.Module:
    """Another build of the same spec would do, since it has the same initial values."""
    module = declaration.module
    try:
        text = Path(vars(module).get("__file__") or "").read_text("utf-8")
        if f'\nSPEC_SHA256: Final = "{module.SPEC_SHA256}"' in text:
            return ast.parse(text)
    except OSError, ValueError, SyntaxError:
        pass
    raise Misfit(
        "the source of the generated module is missing, or has changed since it was imported; "
        "deploy its .py file, and start the process again"
    )


def _attributes(
    first: ast.FunctionDef, methods: Mapping[str, ast.FunctionDef]
) -> Iterator[ast.Attribute]:
    """Yield each attribute of `self` in a method, and in the methods that it calls."""
    reached = [first]
    for method in reached:
        for node in ast.walk(method):
            if isinstance(node, ast.Attribute) and getattr(node.value, "id", None) == "self":
                if node.attr in methods and methods[node.attr] not in reached:
                    reached.append(methods[node.attr])
                yield node


def _assignments(code: ast.AST) -> Iterator[tuple[str, str]]:
    for node in ast.walk(code):
        if isinstance(node, ast.Assign):
            yield ast.unparse(node.targets[0]), ast.unparse(node.value)


class _Reader:
    """It also notes which variables each operation has `read`, and has `assigned` a value in."""

    def __init__(self, declaration: Declaration, class_: ast.ClassDef, cluster: object) -> None:
        self.usage = Usage()
        self.read: set[tuple[str, str]] = set()
        self.assigned: set[tuple[str, str]] = set()
        self._declaration = declaration
        self._code: Any = object.__new__(declaration.module.ROLES[declaration.name])
        self._code.cluster = cluster
        self._variables = {attribute: name for name, attribute in self._code.VARIABLES.items()}
        self._fresh = {name for name, value in _assignments(class_) if value.startswith(_FRESH)}
        self._parents: dict[ast.AST, ast.AST | None] = defaultdict(lambda: None)
        for parent in ast.walk(class_):
            self._parents.update(dict.fromkeys(ast.iter_child_nodes(parent), parent))

    def note(self, operation: str, attribute: ast.Attribute) -> None:
        """Follow the lookups in a variable, and note what is done with the last one."""
        name = self._variables.get(attribute.attr)
        if name is None:
            return
        shape: Shape = self._declaration.variables[name]
        node: ast.AST = attribute
        keys = 0
        while isinstance(shape, MapShape) and (entry := self._entry_of(node)) is not None:
            method = self._method_of(node)
            node = entry
            shape = shape.value
            keys += 1
            if method == "get" and not isinstance(shape, MapShape | SetShape):
                self._note_initial(name, entry)
        if isinstance(node, ast.Subscript):  # only an assignment uses one
            self._note_assignment(operation, name, node)
        else:
            self.read.add((operation, name))
        method = self._method_of(node)
        if not isinstance(shape, MapShape | SetShape):
            return
        if method in _ADDS:
            self.usage.adds[name] = operation
        elif method in _REMOVES:
            self.usage.removes[name] = operation
        elif method != "intersection" and not self._is_tested(node):
            scan = Scan(operation, name, keys, self._search_around(node))
            if scan not in self.usage.scans:
                self.usage.scans.append(scan)

    def _method_of(self, node: ast.AST) -> str | None:
        parent = self._parents[node]
        return parent.attr if isinstance(parent, ast.Attribute) else None

    def _entry_of(self, node: ast.AST) -> ast.AST | None:
        parent = self._parents[node]
        if isinstance(parent, ast.Subscript) and parent.value is node:
            return parent
        return self._parents[parent] if parent and self._method_of(node) in _LOOKUPS else None

    def _note_initial(self, name: str, lookup: ast.AST) -> None:
        assert isinstance(lookup, ast.Call)
        default = lookup.args[1] if len(lookup.args) > 1 else ast.Constant(None)
        # It is a constant of the spec, so it can mention only the module and the cluster.
        names = {**vars(self._declaration.module), "self": self._code}
        with suppress(AttributeError):
            self.usage.initial[name] = eval(ast.unparse(default), names)

    def _note_assignment(self, operation: str, name: str, entry: ast.Subscript) -> None:
        statement = self._parents[entry]
        if isinstance(statement, ast.Assign) and ast.unparse(statement.value) != "None":
            self.assigned.add((operation, name))
            self.usage.assigns[name] = operation
            lookup = f"{ast.unparse(entry.value)}.get({ast.unparse(entry.slice)})"
            if self._is_none_at(statement, lookup) or self._is_fresh(entry.slice):
                self.usage.adds[name] = operation

    def _is_fresh(self, key: ast.AST) -> bool:
        """Whether a key is a value that `fresh` has drawn, or a local name for one."""
        method = self._parents[key]
        while method is not None and not isinstance(method, ast.FunctionDef):
            method = self._parents[method]
        name = ast.unparse(key)
        return dict(_assignments(method or key)).get(name, name) in self._fresh

    def _is_none_at(self, node: ast.AST, lookup: str) -> bool:
        """Whether a node is in a branch that is taken only if a lookup has found nothing."""
        while (parent := self._parents[node]) is not None:
            if isinstance(parent, ast.If):
                holds = node in parent.body
                test = parent.test
                is_split = isinstance(test, ast.BoolOp) and isinstance(test.op, ast.And) == holds
                parts = ast.iter_child_nodes(test) if is_split else [test]
                if f"{lookup} {'is' if holds else 'is not'} None" in map(ast.unparse, parts):
                    return True
            node = parent
        return False

    def _is_tested(self, node: ast.AST) -> bool:
        """Whether a set is only asked for some elements, as by `x in s` or `{x} - s`."""
        parent = self._parents[node]
        if isinstance(parent, ast.Compare):
            return isinstance(parent.ops[0], ast.In | ast.NotIn) and parent.comparators[0] is node
        is_difference = isinstance(parent, ast.BinOp) and isinstance(parent.op, ast.Sub)
        return is_difference and getattr(parent, "right", None) is node

    def _search_around(self, node: ast.AST) -> Search | None:
        """Return the search of `self._index.found if … self._index.find(…) else NODE`."""
        while (parent := self._parents[node]) is not None:
            match parent:
                case ast.IfExp(
                    body=ast.Attribute(attr="found"),
                    test=ast.BoolOp(
                        values=[_, ast.Call(args=[kind, ast.Lambda(body=queries), *_])]
                    ),
                ) if parent.orelse is node and isinstance(queries, ast.List):
                    plain = (
                        one.body if isinstance(one, ast.IfExp) else one for one in queries.elts
                    )
                    numbers = (one.elts[0] for one in plain if isinstance(one, ast.Tuple))
                    return Search(ast.literal_eval(kind), tuple(map(ast.literal_eval, numbers)))
            node = parent
        return None
