"""Handlers keep to the subset of Python that validation/python/source.py describes."""

import ast

import pytest
from accordant.typecheck.tree.checked import walk
from accordant.typecheck.tree.types import ListType

from tests.emit.building import SPECS, compiled, emitted

STATEMENTS = (
    *(ast.Assign, ast.AnnAssign, ast.AugAssign, ast.Expr, ast.If, ast.For),
    *(ast.Return, ast.Assert, ast.Pass),
)
EXPRESSIONS = (
    *(ast.Name, ast.Attribute, ast.Subscript, ast.Constant, ast.Call, ast.Starred),
    *(ast.Tuple, ast.Set, ast.List, ast.Dict, ast.ListComp, ast.GeneratorExp, ast.NamedExpr),
    *(ast.BoolOp, ast.UnaryOp, ast.BinOp, ast.Compare, ast.IfExp, ast.SetComp, ast.Lambda),
    *(ast.Slice, ast.DictComp),
)
OPERATORS = (
    *(ast.And, ast.Or, ast.Not, ast.Add, ast.Sub, ast.BitOr, ast.Mult, ast.FloorDiv),
    *(ast.Mod, ast.USub, ast.BitAnd),
    *(ast.Eq, ast.NotEq, ast.Lt, ast.LtE, ast.Gt, ast.GtE, ast.In, ast.NotIn, ast.Is, ast.IsNot),
)
BUILT_IN = {"len", "min", "max", "sum", "all", "any", "sorted", "set", "frozenset"}
BUILT_IN |= {"tuple", "dict", "range", "isinstance", "cast"}
METHODS = {
    "add",
    "discard",
    "update",
    "difference_update",
    "setdefault",
    "get",
    "pop",
    "clear",
    "append",
    "values",
    "intersection",
    "added",
    "removed",
    "appended",
    "replaced",
    "items",
    "fromkeys",
}


class Handler(ast.NodeVisitor):
    """Visits a handler and fails at what is not in the subset."""

    def __init__(self, defined: set[str], lists: bool) -> None:
        self.defined = defined
        self.lists = lists
        self.in_test = False
        self.depth_of_loops = 0

    def visit(self, node: ast.AST) -> None:
        allowed = (*STATEMENTS, *EXPRESSIONS, *OPERATORS, ast.expr_context, ast.comprehension)
        assert isinstance(node, (*allowed, ast.keyword)), ast.dump(node)
        super().visit(node)

    def is_ordered(self, node: ast.expr) -> bool:
        """Whether a loop's order is repeatable; a list cannot be told from a set by its syntax."""
        return (
            is_sorted(node) or ast.unparse(node).startswith(("range(", "_changes(")) or self.lists
        )

    def visit_AnnAssign(self, node: ast.AnnAssign) -> None:
        assert isinstance(node.target, ast.Name)
        assert node.value is not None
        self.visit(node.value)

    def visit_AugAssign(self, node: ast.AugAssign) -> None:
        if ast.unparse(node.target) == "effects":
            assert isinstance(node.op, ast.Add)
            assert ast.unparse(node.value).startswith("broadcast(")
        else:
            assert ast.unparse(node.target).startswith("self.")
            assert isinstance(node.op, ast.Add | ast.Sub)
        self.visit(node.value)

    def visit_If(self, node: ast.If) -> None:
        self.in_test = True
        self.visit(node.test)
        self.in_test = False
        for statement in (*node.body, *node.orelse):
            self.visit(statement)

    def visit_For(self, node: ast.For) -> None:
        if clears(node):
            return
        assert self.is_ordered(node.iter), ast.unparse(node.iter)
        self.visit(node.iter)
        assert not node.orelse
        self.depth_of_loops += 1
        for statement in node.body:
            self.visit(statement)
        self.depth_of_loops -= 1

    def visit_Return(self, node: ast.Return) -> None:
        assert not self.depth_of_loops
        assert node.value is not None
        self.visit(node.value)

    def visit_Expr(self, node: ast.Expr) -> None:
        assert isinstance(node.value, ast.Call)
        self.visit(node.value)

    def visit_NamedExpr(self, node: ast.NamedExpr) -> None:
        assert self.in_test
        self.visit(node.value)

    def visit_Compare(self, node: ast.Compare) -> None:
        assert len(node.ops) == 1
        self.generic_visit(node)

    def visit_Dict(self, node: ast.Dict) -> None:
        assert None not in node.keys  # no `**`
        self.generic_visit(node)

    def visit_ListComp(self, node: ast.ListComp) -> None:
        (generator,) = node.generators
        assert self.is_ordered(generator.iter)
        assert ast.unparse(node.elt) == ast.unparse(generator.target)
        assert len(generator.ifs) == 1
        self.generic_visit(node)

    def visit_Call(self, node: ast.Call) -> None:
        match node.func:
            case ast.Name(id=name):
                assert name in BUILT_IN | self.defined, name
            case ast.Attribute(value=value, attr=name):
                assert name in METHODS or ast.unparse(value) in (
                    "self",
                    "self.cluster",
                    "cluster",
                ), name
                self.visit(value)
            case other:
                raise AssertionError(ast.unparse(other))
        if node.keywords:
            idle = [ast.unparse(keyword) for keyword in node.keywords] == ["if_idle=True"]
            extreme = ast.unparse(node.func) in ("min", "max")
            assert is_sorted(node) or is_initial(node) or idle or extreme
        for argument in node.args:
            self.visit(argument)


