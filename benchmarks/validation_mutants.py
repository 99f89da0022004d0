"""Translation validation of single-point mutants of the bundled modules.

    python -m benchmarks.validation_mutants [--count 300] [--seed 0] [--quick] [MODULE ...]

Each operator gets an equal share of the mutants. Its sites are drawn uniformly from all functions
of all modules, including library routines, upgrade code and default arguments. Each mutant goes
through `accordant.validate`. The output is a table of verdicts, and the mutants that were validated
or left undecided. `--results FILE` appends the verdicts to a file, from which a later run resumes.

`--quick` first validates only the events that can reach the mutated function, and compares the
unread parts. A mutant that this does not reject goes through `accordant.validate` as before.
"""

import argparse
import ast
import copy
import json
import random
import sys
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import cache
from pathlib import Path
from typing import Final
from unittest.mock import patch

import accordant
from accordant import library
from accordant.frontend import Compiled, compile_file
from accordant.pipeline.checks import unread_parts
from accordant.validation import validator
from accordant.validation.events import WRAPPERS, Event, Vocabulary
from accordant.validation.logic import Term
from accordant.validation.result import Check, Validation
from accordant.validation.solver import Effort, Query
from msgspec import structs

VERDICTS: Final = ("differs", "unsupported", "undecided", "validated")

_COMPARISONS: Final[Mapping[type, tuple[type[ast.cmpop], ...]]] = {
    ast.Lt: (ast.LtE, ast.Gt),
    ast.LtE: (ast.Lt, ast.GtE),
    ast.Gt: (ast.GtE, ast.Lt),
    ast.GtE: (ast.Gt, ast.LtE),
    ast.Eq: (ast.NotEq,),
    ast.NotEq: (ast.Eq,),
    ast.Is: (ast.IsNot,),
    ast.IsNot: (ast.Is,),
    ast.In: (ast.NotIn,),
    ast.NotIn: (ast.In,),
}
_ARITHMETIC: Final[Mapping[type, type[ast.operator]]] = {
    ast.Add: ast.Sub,
    ast.Sub: ast.Add,
    ast.Mult: ast.Add,
    ast.FloorDiv: ast.Mult,
    ast.Mod: ast.FloorDiv,
    ast.BitOr: ast.BitAnd,
    ast.BitAnd: ast.BitOr,
}
_DUALS: Final = {"min": "max", "max": "min", "any": "all", "all": "any"}
_COPIES: Final = ("set", "frozenset", "dict", "list", "tuple", "sorted", "_FrozenMap")


@dataclass(frozen=True)
class Site:
    """A node of a function, with the node `after` it in the same list."""

    module: str
    owner: str
    function: ast.FunctionDef
    names: tuple[str, ...]
    slots: tuple[str, ...]
    parent: ast.AST
    field: str
    index: int | None
    node: ast.expr | ast.stmt
    after: ast.AST | None


Operator = Callable[[Site], Sequence[ast.AST | list[ast.AST]]]
"""Returns the possible replacements of a node. A list replaces the node after it too."""


def _changed(node: ast.AST, **fields: object) -> ast.AST:
    new = copy.copy(node)
    vars(new).update(fields)
    return new


def _called(node: ast.AST | None) -> str:
    return getattr(node.func, "id", "") if isinstance(node, ast.Call) else ""


def _comparison(site: Site) -> list[ast.AST]:
    if not isinstance(node := site.node, ast.Compare):
        return []
    return [
        _changed(node, ops=[*node.ops[:index], other(), *node.ops[index + 1 :]])
        for index, operator in enumerate(node.ops)
        for other in _COMPARISONS[type(operator)]
    ]


def _condition(site: Site) -> list[ast.AST]:
    match node := site.node:
        case ast.BoolOp(op=operator, values=values):
            dual = ast.Or() if isinstance(operator, ast.And) else ast.And()
            fewer = (values[:index] + values[index + 1 :] for index in range(len(values)))
            shorter = (_changed(node, values=rest) if rest[1:] else rest[0] for rest in fewer)
            return [_changed(node, op=dual), *shorter]
        case ast.UnaryOp(op=ast.Not(), operand=operand):
            return [operand]
        case ast.expr() if site.field in ("test", "ifs"):
            return [ast.Constant(True), ast.Constant(False)]
    return []


