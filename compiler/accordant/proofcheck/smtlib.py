"""SMT-LIB terms as nested tuples, the symbols that they use, and scripts."""

import hashlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Final
from urllib.parse import quote

from accordant.model import term as t

type Expr = str | tuple[Expr, ...]
"""A name or numeral, or a head and its arguments. `iff` is `=` of formulas."""

type Binding = tuple[tuple[str, str], ...]
"""Variables with their sorts."""

QUANTIFIERS: Final = ("forall", "exists")

_HEADS: Final[Mapping[type, str]] = {
    t.And: "and", t.Or: "or", t.Not: "not", t.Implies: "=>", t.Iff: "iff", t.Ite: "ite",
    t.Equal: "=", t.AtMost: "<=",
}  # fmt: skip


def name(text: str) -> str:
    """Return a symbol for any text. It differs from those of other texts, and of theories."""
    return f"|${quote(text, safe=' :<>[](),')}|"


def name_of(kind: str, content: str) -> str:
    """Return a symbol for something that only its `content` identifies."""
    return f"|{kind} {hashlib.sha256(content.encode()).hexdigest()[:20]}|"


def call(head: str, arguments: Sequence[Expr]) -> Expr:
    """Return an application, or a constant."""
    return (head, *arguments) if arguments else head


def joined(head: str, operands: Sequence[Expr]) -> Expr:
    """Return `and`, `or` or `+` of any number of operands."""
    if len(operands) > 1:
        return (head, *operands)
    return operands[0] if operands else {"and": "true", "or": "false", "+": "0"}[head]


def head_of(term: t.Term) -> str:
    """Return the name of a connective, a comparison or an arithmetic operation."""
    if isinstance(term, t.Arithmetic):
        return {"//": "div", "%": "mod"}.get(term.operator, term.operator)
    return _HEADS[type(term)]


def number(value: int) -> Expr:
    """Return an integer."""
    return str(value) if value >= 0 else ("-", str(-value))


def text(expr: Expr) -> str:
    """Return a term in SMT-LIB's syntax."""
    if isinstance(expr, str):
        return "=" if expr == "iff" else expr
    return f"({' '.join([text(part) for part in expr])})"


def atoms(expr: Expr) -> dict[str, None]:
    """Return all names in a term, in order."""
    found, stack = dict[str, None](), [expr]
    while stack:
        part = stack.pop()
        if isinstance(part, str):
            found[part] = None
        else:
            stack += part[::-1]
    return found


def replaced(expr: Expr, values: Mapping[str, Expr]) -> Expr:
    """Return a term without quantifiers, with values for some variables."""
    if isinstance(expr, str):
        return values.get(expr, expr)
    return tuple([replaced(part, values) for part in expr])


class Signature:
    """The declared sorts, with the elements of enums and the total `orders`, and functions."""

    def __init__(self, enums: Mapping[str, Sequence[str]], orders: Mapping[str, str]) -> None:
        self.enums, self.orders = enums, orders
        self.functions: dict[str, tuple[tuple[str, ...], str]] = {}
        self.sorts = set(enums)
        self.elements = {element: sort for sort, some in enums.items() for element in some}

    def declare(self, symbol: str, arguments: Iterable[str], result: str) -> str:
        """Add a function, and return its name."""
        rank = tuple(arguments), result
        if self.functions.setdefault(symbol, rank) != rank:
            raise ValueError(f"{symbol} is declared with two different sorts")
        return symbol

    def declarations(self, names: Mapping[str, None], *, ground: bool) -> str:
        """Return the commands that declare the symbols among some names, and their sorts.

        `ground` formulas have no quantifier, so they speak of finitely many values of an ordered
        sort. These can be placed among the real numbers, whose order the solver knows.
        """
        orders = self.orders if ground else {}
        functions = {symbol: self.functions[symbol] for symbol in names if symbol in self.functions}
        sorts = {sort for arguments, result in functions.values() for sort in (*arguments, result)}
        sorts |= names.keys() | {self.elements[n] for n in names if n in self.elements}
        lines = []
        for sort in sorted(sorts & self.sorts):
            if sort in self.enums:
                cases = " ".join(f"({element})" for element in self.enums[sort])
                lines.append(f"(declare-datatypes (({sort} 0)) (({cases})))")
            elif sort in orders:
                lines.append(f"(define-sort {sort} () Real)")
            else:
                lines.append(f"(declare-sort {sort} 0)")
        for symbol, (arguments, result) in functions.items():
            if symbol in orders.values():
                lines.append(f"(define-fun {symbol} ((x Real) (y Real)) Bool (< x y))")
            else:
                lines.append(f"(declare-fun {symbol} ({' '.join(arguments)}) {result})")
        return "\n".join(lines)

    def script(self, formulas: Iterable[Expr], *, ground: bool = False) -> str:
        """Return the script that asks whether some formulas are satisfiable."""
        unique = tuple(dict.fromkeys(formulas))
        declarations = self.declarations(atoms(unique), ground=ground)
        assertions = (f"(assert {text(formula)})" for formula in unique)
        return "\n".join(("(set-logic ALL)", declarations, *assertions, "(check-sat)\n"))
