"""Loops in C over the values that can matter for a variable of a computed sort.

They are those that `finite.fast.candidates` describes. A loop over integers takes the instance's
range, and then the values outside it that the guards give. A loop over lists or maps takes the
latter alone, unless the variable is an input: a range of lists is too large to go through.
"""

from collections.abc import Callable, Sequence, Set
from functools import partial

from accordant.finite.domains import Span, interval, is_key_probe, prefixed, sources, spans
from accordant.model.term import BOOL, INT, Symbol, Term, Var, free_variables
from accordant.native.terms import Names, Terms


class Guards:
    """Writes the heads of loops.

    `inputs`: variables that take the values of their range, and no others. `keys`: arguments of
    a keyed function that is being written. They take their whole range, where all its entries are,
    and integers also take `OTHER`.
    """

    def __init__(self, terms: Terms) -> None:
        self._terms = terms
        self._layout, self._integers = terms.layout, terms.integers
        self.inputs: set[Var] = set()
        self.keys: set[Var] = set()

    def is_limited(self, variable: Var, holding: Sequence[Term], known: Set[Var]) -> bool:
        """Whether a variable lies between known bounds, or is a prefix of a known list."""
        span = self._interval(variable, holding, known)
        return span is not None or prefixed(variable, holding, known) is not None

    def _interval(self, variable: Var, holding: Sequence[Term], known: Set[Var]) -> Span | None:
        if variable in self.inputs:
            return None
        return interval(variable, holding, known, self._layout.computed)

    def loop(
        self, variable: Var, name: str, read: Sequence[Term], holding: Sequence[Term], names: Names
    ) -> str:
        """Return the head of a loop that gives `name` the values of a variable.

        Every solution satisfies the formulas `holding`. Sources are looked for in those `read`.
        """
        terms = self._terms
        span = self._interval(variable, holding, names.keys())
        whole = prefixed(variable, holding, names.keys())
        if span is not None:
            head, most = self._between(variable, name, span, names)
        elif whole is not None:
            head, most = self._prefixes(variable, name, whole, names)
        else:
            head, most = self._each(variable, name, read, holding, names, frozenset())
        terms.integers.counts[variable] = max(most, terms.integers.counts.get(variable, 0))
        return head

    def _between(self, variable: Var, name: str, span: Span, names: Names) -> tuple[str, int]:
        low, high = (self._terms.expression(end, names) for end in (span.low, span.high))
        self._integers.note(variable, span.low)
        self._integers.note(variable, span.high)
        last = self._terms.fresh()
        head = f"for(Int {name}={low},{last}={high};{name}<={last};{name}++){{"
        return head, self._integers.between(span)

    def _prefixes(self, variable: Var, name: str, whole: Term, names: Names) -> tuple[str, int]:
        terms, of = self._terms, self._terms.collections.range(whole.sort)
        value, at = terms.fresh(), terms.fresh("i")
        head = f"for(int {value}={terms.expression(whole, names)},{at}=0;"
        head += (
            f"{at}<=length_of({of},{value});{at}++){{const int {name}=sliced({of},{value},0,{at});"
        )
        self._integers.note(variable, whole)
        return head, self._integers.length(whole) + 1

    def _members(
        self, variable: Var, name: str, whole: Term, column: int, names: Names
    ) -> tuple[str, int]:
        terms, of = self._terms, self._terms.collections.range(whole.sort)
        value, at = terms.fresh(), terms.fresh("i")
        head = f"for(int {value}={terms.expression(whole, names)},{at}=0;"
        head += f"{at}<length_of({of},{value});{at}++){{"
        self._integers.note_member(variable, whole)
        head += f"const Int {name}=element_at({of},{value},{at},{column});"
        return head, self._integers.length(whole)

    def _stored(self, name: str, symbol: Symbol, column: int, names: Names) -> tuple[str, int]:
        """Return the head of a loop over one column of the rows that a symbol has."""
        terms, layout, at = self._terms, self._layout, self._terms.fresh("i")
        cells, sort = layout.cells.get(symbol), symbol.arguments[column]
        if symbol.result != BOOL:  # its entries are within the range
            return f"for(int {name}=0;{name}<{layout.size(sort)};{name}++){{", layout.size(sort)
        if cells is None:
            rows = layout.start.relations[symbol]
            places = sorted({0, *(layout.places[sort][row[column]] for row in rows)})
            head = f"for(int {at}=0;{at}<{len(places)};{at}++){{"
            return f"{head}const int {name}={terms.table('u32', places)}[{at}];", len(places)
        start, end = cells.start, cells.start + cells.count
        head = f"for(u32 {at}=next_bit(s,{start},{end});{at}<{end};{at}=next_bit(s,{at}+1,{end})){{"
        value = f"({at}-{start})/{cells.strides[column]}%{cells.sizes[column]}"
        return f"{head}const int {name}={value};", layout.size(sort)

    def _each(
        self,
        variable: Var,
        name: str,
        read: Sequence[Term],
        holding: Sequence[Term],
        names: Names,
        waiting: frozenset[Var],
    ) -> tuple[str, int]:
        """Return the head of a loop over the values that can matter, and their number at most.

        `waiting`: variables whose values depend on this one, so it can't depend on them.
        """
        terms, layout, sort = self._terms, self._layout, variable.sort
        if sort not in layout.computed or variable in self.inputs:
            size = layout.size(sort)
            at = terms.fresh("i")
            value = (
                f"const Int {name}=value_at({at});" if sort == INT else f"const int {name}={at};"
            )
            return f"for(int {at}=0;{at}<{size};{at}++){{{value}", size
        waiting, one = waiting | {variable}, terms.fresh()
        # The empty list or map is there for the content of an empty option, which has no source.
        inside = layout.size(sort) if sort == INT or variable in self.keys else 1
        outside = f"place_of({one})=={inside}" if sort == INT else f"{one}>={inside}"
        note = f"if({outside})PUSH({one});"
        text, most = "", inside
        found = sources(variable, read, names.keys(), layout.computed)

        def gather(free: Set[Var], loop: Callable[[Names], tuple[str, int]]) -> None:
            """Gather the values of a `loop`, for all values of the `free` variables."""
            nonlocal text, most
            unbound = sorted(free - names.keys(), key=lambda v: v.name)
            if not waiting.isdisjoint(unbound):
                return
            inner, times = dict(names), 1
            for other in unbound:
                inner[other] = terms.fresh()
                own = found.terms_for(other, read)
                head, number = self._each(other, inner[other], own, holding, names, waiting)
                text, times = text + head, times * number
            head, number = loop(inner)
            text, most = text + head + note + "}" * (len(unbound) + 1), most + times * number

        def equal(term: Term, inner: Names) -> tuple[str, int]:
            value = terms.expression(term, inner)
            self._integers.note(variable, term)
            return f"{{const Int {one}={value};", 1

        def between(span: Span, inner: Names) -> tuple[str, int]:
            head, number = self._between(variable, one, span, inner)
            other = {**inner, variable: "OTHER"}
            return "".join(
                f"if({terms.expression(c, other)})" for c in span.conditions
            ) + head, number

        for symbol, column in found.columns if sort != INT else ():
            gather(frozenset(), partial(self._stored, one, symbol, column))
        for term in found.equals:
            gather(free_variables(term), partial(equal, term))
        for term, column in found.members:
            gather(free_variables(term), partial(self._members, variable, one, term, column))
        for term in found.prefixes:
            gather(free_variables(term), partial(self._prefixes, variable, one, term))
        for span in spans(variable, holding, names.keys(), layout.computed):
            gather(span.free, partial(between, span))
        is_written = sort == INT and variable in self.keys and len(waiting) == 1
        inside += is_key_probe(variable) or is_written
        most += is_key_probe(variable)
        at, own = terms.fresh("i"), "value_at({})" if sort == INT else "{}"
        if not text:
            head = f"for(int {at}=0;{at}<{inside};{at}++){{"
            return f"{head}const Int {name}={own.format(at)};", most
        terms.uses_pool = True
        start, extra = terms.fresh("b"), terms.fresh("x")
        text = f"const u32 {start}=TOP;{text}const u32 {extra}=gathered(w,{start});"
        head = f"for(int {at}=0;{at}<{inside}+COUNT({extra});{at}++){{"
        value = f"const Int {name}={at}<{inside}?{own.format(at)}:ITEM({extra},{at}-{inside});"
        return text + head + value, most
