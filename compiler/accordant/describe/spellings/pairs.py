"""Ballots that are built and compared as pairs of a round and a node's identifier."""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import count

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked, types
from accordant.typecheck.tree.checked import Expression, Protocol, Role, Variable


@dataclass(frozen=True, slots=True)
class Ballots:
    """A `type` of pairs that only the nodes of `role` make, each with its own `identifier`.

    `built` has the pairs in its code. `name` is free for the ordered type that would replace it.
    """

    type: types.TupleType
    role: Role
    identifier: Variable
    built: tuple[checked.TupleValue, ...]
    name: str

    @property
    def declaration(self) -> str:
        """The declaration of the type that would replace the pairs."""
        return f"ordered {self.name} owned by {self.role.type}"

    @property
    def rounds(self) -> list[Variable]:
        """The variables that are the first part of a pair."""
        firsts = (pair.parts[0] for pair in self.built)
        return list(dict.fromkeys(one.variable for one in firsts if isinstance(one, checked.Read)))


def paired_ballots(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where each type of such pairs is first built."""
    for ballots in ballots_of(protocol):
        own = ballots.rounds[0].name if ballots.rounds else "ballot"
        advice = (
            f"a ballot is a pair with `{ballots.identifier.name}`, and inference cannot tell "
            f"whose it is. Declare `{ballots.declaration}`, and use it in place of "
            f"`{ballots.type}`. Keep the node's own in `durable {own}: {ballots.name}`, and take "
            f"a new one with `pick next in {ballots.name} where next > {own} and "
            "next.owner = self`."
        )
        yield Spelling(ballots.built[0].span, advice)


def ballots_of(protocol: Protocol) -> Iterator[Ballots]:
    """Yield the types of pairs that are sent, are compared by order, and name their maker."""
    fields = (field for message in protocol.messages for field in message.fields)
    sent = {part for field in fields for part in types.components(field.type)}
    code = [(role, node) for role in protocol.roles for node in checked.walk(role)]
    ordered = dict.fromkeys(
        node.left.type
        for _, node in code
        if isinstance(node, checked.Compare) and node.operator not in ("=", "!=")
    )
    for type_ in ordered:
        if not isinstance(type_, types.TupleType) or len(type_.parts) != 2 or type_ not in sent:
            continue
        built = [
            (role, node)
            for role, node in code
            if isinstance(node, checked.TupleValue) and node.type == type_
        ]
        identifiers = {_own_constant(pair.parts[1]) for _, pair in built}
        if len(identifiers) != 1 or (identifier := identifiers.pop()) is None:
            continue
        pairs = {pair.span: pair for _, pair in built}  # a procedure is there for each call
        in_order = sorted(pairs.values(), key=lambda pair: (pair.span.line, pair.span.column))
        name = unused(protocol, "Ballot")
        yield Ballots(type_, built[0][0], identifier, tuple(in_order), name)


def unused(protocol: Protocol, name: str) -> str:
    """Return a name, with a number if something in the protocol has it already."""
    taken = {getattr(node, "name", None) for node in checked.walk(protocol)}
    numbered = (f"{name}{number}" for number in count(2))
    return name if name not in taken else next(one for one in numbered if one not in taken)


def _own_constant(node: Expression) -> Variable | None:
    if isinstance(node, checked.Read) and isinstance(node.node, checked.SelfNode):
        return node.variable if node.variable.kind == "const" else None
    return None
