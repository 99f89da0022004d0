"""The value of the model's terms in a `World`.

The sorts get their intended meaning: counters are natural numbers, ordered values are pairs, and
every finite set exists. A set includes a quorum if its size meets the threshold, which is the same
because `validator` checks that thresholds are monotone.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import assert_never

from accordant.model import layout, sorts, term
from accordant.model.clocks import rounded
from accordant.model.system import Update
from accordant.model.thresholds import QuorumLayout
from accordant.validation import algebra, functions, logic
from accordant.validation.algebra import as_sequence, merge, within
from accordant.validation.functions import truth
from accordant.validation.logic import FALSE, TRUE, ZERO, Row, Term, both, negate
from accordant.validation.python.operations import integer
from accordant.validation.schema import Undecidable
from accordant.validation.types import ListType, MapType, SetType, Type
from accordant.validation.values import (
    NOTHING,
    Atom,
    Constant,
    Map,
    Product,
    Set,
    Value,
    element_at,
    number,
    substituted,
    truth_value,
)
from accordant.validation.world import (
    Variable,
    World,
    abstract,
    assembled,
    calculate,
    depth_of,
    entry_type,
    readers,
)

type Scope = Mapping[term.Var, Value]


class Semantics:
    """Evaluates terms in the state before a step. Raises `Undecidable` for what code cannot see.

    `before` and `initial` have the abstract values of the variables, and `absent` the value of
    their missing entries; for a variable that is no map, that is its initial value.
    """

    def __init__(self, world: World) -> None:
        self.world, self.schema = world, world.schema
        model = self.schema.model
        self._quorums = {quorum.sort: quorum for quorum in model.quorums}
        self._symbols: dict[term.Symbol, Callable[[Sequence[Value]], Value]] = {}
        for declaration in self.schema.shapes.sorts.values():
            self._symbols.update(self._rigid(declaration))
        self.before: dict[str, Value] = {}
        self.initial: dict[str, Value] = {}
        self.absent: dict[str, Value] = {}
        for variable in world.shared.values():
            self._define(variable, self.constant(variable), own=False)
        for variable in sorted(world.variables.values(), key=lambda one: one.kind != "const"):
            if variable.kind == "const":
                self.before[variable.name] = self.constant(variable)
            else:
                first = self.initial[variable.name] = self.after(variable, model.initial, {})
                for _ in range(depth_of(variable.type)):
                    assert isinstance(first, Map)
                    first = first.value  # the same for all keys
                self.absent[variable.name] = first
                self.before[variable.name] = abstract(variable.value, variable.type, first)
            self._define(variable, self.before[variable.name], own=True)

    def constant(self, variable: Variable) -> Value:
        """Return the abstract value of a constant."""
        absent = algebra.default(entry_type(variable.type)) or NOTHING
        return abstract(variable.value, variable.type, absent)

    def _define(self, variable: Variable, value: Value, own: bool) -> None:
        def read(reader: Callable[[Iterator[Value]], Value], arguments: Sequence[Value]) -> Value:
            if own and algebra.equal(arguments[0], self.world.id) is not TRUE:
                raise Undecidable(f"it reads `{variable.name}` of another node")
            return reader(iter(arguments[own:]))

        for symbol, reader in readers(self.schema, variable.stored, variable.type, lambda _: value):
            self._symbols[symbol] = partial(read, reader)

    def _rigid(
        self, of: sorts.DeclaredSort
    ) -> Iterator[tuple[term.Symbol, Callable[[Sequence[Value]], Value]]]:
        schema = self.schema
        for constant in (of.blank, getattr(of, "zero", None), getattr(of, "the", None)):
            if constant is not None:
                yield constant, lambda _: schema.blank(schema.of_sort(of.sort))
        if isinstance(of, sorts.OrderedSort):
            yield of.less, lambda row: Atom(functions.less(*row))
            if of.next is not None:
                yield of.next, lambda row: Atom(_follows(*map(integer, row)))
            if of.owner is not None:
                yield of.owner, partial(_owner, schema.first[of.owner.result.name])
        elif isinstance(of, sorts.SetSort):
            yield of.member, lambda row: Atom(self._contains(of.sort, row[-1], row[:-1]))
        elif isinstance(of, sorts.IntegerSort):
            for symbol in of.parameters:
                yield symbol, partial(_given, Atom(self.world.parameters[symbol.declared]))

    @cached_property
    def _stored_in(self) -> list[tuple[Variable, frozenset[term.Symbol]]]:
        variables = self.world.variables.values()
        return [(one, frozenset(layout.symbols_in(one.stored))) for one in variables]

    def updated(self, updates: Sequence[Update]) -> list[Variable]:
        """Return the variables of the node that some updates may change."""
        symbols = {update.symbol for update in updates}
        return [variable for variable, own in self._stored_in if not own.isdisjoint(symbols)]

    def after(self, variable: Variable, updates: Sequence[Update], scope: Scope) -> Value:
        """Return the abstract value of a variable after some updates."""
        own = set(layout.symbols_in(variable.stored))
        changed = {update.symbol: update for update in updates if update.symbol in own}
        if not changed:
            return self.before[variable.name]

        def read(symbol: term.Symbol, keys: Sequence[Value]) -> Value:
            arguments, update = (self.world.id, *keys), changed.get(symbol)
            if update is None:
                return self._symbols[symbol](arguments)
            return self.value(
                update.value, {**scope, **dict(zip(update.formals, arguments, strict=True))}
            )

        return assembled(self.schema, variable.stored, variable.type, read)

    def bind(self, variables: Sequence[term.Var]) -> tuple[dict[term.Var, Value], Row, Term]:
        """Return any values for variables, their columns, and that they are of their sorts."""
        scope, columns, valid = {}, list[Term](), []
        for variable in variables:
            type_ = self.schema.of_sort(variable.sort)
            row, scope[variable], _ = algebra.generic(type_)
            columns += row
            valid.append(within(scope[variable], type_))
        return scope, tuple(columns), logic.all_of(valid)

    def assumption(self, formula: term.Term, scope: Scope) -> Term:
        """Return what an assumption about all nodes says of this one, as far as code can see."""
        if isinstance(formula, term.And):
            return logic.all_of(self.assumption(part, scope) for part in formula.operands)
        with suppress(Undecidable):
            return self.formula(formula, scope)
        if isinstance(formula, term.Quantified) and formula.kind == "forall":
            own = {v: self.world.id for v in formula.variables if v.sort == self.world.layout.sort}
            rest = [variable for variable in formula.variables if variable not in own]
            if own:
                return self.assumption(term.forall(rest, formula.body), {**scope, **own})
        return TRUE

    def formula(self, formula: term.Term, scope: Scope) -> Term:
        """Return the truth of a formula."""
        return truth(self.value(formula, scope))

    def value(self, one: term.Term, scope: Scope) -> Value:
        """Return the value of a term."""
        match one:
            case term.Var():
                if one not in scope:
                    raise Undecidable(f"`{one.name}` depends on what code cannot see")
                return scope[one]
            case term.Apply():
                return self._apply(one, scope)
            case term.Truth():
                return truth_value(one.value)
            case term.Number():
                return number(one.value)
            case term.Element():
                return self.schema.member(one)
            case term.Not():
                return Atom(negate(self.formula(one.operand, scope)))
            case term.And() | term.Or():
                connect = logic.all_of if isinstance(one, term.And) else logic.any_of
                return Atom(connect(self.formula(operand, scope) for operand in one.operands))
            case term.Implies():
                return Atom(logic.implies(*(self.formula(s, scope) for s in (one.left, one.right))))
            case term.Equal() | term.Iff():
                return Atom(
                    algebra.equal(self.value(one.left, scope), self.value(one.right, scope))
                )
            case term.Ite():
                condition = self.formula(one.condition, scope)
                then = NOTHING if condition is FALSE else self.value(one.then, scope)
                otherwise = NOTHING if condition is TRUE else self.value(one.otherwise, scope)
                return merge(condition, then, otherwise)
            case term.AtMost():
                return Atom(logic.at_most(*self._integers(scope, one.left, one.right)))
            case term.Arithmetic():
                clock = rounded(one) if one.right == term.Number(self._units()) else None
                if clock is not None and self.value(clock.arguments[0], scope) is self.world.id:
                    return Atom(self.world.now)
                return Atom(calculate(one.operator, *self._integers(scope, one.left, one.right)))
            case term.Quantified():
                return Atom(self._quantified(one, scope))
            case term.Sum():
                inner, row, valid = self.bind(one.variables)
                return Atom(
                    logic.total(row, valid, integer(self.value(one.body, {**scope, **inner})))
                )
            case term.Operation():
                return self._operation(
                    one, [self.value(argument, scope) for argument in one.arguments]
                )
            case term.Join():
                return self._join(one, scope)
        assert_never(one)

    def _units(self) -> int:
        clocks = self.schema.model.clocks
        return 0 if clocks is None else clocks.units

    def _integers(self, scope: Scope, *terms: term.Term) -> Iterator[Term]:
        return (integer(self.value(one, scope)) for one in terms)

    def _apply(self, one: term.Apply, scope: Scope) -> Value:
        symbol = one.symbol
        if symbol in self._symbols:
            return self._symbols[symbol](
                [self.value(argument, scope) for argument in one.arguments]
            )
        if one.arguments and one.arguments[-1].sort in self._quorums:
            supposed = self.value(one.arguments[-1], scope)
            if isinstance(supposed, Constant) and isinstance(supposed.value, dict):
                return truth_value(supposed.value[symbol.kind])
        raise Undecidable(f"it mentions `{symbol}`, which code cannot see")

    # --- quantifiers ---------------------------------------------------------------------------

    def _quantified(self, one: term.Quantified, scope: Scope) -> Term:
        quorums = [variable for variable in one.variables if variable.sort in self._quorums]
        inner, row, valid = self.bind([v for v in one.variables if v not in quorums])
        scope = {**scope, **inner}
        if one.kind == "forall" and not quorums:
            return logic.forall(row, logic.implies(valid, self.formula(one.body, scope)))
        if one.kind == "forall":
            raise Undecidable("it speaks of all quorums")
        parts = list(term.conjuncts(one.body))
        found = [valid]
        for chosen in quorums:
            own = [part for part in parts if chosen in term.free_variables(part)]
            parts = [part for part in parts if part not in own]
            found.append(self._includes(self._quorums[chosen.sort], chosen, own, scope))
        return logic.exists(row, both(*found, *(self.formula(part, scope) for part in parts)))

    def _includes(
        self, quorum: QuorumLayout, chosen: term.Var, parts: Sequence[term.Term], scope: Scope
    ) -> Term:
        """Return that there is a quorum whose base and members are as some formulas say."""
        element = term.Var("an element", quorum.of)
        inner, row, valid = self.bind((element,))
        base, inside = None, valid
        for part in parts:
            if quorum.met is not None and part == term.Apply(quorum.met, (chosen,)):
                continue
            if not isinstance(part, term.Quantified) or part.kind != "forall":
                raise Undecidable("it uses a quorum other than in `includes`")
            own = (part.variables[0], chosen)
            uses = {
                t for t in term.subterms(part) if type(t) is term.Apply and chosen in t.arguments
            }
            (use, *others) = uses
            if others or len(part.variables) > 1 or use.arguments != own:
                raise Undecidable("it uses a quorum other than in `includes`")
            kind = use.symbol.kind
            yes, no = (
                self.formula(
                    part.body, {**scope, own[0]: inner[element], chosen: Constant({kind: v})}
                )
                for v in (True, False)
            )
            if kind == "base" and base is None and no is negate(yes):
                base = both(valid, yes)
            elif kind != "member" or no is not TRUE:
                raise Undecidable("it uses a quorum other than in `includes`")
            inside = both(inside, yes)
        if (base is None) != (quorum.base is None):
            raise Undecidable("it uses a quorum without its set")
        totals = {} if base is None else {quorum.of.name: logic.total(row, base)}
        return self.world.holds(quorum.threshold, logic.total(row, inside), totals)

    # --- lists and maps ------------------------------------------------------------------------

    def _contains(self, sort: term.Sort, whole: Value, row: Sequence[Value]) -> Term:
        of = _key_type(self.schema.of_sort(sort))
        element, padded = self.schema.value(of, iter(row)), self.schema.is_padded(of, row)
        if isinstance(whole, Set | Map):
            return both(padded, algebra.contains(whole, element))
        items, index = as_sequence(whole), logic.fresh(logic.INT)
        there = both(
            logic.between(ZERO, index, items.length),
            algebra.equal(element_at(items, index), element),
        )
        return both(padded, logic.exists((index,), there))

    def _operation(self, one: term.Operation, given: list[Value]) -> Value:
        schema = self.schema
        match one.operator:
            case "empty":
                return schema.blank(schema.of_sort(one.sort))
            case "unit":
                return Product((schema.value(_key_type(schema.of_sort(one.sort)), iter(given)),))
            case "entry":
                return self._entry(schema.of_sort(one.sort), iter(given))
            case "+":
                return _plus(*given)
            case "slice":
                return functions.sliced(as_sequence(given[0]), *map(integer, given[1:]))
            case "length":
                return Atom(functions.length_of(given[0]))
            case "at":
                element = element_at(as_sequence(given[0]), integer(given[1]))
                of = _key_type(schema.of_sort(one.arguments[0].sort))
                return schema.columns(of, element)[one.position]
            case "get":
                table, type_ = given[0], schema.of_sort(one.arguments[0].sort)
                assert isinstance(table, Map)
                assert isinstance(type_, MapType)
                key = schema.value(type_.key, iter(given[1:-1]))
                found = schema.columns(type_.value, algebra.entry(table, key))[one.position]
                return merge(algebra.contains(table, key), found, given[-1])
            case "contains":
                return Atom(self._contains(one.arguments[0].sort, given[0], given[1:]))
            case "prefix":
                start, whole = map(as_sequence, given)
                return Atom(algebra.equal(functions.sliced(whole, ZERO, start.length), start))
        assert_never(one.operator)

    def _entry(self, type_: Type, given: Iterator[Value]) -> Value:
        of = _key_type(type_)
        row = tuple(map(logic.fresh, algebra.sorts(of)))
        there = logic.equal_rows(row, algebra.columns(self.schema.value(of, given), of)[1])
        if isinstance(type_, MapType):
            return Map(of, row, there, self.schema.value(type_.value, given))
        return Set(of, row, there)

    def _join(self, one: term.Join, scope: Scope) -> Value:
        inner, row, valid = self.bind(one.variables)
        scope = {**scope, **inner}
        if isinstance(self.schema.of_sort(one.sort), ListType):
            body = as_sequence(self.value(one.body, scope))
            there = _is_one(body.length)
            return algebra.filtered(row[0], both(valid, there), element_at(body, ZERO))
        whole = self.value(one.body, scope)
        assert isinstance(whole, Set | Map)
        there = both(valid, whole.condition)
        whole = replace(whole, condition=logic.exists(row, there), handle=None)
        if isinstance(whole, Map):
            return replace(whole, value=substituted(whole.value, logic.witness(row, there)))
        return whole


def _is_one(length: Term) -> Term:
    """Return that a list of at most one element has one."""
    if length.op == "ite":
        return logic.ite(length.args[0], *map(_is_one, length.args[1:]))
    if length.op != "literal" or length.data > 1:
        raise Undecidable("a comprehension yields several elements at once")
    return TRUE if length.data else FALSE


def _key_type(type_: Type) -> Type:
    assert isinstance(type_, ListType | SetType | MapType)
    return type_.key if isinstance(type_, MapType) else type_.element


def _plus(one: Value, other: Value) -> Value:
    if isinstance(one, Set) and isinstance(other, Set):
        return functions.combined(one, other, logic.either)
    if isinstance(one, Map) and isinstance(other, Map):
        old, new = algebra.aligned(one, other)
        there = logic.either(old.condition, new.condition)
        return Map(old.type, old.variables, there, merge(new.condition, new.value, old.value))
    return algebra.concatenated(as_sequence(one), as_sequence(other))


def _follows(low: Term, high: Term) -> Term:
    return logic.equal(logic.plus(low, logic.ONE), high)


def _given(value: Value, _: Sequence[Value]) -> Value:
    return value


def _owner(first: Atom, row: Sequence[Value]) -> Value:
    """Return the owner of an ordered value; that of zero is the role's first node."""
    (value,) = row
    assert isinstance(value, Product)
    return merge(truth(value.parts[1]), value.parts[1], first)
