"""`accordant.validate`: translation validation of a generated module."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from accordant import library
from accordant.api.result import Result, Views, Warnings
from accordant.api.verdicts import previous_of
from accordant.frontend import Compiled
from accordant.pipeline import calls
from accordant.pipeline.calls import Callback, PathLike
from accordant.pipeline.module_source import ModuleSource, NotGenerated, read_module, spec_of
from accordant.pipeline.unread_parts import compare
from accordant.pipeline.validator_run import validated
from accordant.report.ci.validation import of_checks
from accordant.report.json.validation import validation_data
from accordant.report.text.validation import text_report, verdict
from accordant.translation.result import Check


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class ValidateResult(Result):
    """The result of `validate`. `file` is the module, and `checks` has the verdict on each part."""

    command = "validate"

    status: Literal["validated", "differs", "unknown"]
    spec: Path
    checks: tuple[Check, ...]


def validate(
    module: PathLike,
    *,
    spec: PathLike | None = None,
    previous: PathLike | Iterable[PathLike] = (),
    timeout: float = 300.0,
    cache: bool | PathLike = True,
    progress: Callback | None = None,
) -> ValidateResult:
    """Prove that every step of a generated module is a step of its spec's model.

    `module` is a path or a bundled name, and `spec` defaults to the one that it names. `previous`
    is `--from`: what the module was built with, if its spec does not say. A difference is a result.
    Raises `UsageError` if the file is not a generated module or its spec is missing or has changed,
    and `SpecError` for errors in the spec.
    """
    (result,) = validate_all(
        [calls.path_of("module", module, library.module)],
        spec=None if spec is None else calls.path_of("spec", spec, library.spec),
        previous=previous_of(previous),
        timeout=timeout,
        cache=cache,
        progress=progress,
    )
    return result


def validate_all(
    paths: Sequence[Path],
    *,
    spec: Path | None,
    previous: Sequence[Path],
    timeout: float,
    cache: bool | PathLike,
    progress: Callback | None,
) -> list[ValidateResult]:
    """Validate several modules. All input is read first, so that errors show at once."""
    calls.check_amounts(timeout=timeout)
    with calls.calling(progress, cache) as call:
        modules = _modules(paths)
        specs = [spec_of(module, spec, timeout, "--spec") for module in modules]
        results = []
        for module, one in zip(modules, specs, strict=True):
            call.begin(one.model.name, module.warning)
            unread = compare(module, one, previous, timeout)
            found = validated(module.text, one, timeout, cache is not False, call)
            checks = (*found.checks, *unread)
            results.append(call.report(_result(module, one, checks, found.out_of_time)))
        return results


def _modules(paths: Sequence[Path]) -> list[ModuleSource]:
    """Read the modules. Among others, as in `generated/*.py`, a package's own file is skipped."""
    modules = []
    for path in paths:
        try:
            modules.append(read_module(path))
        except NotGenerated:
            if path.name != "__init__.py" or all(other.name == path.name for other in paths):
                raise
    return modules


def _result(
    module: ModuleSource, one: Compiled, checks: tuple[Check, ...], late: bool
) -> ValidateResult:
    path, spec = str(module.path), one.source.path
    origin = {"file": path, "spec": spec, "protocol": one.model.name}
    return ValidateResult(
        protocol=one.model.name,
        file=module.path,
        status=verdict(checks),
        warnings=Warnings(module.warning),
        spec=Path(spec),
        checks=checks,
        _views=Views(
            lambda: text_report(checks, path, late),
            lambda: {**origin, **validation_data(checks, late)},
            lambda: of_checks(checks, path),
        ),
    )
