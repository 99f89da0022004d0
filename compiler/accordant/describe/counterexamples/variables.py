"""The variables of a claim under the names that the spec has for them.

Lowering binds further variables, such as `content'` for the value of an option. It also numbers a
name that is taken, so the columns of a tuple `p` are `p` and `p_2`.
"""

import re
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

from accordant.describe.proofs.graph import without_prose
from accordant.diagnostics import Source, Span, SpecError
from accordant.frontend import bound_shapes
from accordant.model.bookkeeping import unnumbered
from accordant.model.layout import Flat, flat_text, leaves
from accordant.typecheck.tree.checked import Binding

_DEFINITION: Final = re.compile(r"(?m)^([ \t]*)(?:definition|function) (\w+).*(?:\n\1[ \t].*|\n$)*")


def written_instance(
    values: Iterable[tuple[str, str]], text: str, span: Span | None
) -> dict[str, str]:
    """Return the values of the variables that the `text` of a claim has, with columns joined."""
    written = _words(text, span)
    columns: dict[str, list[str]] = {}
    for name, value in values:
        own = name if name in written else unnumbered(name)
        if own in written:
            columns.setdefault(own, []).append(value)
    return {name: bound_value(name, parts, span) for name, parts in columns.items()}


def bound_value(name: str, columns: Sequence[str], span: Span | None) -> str:
    """Return the value of a name that is bound in some code, such as `none` for `false` and `v0`.

    The model has only the columns, so the type comes from the spec. The name may also be bound in a
    function which was inlined, or the compiler's for the element of a `first`. A value whose type
    is not clear is shown as a tuple.
    """
    if len(columns) == 1:
        return columns[0]
    if span is not None:
        fitting = [one for one in _shapes(span.source) if len(leaves(one[1])) == len(columns)]
        own = [one for one in fitting if span.line <= one[0].span.line <= span.end_line]
        for candidates in (own, fitting):
            if shapes := {shape for binding, shape in candidates if binding.name == name}:
                break
        else:
            shapes = {shape for _, shape in own}
        if len(shapes) == 1:
            return flat_text(shapes.pop(), columns)
    return f"({', '.join(columns)})"


@lru_cache(4)
def _shapes(source: Source) -> list[tuple[Binding, Flat]]:
    try:
        return bound_shapes(source)
    except SpecError:  # an imported file need not be a whole spec
        return []


def _words(text: str, span: Span | None) -> set[str]:
    """Return the words of a claim and of the definitions that it uses, which are inlined."""
    source = "" if span is None else without_prose(span.source.text)
    unused = {found[2]: found[0] for found in _DEFINITION.finditer(source)}
    words = {"self", *re.findall(r"\w+", text)}
    while used := words & unused.keys():
        for name in used:
            words.update(re.findall(r"\w+", unused.pop(name)))
    return words
