"""Whether the declaration explains the trials so far.

There are hundreds of trials, and many calls without an answer, which one search could not refute.
So each judge searches only a part of the history at a time, and says why that is enough.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Final, NamedTuple

from accordant_runtime.contract import Message, Role, clock_drift
from accordant_runtime.history.operation import Operation
from accordant_runtime.services.identity import stored_variables
from accordant_runtime.services.state_rows import Row, Rows, Stored, fill, rows_in
from accordant_runtime.types import within

from accordant.testing.adapters.arguments import Names, Supply
from accordant.testing.adapters.choices import Deadline
from accordant.testing.adapters.footprints import ABSENT, Footprint
from accordant.testing.adapters.history import OPTIONAL, OUTPUTS, STATE, Ordering, Unexplained
from accordant.testing.adapters.snapshots import Comparison, Snapshot
from accordant.testing.adapters.trials import Look, Made, Trial

_FIRST_TRY: Final = 50
"""A search that has a cheaper alternative gets one part in so many of the steps."""


class Finding(NamedTuple):
    """The calls of a trial are `unexplained`. `history` has them, with the looks at the place.

    `strays` are rows that have changed although no call concerns them, with both values.
    """

    trial: Trial
    unexplained: Unexplained
    history: Sequence[Operation] = ()
    strays: Sequence[tuple[Row, Any, Any]] = ()


class Basis(NamedTuple):
    """What all judges share: the `rows` at the start, and the limit of one search in `steps`."""

    comparison: Comparison
    rows: Rows
    has_outputs: bool
    steps: int

    def ordering(self, start: Role | None, **options: Any) -> Ordering:
        """Begin a search."""
        declaration = self.comparison.declaration
        return Ordering(declaration, start, has_outputs=self.has_outputs, **options)

    def readings(
        self, look: Look, rows: Rows, changed: Iterable[Row], outputs: Counter[Message]
    ) -> list[Operation]:
        """Return the calls that stand for a look. They overlap, as either may have come first."""
        results: dict[str, object] = {}
        if self.comparison.variables:
            results[STATE] = Snapshot(self.comparison, dict(rows), list(changed))
        if self.has_outputs:
            results[OUTPUTS] = tuple(outputs.elements())
        return [
            Operation(look.caller, name, (), look.invoked, look.responded, result)
            for name, result in results.items()
        ]


class NotSeparate(Exception):
    """A call may touch a row that does not belong to its trial."""


@dataclass(eq=False)
class _Part:
    """A trial's own history, and its own `rows` as last seen."""

    trial: Trial
    ordering: Ordering
    rows: Rows
    history: list[Operation] = field(default_factory=list)
    judged: int = 0


