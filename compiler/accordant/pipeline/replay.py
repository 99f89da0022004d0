"""Replay of a saved schedule, and the result that it shares with a campaign."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Literal, TypeAlias

from accordant_common.text_files import TextError, read_data
from accordant_runtime.contract import Module
from accordant_runtime.schedule import Schedule, ScheduleError, loads
from accordant_runtime.simulation.replay import Replay, ReplayError, replay

from accordant.api.result import Result, Views, joined
from accordant.conformance import Monitor, Violation
from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.model.system import Model
from accordant.report.ci.outcome import Outcome
from accordant.report.html.document import Part
from accordant.report.json.simulate import violation_data
from accordant.report.text.simulate import replay_lines, step_lines
from accordant.testing.campaign import asserted

Verdict: TypeAlias = Literal[
    "no violation", "violation", "nothing checked", "unknown", "unfinished"
]


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class SimulateResult(Result):
    """The result of `simulate`: the first `violation`, its `seed` and its shrunk `schedule`."""

    command = "simulate"

    status: Verdict
    steps: int
    violation: Violation | None = None
    seed: int | None = None
    schedule: Schedule | None = None


def run_schedule(
    module: Module,
    path: Path,
    one: Compiled | None,
    given: Path | Schedule,
    check: Literal["every", "end"],
) -> SimulateResult:
    """Run a schedule, or the one in a file, on the module from `path`."""
    schedule = read_schedule(module, given) if isinstance(given, Path) else given
    model = None if one is None else one.model
    try:
        result, violations = _checked_replay(module, model, schedule, check)
    except ReplayError as error:
        raise UsageError(f"{given if isinstance(given, Path) else 'replay'}: {error}") from None
    verdict, first = _replayed(result, violations), next(iter(violations), None)
    text = joined(replay_lines(module, schedule, result, violations, verdict))
    data = {
        "protocol": module.PROTOCOL,
        "steps": len(schedule.steps),
        "ignored": list(result.ignored),
        "verdict": verdict,
        "violations": [violation_data(violation) for violation in violations],
    }

    def outcomes() -> list[Outcome]:
        from accordant.report.ci.runs import of_simulation

        lines, handled = step_lines(module, schedule), verdict != "nothing checked"
        return [*of_simulation(str(path), module.PROTOCOL, model, first, lines, handled=handled)]

    part = partial(_replayed_part, one, module, schedule, data, violations)
    return SimulateResult(
        protocol=module.PROTOCOL,
        file=path,
        status=verdict,
        steps=len(schedule.steps),
        violation=first,
        schedule=schedule,
        _views=Views(lambda: text, lambda: data, outcomes, part),
    )


def read_schedule(module: Module, file: Path) -> Schedule:
    """Return the schedule in a file. Raises `UsageError`."""
    try:
        text = read_data(file)
    except OSError as error:
        raise UsageError(f"cannot read {file}: {error.strerror}") from None
    except TextError as error:
        raise UsageError(f"cannot read {file}: {error}") from None
    try:
        return loads(module, text)
    except (ScheduleError, RecursionError) as error:
        raise UsageError(f"{file} is not a schedule: {error}") from None


def _replayed_part(
    one: Compiled | None,
    module: Module,
    schedule: Schedule,
    data: Mapping[str, Any],
    violations: Sequence[Violation],
) -> Part:
    from accordant.report.html.runs import replay_part, run_again, titled

    violation = violations[0] if violations else None
    if violation is not None:
        schedule = schedule.with_steps(schedule.steps[: violation.step])
    title = "The schedule"
    if violation is not None:
        title = titled(violation.kind, violation.name)
    return replay_part(one, module, data, [run_again(one, module, schedule, title, violation)])


def _replayed(result: Replay, violations: Sequence[Violation]) -> Verdict:
    if violations:
        return "violation"
    return "no violation" if len(result.records) > len(result.ignored) else "nothing checked"


def _checked_replay(
    module: Module, model: Model | None, schedule: Schedule, check: Literal["every", "end"]
) -> tuple[Replay, list[Violation]]:
    """Replay with the checks. What the reader asks about is safety, so invariants come second.

    In a protocol that is wrong they often fail long before safety does, and a replay ends at
    the first violation.
    """
    violations: list[Violation] = []
    for monitor in _monitors(model, check):
        result = replay(module, schedule, monitor)
        violations = [] if monitor is None else monitor.violations
        if violations:
            break
    if not violations and result.failed is not None:
        violations = [asserted(result.failed, len(result.records))]
    return result, violations


def _monitors(model: Model | None, check: Literal["every", "end"]) -> Sequence[Monitor | None]:
    if model is None:
        return (None,)
    return [Monitor(model, check=check, invariants=invariants) for invariants in (False, True)]
