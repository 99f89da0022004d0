"""The content of a stored option as a term: a definite description.

An option variable is a relation, so no term names its content. But where the option goes into a
record, a list or a key, it needs columns. A handler takes parameters for these if it can. Under a
binder, and in formulas, they are first written as lookups in a map with no key and at most one
entry, and `eliminated` then turns each into variables of the nearest formula or binder. That keeps
a model without collections first order. A description remains only where nothing can bind it, as in
the element of a list comprehension.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, TypeVar, get_args

from msgspec import Struct
from msgspec.structs import replace

from accordant.lower.shapes import Shapes
from accordant.lower.values import Columns, Names, OptionValue, all_equal, is_present
from accordant.model import forms
from accordant.model.layout import Leaf, Product, Variant, leaves
from accordant.model.operations import empty, entry
from accordant.model.sorts import ListSort, MapSort
from accordant.model.substitute import exists_conjunction, substitute
from accordant.model.system import Content, Effect, Model
from accordant.model.term import (
    BOOL,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Implies,
    Ite,
    Join,
    Not,
    Operation,
    Sort,
    Sum,
    Term,
    Var,
    children,
    conjunction,
    disjunction,
    forall,
    free_among,
    implication,
    ite,
    negation,
    subterms,
)

_Node = TypeVar("_Node")
_TERMS: Final = get_args(Term)


def described(shapes: Shapes, names: Names, shape: Variant, option: OptionValue) -> Columns:
    """Return the columns of an option: its tag, and descriptions for the content."""
    sort = Sort(f"option ({', '.join(column.name for column in leaves(option.shape))})")
    value = Product(tuple(map(Leaf, leaves(option.shape))))
    of = shapes.descriptions[sort] = MapSort(sort, Product(()), value, shape.blanks)
    row = names.for_shape(option.shape, "content")
    whole = Join(row, Ite(option.some(row), entry(sort, (), row), empty(sort)))
    return is_present(option, names), *_columns(of, whole)


def _columns(of: MapSort, whole: Term) -> Columns:
    return tuple(Operation("get", (whole, d), d.sort, i) for i, d in enumerate(of.default))


def eliminated(shapes: Shapes, model: Model) -> Model:
    """Return the model without descriptions, and declare the sorts of those that remain."""
    return _Eliminator(shapes).node(model) if shapes.descriptions else model


class _Eliminator:
    def __init__(self, shapes: Shapes) -> None:
        self._shapes = shapes

    def node(self, node: _Node) -> _Node:
        """Return any part of a model with its terms rewritten."""
        found: Any = node
        if isinstance(found, Effect):
            columns = [c for field in found.fields if isinstance(field, tuple) for c in field]
            columns += [found.receiver] if isinstance(found.receiver, _TERMS) else []
            variables, known, names = self._bound(columns)
            if variables:
                found = replace(
                    found,
                    rounds=(*found.rounds, *variables),
                    condition=conjunction((found.condition, known)),
                    fields=tuple(
                        tuple(forms.replace(c, names) for c in f) if isinstance(f, tuple) else f
                        for f in found.fields
                    ),
                    receiver=forms.replace(found.receiver, names)
                    if isinstance(found.receiver, _TERMS)
                    else found.receiver,
                )
        if isinstance(found, Content) and found.value is not None:
            found = Content.defining(found.variables[0], self.node(found.value))
        elif isinstance(found, _TERMS):
            found = self._term(found, True)
            for part in subterms(found):
                if part.sort in self._shapes.descriptions:
                    self._shapes.sorts[part.sort] = self._shapes.descriptions[part.sort]
        elif isinstance(found, tuple):
            found = tuple(map(self.node, found))
        elif isinstance(found, Struct):
            fields = {name: self.node(getattr(found, name)) for name in found.__struct_fields__}
            found = replace(found, **fields)
        result: _Node = found
        return result

    def _term(self, term: Term, positive: bool) -> Term:
        """Descriptions are unique, so either quantifier can bind them; see `recorded`."""
        if isinstance(term, Not):
            return negation(self._term(term.operand, not positive))
        if isinstance(term, Implies):
            left = self._term(term.left, not positive)
            return implication(left, self._term(term.right, positive))
        if term.sort == BOOL and isinstance(term, Apply | Equal | AtMost | Operation):
            variables, known, names = self._bound((term,))
            if variables:
                atom = forms.replace(term, names)
                if positive and not isinstance(atom, Equal | Var):
                    return self._term(forall(variables, implication(known, atom)), positive)
                return self._term(exists_conjunction(variables, (known, atom)), positive)
        if isinstance(term, Sum | Join) and term.sort not in self._shapes.descriptions:
            variables, known, names = self._bound((term.body,))
            if variables and not isinstance(self._shapes.sorts.get(term.sort), ListSort):
                nothing = ZERO if isinstance(term, Sum) else empty(term.sort)
                body = ite(known, forms.replace(term.body, names), nothing)
                return self._term(type(term)((*term.variables, *variables), body), positive)
        return forms.rebuild(term, lambda child: self._term(child, positive))

    def _bound(self, terms: Sequence[Term]) -> tuple[list[Var], Term, dict[Term, Term]]:
        """Return variables for the outermost descriptions, their definition, and which is which."""
        variables: list[Var] = []
        known: list[Term] = []
        names: dict[Term, Term] = {}
        wholes = dict.fromkeys(found for term in terms for found in self._within(term))
        fresh = Names(v.name for t in terms if wholes for v in subterms(t) if isinstance(v, Var))
        for whole in wholes:
            of, row = (
                self._shapes.descriptions[whole.sort],
                tuple(fresh.fresh(f"{v.name}'", v.sort) for v in whole.variables),
            )
            assert isinstance(whole.body, Ite)
            condition = whole.body.condition
            holds = substitute(condition, dict(zip(whole.variables, row, strict=True)))
            absent = negation(exists_conjunction(whole.variables, (condition,)))
            variables += row
            known.append(disjunction((holds, conjunction((all_equal(row, of.default), absent)))))
            names.update(zip(_columns(of, whole), row, strict=True))
        return variables, conjunction(known), names

    def _within(self, term: Term) -> Iterator[Join]:
        """Yield the descriptions in a term that depend on nothing that it binds."""
        if isinstance(term, Join) and term.sort in self._shapes.descriptions:
            yield term
            return
        bound: Sequence[Var] = getattr(term, "variables", ())
        for child in children(term):
            yield from (found for found in self._within(child) if not free_among(bound, found))
