"""The axioms of sorts: of orders, counters, single roles and quorums of a set.

A proof holds in every structure that satisfies the axioms. So each axiom must be true of the values
that running code uses, but the axioms need not say all that is true. Ballots, for example, are only
known to be totally ordered, with a least one. All axioms here are universal, so they give the
solver no new values to instantiate with.
"""

from collections.abc import Iterator
from typing import assert_never

from accordant.model.sorts import (
    DeclaredSort,
    EnumSort,
    IntegerSort,
    ListSort,
    MapSort,
    OpaqueSort,
    OrderedSort,
    QuorumSort,
    RoleSort,
    SetSort,
)
from accordant.model.system import (
    Axiom,
)
from accordant.model.term import (
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    forall,
    implication,
    negation,
)


def sort_axioms(declaration: DeclaredSort) -> Iterator[Axiom]:
    """Yield the axioms of a sort."""
    match declaration:
        case OrderedSort():
            yield from order_axioms(declaration)
        case RoleSort(sort=sort, the=Symbol() as the):
            x = Var("x", sort)
            formula = forall((x,), equal(x, Apply(the, ())))
            yield Axiom(f"{sort}: single", formula, "single", declaration.span)
        case QuorumSort(sort=sort, member=member, base=Symbol() as base):
            row = (Var("n", member.arguments[0]), Var("q", sort))
            formula = forall(row, implication(Apply(member, row), Apply(base, row)))
            yield Axiom(f"{sort}: members lie in the set", formula, "quorum", declaration.span)
        case RoleSort() | OpaqueSort() | EnumSort() | QuorumSort() | SetSort() | IntegerSort():
            pass
        case ListSort() | MapSort():
            pass
        case _:
            assert_never(declaration)


def order_axioms(declaration: OrderedSort) -> Iterator[Axiom]:
    """Yield the axioms of a total order with a least value, and of a counter's successor."""
    sort, span = declaration.sort, declaration.span
    x, y, z = Var("x", sort), Var("y", sort), Var("z", sort)
    less, zero = declaration.less, Apply(declaration.zero, ())

    def below(a: Term, b: Term) -> Term:
        return Apply(less, (a, b))

    laws = {
        "irreflexive": forall((x,), negation(below(x, x))),
        "transitive": forall(
            (x, y, z), implication(conjunction((below(x, y), below(y, z))), below(x, z))
        ),
        "total": forall((x, y), disjunction((below(x, y), equal(x, y), below(y, x)))),
        "zero is least": forall((x,), negation(below(x, zero))),
    }
    for law, formula in laws.items():
        yield Axiom(f"{sort}: {law}", formula, "order", span)
    if declaration.next is not None:
        # That every value has a next one is true as well, and never said: a solver that may
        # go on from each value to another never ends.
        follows = Apply(declaration.next, (x, y))
        yield Axiom(
            f"{sort}: next is above",
            forall((x, y), implication(follows, below(x, y))),
            "order",
            span,
        )
        yield Axiom(
            f"{sort}: nothing is between",
            forall(
                (x, y, z),
                implication(conjunction((follows, below(x, z))), negation(below(z, y))),
            ),
            "order",
            span,
        )
