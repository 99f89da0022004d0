"""The labelled model of a network that becomes stable: any execution, and then a stable one.

An execution that is stable from one instant is so from every later one. So the instant can be put
after the last recovery, and after the last old message that can be lost has arrived. Those messages
are then gone, and the second phase counts the copies of each new one that are in flight. Timers
fire there in any order; `stall_search` applies their delays.

The instant may have to lie inside an endless exchange of messages. So where a message can cause
another of its own type, some old messages of that exchange may still be in flight. Their number
is a bound of the verdict.

A call is in flight like a message. The instant can be put after the last call that lands, and after
the last unknown outcome of a call that was not delayed. So the second phase neither delays calls
nor lets them land, and only a call that is delayed already is unknown. A call to a service that has
halted is not in flight: it is unknown after any time, like a fair request.

Requests and timers wait until nothing is in flight. The call of a public operation does not.

The first phase uses only the `early` values of ordered types. Its histories merely enable
deliveries, unless a formula reads them, and are cleared at its end. They are therefore monotone,
and so is what is left of a `budget` of crashes and duplicates.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace as changed
from itertools import combinations, combinations_with_replacement, pairwise
from typing import Final

from msgspec.structs import replace

from accordant.finite import needed_sorts
from accordant.finite.domains import assume, computed_sorts, observed, unblocked
from accordant.finite.steps import event_inputs, same_event
from accordant.model.formulas.forms import instantiate, numbered, rename, transform
from accordant.model.formulas.pending import same_row
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.layout import History, SignatureLayout
from accordant.model.slicing import relevant
from accordant.model.system import (
    Action,
    CallSite,
    Effect,
    Elements,
    Eventuality,
    Forged,
    Model,
    Received,
    Recovered,
    Requested,
    Started,
    TimedOut,
    TimerLayout,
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
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    ite,
    negation,
    symbols_of,
)
from accordant.modelcheck.executions import formals
from accordant.modelcheck.explore import without_dead_values
from accordant.modelcheck.liveness.fairness import (
    Bound,
    Budget,
    CallStep,
    Event,
    Labelled,
    Taking,
    call_event,
    call_step,
    delays,
    greater_pick,
    in_range,
    is_late,
    leaves_out_executions,
    links,
    refused_requests,
    waits,
    with_labels,
    with_recycling,
    with_timers,
)
from accordant.modelcheck.sizes import CRASHES, OLDER

SUFFIX: Final = " when stable"
"""Ends the names of the actions of the second phase."""

COPIES: Final = 3
"""How many equal messages can be in flight. A state with more has no steps, and is `CROWDED`."""

ENTRY, QUIET, CROWDED = (Event(name, (), awaited=False) for name in ("entry", "quiet", "crowded"))
"""Enabled where the second phase begins, where no message is in flight, and where too many are."""

RISING: Final = "coming up:"
"""Begins the names of the events in which a node starts or recovers, if that may lack a value."""

IS_STABLE, IS_NEW, _CROWDED = (
    Apply(Symbol(f"network is {name}", (), BOOL, mutable=True), ())
    for name in ("stable", "new", "crowded")
)

_Row = Sequence[Term]


def early(sort: Sort) -> Symbol:
    """Return the rigid relation with the values that the first phase and all inputs can use."""
    return Symbol(f"early {sort}", (sort,), BOOL, mutable=False)


def timer_event(model: Model, claim: Eventuality, role: Sort, name: str) -> Event:
    """Return the event in which a timer fires."""
    (armed,) = (timer.armed for timer in model.timers if (timer.role, timer.name) == (role, name))
    awaited = name not in claim.without
    return Event(f"{role}.timeout {name}", armed.arguments, armed if awaited else None, awaited)


def punctual(model: Model, claim: Eventuality) -> list[TimerLayout]:
    """Return the timers that keep their delays."""
    assuming = {
        (action.node.sort, action.trigger.timer)
        for action in model.actions
        if isinstance(action.trigger, TimedOut) and action.assumption != TRUE
    }
    own = (timer for timer in model.timers if timer.name not in claim.without)
    return [timer for timer in own if (timer.role, timer.name) not in assuming]


def rising(model: Model) -> list[Action]:
    """Return the actions in which a node starts or recovers."""
    return [action for action in model.actions if isinstance(action.trigger, Started | Recovered)]


def echoing(model: Model) -> set[str]:
    """Return the messages whose delivery can lead, by deliveries alone, to one of their type."""
    return {first for first, last in links.causes(model) if first == last}


class Phases:
    """Builds the model for one claim. `raised`: the ordered sorts whose values grow.

    `older`: how many old messages that could be lost may be in flight, up to `COPIES`.
    """

    def __init__(
        self, model: Model, claim: Eventuality, raised: Collection[Sort], budget: Budget, older: int
    ) -> None:
        read = symbols_of(claim.before) | symbols_of(claim.after)
        model, self._budget = budget.bounded(model), budget
        model = replace(model, actions=tuple(with_timers(model)))
        self._model = model = without_dead_values(model, read)
        self._claim, self._raised = claim, raised
        self._older = min(older, COPIES)
        self._seen = observed(model, (claim.before, claim.after))
        self._pending = {one.symbol: link for link in model.links for one in link.pending}
        received = {
            history: tuple(term.sort for term in row)
            for handlers in links.channels(model).values()
            for history, row, _ in links.deliveries(model, handlers[0])
        }
        self._flights = {
            history: [
                Symbol(f"{n} of {history}", columns, BOOL, True) for n in range(1, COPIES + 1)
            ]
            for history, columns in received.items()
        }
        self._layouts = {h.symbol: (one, h) for one in model.messages for h in one.histories}
        self._halted = {
            role: Symbol(f"halted {role}", (role,), BOOL, mutable=True)
            for role, _ in model.role_sorts()
            if role.name in claim.without
        }
        steps = (call_step(model, action) for action in model.actions)
        self._calls = {step.site: step for step in steps if step and step.outcome == "unknown"}
        self._delays = {site: symbols for site, *symbols in delays(model)}
        variables, computed = claim.variables, computed_sorts(model)
        inside = [Apply(in_range(v.sort), (v,)) for v in variables if v.sort in computed]
        self._rows = conjunction((*inside, *self._are_early(variables)))
        self._waiting = Symbol("waiting", tuple(v.sort for v in variables), BOOL, mutable=True)
        earlier = Apply(self._waiting, variables)
        self._due = conjunction((self._rows, disjunction((earlier, claim.before))))
        self._open = TRUE if claim.always else negation(claim.after)

    @property
    def hides_loss(self) -> bool:
        """Whether a formula reads the pending copies of a message that the first phase can lose."""
        lossy = (
            s for s, link in self._pending.items() if link.order != "fifo" and not link.reliable
        )
        return not self._seen.isdisjoint(lossy)

    def bounds(self) -> Iterator[Bound]:
        """Yield the bound on the old messages in an endless exchange, if there can be one."""
        if self._exchanged():
            messages = "1 older message" if self._older == 1 else f"{self._older} older messages"
            yield Bound(f"up to {messages} in an endless exchange", OLDER)

    def _exchanged(self) -> list[Symbol]:
        """Return the histories of the messages that can be in flight in an endless exchange."""
        echoes = echoing(self._model)
        caused = {last for first, last in links.causes(self._model) if first in echoes}
        found = [history for history in self._flights if self._layouts[history][0].name in caused]
        return found if any(self._layouts[one][0].name in echoes for one in found) else []

    @leaves_out_executions("see `bounds`, `left_out.budgets` and `left_out.lacking`")
    def labelled(self) -> Labelled:
        """Return the model with both phases."""
        model, claim = self._model, self._claim
        limited = self._budget.with_few_duplicates(model)
        first = links.with_undelivered(limited, ())
        later = replace(model, actions=tuple(self._later_actions()))
        needed = relevant(later, symbols_of(conjunction((claim.before, claim.after))))
        late = dict.fromkeys(symbol for _, symbol in self._delays.values())
        spent = (*self._budget.left(CRASHES), *limited.symbols[len(model.symbols) :])
        cleared = [symbol for symbol in (*self._layouts, *late, *spent) if symbol not in needed]
        later_actions = [
            replace(action, updates=tuple(u for u in action.updates if u.symbol not in cleared))
            for action in later.actions
        ]
        symbols = (
            *(flag.symbol for flag in (IS_STABLE, IS_NEW, _CROWDED)),
            self._waiting,
            *self._halted.values(),
            *(symbol for levels in self._flights.values() for symbol in levels),
        )
        actions = (
            *map(self._earlier, first.actions),
            *self._stabilizing(first, cleared),
            *map(self._halting, self._halted),
            *later_actions,
        )
        whole = links.with_relations(first, symbols, actions)
        whole = replace(whole, symbols=(*whole.symbols, *map(early, self._raised)))
        taken = {action.name: tuple(self._events(action)) for action in later_actions}
        needy = [a for a in rising(model) if needed_sorts(model, unblocked(model, a))]
        for action in (a for a in rising(model) if any(same_event(a, one) for one in needy)):
            name = f"{RISING} {action.role} {type(action.trigger).__name__}"
            event = Event(name, (action.node.sort,), awaited=False)
            taken[action.name] = (Taking(event, (action.node,), TRUE),)
        flags = {ENTRY: IS_NEW, QUIET: self._quiet(), CROWDED: _CROWDED}
        asked = with_labels(whole, replace(claim, before=self._due), taken, taken, flags)
        asked = changed(asked, monotone=frozenset((*cleared, self._waiting)))
        return with_recycling(model, claim, asked)

    def _are_early(self, variables: Sequence[Var]) -> Iterator[Term]:
        return (Apply(early(v.sort), (v,)) for v in variables if v.sort in self._raised)

    def _runs(self, node: Var) -> Term:
        halted = Apply(self._halted[node.sort], (node,)) if node.sort in self._halted else FALSE
        excused = disjunction((halted, links.is_faulty(self._model, node)))
        return conjunction((links.phase_is(self._model, node, "Up"), negation(excused)))

    def _is_owed(self, sender: Var, receiver: Var) -> Term:
        heard = disjunction((self._runs(sender), links.is_faulty(self._model, sender)))
        return conjunction((heard, self._runs(receiver)))

    def _carriers(self) -> Iterator[tuple[Symbol, int]]:
        """Yield the relations of the messages in flight, each with its column for the receiver."""
        for history, levels in self._flights.items():
            yield from ((symbol, self._receiver(history)) for symbol in levels)
        yield from ((symbol, 1) for symbol in self._pending)

    def _receiver(self, history: Symbol) -> int:
        return -1 if self._layouts[history][1].receiver is None else 1

    def _quiet(self) -> Term:
        cases = []
        for symbol in (*(levels[0] for levels in self._flights.values()), *self._pending):
            row = formals(symbol.arguments)
            owed = self._is_owed(*row[:2]) if symbol in self._seen else TRUE  # others are dropped
            cases.append(exists(row, conjunction((Apply(symbol, row), owed))))
        for site, step in self._calls.items():
            row = formals(step.awaits.symbol.arguments)
            waits = equal(Apply(step.awaits.symbol, row), Element(site.label, step.awaits.sort))
            cases.append(exists(row, conjunction((waits, self._runs(row[0]), self._serves(site)))))
        return negation(disjunction(cases))

    def _serves(self, site: CallSite) -> Term:
        """Return that the service of a call has not halted."""
        role = Sort(site.service)
        node = Apply(self._model.singles[role], ())
        return negation(Apply(self._halted[role], (node,))) if role in self._halted else TRUE

    def _advances(self, step: CallStep) -> Term:
        """Return when a call can take a step in the second phase."""
        runs, serves = self._runs(step.caller), self._serves(step.site)
        if step.outcome != "unknown":
            return conjunction((runs, serves))
        flags = self._delays.get(step.site, ())[:1]
        delayed = disjunction(Apply(flag, step.awaits.arguments) for flag in flags)
        return conjunction((runs, ite(serves, delayed, self._quiet())))

    # --- the first phase, and its end ------------------------------------------------------------

    def _noting(self) -> Update:
        """Return the update that remembers a premise whose goal has not followed yet."""
        changes = any(symbol.mutable for symbol in symbols_of(self._claim.before))
        value = conjunction((self._due, self._open)) if changes else FALSE
        return self._waiting_if(value)

    def _waiting_if(self, value: Term) -> Update:
        """Return the update for a formula over the claim's variables, under reserved names."""
        row = formals(self._waiting.arguments)
        named = dict(zip(self._claim.variables, row, strict=True))
        return Update(self._waiting, row, instantiate(value, named))

    def _earlier(self, action: Action) -> Action:
        successors = set(self._model.counters.values())

        def bounded(atom: Apply) -> Term:
            if (
                atom.symbol not in successors
                or (sort := atom.arguments[1].sort) not in self._raised
            ):
                return atom
            return conjunction((atom, Apply(early(sort), atom.arguments[1:])))

        read = {v for content in action.contents for v in content.variables}
        limits = [*self._are_early([v for v in action.fresh if v not in read])]
        new = {part: transform(part, bounded) for part in conjuncts(action.above)}
        guard = (new.get(part, part) for part in conjuncts(action.guard))
        return replace(
            action,
            guard=conjunction((negation(IS_STABLE), *guard, *limits, *self._inputs(action))),
            above=conjunction((*new.values(), *limits)),
            updates=(*action.updates, self._noting()),
        )

    def _inputs(self, action: Action) -> Iterator[Term]:
        """Yield that the values which come from outside the protocol are early."""
        given = event_inputs(action) if isinstance(action.trigger, Requested | Forged) else []
        if call_step(self._model, action) or is_late(self._model, action):
            given = []
        given += (v for choice in action.choices if choice.kind == "ask" for v in choice.variables)
        return self._are_early(given)

    def _stabilizing(self, first: Model, cleared: Sequence[Symbol]) -> Iterator[Action]:
        model, guard = self._model, [negation(IS_STABLE)]
        for role, _ in model.role_sorts():
            node = Var("node", role)
            settled = (
                self._runs(node),
                links.has_stopped(model, node),
                links.is_faulty(model, node),
            )
            guard += [forall((node,), disjunction(settled))] * (role not in self._halted)
        common = [Update(flag.symbol, (), TRUE) for flag in (IS_STABLE, IS_NEW)]
        common += (self._noting(), *(Update(s, formals(s.arguments), FALSE) for s in cleared))
        echoes = echoing(model)

        def action(name: str, old: Sequence[Symbol], keeps: bool) -> Action:
            updates, parameters, conditions = list(common), tuple[Var, ...](), list(guard)
            for history, levels in self._flights.items():
                row = formals(levels[0].arguments)
                flying: Term = links.undelivered(history, row)
                if isinstance(flying, Apply) and flying.symbol in first.symbols:
                    updates.append(Update(flying.symbol, row, FALSE))
                else:
                    flying = FALSE
                copies = list[Term]()
                for number in (n for n, one in enumerate(old) if one == history):
                    own = tuple(Var(f"old {number}.{n}", v.sort) for n, v in enumerate(row))
                    parameters += own
                    conditions.append(Apply(history, own[: len(history.arguments)]))
                    copies.append(same_row(row, own))
                owed = self._is_owed(row[0], row[self._receiver(history)])
                for count, symbol in enumerate(levels[: max(1, len(copies))], 1):
                    so_many = map(conjunction, combinations(copies, count))
                    value = disjunction((flying if count == 1 else FALSE, *so_many))
                    updates.append(Update(symbol, row, conjunction((value, owed))))
            for symbol, link in self._pending.items():
                row = formals(symbol.arguments)
                value = conjunction((Apply(symbol, row), self._is_owed(*row[:2])))
                stays = keeps or link.reliable or link.order == "fifo"
                updates += [Update(symbol, row, value if stays else FALSE)] * (
                    symbol not in self._seen
                )
            return _hidden(name, parameters, conjunction(conditions), updates)

        yield action("stabilize", (), keeps=False)
        if any(link.message in echoes for link in self._pending.values()):
            yield action("stabilize without loss", (), keeps=True)
        for count in range(1, self._older + 1):
            for old in combinations_with_replacement(self._exchanged(), count):
                if any(self._layouts[history][0].name in echoes for history in old):
                    yield action(f"stabilize with {', '.join(map(str, old))}", old, keeps=False)

    def _halting(self, role: Sort) -> Action:
        node, row = Var("halting", role), formals((role,))
        halted = disjunction((Apply(self._halted[role], row), equal(row[0], node)))
        updates = [Update(self._halted[role], row, halted)]
        for symbol, receiver in self._carriers():
            row = formals(symbol.arguments)
            others = [negation(equal(v, node)) for v in (row[0], row[receiver]) if v.sort == role]
            if others and symbol not in self._seen:
                updates.append(Update(symbol, row, conjunction((Apply(symbol, row), *others))))
        return _hidden(f"halt {role}", (node,), conjunction((IS_NEW, self._runs(node))), updates)

    # --- the second phase ------------------------------------------------------------------------

    def _later_actions(self) -> Iterator[Action]:
        model, claim, quiet = self._model, self._claim, self._quiet()
        kinds = Received | TimedOut | Requested | Forged
        steps = (a for a in model.actions if isinstance(a.trigger, kinds) and not is_late(model, a))
        own = list(map(self._receiving, steps))
        for handlers in links.channels(replace(model, actions=tuple(own))).values():
            own.append(links.ignoring(model, handlers, self._flying))
        own += refused_requests(model, claim.fair)
        pending = exists(claim.variables, conjunction((self._due, self._open)))
        unfinished = exists(claim.variables, conjunction((self._rows, self._open)))
        goes_on = (IS_STABLE, negation(_CROWDED), disjunction((negation(IS_NEW), pending)))
        for action in own:
            if isinstance(action.trigger, Received):
                may = self._is_owed(action.trigger.sender, action.node)
            elif (step := call_step(model, action)) is not None:
                may = self._advances(step)
            elif model.is_public_call(action):
                may = TRUE
            else:
                forges = isinstance(action.trigger, Forged)
                may = conjunction((quiet, TRUE if forges else self._runs(action.node)))
            least = negation(greater_pick(model, action))
            guard = (*goes_on, action.guard, may, unfinished, *self._inputs(action), least)
            yield replace(
                action,
                name=action.name + SUFFIX,
                guard=conjunction(guard),
                above=conjunction((action.above, least)),
                updates=(
                    *map(self._dropping, action.updates),
                    *self._counting(action),
                    Update(IS_NEW.symbol, (), FALSE),
                    self._waiting_if(FALSE),
                ),
            )

    def _flying(self, history: Symbol, row: _Row) -> Term:
        return Apply(self._flights[history][0], tuple(row))

    def _receiving(self, action: Action) -> Action:
        """Return a handler that takes a message in flight, and not any that was ever sent."""
        if not isinstance(action.trigger, Received):
            return action
        histories = {history for history, _, _ in links.deliveries(self._model, action)}

        def flying(atom: Apply) -> Term:
            if atom.symbol not in histories:
                return atom
            to_all = (action.node,) * (self._receiver(atom.symbol) < 0)
            return self._flying(atom.symbol, (*atom.arguments, *to_all))

        def with_receipt(formula: Term, change: Callable[[Term], Term]) -> Term:
            parts = conjuncts(formula)
            receipt = next((p for p in parts if not histories.isdisjoint(symbols_of(p))), None)
            return conjunction(change(part) if part is receipt else part for part in parts)

        guard = action.guard
        if histories <= self._flights.keys():
            guard = with_receipt(guard, lambda part: transform(part, flying))
        questions = (
            replace(one, condition=with_receipt(one.condition, lambda _: TRUE))
            for one in action.questions
        )
        return replace(action, guard=guard, questions=tuple(questions))

    def _dropping(self, update: Update) -> Update:
        if update.symbol not in self._pending or update.symbol in self._seen:
            return update
        return replace(update, value=conjunction((update.value, self._runs(update.formals[1]))))

    def _counting(self, action: Action) -> Iterator[Update]:
        """Yield how a step changes the numbers of copies in flight."""
        taken = (
            links.deliveries(self._model, action) if isinstance(action.trigger, Received) else ()
        )
        received = {history: (row, condition) for history, row, condition in taken}
        sent, crowded = {update.symbol: update for update in action.updates}, []
        for history, levels in self._flights.items():
            if history not in sent and history not in received:
                continue
            row, added = formals(levels[0].arguments), list[Term]()
            if history in sent:
                own = sent[history].formals
                row = (*own, *row[len(own) :])
                once = assume(sent[history].value, Apply(history, own), False)
                often = _repeats(action, *self._layouts[history], row, self._receiver(history))
                runs = self._runs(row[self._receiver(history)])
                added = [conjunction((formula, runs)) for formula in (once, *often)]
            gone: Term = FALSE
            if history in received:
                gone = conjunction((received[history][1], same_row(row, received[history][0])))
            had: list[Term] = [*(Apply(symbol, row) for symbol in levels), FALSE]
            left: list[Term] = [TRUE]  # by n, that at least n are left after the delivery
            for least, more in pairwise(had):
                left.append(conjunction((least, disjunction((negation(gone), more)))))
            for count, symbol in enumerate((*levels, None), 1):
                sums = (conjunction((a, left[count - n])) for n, a in enumerate(added[:count], 1))
                if symbol is None:
                    crowded.append(exists(row, disjunction(sums)))
                else:
                    yield Update(symbol, row, disjunction((left[count], *sums)))
        yield Update(_CROWDED.symbol, (), disjunction(crowded))

    def _events(self, action: Action) -> Iterator[Taking]:
        claim, node, terms = self._claim, action.node, (action.node, *event_inputs(action))
        match None if waits(claim, action) else action.trigger:
            case TimedOut(timer=name):
                yield Taking(timer_event(self._model, self._claim, node.sort, name), terms, TRUE)
            case Requested() if step := call_step(self._model, action):
                yield call_event(step, step.outcome)
            case Requested(request=name) if name in claim.fair:
                columns = tuple(term.sort for term in terms)
                yield Taking(Event(f"{action.role}.request {name}", columns), terms, TRUE)
            case Received(sender=sender):
                link = links.link_of(self._model, action)
                if link is not None and link.order == "fifo":
                    event = Event(
                        f"link from {sender.sort} to {node.sort}", (sender.sort, node.sort)
                    )
                    yield Taking(event, (sender, node), TRUE)
                    return
                for history, row, condition in links.deliveries(self._model, action):
                    event = Event(f"{history} at {action.role}", tuple(term.sort for term in row))
                    yield Taking(event, row, condition)
            case _:
                event = Event(f"optional {action.name}", (node.sort,), awaited=False)
                yield Taking(event, (node,), TRUE)


