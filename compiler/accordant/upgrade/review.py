"""What a reviewer of a new version must see: claims that have changed, and new assumptions.

Either can make a proof say less without any verdict changing.
"""

from collections.abc import Hashable, Iterator
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.frontend import Compiled
from accordant.model.assumptions import Assumed, of_model
from accordant.typecheck.tree import checked, types
from accordant.typecheck.tree.walk import all_statements
from accordant.upgrade.claims import claims_of
from accordant.upgrade.handlers import canonical

type _Claim = checked.Property | checked.Linearizable | checked.Scenario

_DECLARED: Final = (
    checked.Variable,
    checked.Message,
    checked.Request,
    checked.Output,
    checked.Timer,
    types.EnumType,
    types.RecordType,
    types.UnionType,
)
"""A formula that names one of these stays the same if its declaration changes."""

_NO_PART: Final = frozenset({*Placed.beside, "doc", "type"})
"""The fields that do not belong to what a formula says."""


def changes(old: Compiled, new: Compiled) -> Iterator[str]:
    """Yield a note on each claim that is not what it was, and on each new assumption."""
    yield from _changed_claims(old.protocol, new.protocol)
    asserted = _statements(new.protocol, checked.Assert)
    for key, span in _statements(old.protocol, checked.Assert).items():
        if key not in asserted and span.text.startswith(("assert", "unreachable")):
            yield f"only the old version claims this ({_line(span)}): {span.text}"
    known = _assumptions(old)
    added = (one for key, one in _assumptions(new).items() if key not in known)
    for one in dict.fromkeys(added):
        yield f"only the new version assumes this ({_line(one.span)}): {one.statement}"


def _changed_claims(old: checked.Protocol, new: checked.Protocol) -> Iterator[str]:
    """Invariants are lemmas, and may change freely, unless the old version claims nothing else."""
    has_safety = any(claim.kind == "safety" for claim in old.properties)
    after = {claim.name: claim for claim in _claims(new)}
    formulas = {name: _formula(claim, new) for name, claim in after.items()}
    for claim in _claims(old):
        kind = claim.kind if isinstance(claim, checked.Property) else ""
        if kind == "invariant" and (has_safety or not claim.name.isidentifier()):
            continue
        name = claim.name
        formula = _formula(claim, old)
        if name in after and formula != formulas[name]:
            places = f"{_line(after[name].span)}, was {_line(claim.span)}"
            yield f"the formula of `{name}` has changed ({places}): check that it is not weaker"
        elif formula not in formulas.values() and claim not in claims_of(old):  # these have a note
            yield f"only the old version claims `{name}`"


def _claims(protocol: checked.Protocol) -> list[_Claim]:
    return [*protocol.properties, *protocol.linearizables, *protocol.scenarios]


def _formula(claim: _Claim, protocol: checked.Protocol) -> Hashable:
    match claim:
        case checked.Property():
            return _plain(replace(claim, proof=(), on_demand=())), bool(claim.on_demand)
        case checked.Linearizable():
            (sequential,) = (one for one in protocol.objects if one.type == claim.object)
            initial = tuple(variable.initial for variable in sequential.variables)
            return _plain((claim.by, initial, sequential.handlers))
        case checked.Scenario():
            return _plain(replace(claim, name=""))


def _assumptions(version: Compiled) -> dict[Hashable, Assumed]:
    """Return the assumptions of a version by what they say, and not by how they are written."""
    protocol = version.protocol
    formulas = _statements(protocol, checked.Assume)
    formulas |= {_plain(one): one.span for one in protocol.assumptions}
    found: dict[Hashable, Assumed] = {}
    for one in of_model(version.model):
        keys = [key for key, span in formulas.items() if _is_within(one.span, span)]
        if one.provided == "links":
            word = one.text.partition(" links")[0]
            messages = protocol.messages
            keys = [(word, m.name) for m in messages if word in _guarantees(m)]
        found |= dict.fromkeys(keys or [one.statement], one)
    return found


def _is_within(inner: Span, outer: Span) -> bool:
    start = (inner.line, inner.column)
    is_between = (outer.line, outer.column) <= start < (outer.end_line, outer.end_column)
    return is_between and inner.source.path == outer.source.path


def _guarantees(message: checked.Message) -> set[str]:
    return {message.order, "reliable"} if message.reliable else {message.order}


def _statements(
    protocol: checked.Protocol, kind: type[checked.Assert | checked.Assume]
) -> dict[Hashable, Span]:
    """Return where some statements stand, by their handlers and conditions."""
    return {
        (role.type.name, handler.name, _plain(statement.condition)): statement.span
        for role in protocol.roles
        for handler in role.handlers
        for statement in all_statements(handler.body)
        if isinstance(statement, kind)
    }


def _line(span: Span) -> str:
    return f"{span.source.path}:{span.line}"


def _plain(root: object) -> Hashable:
    """Return a value that is equal for trees which differ only in layout and in local names."""

    def plain(node: Any) -> Hashable:
        if isinstance(node, _DECLARED):
            return node.name
        if isinstance(node, checked.Binding):
            return node.number, str(node.type)
        if isinstance(node, checked.FieldOf):  # a new field may have moved it
            return plain(node.subject), node.name
        if isinstance(node, tuple):
            return tuple(map(plain, node))
        if isinstance(node, Struct):
            names = (name for name in node.__struct_fields__ if name not in _NO_PART)
            return type(node), *(plain(getattr(node, name)) for name in names)
        found: Hashable = node
        return found

    return plain(canonical(root))
