"""Campaigns: many seeds, in parallel processes, with one result.

The processes that run them load the module for themselves. A share of the runs is repeated in
another half of them, where strings hash differently: were there any source of nondeterminism that
the simulator does not control, the order of a set among them, the two records would differ, and
that is reported like any violation.
"""

import time
from collections import Counter
from collections.abc import Callable, Generator, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import lru_cache
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory
from typing import Any, Final, Literal, cast

from accordant_common.errors import AccordantError
from accordant_common.workers.local import Processes
from accordant_common.workers.pool import Job, Lost, Piece, WorkerPool
from accordant_runtime.codec import Codec, Json
from accordant_runtime.constants import draw_cluster
from accordant_runtime.contract import Module, NodeId, clock_skew, shared_fields
from accordant_runtime.load import load, locate
from accordant_runtime.membership import make_cluster, nodes
from accordant_runtime.schedule import Schedule
from accordant_runtime.shared import SHARED, decode_shared, shared_constants, with_shared
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, Faults
from accordant_runtime.simulation.mixed import mixture_of
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.simulation.replay import replay
from accordant_runtime.simulation.rollout import with_first_versions
from accordant_runtime.simulation.shrink import Attempt, Shrunk, shrink, shrink_clocks
from accordant_runtime.simulation.shrink_values import shrink_collections, shrink_integers
from accordant_runtime.simulation.simulator import Run, simulate
from accordant_runtime.simulation.transcript import lines
from accordant_runtime.simulation.workload import RandomWorkload
from accordant_runtime.step import Entry, FailedAssertion
from accordant_runtime.types import Types

from accordant.conformance import CheckingError, Monitor, Violation
from accordant.conformance.coverage import Coverage
from accordant.conformance.requests import Possible, PossibleRequests
from accordant.model.system import Model
from accordant.testing.liveness.runs import StableRun
from accordant.testing.liveness.seeds import Tally, stabilized
from accordant.testing.liveness.stalls import explained, shrunk_stall, violation_of
from accordant.testing.variety import Conditions, conditions

CHUNK: Final = 8


@dataclass(frozen=True, slots=True)
class Plan:
    """The simulated runs of a campaign: `seeds` seeds, beginning with `first_seed`."""

    module: str
    """The path of a generated module."""
    sizes: Mapping[str, int] = field(default_factory=dict)
    """The numbers of nodes and the parameters, as for `make_cluster`."""
    constants: Mapping[NodeId, Mapping[str, Json]] = field(default_factory=dict)
    """The constants by node and name, encoded as in a schedule.

    Shared constants are under the key `shared.SHARED`.
    """
    choices: tuple[Mapping[NodeId, Mapping[str, Json]], ...] = ()
    """Alternative values for the constants that `constants` leaves out, in the same form.

    Each seed takes one of them. If there are none, each seed draws random values.
    """
    seeds: int = 100
    first_seed: int = 0
    steps: int = 500
    duration: int | None = None  # virtual milliseconds
    faults: Faults = DEFAULT_FAULTS
    model: Model | None = None
    """The model with which every step is compared. Without one, nothing is compared."""
    check: Literal["every", "end", "off"] = "every"
    """When the properties are evaluated. `off` also turns off the comparison with the model."""
    invariants: bool = True
    """Whether invariants are evaluated too, or only safety properties."""
    repeat: float = 0.05
    """The share of the seeds that run twice, to detect nondeterminism."""
    jobs: int = 1
    stop_early: bool = True
    """Skip the seeds after one with a violation. The smallest failing seed is found either way.

    If a run only fails a liveness claim, the later seeds are still tested for safety. If one of
    them violates safety, it is reported instead.
    """
    call_times: Mapping[str, int] = field(default_factory=dict)
    """The milliseconds that calls take in a stable phase, by `Service.operation`.

    That is the last part of a run, in which the faults have stopped and liveness is tested.
    """
    varies_steps: bool = False
    """Whether some seeds have more than `steps` steps."""
    varies_faults: bool = False
    """Whether some seeds have none of the `faults`, one kind of them, or a storm."""

    def conditions(self, seed: int) -> Conditions:
        """Return the length, the faults and the requests of a seed's run."""
        return conditions(seed, self.steps, self.faults, self.varies_steps, self.varies_faults)

    def liveness(self, module: Module) -> list[str]:
        """Return the `eventually` claims that are checked, each in a stable phase of its own."""
        if self.model is None or self.check == "off" or not self.invariants or mixture_of(module):
            return []
        return [claim.name for claim in self.model.eventualities]


