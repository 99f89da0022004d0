"""Axioms about the sizes of sets, which a model's facts and assumptions imply.

**Facts about sizes.** The solver knows a size as a function of the terms in it. It can't see that
the base of some quorum has the size of `n.config` because both have the same members. So the fact
is stated once more for the quorums of `n.config`, with the size of that set. This replaces equals
by equals, so it follows from the fact in every state.

**Assumptions about totals.** `parameter q: 2 * q > total Node` matters to a proof that counts
nodes. `total Node` is the sum of 1 over the role, so the assumption is a formula that holds in
every execution. The model leaves it out, since its instances already satisfy it.
"""

from collections.abc import Callable, Iterator, Mapping
from itertools import islice, product

from accordant.model import system
from accordant.model.formulas.forms import numbered, rebuild, rename, transform
from accordant.model.formulas.membership import BaseSet, base_sets, has_base
from accordant.model.sorts import IntegerSort, RoleSort
from accordant.model.system import Axiom, Boolean, Comparison, Condition, Linear, Model, Quantity
from accordant.model.term import (
    ONE,
    Apply,
    Number,
    Quantified,
    Sum,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    forall,
    implication,
    negation,
    subterms,
)

_INSTANCES = 16
"""Instances of one fact at most."""


def with_known_bases(model: Model, fact: Axiom) -> Iterator[Axiom]:
    """Yield an axiom, and if it is such a fact, its instances for the sets of `model`."""
    yield fact
    whole = fact.formula
    if fact.origin != "fact" or not isinstance(whole, Quantified) or whole.kind != "forall":
        return
    counted = {
        atom.arguments[1]
        for part in subterms(whole)
        if isinstance(part, Sum)
        for atom in subterms(part)
        if isinstance(atom, Apply) and atom.symbol.kind == "base"
    }
    layouts = {quorum.sort: quorum for quorum in model.quorums}
    quorums = [variable for variable in whole.variables if variable in counted]
    choices = product(*(base_sets(model, layouts[quorum.sort]) for quorum in quorums))
    for chosen in islice(choices, _INSTANCES if quorums else 0):
        sets, premises = dict[Term, BaseSet](), list[Term]()
        for number, (quorum, one) in enumerate(zip(quorums, chosen, strict=True)):
            base = layouts[quorum.sort].base
            assert base is not None
            own = one.renamed(f"key {number} ", Var(f"node {number}", one.node.sort))
            sets[quorum] = own
            premises.append(has_base(base, quorum, own.node, own.inside))
        keys = (key for own in sets.values() for key in own.keys)
        body = implication(conjunction(premises), _sizes_of(sets, whole.body))
        yield Axiom(fact.name, forall((*keys, *whole.variables), body), fact.origin, fact.span)


def _sizes_of(sets: Mapping[Term, BaseSet], term: Term) -> Term:
    """Return a term whose sums count these sets in place of the bases of their quorums."""

    def known(atom: Apply) -> Term:
        own = sets.get(atom.arguments[1]) if atom.symbol.kind == "base" else None
        if own is None:
            return atom
        return rename(own.inside, numbered("inner "), {own.node: atom.arguments[0]})

    if isinstance(term, Sum):
        return transform(term, known)
    return rebuild(term, lambda part: _sizes_of(sets, part))


def axioms_about_totals(model: Model) -> Iterator[Axiom]:
    """Yield the assumed conjuncts that mention a total, and no parameter that is not an integer."""
    parameters: dict[Quantity, Term] = {
        Quantity("parameter", symbol.declared): Apply(symbol, ())
        for declaration in model.sorts_of(IntegerSort)
        for symbol in declaration.parameters
    }
    totals: dict[Quantity, Term] = {
        Quantity("total", d.sort.name): Sum((Var("node", d.sort),), ONE)
        for d in model.sorts_of(RoleSort)
    }
    for assumption in model.assumptions:
        for number, part in enumerate(_conjuncts(assumption.condition), 1):
            used = set(system.quantities(part))
            if used <= parameters.keys() | totals.keys() and not used <= parameters.keys():
                name = f"{assumption.parameter}: assumption {number} about totals"
                formula = as_formula(part, (parameters | totals).__getitem__)
                yield Axiom(name, formula, "parameter", assumption.span)


def _conjuncts(condition: Condition) -> list[Condition]:
    if isinstance(condition, Boolean) and condition.operator == "and":
        return [part for operand in condition.operands for part in _conjuncts(operand)]
    return [condition]


def as_formula(condition: Condition, values: Callable[[Quantity], Term]) -> Term:
    """Return a threshold or an assumption as a formula, given a term for each quantity."""
    if isinstance(condition, Comparison):
        left, right = _term(condition.left, values), _term(condition.right, values)
        return {
            "=": equal(left, right),
            "!=": negation(equal(left, right)),
            "<=": at_most(left, right),
            ">": negation(at_most(left, right)),
            ">=": at_most(right, left),
            "<": negation(at_most(right, left)),
        }[condition.operator]
    operands = [as_formula(operand, values) for operand in condition.operands]
    if condition.operator == "not":
        return negation(operands[0])
    return disjunction(operands) if condition.operator == "or" else conjunction(operands)


def _term(term: Linear, values: Callable[[Quantity], Term]) -> Term:
    if isinstance(term, system.Arithmetic):
        return arithmetic(term.operator, _term(term.left, values), _term(term.right, values))
    return values(term) if isinstance(term, Quantity) else Number(term.value)
