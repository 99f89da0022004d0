"""Any node of a role in any cluster, in any state; and how the model's symbols read it.

This is the abstraction from Python values to the model. Every variable is an unknown value of its
type. The model's symbols are then defined by these values, so no relation between two states has to
be stated or proved.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import assert_never

from accordant.model import layout, term, thresholds
from accordant.typecheck.tree import checked
from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import merge, within
from accordant.validation.logic import INT, NODE, ZERO, Term, all_of, both, negate
from accordant.validation.schema import Schema, minimal
from accordant.validation.types import AtomType, MapType, OptionType, ProductType, SetType, Type
from accordant.validation.values import (
    NONE,
    NOTHING,
    Atom,
    Map,
    Product,
    Set,
    Value,
    cases,
    choice,
    frozen,
    is_none,
    substituted,
    without_none,
)

Read = Callable[[term.Symbol, Sequence[Value]], Value]
"""The value of a variable's symbol for some arguments."""


@dataclass(frozen=True, slots=True)
class Variable:
    """A variable or constant that code has, with its Python `value` before the step."""

    name: str
    kind: str
    stored: layout.Stored
    type: Type
    value: Value


def unknown(type_: Type) -> tuple[Value, Term]:
    """Return a value of which nothing is known, and that it is one of its type."""
    row = (logic.constant("input", sort) for sort in algebra.sorts(type_))
    value = algebra.from_columns(type_, row)
    return value, within(value, type_)


class World:
    """The inputs that all steps of a role share. `facts` hold of them.

    `typings` are those of the facts that say of one input that it is a value of its type.
    """

    def __init__(self, schema: Schema, role: checked.Role) -> None:
        self.schema, self.role = schema, role
        model = schema.model
        self.facts: list[Term] = []
        self.typings: list[Term] = []
        self.id = self.input(schema.of(role.type))
        self.now = logic.constant("now", INT)
        self.parameters = {
            p.name: logic.constant("parameter", INT) for p in schema.protocol.parameters
        }
        self.layout = next(one for one in model.roles if one.name == role.type.name)
        self.variables = dict(self._variables(self.layout, role.variables))
        self.shared = dict(self._variables(model.ghosts, schema.protocol.constants))
        self.facts += (logic.at_most(ZERO, t) for t in (self.now, *self.parameters.values()))
        self.facts += (self.holds(one.condition) for one in model.assumptions)
        for one in model.roles:
            node, first = logic.fresh(NODE), schema.first[one.name].term
            self.facts += (self.is_node(one.name, first), logic.less(logic.NO_NODE, first))
            least = logic.equal(node, first) if one.single else logic.less(logic.NO_NODE, node)
            self.facts.append(
                logic.forall((node,), logic.implies(self.is_node(one.name, node), least))
            )

    def input(self, type_: Type) -> Value:
        """Return any value of a type."""
        value, valid = unknown(type_)
        self.facts.append(valid)
        self.typings.append(valid)
        return value

    def _variables(
        self, holder: layout.RoleLayout, declared: Sequence[checked.Variable]
    ) -> Iterator[tuple[str, Variable]]:
        by_name = {variable.name: variable for variable in declared}
        for one in holder.variables:
            if one.is_state and isinstance(one.stored, layout.StoredLeaf):
                type_ = self.schema.of_sort(one.stored.symbol.result)
            elif one.name in by_name and one.kind != "ghost":
                type_ = self.schema.variable(by_name[one.name])
            else:
                continue
            value = self.input(type_)
            yield one.name, Variable(one.name, one.kind, one.stored, type_, value)

    def is_node(self, role: str, node: Term) -> Term:
        """Return that a node has a role."""
        return within(Atom(node), AtomType(NODE, role=self.schema.roles[role]))

    def size(self, role: str) -> Term:
        """Return the number of a role's nodes."""
        node = logic.fresh(NODE)
        return logic.total((node,), self.is_node(role, node))

    def holds(
        self, condition: thresholds.Condition, size: Term = ZERO, totals: Mapping[str, Term] = {}
    ) -> Term:
        """Return a threshold or an assumption; `totals` replace the sizes of roles."""
        if isinstance(condition, thresholds.Boolean):
            parts = [self.holds(operand, size, totals) for operand in condition.operands]
            if condition.operator == "not":
                return negate(parts[0])
            return logic.any_of(parts) if condition.operator == "or" else all_of(parts)
        left, right = (self._number(s, size, totals) for s in (condition.left, condition.right))
        if condition.operator in ("=", "!="):
            found = logic.equal(left, right)
        else:
            found = logic.at_most(
                *((left, right) if condition.operator in ("<=", ">") else (right, left))
            )
        return found if condition.operator in ("=", "<=", ">=") else negate(found)

    def _number(self, number: thresholds.Linear, size: Term, totals: Mapping[str, Term]) -> Term:
        match number:
            case thresholds.Number():
                return logic.literal(number.value)
            case thresholds.Quantity(kind="total"):
                return totals.get(number.name) or self.size(number.name)
            case thresholds.Quantity():
                return size if number.kind == "size" else self.parameters[number.name]
            case thresholds.Arithmetic():
                left, right = (self._number(s, size, totals) for s in (number.left, number.right))
                return calculate(number.operator, left, right)
        assert_never(number)


def calculate(operator: str, left: Term, right: Term) -> Term:
    """Return the result of the model's arithmetic."""
    if operator in ("+", "-"):
        return logic.plus(left, right) if operator == "+" else logic.minus(left, right)
    if operator == "*":
        return logic.times(left, right)
    return logic.divide("div" if operator == "//" else "mod", left, right)


