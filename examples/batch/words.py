"""A job for `accordant mapreduce`: how often each word occurs, and in which files."""

import re
import unicodedata
from collections import Counter
from collections.abc import Iterator


def words(text: str) -> list[str]:
    """Return the words of a text: letters with their combining marks, composed where possible."""
    text = unicodedata.normalize("NFC", text.lower())
    marks = "".join(sorted(c for c in set(text) if unicodedata.category(c).startswith("M")))
    letters = r"[^\W\d_]+"
    return re.findall(f"{letters}(?:[{marks}]+(?:{letters})?)*" if marks else letters, text)


def map(name: str, text: str) -> Iterator[tuple[str, tuple[str, int]]]:
    """Yield each word with the file's name, and how often it occurs there."""
    for word, count in Counter(words(text)).items():
        yield word, (name, count)


def reduce(word: str, values: list[tuple[str, int]]) -> dict[str, object]:
    """Return how often a word occurs in all files, and in which."""
    return {"count": sum(count for _, count in values), "index": sorted(name for name, _ in values)}
