"""Links as liveness checking needs them: with undelivered sends, and without needless backlog.

A reliable message on default links gets a relation of the sends that are still *undelivered*. Such
a message can also arrive and be ignored. Other links have their pending relations for that.

A backlog that grows for ever fits in no instance, so it would hide every lasso that has it. Three
kinds of backlog make no difference to any node, and are dropped unless a formula can observe them:

- Messages to a node that has stopped, or has become *deaf*: it takes no more messages. Only a node
  that fairness does not rely on can become deaf.
- Copies on a full at-most-once link that is not reliable. They are the lost ones.
- Messages on a fifo link that is not reliable and has *stalled* for ever. Fair loss then allows
  only finitely many more sends on it, but they may be more than any capacity.

Every execution of the resulting model is one of the original, with links that are large enough.
"""

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from accordant.finite.domains import (
    assume,
    new_positions,
    observed,
    pending_symbols,
    placement,
    unblocked,
)
from accordant.finite.steps import event_inputs, refused
from accordant.model.formulas.forms import lift_conditionals, negation_normal, transform
from accordant.model.formulas.pending import earlier_position, same_row
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.links import Pending
from accordant.model.sorts import OrderedSort
from accordant.model.system import (
    Action,
    Crashed,
    Eventuality,
    Forged,
    LinkLayout,
    Model,
    Received,
    Update,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Not,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    free_among,
    negation,
    subterms,
    symbols_of,
)
from accordant.modelcheck.executions import formals
from accordant.modelcheck.liveness.fairness.calls import call_step
from accordant.modelcheck.liveness.fairness.reductions import keeps_all_executions

DEAFENING: Final = "become deaf"
"""The handler name of the steps by which a node becomes deaf to all senders, or to one.

Counterexamples do not show them."""


def link_of(model: Model, action: Action) -> LinkLayout | None:
    """Return the link from which an action receives, unless it is a default one."""
    message = action.trigger.message if isinstance(action.trigger, Received) else None
    return next((link for link in model.links if link.message == message), None)


def deliveries(model: Model, action: Action) -> Iterator[tuple[Symbol, tuple[Term, ...], Term]]:
    """Yield each history that a handler receives from, the row, and when it is that history.

    The row of a broadcast has the receiver as a last, further column.
    """
    node, trigger = action.node, action.trigger
    assert isinstance(trigger, Received)
    (layout,) = (message for message in model.messages if message.name == trigger.message)
    for history in layout.histories:
        target = history.receiver or history.broadcast_to
        if history.sender != trigger.sender.sort or target != node.sort:
            continue
        terms: list[Term] = [trigger.sender]
        if history.receiver is not None:
            terms.append(node)
        conditions: list[Term] = []
        present = iter(history.present)
        for field in trigger.fields:
            if field.present is None:
                terms += field.variables
            elif (some := next(present)) is None:
                terms += (field.present, *field.variables)
            elif some:
                conditions.append(field.present)
                terms += field.variables
            else:
                conditions.append(negation(field.present))
        if history.receiver is None:
            terms.append(node)
        yield history.symbol, tuple(terms), conjunction(conditions)


def channels(model: Model) -> dict[tuple[str, Sort, Sort], list[Action]]:
    """Return the handlers of messages that can be duplicated, by message, sender and receiver."""
    found: dict[tuple[str, Sort, Sort], list[Action]] = {}
    for action in model.actions:
        link, trigger = link_of(model, action), action.trigger
        if isinstance(trigger, Received) and (link is None or link.order == "any"):
            channel = (trigger.message, trigger.sender.sort, action.node.sort)
            found.setdefault(channel, []).append(action)
    return found


def causes(model: Model) -> set[tuple[str, str]]:
    """Return the pairs of messages of which the first can lead to the second, by deliveries alone.

    Calls count as messages, and have the names of their outputs.
    """
    found = {
        (action.trigger.message, effect.name)
        for action in model.actions
        for effect in action.effects
        if isinstance(action.trigger, Received) and effect.kind == "send"
    }
    calls = {site.call for site in model.calls}
    for action in model.actions if calls else ():
        step, trigger = call_step(model, action), action.trigger
        cause = step.site.call if step else trigger.message if isinstance(trigger, Received) else ""
        if cause and (step is None or step.outcome == "answered"):
            found |= {
                (cause, e.name) for e in action.effects if e.kind == "send" or e.name in calls
            }
    for middle in (*(message.name for message in model.messages), *calls):
        found |= {(a, d) for a, b in found if b == middle for c, d in found if c == middle}
    return found


