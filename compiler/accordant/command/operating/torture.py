"""`accordant torture`: a cluster under load and faults, and what the checks say."""

import argparse
import asyncio
import signal
import sys
import time
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial
from importlib.util import find_spec
from math import inf
from pathlib import Path
from tempfile import mkdtemp
from typing import Any

from accordant_runtime.calls import services
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.plan import Layout, sizes
from accordant_runtime.contract import Module
from accordant_runtime.host.config import ConfigError
from accordant_runtime.load import LoadError, load
from accordant_runtime.membership import ClusterError
from accordant_runtime.shared import SHARED
lazy from accordant_runtime.cluster.clients import LoadOptions
lazy from accordant_runtime.cluster.faults.nemesis import FAULTS
lazy from accordant_runtime.cluster.view import event_line
lazy from accordant_runtime.history.operation import Operation

from accordant.command.arguments import check_text
from accordant.command.console import progress
from accordant.command.operating.cluster import number_or_sizes, services_in
from accordant.command.output import print_json
from accordant.conformance import CheckingError
from accordant.conformance.recorded import TraceError, trace_files
from accordant.describe.runs.torture import torture as torture_of
from accordant.describe.runs.trace import Witness, recorded_execution, trace_check
from accordant.diagnostics import SpecError
from accordant.document.runs import TraceCheck
from accordant.document.schema import encode
from accordant.document.status import EXIT_CODES
from accordant.errors import UsageError
from accordant.frontend import Compiled, compile_spec_of
from accordant.pipeline.files import module_of
from accordant.pipeline.simulation import constants_of
from accordant.pipeline.upgrades import for_traces
from accordant.report import render
from accordant.report.html.document import Execution, Spec
from accordant.report.html.file import PageFile, page_file
from accordant.report.text.torture import torture_lines
lazy from accordant.testing.torture import (
    Result,
    TortureOptions,
    judge_history,
    judge_trace,
    torture,
    torture_randomly,
)


def run(options: argparse.Namespace) -> int:
    """Torture a cluster; return 0 if nothing is wrong, 1 if something is, 3 if that is unknown."""
    with page_file(options.report, "torture") as page:
        try:
            return _run(options, page)
        except SpecError as error:
            if options.json:
                print_json(options, "torture", [], error)
            raise


def _run(options: argparse.Namespace, page: PageFile) -> int:
    check_text(options)
    end = time.monotonic() + (options.timeout or inf)
    if find_spec("redis") is None:
        raise UsageError("torture needs the Redis client: pip install redis")
    module, compiled = _module_and_spec(options)
    newer = None
    if options.upgrade is not None:
        _, newer = _module_and_spec(
            argparse.Namespace(**vars(options) | {"module": options.upgrade, "spec": None})
        )
        if services(module) or services(load(options.upgrade)):
            raise UsageError("--upgrade does not support services; `simulate --from` does")
    execution, check = None, None
    plan = _plan(module, options)
    directory = options.data or Path(mkdtemp(prefix="accordant-torture-"))
    try:
        # Keys are written again in each run, and what an earlier one left in them would seem wrong.
        if Layout(directory).config.exists() or (directory / "traces").exists():
            raise UsageError(
                f"{directory} has data or traces of an earlier run; choose another directory"
            )
        for name in ("history.jsonl", "history.svg", "backup"):
            if (directory / name).exists():
                raise UsageError(
                    f"{directory / name} would be overwritten; choose another directory"
                )
        limited = replace(plan, seconds=max(0, min(plan.seconds, end - time.monotonic())))
        result = _torture(options, limited, directory, _is_random(module, options))
        result.timed_out = limited.seconds < plan.seconds
        described = partial(
            torture_of, result, options.module, module.PROTOCOL, plan.seed, directory
        )
        if not options.json:
            print(*torture_lines(described(None)), sep="\n")
            sys.stdout.flush()  # the check of the steps may take long
        if compiled is not None:
            checked = module_of(compiled.protocol)
            if newer is not None:
                files, old = trace_files(directory / "traces"), [Path(compiled.source.path)]
                checked, compiled = for_traces(
                    files, newer, load(options.upgrade), old, properties=result.random
                )
            check, execution = _check_trace(result, checked, compiled, directory, options, end)
    except ClusterFailure as error:
        raise UsageError(str(error)) from None
    except (TraceError, CheckingError) as error:
        raise UsageError(str(error)) from None
    finally:
        if options.data is None:
            with suppress(OSError):  # it has data, mostly
                directory.rmdir()
    document, spec = (
        described(check),
        Spec(compiled.source.path, compiled.source.text) if compiled else None,
    )
    page.end(partial(render.part, document, "open", spec, execution))
    if options.publisher.wanted:
        options.publisher.add(render.outcomes(document))
    if options.json:
        print_json(options, "torture", [encode(document)])
    else:
        print(f"torture: {document.outcome}")
    return EXIT_CODES[document.status]


