"""`accordant.check_trace`: trace validation of a recorded run against the model."""

from __future__ import annotations

import os
import time
from collections.abc import Iterable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Literal

from accordant_runtime.load import LoadError

from accordant import library
from accordant.api.result import Result, Views, joined
from accordant.api.verdicts import MODES, Mode, previous_of
from accordant.conformance import CheckingError, trace
from accordant.conformance.logs.rotation import all_files
from accordant.conformance.recorded import TraceError, read_recording, trace_files
from accordant.errors import UsageError
from accordant.frontend import compile_file, is_built_from
from accordant.pipeline import calls
from accordant.pipeline.calls import Callback, PathLike
from accordant.pipeline.mixed_versions import for_traces
from accordant.pipeline.modules import load, module_of
from accordant.report.ci.logs import left_out_outcomes
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.trace import trace_outcomes
from accordant.report.html.document import Part
from accordant.report.html.traces import Witness, recorded_execution, trace_part
from accordant.report.json.trace import verdict_data
from accordant.report.text.logs import left_out_rows
from accordant.report.text.trace import verdict_lines


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class TraceResult(Result):
    """The result of `check_trace`: how many `steps` conform, and what deviates in `detail`."""

    command = "check-trace"

    status: Literal["conforms", "deviates", "unknown"]
    steps: int
    detail: str


def check_trace(
    directory: PathLike,
    *,
    spec: PathLike,
    module: PathLike | None = None,
    previous: PathLike | Iterable[PathLike] = (),
    mode: Mode | None = None,
    properties: int | Literal["never", "end"] = "never",
    safety_only: bool = False,
    timeout: float | None = None,
    progress: Callback | None = None,
) -> TraceResult:
    """Check that every step recorded in a directory is a step of the spec's model.

    `properties` says when the properties are evaluated as well: every so many steps, or at the end.
    `previous` are earlier versions that nodes ran, and `mode` is how they were upgraded.
    """
    calls.check_flags(safety_only=safety_only)
    calls.check_limits(timeout=timeout)
    if mode is not None:
        calls.check_choice("mode", mode, *MODES)
    if isinstance(properties, str):
        if properties not in ("never", "end"):
            raise UsageError(f"properties: {properties!r} is not a number of steps, never or end")
        every = 0 if properties == "never" else None
    else:
        calls.check_integers(1, properties=properties)
        every = properties
    folder = calls.path_of("directory", directory)
    with calls.calling(progress) as call:
        one = compile_file(calls.path_of("spec", spec, library.spec))
        call.begin(one.model.name)
        began, seen = time.monotonic(), Witness()

        def goes_on(steps: int, total: int) -> bool:
            call.advance(steps, total, "steps")
            return timeout is None or time.monotonic() - began < timeout

        options = trace.TraceOptions(every, not safety_only)
        try:
            code = module_of(one.protocol) if module is None else load(module)
            if module is not None and not is_built_from(code, one):
                raise UsageError(
                    f"{module} was not built from the current version of {one.source.path}"
                )
            files, old = trace_files(folder), previous_of(previous)
            code, one = for_traces(files, one, code, old, mode, properties=every != 0)
            recording = read_recording(code, files)
            check = partial(trace.check_trace, code, one.model, recording)
            verdict = check(replace(options, goes_on=goes_on, watched=seen))
        except (LoadError, TraceError, CheckingError) as error:
            raise UsageError(str(error)) from None
        if isinstance(verdict, trace.Conforms) and not verdict.steps:
            verdict = trace.Unfinished(0, 0, "empty")
        read = {file.resolve() for file in files}
        others = (file for file in all_files(folder) if Path(os.path.realpath(file)) not in read)
        left_out = dict.fromkeys(map(str, others), "not named like a trace")
        text = joined(verdict_lines(one, code, verdict, time.monotonic() - began))
        text += joined(left_out_rows(left_out))
        data = verdict_data(one, code, verdict)
        data["left_out"] = left_out

        def again(witness: Witness) -> None:
            check(replace(options, watched=witness))

        def part() -> Part:
            return trace_part(one, verdict, data, recorded_execution(one, verdict, seen, again))

        def outcomes() -> list[Outcome]:
            name, how = str(folder), {"properties": every != 0, "invariants": not safety_only}
            return trace_outcomes(name, one, verdict, **how) + left_out_outcomes(name, left_out)

        return call.report(
            TraceResult(
                protocol=code.PROTOCOL,
                file=Path(one.source.path),
                status=data["verdict"],
                steps=verdict.steps,
                detail=data.get("detail", ""),
                _views=Views(lambda: text, lambda: data, outcomes, part),
            )
        )
