"""Decides `possible`, the CTL property AG EF F, in small instances by backward reachability.

It is a branching-time property, so neither induction nor a search for a bad state decides it. The
whole state graph of an instance is built; if messages carry sets, the instance has all sets of its
elements. The states that can reach F are then found backwards from those that satisfy it (Edmund
Clarke, Allen Emerson, Design and Synthesis of Synchronization Skeletons Using Branching Time
Temporal Logic, 1981). Crashes do not count on that path, except for a role listed after `without`,
of which only crashes count. The other states are *stuck*, and the shortest execution to one is the
counterexample.

Of several handlers that accept an event only the first takes it, as in generated code (see
`HandlerPriority`). A state may be reached by any `pick`, but F only by those that code makes (see
`picks`).

**What is guaranteed.** "Fails" is certain for its instance, because states that were not expanded
count as reaching F. "Holds" is said only of instances that were explored completely. An instance
truncates ordered types, so a state is stuck only if it stays so with any number of greater values
(see `cutoff`), and likewise of fresh values and of those that callers name (see `named_values`).
If that cannot be decided, the verdict is unknown. So it is if a state of any instance or of the
deep search misses F with several further values, and is not shown to be stuck.
Nor is a state stuck if a step from it leaves the instance's ranges, or if other integers, lists or
maps as inputs might help. The claim does not pass if F holds in a state only for lack of a further
opaque value (see `used_up`).

A property that holds is checked again with lost messages (see `loss`). That can only add a warning.

Needed by tests/modelcheck/liveness/possible_pick.accord.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property

from msgspec.structs import replace

from accordant.cache import Cache
from accordant.deadline import Deadline, allowance, optional_time, uncounted
from accordant.finite import Unbounded, with_more_sets, with_more_values
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    compacted,
    computed_sorts,
    inputs,
    observed,
    setting_values,
    sorts_inside,
)
from accordant.finite.reference import evaluate, settled_inputs
from accordant.finite.runs import sweeps
from accordant.finite.steps import (
    Change,
    HandlerPriority,
    after_questions,
    event_inputs,
    machine,
)
from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import leaves
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Crashed, Forged, Model, Possibility
from accordant.model.term import INT, Sort, Symbol, Term, Var, symbols_of
from accordant.modelcheck import LIVENESS_STATES
from accordant.modelcheck.bugs import delayed_calls
from accordant.modelcheck.executions import untimed
from accordant.modelcheck.exercise import Branch
from accordant.modelcheck.instances import Keys
from accordant.modelcheck.liveness.fairness import (
    LOSS,
    NamedValues,
    Refusal,
    UsedUp,
    delays,
    depends_on_time,
    holders,
    in_use,
    looked_at,
    named,
    orders,
    other_pick,
    placed,
    recyclable,
    recycled,
    with_any_late_values,
    with_draws,
    with_endless_copies,
    with_loss,
    with_orders,
)
from accordant.modelcheck.liveness.graphs import (
    EXPANSION,
    Instance,
    says_more,
    second_model,
    second_work,
)
from accordant.modelcheck.liveness.survey import Prober, Survey, with_ticks
from accordant.modelcheck.sizes import NOTHING, Scope, SpareValues
from accordant.verdict import (
    Cause,
    PossibilityResult,
    Possible,
    Reachable,
    Step,
    Unknown,
)

_OPTIONAL = 1_000
"""States that the evaluator looks at in an optional instance, before the rest is left open."""

_FURTHER = 4_000
"""States visited to find out whether more values of the ordered sorts help a stuck state."""

_ROUNDS = (1, 2, 4, 8)
"""The numbers of further ordered values per owner that are tried for a stuck state."""

_SUSPECT = 2
"""The claim does not pass if a state misses its formula with so many further values."""

_MOST_UNDECIDED = 8
"""After this many stuck states stay undecided, no more are tried with further values."""

_WITH_LOSS = 20
"""Only instances within the limit on states divided by this are checked with lost messages."""


def decide_possible(
    model: Model,
    possibility: Possibility,
    work: float,
    cache: Cache | None = None,
    states: int = LIVENESS_STATES,
    sizes: Mapping[str, int] = {},
    branches: Mapping[str, Branch] = {},
    probe: Prober | None = None,
) -> PossibilityResult:
    """Return the verdict on a `possible`, with limits on `work` and on `states` per instance.

    `branches`, `probe`: see `Survey`. Raises `ReplayError` if the evaluator can't take the
    steps of an execution again.
    """
    first = _decide(model, possibility, work, cache, states, sizes, branches, probe)
    result = first
    if (wider := second_model(model, first.verdict)) is not None:
        second = _decide(
            wider, possibility, second_work(wider), cache, states, sizes, branches, probe
        )
        result = _more_telling(first, second)
    return PossibilityResult(possibility, placed(result.verdict, possibility), result.with_loss)


def _more_telling(first: PossibilityResult, second: PossibilityResult) -> PossibilityResult:
    if isinstance(second.with_loss, Unknown) and isinstance(first.with_loss, Possible | Reachable):
        return first
    return second if says_more(second.verdict, first.verdict) else first


def _decide(
    model: Model,
    possibility: Possibility,
    work: float,
    cache: Cache | None,
    states: int,
    sizes: Mapping[str, int],
    branches: Mapping[str, Branch],
    probe: Prober | None,
) -> PossibilityResult:
    picked = {symbol.arguments[0] for symbol in orders(model)}
    if not picked.isdisjoint(collection_sorts(model)):
        spans = (
            action.span
            for action in model.actions
            for choice in action.choices
            if choice.kind == "pick"
            and any(v.sort in collection_sorts(model) for v in choice.variables)
        )
        refusal = Refusal(
            "it is not known which of several lists or maps generated code picks; "
            "pick a key under which the list or map is stored",
            cause=Cause.UNSUPPORTED,
            span=next(filter(None, spans), None),
        )
        return PossibilityResult(possibility, refusal)
    plain = untimed(model, (possibility.formula,))
    if plain is None:
        return PossibilityResult(possibility, depends_on_time(model, possibility))
    plain, deadline = with_draws(compacted(plain)), allowance(work)
    first = _Reachability(plain, possibility, deadline, states, sizes)
    first.branches = branches
    first.probe = probe
    verdict = first.cached(cache, possibility)
    if not isinstance(verdict, Possible) or not (lossy := with_loss(plain, possibility.formula)):
        return PossibilityResult(possibility, with_ticks(model, verdict))
    survey = _WithLoss(lossy, possibility, deadline, max(1, states // 2), sizes)
    large = {one.sizes for one in verdict.instances if one.states > states // _WITH_LOSS}
    survey.shown, survey.omitted = plain, large | {one.sizes for one in verdict.skipped}
    with uncounted(), optional_time() as end:
        survey.deadline = end.after_work(deadline.work_left)
        warning = survey.cached(cache, possibility)
    return PossibilityResult(possibility, verdict, with_ticks(model, warning))


class _TooMany(Exception):
    """More than `_FURTHER` states follow a stuck one."""


class _Reachability(Survey):
    def __init__(
        self,
        model: Model,
        claim: Possibility,
        deadline: Deadline,
        states: int,
        sizes: Mapping[str, int],
        loose: Collection[Symbol] = (),
    ) -> None:
        self._loose = loose  # the delayed calls that land with any fresh values
        lasts = [counts(action, claim) for action in model.actions]
        self._plain = self.shown = model  # of which counterexamples are executions
        used = recyclable(model, (claim.formula,), ())
        kept = holders(model, symbols_of(claim.formula), (*used, *loose))
        self._in_use = in_use(model, kept)
        model = recycled(model, used, kept)
        super().__init__(model, looked_at(model, claim.formula, lasts), deadline, states, sizes)
        self.possibility = claim
        self._always_tried = set(setting_values(model))  # the integers that every instance has
        self._first_undecided: int | None = None  # a state that may be stuck
        self._suspect: int | None = None  # one that several further values have not helped
        self._is_suspect = False  # whether that is so of the last one that was tried
        self._further = 0  # the named values with which the last one was tried
        self._undecided = 0  # stuck states of the instance that more values may help
        self._effort = 0.0  # states that the evaluator may still look at

    def prepared(self, start: Structure) -> Structure:
        return with_orders(self.model, start)

    def check(
        self, instance: Instance, scope: Scope, needed: bool
    ) -> Reachable | Unknown | set[str]:
        self._undecided, self._effort = 0, float("inf") if needed else _OPTIONAL
        if not all(mark.before for mark in instance.space.marks):
            self.tested.add(scope)
        stuck, searched = self._stuck(instance), instance.describe(scope.describe(self.model))
        if stuck is not None:
            trace = instance.trace(self.shown, self._steps(instance, stuck))
            if instance.space.complete and not self._undecided and not instance.cut_states():
                searched += ", no execution to such a state is shorter"
            if self._further:
                names = " and ".join(sort.name for sort in self.named.sorts)
                searched += f"; up to {self._further} further values of {names} do not help"
            trace = replace(trace, parameters=scope.parameters)
            return Reachable(self.possibility.name, trace, searched)
        if self._suspect is not None:
            self.doubt = self.doubt or self._unknown(instance, self._suspect, searched)
        if not self._undecided or not instance.space.complete:
            return set()
        self.open.add(scope)
        if not needed:
            return self._lacks()
        return self._unknown(instance, self._first_undecided or 0, searched)

    def _lacks(self) -> set[str]:
        """Return the names of the types of which further values may help."""
        computed = computed_sorts(self.model)
        further = [d.sort for d in self.model.sorts if d.truncated and d.sort not in computed]
        further += [v.sort for action in self.helping for v in inputs(action, computed - {INT})]
        further += [*(value.sort for value in self._in_use), *self.named.sorts]
        integers = INT in sorts_inside(self.model, *self.lacking)
        return {sort.name for sort in further} | ({"integer"} if integers else set())

    def _unknown(self, instance: Instance, state: int, searched: str) -> Unknown:
        """Return the verdict on a state that may be stuck."""
        steps, lacks = self._steps(instance, state), self._lacks()
        where = (
            f"after {', '.join(named(self.model, s.action) for s in steps)}"
            if steps
            else "from the start"
        )
        return Unknown(
            f"the result depends on values outside the instance, {searched}: {where} the goal is "
            f"unreachable there, and it is not known whether another {' or '.join(sorted(lacks))} "
            "would help; follow these steps with `accordant step`, or state the claim with "
            "`eventually`, which also finds livelocks",
            cause=Cause.UNCONFIRMED,
        )

    def is_stuck(self, instance: Instance, row: Row) -> bool:
        self._undecided = 0
        self._effort = _OPTIONAL
        return self._stuck(instance) is not None or self._suspect is not None

    def conclude(self) -> Unknown | None:
        if self.deciding:
            return None
        if self.tested.isdisjoint(self.explored):
            return self.untested("the formula holds in every state")
        return Unknown(
            "every instance in which the formula is ever false is left open", cause=Cause.FEW_VALUES
        )

    def _steps(self, instance: Instance, state: int) -> list[Step]:
        """Return a shortest path. It needs no loss: a message that is not lost need not arrive."""
        steps = map(instance.step, instance.space.path_to(state))
        return [step for step in steps if step.action.name != LOSS]

    def _stuck(self, instance: Instance) -> int | None:
        """Return the first state from which the formula is certainly unreachable, if any."""
        space = instance.space
        self._first_undecided = self._suspect = None
        good = bytearray(len(space.states))
        space.spread(good, range(len(space.marks), len(good)))  # unexpanded, so they may reach it
        space.spread(good, instance.cut_states())
        space.spread(good, range(instance.partial))
        holding = [state for state, mark in enumerate(space.marks) if mark.before]
        if not (self._used_up.sorts or speaks_of_all(self.model, self.possibility.formula)):
            space.spread(good, holding)
        # The last states first: what helps them helps the many that lead to them.
        for state in (state for state in reversed(holding) if not good[state]):
            self.deadline.check(EXPANSION)
            self._effort -= 1
            self._undecided += self._effort < 0
            if self._effort < 0 or self._is_goal(instance.state(self.model, state)):
                space.spread(good, [state])
        last = len(good)
        while (last := good.rfind(0, 0, last)) >= 0:
            if self._is_stuck(instance, last, good):
                earlier = (s for s in range(last) if not good[s])
                return next((s for s in earlier if self._is_stuck(instance, s, good)), last)
        return None

    def _is_goal(self, state: Structure) -> bool:
        """Whether the formula holds. If a further opaque value may undo that, note the doubt."""
        if not self.certainly(state):
            return False
        self.doubt = self.doubt or self._used_up.doubt(state)
        return True

    def _is_stuck(self, instance: Instance, state: int, good: bytearray) -> bool:
        """Whether more values do not help; else mark the state as good."""
        if not (self.model.orders or self.lacking or self._in_use or self.named.sorts):
            return True
        escapes, self._is_suspect = None, False
        if not self.lacking and self._undecided < _MOST_UNDECIDED and self._effort > 0:
            stuck = instance.state(self.model, state)
            if self.relaxed is not None and self.relaxed._escapes_with_more(stuck) is False:
                self._further = self.relaxed._further
                return True
            escapes = self._escapes_with_more(stuck)
        if escapes is False:
            return True
        self._undecided += escapes is None
        if escapes is None and self._first_undecided is None:
            self._first_undecided = state
        if escapes is None and self._is_suspect:
            self._suspect = state
        instance.space.spread(good, [state])
        return False

    def _escapes_with_more(self, state: Structure) -> bool | None:
        """Whether more values help; None if that is undecided."""
        if self.reads_swept_ghost:
            return None
        escapes: bool | None = False
        more = state
        if self.model.orders or self._in_use:
            escapes, more = self._escapes_with_raised(state)
        were_added = {value.sort for value in self._in_use}.issuperset(self.named.sorts)
        if escapes or not self.named.sorts or (escapes is None and were_added):
            return escapes
        with_named, tried = self.named.escapes(more, self._is_goal, self._successors)
        self._further = tried
        self._is_suspect = tried >= _SUSPECT and (self._is_suspect or escapes is False)
        return escapes if with_named is False else with_named

    def _escapes_with_raised(self, state: Structure) -> tuple[bool | None, Structure]:
        """Whether more ordered and fresh values help, and the state with those that were tried."""
        tried = state
        first = {d.sort: len(state.carriers[d.sort]) for d in self.model.sorts}
        drawn = [value.sort for value in self._in_use]
        for rounds in _ROUNDS:
            more = with_more_sets(self.model, with_more_values(self.model, state, rounds, drawn))
            if more is None:
                break
            more = with_orders(self.model, more)
            try:
                escapes = self._escapes(more, first, self.other_picks[True])
                # The cutoff argument needs steps that may pick any greater value.
                if escapes is False and self.other_picks[True] != self.other_picks[False]:
                    escapes = self._escapes(more, first, self.other_picks[False])
                    escapes = None if escapes else escapes
            except _TooMany:
                break
            if escapes is not None:
                return escapes, more
            tried, self._is_suspect = more, rounds >= _SUSPECT
        return None, tried

    def _escapes(
        self, start: Structure, first: Mapping[Sort, int], excluded: Mapping[str, Term]
    ) -> bool | None:
        """Whether the formula can be reached from a state; None if further values may help.

        `first`: the place of the first value of an ordered sort that was added to those of the
        instance. `excluded`: by action, the steps that do not count.
        """
        keys = Keys(self.model)
        seen = {(keys(start), NOTHING)}
        reached = [(start, NOTHING)]
        lacks_values = False
        for state, used in reached:
            if self._is_goal(state):
                return True
            lacks_values = lacks_values or not (
                self.spare.suffice(used, state, first) and self._can_draw(state)
            )
            for arguments, after, changes in self._taken(state, self.helping, excluded):
                now = self.spare.after(used, arguments, changes)
                if (keys(after), now) in seen:
                    continue
                if len(reached) >= _FURTHER:
                    raise _TooMany
                seen.add((keys(after), now))
                reached.append((after, now))
        return None if lacks_values else False

    def _taken(
        self, state: Structure, actions: Iterable[Action], excluded: Mapping[str, Term]
    ) -> Iterator[tuple[Mapping[Var, Value], Structure, Mapping[Symbol, Change]]]:
        """Yield the arguments of each step that counts, the state after it, and its changes."""
        self.deadline.check(EXPANSION)
        self._effort -= 1
        machine_ = machine(self.model)
        for action in actions:
            for arguments in machine_.enabled(action, state, {}):
                other = evaluate(excluded[action.name], state, arguments)
                if not (other or self.priority.take(state, action, arguments)):
                    row = tuple(arguments[parameter] for parameter in action.parameters)
                    yield arguments, *machine_.updates(action).apply(state, row)

    def _successors(self, state: Structure) -> Iterator[Structure]:
        steps = self._taken(state, self.contributing, self.other_picks[True])
        return (after for _, after, changes in steps if changes)

    def _can_draw(self, state: Structure) -> bool:
        """Whether a state has unused values for any step. More of them would change nothing."""
        for value, taken in self._in_use.items():
            free = sum(not evaluate(taken, state, {value: x}) for x in state.carriers[value.sort])
            for action in self.contributing:
                count = sum(v.sort == value.sort for v in action.fresh)
                given = sum(v.sort == value.sort for v in event_inputs(action))
                if (count or not action.changed.isdisjoint(self._loose)) and free < count + given:
                    return False
        return True

    @cached_property
    def relaxed(self) -> _Reachability | None:
        """The same question without the backlog of links and delayed calls, which retries fill."""
        model, claim = self._plain, self.possibility
        drawn, read = {value.sort for value in self._in_use}, symbols_of(claim.formula)
        late = {s for _, _, s in delays(model) if s not in read and drawn & {*s.arguments}}
        if model.positions is not None and not observed(model, (claim.formula,)):
            model = with_endless_copies(model)
        elif not late:
            return None
        model = with_any_late_values(model, late)
        return _Reachability(model, claim, self.deadline, self.states, self.sizes, late)

    @cached_property
    def other_picks(self) -> dict[bool, dict[str, Term]]:
        """`other_pick` of each action, with and without `fresh`."""
        return {f: {a.name: other_pick(a, f) for a in self.helping} for f in (True, False)}

    @cached_property
    def certainly(self) -> Unbounded:
        """The formula, to be evaluated in any state."""
        return Unbounded(self.model, self.possibility.formula, more_opaque=False)

    @cached_property
    def _used_up(self) -> UsedUp:
        return UsedUp(self.model, self.possibility.formula)

    @cached_property
    def named(self) -> NamedValues:
        """The opaque values that callers can name on the paths to the formula."""
        rivals = (rival for one in self.contributing for rival in self.priority.earlier[one.name])
        return NamedValues(self.model, [*self.contributing, *rivals], self.possibility.formula)

    @cached_property
    def priority(self) -> HandlerPriority:
        """The handlers that take an event before others."""
        return HandlerPriority(self.model)

    @cached_property
    def helping(self) -> tuple[Action, ...]:
        """The actions by which the formula may be reached."""
        actions = self.model.actions
        return tuple(after_questions(actions, a) for a in actions if counts(a, self.possibility))

    @cached_property
    def contributing(self) -> list[Action]:
        """The helping actions that change what the formula depends on. A path needs no others."""
        read, found = set(symbols_of(self.possibility.formula)), list[Action]()
        while more := [a for a in self.helping if a not in found and a.changed & read]:
            found += more
            for one in (*more, *(rival for a in more for rival in self.priority.earlier[a.name])):
                terms = (*(c.formula for c in one.contents), *(u.value for u in one.updates))
                read.update(*map(symbols_of, one.unfolded(one.guard, *terms)))
        return found

    @cached_property
    def lacking(self) -> set[Sort]:
        """The computed sorts of which helping steps can choose or send values outside the range."""
        sets = (leaves(declaration.element) for declaration in self.model.sorts_of(SetSort))
        computed = computed_sorts(self.model)
        chosen = {
            variable.sort
            for action in self.helping
            for variable in set(inputs(action, computed))
            - settled_inputs(self.model, action, self._always_tried)
        }
        return chosen | {INT for columns in sets if INT in columns}

    @cached_property
    def reads_swept_ghost(self) -> bool:
        """Whether the paths to the formula read a ghost that a step assigns at all values at once.

        A state does not show what that ghost is at the values that the instance lacks. A relaxed
        model sweeps its delayed calls, but the real ones have only values that a step has used.
        """
        swept = frozenset(sweeps(self.model)).difference(delayed_calls(self.model))
        terms = [self.possibility.formula]
        for action in self.helping:
            terms += [action.guard, *(content.formula for content in action.contents)]
            terms += [update.value for update in action.updates if update.symbol not in swept]
        return any(symbols_of(term) & swept for term in terms)

    @cached_property
    def spare(self) -> SpareValues:
        """The spare ordered values on the paths to the formula."""
        return SpareValues(self.model, self.helping, self.possibility.formula)


class _WithLoss(_Reachability):
    omitted: Collection[str] = ()  # instances, as they are described
    none = "the instances are too large; raise --liveness-states"

    def plan(self) -> Iterator[tuple[bool, Scope]]:
        """No instance is required: the search for a warning continues past an undecided one."""
        return ((False, s) for _, s in super().plan() if s.describe(self.shown) not in self.omitted)

    def conclude(self) -> None:
        """The report says how many instances were checked."""


def counts(action: Action, possibility: Possibility) -> bool:
    """Whether a step may be on a path to the formula.

    A node of a role listed after `without` may only crash. Forged messages cannot be relied on.
    """
    if isinstance(action.trigger, Forged):
        return False
    return isinstance(action.trigger, Crashed) == (action.role in possibility.without)


def speaks_of_all(model: Model, term: Term) -> bool:
    """Whether a formula quantifies over a sort that an instance truncates."""
    bound = {variable.sort for variable in bound_variables(term)}
    return any(d.truncated and d.sort in bound - computed_sorts(model) for d in model.sorts)
