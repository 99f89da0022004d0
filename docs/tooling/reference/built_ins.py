"""The page of built-in functions, from the table that the type checker reads."""

from collections.abc import Iterator

from accordant.typecheck.values.builtins import BUILTINS


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Built-in functions"
    yield (
        "These functions are part of [the language](specs/language.md). Their names are not "
        "reserved, so a declaration of the same name takes precedence. Each example is a true "
        "formula."
    )
    for name, function in sorted(BUILTINS.items()):
        yield f"## {name}"
        yield "\n".join(f"    {signature}" for signature in function.signatures)
        yield function.description
        yield f"Example: `{function.example}`"
