"""Normal forms of formulas: what the solver is given, and what tells how much one can say.

All of them return a formula that is equivalent in every structure.

Negation normal form with quantifiers pushed inwards (miniscoping) is what made the difference in
measurements: a quantifier that reaches fewer atoms has fewer instances.
"""

import itertools
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, assert_never

from accordant.model.formulas.operations import joined, operation
from accordant.model.layout import Flat, leaves
from accordant.model.system import Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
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
    Truth,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    free_among,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
    summation,
)


def rebuild(term: Term, change: Callable[[Term], Term]) -> Term:
    """Return `term` with `change` done to its direct subterms, constants folded."""
    if type(term) is Apply:  # as in `children`
        return Apply(term.symbol, tuple([change(argument) for argument in term.arguments]))
    if type(term) is Var or type(term) is Truth or type(term) is Element:
        return term
    if type(term) is Not:
        return negation(change(term.operand))
    if type(term) is And:
        return conjunction([change(operand) for operand in term.operands])
    if type(term) is Or:
        return disjunction([change(operand) for operand in term.operands])
    if type(term) is Equal:
        return equal(change(term.left), change(term.right))
    if type(term) is Quantified:
        return quantified(term.kind, term.variables, change(term.body))
    if type(term) is Implies:
        return implication(change(term.left), change(term.right))
    if type(term) is Iff:
        return equivalence(change(term.left), change(term.right))
    if type(term) is Ite:
        return ite(change(term.condition), change(term.then), change(term.otherwise))
    if type(term) is Number:
        return term
    if type(term) is Arithmetic:
        return arithmetic(term.operator, change(term.left), change(term.right))
    if type(term) is AtMost:
        return at_most(change(term.left), change(term.right))
    if type(term) is Sum:
        return summation(term.variables, change(term.body))
    if type(term) is Operation:
        return operation(term.operator, map(change, term.arguments), term.sort, term.position)
    if type(term) is Join:
        return joined(term.variables, change(term.body))
    assert_never(term)


def quantified(kind: Literal["forall", "exists"], variables: Iterable[Var], body: Term) -> Term:
    """Return `body` quantified as `kind` says."""
    return forall(variables, body) if kind == "forall" else exists(variables, body)


def rename(term: Term, fresh: Callable[[Var], Var], free: Mapping[Var, Term]) -> Term:
    """Give every bound variable the name `fresh` makes for it, and replace free ones by `free`.

    If `fresh` never repeats a name, no variable of the result is bound twice, and nothing
    free in `free` is captured unless `fresh` makes its name.
    """
    if type(term) is Var:
        return free.get(term, term)
    if type(term) is Quantified or type(term) is Sum or type(term) is Join:
        renamed = tuple([fresh(variable) for variable in term.variables])
        inner = {**free, **dict(zip(term.variables, renamed, strict=True))}
        body = rename(term.body, fresh, inner)
        if isinstance(term, Sum):
            return summation(renamed, body)
        if isinstance(term, Join):
            return joined(renamed, body)
        return quantified(term.kind, renamed, body)
    return rebuild(term, lambda child: rename(child, fresh, free))


def instantiate(term: Term, free: Mapping[Var, Term]) -> Term:
    """Replace free variables. A bound variable that would capture another is renamed."""
    if type(term) is Var:
        return free.get(term, term)
    if type(term) is Quantified or type(term) is Sum or type(term) is Join:
        free = {v: value for v, value in free.items() if v not in term.variables}
        risky = [v for v, value in free.items() if free_among(term.variables, value)]
        if risky and free_among(risky, term.body):
            return _renamed_apart(term, free.values(), free)
    return rebuild(term, lambda child: instantiate(child, free))


def _renamed_apart(term: Term, others: Iterable[Term], free: Mapping[Var, Term] = {}) -> Term:
    """Do `rename` with names that occur neither in the term nor in the `others`."""
    parts = (part for whole in (term, *others) for part in subterms(whole))
    return rename(term, numbered("renamed", {one.name for one in parts if type(one) is Var}), free)


