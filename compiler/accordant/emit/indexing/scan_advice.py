"""What to write in place of a scan. That depends on the use, so it never names the form written."""

from typing import Final

from accordant.emit.indexing.index_terms import written
from accordant.emit.indexing.searches import Node
from accordant.typecheck.tree import checked, terms
from accordant.typecheck.tree.types import ListType, MapType, OpaqueType, OptionType, RecordType

TOTAL: Final = "keep the total in a variable, and update that with each change"
OR_MAP: Final = ", or map it to your own table, where this becomes a query"
_START_EMPTY: Final = "let it start empty, since only such a list is read by position"


def starts_empty(variable: checked.Variable) -> bool:
    """Whether a list, or each list in a map, is empty at first."""
    return variable.initial is None or _is_empty(variable.initial)


def for_read(variable: checked.Variable, node: checked.Expression, use: Node | None) -> str:
    """Return the advice on a collection `node` in a variable, all of which goes into a `use`."""
    if isinstance(use, checked.Sum):
        return TOTAL
    if isinstance(node.type, ListType):
        return _for_list(node, use) if starts_empty(variable) else _START_EMPTY
    match use:
        case checked.Compare() if not (_is_empty(use.left) or _is_empty(use.right)):
            return "compare single elements or entries"
        case checked.Compare() if isinstance(node.type, MapType):
            return "keep the keys that are in use in a set, and test that"
        case (
            checked.PickFrom()
            | checked.QuantifiedIn()
            | checked.Best()
            | checked.Size()
            | checked.Compare()
        ):
            return (
                "no index covers a collection that is computed in this way, so search each "
                "variable by itself, or keep that collection in a variable"
            )
        case checked.For():
            return (
                "loop over one group, such as the set at a key of a map. One call for each "
                "element is cheap too, but other calls can then come between them"
            )
        case checked.Call() | checked.Perform():
            return "let the callee read the variable, instead of passing it"
        case _:
            return "don't copy it, but take only the elements or entries that this call needs"


def is_mappable(variable: checked.Variable) -> bool:
    """Whether a variable may be in a table of the application."""
    return not isinstance(terms.entries(variable.type)[1], ListType)


def for_table(variable: checked.Variable) -> str:
    """Return the advice on reading all rows of a variable in a table of the application."""
    name = variable.name
    keys, entry = terms.entries(variable.type)
    value = entry.content if isinstance(entry, OptionType) else None
    column = "group_of[x]"
    if len(keys) == 1 and isinstance(value, RecordType) and value.fields:
        opaque = (field for field, type_ in value.fields if isinstance(type_, OpaqueType))
        column = f"{name}[x].{next(opaque, value.fields[0][0])}"
    elif len(keys) > 1 or (keys and value is None):
        return f"read only its entries at some keys, as in `{name}[key]`"
    return (
        f"select rows by an equality that each of them must meet, as in `{{x in {name} where "
        f"{column} = value}}`, which is a query on a mapped table"
    )


def for_write(node: checked.Assign | checked.Clear) -> str:
    """Return the advice on a statement that replaces a whole collection."""
    if isinstance(node, checked.Clear) or not isinstance(node.value.type, ListType):
        return "change single elements or entries, one or a few in each call"
    if not starts_empty(node.variable):
        return _START_EMPTY
    return (
        "only `+=` leaves the other elements unread, so keep elements that change or leave in a "
        "map, by their numbers"
    )


def for_field(name: str) -> str:
    """Return the advice on an append to a list that is a field of a stored value."""
    return f"a list inside a value is stored with it, so move `{name}` to a variable of its own"


def _for_list(node: checked.Expression, use: Node | None) -> str:
    match use:
        case checked.Let(value=checked.Lookup()):  # a name costs nothing unless it is extended
            return f"append to `{written(node)}` itself with `+=`, and not to a copy"
        case checked.Member():
            return "keep its elements in a set too, and test that"
        case checked.Compare() if _is_empty(use.left) or _is_empty(use.right):
            return f"compare `len({written(node)})` with 0"
        case checked.PickFrom() | checked.QuantifiedIn() | checked.Best():
            return "a list has no index, so keep the candidates in a set too, and search that"
        case _:
            return f"read only a part of it, such as `{written(node)}[-20:]`"


def _is_empty(node: checked.Expression) -> bool:
    if isinstance(node, checked.ListValue | checked.SetValue):
        return not node.elements
    return isinstance(node, checked.EmptyMap)
