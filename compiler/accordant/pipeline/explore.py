"""`explore`: explicit-state model checking of finite instances."""

from dataclasses import replace
from pathlib import Path
from time import monotonic

from accordant.cache import default_directory
from accordant.deadline import Deadline, budget
from accordant.describe.explore import exploration, unchecked
from accordant.document import runs
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_within
from accordant.heuristics import announcing_failures
from accordant.model.system import Model
from accordant.modelcheck.executions import confirmed, preferring_armed, with_armed_timers
from accordant.modelcheck.explore import Exploration, ExploreOptions, exhaustive
from accordant.modelcheck.sizes import Scope
from accordant.native import Progress
from accordant.options.settings import ExploreSettings
from accordant.pipeline.context import Call, Extras, Warnings, instance_sizes, worker_pool
from accordant.pipeline.operations import with_operations
from accordant.pipeline.saving import save_executions as save
lazy from accordant.modelcheck.explore import explore_shared
lazy from accordant.pipeline.proof.liveness import before_passing

_SECONDS = 60.0
"""How long instances grow, if neither a time nor sizes are given."""

_ARMED_SECONDS = 10.0
"""How long to search for a counterexample in which only armed timers fire."""


def run_explore(path: Path, settings: ExploreSettings, call: Call) -> runs.Exploration:
    """Check every reachable state of finite instances, the smallest first."""
    whole_command = Deadline(settings.time)
    one = compile_within(path, settings.time)
    warnings = Warnings.of(one.warnings)
    call.begin(one.model.name, warnings)
    one, size, operations = with_operations(one, dict(settings.size))
    sizes = instance_sizes(size, one.model)
    default = None if sizes else _SECONDS
    options = ExploreOptions(
        sizes,
        default if settings.time is None else max(0.0, whole_command.remaining),
        int(settings.memory * 2**30),
        symmetric=settings.symmetry,
        saved=default_directory(),
        resume=settings.resume,
        seed=settings.seed,
    )
    deadline = Deadline(options.seconds)
    found = _explored(one.model, options, settings.workers, call)
    is_sized = bool(settings.size)
    if _status(one, found, is_sized) == "holds":
        call.advance(0, None, "looking beyond these instances")
        with budget(_SECONDS if settings.time is None else whole_command.remaining):
            found = before_passing(one.model, found, options, is_sized)
    if (first := found.found) is not None:
        seconds = min(_ARMED_SECONDS, deadline.remaining)
        again = replace(options, seconds=seconds, claims=[first.name], saved=None, resume=False)
        better = preferring_armed(
            one.model, first, lambda: exhaustive.explore(with_armed_timers(one.model), again).found
        )
        found = replace(found, found=better)
    confirmed(one.model, found.found)
    with announcing_failures(call.warn):
        document = exploration(one, found, _status(one, found, is_sized), operations, is_sized)
    call.report(document, Extras(one.source, warnings))
    if found.found is not None:
        save(settings, one, [(found.found.name, found.found)], call.warn)
    if found.ending == "interrupted":  # the search has caught it in order to save its state
        raise KeyboardInterrupt
    return document


def _explored(
    model: Model, options: ExploreOptions, workers: str | None, call: Call
) -> Exploration:
    begun = monotonic()

    def watch(scope: Scope, at: Progress) -> None:
        rate = at.states / max(0.01, monotonic() - begun)
        figures = f"depth {at.depth}, {rate:,.0f} per second, {at.memory / 2**30:.1f} GB"
        call.advance(at.states, None, f"states with {scope.describe(model)}, {figures}")

    if workers is None:
        call.advance(0, None, "compiling")
        return exhaustive.explore(model, options, watch)
    if options.resume:
        raise UsageError("--resume continues a local search, so it cannot be used with --workers")
    with worker_pool(workers) as pool:
        assert pool is not None
        return explore_shared(pool, model, options, lambda n: call.advance(n, None, "instances"))


def _status(one: Compiled, found: Exploration, is_sized: bool) -> str:
    if found.found is not None or found.is_vacuous:
        return "vacuous" if found.found is None else "refuted"
    holds = found.ending == "done" and not unchecked(one.model, one.source.path, found, is_sized)
    return "holds" if holds else "unknown"
