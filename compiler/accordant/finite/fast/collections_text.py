"""Python for the candidates of variables, and for the operations on lists and maps."""

from collections.abc import Sequence
from typing import Protocol, assert_never

from accordant.finite.domains import (
    OTHER,
    Span,
    at,
    get,
    is_prefix,
    members,
    plus,
    prefixes,
    rank,
    sliced,
)
from accordant.finite.fast.candidates import (
    Blank,
    Carrier,
    Column,
    Distinct,
    Keys,
    Loops,
    One,
    Other,
    Prefixes,
    Several,
    Source,
)
from accordant.model.term import INT, Operation, Sort, Symbol, Term, Var


class _Program(Protocol):
    """The part of `compiled.Program` that is needed here."""

    def name(self, variable: Var) -> str: ...
    def constant(self, value: object) -> str: ...
    def carrier(self, sort: Sort) -> str: ...
    def first(self, sort: Sort) -> str: ...
    def index(self, symbol: Symbol, columns: tuple[int, ...]) -> str: ...
    def expression(self, term: Term) -> str: ...


def values_text(program: _Program, source: Source) -> str:
    """Return Python for the values of a source."""
    match source:
        case Carrier(sort):
            return program.carrier(sort)
        case Blank(sort):
            return f"({program.first(sort)},)"
        case Other():
            return f"({program.constant(OTHER)},)"
        case One(term):
            return f"({program.expression(term)},)"
        case Keys(symbol, column):
            keys = program.index(symbol, (column,))
            is_list = symbol.arguments[column] in symbol.lists
            return f"({{*{keys}}} - {{{program.constant(OTHER)}}})" if is_list else keys
        case Column(whole, column):
            rows = f"{program.constant(members)}({program.expression(whole)})"
            return f"[x[{column}] for x in {rows}]"
        case Prefixes(whole):
            return f"{program.constant(prefixes)}({program.expression(whole)})"
        case Span(low, high):
            return f"range({program.expression(low)}, {program.expression(high)} + 1)"
        case Loops(loops, conditions, inner):
            each = "".join(f" for {program.name(v)} in {values_text(program, s)}" for v, s in loops)
            each += "".join(f" if {program.expression(condition)}" for condition in conditions)
            return f"[x{each} for x in {values_text(program, inner)}]"
        case Several(parts):
            return "[" + "".join(f"*{values_text(program, part)}, " for part in parts) + "]"
        case Distinct(sort, inner, has_other):
            found = f"{{*{values_text(program, inner)}}}"
            if sort != INT:
                return f"sorted({found}, key={program.constant(rank)})"
            return f"sorted({found} {'|' if has_other else '-'} {{{program.constant(OTHER)}}})"
    assert_never(source)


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
