"""A comparison of a set's size with the number of nodes, as a formula about the set's elements.

`size(s) >= size(Node) - 1` says that at most one node is outside `s`. Each formula keeps its value
in every state, so the lemmas of the new model hold in the old one.
"""

from collections.abc import Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.inference.numeric import difference
from accordant.model.formulas.forms import instantiate, rebuild, transform
from accordant.model.formulas.membership import mentioned
from accordant.model.sorts import RoleSort
from accordant.model.system import Action, Model
from accordant.model.term import (
    FALSE,
    INT,
    ONE,
    ZERO,
    Apply,
    AtMost,
    Equal,
    Ite,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    equal,
    forall,
    free_variables,
    implication,
    negation,
    subterms,
    symbols_of,
)


@dataclass(frozen=True, slots=True)
class _Set:
    """The values of `node` of which `inside` holds."""

    node: Var
    inside: Term

    @property
    def complement(self) -> _Set:
        return _Set(self.node, negation(self.inside))

    @property
    def is_singleton(self) -> bool:
        """Whether it is written as `{x}`."""
        if not isinstance(self.inside, Equal):
            return False
        reading = [side for side in children(self.inside) if self.node in free_variables(side)]
        return reading == [self.node]

    def has_at_most(self, bound: int) -> Term | None:
        """Return that it has at most so many elements; None if that needs over two variables."""
        if bound < 0:
            return FALSE
        if bound == 0:
            return forall((self.node,), negation(self.inside))
        if bound > 1:
            return None
        other = Var(f"other {self.node.name}", self.node.sort)  # no identifier, so it is new
        both = conjunction((self.inside, instantiate(self.inside, {self.node: other})))
        return forall((self.node, other), implication(both, equal(self.node, other)))


def with_set_comparisons(model: Model) -> Model:
    """Return the model without the comparisons of sizes that a formula can replace, or itself."""
    if not any(isinstance(x, Sum) for formula in mentioned(model) for x in subterms(formula)):
        return model
    reader = _Reader(model)
    actions = tuple(map(reader.action, model.actions))
    properties = tuple(replace(p, formula=reader.read(p.formula)) for p in model.properties)
    if (actions, properties) == (model.actions, model.properties):
        return model
    return replace(model, actions=actions, properties=properties)


class _Reader:
    def __init__(self, model: Model) -> None:
        self._roles = {declaration.sort for declaration in model.sorts_of(RoleSort)}
        self._constants = _assumed_sizes(model)
        self._read: dict[Term, Term] = {}

    def action(self, action: Action) -> Action:
        read = self.read
        return replace(
            action,
            guard=read(action.guard),
            assumption=read(action.assumption),
            contents=tuple(replace(c, formula=read(c.formula)) for c in action.contents),
            updates=tuple(replace(u, value=read(u.value)) for u in action.updates),
            assertions=tuple(replace(a, formula=read(a.formula)) for a in action.assertions),
        )

    def read(self, term: Term) -> Term:
        if term not in self._read:
            found = rebuild(term, self.read)
            if isinstance(found, AtMost | Equal) and found.left.sort == INT:
                found = self._comparison(found) or found
            self._read[term] = found
        return self._read[term]

    def _comparison(self, atom: AtMost | Equal) -> Term | None:
        sides = (
            transform(side, lambda applied: self._constants.get(applied.symbol, applied))
            for side in children(atom)
        )
        if (linear := self._in_one_size(difference(*sides))) is None:
            return None
        counted, factor, constant = linear
        if abs(factor) != 1:
            return None
        bound = -constant * factor
        at_most = counted.has_at_most(bound)
        below = counted.has_at_most(bound - 1)
        if isinstance(atom, AtMost) and factor > 0:
            return at_most
        if isinstance(atom, AtMost):
            return below and negation(below)
        return at_most and below and conjunction((at_most, negation(below)))

    def _in_one_size(self, form: Mapping[Term, int]) -> tuple[_Set, int, int] | None:
        """Return `(s, a, b)` for a linear form that equals `a * size(s) + b`."""
        constant = 0
        totals = 0
        sets: list[tuple[_Set, int]] = []
        sorts = {one.variables[0].sort for one in form if isinstance(one, Sum)}
        for term, factor in form.items():
            if term == ONE:
                constant += factor
            elif not (isinstance(term, Sum) and len(term.variables) == 1):
                return None
            elif term.body == ONE:
                totals += factor
            elif (counted := _counted(term)) is None:
                return None
            elif counted.complement.is_singleton:  # as in `size(Node - self)`
                totals += factor
                constant -= factor
            else:
                sets.append((counted, factor))
        if len(sets) != 1 or len(sorts) != 1 or not sorts <= self._roles:
            return None
        ((counted, factor),) = sets
        if totals == -factor:
            return counted.complement, -factor, constant
        return (counted, factor, constant) if totals == 0 else None


def _counted(term: Sum) -> _Set | None:
    """Return the set of which a sum over one variable is the size."""
    body = term.body
    if not isinstance(body, Ite) or {body.then, body.otherwise} != {ONE, ZERO}:
        return None
    found = _Set(term.variables[0], body.condition)
    return found if body.then == ONE else found.complement


def _assumed_sizes(model: Model) -> dict[Symbol, Term]:
    """Return the value of each constant that the spec assumes to follow from numbers of nodes."""
    found: dict[Symbol, Term] = {}
    for axiom in model.axioms:
        for part in conjuncts(axiom.formula):
            is_universal = isinstance(part, Quantified) and part.kind == "forall"
            body = children(part)[0] if is_universal else part
            if not isinstance(body, Equal) or body.left.sort != INT:
                continue
            for side, value in (children(body), children(body)[::-1]):
                if _is_whole(side) and not symbols_of(value) and not free_variables(value):
                    assert isinstance(side, Apply)
                    found[side.symbol] = value
    return found


def _is_whole(term: Term) -> bool:
    """Whether a term stands for every value of a constant."""
    return (
        isinstance(term, Apply)
        and len(free_variables(term)) == len(term.arguments)
        and all(isinstance(argument, Var) for argument in term.arguments)
    )