def _module_and_spec(options: argparse.Namespace) -> tuple[Module, Compiled | None]:
    """Load the module, and compile the spec that its nodes' steps are checked against."""
    try:
        module = load(options.module)
    except LoadError as error:
        raise UsageError(str(error)) from None
    for name in () if _is_random(module, options) else ("Submit", "Read"):
        if name not in module.REQUESTS:
            raise UsageError(
                "this workload is for the key-value service, which runs on Raft; "
                f"{module.PROTOCOL} has no request `{name}`. Use --workload random"
            )
    if options.no_trace:
        return module, None
    otherwise = "skip trace validation with --no-trace"
    return module, compile_spec_of(module, options.module, options.spec, otherwise)


def _is_random(module: Module, options: argparse.Namespace) -> bool:
    """Whether the workload is random requests, and not clients of the key-value store."""
    if options.workload is not None:
        return bool(options.workload == "random")
    needed = {"Submit", "Read"} if options.app else {"Submit", "Read", "Keep"}
    return not needed <= module.REQUESTS.keys()


def _plan(module: Module, options: argparse.Namespace) -> TortureOptions:
    faults: tuple[str, ...] = FAULTS
    if options.faults is not None:
        faults = tuple(name.strip() for name in options.faults.split(","))
        unknown = [name for name in faults if name not in FAULTS]
        if unknown:
            raise UsageError(f"--faults: there is no `{unknown[0]}`; use {', '.join(FAULTS)}")
    asked = number_or_sizes(options.nodes)
    try:
        constants = constants_of(module, sizes(module, asked), options.constants)
        shared = constants.pop(SHARED, {})
    except (ClusterError, ConfigError) as error:
        raise UsageError(str(error)) from None
    plan = TortureOptions(
        seconds=options.seconds,
        seed=options.seed,
        nodes=asked,
        constants=constants,
        shared=shared,
        faults=faults,
        load=LoadOptions(clients=options.clients, rate=options.rate),
        tls=options.tls,
        trace=not options.no_trace,
        upgrade=options.upgrade,
        services=services_in(options),
    )
    return plan if options.app is None else replace(plan, application=options.app)


def _torture(
    options: argparse.Namespace, plan: TortureOptions, directory: Path, random: bool
) -> Result:
    async def run() -> tuple[Result, list[Operation]]:
        hooks: dict[str, Any] = {
            "ending": _first_interrupt(),
            "notice": lambda event: print(event_line(event), file=log, flush=True),
            "advance": lambda seconds: advance(int(seconds), int(plan.seconds), "s"),
        }
        if random:
            return await torture_randomly(options.module, directory, plan, **hooks), []
        return await torture(options.module, directory, plan, **hooks)

    with ExitStack() as stack:
        log = stack.enter_context(_log(directory))
        advance = stack.enter_context(progress("torture", enabled=not options.json))
        result, operations = asyncio.run(run())
    if not random:
        judge_history(result, operations, plan.bounds)
    return result


def _first_interrupt() -> asyncio.Event:
    """Return an event that the next interrupt sets; one after that ends the command as ever."""
    loop, event = asyncio.get_running_loop(), asyncio.Event()
    as_ever = signal.getsignal(signal.SIGINT)

    def interrupt() -> None:
        loop.remove_signal_handler(signal.SIGINT)
        signal.signal(signal.SIGINT, as_ever)
        event.set()
        sys.stderr.write("stopping: checking the operations so far; interrupt again to exit now\n")

    loop.add_signal_handler(signal.SIGINT, interrupt)
    return event


def _log(directory: Path) -> Any:
    try:
        directory.mkdir(parents=True, exist_ok=True)
        return (directory / "happenings.log").open("a", encoding="utf-8")
    except OSError as error:
        raise UsageError(f"cannot use {directory}: {error.strerror}") from None


def _check_trace(
    result: Result,
    module: Module,
    compiled: Compiled,
    directory: Path,
    options: argparse.Namespace,
    end: float,
) -> tuple[TraceCheck | None, Execution | None]:
    """Validate the nodes' traces. Return the verdict, and some steps if they are for a page."""
    began = time.monotonic()
    end = min(end, began + (options.check_seconds or inf))
    with progress("steps", enabled=not options.json) as advance:

        def continues(steps: int, total: int) -> bool:
            advance(steps, total, "steps")
            return time.monotonic() < end

        def judge(witness: Witness | None) -> None:
            judge_trace(result, module, compiled.model, directory, continues, witness)

        seen = None if options.report is None else Witness()
        judge(seen)
    if result.trace is None:
        return None, None
    seconds, traces = time.monotonic() - began, directory / "traces"
    check = trace_check(
        compiled,
        module,
        result.trace,
        traces,
        seconds,
        properties=result.random,
        invariants=not services(module),
    )
    if not options.json:
        print(render.text(check), end="")
    return check, recorded_execution(compiled, result.trace, seen, judge) if seen else None
