"""Values of several columns as a spec writes them: records, tuples, options and unions.

Some columns have no text of their own: a blank, the tag of a union, a field of one of its cases.
Their text contains `UNWRITTEN` until it is combined into that of a whole value, so a formula whose
text still contains it cannot be stated.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Self, assert_never

from accordant.model.layout import Flat, Leaf, Product, Variant, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Model
from accordant.model.term import BOOL, INT, Sort, Term

ANY = "_"
"""The wildcard, which stands for an existentially quantified argument."""

UNWRITTEN = "\0"


class Inexpressible(Exception):
    """The language cannot express a formula."""


class Projection(str):
    """Column `position` of the value `whole`, which has no field name for it."""

    whole: str
    shape: Flat
    position: int

    def __new__(cls, whole: str, shape: Flat, position: int) -> Self:
        """Return a text that cannot be stated by itself."""
        made = super().__new__(cls, f"{UNWRITTEN}{whole} {position}")
        made.whole, made.shape, made.position = whole, shape, position
        return made

    def begins(self, columns: Sequence[str | None]) -> bool:
        """Whether some columns are those of the whole value, in order."""
        return [*columns] == [Projection(self.whole, self.shape, i) for i in range(len(columns))]


def column_text(whole: str, shape: Flat, position: int) -> str:
    """Return one column of a value: through field names as far as there are any."""
    if isinstance(shape, Leaf):
        return whole
    if isinstance(shape, Product):
        rest = position
        for part, name in zip(shape.parts, shape.names, strict=False):
            if rest < len(leaves(part)):
                return column_text(f"{whole}.{name}", part, rest)
            rest -= len(leaves(part))
    return Projection(whole, shape, position)


def parts_of[Column](
    shape: Product, columns: Sequence[Column]
) -> Iterator[tuple[Flat, list[Column]]]:
    """Yield each part of a record or tuple with its share of the columns."""
    rest = iter(columns)
    return ((part, [*islice(rest, len(leaves(part)))]) for part in shape.parts)


def some(text: str) -> str:
    """Return the option with some content."""
    computed = re.search(r" [-+*/%]", text) and not re.fullmatch(r"\w*\([^()]*\)", text)
    return f"some ({text})" if computed else f"some {text}"


def label_text(label: str | bool) -> str:
    """Return the text of a tag column that selects a case."""
    return UNWRITTEN + label if isinstance(label, str) else "true"


class Values:
    """Writes values and types. `closed` gives the text of a column that is a closed term."""

    def __init__(self, model: Model, closed: Callable[[Term], str]) -> None:
        self._closed = closed
        self._declared = {declaration.sort: declaration for declaration in model.sorts}

    def text(
        self,
        shape: Flat,
        columns: Sequence[str | None],
        unknown: Callable[[Flat], str] = lambda shape: UNWRITTEN,
    ) -> str:
        """Return a value. `unknown` names each largest part whose columns are all None."""
        first = columns[0] if columns else ""
        if columns and all(column is None for column in columns):
            return unknown(shape)
        if isinstance(first, Projection) and first.shape == shape and first.begins(columns):
            return first.whole
        match shape:
            case Leaf():
                assert first is not None
                return first
            case Product():
                return self._product(shape, columns, unknown)
            case Variant():
                return self._variant(shape, columns, unknown)
        assert_never(shape)

    def _product(
        self, shape: Product, columns: Sequence[str | None], unknown: Callable[[Flat], str]
    ) -> str:
        texts = [self.text(part, own, unknown) for part, own in parts_of(shape, columns)]
        return f"{shape.record or ''}({', '.join(texts)})"

    def _variant(
        self, shape: Variant, columns: Sequence[str | None], unknown: Callable[[Flat], str]
    ) -> str:
        tag, found = columns[0], "none" if columns[0] == "false" else UNWRITTEN
        cases = zip(shape.split(columns[1:]), shape.split(shape.blanks), strict=True)
        for (label, case, own), (_, _, blanks) in cases:
            if tag == label_text(label):
                if shape.name is not None and isinstance(case, Product):  # a case is no type
                    found = self._product(case, own, unknown).removesuffix("()")
                else:
                    found = some(self.text(case, own, unknown))
            elif any(x not in (None, self._closed(b)) for x, b in zip(own, blanks, strict=True)):
                return UNWRITTEN
        return found

    def case_test(self, shape: Flat, known: Mapping[int, str]) -> str | None:
        """Return the pattern after `is`, if only the tag is known of a case with fields."""
        if isinstance(shape, Variant) and known.keys() == {0}:
            for label, case in zip(shape.labels, shape.cases, strict=True):
                if known[0] == label_text(label) and leaves(case):
                    fields = case.parts if isinstance(case, Product) else ()
                    return f"{label}({', '.join(ANY for _ in fields)})" if shape.name else "some"
        return None

    def type_text(self, shape: Flat) -> str:
        """Return the type of a shape."""
        match shape:
            case Leaf(sort=sort):
                return self.sort_text(sort)
            case Product(parts=parts, record=record):
                return record or f"({', '.join(map(self.type_text, parts))})"
            case Variant(name=name, cases=cases):
                return name or f"option {self.type_text(cases[0])}"
        assert_never(shape)

    def sort_text(self, sort: Sort) -> str:
        """Return the type of a sort."""
        match self._declared.get(sort):
            case ListSort(element=element):
                return f"list {self.type_text(element)}"
            case MapSort(key=key, value=value):
                keys = self.type_text(key)
                return f"set {keys}" if value is None else f"map {keys} to {self.type_text(value)}"
            case _:
                return "bool" if sort == BOOL else sort.name.replace(INT.name, "int")
