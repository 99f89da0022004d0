"""The functions of the API. Each checks its arguments, and imports and runs its pipeline."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from types import ModuleType
from typing import Any, Literal, cast

lazy from accordant_runtime.schedule import Schedule

from accordant import library
from accordant.api.calls import Callback, calling, run
from accordant.api.result_cache import ResultCache
from accordant.api.results import (
    AdapterResult,
    AuditResult,
    BuildResult,
    CoverageResult,
    ExploreResult,
    HistoryResult,
    InferResult,
    LogResult,
    ProofResult,
    SimulateResult,
    TraceResult,
    ValidateResult,
    VerifyResult,
)
from accordant.options.kinds import PathLike, path_of
from accordant.options.settings import (
    AdapterSettings,
    AuditSettings,
    BuildSettings,
    CheckProofSettings,
    CoverageSettings,
    ExploreSettings,
    HistorySettings,
    InferSettings,
    LogSettings,
    Mode,
    SimulateSettings,
    TraceSettings,
    ValidateSettings,
    VerifySettings,
)
lazy from accordant.conformance.logs.files import Mapper
lazy from accordant.pipeline import verify_specs
lazy from accordant.testing.model_based.cast import Player


def verify(
    spec: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    only: str | Iterable[str] = (),
    timeout: float = VerifySettings.timeout,
    quick: bool = False,
    search: float | None = None,
    infer: bool = True,
    infer_time: float | None = None,
    counterexamples: int = VerifySettings.counterexamples,
    liveness_states: int = VerifySettings.liveness_states,
    size: Mapping[str, int] | str | None = None,
    seed: int = VerifySettings.seed,
    profile: bool = False,
    details: bool = False,
    save_executions: PathLike | None = None,
    itf: PathLike | None = None,
    save_outlines: PathLike | None = None,
    save_proof: bool = False,
    check: bool = False,
    certificate: PathLike | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> VerifyResult:
    """Prove the claims of a spec for any number of nodes, inferring invariants where needed.

    `spec` is a path or a bundled name. The options are those of `accordant verify`, and times are
    in seconds. `previous` is `--from`: the versions to upgrade from, oldest first. `check` is
    `--recheck`.

    `mode` is `"stop"`, `"rolling"` or `"rollback"`. If you give it, only that kind of upgrade is
    verified.

    A refuted claim is reported in the result, and raises nothing. These are raised:

    - `SpecError` for errors in the spec.
    - `UsageError` for an invalid option.
    - `OutOfTime` if the spec is not even compiled within `timeout`. If time runs out later, the
      status is `unknown`.
    - `InternalError` if the recheck of `check` or `certificate` contradicts a verdict.
    """
    settings = VerifySettings.of(locals())
    return results_of_verify([_spec(spec)], settings, progress)[0]


def results_of_verify(
    paths: Sequence[Path], settings: VerifySettings, progress: Callback | None = None
) -> list[VerifyResult]:
    """Verify several specs. If the cache has all results, the pipeline is not even imported."""
    with calling(progress, settings.cache, settings.jobs) as call:
        cache = ResultCache(settings, paths)
        stored = [result for path in paths if (result := cache.find(path)) is not None]
        if len(stored) < len(paths):
            verify_specs(paths, settings, call, cache.store)
        else:
            for result in stored:
                call.begin(result.protocol, result.warnings)
                call.deliver(result)
        return call.results


def check_proof(
    certificate: PathLike,
    *,
    spec: PathLike,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    smtlib: PathLike | None = None,
    timeout: float = CheckProofSettings.timeout,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> ProofResult:
    """Recheck a certificate that `verify` has written for a spec.

    If the certificate covers an upgrade, give the same `previous` versions. With `smtlib`, the
    script of each obligation is written to that directory.

    Raises `UsageError` if the certificate is missing, damaged or for another spec. Raises
    `SpecError` for errors in the spec.
    """
    settings = CheckProofSettings.of(locals())
    from accordant.pipeline import run_check_proof as pipeline

    return cast(ProofResult, run(pipeline, path_of("certificate", certificate), settings, progress))


def infer(
    spec: PathLike,
    *,
    write: bool = False,
    time: float = InferSettings.time,
    seed: int = InferSettings.seed,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> InferResult:
    """Infer invariants, and proofs of `eventually` claims.

    With `write`, they are added to the spec's file. The status is `proved` only after the ordinary
    verifier has proved the spec's safety with them.
    """
    settings = InferSettings.of(locals())
    from accordant.pipeline import run_infer as pipeline

    return cast(InferResult, run(pipeline, spec, settings, progress))


def coverage(
    spec: PathLike,
    *,
    strict: bool = False,
    search: float = CoverageSettings.search,
    timeout: float | None = None,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> CoverageResult:
    """List the small edits of a spec's code after which every claim is still proved.

    With `strict`, the result passes only if a comment `# unclaimed: REASON` accepts each finding.

    Raises `UsageError` if the spec is not proved, or if such a comment has no reason. Raises
    `SpecError` for errors in the spec.
    """
    settings = CoverageSettings.of(locals())
    from accordant.pipeline.coverage import coverage as pipeline

    return cast(CoverageResult, run(pipeline, _spec(spec), settings, progress))


def explore(
    spec: PathLike,
    *,
    size: Mapping[str, int] | str | None = None,
    time: float | None = None,
    memory: float = ExploreSettings.memory,
    symmetry: bool = True,
    resume: bool = False,
    seed: int = ExploreSettings.seed,
    save_executions: PathLike | None = None,
    itf: PathLike | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    progress: Callback | None = None,
) -> ExploreResult:
    """Model check finite instances of a spec, beginning with the smallest.

    The sizes that `size` does not fix keep growing. The search ends after `time` seconds. If you
    give neither `time` nor `size`, it ends after 60 seconds. `memory` is in gigabytes.
    """
    settings = ExploreSettings.of(locals())
    from accordant.pipeline import run_explore as pipeline

    return cast(ExploreResult, run(pipeline, _spec(spec), settings, progress))


def build(
    spec: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    output: PathLike = "generated",
    unproved: bool = False,
    check: bool = False,
    leave_open: str | Iterable[str] = (),
    timeout: float = BuildSettings.timeout,
    liveness_states: int = BuildSettings.liveness_states,
    size: Mapping[str, int] | str | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> BuildResult:
    """Prove a spec, and write its module into the directory `output`.

    The module is also *validated*: each of its steps is proved to be a step of the spec. If
    the solver gives up on a step, the module is still written. To require a proof of every step,
    check the result of `validate`.

    Nothing is written if a claim stays undecided, or if the time runs out. With `check`, nothing
    is written either. The result then says whether the existing module is current.

    The liveness claims in `leave_open` may stay undecided. One that is refuted stops the build.

    The upgrade from the `previous` versions is proved too, and is recorded in the module. By
    default these are the versions that the spec names.

    Raises `SpecError` if the spec has errors or is not proved. It also does if the module would
    replace a file that Accordant did not generate. Raises `InternalError` if the generated code
    does not behave as the spec says, or if an independent check contradicts the proof.
    """
    settings = BuildSettings.of(locals())
    from accordant.pipeline import run_build as pipeline

    with ExitStack() as pending:
        building = partial(pipeline, pending=pending)
        return cast(BuildResult, run(building, [_spec(spec)], settings, progress))


def validate(
    module: PathLike,
    *,
    spec: PathLike | None = None,
    previous: PathLike | Iterable[PathLike] = (),
    timeout: float = ValidateSettings.timeout,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> ValidateResult:
    """Prove that every step of a generated module is a step of its spec's model.

    `module` is a path or a bundled name. `spec` defaults to the one that the module names. If the
    module was built with `--from`, give the same versions as `previous`.

    A difference between code and model is reported in the result, and raises nothing. Raises
    `UsageError` if the file is not a generated module, or if its spec is missing or has changed.
    Raises `SpecError` for errors in the spec.
    """
    settings = ValidateSettings.of(locals())
    from accordant.pipeline import run_validate as pipeline

    return cast(ValidateResult, run(pipeline, [_module(module)], settings, progress))


def simulate(
    module: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    nodes: Mapping[str, int] | str | None = None,
    constants: PathLike | None = None,
    seeds: int = SimulateSettings.seeds,
    first_seed: int = SimulateSettings.first_seed,
    steps: int | None = None,
    check: Literal["every", "end", "off"] = "every",
    safety_only: bool = False,
    on_demand: bool = False,
    faults: Literal["all", "none"] | None = None,
    call_time: int | Mapping[str, int] | str | None = None,
    spec: PathLike | None = None,
    replay: PathLike | Schedule | None = None,
    save: bool | PathLike = False,
    play: Mapping[str, Player] | None = None,
    play_timeout: float | None = None,
    allow_omissions: bool = False,
    large_integers: bool = False,
    maelstrom: bool = False,
    duration: float | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    progress: Callback | None = None,
) -> SimulateResult:
    """Run a generated module under faults, and compare every step with the spec's model.

    - `module` is a module or a spec.
    - `replay` is a saved schedule, which runs in place of the seeds.
    - `save` is the file in which a failing run is saved for `replay`, after it has been shortened.
      With `save=True`, the file is named after the seed.
    - With `previous` or `mode`, the nodes start in earlier versions, and upgrade during each run.
    - `play` maps roles or nodes to your own code, which runs in place of the generated code.
    """
    settings = SimulateSettings.of(locals())
    from accordant.pipeline.simulation import simulate as pipeline

    return cast(SimulateResult, run(pipeline, _module(module), settings, progress))


def check_trace(
    directory: PathLike,
    *,
    spec: PathLike,
    module: PathLike | None = None,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    properties: int | Literal["never", "end"] = "never",
    safety_only: bool = False,
    service: Mapping[str, str] | Iterable[str] = (),
    timeout: float | None = None,
    progress: Callback | None = None,
) -> TraceResult:
    """Check that the spec allows every step in a directory of traces.

    A trace is a file in which a node has recorded its steps.

    By default, the spec's claims are not evaluated. With a number as `properties`, they are
    evaluated after every so many steps. With `"end"`, they are evaluated in the last state.

    `previous` are the earlier versions that nodes ran, and `mode` says how they were upgraded.
    `service` has the URLs from which the final states of the services are read.
    """
    settings = TraceSettings.of(locals())
    from accordant.pipeline import run_check_trace as pipeline

    return cast(TraceResult, run(pipeline, path_of("directory", directory), settings, progress))


def check_log(
    logs: PathLike | Iterable[PathLike] | Iterable[Mapping[str, Any]],
    *,
    spec: PathLike,
    map: Mapper | str | None = None,
    nodes: Mapping[str, int | Sequence[str]] | str | None = None,
    constants: PathLike | None = None,
    logged: Iterable[str] | str = (),
    optional: Iterable[str] | str = (),
    unsynced: Iterable[str] | str = (),
    mid_run: int | None = None,
    search: int = LogSettings.search,
    timeout: float | None = None,
    progress: Callback | None = None,
) -> LogResult:
    """Search for an execution of the spec that explains a program's log.

    - `logs` are files or directories, or the events themselves.
    - `map` turns a line into events. It is a function, or the text `FILE.py:FUNCTION`.
    - `nodes` maps each role to the names of its nodes, or to their number. If the spec declares a
      `parameter`, give its value here too.
    - `logged` names events that the program always logs, even if this log has none of them.
    - `optional` names events that it logs only sometimes.
    - `unsynced` names events that it logs while a crash can still undo their step.
    - `mid_run=N` says that the nodes were already running when the log began, so their state is
      unknown. Each node's first N events may receive messages that were sent before that.
    - `search` is the number of steps that are tried for one line.
    """
    settings = LogSettings.of(locals())
    from accordant.pipeline import run_check_log as pipeline

    return cast(LogResult, run(pipeline, logs, settings, progress))


def check_history(
    history: PathLike,
    *,
    model: str | None = None,
    spec: PathLike | None = None,
    object: str | None = None,
    initial: str | None = None,
    independent: bool = False,
    search: int = HistorySettings.search,
    timeout: float = HistorySettings.timeout,
    save: bool | PathLike = False,
    progress: Callback | None = None,
) -> HistoryResult:
    """Check that the client history in a file is linearizable.

    To say how the operations should behave, name a built-in `model`: `register`, `kv`, `mutex` or
    `store`. Or give a `spec`, and name one of its objects or services in `object` if it has
    several. `initial` is the initial value for `register`, `kv` or `mutex`, as JSON text.
    """
    settings = HistorySettings.of(locals())
    from accordant.pipeline import run_check_history as pipeline

    return cast(HistoryResult, run(pipeline, path_of("history", history), settings, progress))


def check_adapter(
    module: PathLike | ModuleType,
    service: str,
    place: object,
    *,
    values: Mapping[str, Callable[[], object]] | None = None,
    relay: str | Iterable[str] = (),
    rounds: int = AdapterSettings.rounds,
    callers: int = AdapterSettings.callers,
    processes: int = AdapterSettings.processes,
    seed: int = AdapterSettings.seed,
    schedule: str | None = None,
    stall: float = AdapterSettings.stall,
    call_timeout: float = AdapterSettings.call_timeout,
    search: int = AdapterSettings.search,
    timeout: float = AdapterSettings.timeout,
    nodes: Mapping[str, int] | str | None = None,
    constants: PathLike | None = None,
    progress: Callback | None = None,
) -> AdapterResult:
    """Test that a real service behaves as a module or spec declares. This writes to the service.

    Callers race, while a relay holds or loses each of their requests and replies in turn. The
    answers must be linearizable: the spec's operations, run one at a time, must be able to give the
    same answers.

    `place` is a URL such as `python:MODULE:FACTORY`, whose callers run in separate processes. It
    may also be an adapter, or a factory that takes a caller's name. Those run in this process, and
    get a relay only if `relay` names their system.

    Opaque values are random strings by default. For a type that needs other values, put a function
    that makes a new one into `values`, under the type's name.
    """
    settings = AdapterSettings.of(locals())
    from accordant.pipeline import run_check_adapter as pipeline

    source = module if isinstance(module, ModuleType) else _spec(module)
    given = source, service, place, values or {}
    return cast(AdapterResult, run(pipeline, given, settings, progress))


def audit(
    spec: PathLike | ModuleType,
    services: Mapping[str, object],
    *,
    parameters: Mapping[str, int] | str | None = None,
    constants: PathLike | None = None,
    pauses: bool = True,
    timeout: float = AuditSettings.timeout,
    jobs: int | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> AuditResult:
    """Check that the safety proof of a spec applies to the rows that its services have now.

    This proves the spec, reads the rows, and evaluates all claims and lemmas on them. It writes
    nothing to the services. `spec` may also be a generated module whose spec is unchanged.

    `services` says where each service runs, as for `start`. An adapter needs a method `read_state`.
    """
    settings = AuditSettings.of(locals())
    from accordant.pipeline.audit import audit as pipeline

    source = spec if isinstance(spec, ModuleType) else _spec(spec)
    return cast(AuditResult, run(pipeline, (source, services), settings, progress))


def _spec(given: PathLike) -> Path:
    return path_of("spec", given, library.spec)


def _module(given: PathLike) -> Path:
    return path_of("module", given, library.module)
