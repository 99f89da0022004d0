"""`fresh T` in a public operation whose service has rows with the key `T`: a new row's number.

A database can number such rows. It does not know which numbers callers have named, and SQLite gives
the number of a deleted row out again. So the value is not assumed to be unused, as it is elsewhere.
It only differs from the keys that the service has when the operation begins, and from the other
numbers that the operation draws. `Declaration.run` in the runtime tests exactly that.

A map whose entries start at `some 0` does not store those that were never written. So the test
also passes a key whose entry has the initial value, and the model must allow it.
"""

from collections.abc import Iterable, Iterator

from accordant.typecheck.tree import checked, terms, types
from accordant.typecheck.tree.checked import Expression


def tables_of(variables: Iterable[checked.Variable], key: types.Type) -> list[checked.Variable]:
    """Return the sets of `key` and the maps from it to an option. A grouped service has none."""

    def has_rows(type_: types.Type) -> bool:
        if isinstance(type_, types.MapType):
            return type_.key == key and isinstance(type_.value, types.OptionType)
        return isinstance(type_, types.SetType) and type_.element == key

    return [v for v in variables if v.kind != "ghost" and not v.grouped and has_rows(v.type)]


def is_new(
    number: Expression, tables: Iterable[checked.Variable], others: Iterable[Expression]
) -> Expression:
    """Return that a number is in none of some tables, and differs from the `others`."""

    def taken() -> Iterator[Expression]:
        for table in tables:
            assert table.role is not None
            rows = checked.Read(checked.SelfNode(table.role, span), table, span)
            if isinstance(table.type, types.SetType):
                yield checked.Member(number, rows, span)
                continue
            row = terms.looked_up(rows, [number])
            parts: list[Expression] = [checked.IsSome(row, span)]
            if table.initial is not None and not isinstance(table.initial, checked.NoneValue):
                parts.append(terms.negated(terms.equals(row, table.initial)))
            yield terms.all_of(parts, span)
        yield from (terms.equals(number, other) for other in others)

    span = number.span
    return terms.all_of(map(terms.negated, taken()), span)
