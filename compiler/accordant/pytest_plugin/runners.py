"""The body of a test, run on a cluster whose every step is held to the proved model.

On the simulator a monitor looks at each step as it is taken; of processes the traces are checked
when the body is done. A step that is not the model's fails the test, in a few lines.
"""

import asyncio
import time
import warnings
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import lru_cache
from pathlib import Path
from typing import Any, Final, NoReturn, assert_never

import pytest
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.errors import Violated
from accordant_runtime.cluster.simulated import SimulatedCluster
from accordant_runtime.cluster.simulated_upgrade import UpgradingCluster
from accordant_runtime.cluster.upgrade_data import UpgradeOptions
from accordant_runtime.contract import Module
from accordant_runtime.load import LoadError, ModuleLike, load, locate

from accordant.conformance import CheckingError, Monitor
from accordant.conformance.recorded import TraceError, read_recording, trace_files
from accordant.conformance.trace import (
    Conforms,
    Deviates,
    TraceOptions,
    Unfinished,
    check_trace,
)
from accordant.describe.runs.trace import why_unfinished
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.errors import UsageError
from accordant.frontend import compile_file, compile_spec_of, is_built_from
from accordant.model.system import Model
from accordant.pipeline.upgrades import Plan, for_simulation, for_traces
from accordant.pytest_plugin.played import PlayedCluster
from accordant.report.text.trace import HEADLINES
from accordant.syntax import load as load_spec
from accordant.testing.model_based.cast import TIMEOUT, Cast, Player
from accordant.testing.model_based.connection import PlayError
from accordant.typecheck.names.imports import imported

type Body = Callable[[Any], Awaitable[None]]

CHECK_SECONDS: Final = 30.0
"""How long the check of a test's traces may take."""


def run_on_simulator(
    module: ModuleLike,
    body: Body,
    *,
    check: bool = True,
    upgrade_to: ModuleLike | None = None,
    upgrade_options: UpgradeOptions | None = None,
    play: Mapping[str, Player] | None = None,
    play_timeout: float = TIMEOUT,
    allow_omissions: bool = False,
    **options: Any,
) -> None:
    """Run a body on the simulator; see `Runner`."""
    if play is not None:
        if upgrade_to is not None or not check:
            _fail("`play` cannot be combined with `upgrade_to` or `check=False`")
        with _reported():
            cast = Cast(load(module), play, play_timeout)
            if (model := _model(locate(module))) is None:
                _fail(f"`play` needs the spec of {locate(module)}, which was not found")
            with cast.running():
                _run(PlayedCluster(cast, model, allow_omissions, **options), body)
        return
    if upgrade_to is not None:
        with _reported():
            old, new = load(module), load(upgrade_to)
            mixed = for_simulation(_upgrade(module, upgrade_to), new, None)
        if check:
            options.setdefault("observer", Monitor(mixed.composed.model))
        _run(UpgradingCluster(mixed.module, old, new, added=upgrade_options, **options), body)
        return
    model = _model(locate(module)) if check else None
    if model is not None:
        options.setdefault("observer", Monitor(model))
    _run(SimulatedCluster(module, **options), body)


def run_on_processes(
    directory: Path,
    module: ModuleLike,
    body: Body,
    *,
    check: bool = True,
    upgrade_to: ModuleLike | None = None,
    upgrade_options: UpgradeOptions | None = None,
    **options: Any,
) -> None:
    """Run a body on processes, which leave what they have in `directory`; see `Runner`."""
    if "play" in options:
        _fail("`play` needs virtual time: use the fixture `accordant_simulator`")
    with _reported():
        plan = _upgrade(module, upgrade_to) if check and upgrade_to is not None else None
    model = _model(locate(module)) if check and plan is None else None
    traces = Path(options.setdefault("data", directory)) / "traces"
    _run(Cluster(module, **options), body)
    if not options.get("trace", True):
        return
    if model is not None:
        path = locate(module)
        _check_traces(load(path), model, traces, str(path.parent / load(path).SPEC))
    elif plan is not None and upgrade_to is not None:
        with _reported():
            old = [Path(one.source.path) for one in plan.old]
            code, one = for_traces(trace_files(traces), plan.new, load(upgrade_to), old)
        _check_traces(code, one.model, traces, f"{plan.new.source.path} --from {old[0]}")


def _upgrade(old: ModuleLike, new: ModuleLike) -> Plan:
    """Return the specs of two modules. The old one may be among the new one's `upgrades from`."""
    path, module = locate(new), load(old)
    compiled = compile_spec_of(load(path), path, None, "restore the spec")
    folder = Path(compiled.source.path).parent
    places = [folder / name for name in compiled.protocol.previous]
    for place in (locate(old).parent / module.SPEC, *places):
        if place.is_file() and is_built_from(module, before := compile_file(place)):
            return Plan((before,), compiled, None)
    raise UsageError(
        f"the spec of {locate(old)} was not found; keep a copy of it, and name that with "
        f"`upgrades from` in {compiled.source.path}"
    )


@contextmanager
def _reported() -> Iterator[None]:
    """Fail the test with what is wrong with modules, specs or traces."""
    try:
        yield
    except SpecError as error:
        _fail(render(error.diagnostics, color=False))
    except (UsageError, LoadError, TraceError, PlayError) as error:
        _fail(str(error))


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
    with _reported():
        source = load_spec(spec)
        texts = tuple(file.text for file in (source, *imported(source)))
        return _compiled(path.resolve(), module.SPEC_SHA256, texts)


@lru_cache
def _compiled(path: Path, checksum: str, texts: tuple[str, ...]) -> Model:
    """Return the model of the spec of a module, which have that checksum and those texts."""
    return compile_spec_of(load(path), path, None, "run the test with check=False").model


def _check_traces(module: Module, model: Model, directory: Path, spec: str) -> None:
    """Hold the steps of all nodes to the model.

    Where the module was proved, the properties are evaluated at the end only: they hold, if they
    are still those that were proved.
    """
    end = time.monotonic() + CHECK_SECONDS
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
