"""A search for executions in a process of its own, while this one looks for a proof.

Whichever has an answer first ends the other. What the process says is not believed: an execution is
taken again here, step by step.
"""

from __future__ import annotations

import pickle
import sys
import threading
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from accordant_common.processes import Aside, pipe_for_answers

from accordant.deadline import Deadline
from accordant.model.system import Model
from accordant.modelcheck.needs import Needs
from accordant.modelcheck.trace_transfer import Execution, by_name, taken_again
from accordant.verdict import NotReached, Reachable

if TYPE_CHECKING:
    from accordant.modelcheck.search import Search

_INVARIANT = 0.05
"""How much of the time of another claim an invariant gets: it is there for the sake of these."""

_FIRST_ROUND, _ROUND, _LONGEST_ROUND = 4.0, 16.0, 64.0
"""Seconds of the first round, and of the others, which double. Each ends with an answer about every
claim. Before each but the first, the deep search gets as long, or half of the time that is left."""

_EXPLICIT = 2 / 3
"""The share of the explicit-state search in the rounds after the first."""

_AFTERWARDS = 1.5
"""Seconds for a shorter execution, and for the other claims, once one is violated."""

_ALL_CORES = 60.0
"""Seconds after which the search keeps to one core, and leaves the others to the proof."""


@dataclass(frozen=True, slots=True)
class Question:
    """Which claims may be broken, and how many seconds there are for all of them.

    `hints`: see `Search`. `endless`: see `Agenda`. `seed`: see `SearchOptions`.
    """

    model: Model
    names: tuple[str, ...]
    seconds: float
    hints: tuple[Needs, ...] = ()
    endless: bool = False
    seed: int = 0


class Beside(Aside):
    """The process and what it has answered. Use it in a `with` statement, which ends it."""

    def __init__(
        self,
        model: Model,
        names: Sequence[str],
        seconds: float,
        hints: Sequence[Needs] = (),
        endless: bool = False,
        seed: int = 0,
    ) -> None:
        self._model = model
        self.found = threading.Event()
        self._answers: dict[str, Execution | NotReached] = {}
        question = Question(model, tuple(names), seconds, tuple(hints), endless, seed)
        super().__init__("accordant.modelcheck.background", question, self._keep)

    def _keep(self, answer: tuple[str, Execution | NotReached]) -> None:
        name, found = answer
        self._answers[name] = found
        if isinstance(found, Execution):
            self.found.set()

    @property
    def has_found(self) -> bool:
        """Whether there is an execution that breaks a claim."""
        return self.found.is_set()

    @property
    def answers(self) -> dict[str, Reachable | NotReached]:
        """What is known by now of the claims. Raises `ReplayError`."""
        return {
            name: taken_again(self._model, answer) if isinstance(answer, Execution) else answer
            for name, answer in list(self._answers.items())
        }


def answers(question: Question) -> Iterator[tuple[str, Reachable | NotReached]]:
    """Search in rounds until a claim is violated, time is up, or nothing is left to search.

    A later answer about a claim replaces an earlier one.
    """
    from accordant.modelcheck.search import Search, SearchOptions

    deadline, all_cores = Deadline(question.seconds), Deadline(_ALL_CORES)
    options = SearchOptions(shorter=_AFTERWARDS, seed=question.seed)
    search = Search(question.model, options, question.hints)
    names, seconds, explicit = question.names, _FIRST_ROUND, 0.5
    while names:
        asked = [name for name in names if name not in search.exhausted]
        violated = None
        if question.model.tasks or not explicit:  # with tasks, few violations are shallow
            violated = search.look_deep(
                names, min(max(seconds, _ROUND / 2), deadline.remaining / 2)
            )
        until = deadline.within(seconds)
        if not explicit and violated is None:
            share = until.remaining * (_EXPLICIT if asked else 1)
            violated = found.name if (found := search.sweep.first_violation(names, share)) else None
        if violated is not None:
            asked, until = [violated], deadline.within(_ROUND)
        for name, answer in _round(search, asked, until, explicit):
            yield name, answer
            if isinstance(answer, Reachable):
                others = [other for other in names if other != name]
                yield from _round(search, others, deadline.within(_AFTERWARDS), 0.5)
                return
        yield from ((name, search.not_reached(name)) for name in names if name in search.exhausted)
        if not explicit and search.sweep.idle and search.exhausted.issuperset(names):
            return
        if deadline.remaining <= 0:
            return
        seconds, explicit = _ROUND if explicit else min(2 * seconds, _LONGEST_ROUND), 0.0
        search.sweep.agenda.endless = question.endless
        if all_cores.remaining <= 0:
            search.sweep.limits = replace(search.sweep.limits, threads=1)


def _round(
    search: Search, names: Sequence[str], deadline: Deadline, explicit: float
) -> Iterator[tuple[str, Reachable | NotReached]]:
    """Search claim by claim, in the time that those before have left."""
    invariants = {p.name for p in search.model.properties if p.kind == "invariant"}
    weights = [_INVARIANT if name in invariants else 1.0 for name in names]
    for number, name in enumerate(names):
        share = deadline.remaining * weights[number] / sum(weights[number:])
        yield name, search.find_violation(name, max(0.1, share), explicit, deep=0.0)


def main() -> None:
    """Answer one question."""
    target = pipe_for_answers()
    try:
        for name, found in answers(pickle.load(sys.stdin.buffer)):
            pickle.dump((name, found if isinstance(found, NotReached) else by_name(found)), target)
            target.flush()
    except (EOFError, BrokenPipeError):
        return
