"""What was added to a written liveness proof, as a hint. The longer proof is checked as ever."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from msgspec import Struct

from accordant.cache.hints import Hints
from accordant.diagnostics import SpecError
from accordant.model.added_steps import Addition, Additions
from accordant.model.liveness.additions import extended
from accordant.model.liveness.found_steps import reader_with_timers
from accordant.model.liveness_rule import reduced
from accordant.model.system import Eventuality, Model
from accordant.model.term import symbols_of
from accordant.model.term_json import to_json
lazy from accordant.inference.derived import Statements

_KEY: Final = ("additions",)


class _Saved(Struct, frozen=True, omit_defaults=True):
    steps: tuple[Addition, ...] = ()
    lemmas: tuple[Any, ...] = ()


def save_additions(hints: Hints, added: Additions) -> None:
    """Remember additions, unless a lemma has no form as a term."""
    with suppress(ValueError):
        hints.remember(_KEY, _Saved(added.steps, tuple(map(to_json, added.lemmas))))


def saved_additions(hints: Hints, model: Model, claim: Eventuality) -> Iterator[Additions]:
    """Yield the remembered additions that fit a claim as it is now."""
    for saved in hints.recall(_KEY, _Saved):
        try:
            added = _read(model, saved)
            reduced(model, extended(model, claim, added.steps, added.lemmas).claim)
        except LookupError, ValueError, SpecError:
            continue
        yield added


def _read(model: Model, saved: _Saved) -> Additions:
    """Write the lemmas' text again, since a certificate has that. Raises `ValueError`."""
    armed, statements = {timer.armed for timer in model.timers}, Statements(model)
    lemmas = [*map(reader_with_timers(model).formula, saved.lemmas)]
    timers = [lemma for lemma in lemmas if armed & symbols_of(lemma)]
    others = [lemma for lemma in lemmas if lemma not in timers]
    text = ""
    for lemma in others:
        declared = statements.declaration(statements.named("liveness"), lemma)
        if declared is None or not (declared.text and declared.term):
            raise ValueError("the language cannot state a lemma")
        text += declared.text
    return Additions(saved.steps, (*others, *timers), text)
