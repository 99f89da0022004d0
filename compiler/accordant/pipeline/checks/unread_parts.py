"""The parts of a module that the validator does not read, compared with the emitter's output.

The validator reads the methods of the roles, the constructors of values, and the functions that
these call, also in the upgrade code. Everything else must have the syntax tree that `build` gives
it: imports, tables, the fields of classes, `Cluster`, and each function that one of these mentions.
So must the entry methods of a service's indexes: the validator reads them, but stored entries are
named by a digest of their text. Comments, docstrings, formatting and the order of definitions do
not count.

The validator itself refuses a module that defines a name twice or too late, has a statement that
defines nothing, or gives a class special methods.
"""

import ast
import re
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path
from typing import Final, Literal

from accordant.diagnostics import SpecError
from accordant.emit import Previous, emit
from accordant.emit.identity import spec_hash
from accordant.frontend import Compiled
from accordant.options.settings import UpgradeSettings
from accordant.pipeline.files import ModuleSource, assigned, read_module, spec_of
from accordant.pipeline.upgrades import plan_of, recorded
from accordant.validation.result import Check

NAME: Final = "tables and other code"
"""The name of the check."""

_UNREAD_FUNCTIONS: Final = ("broken_assumptions", "most_faulty")

OPTIONAL: Final = (
    *("CLOCK_DRIFT", "DEFAULTS", "FORGEABLE", "LINKS", "PAUSES", "SHARED_CONSTANTS", "STOPS"),
    *("BUCKETS", "CALLS", "FRESH", "GROUPS", "NEEDS_CLUSTER", "SERVICES", "TASKS"),
    *(
        "AWAIT_LINES",
        "CAUGHT_CALLS",
        "COMPARED",
        "PUBLIC_CALLS",
        "ROW_NUMBERS",
        "SETTINGS",
        "TUNED_TIMERS",
    ),
    *("CLOCK_SKEW", "TIME_BOUNDS", "UPGRADES", "VOLATILE_OUTPUTS", *_UNREAD_FUNCTIONS),
)
"""What the runtime looks for in a module, and only some modules have."""


_UPGRADE_CODE: Final = re.compile(r"UPGRADES_*|_(version|migration)_[0-9a-f]{8}")
_INDEX_MEMBER: Final = re.compile(r"_INDEXES|_index|_(entry|summed)_\d+")
_UNCOVERED: Final = "and not covered by validation"

_Definitions = dict[str, ast.AST]
_Finding = tuple[int | None, str]


def compare(
    module: ModuleSource, one: Compiled, upgrades: Sequence[Previous] | None
) -> list[Check]:
    """Return an `unsupported` check for each unread part that differs, or one that passes.

    `upgrades` is the result of `upgrades_of`.
    """
    header = ast.get_docstring(module.tree) or ""
    text = emit(
        one.protocol, spec_path=module.spec, proved=_proved(module, header), upgrades=upgrades or ()
    )
    try:
        found = list(_differences(module.text, text, upgrades_known=upgrades is not None))
    except RecursionError:
        found = [(None, f"the code is nested too deeply to compare, {_UNCOVERED}")]
    found.sort(key=lambda finding: finding[0] or module.text.count("\n") + 1)
    checks = [Check("", NAME, "unsupported", reason, line) for line, reason in found]
    return checks or [Check("", NAME, "validated")]


def _proved(module: ModuleSource, header: str) -> bool:
    """Return what `PROVED` should be: what the header says, since nothing is proved here."""
    if stated := re.search(r"do not edit\. Proved: (\w+)", header):
        return stated[1] == "yes"
    value = assigned(module.tree, "PROVED")
    return isinstance(value, ast.Constant) and value.value is True


def upgrades_of(
    module: ModuleSource, one: Compiled, previous: Sequence[Path], timeout: float
) -> tuple[Previous, ...] | None:
    """Return the entries that `UPGRADES` should have; None if the earlier spec is not at hand.

    `previous` are the versions that the module upgrades from, if its spec does not name them.
    The verdicts in the entries are those of the header.
    """
    header = ast.get_docstring(module.tree) or ""
    specs = tuple(
        Path(spec_of(read_module(path), None, timeout, "--from").source.path)
        if path.suffix == ".py"
        else path
        for path in previous
    )
    stated = re.findall(r"^Upgrade from version (\w+): (.*)\. Rollback: (.*)\.$", header, re.M)
    if not stated:
        upgrading = re.search(r"^def _version_[0-9a-f]{8}\(", module.text, re.M)
        return None if upgrading or one.protocol.previous else ()
    version, verdict, rollback = stated[-1]
    try:
        plan = plan_of(one, UpgradeSettings(previous=specs, timeout=timeout))
    except SpecError:
        if previous:
            raise
        return None
    if plan is None or not spec_hash(plan.old[-1].protocol).startswith(version):
        return None
    verdicts: dict[str, Literal["rolling", "stop"]]
    verdicts = {"proved to roll": "rolling", "proved after a full stop": "stop"}
    return recorded(plan, verdicts.get(verdict), rollback=rollback == "proved")


