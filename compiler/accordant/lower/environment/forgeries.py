"""Byzantine faults: what a faulty node can do to the others.

Which nodes are faulty is a rigid relation, so it is the same in all of an execution. A faulty node
may at any time send any message that its role can send, with any values, to anybody: one action
for each way that a message of the role goes. It only adds to what was ever sent. That the sender
is who it says is taken for granted: nobody sends in the name of another. A faulty node has the
handlers of its role as well; what is in its variables means nothing, and properties speak of
correct nodes. A message that is only ever broadcast is recorded as sent to all, unless a formula
names its receiver; a faulty node that tells some nodes one thing and others another is one that
sent both, and each node received one.
On a link without duplicates, the copy is pending for one receiver only.
"""

from collections.abc import Iterator

from accordant.lower.actions.assignments import Loop
from accordant.lower.actions.events import bind_fields
from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.state.storage import Storage, faulty_symbol
from accordant.lower.terms.values import Names
from accordant.model import system
from accordant.model.system import Action
from accordant.model.term import TRUE, Apply, Sort, Var, conjunction
from accordant.typecheck.tree import checked


def forgeries(storage: Storage, protocol: checked.Protocol, role: checked.Role) -> Iterator[Action]:
    """Yield the actions by which a faulty node of the role sends what it likes."""
    for message in protocol.messages:
        ways = message.ways(role.type)
        for channel in ways:
            suffix = f"_to_{channel.receiver}" if len(ways) > 1 else ""
            yield _forgery(storage, role, message, channel, f"forge_{message.name}{suffix}")


def _forgery(
    storage: Storage,
    role: checked.Role,
    message: checked.Message,
    channel: checked.Channel,
    name: str,
) -> Action:
    names = Names()
    node = names.fresh("self", Sort(role.type.name))
    scope = HandlerScope(storage, names, role.type.name, node)
    target = Sort(channel.receiver.name)
    receiver: Var | None = None
    if not channel.broadcast_only or message.order != "any":
        receiver = names.fresh("receiver", target)
        scope.parameters.append(receiver)
    scope.guard.append(Apply(faulty_symbol(role.type.name), (node,)))
    patterns = tuple(checked.IgnorePattern(field.type) for field in message.fields)
    fields, arguments = bind_fields(scope, message.fields, patterns)
    layout = storage.signature("message", message.name)
    scope.records.extend(scope.record(layout, target, receiver, arguments, TRUE, Loop()))
    return Action(
        name=f"{role.type.name}.{name}",
        role=role.type.name,
        handler=name,
        node=node,
        trigger=system.Forged(message.name, target, receiver, fields),
        choices=(),
        contents=(),
        parameters=tuple(scope.parameters),
        guard=conjunction(scope.guard),
        updates=tuple(scope.updates()),
        assertions=(),
        span=message.span,
    )
