"""A job's process. It reads the job, and writes lines of JSON: its progress, then the answer."""

import json
import os
import shutil
import signal
import sys
import tempfile
import threading
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path
from typing import Any

import msgspec
from accordant_common.processes import pipe_for_answers

from accordant.api import functions
from accordant.api.calls import Callback, run
from accordant.api.results import Progress, Result
from accordant.deadline import OutOfTime
from accordant.describe import common
from accordant.describe.spellings.advice import spelling_notes
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.document import schema
from accordant.document.common import Claim, Document
from accordant.document.proofs import Verification
from accordant.errors import InternalError, UsageError
from accordant.frontend import compile_within
from accordant.mcp_server import tools
from accordant.mcp_server.folder import confined
from accordant.mcp_server.reach import reach
from accordant.mcp_server.tools import Answer, SoFar, no_verdict
from accordant.options.settings import SimulateSettings
from accordant.report.text.verify import provisional_lines
lazy from accordant.mcp_server import lemmas
lazy from accordant.pipeline.simulation import simulate

_MOST_ERRORS = 20


class Compilation(Document, frozen=True, kw_only=True, tag="check"):
    """The result of `check` on a spec without errors."""

    claims: list[Claim]


def main() -> int:
    """Run the job on standard input, in the current directory.

    The argument is the job's temporary directory.
    """
    output = pipe_for_answers()
    if not (line := sys.stdin.buffer.readline()).endswith(b"\n"):
        _end_with_server()
    name, arguments, jobs = json.loads(line)
    job = msgspec.convert(arguments, tools.TOOLS[name])
    assert isinstance(job, tools.Job)
    threading.Thread(target=_end_with_server, daemon=True).start()

    def write(message: str | SoFar | Answer) -> None:
        try:
            output.write(msgspec.json.encode(message) + b"\n")
            output.flush()
        except BrokenPipeError:
            _end_with_server()

    def progress(event: Progress) -> None:
        if event.so_far is not None:
            known = schema.decode(dict(event.so_far()))
            assert isinstance(known, Verification)
            write(SoFar("\n".join(provisional_lines(known))))
        elif event.result is None and event.message:
            count = f"{event.done} of {event.total}: " if event.total else f"{event.done} "
            write(count * bool(event.done) + event.message)

    try:
        answer = _answer(job, jobs, progress)
    except (SpecError, OutOfTime) as error:
        failed = common.error(error, job.spec)
        report = failed.message
        if isinstance(error, SpecError):
            report = render(error.diagnostics, color=False, most=_MOST_ERRORS)
        answer = no_verdict(failed.status, report, schema.encode(failed))
    except (UsageError, OSError) as error:
        answer = no_verdict("error", str(error))
    except Exception as error:
        answer = no_verdict(
            "error", f"a bug in Accordant, not in the spec: {InternalError.of(error)}"
        )
    write(answer)
    return 0


def _end_with_server() -> None:
    """Remove the job's files and processes when the server is gone, however it ended."""
    os.read(0, 1)
    for scratch in sys.argv[1:]:
        shutil.rmtree(scratch, ignore_errors=True)
    os.killpg(os.getpid(), signal.SIGKILL)


def _answer(job: tools.Job, jobs: int | None, progress: Callback) -> Answer:
    spec, scratch = confined(job.spec), Path(tempfile.mkdtemp())  # the server removes it
    result: Result
    match job:
        case tools.Verify():
            result = functions.verify(
                spec,
                only=job.only,
                infer=job.infer,
                quick=job.quick,
                size=job.size,
                details=job.details,
                timeout=job.timeout,
                itf=scratch,
                jobs=jobs,
                progress=progress,
            )
        case tools.Coverage():
            result = functions.coverage(spec, timeout=job.timeout, jobs=jobs, progress=progress)
        case tools.Infer():
            result = functions.infer(spec, time=job.timeout, jobs=jobs, progress=progress)
            report = result.warnings + result.text
            return Answer(result.status, reach(schema.decode(dict(result.data))), report)
        case tools.TryLemmas():
            return lemmas.answer(spec, job, jobs, progress)
        case tools.Explore():
            result = functions.explore(
                spec, size=job.size, time=job.timeout, itf=scratch, progress=progress
            )
        case tools.Simulate():
            # The code is generated here, so that no Python from the folder ever runs.
            built = functions.build(spec, output=scratch, unproved=True, timeout=job.timeout)
            module = Path(built.data["module"])
            settings = SimulateSettings.of(msgspec.structs.asdict(job) | {"jobs": jobs})
            result = run(simulate, module, settings, progress)
            data = {**result.data, "file": str(spec), "diagnostics": built.data["diagnostics"]}
            report = built.warnings + result.text.replace(str(module), str(spec))
            return Answer(result.status, reach(schema.decode(data)), report, data)
        case _:
            one = compile_within(spec, job.timeout)
            header = common.spec_header(one, "compiles")
            document = Compilation(**header, claims=common.claims(one.model))
            report = render(one.warnings, color=False) if one.warnings else ""
            report += f"{one.scan_notes()}{spelling_notes(one.protocol)}{spec}: no errors\n"
            return Answer(document.status, reach(document), report, schema.encode(document))
    data = dict(result.data)
    if isinstance(job, tools.Verify) and not job.details:  # they would fill an agent's context
        data["obligations"] = [one for one in data["obligations"] if one["status"] != "proved"]
    scenarios = {one["name"] for one in data.get("scenarios", ())}
    found = [trace for trace in _traces(scratch) if trace["claim"] not in scenarios]
    report = result.warnings + result.text
    return Answer(result.status, reach(schema.decode(data)), report, data, found)


def _traces(directory: Path) -> Iterator[dict[str, Any]]:
    """Yield the ITF traces in a directory, with only the changes after each one's first state."""
    for path in sorted(directory.glob("*.itf.json")):
        trace = json.loads(path.read_bytes())
        whole: list[dict[str, Any]] = [{}, *trace["states"]]
        states = [
            {k: v for k, v in state.items() if k != "#meta" and (before.get(k) != v or k in _STEP)}
            for before, state in pairwise(whole)
        ]
        yield {"claim": trace["#meta"]["claim"], "states": states, "loop": trace.get("loop")}


_STEP = ("mbt::actionTaken", "accordant::step")
