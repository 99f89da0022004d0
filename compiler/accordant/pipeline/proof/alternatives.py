"""`verify --counterexamples N`: further executions that break a property, in other ways."""

from collections.abc import Callable
from itertools import islice

from msgspec.structs import replace

from accordant.modelcheck.executions import confirmed
from accordant.report.text.plurals import plural
from accordant.verdict import Finding, PropertyResult, Reachable, Report
lazy from accordant.modelcheck.bugs import other_kinds


def with_others(report: Report, count: int, work: float, progress: Callable[[str], None]) -> Report:
    """Return the report with up to `count` executions for each property that is refuted.

    There is so much `work` for each. Invariants are left out if a safety property or an
    assertion is broken: who reads the report asks about that first.
    """
    broken = [r for r in report.properties if isinstance(r.execution, Reachable)]
    wanted = {r.property.name for r in broken if r.property.kind != "invariant"}
    wanted |= {r.property.name for r in broken if r.property.name in report.selected}
    wanted = wanted or {r.property.name for r in broken}
    results: list[PropertyResult] = []
    findings: list[Finding] = []
    for result in report.properties:
        name = result.property.name
        if name in wanted and isinstance(result.execution, Reachable):
            progress(f"searching for further counterexamples to {name}")
            found = tuple(islice(other_kinds(report.model, result.execution, work), count - 1))
            if len(found) < count - 1:
                kinds = plural(len(found) + 1, "kind")
                message = f"only {kinds} of counterexample to {name} found"
                findings.append(Finding("note", "one_way", name, message, result.property.span))
            results.append(replace(result, others=tuple(confirmed(report.model, f) for f in found)))
        else:
            results.append(result)
    return replace(report, properties=tuple(results), findings=(*report.findings, *findings))