def _hidden(name: str, parameters: tuple[Var, ...], guard: Term, updates: list[Update]) -> Action:
    """Return an action of no node, which counterexamples do not show."""
    nobody, trigger = Var("self", BOOL), Forged("", BOOL, None, ())
    return Action(
        name, "", links.DEAFENING, nobody, trigger, (), (), parameters, guard, tuple(updates), ()
    )


def _repeats(
    action: Action, message: SignatureLayout, history: History, row: Sequence[Var], receiver: int
) -> Iterator[Term]:
    """Yield the formulas that a step sends a row at least twice, three times, and so on."""
    target = row[receiver].sort
    effects = [
        effect
        for effect in action.effects
        if (effect.kind, effect.name) == ("send", message.name)
        if target in (effect.receiver, getattr(effect.receiver, "sort", None))
    ]

    def keys(effect: Effect) -> list[Var]:
        """Return the variables that tell the iterations of a statement apart."""
        return [variable for loop in effect.loops for variable in loop.variables]

    def is_repeated(effect: Effect) -> bool:
        flat = (t for field in effect.fields if not isinstance(field, Elements) for t in field)
        return not {effect.receiver, *flat}.issuperset(keys(effect))

    def sends(effect: Effect) -> Term:
        to = effect.receiver
        parts = [
            effect.condition,
            TRUE if isinstance(to, Sort | None) else equal(row[receiver], to),
        ]
        for (field, tag, leaves), value in zip(
            message.split(history, row), effect.fields, strict=True
        ):
            if not isinstance(value, Elements):
                parts.append(same_row(leaves, value))
            elif field.member is not None:
                member = Apply(field.member, (*value.variables, *leaves))
                parts.append(forall(value.variables, equivalence(member, value.formula)))
            else:
                none = negation(exists(value.variables, value.formula))
                if tag is False:
                    parts.append(none)
                    continue
                some = exists_conjunction(
                    value.variables, (same_row(value.variables, leaves), value.formula)
                )
                blank = conjunction((none, *map(equal, leaves, field.blanks)))
                parts.append(some if tag is True else ite(tag, some, blank))
        return conjunction(parts)

    for count in range(2, COPIES + 2):
        cases = []
        for chosen in combinations_with_replacement(range(len(effects)), count):
            twice = [(a, b) for a, b in combinations(range(count), 2) if chosen[a] == chosen[b]]
            if not all(is_repeated(effects[chosen[a]]) for a, _ in twice):
                continue
            fresh = numbered("send ")
            rounds = [{v: fresh(v) for v in effects[number].rounds} for number in chosen]
            parts = [
                rename(sends(effects[n]), fresh, own) for n, own in zip(chosen, rounds, strict=True)
            ]
            for a, b in twice:
                apart = keys(effects[chosen[a]])
                parts.append(
                    negation(conjunction(equal(rounds[a][v], rounds[b][v]) for v in apart))
                )
            cases.append(exists_conjunction([v for own in rounds for v in own.values()], parts))
        yield conjunction((equal(row[0], action.node), disjunction(cases)))
