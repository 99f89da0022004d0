"""The results of `check-trace` and `torture` as parts of a page."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final, TypeAlias

from accordant.conformance import Monitor
from accordant.conformance.trace import (
    Deviates,
    TraceVerdict,
)
from accordant.frontend import Compiled
from accordant.report.html.document import Claim, Execution, Part, Picture, Tone
from accordant.report.html.executions import interleaved
from accordant.report.html.runs import property_lines, said_of, spec_of, titled
from accordant.report.html.step_log import Diary
from accordant.report.text.deviations import places_in_spec
from accordant.report.text.plurals import plural

if TYPE_CHECKING:  # local clusters need POSIX, and `check-trace` does not
    from accordant.testing.torture import Result

Data: TypeAlias = Mapping[str, Any]

SHOWN: Final = 300
"""Steps of a recorded run that are shown: those before something wrong, or else the first."""

_TONES: Mapping[str, Tone] = {
    "conforms": "good",
    "deviates": "bad",
    "right": "good",
    "wrong": "bad",
}


class Witness:
    """Keeps what the check of a recorded run sees, some steps of it."""

    def __init__(self, since: int = 0) -> None:
        self.diary: Diary | None = None
        self._since = since

    def __call__(self, monitor: Monitor) -> Diary:
        """Return the observer of a check, which `monitor` makes."""
        self.diary = Diary(monitor, self._since, SHOWN + 1 if self._since == 0 else 10 * SHOWN)
        return self.diary


def recorded_execution(
    one: Compiled, verdict: TraceVerdict, seen: Witness, again: Callable[[Witness], None]
) -> Execution | None:
    """Return steps of a recorded run, those that lead to what is wrong if something is.

    `seen` has the first ones. Where they do not reach as far, the run is checked `again`.
    """
    if isinstance(verdict, Deviates) and verdict.steps > SHOWN:
        seen = Witness(verdict.steps - SHOWN)
        again(seen)
    if seen.diary is None or not seen.diary.steps:
        return None
    if not isinstance(verdict, Deviates):
        return _interleaved(one, seen.diary.execution("Start of the run", "plain"))
    before = verdict.steps - SHOWN
    against = [remark for _, remark in places_in_spec(one, verdict) if verdict.nearest is not None]
    execution = seen.diary.execution(
        titled(verdict.kind, verdict.name),
        "bad",
        remarks=(f"Omitted: {plural(before, 'step')}, all conforming to the model.",)
        if before > 0
        else (),
        ending="; ".join([said_of(verdict.kind, verdict.name, verdict.detail), *against[:3]]),
        ending_lines=property_lines(one.model, verdict.name),
    )
    return _interleaved(one, execution)


def _interleaved(one: Compiled, execution: Execution) -> Execution:
    """Return an execution in which nodes take turns, if the spec assumes nothing of the order.

    The check lets each node go on for as long as it can.
    """
    if one.model.assumed:
        return execution
    return replace(execution, steps=interleaved(execution.steps))


def trace_part(
    one: Compiled,
    verdict: TraceVerdict,
    data: Data,
    execution: Execution | None,
) -> Part:
    """Return the part on recorded traces; `data` is what is printed as JSON."""
    summary = f"{plural(data['steps'], 'step')}, all conform to the model."
    if isinstance(verdict, Deviates):
        summary = f"{titled(verdict.kind, verdict.name)}, after {plural(verdict.steps, 'step')}."
    elif data["verdict"] == "unknown":
        summary = f"Unknown: stopped after {data['steps']:,} of {plural(data['total'], 'step')}."
    return Part(
        title=one.model.name,
        tone=_TONES.get(data["verdict"], "open"),
        verdict=data["verdict"],
        summary=summary,
        remarks=tuple(f"Left out: {file}." for file in data.get("left_out", ())),
        claims=tuple(_claims(one, verdict)),
        executions=() if execution is None else (execution,),
        spec=spec_of(one),
    )


def _claims(one: Compiled, verdict: TraceVerdict) -> Iterator[Claim]:
    """Yield what does not fit: where the step is recorded, and what of the spec is against it."""
    if not isinstance(verdict, Deviates):
        return
    if verdict.place is not None:
        place = verdict.place
        recorded = f"{place.path}:{place.line}"
        yield Claim(
            "The step", f"{place.node}, step {place.number}", "bad", "recorded", (recorded,)
        )
    for span, remark in places_in_spec(one, verdict):
        yield Claim(
            "Mismatch",
            span.text,
            "bad",
            f"line {span.line}",
            (remark,),
            (span.line, span.end_line),
        )


# --- torture -------------------------------------------------------------------------------------


def torture_part(
    result: Result,
    data: Data,
    directory: Path,
    spec: Compiled | None,
    execution: Execution | None,
) -> Part:
    """Return the part on a tortured cluster; `data` is what is printed as JSON."""
    faults = ", ".join(f"{name} {count}" for name, count in data["faults"].items())
    pictures: tuple[Picture, ...] = ()
    if result.picture is not None:
        drawn = Picture("Client history", result.picture.read_text("utf-8"))
        pictures = (drawn,)
    log = directory / "happenings.log"
    return Part(
        title=f"A {'' if result.random else 'key-value '}cluster under torture",
        tone=_TONES.get(result.outcome, "open"),
        verdict=result.outcome,
        summary=f"{plural(data['nodes'], 'node')}, {data['seconds']:g} s of load and faults, "
        f"seed {data['seed']}.",
        figures={
            "operations": f"{data['operations']:,}",
            "without an answer": f"{data['unanswered']:,}",
            **({} if result.random else {"acknowledged writes": f"{data['acknowledged']:,}"}),
        },
        remarks=(f"Faults: {faults or 'none'}.",),
        claims=tuple(_judged(result, data)),
        executions=() if execution is None else (execution,),
        pictures=pictures,
        logs={"Checks": log.read_text("utf-8", "replace")} if log.is_file() else None,
        spec=spec_of(spec),
        claims_first=True,
    )


def _judged_store(group: str, data: Data) -> Iterator[Claim]:
    """Yield the verdicts on the key-value store."""
    lost = tuple(f"{key}: found {there}" for key, there in data["lost"].items())
    name = "No acknowledged write is lost"
    if data["stuck"] is not None:
        yield Claim(group, name, "bad", "stuck", (data["stuck"],))
    elif not data["acknowledged"]:
        yield Claim(group, name, "open", "unknown", ("No write was acknowledged.",))
    else:
        yield Claim(group, name, "bad" if lost else "good", "no" if lost else "yes", lost)
    history = data["history"]
    tone: Tone = "good" if history.startswith("linearizable") else "open"
    if history.startswith("not linearizable"):
        tone = "bad"
    word = {"good": "yes", "bad": "no"}.get(tone, "unknown")
    yield Claim(group, "The history is linearizable", tone, word, (history,))


def _judged(result: Result, data: Data) -> Iterator[Claim]:
    """Yield the verdicts that together are that on the run."""
    group, name = "Verdicts", "The cluster recovers from the faults"
    if not result.random:
        yield from _judged_store(group, data)
    elif data["stuck"] is None:
        yield Claim(group, name, "good", "yes", ())
    else:
        yield Claim(group, name, "bad", "stuck", (data["stuck"],))
    if data["trace"] is not None:
        verdict = data["trace"].partition(":")[0]
        tone = _TONES.get(verdict, "open")
        word = {"good": "yes", "bad": "no"}.get(tone, "unknown")
        steps = f"{data['steps']:,} steps were checked."
        remarks = (steps,) if tone == "good" else (steps, data["trace"])
        yield Claim(group, "Every step conforms to the model", tone, word, remarks)
    deaths = tuple(data["deaths"])
    name = "No node exited unexpectedly"
    yield Claim(group, name, "bad" if deaths else "good", "no" if deaths else "yes", deaths)
