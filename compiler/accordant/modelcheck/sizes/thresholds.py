"""The sizes that a deep search needs before a model-checked claim may pass.

With two nodes, a majority is everyone, and with three jobs `size(open) <= 3` is always true. So the
search gets two different quorums of each kind, and one value more than each threshold on a size.

A *threshold* is any literal that meets a size, in a comparison, a key or a slice. Either may have
come through variables, as in `credit := 5 - size(open)`.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Set
from typing import Final

from accordant.finite.domains import RADIUS, sorts_inside
from accordant.finite.steps import event_inputs
from accordant.model.sorts import ListSort, OpaqueSort, RoleSort
from accordant.model.system import Action, Compared, Model, QuorumLayout, Received, Update
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    Apply,
    Arithmetic,
    Ite,
    Number,
    Operation,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    subterms,
)
from accordant.modelcheck.sizes.scope import is_single, meets, sized_sorts, with_parameters

MOST_VALUES: Final = 32
MOST_VOTERS: Final = 7
"""The greatest sizes. All quorums are listed, so there cannot be many voters."""

type _Source = Sort | int
"""What goes into an integer: the number of some values of a sort, or a literal."""

type _Stored = Mapping[Symbol, Set[_Source]]


def beyond_thresholds(model: Model, of_claim: Compared = ()) -> dict[str, int]:
    """Return the least sizes, by the name of their sort, for the code and for one claim."""
    lists = {one.sort.name for one in model.sorts_of(ListSort)}
    growing = {name for name in sized_sorts(model) if not is_single(model, name)} | lists
    needs = [(quorum.of, 0) for quorum in model.quorums]
    stored = _stored(model)
    for sources in _meetings(model, stored, of_claim):
        sorts = sorts_inside(model, *(one for one in sources if isinstance(one, Sort)))
        needs += ((sort, one) for sort in sorts for one in sources if isinstance(one, int))
    found: dict[str, int] = {}
    for sort, threshold in {*needs}:
        if sort.name in growing and (size := _beyond(model, sort, threshold)) is not None:
            found[sort.name] = max(size, found.get(sort.name, size))
    counts = [found.get(s.name, 0) for own in stored.values() for s in own if isinstance(s, Sort)]
    if max(counts, default=0) > RADIUS:  # a variable must be able to hold such a size
        found[INT.name] = max(counts)
    return dict(sorted(found.items()))


def _beyond(model: Model, sort: Sort, threshold: int) -> int | None:
    """Return the size for a threshold; None if it would be too large."""
    quorums = [quorum for quorum in model.quorums if quorum.of == sort]
    if threshold >= (MOST_VOTERS if quorums else MOST_VALUES):
        return None
    return max([threshold + 1, *(_voters(model, quorum, threshold) for quorum in quorums)])


def _voters(model: Model, quorum: QuorumLayout, threshold: int) -> int:
    """Return the least number of voters with two quorums, both above a threshold; else 1."""
    for number in range(2, MOST_VOTERS + 1):
        sizes = tuple((n, 1 if is_single(model, n) else number) for n in sized_sorts(model))
        for scope in with_parameters(model, sizes):
            if meets(quorum, scope, number - 1) and not meets(quorum, scope, threshold):
                return number
    return 1


def _meetings(model: Model, stored: _Stored, of_claim: Compared) -> Iterator[set[_Source]]:
    """Yield the sources of the integers that some term takes together, and that is no integer."""
    codes = [(_terms(action), action.definitions) for action in model.actions]
    for terms, definitions in (*codes, ([formula for formula, _ in of_claim], {})):
        for term in {part for whole in terms for part in subterms(whole)}:
            if term.sort != INT or isinstance(term, Apply):
                operands = [one for one in children(term) if one.sort == INT]
                if operands and not isinstance(term, Ite):
                    yield _sources(operands, stored, definitions)
    # Lowering states a few sizes with a quantifier for each element.
    for formula, _ in (*of_claim, *(one for action in model.actions for one in action.compared)):
        if isinstance(formula, Quantified):
            yield {len(formula.variables), *(one.sort for one in formula.variables)}


def _terms(action: Action) -> list[Term]:
    contents = (content.formula for content in action.contents)
    return [action.guard, *contents, *(update.value for update in action.updates)]


def _stored(model: Model) -> _Stored:
    """Return the sources of the integer variables."""
    found = defaultdict[Symbol, set[_Source]](set)
    for update in (one for one in model.initial if one.symbol.result == INT):
        found[update.symbol] = _sources([update.value], {}, {})
    updates = [(a, one) for a in model.actions for one in a.updates if one.symbol.result == INT]
    for action, update in updates:
        found[update.symbol].update(_counted(model, action, update))
    known = -1
    while known != (known := sum(map(len, found.values()))):
        for action, update in updates:
            found[update.symbol] |= _sources([update.value], found, action.definitions)
    return found


def _counted(model: Model, action: Action, update: Update) -> Iterator[Sort]:
    """Yield the sorts of an event that `+= 1` may count, like the jobs of a `load`."""
    steps = (one for one in subterms(update.value) if isinstance(one, Arithmetic))
    if any(step.operator in ("+", "-") and step.right == ONE for step in steps):
        sender = [action.trigger.sender] if isinstance(action.trigger, Received) else []
        for sort in {one.sort for one in (*event_inputs(action), *sender)}:
            is_plain = sort != BOOL and isinstance(model.sort(sort.name), RoleSort | OpaqueSort)
            if is_plain and sort not in (*update.symbol.arguments[1:], model.call_sort):
                yield sort


def _sources(terms: Iterable[Term], stored: _Stored, named: Mapping[Var, Term]) -> set[_Source]:
    """Return what goes into some integers. `named` are the shared subterms."""
    found: set[_Source] = set()
    waiting = list(terms)
    for term in waiting:
        match term:
            case Number(value=value):
                found.add(abs(value))
            case Sum(variables=variables):
                found.update(variable.sort for variable in variables)
            case Operation(operator="length", arguments=(whole,)):
                found.add(whole.sort)
            case Apply(symbol=symbol):
                found.update(stored.get(symbol, ()))
            case Var() if term in named and named[term] not in waiting:
                waiting.append(named[term])
            case Arithmetic() | Ite():
                waiting += (one for one in children(term) if one.sort == INT)
            case _:
                pass
    return found
