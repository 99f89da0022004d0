"""Which roles are open: their nodes may join and leave a running cluster.

A proof holds for every fixed set of nodes. Take a run whose members change, and give the model all
nodes that are ever members. A node that has yet to join has taken no step, and one that has left
takes no more: the model allows both, since no step is ever forced. So the run is a run of the
model, provided that

1. each step is the same whether the code knows all of these nodes or only some, and
2. what was assumed of the founding nodes holds for all of them.

Code sees a role's nodes in six ways. A plain quorum, `total`, and the role as a set or range break
(1). So does a shared function to the role, whose default is round robin. A broadcast reaches fewer
nodes than in the model, which is message loss, unless its link is fifo or reliable. `zero.owner`
and the defaults of shared constants are fixed at founding (the runtime's
host/membership/directory.py). The runtime introduces a node before any message names it, so tests
of a sender's role are exact.

(2) can fail for `single`, for a Byzantine bound, and for an assumption that counts or quantifies
over the role. Properties, facts and ghost code do not matter: they speak of the model's nodes.
"""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import PurePath

from accordant.diagnostics import Span
from accordant.emit.code.effects import durability
from accordant.emit.code.simplify import executable, expressions_in
from accordant.emit.interface.shared_constants import signature
from accordant.emit.scopes import Names, build_names
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.types import (
    OrderedType,
    QuorumType,
    RoleType,
    Type,
    components,
    has_default,
)
from accordant.typecheck.tree.walk import all_statements, everything, own_expressions

type _Use = tuple[RoleType, Span, str]


def fixed_roles(protocol: checked.Protocol, names: Names) -> dict[str, str]:
    """Return, for each role that is not open, the first line that depends on all its nodes."""
    found: dict[str, str] = {}
    for role, span, why in _uses(protocol, names):
        found.setdefault(role.name, f"{line_of(protocol, span)} {why}")
    return dict(sorted(found.items()))


def needing_cluster(protocol: checked.Protocol, names: Names) -> dict[str, str]:
    """Return the roles whose nodes must know the others, each with a reason.

    A node of another role is open and has no messages. Neither its code nor that of a service that
    it calls reads which nodes there are, and no setting that it checks or shares depends on that.
    Nor can an answer tell its name to a node that needs a cluster, and would not know it.

    A service is among them if the same reasons keep code that is no node from calling it.
    """
    found = fixed_roles(protocol, names)
    shared = [c.span for c in protocol.constants if any(_roles(c.type))]
    assumed = [
        *(a.body for a in protocol.assumptions),
        *(p.assumption for p in protocol.parameters),
    ]
    shared += _naming(protocol, (node for one in assumed if one for node in everything(one)))
    shared += [bound.span for bound in protocol.byzantine]
    naming = {r.type.name: _naming(protocol, _code(r, r.handlers)) for r in protocol.roles}
    for role in protocol.roles:
        name = role.type.name
        for message in protocol.messages:
            if any(role.type in (one.sender, one.receiver) for one in message.channels):
                found.setdefault(name, f"it sends or receives `{message.name}`")
        called = (call.service for call in protocol.calls if call.role == name)
        for span in (*naming[name], *(s for one in called for s in naming[one]), *shared):
            found.setdefault(name, f"{line_of(protocol, span)} depends on which nodes there are")
    results = {output.name: output.fields for output in protocol.outputs}
    for call in protocol.calls * len(protocol.roles):  # a round for each role reaches a fixed point
        for result in results[call.returns] if call.role in found else ():
            for named in _roles(result.type):
                why = f"tells its name to the role {call.role}, which knows only its cluster"
                found.setdefault(named.name, f"{line_of(protocol, call.span)} {why}")
    public = {one.request for one in protocol.public}
    for role in (role for role in protocol.roles if role.service):
        name = role.type.name
        found.pop(name, None)
        offered = [
            one
            for one in role.handlers
            if isinstance(one.event, checked.RequestEvent) and one.event.request.name in public
        ]
        for span in (*_naming(protocol, _code(role, offered)), *shared) if offered else ():
            found.setdefault(name, f"{line_of(protocol, span)} depends on which nodes there are")
    return dict(sorted(found.items()))


def _code(role: checked.Role, handlers: Sequence[checked.Handler]) -> Iterator[checked.Expression]:
    """Yield all expressions that a node evaluates when it starts, and in some handlers."""
    roots = [v.initial for v in role.variables if v.kind != "ghost"]
    roots += [handler.guard for handler in handlers]
    yield from (node for root in roots if root is not None for node in everything(root))
    yield from (node for one in handlers for node in expressions_in(executable(one.body)))