class SeparateJudge:
    """For calls that touch only rows, and make only outputs, with a value of their own trial.

    Such rows begin in their initial state, and no other trial's call touches them, even if it takes
    effect late. So the whole history has an order exactly if each trial has one. Every run that the
    searches make is watched, and `NotSeparate` is raised if one touches another row.
    """

    def __init__(self, basis: Basis, supply: Supply) -> None:
        comparison = basis.comparison
        self._basis = basis
        self._supply = supply
        self._initial = comparison.declaration.code()
        self._initial_rows = rows_in(comparison.declaration, self._initial, comparison.variables)
        self._parts: dict[Names, _Part] = {}
        self._unseen: dict[_Part, None] = {}

    def state(self) -> Role:
        """Return a state in which a new trial's calls behave as in the real one."""
        return self._initial

    def take(self, entries: Sequence[Made | Look]) -> Finding | None:
        """Judge what has happened since the last time."""
        if self._supply.has_repeated:
            raise NotSeparate
        parts: dict[_Part, None] = {}
        strays: list[Finding] = []
        for entry in entries:
            parts[part := self._part(entry.trial)] = None
            self._unseen[part] = None
            if isinstance(entry, Made):
                part.history.append(entry.call)
            else:
                if (stray := self._distribute(entry)) is not None:
                    strays.append(stray)
                parts.update(self._unseen)
                self._unseen = {}
        # The latest trial that has run is to blame for a change to the rows of an earlier one.
        for part in parts:
            found = part.ordering.extend(part.history[part.judged :], self._basis.steps)
            part.judged = len(part.history)
            if found is not None:
                rows = [row for stray in strays for row in stray.strays]
                return Finding(part.trial, found, part.history, rows)
        return strays[-1] if strays else None

    def shows_effect(self, operation: str) -> bool:
        """Whether some trial would be unexplained if an operation did nothing."""
        return any(
            self._basis.ordering(self._initial, inert=operation).extend(
                part.history, self._basis.steps
            )
            for part in self._parts.values()
            if any(call.name == operation for call in part.history)
        )

    def _part(self, trial: Trial) -> _Part:
        def watch(footprint: Footprint) -> None:
            owners = [*map(self._row_owner, footprint.rows), *map(self._owner, footprint.outputs)]
            if any(owner is not trial.names for owner in owners):
                raise NotSeparate

        if trial.names not in self._parts:
            ordering = self._basis.ordering(self._initial, watch=watch)
            self._parts[trial.names] = _Part(trial, ordering, dict(self._initial_rows))
        return self._parts[trial.names]

    def _distribute(self, look: Look) -> Finding | None:
        """Give each trial its share of a look. Return the changes that belong to none."""
        comparison = self._basis.comparison
        latest = self._part(look.trial)
        changed: dict[_Part, list[Row]] = defaultdict(list)
        outputs: dict[_Part, Counter[Message]] = defaultdict(Counter)
        strays = []
        for row, value in look.changes.items():
            if (part := self._owning(self._row_owner(row))) is not None:
                changed[part].append(row)
                _store(part.rows, row, value)
                continue
            before = comparison.value(row, self._basis.rows.get(row, ABSENT))
            if comparison.value(row, value) != before:
                strays.append((row, comparison.value(row, value), before))
        for output, number in look.outputs.items():
            outputs[self._owning(self._owner(output)) or latest][output] = number
        self._unseen.update(dict.fromkeys([*changed, *outputs]))
        for part in self._unseen:
            part.history += self._basis.readings(look, part.rows, changed[part], outputs[part])
        return Finding(look.trial, Unexplained((), ()), latest.history, strays) if strays else None

    def _owning(self, names: Names | None) -> _Part | None:
        return None if names is None else self._parts.get(names)

    def _row_owner(self, row: Row) -> Names | None:
        return self._supply.owner(self._basis.comparison.keys_of(row))

    def _owner(self, output: Message) -> Names | None:
        shape = self._basis.comparison.declaration.codec.types.of_class(type(output))
        return self._supply.owner(within(shape, output))


class _Window(NamedTuple):
    """A part of the history that begins in a known state, when some deadlines have `passed`."""

    start: Role
    passed: list[Deadline]
    calls: list[Operation]


