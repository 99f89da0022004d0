"""A model in which each list is its length, so that `abstraction` can make a counter of it.

This is a size abstraction: what a step reads from a list or map becomes a free choice of that step.
It is a heuristic: the lemmas are translated back, and proved over real lists.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeVar, get_args

from msgspec import Struct, structs

from accordant.finite.domains.collections import collection_sorts
from accordant.inference.atoms.atom import occurrences
from accordant.inference.lemma import Lemma
from accordant.model.formulas.forms import (
    Names,
    lift_conditionals,
    negation_normal,
    quantified,
    rebuild,
)
from accordant.model.formulas.operations import empty, is_empty, length
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model
from accordant.model.term import (
    INT,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    Equal,
    Ite,
    Join,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    equal,
    exists,
    free_variables,
    subterms,
    summation,
    symbols_of,
)

_UNKNOWN = Apply(Symbol("unknown length", (), INT, False, kind="parameter"), ())
"""A length that is not tracked. Like any parameter, it erases the class that it is stored in."""

_TERMS = get_args(Term)

_Node = TypeVar("_Node")


class _Inexact(Exception):
    """A formula depends on more than lengths."""


class Lengths:
    """Translates a model to one without lists and maps, and lemmas about that back."""

    def __init__(self, model: Model) -> None:
        self.collections = collection_sorts(model)
        self.model = model
        if self.collections:
            bare = structs.replace(
                model.without_instances,
                sorts=tuple(d for d in model.sorts if d.sort not in self.collections),
                axioms=(),
                actions=(),
                properties=(),
                timers=(),
            )
            self.model = structs.replace(
                self.converted(bare, _Step(self, None).term),
                axioms=tuple(
                    structs.replace(axiom, formula=formula)
                    for axiom in model.axioms
                    if (formula := self.formula(axiom.formula)) is not None
                ),
                actions=tuple(_Step(self, action).action() for action in model.actions),
            )
        self._concrete = dict(zip(self.model.symbols, model.symbols, strict=True))

    def converted(self, node: _Node, translate: Callable[[Term], Term] = lambda t: t) -> _Node:
        """Return a part of the model with integers for lists and maps, and its terms translated."""
        found: Any = node
        if isinstance(node, Sort):
            found = INT if node in self.collections else node
        elif isinstance(node, _TERMS) and not isinstance(node, Var):
            found = translate(found)
        elif isinstance(node, tuple):
            found = tuple(self.converted(part, translate) for part in node)
        elif isinstance(node, Struct):
            fields = (name for name in node.__struct_fields__ if name != "span")
            parts = {name: self.converted(getattr(node, name), translate) for name in fields}
            found = structs.replace(node, **parts)
        result: _Node = found
        return result

    def formula(self, formula: Term) -> Term | None:
        """Return what a closed formula implies about lengths; None if that is nothing."""
        if not any(part.sort in self.collections for part in subterms(formula)):
            return formula
        weaker = self._weakened(negation_normal(lift_conditionals(formula)))
        return weaker if symbols_of(weaker) else None

    def _weakened(self, term: Term) -> Term:
        if isinstance(term, And | Or):
            return rebuild(term, self._weakened)
        if isinstance(term, Quantified):
            return quantified(term.kind, self.converted(term.variables), self._weakened(term.body))
        exact = _Exact(self, None).term
        try:
            match term:
                case Operation(operator="prefix", arguments=(left, right)):
                    return at_most(exact(left), exact(right))
                case Equal(left=left, right=right):
                    return equal(exact(left), exact(right))
                case _:
                    return exact(term)
        except _Inexact:
            return TRUE

    def concrete(self, lemma: Lemma) -> Lemma:
        """Return a lemma about the model with lists."""
        if not self.collections:
            return lemma
        terms = (part.atom.term for part in lemma.parts)
        taken = [v.name for term in terms for v in occurrences(term)]
        return lemma.rewritten(lambda term: self._back(term, Names(taken)))

    def _back(self, term: Term, names: Names, hidden: tuple[Var, ...] = ()) -> Term:
        """Translate back; the `hidden` variables of an atom are quantified around it."""
        match term:
            case Quantified(kind="exists", variables=variables, body=Apply() as atom):
                return self._back(atom, names, variables)
            case Apply(symbol=abstract, arguments=arguments):
                symbol = self._concrete.get(abstract, abstract)
                row = [self._back(argument, names) for argument in arguments]
                bound, lengths = [*hidden], []
                for i, sort in enumerate(symbol.arguments):
                    if sort in self.collections and row[i] == ZERO:
                        row[i] = empty(sort)
                    elif sort in self.collections:
                        bound.append(container := names.fresh("list", sort))
                        if row[i] not in hidden or arguments.count(arguments[i]) > 1:
                            lengths.append(equal(length(container), row[i]))
                        row[i] = container
                atom = Apply(symbol, tuple(row))
                if symbol.result in self.collections:
                    return length(atom)
                return exists(bound, conjunction((atom, *lengths))) if bound else atom
            case _:
                return rebuild(term, lambda child: self._back(child, names))


class _Step:
    """Translates the terms of one action, or of the initial state."""

    def __init__(self, parent: Lengths, action: Action | None) -> None:
        self._parent, self._action = parent, action
        self._targets = set[Var]()
        if action is not None:
            self._targets.update(action.definitions, *(u.formals for u in action.updates))
        self._chosen: dict[Term, Var] = {}
        self._bounds: dict[Term, Term] = {}

    def action(self) -> Action:
        """Translate the action, without what takes no part in proofs of invariants."""
        assert self._action is not None
        bare = structs.replace(
            self._action, assertions=(), conditions=(), arming=(), restarts=(), effects=()
        )
        action = self._parent.converted(bare, self.term)
        return structs.replace(
            action,
            parameters=(*action.parameters, *self._chosen.values()),
            guard=conjunction((action.guard, *self._bounds.values())),
        )

    def term(self, term: Term) -> Term:
        """Translate a term; a list becomes its length."""
        converted = self._parent.converted
        match term:
            case Var():
                return converted(term)
            case Apply(symbol=symbol, arguments=arguments):
                return Apply(converted(symbol), tuple(map(self.term, arguments)))
            case Quantified(kind=kind, variables=variables, body=body):
                return quantified(kind, converted(variables), self.term(body))
            case Sum(variables=variables, body=body):
                return summation(converted(variables), self.term(body))
            case Equal(left=left, right=right) if left.sort in self._parent.collections:
                same = equal(self.term(left), self.term(right))
                exact = any(side in self._targets or is_empty(side) for side in (left, right))
                return same if exact else conjunction((same, self._choice(term)))
            case Operation():
                return self._operation(term)
            case Join():
                return self._unknown()
            case _:
                return rebuild(term, self.term)

    def _operation(self, term: Operation) -> Term:
        is_list = isinstance(self._parent.collections.get(term.sort), ListSort)
        match term.operator, term.arguments:
            case ("empty", _):
                return ZERO
            case ("unit", _):
                return ONE
            case ("length", (container,)):
                return self.term(container)
            case ("prefix", (left, right)):
                return conjunction((at_most(self.term(left), self.term(right)), self._choice(term)))
            case ("+", (left, right)) if is_list:
                if _is_literal(right):
                    return arithmetic("+", self.term(left), self.term(right))
                return self._bounded(term, left, longer=True)
            case ("slice", (container, start, _)) if start == ZERO:
                return self._bounded(term, container, longer=False)
            case _:
                return (
                    self._unknown() if term.sort in self._parent.collections else self._choice(term)
                )

    def _bounded(self, term: Term, other: Term, *, longer: bool) -> Term:
        """Return any length that is at least, or at most, that of another list."""
        if self._action is None or not free_variables(term) <= {*self._action.parameters}:
            return self._unknown()
        chosen, bound = self._choice(term), self.term(other)
        self._bounds[term] = at_most(bound, chosen) if longer else at_most(chosen, bound)
        return chosen

    def _choice(self, term: Term) -> Term:
        sort = self._parent.converted(term.sort)
        return self._chosen.setdefault(term, Var(f"read {len(self._chosen)}", sort))

    def _unknown(self) -> Term:
        return _UNKNOWN


class _Exact(_Step):
    """Translates a term that depends on lengths alone."""

    def _choice(self, term: Term) -> Term:
        raise _Inexact

    def _unknown(self) -> Term:
        raise _Inexact


def _is_literal(term: Term) -> bool:
    """Whether a list's length is a number, or a choice between numbers."""
    match term:
        case Ite(then=left, otherwise=right) | Operation(operator="+", arguments=(left, right)):
            return _is_literal(left) and _is_literal(right)
        case _:
            return isinstance(term, Operation) and term.operator in ("empty", "unit")
