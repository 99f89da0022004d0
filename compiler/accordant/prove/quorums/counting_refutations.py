"""Refutations of quorum facts: their sizes, their check on actual sets, and their text."""

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import assert_never

from accordant.model import term as terms
from accordant.model.formulas.forms import quantified
from accordant.model.system import QuorumLayout
from accordant.model.term import (
    And,
    Apply,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Or,
    Quantified,
    Sort,
    Term,
    Truth,
    Var,
)


@dataclass(frozen=True, slots=True)
class CountedSet:
    """A quantified quorum."""

    variable: Var
    layout: QuorumLayout


@dataclass(frozen=True, slots=True)
class Solution:
    """A solution: the value of each unknown."""

    totals: Mapping[str, int]
    parameters: Mapping[str, int]
    regions: Mapping[tuple[Sort, frozenset[Var]], int]
    extra: tuple[int, ...]


Member = tuple[str, int]
"""A node of a refutation: its role and its number."""


@dataclass(frozen=True, slots=True)
class ConcreteNodes:
    """Concrete nodes on which a refutation is checked; `quorums` yields all sets of a sort."""

    nodes: Mapping[Sort, Sequence[Member]]
    parameters: Mapping[str, int]
    quorums: Callable[[Sort], Iterator[set[Member]]]

    def value(
        self, term: Term, scope: Mapping[Var, Member], sets: Mapping[Var, set[Member]]
    ) -> int:
        """Evaluate a formula or an integer term."""

        def of(part: Term) -> int:
            return self.value(part, scope, sets)

        match term:
            case Truth() | terms.Number():
                return term.value
            case Not(operand=operand):
                return not of(operand)
            case And(operands=operands):
                return all(map(of, operands))
            case Or(operands=operands):
                return any(map(of, operands))
            case Implies(left=left, right=right):
                return not of(left) or of(right)
            case Equal(left=Var() as first, right=Var() as second):
                return scope[first] == scope[second]
            case Equal(left=left, right=right) | Iff(left=left, right=right):
                return of(left) == of(right)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return of(then if of(condition) else otherwise)
            case terms.AtMost(left=left, right=right):
                return of(left) <= of(right)
            case terms.Arithmetic(operator=operator, left=left, right=right):
                return terms.calculate(operator, of(left), of(right))
            case Apply(symbol=symbol, arguments=()):
                return self.parameters[symbol.declared]
            case Apply(arguments=(Var() as element, Var() as quorum)):
                return scope[element] in sets[quorum]
            case Apply(arguments=(Var() as quorum,)) if quorum in sets:  # that it is met
                return True
            case Apply(symbol=symbol, arguments=(Var() as element,)):  # that it is faulty
                return scope[element] in sets[Var(str(symbol), element.sort)]
            case terms.Sum(variables=variables, body=body):
                rows = itertools.product(*(self.nodes[v.sort] for v in variables))
                scopes = ({**scope, **dict(zip(variables, row, strict=True))} for row in rows)
                return sum(self.value(body, inner, sets) for inner in scopes)
            case Quantified(kind=kind, variables=(first, *rest), body=body):
                inner = quantified(kind, rest, body)
                if first.sort in self.nodes:
                    nodes = self.nodes[first.sort]
                    found = (self.value(inner, {**scope, first: node}, sets) for node in nodes)
                else:
                    every = self.quorums(first.sort)
                    found = (self.value(inner, scope, {**sets, first: one}) for one in every)
                return all(found) if kind == "forall" else any(found)
            case Var() | Element() | Apply() | Quantified() | terms.Operation() | terms.Join():
                raise AssertionError("not a formula that counting decides")
            case _:
                assert_never(term)


def describe_sets(
    name: str,
    sets: Sequence[CountedSet],
    pairs: Mapping[Var, tuple[Var, QuorumLayout]],
    content: Mapping[Var, set[Member]],
) -> str:
    """Say which sets, and quorums of sets, break the fact called `name`; nodes are numbered."""

    def shown(variable: Var) -> str:
        return "{" + ", ".join(str(number + 1) for _, number in sorted(content[variable])) + "}"

    bases, parts = {base for base, _ in pairs.values()}, []
    for variable in (each.variable for each in sets if each.variable not in bases):
        text = f"{variable.name.removeprefix('const.')} = {shown(variable)}"
        if variable in pairs:
            base, layout = pairs[variable]
            text += f" is a {layout.name} of {shown(base)}"
        parts.append(text)
    return f"{listed(parts)}, but {name} does not hold"


def describe_quorums(name: str, sets: Sequence[CountedSet], sizes: Solution) -> str:
    """Say which sets break the fact called `name`."""
    if not sets:
        return f"{name} does not hold"
    counts = [
        sum(count for (_, region), count in sizes.regions.items() if each.variable in region)
        for each in sets
    ]
    kinds = [str(each.layout.sort) for each in sets]
    same_role = len({each.layout.of for each in sets}) == 1
    common = sum(
        count
        for (_, region), count in sizes.regions.items()
        if all(each.variable in region for each in sets)
    )
    if len(sets) == 2 and same_role:
        first, second = counts
        other = "other " if common == 0 and first else ""
        pair = f"{{{member_count(first, sets[0].layout)}}}"
        pair += f" and {{{member_count(second, sets[1].layout, other)}}}"
        if kinds[0] == kinds[1]:
            both = f"{pair} are both a {kinds[0]}"
        else:
            both = f"{pair} are a {kinds[0]} and a {kinds[1]}"
        if common == 0:
            return f"{both} and are disjoint"
        return f"{both} and share {member_count(common, sets[0].layout)}, but {name} does not hold"
    parts = [
        f"{{{member_count(count, each.layout)}}} is a {kind}"
        for count, kind, each in zip(counts, kinds, sets, strict=True)
    ]
    text = listed(parts)
    if len(sets) > 2 and same_role and common == 0:
        what = "node" if sets[0].layout.met is None else "value"
        return f"{text}, and no {what} is in all of them"
    return f"{text}, but {name} does not hold"


def node_count(count: int, other: str = "") -> str:
    """Return a number of nodes in words."""
    return f"{count} {other}node" if count == 1 else f"{count} {other}nodes"


def member_count(count: int, quorum: QuorumLayout, other: str = "") -> str:
    """Return how many nodes or other values a quorum has, in words."""
    if quorum.met is None:
        return node_count(count, other)
    return f"{count} {other}value" if count == 1 else f"{count} {other}values"


def are(count: int) -> str:
    """Return the singular or the plural of the verb."""
    return "is" if count == 1 else "are"


def listed(parts: Sequence[str]) -> str:
    """Return `a, b and c`."""
    *first, last = parts
    return f"{', '.join(first)} and {last}" if first else last