@dataclass(frozen=True, slots=True)
class Found:
    """A violation in the run of a seed."""

    seed: int
    violation: Violation

    @property
    def stuck(self) -> bool:
        """Whether it is one of liveness."""
        return self.violation.kind == "liveness"


@dataclass(frozen=True, slots=True)
class Progress:
    """How far a campaign is."""

    done: int
    seeds: int
    steps: int
    violations: int


@dataclass(frozen=True, slots=True)
class CampaignResult:
    """The result of a campaign.

    Everything but the times depends on the plan alone, unless a violation stops it early:
    then `found` is that of the smallest seed with one, and the other numbers say what was
    done until then.

    `seeds` runs were made, `repeated` of them twice; `steps` are handler calls, of which
    `ignored` were ignored. `busy` is the time that the workers simulated, added up, `seconds`
    that of the whole campaign. `outputs` counts outputs by name, `reached` the runs with any.
    `faults` counts what was injected by kind. `found` is in the order of seeds. `coverage` says
    which handlers took a step, if runs were checked. `timeouts` is as in a `Run`. The stable
    phases count only in `liveness`, by claim.
    """

    seeds: int
    repeated: int
    steps: int
    ignored: int
    seconds: float
    busy: float
    outputs: Mapping[str, int]
    reached: int
    faults: Mapping[str, int]
    found: tuple[Found, ...]
    coverage: Coverage = field(default_factory=Coverage)
    timeouts: Mapping[str, int] = field(default_factory=dict)
    liveness: Mapping[str, Tally] = field(default_factory=dict)

    @property
    def handled(self) -> int:
        """Steps that a handler took: without any, nothing has been looked at."""
        return self.steps - self.ignored

    @property
    def steps_per_second(self) -> float:
        """Handler steps a second of one worker."""
        return self.steps / self.busy if self.busy else 0.0

    @property
    def first(self) -> Found | None:
        """The violation with the smallest seed."""
        return self.found[0] if self.found else None


class CampaignError(AccordantError):
    """A worker failed for a reason that is not a violation; the message is its own."""


@dataclass(slots=True)
class _Chunk:
    """The result of consecutive seeds; `repeat` if this is their second run."""

    first: int
    count: int
    repeat: bool
    seeds: int = 0
    steps: int = 0
    ignored: int = 0
    busy: float = 0.0
    outputs: Counter[str] = field(default_factory=Counter)
    reached: int = 0
    faults: Counter[str] = field(default_factory=Counter)
    found: list[Found] = field(default_factory=list)
    coverage: Coverage = field(default_factory=Coverage)
    timeouts: Counter[str] = field(default_factory=Counter)
    lines: dict[int, tuple[str, ...]] = field(default_factory=dict)
    liveness: dict[str, Tally] = field(default_factory=dict)


def run_campaign(
    plan: Plan,
    progress: Callable[[Progress], None] = lambda _: None,
    pool: WorkerPool | None = None,
) -> CampaignResult:
    """Simulate all seeds of a plan.

    With a `pool`, its workers run the seeds, in place of `plan.jobs` local processes.
    Raises `LoadError`, `ClusterError` or `CheckingError` if the plan cannot be run.
    """
    started = time.perf_counter()
    module = load(plan.module)
    # What does not fit is to fail here, where it is an error of the plan.
    make_cluster(module, plan.sizes)
    if plan.model is not None:
        simulate_seed(replace(plan, steps=0), module, plan.first_seed, Monitor(plan.model), False)
    total = _Chunk(plan.first_seed, plan.seeds, repeat=False)
    repeated = 0
    waiting: dict[int, tuple[str, ...]] = {}
    with closing(_chunks(plan, pool or Processes(plan.jobs))) as chunks:
        for chunk in chunks:
            for seed, texts in chunk.lines.items():
                other = waiting.pop(seed, None)
                if other is None:
                    waiting[seed] = texts
                    continue
                repeated += 1
                first, second = (other, texts) if chunk.repeat else (texts, other)
                difference = _compare(first, second)
                if difference is not None:
                    total.found.append(Found(seed, difference))
            if not chunk.repeat:
                _add(total, chunk)
                progress(Progress(total.seeds, plan.seeds, total.steps, len(total.found)))
    found = sorted(total.found, key=lambda f: (f.stuck, f.seed, f.violation.step))
    if plan.stop_early:
        found = found[:1]  # which of the later seeds were run is a matter of timing
    return CampaignResult(
        seeds=total.seeds,
        repeated=repeated,
        steps=total.steps,
        ignored=total.ignored,
        seconds=time.perf_counter() - started,
        busy=total.busy,
        outputs=dict(total.outputs),
        reached=total.reached,
        faults=dict(total.faults),
        found=tuple(found),
        coverage=total.coverage,
        timeouts=dict(sorted(total.timeouts.items())),
        liveness=total.liveness,
    )


