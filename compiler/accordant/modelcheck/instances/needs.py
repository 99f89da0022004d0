"""How large an instance must be for a claim to fail in it.

Three-valued evaluation of the formula gives lower bounds: `c = d` holds wherever the type has one
value. And an instance without a counterexample to induction has no violation either.
"""

from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import product

from accordant.deadline import OutOfTime, allowance
from accordant.finite.domains import evaluate_condition, has_computed_values
from accordant.model.formulas.membership import mentioned
from accordant.model.sorts import OpaqueSort, OrderedSort, RoleSort, SetSort
from accordant.model.system import Model, QuorumLayout
from accordant.model.term import (
    And,
    Apply,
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
    conjunction,
    forall,
    implication,
    symbols_of,
)
from accordant.modelcheck.sizes import Scope
lazy from accordant.modelcheck.circuits import State, Transition

type Needs = Mapping[str, int]
"""Least sizes by the name of the sort. Sorts that need only one element are left out."""

_LARGEST = 6
"""A formula that holds for every size up to this one is taken to need nothing."""

_LARGEST_QUORUM = 1_000
"""A quorum that cannot be formed with so many values is taken to need nothing."""

type _Thresholds = tuple[tuple[Sort, int], ...]
"""Sorts of quorums, each with the size of its smallest set."""

_WORK = 20_000
"""Subformulas that are evaluated for one size, after which the rest are unknown."""


def minimum_sizes(model: Model, names: Collection[str] | None = None) -> dict[str, int]:
    """Return the sizes below which none of the claims `names` can fail; None is all claims."""
    each = [needs for name, needs in claim_needs(model).items() if names is None or name in names]
    least = {sort: min(needs.get(sort, 1) for needs in each) for one in each[:1] for sort in one}
    return {sort: size for sort, size in least.items() if size > 1}


def claim_needs(model: Model, only: Collection[str] | None = None) -> dict[str, Needs]:
    """Return for each claim, or `only` some, the sizes below which it holds in every state."""
    formulas: dict[str, list[Term]] = {p.name: [p.formula] for p in model.properties}
    for action in model.actions:
        for assertion in action.assertions:
            formula = forall(action.parameters, implication(action.guard, assertion.formula))
            formulas.setdefault(assertion.name, []).append(formula)
    sorts = {sort: tuple(_thresholds(model, sort)) for sort in _growing(model)}
    return {
        name: {s.name: n for s in sorts if (n := min(_least(f, s, sorts[s]) for f in own)) > 1}
        for name, own in formulas.items()
        if only is None or name in only
    }


def value_quorums(model: Model) -> list[QuorumLayout]:
    """Return the quorums of opaque values that are used: an instance may be too small for them."""
    own = [q for q in model.quorums if q.met is not None and q.of in _growing(model)]
    used = {symbol for formula in mentioned(model) for symbol in symbols_of(formula)} if own else ()
    return [quorum for quorum in own if quorum.met in used or quorum.member in used]


def least_quorum(quorum: QuorumLayout, scope: Scope) -> int | None:
    """Return how many values form a quorum, with the nodes and parameters of an instance."""
    totals, parameters = dict(scope.sizes), dict(scope.parameters)
    sizes = range(_LARGEST_QUORUM + 1)
    met = (n for n in sizes if evaluate_condition(quorum.threshold, n, totals, parameters))
    return next(met, None)


def meets(scope: Scope, needs: Needs) -> bool:
    """Whether an instance has at least these sizes."""
    return all(size >= needs[name] for name, size in scope.sizes if name in needs)


def is_inductive(
    model: Model, scope: Scope, names: Collection[str] | None, work: float
) -> bool | None:
    """Whether the claims together are inductive in an instance; None if that takes more work.

    This only decides where to search, and is in no verdict.
    """
    if has_computed_values(model) or model.sorts_of(SetSort) or model.positions is not None:
        return None  # the solver's instance would differ from that of the search
    deadline = allowance(work)
    claims = conjunction(p.formula for p in model.properties if names is None or p.name in names)
    try:
        step = Transition(model, scope, deadline)
        circuit = step.circuit
        circuit.require(step.clauses)
        after = step.after.closed(claims)
        breaks = (
            circuit.conjunction(
                (step.takes(a), circuit.disjunction((-after, step.fails(a, names))))
            )
            for a in model.actions
        )
        if circuit.solve([step.before.closed(claims), circuit.disjunction(breaks)], deadline):
            return False
        start = State(model, scope)
        start.circuit.require([*start.clauses, [start.is_initial()]])
        return not start.circuit.solve([-start.before.closed(claims)], deadline)
    except OutOfTime:
        return None


