"""Loading a generated module from a file, and checking that it keeps the contract.

Whatever is wrong with the file is raised as `LoadError` with one message a mistake, so that
a command line can print it; nothing else escapes. To load a module is to run it, so a file that
does not look like a generated one is refused before.
"""

import dataclasses
import hashlib
import importlib.util
import os
import re
import shlex
import sys
from contextlib import suppress
from pathlib import Path
from types import ModuleType
from typing import Final, cast

from accordant_common.errors import AccordantError

from accordant_runtime.contract import (
    CLASSES,
    FORMAT,
    METHODS,
    SCALARS,
    SETS,
    TABLES,
    Module,
    clock_drift,
    links,
    time_bounds,
)
from accordant_runtime.types import Types, TypeTableError

_MARKS: Final = (rb"(?m)^PROTOCOL: Final = ", rb"(?m)^SPEC_SHA256: Final = ")
"""Lines that every generated module has, and hardly another file."""

_NOT_GENERATED: Final = "is not a generated module; `accordant build` makes one of a spec"
_NAME: Final = re.compile(r"[A-Za-z_]\w{0,100}(\.\w{1,100})*")
_HERE: Final = Path(__file__).parent
_BUNDLED: Final = (
    _HERE.parents[1] / "generated"  # in a checkout
    if _HERE.parent.name == "runtime"
    else _HERE / "generated"  # in the wheel of the runtime alone
    if _HERE.parent.name == "accordant_runtime_only"
    else _HERE.parent / "accordant" / "library" / "generated"
)

type ModuleLike = str | os.PathLike[str] | ModuleType | Module


class LoadError(AccordantError):
    """A file is not a generated module; `problems` says why, one sentence each."""

    def __init__(self, path: str, problems: tuple[str, ...]) -> None:
        self.path = path
        self.problems = problems
        super().__init__(f"{path}: " + "; ".join(problems))


def load(path: ModuleLike, *, prefer_imported: bool = False) -> Module:
    """Load a generated module.

    `path` is an imported module, a path or a name. A name is first tried as that of a bundled
    module, such as `raft`. It is then tried as a module to import, and last as one in
    `./generated`.

    A process loads a file only once, unless its content changes. So repeated calls give the same
    classes, whose values can be compared. With `prefer_imported`, the result is the module that the
    program has already imported from that file, if there is one.

    Raises `LoadError` if there is no such module, or if it lacks what a generated module must have.
    """
    if isinstance(path, ModuleType):
        if not {"PROTOCOL", "SPEC_SHA256"} <= vars(path).keys():
            raise LoadError(path.__name__, (_NOT_GENERATED,))
        if problems := conformance(path):
            raise LoadError(path.__name__, problems)
        return _with_hints(path)
    file = locate(path)
    if file.suffix == ".accord":
        made = f"`accordant build {file}` makes a module of it, to be given here"
        raise LoadError(str(path), (f"is a spec; {made}",))
    try:
        content = file.read_bytes()
    except OSError as error:
        raise LoadError(str(path), (f"cannot be read: {error.strerror}",)) from None
    if not all(re.search(mark, content) for mark in _MARKS):
        raise LoadError(str(path), (_NOT_GENERATED,))
    named = file != Path(cast(str, path))
    if named and (found := _origin(str(path))) is not None and found.samefile(file):
        return load(_imported_by_name(str(path)))
    if prefer_imported and (imported := _imported_from(file, content)) is not None:
        return load(imported)
    digest = hashlib.sha256(os.fsencode(file.resolve()) + b"\0" + content).hexdigest()
    name = f"accordant_generated_{file.stem}_{digest[:16]}"
    loaded = sys.modules.get(name)
    if loaded is None:
        loaded = _execute(name, file)
    problems = conformance(loaded)
    if problems:
        sys.modules.pop(name, None)
        raise LoadError(str(path), problems)
    return _with_hints(loaded)


def _with_hints(module: ModuleType) -> Module:
    """Make `module.Write("x")` point to `Write_`, if the spec declares a `Write` too.

    Python takes the start of a `TypeError` about arguments from the function's qualified name, so
    correct calls cost nothing more.
    """
    for table in ("ROLES", "RECORDS", "MESSAGES", "OUTPUTS", "REQUESTS"):
        for name, class_ in getattr(module, table).items():
            other = vars(module).get(name)
            own = isinstance(other, type) and other.__module__ == module.__name__
            if own and other is not class_ and "__init__" in vars(other):
                hint = f"the spec's `{name}` is called `{class_.__name__}` in this module"
                vars(other)["__init__"].__qualname__ = f"{hint}; {name}.__init__"
    return cast(Module, module)


def bundled(name: str) -> Path:
    """Return the file of a bundled module. Unlike `locate`, it prefers no file of that name."""
    return _BUNDLED / f"{name}.py"