def members(model: Model) -> dict[Sort, tuple[Element, ...]]:
    """Return the members of every enum sort of the model."""
    return {
        sort: tuple(Element(name, sort) for name in names) for sort, names in model.enums.items()
    }


def numbered(prefix: str, taken: Collection[str] = ()) -> Callable[[Var], Var]:
    """Return a maker of names `prefix1`, `prefix2`, … for `rename`, without those `taken`."""
    names = (name for number in itertools.count(1) if (name := f"{prefix}{number}") not in taken)
    return lambda variable: Var(next(names), variable.sort)


def transform(term: Term, change: Callable[[Apply], Term]) -> Term:
    """Do `change` to every application in `term`, innermost first."""
    if type(term) is Var:
        return term
    rebuilt = rebuild(term, lambda child: transform(child, change))
    return change(rebuilt) if type(rebuilt) is Apply else rebuilt


def lift_conditionals(term: Term) -> Term:
    """Move formulas out of the arguments of atoms: `p(ite(c, a, b))` is `ite(c, p(a), p(b))`.

    An argument of sort `BOOL` becomes a variable or truth value: `p(c)` is `ite(c, p(true),
    p(false))`. In the result every `Ite` is a formula, and atoms have no formulas inside. The
    body of a `Sum` stays as it is: what depends on its variables can't leave it. So does an atom
    with many conditional integers, each of which would double the formula.
    """
    if isinstance(term, (Apply, Equal, AtMost, Operation)):
        return _lift_atom(term)
    return rebuild(term, lift_conditionals)


_LIFTED: Final = 4
"""Conditional integers at most that are lifted out of one atom."""


def _integer_conditionals(term: Term) -> set[Term]:
    if type(term) is Sum or type(term) is Quantified or type(term) is Join:
        return set()
    found: set[Term] = {term} if type(term) is Ite and term.sort == INT else set()
    return found.union(*map(_integer_conditionals, children(term)))


def _lift_atom(atom: Apply | Equal | AtMost | Operation) -> Term:
    for found in map(_first_formula, children(atom)):
        if found is None:
            continue
        if isinstance(found, Ite) and found.sort != BOOL:
            condition, then, otherwise = found.condition, found.then, found.otherwise
        else:
            condition, then, otherwise = found, TRUE, FALSE
        if len(_integer_conditionals(atom)) > _LIFTED:
            break
        return ite(
            lift_conditionals(condition),
            lift_conditionals(replace(atom, {found: then})),
            lift_conditionals(replace(atom, {found: otherwise})),
        )
    return atom


def _first_formula(term: Term) -> Term | None:
    """Return an argument inside `term` (or itself) that is to be lifted."""
    if type(term) in (Var, Truth, Element, Sum, Join):
        return None
    if type(term) is Ite or term.sort == BOOL:
        return term
    return next((found for found in map(_first_formula, children(term)) if found is not None), None)


def replace(term: Term, mapping: Mapping[Term, Term]) -> Term:
    """Replace whole subterms. A variable that `term` binds is not one of a key or a value."""
    if term in mapping:
        return mapping[term]
    if type(term) is Var:
        return term
    if type(term) is Quantified or type(term) is Sum or type(term) is Join:
        mapping = {old: new for old, new in mapping.items() if not free_among(term.variables, old)}
        if any(free_among(term.variables, new) for new in mapping.values()):
            term = _renamed_apart(term, (*mapping, *mapping.values()))
    return rebuild(term, lambda child: replace(child, mapping))


_INSTANCES: Final = 200
"""Instances of one quantifier at most."""

_FLAGS: Final = 4
"""If one atom has more Boolean arguments, matching the atom is cheaper than expanding them."""


