"""The reductions of an instance for the explicit-state search for safety violations.

Integer inputs take a few representative values (see `few_values`), and the readings of clocks are
zones, as for timed automata (see `native.safety_zones`).
"""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import groupby, islice

from accordant.deadline import Deadline
from accordant.finite.domains import Structure, has_ticks
from accordant.model.system import Model
from accordant.modelcheck.explore.breadth_first import NativeVisit
from accordant.modelcheck.explore.timed_calls import with_named_fields
from accordant.modelcheck.instances import FewValues, begin, few_values, lacking
from accordant.modelcheck.sizes import TICKS, Scope, with_range
from accordant.native import Layout, Limits, TooLarge, Zones, compiler
from accordant.native import zones_for_safety as safety_zones
from accordant.verdict import Trace
lazy from accordant.modelcheck.small_instance import with_real_times

_TICKS = 2
"""The ticks of an instance with zones whose scope does not say."""

_TRIES = 3
"""How many violations of a claim on one level the solver is asked to find real times for."""

_EQUAL_READINGS = "readings that happen to be equal"


@dataclass(frozen=True, slots=True)
class Searched:
    """The `model` of an instance and its initial states. `missing`: see `begin`.

    `instants`: how many earlier ones a zone has, in place of the scope's ticks; 0 without zones. If
    time passes and there are none, `without` may say why. `phrases` describe the few values.
    """

    model: Model
    scope: Scope
    claims: Collection[str] | None
    starts: Sequence[Structure]
    missing: str | None
    phrases: tuple[str, ...]
    instants: int = 0
    without: str | None = None

    @property
    def zoned(self) -> bool:
        """Whether time is searched with zones."""
        return self.instants > 0

    def details(self, endless: bool = False) -> tuple[str, ...]:
        """Return what the scope does not say. `endless`: no zone ran out of instants."""
        if not self.zoned or self.model.clocks is None:
            return self.phrases
        kept = f"readings of up to {self.instants} instant{'s' * (self.instants != 1)}"
        clocks = "unrounded clocks" + " at steady rates" * bool(self.model.clocks.drift[0])
        return "any number of ticks" if endless else kept, clocks, *self.phrases

    def describe(self, model: Model, endless: bool = False) -> str:
        """Return the instance in words. `model` is the one that it was made from."""
        return ", ".join((with_range(model, self.scope).describe(model), *self.details(endless)))

    def bound(self, model: Model, narrowed: bool = False) -> str:
        """Say among which executions one is a shortest that a visit from one start found."""
        if narrowed:
            return f"with {self.describe(model)}, shorter ones may exist"
        others = "" if len(self.starts) == 1 else " from the same initial state"
        others += " with the selected ticks" * (has_ticks(model) and not self.zoned)
        return f"with {self.describe(model)}, no execution{others} has fewer steps"

    def zones(self, start: Structure) -> Zones:
        """Return the instance of one initial state with zones. Raises `TooLarge`."""
        return safety_zones(self.model, start, self.claims, self.instants)

    def native(
        self, start: Structure, limits: Limits, symmetric: bool = True, unoptimized: bool = True
    ) -> NativeVisit:
        """Return a visit by the native engine. Raises `NoCompiler`."""
        if self.without is not None:
            raise TooLarge(self.without)
        if self.zoned:
            return _ZoneVisit(self, start, limits, symmetric, unoptimized)
        return NativeVisit(
            self.model, start, self.claims, limits, symmetric, unoptimized=unoptimized
        )

    def timed(
        self, layout: Layout, steps: Sequence[tuple[int, int]], last: int | None, claim: str
    ) -> Trace | None:
        """Return the real execution of some steps with zones, if there is one.

        `steps`: numbers of actions, and the bits after each. `last`: where an assertion fails.
        """
        assert layout.zones is not None
        names = layout.zones.originals
        states = [
            Structure(
                state.carriers,
                {names[s]: rows for s, rows in state.relations.items() if s in names},
                {names[s]: table for s, table in state.functions.items()},
            )
            for state in (layout.start, *(layout.unpack(bits) for _, bits in steps))
        ]
        numbers = [number for number, _ in steps]
        if last is not None and all(p.name != claim for p in self.model.properties):
            numbers.append(last)
        actions = [self.model.actions[number] for number in numbers]
        return with_real_times(self.model, self.scope, actions, states, claim)


def searched(
    model: Model,
    scope: Scope,
    claims: Collection[str] | None,
    deadline: Deadline | None = None,
    reduced: bool = True,
) -> Searched:
    """Return an instance in which some claims, or all, are checked. Raises `OutOfTime`.

    Unless it is `reduced`, inputs take the whole range, and clocks have concrete readings.
    """
    if reduced and model.calls and has_ticks(model):
        model = with_named_fields(model)  # so that an answer or an argument can be a reading
    few = few_values(model, scope) if reduced else FewValues({}, {})

    def instance(zoned: bool) -> Searched:
        starts, missing = begin(model, scope, deadline=deadline, few=few, zoned=zoned)
        missing, phrases = lacking(missing, few.missing), tuple(few.describe())
        return Searched(few.impose(model), scope, claims, starts, missing, phrases)

    if not (reduced and has_ticks(model) and compiler()) or dict(scope.sizes).get(TICKS) == 0:
        return instance(False)
    sizes = dict(scope.sizes)
    instants = sizes.pop(TICKS, _TICKS)
    untimed = replace(scope, sizes=tuple(sizes.items()))
    found = replace(instance(True), scope=untimed, instants=instants)
    try:
        if any(found.zones(start).by_form for start in found.starts[:1]):
            return replace(found, missing=lacking(found.missing, _EQUAL_READINGS))
    except TooLarge as error:
        return replace(instance(False), without=str(error))
    return found


class _ZoneVisit(NativeVisit):
    """A visit of symbolic states. A violation for which there are no real times is only a doubt."""

    def __init__(
        self,
        instance: Searched,
        start: Structure,
        limits: Limits,
        symmetric: bool,
        unoptimized: bool,
    ) -> None:
        self._instance, zones = instance, instance.zones(start)
        super().__init__(
            instance.model,
            start,
            instance.claims,
            limits,
            symmetric,
            unoptimized=unoptimized,
            zones=zones,
        )

    def _traces(self, found: Collection[str]) -> Iterator[tuple[str, Trace | None]]:
        layout = self.program.layout
        for claim, hits in groupby(self.engine.hits, lambda hit: hit.claim):
            for hit in islice(hits, _TRIES):
                if claim not in found:
                    steps = list(self._path(hit.fingerprint))
                    yield claim, self._instance.timed(layout, steps, hit.action, claim)
