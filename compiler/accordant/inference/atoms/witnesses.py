"""Atoms for the witnesses that the spec's claims ask for: "some correct node got the request".

A property such as validity or unforgeability concludes that a witness exists. Its proof carries
that conclusion backwards: each message that leads to the premise must imply it too. So the
existential part of a claim is an atom, even if it has no free variables, reads only constants, or
reads the state of a Byzantine role.

The atom must not depend on how the claim was written. Quantifiers are therefore pushed inwards
first, and a term that the witness is only compared with (`m.input = n.value`) becomes a variable.
"""

from collections.abc import Iterator

from accordant.inference.language import EXISTS, PART, Atom, byzantine_nodes, rows, variables
from accordant.model.formulas.forms import (
    instantiate,
    lift_conditionals,
    miniscope,
    negation_normal,
    numbered,
    rebuild,
    rename,
)
from accordant.model.formulas.substitute import bound_variables
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    Apply,
    Not,
    Quantified,
    Term,
    Truth,
    Var,
    conjuncts,
    free_variables,
    is_larger,
    subterms,
    symbols_of,
)

_CLAIM = 400, 40
"""The size and depth of the largest claim that is normalised."""

_ATOM = 40, 12
"""The size and depth of the largest atom."""

_VARIABLES, _CASES = 4, 16
"""The most free variables of an atom, and the most ways to choose those of enum types."""


def of_witnesses(model: Model) -> Iterator[Atom]:
    """Yield an atom for each existential conclusion of a property or assertion."""
    claims = [p.formula for p in model.properties]
    claims += (assertion.formula for action in model.actions for assertion in action.assertions)
    quorums = {quorum.sort for quorum in model.quorums}  # these have atoms of their own
    for claim in claims:
        if is_larger(claim, *_CLAIM):
            continue
        normal = miniscope(negation_normal(lift_conditionals(rename(claim, numbered("w"), {}))))
        for part in subterms(normal):
            if not isinstance(part, Quantified) or part.kind != "exists":
                continue
            if quorums.isdisjoint(v.sort for v in bound_variables(part) | free_variables(part)):
                yield from _atoms(model, _abstracted(part))


def unguarded_byzantine(model: Model, term: Term) -> frozenset[Term]:
    """Return a formula's `byzantine_nodes`, except witnesses that it requires to be correct."""
    correct = {
        variable
        for part in subterms(term)
        if isinstance(part, Quantified) and part.kind == "exists"
        for variable in part.variables
        for byzantine in model.byzantine
        if variable.sort == byzantine.role
        and Not(Apply(byzantine.faulty, (variable,))) in conjuncts(part.body)
    }
    return byzantine_nodes(model, term) - correct


def _abstracted(formula: Quantified) -> Term:
    """Replace each value that does not depend on the witness with a variable."""
    bound = bound_variables(formula)
    outer: dict[Term, Var] = {}

    def visit(term: Term) -> Term:
        if isinstance(term, Apply) and term.sort != BOOL:
            free = free_variables(term)
            if (free or term.symbol.mutable) and bound.isdisjoint(free):
                return outer.setdefault(term, Var(f"outer{len(outer)}", term.sort))
        return rebuild(term, visit)

    return visit(formula)


def _atoms(model: Model, formula: Term) -> Iterator[Atom]:
    free = sorted(free_variables(formula), key=lambda variable: variable.name)
    if len(free) > _VARIABLES or is_larger(formula, *_ATOM):
        return
    cases = list(rows(model, [variable.sort for variable in free]))
    mutable = sum(symbol.mutable for symbol in symbols_of(formula))
    cost = PART + len(free) + 3 * mutable
    for row in cases if len(cases) <= _CASES else ():
        term = instantiate(formula, dict(zip(free, row, strict=True)))
        if not isinstance(term, Truth):
            yield Atom(variables(row), term, cost, "whole" if mutable else "rigid", 4 + EXISTS)