def _add(total: _Chunk, chunk: _Chunk) -> None:
    total.seeds += chunk.seeds
    total.steps += chunk.steps
    total.ignored += chunk.ignored
    total.busy += chunk.busy
    total.outputs += chunk.outputs
    total.reached += chunk.reached
    total.faults += chunk.faults
    total.timeouts.update(chunk.timeouts)  # keeps the zeros
    total.found += chunk.found
    total.coverage.add(chunk.coverage)
    for claim, tally in chunk.liveness.items():
        total.liveness.setdefault(claim, Tally()).add(tally)


def _compare(first: tuple[str, ...], second: tuple[str, ...]) -> Violation | None:
    if first == second:
        return None
    for index, (a, b) in enumerate(zip(first, second, strict=False)):
        if a != b:
            detail = f"record {index + 1} is {a} in one run and {b} in another of the same seed"
            return Violation("nondeterminism", "simulation", index + 1, detail)
    detail = f"{len(first)} records in one run and {len(second)} in another of the same seed"
    return Violation("nondeterminism", "simulation", min(len(first), len(second)) + 1, detail)


# --- workers -------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class _Seeds:
    """Some seeds in a row; `repeat`: the second run of those that are run twice.

    Without `stable` they get no stable phases, since an earlier seed was stuck.
    """

    first: int
    count: int
    repeat: bool
    stable: bool = True


def _chunks(plan: Plan, pool: WorkerPool) -> Generator[_Chunk]:
    """Yield what comes of the seeds. After a violation no later ones are begun, if none need be."""
    found = stuck = False

    def pieces() -> Iterator[Piece[_Seeds]]:
        end = plan.first_seed + plan.seeds
        for first in range(plan.first_seed, end, CHUNK):
            if found and plan.stop_early:
                return
            count = min(CHUNK, end - first)
            seeds = _Seeds(first, count, False, stable=not (stuck and plan.stop_early))
            if any(_is_repeated(plan, seed) for seed in range(first, first + count)):
                yield Piece(seeds, half=0)
                yield Piece(_Seeds(first, count, True), half=1)
            else:
                yield Piece(seeds)

    setup = _Setup(plan, locate(plan.module).read_bytes())
    with closing(pool.share(Job(begin, setup), pieces(), halves=plan.repeat > 0)) as answers:
        for _, chunk in answers:
            if isinstance(chunk, Lost):
                raise CampaignError(chunk.reason or "a worker process ended unexpectedly")
            found = found or not all(one.stuck for one in chunk.found)
            stuck = stuck or bool(chunk.found)
            yield chunk


def _is_repeated(plan: Plan, seed: int) -> bool:
    return plan.repeat > 0 and seed % max(1, round(1 / plan.repeat)) == 0


@dataclass(frozen=True, slots=True)
class _Setup:
    """A campaign, with the text of its module for those who do not have the file."""

    plan: Plan
    text: bytes

    def module(self) -> Module:
        """Load the module."""
        file = locate(self.plan.module)
        if file.is_file() and file.read_bytes() == self.text:
            return load(file)
        with TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as folder:
            copy = Path(folder, file.name)
            copy.write_bytes(self.text)
            return load(copy)


def begin(setup: _Setup) -> Callable[[_Seeds], _Chunk]:
    """Return what runs some of a campaign's seeds, in a process of a pool."""
    plan, module, monitor = setup.plan, setup.module(), None
    if plan.model is not None and plan.check != "off":
        monitor = Monitor(plan.model, check=plan.check, invariants=plan.invariants)

    def run(seeds: _Seeds) -> _Chunk:
        chunk = _Chunk(seeds.first, seeds.count, seeds.repeat)
        for seed in range(seeds.first, seeds.first + seeds.count):
            if seeds.repeat:
                if _is_repeated(plan, seed):
                    observer = monitor if monitor is not None and monitor.assumes else None
                    chunk.lines[seed] = _repeat(plan, module, seed, observer)
                continue
            stable = seeds.stable and not (chunk.found and plan.stop_early)
            claims = plan.liveness(module) if stable else []
            if _run_seed(plan, module, seed, monitor, chunk, claims) and plan.stop_early:
                break
        return chunk

    return run


