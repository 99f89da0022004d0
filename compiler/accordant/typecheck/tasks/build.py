"""Small pieces of checked code, from which the handlers of tasks and services are built."""

from collections.abc import Callable, Iterable, Iterator, Sequence

from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tasks.names import numbered
from accordant.typecheck.tree import checked, types
from accordant.typecheck.tree.checked import Expression, Statement
from accordant.typecheck.tree.types import Type


def holder(type_: Type) -> Type:
    """Return the type of a variable that holds a value of a type at times."""
    return type_ if types.has_default(type_) else types.OptionType(type_)


def held(value: Expression) -> Expression:
    """Return a value as its `holder` has it."""
    type_ = holder(value.type)
    wraps = isinstance(type_, types.OptionType) and type_ != value.type
    return checked.SomeValue(types.OptionType(value.type), value, value.span) if wraps else value


def joined(values: Sequence[Expression]) -> Expression:
    """Return one value, or the tuple of several."""
    type_ = types.TupleType(tuple(value.type for value in values))
    return (
        values[0] if len(values) == 1 else checked.TupleValue(type_, tuple(values), values[0].span)
    )


def fields(named: Iterable[tuple[str, Type]], span: Span) -> tuple[checked.Field, ...]:
    """Return fields; a name that an earlier one has is numbered."""
    found: dict[str, Type] = {}
    for name, type_ in named:
        found[numbered(name, found)] = type_
    return tuple(checked.Field(name, type_, span) for name, type_ in found.items())


def bound(symbols: Symbols, of: Iterable[checked.Field], span: Span) -> list[checked.Local]:
    """Return a new local for each field."""
    numbers = symbols.numbers
    return [checked.Local(checked.Binding(f.name, f.type, next(numbers), span), span) for f in of]


def patterns(locals_: Iterable[checked.Local]) -> tuple[checked.Pattern, ...]:
    """Return the patterns that bind some locals."""
    return tuple(checked.BindPattern(local.binding) for local in locals_)


def expanded(
    body: Iterable[Statement], change: Callable[[Statement], Iterable[Statement]]
) -> tuple[Statement, ...]:
    """Return a block with other statements in the place of each, except `if`s, which it enters."""

    def statements() -> Iterator[Statement]:
        for one in body:
            if isinstance(one, checked.If):
                branches = tuple(replace(b, body=expanded(b.body, change)) for b in one.branches)
                yield checked.If(branches, expanded(one.otherwise, change), one.span)
            else:
                yield from change(one)

    return tuple(statements())
