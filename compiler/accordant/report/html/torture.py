"""The document of `torture` as a part of a page."""

from collections.abc import Iterator
from pathlib import Path

from accordant.document.runs import Torture
from accordant.report.html.document import Claim, Part, Picture, tone_of
from accordant.report.html.runs import figure
from accordant.report.text.plurals import plural
from accordant.report.text.torture import TIMED_OUT, faults


def torture_part(run: Torture) -> Part:
    """Return the part, with the picture and the log of faults that the document points to."""
    log, store = Path(run.directory, "happenings.log"), run.workload == "kv"
    picture = None if run.picture is None else Path(run.picture).read_text("utf-8")
    return Part(
        title=f"A {'key-value ' * store}cluster under torture",
        tone=tone_of(run.status),
        verdict=run.outcome,
        summary=f"{plural(run.nodes, 'node')}, {run.seconds:g} s of load and faults, "
        f"seed {run.seed}.",
        figures={
            **figure(run.operations, "operation"),
            "without an answer": f"{run.unanswered:,}",
            **(figure(run.acknowledged, "acknowledged write") if store else {}),
        },
        remarks=(f"Faults: {faults(run)}.",),
        claims=tuple(_claims(run)),
        pictures=() if picture is None else (Picture("Client history", picture),),
        logs={"Checks": log.read_text("utf-8", "replace")} if log.is_file() else None,
        claims_first=True,
    )


def _claim(name: str, holds: bool | None, *remarks: str) -> Claim:
    if holds is None:
        return Claim("Verdicts", name, "open", "unknown", remarks)
    return Claim("Verdicts", name, "good" if holds else "bad", "yes" if holds else "no", remarks)


def _claims(run: Torture) -> Iterator[Claim]:
    store = run.workload == "kv"
    if run.timed_out:
        yield _claim("The load runs as long as asked", None, TIMED_OUT)
    name = "No acknowledged write is lost" if store else "The cluster recovers from the faults"
    if run.stuck is not None:
        yield Claim("Verdicts", name, "bad", "stuck", (run.stuck,))
    elif store and not run.acknowledged:
        yield _claim(name, None, "No write was acknowledged.")
    else:
        yield _claim(name, not run.lost, *(f"{key}: found {v}" for key, v in run.lost.items()))
    if store:
        yield _claim("The history is linearizable", run.linearizable, run.history)
    if run.trace is not None:
        holds = None if run.trace == "unknown" else run.trace == "conforms"
        remarks = f"{run.steps:,} steps were checked.", *[run.trace] * (not holds)
        yield _claim("Every step conforms to the model", holds, *remarks)
    yield _claim("No node exited unexpectedly", not run.deaths, *run.deaths)
