"""`simulate --play`: model-based testing of the user's own code."""

import shlex
import time
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from itertools import product
from pathlib import Path
from typing import Final, Literal

from accordant_runtime.contract import Module
from accordant_runtime.membership import by_role, make_cluster, parameters
from accordant_runtime.schedule import Schedule
from accordant_runtime.step import Start

from accordant.conformance.coverage import Coverage, handlers, unfired
from accordant.deadline import OutOfTime, limited
from accordant.describe import common
from accordant.describe.runs.played_steps import played_execution
from accordant.describe.runs.simulate import encoded, listing, liveness, retry
from accordant.describe.runs.simulate import found as violation_of
from accordant.document import runs
from accordant.model.system import Model
from accordant.options.settings import SimulateSettings
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.simulation.replay import read_schedule, save_schedule
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.report.text.plurals import plural
from accordant.testing.campaign import Plan
from accordant.testing.liveness.seeds import Tally, undecided
from accordant.testing.model_based.branches import Target
from accordant.testing.model_based.campaign import (
    Played,
    completed,
    play_schedule,
    play_seed,
    play_stable,
    shrunk,
)
from accordant.testing.model_based.cast import TIMEOUT, Cast, Player, with_small_integers
from accordant.testing.model_based.directed import Directed, directed
from accordant.testing.model_based.monitor import PlayedMonitor
from accordant.verdict import Reachable, Trace
lazy from accordant.modelcheck.explore import ExploreOptions, explore
lazy from accordant.modelcheck.scenarios import decide

_SCENARIO_SECONDS: Final = 5.0
_COUNTEREXAMPLE_SECONDS: Final = 5.0


@dataclass
class _Tally:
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
    executions: list[str] = field(default_factory=list)
    unavailable: list[str] = field(default_factory=list)
    directed: Directed | None = None
    handled: Mapping[str, int] = field(default_factory=dict)
    branches: int = 0
    unreached: Sequence[Target] = ()
    replayed: Played | None = None
    sample: Played | None = None  # the first seed, for a page
    origin: str = "the schedule"
    seed: int | None = None
    failure: Played | None = None
    shrunk: bool = False
    flaky: bool = False
    out_of_time: bool = False
    saved: Path | None = None
    command: str | None = None
    unobserved: Mapping[str, int] = field(default_factory=dict)
    unchecked: Mapping[str, str] = field(default_factory=dict)
    plan: Plan | None = None
    liveness: dict[str, Tally] = field(default_factory=dict)

    @property
    def verdict(self) -> Literal["no violation", "violation", "nothing checked", "unknown"]:
        """The status of the result. A played role that never ran a handler does not pass."""
        if self.failure is not None:
            return "unknown" if self.failure.undecided else "violation"
        if self.unchecked or (self.unobserved and self.replayed is None):  # a replay may end soon
            return "unknown"
        if any(tally.undecided for tally in self.liveness.values()):
            return "unknown"
        checked = any if self.replayed is not None else all
        return "no violation" if checked(self.handled.values()) else "nothing checked"


