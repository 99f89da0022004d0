"""`accordant.simulate`: a generated module in the deterministic simulator."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from itertools import islice
from pathlib import Path
from typing import TYPE_CHECKING, Any, Literal

from accordant_runtime.codec import Json
from accordant_runtime.contract import Module, NodeId
from accordant_runtime.host.config import ConfigError
from accordant_runtime.load import LoadError, load, locate
from accordant_runtime.membership import ClusterError, by_role, make_cluster, parameters
from accordant_runtime.schedule import Schedule, dumps
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.simulation.mixed import mixture_of

from accordant import library
from accordant.api.result import UNFINISHED, Views, joined
from accordant.api.verdicts import MODES, Mode, previous_of
from accordant.conformance import CheckingError
from accordant.conformance.coverage import unfired
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_file, compile_spec_of
from accordant.model.system import Model
from accordant.pipeline import calls
from accordant.pipeline.calls import Call, Callback, PathLike
from accordant.pipeline.constants import constants_of
from accordant.pipeline.overwriting import schedule_path
from accordant.pipeline.replay import SimulateResult, Verdict, run_schedule
from accordant.report.ci.outcome import Outcome
from accordant.report.html.document import Part
from accordant.report.json.simulate import campaign_data
from accordant.report.text.plurals import plural
from accordant.report.text.simulate import (
    campaign_lines,
    failure_lines,
    step_lines,
    unchecked_lines,
)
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
from accordant.testing.model_based.connection import PlayError

if TYPE_CHECKING:
    from accordant.pipeline.mixed_versions import Mixed
    from accordant.testing.model_based.cast import Player

_CHOICES = 32
"""How many different constants seeds have, where not all are allowed."""

_CHOOSING = 10.0
"""Seconds that may go into finding them."""


def simulate(
    module: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    nodes: Mapping[str, int] | str | None = None,
    constants: PathLike | None = None,
    seeds: int = 100,
    first_seed: int = 0,
    steps: int = 200,
    check: Literal["every", "end", "off"] = "every",
    safety_only: bool = False,
    faults: Literal["all", "none"] = "all",
    spec: PathLike | None = None,
    replay: PathLike | Schedule | None = None,
    save: bool | PathLike = False,
    play: Mapping[str, Player] | None = None,
    play_timeout: float | None = None,
    allow_omissions: bool = False,
    jobs: int | None = None,
    workers: str | None = None,
    progress: Callback | None = None,
) -> SimulateResult:
    """Run a generated module under faults, and check every step against the spec's model.

    With `replay`, a saved schedule runs in place of the seeds. `save` is the file for the shrunk
    schedule of a violation; True names it after the seed. With `previous` or `mode`, the nodes
    start in earlier versions and upgrade during each run; `module` may then be a spec. `play`
    maps roles or nodes to your own code, which then runs in place of the generated code.
    """
    calls.check_flags(safety_only=safety_only, allow_omissions=allow_omissions)
    calls.check_limits(play_timeout=play_timeout)
    calls.check_integers(1, seeds=seeds, steps=steps)
    calls.check_integers(None, first_seed=first_seed)
    calls.check_choice("check", check, "every", "end", "off")
    calls.check_choice("faults", faults, "all", "none")
    if mode is not None:
        calls.check_choice("mode", mode, *MODES)
    old = previous_of(previous)
    if play is None and (allow_omissions or play_timeout is not None):
        raise UsageError("--allow-omissions and --play-timeout need --play")
    if play is not None and (old or mode or workers or check != "every"):
        raise UsageError("--play cannot be combined with --from, --mode, --workers or --check")
    path = locate(calls.path_of("module", module, library.module))
    target = save if isinstance(save, bool) else calls.path_of("save", save)
    with calls.calling(progress) as call:
        try:
            source = None if spec is None else calls.path_of("spec", spec, library.spec)
            taken = replay
            if not (taken is None or isinstance(taken, Schedule)):
                taken = calls.path_of("replay", taken)
            one: Compiled | None = None
            if old or mode:
                mixed = _mixed(path, source, old, mode, taken)
                code, file, named = mixed.module, mixed.path, f"{path} {mixed.arguments}"
                one = None if check == "off" else mixed.composed
                call.begin(code.PROTOCOL)
            else:
                code, file, named = load(path), path, str(path)
                call.begin(code.PROTOCOL)
                if check != "off":
                    advice = "restore the spec" if play else "run without checks with --check off"
                    one = compile_spec_of(code, path, source, advice)
            test = None
            if play is not None:
                from accordant.pipeline.play import ModelBasedTest

                assert one is not None
                how = {"invariants": not safety_only, "omissions": allow_omissions}
                test = ModelBasedTest(
                    call, code, path, source, one.model, play, play_timeout, **how
                )
                if taken is not None:
                    return call.report(test.replay(taken))
            if taken is not None:
                when: Literal["every", "end"] = "end" if check == "end" else "every"
                return call.report(run_schedule(code, path, one, taken, when))
            sizes = calls.sizes_of("--nodes", nodes)
            given = None if constants is None else calls.path_of("constants", constants)
            plan = Plan(
                module=str(file),
                sizes=sizes,
                constants=constants_of(code, sizes, given),
                choices=() if one is None else _choices(code, one.model, sizes),
                seeds=seeds,
                first_seed=first_seed,
                steps=steps,
                faults=PRESETS["default" if faults == "all" else "none"],
                model=None if one is None else one.model,
                check=check,
                jobs=calls.processes(jobs),
                invariants=not safety_only,
            )
            if test is not None:
                return call.report(test.campaign(plan, target))
            with calls.worker_pool(workers) as pool:
                result = run_campaign(plan, partial(_advance, call, code, path), pool)
            return call.report(_result(code, one, plan, result, target, call, path, named))
        except CheckingError as error:
            advice = "" if play else ", or run without checks with --check off"
            raise UsageError(f"{error}{advice}") from None
        except (LoadError, ClusterError, ConfigError, CampaignError, PlayError) as error:
            raise UsageError(str(error)) from None


def _mixed(
    path: Path,
    spec: Path | None,
    old: tuple[Path, ...],
    mode: Mode | None,
    replay: Path | Schedule | None,
) -> Mixed:
    """Return the module that runs the versions `old` and the module or spec at `path`."""
    from accordant.pipeline.mixed_versions import for_simulation, upgrade_of

    if path.suffix == ".accord":
        return for_simulation(upgrade_of(compile_file(path), old, mode), None, replay)
    built = load(path)
    new = compile_spec_of(built, path, spec, "give the spec in place of the module")
    return for_simulation(upgrade_of(new, old, mode), built, replay)


def _advance(call: Call, module: Module, path: Path, state: Progress) -> None:
    name, steps = module.PROTOCOL, plural(state.steps, "step")
    call.advance(state.done, state.seeds, steps)
    summary = f"{state.done:,} of {plural(state.seeds, 'seed')}, {steps}"
    views = Views(str, dict, list, partial(Part, name, "open", "not finished", summary))
    call.report(
        SimulateResult(protocol=name, file=path, status=UNFINISHED, steps=state.steps, _views=views)
    )


def _result(
    module: Module,
    one: Compiled | None,
    plan: Plan,
    result: CampaignResult,
    save: bool | Path,
    call: Call,
    path: Path,
    named: str,
) -> SimulateResult:
    """Return the result for the module at `path`, which the command line has `named`."""
    model = plan.model
    broken = _broken(module, model, plan, result)
    violation, seed = (None, None) if broken is None else (broken.violation, broken.seed)
    shrunk = broken.reproduced.shrunk.schedule if broken and broken.reproduced else None
    saved = None
    if shrunk is not None and save is not False:
        name = "violation.json" if seed is None else f"violation-{seed}.json"
        saved = schedule_path(Path(name)) if save is True else save
        try:
            saved.write_text(dumps(module, shrunk), encoding="utf-8")
        except OSError as error:  # the result is still worth having
            call.warn(f"accordant: cannot write {saved}: {error.strerror}\n")
            saved = None
    verdict: Verdict = "no violation" if result.handled else "nothing checked"
    verdict = verdict if broken is None else "violation"
    unchecked = _unchecked(module, model, result) if verdict == "no violation" else {}
    verdict = "unknown" if unchecked else verdict
    data = {**campaign_data(module, model, result, broken, saved, verdict), "unchecked": unchecked}
    text = joined(campaign_lines(module, model, result, verdict, plan.check))
    text += joined(unchecked_lines(unchecked, plan))
    if broken is not None:
        text += joined(failure_lines(module, named, broken, saved))

    def outcomes() -> Iterator[Outcome]:
        from accordant.report.ci.runs import of_simulation

        yield from of_simulation(
            str(path),
            module.PROTOCOL,
            model,
            violation,
            () if shrunk is None else step_lines(module, shrunk),
            seed=seed,
            invariants=plan.invariants,
            handled=result.handled > 0,
            unchecked=unchecked,
        )

    part = partial(_part, one, module, plan, data, broken)
    return SimulateResult(
        protocol=module.PROTOCOL,
        file=path,
        status=verdict,
        steps=result.steps,
        violation=violation,
        seed=seed,
        schedule=shrunk,
        _views=Views(lambda: text, lambda: data, outcomes, part),
    )


def _unchecked(module: Module, model: Model | None, result: CampaignResult) -> dict[str, str]:
    """Return what could not have failed in any seed, by name, each with the reason."""
    found = unfired(result.timeouts) | ({} if model is None else result.coverage.unchecked(model))
    if mixture_of(module) is not None and not result.faults.get("upgrades"):
        found["the upgrade"] = "no node changed its version"
    return found


def _broken(
    module: Module, model: Model | None, plan: Plan, result: CampaignResult
) -> Failure | None:
    """Return the first violation with the shortest way to it that is soon found."""
    from accordant.pipeline.model_search import missed, shortened

    found = result.first
    if found is None:
        reproduced = None if model is None else missed(module, model, plan, result)
        return None if reproduced is None else Failure(None, reproduced.violation, reproduced)
    reproduced = reproduce(plan, found.seed)
    if reproduced is not None and model is not None:
        reproduced = shortened(module, model, plan, reproduced)
    return Failure(found.seed, found.violation, reproduced)


def _part(
    one: Compiled | None,
    module: Module,
    plan: Plan,
    data: Mapping[str, Any],
    broken: Failure | None,
) -> Part:
    """Return what a page has: with the violation, or else the first seed, step by step."""
    from accordant.report.html.runs import campaign_part, run_again, titled

    executions = []
    if broken is not None and broken.reproduced is not None:
        violation, shrunk = broken.reproduced.violation, broken.reproduced.shrunk.schedule
        title = titled(violation.kind, violation.name)
        executions.append(run_again(one, module, shrunk, title, violation))
    elif broken is None and (schedule := recorded(plan, plan.first_seed)) is not None:
        executions.append(run_again(one, module, schedule, f"Seed {plan.first_seed}"))
    return campaign_part(one, module, data, executions)


def _choices(
    module: Module, model: Model, sizes: Mapping[str, int]
) -> tuple[dict[NodeId, dict[str, Json]], ...]:
    """Return constants of which the spec's assumptions hold, if these speak of constants."""
    from accordant.modelcheck.constants import fitting
    from accordant.pipeline.schedules import constants_of as encoded

    cluster = make_cluster(module, sizes)
    members = by_role(module, cluster)
    totals = {role: len(ids) for role, ids in members.items()}
    states = fitting(model, totals, parameters(module, cluster), _CHOOSING)
    choices = tuple(encoded(model, state, module, members) for state in islice(states, _CHOICES))
    for change in mixture.changes if (mixture := mixture_of(module)) else ():
        for constants in (constants for choice in choices for constants in choice.values()):
            constants.pop(change.born, None)  # the simulator chooses the first versions
    return choices
