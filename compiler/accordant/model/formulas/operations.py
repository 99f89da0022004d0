"""Constructors of terms over lists and maps; `term.Operation` defines their meaning.

Like those in `term`, they only fold what is equal in every structure.
"""

from collections.abc import Iterable

from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    Function,
    Join,
    Operation,
    Sort,
    Term,
    Var,
)


def operation(operator: Function, arguments: Iterable[Term], sort: Sort, position: int = 0) -> Term:
    """Return any operation."""
    arguments = tuple(arguments)
    if operator == "prefix" and arguments[0] == arguments[1]:
        return TRUE
    if operator == "+" and is_empty(arguments[1]):
        return arguments[0]
    if operator == "slice" and arguments[1:] == (ZERO, length(arguments[0])):
        return arguments[0]
    if arguments and type(first := arguments[0]) is Operation:
        match operator, first.operator:
            case ("+" | "get", "empty"):
                return arguments[-1]
            case ("slice", "empty"):
                return first
            case ("length", "empty"):
                return ZERO
            case ("length", "unit" | "entry"):
                return ONE
            case ("contains", "empty"):
                return FALSE
            case ("prefix", "empty"):
                return TRUE
    return Operation(operator, arguments, sort, position)


def empty(sort: Sort) -> Term:
    """Return the empty list or map."""
    return Operation("empty", (), sort)


def is_empty(term: Term) -> bool:
    """Whether a term is literally the empty list or map."""
    return type(term) is Operation and term.operator == "empty"


def unit(sort: Sort, columns: Iterable[Term]) -> Term:
    """Return the list of one element."""
    return Operation("unit", tuple(columns), sort)


def entry(sort: Sort, key: Iterable[Term], value: Iterable[Term] = ()) -> Term:
    """Return the map with one entry."""
    key = tuple(key)
    return Operation("entry", (*key, *value), sort, len(key))


def plus(left: Term, right: Term) -> Term:
    """Return two lists concatenated, or a map with the entries of another put in."""
    return operation("+", (left, right), left.sort)


def sliced(whole: Term, start: Term, stop: Term) -> Term:
    """Return a slice of a list; a negative bound counts as 0."""
    return operation("slice", (whole, start, stop), whole.sort)


def length(collection: Term) -> Term:
    """Return the number of elements or entries."""
    return operation("length", (collection,), INT)


def at(whole: Term, index: Term, position: int, sort: Sort) -> Term:
    """Return one column, of `sort`, of a list's element."""
    return Operation("at", (whole, index), sort, position)


def get(whole: Term, key: Iterable[Term], position: int, default: Term) -> Term:
    """Return one column of a map's value."""
    return operation("get", (whole, *key, default), default.sort, position)


def contains(collection: Term, columns: Iterable[Term]) -> Term:
    """Return the formula that a list has an element, or a map a key."""
    return operation("contains", (collection, *columns), BOOL)


def prefix(left: Term, right: Term) -> Term:
    """Return the formula that the list `right` starts with `left`."""
    return operation("prefix", (left, right), BOOL)


def joined(variables: Iterable[Var], body: Term) -> Term:
    """Return the `+` of `body` over all values of `variables`."""
    variables = tuple(variables)
    return Join(variables, body) if variables and not is_empty(body) else body
