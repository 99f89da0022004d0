"""Sets in messages, created on demand when an instance cannot hold them all.

A step can send only a set that the instance has, and there are millions of sets of votes. So a few
sets are part of the state, and an extra step fills an unused one with the elements to send.
"""

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    Apply,
    Equal,
    Implies,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    exists,
    free_variables,
    ite,
    negation,
)


def set_constructors(model: Model, sorts: Collection[Sort]) -> Iterator[Action]:
    """Yield actions that construct the sets of some sorts which a model's actions need to send."""
    for action in model.actions:
        for number, needed in enumerate(_needed(action.sets, sorts)):
            (one,) = needed.variables
            content = set_content(needed)
            if content is None or not free_variables(needed) <= {*action.parameters}:
                continue
            member, element, holds = content
            free, other = Var("free set", one.sort), Var("other set", one.sort)
            value = ite(Equal(other, free), holds, Apply(member, (*element, other)))
            yield replace(
                action,
                name=f"{action.name} set {number}",
                parameters=(*action.parameters, free),
                guard=conjunction((action.enabling, negation(needed), *_unused(model, free))),
                updates=(Update(member, (*element, other), value),),
                assertions=(),
            )


def _needed(term: Term, sorts: Collection[Sort]) -> Iterator[Quantified]:
    """Yield the parts of a formula which say that there is a certain set."""
    match term:
        case Quantified(kind="exists", variables=(one,)) if one.sort in sorts:
            yield term
        case _:
            for child in children(term):
                yield from _needed(child, sorts)


def set_content(needed: Quantified) -> tuple[Symbol, tuple[Var, ...], Term] | None:
    """Return the relation of membership, an element, and when that is to be in the set."""
    for part in conjuncts(needed.body):
        match part:
            case Quantified(variables=element, body=Implies(left=Apply() as inside, right=holds)):
                if inside.arguments == (*element, *needed.variables):
                    return inside.symbol, element, holds
    return None


def _unused(model: Model, one: Var) -> Iterator[Term]:
    """Yield that no message, request or output has a set."""
    for symbol in model.symbols:
        for at, sort in enumerate(symbol.arguments):
            if symbol.mutable and sort == one.sort:
                row = [Var(f"column {i}", other) for i, other in enumerate(symbol.arguments)]
                yield negation(exists(row, Apply(symbol, (*row[:at], one, *row[at + 1 :]))))
