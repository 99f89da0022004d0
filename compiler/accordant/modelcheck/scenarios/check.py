"""Scenarios: whether an execution fits what a spec says can happen.

The instance is small and known: the nodes that take part, and the values that are named. The
evaluator searches the derived `model` breadth first (see `stages`), so the first execution found is
a shortest one. That mostly takes milliseconds. After as much work as a compilation would cost, the
native engine takes over (see `native`), unless the model has ticks. Novelty search looks for any
execution (see `novelty`): before that if states are wide, and last if the scenario is open.

A scenario is impossible only after an exhaustive search. If an execution may only lack ordered
values (see `cutoff`), the search is repeated with more; if that stays so, it is `unknown`.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from math import inf

from msgspec import structs

from accordant.cache.hints import NO_HINTS, Hints
from accordant.deadline import Deadline, OutOfTime, allowance
from accordant.diagnostics import Span
from accordant.finite.domains import (
    Row,
    Structure,
    Value,
    collection_sorts,
    computed_sorts,
    constants,
    evaluate_condition,
    has_ticks,
)
from accordant.finite.reference import KINDS_WORK, has_few_steps, with_settings
from accordant.finite.steps import false_conjuncts, machine, with_earlier_answers
from accordant.model.system import (
    Action,
    Forged,
    GivenStep,
    Model,
    OpenSteps,
    Requested,
    Scenario,
    Started,
    TimedOut,
)
from accordant.model.term import (
    INT,
    Sort,
    Symbol,
    Term,
    conjuncts,
    free_variables,
    negation,
    symbols_of,
)
from accordant.model.text import show_condition, show_term
from accordant.modelcheck.bugs import has_wide_states
from accordant.modelcheck.executions import retimed, untimed
from accordant.modelcheck.instances import are_all, starts
from accordant.modelcheck.scenarios.model import END, ScenarioModel
from accordant.modelcheck.scenarios.native import seek
from accordant.modelcheck.scenarios.saved import SavedRun, followed, steps_of
from accordant.modelcheck.scenarios.stages import ScenarioVisit
from accordant.modelcheck.sizes import (
    Scope,
    SpareValues,
    drawn_sorts,
    fixed_constants,
    has_all_sets,
    instance,
    owners,
    quorum_sets,
)
from accordant.native import NoCompiler, Stop, compiler
from accordant.verdict import (
    Cause,
    Impossible,
    Reachable,
    ScenarioResult,
    Step,
    Trace,
    Unknown,
    has_cause,
)
lazy from accordant.modelcheck.explore import with_named_fields
lazy from accordant.modelcheck.scenarios.novelty import matching

_FURTHER = ((0, 0), (2, 0), (2, 2), (6, 6), (16, 16))
"""How many more values there are of each ordered sort than are likely to be needed, in turn.

The second number is that of counters. With them states grow fastest.
"""

_LATE = "out of time"

_NO_CALL = (
    "no such call is awaited that has neither run nor been delayed",
    "no such call is awaited that has run",
    "no such call is awaited",
    "no such call is awaited that has neither run nor been delayed",
    "no such call is delayed",
)
"""Why one of the `CallSite.requests` is not enabled."""

_OPEN_PARAMETERS = 12
"""With more of them, a step's false condition is not looked for, since that tries all values."""

_AGAIN = 0.75
"""The work of the evaluator in an instance, once a smaller one was seen whole."""

_ALONE = 1.0
"""The work after which the native engine is asked, which takes about as much to compile."""

_ALONE_IF_GIVEN = 4.0
"""The same if all steps are given. There are few states then, so the engine seldom helps."""

_SHARE = 0.6
"""How much of the work the engine has for an instance, if more values may help."""

_FURTHER_WORK = 10.0
"""The work of the engine in an instance, once a smaller one was seen whole."""

_FOLLOWING, _START_WORK = 2.0, 0.02
"""The work of following saved steps from each initial state in turn, and that of one state."""

_NOVELTY = 3.0
"""The work of novelty search, if the others have not decided the scenario."""