def without_finite(term: Term, members: Mapping[Sort, Sequence[Term]]) -> Term:
    """Expand quantifiers over enums and `Bool` into their instances, unless these are very many.

    `members` has the elements of every enum sort. Bound variables have names of their own.
    """
    if not isinstance(term, Quantified):
        return rebuild(term, lambda child: without_finite(child, members))
    instances = [without_finite(term.body, members)]
    kept: list[Var] = []
    matched = _in_wide_atoms(term.body) if any(v.sort == BOOL for v in term.variables) else set()
    for variable in term.variables:
        if variable.sort == BOOL:
            values: Sequence[Term] = () if variable in matched else (FALSE, TRUE)
        elif variable.sort in members:
            values = members[variable.sort]
        else:
            values = ()
        if not values or len(values) * len(instances) > _INSTANCES:
            kept.append(variable)
            continue
        instances = [instantiate(i, {variable: value}) for i in instances for value in values]
    join = conjunction if term.kind == "forall" else disjunction
    return quantified(term.kind, kept, join(instances))


def _in_wide_atoms(term: Term) -> set[Term]:
    """Return the Boolean arguments of atoms that have more than `_FLAGS` of them."""
    if isinstance(term, Apply):
        flags = [argument for argument in term.arguments if argument.sort == BOOL]
        return set(flags) if len(flags) > _FLAGS else set()
    return set[Term]().union(*map(_in_wide_atoms, children(term)))


def negation_normal(term: Term, positive: bool = True) -> Term:
    """Return `term` (or its negation) with negation only on atoms, without `->`, `<->`, `ite`.

    Conditionals must have been lifted out of atoms.
    """
    match term:
        case Var() | Truth() | Element() | Apply() | Equal() | AtMost() | Operation():
            return term if positive else negation(term)
        case Number() | Arithmetic() | Sum() | Join():
            raise ValueError("only a formula has a negation normal form")
        case Not(operand=operand):
            return negation_normal(operand, not positive)
        case And(operands=operands):
            parts = [negation_normal(o, positive) for o in operands]
            return conjunction(parts) if positive else disjunction(parts)
        case Or(operands=operands):
            parts = [negation_normal(o, positive) for o in operands]
            return disjunction(parts) if positive else conjunction(parts)
        case Implies(left=left, right=right):
            sides = (negation_normal(left, not positive), negation_normal(right, positive))
            return disjunction(sides) if positive else conjunction(sides)
        case Iff(left=left, right=right):
            return conjunction(
                (
                    disjunction((negation_normal(left, False), negation_normal(right, positive))),
                    disjunction(
                        (negation_normal(left, True), negation_normal(right, not positive))
                    ),
                )
            )
        case Ite(condition=condition, then=then, otherwise=otherwise):
            return conjunction(
                (
                    disjunction(
                        (negation_normal(condition, False), negation_normal(then, positive))
                    ),
                    disjunction(
                        (negation_normal(condition, True), negation_normal(otherwise, positive))
                    ),
                )
            )
        case Quantified(kind=kind, variables=variables, body=body):
            inner = negation_normal(body, positive)
            if (kind == "forall") == positive:
                return forall(variables, inner)
            return exists(variables, inner)
    assert_never(term)


def miniscope(term: Term) -> Term:
    """Push the quantifiers of a formula in negation normal form as far in as they go."""
    match term:
        case And(operands=operands):
            return conjunction([miniscope(o) for o in operands])
        case Or(operands=operands):
            return disjunction([miniscope(o) for o in operands])
        case Quantified(kind=kind, variables=variables, body=body):
            return _push(kind == "forall", variables, miniscope(body))
        case _:
            return term


