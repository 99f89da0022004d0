"""Public names of a package that are imported on first use."""

import sys
from collections.abc import Callable
from importlib import import_module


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
            return [*filter(is_installed, sources())]
        if name not in (known := sources()):
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        module, original = known[name]
        namespace[name] = getattr(import_module(module), original)
        return namespace[name]

    return get, lambda: sorted({*namespace, *sources()})
