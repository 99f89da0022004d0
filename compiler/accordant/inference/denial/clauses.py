"""Formulas of the form "premises imply a conclusion" as lemmas."""

from collections.abc import Iterable, Sequence

from accordant.inference.language import Kind, Lemma, Part, occurrences, positive
from accordant.model.formulas.forms import instantiate
from accordant.model.term import (
    FALSE,
    TRUE,
    Apply,
    Equal,
    Term,
    Var,
    conjuncts,
    exists,
    free_variables,
    negation,
    symbols_of,
)


def clause(premises: Iterable[Term], conclusion: Term = FALSE) -> Lemma:
    """Return that some premises imply a conclusion, for all values of their free variables."""
    parts = [part for premise in premises for part in conjuncts(premise)]
    rows = [p for p in parts if isinstance(p, Apply) and p.symbol.mutable and len(p.arguments) > 1]
    others = [part for part in parts if part not in rows]
    return denial(rows, others, None if conclusion == FALSE else conclusion)


def denial(rows: Sequence[Term], literals: Sequence[Term], conclusion: Term | None) -> Lemma:
    """Return that no `rows` have all of some literals, unless a `conclusion` holds."""
    terms = [*rows, *literals, *([] if conclusion is None else [negation(conclusion)])]
    while joins := [t for t in terms if isinstance(t, Equal) and _is_variable(t.left, t.right)]:
        assert isinstance(joins[0].right, Var)
        terms = [instantiate(term, {joins[0].right: joins[0].left}) for term in terms]
        terms = [TRUE if isinstance(t, Equal) and t.left == t.right else t for t in terms]
    seen = [v for term in terms for v in occurrences(term) if v in free_variables(term)]
    variables = [*dict.fromkeys(seen)]
    once = [v for v in variables if seen.count(v) == 1]
    parts = []
    for number, term in enumerate(terms):
        kind: Kind = "whole"
        if number < len(rows):
            term, kind = exists(once, term), "atom"
        elif conclusion is not None and number == len(terms) - 1:
            kind = "conclusion"
        if term != TRUE:
            parts.append(_part(variables, term, kind))
    return Lemma.numbered([v.sort for v in variables], [*dict.fromkeys(parts)])


def _part(variables: Sequence[Var], literal: Term, kind: Kind) -> Part:
    term, mutable = positive(literal), sum(symbol.mutable for symbol in symbols_of(literal))
    if kind != "conclusion" and not mutable:
        kind = "tie" if isinstance(term, Apply) and term.symbol.unique else "order"
    return Part.of(variables, literal, 4 + 3 * mutable, kind)


def _is_variable(*terms: Term) -> bool:
    return all(isinstance(term, Var) for term in terms)
