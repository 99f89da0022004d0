"""`simulate`: a generated module in the deterministic simulator."""

import time
from collections.abc import Mapping
from contextlib import ExitStack, suppress
from functools import partial
from itertools import islice
from pathlib import Path

from accordant_runtime.codec import Json
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import ConfigError
from accordant_runtime.load import LoadError, load, locate
from accordant_runtime.membership import ClusterError, by_role, make_cluster, parameters
from accordant_runtime.schedule import Schedule
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.simulation.mixed import mixture_of
from msgspec import structs

from accordant import library
from accordant.conformance import CheckingError
from accordant.conformance.coverage import unfired
from accordant.deadline import Deadline, OutOfTime, limited, phase, time_left
from accordant.describe.common import header
from accordant.describe.runs.simulate import run_again, simulation
from accordant.document import runs
from accordant.document.status import UNFINISHED
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_spec_of, demanding
from accordant.model.system import Model
from accordant.options.kinds import path_of, sizes_of
from accordant.options.settings import Mode, SimulateSettings
from accordant.pipeline.context import Call, Extras, Warnings, processes, worker_pool
from accordant.pipeline.files import emitted
from accordant.pipeline.simulation.call_times import call_times
from accordant.pipeline.simulation.constants import constants_of
from accordant.pipeline.simulation.replay import run_schedule, save_schedule
from accordant.pipeline.simulation.timing import has_other_timing
from accordant.report.html.document import Execution
from accordant.report.text.plurals import plural
from accordant.testing.campaign import (
    CampaignError,
    CampaignResult,
    Failure,
    Plan,
    Progress,
    recorded,
    reproduce,
    run_campaign,
)
from accordant.testing.liveness.seeds import undecided
from accordant.testing.model_based.connection import PlayError
lazy from accordant.modelcheck.instances import fitting
lazy from accordant.pipeline.simulation.maelstrom import maelstrom
lazy from accordant.pipeline.simulation.model_search import missed, shortened
lazy from accordant.pipeline.simulation.play import ModelBasedTest
lazy from accordant.pipeline.simulation.schedules import constants_of as encoded
lazy from accordant.pipeline.upgrades import Mixed, for_simulation, upgrade_of

_STEPS = 200
"""Those of most seeds, unless the options say otherwise."""

_CHOICES = 32
"""How many different constants seeds have, where not all are allowed."""

_CHOOSING = 10.0
"""Seconds that may go into finding them."""


def simulate(given: Path, settings: SimulateSettings, call: Call) -> runs.Run:
    """Run a generated module, or that of a spec, under faults; check every step by the model."""
    path = library.spec(str(locate(given)))
    files = ExitStack()

    def work() -> runs.Run:
        if settings.maelstrom:
            return maelstrom(path, settings, call)
        return _simulate(path, settings, call, files)

    try:
        with files:
            return phase(f"simulating {path}", work, settings.timeout)
    except CheckingError as error:
        advice = "" if settings.play else ", or run without checks with --evaluate off"
        raise UsageError(f"{error}{advice}") from None
    except (LoadError, ClusterError, ConfigError, CampaignError, PlayError) as error:
        raise UsageError(str(error)) from None


def _simulate(path: Path, settings: SimulateSettings, call: Call, files: ExitStack) -> runs.Run:
    started = time.perf_counter()
    check, replay, test = settings.check, settings.replay, None
    if not (replay is None or isinstance(replay, Schedule)):
        replay = path_of("replay", replay)
    one: Compiled | None = None
    if settings.previous or settings.mode:
        mixed = _mixed(path, settings.spec, settings.previous, settings.mode, replay)
        code, file, named = mixed.module, mixed.path, f"{path} {mixed.arguments}"
        one = None if check == "off" else mixed.composed
        call.begin(code.PROTOCOL)
    else:
        given = compile_file(path) if path.suffix == ".accord" else None
        if given is not None and settings.spec is not None:
            raise UsageError(f"--spec names the spec of a module, but {path} is a spec")
        file = path if given is None else files.enter_context(emitted(given.protocol))
        code, named = load(file), str(path)
        call.begin(code.PROTOCOL, Warnings.of(() if given is None else given.warnings))
        if check != "off":
            advice = (
                "restore the spec" if settings.play else "run without checks with --evaluate off"
            )
            one = given or compile_spec_of(code, path, settings.spec, advice)
            if settings.on_demand or replay is not None:
                one = demanding(one, dict(one.model.on_demand))
    if settings.play is not None:
        assert one is not None
        test = ModelBasedTest(call, code, path, one.model, settings.play, settings)
        if replay is not None:
            return test.replay(replay)
    if replay is not None:
        return run_schedule(code, path, one, replay, "end" if check == "end" else "every", call)
    sizes = sizes_of("--nodes", settings.nodes)
    plan = Plan(
        module=str(file),
        sizes=sizes,
        constants=constants_of(code, sizes, settings.constants),
        choices=() if one is None else _choices(code, one.model, sizes),
        seeds=settings.seeds,
        first_seed=settings.first_seed,
        steps=_STEPS if settings.steps is None else settings.steps,
        faults=PRESETS["none" if settings.faults == "none" else "default"],
        varies_steps=settings.steps is None and test is None,
        varies_faults=settings.faults is None and test is None,
        model=None if one is None else one.model,
        check=check,
        jobs=processes(settings.jobs),
        invariants=not settings.safety_only,
        call_times=call_times(code, settings.call_time),
    )
    if plan.call_times and not plan.liveness(code):
        raise UsageError(
            "--call-time applies to the stable phase, which needs an `eventually` claim; "
            "for one that is `on demand`, add --on-demand"
        )
    stale = {}
    if one and path.suffix != ".accord" and plan.liveness(code) and has_other_timing(path, one):
        stale["liveness"] = f"the timers of {path} are not those of its spec; build it again"
        call.warn(f"warning: {stale['liveness']}")
    if test is not None:
        return test.campaign(plan, settings.save)
    with worker_pool(settings.workers) as pool:
        result = run_campaign(plan, partial(_advance, call, code, path), pool)
    broken = _broken(code, plan.model, plan, result)
    violation, seed = (None, None) if broken is None else (broken.violation, broken.seed)
    shrunk = broken.reproduced.shrunk.schedule if broken and broken.reproduced else None
    saved = None if shrunk is None else save_schedule(code, shrunk, settings.save, seed, call)
    status = "violation" if broken else "no violation" if result.handled else "nothing checked"
    unchecked = _unchecked(code, plan.model, result) | stale if status == "no violation" else {}
    status = "unknown" if unchecked else status
    document = simulation(code, path, plan, result, status, broken, unchecked, saved, named)
    document = structs.replace(document, seconds=time.perf_counter() - started)
    objects = {"violation": violation, "seed": seed, "schedule": shrunk}
    steps = partial(_steps, code, plan, broken)
    call.report(document, Extras(one.source if one else None, steps=steps, objects=objects))
    return document