def _repeat(plan: Plan, module: Module, seed: int, monitor: Monitor | None) -> tuple[str, ...]:
    """Run a seed for the second time; return what it was, to be compared with the first run."""
    try:
        return lines(module, simulate_seed(plan, module, seed, monitor, True))
    except CheckingError:
        raise
    except Exception as error:  # so did the first run, which reports it, or there is a difference
        return (f"the code raised {type(error).__name__}: {error}",)


@lru_cache(maxsize=4)
def _cluster(module: Module, sizes: tuple[tuple[str, int], ...]) -> Any:
    """Return a cluster; finding shared constants for it may take too long to do for each seed."""
    return make_cluster(module, dict(sizes))


def simulate_seed(
    plan: Plan, module: Module, seed: int, monitor: Monitor | None, record: bool
) -> Run:
    """Run one seed of a plan on `module`."""
    cluster = _cluster(cast("Any", module), tuple(plan.sizes.items()))
    codec, roles = Codec(module), nodes(module, cluster)
    constants = {id: dict(values) for id, values in plan.constants.items()}
    # A choice makes a handler's `assume self in founders` true of all nodes, which hides the rest.
    turn, drawn = divmod(seed, 2) if shared_fields(module) else (seed, 0)
    if plan.choices and not drawn:
        for id, chosen in plan.choices[turn % len(plan.choices)].items():
            constants[id] = {**chosen, **constants.get(id, {})}
    shared = decode_shared(module, constants.pop(SHARED, {}), complete=False)
    given = {id: codec.decode_constants(roles[id], values) for id, values in constants.items()}
    given = with_first_versions(module, cluster, given, seed)
    cluster = with_shared(module, cluster, shared)
    # Every other run keeps the spec's defaults; the rest try other values, which the proof covers.
    kept = {name for name, one in shared_constants(module).items() if one.has_default and not drawn}
    if free := shared_fields(module).keys() - shared.keys() - kept:
        cluster, given = draw_cluster(module, cluster, given, Random(f"{seed}:shared"), free)
    own = plan.conditions(seed)
    return simulate(
        module,
        cluster,
        seed,
        steps=own.steps,
        duration=plan.duration,
        faults=own.faults,
        workload=RandomWorkload(module, cluster, **own.workload)
        if plan.model is None
        else PossibleRequests(module, cluster, plan.model, **own.workload),
        constants=given,
        observer=monitor,
        record=record,
        possible=(lambda _: True) if plan.model is None else Possible(module, cluster, plan.model),
    )


def _run_seed(
    plan: Plan, module: Module, seed: int, monitor: Monitor | None, chunk: _Chunk, claims: list[str]
) -> bool:
    """Run a seed and add it to the chunk; return whether it had a safety violation."""
    record = _is_repeated(plan, seed)
    chunk.seeds += 1
    started = time.perf_counter()
    try:
        run = simulate_seed(plan, module, seed, monitor, record or bool(claims))
        chunk.busy += time.perf_counter() - started
        _count(module, run, monitor, chunk)
        violation = _violation(run, monitor)
        claims = [] if violation else claims
        for phase in stable_runs(plan, module, seed, monitor, run.schedule, claims):
            chunk.liveness.setdefault(phase.claim.name, Tally()).count(phase)
            violation = stable_violation(phase)
    except CheckingError:
        raise
    except Exception as error:  # whatever a module raises is a finding about it
        detail = f"the code raised {type(error).__name__}: {error}"
        violation = Violation("mismatch", type(error).__name__, 0, detail)
    if violation is not None:
        chunk.found.append(Found(seed, violation))
        if violation.kind != "liveness":
            return True
    if record:
        chunk.lines[seed] = lines(module, run)
    return False


def _count(module: Module, run: Run, monitor: Monitor | None, chunk: _Chunk) -> None:
    chunk.steps += run.steps
    chunk.ignored += run.ignored
    names = {class_: name for name, class_ in module.OUTPUTS.items()}
    chunk.outputs.update(names[type(told.output)] for told in run.outputs)
    chunk.reached += bool(run.outputs)
    chunk.faults.update(run.faults)
    chunk.timeouts.update(run.timeouts)
    if monitor is not None:
        chunk.coverage.add(monitor.coverage)


def stable_runs(
    plan: Plan,
    module: Module,
    seed: int,
    monitor: Monitor | None,
    faulty: Schedule,
    claims: list[str],
) -> Iterator[StableRun]:
    """Yield a run with a stable phase for each claim, up to the first with a violation."""
    for claim in claims:
        assert monitor is not None
        phase = stabilized(
            module, monitor, faulty, claim, seed, plan.steps, plan.faults, plan.call_times
        )
        yield phase
        if stable_violation(phase) is not None:
            return


