"""Public names of a package that are imported on first use."""

import sys
from collections.abc import Callable
from importlib import import_module
from types import ModuleType


def import_for(name: str, module: str) -> ModuleType:
    """Import the module behind a public name; say what to install if it is the compiler's."""
    try:
        return import_module(module)
    except ModuleNotFoundError as error:
        if (error.name or "").partition(".")[0] != "accordant" or has_compiler():
            raise
        raise ModuleNotFoundError(
            f"{name} needs Accordant's compiler, but only the runtime is installed; "
            "install the complete package, `accordant`",
            name=error.name,
        ) from None


def has_compiler() -> bool:
    """Whether the package `accordant` is installed. A plain folder of that name does not count."""
    from importlib.util import find_spec

    found = find_spec("accordant")
    return found is not None and found.has_location


def lazy_exports(package: str) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Return `__getattr__` and `__dir__` for a package.

    The names are those that its `__init__.pyi` imports, so type checkers see the same list.
    """
    namespace = vars(sys.modules[package])

    def sources() -> dict[str, tuple[str, str]]:
        import ast

        with open(namespace["__file__"] + "i", encoding="utf-8") as stub:
            statements = ast.parse(stub.read()).body
        return {
            alias.asname or alias.name: (statement.module or "", alias.name)
            for statement in statements
            if isinstance(statement, ast.ImportFrom)
            for alias in statement.names
        }

    def available() -> list[str]:
        complete, known = has_compiler(), sources()
        return sorted(n for n in known if complete or not known[n][0].startswith("accordant."))

    def is_installed(name: str) -> bool:
        """A name may need an optional package, such as Hypothesis."""
        try:
            get(name)
        except ModuleNotFoundError as error:
            if (error.name or "accordant").startswith("accordant"):
                raise
            return False
        return True

    def get(name: str) -> object:
        if name == "__all__":
            return [*filter(is_installed, available())]
        if name not in (known := sources()):
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        module, original = known[name]
        namespace[name] = getattr(import_for(f"{package}.{name}", module), original)
        return namespace[name]

    return get, lambda: sorted({*namespace, *available()})