def undelivered(history: Symbol, row: Sequence[Term]) -> Apply:
    """Return that a reliable message on default links was sent after its last delivery."""
    symbol = Symbol(f"undelivered {history.name}", tuple(t.sort for t in row), BOOL, mutable=True)
    return Apply(symbol, tuple(row))


def stays_up(model: Model, node: Var, without: Collection[str]) -> Term:
    """Return that a node is correct. Only between two such nodes is a link reliable."""
    if node.sort.name in without:
        return FALSE
    return negation(disjunction((has_stopped(model, node), is_faulty(model, node))))


def must_advance(model: Model, sender: Var, receiver: Var) -> Term:
    """Return that a fifo link has a reliable message, so all ahead of it must be delivered too."""
    fifo = [
        (link.reliable, pending.symbol)
        for link in model.links
        for pending in link.pending
        if link.order == "fifo" and pending.symbol.arguments[:2] == (sender.sort, receiver.sort)
    ]
    if all(reliable for reliable, _ in fifo):
        return TRUE
    cases = []
    for symbol in (symbol for reliable, symbol in fifo if reliable):
        rest = formals(symbol.arguments)[2:]
        cases.append(exists(rest, Apply(symbol, (sender, receiver, *rest))))
    return disjunction(cases)


@keeps_all_executions("no node and no formula can observe the backlog that it drops")
def with_links(model: Model, claim: Eventuality) -> Model:
    """Return the model in which to check a property; see the module's description."""
    if not model.links:
        return model
    seen = observed(model, (claim.before, claim.after))
    model = with_undelivered(model, claim.without)
    model = _with_loss(model, claim.without, seen)
    for role, _ in model.role_sorts():
        model = _without_backlog(model, role, role.name in claim.without, seen)
    for ends, link in _fifo_links(model).items():
        reliable = {one.message for one in model.links if one.reliable}
        owed = ends[0].name not in claim.without and any(
            one.symbol.declared in reliable for one in link
        )
        if not (owed or ends[1].name in claim.without or any(one.symbol in seen for one in link)):
            model = _with_stall(model, link)
    return model


def stalls(model: Model) -> Iterator[Symbol]:
    """Yield the relations between the ends of stalled links, in a model `with_links`."""
    return (s for s in map(_stalled, _fifo_links(model)) if s in model.symbols)


def sends_on(model: Model, action: Action, sender: Var, receiver: Var) -> Term:
    """Return that a step sends on the fifo link between two nodes."""
    histories = {one.history: one for one in _fifo_links(model)[sender.sort, receiver.sort]}
    cases = []
    for update in (update for update in action.updates if update.symbol in histories):
        row = update.formals
        ends = (sender, receiver)[: 1 + (len(row) == histories[update.symbol].position)]
        new = assume(update.value, Apply(update.symbol, row), False)
        cases.append(exists_conjunction(row, (same_row(row[: len(ends)], ends), new)))
    return disjunction(cases)


@keeps_all_executions("messages can only arrive more often")
def with_endless_copies(model: Model) -> Model:
    """Return a model in which pending messages stay pending, and arrive in any order.

    No link is ever full there, and it has all steps of the original unless a formula observes
    pending messages. So what cannot be reached there cannot with links of any capacity.
    """
    pending, actions = pending_symbols(model), []
    assert model.positions is not None
    declaration = model.sort(model.positions.name)
    assert isinstance(declaration, OrderedSort)

    def is_monotone(part: Term) -> bool:
        negated = (t for t in subterms(negation_normal(lift_conditionals(part))) if type(t) is Not)
        return pending.isdisjoint(symbol for term in negated for symbol in symbols_of(term))

    def growing(update: Update) -> Update:
        old = Apply(update.symbol, update.formals)
        grown = replace(update, value=disjunction((old, update.value)))
        return grown if update.symbol in pending else update

    for action in model.actions:
        free = unblocked(model, action)
        first = (equal(v, Apply(declaration.zero, ())) for v in new_positions(model, action))
        guard = conjunction((*filter(is_monotone, conjuncts(free.guard)), *first))
        updates = tuple(map(growing, action.updates))
        actions.append(replace(free, parameters=action.parameters, guard=guard, updates=updates))
    return replace(model, actions=tuple(actions))


