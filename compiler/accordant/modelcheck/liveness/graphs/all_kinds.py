"""A claim's second check, with each kind of value of a setting; see `finite.reference.settings`."""

from typing import Final

from accordant.finite.domains import integer_range
from accordant.finite.reference import KINDS_WORK, most_combinations, with_all_kinds
from accordant.model.system import Model
from accordant.modelcheck.liveness.fairness import keeps_all_executions, names_setting
from accordant.modelcheck.liveness.graphs.state_graph import EXPANSION
from accordant.verdict import Possible, Reachable, Unknown

_ORDINARY: Final = 500
"""Up to so many combinations of one step's inputs, a second check has all of `KINDS_WORK`."""

_STEPS: Final = 100_000
"""With more, it has the work of the states in which the evaluator takes about so many steps."""


@keeps_all_executions("only the range of integers grows")
def second_model(model: Model, first: Possible | Reachable | Unknown) -> Model | None:
    """Return the model to check next, if other values of settings may change the `first` result."""
    if isinstance(first, Reachable) or (isinstance(first, Unknown) and first.out_of_time):
        return None
    if isinstance(first, Possible):
        return with_all_kinds(model, [n for n, _ in model.settings if names_setting(first, n)])
    return with_all_kinds(model, dict(model.settings))


def second_work(wider: Model) -> float:
    """Return the limit on work. The evaluator counts states, however many steps each has."""
    combinations = most_combinations(wider, integer_range(wider, {}))
    return KINDS_WORK if combinations <= _ORDINARY else EXPANSION * _STEPS / combinations


def says_more(
    second: Possible | Reachable | Unknown, first: Possible | Reachable | Unknown
) -> bool:
    """Whether a second verdict replaces the first. A pass must not have lost anything for it."""
    if isinstance(second, Possible) and isinstance(first, Possible):
        return set(second.bounded) <= set(first.bounded) and _deciding(second) >= _deciding(first)
    return not isinstance(second, Unknown)


def _deciding(verdict: Possible) -> int:
    return sum(one.decides for one in verdict.instances)
