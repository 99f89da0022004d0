"""Replay of a saved schedule."""

from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import Literal

from accordant_common.text_files import TextError, read_text
from accordant_runtime.contract import Module
from accordant_runtime.schedule import Schedule, ScheduleError, dumps, loads
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.simulation.replay import Replay, ReplayError, replay
from accordant_runtime.step import Entry

from accordant.conformance import Monitor, Violation
from accordant.describe.runs.simulate import replayed, run_again
from accordant.document import runs
from accordant.errors import UsageError
from accordant.frontend import Compiled
from accordant.model.system import Model
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import schedule_path
from accordant.testing.campaign import asserted, stable_violation
from accordant.testing.liveness.runs import StableRun
from accordant.testing.liveness.seeds import Tally
from accordant.testing.liveness.stalls import explained


def run_schedule(
    module: Module,
    path: Path,
    one: Compiled | None,
    given: Path | Schedule,
    check: Literal["every", "end"],
    call: Call,
) -> runs.Replay:
    """Run a schedule, or the one in a file, on the module from `path`."""
    schedule = read_schedule(module, given) if isinstance(given, Path) else given
    model = None if one is None else one.model
    tallies: dict[str, Tally] = {}
    stable: tuple[Entry, ...] = ()
    try:
        result, violations = _checked_replay(module, model, schedule, check)
        if model is not None and schedule.stable is not None and not violations:
            run = StableRun(module, Monitor(model, check=check), schedule)
            tallies[run.claim.name] = Tally()
            tallies[run.claim.name].count(run.play(strict=True, probe=True))
            found = explained(run) if run.stuck else stable_violation(run)
            result, violations, stable = run.result, [found] if found else [], steps_of(run.records)
    except ReplayError as error:
        raise UsageError(f"{given if isinstance(given, Path) else 'replay'}: {error}") from None
    status = "no violation" if len(result.records) > len(result.ignored) else "nothing checked"
    status = "unknown" if any(tally.undecided for tally in tallies.values()) else status
    status, first = "violation" if violations else status, next(iter(violations), None)
    document = replayed(module, path, model, schedule, result, violations, status, tallies, stable)
    shown = schedule if first is None else schedule.with_steps(schedule.steps[: first.step])
    steps = partial(run_again, model, module, shown, "The schedule", first, stable)
    objects = {"violation": first, "schedule": schedule}
    call.report(document, Extras(one.source if one else None, steps=steps, objects=objects))
    return document


def save_schedule(
    module: Module, schedule: Schedule, save: bool | Path, seed: int | None, call: Call
) -> Path | None:
    """Write the schedule of a violation, if `save` says so. Return its file, if it is written."""
    if save is False:
        return None
    name = "violation.json" if seed is None else f"violation-{seed}.json"
    file = schedule_path(Path(name)) if save is True else save
    try:
        file.write_text(dumps(module, schedule), encoding="utf-8")
    except OSError as error:  # the result is still worth having
        call.warn(f"accordant: cannot write {file}: {error.strerror}\n")
        return None
    return file


def read_schedule(module: Module, file: Path) -> Schedule:
    """Return the schedule in a file. Raises `UsageError`."""
    try:
        text = read_text(file)
    except OSError as error:
        raise UsageError(f"cannot read {file}: {error.strerror}") from None
    except TextError as error:
        raise UsageError(f"cannot read {file}: {error}") from None
    try:
        return loads(module, text)
    except (ScheduleError, RecursionError) as error:
        raise UsageError(f"{file} is not a schedule: {error}") from None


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
