"""The result of `explore`, as data for JSON."""

from __future__ import annotations

from typing import Any

from accordant.finite.integers import intervals
from accordant.model.system import Model
from accordant.model.term import INT
from accordant.modelcheck.explicit.exhaustive import Exploration
from accordant.modelcheck.scope import Scope
from accordant.report.text.executions import trace_data
from accordant.report.text.explore import unchecked
from accordant.report.text.links import exclusion_data
from accordant.verdict import Reachable


def exploration_data(
    model: Model, path: str, found: Exploration, status: str, operations: int | None = None
) -> dict[str, Any]:
    """Return everything that is said; keys are always present."""
    execution: Reachable | None = found.found
    return {
        "file": path,
        "protocol": model.name,
        "status": status,
        "reason": unchecked(model, path, found) or None,
        "ending": found.ending,
        "engine": "native" if found.without is None else "evaluator",
        "operations": operations,
        "instances": [
            {
                "sizes": instance.scope.named_sizes(model),
                "parameters": dict(instance.scope.parameters),
                "states": instance.states,
                "distinct": instance.distinct,
                "depth": instance.depth,
                "complete": instance.complete,
                "missing": instance.missing,
                "integers": _integers(model, instance.scope),
                "limited": instance.limited,
            }
            for instance in found.visited
        ],
        "too_small_for": found.too_small_for(model),
        "unsure": list(found.unsure),
        "broken": None if execution is None else execution.name,
        "execution": None if execution is None else trace_data(model, execution.trace),
        "excluded_by": exclusion_data(model, execution),
        "searched": None if execution is None else execution.bound,
    }


def _integers(model: Model, scope: Scope) -> list[list[int]] | None:
    if INT.name not in dict(scope.sizes):
        return None
    return [list(interval) for interval in intervals(scope.integers(model))]
