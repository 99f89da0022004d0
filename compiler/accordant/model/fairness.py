"""What a liveness proof may assume: the steps of a model, with the events that fairness awaits.

This is a part of the trusted rule in `liveness_rule.py`. Two kinds of ghost relation are added.

A timer is `armed` as in generated code. An armed timer of a correct node fires, unless a step
restarts or disarms it. On a stable network that needs time to pass: see `Fairness._stall`.

A message on unordered links is `pending` from a send on. It is delivered later if both ends are
correct and up, and:

- it is reliable; or
- the network is stable. Then a delivery leaves it pending if it is delivered again before it is
  sent again, so only pending messages are delivered. In a late enough tail none comes from a
  stopped node, and a timer fires or a request is made only while none is pending; or
- it is one of a fixed finite set. In a late enough tail, each of these that is sent at all is sent
  infinitely often, and so delivered by fair loss. We take the messages whose fields have finite
  types or the values of the claim's variables. Other sends leave nothing pending.

A lossy message is pending in this sense only within the tail. Nothing is assumed of messages on
ordered links, of fair requests and answers, or of which timer is the faster one. Nor is anything of
calls to services: their steps may happen at any time, also on a stable network, or never.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from graphlib import CycleError, TopologicalSorter

from msgspec.structs import replace

from accordant.model import forms
from accordant.model.answers import may_decline
from accordant.model.layout import Flat, History, leaves
from accordant.model.substitute import exists_conjunction
from accordant.model.system import (
    Action,
    Crashed,
    Eventuality,
    FieldParameters,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    negation,
    symbols_of,
)


def pending_symbol(history: History) -> Symbol:
    """Return the relation of sender, receiver and fields for the pending messages of a history."""
    sender, *rest = history.symbol.arguments
    rest = rest if history.broadcast_to is None else [history.broadcast_to, *rest]
    return Symbol(f"awaited {history.symbol}", (sender, *rest), BOOL, mutable=True)


def received_row(history: History, trigger: Received, node: Var) -> tuple[tuple[Var, ...], Term]:
    """Return sender, receiver and fields of a receipt, and the condition that a history has it."""
    columns, conditions, cases = [trigger.sender, node], list[Term](), iter(history.present)
    for field in trigger.fields:
        some = True if field.present is None else next(cases)
        if field.present is not None and some is None:
            columns.append(field.present)
        elif field.present is not None:
            conditions.append(field.present if some else negation(field.present))
        columns += field.variables if some is not False else ()
    return tuple(columns), conjunction(conditions)


def row_of(symbol: Symbol) -> tuple[Var, ...]:
    """Return a variable for each argument of a symbol."""
    return tuple(Var(f"argument {n}", sort) for n, sort in enumerate(symbol.arguments))


@dataclass(frozen=True)
class Step:
    """An action with the ghosts. It takes each event of `taken` under a condition."""

    action: Action
    taken: Mapping[Apply, Term]

    def changes(self, formula: Term) -> bool:
        """Whether it updates a symbol of a formula."""
        return not self.action.changed.isdisjoint(symbols_of(formula))

    def after(self, formula: Term) -> Term:
        """Return the weakest precondition of a formula that binds no parameter of the action."""
        updates = {update.symbol: update for update in self.action.updates}
        return forms.transform(
            formula, lambda a: _value(updates[a.symbol], a.arguments) if a.symbol in updates else a
        )

    def takes(self, event: Apply) -> Term:
        """Return that it delivers this message, or fires this timer."""
        return disjunction(
            conjunction((condition, *map(equal, own.arguments, event.arguments)))
            for own, condition in self.taken.items()
            if own.symbol == event.symbol
        )

    def takes_or_postpones(self, event: Apply) -> Term:
        """Return that it takes an event, or restarts its timer."""
        restarts = (update for update in self.action.restarts if update.symbol == event.symbol)
        return disjunction((self.takes(event), *(_value(u, event.arguments) for u in restarts)))


def _value(update: Update, row: Sequence[Term]) -> Term:
    return forms.instantiate(update.value, dict(zip(update.formals, row, strict=True)))


class Fairness:
    """The assumptions of a claim about a model; `constants` stand for the claim's variables."""

    def __init__(self, model: Model, claim: Eventuality, constants: Sequence[Term]) -> None:
        self._model, self._claim, self._constants = model, claim, constants
        self._actions = [action for action in model.actions if not action.raises]
        ordered = {link.message for link in model.links if link.order != "any"}
        reliable = {link.message for link in model.links if link.reliable}
        self._messages = {
            pending_symbol(history): (message, history)
            for message in model.messages
            for history in message.histories
            if message.name not in ordered
        }
        self._timers = {timer.armed: timer for timer in model.timers}
        self._calls = {name: site.call for site in model.calls for name in site.requests}
        self.symbols = (*self._timers, *self._messages)
        self.lossy = {
            s for s, (message, _) in self._messages.items() if message.name not in reliable
        }

    def is_finite(self, sort: Sort) -> bool:
        """Whether a sort has finitely many values in every cluster."""
        return sort == BOOL or sort in self._model.enums or sort in dict(self._model.role_sorts())

    # --- nodes ---

    def _in_phase(self, node: Term, phase: str) -> Term:
        for symbol in self._model.symbols:
            if symbol.kind == "phase" and symbol.arguments == (node.sort,):
                return equal(Apply(symbol, (node,)), Element(phase, symbol.result))
        return TRUE if phase == "Up" else FALSE

    def _has_stopped(self, node: Term) -> Term:
        stops = any(a.trigger == Crashed(True) and a.node.sort == node.sort for a in self._actions)
        return self._in_phase(node, "Down") if stops else FALSE

    def _is_correct(self, node: Term) -> Term:
        """Return that fairness applies to a node, while it is up."""
        faulty = (one.faulty for one in self._model.byzantine if one.role == node.sort)
        correct = conjunction(negation(Apply(symbol, (node,))) for symbol in faulty)
        return FALSE if node.sort.name in self._claim.without else correct

    def _runs(self, node: Term) -> Term:
        return conjunction((self._is_correct(node), self._in_phase(node, "Up")))

    @cached_property
    def up(self) -> Term:
        """That each correct node is up or has stopped, unless its start can wait for ever."""
        found = []
        for role, _ in self._model.role_sorts():
            starts = [a for a in self._actions if isinstance(a.trigger, Started | Recovered)]
            if not any(a.node.sort == role and _may_wait(a) for a in starts):
                node = Var("a node", role)
                up = disjunction((self._in_phase(node, "Up"), self._has_stopped(node)))
                found.append(forall((node,), implication(self._is_correct(node), up)))
        return conjunction(found)

    # --- events ---

    def awaited(self, event: Apply) -> Term:
        """Return that the nodes of an event are such that it must happen."""
        return conjunction(map(self._runs, event.arguments[: 1 + (event.symbol in self._messages)]))

    def why_unfair(self, symbol: Symbol) -> str:
        """Return why these events need not happen even between correct nodes, if that is so."""
        timer = self._timers.get(symbol)
        name = timer.name if timer else self._messages[symbol][0].name
        if any(
            _may_wait(a) and symbol in (e.symbol for e in self._taken(a)) for a in self._actions
        ):
            return f"a handler of `{name}` can wait for ever, for an `assume` or an answer"
        if timer and name in self._claim.without:
            return f"the claim does without `{name}`"
        if timer and self._claim.stable and self._stall:
            return f"timers need not fire on a stable network, since {self._stall}"
        return ""

    @cached_property
    def _stall(self) -> str:
        """Why an execution on a stable network could take infinitely many steps at one instant.

        If it cannot, time passes, and the network is empty again and again. A step sends finitely
        many messages, so that is so if no message or call leads to another of its own kind.
        """
        model, causes = self._model, dict[str, set[str]]()
        calls = {*self._calls.values()}
        for action in self._actions:
            sent = (e.name for e in action.effects if e.kind == "send" or e.name in calls)
            if isinstance(action.trigger, Requested) and action.trigger.request in self._calls:
                causes.setdefault(self._calls[action.trigger.request], set()).update(sent)
            elif isinstance(action.trigger, Received):
                causes.setdefault(action.trigger.message, set()).update(sent)
                if _may_wait(action):
                    return f"a handler of `{action.trigger.message}` can wait for ever"
            elif isinstance(action.trigger, TimedOut) and _may_wait(action):
                return f"`{action.trigger.timer}` has no delay, since its handler can wait"
        for timer in model.timers:
            if not timer.delay[0] or timer.name in self._claim.without:
                return f"`{timer.name}` can fire again without a delay"
        try:
            TopologicalSorter(causes).prepare()
        except CycleError as error:
            for site in (site for site in model.calls if site.call == error.args[1][0]):
                return f"the call in line {site.span.line} can be repeated without a delay"
            return f"`{error.args[1][0]}` can lead to another `{error.args[1][0]}`"
        return "Byzantine nodes can send without end" if model.byzantine else ""

    @cached_property
    def _quiet(self) -> Term:
        events = (Apply(symbol, row_of(symbol)) for symbol in self._messages)
        return conjunction(
            forall(row_of(e.symbol), negation(conjunction((e, self.awaited(e)))))
            for e in events
            if not self.why_unfair(e.symbol)
        )

    @property
    def quiet_start(self) -> Term:
        """What holds again and again, so that a tail can begin with it: no message is pending."""
        return self._quiet if self._claim.stable and not self._stall else TRUE

    def _taken(self, action: Action) -> dict[Apply, Term]:
        """Return the events that an action takes, each with the condition that it is that one."""
        trigger, node, found = action.trigger, action.node, dict[Apply, Term]()
        if isinstance(trigger, TimedOut):
            (timer,) = (
                t for t in self._model.timers if (t.name, t.role) == (trigger.timer, node.sort)
            )
            row = (node, *(variable for field in trigger.fields for variable in field.variables))
            return {Apply(timer.armed, row): TRUE}
        if not isinstance(trigger, Received):
            return {}
        for symbol, (message, history) in self._messages.items():
            ends = trigger.sender, node
            if message.name == trigger.message and symbol.arguments[:2] == (
                ends[0].sort,
                node.sort,
            ):
                columns, condition = received_row(history, trigger, node)
                found[Apply(symbol, columns)] = condition
        return found

    # --- steps ---

    @cached_property
    def steps(self) -> list[Step]:
        """The steps of all executions. They do not say which lossy messages are pending."""
        return [
            self._with_messages(step, self._messages.keys() - self.lossy) for step in self._steps
        ]

    @cached_property
    def tail(self) -> list[Step]:
        """The steps of a tail."""
        return [
            self._with_messages(
                self._when_stable(step) if self._claim.stable else step, self._messages
            )
            for step in self._steps
            if not isinstance(step.action.trigger, Crashed | Started | Recovered)
        ]

    @cached_property
    def _steps(self) -> list[Step]:
        """The actions with timers, also those that would otherwise change nothing."""
        found = []
        for action in (*self._actions, *self._crashes(), *map(self._ignoring, self._events())):
            taken, arming = self._taken(action), action.arming
            if isinstance(action.trigger, Crashed):
                timers = (t.armed for t in self._model.timers if t.role == action.node.sort)
                arming = tuple(_without(symbol, (action.node,)) for symbol in timers)
            armed = (event for event in taken if event.symbol in self._timers)
            guard, updates = conjunction((*armed, action.guard)), (*action.updates, *arming)
            action = replace(action, guard=guard, updates=updates, arming=(), assertions=())
            found.append(Step(action, taken))
        return [step for step in found if step.action.guard != FALSE]

    def _crashes(self) -> Iterator[Action]:
        """Yield the crashes that lose nothing but timers."""
        known = {a.node.sort for a in self._actions if isinstance(a.trigger, Crashed)}
        for role in dict.fromkeys(t.role for t in self._model.timers if t.crashes):
            if role not in known:
                yield _idle(role, "crash", Crashed())

    def _events(self) -> Iterator[Action]:
        """Yield an action for each kind of event that takes it in any state, and does nothing."""
        for timer in self._model.timers:
            fields = tuple(_inputs(n, shape, False) for n, shape in enumerate(timer.fields))
            yield _idle(timer.role, f"skip_timeout_{timer.name}", TimedOut(timer.name, fields))
        channels = ((m, s.arguments[0], s.arguments[1]) for s, (m, _) in self._messages.items())
        for message, sender, role in dict.fromkeys(channels):
            fields = tuple(_inputs(n, f.shape, f.optional) for n, f in enumerate(message.fields))
            trigger = Received(message.name, Var("the sender", sender), fields)
            yield _idle(role, f"skip_{message.name} from {sender}", trigger)

    def _ignoring(self, idle: Action) -> Action:
        """Return the action that takes an event which no handler accepts."""
        cases, fired = list[Term](), list[Update]()
        for event, condition in self._taken(idle).items():
            accepted = (
                exists_conjunction(
                    taker.parameters,
                    (
                        given,
                        *map(equal, own.arguments, event.arguments),
                        taker.guard,
                        *_contents(taker),
                    ),
                )
                for action in self._actions
                for own, given in self._taken(action).items()
                if own.symbol == event.symbol and not may_decline(action)
                for taker in action.takers
            )
            there: Term = TRUE
            if event.symbol in self._timers:
                fired.append(_without(event.symbol, event.arguments))
            else:
                history = self._messages[event.symbol][1]
                there = Apply(history.symbol, recorded_row(history, event.arguments))
            cases.append(conjunction((condition, there, negation(disjunction(accepted)))))
        guard = conjunction((self._in_phase(idle.node, "Up"), disjunction(cases)))
        return replace(idle, guard=guard, arming=tuple(fired))

    def _when_stable(self, step: Step) -> Step:
        action, trigger = step.action, step.action.trigger
        guard = [action.guard]
        for event, condition in step.taken.items():
            if event.symbol in self._messages:
                sender = event.arguments[0]
                gone = conjunction((self._is_correct(sender), self._has_stopped(sender)))
                guard.append(implication(condition, conjunction((event, negation(gone)))))
        timeout = isinstance(trigger, TimedOut) and trigger.timer not in self._claim.without
        if timeout or (isinstance(trigger, Requested) and trigger.request not in self._calls):
            guard.append(implication(self._is_correct(action.node), self._quiet))
        return Step(replace(action, guard=conjunction(guard)), step.taken)

    def _with_messages(self, step: Step, symbols: Iterable[Symbol]) -> Step:
        """Return a step that updates these relations of pending messages."""
        action, stable, wanted = step.action, self._claim.stable, {*symbols}
        again, updates = Var("another copy", BOOL), list(action.updates)
        for symbol in (one for one in self._messages if one in wanted):
            history, row = self._messages[symbol][1], row_of(symbol)
            event, sent = Apply(symbol, row), list[Term]()
            for update in action.updates:
                if update.symbol == history.symbol:  # the rows that it had, or the new ones
                    new = forms.replace(update.value, {Apply(update.symbol, update.formals): FALSE})
                    sent.append(_value(replace(update, value=new), recorded_row(history, row)))
            if symbol in self.lossy and not stable:
                sent = [conjunction((one, *map(self._is_fixed, row))) for one in sent]
            gone = conjunction((step.takes(event), negation(again) if stable else TRUE))
            if (value := disjunction((conjunction((event, negation(gone))), *sent))) != event:
                updates.append(Update(symbol, row, value))
        more = (again,) if any(again in free_variables(u.value) for u in updates) else ()
        action = replace(action, updates=tuple(updates), parameters=(*action.parameters, *more))
        return Step(action, step.taken)

    def _is_fixed(self, value: Term) -> Term:
        same = (equal(value, one) for one in self._constants if one.sort == value.sort)
        return TRUE if self.is_finite(value.sort) else disjunction(same)


