"""Novelty search for deep states from which fair steps miss a goal.

After each short search, some of its points at which the goal is owed get a *tail* of fair steps.
If the goal stays owed, that is a candidate. It proves nothing: `liveness/probe.py` has to find a
fair cycle there.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace as changed
from functools import cached_property
from typing import Final, NamedTuple, TypeAlias

from msgspec.structs import replace

from accordant.deadline import Deadline, spend
from accordant.finite.fast.compiled import Program, known_sizes
from accordant.finite.fast.indexes import Indexes
from accordant.finite.steps.effects import Query
from accordant.finite.steps.successors import machine
from accordant.finite.structure import Row
from accordant.model.system import Action, Eventuality, Model, Property
from accordant.model.term import conjunction, forall, implication, negation, symbols_of
from accordant.modelcheck.novelty.instances import Instance
from accordant.modelcheck.novelty.moves import Kind, Move
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.novelty.stepper import Point

TAIL: Final = 100
"""The most steps of a tail."""

_PATIENCE: Final = 20
"""If a goal has to last, a tail ends when it has held for so many steps."""

_EXHAUSTED: Final = 6
"""The search ends when so many more searches of each instance have run out of novel states."""

_PASSES: Final = 3
"""How often each move is tried before a tail is at a standstill. A try may choose an idle node."""

_FORMULA: Final = 2e-5
"""The work of evaluating the premise and the goal."""

_RISING: Final = Kind.START, Kind.RECOVERY

_Source: TypeAlias = Move | Kind
"""A move, or the arrival of some message for the first time or again."""


class Candidate(NamedTuple):
    """The points after the initial one: up to the last recovery, and then those of fair steps."""

    instance: Instance
    stem: Sequence[Point]
    tail: Sequence[Point]


class Stalls(NoveltySearch):
    """The search for one claim. Tails take the actions that are `fair`.

    `keeps_messages`: whether old messages can arrive at any time, as for a `possible`.
    `was_due`: whether the premise has held, and without the goal unless that must last.
    """

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        fair: Callable[[Action], bool],
        instances: Sequence[Instance],
        seed: int,
        keeps_messages: bool,
    ) -> None:
        shown = forall(claim.variables, implication(claim.before, claim.after))
        guide = Property(kind="safety", name=claim.name, formula=shown)
        super().__init__(replace(model, properties=(guide,)), seed=seed, instances=instances)
        self._claim, self._fair, self._keeps_messages = claim, fair, keeps_messages
        unmet = negation(claim.after)
        premise = claim.before if claim.always else conjunction((claim.before, unmet))
        program = Program((), Indexes(), known_sizes(model))
        self._premises = Query(program, (), claim.variables, premise)
        self._goal = machine(model).compile(claim.after, claim.variables)
        self._read = symbols_of(claim.before) | symbols_of(claim.after)
        sure = {link.message for link in model.links if link.reliable or link.order == "fifo"}
        self._sure = {s for s in model.symbols if s.declared in sure} | self._read
        self.was_due = False
        self._present: Instance
        self._ended: list[Instance] = []
        self._alike = Counter[Hashable]()

    @property
    def is_exhausted(self) -> bool:
        """Whether the last searches have run out of novel states."""
        return all(one.exhausted >= _EXHAUSTED for one in self._instances)

    def candidates(self, deadline: Deadline) -> Iterator[Candidate]:
        """Search until a deadline, or until there seem to be no more kinds of states."""
        begun = self.steps
        while deadline.remaining > 0 and self._walk((self._claim.name,), deadline):
            if not self._ended:
                continue
            instance, known = self._ended.pop(), dict[Point, frozenset[Row] | None]()
            end = 2 * self.steps - begun  # tails take as many steps as the search has
            for point in instance.points:
                if self.steps > end or deadline.remaining <= 0:
                    break
                if self._claim.stable and _has_last_value(point):
                    continue  # a stable network has further ones
                if (due := self._due_at(point, known)) and (found := self._tail(point, due)):
                    yield Candidate(instance, *found)
            begun = self.steps
            if self.is_exhausted:
                return

    def _search(
        self, instance: Instance, names: Sequence[str]
    ) -> Iterator[tuple[Instance, Point] | None]:
        yield from super()._search(instance, names)
        self._ended.append(self._present)
        yield None

    def _first(self, instance: Instance) -> Point:
        self._present = instance  # a search that begins at a rare step may have changed it
        self._stepper.watch(())  # the claim only guides the choice of views
        return super()._first(instance)

    # --- what is owed -------------------------------------------------------------------------

    def _due_at(
        self, last: Point, known: dict[Point, frozenset[Row] | None]
    ) -> frozenset[Row] | None:
        """Return `_due` after a path; None if it has a timer that fires without being armed."""
        path, point = list[Point](), last
        while point not in known and point.before is not None:
            path.append(point)
            point = point.before
        due = known[point] if point in known else self._due(frozenset(), point)
        for point in reversed(path):
            is_unarmed = point.move is not None and point.move.kind is Kind.UNARMED
            due = known[point] = None if due is None or is_unarmed else self._due(due, point)
        return due

    def _due(self, earlier: frozenset[Row], point: Point) -> frozenset[Row]:
        """Return the values whose premise has held, without the goal since unless it must last."""
        if point.before is not None and self._read.isdisjoint(point.changes):
            return earlier
        spend(_FORMULA)
        kept = earlier if self._claim.always else self._unmet(earlier, point)
        due = kept.union(self._premises.run(point.state))
        self.was_due |= bool(due)
        return due

    def _unmet(self, rows: frozenset[Row], point: Point) -> frozenset[Row]:
        return frozenset(row for row in rows if not self._goal(point.state, *row))

    # --- tails --------------------------------------------------------------------------------

    @cached_property
    def _classes(self) -> list[list[_Source]]:
        """The fair moves. In a prompt tail, one class waits for those before it."""
        moves = [move for move in self._stepper.moves if self._fair(move.origin)]
        early = _RISING, (Kind.CALL,), (Kind.UNKNOWN,)
        rising, calls, unknown = ([m for m in moves if m.kind in kinds] for kinds in early)
        later = [m for m in moves if m not in (*rising, *calls, *unknown)]
        again = [Kind.DUPLICATE] * self._keeps_messages
        timely: list[_Source] = [move for move in later if move.kind is not Kind.UNARMED]
        return [[*rising], [*calls, Kind.DELIVERY], [*unknown], [*timely, *again]]

    def _tail(self, first: Point, due: frozenset[Row]) -> tuple[list[Point], list[Point]] | None:
        """Return the stem and the tail of a candidate, if fair steps from a point miss a goal."""
        claim, rng, stepper = self._claim, self._rng, self._stepper
        point, classes, stepper.paused = changed(first), self._classes, None
        if claim.stable or (not self._keeps_messages and rng.random() < 0.5):
            point.flying = tuple(one for one in point.flying if one.channel in self._sure)
        if not claim.stable and rng.random() < 0.5:
            classes = [classes[0], [*classes[1], *classes[3]], classes[2]]
        owed, met, points = due, 0, list[Point]()
        while owed and len(points) < TAIL and (after := self._step(point, classes)) is not None:
            points.append(point := after)
            if claim.always:
                due = self._due(due, point)
                met = 0 if self._unmet(due, point) else met + 1
                owed = due if met <= _PATIENCE else frozenset()
            elif not self._read.isdisjoint(point.changes):
                owed = self._unmet(owed, point)
        self.steps += len(points) + 1
        spend(stepper.work + _FORMULA * len(points))
        stepper.work = 0.0
        if not (owed if len(points) == TAIL else self._unmet(owed, point)):
            return None
        # Most false candidates are alike, as when the terms have run out. So of those with the same
        # values and last moves, only the first, second, fourth, and so on count.
        kind = frozenset((point.used or {}).items()), frozenset(p.move for p in points[TAIL // 2 :])
        self._alike[kind] += 1
        if self._alike[kind].bit_count() > 1:
            return None
        rising = sum(one.move in classes[0] for one in points)
        return [*first.path(), *points[:rising]], points[rising:]

    def _step(self, point: Point, classes: Sequence[Sequence[_Source]]) -> Point | None:
        """Take a random step of the first class that has one."""
        stepper, rng, numbers = self._stepper, self._rng, self._numbers
        for sources in classes:
            for _ in range(_PASSES):
                closed = point.disabled | point.gated
                left = [one for one in sources if not closed & numbers.get(one, 0)]
                rng.shuffle(left)
                for source in left:
                    if isinstance(source, Move):
                        after = stepper.attempt(point, source)
                    else:
                        after = self._arrival(point, is_again=source is Kind.DUPLICATE)
                    if after is not None:
                        return after
        return None

    @cached_property
    def _numbers(self) -> dict[_Source, int]:
        return {move: 1 << number for number, move in enumerate(self._stepper.moves)}

    def _arrival(self, point: Point, is_again: bool) -> Point | None:
        """Deliver some message. Those that change nothing are no longer in flight."""
        messages = [*(point.sent[-TAIL:] if is_again else point.flying)]
        self._rng.shuffle(messages)
        for message in messages:
            after = self._stepper.deliver(point, message)
            if after is not None and after.move is not None and self._fair(after.move.origin):
                return after
            if message.link is None:
                point.flying = tuple([other for other in point.flying if other != message])
        return None


def _has_last_value(point: Point) -> bool:
    used = (point.used or {}).items()
    return any(rank == len(point.state.carriers[sort]) - 1 for sort, rank in used)
