"""The document of `torture` as outcomes."""

from collections.abc import Iterator

from accordant.document.runs import Torture
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.runs import of_trace
from accordant.report.text.plurals import plural
from accordant.report.text.torture import TIMED_OUT


def of_torture(run: Torture) -> Iterator[Outcome]:
    """Yield an outcome for each verdict: on answers, writes, nodes, the history and the steps."""
    if run.timed_out:
        yield Outcome(run.file, "duration", "the load runs as long as asked", "unknown", TIMED_OUT)
    about = run.file, "answers", "the cluster answers again"
    if run.stuck is None:
        yield Outcome(*about, "passed", "the cluster responded after the faults ended")
    else:
        yield Outcome(*about, "failed", run.stuck)
    if run.workload == "kv":
        yield _writes(run)
    about = run.file, "deaths", "no node ends by itself"
    if run.deaths:
        message = f"a node exited unexpectedly: {next(iter(run.deaths[0].splitlines()), '')}"
        yield Outcome(*about, "failed", message, details="\n".join(run.deaths))
    else:
        yield Outcome(*about, "passed", "no node exited unexpectedly")
    if run.workload == "kv":
        about = run.file, "linearizable", "what clients see is linearizable"
        message = f"the history is {run.history}"
        picture = "" if run.picture is None else f"drawn in {run.picture}"
        if run.linearizable is None:
            yield Outcome(*about, "unknown", message)
        else:
            yield Outcome(
                *about, "passed" if run.linearizable else "failed", message, None, picture
            )
    if run.trace_check is not None:
        yield from of_trace(run.trace_check, run.file)


def _writes(run: Torture) -> Outcome:
    about = run.file, "writes", "acknowledged writes are there"
    if run.lost:
        message = f"{plural(len(run.lost), 'acknowledged write')} lost"
        details = "\n".join(f"{key}: found {there}" for key, there in run.lost.items())
        return Outcome(*about, "failed", message, details=details)
    if run.stuck is not None:
        return Outcome(*about, "skipped", "not read, since the cluster did not answer")
    if not run.acknowledged:
        message = "no write was acknowledged, so durability was not checked"
        return Outcome(*about, "unknown", message)
    return Outcome(*about, "passed", f"{plural(run.acknowledged, 'acknowledged write')} read back")
