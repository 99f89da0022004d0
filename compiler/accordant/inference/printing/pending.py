"""Questions about pending messages, in the language."""

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace

from accordant.inference.language import Inexpressible, Links
from accordant.inference.printing.variables import Names, name_variables
from accordant.model.formulas.pending import Pattern, Query
from accordant.model.term import ONE, TRUE, Term, free_variables


@dataclass(frozen=True, slots=True)
class PendingPrinter:
    """Prints queries. `record` prints a pattern if it can; `reserved` are the spec's own names."""

    links: Links
    reserved: Collection[str]
    record: Callable[[Term, Names, bool], str | None]
    formula: Callable[[Term, Names], str]
    value: Callable[[Term, Names], str]

    def render(self, query: Query, names: Names) -> str:
        """Return the text of a query. Raises `Inexpressible` if it has none."""
        if query.kind == "sum":
            return self._sum(query.first, names)
        first = self._pattern(query.first, names, nested=query.kind != "twice")
        if query.kind == "ahead":
            return f"{first} before {self._pattern(query.second, names)}"
        return first if query.kind == "some" else f"{self._function('repeated')}({first})"

    def _pattern(self, patterns: tuple[Pattern, ...], names: Names, nested: bool = True) -> str:
        text = self.record(self.links.written(patterns), names, nested)
        if text is None:
            raise Inexpressible("a pattern")
        return text

    def _function(self, *spellings: str) -> str:
        for name in spellings:
            if name not in self.reserved:
                return name
        raise Inexpressible(spellings[0])

    def _sum(self, patterns: tuple[Pattern, ...], names: Names) -> str:
        if all((one.weight, one.condition) == (ONE, TRUE) for one in patterns):
            return f"{self._function('size', 'len')}({self._pattern(patterns, names)})"
        one, *others = patterns
        used = free_variables(one.weight) | free_variables(one.condition)
        bound = [variable for variable in one.free if variable in used]
        inner = {**names, **name_variables(bound, {*self.reserved, *names.values()})}
        hidden = tuple(variable for variable in one.free if variable not in used)
        pattern = self._pattern((replace(one, free=hidden),), inner)
        if others:
            raise Inexpressible("a sum over several histories")
        where = "" if one.condition == TRUE else f" where {self.formula(one.condition, inner)}"
        return f"{self._function('sum')}({self.value(one.weight, inner)} for {pattern}{where})"
