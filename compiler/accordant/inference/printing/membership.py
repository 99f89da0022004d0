"""Quantifiers over the quorums of a set, and calls of shared constants, as a spec writes them."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice

from accordant.inference.language import Inexpressible
from accordant.inference.printing.variables import Names, name_variables
from accordant.model.formulas.membership import base_given
from accordant.model.layout import Flat, Product, leaves
from accordant.model.system import Model
from accordant.model.term import (
    TRUE,
    Apply,
    Implies,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    free_among,
    implication,
)

Place = Callable[[Sequence[str]], str]
"""Makes the text of a variable from the texts of the first columns of its symbol."""


def call(name: str, arity: int, key: Flat, text: Callable[[Flat, Sequence[str]], str]) -> Place:
    """Return how to write a call of a shared constant; `text` writes a flat value."""
    shapes = key.parts if arity > 1 and isinstance(key, Product) else (key,)

    def place(row: Sequence[str]) -> str:
        columns = iter(row)
        arguments = (text(shape, [*islice(columns, len(leaves(shape)))]) for shape in shapes)
        return f"{name}({', '.join(arguments)})"

    return place


@dataclass(frozen=True, slots=True)
class Binders:
    """Writes the variables of a quantifier. `sets`: the set variables, and their key columns."""

    model: Model
    reserved: frozenset[str]
    sets: Mapping[Symbol, tuple[Place, int]]
    declared: Callable[[Sequence[Var], Names], str]
    render: Callable[[Term, Names], str]
    value: Callable[[Term, Names], str]

    def of(self, term: Quantified, names: Names) -> tuple[str, Term]:
        """Return the variables with their types, and the body without what these types say."""
        kinds = {q.sort: q.name for q in self.model.quorums if q.base is not None}
        plain = [variable for variable in term.variables if variable.sort not in kinds]
        if len(plain) == len(term.variables):
            return self.declared(plain, names), term.body
        body, texts = term.body, [self.declared(plain, names)] if plain else []
        rest: Term = TRUE
        if term.kind == "exists":
            premises = [*conjuncts(body)]
        elif isinstance(body, Implies):
            premises, rest = [*conjuncts(body.left)], body.right
        else:
            raise Inexpressible("a quorum of no particular set")
        later = [variable for variable in term.variables if variable.sort in kinds]
        for quorum in tuple(later):
            for premise, node, inside in _bases(premises, quorum):
                if not free_among(later, inside):
                    premises.remove(premise)
                    of = self._set(node, inside, names)
                    texts.append(f"{names[quorum]}: {kinds[quorum.sort]} of {of}")
                    break
            else:
                raise Inexpressible("a quorum of no particular set")
            later.remove(quorum)
        given = conjunction(premises)
        return ", ".join(texts), given if term.kind == "exists" else implication(given, rest)

    def _set(self, node: Var, inside: Term, names: Names) -> str:
        """Return the set of the nodes of which a formula holds."""
        if isinstance(inside, Apply) and inside.arguments.count(node) == 1:
            symbol, arguments = inside.symbol, inside.arguments
            if symbol.kind == "member" and arguments[0] == node and len(arguments) == 2:
                if all(symbol != quorum.member for quorum in self.model.quorums):
                    return self.value(arguments[1], names)
            elif symbol in self.sets:
                place, columns = self.sets[symbol]
                keys = arguments[:columns]
                if arguments[columns:] == (node,) and not any(free_among((node,), k) for k in keys):
                    return place([self.value(key, names) for key in keys])
        inner = {**names, **name_variables((node,), self.reserved.union(names.values()))}
        return f"{{{self.declared((node,), inner)} where {self.render(inside, inner)}}}"


def _bases(premises: Sequence[Term], quorum: Var) -> Iterator[tuple[Term, Var, Term]]:
    for premise in premises:
        if (given := base_given(premise, quorum)) is not None:
            yield premise, *given
