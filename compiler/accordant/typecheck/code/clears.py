"""`clear`: the entries of a map whose keys satisfy a condition are as they were at first.

Generated code goes through the entries that are there, so the condition decides about one key at a
time, and says something of it.
"""

from accordant.diagnostics import Code, Label
from accordant.syntax import tree
from accordant.typecheck.code.assignment_targets import Place, place_of
from accordant.typecheck.tree import checked, walk
from accordant.typecheck.tree.error_type import ERROR, broken
from accordant.typecheck.tree.types import BOOL, MapType
from accordant.typecheck.values.expressions import Expressions


def clear(code: Expressions, node: tree.Clear) -> checked.Statement | None:
    """Return a `clear`; the names of its pattern are known in its condition only."""
    place = place_of(code, tree.NameExpression(node.variable, node.variable.span))
    type_ = None if place is None else _map(code, node.variable, place)
    if place is not None and place.variable.kind == "ghost":
        code = code.as_formula()
    before = len(code.diagnostics.items)
    with code.scope.nested():
        pattern = code.pattern(node.pattern, ERROR if type_ is None else type_.key)
        condition = code.check(node.condition, BOOL)
    if place is None or type_ is None:
        return None
    bound = {binding.number for binding in walk.bindings(pattern)}
    always = isinstance(condition, checked.BoolValue) and condition.value
    if (
        len(code.diagnostics.items) == before
        and not always
        and not any(
            isinstance(part, checked.Local) and part.binding.number in bound
            for part in walk.everything(condition)
        )
    ):
        code.error(
            Code.CLEAR_WITHOUT_KEY,
            "this condition does not use the key: every entry would be cleared, or none",
            node.condition.span,
            "select the keys with `where key < …`; to clear all of them, write "
            f"`{node.variable.text} := {{}}`, in an `if` if it is conditional",
        )
    return checked.Clear(place.variable, pattern, condition, node.span, place.keys)


def reset(code: Expressions, node: tree.Assign, place: Place) -> checked.Statement | None:
    """Return `m := {}`, which clears every entry."""
    type_ = _map(code, tree.Name(place.variable.name, node.target.span), place)
    if type_ is None:
        return None
    always = checked.BoolValue(True, node.value.span)
    return checked.Clear(
        place.variable, checked.IgnorePattern(type_.key), always, node.span, place.keys
    )


def _map(code: Expressions, name: tree.Name, place: Place) -> MapType | None:
    """Return the type of the variable if it is a map that can be cleared."""
    type_ = place.type
    label = (Label(place.variable.span, "declared here"),)
    if not isinstance(type_, MapType):
        if not broken(type_):
            code.error(
                Code.NOT_A_MAP,
                f"`clear` is for the entries of a map, and this is of type {type_}",
                name.span,
                f"to give it another value, write `{name.text} := …`",
                label,
            )
        return None
    if isinstance(type_.value, MapType):
        code.error(
            Code.NOT_EXECUTABLE,
            f"the entries of `{name.text}` are maps themselves, and can't be cleared",
            name.span,
            f"declare it with the keys of both, `map ({type_.key}, {type_.value.key}) to …`",
            label,
        )
        return None
    return type_
