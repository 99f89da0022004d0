"""Byzantine faults: how many nodes may be faulty, and what properties can say of these.

What is said of a node's variables is said of correct nodes. A faulty node need not keep to its own
code, so what is in its variables, and what it tells its application, means nothing. A property that
speaks of it would be proved of the faulty nodes that happen to run the code, and be read as if it
were true of all.
"""

from collections.abc import Iterator, Mapping

from accordant.diagnostics import Code, Label
from accordant.syntax import tree
from accordant.typecheck.environment.thresholds import Arithmetic
from accordant.typecheck.names.mentions import nodes
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.types import RoleType

_OF_A_NODE = checked.Read | checked.InState | checked.Now | checked.Deadline
_Arguments = Mapping[int, checked.Expression]  # of definitions, by the parameter's number


def most_faulty(
    symbols: Symbols, declaration: tree.ByzantineDeclaration
) -> checked.Byzantine | None:
    """Return how many nodes of a role may be faulty; None if there is no such role."""
    role = symbols.types.role(declaration.role)
    place = Arithmetic(symbols, role, False, "the number of faulty nodes")
    limit = place.number(declaration.limit)
    if role is None:
        return None
    for name, state in symbols.states[role.name].items():
        if name in ("correct", "faulty"):
            symbols.diagnostics.error(
                Code.BAD_FAULTS,
                f"`{name}` tests whether a {role} is Byzantine, so it can't be the name of a state",
                state.span,
                "give the state another name",
                (Label(declaration.span, "its nodes may be faulty"),),
            )
    return checked.Byzantine(role, limit, declaration.doc, declaration.span)


def with_forgeries(
    symbols: Symbols, protocol: tree.Protocol, message: str, channel: checked.Channel
) -> checked.Channel:
    """Return a channel that records receivers if a formula could see a forgery reach only some."""
    if channel.broadcast_only and channel.sender.name in symbols.declarations.byzantine:
        events = (one for one in nodes(protocol) if isinstance(one, tree.SentExpression))
        if any(e.kind == "sent" and e.message.text == message and e.receiver for e in events):
            return checked.Channel(channel.sender, channel.receiver, broadcast_only=False)
    return channel


def check_speaks_of_correct_nodes(symbols: Symbols, body: checked.Expression) -> None:
    """Report what a property reads of nodes of which it does not say whether they are correct."""
    if not symbols.declarations.byzantine:
        return
    found = list(_visit(body, {}))
    judged = [
        _resolved(node.node, given) for node, given in found if isinstance(node, checked.IsFaulty)
    ]
    for node, given in found:
        if isinstance(node, checked.Sent):
            if not isinstance(node.subject, checked.Output):
                continue
            roles, subject = node.subject.roles, node.sender
        elif isinstance(node, _OF_A_NODE) and node.node is not None:
            subject = node.node
            roles = (subject.type,) if isinstance(subject.type, RoleType) else ()
        else:
            continue
        if not any(role.name in symbols.declarations.byzantine for role in roles):
            continue
        if subject is None:
            who = "name the node: `… at n`, and require `n is correct`"
        elif _resolved(subject, given) in judged:
            continue
        else:
            who = f"write `{subject.span.text} is correct and … implies …`"
        symbols.diagnostics.error(
            Code.BAD_FAULTS,
            f"`{node.span.text}` is meaningless if the node is faulty",
            node.span,
            f"{who}; a faulty node does not have to follow its code",
        )


def _visit(
    node: checked.Expression, given: _Arguments
) -> Iterator[tuple[checked.Expression, _Arguments]]:
    """Yield an expression and all inside it, those of definitions with their arguments."""
    yield node, given
    if isinstance(node, checked.CallDefinition):
        values = [_resolved(argument, given) for argument in node.arguments]
        numbers = [parameter.number for parameter in node.definition.parameters]
        yield from _visit(node.definition.body, dict(zip(numbers, values, strict=True)))
    for part in walk.parts(node):
        yield from _visit(part, given)


def _resolved(node: checked.Expression, given: _Arguments) -> checked.Expression:
    """Return what a parameter of a definition stands for; other expressions as they are."""
    return given.get(node.binding.number, node) if isinstance(node, checked.Local) else node
