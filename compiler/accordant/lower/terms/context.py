"""The context in which an expression is lowered: bound names, known facts and open obligations.

Terms are total, but `log[i]` and `a // b` are not. So lowering one notes a `Need`, and the
enclosing expressions add the conditions under which it is evaluated. In `log != [] and log[0] = e`,
the index must be in range only given `log != []`.

In code, a need becomes an obligation, since Python would raise. In a formula it becomes a conjunct:
`n.log[i] = e` means that `i` is in range and that the element is `e`. Either way, no verdict
depends on the value that the term has out of range.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, replace
from pathlib import PurePath
from typing import Final, assert_never

from accordant.diagnostics import Span
from accordant.lower.state.packing import Packer, unpack
from accordant.lower.state.storage import Storage, set_member
from accordant.lower.terms import values
from accordant.lower.terms.option_contents import described
from accordant.lower.terms.values import (
    Columns,
    Names,
    OptionValue,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
    flatten,
    unflatten,
)
from accordant.model.formulas import operations
from accordant.model.formulas.substitute import substitute
from accordant.model.formulas.tags import in_range, padded
from accordant.model.layout import FieldLayout, Flat, Variant, leaves
from accordant.model.sorts import ListSort, QuorumSort, SetSort
from accordant.model.term import (
    INT,
    TRUE,
    Apply,
    Number,
    Quantified,
    Term,
    Var,
    arithmetic,
    conjunction,
    conjuncts,
    forall,
    free_variables,
    implication,
    subterms,
)
from accordant.typecheck.rules import undefined
from accordant.typecheck.tree import checked, types, walk

INDEX: Final = "index in range"
DIVISOR: Final = "non-zero divisor"
_DEFINED: Final = (INDEX, DIVISOR)


@dataclass(frozen=True, slots=True)
class Need:
    """Evaluation raises unless `condition` holds; it gets there if all of `given` hold.

    `span` is the expression that would raise; `called`: it stands in the body of a function.
    """

    what: str
    condition: Term
    given: tuple[Term, ...] = ()
    span: Span | None = None
    called: bool = False

    def under(self, given: Term, variables: Sequence[Var] = ()) -> Need:
        """Return the need of evaluating for all values of `variables` that satisfy `given`."""
        inner = replace(self, given=(given, *self.given))
        if variables:
            return replace(self, condition=forall(variables, inner.formula), given=())
        return inner

    def with_test_points(self, columns: Sequence[Var], has_entry: Term) -> Need:
        """Return an equivalent need of a `clear`, which an evaluator can find to be false.

        It is about all keys, and evaluators try only the integers and lists that a guard names. So
        its instances are added for the keys at, beside and far from each integer term in it, and
        for those of whose `columns` the formula `has_entry` holds.
        """
        whole, instances = self.condition, list[Term]()
        if not isinstance(whole, Quantified):
            return self
        known, parts = free_variables(whole), subterms(whole.body)
        terms = dict.fromkeys(t for t in parts if t.sort == INT and free_variables(t) <= known)
        far = 1 + sum(abs(t.value) for t in terms if isinstance(t, Number))
        points = [arithmetic("+", t, Number(d)) for t in terms for d in (-far, -1, 0, 1, far)]
        for key in (variable for variable in whole.variables if variable.sort == INT):
            rest = [variable for variable in whole.variables if variable != key]
            for point in dict.fromkeys(points):
                instances.append(forall(rest, substitute(whole.body, {key: point})))
        instances.append(forall((*columns, *whole.variables), implication(has_entry, whole.body)))
        return replace(self, condition=conjunction((whole, *instances)))

    def within(self, function: Span) -> Need:
        """Return the need of a call; it may come from the function or from an argument."""
        span = self.span
        if span is None or span.source.path != function.source.path:
            return self
        inside = function.line <= span.line <= function.end_line
        return replace(self, called=True) if inside else self

    def name(self, statement: Span) -> str:
        """Return the name of the obligation, up to the line of the statement."""
        if self.span is None or not self.called:
            return self.what
        path = self.span.source.path
        file = "" if path == statement.source.path else f" of {PurePath(path).name}"
        return f"{self.what} for {self.span.text} at line {self.span.line}{file}, called"

    @property
    def formula(self) -> Term:
        """That evaluation does not raise here."""
        return implication(conjunction(self.given), self.condition)


class Context(ABC):
    """`locals` are the values of bindings by their numbers.

    `needs` are collected while an expression is lowered. If it `executes`, they become proof
    obligations. In a formula, the smallest enclosing condition takes those of indexes as conjuncts.
    """

    def __init__(self, storage: Storage, names: Names) -> None:
        self.compared: dict[Term, Span] = {}  # see `system.Compared`
        self.storage = storage
        self.shapes = storage.shapes
        self.names = names
        self.locals: dict[int, SymbolicValue] = {}
        self.computes = False  # whether `.next` is a term here: in a handler, outside binders
        self.executes = False
        self.reached: tuple[Term, ...] = ()  # conditions under which code evaluates this operand
        self.needs: list[Need] = []
        self.guarded: list[SymbolicValue] = []  # see `note_guarded`

    @abstractmethod
    def value(self, expression: checked.Expression) -> SymbolicValue:
        """Lower an expression."""

    @abstractmethod
    def snapshot(self) -> Context:
        """Return a context that keeps the present values."""

    @abstractmethod
    def precedes(self, left: SymbolicValue, right: SymbolicValue) -> Term:
        """Return `left < right`."""

    def formula(self, expression: checked.Expression) -> Term:
        """Lower an expression of type `bool`."""
        start = len(self.needs)
        return self._atom(start, self.term(expression))

    def term(self, expression: checked.Expression) -> Term:
        """Lower an expression of a type with a single column."""
        value = self.value(expression)
        assert isinstance(value, Scalar)
        return value.term

    def shared(self, value: SymbolicValue, hint: str) -> SymbolicValue:
        """Return a value in a form that is cheap to use repeatedly; only handlers have one."""
        return value

    # --- columns -------------------------------------------------------------------------

    def columns(self, expression: checked.Expression) -> Columns:
        """Lower an expression to the columns that it has inside another value."""
        return flatten(self.packed(expression))

    def packed(self, expression: checked.Expression) -> SymbolicValue:
        """Lower an expression to a value that consists of its columns."""
        return self.pack(self.shapes.of(expression.type), self.value(expression))

    def pack(self, shape: Flat, value: SymbolicValue) -> SymbolicValue:
        """Return a value as one that consists of its columns."""
        packer = Packer(self.shapes, self.names, self.option_columns)
        return unflatten(shape, packer.columns(shape, value))

    def unpack(self, shape: Flat, columns: Columns) -> SymbolicValue:
        """Return the value that has these columns."""
        return unpack(self.shapes, shape, columns)

    def option_columns(self, shape: Variant, option: OptionValue) -> Columns:
        """Return the columns of an option whose content is no term."""
        return described(self.shapes, self.names, shape, option)

    def content_columns(self, type_: types.Type, option: OptionValue, implicit: bool) -> Columns:
        """Return the columns of such an option's content; they mean nothing if it is none."""
        shape = self.shapes.of(type_)
        assert isinstance(shape, Variant)
        if implicit:
            return described(self.shapes, self.names, shape, option, implicit=True)[1:]
        return self.option_columns(shape, option)[1:]

    def argument(self, field: FieldLayout, expression: checked.Expression) -> SymbolicValue:
        """Lower an expression for a field of a message, request or output."""
        if field.optional or field.member is not None:
            return self.value(expression)
        return self.packed(expression)

    def of_columns(self, type_: types.Type, columns: Columns) -> SymbolicValue:
        """Return the value that the columns stand for; a set may be one of a `SetSort`."""
        if isinstance(type_, types.SetType) and type(self.shapes.sorts[columns[0].sort]) is SetSort:
            return values.element_set(self.shapes.of(type_.element), set_member(type_), columns[0])
        return self.unpack(self.shapes.of(type_), columns)

    # --- obligations ---------------------------------------------------------------------

    def facts(self) -> set[Term]:
        """Return formulas that hold wherever the value of the present operand matters."""
        return {part for condition in self.reached for part in conjuncts(condition)}

    def need(self, what: str, condition: Term, span: Span | None = None) -> None:
        """Note that evaluation raises here unless `condition` holds."""
        if condition != TRUE:
            self.needs.append(Need(what, condition, span=span))

    def unknown(self, condition: Term) -> Term:
        """Return a condition without the conjuncts that are facts."""
        facts = self.facts()
        return conjunction(part for part in conjuncts(condition) if part not in facts)

    @contextmanager
    def given(self, condition: Term, variables: Sequence[Var] = ()) -> Iterator[None]:
        """Lower what is evaluated for each value of `variables` for which `condition` holds."""
        outer, self.reached, start = self.reached, (*self.reached, condition), len(self.needs)
        yield
        self.reached = outer
        self.needs[start:] = [need.under(condition, variables) for need in self.needs[start:]]

    def _atom(self, start: int, atom: Term) -> Term:
        """In a formula, make a condition false if a part of it, from `start` on, is undefined."""
        own = self.needs[start:]
        if self.executes or not own:
            return atom
        self.needs[start:] = [need for need in own if need.what not in _DEFINED]
        return conjunction((*(need.formula for need in own if need.what in _DEFINED), atom))

    def evaluate(self, arguments: Sequence[checked.Expression]) -> None:
        """Collect the needs of arguments, which count even if a function does not use them."""
        for argument in filter(may_raise, arguments):
            self.value(argument)

    def visit(
        self,
        ranges: Sequence[checked.Range],
        condition: checked.Expression | None,
        element: checked.Expression,
    ) -> None:
        """Collect the needs of a generator whose value is lowered later, or not at all."""
        parts = (*(one.domain for one in ranges), condition, element)
        if any(part is not None and may_raise(part) for part in parts):
            with self.ranging(ranges, condition):
                self.value(element)

    # --- binding -------------------------------------------------------------------------

    @contextmanager
    def binding(self) -> Iterator[None]:
        """Enter the scope of bound variables. Nested calls of a function bind the same names."""
        outer = self.locals, self.computes
        self.locals, self.computes = dict(self.locals), False
        yield
        self.locals, self.computes = outer

    def bind_fresh(self, bindings: Sequence[checked.Binding]) -> tuple[Var, ...]:
        """Bind names to new variables, and return these."""
        return tuple(v for b in bindings for v in self.bind_shaped(b, self.shapes.of(b.type)))

    def bind_shaped(self, binding: checked.Binding, shape: Flat) -> tuple[Var, ...]:
        """Bind a name to new variables for the columns of `shape`, and return these."""
        columns = self.names.for_shape(shape, binding.name)
        self.locals[binding.number] = self.of_columns(binding.type, columns)
        return columns

    def note_guarded(self, *bindings: checked.Binding) -> None:
        """Note names that range over their types, so that an equation may have to guard them."""
        for binding in bindings:
            type_ = binding.type
            if not types.is_flat(type_) and (
                types.has_collection(type_) or types.has_integer(type_)
            ):
                self.guarded.append(self.locals[binding.number])

    def holds_guarded(self, value: SymbolicValue) -> bool:
        """Whether a value is such a name, or a tuple or record with one in it."""
        return any(value is bound for bound in self.guarded) or (
            isinstance(value, Parts) and any(map(self.holds_guarded, value.parts))
        )

    def bind_pattern(self, pattern: checked.Pattern, value: SymbolicValue) -> None:
        """Bind the names of a pattern to the parts of a value."""
        match pattern:
            case checked.BindPattern(binding=binding):
                self.locals[binding.number] = value
            case checked.IgnorePattern():
                pass
            case checked.TuplePattern(parts=parts):
                assert isinstance(value, Parts)
                for part, inner in zip(parts, value.parts, strict=True):
                    self.bind_pattern(part, inner)
            case _:
                assert_never(pattern)

    def bind_each(self, each: checked.Range, element: SymbolicValue) -> None:
        """Bind the name of a generator's element, and the names of its parts."""
        self.locals[each.binding.number] = element
        if each.parts is not None:
            self.bind_pattern(each.parts, element)

    def bind_content(self, pattern: checked.Pattern, option: OptionValue) -> tuple[Var, ...]:
        """Bind a pattern to the content of an option; return the new variables that this takes."""
        if option.content is not None:
            self.bind_pattern(pattern, self.unpack(option.shape, flatten(option.content)))
            return ()
        hint = pattern.binding.name if isinstance(pattern, checked.BindPattern) else None
        variables = (
            tuple(self._named(pattern))
            if isinstance(pattern, checked.TuplePattern)
            else self.names.for_shape(option.shape, hint)
        )
        self.bind_pattern(pattern, self.unpack(option.shape, variables))
        return variables

    def _named(self, pattern: checked.Pattern) -> Iterator[Var]:
        match pattern:
            case checked.BindPattern(binding=binding):
                yield from self.names.for_shape(self.shapes.of(binding.type), binding.name)
            case checked.IgnorePattern(type=type_):
                yield from self.names.for_shape(self.shapes.of(type_))
            case checked.TuplePattern(parts=parts):
                for part in parts:
                    yield from self._named(part)

    # --- sources of elements -------------------------------------------------------------

    def elements(self, container: checked.Expression) -> SetValue:
        """Lower a set, a list or a quorum to the set of its elements."""
        value = self.value(container)
        if isinstance(value, SetValue):
            return value
        assert isinstance(value, Scalar)
        whole, shape = value.term, self.shapes.of(types.element_type(container.type))
        if isinstance(container.type, types.QuorumType):
            member = self.storage.declared(QuorumSort, str(container.type)).member
            return SetValue(shape, lambda row: Apply(member, (*row, whole)))
        return SetValue(shape, lambda row: operations.contains(whole, row), list=whole)

    def contains(self, container: checked.Expression, row: Columns) -> Term:
        """Return the formula that a row is in a set, a list or a quorum."""
        return self.elements(container).contains(row)

    def element_at(self, whole: Term, index: Term) -> SymbolicValue:
        """Return an element of a list."""
        return self.unpack(self._element_shape(whole), self.row_at(whole, index))

    def row_at(self, whole: Term, index: Term) -> Columns:
        """Return the columns of an element of a list."""
        sorts = enumerate(leaves(self._element_shape(whole)))
        return tuple(operations.at(whole, index, position, sort) for position, sort in sorts)

    def _element_shape(self, whole: Term) -> Flat:
        of = self.shapes.sorts[whole.sort]
        assert isinstance(of, ListSort)
        return of.element

    @contextmanager
    def ranging(
        self,
        ranges: Sequence[checked.Range],
        condition: checked.Expression | None,
        positions: bool = False,
    ) -> Iterator[tuple[tuple[Var, ...], Term]]:
        """Enter a generator; give its variables, and which of their values it yields.

        `positions`: the variable for a list is an index, so repeated elements stay apart.
        """
        variables: list[Var] = []
        within: list[Term] = []
        with self.binding(), ExitStack() as entered:
            for one in ranges:
                row, inside = self._bind_range(one, positions)
                variables += row
                within.append(inside)
                entered.enter_context(self.given(inside, row))
            if condition is not None:
                within.append(self.formula(condition))
                entered.enter_context(self.given(within[-1]))
            yield tuple(variables), conjunction(within)

    def _bind_range(self, one: checked.Range, positions: bool) -> tuple[tuple[Var, ...], Term]:
        if positions and one.domain is not None and isinstance(one.domain.type, types.ListType):
            whole, index = self.term(one.domain), self.names.fresh("i", INT)
            self.bind_each(one, self.element_at(whole, index))
            return (index,), in_range(whole, index)
        shape = self.shapes.of(one.binding.type)
        row = self.names.for_shape(shape, one.binding.name)
        inside = padded(shape, row) if one.domain is None else self.contains(one.domain, row)
        self.bind_each(one, self.unpack(shape, row))
        if one.domain is None:
            self.note_guarded(one.binding)
        return row, inside


def may_raise(expression: checked.Expression) -> bool:
    """Whether an expression may index a list or divide by 0."""
    parts = walk.everything(expression)
    return any(undefined.is_partial(x) or isinstance(x, checked.Updated) for x in parts)
