"""Maps as values: those that differ from the default of their value type at finitely many keys.

A map has an entry for every key, and a value holds only those that differ from the default. So
`credit: map Account to int` can be sent or compared as a whole. If its entries began at 100, the
same stored entries would mean another map to the receiver, who reads a missing one as 0. Such a
variable, like a constant map, can only be used entry by entry.
"""

from typing import Final

from accordant.diagnostics import Code, Label, Span
from accordant.syntax import tree
from accordant.typecheck.context import Context
from accordant.typecheck.tree import checked
from accordant.typecheck.tree.error_type import broken
from accordant.typecheck.tree.types import MapType, Type, has_default
from accordant.typecheck.values import lists
from accordant.typecheck.values.integers import constant

NO_KEYS: Final = (
    "a map has an entry for every key. Make its values options, and it stands for the keys that "
    "have a value"
)
"""The advice for another map where a set is needed."""


def literal(place: Context, node: tree.MapExpression, hint: Type | None) -> checked.Expression:
    """Return `{k: v, l: w}`; of two entries with one key, the last counts."""
    hints = (hint.key, hint.value) if isinstance(hint, MapType) else (None, None)
    key_type, keys = lists.elements(place, tuple(key for key, _ in node.entries), hints[0])
    value_type, values = lists.elements(place, tuple(value for _, value in node.entries), hints[1])
    type_ = place.symbols.types.map_of(key_type, value_type, node.span, "an expression")
    found: checked.Expression = checked.EmptyMap(type_, node.span)
    for key, value in zip(keys, values, strict=True):
        found = checked.Updated(type_, found, key, value, node.span)
    return found


def variable_of(value: checked.Expression) -> checked.Variable | None:
    """Return the variable if an expression reads one, or an entry of the maps that it is."""
    while isinstance(value, checked.Lookup):
        value = value.map
    return value.variable if isinstance(value, checked.Read) else None


def require_whole(place: Context, value: checked.Expression) -> None:
    """Report it if an expression reads a map variable that can't be used as a whole."""
    if isinstance(value.type, MapType) and (variable := variable_of(value)) is not None:
        require_value(place, variable, value.span)


def require_value(place: Context, variable: checked.Variable, span: Span) -> None:
    """Report a map variable whose entries do not all begin at the default of their type."""
    name, entry = variable.name, variable.type
    while isinstance(entry, MapType):
        entry = entry.value
    if variable.kind == "const":
        reason, help_ = "it is a constant", f"use its entries, `{name}[k]`"
    elif variable.initial is not None and not is_default(variable.initial):
        reason = "its entries have an initial value of their own"
        help_ = f"use its entries, `{name}[k]`; or remove the initial value" + (
            "" if has_default(entry) else f", and make the entries `option {entry}`"
        )
    else:
        return
    if not broken(entry):
        message = f"the map `{name}` can't be used as a whole: {reason}"
        labels = (Label(variable.span, "declared here"),)
        place.error(Code.UNSUPPORTED_TYPE, message, span, help_, labels)


def is_default(node: checked.Expression) -> bool:
    """Whether an expression is a literal for the default of its type."""
    match node:
        case checked.TupleValue(parts=parts) | checked.RecordValue(parts=parts):
            return all(map(is_default, parts))
        case checked.SetValue(elements=elements) | checked.ListValue(elements=elements):
            return not elements
        case checked.BoolValue(value=value):
            return not value
        case checked.Zero() | checked.NoneValue() | checked.EmptyMap():
            return True
        case _:
            return constant(node) == 0
