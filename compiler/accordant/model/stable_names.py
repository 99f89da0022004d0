"""Names for the proof file, which stay the same when lines of the spec move."""

from collections import Counter
from collections.abc import Iterable
from functools import lru_cache
from hashlib import sha256

from accordant.diagnostics.span import without_lines
from accordant.model.term import Term
from accordant.model.text import show_term


@lru_cache(10_000)
def by_formula(name: str, formula: Term) -> str:
    """Return the name of a property. One that is named after its line gets a digest instead."""
    if (plain := without_lines(name)) == name:
        return name
    return f"{plain} {sha256(show_term(formula).encode(errors='replace')).hexdigest()[:8]}"


def by_position(names: Iterable[str]) -> dict[str, str]:
    """Return a name for each of some, such as the assertions of one action, by their order."""
    counts = Counter[str]()
    found: dict[str, str] = {}
    for name in dict.fromkeys(names):
        plain = without_lines(name)
        counts[plain] += 1
        found[name] = name if plain == name else f"{plain} {counts[plain]}"
    return found