def stable_violation(run: StableRun) -> Violation | None:
    """Return the violation of a run with a stable phase, of either kind."""
    if run.stuck:
        return violation_of(run)
    failed = run.result.failed
    asserts = None if failed is None else asserted(failed, len(run.result.records))
    return next(iter(run.monitor.violations), asserts)


def _violation(run: Run, monitor: Monitor | None) -> Violation | None:
    """Return the first violation of a run: what the monitor saw, or an `assert` of the code."""
    if monitor is not None and monitor.violations:
        return monitor.violations[0]
    step = run.steps if monitor is None else monitor.step + 1
    return None if run.failed is None else asserted(run.failed, step)


# --- what a violation was -------------------------------------------------------------------


@dataclass(frozen=True, slots=True)
class Reproduced:
    """A violation found again: the schedule that leads to it, as it was and shrunk.

    Of a stuck run, `stable` are the steps that follow the shrunk schedule.
    """

    violation: Violation
    schedule: Schedule
    shrunk: Shrunk
    stable: tuple[Entry, ...] = ()


def asserted(failed: FailedAssertion, step: int) -> Violation:
    """Return the violation that an `assert` of the code has failed in that step."""
    return Violation("assertion", failed.handler, step, failed.detail)


def attempt_for(
    module: Module, model: Model | None, kind: str, name: str, *, invariants: bool = True
) -> Attempt:
    """Return the attempt of which a schedule fails by a violation of that kind and name."""
    monitor = None if model is None else Monitor(model, invariants=invariants)

    def attempt(schedule: Schedule) -> tuple[Entry, ...] | None:
        for adapt in (False, True):
            result = replay(module, schedule, monitor, skip_impossible=True, adapt=adapt)
            found = [] if monitor is None else list(monitor.violations)
            if result.failed is not None:
                found.append(asserted(result.failed, len(result.records)))
            if any(v.kind == kind and v.name == name for v in found):
                return result.taken
        return None

    return attempt


def recorded(plan: Plan, module: Module, seed: int) -> Schedule | None:
    """Run a seed of a plan again and return what happened; None if the module raises an error."""
    monitor = None if plan.model is None else Monitor(plan.model, check="end")
    try:
        return simulate_seed(plan, module, seed, monitor, record=True).schedule
    except CheckingError:
        raise
    except Exception:  # the module's own
        return None


@dataclass(frozen=True, slots=True)
class Failure:
    """A violation, its `seed` (None: model checking found it), and its shrunk schedule.

    If the time limit came before there was such a schedule, it is `out_of_time`.
    """

    seed: int | None
    violation: Violation
    reproduced: Reproduced | None
    out_of_time: bool = False


def reproduce(plan: Plan, seed: int, *, max_replays: int = 2000) -> Reproduced | None:
    """Run a seed of a plan again, recorded, and shrink the schedule of its first violation.

    The shrunk schedule ends with the step that violates the model, or in which an `assert` fails;
    that of a stuck run ends where the network becomes stable.
    Returns None if there is no such step: if the module raises another error, or two runs of the
    seed differ.
    """
    module = load(plan.module)
    monitor = None if plan.model is None else Monitor(plan.model, invariants=plan.invariants)
    try:
        run = simulate_seed(plan, module, seed, monitor, record=True)
        violation, schedule = _violation(run, monitor), run.schedule
        claims = [] if violation else plan.liveness(module)
        for phase in stable_runs(plan, module, seed, monitor, run.schedule, claims):
            violation, schedule = stable_violation(phase), phase.schedule
    except CheckingError:
        raise
    except Exception:  # the module's own; there is no step that could be replayed
        return None
    if violation is None:
        return None
    if plan.model is not None and schedule.stable is not None:
        conformance = Monitor(plan.model, check="end", invariants=False)
        shrunk, stuck = shrunk_stall(module, conformance, schedule, max_replays)
        return Reproduced(explained(stuck), schedule, shrunk, steps_of(stuck.records))
    attempt = attempt_for(
        module, plan.model, violation.kind, violation.name, invariants=plan.invariants
    )
    shrunk = shrink(schedule, attempt, max_replays=max_replays)
    shrunk = shrink_collections(Types(module), shrunk, attempt, max_replays)
    shrunk = shrink_integers(Types(module), shrunk, attempt, max_replays)
    together = clock_skew(module) is not None
    return Reproduced(violation, schedule, shrink_clocks(shrunk, attempt, together=together))
