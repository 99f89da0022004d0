"""The fields of an event as parameters of its action."""

from dataclasses import replace
from typing import Literal

from accordant.lower.actions.handlers import HandlerScope
from accordant.lower.state.shapes import has_set_sort
from accordant.lower.terms import values
from accordant.lower.terms.values import SymbolicValue, unflatten
from accordant.model.formulas.tags import well_formed
from accordant.model.system import FieldParameters
from accordant.model.term import BOOL, TRUE, Term, conjuncts, implication
from accordant.typecheck.tree import checked, types


def bind_fields(
    scope: HandlerScope,
    fields: tuple[checked.Field, ...],
    patterns: tuple[checked.Pattern, ...],
    padded: bool = False,
    source: Literal["input", "history", "timer"] = "input",
) -> tuple[tuple[FieldParameters, ...], list[SymbolicValue]]:
    """Make the fields of an event parameters of the action; return these, and the values.

    `padded`: the guard will require that they are a row of a tagged history. The guard says that
    the columns are a value; for the collections in a `history`, an invariant does.
    """
    parameters: list[FieldParameters] = []
    arguments: list[SymbolicValue] = []
    for field, pattern in zip(fields, patterns, strict=True):
        hint = pattern.binding.name if isinstance(pattern, checked.BindPattern) else field.name
        value: SymbolicValue
        there: Term = TRUE
        if isinstance(field.type, types.OptionType) and source != "timer":
            shape = scope.shapes.of(field.type.content)
            there = present = scope.names.fresh(f"{hint}_is_some", BOOL)
            variables = scope.names.for_shape(shape, hint)
            content = unflatten(shape, variables)
            value = replace(values.option_of(shape, present, content), padded=padded)
            scope.parameters.append(present)
            parameters.append(FieldParameters(variables, present))
            arguments.append(value)
        else:
            shape = scope.shapes.alone(field.type)
            variables = scope.names.for_shape(shape, hint)
            value = scope.of_columns(field.type, variables)
            parameters.append(FieldParameters(variables))
            arguments.append(value if has_set_sort(field.type) else unflatten(shape, variables))
        inside = scope.shapes.sorts if source == "input" else {}
        scope.guard += conjuncts(
            implication(there, well_formed(inside, shape, variables, scope.names))
        )
        scope.parameters.extend(variables)
        scope.bind_pattern(pattern, value)
    return tuple(parameters), arguments
