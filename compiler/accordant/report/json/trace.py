"""The result of `check-trace`, as data for JSON."""

from __future__ import annotations

from typing import Any, assert_never

from accordant_runtime.codec import Codec
from accordant_runtime.contract import Module
from accordant_runtime.schedule import encode_step

from accordant.conformance.trace import Conforms, Deviates, TraceVerdict, Unfinished
from accordant.frontend import Compiled
from accordant.report.text.deviations import places_in_spec


def verdict_data(compiled: Compiled, module: Module, verdict: TraceVerdict) -> dict[str, Any]:
    """Return the verdict on a recorded run."""
    data: dict[str, Any] = {"protocol": module.PROTOCOL}
    match verdict:
        case Conforms(steps=steps, undone=undone, lives=lives):
            if verdict.operations:
                data["operations"] = dict(verdict.operations)
            if verdict.upgrades or verdict.rollbacks:
                data |= {"upgrades": verdict.upgrades, "rollbacks": verdict.rollbacks}
            return {**data, "verdict": "conforms", "steps": steps, "undone": undone, "lives": lives}
        case Unfinished(steps=steps, total=total, reason=reason, assumed=lines):
            unknown = {"verdict": "unknown", "reason": reason, "steps": steps, "total": total}
            return {**data, **unknown, "assumed": list(lines)}
        case Deviates():
            place, near = verdict.place, verdict.nearest
            places = places_in_spec(compiled, verdict)
            return {
                **data,
                "verdict": "deviates",
                "kind": verdict.kind,
                "name": verdict.name,
                "detail": verdict.detail,
                "steps": verdict.steps,
                "place": None
                if place is None
                else {
                    "node": place.node,
                    "step": place.number,
                    "file": str(place.path),
                    "line": place.line,
                    "event": None if place.step is None else encode_step(Codec(module), place.step),
                },
                "nearest": None if near is None else near.action.name,
                "spec": [{"place": str(span), "remark": remark} for span, remark in places],
            }
        case _:
            assert_never(verdict)