def decide(
    model: Model,
    scenario: Scenario,
    work: float,
    like: Trace | None = None,
    hints: Hints = NO_HINTS,
) -> ScenarioResult:
    """Return whether there is an execution that fits the scenario, with about so much `work`.

    If one `like` it is known, the search ends after the first instance with more ordered values.
    """
    plain = untimed(model, (_expected(model, scenario),))
    searched = plain or model
    actions = tuple(with_earlier_answers(searched.actions, action) for action in searched.actions)
    answering = structs.replace(searched, actions=actions)
    if model.calls and has_ticks(searched):  # an answer may be a time, which no range holds
        answering = with_named_fields(answering)
    verdict = _as_saved(answering, scenario, hints) or _searched(
        answering, scenario, work, like, hints
    )
    if isinstance(verdict, Reachable):
        verdict = structs.replace(verdict, trace=_own_steps(searched, verdict.trace))
        verdict = verdict if plain is None else retimed(model, verdict)
    return ScenarioResult(scenario, verdict)


def _as_saved(model: Model, scenario: Scenario, hints: Hints) -> Reachable | None:
    """Follow the steps of an earlier run. A violation is searched for, to show a short one."""
    for saved in (
        () if isinstance(scenario.expectation, str) else hints.recall(_key(scenario), SavedRun)
    ):
        search = _ScenarioSearch(model, scenario, allowance(_FOLLOWING), saved.all_kinds)
        if saved.further in _FURTHER and (found := search.again(saved)) is not None:
            hints.remember(_key(scenario), saved)
            return found
    return None


def _searched(
    model: Model, scenario: Scenario, work: float, like: Trace | None, hints: Hints
) -> Reachable | Impossible | Unknown:
    search = _ScenarioSearch(model, scenario, allowance(work))
    verdict = search.run(like)
    is_open = isinstance(verdict, Unknown) and verdict.cause is not Cause.TIME
    if is_open and _can_add_kinds(model, scenario):
        search = _ScenarioSearch(model, scenario, allowance(KINDS_WORK), all_kinds=True)
        verdict = verdict if isinstance(second := search.run(like), Unknown) else second
    if isinstance(verdict, Unknown) and like is None:
        search = _ScenarioSearch(model, scenario, allowance(min(work, _NOVELTY)))
        verdict = search.novel() or verdict
    if (saved := search.saved) is not None:
        check = _ScenarioSearch(model, scenario, allowance(_FOLLOWING), saved.all_kinds)
        if not hints.is_saved or check.again(saved) is not None:
            hints.remember(_key(scenario), saved)
    return verdict


def _key(scenario: Scenario) -> tuple[str, str]:
    return "scenario", scenario.name


def _can_add_kinds(model: Model, scenario: Scenario) -> bool:
    """Whether a second search would have more values of settings, and can afford them."""
    near = _integers(instance(model, scenario))
    wider = with_settings(model, near)
    return len(wider) > len(near) and has_few_steps(model, wider)


def _integers(carriers: Mapping[Sort, Sequence[Value]]) -> list[int]:
    return [value for value in carriers.get(INT, ()) if isinstance(value, int)]


def _own_steps(model: Model, trace: Trace) -> Trace:
    """Return an execution with the model's own actions, which lack the answers to earlier ones."""
    own = {action.name: action for action in model.actions}
    pairs = ((own[step.action.name], step.arguments) for step in trace.steps)
    steps = (Step(action, {p: given[p] for p in action.parameters}) for action, given in pairs)
    return structs.replace(trace, steps=tuple(steps))


def is_late(result: ScenarioResult) -> bool:
    """Whether more time may decide a scenario."""
    return has_cause(result.verdict, Cause.TIME)


def _expected(model: Model, scenario: Scenario) -> Term:
    expected = scenario.expectation
    if isinstance(expected, str):
        return negation(next(p.formula for p in model.properties if p.name == expected))
    return expected


def shown(model: Model, results: Sequence[ScenarioResult]) -> frozenset[str]:
    """Return the names of the actions that are enabled in some state of the executions found."""
    found: set[str] = set()
    states = (
        s for r in results if isinstance(r.verdict, Reachable) for s in r.verdict.trace.states
    )
    for state in states:
        found |= {
            action.name
            for action in model.actions
            if action.name not in found
            and any(True for _ in machine(model).enabled(action, state, {}))
        }
    return frozenset(found)


