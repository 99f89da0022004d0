"""The search for invariants, with others beside it that go by other chance.

Luck decides which lemmas come first, and some lead nowhere. So where a search takes long, others
begin on the processors that are left, each in a process of its own. The first one that succeeds
ends all others. What it says is no verdict either: whoever uses it has the spec verified with it.
"""

from __future__ import annotations

import pickle
import sys
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace

from accordant_common.processes import Aside, pipe_for_answers

from accordant.deadline import Deadline
from accordant.inference.find import Found, Options, find
from accordant.model.system import Model

_ALONE = 10.0
"""Seconds after which others begin."""

_MOST = 3
"""Others at most: more of them find little sooner, and each needs some hundred megabytes."""

_APART = 1_000
"""How far their seeds are from each other: a search begins anew with the next one."""


class _Overtaken(Exception):
    """Another search has succeeded."""

    def __init__(self, found: Found) -> None:
        super().__init__()
        self.found = found


@dataclass(frozen=True, slots=True)
class _Question:
    model: Model
    options: Options


class _Rivals:
    """The other searches, once they have begun."""

    def __init__(
        self, model: Model, options: Options, count: int, alone: float, stack: ExitStack
    ) -> None:
        self._model, self._options, self._count = model, options, count
        self._stack = stack
        self._deadline, self._alone = Deadline(options.seconds), Deadline(alone)
        self._begun: list[Aside] = []
        self.found: Found | None = None

    def look(self) -> None:
        """Begin them when it is time; raise `_Overtaken` if one of them has succeeded."""
        if self.found is not None:
            raise _Overtaken(self.found)
        if not self._begun and self._alone.remaining <= 0:
            for number in range(1, self._count + 1):
                seed = self._options.seed + number * _APART
                chosen = replace(self._options, seconds=self._deadline.remaining, seed=seed, jobs=1)
                question = _Question(self._model, replace(chosen, swapped=number == _MOST - 1))
                aside = Aside("accordant.inference.portfolio", question, self._keep)
                self._begun.append(self._stack.enter_context(aside))

    def _keep(self, found: Found) -> None:
        if found.complete:
            self.found = found

    def wait(self) -> None:
        """Let them go on, as long as there is time and none has succeeded."""
        for rival in self._begun:
            while self.found is None and not rival.has_ended and self._deadline.remaining > 0:
                rival.wait(0.1)


def find_with_rivals(
    model: Model,
    options: Options,
    others: int,
    progress: Callable[[str], None] = lambda text: None,
    busy: float = 0.0,
) -> Found:
    """Do what `find` does, where it takes long with so many `others` beside it, or three.

    `busy`: seconds for which their processors have something else to do.
    """
    with ExitStack() as stack:
        rivals, last = _Rivals(model, options, min(others, _MOST), max(_ALONE, busy), stack), ""

        def told(text: str) -> None:
            nonlocal last
            if text != last:  # the same is told again and again, to see whether to go on
                progress(text)
                last = text
            rivals.look()

        try:
            found = find(model, options, told)
            if not found.complete:
                rivals.wait()
            return rivals.found or found
        except _Overtaken as overtaken:
            return overtaken.found


def main() -> None:
    """Search once, and say what was found."""
    target = pipe_for_answers()
    try:
        question: _Question = pickle.load(sys.stdin.buffer)
        pickle.dump(find(question.model, question.options), target)
        target.flush()
    except (EOFError, BrokenPipeError):
        return
