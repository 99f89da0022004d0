"""Equations for the sets and maps that the steps of a call take as inputs.

Such a step assumes, key by key, that its input is the stored argument or answer. A search can only
test that, and a map of four rows may have 40 million values. The equations here follow from the
guard, which also says that the input is padded, and they give its one value at once.

That is only so for what the compiler assumes, which compares whole values. An `assume` in the spec
can have the same form and leave the input open: it may be about one field of a map's records, or
about the elements of a list.
"""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field

from accordant.model.formulas.forms import replace
from accordant.model.formulas.operations import empty, entry, joined
from accordant.model.system import Action, Requested
from accordant.model.term import (
    Apply,
    Equal,
    Iff,
    Ite,
    Not,
    Operation,
    Quantified,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    forall,
    free_variables,
    ite,
    negation,
    subterms,
)


def stored_collections(action: Action) -> Iterator[Term]:
    """Yield an equation for each set or map of an action's event that the state determines."""
    if isinstance(action.trigger, Requested):
        inputs = [variable for one in action.trigger.fields for variable in one.variables]
        for assumed in action.implied:
            yield from collection_equations(assumed, inputs)


def collection_equations(assumed: Term, inputs: Collection[Var]) -> Iterator[Term]:
    """Yield the equation for one of some inputs, if one of `Action.implied` gives its entries."""
    if isinstance(assumed, Quantified):
        for whole in free_variables(assumed).intersection(inputs):
            value = _value(whole, assumed)
            if value is not None and whole not in free_variables(value):
                yield Equal(whole, value)


@dataclass(slots=True)
class _Entry:
    """The `values` of an entry's columns, in terms of `variables` that meet the `conditions`."""

    values: dict[Term, Term] = field(default_factory=dict)
    variables: list[Var] = field(default_factory=list)
    conditions: list[Term] = field(default_factory=list)


def _value(whole: Term, assumed: Term) -> Term | None:
    """Return the set or map that a formula says `whole` is; None if it has another form."""
    if not (isinstance(assumed, Quantified) and assumed.kind == "forall"):
        return None
    bound = assumed.variables
    match assumed.body:
        case Iff(left=Apply() as stored, right=Operation(operator="contains", arguments=row)) if (
            row == (whole, *bound)
        ):
            return joined(bound, ite(stored, entry(whole.sort, bound), empty(whole.sort)))
        case _:
            pass
    reads = (part for part in subterms(assumed.body) if isinstance(part, Operation))
    own = {one for one in reads if one.operator == "get" and one.arguments[0] == whole}
    columns = sorted(own, key=lambda column: column.position)
    if not columns or [column.position for column in columns] != [*range(len(columns))]:
        return None
    key = bound[: len(columns[0].arguments) - 2]
    if any(column.arguments[1:-1] != key for column in columns):
        return None
    found = _Entry()
    for part in conjuncts(forall(bound[len(key) :], assumed.body)):
        _read(part, columns, found)
    if not found.values.keys() >= own:
        return None
    values = [found.values[column] for column in columns]
    is_default = conjunction(map(equal, values, map(_default, columns)))
    is_kept = conjunction((*found.conditions, negation(is_default)))
    body = ite(is_kept, entry(whole.sort, key, values), empty(whole.sort))
    return joined((*key, *found.variables), body)


def _read(part: Term, columns: Collection[Operation], found: _Entry) -> None:
    """Add what one part of an assumption says about the columns of an entry."""
    match part:
        case (
            Equal(left=Apply() as stored, right=column) | Iff(left=Apply() as stored, right=column)
        ):
            found.values[column] = stored
        case Ite(
            condition=Operation() as present,
            then=Apply() as row,
            otherwise=Not(operand=Quantified(kind="exists", body=Apply() as other) as is_some),
        ) if row.symbol == other.symbol and row.symbol.unique:
            content = [one for one in columns if one in row.arguments[-row.symbol.unique :]]
            if len(content) == row.symbol.unique:
                named: dict[Term, Var] = {
                    one: Var(f"column {one.position} of {row.symbol}", one.sort) for one in content
                }
                # The default of an option is none, so the columns' defaults are their blanks.
                blank = (equal(named[one], _default(one)) for one in content)
                is_none = conjunction((negation(is_some), *blank))
                found.conditions.append(disjunction((replace(row, named), is_none)))
                found.variables += named.values()
                found.values[present] = is_some
                found.values.update(named)
        case _:
            for column in columns:
                if (value := _value(column, part)) is not None:
                    found.values[column] = value


def _default(column: Operation) -> Term:
    return column.arguments[-1]
