"""Which instances `possible` and `eventually` are checked in, and what is reported of the others.

Every limit here counts states, never seconds. The instances behind a verdict of "holds" are thus
the same on a slow machine as on a fast one, and if time runs out first the verdict is unknown.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from itertools import product
from typing import TypeAlias

from msgspec.structs import replace

from accordant.cache import Cache, key_of
from accordant.deadline import Deadline, OutOfTime
from accordant.finite.links import burst
from accordant.finite.rigid import all_sets
from accordant.finite.structure import Structure, Value
from accordant.finite.unbounded import SETS
from accordant.model.layout import leaves
from accordant.model.sorts import ListSort, SetSort
from accordant.model.system import Eventuality, Model, Possibility
from accordant.model.term import INT, Sort
from accordant.modelcheck.initial_states import are_all, starts
from accordant.modelcheck.liveness.fairness import Labelled
from accordant.modelcheck.liveness.labelled import Instance
from accordant.modelcheck.scope import (
    Scope,
    Sizes,
    carriers,
    with_parameters,
    with_range,
)
from accordant.modelcheck.untimed import retimed
from accordant.native.build import TooLarge, compiler
from accordant.verdict import Explored, Possible, Reachable, Skipped, Unknown

_EVALUATED = 100
"""Without a C compiler, the limit of an optional instance is divided by this."""

_COMPILATION = 20_000
"""Compiling an instance for a further initial state counts as so many states."""

_WIDER = 8
"""The radius of the integers in a second attempt, after a step has left their range."""

_LONGER = 4
"""The greatest length of lists in such an attempt."""

_CAPACITY = 2
"""The capacity of links. A required instance with a full link is checked again with more."""

_FULL = "place on a full link"
_CUT = "a step leaves the range of integers"
_CUT_LISTS = f"{_CUT} or exceeds the length of lists"

Verdict: TypeAlias = Possible | Reachable | Unknown

TIMED = Unknown("it depends on a clock in a way that liveness checking does not support")


def with_ticks(model: Model, verdict: Verdict) -> Verdict:
    """Return a verdict on an untimed or compacted model as one on `model`."""
    return retimed(model, verdict) if isinstance(verdict, Reachable) else verdict


def cached(
    model: Model,
    claim: Possibility | Eventuality,
    states: int,
    cache: Cache | None,
    decide: Callable[[], Verdict],
) -> Verdict:
    """Return the verdict of `decide`, or an earlier "holds" for the same model and limits."""
    if cache is None:
        return decide()
    key = key_of(replace(model.without_instances, properties=()), claim, states, compiler())
    if (known := cache.get(key, Possible)) is not None:
        return known
    if isinstance(verdict := decide(), Possible):
        cache.put(key, verdict)
    return verdict


@dataclass
class Survey:
    """The check of one property in all small instances; a subclass checks a single one."""

    model: Model
    asked: Labelled
    deadline: Deadline
    states: int
    explored: dict[Scope, Explored] = field(default_factory=dict)
    _large: bool = False

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        """Check the states expanded so far; return a verdict, or the types that they lack."""
        raise NotImplementedError

    def conclude(self) -> Reachable | Unknown | None:
        """Return what overrides "holds" once all instances are checked, if anything."""
        return None

    def prepared(self, start: Structure) -> Structure:
        """Return an initial state with the rigid symbols that `asked` adds to the model."""
        return start

    def verdict(self) -> Verdict:
        """Return the verdict. Raises `ReplayError` if the evaluator rejects a counterexample."""
        skipped: dict[Scope, Skipped] = {}
        stage, cut = "", None
        try:
            for needed, scope in small_instances(self.model):
                sizes = scope.describe(self.model)
                stage = f"with {sizes}"
                if not needed and any(_includes(scope, other) for other in skipped):
                    skipped[scope] = Skipped(sizes, "larger than another that was skipped")
                    continue
                found = self._scope(scope, needed)
                for larger in _with_wider_ranges(self.model, scope) if cut is None else ():
                    if _is_cut(found):
                        wider = self._scope(larger, needed=False)
                        found = found if isinstance(wider, Skipped) else wider
                if needed and isinstance(found, Explored) and _FULL in found.lacks:
                    wider = self._scope(_with_longer_links(self.model, scope), needed=False)
                    found = found if isinstance(wider, Skipped) else wider
                match found:
                    case Skipped(reason=why) if needed and _is_cut(found):  # others may refute it
                        cut = cut or Unknown(f"{why} with {sizes}")
                    case Explored() as explored if explored.states:
                        self.explored[scope] = explored
                    case Skipped(reason=reason) if needed:
                        return Unknown(f"{reason} with {sizes}")
                    case Skipped() as reason:
                        skipped[scope] = reason
                    case Reachable() | Unknown() as verdict:
                        return verdict
            if cut is not None:
                return cut
            if not self.explored:
                return Unknown("no instance meets the assumptions")
            stage = "in the search for a livelock"
            holds = Possible(tuple(self.explored.values()), tuple(skipped.values()))
            return self.conclude() or holds
        except OutOfTime:
            return Unknown(f"out of time {stage}; raise --search and --timeout")
        except MemoryError:
            return Unknown(f"out of memory {stage}; lower --liveness-states")

    def _scope(self, scope: Scope, needed: bool) -> Explored | Skipped | Reachable | Unknown:
        model, sizes = self.model, scope.describe(self.model)
        known = with_sets(model, scope)
        if known is None:
            return Skipped(sizes, f"there are more than {SETS} sets that a message can carry")
        if not are_all(model, known, dict(scope.parameters), deadline=self.deadline):
            return Skipped(sizes, "the constants have too many possible values")
        count, lacks, left, cut = 0, set[str](), self.states, False
        for start in starts(model, known, dict(scope.parameters), deadline=self.deadline):
            try:
                instance = Instance(self.asked, self.prepared(start), self._large)
            except TooLarge as error:
                return Skipped(sizes, str(error))
            limit = self.states if needed else max(1, left)
            for _ in instance.stages(limit, 1 if needed else _EVALUATED, self.deadline):
                if not isinstance(found := self.check(instance, scope, needed), set):
                    return found
                lacks |= found
            self._large = instance.large
            count += len(instance.space.marks)
            cut = cut or bool(instance.cut_states())
            if not instance.space.complete and not cut:
                slow = " (without a C compiler)" if instance.large and not instance.compiled else ""
                return Skipped(sizes, f"more than {count:,} states{slow}", count)
            left -= len(instance.space.marks) + _COMPILATION * instance.compiled
        sets = {d.sort.name for d in model.sorts_of(SetSort) if INT in leaves(d.element)}
        if cut or lacks & sets:  # nothing is known of the executions that go on from there
            return Skipped(sizes, _CUT_LISTS if model.sorts_of(ListSort) else _CUT, count)
        if model.positions is not None:
            lacks = {_FULL if name == model.positions.name else name for name in lacks}
        return Explored(sizes, count, tuple(sorted(lacks)))


def _is_cut(found: Explored | Skipped | Reachable | Unknown) -> bool:
    return isinstance(found, Skipped) and found.reason in (_CUT, _CUT_LISTS)


def _with_wider_ranges(model: Model, scope: Scope) -> list[Scope]:
    """Return the scope with longer lists, with more integers, and with both."""
    longer = scope
    for declaration in model.sorts_of(ListSort):
        longer = longer.resized(declaration.sort.name, _LONGER)
    wider = (longer, scope.resized(INT.name, _WIDER), longer.resized(INT.name, _WIDER))
    return [other for other in dict.fromkeys(wider) if other != scope]


def _with_longer_links(model: Model, scope: Scope) -> Scope:
    assert model.positions is not None
    return scope.resized(model.positions.name, max(2 * _CAPACITY, burst(model)))


def _includes(scope: Scope, other: Scope) -> bool:
    """Whether a scope is larger than another in some sort, and smaller in none."""
    return scope.total > other.total and all(scope.size(n) >= size for n, size in other.sizes)


def small_instances(model: Model) -> Iterator[tuple[bool, Scope]]:
    """Yield instances, small ones first, and whether a verdict needs them.

    It needs those of the first two numbers of nodes that the spec's assumptions allow, and of the
    first one also with three ordered values: what can be done once may not be possible again.
    """
    allowed: list[int] = []
    seen: set[Scope] = set()
    for nodes, values, ordered in product((1, 2, 3), (1, 2), (2, 3)):
        sizes = Sizes(role=nodes, opaque=values, ordered=ordered, link=_CAPACITY).by_name(model)
        for scope in with_parameters(model, tuple(sizes.items())):
            if nodes not in allowed:
                allowed.append(nodes)
            if scope not in seen:
                seen.add(scope)
                needed = nodes in allowed[:2] if ordered == 2 else nodes == allowed[0]
                yield needed and values == 1, with_range(model, scope)


def with_sets(model: Model, scope: Scope) -> dict[Sort, tuple[Value, ...]] | None:
    """Return the carriers of an instance, every set among them; None if these are too many."""
    found: dict[Sort, tuple[Value, ...]] = dict(carriers(model, scope))
    for declaration in model.sorts_of(SetSort):
        sets = all_sets(declaration.element, found, SETS)
        if sets is None:
            return None
        found[declaration.sort] = sets
    return found
