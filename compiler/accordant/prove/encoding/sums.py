"""Sums as uninterpreted functions, so that a formula with sums can be given to the solver.

A sum becomes a function of the terms in it that do not depend on its variables: the sum over `b` of
`paid(a, b)` is `F(a)`, and that of `paid(self, b)` is `F(self)`. The function is named after the
remainder of the sum, so equal sums are the same function in every formula.

Why it is sound. In a state of an execution, let each such function have the value of its sum. Then
every abstracted formula has the value of the formula that it came from. So if the abstracted
formulas have no model, no such state satisfies the original ones. The converse fails: the solver
knows of the functions only what `sum_lemmas` tells it, and its models are no counterexamples.
"""

from collections.abc import Iterator
from functools import lru_cache
from itertools import count

from accordant.model.formulas.forms import instantiate, numbered, rebuild, rename
from accordant.model.term import (
    BOOL,
    INT,
    And,
    Apply,
    Element,
    Number,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    conjunction,
    free_variables,
    subterms,
)
from accordant.prove.encoding.triggers import noticed
from accordant.prove.obligations import digest, has_sums

_WITNESS = "witness"


@lru_cache(100_000)
def abstracted(term: Term) -> Term:
    """Return a term with an application of an uninterpreted function for each outermost sum."""
    if not isinstance(term, Sum):
        unchanged = all(abstracted(child) == child for child in children(term))
        return term if unchanged else rebuild(term, abstracted)
    arguments: list[Term] = []

    def shape(part: Term, bound: frozenset[Var]) -> Term:
        if is_plain(part) and bound.isdisjoint(free_variables(part)):
            arguments.append(part)
            return Var(f"argument {len(arguments)}", part.sort)
        if isinstance(part, Sum | Quantified):
            bound = bound.union(part.variables)
        return rebuild(part, lambda child: shape(child, bound))

    name = digest((rename(shape(term, frozenset()), numbered("a"), {}),), {})
    function = Symbol(f"sum {name}", tuple(a.sort for a in arguments), INT, mutable=False)
    return Apply(function, tuple(arguments))


def is_plain(term: Term) -> bool:
    """Whether a term is a variable, a member of an enum, or a function of such and of literals."""
    if isinstance(term, Apply):
        return term.sort != BOOL and all(
            isinstance(argument, Truth | Number) or is_plain(argument)
            for argument in term.arguments
        )
    return isinstance(term, Var | Element)


def outermost_sums(term: Term) -> Iterator[Sum]:
    """Yield the sums that are inside no other."""
    if isinstance(term, Sum):
        yield term
    else:
        for child in children(term):
            yield from outermost_sums(child)


@lru_cache(10_000)
def with_witnesses(formula: Term) -> Term:
    """Skolemise the existential variables that sums depend on, so that lemmas can name those sums.

    `formula` is in negation normal form. The new functions are named after it, and in every
    structure in which it holds they can be chosen so that the result holds.
    """
    if not has_sums(formula):
        return formula
    label, numbers = digest((formula,), {}), count(1)

    def visit(term: Term) -> Term:
        if isinstance(term, Quantified) and term.kind == "exists":
            used = frozenset[Var]().union(*map(free_variables, outermost_sums(term.body)))
            if not used.isdisjoint(term.variables):
                free = tuple(sorted(free_variables(term), key=lambda v: v.name))
                sorts = tuple(variable.sort for variable in free)
                named: dict[Var, Term] = {}
                for variable in term.variables:
                    name = f"{_WITNESS} {next(numbers)} {label}"
                    named[variable] = Apply(Symbol(name, sorts, variable.sort, False), free)
                body = instantiate(term.body, named)
                return conjunction((*map(noticed, named.values()), visit(body)))
        return rebuild(term, visit) if isinstance(term, And | Or | Quantified) else term

    return visit(formula)


def witnesses_in(term: Term) -> Iterator[Apply]:
    """Yield the applications of the functions that `with_witnesses` has made."""
    for part in subterms(term):
        if isinstance(part, Apply) and part.symbol.name.startswith(f"{_WITNESS} "):
            yield part
