"""A sum over a tuple key, of which the condition fixes a part, as a sum over the other parts.

`sum(votes[(k, u)] for k, u in votes where k = r)` becomes `sum(votes[(r, u)] for u …)`, which is
what a nested map gives. The two are equal, since every summand with another `k` is zero.
"""

from msgspec.structs import replace

from accordant.model.formulas.forms import rebuild
from accordant.model.formulas.substitute import substitute
from accordant.model.system import Action, Model
from accordant.model.term import (
    ZERO,
    Equal,
    Ite,
    Sum,
    Term,
    Var,
    conjuncts,
    free_variables,
    subterms,
    summation,
)


def with_fixed_keys(model: Model) -> Model:
    """Return the model with such sums rewritten, if a property has one."""
    parts = (part for claim in model.properties for part in subterms(claim.formula))
    if not any(isinstance(part, Sum) and _fixed(part) for part in parts):
        return model

    def step(action: Action) -> Action:
        return replace(
            action,
            guard=_rewritten(action.guard),
            contents=tuple(replace(c, formula=_rewritten(c.formula)) for c in action.contents),
            updates=tuple(replace(u, value=_rewritten(u.value)) for u in action.updates),
            assertions=tuple(replace(a, formula=_rewritten(a.formula)) for a in action.assertions),
        )

    properties = tuple(replace(p, formula=_rewritten(p.formula)) for p in model.properties)
    return replace(model, actions=tuple(map(step, model.actions)), properties=properties)


def _rewritten(term: Term) -> Term:
    term = rebuild(term, _rewritten)
    while isinstance(term, Sum) and (fixed := _fixed(term)):
        others = (variable for variable in term.variables if variable not in fixed)
        term = summation(others, substitute(term.body, fixed))
    return term


def _fixed(sum_: Sum) -> dict[Var, Term]:
    """Return one of several variables that the condition equates with a term outside the sum."""
    body = sum_.body
    if not (isinstance(body, Ite) and body.otherwise == ZERO and sum_.variables[1:]):
        return {}
    for test in (one for one in conjuncts(body.condition) if isinstance(one, Equal)):
        for side, other in ((test.left, test.right), (test.right, test.left)):
            is_outside = free_variables(other).isdisjoint(sum_.variables)
            if isinstance(side, Var) and sum_.variables.count(side) == 1 and is_outside:
                return {side: other}
    return {}
