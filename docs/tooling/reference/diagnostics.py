"""The index of diagnostics, from the explanations that `accordant explain` prints."""

from collections.abc import Iterator

from accordant.library.explanations import explanations

from docs.tooling.reference.markdown import anchor, table

_EXPLANATIONS = "../../compiler/accordant/library/diagnostics.md"


def page() -> Iterator[str]:
    """Yield the blocks of the page."""
    yield "# Diagnostics"
    yield (
        "A code that begins with E is an error, and one with W a warning. Warnings do not make "
        "`check` fail. Each code links to "
        f"[its explanation]({_EXPLANATIONS}), with an example and a fix. "
        "`accordant explain CODE` prints the same text."
    )
    yield table(
        ("code", "meaning"),
        (
            (f"[{code}]({_EXPLANATIONS}#{anchor(f'{code}: {one.title}')})", one.title)
            for code, one in explanations().items()
        ),
    )
