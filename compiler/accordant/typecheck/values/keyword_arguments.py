"""Keyword arguments: `Job(id=1, tries=0)`.

`name = e` is also a comparison, and the parser reads it as one. It stays one where the call makes
sense that way: `name` is in scope, and the parameter at that position is a `bool`.
"""

from collections.abc import Sequence
from typing import Protocol

from msgspec.structs import replace

from accordant.diagnostics import Code, Source, Span
from accordant.syntax import tree
from accordant.typecheck.names.suggestions import listing, suggest_or_list
from accordant.typecheck.names.symbols import Symbols
from accordant.typecheck.tree.types import BOOL, Type

_CONNECTIVES = ("and", "or", "implies", "iff")
_LEFT_OUT = Span(Source("", ""), 1, 1, 1, 1)


class _Place(Protocol):
    """The part of `Context` that is needed here."""

    @property
    def symbols(self) -> Symbols: ...

    def is_known(self, name: str) -> bool: ...

    def error(self, code: Code, message: str, span: Span, help_: str | None = None) -> object: ...


def as_keyword(node: tree.Expression | None) -> tree.KeywordArgument | None:
    """Return an argument that begins with `name =` as a keyword argument."""
    match node:
        case tree.KeywordArgument():
            return node
        case tree.BinaryExpression(operator="=", left=tree.NameExpression(name=name)):
            bare = (name.span.line, name.span.column) == (node.span.line, node.span.column)
            if bare and not node.enclosed and name.text != "_":
                return tree.KeywordArgument(name, node.right, node.span)
        case tree.BinaryExpression(enclosed=False) if node.operator in _CONNECTIVES:
            if (first := as_keyword(node.left)) is not None:
                value = replace(node, left=first.value, span=first.value.span.to(node.span))
                return tree.KeywordArgument(first.name, value, node.span)
        case tree.ConditionalExpression(enclosed=False):
            if (first := as_keyword(node.then)) is not None:
                choice = replace(node, then=first.value, span=first.value.span.to(node.span))
                return tree.KeywordArgument(first.name, choice, node.span)
        case _:
            pass
    return None


def in_order[Argument: (tree.Expression, tree.Expression | None)](
    place: _Place,
    name: str,
    parameters: Sequence[tuple[str, Type]],
    arguments: tuple[Argument, ...],
    span: Span,
    *,
    compares: bool = True,
) -> tuple[Argument, ...] | None:
    """Return the arguments of a call by position; None after an error.

    `compares`: an argument that can be read both ways is a comparison. A field with a default that
    is left out becomes a `_` of which `is_left_out` holds.
    """
    names = [parameter for parameter, _ in parameters]
    keywords = [as_keyword(argument) for argument in arguments]
    first = len(arguments)
    ambiguous: list[tree.KeywordArgument] = []
    positional = len(arguments) == len(parameters)
    for index, keyword in enumerate(keywords):
        if keyword is None:
            continue
        known, named = place.is_known(keyword.name.text), keyword.name.text in names
        is_bool = index < len(parameters) and parameters[index][1] == BOOL
        # An unknown name that is no parameter is reported as what its position suggests.
        plain = (known or not named) if is_bool else (known and not named)
        if keyword is arguments[index] or not plain:
            first, positional = min(first, index), False
        elif named:
            first = min(first, index)
            ambiguous.append(keyword)
    if positional:
        for keyword in ambiguous:
            _warn(place, keyword, compares)
    blank = tree.NameExpression(tree.Name("_", _LEFT_OUT), span)
    left_out: dict[str, Argument] = dict.fromkeys(
        place.symbols.declarations.defaulted(name, names), blank
    )
    if first == len(arguments) or (positional and compares):
        filled: list[Argument] = [left_out[n] for n in names[len(arguments) :] if n in left_out]
        complete = len(arguments) + len(filled) == len(names)
        return arguments + tuple(filled) if complete else arguments
    given: dict[str, Argument] = dict(zip(names, arguments[:first], strict=False))
    for argument, keyword in zip(arguments[first:], keywords[first:], strict=True):
        if keyword is None:
            message = "a positional argument follows a keyword argument"
            where = span if argument is None else argument.span
            place.error(Code.WRONG_ARGUMENT_COUNT, message, where, "name it too, or name none")
            return None
        label = keyword.name
        if label.text not in names:
            place.symbols.declarations.uses.unknown(label, names)
            help_ = suggest_or_list(label.text, names, "names")
            place.error(Code.UNKNOWN_FIELD, f"`{name}` takes no `{label.text}`", label.span, help_)
            return None
        if label.text in given:
            message = f"`{label.text}` is given twice"
            place.error(Code.WRONG_ARGUMENT_COUNT, message, keyword.span, "remove one of them")
            return None
        place.symbols.declarations.note_part(label, name)
        given[label.text] = keyword.value
    given = left_out | given
    if missing := [parameter for parameter in names if parameter not in given]:
        message = f"`{name}` also needs {listing(missing)}"
        help_ = f"there is no default value: add `{', '.join(f'{m}=…' for m in missing)}`"
        place.error(Code.WRONG_ARGUMENT_COUNT, message, span, help_)
        return None
    return tuple(given[parameter] for parameter in names)


def is_left_out(argument: tree.Expression) -> bool:
    """Whether `in_order` has put this in the place of a field with a default."""
    return isinstance(argument, tree.NameExpression) and argument.name.span is _LEFT_OUT


def _warn(place: _Place, keyword: tree.KeywordArgument, compares: bool) -> None:
    name, value, text = keyword.name.text, keyword.value.span.text, keyword.span.text
    if compares or value != name:
        reading = "a comparison, not a keyword argument"
        if not compares:
            reading = "a keyword argument, not a comparison"
        place.symbols.warn(
            Code.AMBIGUOUS_ARGUMENT,
            f"`{text}` is read as {reading}",
            keyword.span,
            f"to pass the value, remove `{name}=` and pass it by position; to compare with the "
            f"`{name}` that is in scope, write `({text})`",
        )