@keeps_all_executions("default links allow all that the others do")
def collapsed(model: Model, claim: Eventuality) -> Model | None:
    """Return the model on default links, where any number of equal messages are one; or None.

    Each fair execution is one there too: a message is delivered only after it was sent, and only
    finitely often unless it is resent; a reliable one is delivered after each send; and one that is
    sent for ever is delivered or ignored for ever. So what holds there holds with links of any
    capacity. The converse is false, since order and the number of copies are forgotten.

    That does not apply if a formula reads pending messages; nor if a fifo message can wait for an
    `assume`, and so hold up those behind it; nor on a stable network if several copies may be
    exchanged for ever, of which the search would follow only one. With `messages within`, the times
    of sends depend on the link as well.
    """
    position, pending = model.positions, pending_symbols(model)
    echoes = claim.stable and any(first == last for first, last in causes(model))
    waiting = (link_of(model, action) for action in model.actions if action.assumption != TRUE)
    blocks = any(link and link.order == "fifo" for link in waiting)
    read = observed(model, (claim.before, claim.after)) or (model.clocks and model.clocks.stamps)
    if position is None or echoes or blocks or read:
        return None
    gone = pending | {s for s in model.symbols if position in (*s.arguments, s.result)}

    def plain(action: Action) -> Action:
        free, trigger = unblocked(model, action), action.trigger
        copy = trigger.copy if isinstance(trigger, Received) else ()
        parts = (p for p in conjuncts(free.guard) if gone.isdisjoint(symbols_of(p)))
        return replace(
            free,
            trigger=replace(trigger, copy=()) if isinstance(trigger, Received) else trigger,
            parameters=tuple(p for p in free.parameters if p not in copy),
            guard=conjunction(p for p in parts if not free_among(copy, p)),
            contents=tuple(c for c in free.contents if gone.isdisjoint(symbols_of(c.formula))),
            updates=tuple(update for update in action.updates if update.symbol not in gone),
        )

    return replace(
        model,
        sorts=tuple(d for d in model.sorts if d.sort != position),
        symbols=tuple(symbol for symbol in model.symbols if symbol not in gone),
        axioms=tuple(a for a in model.axioms if gone.isdisjoint(symbols_of(a.formula))),
        initial=tuple(update for update in model.initial if update.symbol not in gone),
        actions=tuple(map(plain, model.actions)),
        properties=(),
        links=tuple(replace(one, order="any", pending=()) for one in model.links if one.reliable),
        positions=None,
    )


@keeps_all_executions("it only declares relations")
def with_relations(model: Model, symbols: Collection[Symbol], actions: Sequence[Action]) -> Model:
    """Return the model with other actions, and with further relations that are empty at first."""
    empty = (Update(symbol, formals(symbol.arguments), FALSE) for symbol in symbols)
    return replace(
        model,
        symbols=(*model.symbols, *symbols),
        initial=(*model.initial, *empty),
        actions=tuple(actions),
    )


def phase_is(model: Model, node: Var, phase: str) -> Term:
    """Return that a node is in a phase; one of a role without phases is always up."""
    for symbol in model.symbols:
        if symbol.kind == "phase" and symbol.arguments == (node.sort,):
            return equal(Apply(symbol, (node,)), Element(phase, symbol.result))
    return TRUE if phase == "Up" else FALSE


def has_stopped(model: Model, node: Var) -> Term:
    """Return that a node is down for good."""
    stops = any(a.role == node.sort.name and a.trigger == Crashed(True) for a in model.actions)
    return phase_is(model, node, "Down") if stops else FALSE


def is_faulty(model: Model, node: Var) -> Term:
    """Return that a node is Byzantine."""
    return disjunction(Apply(b.faulty, (node,)) for b in model.byzantine if b.role == node.sort)


# --- reliable messages on default links --------------------------------------------------------