def _growing(model: Model) -> list[Sort]:
    declared = (d for d in model.sorts if isinstance(d, RoleSort | OpaqueSort | OrderedSort))
    return [d.sort for d in declared if d.sort not in model.singles and d.sort != model.positions]


def _thresholds(model: Model, sort: Sort) -> Iterator[tuple[Sort, int]]:
    """Yield each quorum of these values that has a fixed threshold, with its least size."""
    for quorum in value_quorums(model):
        if quorum.of == sort and quorum.is_fixed:
            yield quorum.sort, least_quorum(quorum, Scope(())) or 0


@lru_cache(maxsize=4096)
def _least(formula: Term, sort: Sort, thresholds: _Thresholds) -> int:
    for size in sorted({*range(1, _LARGEST + 1), *(n for _, n in thresholds if n)}):
        empty = {quorum for quorum, least in thresholds if size < least}
        if not _Abstraction(sort, size, empty).truth(formula, {}):
            return size
    return 1


class _Abstraction:
    """Three-valued evaluation in all structures in which one sort has a given size.

    Its elements are the numbers from zero, in their order. Nothing is known about other sorts or
    about any symbol but that order, so true means true in every state of every such instance.
    The `empty` sorts are those of the quorums that so few elements cannot form.
    """

    def __init__(self, sort: Sort, size: int, empty: Collection[Sort]) -> None:
        self._sort, self._size, self._empty, self._work = sort, size, empty, _WORK

    def truth(self, term: Term, values: Mapping[Var, Hashable]) -> bool | None:
        self._work -= 1
        if self._work < 0:
            return None
        match term:
            case Truth(value):
                return value
            case Not(operand):
                return _not(self.truth(operand, values))
            case And(operands):
                return _all(self.truth(operand, values) for operand in operands)
            case Or(operands):
                return _not(_all(_not(self.truth(operand, values)) for operand in operands))
            case Implies(left, right):
                return self.truth(Or((Not(left), right)), values)
            case Iff(left, right) | Equal(left, right):
                a, b = self._element(left, values), self._element(right, values)
                return True if a == b else False if type(a) is type(b) is int else None
            case Ite(condition, then, otherwise):
                return self.truth(
                    And((Implies(condition, then), Or((condition, otherwise)))), values
                )
            case Apply(symbol, (left, right)) if symbol.kind == "less":
                a, b = self._element(left, values), self._element(right, values)
                return a < b if type(a) is int and type(b) is int else False if a == b else None
            case Quantified("exists", variables, body):
                return _not(self.truth(Quantified("forall", variables, Not(body)), values))
            case Quantified(_, variables, _) if any(v.sort in self._empty for v in variables):
                return True
            case Quantified(_, variables, body):
                found = _all(self.truth(body, row) for row in self._rows(variables, values))
                # Another sort may be empty, as one of quorums can be.
                own = all(variable.sort == self._sort for variable in variables)
                return found if found or own else None
            case _:
                return None

    def _rows(
        self, variables: Sequence[Var], values: Mapping[Var, Hashable]
    ) -> Iterator[dict[Var, Hashable]]:
        each = (range(self._size) if v.sort == self._sort else (object(),) for v in variables)
        for row in product(*each):
            last = self._work < 0  # it evaluates to unknown, and so stands for all further rows
            yield {**values, **dict(zip(variables, row, strict=True))}
            if last:
                return

    def _element(self, term: Term, values: Mapping[Var, Hashable]) -> Hashable:
        """Return an element's number, or else a key that is equal only for equal values."""
        self._work -= 1
        if term.sort == self._sort and self._size == 1:
            return 0
        match term:
            case Var() if term in values:
                return values[term]
            case Apply(symbol) if symbol.kind == "zero" and term.sort == self._sort:
                return 0
            case Apply(symbol, arguments) if self._work > 0:
                return symbol, *(self._element(argument, values) for argument in arguments)
            case _:
                return object()


def _not(value: bool | None) -> bool | None:
    return None if value is None else not value


def _all(values: Iterable[bool | None]) -> bool | None:
    found: bool | None = True
    for value in values:
        if value is False:
            return False
        found = found and value
    return found