def locate(module: ModuleLike) -> Path:
    """Return the file of a module, given as itself, by its path, or by a name.

    A name is, in this order, that of a file, of a bundled module (`raft`), of a module to import
    (`generated.orders`), or of a module in `./generated`.
    """
    if isinstance(module, ModuleType):
        return Path(getattr(module, "__file__", None) or module.__name__)
    if not isinstance(module, str | os.PathLike) or "\0" in str(module):
        raise LoadError(f"{module!r:.80}", ("is neither a module, nor a path or name of one",))
    given, name = Path(module), str(module)
    if os.path.isfile(given) or not _NAME.fullmatch(name) or name.endswith((".py", ".accord")):
        return given
    for place in (_BUNDLED, None, Path("generated")):
        file = _origin(name) if place is None else place / f"{name}.py"
        with suppress(OSError):
            if file is not None and all(re.search(mark, file.read_bytes()) for mark in _MARKS):
                return file
    return given


def _origin(name: str) -> Path | None:
    """Return the file that importing a name would run."""
    try:
        spec = importlib.util.find_spec(name)
    except Exception:  # a parent package is missing, or raises anything
        return None
    return Path(spec.origin) if spec is not None and spec.has_location and spec.origin else None


def _imported_by_name(name: str) -> ModuleType:
    try:
        return importlib.import_module(name)
    except (Exception, SystemExit) as error:
        raise LoadError(name, (f"cannot be imported: {type(error).__name__}: {error}",)) from None


def _imported_from(file: Path, content: bytes) -> ModuleType | None:
    """Return the module that was imported from a file, if it is of the spec that the file is."""
    for name, module in list(sys.modules.items()):
        if name.rpartition(".")[2] == file.stem and type(module) is ModuleType:
            same = locate(module).resolve() == file.resolve()
            if same and str(vars(module).get("SPEC_SHA256")).encode() + b'"' in content:
                return module
    return None


def _execute(name: str, file: Path) -> ModuleType:
    spec = importlib.util.spec_from_file_location(name, file)
    if spec is None or spec.loader is None:
        raise LoadError(str(file), ("is not a Python file",))
    module = importlib.util.module_from_spec(spec)
    sys.modules[name] = module  # dataclasses and type hints look their module up by name
    try:
        spec.loader.exec_module(module)
    except BaseException as error:
        sys.modules.pop(name, None)
        if not isinstance(error, Exception | SystemExit):
            raise
        raise LoadError(
            str(file), (f"cannot be imported: {type(error).__name__}: {error}",)
        ) from None
    return module


def conformance(module: ModuleType) -> tuple[str, ...]:
    """Return what is missing for `module` to keep the contract; empty if it keeps it."""
    names = vars(module)
    found = names.get("_FORMAT", 0)
    if found == 0 and "SPEC" in names:  # without that, no version has built it
        file = locate(module)
        spec = os.path.normpath(file.parent / str(names["SPEC"]))
        command = shlex.join(["accordant", "build", spec, "--output", str(file.parent)])
        return (f"was built by an Accordant older than 0.10.0; run `{command}`",)
    if found not in range(FORMAT + 1):
        return (f"has the format {found}, and this runtime only {FORMAT}; install a newer one",)
    required = *SCALARS, *CLASSES, *TABLES, *SETS
    problems = [f"has no `{name}`" for name in required if name not in names]
    problems += [
        f"`{name}` is not a table"
        for name in TABLES
        if name in names and not _is_table(names[name])
    ]
    problems += [f"`{name}` is not a class" for name in CLASSES if _not_a_class(names, name)]
    if problems:
        return tuple(problems)
    fields = {field.name for field in dataclasses.fields(names["Cluster"])}
    for role, class_ in names["ROLES"].items():
        missing = [method for method in METHODS if not callable(getattr(class_, method, None))]
        problems += [f"role `{role}` has no method `{method}`" for method in missing]
        if not _is_table(getattr(class_, "VARIABLES", None)):
            problems.append(f"role `{role}` has no table `VARIABLES`")
        if role not in names["CLUSTER_FIELDS"]:
            problems.append(f"`CLUSTER_FIELDS` lacks the role `{role}`")
    problems += [
        f"`Cluster` has no field `{field}`"
        for field in names["CLUSTER_FIELDS"].values()
        if field not in fields
    ]
    problems += _declarations(cast(Module, module))
    try:
        if not problems:
            Types(cast(Module, module)).check()
    except TypeTableError as error:
        problems.append(str(error))
    except RecursionError:
        problems.append("`TYPES` has a type that contains itself")
    return tuple(problems)


def _declarations(module: Module) -> list[str]:
    """Return the problems of the module's links and clocks: guarantees that we cannot provide."""
    try:
        known = all(
            link.order in ("any", "at most once", "fifo") for link in links(module).values()
        )
    except KeyError, TypeError:
        known = False
    problems = [] if known else ["`LINKS` has an entry that this runtime does not know"]
    bounds = time_bounds(module)
    if len(bounds) != 2 or not all(b is None or (type(b) is int and b > 0) for b in bounds):
        problems.append("`TIME_BOUNDS` is not a pair of positive numbers or None")
    match clock_drift(module):
        case None:
            return problems
        case (int(numerator), int(denominator)) if 0 <= numerator < denominator:
            return problems
    return [*problems, "`CLOCK_DRIFT` is not a fraction below 1"]


def _is_table(value: object) -> bool:
    return hasattr(value, "items") and hasattr(value, "__getitem__")


def _not_a_class(names: dict[str, object], name: str) -> bool:
    return name in names and not isinstance(names[name], type)
