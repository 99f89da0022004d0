"""`pytest --changed`: collect only the test files that a change can affect.

A test file is affected by a change to

- itself, or a helper, fixture file, example or benchmark that it uses, directly or not;
- a package that one of these imports, or any that ARCHITECTURE.md allows that package to import;
- any package, if one of these starts a process;
- another file, if one of these has its name or its folder's name in a path.

This misses a package that is loaded only by a name computed at run time, so CI does not use it.

With slow tests, that is nearly all of them. So `--touched` takes only a changed package's own
tests: its folders, and the files that import it themselves. Other changes count as above.
"""

import re
import subprocess
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path

import pytest

from tests.packages import COMMON, MAY_IMPORT, ROOT, ROOTS, dotted, room, within

EVERYTHING = frozenset({*MAY_IMPORT, COMMON})
CHANGED = pytest.StashKey[list[Path]]()

_LANGUAGE = {"syntax", "typecheck", "model", "lower", "frontend"}
_ENGINES = {"prove", "modelcheck", "native", "inference", "searches", "pipeline"}
_RESULTS = {"pipeline", "options", "document", "describe", "verdict", "errors"}
ALSO_TESTED = {
    "api": {*_RESULTS, "pytest_plugin"},
    "command": {*_RESULTS, "report", "library", "cache", "stopwatch", "interrupts", "version"},
    "common": {COMMON},
    "coverage": {"mutation", "pipeline"},
    "embedding": {"host"},
    "end_to_end": {*_LANGUAGE, "emit"},
    "examples": {"cluster", "sharded"},
    "features": {*_LANGUAGE, *_ENGINES, "emit", "upgrade", "host"},
    "flawed": _ENGINES,
    "fuzz": {*_LANGUAGE, *_ENGINES},
    "host": {"node_command"},
    "job_queue": {"services"},
    "proofcheck": {"certify"},
    "runtime": {"accordant_runtime", "simulation"},
    "survey": _ENGINES,
    "verdicts": _ENGINES,
}
"""The packages that a folder tests, beside the one with its name."""

_DOTTED = re.compile(r"\b(?:accordant\w*|tests|examples|benchmarks)(?:\.\w+)+")
_FROM = re.compile(r"\bfrom ([\w.]+) import (\([^)]*\)|.*)")


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--changed", action="store_true", help="run what your changes can affect")
    parser.addoption("--touched", action="store_true", help="run the changed packages' own tests")
    parser.addoption(
        "--since",
        default="HEAD",
        metavar="COMMIT",
        help="with either: also count what was committed after this (default: HEAD)",
    )


def pytest_configure(config: pytest.Config) -> None:
    if config.getoption("touched"):
        config.option.changed = True
    if config.getoption("changed"):
        config.stash[CHANGED] = changed_files(since := config.getoption("since"))
        if config.getoption("touched") and not config.stash[CHANGED]:
            raise pytest.UsageError(f"nothing has changed since {since}; give --since COMMIT")


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    if CHANGED in config.stash and collection_path.match("test_*.py"):
        selects = touches if config.getoption("touched") else affects
        return None if selects(config.stash[CHANGED], collection_path.relative_to(ROOT)) else True
    return None


def pytest_sessionfinish(session: pytest.Session, exitstatus: int) -> None:
    """A change that affects no test is not an error."""
    if CHANGED in session.config.stash and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


def changed_files(since: str, root: Path = ROOT) -> list[Path]:
    """Return the files that are new, changed or deleted since the branch left a commit."""
    names = []
    for arguments in (
        ["diff", "--name-only", "--no-renames", "-z", "--merge-base", since, "--"],
        ["ls-files", "--others", "--exclude-standard", "-z"],
    ):
        done = subprocess.run(["git", *arguments], cwd=root, capture_output=True, text=True)
        if done.returncode:
            raise pytest.UsageError(f"--changed: git cannot compare with {since}: {done.stderr}")
        names += done.stdout.split("\0")
    return [Path(name) for name in names if name]