def _arithmetic(site: Site) -> list[ast.AST]:
    match node := site.node:
        case ast.BinOp(op=operator) | ast.AugAssign(op=operator) if type(operator) in _ARITHMETIC:
            return [_changed(node, op=_ARITHMETIC[type(operator)]())]
        case ast.Call() if _called(node) in _DUALS:
            return [_changed(node, func=ast.Name(_DUALS[_called(node)]))]
    return []


def _constant(site: Site) -> list[ast.AST]:
    match site.node:
        case ast.Constant(value=bool(value)):
            return [ast.Constant(not value)]
        case ast.Constant(value=int(value)):
            return [ast.Constant(value + 1), ast.Constant(value - 1)]
        case ast.Constant(value=str(text)):
            return [ast.Constant(f"{text}x")]
    return []


def _variable(site: Site) -> list[ast.AST]:
    match node := site.node:
        case ast.Name(id=name, ctx=ast.Load()) if name in site.names:
            return [ast.Name(other) for other in site.names if other != name]
        case ast.Attribute(value=ast.Name(id="self"), attr=name) if name in site.slots:
            return [_changed(node, attr=other) for other in site.slots if other != name]
    return []


def _dropped_statement(site: Site) -> list[ast.AST]:
    return [ast.Pass()] if isinstance(site.node, ast.stmt) else []


def _swapped_statements(site: Site) -> list[list[ast.AST]]:
    return [[site.after, site.node]] if isinstance(site.after, ast.stmt) else []


def _swapped_arguments(site: Site) -> list[list[ast.AST]]:
    listed = isinstance(site.parent, ast.Call | ast.Tuple) and site.field in ("args", "elts")
    return [[site.after, site.node]] if listed and site.after is not None else []


def _dropped_copy(site: Site) -> list[ast.AST]:
    match node := site.node:
        case ast.Call(args=[argument]) if _called(node) in _COPIES:
            return [argument]
    return []


def _dropped_effect(site: Site) -> list[ast.AST]:
    match node := site.node:
        case ast.List(elts=parts) | ast.Call(func=ast.Name(id="persist"), args=parts):
            field = "elts" if isinstance(node, ast.List) else "args"
            return [
                _changed(node, **{field: parts[:i] + parts[i + 1 :]}) for i in range(len(parts))
            ]
        case ast.Expr(value=ast.Call(args=[ast.Name(id="writes"), *_])):
            return [ast.Pass()]
        case ast.Expr(value=ast.Call(func=ast.Attribute(value=ast.Name(id="effects")))):
            return [ast.Pass()]
    return []


OPERATORS: Final[Mapping[str, Operator]] = {
    "comparison": _comparison,
    "condition": _condition,
    "arithmetic": _arithmetic,
    "constant": _constant,
    "another variable": _variable,
    "dropped statement": _dropped_statement,
    "swapped statements": _swapped_statements,
    "swapped arguments": _swapped_arguments,
    "dropped copy": _dropped_copy,
    "dropped write or effect": _dropped_effect,
}


def _children(parent: ast.AST) -> Iterator[tuple[ast.AST, str, int | None, ast.AST]]:
    """Yield the nodes below one, without docstrings, annotations and the types in casts."""
    for field, value in ast.iter_fields(parent):
        for index, node in enumerate(value) if isinstance(value, list) else [(None, value)]:
            is_type = field in ("annotation", "returns") or (_called(parent), index) == ("cast", 0)
            is_text = isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)
            if isinstance(node, ast.AST) and not is_type and not is_text:
                yield parent, field, index, node
                yield from _children(node)


