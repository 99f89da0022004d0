"""Invariants as implications with their variables in front."""

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.inference.derived.analysis.literals import literals_of, substituted
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Implies,
    Not,
    Quantified,
    Term,
    Var,
    conjunction,
    implication,
)


@dataclass(frozen=True, slots=True)
class Clause:
    """For all `variables`, the `premises` imply the `conclusion`."""

    variables: tuple[Var, ...]
    premises: tuple[Term, ...]
    conclusion: Term

    @property
    def body(self) -> Term:
        """The implication."""
        return implication(conjunction(self.premises), self.conclusion)


def clauses(
    formula: Term, variables: tuple[Var, ...] = (), premises: tuple[Term, ...] = ()
) -> Iterator[Clause]:
    """Yield clauses whose conjunction is a canonical formula."""
    match formula:
        case Quantified(kind="forall"):
            variables, body = _opened(formula, variables)
            yield from clauses(body, variables, premises)
        case And(operands=operands):
            for operand in operands:
                yield from clauses(operand, variables, premises)
        case Implies(left=left, right=right):
            given = [*literals_of(left)]
            for premise in given:
                if isinstance(premise, Quantified) and premise.kind == "exists":
                    variables, body = _opened(premise, variables)
                    given += literals_of(body)
                else:
                    premises += (premise,)
            yield from clauses(right, variables, premises)
        case Not(operand=And() | Quantified(kind="exists") as operand):
            yield from clauses(Implies(operand, FALSE), variables, premises)
        case _:
            if formula != TRUE:
                yield Clause(variables, premises, formula)


def _opened(formula: Quantified, outer: tuple[Var, ...]) -> tuple[tuple[Var, ...], Term]:
    """Return some variables with new ones for those of a quantifier, and its body over these."""
    names = {
        variable: Var(f"any {number}", variable.sort)
        for number, variable in enumerate(formula.variables, len(outer))
    }
    return (*outer, *names.values()), substituted(formula.body, {**names})
