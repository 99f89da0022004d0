"""Clauses as quantified formulas with triggers, for E-matching.

A clause is instantiated where the atoms that it assumes occur. Its other variables are matched by
the terms that it reads, or range over the *noticed* terms: the closed ones, and witnesses.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice, product
from typing import Final

from accordant.certify.clauses import Clause, Clauses, has_witness
from accordant.certify.joins import subterms
from accordant.proofcheck import smtlib
from accordant.proofcheck.smtlib import Expr, Signature

_TRIGGERS: Final = 12
"""The most alternative triggers of one clause."""


@dataclass(frozen=True)
class Tactic:
    """How Z3 tries; `budget` counts its steps.

    With `witnesses`, these are noticed. `backward`: conclusions are triggers too, and terms
    that a model does not need. `depth` limits
    the generations of terms. With `covers`, the triggers are like the prover's: only as many atoms
    as have all variables, and no generations are added for a witness.
    """

    budget: int
    witnesses: bool = True
    backward: bool = False
    depth: int = 12
    covers: bool = False


class Triggers:
    """The formulas for Z3. The clause with the number `n` has the identifier `qn`."""

    def __init__(self, signature: Signature, clauses: Clauses, tactic: Tactic) -> None:
        self.signature, self.clauses, self.tactic = signature, clauses, tactic
        self._orders = tuple(signature.orders.values())
        self._weight = 1 if tactic.covers else 3

    def formulas(self) -> Iterator[Expr]:
        """Yield them."""
        variables = self.clauses.variables
        for number, clause in enumerate(self.clauses.all):
            body = smtlib.joined("or", clause.literals)
            values = [x for x in dict.fromkeys(subterms((body,))) if self._is_value(x)]
            yield from (self._noticed(x) for x in values if not variables(x))
            witnesses = [x for x in values if variables(x) and has_witness(x[0])]
            weight = self._weight if witnesses and not clause.is_law else 1
            yield self._quantified(f"q{number}", clause, body, weight)
            for witness in witnesses if self.tactic.witnesses and not clause.is_law else ():
                own = set(variables(witness))
                rest = [x for x in clause.literals if own >= {*variables(x)} and not has_witness(x)]
                if self.tactic.covers:  # a premise with further variables can bind the own ones
                    loose = own.difference(variables(tuple(filter(self._is_premise, rest))))
                    premises = (x for x in clause.literals if self._is_premise(x) and x not in rest)
                    rest += (x for x in premises if loose & {*variables(x)} and not has_witness(x))
                noticing = Clause((*rest, self._noticed(witness)))
                yield self._quantified(
                    "notice", noticing, smtlib.joined("or", noticing.literals), self._weight
                )
        for sort, elements in {**self.signature.enums, "Bool": ("true", "false")}.items():
            yield from (self._noticed(element, sort) for element in elements)

    def _quantified(self, name: str, clause: Clause, body: Expr, weight: int) -> Expr:
        if not (variables := self.clauses.variables(body)):
            return body
        hints: list[Expr] = [":qid", name, ":weight", str(weight)]
        witness = clause.literals[-1][1] if name == "notice" else ""
        if self._is_pattern(witness) and {*variables} <= smtlib.atoms(witness).keys():
            hints += ":pattern", (witness,)
        for trigger in islice(self._triggers(clause, variables), _TRIGGERS):
            hints += ":pattern", trigger
        bound = tuple((variable, self.clauses.sorts[variable]) for variable in variables)
        return ("forall", bound, ("!", body, *hints))

    def _is_value(self, term: Expr) -> bool:
        rank = self.signature.functions.get(term if isinstance(term, str) else str(term[0]))
        return rank is not None and rank[1] != "Bool"

    def _noticed(self, term: Expr, sort: str = "") -> Expr:
        head = term if isinstance(term, str) else str(term[0])
        sort = sort or self.clauses.sorts.get(head) or self.signature.functions[head][1]
        return (self.signature.declare(smtlib.name_of("noticed", sort), (sort,), "Bool"), term)

    def _is_pattern(self, term: Expr) -> bool:
        """Whether it has a variable, and no arithmetic or formula, which Z3 can't match."""
        heads = (part[0] for part in subterms((term,)) if isinstance(part, tuple))
        known = all(head in self.signature.functions and head not in self._orders for head in heads)
        return known and isinstance(term, tuple) and bool(self.clauses.variables(term))

    def _is_premise(self, literal: Expr) -> bool:
        return isinstance(literal, tuple) and literal[0] == "not" and self._is_pattern(literal[1])

    def _triggers(self, clause: Clause, variables: list[str]) -> Iterator[Expr]:
        terms = dict.fromkeys(subterms(clause.literals))
        patterns = [x for x in terms if self._is_pattern(x) and not has_witness(x)]
        if (law := self._of_law(variables, patterns)) is not None and clause.is_law:
            yield from law
            return
        starts = [[x[1] for x in clause.literals if self._is_premise(x)]]
        assumed = starts[0]
        if self.tactic.backward:
            starts += ([x] for x in patterns if not self._is_value(x) and x not in starts[0])
        if self.tactic.covers:
            starts = [self._cover(first, assumed) for first in ([], *starts[1:])]
        for start in starts:
            choices: list[list[Expr]] = []
            for variable in (v for v in variables if v not in smtlib.atoms(tuple(start))):
                reads = [x for x in patterns if variable in x and self._is_value(x)]
                is_index = reads and self.clauses.sorts[variable] == "Int"
                reads = [x for x in reads if is_index]
                only = reads and (clause.is_law or not self.tactic.backward)
                choices.append(reads if only else [self._noticed(variable), *reads])
            yield from (tuple(dict.fromkeys((*start, *some))) for some in product(*choices))

    def _cover(self, first: list[Expr], atoms: list[Expr]) -> list[Expr]:
        """Add as few of some atoms as have all their variables."""
        variables, chosen = self.clauses.variables, [*first]
        while left := {*variables(tuple(atoms))}.difference(variables(tuple(chosen))):
            chosen.append(max(atoms, key=lambda atom: len(left.intersection(variables(atom)))))
        return chosen

    def _of_law(self, variables: list[str], patterns: list[Expr]) -> list[Expr] | None:
        """Return the terms that have all variables: a law is about those that occur anyway."""
        whole: list[Expr] = [(x,) for x in patterns if {*variables} <= smtlib.atoms(x).keys()]
        return whole or None
