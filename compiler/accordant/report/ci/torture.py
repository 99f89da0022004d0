"""What came of a tortured cluster, as outcomes for other tools."""

from __future__ import annotations

from collections.abc import Iterator
from typing import assert_never

from accordant_runtime.history.check import Illegal, Linearizable, Unknown

from accordant.frontend import Compiled
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.trace import trace_outcomes
from accordant.report.text.plurals import plural
from accordant.testing.torture import Result


def of_torture(path: str, result: Result, compiled: Compiled | None) -> Iterator[Outcome]:
    """Yield an outcome for each verdict: on writes, on answers, on nodes, and on what they did.

    `path`: of the module that was run. `compiled`: the spec that its steps were held to, if any.
    """
    yield _answers(path, result)
    if not result.random:
        yield _writes(path, result)
    yield _deaths(path, result)
    if not result.random:
        yield _history(path, result)
    if compiled is not None and result.trace is not None:
        yield from trace_outcomes(path, compiled, result.trace, properties=result.random)


def _answers(path: str, result: Result) -> Outcome:
    rule, name = "answers", "the cluster answers again"
    if result.stuck is None:
        return Outcome(path, rule, name, "passed", "the cluster responded after the faults ended")
    return Outcome(path, rule, name, "failed", result.stuck)


def _writes(path: str, result: Result) -> Outcome:
    rule, name = "writes", "acknowledged writes are there"
    if result.wrong:
        message = f"{plural(len(result.wrong), 'acknowledged write')} lost"
        details = "\n".join(f"{key}: found {there}" for key, there in result.wrong.items())
        return Outcome(path, rule, name, "failed", message, details=details)
    if result.stuck is not None:
        return Outcome(path, rule, name, "skipped", "not read, since the cluster did not answer")
    if not result.acknowledged:
        message = "no write was acknowledged, so durability was not checked"
        return Outcome(path, rule, name, "unknown", message)
    message = f"{plural(result.acknowledged, 'acknowledged write')} read back"
    return Outcome(path, rule, name, "passed", message)


def _deaths(path: str, result: Result) -> Outcome:
    rule, name = "deaths", "no node ends by itself"
    if not result.deaths:
        return Outcome(path, rule, name, "passed", "no node exited unexpectedly")
    first, *_ = result.deaths[0].splitlines() or [""]
    details = "\n".join(result.deaths)
    return Outcome(
        path, rule, name, "failed", f"a node exited unexpectedly: {first}", details=details
    )


def _history(path: str, result: Result) -> Outcome:
    rule, name = "linearizable", "what clients see is linearizable"
    match result.history:
        case None:
            return Outcome(path, rule, name, "unknown", "the history was not decided")
        case Linearizable(orders=orders):
            message = f"the history of {plural(len(orders), 'key')} is linearizable"
            return Outcome(path, rule, name, "passed", message)
        case Illegal(part=part, window=window):
            operations = plural(len(window.operations), "operation")
            message = f"the history of {part} is not linearizable, as shown by {operations}"
            picture = "" if result.picture is None else f"drawn in {result.picture}"
            return Outcome(path, rule, name, "failed", message, details=picture)
        case Unknown(parts=parts, reached=reached):
            message = f"out of {reached}, so {plural(len(parts), 'key')} undecided"
            return Outcome(path, rule, name, "unknown", message)
        case _:
            assert_never(result.history)
