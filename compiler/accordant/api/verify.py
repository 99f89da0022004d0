"""`accordant.verify`: prove a spec, or find a counterexample.

Nothing that proves is imported until it is needed, so a cached result returns at once.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path

from accordant import library
from accordant.api.result_cache import ResultCache
from accordant.api.verdicts import Mode, Settings, VerifyResult, previous_of, size_of
from accordant.errors import UsageError
from accordant.modelcheck import LIVENESS_STATES
from accordant.pipeline import calls
from accordant.pipeline.calls import Callback, PathLike
from accordant.pipeline.earlier_specs import checks_upgrade


def verify(
    spec: PathLike,
    *,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    only: str | Iterable[str] = (),
    timeout: float = 300.0,
    search: float | None = None,
    infer: bool = True,
    infer_time: float | None = None,
    counterexamples: int = 1,
    liveness_states: int = LIVENESS_STATES,
    size: Mapping[str, int] | str | None = None,
    seed: int = 0,
    profile: bool = False,
    details: bool = False,
    save_executions: PathLike | None = None,
    check: bool = False,
    certificate: PathLike | None = None,
    jobs: int | None = None,
    workers: str | None = None,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> VerifyResult:
    """Prove the claims of a spec for any number of nodes, inferring invariants where needed.

    `spec` is a path or a bundled name. The options are those of `accordant verify`; times are in
    seconds. `previous` is `--from`: the versions to upgrade from, oldest first. A refuted claim is
    a result. Raises `SpecError` for errors in the spec, `UsageError` for an invalid option, and
    `OutOfTime` if the spec is not even compiled within `timeout`. With `check` or `certificate`,
    raises `InternalError` if the proof checker or the interpreter contradicts a verdict.
    """
    names = tuple(only) if isinstance(only, Iterable) and not isinstance(only, str) else (only,)
    if not all(isinstance(name, str) for name in names):
        raise UsageError(f"only: {only!r} is not a name or a list of names")
    saved = None if save_executions is None else calls.path_of("save_executions", save_executions)
    settings = Settings(
        only=names,
        timeout=timeout,
        search=search,
        infer=infer,
        infer_time=infer_time,
        counterexamples=counterexamples,
        liveness_states=liveness_states,
        size=size_of(size),
        seed=seed,
        profile=profile,
        details=details,
        save_executions=saved,
        jobs=jobs,
        workers=workers,
        cache=cache,
        previous=previous_of(previous),
        mode=mode,
        check=check,
        certificate=None if certificate is None else calls.path_of("certificate", certificate),
    )
    (result,) = verify_all([calls.path_of("spec", spec, library.spec)], settings, progress)
    return result


def verify_all(
    paths: Sequence[Path], settings: Settings, progress: Callback | None = None
) -> list[VerifyResult]:
    """Verify several specs. All are compiled before any is proved, so errors show at once."""
    if settings.mode is not None and settings.only:
        raise UsageError("--mode cannot be combined with --only")
    if settings.previous and (settings.only or settings.profile):
        raise UsageError("--from cannot be combined with --only or --profile")
    if settings.certificate is not None and (settings.only or len(paths) > 1):
        raise UsageError("--certificate is for one whole spec: name one, without --only")
    with calls.calling(progress, settings.cache) as call:
        if settings.certificate is not None:
            from accordant.pipeline.certificates import check_writable

            check_writable(settings.certificate)
        stored = ResultCache(settings, paths)
        results = [result for path in paths if (result := stored.find(path)) is not None]
        if len(results) < len(paths) and checks_upgrade(settings, paths):
            from accordant.pipeline.upgrade_modes import verify_upgrades

            return verify_upgrades(paths, settings, stored, call)
        if len(results) < len(paths):
            from accordant.pipeline.proof import prove_all

            return prove_all(paths, settings, stored, call)
        for result in results:
            call.begin(result.protocol, result.warnings)
            call.report(result)
        return results
