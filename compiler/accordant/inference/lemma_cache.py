"""A cache of the last search's lemmas, from which the next search on that file starts.

Most still hold after an edit or a timeout. They are only candidates: they are tested on the
samples, and proved if anything depends on them.
"""

import hashlib
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from accordant.cache import Cache
from accordant.inference.language import Atom, Lemma, Part

type _Kept = list[list[tuple[str, tuple[int, ...], bool]]]
"""For each literal of each lemma: the digest of its atom, its variables, and its sign."""


def remember(cache: Cache, name: str, lemmas: Iterable[Lemma]) -> None:
    """Keep some lemmas under a name."""
    kept: _Kept = [[(_digest(p.atom), p.row, p.truth) for p in lemma.parts] for lemma in lemmas]
    cache.store(f"lemmas of {name}", [msgspec.json.encode(kept).decode()])


def recall(cache: Cache, name: str, atoms: Sequence[Atom]) -> Iterator[Lemma]:
    """Yield the lemmas last stored under a name that use only the given atoms."""
    texts = (text for entry in cache.near(f"lemmas of {name}") for text in entry)
    try:
        kept = msgspec.json.decode(next(texts, ""), type=_Kept)
    except msgspec.DecodeError:
        return
    known = {_digest(atom): atom for atom in atoms}
    for stored in kept:
        if stored and all(d in known and len(row) == len(known[d].formals) for d, row, _ in stored):
            parts = tuple(Part(known[digest], row, truth) for digest, row, truth in stored)
            sorts = {(i, v.sort) for p in parts for i, v in zip(p.row, p.atom.formals, strict=True)}
            if {i for i, _ in sorts} == {*range(len(sorts))}:
                yield Lemma(tuple(sort for _, sort in sorted(sorts)), parts)


def _digest(atom: Atom) -> str:
    return hashlib.sha256(repr(atom.term).encode()).hexdigest()[:16]
