"""Whether a lasso is fair, by the reference evaluator; `confirm` checks that it is an execution.

This follows the list of assumptions in docs/reference/specs/language.md, and uses neither the
labels of `fairness` nor `Action.takers`. It reads the guards of the spec's own model, in states
that have further ordered and fresh values and more room on links. Integers and lists have no bounds
in the evaluator, and every set exists. So a step that only lacks a value in the instance is enabled
here. The values of a fair request cannot be listed if their type is unbounded, so the solver
decides about those. A fair request can also name opaque values that the instance lacks.

A loop may repeat with new values each time, and a lasso shows one repetition. Events that differ
only in such *moving* values are therefore alike: if the loop serves one, a later repetition may
serve the others. That it does is checked where such loops are found, in `livelock` and
`new_values.replay`. Whether time passes, and in which order timers fire on a stable network, is not
checked here.
"""

from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial

from msgspec import structs

from accordant.finite import (
    endless_opaque,
    with_more_sets,
    with_more_values,
    with_opaque_values,
)
from accordant.finite.domains import Row, Structure, Value, has_ticks
from accordant.finite.reference import carrier, environments, evaluate
from accordant.finite.runs import sweeps
from accordant.finite.steps import event_fields, event_inputs, event_key
from accordant.model.answers import answers_in, may_decline
from accordant.model.system import (
    Action,
    Crashed,
    Elements,
    Eventuality,
    Forged,
    LinkLayout,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Ticked,
    TimedOut,
    TimerLayout,
    Update,
)
from accordant.model.term import (
    INT,
    TRUE,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    implication,
)
from accordant.modelcheck.exercise import influence_on
from accordant.modelcheck.liveness.fairness import deliveries, link_of, phase_is, stays_up
from accordant.modelcheck.liveness.graphs import neighbour_count
from accordant.modelcheck.liveness.new_values.families import sorts_in, unbounded_sorts
from accordant.modelcheck.sizes import drawn_sorts
from accordant.verdict import Reachable
lazy from accordant.modelcheck.liveness.new_values.omitted_requests import (
    FairRequest,
    Moment,
    Omitted,
)

type _Known = Mapping[Var, Value]


def unfairness(model: Model, claim: Eventuality, lasso: Reachable) -> str | None:
    """Return in words why a lasso of a model is not fair; None if it is."""
    return next(_Lasso(model, claim, lasso).flaws(), None)


def omitted_integers(model: Model, claim: Eventuality, lasso: Reachable) -> tuple[int, ...]:
    """Return integers whose absence from the instance may be what makes a lasso unfair."""
    return tuple(_Lasso(model, claim, lasso).omitted_integers())


def _rows(variables: Sequence[Var], formula: Term, state: Structure, known: _Known) -> set[Row]:
    """Return the values of some variables for which a formula holds."""
    cases = environments(Quantified("exists", tuple(variables), formula), state, known, pruned=True)
    return {tuple(case[v] for v in variables) for case in cases if evaluate(formula, state, case)}


def _added(updates: Iterable[Update], symbol: Symbol, state: Structure, known: _Known) -> set[Row]:
    """Return the rows that a step puts into a relation, whether they were there or not."""
    emptied = replace(state, relations={**state.relations, symbol: frozenset()})
    own = (update for update in updates if update.symbol == symbol)
    return {row for update in own for row in _rows(update.formals, update.value, emptied, known)}


def _closed(action: Action, parts: Iterable[Term], given: Collection[Var]) -> Term:
    """Return that some values of the parameters that are not `given` satisfy the `parts`."""
    body = list(parts)
    read = set[Var]().union(*map(free_variables, body))
    for content in reversed(action.contents):
        if not read.isdisjoint(content.variables):
            there = (
                TRUE if content.value is not None else exists(content.variables, content.formula)
            )
            body.append(implication(there, content.formula))
            read |= free_variables(content.formula)
    hidden = [v for v in action.parameters if v in read and v not in given]
    plain = [part for part in body if free_variables(part).isdisjoint(hidden)]
    others = conjunction(part for part in body if part not in plain)
    return conjunction((*plain, exists(hidden, others)))


def _tested(action: Action) -> list[Term]:
    """Return the conjuncts of a guard that say whether a handler accepts its event."""
    assumed = conjuncts(action.assumption)
    return [part for part in conjuncts(action.enabling) if part not in assumed]


def _event(action: Action) -> tuple[Var, ...]:
    return action.node, *event_inputs(action)


