"""The report of `simulate --play`, as text and as data."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Literal

from accordant_runtime.contract import Module
from accordant_runtime.schedule import dumps

from accordant.report.json.simulate import violation_data
from accordant.report.text.plurals import plural
from accordant.report.text.simulate import numbered, unchecked_lines
from accordant.testing.campaign import Plan
from accordant.testing.model_based.branches import Target
from accordant.testing.model_based.campaign import Played
from accordant.testing.model_based.directed import Directed


@dataclass
class PlayReport:
    """What a model-based test has done.

    `executions` are the spec's scenarios and counterexamples that ran; for the `unavailable` ones
    no schedule was found. `origin` and `seed` are those of the last run, which is the `failure` if
    there is one. A `flaky` failure did not recur when its schedule was replayed. The
    `unobserved` timers were left to private timers, which never performed them; each has the
    number of private timeouts while it was due. `unchecked` is what could not have failed in the
    runs of the `plan`, with the reasons.
    """

    players: Mapping[str, str]
    runs: int = 0
    steps: int = 0
    seeds: int = 0
    seconds: float = 0.0
    executions: list[str] = field(default_factory=list)
    unavailable: list[str] = field(default_factory=list)
    directed: Directed | None = None
    handled: Mapping[str, int] = field(default_factory=dict)
    branches: int = 0
    unreached: Sequence[Target] = ()
    replayed: Played | None = None
    origin: str = "the schedule"
    seed: int | None = None
    failure: Played | None = None
    shrunk: bool = False
    flaky: bool = False
    saved: Path | None = None
    command: str | None = None
    unobserved: Mapping[str, int] = field(default_factory=dict)
    unchecked: Mapping[str, str] = field(default_factory=dict)
    plan: Plan | None = None

    @property
    def verdict(self) -> Literal["no violation", "violation", "nothing checked", "unknown"]:
        """The status of the result. A played role that never ran a handler does not pass."""
        if self.failure is not None:
            return "unknown" if self.failure.undecided else "violation"
        if self.unchecked or (self.unobserved and self.replayed is None):  # a replay may end soon
            return "unknown"
        checked = any if self.replayed is not None else all
        return "no violation" if checked(self.handled.values()) else "nothing checked"


def play_lines(module: Module, report: PlayReport) -> Iterator[str]:
    """Yield the report."""
    runs, steps = plural(report.runs, "run"), plural(report.steps, "step")
    yield f"{module.PROTOCOL}: {runs}, {steps}, {report.seconds:.1f} s"
    for name, code in report.players.items():
        yield f"  played    {name} by `{code}`"
    if report.replayed is None:
        yield from _campaign_lines(report)
    else:
        yield from numbered(module, report.replayed.schedule)
        if skipped := report.replayed.skipped:
            yield f"  skipped   {plural(skipped, 'step')} that this code does not make possible"
    failure = report.failure
    if report.unchecked and report.plan is not None:
        yield from unchecked_lines(report.unchecked, report.plan)
        return
    if failure is None:
        for timer, count in report.unobserved.items():
            fired = plural(count, "private timeout")
            yield f"  not seen  timeout {timer}: {fired} while it was due"
        timers = ", ".join(report.unobserved)
        if timers and report.verdict == "no violation":
            yield f"no violation, but the timeout of {timers} was never observed"
            return
        if report.verdict == "unknown":
            yield (
                f"unknown: the code may never perform the timeout of {timers}; "
                "set the spec's timer, run more --steps, or pass --allow-omissions"
            )
            return
        idle = ", ".join(role for role, count in report.handled.items() if not count)
        checked = report.verdict == "no violation"
        yield "no violation" if checked else f"nothing checked: no played {idle} ran a handler"
        return
    if failure.undecided:
        yield f"unknown: the search for an explanation of a step of {report.origin} ran out"
        yield f"  {failure.violation}"
    else:
        yield f"violation in {report.origin}: {failure.violation}"
    if report.flaky:
        yield "The same schedule did not fail again: the code depends on real time or randomness."
    if report.shrunk:
        yield f"shrunk to {plural(len(failure.schedule.steps), 'step')}:"
        yield from numbered(module, failure.schedule)
    if report.command is not None:
        yield f"to replay: {report.command}"


def _campaign_lines(report: PlayReport) -> Iterator[str]:
    if report.executions:
        yield f"  from spec {', '.join(report.executions)}"
    if report.unavailable:
        yield f"  not run   {', '.join(report.unavailable)}: no schedule was found in time"
    if (directed := report.directed) is not None:
        yield (
            f"  directed  {plural(len(directed.schedules), 'schedule')}, exposing "
            f"{directed.exposed} of {plural(directed.mutants, 'mutant')} of the generated code"
        )
    if report.seeds:
        yield f"  random    {plural(report.seeds, 'seed')}"
    if report.failure is None:  # else the runs have ended early
        yield f"  branches  {report.branches - len(report.unreached)} of {report.branches} reached"
        for target in report.unreached:
            yield f"  never     {target.handler}, line {target.line}: {target.text}"


def play_data(module: Module, report: PlayReport) -> dict[str, Any]:
    """Return what `--json` prints."""
    failure, directed = report.failure, report.directed
    violation = None if failure is None else failure.violation
    return {
        "protocol": module.PROTOCOL,
        "verdict": report.verdict,
        "played": dict(report.players),
        "runs": report.runs,
        "seeds": report.seeds,
        "steps": report.steps,
        "seconds": report.seconds,
        "executions": report.executions,
        "executions_not_run": report.unavailable,
        "directed": directed
        and {
            "schedules": len(directed.schedules),
            "mutants": directed.mutants,
            "exposed": directed.exposed,
        },
        "handled": dict(report.handled),
        "branches": report.branches,
        "unreached": [
            {"handler": t.handler, "line": t.line, "text": t.text} for t in report.unreached
        ],
        "unobserved_timeouts": dict(report.unobserved),
        "unchecked": dict(report.unchecked),
        "violation": violation
        and {"seed": report.seed, "origin": report.origin, **violation_data(violation)},
        "flaky": report.flaky,
        "schedule": failure and json.loads(dumps(module, failure.schedule)),
        "saved": None if report.saved is None else str(report.saved),
        "replay": report.command,
    }