@keeps_all_executions("it only records sends, and lets messages be ignored")
def with_undelivered(model: Model, without: Collection[str]) -> Model:
    """Return the model with the `undelivered` relations, and steps that ignore such messages."""
    ignored = [
        ignoring(model, handlers, undelivered)
        for (_, sender, receiver), handlers in channels(model).items()
        if link_of(model, handlers[0]) and sender.name not in without
        if receiver.name not in without
    ]
    relations = {
        history: undelivered(history, row).symbol
        for action in ignored
        for history, row, _ in deliveries(model, action)
    }
    actions = [noting(model, action, relations) for action in (*model.actions, *ignored)]
    return with_relations(model, relations.values(), actions)


def noting(model: Model, action: Action, relations: Mapping[Symbol, Symbol]) -> Action:
    """Return the action with updates of the undelivered sends; `relations` has them by history."""
    taken = deliveries(model, action) if isinstance(action.trigger, Received) else ()
    received = {history: (row, condition) for history, row, condition in taken}
    sent = {update.symbol: update for update in action.updates}
    updates = []
    for history, symbol in relations.items():
        columns = formals(symbol.arguments)
        new: Term = FALSE
        if history in sent and not isinstance(action.trigger, Forged):
            own = sent[history].formals
            columns = (*own, *columns[len(own) :])
            new = assume(sent[history].value, Apply(history, own), False)
        kept: Term = Apply(symbol, columns)
        if history in received:
            row, condition = received[history]
            kept = conjunction(
                (kept, negation(conjunction((condition, *map(equal, columns, row)))))
            )
        if history in received or new != FALSE:
            updates.append(Update(symbol, columns, disjunction((new, kept))))
    return replace(action, updates=(*action.updates, *updates))


def ignoring(
    model: Model, handlers: Sequence[Action], waits: Callable[[Symbol, Sequence[Term]], Term]
) -> Action:
    """Return the action in which a message that `waits` arrives, and no handler accepts it."""
    first, trigger = handlers[0], handlers[0].trigger
    assert isinstance(trigger, Received)
    event = (first.node, *event_inputs(first))
    due = disjunction(
        conjunction((condition, waits(history, row)))
        for history, row, condition in deliveries(model, first)
    )
    name = f"ignore_{trigger.message}_from_{trigger.sender.sort}"
    guard = conjunction((phase_is(model, first.node, "Up"), due))
    action = Action(
        f"{first.role}.{name}", first.role, name, first.node, trigger, (), (), event, guard, (), ()
    )
    return refused(handlers, action)


# --- backlog -----------------------------------------------------------------------------------


@keeps_all_executions("a copy that it drops may be lost anyway")
def _with_loss(model: Model, without: Collection[str], seen: Collection[Symbol]) -> Model:
    """Let a copy on a lossy link replace the one in the last position, which is then lost."""
    columns = {
        pending.symbol: pending.position
        for link in model.links
        for pending in link.pending
        if link.order == "at most once" and pending.symbol not in seen
        if not link.reliable or pending.symbol.arguments[0].name in without
    }
    if not columns or model.positions is None:
        return model
    less, later = model.orders[model.positions], Var("later position", model.positions)

    def unless_last(atom: Apply) -> Term:
        if atom.symbol not in columns:
            return atom
        position = atom.arguments[columns[atom.symbol]]
        return conjunction((atom, exists((later,), Apply(less, (position, later)))))

    actions = []
    for action in model.actions:
        new = {part: transform(part, unless_last) for part in placement(model, action)}
        guard, above = (
            conjunction(new.get(part, part) for part in conjuncts(whole))
            for whole in (action.guard, action.above)
        )
        actions.append(replace(action, guard=guard, above=above))
    return replace(model, actions=tuple(actions))


def _fifo_links(model: Model) -> dict[tuple[Sort, ...], list[Pending]]:
    """Return the relations of the fifo links, by the roles of their ends."""
    found: dict[tuple[Sort, ...], list[Pending]] = {}
    for one in (one for link in model.links if link.order == "fifo" for one in link.pending):
        found.setdefault(one.symbol.arguments[:2], []).append(one)
    return found


def _stalled(ends: tuple[Sort, ...]) -> Symbol:
    return Symbol(f"stalled link from {ends[0]} to {ends[1]}", ends, BOOL, mutable=True)


