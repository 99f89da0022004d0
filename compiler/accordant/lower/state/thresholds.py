"""Lowering of quorum declarations, fault limits and facts."""

from collections.abc import Iterator
from typing import Literal, assert_never

from msgspec.structs import replace

from accordant.lower.state.membership import without_sets
from accordant.lower.state.storage import Storage, faulty_symbol, relative_sort
from accordant.lower.terms.expressions import Scope
from accordant.lower.terms.values import (
    Names,
)
from accordant.model import system
from accordant.model.formulas.substitute import bound_variables
from accordant.model.sorts import (
    QuorumSort,
)
from accordant.model.term import (
    Sort,
    Term,
)
from accordant.typecheck.tree import checked, types


def lower_quorum(storage: Storage, quorum: checked.Quorum) -> system.QuorumLayout:
    """Return the layout of a quorum declaration."""
    declaration = storage.declared(QuorumSort, quorum.type.name)
    return system.QuorumLayout(
        declaration.sort,
        Sort(str(quorum.type.of)),
        declaration.member,
        lower_condition(quorum.threshold),
        quorum.span,
        declaration.met,
        len(quorum.type.of.members) if isinstance(quorum.type.of, types.EnumType) else None,
    )


def lower_relative_quorum(storage: Storage, quorum: checked.Quorum) -> system.QuorumLayout:
    """Return the layout of the quorums of a set, for a declaration that is used with `of`."""
    pairs = storage.declared(QuorumSort, relative_sort(quorum.type).name)
    plain = lower_quorum(storage, quorum)
    return replace(plain, sort=pairs.sort, member=pairs.member, base=pairs.base)


def lower_faults(byzantine: checked.Byzantine) -> system.FaultyLayout:
    """Return the faults of a role; that no node is faulty is possible whatever the limit."""
    size = system.Quantity("size", "size")
    within = system.Comparison("<=", size, _linear(byzantine.limit))
    none = system.Comparison("=", size, system.Number(0))
    role = byzantine.role.name
    return system.FaultyLayout(
        Sort(role), faulty_symbol(role), system.Boolean("or", (within, none)), byzantine.span
    )


def lower_fact(storage: Storage, fact: checked.Property) -> system.Fact:
    """Lower a fact."""
    if isinstance(fact.body, checked.Survives):
        crashes = _linear(fact.body.crashes)
        return system.Fact(fact.name, None, Sort(fact.body.quorum.name), crashes, fact.span)
    formula = without_sets(storage, Scope(storage, Names()).formula(fact.body))
    dropped = tuple(_dropped_quorums(fact.body, formula))
    return system.Fact(fact.name, formula, vacuous_without=dropped, span=fact.span)


def _dropped_quorums(body: checked.Expression, formula: Term) -> Iterator[Sort]:
    """Yield the quorums of nodes that a fact quantifies over and its formula does not."""
    kept = {variable.sort for variable in bound_variables(formula)}
    bound = {
        Sort(str(binding.type)): Sort(binding.type.name)
        for node in checked.walk(body)
        if isinstance(node, checked.Quantified)
        for binding in node.bindings
        if isinstance(binding.type, types.QuorumType)
        and isinstance(binding.type.of, types.RoleType)
    }
    yield from dict.fromkeys(plain for sort, plain in bound.items() if sort not in kept)


def lower_condition(expression: checked.Expression) -> system.Condition:
    """Lower a threshold, or an assumption about parameters."""
    assert isinstance(expression, checked.OfNumbers)
    match expression:
        case checked.Compare(operator=operator, left=left, right=right):
            return system.Comparison(operator, _linear(left), _linear(right))
        case checked.Not(operand=operand):
            return system.Boolean("not", (lower_condition(operand),))
        case checked.Logical(operator=operator, left=left, right=right):
            return _connected(operator, lower_condition(left), lower_condition(right))
        case checked.BoolValue(value=value):
            truth = system.Boolean("true", ())
            return truth if value else system.Boolean("not", (truth,))
    assert_never(expression)


def _connected(
    operator: Literal["and", "or", "implies", "iff"],
    left: system.Condition,
    right: system.Condition,
) -> system.Condition:
    match operator:
        case "and" | "or":
            return system.Boolean(operator, (left, right))
        case "implies":
            return system.Boolean("or", (system.Boolean("not", (left,)), right))
        case "iff":
            sides = (_connected("implies", left, right), _connected("implies", right, left))
            return system.Boolean("and", sides)
    assert_never(operator)


def _linear(expression: checked.Expression) -> system.Linear:
    assert isinstance(expression, checked.Number)
    match expression:
        case checked.IntValue(value=value):
            return system.Number(value)
        case checked.IntName(kind=kind, name=name, role=role):
            return system.Quantity(kind, name if role is None else role.name)
        case checked.Arithmetic(operator=operator, left=left, right=right):
            assert operator != "%"
            return system.Arithmetic(operator, _linear(left), _linear(right))
    assert_never(expression)
