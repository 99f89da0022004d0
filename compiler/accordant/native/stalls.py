"""Searches one instance for deep states from which fair steps miss a goal; see stalls.h."""

from __future__ import annotations

import ctypes
from collections.abc import Collection, Generator
from contextlib import closing
from dataclasses import dataclass
from random import Random

from accordant.finite.structure import Structure
from accordant.model.system import Model
from accordant.model.term import Symbol, symbols_of
from accordant.native.novelty import MAX_DEPTH, Archive
from accordant.native.source import write_novelty
from accordant.native.zones import Zones

_PATIENCE = 20
"""If a goal has to last, a probe ends when it has held for so many steps."""


@dataclass(frozen=True, slots=True)
class Goal:
    """What a search looks for. Actions are given by their numbers.

    The model's last action notes for which values the goal is `due`, and for which it is `owed`.
    These differ only if the goal has to last. Probes take the `fair` actions, and walks all but the
    `late` ones. `losable`: the histories of the messages that need not be delivered.
    """

    due: Symbol
    owed: Symbol
    fair: Collection[int]
    late: Collection[int]
    losable: Collection[Symbol]


@dataclass(frozen=True, slots=True)
class Candidate:
    """The number of each action of an execution, and the bits after it, without those of the note.

    The first `stem` steps precede the probe. `end`: the last state, with the note.
    """

    steps: tuple[tuple[int, int], ...]
    stem: int
    end: int


class _Goal(ctypes.Structure):
    _fields_ = (
        *((name, ctypes.c_char_p) for name in ("fair", "noted", "owed", "losable")),
        ("patience", ctypes.c_uint32),
    )


class Stalls(Archive):
    """The search for one goal."""

    def __init__(
        self,
        model: Model,
        start: Structure,
        kept: Collection[Symbol],
        goal: Goal,
        zones: Zones | None = None,
    ) -> None:
        """Compile the instance. `kept`, `zones`: see `Layout`. Raises `NoCompiler`."""
        program = write_novelty(model, start, (), zones, kept=kept, header="stalls.h")
        self._note = len(model.actions) - 1
        super().__init__(program, {*goal.late, self._note})
        layout = self.layout
        self._noted = layout.mask((goal.due, goal.owed))
        masks = (self._noted, layout.mask([goal.owed]), layout.mask(goal.losable))
        self._goal = _Goal(  # C keeps its pointers
            bytes(number in goal.fair for number in program.actions),
            *(mask.to_bytes(layout.words * 8, "little") for mask in masks),
            0 if goal.due == goal.owed else _PATIENCE,
        )
        self.library.set_goal(ctypes.byref(self._goal))
        self._mentioned = [symbols_of(update.value) for update in model.actions[-1].updates]

    def candidates(self, rng: Random, steps: int, work: float) -> Generator[Candidate, None, None]:
        """Search once with random views, for so many steps or so much work. Close this."""
        steering = self.steering(self._mentioned, rng)
        with closing(self.hits(steering, rng.getrandbits(64), (), MAX_DEPTH, steps, work)) as hits:
            for _ in hits:
                yield self._candidate()

    def _candidate(self) -> Candidate:
        """Return the present hit. Messages that the probe has lost stay in their histories."""
        path = self.path()
        before_probe = self.library.steps_before_probe()
        steps: list[tuple[int, int]] = []
        stem = 0
        lost = 0
        previous = self.layout.pack(self.layout.start)
        for depth, (action, bits) in enumerate(path, 1):
            if action > self._note:
                lost = previous ^ bits
            elif action < self._note:
                steps.append((action, (bits | lost) & ~self._noted))
            if depth <= before_probe:
                stem = len(steps)
            previous = bits
        return Candidate(tuple(steps), stem, previous)
