"""Types and expressions about which inference finds few lemmas, or none."""

from __future__ import annotations

from collections.abc import Iterator
from typing import cast

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck import checked, types, walk
from accordant.typecheck.checked import Expression, Protocol

_YOURSELF = "If the proof depends on that, write the invariant yourself."

_MOST_TERMS = 3
"""The most terms in an inequality that inference finds."""


def nested_sets(protocol: Protocol) -> Iterator[Spelling]:
    """Yield the variables and the fields of messages whose types hide a set."""
    advice = (
        "a set is inside an option, a union or a message's record, where inference cannot look. "
        "Give the set a variable or a field of its own."
    )
    for role in protocol.roles:
        for variable in role.variables:
            if _hides_a_set(variable.type, (types.OptionType, types.UnionType)):
                yield Spelling(variable.span, advice)
    for message in protocol.messages:
        for field in message.fields:
            if _hides_a_set(field.type, (types.OptionType, types.UnionType, types.RecordType)):
                yield Spelling(field.span, advice)


def _hides_a_set(type_: types.Type, wrappers: tuple[type, ...]) -> bool:
    outer = (one for one in types.components(type_) if isinstance(one, wrappers))
    return any(isinstance(part, types.SetType) for one in outer for part in types.components(one))


def idle_integers(protocol: Protocol) -> Iterator[Spelling]:
    """Yield the integer variables of a spec that never computes an integer, or names one."""
    computing = checked.Arithmetic | checked.Sum | checked.Size | checked.Length | checked.Now
    naming = checked.IntValue | checked.IntName | checked.Element | checked.Slice
    if any(isinstance(node, computing | naming) for node in checked.walk(protocol)):
        return
    advice = (
        "an `int` is used without arithmetic. Inference does better with an `opaque` type, or "
        "with an `ordered` one if you need `<`."
    )
    for role in protocol.roles:
        for variable in role.variables:
            if variable.kind != "const" and types.has_integer(variable.type):
                yield Spelling(variable.span, advice)


def unread_expressions(protocol: Protocol) -> Iterator[Spelling]:
    """Yield the expressions that no inferred lemma can have."""
    for node in checked.walk(protocol):
        if (what := _unread(node)) is not None:
            span = cast("Expression", node).span
            yield Spelling(span, f"inference finds no lemmas about {what}. {_YOURSELF}")


def _unread(node: object) -> str | None:
    match node:
        case checked.Best(kind="max", key=None) if isinstance(node.set.type, types.SetType):
            return "the greatest element of a set"
        case checked.Sum() if any(_is_list(each.domain) for each in node.ranges):
            return "a sum over a list"
        case checked.ListOf():
            return "a comprehension over a list"
        case checked.Age():
            return "the age of a message"
        case checked.Size(set=checked.Changed(operator="difference")):
            return "the size of a difference of sets"
        case checked.Compare() if _terms(node.left) + _terms(node.right) > _MOST_TERMS:
            return "a comparison of more than three terms"
        case _:
            return None


def _is_list(domain: Expression | None) -> bool:
    return domain is not None and isinstance(domain.type, types.ListType)


def _terms(node: Expression) -> int:
    """Return the number of summands that are no literals."""
    if isinstance(node, checked.Arithmetic) and node.operator in ("+", "-"):
        return sum(map(_terms, walk.parts(node)))
    return 0 if isinstance(node, checked.IntValue) else 1
