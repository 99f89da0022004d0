"""The values that compiled code tries for a guarded variable that no row or equation binds."""

from collections.abc import Iterable, Iterator, Sequence, Set
from dataclasses import dataclass

from accordant.finite.domains import Span, interval, is_key_probe, prefixed, sources, spans
from accordant.model.term import INT, Sort, Symbol, Term, Var, free_variables


@dataclass(frozen=True, slots=True)
class Carrier:
    """All values of a sort in the instance."""

    sort: Sort


@dataclass(frozen=True, slots=True)
class Blank:
    """False, 0, an empty collection, or the first element of a carrier."""

    sort: Sort


@dataclass(frozen=True, slots=True)
class Other:
    """The key `OTHER`."""


@dataclass(frozen=True, slots=True)
class One:
    """The value of a term."""

    term: Term


@dataclass(frozen=True, slots=True)
class Keys:
    """The values in a column of a symbol's rows. Among lists, `OTHER` is left out."""

    symbol: Symbol
    column: int


@dataclass(frozen=True, slots=True)
class Column:
    """The values in a column of a list's elements, or of a map's keys."""

    whole: Term
    column: int


@dataclass(frozen=True, slots=True)
class Prefixes:
    """The prefixes of a list, the shortest first."""

    whole: Term


@dataclass(frozen=True, slots=True)
class Loops:
    """The values of `inner`, for all values of some variables that meet the `conditions`."""

    loops: tuple[tuple[Var, Source], ...]
    conditions: tuple[Term, ...]
    inner: Source


@dataclass(frozen=True, slots=True)
class Several:
    """The values of all parts."""

    parts: tuple[Source, ...]


@dataclass(frozen=True, slots=True)
class Distinct:
    """Each value of `inner` once, in order. Integers end with `OTHER` exactly if `has_other`."""

    sort: Sort
    inner: Source
    has_other: bool


type Source = (
    Carrier | Blank | Other | One | Keys | Column | Prefixes | Span | Loops | Several | Distinct
)


class Candidates:
    """Plans the candidates of variables of `computed` sorts: integers, lists and maps.

    They are the values of their `sources` and `spans`. Integers `in_range` also take the values of
    the carrier, and `inputs` of any sort take no others. `keys` are arguments of a keyed function
    that is being written, and also take `OTHER`. `relevant`: for the variables of a sum or join, a
    formula that holds wherever they contribute.
    """

    def __init__(self, computed: Set[Sort]) -> None:
        self._terms: dict[Var, list[Term]] = {}
        self.computed = computed
        self.in_range: set[Var] = set()
        self.inputs: set[Var] = set()
        self.keys: set[Var] = set()
        self.relevant: dict[Var, Term] = {}

    def also_in(self, variables: Iterable[Var], *terms: Term) -> None:
        """Look for the sources of some variables in terms that are no conjuncts of their search."""
        for variable in variables:
            self._terms.setdefault(variable, []).extend(terms)

    def of(
        self, variable: Var, terms: Sequence[Term], bound: Set[Var], read: Sequence[Term] = ()
    ) -> Source:
        """Return the candidates, in order.

        `terms` are the conjuncts that are still to be tested; sources may also be in those `read`.
        """
        if (whole := prefixed(variable, terms, bound)) is not None:
            return Prefixes(whole)
        if variable in self.inputs and variable.sort != INT:
            return Carrier(variable.sort)
        holding = [*terms, *([self.relevant[variable]] if variable in self.relevant else ())]
        span = interval(variable, holding, bound, self.computed)
        if span is not None and variable not in self.inputs:
            return span
        every = [*terms, *read, *self._terms.get(variable, ())]
        found = self._values(variable, every, holding, bound, frozenset())
        return Distinct(variable.sort, found, variable in self.keys)

    def _values(
        self,
        variable: Var,
        terms: Sequence[Term],
        holding: Sequence[Term],
        bound: Set[Var],
        waiting: frozenset[Var],
    ) -> Source:
        """`waiting`: variables whose candidates depend on this one, so it can't depend on them."""
        if variable.sort not in self.computed or variable in self.inputs:
            return Carrier(variable.sort)
        found, waiting = sources(variable, terms, bound, self.computed), waiting | {variable}
        # The content of an empty option has no source, and any value will do for it.
        parts: list[Source] = [Blank(variable.sort)]
        if variable in self.in_range and variable.sort == INT:
            parts.append(Carrier(INT))
        parts += (Keys(symbol, column) for symbol, column in found.columns)
        if is_key_probe(variable):
            parts.append(Other())

        def looped(free: Set[Var], inner: Source, tests: tuple[Term, ...] = ()) -> Iterator[Source]:
            """Yield a source in loops over those of `free` that have no value yet, if possible."""
            unbound = sorted(free - bound, key=lambda v: v.name)
            if waiting.isdisjoint(unbound):
                loops = [
                    (v, self._values(v, found.terms_for(v, terms), holding, bound, waiting))
                    for v in unbound
                ]
                loops += [(variable, Other())] if tests else []
                yield Loops(tuple(loops), tests, inner) if loops else inner

        for term in found.equals:
            parts += looped(free_variables(term), One(term))
        for term, column in found.members:
            parts += looped(free_variables(term), Column(term, column))
        for term in found.prefixes:
            parts += looped(free_variables(term), Prefixes(term))
        for span in spans(variable, holding, bound, self.computed):
            parts += looped(span.free, span, span.conditions)
        return Several(tuple(parts))
