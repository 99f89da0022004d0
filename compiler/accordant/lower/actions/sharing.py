"""Sharing subterms: intermediate results of a handler become parameters of its action.

Terms are trees, so a statement that reads the result of the previous one can double a formula.
Binding the result to a parameter (see `Content.value`) keeps the action as large as the handler.
This is exact: terms are total, so in each state the parameter has exactly one value.

Inlined terms suit the back ends better while they are small: invariant inference takes its atoms
from them, and joins are planned from their equations. So a handler is lowered inline first, and
again with sharing if one of its terms exceeds `INLINE`.

A term that uses such a parameter still depends on the variables in its value, but no longer
mentions them. So call `Action.unfolded` before you collect what a term depends on.
"""

from dataclasses import replace
from functools import lru_cache
from math import prod
from typing import Final

from accordant.lower.terms.values import Names, OptionValue, Parts, Scalar, SymbolicValue, option_of
from accordant.model.system import Content
from accordant.model.term import (
    BOOL,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Iff,
    Ite,
    Operation,
    Term,
    Truth,
    Var,
    children,
    free_variables,
    is_larger,
)

INLINE: Final = 1000
"""The largest `expanded_size` of a term in a handler that is lowered without sharing."""

TRIVIAL: Final = 8
"""Terms up to this size are not worth a parameter, unless they are conditionals."""

_DEPTH: Final = 60


class NeedsSharing(Exception):
    """A term has become too large to be inlined."""


class Sharing:
    """Binds terms to new `parameters` of one action, and adds their definitions to `contents`."""

    def __init__(
        self, names: Names, parameters: list[Var], contents: list[Content], enabled: bool
    ) -> None:
        self.enabled = enabled
        self._names = names
        self._parameters = parameters
        self._contents = contents
        self._bound: dict[Term, Var] = {}

    def check(self, term: Term) -> None:
        """Raise `NeedsSharing` if sharing is off and the term is too large for that."""
        if not self.enabled and (is_larger(term, INLINE, _DEPTH) or expanded_size(term) > INLINE):
            raise NeedsSharing

    def term(self, term: Term, hint: str) -> Term:
        """Return a parameter for the term, unless it is trivial or depends on a bound variable."""
        self.check(term)
        if not self.enabled or not (isinstance(term, Ite) or is_larger(term, TRIVIAL, _DEPTH)):
            return term
        if term not in self._bound:
            if not free_variables(term).issubset(self._parameters):
                return term
            variable = self._bound[term] = self._names.fresh(hint, term.sort)
            self._parameters.append(variable)
            self._contents.append(Content.defining(variable, term))
        return self._bound[term]

    def value(self, value: SymbolicValue, hint: str) -> SymbolicValue:
        """Return the value with its columns shared. Sets and maps have none."""
        match value:
            case Scalar(term=term):
                shared: SymbolicValue = Scalar(self.term(term, hint))
            case Parts(parts=parts):
                shared = Parts(tuple(self.value(part, hint) for part in parts))
            case OptionValue(shape=shape, present=present, content=content) if present is not None:
                tag = self.term(present, f"{hint}_is_some")
                payload = None if content is None else self.value(content, hint)
                if (tag, payload) == (present, content):
                    return value
                if payload is None:
                    return replace(value, present=tag)
                return option_of(shape, tag, payload)
            case _:
                return value
        return value if shared == value else shared  # unchanged variables are known by identity


def expanded_size(term: Term) -> int:
    """Estimate the size of a term in negation normal form, with conditionals lifted."""
    return _expanded(term)[1]


@lru_cache(4096)  # a path condition recurs in all updates under it
def _expanded(term: Term) -> tuple[int, int]:
    """Return into how many cases the term splits an atom that contains it, and its own size."""
    parts = [_expanded(child) for child in children(term)]
    cases, size = 1, 1 + sum(size for _, size in parts)
    if isinstance(term, Ite):
        cases, size = parts[1][0] + parts[2][0], size + parts[0][1]
    elif isinstance(term, Iff):
        size *= 2
    elif isinstance(term, Apply | Equal | Arithmetic | AtMost | Operation):
        cases = prod(own for own, _ in parts)
        size = cases + sum(size * cases // own for own, size in parts)
    if term.sort == BOOL:
        cases = 1 if isinstance(term, Var | Truth) else 2
    return cases, size
