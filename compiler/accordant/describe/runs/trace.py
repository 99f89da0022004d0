"""The result of `check-trace` as a document, and recorded steps for its HTML page."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final, assert_never

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Module
from accordant_runtime.schedule import encode_step
from msgspec import structs

from accordant.conformance import Monitor
from accordant.conformance.trace import Conforms, Deviates, Place, TraceVerdict, Unfinished
from accordant.describe import common
from accordant.describe.proofs.verify import assumptions
from accordant.describe.runs.deviations import places_in_spec
from accordant.describe.runs.step_log import StepLog
from accordant.document.runs import Mismatch, Recorded, ServiceCalls, TraceCheck
from accordant.frontend import Compiled
from accordant.report.html.document import Execution
from accordant.report.html.executions import interleaved
from accordant.report.html.runs import claim_lines, ending_of, titled
from accordant.report.text.plurals import plural
from accordant.report.text.verify import assumption_lines

SHOWN: Final = 300
"""Steps of a recorded run that a page shows: those before a deviation, or else the first."""


def trace_check(
    one: Compiled,
    module: Module,
    verdict: TraceVerdict,
    directory: object,
    seconds: float,
    *,
    properties: bool,
    invariants: bool = True,
    left_out: Mapping[str, str] | None = None,
) -> TraceCheck:
    """Return the verdict on a recorded run. `properties`: whether any were evaluated."""
    status = {Conforms: "conforms", Deviates: "deviates", Unfinished: "unknown"}[type(verdict)]
    claims = [c for c in common.claims(one.model) if invariants or c.kind != "invariant"]
    clocks = one.model.clocks
    document = TraceCheck(
        **common.header(one.source.path, module.PROTOCOL, status),
        directory=str(directory),
        steps=verdict.steps,
        seconds=round(seconds, 3),
        claims=[claim for claim in claims if properties or claim.object is not None],
        left_out=dict(left_out or {}),
        place=None,
        nearest=None,
        unchecked=["the bounds on timers and messages"] if clocks and clocks.bounded else None,
        calls={name: ServiceCalls(*counts) for name, counts in verdict.calls.items()} or None,
    )
    match verdict:
        case Conforms(upgrades=upgrades, rollbacks=rollbacks):
            return structs.replace(
                document,
                undone=verdict.undone,
                unread=list(verdict.unread) or None,
                incarnations=verdict.lives,
                operations=dict(verdict.operations) or None,
                upgrades=upgrades if upgrades or rollbacks else None,
                rollbacks=rollbacks if upgrades or rollbacks else None,
            )
        case Unfinished(reason=reason, place=at):
            violated = (a for a in assumptions(one.model) if a.place.line in verdict.assumed)
            return structs.replace(
                document,
                reason=reason,
                explanation=why_unfinished(verdict),
                total=verdict.total,
                assumed=list(verdict.assumed),
                assumptions=assumption_lines(violated),
                example=f"{at.path}:{at.line}" if reason == "order" and at is not None else None,
            )
        case Deviates(place=at, nearest=nearest):
            event = None if at is None or at.step is None else encode_step(Codec(module), at.step)
            return structs.replace(
                document,
                kind=verdict.kind,
                name=verdict.name,
                detail=verdict.detail,
                place=at and Recorded(at.node, at.number, str(at.path), at.line, event),
                nearest=None if nearest is None else nearest.action.name,
                spec=[
                    Mismatch(str(s), remark, common.range_of(s), s.text, s.source.line(s.line))
                    for s, remark in places_in_spec(one, verdict)
                ],
            )
        case _:
            assert_never(verdict)


def why_unfinished(verdict: Unfinished) -> str:
    """Say why the rest of a run was not checked."""
    match verdict:
        case Unfinished(reason="time"):
            return "out of time"
        case Unfinished(reason="empty"):
            return "the traces have no step; send the nodes some requests before checking"
        case Unfinished(reason="service"):
            return verdict.detail
        case Unfinished(reason="history"):
            return "too many operations overlap to decide whether they are linearizable"
        case Unfinished(reason="gap", place=Place(node=node, path=path, line=line)):
            return f"an incarnation of {node} was not recorded, before the one at {path}:{line}"
        case _:
            return "no ordering of the next steps was found that satisfies the spec's assumptions"


class Witness:
    """Keeps some of the steps that the check of a recorded run sees."""

    def __init__(self, since: int = 0) -> None:
        self.log: StepLog | None = None
        self._since = since

    def __call__(self, monitor: Monitor) -> StepLog:
        """Return the observer of a check, which `monitor` makes."""
        self.log = StepLog(monitor, self._since, SHOWN + 1 if self._since == 0 else 10 * SHOWN)
        return self.log


def recorded_execution(
    one: Compiled, verdict: TraceVerdict, seen: Witness, again: Callable[[Witness], None]
) -> Execution | None:
    """Return steps of a recorded run, those that lead to what is wrong if something is.

    `seen` has the first ones. Where they do not reach as far, the run is checked `again`.
    """
    if isinstance(verdict, Deviates) and verdict.steps > SHOWN:
        seen = Witness(verdict.steps - SHOWN)
        again(seen)
    if seen.log is None or not seen.log.steps:
        return None
    if not isinstance(verdict, Deviates):
        return _interleaved(one, seen.log.execution("Start of the run", "plain"))
    before = verdict.steps - SHOWN
    against = [remark for _, remark in places_in_spec(one, verdict) if verdict.nearest is not None]
    execution = seen.log.execution(
        titled(verdict.kind, verdict.name),
        "bad",
        remarks=(f"Omitted: {plural(before, 'step')}, all conforming to the model.",)
        if before > 0
        else (),
        ending="; ".join([ending_of(verdict.kind, verdict.name, verdict.detail), *against[:3]]),
        ending_lines=claim_lines(common.claims(one.model), verdict.name),
    )
    return _interleaved(one, execution)


def _interleaved(one: Compiled, execution: Execution) -> Execution:
    """Return an execution in which nodes take turns, if the spec assumes nothing of the order.

    The check lets each node continue for as long as it can.
    """
    if one.model.assumed:
        return execution
    return replace(execution, steps=interleaved(execution.steps))