def anonymous_roles(protocol: checked.Protocol) -> list[str]:
    """Return the roles that need no name and no data directory.

    A node decides the same from its module, in the runtime's host/membership/anonymous.py.
    """
    if not any(role.service for role in protocol.roles):
        return []
    in_cluster = needing_cluster(protocol, build_names(protocol))
    found = []
    for role in protocol.roles:
        stored = durability(protocol, role)
        is_durable = stored.whole or any(one.kind == "durable" for one in role.variables)
        has_durable_state = role.state_durable and bool(role.states)
        if not (role.service or is_durable or has_durable_state or role.type.name in in_cluster):
            found.append(role.type.name)
    return found


def _naming(protocol: checked.Protocol, code: Iterable[checked.Expression]) -> list[Span]:
    """Return the places where expressions read a role's nodes from the cluster."""
    nodes = list(code)
    one = [node.span for node in nodes if isinstance(node, checked.SingleNode | checked.OwnerOf)]
    return one + [span for _, span, _ in _among(protocol, nodes)]


def line_of(protocol: checked.Protocol, span: Span) -> str:
    """Return a line as the module's tables name it."""
    here = span.source.path == protocol.source.path
    return f"line {span.line} of {'the spec' if here else PurePath(span.source.path).name}"


def _uses(protocol: checked.Protocol, names: Names) -> Iterator[_Use]:
    yield from ((r.type, r.span, "declares it `single`") for r in protocol.roles if r.single)
    yield from ((b.role, b.span, "bounds its Byzantine nodes") for b in protocol.byzantine)
    assumed = [
        *(b.limit for b in protocol.byzantine),
        *(p.assumption for p in protocol.parameters),
        *(a.body for a in protocol.assumptions),
    ]
    yield from _in_expressions(protocol, assumed)
    for constant in protocol.constants:
        arguments, result = signature(constant, names)
        if arguments and isinstance(result, RoleType):
            yield result, constant.span, "maps values to its nodes"
        elif not has_default(result):
            for role in (role for argument in arguments for role in _roles(argument)):
                yield role, constant.span, "needs a value for each of its nodes"
    for declared in protocol.roles:
        initial = (v.initial for v in declared.variables if v.kind != "ghost")
        yield from _in_expressions(protocol, initial)
        for handler in declared.handlers:
            code = executable(handler.body)
            yield from _in_expressions(protocol, (handler.guard, *_assumed(handler)))
            yield from _among(protocol, expressions_in(code))
            for statement in all_statements(code):
                if isinstance(statement, checked.Broadcast) and (
                    statement.message.order == "fifo" or statement.message.reliable
                ):
                    yield statement.role, statement.span, "broadcasts to it on a lossless link"


def _assumed(handler: checked.Handler) -> Iterator[checked.Expression]:
    """Yield a handler's assumptions, and the conditions and values that they may depend on."""
    body = all_statements(handler.body)
    statements = [one for one in body if not (isinstance(one, checked.Assume) and one.implied)]
    if any(isinstance(statement, checked.Assume) for statement in statements):
        for statement in statements:
            if isinstance(statement, checked.Assume | checked.Let | checked.If | checked.For):
                yield from own_expressions(statement)


def _in_expressions(
    protocol: checked.Protocol, roots: Iterable[checked.Expression | None]
) -> Iterator[_Use]:
    return _among(protocol, (n for root in roots if root is not None for n in everything(root)))


def _among(protocol: checked.Protocol, nodes: Iterable[checked.Expression]) -> Iterator[_Use]:
    for node in nodes:
        types: list[Type] = []
        if isinstance(node, checked.Includes):
            for role in _roles(node.quorum) if node.base is None else ():
                yield role, node.span, "tests for a quorum of all its nodes"
            quorum = next(q for q in protocol.quorums if q.type.name == node.quorum.name)
            uses = _in_expressions(protocol, [quorum.threshold])
            yield from (use for use in uses if use[0] != node.quorum.of)
        elif isinstance(node, checked.IntName) and node.role is not None:
            yield node.role, node.span, "counts its nodes"
        elif isinstance(node, checked.Every):
            types = [node.type.element]
        elif isinstance(node, checked.Quantified | checked.Comprehension):
            types = [binding.type for binding in node.bindings]
        elif isinstance(node, checked.Sum | checked.SetOf):
            types = [each.binding.type for each in node.ranges if each.domain is None]
        elif isinstance(node, checked.ListOf | checked.MapOf) and node.each.domain is None:
            types = [node.each.binding.type]
        for role in (role for type_ in types for role in _roles(type_)):
            yield role, node.span, "ranges over all its nodes"


def _roles(type_: Type) -> Iterator[RoleType]:
    """Yield the roles whose new nodes add values to a type."""
    for part in components(type_):
        if isinstance(part, RoleType):
            yield part
        elif isinstance(part, QuorumType):
            yield from _roles(part.of)
        elif isinstance(part, OrderedType) and part.owner is not None:
            yield part.owner
