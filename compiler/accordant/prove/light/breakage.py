"""That a step breaks a property, said so that the solver need not guess any instance of it.

Take the invariant of Raft that each winner of a term has the votes of a quorum:

    forall n, t: won(n, t) implies exists q: forall m in q: ballot(m, t) = n

Most steps keep it because the same quorum still does. To see that, the solver must instantiate the
invariant at the `n` and `t` of the negated goal, the goal at the invariant's `q`, and the invariant
again at the goal's `m`. E-matching has no trigger for `q`, so it gives up. Here both formulas are
taken apart together, and share their variables: for some `n` and `t`, either `won` has become true,
or there are a `q` and an `m` in it whose ballot was `n` and no longer is.

Why it is sound. The result is equivalent to "true before the step and false after it", by induction
over the formula. If `forall x: F` turns false, then `F` turns false at the counterexample. If
`exists x: F` does, then `F` turns false at the former witness. If a conjunction or disjunction
does, so does one of its operands, and never one that reads no updated symbol. Turning true is dual.
"""

from collections.abc import Iterable
from typing import Final

from msgspec import structs

from accordant.model.formulas.forms import transform
from accordant.model.term import (
    FALSE,
    And,
    Apply,
    Implies,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    conjunction,
    disjunction,
    exists,
    negation,
    subterms,
    symbols_of,
)

_PRIME: Final = " after the step"


class Breakage:
    """Formulas about the states around a step. `primed` has the later state's updated symbols."""

    def __init__(self, updated: Iterable[Symbol]) -> None:
        self.primed = {one: structs.replace(one, name=one.name + _PRIME) for one in updated}

    def of(self, formula: Term) -> Term:
        """Return that a formula is false after the step, given that it is true before."""
        if isinstance(formula, Quantified) and formula.kind == "forall":
            return exists(formula.variables, self._flips(formula.body, was=True))
        return self._flips(formula, was=True)

    def _flips(self, formula: Term, *, was: bool) -> Term:
        """Return that a formula `was` true or false before the step, and is the opposite after."""
        if not self._may_change(formula):
            return FALSE
        if any(type(part) is Quantified for part in subterms(formula)):
            match formula:
                case Not(operand=operand):
                    return self._flips(operand, was=not was)
                case Implies(left=left, right=right):
                    return self._flips(Or((Not(left), right)), was=was)
                case Quantified(kind=kind, variables=variables, body=body):
                    # In one of the two states, all instances of the body have the same value.
                    of_all = self._before if (kind == "forall") == was else self._after
                    somewhere = exists(variables, self._flips(body, was=was))
                    return conjunction((somewhere, of_all(formula, was=was)))
                case And() | Or():
                    return self._operand_flips(formula, was=was)
        return conjunction((self._before(formula, was=was), self._after(formula, was=was)))

    def _operand_flips(self, formula: And | Or, *, was: bool) -> Term:
        of_all = self._before if isinstance(formula, And) == was else self._after
        changing = [operand for operand in formula.operands if self._may_change(operand)]
        some = disjunction(self._flips(operand, was=was) for operand in changing)
        # If only one operand can flip, `some` has already given its values.
        others = (operand for operand in formula.operands if [operand] != changing)
        return conjunction((some, *(of_all(operand, was=was) for operand in others)))

    def _may_change(self, formula: Term) -> bool:
        return not symbols_of(formula).isdisjoint(self.primed)

    def _before(self, formula: Term, *, was: bool) -> Term:
        return formula if was else negation(formula)

    def _after(self, formula: Term, *, was: bool) -> Term:
        later = transform(formula, self._primed_atom)
        return negation(later) if was else later

    def _primed_atom(self, atom: Apply) -> Term:
        return Apply(self.primed.get(atom.symbol, atom.symbol), atom.arguments)
