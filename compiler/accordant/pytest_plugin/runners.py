"""The body of a test, run on a cluster whose every step is held to the proved model.

On the simulator a monitor looks at each step as it is taken; of processes the traces are checked
when the body is done. A step that is not the model's fails the test, in a few lines.
"""

from __future__ import annotations

import asyncio
import time
import warnings
from collections.abc import Awaitable, Callable
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NoReturn, TypeAlias, assert_never

import pytest
from accordant_runtime.checking import CheckingError, Monitor
from accordant_runtime.checking.recorded import TraceError, read_recording, trace_files
from accordant_runtime.checking.trace import (
    Conforms,
    Deviates,
    TraceOptions,
    Unfinished,
    check_trace,
)
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.errors import Violated
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.load import LoadError, ModuleLike, load, locate

from accordant.check.imports import imported
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.errors import UsageError
from accordant.frontend import compile_spec_of
from accordant.model.system import Model
from accordant.report.text.trace import HEADLINES, why_unfinished
from accordant.syntax import load as load_spec

Body: TypeAlias = Callable[[Any], Awaitable[None]]

CHECK_SECONDS: Final = 30.0
"""How long the check of a test's traces may take."""


def run_on_simulator(module: ModuleLike, body: Body, *, check: bool = True, **options: Any) -> None:
    """Run a body on the simulator; see `Runner`."""
    model = _model(locate(module)) if check else None
    if model is not None:
        options.setdefault("observer", Monitor(model))
    _run(SimulatedCluster(module, **options), body)


def run_on_processes(
    directory: Path, module: ModuleLike, body: Body, *, check: bool = True, **options: Any
) -> None:
    """Run a body on processes, which leave what they have in `directory`; see `Runner`."""
    model = _model(locate(module)) if check else None
    data = options.setdefault("data", directory)
    _run(Cluster(module, **options), body)
    if model is not None and options.get("trace", True):
        _check_traces(locate(module), model, Path(data) / "traces")


def _run(cluster: Any, body: Body) -> None:
    async def main() -> None:
        async with cluster as driver:
            await body(driver)

    try:
        asyncio.run(main())
    except Violated as violated:
        _fail(str(violated))


def _fail(text: str) -> NoReturn:
    """Fail the test by what `text` says: where in Python it was noticed tells nothing."""
    pytest.fail(text, pytrace=False)


def _model(path: Path) -> Model | None:
    """Return the model of the spec that a module was built of; None if the spec is not there."""
    try:
        module = load(path)
    except LoadError:
        return None  # the cluster will say so
    spec = path.parent / module.SPEC
    if not spec.exists():
        return None
    try:
        source = load_spec(spec)
        texts = tuple(file.text for file in (source, *imported(source)))
        return _compiled(path.resolve(), module.SPEC_SHA256, texts)
    except UsageError as error:
        _fail(str(error))
    except SpecError as error:
        _fail(render(error.diagnostics, color=False))


@lru_cache
def _compiled(path: Path, checksum: str, texts: tuple[str, ...]) -> Model:
    """Return the model of the spec of a module, which have that checksum and those texts."""
    return compile_spec_of(load(path), path, None, "run the test with check=False").model


def _check_traces(path: Path, model: Model, directory: Path) -> None:
    """Hold the steps of all nodes to the model.

    Where the module was proved, the properties are evaluated at the end only: they hold, if they
    are still those that were proved.
    """
    module, end = load(path), time.monotonic() + CHECK_SECONDS
    options = TraceOptions(
        properties=None if module.PROVED else 1, goes_on=lambda *_: time.monotonic() < end
    )
    try:
        verdict = check_trace(
            module, model, read_recording(module, trace_files(directory)), options
        )
    except (TraceError, CheckingError) as error:
        _fail(str(error))
    match verdict:
        case Conforms():
            pass
        case Deviates(kind=kind, name=name, detail=detail, place=place):
            where = "" if place is None else f"\nthe step is recorded at {place.path}:{place.line}"
            spec = path.parent / module.SPEC
            _fail(
                f"{HEADLINES[kind]}: {name}: {detail:.300}{where}\n"
                f"run `accordant check-trace {directory} --spec {spec}` for details"
            )
        case Unfinished(reason="history"):
            _fail(why_unfinished(verdict))
        case Unfinished(steps=steps, total=total):
            why = why_unfinished(verdict)
            text = f"only {steps} of {total} steps were checked against the model: {why}"
            warnings.warn(pytest.PytestWarning(text), stacklevel=1)
        case _:
            assert_never(verdict)
