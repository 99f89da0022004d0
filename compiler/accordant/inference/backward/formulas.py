"""Pre-images by weakest preconditions, in negation normal form, and their ground instances.

In this normal form a universal formula is a literal, `not exists …`. That an option has some
content is an atom; see `presence`.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import TypeGuard

from msgspec import structs

from accordant.finite.domains import collection_sorts
from accordant.model.formulas.forms import (
    instantiate,
    lift_conditionals,
    numbered,
    rebuild,
    rename,
    transform,
)
from accordant.model.formulas.operations import at, contains, get, length
from accordant.model.formulas.tags import in_range
from accordant.model.layout import leaves as columns
from accordant.model.sorts import ListSort, MapSort
from accordant.model.system import Action, Model, Ticked, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    AtMost,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Operation,
    Or,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    at_most,
    children,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    exists,
    forall,
    free_among,
    free_variables,
    implication,
    ite,
    negation,
    subterms,
)
from accordant.prove.encoding import Rewriter, all_equal
from accordant.prove.solvers import presence, present

_INSTANCES = 100
"""The most instances of one universal formula."""


def atom_of(literal: Term) -> Term:
    """Return a literal without its negation."""
    return literal.operand if type(literal) is Not else literal


def is_row(term: Term) -> TypeGuard[Apply]:
    """Whether a formula says that a relation of the state, or a set, has some row."""
    if type(term) is not Apply or term.sort != BOOL:
        return False
    return term.symbol.mutable or term.symbol.kind == "member"


def is_equation(term: Term) -> bool:
    """Whether a literal says that two values are the same."""
    return type(term) is Equal or type(term) is Iff


def is_inequality(literal: Term) -> bool:
    """Whether a literal compares two integers, or two ordered values, by their order."""
    atom = atom_of(literal)
    return type(atom) is AtMost or (type(atom) is Apply and atom.symbol.kind == "less")


def denied(literal: Term) -> Quantified | None:
    """Return the existential formula that a universal literal denies."""
    inner = literal.operand if type(literal) is Not else None
    return inner if type(inner) is Quantified and present(inner) is None else None


def unsent(literal: Term) -> Symbol | None:
    """Return the message or output of which a literal denies a row."""
    row = atom_of(literal)
    return row.symbol if row is not literal and is_row(row) and row.symbol.is_history else None


def leaves(formula: Term) -> Iterator[Term]:
    """Yield the literals of a formula in normal form."""
    if type(formula) is And or type(formula) is Or:
        for operand in formula.operands:
            yield from leaves(operand)
    else:
        yield formula


def cases(formula: Term) -> Sequence[Term]:
    """Return the operands of a disjunction, or any other formula alone."""
    return formula.operands if type(formula) is Or else (formula,)


def definitions(literal: Term) -> Iterator[tuple[Var, Term]]:
    """Yield each variable to which a literal gives a value, with that value."""
    match literal:
        case Var():
            yield literal, TRUE
        case Not(operand=Var() as variable):
            yield variable, FALSE
        case Equal(left=left, right=right) | Iff(left=left, right=right):
            for one, other in ((left, right), (right, left)):
                if type(one) is Var and not free_among((one,), other):
                    yield one, other
        case _:
            pass


def negated(formula: Term) -> Term:
    """Return the negation of a formula in normal form."""
    if type(formula) is And or type(formula) is Or:
        join = disjunction if type(formula) is And else conjunction
        return join(map(negated, formula.operands))
    return negation(formula)


def skolemized(formula: Term, fresh: Callable[[Var], Var]) -> Term:
    """Replace the outer existential variables of a formula in normal form by `fresh` ones."""
    if type(formula) is And or type(formula) is Or:
        return rebuild(formula, lambda operand: skolemized(operand, fresh))
    if type(formula) is Quantified and present(formula) is None:
        names: dict[Var, Term] = {variable: fresh(variable) for variable in formula.variables}
        return skolemized(instantiate(formula.body, names), fresh)
    return formula


def _miniscoped(variables: Sequence[Var], body: Term) -> Term:
    """Return `exists variables: body` with the quantifier pushed in, and the one-point rule."""
    used = free_among(variables, body)
    if not (variables := [variable for variable in variables if variable in used]):
        return body
    if type(body) is Or:
        return disjunction(_miniscoped(variables, operand) for operand in body.operands)
    parts = conjuncts(body)
    for variable, value in (pair for part in parts for pair in definitions(part)):
        if variable in used:
            return _miniscoped(variables, instantiate(body, {variable: value}))
    if outside := [part for part in parts if not free_among(variables, part)]:
        inside = conjunction(part for part in parts if part not in outside)
        return conjunction((*outside, _miniscoped(variables, inside)))
    for part in (
        part for part in parts if any(map(is_row, cases(part)))
    ):  # an old row or a new one
        named = (v for case in cases(part) for x in conjuncts(case) for v, _ in definitions(x))
        if not {*variables}.isdisjoint(named):
            others = [other for other in parts if other != part]
            return disjunction(
                _miniscoped(variables, conjunction((x, *others))) for x in cases(part)
            )
    found = Quantified("exists", tuple(variables), body)
    return found if (row := present(found)) is None else presence(row)


def elements(literal: Term) -> tuple[Term, ...]:
    """Return the columns of which a literal says that they are in a relation, set or list."""
    if type(literal) is Operation and literal.operator == "contains":
        return literal.arguments[1:]
    if is_row(literal):
        return literal.arguments[:-1] if literal.symbol.kind == "member" else literal.arguments
    return ()


def instances(
    variables: Sequence[Var],
    body: Term,
    rows: Iterable[Term],
    terms: Mapping[Sort, Iterable[Term]],
) -> Iterator[dict[Var, Term]]:
    """Yield values for the variables of a denied `body`, by matching its rows with ground ones.

    A variable that no row binds takes all `terms` of its sort. So does one from which a missing row
    is computed, since no ground row need be like that one.
    """

    def fits(pattern: Term, row: Term) -> bool:
        if not (type(pattern) is Apply and type(row) is Apply):
            return type(pattern) is type(row) and children(pattern)[0].sort == children(row)[0].sort
        whole = pattern.arguments[-1:] if pattern.symbol.kind == "member" else ()
        return pattern.symbol == row.symbol and all(
            x in (*variables, row.arguments[-1]) for x in whole
        )

    def matches(patterns: Sequence[Term], known: dict[Var, Term]) -> Iterator[dict[Var, Term]]:
        if not patterns:
            rest = [variable for variable in variables if variable not in known]
            for values in product(*(terms.get(variable.sort, ()) for variable in rest)):
                yield known | dict(zip(rest, values, strict=True))
            return
        for row in (row for row in rows if fits(patterns[0], row)):
            pairs = zip(children(patterns[0]), children(row), strict=True)
            new = {x: value for x, value in pairs if type(x) is Var and x in variables}
            yield from matches(patterns[1:], new | known)

    atoms = filter(elements, map(atom_of, leaves(body)))
    plans = [[atom] for atom in atoms if {*variables} <= {*children(atom)}]
    guards = [*filter(elements, conjuncts(body))]
    is_computed = any(
        type(x) is not Var and free_among(variables, x) for (a,) in plans for x in children(a)
    )
    for plan in [*plans, guards] if not plans or (is_computed and not guards) else plans:
        yield from islice(matches(plan, {}), _INSTANCES)


class Preimages:
    """The states of a model from which a step, or the start, leads to a violation."""

    def __init__(self, model: Model) -> None:
        self._initial, self._collections = model.initial, collection_sorts(model)
        self._singles = {sort: Apply(the, ()) for sort, the in model.singles.items()}
        self._rewriter = Rewriter(self._collections)
        self._is_timed = model.clocks is not None
        self._guards: dict[str, Term] = {}

    def normal(self, formula: Term, positive: bool = True) -> Term:
        """Return the normal form of a formula, or of its negation."""
        if self._collections:
            fresh = numbered("apart ", {variable.name for variable in free_variables(formula)})
            formula = self._rewriter(self._unfolded(rename(formula, fresh, {})))
        return self._normal(lift_conditionals(formula), positive)

    def _unfolded(self, term: Term) -> Term:
        """Apply the length, an index or a test for an element to the parts of a list."""
        term = rebuild(term, self._unfolded)
        if not (type(term) is Operation and term.operator in ("length", "at", "contains")):
            return term
        (container, *rest), name = term.arguments, term.operator

        def of(*arguments: Term) -> Term:
            return self._unfolded(structs.replace(term, arguments=arguments))

        match container if isinstance(self._collections[container.sort], ListSort) else None:
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(condition, of(then, *rest), of(otherwise, *rest))
            case Operation(operator="+", arguments=(first, second)) if name == "at":
                later = arithmetic("-", rest[0], size := self._unfolded(length(first)))
                return ite(at_most(size, rest[0]), of(second, later), of(first, *rest))
            case Operation(operator="+", arguments=parts):
                both = [of(part, *rest) for part in parts]
                return disjunction(both) if rest else arithmetic("+", *both)
            case Operation(operator="unit", arguments=row) if name == "at":
                return row[term.position]
            case Operation(operator="unit", arguments=row):
                return all_equal(rest, row) if rest else ONE
            case Operation(operator="empty") if name != "at":
                return FALSE if rest else ZERO
            case _:
                return term

    def _normal(self, term: Term, positive: bool) -> Term:
        match term:
            case Not(operand=operand):
                return self._normal(operand, not positive)
            case And(operands=operands) | Or(operands=operands):
                join = conjunction if isinstance(term, And) == positive else disjunction
                return join(self._normal(operand, positive) for operand in operands)
            case Implies(left=left, right=right):
                return self._normal(Or((Not(left), right)), positive)
            case Iff(left=left, right=right) if {type(left), type(right)} != {Var}:
                return self._normal(Ite(left, right, Not(right)), positive)
            case Equal(left=left, right=right) if not all(map(_is_opaque, (left, right))) and (
                isinstance(of := self._collections.get(left.sort), MapSort)
            ):
                key = [Var(f"key {i}", sort) for i, sort in enumerate(columns(of.key))]
                same = [] if of.value else [equal(contains(left, key), contains(right, key))]
                same += (
                    equal(get(left, key, *x), get(right, key, *x)) for x in enumerate(of.default)
                )
                return self.normal(forall(key, conjunction(same)), positive)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                test = self._normal(condition, True)
                cases = (test, then), (negated(test), otherwise)
                return disjunction(conjunction((c, self._normal(x, positive))) for c, x in cases)
            case Quantified(kind=kind, variables=variables, body=body):
                alone = {v: self._singles[v.sort] for v in variables if v.sort in self._singles}
                body = self._normal(instantiate(body, alone) if alone else body, kind == "exists")
                found = _miniscoped(variables, body)
                return found if (kind == "exists") == positive else negated(found)
            case _:
                return term if positive else negation(term)

    def parameters(self, action: Action) -> dict[Var, Term]:
        """Return what stands for the parameters in a pre-image; definitions are unfolded."""
        found: dict[Var, Term] = {
            p: self._singles.get(p.sort, _named(p)) for p in action.parameters
        }
        for variable, value in action.definitions.items():
            found[variable] = instantiate(value, found)
        return found

    def amount(self, action: Action | None) -> Var | None:
        """Return what stands for the time that passes, if an action is a tick."""
        trigger = action and action.trigger
        return _named(trigger.amount) if isinstance(trigger, Ticked) else None

    def initially(self, claim: Term) -> Term:
        """Return that an initial state violates a claim."""
        return self.normal(_before(claim, self._initial, {}), False)

    def of(self, claim: Term, action: Action, *, asserted: bool = False) -> Term:
        """Return that an action is enabled, and violates a claim: afterwards, unless `asserted`."""
        parameters = self.parameters(action)
        if action.name not in self._guards:
            contents = (c for c in action.contents if c.value is None)
            given = (implication(exists(c.variables, c.formula), c.formula) for c in contents)
            guard = conjunction((action.enabling, *given))
            self._guards[action.name] = self.normal(instantiate(guard, parameters))
        if asserted:
            held = instantiate(claim, parameters)
        else:
            held = _before(claim, action.updates, parameters)
            if not self._is_timed and type(claim) is Quantified and claim.kind == "forall":
                # That the same values did not violate it before tells what the step has changed.
                # With clocks it only adds readings, which the next tick makes useless.
                after = _before(claim.body, action.updates, parameters)
                held = forall(claim.variables, implication(claim.body, after))
        goal = conjunction((self.normal(held, False), self._guards[action.name]))
        return conjunction((goal, *self._elements(goal)))

    def _elements(self, goal: Term) -> Iterator[Term]:
        """Yield that what a formula reads from a list is an element of it, or out of range."""
        read = (x for x in subterms(goal) if type(x) is Operation and x.operator == "at")
        free = free_variables(goal)
        for container, index in dict.fromkeys(
            x.arguments for x in read if free_variables(x) <= free
        ):
            of = self._collections[container.sort]
            assert isinstance(of, ListSort)
            row = [Var(f"element {i}", sort) for i, sort in enumerate(columns(of.element))]
            same = (equal(x, at(container, index, i, x.sort)) for i, x in enumerate(row))
            inside = exists(row, conjunction((contains(container, row), *same)))
            yield disjunction((negated(in_range(container, index)), inside))


def _is_opaque(term: Term) -> bool:
    return type(term) is Var or (type(term) is Operation and term.operator == "at")


def _named(parameter: Var) -> Var:
    return Var(f"the {parameter.name}", parameter.sort)  # no bound variable has such a name


def _before(formula: Term, updates: Iterable[Update], parameters: Mapping[Var, Term]) -> Term:
    """Return the weakest precondition of a formula."""
    by_symbol = {update.symbol: update for update in updates}

    def updated(term: Apply) -> Term:
        if (update := by_symbol.get(term.symbol)) is None:
            return term
        row = zip(update.formals, term.arguments, strict=True)
        return instantiate(update.value, {**parameters, **dict(row)})

    return transform(formula, updated)