def is_sorted(node: ast.expr) -> bool:
    """Whether an expression is `sorted(set, key=repr)`."""
    match node:
        case ast.Call(
            func=ast.Name(id="sorted"),
            args=[_],
            keywords=[ast.keyword(arg="key", value=ast.Name(id="repr" | "_order"))],
        ):
            return True
        case _:
            return False


def is_initial(node: ast.Call) -> bool:
    """Whether an expression is a durable write, or the note of one, with `initial=True`."""
    keywords = [ast.unparse(keyword) for keyword in node.keywords]
    return ast.unparse(node.func) in ("note", "Write") and keywords == ["initial=True"]


def clears(loop: ast.For) -> bool:
    """Whether a loop clears: `for k in [k for k in self.m if e]: del self.m[k]`.

    If it notes them as well, they are sorted.
    """
    keys = loop.iter
    if isinstance(keys, ast.Call) and is_sorted(keys):
        (keys,) = keys.args
    body = sorted(map(ast.unparse, loop.body), key=lambda line: line.startswith("self._"))
    match keys, body:
        case ast.Attribute(), [removal, _, *_] if removal.startswith("del "):  # all entries
            assert removal == f"del {ast.unparse(keys)}[{ast.unparse(loop.target)}]"
            return True
        case ast.ListComp(generators=[ast.comprehension(iter=entries, ifs=[_])]), [removal, *notes]:
            key, place = ast.unparse(loop.target), ast.unparse(entries)
            assert ast.unparse(keys.elt) == ast.unparse(keys.generators[0].target) == key
            assert removal == f"del {place}[{key}]"
            assert bool(notes) == (keys is not loop.iter)
            assert all(
                note.startswith(("note(writes, ", "self._sets.", "self._lists.")) for note in notes
            )
            return True
        case _:
            return False


def changes_the_node(statement: ast.stmt) -> bool:
    """Whether a statement assigns to `self` or changes a set or map of it."""
    match statement:
        case (
            ast.Assign(targets=[target])
            | ast.Delete(targets=[target])
            | ast.AugAssign(target=target)
        ):
            return ast.unparse(target).startswith("self.")
        case ast.Expr(value=ast.Call(func=function)):
            return ast.unparse(function).startswith("self.")
        case _:
            return False


def backs_out(statement: ast.stmt) -> bool:
    """Whether a statement returns `None` or a question."""
    match statement:
        case ast.Return(value=ast.expr() as value):
            text = ast.unparse(value)
            return text == "None" or text.startswith("[Ask(")
        case _:
            return False


def check_order(statements: list[ast.stmt], changed: bool) -> bool:
    """Check that nothing backs out after a change; return whether there was one."""
    for statement in statements:
        assert not (changed and backs_out(statement)), ast.unparse(statement)
        if isinstance(statement, ast.If):
            branches = [check_order(part, changed) for part in (statement.body, statement.orelse)]
            returns = isinstance(statement.body[-1], ast.Return)
            changed = changed or branches[1] or (branches[0] and not returns)
        elif isinstance(statement, ast.For):
            changed = check_order(statement.body, changed) or changed
        else:
            changed = changed or changes_the_node(statement)
    return changed


def is_routine(node: ast.FunctionDef, lines: list[str]) -> bool:
    """Whether a function is one of the spec's functions or procedures."""
    above = lines[node.lineno - 2].split()
    return above[:1] == ["#"] and above[2:3] in (["function"], ["procedure"])


@pytest.mark.ci
@pytest.mark.slow(
    but=[
        "specs/paxos.accord",
        "specs/vector_clocks.accord",
        "tests/specs/all_data.accord",
        "tests/specs/all_systems.accord",
    ]
)
@pytest.mark.parametrize("spec", SPECS)
def test_handlers_keep_to_the_subset(spec: str) -> None:
    module = ast.parse(emitted(spec))
    defined = {
        node.name for node in module.body if isinstance(node, ast.ClassDef | ast.FunctionDef)
    }
    handlers = [
        method
        for node in module.body
        if isinstance(node, ast.ClassDef)
        for method in node.body
        if isinstance(method, ast.FunctionDef) and method.name.startswith("on_")
    ]
    assert handlers
    lists = any(isinstance(node, ListType) for node in walk(compiled(spec)))
    lines = emitted(spec).splitlines()
    for routine in ast.walk(module):
        if isinstance(routine, ast.FunctionDef) and is_routine(routine, lines):
            for statement in routine.body[1:]:
                Handler(defined, lists).visit(statement)
    for handler in handlers:
        documentation, *statements = handler.body
        assert isinstance(documentation, ast.Expr)
        for statement in statements:
            Handler(defined, lists).visit(statement)
        check_order(statements, False)
        assert isinstance(statements[-1], ast.Return)


@pytest.mark.ci
@pytest.mark.slow(
    but=["specs/job_queue.accord", "specs/paxos.accord", "tests/specs/all_constructs.accord"]
)
@pytest.mark.parametrize("spec", SPECS)
def test_modules_import_only_the_standard_library(spec: str) -> None:
    imported = set()
    for node in ast.walk(ast.parse(emitted(spec))):
        if isinstance(node, ast.Import):
            imported |= {alias.name for alias in node.names}
        elif isinstance(node, ast.ImportFrom):
            imported.add(node.module or "")
    assert imported <= {"__future__", "enum", "collections.abc", "dataclasses", "typing"}
