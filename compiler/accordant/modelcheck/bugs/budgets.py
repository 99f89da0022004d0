"""How much work `explore` gives to novelty search, beside its exhaustive searches."""

from accordant.finite.domains import has_computed_values
from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.modelcheck.executions import claims, untimed

_PER_ACTION, _LEAST_WORK, _MOST_WORK = 0.1, 2.0, 8.0
"""The work of a first turn for each action, and its limits."""


def has_wide_states(model: Model) -> bool:
    """Whether a model has integers, lists or tasks, of which bit vectors can hold few."""
    return bool(model.tasks) or has_computed_values(model)


def _outgrows_instances(model: Model) -> bool:
    """Whether a model has lists, or times that matter. Small instances hide most of its bugs."""
    return bool(model.sorts_of(ListSort)) or untimed(model, claims(model)) is None


def deep_work(model: Model) -> float:
    """Return the work of the first turn of a deep search."""
    least = _LEAST_WORK * (2 if _outgrows_instances(model) else 1)
    return min(_MOST_WORK, max(least, _PER_ACTION * len(model.actions)))
