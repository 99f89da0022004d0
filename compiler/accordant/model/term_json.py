"""Formulas as JSON, for the lemmas that a cache or a certificate holds and no spec can state.

A term is `true`, `false`, an integer, or a list that begins with its kind. Symbols and sorts go by
their names in the model. Sums and comprehensions have no form, since their laws hold only if the
type checker has seen that they are finite.
"""

from collections.abc import Mapping
from typing import Any, Final, assert_never, get_args

from accordant.model.system import Model
from accordant.model.term import (
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Function,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Operator,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
)
from accordant.model.validate import flaws_of_sentence

_CONNECTIVES: Final[Mapping[type, str]] = {
    Equal: "=",
    Not: "not",
    And: "and",
    Or: "or",
    Implies: "implies",
    Iff: "iff",
    Ite: "if",
    AtMost: "<=",
}


def to_json(term: Term) -> Any:
    """Return a term as JSON data. Raises `ValueError` if it has a sum or a comprehension."""
    operands = [*map(to_json, children(term))]
    match term:
        case Truth() | Number():
            return term.value
        case Var():
            return ["variable", term.name, term.sort.name]
        case Element():
            return ["element", term.name, term.sort.name]
        case Apply():
            return ["apply", term.symbol.name, *operands]
        case Quantified():
            return [term.kind, [[one.name, one.sort.name] for one in term.variables], *operands]
        case Arithmetic():
            return [term.operator, *operands]
        case Operation():
            return ["operation", term.operator, term.sort.name, term.position, *operands]
        case Equal() | Not() | And() | Or() | Implies() | Iff() | Ite() | AtMost():
            return [_CONNECTIVES[type(term)], *operands]
        case Sum() | Join():
            raise ValueError("a sum or comprehension has no JSON form")
    assert_never(term)


class FormulaReader:
    """Reads closed formulas about one model."""

    def __init__(self, model: Model) -> None:
        self._model = model
        self._symbols: Mapping[str, Symbol] = {symbol.name: symbol for symbol in model.symbols}

    def formula(self, data: Any) -> Term:
        """Return the formula in some JSON data. Raises `ValueError` unless it is well formed."""
        try:
            formula = self._term(data)
            flaws = flaws_of_sentence(self._model, formula)
        except RecursionError:
            raise ValueError("it is nested too deeply") from None
        if flaws:
            raise ValueError(flaws[0])
        return formula

    def _term(self, data: Any) -> Term:
        match data:
            case bool():
                return Truth(data)
            case int():
                return Number(data)
            case ["variable", str(name), str(sort)]:
                return Var(name, Sort(sort))
            case ["element", str(name), str(sort)]:
                return Element(name, Sort(sort))
            case ["apply", str(name), *arguments]:
                if name not in self._symbols:
                    raise ValueError(f"the model has no symbol `{name}`")
                return Apply(self._symbols[name], self._terms(arguments))
            case ["forall" | "exists" as kind, list(variables), body]:
                return Quantified(kind, tuple(map(_variable, variables)), self._term(body))
            case ["operation", operator, str(sort), int(position), *arguments] if (
                operator in get_args(Function) and position >= 0
            ):
                return Operation(operator, self._terms(arguments), Sort(sort), position)
            case ["not", operand]:
                return Not(self._term(operand))
            case ["and", *operands]:
                return And(self._terms(operands))
            case ["or", *operands]:
                return Or(self._terms(operands))
            case ["if", condition, then, otherwise]:
                return Ite(self._term(condition), self._term(then), self._term(otherwise))
            case ["=", left, right]:
                return Equal(self._term(left), self._term(right))
            case ["implies", left, right]:
                return Implies(self._term(left), self._term(right))
            case ["iff", left, right]:
                return Iff(self._term(left), self._term(right))
            case ["<=", left, right]:
                return AtMost(self._term(left), self._term(right))
            case ["//" | "%", _, divisor] if type(divisor) is not int:
                raise ValueError("a divisor is not a literal")
            case [operator, left, right] if operator in get_args(Operator):
                return Arithmetic(operator, self._term(left), self._term(right))
            case _:
                raise ValueError("a part of it is not a term")

    def _terms(self, data: list[Any]) -> tuple[Term, ...]:
        return tuple(map(self._term, data))


def _variable(data: Any) -> Var:
    match data:
        case [str(name), str(sort)]:
            return Var(name, Sort(sort))
        case _:
            raise ValueError("a quantifier binds something that is not a variable")