class ModelBasedTest:
    """One call, on the module from `path`."""

    def __init__(
        self,
        call: Call,
        module: Module,
        path: Path,
        model: Model,
        players: Mapping[str, Player],
        settings: SimulateSettings,
    ) -> None:
        spec, timeout = settings.spec, settings.play_timeout
        invariants, omissions = not settings.safety_only, settings.allow_omissions
        self._call, self._path, self._model = call, path, model
        module = module if settings.large_integers else with_small_integers(module)
        self._cast = Cast(module, players, timeout or TIMEOUT)
        self._invariants, self._omissions = invariants, omissions
        self._coverage, self._timeouts = Coverage(), Counter[str]()
        self._started = time.perf_counter()
        self._report = _Tally({name: str(code) for name, code in self._cast.players.items()})
        self._command = ["accordant", "simulate", str(path)]
        self._command += [] if spec is None else ["--spec", str(spec)]
        for name, code in self._report.players.items():
            self._command += ["--play", f"{name}={code}"]
        self._command += ["--allow-omissions"] * omissions + ["--safety-only"] * (not invariants)
        self._command += ["--large-integers"] * settings.large_integers
        self._command += [] if timeout is None else ["--play-timeout", f"{timeout:g}"]

    def _prepare(self, cluster: object) -> None:
        self._cast.check(cluster)
        self._played = self._cast.played(cluster)
        self._roles = sorted(set(self._played.values()))
        how = {"invariants": self._invariants, "omissions": self._omissions}
        self._monitor = PlayedMonitor(self._model, self._cast, self._roles, **how)

    def replay(self, given: Path | Schedule) -> runs.ModelBasedTest:
        """Run one schedule."""
        schedule = read_schedule(self._cast.module, given) if isinstance(given, Path) else given
        self._prepare(schedule.cluster)
        with self._cast.running():
            run = self._count(self._schedule(schedule))
        self._report.replayed = run
        self._report.failure = None if run.violation is None else run
        self._measure()
        return self._result()

    def campaign(self, plan: Plan, save: bool | Path) -> runs.ModelBasedTest:
        """Run the spec's executions, the directed schedules and the seeds, up to a failure."""
        report = self._report
        self._prepare(make_cluster(self._cast.generated, plan.sizes))
        with self._cast.running():
            for report.origin, report.seed, run in self._runs(plan):
                if report.sample is None and report.seed is not None:
                    report.sample = run
                if self._count(run).violation is not None:
                    report.failure = run
                    break
            self._measure()
            if report.verdict == "no violation":
                report.unchecked, report.plan = self._unchecked(), plan
            if report.failure is not None:
                advance = partial(self._call.advance, 0, None, "shrinking the failure")
                try:
                    short = limited(None, partial(shrunk, self._monitor, report.failure, advance))
                except OutOfTime:  # the failure counts, even if it is not shrunk
                    report.out_of_time = True
                else:
                    if short is not None and short.violation is not None:
                        report.failure, report.shrunk = short, True
                    elif not report.failure.undecided:
                        report.flaky = True
                self._save(report.failure.schedule, save)
        return self._result()

    def _runs(self, plan: Plan) -> Iterator[tuple[str, int | None, Played]]:
        """Yield each run, with where it comes from, and its seed if it has one."""
        call, report, module = self._call, self._report, self._cast.generated
        # Code that does not start is reported before any search.
        empty = play_seed(self._monitor, replace(plan, steps=0), plan.first_seed).schedule
        yield (
            "the first start",
            None,
            self._schedule(empty.with_steps(tuple(map(Start, self._played)))),
        )
        for name, trace in self._executions(plan):
            schedule = None if trace is None else schedule_of(self._model, trace, module)
            if schedule is None:
                report.unavailable.append(name)
            elif self._cast.played(schedule.cluster):
                report.executions.append(name)
                yield name, None, self._schedule(schedule)
        advance = partial(call.advance, 0, None, "choosing directed schedules")
        report.directed = found = directed(plan, module, self._played, advance)
        for number, schedule in enumerate(found.schedules):
            call.advance(number, len(found.schedules), "directed schedules")
            yield f"directed schedule {number + 1}", None, self._schedule(schedule)
        claims, faulty = plan.liveness(module), dict[int, Schedule]()
        for seed in range(plan.first_seed, plan.first_seed + plan.seeds):
            call.advance(report.seeds, plan.seeds, plural(report.steps, "step"))
            report.seeds += 1
            yield f"seed {seed}", seed, (run := play_seed(self._monitor, plan, seed))
            if claims:
                faulty[seed] = run.schedule
        for number, (seed, claim) in enumerate(product(faulty, claims)):
            call.advance(number, len(faulty) * len(claims), "stable phases")
            yield f"seed {seed}", seed, play_stable(self._monitor, plan, seed, faulty[seed], claim)

    def _executions(self, plan: Plan) -> Iterator[tuple[str, Trace | None]]:
        """Yield the spec's scenarios, and a counterexample if the module is not proved.

        They have their own constants and faults, so a plan that restricts these has none.
        """
        model, module = self._model, self._cast.generated
        if plan.constants or not plan.faults.crash_interval:
            return
        for scenario in model.scenarios:
            self._call.advance(0, None, f"finding scenario {scenario.name}")
            verdict = decide(model, scenario, _SCENARIO_SECONDS).verdict
            trace = verdict.trace if isinstance(verdict, Reachable) else None
            yield f"scenario {scenario.name}", trace
        claims = [p.name for p in model.properties if p.kind == "safety"]
        if claims and not module.PROVED:
            self._call.advance(0, None, "searching for a counterexample")
            cluster = make_cluster(module, plan.sizes)
            sizes = {role: len(ids) for role, ids in by_role(module, cluster).items()}
            sizes |= parameters(module, cluster)
            options = ExploreOptions(sizes=sizes, seconds=_COUNTEREXAMPLE_SECONDS, claims=claims)
            if (found := explore(model, options).found) is not None:
                yield f"the counterexample to {found.name}", found.trace

    def _schedule(self, schedule: Schedule) -> Played:
        return play_schedule(self._monitor, completed(self._monitor, schedule))

    def _count(self, run: Played) -> Played:
        if run.stable is not None:
            self._report.liveness.setdefault(run.stable.claim.name, Tally()).count(run.stable)
        self._report.runs += 1
        self._report.steps += len(run.schedule.steps)
        self._coverage.add(self._monitor.coverage)
        self._timeouts.update(run.timeouts)
        return run

    def _unchecked(self) -> dict[str, str]:
        """Return what could not have failed in any run, by name, each with the reason."""
        found = unfired(self._timeouts) | self._coverage.unchecked(self._model)
        found |= undecided(self._report.liveness)
        for name in self._cast.players:
            nodes = {node: role for node, role in self._played.items() if name in (node, role)}
            actions = (a for a in handlers(self._model) if a.role in nodes.values())
            shows = any(e.kind in ("send", "output") for a in actions for e in a.effects)
            if shows and self._omissions and self._monitor.visible.isdisjoint(nodes):
                found[name] = "its code never sent or output anything, and omissions are allowed"
        return found

    def _measure(self) -> None:
        branches, report = self._monitor.branches, self._report
        report.handled = {role: self._monitor.handled[role] for role in self._roles}
        report.unobserved = self._monitor.unobserved
        report.branches = len(branches.targets)
        report.unreached = sorted(branches.targets - branches.reached)

    def _save(self, schedule: Schedule, save: bool | Path) -> None:
        report = self._report
        report.saved = save_schedule(self._cast.module, schedule, save, report.seed, self._call)
        if report.saved is not None:
            report.command = shlex.join([*self._command, "--replay", str(report.saved)])

    def _result(self) -> runs.ModelBasedTest:
        report, module = self._report, self._cast.module
        failure, status, directed = report.failure, report.verdict, report.directed
        violation = None if failure is None else failure.violation
        document = runs.ModelBasedTest(
            **common.header(self._path, module.PROTOCOL, status),
            steps=report.steps,
            claims=common.claims(self._model),
            safety_only=not self._invariants,
            listing=None if failure is None else _listing(self._cast, failure),
            liveness=liveness(self._model, report.liveness),
            on_demand=common.on_demand(self._model) if self._invariants else [],
            played=dict(report.players),
            runs=report.runs,
            seeds=report.seeds,
            seconds=time.perf_counter() - self._started,
            executions=report.executions,
            executions_not_run=report.unavailable,
            directed=None
            if directed is None
            else runs.Directed(len(directed.schedules), directed.mutants, directed.exposed),
            handled=dict(report.handled),
            branches=report.branches,
            unreached=[runs.Branch(one.handler, one.line, one.text) for one in report.unreached],
            unobserved_timeouts=dict(report.unobserved),
            unchecked=dict(report.unchecked),
            retry=retry(report.plan) if report.unchecked and report.plan else None,
            violation=None
            if violation is None
            else violation_of(violation, report.seed, report.origin),
            flaky=report.flaky,
            shrunk=report.shrunk,
            replayed=None if report.replayed is None else _listing(self._cast, report.replayed),
            skipped=0 if report.replayed is None else report.replayed.skipped,
            schedule=None if failure is None else encoded(module, failure.schedule),
            saved=None if report.saved is None else str(report.saved),
            replay=report.command,
            out_of_time=report.out_of_time,
        )
        shown = failure or report.replayed
        objects = {
            "violation": violation if status == "violation" else None,
            "seed": None if failure is None else report.seed,
            "schedule": None if shown is None else shown.schedule,
        }
        how = {"invariants": self._invariants, "omissions": self._omissions}
        steps = partial(played_execution, self._model, self._cast, shown or report.sample, **how)
        self._call.report(document, Extras(steps=steps, objects=objects))
        return document


def _listing(cast: Cast, run: Played) -> runs.Listing:
    played = cast.played(run.schedule.cluster)
    return listing(cast.module, run.schedule, run.following, played=played)
