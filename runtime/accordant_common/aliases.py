"""Former import paths, which keep working: each is an alias of the module's present one.

`compiler` and `runtime` are former names of the two packages. They are common names, so no
installed file has them: `accordant_old_names.pth` has Python ask `find` when nothing else does.
That happens in other programs too, so `find` answers only for the modules that had those names.
"""

import sys
from importlib import import_module
from importlib.machinery import ModuleSpec
from types import ModuleType

from accordant_common.former_paths import IN_OLD_PACKAGES, MOVED
from accordant_common.lazy import import_for

PACKAGES = {"compiler": "accordant", "runtime": "accordant_runtime"}

_DISSOLVED = {
    "accordant.infer": "accordant.inference",
    "accordant.explore": "accordant.modelcheck",
    "accordant.tell": "accordant.report.text",
    "accordant.formats": "accordant.report.ci",
    "accordant.page": "accordant.report.html",
    "accordant_runtime.crew": "accordant_common.workers",
}


class _FormerPackage(ModuleType):
    """A package whose modules have all moved."""

    def __call__(self, *arguments: object, **options: object) -> object:
        """Importing `accordant.infer` or `accordant.explore` must not hide those functions."""
        parent, _, name = self.__name__.rpartition(".")
        present = import_module(f"{parent}.api.functions")
        return getattr(present, name)(*arguments, **options)


class _OldPackage(ModuleType):
    """`compiler` or `runtime`. The present package itself would let `from` import any module."""

    def __getattr__(self, name: str) -> object:
        present = import_module(PACKAGES[self.__name__])
        if name == "__all__" or name in present.__all__:
            return getattr(present, name)
        if name in IN_OLD_PACKAGES[self.__name__].split():
            return import_module(f"{self.__name__}.{name}")
        raise AttributeError(f"module {self.__name__!r} has no attribute {name!r}")


class _Alias:
    """A loader that provides an existing module under another name."""

    def __init__(self, present: str) -> None:
        self._present = present

    def create_module(self, spec: ModuleSpec) -> ModuleType:
        module = import_for(spec.name, self._present)
        if spec.name in PACKAGES:
            module = _OldPackage(spec.name)
            module.__path__ = []
            module.__spec__ = spec
        elif spec.name in _DISSOLVED:
            former = _FormerPackage(spec.name)
            vars(former).update({k: v for k, v in vars(module).items() if k.isupper()}, __path__=[])
            former.__spec__ = spec
            module = former
        self._spec = module.__spec__
        return module

    def exec_module(self, module: ModuleType) -> None:
        module.__spec__ = self._spec  # the import system has replaced it by that of the alias


class _Finder:
    """Asked before Python's own finders, which would load a module a second time."""

    @staticmethod
    def find_spec(name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if present := MOVED.get(name) or _DISSOLVED.get(name):
            return _alias(name, present)
        parent, _, last = name.rpartition(".")
        package = getattr(sys.modules.get(parent), "__name__", parent)
        if package == parent:
            return None
        if name.partition(".")[0] in PACKAGES:
            return find(name)
        moved = package.partition(".")[0] in PACKAGES.values()  # with all of its modules
        return _existing(name, f"{package}.{last}") if moved else None


def install() -> None:
    """Make the former paths importable."""
    finders: list[object] = list(sys.meta_path)
    if _Finder not in finders:
        sys.meta_path.insert(0, _Finder)


def find(name: str) -> ModuleSpec | None:
    """Return how to import a name in `compiler` or `runtime`; None if it is not ours."""
    top, dot, rest = name.partition(".")
    package = sys.modules.get(top)
    if dot and getattr(package, "__file__", None) and getattr(package, "__name__", "") == top:
        return None  # the user's own package; a plain folder has no file
    if dot and rest.partition(".")[0] not in IN_OLD_PACKAGES[top].split():
        if isinstance(package, _OldPackage):
            del sys.modules[top]  # the program means its own, and may extend its path to find that
        return None
    install()
    return _existing(name, PACKAGES[top] + dot + rest)


def _existing(name: str, present: str) -> ModuleSpec | None:
    from importlib.util import find_spec

    try:
        return find_spec(present) and _alias(name, present)
    except ModuleNotFoundError:
        return None


def _alias(name: str, present: str) -> ModuleSpec:
    # importlib.abc.Loader takes longer to import than everything else that starts a command.
    return ModuleSpec(name, _Alias(present))  # type: ignore[arg-type]
