"""Which values of its settings an instance tries.

A setting is an input of each step that reads it. Take the largest subterms of the steps that depend
on nothing but that input, such as `100 // batch = 3`. Two values for which these all agree are of
one *kind*: no step can tell them apart, so trying one is trying both. If a step stores the setting,
or compares it with a variable, each value is a kind of its own.

All inputs share one range of integers, so a value of each kind can multiply the steps of a state. A
search therefore has only the values of `integer_range` at first. If that leaves a question open and
there are few kinds, a second search has them all, and a limit on its work. Unless that one ends,
the first result stands, and says which values it lacks.
"""

from collections.abc import Collection, Iterator, Mapping
from functools import lru_cache
from typing import Final

from msgspec.structs import replace

from accordant.finite.domains import (
    Row,
    Structure,
    inputs,
    integer_range,
    setting_inputs,
    setting_values,
)
from accordant.finite.reference.evaluator import evaluate
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Action, Elements, Model
from accordant.model.term import (
    INT,
    Join,
    Operation,
    Quantified,
    Sum,
    Term,
    Var,
    children,
    free_variables,
    subterms,
    symbols_of,
)

KINDS: Final = 99
"""The most kinds of values of a setting of which an instance tries all."""

WIDEST: Final = 1_000
"""The most values of a setting that are sorted into kinds."""

KINDS_WORK: Final = 3.0
"""The work of a second search, with all kinds."""

_COMBINATIONS: Final = 50_000
"""The most combinations of one step's integer inputs in a second search.

Searches look at their limit on work only between states.
"""

_VALUE: Final = Var("value of the setting", INT)


def with_all_kinds(model: Model, names: Collection[str]) -> Model | None:
    """Return a model whose instances have each kind of those of some settings that have few.

    It has the same executions: the values are further defaults, which only `integer_range` reads.
    None if there is nothing to add, or if a step would have too many combinations of inputs.
    """
    present = set(setting_values(model))
    added = [
        (name, kind[0])
        for name in names
        for kind in _kinds(model, name) or ()
        if present.isdisjoint(kind)
    ]
    if not added:
        return None
    wider = replace(model, setting_defaults=(*model.setting_defaults, *added))
    return wider if has_few_steps(model, integer_range(wider, {})) else None


def has_few_steps(model: Model, integers: Collection[int]) -> bool:
    """Whether a second search can afford to try some integers for all inputs of each step."""
    return most_combinations(model, integers) <= _COMBINATIONS


def most_combinations(model: Model, integers: Collection[int]) -> int:
    """Return in how many ways the inputs of one step can take some integers, at most."""
    return max((int(len(integers) ** len(inputs(action))) for action in model.actions), default=1)


def with_settings(model: Model, integers: Collection[int]) -> tuple[int, ...]:
    """Return some integers, with a value of each kind that they lack of a setting with few."""
    found = set(integers)
    for name, _ in model.settings:
        found.update(kind[0] for kind in _kinds(model, name) or () if found.isdisjoint(kind))
    return tuple(sorted(found))


def untried_settings(model: Model, integers: Collection[int]) -> list[str]:
    """Return the settings that have values for which none of some integers stands."""
    tried = set(integers)

    def is_covered(name: str, low: int, high: int) -> bool:
        if (kinds := _kinds(model, name)) is not None:
            return not any(map(tried.isdisjoint, kinds))
        return sum(low <= value <= high for value in tried) == high - low + 1

    return [name for name, ends in model.settings if not is_covered(name, *ends)]


def settled_inputs(model: Model, action: Action, integers: Collection[int]) -> set[Var]:
    """Return the inputs of an action that are settings of which some integers have every kind."""
    names = setting_inputs(model, action)
    untried = untried_settings(model, integers) if names else []
    return {variable for variable, name in names.items() if name not in untried}


def _kinds(model: Model, name: str) -> tuple[tuple[int, ...], ...] | None:
    """Return the values of a setting by kind, if any step reads it; None if there are too many."""
    low, high = dict(model.settings)[name]
    readers = [
        (action, variable)
        for action in model.actions
        for variable, own in setting_inputs(model, action).items()
        if own == name
    ]
    if not readers:
        return ()
    if high - low >= WIDEST:
        return None
    tests = frozenset(term for action, variable in readers for term in _own_terms(action, variable))
    return _sorted_values(tests, low, high)


@lru_cache(maxsize=64)
def _sorted_values(
    tests: frozenset[Term], low: int, high: int
) -> tuple[tuple[int, ...], ...] | None:
    nothing = Structure({}, {}, {})
    kinds: dict[Row, list[int]] = {}
    for value in range(low, high + 1):
        results = tuple(evaluate(test, nothing, {_VALUE: value}) for test in tests)
        kinds.setdefault(results, []).append(value)
        if len(kinds) > KINDS:
            return None
    return tuple(map(tuple, kinds.values()))


def _own_terms(action: Action, given: Var) -> Iterator[Term]:
    """Yield the largest subterms of an action that depend only on an input, over `_VALUE`."""
    known: dict[Var, Term] = {given: _VALUE}
    terms = list(_terms(action))
    for content in action.contents:
        if content.value is not None and _is_own(content.value, known):
            known[content.variables[0]] = instantiate(content.value, known)
        else:
            terms.append(content.formula)
    seen = set[Term]()
    while terms:
        term = terms.pop()
        if term in seen or free_variables(term).isdisjoint(known):
            continue
        seen.add(term)
        if _is_own(term, known):
            yield instantiate(term, known)
        else:
            terms += children(term)


def _is_own(term: Term, known: Mapping[Var, Term]) -> bool:
    """Whether a term can be evaluated from some variables, without a state or an instance."""
    if not free_variables(term) <= known.keys() or symbols_of(term):
        return False
    return not any(isinstance(part, Quantified | Sum | Join | Operation) for part in subterms(term))


def _terms(action: Action) -> Iterator[Term]:
    yield action.guard
    yield from (update.value for update in (*action.updates, *action.arming, *action.restarts))
    yield from (assertion.formula for assertion in action.assertions)
    for effect in (*action.effects, *action.questions):
        yield effect.condition
        for field in effect.fields:
            yield from (field.formula,) if isinstance(field, Elements) else field
