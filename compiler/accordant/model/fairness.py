"""What a liveness proof may assume: the steps of a model, with the events that fairness awaits.

This is a part of the trusted rule in `liveness_rule.py`. Ghost relations are added for events. An
event that stays `awaited` in a tail is taken or postponed by some step of it. If a handler has an
`assume`, its event is awaited only while it can be taken. If that depends on an answer, it is never
awaited, since the application may always give the same one. The exception is a message on a stable
network: it takes no time, so it stays in flight only if the `assume` is false of every answer.

**Timers.** A timer is `armed` as in generated code. An armed timer of a correct node fires, unless
a step restarts or disarms it.

**Messages.** One on unordered links is `pending` from a send on. It is delivered later if both ends
are correct and up, and:

- it is reliable; or
- the network is stable. Then a delivery leaves it pending if it is delivered again before it is
  sent again, so only pending messages are delivered. In a late enough tail none comes from a
  stopped node, and a timer fires, a request is made or time passes only while none is pending; or
- it *recurs*, that is, it is sent infinitely often. Other sends leave nothing pending. Of a fixed
  finite set of messages, all that a late enough tail sends recur. We take those whose fields have
  finite types, or values of the claim's variables or of the sets that no longer change.

A lossy message is pending in this sense only within the tail.

On ordered links the model has the copies. The event is the delivery of any equal message, since
equal copies can stand in for each other. A reliable copy is awaited, and on a stable network so is
a `fifo` one. Other copies may be lost, so these messages get the ghost too, and a copy is awaited
only with it. For `fifo`, every send sets it: there are finitely many links, so a late enough tail
sends only on those that are sent on infinitely often, and these do not stall.

**Nodes that stay down.** After `without recover` a node that is down in the tail counts as stopped.
Finitely many crashes allow finitely many recoveries, so the tail still has none. A late enough
stable tail delivers no message from or to such a node, so a lossy one is not pending.

**Fair requests** are awaited while the node would accept them. **A fair question** that a late
enough tail asks with fixed arguments is asked infinitely often. So each answer is `owed` from then
on: it will be given again. That must be in a step which takes its event; see `_is_plain`.

**Calls.** The event is that a task waits at a site, and `answered` and `unknown` take it. Unless
the claim does without the service, a call that is unknown infinitely often is answered too. So an
`unknown` that only repeats the call does not count, and see `never_unknown`. A late enough stable
tail has no `unknown`, `delayed` or `lands`, and its calls go before timers like messages.

**Time** passes every fixed value, so `n.now <= e` is an event that no step takes.

**A stable network** lets time pass only if no instant has infinitely many steps; see `stall`. Until
that is known, no timer, request or deadline is awaited. For the order of timers, see `_racing`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from graphlib import CycleError, TopologicalSorter
from itertools import product
from typing import TypeAlias

from msgspec.structs import replace

from accordant.model import forms
from accordant.model.answers import answers_in, may_decline
from accordant.model.clocks import rounded
from accordant.model.layout import Flat, History, leaves
from accordant.model.pending import in_flight
from accordant.model.probes import has_quantifiers
from accordant.model.substitute import exists_conjunction
from accordant.model.system import (
    Action,
    CallSite,
    Content,
    Crashed,
    Elements,
    Eventuality,
    FieldParameters,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    Ticked,
    TimedOut,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    AtMost,
    Element,
    Equal,
    Join,
    Not,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)

Rows: TypeAlias = tuple[tuple[Var, ...], Term]
"""A set: the values of some variables for which a formula holds."""

_DEADLINE = Symbol("a deadline", (INT,), BOOL, mutable=False)


def owed_symbol(name: str, row: Sequence[Term]) -> Symbol:
    """Return the relation of a node and a request's fields, or a question's and its answer."""
    return Symbol(f"owed {row[0].sort}.{name}", tuple(one.sort for one in row), BOOL, mutable=True)


def race_symbol(first: Symbol, second: Symbol) -> Symbol:
    """Return the relation between two armed timers that the first is known to be due earlier."""
    return Symbol(f"{first} before {second}", first.arguments + second.arguments, BOOL, True)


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
        """Return that it takes an event: that it delivers this message, for example."""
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
        self._stay_down = model.lacks_recovery(claim)
        self._actions = [action for action in model.actions if not action.raises]
        self._fresh = forms.numbered("hidden ")
        self._links = {link.message: link for link in model.links}
        self._messages = {pending_symbol(h): (m, h) for m in model.messages for h in m.histories}
        ordered = {s for s in self._messages if self._order(s) != "any"}
        self.lossy = {s for s in self._messages if not self._is_reliable(s)}
        self._pending = [s for s in self._messages if s in self.lossy or s not in ordered]
        self._copies = {
            copies: symbol
            for symbol, (message, history) in self._messages.items()
            for copies in (self._links[message.name].pending if symbol in ordered else ())
            if copies.history == history.symbol
        }
        self._timers = {timer.armed: timer for timer in model.timers}
        self._calls = {name: site for site in model.calls for name in site.requests}
        self._sites = {self._site_symbol(site): site for site in model.calls}
        self.symbols = (*self._timers, *self._pending)
        used = frozenset[Symbol]().union(*(symbols_of(step.formula) for step in claim.proof))
        self.requests = {e.symbol for a in self._actions for e in self._requested(a)}
        asked = dict.fromkeys(e.symbol for a in self._actions for e in self._asked(a))
        self._answers = [symbol for symbol in asked if symbol in used]
        self._takers = defaultdict[Symbol, list[Action]](list)
        for action in self._actions:
            for event in self._taken(action):
                self._takers[event.symbol].append(action)
        self._races = {
            symbol: (fast, slow)
            for fast, slow in product(self._timers, repeat=2)
            if (symbol := race_symbol(fast, slow)) in used and self._is_faster(fast, slow)
        }
        self.of_tail = (*self._answers, *self._races)  # further ghosts, which only the tail has
        self.recurs = {
            s: Symbol(f"{s} recurs", s.arguments, BOOL, mutable=False)
            for s in self._pending
            if s in self.lossy and not claim.stable and self._order(s) != "fifo"
        }

    def _order(self, symbol: Symbol) -> str:
        link = self._links.get(self._messages[symbol][0].name)
        return link.order if link else "any"

    def _is_reliable(self, symbol: Symbol) -> bool:
        link = self._links.get(self._messages[symbol][0].name)
        return link is not None and (link.reliable or (self._claim.stable and link.order == "fifo"))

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
        own = [action.trigger for action in self._actions if action.node.sort == node.sort]
        stops = Crashed(True) in own or (self._stay_down and Recovered() in own)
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
        for symbol in self._pending:
            row = row_of(symbol)
            found.append(
                forall(row, implication(Apply(symbol, row), self._can_arrive(symbol, row)))
            )
        return conjunction(found)

    def _can_arrive(self, symbol: Symbol, row: Sequence[Term]) -> Term:
        """Return that neither end of a message stays down, if it is pending only then."""
        if not (self._stay_down and self._claim.stable and symbol in self.lossy):
            return TRUE
        gone = (conjunction((self._is_correct(n), self._has_stopped(n))) for n in row[:2])
        return negation(disjunction(gone))

    # --- events ---

    def event_of(self, part: Term) -> Apply | None:
        """Return the event that is yet to happen while a formula holds, if it is about one."""
        match part:
            case Apply(symbol=s) if s in (*self.symbols, *self.requests, *self._answers):
                return part
            case Apply(symbol=s, arguments=row):
                found = (
                    Apply(m, row[: c.position]) for c, m in self._copies.items() if c.symbol == s
                )
                return next(found, None)
            case Equal(left=Apply(symbol=s, arguments=row), right=Element(name=label)):
                sites = self._sites.items()
                found = (
                    Apply(e, row) for e, c in sites if (self._awaits(c), c.label) == (s, label)
                )
                return next(found, None)
            case AtMost(left=now, right=limit) | Not(operand=AtMost(left=limit, right=now)):
                return Apply(_DEADLINE, (limit,)) if rounded(now) else None
            case _:
                return None

    def awaited(self, event: Apply) -> Term:
        """Return that an event which is yet to happen must happen."""
        symbol = event.symbol
        nodes = event.arguments[: (symbol != _DEADLINE) + (symbol in self._messages)]
        ghost = event if symbol in self.lossy else TRUE
        return conjunction((*map(self._runs, nodes), ghost, self._enabled(event)))

    def _enabled(self, event: Apply) -> Term:
        """Return that no `assume` holds an event up, and of a request that it is accepted."""
        found = [self._accepted(event, True)] if event.symbol in self.requests else []
        takers = [] if event.symbol in self._sites else self._takers[event.symbol]
        for number, action in enumerate(takers):
            if action.assumption != TRUE:  # code runs the first handler that accepts, and no other
                rivals = [] if event.symbol in self._answers else takers[:number]
                earlier = self._accepted(event, False, rivals)
                first = conjunction((self._accepted(event, False, [action]), negation(earlier)))
                found.append(implication(first, self._accepted(event, True, [action])))
        return conjunction(found)

    def _accepted(
        self, event: Apply, assuming: bool, among: Sequence[Action] | None = None
    ) -> Term:
        """Return that a handler accepts an event; if `assuming`, also that its `assume` holds."""
        row = row_of(event.symbol)
        accepted = disjunction(
            exists_conjunction(
                taker.parameters,
                (given, *map(equal, own.arguments, row), taker.guard, *contents_of(taker)),
            )
            for action in (self._takers[event.symbol] if among is None else among)
            for own, given in self._taken(action).items()
            if own.symbol == event.symbol and not may_decline(action)
            for taker in (replace(action, assumption=TRUE) if assuming else action).takers
        )
        return forms.rename(accepted, self._fresh, dict(zip(row, event.arguments, strict=True)))

    def why_unfair(self, symbol: Symbol, ended: Collection[str] = ()) -> str:
        """Return why these events need not happen even between correct nodes, if that is so."""
        timer = self._timers.get(symbol)
        if timer and timer.name in self._claim.without:
            return f"the claim does without `{timer.name}`"
        if symbol not in self._sites and (
            action := next(filter(self._needs_answer, self._takers[symbol]), None)
        ):
            return f"{action.name} can wait for ever for an answer"
        if symbol in self._messages and self._order(symbol) == "fifo":
            link = (s for s in self._messages if s.arguments[:2] == symbol.arguments[:2])
            takers = (a for s in link if self._order(s) == "fifo" for a in self._takers[s])
            if action := next(filter(_may_wait, takers), None):
                return f"{action.name} can wait for ever, and so block its fifo link"
        if self.needs_time(symbol) and (reason := self.stall(ended)):
            return f"time need not pass on a stable network, since {reason}"
        return ""

    def _needs_answer(self, action: Action) -> bool:
        """Whether its guard or an `assume` depends on an answer, which may always be the same."""
        prompt = self._claim.stable and isinstance(action.trigger, Received)
        assumed = answers_in(action, TRUE if prompt else action.assumption)
        return may_decline(action) or not assumed.issubset(self._model.draws)

    def _taken(self, action: Action) -> dict[Apply, Term]:
        """Return the events that an action takes, each with the condition that it is that one."""
        trigger, node = action.trigger, action.node
        found = {e: when for e, when in self._asked(action).items() if e.symbol in self._answers}
        found |= dict.fromkeys((*self._requested(action), *self._returned(action)), TRUE)
        if isinstance(trigger, TimedOut):
            (timer,) = (
                t for t in self._model.timers if (t.name, t.role) == (trigger.timer, node.sort)
            )
            found[Apply(timer.armed, (node, *_fields(trigger)))] = TRUE
        elif isinstance(trigger, Received):
            ends = trigger.sender.sort, node.sort
            for symbol, (message, history) in self._messages.items():
                if (message.name, symbol.arguments[:2]) == (trigger.message, ends):
                    columns, condition = received_row(history, trigger, node)
                    found[Apply(symbol, columns)] = condition
        return found

    def _requested(self, action: Action) -> Iterator[Apply]:
        """Yield the fair request that an action takes."""
        trigger = action.trigger
        if not isinstance(trigger, Requested) or any(f.present is not None for f in trigger.fields):
            return
        if trigger.request in self._claim.fair:
            row = action.node, *_fields(trigger)
            yield Apply(owed_symbol(trigger.request, row), row)

    def _asked(self, action: Action) -> dict[Apply, Term]:
        """Return the answers to fair questions that an action gets, each with its condition."""
        found = {}
        for question in (q for q in action.questions if q.name in self._claim.fair):
            fields = [field for field in question.fields if not isinstance(field, Elements)]
            if len(fields) == len(question.fields) and self._is_plain(question.name):
                (answer,) = (
                    c for c in action.choices if (c.kind, c.name) == ("ask", question.name)
                )
                row = action.node, *sum(fields, ()), *answer.variables
                found[Apply(owed_symbol(question.name, row), row)] = question.condition
        return found

    def _is_plain(self, question: str) -> bool:
        """Whether no handler asks a question twice, or tests a condition after it.

        One that asks and then declines its event, for whatever reason, uses up an answer.
        """
        return all(
            len(asked) == len(answers) == 1 and not _tests_after(action, asked[0].condition)
            for action in self._actions
            for asked in [[q for q in action.questions if q.name == question]]
            for answers in [[c for c in action.choices if (c.kind, c.name) == ("ask", question)]]
            if asked or answers
        )

    # --- calls ---

    def _awaits(self, site: CallSite) -> Symbol:
        (task,) = (t for t in self._model.tasks if (t.role, t.name) == (site.role, site.task))
        wanted = task.role, task.variables[0]
        return next(s for s in self._model.symbols if (s.holder, s.declared) == wanted)

    def _site_symbol(self, site: CallSite) -> Symbol:
        return Symbol(f"awaited {site.call}", self._awaits(site).arguments, BOOL, mutable=True)

    def _call(self, action: Action) -> tuple[CallSite | None, str]:
        """Return the site of which an action is a step, if any, and the name of its request."""
        request = action.trigger.request if isinstance(action.trigger, Requested) else ""
        return self._calls.get(request), request

    def _is_answering(self, site: CallSite) -> bool:
        return site.service not in self._claim.without

    def _returned(self, action: Action) -> Iterator[Apply]:
        """Yield the call that an action ends."""
        site, request = self._call(action)
        if site is None or request not in (site.answered, site.unknown):
            return
        repeats = request == site.unknown and all(not s.holder for s in action.changed)
        if not (repeats and self._is_answering(site)):
            parts = (part for term in action.unfolded(action.guard) for part in subterms(term))
            (row,) = {
                p.arguments
                for p in parts
                if isinstance(p, Apply) and p.symbol == self._awaits(site)
            }
            yield Apply(self._site_symbol(site), row)

    def never_unknown(self, step: Step, event: Apply, settled: Sequence[Rows]) -> Term:
        """Return what holds of a step in a late enough tail in which this call is never answered.

        Finitely many calls have fixed keys and arguments, and one that is never answered is unknown
        finitely often.
        """
        (site, request), trigger = self._call(step.action), step.action.trigger
        if site is None or request != site.unknown or not self._is_answering(site):
            return TRUE
        assert isinstance(trigger, Requested)
        fixed = (self._is_fixed(field, settled) for field in _fields(trigger))
        return negation(conjunction((step.takes(event), *fixed)))

    # --- time on a stable network ---

    def needs_time(self, symbol: Symbol) -> bool:
        """Whether these events happen only if time passes, which a stable network may prevent."""
        late = symbol in self._sites and not self._is_answering(self._sites[symbol])
        return self._claim.stable and (late or symbol in (*self._timers, *self.requests, _DEADLINE))

    def kind(self, action: Action) -> str:
        """Return the name of the message, timer or call for which an action is, if for any."""
        match action.trigger:
            case Received(message=name) | TimedOut(timer=name):
                return name
            case _:
                return site.call if (site := self._call(action)[0]) else ""

    def causes(self, action: Action) -> Iterator[tuple[str, Term]]:
        """Yield the kinds of event that an action can cause at once, each with the condition."""
        for effect in action.effects:
            timers = (
                t for t in self._model.timers if (t.name, t.role) == (effect.name, action.node.sort)
            )
            prompt = effect.kind in ("arm", "arm if idle") and not all(
                self._delay(t.armed)[0] for t in timers
            )
            if (
                prompt
                or effect.kind == "send"
                or any(effect.name == c.call for c in self._model.calls)
            ):
                yield effect.name, exists(effect.rounds, effect.condition)

    def _delay(self, timer: Symbol) -> tuple[int, int | None]:
        """Return the bounds that a timer keeps on a stable network."""
        own = self._timers[timer]
        free = own.name in self._claim.without or any(map(_may_wait, self._takers[timer]))
        return (0, None) if free else own.delay

    def endless(self, ended: Collection[str]) -> dict[str, set[str]]:
        """Return the kinds of which one instant may have infinitely many, and what each causes.

        An instant has finitely many requests and delayed timers, and a step causes finitely many
        events. So each such kind is caused by one, which is not among those that have `ended`.
        """
        found = dict[str, set[str]]()
        for action in (step.action for step in self.tail):
            own = found.setdefault(kind := self.kind(action), set())
            own.update(name for name, _ in self.causes(action) if kind not in ended)
        while gone := found.keys() - set[str]().union(*found.values()):
            found = {kind: caused for kind, caused in found.items() if kind not in gone}
        return found

    def stall(self, ended: Collection[str] = ()) -> str:
        """Return why time might stand still, even if no message is held up: see `unblocked`."""
        for symbol in (*self._messages, *self._timers):
            if action := next(filter(self._needs_answer, self._takers[symbol]), None):
                return f"a handler of `{self.kind(action)}` can wait for ever"
            if symbol in self._messages and (reason := self.why_unfair(symbol)):
                return reason
        try:
            TopologicalSorter({k: sorted(c) for k, c in self.endless(ended).items()}).prepare()
        except CycleError as error:
            kind = error.args[1][0]
            for site in (site for site in self._model.calls if site.call == kind):
                return f"the call in line {site.span.line} can be repeated without a delay"
            return f"`{kind}` can lead to another `{kind}` without a delay; bound that with `every`"
        return "Byzantine nodes can send without end" if self._model.byzantine else ""

    def _in_flight(self) -> Iterator[tuple[tuple[Var, ...], Term, Apply]]:
        """Yield the events that take no time: variables, that one is yet to happen, and which."""
        for symbol in self._pending:
            yield row_of(symbol), Apply(symbol, row_of(symbol)), Apply(symbol, row_of(symbol))
        for copies, symbol in self._copies.items():
            if symbol not in self.lossy:
                row = row_of(copies.symbol)
                yield row, in_flight(copies, row), Apply(symbol, row[: copies.position])
        for symbol, site in self._sites.items():
            if self._is_answering(site):
                awaits = Apply(self._awaits(site), row := row_of(symbol))
                yield row, equal(awaits, Element(site.label, awaits.sort)), Apply(symbol, row)

    @cached_property
    def unblocked(self) -> Term:
        """That no `assume` holds up a message in flight, and with it the time."""
        return conjunction(
            forall(row, implication(conjunction((there, *up)), enabled))
            for row, there, event in self._in_flight()
            if (enabled := self._enabled(event)) != TRUE
            for up in [[self._in_phase(node, "Up") for node in row[:2]]]  # also after `without`
        )

    @cached_property
    def quiet(self) -> Term:
        """That no message or call is in flight. If time passes, it holds again and again."""
        return conjunction(
            forall(row, negation(conjunction((there, self.awaited(event)))))
            for row, there, event in self._in_flight()
            if not self.why_unfair(event.symbol)
        )

    @cached_property
    def instant_over(self) -> Term:
        """That nothing is left to do at once. If time passes, each instant ends in such a state.

        A timer keeps its delay, so one without a delay fires in the instant in which it is armed.
        """
        prompt = (s for s in self._timers if self._delay(s)[1] == 0 and not self._model.clocks)
        rows = ((row_of(symbol), Apply(symbol, row_of(symbol))) for symbol in prompt)
        fired = (forall(row, negation(conjunction((t, self.awaited(t))))) for row, t in rows)
        return conjunction((self.quiet, *fired))

    @cached_property
    def quiet_start(self) -> Term:
        """What a tail can begin with before anything is proved."""
        passes = self._claim.stable and self.unblocked == TRUE and not self.stall()
        return self.instant_over if passes else TRUE

    def _is_faster(self, fast: Symbol, slow: Symbol) -> bool:
        """Whether a timer's delay is below another's; with clocks, despite drift and rounding."""
        high, low, clocks = self._delay(fast)[1], self._delay(slow)[0], self._model.clocks
        (least, most), error = (clocks.rates, 1) if clocks else ((1, 1), 0)
        return (
            self._claim.stable
            and high is not None
            and (high + error) * most < (low - error) * least
        )

    def _racing(self, step: Step) -> Step:
        """Return a step with the ghosts for the order of timers; they are false before stability.

        If a timer starts while a faster one runs, the latter is due first. That remains so until
        one of them ends or starts again, and meanwhile the slower one cannot fire.
        """
        action = step.action
        for symbol, (first, second) in self._races.items():
            row, width = row_of(symbol), len(first.arguments)
            known, fast, slow = (
                Apply(symbol, row),
                Apply(first, row[:width]),
                Apply(second, row[width:]),
            )
            same = [conjunction((t, negation(step.takes_or_postpones(t)))) for t in (fast, slow)]
            earlier = implication(same[1], conjunction((known, same[0])))
            value = conjunction((step.after(fast), step.after(slow), earlier))
            early = step.takes(slow), self._runs(row[0]), self._runs(row[width])
            holds = implication(known, conjunction((fast, slow, negation(conjunction(early)))))
            guard = conjunction((action.guard, forall(row, holds)))
            if step.changes(conjunction((fast, slow))):
                action = replace(
                    action, guard=guard, updates=(*action.updates, Update(symbol, row, value))
                )
        return Step(action, step.taken)

    # --- steps ---

    @cached_property
    def steps(self) -> list[Step]:
        """The steps of all executions. They do not say which lossy messages are pending."""
        return [self._with_messages(step, {*self._pending} - self.lossy) for step in self._steps]

    @cached_property
    def tail(self) -> list[Step]:
        """The steps of a tail, if no set is ever taken for its fixed values."""
        return self.tail_with(None)

    def tail_with(self, settled: Sequence[Rows] | None) -> list[Step]:
        """Return the steps of a late enough tail in which these finite sets do not change."""
        steps = (
            s
            for s in self._steps
            if not isinstance(s.action.trigger, Crashed | Started | Recovered)
        )
        if self._claim.stable:
            steps = (
                self._racing(self._when_stable(s)) for s in steps if not self._is_fault(s.action)
            )
        steps = (self._asking(self._with_messages(s, self._pending, settled)) for s in steps)
        return [Step(_with_definitions(s.action), s.taken) for s in steps]

    def _is_fault(self, action: Action) -> bool:
        """Whether an action is a step of a call that a stable network does not have."""
        site, request = self._call(action)
        if site is None or request in (site.runs, site.answered):
            return False
        return request != site.unknown or self._is_answering(site)

    @cached_property
    def _steps(self) -> list[Step]:
        """The actions with timers, also those that would otherwise change nothing.

        Their assertions are proved, and so can be assumed. We take the cheap ones.
        """
        found = []
        for action in (*self._actions, *self._crashes(), *map(self._ignoring, self._events())):
            taken, arming = self._taken(action), action.arming
            if isinstance(action.trigger, Crashed):
                timers = (t.armed for t in self._model.timers if t.role == action.node.sort)
                arming = tuple(_without(symbol, (action.node,)) for symbol in timers)
            armed = (event for event in taken if event.symbol in self._timers)
            proved = (a.formula for a in action.assertions if not has_quantifiers(a.formula))
            guard = conjunction((*armed, action.guard, *self._first_handler(action), *proved))
            updates = *action.updates, *arming
            action = replace(action, guard=guard, updates=updates, arming=(), assertions=())
            found.append(Step(action, taken))
        return [step for step in found if step.action.guard != FALSE]

    def _first_handler(self, action: Action) -> Iterator[Term]:
        """Yield that no earlier handler accepts a message or timeout: code tries them in order."""
        for event, condition in () if action.skips else self._taken(action).items():
            if event.symbol in (*self._messages, *self._timers):
                takers = self._takers[event.symbol]
                earlier = [a for a in takers[: takers.index(action)] if not a.questions]
                yield implication(condition, negation(self._accepted(event, False, earlier)))

    def _crashes(self) -> Iterator[Action]:
        """Yield the crashes that lose nothing but timers."""
        known = {a.node.sort for a in self._actions if isinstance(a.trigger, Crashed)}
        for role in dict.fromkeys(t.role for t in self._model.timers if t.crashes):
            if role not in known:
                yield _idle(role, "crash", Crashed())

    def _events(self) -> Iterator[Action]:
        """Yield an action for each kind of event that takes it in any state, and does nothing.

        For ordered links, and for timers with clocks, the model has the steps that ignore an event.
        """
        for timer in () if self._model.clocks else self._model.timers:
            fields = tuple(_inputs(n, shape, False) for n, shape in enumerate(timer.fields))
            yield _idle(timer.role, f"skip_timeout_{timer.name}", TimedOut(timer.name, fields))
        unordered = (s for s in self._messages if self._order(s) == "any")
        channels = ((self._messages[s][0], s.arguments[0], s.arguments[1]) for s in unordered)
        for message, sender, role in dict.fromkeys(channels):
            fields = tuple(_inputs(n, f.shape, f.optional) for n, f in enumerate(message.fields))
            trigger = Received(message.name, Var("the sender", sender), fields)
            yield _idle(role, f"skip_{message.name} from {sender}", trigger)

    def _ignoring(self, idle: Action) -> Action:
        """Return the action that takes an event which no handler accepts."""
        cases, fired = list[Term](), list[Update]()
        for event, condition in self._taken(idle).items():
            there: Term = TRUE
            if event.symbol in self._timers:
                fired.append(_without(event.symbol, event.arguments))
            else:
                history = self._messages[event.symbol][1]
                there = Apply(history.symbol, recorded_row(history, event.arguments))
            cases.append(conjunction((condition, there, negation(self._accepted(event, False)))))
        guard = conjunction((self._in_phase(idle.node, "Up"), disjunction(cases)))
        return replace(idle, guard=guard, arming=tuple(fired))

    def _when_stable(self, step: Step) -> Step:
        action, trigger = step.action, step.action.trigger
        guard = [action.guard]
        for event, condition in step.taken.items():
            if event.symbol in self._pending:
                sender = event.arguments[0]
                gone = conjunction((self._is_correct(sender), self._has_stopped(sender)))
                guard.append(implication(condition, conjunction((event, negation(gone)))))
        timeout = isinstance(trigger, TimedOut) and trigger.timer not in self._claim.without
        request = isinstance(trigger, Requested) and trigger.request not in self._calls
        if timeout or request or isinstance(trigger, Ticked):
            guard.append(implication(self._is_correct(action.node), self.quiet))
        return Step(replace(action, guard=conjunction(guard)), step.taken)

    def _asking(self, step: Step) -> Step:
        """Return a step after which all answers to its fair questions are owed."""
        updates = list(step.action.updates)
        for own, condition in step.taken.items():
            if own.symbol in self._answers:
                *asked, _ = row = row_of(own.symbol)
                same = (*map(equal, asked, own.arguments), *map(self._is_fixed, asked))
                value = disjunction((Apply(own.symbol, row), conjunction((condition, *same))))
                updates.append(Update(own.symbol, row, value))
        return Step(replace(step.action, updates=tuple(updates)), step.taken)

    def _with_messages(
        self, step: Step, symbols: Iterable[Symbol], settled: Sequence[Rows] | None = None
    ) -> Step:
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
            if sent and symbol in self.recurs:
                fixed = conjunction(self._is_fixed(column, settled or ()) for column in row)
                recurs = FALSE if settled is None else Apply(self.recurs[symbol], row)
                sent = [conjunction((one, disjunction((fixed, recurs)))) for one in sent]
            sent = [conjunction((one, self._can_arrive(symbol, row))) for one in sent]
            gone = conjunction((step.takes(event), negation(again) if stable else TRUE))
            if (value := disjunction((conjunction((event, negation(gone))), *sent))) != event:
                updates.append(Update(symbol, row, value))
        more = (again,) if any(again in free_variables(u.value) for u in updates) else ()
        action = replace(action, updates=tuple(updates), parameters=(*action.parameters, *more))
        return Step(action, step.taken)

    def _is_fixed(self, value: Term, settled: Sequence[Rows] = ()) -> Term:
        """Return that a value is in a finite set which is the same throughout the tail."""
        if self.is_finite(value.sort):
            return TRUE
        same = [equal(value, one) for one in self._constants if one.sort == value.sort]
        for row, formula in settled:
            for column in (one for one in row if one.sort == value.sort):
                inside = exists([other for other in row if other != column], formula)
                same.append(forms.rename(inside, self._fresh, {column: value}))
        return disjunction(same)


def _with_definitions(action: Action) -> Action:
    """Return the same action, with parameters for the quantifiers and collections in its updates.

    The solver then sees "the votes include a majority" once, not in each read of the next state.
    And it sees that a message is sent, without the laws of the map in it.
    """
    names, parameters = dict[Term, Var](), {*action.parameters}

    def named(term: Term) -> Term:
        built = isinstance(term, Operation | Join) and term.sort not in (BOOL, INT)
        if not (built or isinstance(term, Quantified)) or not free_variables(term) <= parameters:
            return term if isinstance(term, Quantified | Sum | Join) else forms.rebuild(term, named)
        canonical = forms.rename(term, forms.numbered("inner "), {})
        return names.setdefault(canonical, Var(f"named {len(names)}", term.sort))

    def renamed(updates: Iterable[Update]) -> tuple[Update, ...]:
        return tuple(
            replace(u, value=named(u.value)) if parameters.isdisjoint(u.formals) else u
            for u in updates
        )

    action = replace(action, updates=renamed(action.updates), restarts=renamed(action.restarts))
    return replace(
        action,
        parameters=(*action.parameters, *names.values()),
        contents=(*action.contents, *(Content.defining(v, term) for term, v in names.items())),
    )


def _fields(trigger: Requested | TimedOut) -> Iterator[Var]:
    return (variable for field in trigger.fields for variable in field.variables)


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


def contents_of(action: Action) -> Iterator[Term]:
    """Yield what the parameters that stand for an option's content or for a subterm are."""
    for content in action.contents:
        absent = negation(exists(content.variables, content.formula))
        yield (
            content.formula if content.value is not None else disjunction((content.formula, absent))
        )


def _tests_after(action: Action, reached: Term) -> bool:
    """Whether code that has `reached` a place may still decline its event."""
    given = conjuncts(conjunction((reached, action.assumption, action.above)))
    tested = conjuncts(conjunction(part for part, _ in action.conditions))
    return may_decline(action) or any(part not in given for part in tested)


def _may_wait(action: Action) -> bool:
    return action.assumption != TRUE or may_decline(action)