def _request(action: Action) -> str | None:
    return action.trigger.request if isinstance(action.trigger, Requested) else None


def _call(action: Action, fields: int) -> tuple[Var, ...]:
    """Return the parameters for the caller, and for the first fields, of the end of a call."""
    given = event_fields(action)[:fields]
    return action.node, *(v for field in given for v in (field.present, *field.variables) if v)


class _Lasso:
    """The checks of one lasso. States and steps go by their numbers in the trace."""

    def __init__(self, model: Model, claim: Eventuality, lasso: Reachable) -> None:
        endless = lasso.endless
        assert endless is not None
        self._model = model
        self._claim = claim
        self._states = lasso.trace.states
        self._steps = lasso.trace.steps
        self._first = endless.again
        self._loop = range(endless.again, len(self._steps))
        self._loop_states = range(endless.again, len(self._states))
        self._stable = endless.stable
        self._larger: dict[tuple[int, int], Structure] = {}
        self._handlers: dict[Hashable, list[Action]] = {}
        for action in model.actions:
            if not action.raises and not isinstance(action.trigger, Forged | Ticked | Crashed):
                self._handlers.setdefault((action.role, event_key(action)), []).append(action)
        self._named = [  # one for each further value that a fair request can name
            sort
            for handler, *_ in self._handlers.values()
            if _request(handler) in claim.fair
            for variable in event_inputs(handler)
            for sort in sorts_in(model, variable.sort)
            if sort in endless_opaque(model)
        ]
        moving = {*map(Sort, endless.raised)}
        self._raised = self._holding(moving)
        if has_ticks(model):
            moving.add(INT)
        self._moving = self._holding(moving)

    def flaws(self) -> Iterator[str]:
        """Yield the fairness conditions that the lasso does not meet."""
        if any(isinstance(self._steps[n].action.trigger, Crashed) for n in self._loop):
            yield "nodes crash for ever"
        yield from self._passed_over()
        if self._lets_time_pass():
            for timer in self._model.timers:
                yield from self._timer(timer)
        for handlers in self._handlers.values():
            match handlers[0].trigger:
                case Started() | Recovered():
                    yield from self._coming_up(handlers)
                case Requested(request=name) if name in self._claim.fair:
                    yield from self._fair_request(name, handlers)
                case Received(message=name):
                    yield from self._message(name, handlers)
                case _:
                    pass
        yield from self._calls()
        yield from self._questions()

    # --- the unbounded model ---------------------------------------------------------------------

    def _holding(self, sorts: Collection[Sort]) -> set[Sort]:
        """Return some sorts, and those of the lists, maps and sets that can hold their values."""
        every = (declaration.sort for declaration in self._model.sorts)
        return {s for s in every if any(inner in sorts for inner in sorts_in(self._model, s))}

    def _with_values(self, state: int, further: int = 0) -> Structure:
        """Return a state with values for the fields of an event, and `further` ones above them."""
        if (state, further) not in self._larger:
            drawn = list(drawn_sorts(self._model))
            larger = with_more_values(self._model, self._with_named(state), 1 + further, drawn)
            self._larger[state, further] = larger
        return self._larger[state, further]

    def _with_named(self, state: int) -> Structure:
        """Return a state with the opaque values that a fair request can name for the first time."""
        larger = with_opaque_values(self._model, self._states[state], self._named)
        return (with_more_sets(self._model, larger) if self._named else None) or larger

    def _holds(self, action: Action, parts: Iterable[Term], state: int, known: _Known) -> bool:
        """Whether conditions of an action can be met, given all the values that it may need."""
        model = self._model
        terms = action.unfolded(action.guard)
        neighbours = (neighbour_count(model, terms, sort) for sort in model.counters)
        draws = sum(choice.name in model.fresh_questions for choice in action.choices)
        larger = self._with_values(state, max(len(action.fresh), draws, *neighbours))
        return bool(evaluate(_closed(action, parts, known), larger, known))

    def _is_enabled(self, action: Action, state: int, known: _Known) -> bool:
        """Whether a step is possible, and needs no answer that the application may withhold."""
        awaited = answers_in(action, action.assumption).difference(self._model.fresh_questions)
        if not awaited.issubset(self._claim.fair):
            return False
        return self._holds(action, conjuncts(action.enabling), state, known)

    def _accepting(
        self, handlers: Iterable[tuple[Action, _Known]], state: int
    ) -> tuple[Action, _Known] | None:
        """Return the first handler that may accept an event, with the values of its parameters."""
        accepting = (one for one in handlers if self._holds(one[0], _tested(one[0]), state, one[1]))
        return next(accepting, None)

    def _can_take(
        self, handlers: Iterable[tuple[Action, _Known]], state: int, ignoring: bool = False
    ) -> bool:
        """Whether an event is enabled. With `ignoring`, so is one that no handler accepts."""
        first = self._accepting(handlers, state)
        return ignoring if first is None else self._is_enabled(first[0], state, first[1])

    def _given(self, handlers: Iterable[Action], row: Row) -> Iterator[tuple[Action, _Known]]:
        return ((one, dict(zip(_event(one), row, strict=True))) for one in handlers)

    def _is_correct(self, role: Sort, node: Value) -> bool:
        variable = Var("node", role)
        correct = stays_up(self._model, variable, self._claim.without)
        return bool(evaluate(correct, self._states[-1], {variable: node}))

    def _row(self, step: int, variables: Iterable[Term]) -> Row:
        known = self._steps[step].arguments
        return tuple(evaluate(variable, self._states[step], known) for variable in variables)

    def _taking(self, like: Action, steps: Iterable[int]) -> list[int]:
        """Return those of some steps that take or ignore the kind of event of a handler."""
        actions = ((n, self._steps[n].action) for n in steps)
        return [n for n, a in actions if a.role == like.role and event_key(a) == event_key(like)]

    def _starved(
        self,
        columns: Sequence[Sort],
        due: Iterable[Row],
        served: Iterable[Row],
        is_enabled: Callable[[Row, int], bool],
    ) -> list[Row]:
        """Return the events that are enabled in each state of the loop, and never served."""
        alike = partial(_blanked, self._moving, columns)
        excused = set(map(alike, served))
        lasting = []
        for row in (row for row in due if alike(row) not in excused):
            enabled = (is_enabled(row, state) for state in self._loop_states)
            if next(enabled):
                if all(enabled):
                    lasting.append(row)
                else:
                    excused.add(alike(row))
        return [row for row in lasting if alike(row) not in excused]

    # --- the conditions --------------------------------------------------------------------------

    def _passed_over(self) -> Iterator[str]:
        """Yield the handlers that accept an event which is ignored, or taken by a later one."""
        for number, step in enumerate(self._steps):
            for handler in self._handlers.get((step.action.role, event_key(step.action)), ()):
                if handler.name == step.action.name:
                    break
                given = self._given([handler], self._row(number, _event(step.action)))
                if not self._may_refuse(handler) and self._accepting(given, number):
                    yield f"`{handler.name}` accepts an event that it does not get"

    def _may_refuse(self, handler: Action) -> bool:
        """Whether an answer, or the value of a `pick … above`, can make a handler refuse."""
        tests = (part for part in _tested(handler) if part not in conjuncts(handler.above))
        free = {
            variable
            for choice in handler.choices
            for variable in choice.variables
            if choice.kind == "ask" or variable in handler.fresh
        }
        return not free.isdisjoint(free_variables(_closed(handler, tests, free)))

    def _lets_time_pass(self) -> bool:
        """Whether timers and requests get their turn: on a stable network, messages come first."""
        if not self._stable or not self._loop:
            return True
        return any(self._takes_time(self._steps[n].action) for n in self._loop)

    def _takes_time(self, action: Action) -> bool:
        slow = {(timer.role.name, timer.name) for timer in self._model.timers if timer.delay[0]}
        return isinstance(action.trigger, TimedOut) and (action.role, action.trigger.timer) in slow

    def _coming_up(self, handlers: Sequence[Action]) -> Iterator[str]:
        role = handlers[0].node.sort
        if isinstance(handlers[0].trigger, Recovered) and self._model.lacks_recovery(self._claim):
            return
        nodes = [(node,) for node in carrier(self._states[0], role) if self._is_correct(role, node)]
        if self._starved(
            [role], nodes, (), lambda row, state: self._can_take(self._given(handlers, row), state)
        ):
            yield f"a node of {role} never comes up"

    def _timer(self, timer: TimerLayout) -> Iterator[str]:
        if timer.name in self._claim.without:
            return
        symbol = timer.armed
        handlers = [
            action
            for action in self._handlers.get((timer.role.name, ("timeout", timer.name)), ())
            if not action.skips
        ]
        armed = [set[Row]()]
        served = set[Row]()
        for number, step in enumerate(self._steps):
            action, rows = step.action, armed[-1]
            state = self._states[number]
            state = replace(state, relations={**state.relations, symbol: rows})
            ended = _added(action.restarts, symbol, state, step.arguments)
            if action.role == timer.role.name and isinstance(action.trigger, Crashed):
                rows = {row for row in rows if row[0] != step.arguments[action.node]}
            elif (action.role, event_key(action)) == (timer.role.name, ("timeout", timer.name)):
                fields = (v for field in event_fields(action) for v in field.variables)
                fired = self._row(number, (action.node, *fields))
                ended.add(fired)
                rows = rows - {fired}
            for update in (update for update in action.arming if update.symbol == symbol):
                rows = _rows(update.formals, update.value, state, step.arguments)
            armed.append(rows)
            if number in self._loop:
                served |= ended

        def is_enabled(row: Row, state: int) -> bool:
            given = self._given(handlers, row)
            return row in armed[state] and self._can_take(given, state, ignoring=True)

        due = (row for row in armed[self._first] if self._is_correct(timer.role, row[0]))
        if self._starved(symbol.arguments, due, served, is_enabled):
            yield f"the timer `{timer.name}` of {timer.role} stays armed and never fires"

    def _fair_request(self, name: str, handlers: Sequence[Action]) -> Iterator[str]:
        """Yield if the loop omits a request that a node would accept throughout.

        No loop has all values of an unbounded type; `omitted_requests` decides about the others.
        """
        if not self._lets_time_pass():
            return
        columns = [variable.sort for variable in _event(handlers[0])]
        swept = (ghost for ghost, sorts in sweeps(self._model).items() if sorts & {*columns})
        if any(ghost in self._mattering() for ghost in swept):
            yield f"a ghost is not known at the further values of the fair request `{name}`"
        if self._has_endless_values(handlers[0]):
            if (omitted := self._omitted(handlers)) is not None:
                example = ", ".join(map(str, omitted.integers))
                such = f", such as {example}," if example else ""
                yield (
                    f"the fair request `{name}` is never made with some values{such} that may be "
                    "accepted and make a difference"
                )
            return

        def is_enabled(row: Row, state: int) -> bool:
            return self._can_take(self._given(handlers, row), state)

        steps = self._taking(handlers[0], self._loop)
        taken = [self._row(n, _event(self._steps[n].action)) for n in steps]
        due = {row for one in handlers for row in self._candidates(one, _event(one), {})}
        starved = self._starved(columns, due, taken, is_enabled)
        # A request with a further value is accepted almost everywhere, but often has no effect.
        if starved and (not self._named or self._omitted(handlers) is not None):
            yield f"the fair request `{name}` would be accepted, and is never made"

    def omitted_integers(self) -> Iterator[int]:
        """Yield integers that a fair request should also have been made with."""
        for handlers in self._handlers.values() if self._lets_time_pass() else ():
            if _request(handlers[0]) in self._claim.fair and self._has_endless_values(handlers[0]):
                omitted = self._omitted(handlers)
                yield from () if omitted is None else omitted.integers

    def _has_endless_values(self, handler: Action) -> bool:
        sorts = {variable.sort for variable in _event(handler)}
        return not sorts.isdisjoint(unbounded_sorts(self._model) - self._raised)

    def _omitted(self, handlers: Sequence[Action]) -> Omitted | None:
        own = self._taking(handlers[0], self._loop)
        moments = [
            Moment(self._with_named(n), self._steps[n] if n in own else None)
            for n in self._loop
            if not self._stable or self._is_quiet(n)
        ]
        moments = moments or [Moment(self._with_named(-1), None)]
        request = FairRequest(
            self._model, self._claim, handlers, moments, self._raised, self._mattering()
        )
        role = handlers[0].node.sort
        nodes = (node for node in carrier(self._states[0], role) if self._is_correct(role, node))
        return next(filter(None, map(request.omitted, nodes)), None)

    def _mattering(self) -> frozenset[Symbol]:
        """Return what matters if no request is made that neither the loop nor fairness needs."""
        needed = {None, *self._claim.fair, *(_request(self._steps[n].action) for n in self._loop)}
        needed.update(name for site in self._model.calls for name in site.requests)
        actions = tuple(one for one in self._model.actions if _request(one) in needed)
        return influence_on(structs.replace(self._model, actions=actions), self._claim).symbols

    def _is_quiet(self, step: int) -> bool:
        """Whether a stable network has nothing in flight before a step."""
        action = self._steps[step].action
        of_calls = {name for site in self._model.calls for name in site.requests}
        is_request = _request(action) not in (None, *of_calls)
        return self._takes_time(action) or (is_request and not self._model.is_public_call(action))

    def _candidates(self, action: Action, event: Sequence[Var], known: _Known) -> set[Row]:
        """Return events of correct nodes, among them those that are enabled as the loop begins."""
        parts = (part for part in conjuncts(action.enabling) if part not in conjuncts(action.above))
        free = [variable for variable in event if variable not in known]
        found = _rows(free, _closed(action, parts, event), self._with_values(self._first), known)
        cases = ({**known, **dict(zip(free, row, strict=True))} for row in found)
        rows = (tuple(case[variable] for variable in event) for case in cases)
        return {row for row in rows if self._is_correct(action.node.sort, row[0])}

    def _message(self, name: str, handlers: Sequence[Action]) -> Iterator[str]:
        for history, terms, _ in deliveries(self._model, handlers[0]):
            if flaw := self._history(handlers, history, [term.sort for term in terms]):
                yield f"the message `{name}` {flaw}"

    def _history(
        self, handlers: Sequence[Action], history: Symbol, columns: Sequence[Sort]
    ) -> str | None:
        """Return how the loop is unfair to the messages of a history; see `deliveries`."""
        link = link_of(self._model, handlers[0])
        role = handlers[0].node.sort
        receiver = self._receiver(history)
        alike = partial(_blanked, self._moving, columns)

        def between_correct(rows: Iterable[Row]) -> set[Row]:
            own = (row for row in rows if self._is_correct(columns[0], row[0]))
            return {row for row in own if self._is_correct(role, row[receiver])}

        def is_enabled(row: Row, state: int) -> bool:
            node = handlers[0].node
            up = phase_is(self._model, node, "Up")
            if not evaluate(up, self._states[state], {node: row[receiver]}):
                return False
            ignoring = link is not None and link.reliable and link.order == "any"
            return self._can_take(self._receiving(handlers, history, row), state, ignoring)

        sent = {row for n in self._loop for row in self._sent(history, n)}
        taken = {row for n in self._loop for row in self._delivered(handlers[0], history, n)}
        copies = set(map(alike, between_correct(taken))).difference(map(alike, sent))
        if copies and (link is None or link.order == "any"):
            return "arrives for ever, and is not sent again"
        due = self._owed(link, handlers[0], history, {row for row in sent if alike(row) == row})
        if self._starved(columns, between_correct(due), taken, is_enabled):
            return "must arrive, and never does"
        return None

    def _owed(
        self, link: LinkLayout | None, handler: Action, history: Symbol, resent: set[Row]
    ) -> set[Row]:
        """Return the messages of a history that must arrive if they can, in the loop."""
        if link is None or not (link.reliable or link.order == "fifo"):
            return resent
        if link.order == "any":
            waiting = set[Row]()
            for number in range(self._first):
                waiting -= self._delivered(handler, history, number)
                waiting |= self._sent(history, number)
            return waiting | resent
        every = self._addressed(history, self._states[-1].relations[history])
        if link.reliable:
            return every
        ends = self._moving_links(history.arguments[0], handler.node.sort)
        return {row for row in every if (row[0], row[self._receiver(history)]) in ends}

    def _moving_links(self, sender: Sort, receiver: Sort) -> set[Row]:
        """Return the ends of the fifo links that can't stall: a message on them is owed."""
        found = set[Row]()
        for link in (link for link in self._model.links if link.order == "fifo"):
            for one in (p for p in link.pending if p.symbol.arguments[:2] == (sender, receiver)):
                sent = (row for n in self._loop for row in self._sent(one.history, n))
                found.update((row[0], row[self._receiver(one.history)]) for row in sent)
                if link.reliable:
                    found.update(row[:2] for row in self._states[-1].relations[one.symbol])
        return found

    def _audience(self, history: Symbol) -> Sort | None:
        """Return the role to which the messages of a history are broadcast, if they are."""
        layouts = (one for message in self._model.messages for one in message.histories)
        return next(one.broadcast_to for one in layouts if one.symbol == history)

    def _receiver(self, history: Symbol) -> int:
        return 1 if self._audience(history) is None else -1

    def _addressed(self, history: Symbol, rows: Iterable[Row]) -> set[Row]:
        """Return rows of a history, those of a broadcast once for each receiver."""
        if (role := self._audience(history)) is None:
            return set(rows)
        return {(*row, node) for row in rows for node in carrier(self._states[0], role)}

    def _sent(self, history: Symbol, number: int) -> set[Row]:
        step = self._steps[number]
        rows = _added(step.action.updates, history, self._states[number], step.arguments)
        return self._addressed(history, rows)

    def _delivered(self, like: Action, history: Symbol, number: int) -> set[Row]:
        step = self._steps[number]
        ways = deliveries(self._model, step.action) if self._taking(like, [number]) else ()
        return {
            self._row(number, terms)
            for symbol, terms, condition in ways
            if symbol == history and evaluate(condition, self._states[number], step.arguments)
        }

    def _receiving(
        self, handlers: Iterable[Action], history: Symbol, row: Row
    ) -> Iterator[tuple[Action, _Known]]:
        """Yield the handlers of a message, each with the values that it gives to parameters."""
        for handler in handlers:
            for symbol, terms, condition in deliveries(self._model, handler):
                if symbol == history:
                    pairs = zip(terms, row, strict=True)
                    known = {term: value for term, value in pairs if isinstance(term, Var)}
                    flags = list(free_variables(condition))  # of the fields that are options
                    (present,) = _rows(flags, condition, self._states[0], {})
                    yield handler, known | dict(zip(flags, present, strict=True))

    def _calls(self) -> Iterator[str]:
        for site in self._model.calls:
            is_served = site.service not in self._claim.without
            if not (is_served or self._lets_time_pass()):
                continue
            task = (c for c in self._model.calls if (c.role, c.task) == (site.role, site.task))
            ended = self._ends({name for c in task for name in (c.answered, c.unknown)}, site.keys)
            for action in self._model.actions:
                if _request(action) in (site.answered, site.unknown) and not action.raises:
                    event = _call(action, site.keys)
                    columns = [variable.sort for variable in event]
                    due = self._candidates(action, event, {})
                    if self._starved(columns, due, ended, partial(self._can_end, action, event)):
                        yield f"a call of `{site.label}` never ends"
            failing = (a for a in self._model.actions if _request(a) == site.unknown)
            if is_served and (unknown := next(failing, None)) is not None:
                fields = len(event_fields(unknown))
                columns = [variable.sort for variable in _event(unknown)]
                lost = self._ends({site.unknown}, fields) - self._ends({site.answered}, fields)
                for row in (row for row in lost if self._is_correct(columns[0], row[0])):
                    if _blanked(self._moving, columns, row) == row:
                        yield f"a call of `{site.label}` is repeated and never answered"

    def _ends(self, requests: Collection[str], fields: int) -> set[Row]:
        """Return the callers and first fields of the calls that end in the loop in some ways."""
        actions = ((n, self._steps[n].action) for n in self._loop)
        return {self._row(n, _call(a, fields)) for n, a in actions if _request(a) in requests}

    def _can_end(self, action: Action, event: Sequence[Var], row: Row, state: int) -> bool:
        return self._is_enabled(action, state, dict(zip(event, row, strict=True)))

    def _questions(self) -> Iterator[str]:
        """Yield the fair questions that the loop asks, and that do not get each answer.

        An answer on which a handler declines its event leaves no trace, so it counts as given.
        """
        declining = filter(may_decline, self._model.actions)
        names = set(self._claim.fair).difference(q.name for a in declining for q in a.questions)
        missing: dict[tuple[str, Hashable], set[Value]] = {}
        for number in self._loop:
            step, state = self._steps[number], self._states[number]
            answers = {c.name: c.variables for c in step.action.choices if c.kind == "ask"}
            for question in (one for one in step.action.questions if one.name in names):
                parts = [f.variables if isinstance(f, Elements) else f for f in question.fields]
                if any(term.sort in self._moving for part in parts for term in part):
                    continue
                if evaluate(question.condition, state, step.arguments):
                    arguments = tuple(
                        frozenset(_rows(field.variables, field.formula, state, step.arguments))
                        if isinstance(field, Elements)
                        else self._row(number, field)
                        for field in question.fields
                    )
                    (answer,) = answers[question.name]
                    key = step.action.role, step.arguments[step.action.node], arguments
                    every = set(carrier(state, answer.sort))
                    missing.setdefault((question.name, key), every).discard(step.arguments[answer])
        for (name, _), values in missing.items():
            if values:
                yield f"the fair question `{name}` is asked for ever, and lacks an answer"


def _blanked(sorts: Collection[Sort], columns: Sequence[Sort], row: Row) -> Row:
    """Return a row without its values of some sorts."""
    return tuple(None if sort in sorts else value for sort, value in zip(columns, row, strict=True))
