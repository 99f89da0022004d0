"""The model that the search runs: links have no capacity, and timers fire while they are armed.

A message takes any position above all earlier ones, and the search supplies that number. The order
on each link is the same as with the least free position, so the executions are the same.
"""

from collections.abc import Collection, Iterable

from msgspec.structs import replace

from accordant.finite.domains import Order, Structure, new_positions, unblocked, without_sent_checks
from accordant.model.formulas.pending import POSITIONS
from accordant.model.slicing import relevant
from accordant.model.system import Action, Elements, Model, TimedOut
from accordant.model.term import Symbol, symbols_of
from accordant.modelcheck.executions import claims, with_arming
from accordant.modelcheck.sizes import drawn_sorts

CAPACITY = 2048
"""The positions that one execution may use on all links together."""


def sparse_actions(
    model: Model, read: Iterable[Symbol], observed: Collection[str] = ()
) -> list[tuple[Action, Action, bool]]:
    """Return each action, its form in the search, and whether that fires unarmed timers.

    Without clocks a timer may fire at any time, so its handlers are there twice. No action writes a
    symbol that is irrelevant to the claims, the guards, the outputs and those that are `read`. Only
    the fields of `observed` outputs count.
    """
    forms: list[tuple[Action, Action, bool]] = []
    for action in model.actions:
        own = _without_capacity(model, action) if model.positions else action
        if _lacks_arming(model):
            armed = with_arming(model, own)
            if isinstance(action.trigger, TimedOut):
                forms.append((action, replace(armed, guard=own.guard), True))
            own = armed
        forms.append((action, own, False))
    asked = {*read, *(symbol for claim in claims(model) for symbol in symbols_of(claim))}
    for action in model.actions:
        tests = action.unfolded(*(one.condition for one in action.effects if one.kind == "output"))
        fields = (
            term
            for one in action.effects
            if one.kind == "output" and one.name in observed
            for field in one.fields
            for term in ((field.formula,) if isinstance(field, Elements) else field)
        )
        asked.update(*map(symbols_of, (*tests, *action.unfolded(*fields))))
    kept = relevant(replace(model, actions=tuple(own for _, own, _ in forms)), asked)
    return [
        (action, replace(own, updates=tuple(u for u in own.updates if u.symbol in kept)), unarmed)
        for action, own, unarmed in forms
    ]


def sparse_start(model: Model, start: Structure) -> Structure:
    """Return an initial state of the model as one for those actions."""
    carriers, relations = dict(start.carriers), dict(start.relations)
    functions = dict(start.functions)
    if _lacks_arming(model):
        relations |= {timer.armed: frozenset() for timer in model.timers}
    if model.positions is not None:
        carriers[model.positions] = tuple(range(CAPACITY))
        relations[POSITIONS.less] = Order(range(CAPACITY))
        functions[POSITIONS.zero] = {(): 0}
    return Structure(carriers, relations, functions)


def delayed_calls(model: Model) -> list[Symbol]:
    """Return the relations that hold the delayed calls of an operation."""
    operations = {("", f"{site.service}.{site.operation}") for site in model.calls}
    return [symbol for symbol in model.symbols if (symbol.holder, symbol.declared) in operations]


def data_symbols(model: Model, actions: Iterable[Action]) -> list[Symbol]:
    """Return the symbols that some actions write, and that hold data or say how far a task is.

    Nearly every execution has its own messages, locals and calls under way, so views hide these.
    """
    written = dict.fromkeys(update.symbol for action in actions for update in action.updates)
    hidden = {(task.role, name) for task in model.tasks for name in task.variables[1:]}
    hidden |= {("", name) for task in model.tasks for name in task.mailbox}
    hidden |= {("", f"{sort}.used") for sort in drawn_sorts(model)}
    hidden |= {(symbol.holder, symbol.declared) for symbol in delayed_calls(model)}
    kinds = ("sent", "pending", "clock", "deadline", "step")
    return [s for s in written if s.kind not in kinds and (s.holder, s.declared) not in hidden]


def _lacks_arming(model: Model) -> bool:
    return model.clocks is None and not any(t.armed in model.symbols for t in model.timers)


def _without_capacity(model: Model, action: Action) -> Action:
    action = without_sent_checks(model, action)
    if not new_positions(model, action):
        return action
    free = unblocked(model, action)
    return replace(action, guard=free.guard, above=free.above)
