"""The operations of an execution on a linearizable object."""

from collections.abc import Iterator, Mapping

from accordant.document.proofs import Operation
from accordant.finite.reference import Naming
from accordant.finite.runs import History, Signal, signal_text
from accordant.finite.steps import machine
from accordant.model.system import Linearizability, Model
from accordant.model.term import Sort
from accordant.report.text.instances import operation_text
from accordant.verdict import Trace


def history(
    model: Model, claim: Linearizability, trace: Trace, numbers: Mapping[int, int]
) -> list[Operation]:
    """Return the operations of an execution, then the outputs that answer none of them.

    `numbers` are those that its steps have in the report.
    """
    naming, record = Naming.of(model, trace.states[0], trace.named), History(machine(model), claim)
    for number, (state, step) in enumerate(zip(trace.states, trace.steps, strict=False), 1):
        record.record(step.action, step.arguments, state, numbers[number])

    def output(signal: Signal | None) -> str | None:
        return None if signal is None else signal_text(model, signal, False, naming.flat)

    calls = [
        Operation(
            naming(Sort(call.role), call.node),
            signal_text(model, call.request, True, naming.flat),
            call.invoked,
            output(call.answer),
            call.answered,
        )
        for call in record.calls
    ]
    for stray in record.strays:
        node = naming(Sort(stray.role), stray.node)
        invoked = None if stray.call is None else stray.call.invoked
        calls.append(Operation(node, None, invoked, output(stray.output), stray.time))
    return calls


def abandoned_update(model: Model, claim: Linearizability, trace: Trace) -> str | None:
    """Return the request of an update that was unanswered when its node accepted the next one."""
    if claim.by is not None:
        return None
    record = History(machine(model), claim)
    for number, (state, step) in enumerate(zip(trace.states, trace.steps, strict=False), 1):
        record.record(step.action, step.arguments, state, number)
    latest = {(call.role, call.node): call for call in record.calls}
    variables = {update.symbol for update in claim.initial}
    for call in record.calls:
        name, _ = call.request
        is_update = not variables.isdisjoint(claim.requests[name].changed)
        if is_update and call.answer is None and latest[call.role, call.node] is not call:
            return name
    return None


def history_lines(model: Model, trace: Trace, numbers: Mapping[int, int]) -> Iterator[str]:
    """Yield the operations of an execution on each object."""
    for claim in model.linearizabilities:
        if operations := history(model, claim, trace, numbers):
            yield f"operations on {claim.object}"
            yield from (f"  {operation_text(one)}" for one in operations)
