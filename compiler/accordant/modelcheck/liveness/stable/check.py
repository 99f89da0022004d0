"""The verdict on an `eventually … when stable` in small instances.

The size of an ordered type bounds the values that are used before the network is stable. Afterwards
there are further ones, and `gaps` keeps them from running out. If the type is an argument of a
shared function, the further values belong to the instance, so that all such functions are tried.

Nodes start and recover only before the network is stable. So an instance in which one way to do so
lacks a value has none of the stable executions that follow it, and is left open.

Needed by benchmarks/broken/prevote_deadlock.accord.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace as changed
from functools import cache

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.finite.domains import Row, Structure, constants, new_positions
from accordant.model.clocks import TimerLayout
from accordant.model.system import Eventuality, Model, Received
from accordant.model.term import Sort, Symbol
from accordant.modelcheck.executions import ReplayError, take
from accordant.modelcheck.liveness.fairness import (
    CROWDED_LINK,
    FULL,
    Budget,
    Labelled,
    Reduction,
    Refusal,
    labelled,
    lack_cause,
    leaves_out_executions,
)
from accordant.modelcheck.liveness.graphs import (
    Instance,
    Path,
    can_shift_all,
    grown,
    lacking_at_first,
    period,
    raised_sorts,
    refutation,
    shiftable,
)
from accordant.modelcheck.liveness.new_values import Cycle, Execution, Retirement
from accordant.modelcheck.liveness.stable import zones
from accordant.modelcheck.liveness.stable.gaps import Gaps, reach
from accordant.modelcheck.liveness.stable.phases import (
    CROWDED,
    ENTRY,
    IS_NEW,
    IS_STABLE,
    QUIET,
    RISING,
    SUFFIX,
    Phases,
    early,
    echoing,
    punctual,
    rising,
    timer_event,
)
from accordant.modelcheck.liveness.stable.stall_search import Move, Stall, StallSearch
from accordant.modelcheck.liveness.stable.zones import Delay
from accordant.modelcheck.liveness.survey import Survey, Verdict
from accordant.modelcheck.sizes import OLDER, Scope, size_option
from accordant.native import Renewal, TooLarge
from accordant.verdict import (
    Cause,
    Endless,
    Explored,
    Faster,
    Possible,
    Reachable,
    Skipped,
    Step,
    Unknown,
)

_FURTHER = (3, 7)
"""Periods of further values beside a window: at first, and if they were not enough."""

_GROWTH = 25
"""By this factor an instance is expected to grow with further ordered or opaque values."""

_OPTIONAL, _PARTIAL = 4, 25
"""The limit on states is divided by these for the slower search of their second phase: in an
optional instance, and in one that is also incomplete."""

_REPETITIONS = 3
"""How often the evaluator takes a cycle, with ever greater values."""

_LOST = Unknown(
    "it reads the pending copies of a message that can be lost, and a lost copy stays pending; "
    "declare the message `reliable`, or state the goal without `pending`",
    cause=Cause.UNSUPPORTED,
)

_DRIFTING = Unknown(
    "a cycle may avoid the goal if the drift of clocks changes the order of timers; "
    "give the timers delays that differ by more than the drift",
    cause=Cause.UNCONFIRMED,
)


class StableNetwork(Survey):
    """The check of one claim in all small instances."""

    factor = 100  # a search costs more than the states do

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        deadline: Deadline,
        states: int,
        sizes: Mapping[str, int],
    ) -> None:
        plain = labelled(model, claim)
        self._claim, self._raised = claim, raised_sorts(plain)
        self._shifts = can_shift_all(plain)
        self._reaches = {sort: reach(model, claim, sort) for sort in shiftable(plain)}
        arguments = {sort for symbol in constants(model) for sort in symbol.arguments}
        self._arguments = arguments.intersection(self._raised)
        self._older = sizes.get(OLDER, 1)
        self._phases = Phases(model, claim, self._raised, Budget(claim, Scope(())), self._older)
        super().__init__(model, self._phases.labelled(), deadline, states, sizes, claim=claim)
        timers = punctual(model, claim)
        self._timers = {timer_event(model, claim, one.role, one.name): one for one in timers}
        self._further = _FURTHER[0]
        self._due, self._stable, self._comes = set[Scope](), set[Scope](), False
        self._blocked, self._down = False, set[Scope]()
        self._may_drift = False  # whether only drifted delays allow some cycle with new values

    def verdict(self) -> Verdict:
        """See `Survey`."""
        if self._phases.hides_loss:
            return _LOST
        verdict = super().verdict()
        return _DRIFTING if self._may_drift and isinstance(verdict, Possible) else verdict

    @leaves_out_executions("see `left_out.budgets`")
    def within(self, budget: Budget) -> Labelled:
        """See `Survey`."""
        return Phases(self.model, self._claim, self._raised, budget, self._older).labelled()

    def reductions(self) -> Iterator[Reduction]:
        """See `Survey`."""
        yield from super().reductions()
        yield from self._phases.bounds()

    def adjusted(self, scope: Scope) -> Scope:
        """See `Survey`. There are so many ordered values for every owner."""
        scope = super().adjusted(scope)
        positions = self.model.positions
        if positions is not None and positions.name not in self.sizes:
            sent = max((len(new_positions(self.model, a)) for a in rising(self.model)), default=0)
            scope = scope.resized(positions.name, max(sent, scope.size(positions.name)))
        sizes = {Sort(name): size for name, size in scope.sizes}
        for sort in (sort for sort in self._raised if sort.name not in self.sizes):
            owners = period(self.model, sort, sizes.__getitem__)
            more = _FURTHER[0] * (sort in self._arguments)
            scope = scope.resized(sort.name, 1 + (scope.size(sort.name) - 1 + more) * owners)
        return scope

    def prepared(self, start: Structure) -> Structure:
        """Return an initial state whose own ordered values are the early ones."""
        sizes = {role: len(start.carriers[role]) for role, _ in self.model.role_sorts()}
        own = {early(sort): frozenset((v,) for v in start.carriers[sort]) for sort in self._raised}
        for sort in self._raised:
            owners = period(self.model, sort, sizes.__getitem__)
            if sort in self._arguments:
                first = start.carriers[sort][: max(1, len(own[early(sort)]) - _FURTHER[0] * owners)]
                own[early(sort)] = frozenset((value,) for value in first)
                continue
            more = (self._further + self._reaches.get(sort, 0)) * owners
            start = grown(self.model, start, sort, more if sort in self.model.orders else more // 2)
        return changed(start, relations={**start.relations, **own})

    def scope(
        self, scope: Scope, needed: bool, until_open: bool = False, until_cut: bool = False
    ) -> Explored | Skipped | Reachable | Unknown:
        """Check an instance; again with more values if they run out."""
        roles = [role.name for role, _ in self.model.role_sorts()]
        fewer = (
            one.states
            for own, one in self.explored.items()
            if own.parameters == scope.parameters
            and all(own.size(r) == scope.size(r) for r in roles)
        )
        if not needed and (most := max(fewer, default=0)) * _GROWTH > self.states:
            return Skipped(
                scope.describe(self.model),
                f"fewer values already give {most:,} states",
                cause=Cause.STATES,
            )
        for self._further in _FURTHER:
            self.open.discard(scope)
            try:
                found = super().scope(scope, needed, until_cut=until_cut)
            except TooLarge as error:
                return Skipped(
                    scope.describe(self.model), str(error), self.states, cause=Cause.STATES
                )
            lacks = found.lacks if isinstance(found, Explored) and scope in self.open else ()
            if not any(sort.name in lacks for sort in self._raised):
                break
        return found

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        """See `Survey`."""
        marks, entry = instance.space.marks, instance.rows_of(ENTRY.symbol("can"))
        entries = [state for state, mark in enumerate(marks) if mark.can & entry]
        gaps, lacks, kinds = Gaps(instance, self._reaches), set[str](), set(marks)
        self._stable |= {scope} if entries else set()
        rows = list(instance.rows())
        drifted = self._drifted(instance)
        share = _PARTIAL if not instance.space.complete else _OPTIONAL
        limit = self.states if needed else self.states // share // len(rows) + 1
        for row in rows:
            number = instance.row_number(row)
            search = StallSearch(
                instance, entries, number, gaps, self._timers, limit, self.deadline
            )
            if stall := self._stall(search):
                return self._refuted(instance, scope, row, stall, _faster(search, stall))
            if drifted and search.livelock(drifted):
                return _DRIFTING
            if search.tuned is not None:
                return Unknown(
                    "a cycle ends only if a timer wins a race against a random delay, and whether "
                    f"it can may depend on the setting in the delay of `{search.tuned.name}`; "
                    "write that delay out, or make the timer win every time",
                    cause=Cause.UNCONFIRMED,
                )
            self._blocked |= search.is_blocked()
            goals = {mark.after >> number & 1 for mark in kinds if mark.before >> number & 1}
            self._due |= {scope} if goals else set()
            self.tested |= {scope} if entries and 0 in goals else set()
            self._comes |= search.comes if search.roots else 1 in goals
            if instance.space.complete and (missing := search.lacking(True, drifted)) is not None:
                required = search.lacking(False, drifted) if self._shifts else missing
                if required is not None:
                    self.open.add(scope)
                lacks |= self._lacks(instance, missing if required is None else required)
        events = (e for e in instance.asked.events if e.name.startswith(RISING))
        coming = sum(instance.rows_of(event.symbol("can")) for event in events)
        if instance.space.complete and (stuck := lacking_at_first(instance, coming, self.deadline)):
            self.open.add(scope)
            self._down.add(scope)
            lacks |= instance.lacking(stuck)
        return lacks

    def _stall(self, search: StallSearch) -> Stall | None:
        stall = search.standstill() or (search.exchange() if echoing(self.model) else None)
        return stall or search.livelock()

    def _drifted(self, instance: Instance) -> dict[TimerLayout, Delay]:
        """Return the real delays of the timers, if more than one clock may measure them."""
        roles = {timer.role for timer in self._timers.values()}
        clocks = sum(len(instance.start.carriers[role]) for role in roles)
        if self.rates is None or clocks < 2:
            return {}
        return {timer: zones.drifted(timer.delay, self.rates) for timer in self._timers.values()}

    def _lacks(self, instance: Instance, missing: int) -> set[str]:
        if missing & instance.rows_of(CROWDED.symbol("can")):
            return {CROWDED_LINK}
        positions = self.model.positions
        if positions is not None and missing & instance.rows_of(FULL.symbol("can")):
            return {positions.name}
        return instance.lacking(missing) if missing else {sort.name for sort in self._reaches}

    def held(self) -> Possible | None:
        """See `Survey`."""
        tested = not self._stable.isdisjoint(self.deciding) and self._comes
        if not tested or self._due.isdisjoint(self.deciding) or self._blocked or self._may_drift:
            return None
        return super().held()

    def conclude(self) -> Reachable | Unknown | None:
        """See `Survey`."""
        if self._stable.isdisjoint(self.explored):
            return self.untested("the network never becomes stable: some node cannot come up")
        if self._due.isdisjoint(self.explored):
            return self.untested("the premise never holds")
        if self.tested.isdisjoint(self.explored):
            return self.untested("the goal already holds wherever the premise does")
        if self._blocked:
            handlers = (one for one in self.model.actions if isinstance(one.trigger, Received))
            return Refusal(
                "an `assume` can keep a message in flight for ever, and then no timer fires on a "
                "stable network; use `require` in its handler, or leave out `when stable`",
                cause=Cause.UNSUPPORTED,
                span=next((span for handler in handlers for span in handler.assumed), None),
            )
        decided = {self.nodes(scope) for scope in self.deciding}
        required = {self.nodes(scope) for scope in self.required}
        for scope, explored in list(self.explored.items()):
            nodes = self.nodes(scope)
            if scope in self.open and nodes not in decided and (nodes in required or not decided):
                livelock = Unknown(
                    f"with {explored.sizes}, a stable execution needs another "
                    f"{' or '.join(explored.lacks)} before it reaches the goal, "
                    "so it may be a livelock",
                    cause=lack_cause(explored.lacks),
                )
                unknown = self._too_few(scope) if scope in self._down else livelock
                if found := self.unless_bounded(scope, unknown):
                    return found
                decided.add(nodes)
        return None if self._comes else self.untested("no stable execution reaches the goal")

    # --- what `new_values.Network` asks for ------------------------------------------------------

    def initial_states(self, scope: Scope) -> Sequence[Structure] | None:
        """See `new_values.Network`."""
        self._further = _FURTHER[0]
        return super().initial_states(scope)

    def adds_values(self, sort: Sort) -> bool:
        """See `new_values.Network`."""
        return sort in self._raised

    def offered(self, sorts: Collection[Sort]) -> list[Symbol]:
        """See `new_values.Network`."""
        return [early(sort) for sort in sorts if sort in self._raised]

    def restricted(self, instance: Instance, renewal: Renewal) -> Renewal:
        """See `new_values.Network`."""
        cells = instance.layout.cells
        stable, entry = (1 << cells[flag.symbol].start for flag in (IS_STABLE, IS_NEW))
        return changed(
            renewal,
            tested=renewal.tested | stable | entry,
            expected=renewal.expected | stable,
            needed=instance.rows_of(QUIET.symbol("can")),
        )

    def cycle(
        self, instance: Instance, row: Row, retirements: Mapping[int, Retirement]
    ) -> Cycle | None:
        """See `new_values.Network`. Renewals take the place of narrowed gaps."""
        entry = instance.rows_of(ENTRY.symbol("can"))
        entries = [state for state, mark in enumerate(instance.space.marks) if mark.can & entry]
        search = StallSearch(
            instance,
            entries,
            instance.row_number(row),
            Gaps(instance, {}),
            self._timers,
            self.states // _PARTIAL + 1,
            self.deadline,
            {number: retirement.events for number, retirement in retirements.items()},
        )
        if (stall := self._stall(search)) is None:
            drifted = self._drifted(instance)
            self._may_drift |= bool(drifted and search.livelock(drifted))
            return None
        first = instance.space.path_to(stall.entry)
        stem = [*first, *(move.step for move in stall.stem)]
        return Cycle(stem, [move.step for move in stall.cycle], len(first))

    def refutation(
        self, instance: Instance, scope: Scope, row: Row, execution: Execution
    ) -> Reachable | Unknown:
        """See `new_values.Network`."""
        prefix = _shortened(instance, list(execution.steps[: execution.due]))
        steps = _shown([*prefix, *execution.steps[execution.due :]])
        again = len(prefix) + execution.again - execution.due
        endless = Endless(again, again, raised=execution.raised, stable=True)
        start = execution.start
        return refutation(self.model, self._claim, instance, scope, row, steps, endless, start)

    # --- verdicts --------------------------------------------------------------------------------

    def _too_few(self, scope: Scope) -> Unknown:
        explored, larger = self.explored[scope], scope
        for sort in self._raised:
            larger = larger.resized(sort.name, 2 * scope.size(sort.name))
        return Unknown(
            f"with {explored.sizes}, a node needs another {' or '.join(explored.lacks)} "
            "to start or recover",
            size_option(self.model, larger, self.sizes),
            cause=lack_cause(explored.lacks),
        )

    def _refuted(
        self, instance: Instance, scope: Scope, row: Row, stall: Stall, faster: Faster | None
    ) -> Reachable | Unknown:
        """Return the lasso of a stall, once the evaluator has repeated its cycle."""
        stem = instance.space.path_to(stall.entry)
        raised = dict.fromkeys(gap.sort.name for move in stall.cycle for gap in move.narrowings)
        prefix = _shortened(instance, [*map(instance.step, stem)])
        evaluated = cache(instance.step)
        start, moves = self._path(instance, [*stall.stem, *list(stall.cycle) * _REPETITIONS])
        steps = list(prefix)
        for edge, names in moves:
            step = evaluated(edge)
            arguments = {v: names.get((v.sort, x), x) for v, x in step.arguments.items()}
            steps.append(Step(step.action, arguments))
        if _end(instance, start, steps) is None:
            raise ReplayError(f"the cycle that refutes {self._claim.name} does not repeat")
        again = len(prefix) + len(stall.stem)
        shown = _shown(steps[: again + len(stall.cycle)])
        endless = Endless(again, again, raised=tuple(raised), stable=True, faster=faster)
        return refutation(self.model, self._claim, instance, scope, row, shown, endless, start)

    def _path(self, instance: Instance, moves: Sequence[Move]) -> Path:
        """Return moves with the true names of their values, which narrowings have changed."""
        values = {sort: list(range(instance.layout.size(sort))) for sort in self._reaches}
        start, edges = instance.start, []
        for sort in values:
            more = sum(gap.period for move in moves for gap in move.narrowings if gap.sort == sort)
            start = grown(instance.asked.model, start, sort, more)
        for move in moves:
            names = {
                (sort, start.carriers[sort][own]): start.carriers[sort][true]
                for sort in values
                for own, true in enumerate(values[sort])
            }
            edges.append((move.step, names))
            for sort, low, high, turn in move.narrowings:
                old = values[sort]
                gap = range(old[low - 1] + 1, old[low - 1] + 1 + high - turn - low)
                more_values = range(old[-1] + 1, old[-1] + 1 + turn)
                values[sort] = [*old[:low], *gap, *old[high:], *more_values]
        return start, edges


def _shown(steps: Sequence[Step]) -> list[Step]:
    """Return steps of either phase under the names that their actions have in the spec."""
    return [
        Step(replace(step.action, name=step.action.name.removesuffix(SUFFIX)), step.arguments)
        for step in steps
    ]


def _end(instance: Instance, state: Structure, steps: Sequence[Step]) -> Structure | None:
    """Return the state after some steps; None if generated code would not take one of them."""
    for step in steps:
        taken = take(instance.asked.model, state, step)
        if taken is None or instance.priority.take(state, step.action, taken[0].arguments):
            return None
        state = instance.unlabelled(taken[1])
    return state


def _shortened(instance: Instance, steps: list[Step]) -> list[Step]:
    """Return a path to an entry without the steps that it does not need."""
    goal = _end(instance, instance.start, steps)
    assert goal is not None
    for number in reversed(range(len(steps))):
        fewer = [*steps[:number], *steps[number + 1 :]]
        end = _end(instance, instance.start, fewer)
        if end is not None and instance.layout.key(end) == instance.layout.key(goal):
            steps = fewer
    return steps


def _faster(search: StallSearch, stall: Stall) -> Faster | None:
    """Return a timer with which there would be no stall, were it much faster than the others."""
    for timer in stall.timers:
        others = [other for other in stall.timers if other != timer]
        if not others:
            break
        first = min(others, key=lambda other: other.delay)
        high = min(first.delay[0], timer.delay[1]) // 5
        if high and search.livelock({timer: ((high + 1) // 2, high)}) is None:
            return Faster(timer.name, timer.delay, first.name, first.delay, ((high + 1) // 2, high))
    return None
