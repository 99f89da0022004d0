"""`check-trace`: trace validation of a recorded run against the model."""

import os
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from accordant_runtime.load import LoadError

from accordant.conformance import CheckingError, trace
from accordant.conformance.logs.rotation import all_files
from accordant.conformance.recorded import TraceError, read_recording, trace_files
from accordant.describe.runs.trace import Witness, recorded_execution, trace_check
from accordant.document.runs import TraceCheck
from accordant.errors import UsageError
from accordant.frontend import compile_within, is_built_from
from accordant.options.kinds import service_urls
from accordant.options.settings import TraceSettings
from accordant.pipeline.context import Call, Extras
from accordant.pipeline.files import load, module_of
from accordant.pipeline.upgrades import for_traces


def run_check_trace(folder: Path, settings: TraceSettings, call: Call) -> TraceCheck:
    """Check that every step recorded in a directory is a step of the spec's model."""
    began, module, timeout = time.monotonic(), settings.module, settings.timeout
    one = compile_within(settings.spec, timeout)
    call.begin(one.model.name)
    seen, when = Witness(), settings.properties
    every = when if isinstance(when, int) else 0 if when == "never" else None

    safety_only = settings.safety_only
    if one.model.services and every == 0:  # the real final state must be judged
        every, safety_only = 1, True

    def continues(steps: int, total: int) -> bool:
        call.advance(steps, total, "steps")
        return timeout is None or time.monotonic() - began < timeout

    options = trace.TraceOptions(every, not safety_only)
    try:
        code = module_of(one.protocol) if module is None else load(module)
        if module is not None and not is_built_from(code, one):
            raise UsageError(
                f"{module} was not built from the current version of {one.source.path}"
            )
        files, old = trace_files(folder), settings.previous
        code, one = for_traces(files, one, code, old, settings.mode, properties=every != 0)
        recording = read_recording(code, files, service_urls(settings.service))
        check = partial(trace.check_trace, code, one.model, recording)
        verdict = check(replace(options, goes_on=continues, watched=seen))
    except (LoadError, TraceError, CheckingError) as error:
        raise UsageError(str(error)) from None
    if isinstance(verdict, trace.Conforms) and not verdict.steps:
        verdict = trace.Unfinished(0, 0, "empty")
    read = {file.resolve() for file in (*files, *(t.path for t in recording.traces.values()))}
    others = (file for file in all_files(folder) if Path(os.path.realpath(file)) not in read)
    document = trace_check(
        one,
        code,
        verdict,
        folder,
        time.monotonic() - began,
        properties=every != 0,
        invariants=not safety_only,
        left_out=dict.fromkeys(map(str, others), "not named like a trace"),
    )

    def again(witness: Witness) -> None:
        check(replace(options, watched=witness))

    steps = partial(recorded_execution, one, verdict, seen, again)
    call.report(document, Extras(one.source, steps=steps))
    return document
