"""The derived and inferred lemmas in the proof file. They are proved like written ones."""

import json
import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from msgspec import Struct

from accordant.cache.hints import Hints
from accordant.frontend import Compiled
from accordant.model.claims import names_of
from accordant.model.system import Model
from accordant.model.term_json import FormulaReader
from accordant.prove.lemmas import Declaration, spec_words
from accordant.verdict import Inferred
lazy from accordant.finite.domains import computed_sorts
lazy from accordant.inference.derived import is_guarded

_NAMES: Final = ("lemmas",)

_OF_A_TERM: Final = re.compile(r"derived_\w+", re.ASCII)
"""The names that the proof checker accepts for a lemma without a text."""


class _Lemma(Struct, frozen=True, omit_defaults=True):
    """It has a `term` or a `text`. With both, a report could show one and prove the other."""

    text: str = ""
    term: Any = None
    inferred: bool = False


def save_lemmas(hints: Hints, found: Inferred) -> None:
    """Record the lemmas that complete a proof."""
    terms = dict(found.terms)
    hints.put(_NAMES, [name for name, _ in found.lemmas])
    for name, text in found.lemmas:
        term = json.loads(terms[name]) if name in terms else None
        hints.put(("lemma", name), _Lemma(text * (term is None), term, name not in found.derived))


def saved_lemmas(hints: Hints, one: Compiled) -> tuple[Declaration, ...] | None:
    """Return those of the file that can be about a spec; None if the file has no proof."""
    names = hints.get(_NAMES, tuple[str, ...])
    if names is None:
        return None
    model = one.model
    words = spec_words(model, one.source.text) if names else ()
    taken = {*words, *names_of(model), *(axiom.name for axiom in model.axioms)}
    free = (name for name in dict.fromkeys(names) if name not in taken)
    return tuple(_read(hints, model, free))


def _read(hints: Hints, model: Model, names: Iterator[str]) -> Iterator[Declaration]:
    reader = FormulaReader(model)
    for name in names:
        if (lemma := hints.get(("lemma", name), _Lemma)) is None:
            continue
        if lemma.term is None:
            yield Declaration(name, lemma.text, derived=not lemma.inferred)
            continue
        with suppress(ValueError):
            if _OF_A_TERM.fullmatch(name) and is_guarded(
                reader.formula(lemma.term), computed_sorts(model)
            ):
                term = json.dumps(lemma.term)
                yield Declaration(name, "", derived=not lemma.inferred, term=term)
