"""The bounds that the sizes of instances put on executions; see `reductions`."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from accordant.finite.domains import (
    RADIUS,
    computed_sorts,
    constants,
    inputs,
    setting_inputs,
    sorts_inside,
)
from accordant.finite.reference import untried_settings
from accordant.model.sorts import ListSort
from accordant.model.system import Action, Model, TimedOut
from accordant.model.term import INT, Sort, Var, free_variables
from accordant.modelcheck.liveness.fairness.budget import timers_wait
from accordant.modelcheck.liveness.fairness.calls import call_step, is_late
from accordant.modelcheck.liveness.fairness.labels import Labelled
from accordant.modelcheck.liveness.fairness.reductions import Bound, Omission, Reduction
from accordant.modelcheck.sizes import BUDGETS, DUPLICATES, Scope, budget_words
from accordant.verdict import Cause, Possible

FULL_LINK: Final = "place on a full link"
CROWDED_LINK: Final = "copy of a message in flight"
"""What an instance `lacks`, apart from the values of a type."""


def budgets(model: Model, scopes: Collection[Scope]) -> Iterator[Bound]:
    """Yield the least budget of some instances, if one of them has any."""
    sizes = dict(sorted((pair for scope in scopes for pair in scope.sizes), reverse=True))
    if words := budget_words(sizes):
        if DUPLICATES in sizes and timers_wait(model):
            words += ", and timers that wait for crowded links"
        yield Bound(words, next(name for name in BUDGETS if name in sizes))


def lacking(model: Model, lacks: Mapping[str, Scope]) -> Iterator[Reduction]:
    """Yield what an instance means for the verdict if it decides the claim, but `lacks` values."""
    for name, scope in lacks.items():
        if name == CROWDED_LINK:
            yield Omission(
                f"with {scope.describe(model)}, a stable execution has more equal messages in "
                "flight than are searched; send fewer copies, or leave out `when stable`",
                cause=Cause.UNSUPPORTED,
            )
        elif name == FULL_LINK:
            assert model.positions is not None
            size = model.positions.name
            yield Bound(f"up to {_counted(scope.size(size), 'message')} on a link", size)
        elif name in dict(scope.sizes):
            yield values_bound(name, scope.size(name))
        else:
            yield Omission(
                f"with {scope.describe(model)}, an execution needs another {name}",
                cause=Cause.FEW_VALUES,
            )


def lack_cause(lacks: Collection[str]) -> Cause:
    """Return why an instance that `lacks` these values leaves a claim open."""
    return Cause.FULL_LINK if FULL_LINK in lacks else Cause.FEW_VALUES


def values_bound(name: str, count: int, at_a_time: bool = False) -> Bound:
    """Return the bound on the values of a type, in all or in use `at_a_time`."""
    words = f"up to {_counted(count, 'value')} of {name}"
    return Bound(f"{words} at a time" if at_a_time else f"{words} in all", name)


def ranges(asked: Labelled, scopes: Collection[Scope]) -> Iterator[Bound]:
    """Yield the bounds on the integers and lists that inputs and constants take, but settings.

    Values that steps compute need none: an instance is not complete if one leaves its range.
    """
    model = asked.model
    sorts = {s.result for s in constants(model) if s in asked.kept}
    sorts.update(variable.sort for variable, setting in _read_inputs(asked) if setting is None)
    inside = sorts_inside(model, *sorts)
    if INT in inside and (radii := _sizes(scopes, [INT])):
        yield Bound(f"integer inputs within {min(radii)} of zero or a literal", INT.name)
    lists = [d.sort for d in model.sorts_of(ListSort) if d.sort in inside]
    if lengths := _sizes(scopes, lists):
        yield Bound(f"lists up to length {min(lengths)} as inputs", lists[0].name)


def settings(model: Model, asked: Labelled, scopes: Collection[Scope]) -> Iterator[Bound]:
    """Yield the bounds on the settings of a `model` that matter to what is `asked` of it."""
    untried = {name for one in scopes for name in untried_settings(model, one.integers(model))}
    radius = min(_sizes(scopes, [INT]), default=RADIUS)
    for name in sorted(untried.intersection(setting for _, setting in _read_inputs(asked))):
        words = f"{_setting_words(name)} {radius} of its default, its ends or a literal"
        yield Bound(words, INT.name)


def names_setting(verdict: Possible, name: str) -> bool:
    """Whether a verdict has the bound of `settings` on this one."""
    return _setting_words(name) in verdict.budget


def _setting_words(name: str) -> str:
    return f"the setting {name} within"


def _read_inputs(asked: Labelled) -> Iterator[tuple[Var, str | None]]:
    """Yield the inputs with a range that steps read, each with the setting that it is, if any."""
    model = asked.model
    for action in model.actions[: asked.actions]:
        if takes_inputs(model, action):
            given = set(inputs(action, computed_sorts(model)))
            values = (u.value for u in action.updates if u.symbol in asked.kept)
            terms = action.unfolded(action.guard, *values)
            names = setting_inputs(model, action)
            yield from ((v, names.get(v)) for term in terms for v in free_variables(term) & given)


def takes_inputs(model: Model, action: Action) -> bool:
    """Whether an action can bring in values from outside the protocol."""
    if any(choice.kind == "ask" for choice in action.choices):
        return True
    own = isinstance(action.trigger, TimedOut) or call_step(model, action) or is_late(model, action)
    return not own


def _sizes(scopes: Collection[Scope], sorts: Sequence[Sort]) -> list[int]:
    names = {sort.name for sort in sorts}
    return [size for scope in scopes for name, size in scope.sizes if name in names]


def _counted(count: int, word: str) -> str:
    return f"{count} {word}" if count == 1 else f"{count} {word}s"