class _ScenarioSearch:
    def __init__(
        self,
        model: Model,
        scenario: Scenario,
        deadline: Deadline,
        all_kinds: bool = False,
    ) -> None:
        self.all_kinds = all_kinds  # see `scenario_carriers`
        self.model = model
        self.scenario = scenario
        self.deadline = deadline
        self.formula = _expected(model, scenario)
        self.derived = ScenarioModel(model, scenario, self.formula)
        self.spare: SpareValues | None = None
        self.furthest: Structure | None = None  # a state that got past the most lines
        self.tried = 0  # the last line whose steps may have been tried
        self.open_steps = 0  # no execution with so few open steps matches
        self.shortest = True  # whether it is known that none has fewer steps than the one found
        self.lacks_values = False  # whether more ordered values may help
        self.work_left = inf  # the evaluator's work in this instance
        self.described = ""
        self.further = _FURTHER[0]
        self.saved: SavedRun | None = None  # the execution that was found
        self._early_work = _NOVELTY / 2
        self.ordered = bool(model.orders)
        free = any(isinstance(step, OpenSteps) for step in scenario.steps)
        self.drawn = [sort.name for sort in drawn_sorts(model) if free]  # open steps may lack these

    def run(self, like: Trace | None = None) -> Reachable | Impossible | Unknown:
        """Search instances with more and more ordered values, as long as these may help."""
        late: Unknown | None = None
        answer: Unknown | None = None
        before: Mapping[Sort, Sequence[Value]] = {}
        for further in _FURTHER:
            carriers = instance(self.model, self.scenario, *further, all_kinds=self.all_kinds)
            if carriers == before:
                continue
            before, self.further = carriers, further
            try:
                found = self._within(carriers)
            except OutOfTime:
                late = late or self._late()
                if answer is not None or not self.ordered or self.deadline.remaining <= 0:
                    break
                continue
            if not isinstance(found, Unknown):
                return found
            answer = found
            if not (self.lacks_values or self.drawn):
                break
            known = {} if like is None else like.states[0].carriers
            if any(len(carriers[s]) > len(known[s]) for s in self.model.orders if s in known):
                break
            self.work_left = _AGAIN
            self.spare = self.spare or SpareValues(self.model, self._concerned(), self.formula)
        unknown = answer or late
        assert unknown is not None
        return unknown

    def novel(self) -> Reachable | None:
        """Return an execution that novelty search finds, with any integers and times."""
        self.further = _FURTHER[2]
        carriers = instance(self.model, self.scenario, *self.further)
        scope = self._scope(carriers)
        try:
            first = [] if self._numbers(scope) else [*self._starts(carriers)]
        except OutOfTime:
            return None
        if (found := matching(self.derived, scope, first, self.deadline.work_left)) is None:
            return None
        return self._any(found, scope)

    def again(self, saved: SavedRun) -> Reachable | None:
        """Return the execution with some steps, if it still matches."""
        carriers = instance(self.model, self.scenario, *saved.further, all_kinds=self.all_kinds)
        scope = self._scope(carriers)
        with suppress(OutOfTime):
            for start in () if self._numbers(scope) else self._starts(carriers):
                self.deadline.check(_START_WORK)
                if (found := followed(self.derived, start, saved.steps, self.deadline)) is not None:
                    return self._any(found, scope)
        return None

    def _any(self, found: Trace, scope: Scope) -> Reachable:
        shorter = f"a shorter execution may match {self.scenario.name}"
        return Reachable(
            self._name, self._projected(found), f"with {scope.describe(self.model)}, {shorter}"
        )

    def _scope(self, carriers: Mapping[Sort, Sequence[Value]]) -> Scope:
        sizes = tuple((d.sort.name, len(carriers[d.sort])) for d in self.model.sorts if d.atomic)
        return Scope(sizes, self.scenario.parameters)

    @property
    def _faulty(self) -> dict[Symbol, frozenset[Row]]:
        return {b.faulty: frozenset(self._forgers(b.role)) for b in self.model.byzantine}

    def _starts(self, carriers: Mapping[Sort, Sequence[Value]]) -> Iterator[Structure]:
        parameters, fixed = dict(self.scenario.parameters), fixed_constants(self.scenario)
        owned = owners(self.model, carriers)
        return starts(self.model, carriers, parameters, owned, self._faulty, self.deadline, fixed)

    def _projected(self, found: Trace) -> Trace:
        self.saved = SavedRun(steps_of(found), self.further, self.all_kinds)
        trace = self.derived.projected(found)
        return structs.replace(trace, parameters=self.scenario.parameters, named=True)

    def _late(self) -> Unknown:
        """Say how far a search has come that was not finished, and what makes it faster."""
        reached, lines = "", self.derived.lines
        if self.furthest is not None:
            line = self.derived.reached(self.furthest)
            span = self.scenario.end if line == len(lines) else lines[line].span
            reached = "" if span is None else f", and none so far gets past `{span.text}`"
        faster = "the search is faster if the scenario specifies more steps"
        if compiler() is None and not has_ticks(self.model):
            faster += ", or with a C compiler: `pip install ziglang`"
        tried = f"none with up to {self.open_steps} open steps, {self.described}{reached}"
        return Unknown(f"{_LATE}; {tried}; {faster}", cause=Cause.TIME)

    def _within(self, carriers: Mapping[Sort, Sequence[Value]]) -> Reachable | Impossible | Unknown:
        """Search one instance. Raises `OutOfTime`."""
        scope = self._scope(carriers)
        self.described = described = f"with {scope.describe(self.model)}"
        wrong = self._numbers(scope)
        if wrong is not None:
            return Impossible(self.scenario.span, wrong, described)
        self.furthest = None
        self.lacks_values = self.ordered if self.spare is None else not self.spare.applies
        parameters, faulty, fixed = (
            dict(scope.parameters),
            self._faulty,
            fixed_constants(self.scenario),
        )
        for start in self._starts(carriers):
            found = self._from(start, scope)
            if found is not None:
                trace = self._projected(found)
                return Reachable(self._name, trace, f"{described}, {self._minimality(trace)}")
        if self.furthest is None:
            return Unknown(
                f"no constants were found that satisfy the spec's assumptions, {described}",
                cause=Cause.FEW_VALUES,
            )
        span, reason = self._obstacle(self.furthest)
        doubts = list(self._doubts(carriers))
        computed = computed_sorts(self.model)
        settled = {s for s, rows in fixed.items() if len(rows) == len(carriers[s.arguments[0]])}
        free = (s for s in constants(self.model) if s.kind != "start" and s not in settled)
        unbounded = any(computed & {*s.arguments, s.result} for s in free)
        if unbounded or not are_all(self.model, carriers, parameters, faulty, self.deadline, fixed):
            doubts.append("other constants")
        if not doubts:
            return Impossible(span, reason, f"no such execution {described}")
        obstacle = "" if span is None else f"`{span.text}`: {reason}; "
        return Unknown(
            f"{obstacle}none {described}, but {' or '.join(doubts)} may help",
            cause=Cause.FEW_VALUES,
        )

    def _minimality(self, trace: Trace) -> str:
        """Say whether a shorter execution matches.

        Only selected ticks are searched, and some of them are not counted (see `stages`). Initial
        states after the first one with an execution are not searched at all.
        """
        name, start = self.scenario.name, ""
        if len(trace.steps) > len(self.derived.given):
            if has_ticks(self.model) or not self.shortest:
                return f"a shorter execution may match {name}"
            start = " from the same initial state" * bool(constants(self.model))
        return f"no execution{start} that matches {name} is shorter"

    def _doubts(self, carriers: Mapping[Sort, Sequence[Value]]) -> Iterator[str]:
        """Yield what an execution may need that the instance just searched did not allow."""
        ordered = [sort.name for sort in self.model.orders if sort != self.model.positions]
        if lacking := [*ordered * self.lacks_values, *self.drawn]:
            yield f"more values of {' and '.join(lacking)}"
        if self.lacks_values and self.model.positions is not None:
            yield "a greater link capacity"
        if has_ticks(self.model):
            yield "other amounts of time"
        if self.derived.has_open_inputs(self.tried, _integers(carriers)):
            yield "other inputs" if collection_sorts(self.model) else "other integers"
        if not has_all_sets(self.model, carriers):
            yield "messages with larger sets"

    def _concerned(self) -> Iterator[Action]:
        """Yield the actions that may be taken, and those that may take an event before them."""
        given = {a for s in self.scenario.steps if isinstance(s, GivenStep) for a in s.actions}
        given |= {handler.name for name in given for handler in self.derived.priority.earlier[name]}
        any_ = any(isinstance(step, OpenSteps) for step in self.scenario.steps)
        for action in self.model.actions:
            if any_ or action.name in given or isinstance(action.trigger, Started):
                yield action

    def _numbers(self, scope: Scope) -> str | None:
        """Return what the spec assumes of the numbers of nodes and is not so here, in words."""
        totals, parameters = dict(scope.sizes), dict(scope.parameters)
        for assumption in self.model.assumptions:
            if not evaluate_condition(assumption.condition, 0, totals, parameters):
                return f"the assumption {show_condition(assumption.condition)} does not hold"
        for quorum in self.model.quorums:
            if not quorum_sets(quorum, scope):
                return f"there is no {quorum.sort}: the set of all nodes is not a quorum"
        for byzantine in self.model.byzantine:
            count = len(self._forgers(byzantine.role))
            if not evaluate_condition(byzantine.limit, count, totals, parameters):
                who = f"{count} of {byzantine.role}"
                return f"{who} forge messages, more than may be faulty"
        return None

    def _forgers(self, role: Sort) -> set[Row]:
        """Return the faulty nodes: those that a given step has send what it likes."""
        return {
            (step.node.name,)
            for step in self.scenario.steps
            if isinstance(step, GivenStep)
            and step.node.sort == role
            and any(isinstance(self.derived.actions[name].trigger, Forged) for name in step.actions)
        }

    @property
    def _name(self) -> str:
        """What the execution shows: the property that it violates, or else the scenario."""
        expectation = self.scenario.expectation
        return expectation if isinstance(expectation, str) else self.scenario.name

    # --- the search ---------------------------------------------------------------------------

    def _from(self, start: Structure, scope: Scope) -> Trace | None:
        """Return a matching execution of the derived model, if there is one. Raises `OutOfTime`."""
        with closing(ScenarioVisit(self.derived, start, self.spare)) as visit:
            if compiler() is None:
                return self._evaluated(visit)
            alone = _ALONE if self.derived.open else _ALONE_IF_GIVEN
            with suppress(OutOfTime):
                return self._evaluated(visit, alone)
            self.deadline.check()
            if has_wide_states(self.model) and (found := self._early(start, scope)):
                return found
            if not has_ticks(self.model):
                with suppress(NoCompiler):
                    return self._compiled(visit)
            return self._evaluated(visit)

    def _early(self, start: Structure, scope: Scope) -> Trace | None:
        """Give novelty search its one turn before the exhaustive searches."""
        work, self._early_work = min(self._early_work, self.deadline.work_left), 0.0
        found = matching(self.derived, scope, [start], work) if work else None
        self.shortest = self.shortest and found is None
        return found

    def _evaluated(self, visit: ScenarioVisit, work: float = inf) -> Trace | None:
        """Continue the evaluator's search for so much work at most. Raises `OutOfTime`."""
        work, before = min(work, self.work_left), visit.work
        visit.deadline = self.deadline.after_work(work)
        visit.deadline.check()
        stop, broken = visit.run(inf)
        self.work_left -= visit.work - before
        self.open_steps = visit.open_steps
        self._note(visit.furthest)
        if self.spare is not None and not broken:
            used = {node.used for node in visit.nodes}
            self.lacks_values |= not all(self.spare.suffice(one, visit.start) for one in used)
        if stop is Stop.TIME:
            raise OutOfTime
        self.shortest = True
        return dict(broken).get(END)

    def _compiled(self, visit: ScenarioVisit) -> Trace | None:
        """Search with the native engine. Raises `NoCompiler`, or `OutOfTime`."""
        derived, visit.deadline = self.derived, self.deadline
        first, self.tried = visit.prefix(), len(derived.lines)
        work = self.deadline.work_left * (_SHARE if self.ordered else 1.0)
        limit = self.deadline.after_work(work if self.work_left == inf else _FURTHER_WORK)
        sought = seek(derived, first, limit, None if self.lacks_values else self.spare)
        given = sum(line >= derived.line(first.state) for line in derived.given)
        self.open_steps = max(self.open_steps, sought.depth - given)
        self.shortest = sought.shortest
        self._note(sought.furthest)
        if sought.found is not None:
            before = first.trace()
            states = (*before.states, *sought.found.states[1:])
            return Trace(states, (*before.steps, *sought.found.steps))
        if sought.doubtful:
            return self._evaluated(visit)  # it has no ranges, and checks each of these states
        self.lacks_values |= self.ordered and not sought.enough_values
        if not sought.whole:
            raise OutOfTime
        return None

    def _note(self, state: Structure) -> None:
        """Record how far an execution has come."""
        line = self.derived.reached(state)
        if self.furthest is None or line > self.derived.reached(self.furthest):
            self.furthest, self.tried = state, max(self.tried, line)

    # --- why there is none --------------------------------------------------------------------

    def _obstacle(self, state: Structure) -> tuple[Span | None, str]:
        """Return the place of the first line that is not possible, and what is in the way."""
        line, lines = self.derived.reached(state), self.derived.lines
        if line == len(lines):
            return self.scenario.end, "this does not hold after the preceding steps"
        span = lines[line].span
        left_open = (len(c.origin.parameters) - len(c.fixed) for c in self.derived.given[line])
        is_wide = max(left_open, default=0) > _OPEN_PARAMETERS
        if is_wide or any(isinstance(earlier, OpenSteps) for earlier in lines[:line]):
            return span, "this step is not enabled after the preceding steps"
        found: list[tuple[int, str]] = []
        for copy in self.derived.given[line]:
            false = false_conjuncts(machine(self.model), copy.origin, copy.known(state), state)
            if not false:
                return span, "this step is enabled only with values other than the given ones"
            found.append((len(false), _condition(self.model, copy.origin, false[0])))
        return span, min(found, key=lambda pair: pair[0])[1]


