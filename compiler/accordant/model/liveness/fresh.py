"""`fresh T` never keeps a handler from running.

In the model, `fresh T` is an answer, with the assumption that it is not among the values used so
far. A structure of the prover may have no such value. But a claim is about the executions of
generated code. There `T` is infinite, and only finitely many of its values have been used at any
time, since each step draws or receives finitely many. So the assumption can always be met, for any
number of draws, and the event of such a handler is awaited like any other.

This adds no axiom. The steps keep the assumption in their guards, and the obligations are still
proved for all structures, among them those of real executions. So nothing is proved from a
contradiction, and other uses of `T` are not affected.

The argument has two conditions, which `always_met` checks:

- `T` may be infinite. An opaque type has no size, so only an `assume` of the whole spec can
  exclude that, by quantifying over `T` or over collections.
- No written `assume` depends on a drawn value. It could be true of used values only.
"""

from __future__ import annotations

from accordant.model.answers import answers_in
from accordant.model.sorts import EnumSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.substitute import bound_variables
from accordant.model.system import Action, Model
from accordant.model.term import BOOL, INT, TRUE, Sort, Term, conjunction, conjuncts


def always_met(model: Model, action: Action) -> Term:
    """Return the part of an action's assumption which only says that its fresh values are new."""
    drawn = {v.sort for c in action.choices if c.name in model.draws for v in c.variables}
    if not drawn or _may_be_bounded(model, drawn):
        return TRUE
    written = conjuncts(conjunction(part for part, _ in action.conditions))
    if not set(written) <= set(conjuncts(action.guard)):
        return TRUE  # the guard has been rewritten, so its written parts cannot be recognized
    about_draws = [
        part
        for part in conjuncts(action.assumption)
        if not answers_in(action, part).isdisjoint(model.draws)
    ]
    if any(part in written for part in about_draws):
        return TRUE
    return conjunction(about_draws)


def _may_be_bounded(model: Model, drawn: set[Sort]) -> bool:
    """Whether what a spec assumes of its constants could limit the size of one of these sorts."""
    kinds = EnumSort | OpaqueSort | OrderedSort | RoleSort
    scalars = {BOOL, INT, *(one.sort for one in model.sorts if isinstance(one, kinds))}
    unrelated = scalars - drawn
    assumed = (axiom.formula for axiom in model.axioms if axiom.origin == "assumption")
    return any(v.sort not in unrelated for formula in assumed for v in bound_variables(formula))