@keeps_all_executions("a link need not stall")
def _with_stall(model: Model, link: Sequence[Pending]) -> Model:
    """Let the fifo links between two roles stall, which drops their present and later messages.

    A link stalls only with a copy between two other positions. So the instances with the least
    capacity, which a verdict needs, do not grow.
    """
    stalled = _stalled(link[0].symbol.arguments[:2])
    sender, node = ends = Var("sender", stalled.arguments[0]), Var("self", stalled.arguments[1])
    symbols = {one.symbol for one in link}

    def dropping(update: Update) -> Update:
        if update.symbol not in symbols:
            return update
        moving = negation(Apply(stalled, update.formals[:2]))
        return replace(update, value=conjunction((update.value, moving)))

    pair, backlog = formals(stalled.arguments), []
    updates = [Update(stalled, pair, disjunction((Apply(stalled, pair), same_row(pair, ends))))]
    for one in link:
        row = formals(one.symbol.arguments)
        others = negation(same_row(row[:2], ends))
        updates.append(Update(one.symbol, row, conjunction((Apply(one.symbol, row), others))))
        at = row[one.position]
        low, high = Var("lower position", at.sort), Var("higher position", at.sort)
        copy = Apply(one.symbol, (*ends, *row[2:]))
        between = (copy, earlier_position(low, at), earlier_position(at, high))
        backlog.append(exists((*row[2:], low, high), conjunction(between)))
    stalling = Action(
        name=f"{node.sort}.{DEAFENING} to {sender.sort}",
        role=node.sort.name,
        handler=DEAFENING,
        node=node,
        trigger=Forged("", node.sort, None, ()),
        choices=(),
        contents=(),
        parameters=(node, sender),
        guard=disjunction(backlog),
        updates=tuple(updates),
        assertions=(),
    )
    actions = (replace(a, updates=tuple(map(dropping, a.updates))) for a in model.actions)
    return with_relations(model, (stalled,), (*actions, stalling))


@keeps_all_executions("a node that has stopped or is deaf takes no message anyway")
def _without_backlog(model: Model, role: Sort, exempt: bool, seen: Collection[Symbol]) -> Model:
    """Drop the messages to those nodes of a role that have stopped or become deaf."""
    pending = pending_symbols(model)
    dropped = [s for s in model.symbols if s in pending and s.arguments[1] == role]
    dropped = [symbol for symbol in dropped if symbol not in seen]
    stopping = [a for a in model.actions if a.role == role.name and a.trigger == Crashed(True)]
    node, deaf = Var("self", role), Symbol(f"deaf {role}", (role,), BOOL, mutable=True)
    unreliable = TRUE if exempt else is_faulty(model, node)
    if not dropped or (unreliable == FALSE and not stopping):
        return model

    def is_deaf(one: Var) -> Term:
        return FALSE if unreliable == FALSE else Apply(deaf, (one,))

    def clearing(one: Var) -> Iterator[Update]:
        for symbol in dropped:
            row = formals(symbol.arguments)
            others = negation(equal(row[1], one))
            yield Update(symbol, row, conjunction((Apply(symbol, row), others)))

    def dropping(update: Update) -> Update:
        if update.symbol not in dropped:
            return update
        to = update.formals[1]
        gone = (is_deaf(to), has_stopped(model, to))
        return replace(update, value=conjunction((update.value, *map(negation, gone))))

    actions = []
    for action in model.actions:
        guard, updates = action.guard, tuple(map(dropping, action.updates))
        link = link_of(model, action)
        if action.role == role.name and link is not None and link.pending:
            guard = conjunction((guard, negation(is_deaf(action.node))))
        if action in stopping:
            updates += tuple(clearing(action.node))
        actions.append(replace(action, guard=guard, updates=updates))
    if unreliable == FALSE:
        return replace(model, actions=tuple(actions))
    (any_,) = formals((role,))
    noted = Update(deaf, (any_,), disjunction((is_deaf(any_), equal(any_, node))))
    deafening = Action(
        name=f"{role}.{DEAFENING}",
        role=role.name,
        handler=DEAFENING,
        node=node,
        trigger=Forged("", role, None, ()),
        choices=(),
        contents=(),
        parameters=(node,),
        guard=conjunction((unreliable, negation(is_deaf(node)))),
        updates=(noted, *clearing(node)),
        assertions=(),
    )
    return with_relations(model, (deaf,), (*actions, deafening))
