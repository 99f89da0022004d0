"""A syntactic entailment test, by one-way matching of existentially quantified variables.

`sent M(a, b) from n` entails `sent M(_, b)`, also under "for all members of a quorum".
"""

from collections.abc import Iterator, Mapping
from functools import lru_cache

from accordant.model.formulas.forms import numbered, rename
from accordant.model.term import Apply, Implies, Or, Quantified, Term, Var

type _Bindings = Mapping[Var, Term | None]
"""The terms for the bound variables of the weaker formula; None while unbound."""


def entails(strong: Term, weak: Term) -> bool:
    """Whether `weak` is `strong` with some arguments existentially quantified."""
    return strong == weak or any(
        True for _ in _matches(_renamed(strong, "s"), _renamed(weak, "w"), {})
    )


@lru_cache(10_000)
def _renamed(term: Term, prefix: str) -> Term:
    return rename(term, numbered(f"{prefix} "), {})


def _matches(strong: Term, weak: Term, bindings: _Bindings) -> Iterator[_Bindings]:
    match strong, weak:
        case Or(operands=cases), _:
            if all(any(True for _ in _matches(case, weak, bindings)) for case in cases):
                yield bindings
        case Quantified(kind="exists", body=body), _:
            yield from _matches(body, weak, bindings)
        case _, Or(operands=cases):
            yield from (way for case in cases for way in _matches(strong, case, bindings))
        case _, Quantified(kind="exists", variables=variables, body=body):
            yield from _matches(strong, body, {**bindings, **dict.fromkeys(variables)})
        case Quantified(variables=(one,), body=first), Quantified(variables=(other,), body=second):
            yield from _matches(first, second, {**bindings, other: one})
        case Implies(left=Apply() as one, right=first), Implies(
            left=Apply() as other, right=second
        ):
            for way in _matches(one, other, bindings):
                yield from _matches(first, second, way)
        case Apply(symbol=symbol, arguments=row), Apply() as atom if atom.symbol == symbol:
            found = dict(bindings)
            for given, asked in zip(row, atom.arguments, strict=True):
                if isinstance(asked, Var) and asked in found:
                    found[asked] = found[asked] or given
                if given != (found.get(asked, asked) if isinstance(asked, Var) else asked):
                    return
            yield found
        case _:
            pass
