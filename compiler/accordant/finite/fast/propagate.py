"""Contextual simplification of a formula, by unit propagation: `a and (not a or b)` is `a and b`.

The conditions of updates repeat their context. The join planner would miss an equation beside a
false disjunct, and scan a growing carrier instead.
"""

from collections.abc import Mapping, Sequence

from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Apply,
    Arithmetic,
    Element,
    Equal,
    Join,
    Number,
    Operation,
    Or,
    Quantified,
    Sum,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    disjunction,
    negation,
)


def propagated(formula: Term) -> Term:
    """Return an equivalent formula in normal form; bodies of quantifiers stay unchanged.

    A conjunct is assumed in the disjunctions beside it, and a negated disjunct in the conjunctions.
    """
    while True:  # what is left of a disjunction may be a fact in its turn
        simpler = _propagate(formula, ())
        if simpler == formula:
            return formula
        formula = simpler


def _propagate(formula: Term, facts: Sequence[Term]) -> Term:
    """Return a formula equal to `formula` wherever `facts` hold."""
    match formula:
        case And(operands=operands):
            literals: list[Term] = [o for o in operands if not isinstance(o, Or)]
            known = (*facts, *literals)
            rest = [_propagate(o, known) for o in operands if isinstance(o, Or)]
            return conjunction([*(_settled(o, facts) for o in literals), *rest])
        case Or(operands=operands):
            literals = [o for o in operands if not isinstance(o, And)]
            known = (*facts, *map(negation, literals))
            rest = [_propagate(o, known) for o in operands if isinstance(o, And)]
            return disjunction([*(_settled(o, facts) for o in literals), *rest])
        case _:
            return _settled(formula, facts)


def _settled(literal: Term, facts: Sequence[Term]) -> Term:
    """Return the truth value that `facts` say a literal has, or the literal."""
    opposite = negation(literal)
    for fact in facts:
        if alike(fact, literal):
            return TRUE
        if alike(fact, opposite):
            return FALSE
    return literal


def alike(one: Term, other: Term, names: Mapping[Var, Var] | None = None) -> bool:
    """Whether two terms are alpha-equivalent. `names` maps variables of `one` to those of `other`.

    Bound variables must be distinct, as in the normal form.
    """
    names = names or {}
    match one, other:
        case Var(), _:
            return names.get(one, one) == other
        case (Truth(), _) | (Element(), _) | (Number(), _):
            return one == other
        case Quantified() | Sum() | Join(), Quantified() | Sum() | Join():
            sorts = [v.sort for v in one.variables], [v.sort for v in other.variables]
            kinds = [getattr(binder, "kind", type(binder)) for binder in (one, other)]
            if kinds[0] != kinds[1] or sorts[0] != sorts[1]:
                return False
            renamed = {**names, **dict(zip(one.variables, other.variables, strict=True))}
            return alike(one.body, other.body, renamed)
        case Equal(), Equal():
            return any(
                alike(one.left, left, names) and alike(one.right, right, names)
                for left, right in ((other.left, other.right), (other.right, other.left))
            )
        case Apply(), Apply() if one.symbol != other.symbol:
            return False
        case Arithmetic(), Arithmetic() if one.operator != other.operator:
            return False
        case Operation(), Operation() if (
            one.operator != other.operator
            or one.position != other.position
            or one.sort != other.sort
        ):
            return False
        case _:
            if type(one) is not type(other):
                return False
            parts, others = tuple(children(one)), tuple(children(other))
            return len(parts) == len(others) and all(
                alike(a, b, names) for a, b in zip(parts, others, strict=True)
            )