def _condition(model: Model, action: Action, false: Term) -> str:
    """Return a conjunct of a guard that is in the way, in the words of the spec."""
    timers = {*(t.armed for t in model.timers), *(model.clocks.deadlines if model.clocks else ())}
    if false in conjuncts(action.sets):
        return "the instance lacks the set that this step sends"
    if false in conjuncts(action.above) and any(s.kind == "pending" for s in symbols_of(false)):
        return "the link is full"
    if false not in conjuncts(action.assumption) and (
        any(symbol.kind == "pending" for symbol in symbols_of(false))
    ):
        return "no such message is in flight and next on its link"
    if any(symbol.kind == "sent" for symbol in symbols_of(false)):
        return "no such message was sent"
    span = dict(action.conditions).get(false)
    drawn = (v for c in action.choices if c.name in model.fresh_questions for v in c.variables)
    if span is None and not free_variables(false).isdisjoint(drawn):
        return "the value is not fresh"
    request = action.trigger.request if isinstance(action.trigger, Requested) else None
    for site in model.calls if request and false not in conjuncts(action.above) else ():
        if request in site.requests:  # nothing that the spec writes can refuse these
            return _NO_CALL[site.requests.index(request)]
    awaits = (s.result for s in symbols_of(false) if s.result in model.enums)
    if any(site.label in model.enums[sort] for sort in awaits for site in model.calls):
        return "the handler's task is still running"
    if (
        span is None
        and isinstance(action.trigger, TimedOut)
        and not timers.isdisjoint(symbols_of(false))
    ):
        return "the timer is not armed"
    if span is None or span == action.span:
        return f"false: {show_term(false)}"
    return f"`{span.text}` is false"
