"""The checker's rules as clauses for Z3, each of which knows the instances that it comes from."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import islice, product
from typing import Final, Literal

from accordant.proofcheck import smtlib
from accordant.proofcheck.instances import Ground
from accordant.proofcheck.smtlib import Expr

type Lists = Literal["order", "positions", "all"]

_MOST_CASES: Final = 200


@dataclass(frozen=True)
class Clause:
    """One of the `literals` holds. That follows from the `origins`: rules with their terms."""

    literals: tuple[Expr, ...]
    origins: tuple[Expr, ...] = ()
    is_law: bool = False


type Instance = tuple[Clause, Mapping[str, Expr]]
"""A clause, and terms for its variables."""


class Clauses:
    """The clauses of a query. `sorts` has their variables, which are universally quantified."""

    def __init__(
        self,
        ground: Ground,
        laws: Ground,
        fixed: Mapping[str, Mapping[int, Expr]],
        most: int = 0,
        shows_premises: bool = False,
    ) -> None:
        """`fixed` has terms for some variables of some rules, by their positions.

        A disjunction of several quantified parts is multiplied out if that gives at `most` so many
        clauses. Otherwise the parts stay atoms, which hides their premises from the search. One
        that `shows_premises` still opens the parts that make one clause, and splits a clause with
        one conjunction, so that their negated atoms can be triggers.
        """
        self._rules, self._fixed, self._most = ground.rules, fixed, most
        self._shows_premises = shows_premises
        self.sorts: dict[str, str] = {}
        self.all = [self._solved(c) for fact in ground.facts for c in self._clauses(fact)]
        self._add_rules()
        if shows_premises:
            self.all = [case for clause in self.all for case in self._conjuncts(clause)]
        self.all = [replace(c, is_law=any(o[0] in laws.rules for o in c.origins)) for c in self.all]

    def _add_rules(self) -> None:
        opened: set[str] = set()
        for clause in self.all:  # an atom that stays in a clause has clauses of its own
            positive = tuple(x for x in clause.literals if head_of(x) != "not")
            for name in smtlib.atoms(positive):
                if name in self._rules and name not in opened:
                    opened.add(name)
                    rule = self._rules[name]
                    own = rule.variables[: len(rule.atom) - 1] if rule.atom != name else ()
                    atom = smtlib.call(name, [self.variable(sort) for _, sort in own])
                    self.all += (
                        self._solved(replace(c, literals=(("not", atom), *c.literals)))
                        for c in self._clauses(atom)
                    )

    def keep(self, lists: Lists) -> None:
        """Drop the laws of lists that are not needed for their prefix order, or for positions."""

        def is_needed(law: Clause) -> bool:
            if lists == "order":
                names = smtlib.atoms(law.literals)
                return not has_witness(law.literals) and not any(
                    x.startswith("|$at ") for x in names
                )
            sorts = [self.sorts[variable] for variable in self.variables(law.literals)]
            compares = any(x[0] == "=" and {*x[1:]} <= self.sorts.keys() for x in law.literals)
            is_transitive = len(sorts) == 3 and len({*sorts}) == 1
            return not is_transitive and not (compares and has_witness(law.literals))

        if lists != "all":
            self.all = [clause for clause in self.all if not clause.is_law or is_needed(clause)]

    def _conjuncts(self, clause: Clause) -> Iterator[Clause]:
        joined = [x for x in clause.literals if self.variables(x) and [*_operands(x, "and")][1:]]
        if len(joined) != 1:
            yield clause
            return
        others = tuple(x for x in clause.literals if x is not joined[0])
        for part in _operands(joined[0], "and"):
            yield from self._conjuncts(replace(clause, literals=(*others, *_operands(part, "or"))))

    def split_rows(self) -> bool:
        """Split each clause about an updated row into its cases; return whether there is one.

        A step writes a row as `ite(key = k, x = a and y = b, rows(key, x, y))`. No term matches the
        new row, so only the one-point rule finds the values `a` and `b`, in the first case.
        """
        cases = [[*islice(self._cases(clause), _MOST_CASES + 1)] for clause in self.all]
        kept = [
            some if len(some) <= _MOST_CASES else [clause]
            for clause, some in zip(self.all, cases, strict=True)
        ]
        self.all = [clause for some in kept for clause in some]
        return len(self.all) > len(kept)

    def _cases(self, clause: Clause) -> Iterator[Clause]:
        for literal in clause.literals:
            match literal:
                case ("not", ("ite", condition, then, otherwise)) if self._fixes(literal):
                    others = tuple(x for x in clause.literals if x is not literal)
                    for unless, branch in (("not", condition), then), (condition, otherwise):
                        literals = (*others, unless, *_operands(branch, "or", sign=False))
                        solved = self._solved(replace(clause, literals=literals))
                        yield from self._cases(replace(solved, is_law=clause.is_law))
                    return
        yield clause

    def _fixes(self, formula: Expr) -> bool:
        """Whether a formula equates a variable with something."""
        if isinstance(formula, str):
            return False
        if formula[0] == "=":
            return any(side in self.sorts for side in formula[1:])
        return any(map(self._fixes, formula[1:]))

    def variables(self, expr: Expr) -> list[str]:
        """Return the variables in a term."""
        return [name for name in smtlib.atoms(expr) if name in self.sorts]

    def variable(self, sort: str) -> str:
        """Return a new variable."""
        self.sorts[name := f"v{len(self.sorts)}"] = sort
        return name

    def _clauses(self, formula: Expr) -> list[Clause]:
        head = head_of(formula)
        if (rule := self._rules.get(head)) is not None:
            given = formula[1:] if isinstance(formula, tuple) else ()
            known = {**dict(enumerate(given)), **self._fixed.get(head, {})}
            terms = [known.get(i) or self.variable(s) for i, (_, s) in enumerate(rule.variables)]
            values = {name: term for (name, _), term in zip(rule.variables, terms, strict=True)}
            found = self._clauses(smtlib.replaced(rule.body, values))
            return [replace(c, origins=((head, *terms), *c.origins)) for c in found]
        if len(parts := [*_operands(formula, "and")]) != 1:
            return [clause for part in parts for clause in self._clauses(part)]
        parts = [*_operands(parts[0], "or")]
        inner = [part for part in parts if not self._rules.keys().isdisjoint(smtlib.atoms(part))]
        if not inner and self.variables(formula):
            inner = [part for part in parts if len([*_operands(part, "and")]) > 1]
        if not inner or (len(parts) == 1 and head_of(parts[0]) not in self._rules):
            return [Clause(tuple(parts))]
        cases = [self._clauses(part) for part in inner]
        if len(inner) > 1 and math.prod(map(len, cases)) > self._most:
            single = [(p, c) for p, c in zip(inner, cases, strict=True) if len(c) == 1]
            if not (self._shows_premises and single):
                return [Clause(tuple(parts))]
            inner, cases = [part for part, _ in single], [case for _, case in single]
        others = tuple(part for part in parts if part not in inner)
        return [
            Clause(
                (*others, *(literal for one in case for literal in one.literals)),
                tuple(origin for one in case for origin in one.origins),
            )
            for case in product(*cases)
        ]

    def _solved(self, clause: Clause) -> Clause:
        """Apply the one-point rule: Z3 would do so without saying which term it took."""
        for literal in clause.literals:
            match literal:
                case ("not", ("=", left, right)):
                    for one, other in ((left, right), (right, left)):
                        if one in self.sorts and one not in smtlib.atoms(other):
                            rest = tuple(x for x in clause.literals if x is not literal)
                            literals, origins = (
                                tuple(smtlib.replaced(x, {one: other}) for x in some)
                                for some in (rest, clause.origins)
                            )
                            return self._solved(Clause(literals, origins))
        return clause


def has_witness(term: Expr) -> bool:
    """Whether a Skolem function occurs."""
    return any(name.startswith("|some") for name in smtlib.atoms(term))


def head_of(expr: Expr) -> str:
    """Return the name of a constant, or of the function that is applied."""
    return expr if isinstance(expr, str) else str(expr[0])


def _operands(formula: Expr, join: str, sign: bool = True) -> Iterator[Expr]:
    """Yield the conjuncts or the disjuncts of a formula, or of its negation."""
    match formula:
        case ("not", inner):
            yield from _operands(inner, join, not sign)
        case ("=>", left, right):
            yield from _operands(("or", ("not", left), right), join, sign)
        case ("and" | "or" as head, *parts) if (head == join) == sign:
            for part in parts:
                yield from _operands(part, join, sign)
        case _:
            yield formula if sign else ("not", formula)