def _push(universal: bool, variables: Sequence[Var], body: Term) -> Term:
    """Push one quantifier into `body`, whose own quantifiers are as far in as they go."""
    if isinstance(body, Quantified) and (body.kind == "forall") == universal:
        return _push(universal, (*variables, *body.variables), body.body)
    spread, gather = (And, Or) if universal else (Or, And)
    join = disjunction if universal else conjunction
    quantify = forall if universal else exists
    if isinstance(body, spread):
        parts = [_push(universal, variables, operand) for operand in body.operands]
        return conjunction(parts) if universal else disjunction(parts)
    if not isinstance(body, gather):
        return quantify(variables, one_point(universal, variables, body))
    solved = one_point(universal, variables, body)
    if solved != body:
        return _push(universal, variables, miniscope(solved))
    operands = [(operand, free_variables(operand)) for operand in body.operands]
    pending = [v for v in variables if any(v in free for _, free in operands)]
    # The flags of a wide atom stay together, so that matching the atom gives them all at once.
    flags = _in_wide_atoms(body) if any(v.sort == BOOL for v in pending) else set()
    kept, pending = [v for v in pending if v in flags], [v for v in pending if v not in flags]
    # The variable that reaches the fewest operands goes in first: so each goes as far as it can.
    while pending:
        pending.sort(key=lambda v: sum(v in free for _, free in operands))
        variable = pending[0]
        touched = [operand for operand, free in operands if variable in free]
        if len(touched) == len(operands):
            break
        pending.pop(0)
        rest = [(operand, free) for operand, free in operands if variable not in free]
        inner = _push(universal, (variable,), join(touched))
        operands = [*rest, (inner, free_variables(inner))]
    whole = join([operand for operand, _ in operands])
    return quantify((*pending, *kept), whole) if pending or kept else whole


def one_point(universal: bool, variables: Sequence[Var], body: Term) -> Term:
    """Put `t` for `x` in `forall x. x != t or …` and in `exists x. x = t and …`."""
    gather = Or if universal else And
    operands = body.operands if isinstance(body, gather) else (body,)
    for operand in operands:
        literal = operand.operand if universal and isinstance(operand, Not) else operand
        if not isinstance(literal, Equal) or (universal and literal is operand):
            continue
        for side, other in ((literal.left, literal.right), (literal.right, literal.left)):
            if isinstance(side, Var) and side in variables and side not in free_variables(other):
                return replace(body, {side: other})
    return body


def branches(value: Term, condition: Term) -> Iterator[tuple[Term, Term]]:
    """Yield the leaves of a tree of if-then-else, each after the condition it stands under."""
    if isinstance(value, Ite):
        yield from branches(value.then, conjunction((condition, value.condition)))
        yield from branches(value.otherwise, conjunction((condition, negation(value.condition))))
    else:
        yield condition, value


class Names:
    """Makes variables with names of their own, within one action or property."""

    def __init__(self, taken: Iterable[str] = ()) -> None:
        self._used = set(taken)
        self._last: dict[str, int] = {}

    def fresh(self, hint: str, sort: Sort) -> Var:
        """Return a variable called `hint`, or `hint_2`, `hint_3`, … if that is taken."""
        name = hint
        number = self._last.get(hint, 1)
        while name in self._used:
            number += 1
            name = f"{hint}_{number}"
        self._used.add(name)
        self._last[hint] = number
        return Var(name, sort)

    def again(self, variable: Var) -> Var:
        """Return a variable like `variable` with a name of its own."""
        return self.fresh(variable.name.rstrip("0123456789").rstrip("_") or "x", variable.sort)

    def avoid(self, taken: Iterable[Var]) -> None:
        """Make no variable that is called like one of `taken`."""
        self._used.update(variable.name for variable in taken)

    def for_shape(self, shape: Flat, hint: str | None = None) -> tuple[Var, ...]:
        """Return a variable for each column of `shape`."""
        return tuple(
            self.fresh(hint if hint is not None else sort.name[0].lower(), sort)
            for sort in leaves(shape)
        )


def uniqueness(symbol: Symbol) -> Term:
    """Return the formula that the last `unique` arguments are determined by the others."""
    names, count = Names(), len(symbol.arguments) - symbol.unique
    keys, first, second = (
        tuple(names.fresh(sort.name[0].lower(), sort) for sort in sorts)
        for sorts in (symbol.arguments[:count], symbol.arguments[count:], symbol.arguments[count:])
    )
    both = conjunction((Apply(symbol, keys + first), Apply(symbol, keys + second)))
    return forall(keys + first + second, implication(both, conjunction(map(equal, first, second))))
