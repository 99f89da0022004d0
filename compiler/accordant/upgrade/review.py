"""What a reviewer of a new version must see: claims that have changed, and new assumptions.

Either can make a proof say less without any verdict changing.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.diagnostics.placed import Placed
from accordant.frontend import Compiled
from accordant.model.assumptions import of_model
from accordant.typecheck import checked, types
from accordant.upgrade.handlers import canonical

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
    before = _claims(old.protocol)
    after = _claims(new.protocol)
    formulas = [_formula(claim) for claim in after.values()]
    for name, claim in before.items():
        if name in after and _formula(claim) != _formula(after[name]):
            places = f"{_line(after[name].span)}, was {_line(claim.span)}"
            yield f"the formula of `{name}` has changed ({places}): check that it is not weaker"
        elif claim.kind != "safety" and _formula(claim) not in formulas:  # else `claims.py` does
            yield f"only the old version claims `{name}`"
    known = {one.statement for one in of_model(old.model)}
    for one in of_model(new.model):
        if one.statement not in known:
            yield f"only the new version assumes this ({_line(one.span)}): {one.statement}"


def _claims(protocol: checked.Protocol) -> dict[str, checked.Property]:
    return {claim.name: claim for claim in protocol.properties if claim.kind != "invariant"}


def _line(span: Span) -> str:
    return f"{span.source.path}:{span.line}"


def _formula(claim: checked.Property) -> object:
    """Return a value that is equal for claims which differ only in layout and in local names."""

    def plain(node: object) -> object:
        if isinstance(node, _DECLARED):
            return node.name
        if isinstance(node, checked.Binding):
            return node.number, str(node.type)
        if isinstance(node, tuple):
            return tuple(map(plain, node))
        if isinstance(node, Struct):
            names = (name for name in node.__struct_fields__ if name not in _NO_PART)
            return type(node), *(plain(getattr(node, name)) for name in names)
        return node

    return plain(canonical(replace(claim, proof=(), on_demand=()))), bool(claim.on_demand)