def _sites(module: str, holder: ast.Module | ast.ClassDef) -> Iterator[Site]:
    owned = (node for node in ast.walk(holder) if isinstance(node, ast.Attribute))
    stored = (node for node in owned if isinstance(node.ctx, ast.Store))
    slots = tuple(sorted({n.attr for n in stored if getattr(n.value, "id", "") == "self"}))
    for function in holder.body:
        if isinstance(function, ast.ClassDef):
            yield from _sites(module, function)
        if not isinstance(function, ast.FunctionDef):
            continue
        nodes = list(ast.walk(function))
        names = {n.id for n in nodes if isinstance(n, ast.Name) and isinstance(n.ctx, ast.Store)}
        names |= {n.arg for n in nodes if isinstance(n, ast.arg)} - {"self"}
        for parent, field, index, node in _children(function):
            rest = [] if index is None else getattr(parent, field)[index + 1 :]
            if isinstance(node, ast.expr | ast.stmt):
                scope = (module, getattr(holder, "name", ""), function, tuple(sorted(names)), slots)
                yield Site(*scope, parent, field, index, node, rest[0] if rest else None)


@dataclass(frozen=True)
class Mutant:
    """The module `tree` with `new` in place of the node at a site."""

    operator: str
    tree: ast.Module
    site: Site
    new: ast.AST | list[ast.AST]

    @property
    def title(self) -> str:
        """The place and the change."""
        site, new = self.site, self.new
        sides = ([site.node, site.after], new) if isinstance(new, list) else ([site.node], [new])
        old_text, new_text = (
            " ; ".join(ast.unparse(node).splitlines()[0] for node in side if node) for side in sides
        )
        function = f"{site.owner}.{site.function.name}".lstrip(".")
        return f"{site.module} {function}: `{old_text}` => `{new_text}`"

    def text(self, part: ast.AST | None = None) -> str:
        """Return the source of the mutant, or of a part of it."""
        site, new = self.site, self.new if isinstance(self.new, list) else [self.new]
        old, at = getattr(site.parent, site.field), site.index
        value = new[0] if at is None else [*old[:at], *new, *old[at + len(new) :]]
        setattr(site.parent, site.field, value)
        try:
            return ast.unparse(part or self.tree)
        finally:
            setattr(site.parent, site.field, old)


def bundled() -> list[str]:
    """Return the names of the bundled modules."""
    return sorted(path.stem for path in (library.ROOT / "specs").glob("*.accord"))


def mutants(modules: Sequence[str], count: int, seed: int) -> list[Mutant]:
    """Return distinct mutants that are valid Python, with the operators taking turns."""
    trees = {name: ast.parse(library.module(name).read_text(encoding="utf-8")) for name in modules}
    sites = [site for name, tree in trees.items() for site in _sites(name, tree)]
    chance, pools = random.Random(seed), {}
    for name, operator in OPERATORS.items():
        pools[name] = [site for site in sites if operator(site)]
        chance.shuffle(pools[name])
    found, seen = list[Mutant](), set[tuple[ast.AST, str]]()
    while len(found) < count and any(pools.values()):
        name = min((n for n in pools if pools[n]), key=[m.operator for m in found].count)
        site = pools[name].pop()
        mutant = Mutant(name, trees[site.module], site, chance.choice(OPERATORS[name](site)))
        seen.add((site.function, ast.unparse(site.function)))
        if (key := (site.function, mutant.text(site.function))) not in seen and _is_python(key[1]):
            seen.add(key)
            found.append(mutant)
    return found


def _is_python(text: str) -> bool:
    try:
        ast.parse(text)
    except SyntaxError:
        return False
    return True


def judge(mutant: Mutant) -> tuple[str, str]:
    """Return the worst verdict on a mutant, and its reason."""
    with tempfile.TemporaryDirectory() as directory:
        path = Path(directory, f"{mutant.site.module}.py")
        path.write_text(mutant.text(), encoding="utf-8")
        spec = library.spec(mutant.site.module)
        checks = accordant.validate(path, spec=spec, timeout=3600, cache=False).checks
    return _worst(checks)


class _Differs(Exception):
    """Ends a validation at its first difference."""


@cache
def _compiled(module: str) -> Compiled:
    return compile_file(library.spec(module))


def _callers(tree: ast.Module, name: str) -> set[str]:
    """Return the names of the functions that may reach a function, short of the dispatch."""
    found, uses = {name}, _uses(tree)
    while new := {f for f, used in uses if used & found} - found - {"step", *WRAPPERS}:
        found |= new
    return found


