"""The values that compiled code tries for a guarded variable that no row or equation binds."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence, Set
from typing import Protocol, assert_never

from accordant.finite.domains.integers import OTHER, sources
from accordant.finite.fast.bounds import Span, interval, prefixed, spans
from accordant.finite.fast.probes import is_key_probe
from accordant.finite.operations import at, get, is_prefix, members, plus, prefixes, rank, sliced
from accordant.model.term import INT, Operation, Sort, Symbol, Term, Var, free_variables


class _Program(Protocol):
    """The part of `compiled.Program` that is needed here."""

    def name(self, variable: Var) -> str: ...
    def constant(self, value: object) -> str: ...
    def carrier(self, sort: Sort) -> str: ...
    def first(self, sort: Sort) -> str: ...
    def index(self, symbol: Symbol, columns: tuple[int, ...]) -> str: ...
    def expression(self, term: Term) -> str: ...


class Candidates:
    """Writes Python for the candidates of variables of `computed` sorts: integers, lists and maps.

    They are the values of their `sources` and `spans`. Integers `in_range` also take the values of
    the carrier, and `inputs` of any sort take no others. `keys` are arguments of a keyed function
    that is being written, and also take `OTHER`. `relevant`: for the variables of a sum or join, a
    formula that holds wherever they contribute.
    """

    def __init__(self, program: _Program, computed: Set[Sort] = frozenset((INT,))) -> None:
        self._program = program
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
    ) -> str:
        """Return Python for the candidates, in order.

        `terms` are the conjuncts that are still to be tested; sources may also be in those `read`.
        """
        program = self._program
        if (whole := prefixed(variable, terms, bound)) is not None:
            return f"{program.constant(prefixes)}({program.expression(whole)})"
        if variable in self.inputs and variable.sort != INT:
            return program.carrier(variable.sort)
        holding = [*terms, *([self.relevant[variable]] if variable in self.relevant else ())]
        span = interval(variable, holding, bound, self.computed)
        if span is not None and variable not in self.inputs:
            return self._range(span)
        every = [*terms, *read, *self._terms.get(variable, ())]
        found = self._values(variable, every, holding, bound, frozenset())
        if variable.sort != INT:
            return f"sorted({{*{found}}}, key={program.constant(rank)})"
        other = f"{{{program.constant(OTHER)}}}"
        return f"sorted({{*{found}}} {'|' if variable in self.keys else '-'} {other})"

    def _values(
        self,
        variable: Var,
        terms: Sequence[Term],
        holding: Sequence[Term],
        bound: Set[Var],
        waiting: frozenset[Var],
    ) -> str:
        """`waiting`: variables whose candidates depend on this one, so it can't depend on them."""
        program = self._program
        if variable.sort not in self.computed or variable in self.inputs:
            return program.carrier(variable.sort)
        found, waiting = sources(variable, terms, bound, self.computed), waiting | {variable}
        parts = [program.carrier(INT)] if variable in self.in_range and variable.sort == INT else []
        for symbol, column in found.columns:
            keys = program.index(symbol, (column,))
            is_list = variable.sort in symbol.lists
            parts.append(f"({{*{keys}}} - {{{program.constant(OTHER)}}})" if is_list else keys)
        if is_key_probe(variable):
            parts.append(f"[{program.constant(OTHER)}]")

        def loops(free: Set[Var]) -> Iterator[str]:
            """Yield the loops over those of `free` that have no value yet, if that is possible."""
            unbound = sorted(free - bound, key=lambda v: v.name)
            if waiting.isdisjoint(unbound):
                yield "".join(
                    f" for {program.name(v)} in "
                    + self._values(v, found.terms_for(v, terms), holding, bound, waiting)
                    for v in unbound
                )

        for term in found.equals:
            parts += [f"[{program.expression(term)}{each}]" for each in loops(free_variables(term))]
        for term, column in found.members:
            for each in loops(free_variables(term)):
                rows = f"{program.constant(members)}({program.expression(term)})"
                parts.append(f"[x[{column}]{each} for x in {rows}]")
        for term in found.prefixes:
            for each in loops(free_variables(term)):
                lists = f"{program.constant(prefixes)}({program.expression(term)})"
                parts.append(f"[x{each} for x in {lists}]")
        for span in spans(variable, holding, bound, self.computed):
            for each in loops(span.free):
                if span.conditions:
                    each += f" for {program.name(variable)} in ({program.constant(OTHER)},)"
                    each += "".join(f" if {program.expression(c)}" for c in span.conditions)
                parts.append(f"[x{each} for x in {self._range(span)}]")
        # The content of an empty option has no source, and any value will do for it.
        return f"[{program.first(variable.sort)}, " + "".join(f"*{part}, " for part in parts) + "]"

    def _range(self, span: Span) -> str:
        low, high = map(self._program.expression, (span.low, span.high))
        return f"range({low}, {high} + 1)"


def operation_text(program: _Program, term: Operation) -> str:
    """Return Python for an operation on lists and maps."""
    values = [program.expression(argument) for argument in term.arguments]

    def row(columns: Sequence[str]) -> str:
        return "(" + "".join(f"{column}, " for column in columns) + ")"

    def call(function: object, *arguments: object) -> str:
        return f"{program.constant(function)}({', '.join(map(str, arguments))})"

    match term.operator:
        case "empty":
            return program.first(term.sort)
        case "unit":
            return row([row(values)])
        case "entry":
            pair = row([row(values[: term.position]), row(values[term.position :])])
            return f"frozenset({row([pair])})"
        case "+":
            return call(plus, *values)
        case "slice":
            return call(sliced, *values)
        case "length":
            return f"len({values[0]})"
        case "at":
            return call(at, *values, term.position, program.first(term.sort))
        case "get":
            return call(get, values[0], row(values[1:-1]), term.position, values[-1])
        case "contains":
            return f"({row(values[1:])} in {call(members, values[0])})"
        case "prefix":
            return call(is_prefix, *values)
    assert_never(term.operator)
