"""Spares the search for a violation from trying every opaque value.

A claim such as "no other value can be chosen" ranges over all values, of which a run has ever more.
But the values that are in none of the claim's rows are all alike, so one case does for them.
"""

from collections.abc import Set

from accordant.model.formulas.forms import rebuild
from accordant.model.term import (
    FALSE,
    And,
    Apply,
    Equal,
    Not,
    Or,
    Quantified,
    Sort,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    exists,
    free_variables,
)


def widened(negated: Term, opaque: Set[Sort]) -> Term:
    """Return a formula that a violation in normal form implies.

    A value is in one of the rows that the violation reads, or all those atoms are false for it. The
    second case drops the demand that it differ from other values. That adds solutions only while a
    run has very few values, since a false atom never helps the violation.
    """
    if isinstance(negated, Or):
        return disjunction(widened(operand, opaque) for operand in negated.operands)
    if not isinstance(negated, Quantified):
        return negated
    variables, body = negated.variables, negated.body
    for value in (variable for variable in variables if variable.sort in opaque):
        rest = conjunction(part for part in conjuncts(body) if not _sets_apart(part, value))
        atoms: list[Apply] = []
        unused = _without(rest, value, atoms)
        if unused != FALSE and value not in free_variables(unused):
            used = (conjunction((_some_row(atom, variables), body)) for atom in atoms)
            return disjunction(exists(variables, case) for case in (*used, unused))
    return negated


def _sets_apart(term: Term, value: Var) -> bool:
    return (
        isinstance(term, Not)
        and isinstance(term.operand, Equal)
        and value in (term.operand.left, term.operand.right)
    )


def _without(term: Term, value: Var, atoms: list[Apply], *, is_positive: bool = True) -> Term:
    """Make the rows with a value false where they would help a formula, and collect the `atoms`."""
    match term:
        case Apply() if is_positive and term.symbol.mutable and value in term.arguments:
            atoms.append(term)
            return FALSE
        case Not() | Quantified() | And() | Or():
            is_positive ^= isinstance(term, Not)
            return rebuild(term, lambda part: _without(part, value, atoms, is_positive=is_positive))
        case _:
            return term


def _some_row(atom: Apply, outer: tuple[Var, ...]) -> Term:
    """Return that an atom holds for some values of its variables, other than the `outer` ones."""
    return exists(sorted(free_variables(atom).difference(outer), key=lambda v: v.name), atom)