@cache
def _uses(tree: ast.Module) -> list[tuple[str, set[str]]]:
    functions = (node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef))
    return [
        (one.name, {getattr(n, "id", "") or getattr(n, "attr", "") for n in ast.walk(one)})
        for one in functions
    ]


def _affected(mutant: Mutant, text: str, budget: int) -> tuple[Check, ...]:
    """Validate the events that reach a mutation, until the first difference."""
    site, checks = mutant.site, list[Check]()
    callers, every = _callers(mutant.tree, site.function.name), Vocabulary.events
    one = _compiled(site.module)
    roles = tuple(r for r in one.protocol.roles if r.type.name == site.owner) or one.protocol.roles

    def events(vocabulary: Vocabulary) -> Iterator[Event]:
        for event in every(vocabulary):
            if callers & {"step", event.method, *(action.handler for action in event.actions)}:
                yield event

    def note(check: Check) -> None:
        checks.append(check)
        if check.status == "differs":
            raise _Differs

    def query(formula: Term, effort: Effort) -> Query:
        return Query(formula, replace(effort, budget=min(effort.budget, budget)))

    protocol = structs.replace(one.protocol, roles=roles)
    with (
        patch.object(Vocabulary, "events", events),
        patch.object(validator, "Query", query),
        suppress(_Differs),
    ):
        validator.validate(text, protocol, one.model, progress=note)
    return tuple(checks)


def judge_quickly(mutant: Mutant) -> tuple[str, str]:
    """Return the same as `judge`, without validating all of a module that is rejected anyway."""
    text = mutant.text()
    # A difference is confirmed by running the code, so it does not depend on the budget for proofs.
    checks = _affected(mutant, text, budget=150_000)
    if Validation(checks).status in ("unsupported", "undecided") and checks[-1].role:
        checks = _affected(mutant, text, budget=sys.maxsize)
    if Validation(checks).status in ("validated", "undecided"):
        edits = unread_parts._differences(text, ast.unparse(mutant.tree), upgrades_known=True)
        checks = tuple(Check("", unread_parts.NAME, "unsupported", reason) for _, reason in edits)
    return _worst(checks) if checks else judge(mutant)


def _worst(checks: tuple[Check, ...]) -> tuple[str, str]:
    status = Validation(checks).status
    worst = next(check for check in checks if check.status == status)
    return status, f"{worst.title}: {worst.reason}" if worst.reason else ""


def _table(verdicts: Sequence[tuple[Mutant, str]]) -> Iterator[str]:
    yield f"{'operator':<24}" + "".join(f"{verdict:>12}" for verdict in VERDICTS)
    for name in (*OPERATORS, "all"):
        counts = Counter(status for one, status in verdicts if name in (one.operator, "all"))
        yield f"{name:<24}" + "".join(f"{counts[verdict]:>12}" for verdict in VERDICTS)


def _saved(path: Path | None) -> dict[tuple[int, str], tuple[str, str]]:
    lines = path.read_text(encoding="utf-8").splitlines() if path and path.exists() else []
    return {(row[0], row[1]): (row[2], row[3]) for row in map(json.loads, lines)}


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the table, and the mutants that need an explanation."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.validation_mutants")
    parser.add_argument("modules", nargs="*", metavar="MODULE")
    parser.add_argument("--count", type=int, default=300)
    parser.add_argument("--seed", type=int, default=0)
    parser.add_argument("--results", type=Path, metavar="FILE")
    parser.add_argument("--quick", action="store_true")
    options = parser.parse_args(arguments)
    decide = judge_quickly if options.quick else judge
    saved, verdicts = _saved(options.results), []
    sample = mutants(options.modules or bundled(), options.count, options.seed)
    for number, mutant in enumerate(sample):
        status, reason = saved.get((number, mutant.title)) or decide(mutant)
        if options.results and (number, mutant.title) not in saved:
            with options.results.open("a", encoding="utf-8") as file:
                print(json.dumps([number, mutant.title, status, reason]), file=file)
        if status in ("undecided", "validated"):
            print(f"{number:>3} {status}: {mutant.title} {reason}".rstrip(), flush=True)
        verdicts.append((mutant, status))
    print(*_table(verdicts), sep="\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