def affects(changed: Iterable[Path], test: Path) -> bool:
    """Whether a change to any of some files can affect a test file. Paths start at the checkout."""
    return any(_affects(path, test) for path in changed)


def touches(changed: Iterable[Path], test: Path) -> bool:
    """Like `affects`, but a change to a package counts only for that package's own tests."""
    return any(
        _is_test_of(_package_of(dotted(path)), test)
        if path.parts[0] in ROOTS
        else _affects(path, test)
        for path in changed
    )


@cache
def _is_test_of(package: str, test: Path) -> bool:
    folder = test.parts[1]
    if package.rpartition(".")[2] in {folder, *ALSO_TESTED.get(folder, ())}:
        return True
    names = {_exports().get(name, name) for name in _names(test)}
    return package in {_package_of(name) for name in names if name.startswith("accordant")}


def _affects(path: Path, test: Path) -> bool:
    if path.name == "pyproject.toml" or path in _files_used(test):
        return True
    if path.parts[0] in ROOTS:
        return _package_of(dotted(path)) in _packages_used(test)
    names = [path.stem]
    if path.parent.name != "tests" and (path.parts[0] != "tests" or path.suffix != ".py"):
        names.append(path.parent.name)
    alternatives = "|".join(re.escape(name) for name in names if name)
    in_a_path = re.compile(f'["/](?:{alternatives})["/.]')
    # The plugins in the top conftest.py name folders, but no test depends on what these hold.
    readers = _files_used(test, with_plugins=False)
    return any(in_a_path.search(_text(file)) for file in readers)


def _closure(start: Iterable, successors: Callable) -> frozenset:
    found = set(start)
    pending = list(found)
    while pending:
        new = set(successors(pending.pop())) - found
        found |= new
        pending += new
    return frozenset(found)


@cache
def _text(path: Path) -> str:
    file = ROOT / path
    return file.read_text("utf-8") if file.exists() else ""


@cache
def _names(path: Path) -> frozenset[str]:
    """Return the dotted names that a file imports or mentions."""
    names = set(_DOTTED.findall(_text(path)))
    for module, imported in _FROM.findall(_text(path)):
        names |= {f"{module}.{name}" for name in re.findall(r"\w+", imported)}
    return frozenset(names)


@cache
def _files_used(test: Path, *, with_plugins: bool = True) -> frozenset[Path]:
    folders = [folder for folder in test.parents if with_plugins or folder.name != "tests"]
    fixtures = [folder / "conftest.py" for folder in folders]
    return _closure([test, *fixtures], _files_named)


@cache
def _files_named(path: Path) -> frozenset[Path]:
    """Return the files that a file's names may stand for, also such as were deleted."""
    files = set()
    for name in _names(path):
        parts = name.split(".")
        if parts[0] in ("tests", "examples", "benchmarks"):
            for length in range(1, len(parts) + 1):
                module = Path(*parts[:length])
                files |= {module.with_suffix(".py"), module / "__init__.py"}
    return frozenset(files)


@cache
def _packages_used(test: Path) -> frozenset[str]:
    # These select tests, and run no code of the product.
    files = _files_used(test) - _files_used(Path("tests/conftest.py"))
    if any("subprocess" in _text(file) for file in files):
        return EVERYTHING
    names = {_exports().get(name, name) for file in files for name in _names(file)}
    packages = {_package_of(name) for name in names if name.startswith("accordant")}
    return _closure(packages, lambda package: {COMMON, *MAY_IMPORT.get(package, ())})


@cache
def _exports() -> dict[str, str]:
    """Return where each public name of the two top packages is defined."""
    return {
        f"{path.parent.name}.{name.rpartition('.')[2]}": name
        for folder in ROOTS
        for path in (ROOT / folder).glob("*/__init__.py")
        for name in _names(path.relative_to(ROOT))
    }


def _package_of(name: str) -> str:
    """Return the package of a module or name. What lies in no package is common to all."""
    if name == "accordant" or not any(within(name, package) for package in MAY_IMPORT):
        return COMMON
    return room(name)