def _inputs(number: int, shape: Flat, optional: bool) -> FieldParameters:
    variables = tuple(Var(f"field {number}.{n}", sort) for n, sort in enumerate(leaves(shape)))
    return FieldParameters(variables, Var(f"field {number}", BOOL) if optional else None)


def _idle(role: Sort, handler: str, trigger: Crashed | Received | TimedOut) -> Action:
    node = Var("the node", role)
    inputs = [node, trigger.sender] if isinstance(trigger, Received) else [node]
    for field in () if isinstance(trigger, Crashed) else trigger.fields:
        inputs += field.variables if field.present is None else (field.present, *field.variables)
    name = f"{role}.{handler}"
    return Action(name, role.name, handler, node, trigger, (), (), tuple(inputs), TRUE, (), ())


def recorded_row(history: History, row: tuple[Term, ...]) -> tuple[Term, ...]:
    """Return a pending message as a row of its history, which has no receiver of a broadcast."""
    return row if history.broadcast_to is None else (row[0], *row[2:])


def _without(symbol: Symbol, beginning: Sequence[Term]) -> Update:
    """Return the update that removes the rows with this beginning."""
    row = row_of(symbol)
    gone = conjunction(map(equal, row, beginning))
    return Update(symbol, row, conjunction((Apply(symbol, row), negation(gone))))


def _contents(action: Action) -> Iterator[Term]:
    """Yield what the parameters that stand for an option's content or for a subterm are."""
    for content in action.contents:
        absent = negation(exists(content.variables, content.formula))
        yield (
            content.formula if content.value is not None else disjunction((content.formula, absent))
        )


def _may_wait(action: Action) -> bool:
    return action.assumption != TRUE or may_decline(action)