def depth_of(type_: Type) -> int:
    """Return through how many levels of `dict` the entries of a variable are reached."""
    return 1 + depth_of(type_.value) if isinstance(type_, MapType) and type_.kind != "frozen" else 0


def entry_type(type_: Type) -> Type:
    """Return the type of those entries."""
    return entry_type(type_.value) if depth_of(type_) and isinstance(type_, MapType) else type_


def abstract(value: Value, type_: Type, absent: Value) -> Value:
    """Return a variable as the model has it: a `dict` becomes a function, `absent` by default."""
    if isinstance(type_, SetType) and len(cases(value)) > 1:  # on some paths it is no `set`
        (condition, first), *others = cases(value)
        return merge(condition, frozen(first), abstract(choice(others), type_, absent))
    if not depth_of(type_):
        return frozen(value)
    assert isinstance(type_, MapType)
    row, key, valid = algebra.generic(type_.key)
    found = absent if depth_of(type_) == 1 else abstract(NOTHING, type_.value, absent)
    if isinstance(value, Map):
        own = abstract(algebra.entry(value, key), type_.value, absent)
        found = merge(algebra.contains(value, key), own, found)
    return Map(type_.key, row, both(valid, within(key, type_.key)), found)


def readers(
    schema: Schema, stored: layout.Stored, type_: Type, get: Callable[[Iterator[Value]], Value]
) -> Iterator[tuple[term.Symbol, Callable[[Iterator[Value]], Value]]]:
    """Yield each symbol of a variable with its value for arguments; `get` consumes the keys."""

    def entry(of: MapType, arguments: Iterator[Value]) -> Value:
        table, key = get(arguments), schema.value(of.key, arguments)
        if not isinstance(table, Map):
            return NOTHING
        absent = algebra.default(of.value) if of.kind == "frozen" else None
        return functions.lookup(table, key, absent or NOTHING)

    def part(number: int, arguments: Iterator[Value]) -> Value:
        whole = get(arguments)
        return whole.parts[number] if isinstance(whole, Product) else NOTHING

    def column(number: int, arguments: Iterator[Value]) -> Value:
        return schema.columns(type_, get(arguments))[number]

    def content(of: OptionType, arguments: Iterator[Value]) -> Value:
        option = get(arguments)
        row = schema.columns(of.content, without_none(option))
        return Atom(both(negate(is_none(option)), *map(algebra.equal, arguments, row)))

    def member(of: SetType, arguments: Iterator[Value]) -> Value:
        elements, row = get(arguments), list(arguments)
        assert isinstance(elements, Set)
        there = algebra.contains(elements, schema.value(of.element, iter(row)))
        return Atom(both(schema.is_padded(of.element, row), there))

    match stored, type_:
        case layout.StoredMap(), MapType():
            yield from readers(schema, stored.value, type_.value, partial(entry, type_))
        case layout.StoredProduct(), ProductType():
            for number, pair in enumerate(zip(stored.parts, type_.parts, strict=True)):
                yield from readers(schema, *pair, partial(part, number))
        case layout.StoredOption(), OptionType():
            yield stored.symbol, partial(content, type_)
        case layout.StoredSet(), SetType():
            yield stored.symbol, partial(member, type_)
        case _:
            for number, symbol in enumerate(layout.symbols_in(stored)):
                yield symbol, partial(column, number)


def assembled(
    schema: Schema, stored: layout.Stored, type_: Type, read: Read, keys: Sequence[Value] = ()
) -> Value:
    """Return the abstract value of a variable whose symbols are given."""
    match stored, type_:
        case layout.StoredMap(), MapType():
            row, key, valid = algebra.generic(type_.key)
            inner = (*keys, *schema.columns(type_.key, key))
            value = assembled(schema, stored.value, type_.value, read, inner)
            table = Map(type_.key, row, both(valid, within(key, type_.key)), value)
            return minimal(table, type_) if type_.kind == "frozen" else table
        case layout.StoredProduct(), ProductType():
            pairs = zip(stored.parts, type_.parts, strict=True)
            return Product(tuple(assembled(schema, *p, read, keys) for p in pairs), type_.class_)
        case (layout.StoredOption(), OptionType(content=of)) | (
            layout.StoredSet(),
            SetType(element=of),
        ):
            assert isinstance(stored, layout.StoredOption | layout.StoredSet)
            return related(schema, type_, of, lambda row: read(stored.symbol, (*keys, *row)))
    return schema.value(type_, (read(symbol, keys) for symbol in layout.symbols_in(stored)))


def related(schema: Schema, type_: Type, of: Type, holds: Callable[[list[Value]], Value]) -> Value:
    """Return the set or option with the elements of type `of` whose columns satisfy a relation."""
    if isinstance(type_, SetType):
        row, element, valid = algebra.generic(of)
        there = functions.truth(holds(schema.columns(of, element)))
        return Set(of, row, both(valid, within(element, of), there))
    # The variables are the model's own columns, so that its equations determine them. Each value
    # has exactly one padded row of those.
    flat = ProductType(tuple(schema.column_types(of)))
    row, whole, valid = algebra.generic(flat)
    assert isinstance(whole, Product)
    columns = [*whole.parts]
    element = schema.value(of, iter(columns))
    valid = both(valid, schema.is_padded(of, columns), within(element, of))
    there = both(valid, functions.truth(holds(columns)))
    return merge(logic.exists(row, there), substituted(element, logic.witness(row, there)), NONE)