def _mixed(
    path: Path,
    spec: Path | None,
    old: tuple[Path, ...],
    mode: Mode | None,
    replay: Path | Schedule | None,
) -> Mixed:
    """Return the module that runs the versions `old` and the module or spec at `path`."""
    if path.suffix == ".accord":
        return for_simulation(upgrade_of(compile_file(path), old, mode), None, replay)
    built = load(path)
    new = compile_spec_of(built, path, spec, "give the spec in place of the module")
    return for_simulation(upgrade_of(new, old, mode), built, replay)


def _advance(call: Call, module: Module, path: Path, state: Progress) -> None:
    call.advance(state.done, state.seeds, plural(state.steps, "step"))
    about = header(path, module.PROTOCOL, UNFINISHED)
    running = runs.Running(**about, done=state.done, seeds=state.seeds, steps=state.steps)
    call.report(running, Extras())


def _unchecked(module: Module, model: Model | None, result: CampaignResult) -> dict[str, str]:
    """Return what could not have failed in any seed, by name, each with the reason."""
    found = unfired(result.timeouts) | ({} if model is None else result.coverage.unchecked(model))
    found |= undecided(result.liveness)
    if mixture_of(module) is not None and not result.faults.get("upgrades"):
        found["the upgrade"] = "no node changed its version"
    return found


def _broken(
    module: Module, model: Model | None, plan: Plan, result: CampaignResult
) -> Failure | None:
    """Return the first violation with the shortest way to it that is soon found."""
    found = result.first
    if found is None:
        reproduced = None if model is None else missed(module, model, plan, result)
        return None if reproduced is None else Failure(None, reproduced.violation, reproduced)
    try:
        reproduced = limited(None, partial(reproduce, plan, found.seed))
    except OutOfTime:  # the violation counts, even without a schedule
        return Failure(found.seed, found.violation, None, out_of_time=True)
    if reproduced is not None and model is not None and time_left() > 0:
        with suppress(OutOfTime):
            reproduced = limited(None, partial(shortened, module, model, plan, reproduced))
    explained = reproduced.violation if found.stuck and reproduced else found.violation
    return Failure(found.seed, explained, reproduced)


def _steps(module: Module, plan: Plan, broken: Failure | None) -> Execution | None:
    """Return the execution for a page: that of the violation, or else of the first seed."""
    if broken is not None and (found := broken.reproduced) is not None:
        schedule = found.shrunk.schedule
        return run_again(plan.model, module, schedule, "", found.violation, found.stable)
    if broken is None and (first := recorded(plan, module, plan.first_seed)) is not None:
        return run_again(plan.model, module, first, f"Seed {plan.first_seed}", None)
    return None


def _choices(
    module: Module, model: Model, sizes: Mapping[str, int]
) -> tuple[dict[NodeId, dict[str, Json]], ...]:
    """Return constants of which the spec's assumptions hold, if these speak of constants."""
    cluster = make_cluster(module, sizes)
    members = by_role(module, cluster)
    totals = {role: len(ids) for role, ids in members.items()}
    states = fitting(model, totals, parameters(module, cluster), Deadline(_CHOOSING))
    choices = tuple(encoded(model, state, module, members) for state in islice(states, _CHOICES))
    for change in mixture.changes if (mixture := mixture_of(module)) else ():
        for constants in (constants for choice in choices for constants in choice.values()):
            constants.pop(change.born, None)  # the simulator chooses the first versions
    return choices