class SharedJudge:
    """For calls that may touch the rows of any trial.

    The search starts again at each look that has shown the whole state. A call without an answer
    may take effect at any later time, also in a later window.

    A search that allows this to all the calls that the relay has cut would never end. So they are
    first taken to end with their trials, and then all but one of them. A violation rests on that
    only for trials that have settled, in which the server has closed the connection too. The cut
    calls of the others get all freedom first. A call for which that was needed keeps it.
    """

    def __init__(self, basis: Basis) -> None:
        declaration = basis.comparison.declaration
        self._basis = basis
        self._rows = dict(basis.rows)
        self._is_whole = tuple(basis.comparison.variables) == stored_variables(declaration)
        self._has_clock = clock_drift(declaration.module) is not None
        self._windows: list[_Window] = []
        self._trials: dict[int, Trial] = {}
        self._ends: dict[Trial, int] = {}
        self._unanswered: list[Operation] = []
        self._late: set[int] = set()
        self._begin([])

    def state(self) -> Role | None:
        """Return a state that the service can be in, unless that has unknown times."""
        window = self._windows[-1]
        if not window.calls:
            return window.start
        return None if self._has_clock else self._ordering.states[0]

    def take(self, entries: Sequence[Made | Look]) -> Finding | None:
        """Judge what has happened since the last time."""
        calls: list[Operation] = []
        for entry in entries:
            added = [entry.call] if isinstance(entry, Made) else self._readings(entry)
            calls += added
            for call in added:
                self._trials[call.invoked] = entry.trial
                end = max(self._ends.get(entry.trial, 0), call.responded or call.invoked + 1)
                self._ends[entry.trial] = end
            if isinstance(entry, Look):
                if finding := self._extend(calls):
                    return finding
                if self._is_whole and entry.is_instant:
                    self._begin(self._passed(added[0].result))
                calls = []
        return self._extend(calls) if calls else None

    def shows_effect(self, operation: str) -> bool:
        """Whether some window would be unexplained if an operation did nothing."""
        return any(
            self._basis.ordering(window.start, passed=window.passed, inert=operation).extend(
                window.calls, self._basis.steps // _FIRST_TRY + len(window.calls)
            )
            for window in self._windows
            if any(call.name == operation for call in window.calls)
        )

    def _readings(self, look: Look) -> list[Operation]:
        for row, value in look.changes.items():
            _store(self._rows, row, value)
        return self._basis.readings(look, self._rows, look.changes, look.outputs)

    def _passed(self, snapshot: Any) -> list[Deadline]:
        """The clock never goes back, so it is past the readings that the last window has stored."""
        if not self._has_clock:
            return []
        times = [snapshot.clock(state) for state in self._ordering.states]
        known = [] if None in times else [(0, min(times))]
        return known or self._windows[-1].passed

    def _begin(self, passed: list[Deadline]) -> None:
        declaration = self._basis.comparison.declaration
        stored = Stored(tuple(self._basis.comparison.variables), self._rows)
        start = fill(declaration, declaration.code(), stored)
        self._windows.append(_Window(start, passed, []))
        self._ordering = self._basis.ordering(start, passed=passed)

    def _extend(self, calls: Sequence[Operation]) -> Finding | None:
        operations = self._basis.comparison.declaration.operations
        window = self._windows[-1]
        window.calls.extend(calls)
        self._unanswered += [c for c in calls if c.pending and operations[c.name].changes]
        steps = self._basis.steps
        found = self._ordering.extend(calls, steps // _FIRST_TRY if self._unanswered else steps)
        if found is not None and self._unanswered:
            found = self._reconsider(self._trials[calls[-1].invoked])
        if found is None:
            return None
        trial = self._trials[min(found.calls or calls, key=lambda c: c.responded or 0).invoked]
        history = [call for call in window.calls if self._trials[call.invoked] is trial]
        return Finding(trial, found, history)

    def _reconsider(self, latest: Trial) -> Unexplained | None:
        """Search the window again, with the calls that may take effect late."""
        window = self._windows[-1]
        cut = [
            call
            for call in self._unanswered
            if (trial := self._trials[call.invoked]) is not latest
            and call.invoked in trial.cut - trial.abandoned
            and call.invoked not in self._late
        ]
        first: Unexplained | None = None
        starts = [call.invoked for call in reversed(cut)]
        for late in self._late_sets(starts):
            ended = set(starts) - late
            ordering = self._basis.ordering(window.start, passed=window.passed)
            found = ordering.extend(list(self._history(ended)), self._basis.steps)
            if found is None:
                self._ordering = ordering
                self._late |= late
                return None
            first = first or found
            if found.reason is not None:
                return replace(first, reason=found.reason)
        return first

    def _late_sets(self, starts: Sequence[int]) -> Iterator[set[int]]:
        """Yield the sets of cut calls that may take effect late, the cheapest searches first."""
        yield set()
        yield from ({start} for start in starts)
        if unsettled := {start for start in starts if not self._trials[start].is_settled}:
            yield unsettled
            yield from (unsettled | {start} for start in starts if start not in unsettled)

    def _history(self, ended: set[int]) -> Iterator[Operation]:
        """Yield the window's calls, of which some have `ended` with their trials."""
        calls = self._windows[-1].calls
        begin = min(call.invoked for call in calls)
        yield from (c for c in self._unanswered if c.invoked < begin and c.invoked not in ended)
        for call in calls:
            if call.pending and call.invoked in ended:
                end = self._ends[self._trials[call.invoked]]
                yield replace(call, responded=end, result=OPTIONAL)
            else:
                yield call


def _store(rows: Rows, row: Row, value: Any) -> None:
    if value is ABSENT:
        rows.pop(row, None)
    else:
        rows[row] = value
