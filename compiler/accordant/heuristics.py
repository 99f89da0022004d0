"""What happens if a search, or an optional part of a report, has a bug or runs out of memory.

Such a search only gives hints, which are checked. So if it fails, the other searches and the proof
still lead to right verdicts, and the user gets these with a note. But if the evaluator disagrees
with a search, one of them is wrong about the spec's meaning, and no verdict can be given.

Advice, and the description of a counterexample, come after the verdicts and change none of them.
"""

import os
import tempfile
import traceback
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from copy import copy
from functools import wraps

from accordant_common.errors import AccordantError

from accordant.memory import VARIABLE, Exhausted

_notes: ContextVar[dict[str, str] | None] = ContextVar("notes on failed searches", default=None)


class ReplayError(Exception):
    """The evaluator disagrees with a search. That is a bug in Accordant, not in the spec."""


def is_strict() -> bool:
    """Whether a failure ends the run, so that a developer sees it."""
    return bool(os.environ.get("ACCORDANT_DEBUG"))


@contextmanager
def failed_searches() -> Iterator[dict[str, str]]:
    """Yield a note for each `heuristic` that fails in the body, by its name."""
    notes: dict[str, str] = {}
    token = _notes.set(notes)
    try:
        yield notes
    finally:
        _notes.reset(token)


@contextmanager
def announcing_failures(announce: Callable[[str], None]) -> Iterator[None]:
    """Announce the `failed_searches` of the body at its end."""
    with failed_searches() as notes:
        yield
    for note in notes.values():
        announce(f"note: {note}")


@contextmanager
def heuristic(name: str) -> Iterator[None]:
    """Leave the body if it fails unexpectedly, provided that somebody reports `failed_searches`."""
    try:
        yield
    except Exhausted, MemoryError:
        if _notes.get() is None:
            raise
        note_lack_of_memory()
    except ReplayError, AccordantError, OSError:
        raise
    except Exception as error:
        if (notes := _notes.get()) is None or is_strict():
            raise
        if name not in notes:
            notes[name] = (
                f"{name} has failed ({type(error).__name__}: {error}), and the run went on without "
                "it. This is a bug in Accordant; please report it with the spec and "
                + _saved(error)
            )


def optional[**P, Part, Other](
    name: str, instead: Other
) -> Callable[[Callable[P, Part]], Callable[P, Part | Other]]:
    """Make a `heuristic` of the function for a part of a report, which is `instead` if it fails."""

    def guard(describe: Callable[P, Part]) -> Callable[P, Part | Other]:
        @wraps(describe)
        def guarded(*arguments: P.args, **named: P.kwargs) -> Part | Other:
            with heuristic(name):
                return describe(*arguments, **named)
            return copy(instead)

        return guarded

    return guard


def note_lack_of_memory() -> None:
    """Note that some work was stopped, which the report may otherwise blame on a time limit."""
    note = (
        "a search was stopped for lack of memory, and the run went on without it; more time will "
        f"not help, but more free memory or a higher {VARIABLE} may"
    )
    adopt({"memory": note})


def has_lacked_memory() -> bool:
    """Whether the `failed_searches` have that note."""
    return "memory" in (_notes.get() or ())


def adopt(notes: Mapping[str, str]) -> None:
    """Add the `failed_searches` of another process to those of this one."""
    if (own := _notes.get()) is not None:
        own.update(notes)


def _saved(error: Exception) -> str:
    """Return where the traceback is."""
    try:
        with tempfile.NamedTemporaryFile(
            "w", encoding="utf-8", prefix="accordant-traceback-", suffix=".txt", delete=False
        ) as file:
            traceback.print_exception(error, file=file)
    except OSError:
        return "the traceback that ACCORDANT_DEBUG=1 prints"
    return f"the traceback in {file.name}"
