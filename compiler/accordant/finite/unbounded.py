"""Three-valued evaluation of a formula over unbounded types, in a finite instance.

An instance has a greatest value of each ordered type and may lack some sets; the spec's types have
no such limits. So a formula's value counts only if it survives when existential variables range
over the instance, and universal ones also over further values above all others and over every set.
Otherwise the value is unknown.

**Soundness.** The instance's values are values of the type, so a witness there is a real one. A
universal formula then involves only named values and those of a counterexample. Above all named
values, values differ only in their owners and their relative order. So a counterexample has an
equivalent among the further values if each choice leaves room on both sides for the later ones,
which doubles their number for each variable.

An opaque type does not run out of values either. Its unused values are all alike, so a formula is
evaluated once more, with as many further ones as variables over them are in scope at once.
A variable for a quorum of them gets as many as form one. Further sets also have further opaque
elements.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import cached_property, reduce
from itertools import product
from operator import or_

from accordant.finite.active_domain import ActiveDomain, empty_before_use
from accordant.finite.domains import (
    OTHER,
    Met,
    Row,
    Structure,
    Value,
    all_sets,
    as_count,
    computed_sorts,
    constants,
    listed,
    quorum_sets,
)
from accordant.finite.reference import carrier, element_names
from accordant.finite.runs import holds_when_unused, sweeps, swept_above
from accordant.finite.steps import extend, machine
from accordant.model.formulas.forms import lift_conditionals, negation_normal, quantified, rebuild
from accordant.model.layout import leaves
from accordant.model.sorts import OpaqueSort, SetSort
from accordant.model.system import Action, Model, QuorumLayout
from accordant.model.term import (
    BOOL,
    INT,
    Apply,
    Join,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    conjuncts,
    implication,
    subterms,
    symbols_of,
)

SETS = 256
"""The most sets of one type in an instance."""

_NESTED = 3
"""The most nested universal variables over further values; with more, the result is unknown."""

_LARGEST_QUORUM, _LISTED = 200, 4096
"""The most values, and the most sets of them, that are added for a quorum of opaque values."""


class Unbounded:
    """A formula over `parameters`, to be evaluated in any state.

    Without `more_opaque`, opaque types have only the values of the state.
    """

    def __init__(
        self, model: Model, formula: Term, parameters: Sequence[Var] = (), more_opaque: bool = True
    ) -> None:
        self._model = model
        self._formula = formula
        self._parameters = parameters
        self._holds = machine(model).compile(formula, parameters)
        self._more_opaque = more_opaque
        self._certain: dict[bool, _Certain] = {}
        self._further: dict[bool, list[Sort]] = {}
        self._quorums: dict[bool, list[QuorumLayout]] = {}

    def __call__(self, state: Structure, *values: Value) -> bool | None:
        """Whether it holds for the values of the parameters; None if further ones may matter."""
        holds = bool(self._holds(state, *values))
        if holds not in self._certain:
            normal = negation_normal(lift_conditionals(self._formula), holds)
            opaque = endless_opaque(self._model) if self._more_opaque else frozenset()
            self._certain[holds] = _Certain(self._model, normal, self._parameters, opaque)
            self._further[holds] = open_opaque(self._model, normal) if self._more_opaque else []
            self._quorums[holds] = open_quorums(self._model, normal) if self._more_opaque else []
        further = [*self._further[holds]]
        for quorum in self._quorums[holds]:  # enough for one that has only further values
            met = _met(state, quorum)
            further += [quorum.of] * next(filter(met.of, range(_LARGEST_QUORUM)), _LARGEST_QUORUM)
            size = len(state.carriers[quorum.of]) + further.count(quorum.of)
            if size >= _LARGEST_QUORUM or (quorum in listed(self._model) and 2**size > _LISTED):
                return None
        if further:
            more = with_opaque_values(self._model, state, further)
            if self._reads_swept or bool(self._holds(more, *values)) != holds:
                return None
        return holds if self._certain[holds](state, *values) else None

    @cached_property
    def _reads_swept(self) -> bool:
        """Whether it reads a ghost whose rows at further opaque values are unknown."""
        opaque, read = endless_opaque(self._model), symbols_of(self._formula)
        return any(ghost in read and sorts & opaque for ghost, sorts in sweeps(self._model).items())


def endless_opaque(model: Model) -> frozenset[Sort]:
    """Return the opaque sorts that always have a further value.

    No `assume` about constants can range over all values of a type, and no quorum's threshold can
    depend on their number. So nothing limits it.
    """
    opaque = frozenset(declaration.sort for declaration in model.sorts_of(OpaqueSort))
    return opaque - {model.call_sort}


def open_quorums(model: Model, formula: Term) -> list[QuorumLayout]:
    """Return the quorums of which one with further values may make a formula false.

    The formula is in normal form.
    """
    universal = (p for p in subterms(formula) if isinstance(p, Quantified) and p.kind == "forall")
    sorts = {variable.sort for one in universal for variable in one.variables}
    return [one for one in model.quorums if one.sort in sorts and one.of in endless_opaque(model)]


def _met(state: Structure, quorum: QuorumLayout) -> Met:
    assert quorum.met is not None
    met = state.relations[quorum.met]
    assert isinstance(met, Met)
    return met


def open_opaque(model: Model, formula: Term) -> list[Sort]:
    """Return the sort of each further opaque value that it may take to make a formula false.

    The formula is in normal form. Variables share a value unless one is in the other's scope.
    """
    sorts = endless_opaque(model)
    quantifiers = [
        part
        for part in subterms(formula)
        if isinstance(part, Quantified) and any(v.sort in sorts for v in part.variables)
    ]
    if all(one.kind == "exists" for one in quantifiers):
        return []
    domain = ActiveDomain(sorts, empty_before_use(model).difference(sweeps(model)))
    universal = (one for one in quantifiers if one.kind == "forall")
    if all(holds_when_unused(model, one.body, v) for one in universal for v in domain.open(one)):
        return []

    def nested(term: Term) -> Counter[Sort]:
        own = domain.open(term) if isinstance(term, Quantified) else ()
        return Counter(v.sort for v in own) + reduce(or_, map(nested, children(term)), Counter())

    return sorted(nested(formula).elements(), key=str)


class _Certain:
    """Whether a formula in normal form that holds in an instance also holds for unbounded types."""

    def __init__(
        self, model: Model, formula: Term, parameters: Sequence[Var], opaque: frozenset[Sort]
    ) -> None:
        self._model = model
        self._opaque = opaque
        computed = computed_sorts(model)
        self._inside = {
            d.sort: Symbol(f"in the instance: {d.sort}", (d.sort,), BOOL, mutable=False)
            for d in model.sorts
            if d.truncated and d.sort not in computed  # formulas about these are evaluated exactly
        }
        self._known = True  # what the formula reads of further values
        self._nested = 0
        self._of_sets = False
        self._elements: list[Sort] = []  # a further opaque value for each that a further set needs
        self._holds = machine(model).compile(self._bounded(formula, 0), parameters)

    # These two analyse every action, and a formula without quantifiers needs neither.
    @cached_property
    def _domain(self) -> ActiveDomain:
        return ActiveDomain(frozenset(self._inside), empty_before_use(self._model))

    @cached_property
    def _swept(self) -> frozenset[Symbol]:
        return swept_above(self._model)

    def __call__(self, state: Structure, *values: Value) -> bool:
        if self._nested == 0:
            return True
        if self._nested > _NESTED or not self._known:
            return False
        more: Structure | None = with_more_values(self._model, state, 2**self._nested)
        if more is not None and self._of_sets:
            more = with_opaque_values(self._model, more, self._elements)
            more = with_more_sets(self._model, more)
        if more is None:
            return False
        inside = {
            symbol: frozenset((value,) for value in state.carriers[sort])
            for sort, symbol in self._inside.items()
        }
        known = Structure(more.carriers, {**more.relations, **inside}, more.functions)
        return bool(self._holds(known, *values))

    def _bounded(self, term: Term, nested: int) -> Term:
        """Return the formula with its existential variables restricted to the instance.

        So are universal variables for which the body holds at all unused values, or at all that are
        not below a value of the instance. `nested` counts the enclosing variables over further
        values.
        """
        if isinstance(term, Sum | Join):
            # Its body has no polarity, so further values must not matter.
            if self._domain.of_unused(term):
                self._known, self._nested = False, max(self._nested, 1)
            return term
        if not isinstance(term, Quantified):
            return rebuild(term, lambda child: self._bounded(child, nested))
        if as_count(term) is not None:
            return term  # further values between two others are real ones too
        further = frozenset[Var]()
        if term.kind == "forall":
            further = self._domain.open(term) - self._low(term.body)
        if further and symbols_of(term.body) & self._swept:
            self._known = False
        nested += len(further)
        self._nested = max(self._nested, nested)
        for variable in sorted(further, key=str):
            if isinstance(declared := self._model.sort(variable.sort.name), SetSort):
                self._of_sets = True
                self._elements += (one for one in leaves(declared.element) if one in self._opaque)
        inside = conjunction(
            Apply(self._inside[v.sort], (v,))
            for v in term.variables
            if v.sort in self._inside and v not in further
        )
        body = self._bounded(term.body, nested)
        join = implication(inside, body) if term.kind == "forall" else conjunction((inside, body))
        return quantified(term.kind, term.variables, join)

    def _low(self, body: Term) -> frozenset[Var]:
        """Return variables that lie below values of the instance wherever `body` does not hold."""
        less = set(self._model.orders.values())
        orders = [
            atom.arguments
            for atom in conjuncts(negation_normal(body, positive=False))
            if isinstance(atom, Apply) and atom.symbol in less
        ]
        found: set[Term] = set()
        for _ in orders:  # one may lie below another that does
            found |= {low for low, high in orders if isinstance(high, Apply) or high in found}
        return frozenset(low for low in found if isinstance(low, Var))


def needed_sorts(model: Model, action: Action) -> tuple[Sort, ...]:
    """Return the sorts of which a step needs greater or fresh values, which an instance may lack.

    Not all such values are parameters: in a loop, each iteration has its own next value.
    """
    read = symbols_of(action.above)
    counters = (sort for sort, following in model.counters.items() if following in read)
    return tuple(dict.fromkeys((*(variable.sort for variable in action.fresh), *counters)))


def fails(model: Model, name: str, state: Structure) -> bool:
    """Whether a property does not hold in a state, whatever further values there are."""
    formula = next(p.formula for p in model.properties if p.name == name)
    return Unbounded(model, formula)(state) is False


def with_more_values(
    model: Model, state: Structure, rounds: int, opaque: Sequence[Sort] = ()
) -> Structure:
    """Return the state with more values of each ordered sort, above all others.

    Each round adds one value per owner, or two if the sort has no owners, and one of each `opaque`
    sort. The rows of swept ghosts at these values are unknown; see `swept_above`.
    """
    for sort in model.orders:
        owners: Sequence[Value | None] = (None, None)
        if sort in model.owners:
            owners = state.carriers[model.owners[sort].result]
        for number, owner in enumerate([*owners] * rounds, len(state.carriers[sort])):
            element = f"further {sort}{number}"
            fixed = _constants_with(model, state, sort, element)
            state = extend(model, state, sort, element, owner=owner, constants=fixed)
    return with_opaque_values(model, state, [*opaque] * rounds)


def with_opaque_values(model: Model, state: Structure, sorts: Iterable[Sort]) -> Structure:
    """Return the state with one more value for each mention of an opaque sort."""
    for sort in sorts:
        element = f"further {sort}{len(state.carriers[sort])}"
        fixed = _constants_with(model, state, sort, element)
        state = extend(model, state, sort, element, constants=fixed)
        for quorum in (one for one in listed(model) if one.of == sort):
            met = _met(state, quorum)
            for members in quorum_sets(quorum, state.carriers[sort], met.totals, met.parameters):
                if element in members:
                    state = extend(model, state, quorum.sort, members)
    return state


def with_further_value(model: Model, state: Structure, sort: Sort) -> Structure:
    """Return the state with one more value of a sort, above all others; owners take turns."""
    number = len(state.carriers[sort])
    element = element_names(model, sort, number + 1)[-1]
    owner = None
    if sort in model.owners:
        owners = state.carriers[model.owners[sort].result]
        owner = owners[number % len(owners)]
    fixed = _constants_with(model, state, sort, element)
    return extend(model, state, sort, element, owner=owner, constants=fixed)


def _constants_with(
    model: Model, state: Structure, sort: Sort, element: Value
) -> dict[Symbol, Mapping[Row, Value]]:
    """Return the rows of the constant maps for a new element, each with the first value."""
    found: dict[Symbol, Mapping[Row, Value]] = {}
    for symbol in constants(model):
        if symbol.result != BOOL and sort in symbol.arguments:
            columns = [
                (*state.carriers[s], element)
                if s == sort
                else (OTHER,)
                if s == INT
                else carrier(state, s)
                for s in symbol.arguments
            ]
            rows = (row for row in product(*columns) if element in row)
            found[symbol] = dict.fromkeys(rows, state.carriers[symbol.result][0])
    return found


def with_more_sets(model: Model, state: Structure) -> Structure | None:
    """Return the state with every set of the elements that it has; None if these are too many."""
    for declaration in model.sorts_of(SetSort):
        sets = all_sets(declaration.element, state.carriers, SETS)
        if sets is None or INT in leaves(declaration.element):
            return None
        for new in set(sets).difference(state.carriers[declaration.sort]):
            state = extend(model, state, declaration.sort, new)
    return state
