"""Gives turns to the novelty search in C, with one seed for each core that it may use."""

from collections.abc import Collection, Iterator, Sequence
from functools import partial
from random import Random
from typing import Any, Final

from accordant.deadline import in_threads, spend
from accordant.finite.domains import Structure
from accordant.modelcheck.bugs.instances import Instance
from accordant.modelcheck.bugs.library import TURN, UNIT, Counts, Library, libraries
from accordant.native import TooLarge, cores

_ALONE: Final = 25
"""The turns before further seeds begin. What one finds by then is the same on every machine."""

_LIFE: Final = 4.0
"""After so much work a search forgets its points. Those of rare steps may all share a flaw."""

_ENOUGH: Final = 30_000
"""After so many steps, the moves that an instance has not taken count against it."""

_MOST_INSTANCES: Final = 256
"""As in search.c."""

_MOST_SEEDS: Final = 8
"""Each takes up to about 300 MB."""


class Seed:
    """The search of one library. `counts`: of the instances that it has, in their order in C."""

    def __init__(self, library: Library) -> None:
        self.library = library
        self.counts: dict[Instance, Counts] = {}
        described = library.described
        names = (*(move.origin.name for move in described.moves), *described.outputs)
        self._unseen = dict(enumerate(names))
        self._end = _LIFE / UNIT

    def prepare(
        self, instance: Instance, start: Structure, names: Collection[str], is_alone: bool
    ) -> int:
        """Return the id of the start of the next turn. Raises `TooLarge`."""
        library = self.library
        if instance not in self.counts and len(self.counts) == _MOST_INSTANCES:
            self.counts.clear()
            self._end = -1.0
        if library.c.is_crowded() or library.c.work_done() > self._end:
            self._end = library.c.work_done() + _LIFE / UNIT
            library.restart()
        if instance not in self.counts:
            if not (counts := library.c.instance_at(len(self.counts))):
                raise TooLarge("there is no memory for another instance")
            self.counts[instance] = counts.contents
            counts.contents.is_first = instance.is_first
        for other, own in self.counts.items():
            own.open = library.flags(
                () if is_alone and other is not instance else other.open(names)
            )
            own.work, own.steps, own.exhausted = 0, 0, other.exhausted
        self._forget_seen()
        return library.stored(instance, [*self.counts].index(instance), start)

    def replay_first_steps(self) -> None:
        """Let the stepper see the actions and outputs that C has taken for the first time."""
        for number in [*self._unseen]:
            if number in self._unseen and (first := self.library.c.first_after(number)):
                self.library.replayed(first)
                del self._unseen[number]
                self._forget_seen()

    def _forget_seen(self) -> None:
        stepper, moves = self.library.described.stepper, len(self.library.described.moves)
        for number, name in [*self._unseen.items()]:
            if name in stepper.taken if number < moves else name not in stepper.outputs:
                self.library.c.set_known(number)
                del self._unseen[number]


class CompiledSearch:
    """The `seeds` of one model. A turn counts the work of the first, since they run at once."""

    def __init__(self, library: Library, rng: Random) -> None:
        self.seeds, self._rng = [Seed(library)], rng
        self._turns = 0

    @property
    def depth(self) -> int:
        """That of the deepest novel point."""
        return max(int(seed.library.c.depth_reached()) for seed in self.seeds)

    def turn(
        self, instance: Instance, start: Structure, names: Collection[str], is_alone: bool = False
    ) -> Iterator[tuple[Library, Any]]:
        """Search briefly from an initial state of an instance, and from rare steps of any other.

        Yield the points in C that violate one of some claims, or end a stall; if the instance
        `is_alone`, only its own. Raises `ReplayError`, and `TooLarge` if C cannot hold it.
        """
        self._turns += 1
        seeds = self._due_seeds()
        starts = [seed.prepare(instance, start, names, is_alone) for seed in seeds]
        runs = [partial(s.library.c.run, one, TURN) for s, one in zip(seeds, starts, strict=True)]
        points = in_threads(len(runs), runs) if runs[1:] else [runs[0]()]
        first = seeds[0].library
        most = max(counts.moves for counts in seeds[0].counts.values())
        for other, counts in seeds[0].counts.items():
            other.untaken = 1 - counts.moves / max(1, most) if other.steps > _ENOUGH else 0.0
            other.work += UNIT * counts.work
            other.exhausted = counts.exhausted
        for seed in seeds:
            for other, counts in seed.counts.items():
                other.steps += counts.steps
            seed.replay_first_steps()
        work = [seed.library.unspent() for seed in seeds]
        spend(work[0])
        sample = first.c.any_point([*seeds[0].counts].index(instance))
        if sample and self._turns.bit_count() == 1:
            first.replayed(sample)
        return ((seed.library, one) for seed, one in zip(seeds, points, strict=True) if one)

    def _due_seeds(self) -> Sequence[Seed]:
        wanted = min(cores(), _MOST_SEEDS) if self._turns > _ALONE else 1
        if wanted > len(self.seeds):
            with libraries(self.seeds[0].library.described) as library:
                more = range(wanted - len(self.seeds))
                self.seeds += (Seed(library(self._rng.getrandbits(64))) for _ in more)
        return self.seeds[:wanted]
