"""Integers in C.

A variable or term of sort `INT` is its value, as an `Int`. A state stores the *place* of a value in
the instance's range; all values outside the range share the place after the last. No arithmetic can
overflow: each term's magnitude is bounded when it is written, and an instance whose terms could be
too large is refused.
"""

from math import prod
from typing import cast

from accordant.finite.domains import Lists, Maps, Span, intervals
from accordant.model.term import INT, Arithmetic, Ite, Join, Number, Operation, Sort, Sum, Term, Var
from accordant.native.build import TooLarge
from accordant.native.layout import Layout

_LIMIT = 1 << 61
"""The greatest magnitude of a term; `OTHER` is above it."""

_LONGEST = 1 << 22
"""The greatest length of a computed list, or of a loop between two bounds."""


class Integers:
    """The range of an instance, and bounds on the variables that code has bound so far.

    `magnitudes`: of variables that may have values outside the range. `counts`: how many
    values a loop over a variable of a computed sort may have.
    """

    def __init__(self, layout: Layout) -> None:
        self._layout = layout
        self._values = cast(tuple[int, ...], layout.start.carriers.get(INT, ()))
        self._largest = _checked(max(map(abs, self._values), default=0))
        self.size = len(self._values)
        self.magnitudes: dict[Var, int] = {}
        self.counts: dict[Var, int] = {}
        self._lengths: dict[Var, int] = {}
        self._held: dict[Sort, int] = {}

    @property
    def text(self) -> str:
        """The C functions between values and places; `value_at(size)` is `OTHER`."""
        if not self._values:
            return ""
        cases = "".join(
            f"x>={low}ll&&x<={high}ll?x-({low - self._values.index(low)}ll):"
            for low, high in intervals(self._values)
        )
        values = "".join(f"{value}ll," for value in self._values)
        return (
            f"static const Int integers[]={{{values}OTHER}};\n"
            "INLINE Int value_at(int place){return integers[place];}\n"
            f"INLINE int place_of(Int x){{return {cases}{self.size};}}\n"
        )

    def note(self, variable: Var, value: Term) -> None:
        """Record that a variable may get the value of a term that has been written."""
        if variable.sort in self._layout.computed:
            self._note(variable, self.magnitude(value), self.length(value))

    def note_member(self, variable: Var, whole: Term) -> None:
        """Record that a variable may get a value that a list or map holds."""
        self._note(variable, self.magnitude(whole), self._inner(variable.sort))

    def _note(self, variable: Var, magnitude: int, length: int) -> None:
        self.magnitudes[variable] = max(self.magnitude(variable), magnitude)
        self._lengths[variable] = max(self.length(variable), length)

    def magnitude(self, term: Term) -> int:
        """Return a bound on the absolute value of a term, or of the integers that it holds.

        Raises `TooLarge` above `_LIMIT`.
        """
        match term:
            case Number(value=value):
                return _checked(abs(value))
            case Var():
                return self.magnitudes.get(term, self._largest)
            case Ite(then=then, otherwise=otherwise):
                return max(self.magnitude(then), self.magnitude(otherwise))
            case Arithmetic(operator=operator, left=left, right=right):
                a, b = self.magnitude(left), self.magnitude(right)
                return _checked({"*": a * b, "//": a, "%": b}.get(operator, a + b))
            case Sum(body=body):
                return _checked(self.magnitude(body) * self._bodies(term))
            case Join(body=body):
                return self.magnitude(body)
            case Operation(operator="length", arguments=(whole,)):
                return self.length(whole)
            case Operation(operator="at" | "slice", arguments=(whole, *_)):
                return self.magnitude(whole)
            case Operation(arguments=arguments):
                return max(map(self.magnitude, arguments), default=0)
            case _:
                return self._largest

    def length(self, term: Term) -> int:
        """Return a bound on the length of a list or map. Raises `TooLarge` above `_LONGEST`."""
        if term.sort == INT or term.sort not in self._layout.computed:
            return 0
        match term:
            case Var() if term in self._lengths:
                return self._lengths[term]
            case Ite(then=then, otherwise=otherwise):
                return max(self.length(then), self.length(otherwise))
            case Join(body=body):
                return _few(self.length(body) * self._bodies(term))
            case Operation(operator="empty" | "unit" | "entry"):
                return int(term.operator != "empty")
            case Operation(operator="+", arguments=(left, right)):
                return _few(self.length(left) + self.length(right))
            case Operation(operator="slice", arguments=(whole, *_)):
                return self.length(whole)
            case Operation(operator="get", arguments=(*_, default)):
                return max(self._inner(term.sort), self.length(default))
            case Operation():
                return self._inner(term.sort)
            case _:
                return self._stored(term.sort)

    def note_operation(self, term: Operation) -> None:
        """Record the lists and maps that an operation puts into another one."""
        for part in term.arguments if term.operator in ("unit", "entry") else ():
            self._held[part.sort] = max(self._held.get(part.sort, 0), self.length(part))

    def between(self, span: Span) -> int:
        """Return a bound on how many integers a span has. Raises `TooLarge`."""
        least = span.low.value if isinstance(span.low, Number) else -self.magnitude(span.low)
        count = max(0, self.magnitude(span.high) - least + 1)
        return count if span.conditions else _few(count)

    def _inner(self, sort: Sort) -> int:
        """Return a bound on the length of a value inside another one."""
        return max(self._stored(sort), self._held.get(sort, 0))

    def _stored(self, sort: Sort) -> int:
        values = self._layout.start.carriers.get(sort) if sort in self._layout.ranged else None
        if isinstance(values, Maps):
            return values.keys
        return values.longest if isinstance(values, Lists) else 0

    def _bodies(self, term: Sum | Join) -> int:
        """Return a bound on how many values the variables of a binder have."""
        layout = self._layout
        return prod(
            self.counts.get(v, 1) if v.sort in layout.computed else layout.size(v.sort)
            for v in term.variables
        )


def c_type(term: Term) -> str:
    """Return the C type of a term."""
    return "Int" if term.sort == INT else "int"


def _checked(magnitude: int) -> int:
    if magnitude > _LIMIT:
        raise TooLarge("the integers of this instance may not fit in 64 bits")
    return magnitude


def _few(count: int) -> int:
    if count > _LONGEST:
        raise TooLarge(f"a list or `range` of this instance may have over {_LONGEST:,} elements")
    return count
