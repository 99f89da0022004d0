"""A full stop, as guards on the finished model: before it only old nodes run, then only new ones.

These are no guards of handlers, since a node that does not run must not consume a message either.
A service never stops: it runs the calls of nodes that run, and lets any delayed call land. One
that migrates takes no step between the stop and its migration.
"""

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from accordant.model.layout import RoleLayout, StoredLeaf
from accordant.model.system import Action, Forged, Model, Requested, Ticked
from accordant.model.term import TRUE, Apply, Symbol, Term, conjunction, equivalence, negation
from accordant.upgrade.result import Step


def gated(model: Model, steps: Sequence[Step], events: Sequence[Collection[str]]) -> Model:
    """Return the model with the stops among `steps`. Each earlier version has some `events`."""
    old_events = {name for own in events for name in own}
    roles = {role.name: role for role in model.roles}
    callers = {site.runs: 0 for site in model.calls}  # the field that has the caller
    callers |= {site.delayed: 1 for site in model.calls if site.delayed}

    def gate(action: Action, index: int, step: Step) -> Term:
        trigger = action.trigger
        if step.stopped is None or isinstance(trigger, Ticked):
            return TRUE
        stopped = Apply(symbol_of(model.ghosts, step.stopped), ())
        if isinstance(trigger, Forged):
            return TRUE if trigger.message in old_events else stopped
        request = trigger.request if isinstance(trigger, Requested) else ""
        if request == step.stop:
            return negation(stopped)
        if request == step.upgrade or any(request == later.stop for later in steps[index:]):
            return stopped
        if any(request in (earlier.upgrade, earlier.stop) for earlier in steps[:index]):
            return TRUE  # a node catches up while it is stopped
        if action.role in step.migrated:
            own = Apply(symbol_of(roles[action.role], step.flag), (action.node,))
            return conjunction((equivalence(own, stopped), of_caller(action, index, stopped)))
        return of_caller(action, index, stopped)

    def of_caller(action: Action, index: int, stopped: Term) -> Term:
        """Return the condition that the node runs which takes a step, or whose call it is."""
        node, trigger = action.node, action.trigger
        request = trigger.request if isinstance(trigger, Requested) else ""
        if isinstance(trigger, Requested) and request in callers:
            (node,) = trigger.fields[callers[request]].variables
        elif any(request == site.lands for site in model.calls):
            return TRUE if any(request in own for own in events[: index + 1]) else stopped
        elif any(request == one.request for one in model.public):
            is_old = any(request in own for own in events[: index + 1])
            return negation(stopped) if is_old else stopped
        return equivalence(
            Apply(symbol_of(roles[node.sort.name], steps[index].flag), (node,)), stopped
        )

    if not any(step.stopped for step in steps):
        return model
    actions = (
        replace(a, guard=conjunction((*(gate(a, *one) for one in enumerate(steps)), a.guard)))
        for a in model.actions
    )
    return replace(model, actions=tuple(actions))


def symbol_of(layout: RoleLayout, name: str) -> Symbol:
    """Return the symbol of a Boolean variable."""
    (stored,) = (variable.stored for variable in layout.variables if variable.name == name)
    assert isinstance(stored, StoredLeaf)
    return stored.symbol
