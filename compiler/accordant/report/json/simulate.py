"""The results of `simulate`, as data for JSON."""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from accordant_runtime.contract import Module
from accordant_runtime.schedule import dumps

from accordant.conformance import Violation
from accordant.conformance.coverage import handlers
from accordant.model.system import Model
from accordant.testing.campaign import CampaignResult, Failure


def campaign_data(
    module: Module,
    model: Model | None,
    result: CampaignResult,
    broken: Failure | None,
    saved: Path | None,
    verdict: str,
) -> Mapping[str, Any]:
    """Return the result of a campaign."""
    coverage, reproduced = result.coverage, None if broken is None else broken.reproduced
    return {
        "protocol": module.PROTOCOL,
        "verdict": verdict,
        "seeds": result.seeds,
        "repeated": result.repeated,
        "steps": result.steps,
        "ignored": result.ignored,
        "seconds": result.seconds,
        "steps_per_second": result.steps_per_second,
        "outputs": dict(result.outputs),
        "faults": dict(result.faults),
        "timeouts": dict(result.timeouts),
        "handlers": {}
        if model is None
        else {action.name: coverage.taken[action.name] for action in handlers(model)},
        "untaken": {} if model is None else coverage.untaken(model),
        "put_off": [
            {"line": line, "times": times} for line, times in coverage.assumptions().items()
        ],
        "violation": None
        if broken is None
        else {"seed": broken.seed, **violation_data(broken.violation)},
        "schedule": None
        if reproduced is None
        else json.loads(dumps(module, reproduced.shrunk.schedule)),
        "saved": None if saved is None else str(saved),
    }


def violation_data(violation: Violation) -> dict[str, Any]:
    """Return a violation as it is printed as JSON."""
    return {
        "kind": violation.kind,
        "name": violation.name,
        "step": violation.step,
        "detail": violation.detail,
    }
