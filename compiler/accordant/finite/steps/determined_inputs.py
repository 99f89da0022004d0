"""Inputs of an event that the state determines, such as the answer of a call.

A task that continues after `let row = await Db.get(key)` takes the row as an input, and assumes
that it equals the stored answer. For a plain value that is an equation, which a join can follow.
For an option, a set or a map it is a quantified formula, which a join can only test. It would then
try all values of the row's columns: 24 million for five integers with 30 values each.

This module restates those assumptions so that a join reads the inputs from the state. No step is
lost, except that the content of an absent option gets one value. No step depends on that content.
An `assume` in the spec is left as it is, since its inputs need not be the columns of an option.
"""

from collections.abc import Collection
from dataclasses import dataclass

from accordant.finite.steps.collection_inputs import collection_equations
from accordant.model.formulas.forms import replace
from accordant.model.formulas.substitute import substitute
from accordant.model.system import Action, Content, Requested
from accordant.model.term import (
    FALSE,
    Apply,
    Equal,
    Iff,
    Ite,
    Not,
    Quantified,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_variables,
    negation,
)


@dataclass(frozen=True, slots=True)
class StoredInputs:
    """An action's `guard`, restated. Each of the `options` is read as its first solution."""

    guard: Term
    options: tuple[Content, ...]


@dataclass(frozen=True, slots=True)
class _Option:
    """Inputs that stand for a stored option. `row` says that it has the content `columns`."""

    present: Var
    columns: tuple[Var, ...]
    row: Apply


def stored_inputs(action: Action, known: Collection[Var] = ()) -> StoredInputs:
    """Return how to find the inputs of an action that are not `known`."""
    if not isinstance(action.trigger, Requested):
        return StoredInputs(action.guard, ())
    fields = action.trigger.fields
    open_ = {v for field in fields for v in (field.present, *field.variables) if v is not None}
    open_.difference_update(known)
    assumed = set(action.implied)
    parts: list[Term] = []
    options: list[Content] = []
    for part in conjuncts(action.guard):
        if part not in assumed:
            parts.append(part)
        elif (option := _option(part)) and open_.issuperset((option.present, *option.columns)):
            open_.difference_update((option.present, *option.columns))
            options.append(_reading(option, action.guard))
            parts.append(part)
        else:
            parts.append(_with_plain_columns(part, action.trigger, open_))
            parts.extend(collection_equations(part, open_))
    return StoredInputs(conjunction(parts), tuple(options))


def _option(assumed: Term) -> _Option | None:
    """Return the inputs that an assumption equates with a stored option, if it does that."""
    match assumed:
        case Ite(
            condition=Var() as present,
            then=Apply() as row,
            otherwise=Not(operand=Quantified(kind="exists", body=Apply() as other)),
        ) if row.symbol == other.symbol and row.symbol.unique:
            columns = row.arguments[-row.symbol.unique :]
        case Quantified(
            kind="forall", variables=bound, body=Iff(left=Apply() as general, right=given)
        ) if general.symbol.unique and general.arguments[-general.symbol.unique :] == bound:
            flag, *equations = conjuncts(given) or (given,)
            values = {e.left: e.right for e in equations if isinstance(e, Equal | Iff)}
            if not isinstance(flag, Var) or [*values] != [*bound] or len(equations) != len(bound):
                return None
            present = flag
            columns = tuple(values.values())
            row = Apply(general.symbol, (*general.arguments[: -len(bound)], *columns))
        case _:
            return None
    variables = tuple(dict.fromkeys(c for c in columns if isinstance(c, Var)))
    keys = row.arguments[: -len(columns)]
    if variables != columns or any(free_variables(key) & {present, *variables} for key in keys):
        return None
    return _Option(present, variables, row)


def _reading(option: _Option, guard: Term) -> Content:
    """Return a formula whose two cases each give all of an option's inputs a value at once.

    An absent option inside another value has blank columns. The guard's conjuncts say which.
    """
    variables = (option.present, *option.columns)
    own = (part for part in conjuncts(guard) if free_variables(part) <= {*variables})
    blank = substitute(conjunction(own), {option.present: FALSE})
    no_row = negation(exists(option.columns, option.row))
    some = conjunction((option.present, option.row))
    none = conjunction((negation(option.present), no_row, blank))
    return Content(variables, disjunction((some, none)))


def _with_plain_columns(assumed: Term, trigger: Requested, open_: Collection[Var]) -> Term:
    """Write `late(call, present, x)` for `late(call, present, if present then x else blank)`."""
    if not isinstance(assumed, Apply):
        return assumed
    flags = {v: field.present for field in trigger.fields for v in field.variables if v in open_}
    plain: dict[Term, Term] = {
        column: column.then
        for column in assumed.arguments
        if isinstance(column, Ite)
        and isinstance(column.then, Var)
        and flags.get(column.then) == column.condition
    }
    return replace(assumed, plain) if plain else assumed
