"""The content of a stored option as a term: a definite description.

An option variable is a relation, so no term names its content. But where the option goes into a
record, a list or a key, it needs columns. A handler takes parameters for these if it can. Under a
binder, and in formulas, they are first written as lookups in a map with no key and at most one
entry, and `eliminated` then turns each into variables of the nearest formula or binder. That keeps
a model without collections first order. A description remains only where nothing can bind it, as in
the element of a list comprehension.

Code that reads `o.f` has a description for each field that it reads. Where the test that `o` has a
value is a conjunct around them, all of these become the variables of that test.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple, cast, get_args

from msgspec import Struct
from msgspec.structs import replace

from accordant.diagnostics import Span
from accordant.lower.state.shapes import Shapes
from accordant.lower.terms.values import Columns, Names, OptionValue, all_equal, is_present
from accordant.model.formulas import forms
from accordant.model.formulas.operations import empty, entry
from accordant.model.formulas.substitute import exists_conjunction, substitute
from accordant.model.layout import Leaf, Product, Variant, leaves
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Content, Effect, Model
from accordant.model.term import (
    BOOL,
    TRUE,
    ZERO,
    And,
    Apply,
    AtMost,
    Equal,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    disjunction,
    forall,
    free_among,
    implication,
    ite,
    negation,
    subterms,
)

_TERMS: Final = get_args(Term)
_WITHOUT_TERMS: Final = frozenset({str, int, bool, type(None), Sort, Symbol, Span, Leaf})


def described(
    shapes: Shapes, names: Names, shape: Variant, option: OptionValue, implicit: bool = False
) -> Columns:
    """Return the columns of an option: its tag, and descriptions for the content."""
    sort = Sort(f"option ({', '.join(column.name for column in leaves(option.shape))})")
    if implicit:
        sort = Sort(f"tested {sort.name}")
        shapes.implicit_descriptions.add(sort)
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


class _Tested(NamedTuple):
    """A condition and a term under it, with `variables` for the contents of tested options."""

    variables: list[Var]
    condition: Term
    rest: Term


def _is_exists(term: Term) -> bool:
    return isinstance(term, Quantified) and term.kind == "exists"


def _canonical(term: Term) -> Term:
    """Return a term that is equal for all that differ only in the names of bound variables."""
    return forms.rename(term, forms.numbered("·"), {})


class _Eliminator:
    def __init__(self, shapes: Shapes) -> None:
        self._shapes = shapes
        # A handler's path conditions recur in all of its updates and effects.
        self._rewritten: dict[tuple[Term, bool], Term] = {}
        self._describing: dict[Term, bool] = {}

    def node[Node](self, node: Node) -> Node:
        """Return any part of a model with its terms rewritten."""
        if type(node) in _WITHOUT_TERMS:
            return node
        found: Any = node
        if type(found) is tuple:
            return cast("Node", tuple(map(self.node, found)))
        if type(found) in _TERMS:
            return cast("Node", self._whole(found))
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
        elif isinstance(found, tuple):
            found = tuple(map(self.node, found))
        elif isinstance(found, Struct):
            fields = {name: self.node(getattr(found, name)) for name in found.__struct_fields__}
            found = replace(found, **fields)
        result: Node = found
        return result

    def _whole(self, term: Term) -> Term:
        """Rewrite a term of the model, and declare the sorts of the descriptions that remain."""
        found = self._term(term, True)
        if self._has_description(found):
            for part in subterms(found):
                if part.sort in self._shapes.descriptions:
                    self._shapes.sorts[part.sort] = self._shapes.descriptions[part.sort]
        return found

    def _has_description(self, term: Term) -> bool:
        found = self._describing.get(term)
        if found is None:
            is_one = term.sort in self._shapes.descriptions
            found = is_one or any(map(self._has_description, children(term)))
            self._describing[term] = found
        return found

    def _term(self, term: Term, positive: bool) -> Term:
        if (known := self._rewritten.get((term, positive))) is None:
            known = self._rewritten[term, positive] = self._rewrite(term, positive)
        return known

    def _rewrite(self, term: Term, positive: bool) -> Term:
        """Descriptions are unique, so either quantifier can bind them; see `recorded`."""
        if not self._has_description(term):
            return forms.rebuild(term, lambda child: self._term(child, True))
        if self._shapes.implicit_descriptions and (named := self._at_tests(term)) is not None:
            return self._term(named, positive)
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

    def _at_tests(self, term: Term) -> Term | None:
        """Bind the contents of the options that the conditions at the top of a term test, if any.

        An option has at most one content, so `(exists x: X(x)) and F(the x: X(x))` is
        `exists x: X(x) and F(x)`, and a sum gets no further terms by ranging over `x`.
        """
        match term:
            case And():
                if found := self._tested(term, TRUE):
                    return exists_conjunction(found.variables, conjuncts(found.condition))
            case Or(operands=operands):
                if found := self._tested(conjunction(map(negation, operands)), TRUE):
                    cases = disjunction(map(negation, conjuncts(found.condition)))
                    return forall(found.variables, cases)
            case Implies(left=left, right=right):
                if found := self._tested(left, right):
                    return forall(found.variables, implication(found.condition, found.rest))
            case Sum(body=Ite(condition=condition, then=then, otherwise=Number(value=0))):
                if found := self._tested(condition, then):
                    body = ite(found.condition, found.rest, ZERO)
                    return Sum((*term.variables, *found.variables), body)
            case Ite(condition=condition, then=then) if term.sort == BOOL:
                tests = conjunction(part for part in conjuncts(condition) if _is_exists(part))
                if any(self._within(then)) and (found := self._tested(tests, then, only_rest=True)):
                    parts = (*conjuncts(found.condition), found.rest)
                    return Ite(
                        condition, exists_conjunction(found.variables, parts), term.otherwise
                    )
            case _:
                pass
        return None

    def _tested(self, condition: Term, rest: Term, only_rest: bool = False) -> _Tested | None:
        """Name the contents that a condition tests, and that it or `rest` describes."""
        tests = {_canonical(part): part for part in conjuncts(condition) if _is_exists(part)}
        if not tests:
            return None
        described_: dict[Term, list[Join]] = {}
        searched = (rest,) if only_rest else (condition, rest)
        for whole in dict.fromkeys(found for part in searched for found in self._within(part)):
            if whole.sort in self._shapes.implicit_descriptions:
                assert isinstance(whole.body, Ite)
                presence = exists_conjunction(whole.variables, (whole.body.condition,))
                if (test := tests.get(_canonical(presence))) is not None:
                    described_.setdefault(test, []).append(whole)
        if not described_:
            return None
        parts = (*subterms(condition), *subterms(rest))
        fresh = Names(part.name for part in parts if isinstance(part, Var))
        variables: list[Var] = []
        names: dict[Term, Term] = {}
        opened: dict[Term, Term] = {}
        for test, wholes in described_.items():
            first = wholes[0]
            assert isinstance(first.body, Ite)
            row = tuple(fresh.fresh(f"{v.name}'", v.sort) for v in first.variables)
            variables += row
            given = dict(zip(first.variables, row, strict=True))
            opened[test] = substitute(first.body.condition, given)
            for whole in wholes:
                columns = _columns(self._shapes.descriptions[whole.sort], whole)
                names.update(zip(columns, row, strict=True))
        kept = opened.keys() if only_rest else conjuncts(condition)
        condition = conjunction(opened.get(part, part) for part in kept)
        return _Tested(variables, forms.replace(condition, names), forms.replace(rest, names))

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
        if not self._has_description(term):
            return
        if isinstance(term, Join) and term.sort in self._shapes.descriptions:
            yield term
            return
        bound: Sequence[Var] = getattr(term, "variables", ())
        for child in children(term):
            yield from (found for found in self._within(child) if not free_among(bound, found))
