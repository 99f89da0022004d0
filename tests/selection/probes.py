"""Compiles the source with a probe on each branch.

A branch is the start of a function, either way out of an `if` or a loop's test, a `case`, or an
`except`. Its probe sets one byte of a file, which a test and all its processes have in memory.
So a process that is killed loses nothing. coverage.py loses that process's data, and its tracer
slows nodes and solvers down so much that tests with timeouts take other paths.

The probes are only in the cached bytecode, so the source files and their line numbers are the same.
"""

import ast
import marshal
import struct
from importlib.util import MAGIC_NUMBER, cache_from_source
from pathlib import Path

import msgspec

MAP_VARIABLE = "BRANCHES_REACHED"
MAP_SIZE = 1 << 18

_SETUP = f"""
import builtins, mmap, os
try:
    with open(os.environ[{MAP_VARIABLE!r}], "r+b") as file:
        builtins.__reached__ = mmap.mmap(file.fileno(), {MAP_SIZE})
except (KeyError, OSError):
    builtins.__reached__ = bytearray({MAP_SIZE})
"""
_PROLOGUE = f"hasattr(__import__('builtins'), '__reached__') or exec({_SETUP!r}, {{}})"
_JUMPS = (ast.Return, ast.Raise, ast.Continue, ast.Break)


class Probes(msgspec.Struct):
    """The probes of a file are numbered from `first` up to `end`.

    `lines` has, for each line in a function, a probe that every execution of it has passed.
    """

    first: int
    end: int
    lines: dict[int, int] = {}


def instrument(root: Path, files: list[Path]) -> dict[str, Probes]:
    """Write the bytecode of some files, and return their probes by their paths below `root`."""
    found = {}
    count = 0
    for path in files:
        probes = found[path.relative_to(root).as_posix()] = Probes(count, count)
        module = ast.parse(path.read_bytes())
        _visit(module.body, None, probes)
        _insert(module.body, _PROLOGUE, module.body[0].lineno if module.body else 1)
        _write_bytecode(path, module)
        count = probes.end
    assert count <= MAP_SIZE, "raise MAP_SIZE"
    return found


def _visit(block: list[ast.stmt], passed: int | None, probes: Probes) -> None:
    """Put probes into the statements of a block. Outside functions, `passed` is None."""
    for statement in block:
        if passed is not None:
            lines = range(statement.lineno, statement.end_lineno + 1)
            probes.lines.update(dict.fromkeys(lines, passed))
        if isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef):
            _branch(statement.body, statement, probes)
        elif passed is not None and isinstance(
            statement, ast.If | ast.For | ast.AsyncFor | ast.While
        ):
            _branch(statement.body, statement, probes)
            otherwise = _branch(statement.orelse, statement, probes)
            if isinstance(statement, ast.If) and isinstance(statement.body[-1], _JUMPS):
                passed = otherwise
        else:
            for name in ("body", "orelse", "finalbody"):
                _visit(getattr(statement, name, []), passed, probes)
            for arm in (*getattr(statement, "handlers", ()), *getattr(statement, "cases", ())):
                if passed is None:
                    _visit(arm.body, None, probes)
                else:
                    _branch(arm.body, statement, probes)


def _branch(block: list[ast.stmt], owner: ast.stmt, probes: Probes) -> int:
    number = probes.end
    probes.end += 1
    _visit(block, number, probes)
    _insert(block, f"__reached__[{number}] = 1", (block[0] if block else owner).lineno)
    return number


def _insert(block: list[ast.stmt], code: str, line: int) -> None:
    position = 0
    while position < len(block) and _must_come_first(block[position]):
        position += 1
    block.insert(position, ast.increment_lineno(ast.parse(code), line - 1).body[0])


def _must_come_first(statement: ast.stmt) -> bool:
    match statement:
        case ast.Expr(ast.Constant(str())) | ast.ImportFrom(module="__future__"):
            return True
    return False


def _write_bytecode(path: Path, module: ast.Module) -> None:
    """Write the file that PEP 552 describes, so that `import` takes it for the source's."""
    source = path.stat()
    header = MAGIC_NUMBER + struct.pack("<3I", 0, int(source.st_mtime), source.st_size)
    code = compile(module, str(path), "exec", dont_inherit=True)
    cached = Path(cache_from_source(str(path)))
    cached.parent.mkdir(exist_ok=True)
    cached.write_bytes(header + marshal.dumps(code))
