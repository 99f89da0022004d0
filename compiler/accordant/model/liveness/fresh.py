"""`fresh T` never keeps a handler from running.

In the model, `fresh T` is an answer, with the assumption that it is not among the values used so
far. A structure of the prover may have no such value. But a claim is about the executions of
generated code. There `T` is infinite, and only finitely many of its values have been used at any
time, since each step draws or receives finitely many. So the assumption can always be met, for any
number of draws, and the event of such a handler is awaited like any other.

This adds no axiom. The steps keep the assumption in their guards, and the obligations are still
proved for all structures, among them those of real executions. So nothing is proved from a
contradiction, and other uses of `T` are not affected.

No spec can make `T` finite: it is opaque, so it has no `total`; no constant can hold a `T`; and an
`assume` about constants cannot quantify over it. But a handler's written `assume` may depend on a
drawn value, and be true of used values only. Then the whole assumption counts, as any other does.
"""

from accordant.model.answers import answers_in
from accordant.model.system import Action, Model
from accordant.model.term import TRUE, Term, conjunction, conjuncts


def always_met(model: Model, action: Action) -> Term:
    """Return the part of an action's assumption which only says that its fresh values are new."""
    if not any(choice.name in model.draws for choice in action.choices):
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
