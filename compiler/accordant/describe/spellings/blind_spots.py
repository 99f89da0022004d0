"""Types and expressions about which inference finds few lemmas, or none."""

from __future__ import annotations

from collections.abc import Iterator
from math import prod
from typing import cast

from accordant.describe.spellings.spelling import Spelling
from accordant.typecheck.tree import checked, types, walk
from accordant.typecheck.tree.checked import Expression, Protocol

_YOURSELF = "If the proof depends on that, write the invariant yourself."

_MOST_TERMS = 3
"""The most terms in an inequality that inference finds."""

_MOST_CASES = 32
"""The most combinations of cases into which inference splits one row."""

_USED_IN_LEMMAS = frozenset(("is_prefix", "len", "max", "min", "repeated", "size", "sum"))
"""The built-in functions without which some inferred lemmas cannot be printed."""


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


def large_unions(protocol: Protocol) -> Iterator[Spelling]:
    """Yield the variables and events that have more cases than inference looks at."""
    rows = [(one.span, _cases(one.type)) for role in protocol.roles for one in role.variables]
    events: tuple[checked.Message | checked.Output, ...] = (*protocol.messages, *protocol.outputs)
    rows += ((one.span, prod(_cases(field.type) for field in one.fields)) for one in events)
    advice = (
        f"unions and options combine to more than {_MOST_CASES} cases, and inference ignores the "
        "rest. Use an `enum` for cases that have the same fields, or split the value among several "
        "variables or messages."
    )
    return (Spelling(span, advice) for span, cases in rows if cases > _MOST_CASES)


def _cases(type_: types.Type) -> int:
    """Return the combinations of the cases of all unions and options in one value or entry."""
    match type_:
        case types.UnionType(cases=cases):
            return sum(map(_cases, cases))
        case types.OptionType(content=content):
            return 1 + _cases(content)
        case types.RecordType() | types.TupleType():
            return prod(map(_cases, types.leaves(type_)))
        case types.SetType(element=element) | types.ListType(element=element):
            return _cases(element)
        case types.MapType(key=key, value=value):
            return _cases(key) * _cases(value)
        case _:
            return 1


def redefined_functions(protocol: Protocol) -> Iterator[Spelling]:
    """Yield the top-level declarations that hide a built-in function from inferred lemmas."""
    calls = (node for node in checked.walk(protocol) if isinstance(node, checked.Call))
    declared: list[checked.Function | checked.Definition | checked.Variable] = [
        call.function for call in calls if call.function and call.function.role is None
    ]
    declared += (*protocol.definitions, *protocol.constants, *protocol.ghosts)
    for one in declared:
        if one.name in _USED_IN_LEMMAS:
            advice = f"`{one.name}` hides a built-in function that lemmas may need. Rename it."
            yield Spelling(one.span, advice)


def missing_ghosts(protocol: Protocol) -> Iterator[Spelling]:
    """Yield where a claim asks about the past in a way that no variable records.

    `not repeated(…)` is left out, since its proof only needs to know what has happened once.
    """
    nodes = [node for claim in protocol.properties for node in walk.everything(claim.body)]
    negations = (node for node in nodes if isinstance(node, checked.Not))
    denied = [part for node in negations for part in walk.conjuncts(node.operand)]
    advice = (
        "inference finds no lemmas with `before` or `repeated`. If the proof needs one, write it "
        "yourself: an `invariant` can use both. Or let the step of the later event note in a "
        "`ghost` whether the earlier one has happened, and state the claim about that ghost."
    )
    for node in nodes:
        if isinstance(node, checked.Recalled) and (len(node.events) > 1 or node not in denied):
            yield Spelling(node.span, advice)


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
        case checked.Includes(base=base) if base is not None and _can_change(base):
            return "quorums of a set of members that changes"
        case checked.Age():
            return "the age of a message"
        case checked.Size(set=checked.Changed(operator="difference")):
            return "the size of a difference of sets"
        case checked.Compare() if _terms(node.left) + _terms(node.right) > _MOST_TERMS:
            return "a comparison of more than three terms"
        case _:
            return None


def _can_change(node: Expression) -> bool:
    reads = (part for part in walk.everything(node) if isinstance(part, checked.Read))
    return any(read.variable.kind != "const" for read in reads)


def _is_list(domain: Expression | None) -> bool:
    return domain is not None and isinstance(domain.type, types.ListType)


def _terms(node: Expression) -> int:
    """Return the number of summands that are no literals."""
    if isinstance(node, checked.Arithmetic) and node.operator in ("+", "-"):
        return sum(map(_terms, walk.parts(node)))
    return 0 if isinstance(node, checked.IntValue) else 1