def _differences(text: str, emitted: str, *, upgrades_known: bool) -> Iterator[_Finding]:
    reference = _normalized(emitted)
    roles = _mentioned([assigned(reference, "ROLES") or ast.Pass()])
    tree = _normalized(text)
    mentioned = _mentioned([tree])
    _drop_validated_upgrade_code(tree, reference)
    actual, expected = _definitions(tree, roles), _definitions(reference, roles)
    if not upgrades_known:
        unknown = [name for name in actual if _UPGRADE_CODE.fullmatch(name)]
        lines = [_line(actual.pop(name)) for name in unknown if name not in expected]
        advice = "that needs the module's header, and the earlier spec, which --from names"
        yield min(lines, default=None), f"the upgrade code was not compared; {advice}"
    unread = _unread(expected)
    for name, node in actual.items():
        if name not in expected:
            if _is_looked_up(name, unread) or _runs_code(node):
                yield _line(node), f"`{name}` is added, {_UNCOVERED}"
        elif name in unread and (line := _first_edit(node, expected[name])):
            yield line, f"`{name}` is edited, {_UNCOVERED}"
    for name, node in expected.items():
        unused = isinstance(node, ast.ImportFrom | ast.Import) and name not in mentioned
        if name in unread and name not in actual and not unused:
            yield None, f"`{name}` is missing, {_UNCOVERED}"


def _drop_validated_upgrade_code(tree: ast.Module, reference: ast.Module) -> None:
    """Remove the methods that the validator reads from the upgrade code of both modules."""
    roles = {
        node.name: _mentioned([assigned(ast.Module(node.body, []), "ROLES") or ast.Pass()])
        for node in reference.body
        if isinstance(node, ast.FunctionDef) and _UPGRADE_CODE.fullmatch(node.name)
    }
    for node in (*tree.body, *reference.body):
        if isinstance(node, ast.FunctionDef) and node.name in roles:
            for class_ in (part for part in node.body if isinstance(part, ast.ClassDef)):
                own = roles[node.name]
                class_.body = [part for part in class_.body if not _is_read(part, class_.name, own)]


def _normalized(text: str) -> ast.Module:
    """Return a syntax tree without docstrings, and without line numbers of the spec."""
    tree = ast.parse(text)
    for node in ast.walk(tree):
        if isinstance(node, ast.ClassDef) and list(map(ast.unparse, node.bases)) == ["_Protocol"]:
            node.body = []  # an adapter's interface, whose methods the validator finds empty
        elif isinstance(node, ast.Module | ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
            node.body = [statement for statement in node.body if not _is_idle(statement)]
        elif isinstance(node, ast.Constant) and isinstance(node.value, str):
            node.kind, node.value = None, re.sub(r"^line \d+ of ", "line of ", node.value)
    return tree


def _is_idle(statement: ast.stmt) -> bool:
    constant = isinstance(statement, ast.Expr) and isinstance(statement.value, ast.Constant)
    return constant or isinstance(statement, ast.Pass)


def _definitions(tree: ast.Module, roles: set[str]) -> _Definitions:
    """Return the top-level definitions by name, without the methods that the validator reads."""
    found: _Definitions = {}
    for node in tree.body:
        match node:
            case ast.Import() | ast.ImportFrom():
                for alias in node.names:
                    single = type(node)(**{**dict(ast.iter_fields(node)), "names": [alias]})
                    found[alias.asname or alias.name] = ast.copy_location(single, alias)
            case ast.ClassDef(name=name):
                node.body = [part for part in node.body if not _is_read(part, name, roles)]
                found[name] = node
            case (
                ast.FunctionDef(name=name)
                | ast.AnnAssign(target=ast.Name(id=name))
                | ast.Assign(targets=[ast.Name(id=name)])
            ):
                found[name] = node
    return found


def _is_read(member: ast.stmt, class_: str, roles: set[str]) -> bool:
    if not isinstance(member, ast.FunctionDef) or class_ == "Cluster":
        return False
    is_entry = _INDEX_MEMBER.fullmatch(member.name)
    return (class_ in roles or member.name == "__post_init__") and not is_entry


def _unread(definitions: _Definitions) -> set[str]:
    """Return the names of the unread parts, and all names that they use, built-in ones too."""
    unread = {
        name
        for name, node in definitions.items()
        if not isinstance(node, ast.FunctionDef) or name in _UNREAD_FUNCTIONS
    }
    new = unread
    while new:
        new = {used for name in new & definitions.keys() for used in _free(definitions[name])}
        new -= unread
        unread = unread | new
    return unread


def _free(node: ast.AST) -> set[str]:
    """Return the names that a definition may take from the module."""
    local = node.body if isinstance(node, ast.FunctionDef) else ()
    own = {part.name for part in local if isinstance(part, ast.FunctionDef | ast.ClassDef)}
    return _mentioned([node]) - own


def _mentioned(nodes: Iterable[ast.AST]) -> set[str]:
    names = (part for node in nodes for part in ast.walk(node) if isinstance(part, ast.Name))
    return {name.id for name in names if isinstance(name.ctx, ast.Load)}


def _is_looked_up(name: str, unread: set[str]) -> bool:
    """Whether an unread part or the runtime would find a new definition of a name."""
    table = name.rstrip("_")  # a table yields its name to a class of the spec
    return name in unread or table in unread or table in OPTIONAL


def _runs_code(node: ast.AST) -> bool:
    assignment = isinstance(node, ast.Assign | ast.AnnAssign)
    return assignment and any(isinstance(part, ast.Call) for part in ast.walk(node))


def _first_edit(actual: object, expected: object, line: int = 1) -> int | None:
    """Return the line at which two syntax trees first differ, or None if they are equal."""
    line = getattr(actual, "lineno", line)
    if type(actual) is not type(expected):
        return line
    if isinstance(actual, ast.AST):
        pairs = [(getattr(actual, f, None), getattr(expected, f, None)) for f in actual._fields]
    elif isinstance(actual, list) and isinstance(expected, list):
        pairs = list(zip(actual, expected, strict=False))
        if len(actual) != len(expected):
            pairs.append((actual[len(expected)] if actual[len(expected) :] else None, ...))
    else:
        return None if actual == expected else line
    return next(filter(None, (_first_edit(*pair, line) for pair in pairs)), None)


def _line(node: ast.AST) -> int:
    return getattr(node, "lineno", 1)
