"""Any document in each format: as text, as outcomes for CI, and as a part of an HTML page."""

from collections.abc import Iterable
from dataclasses import replace

from accordant.document import modules, proofs, runs
from accordant.document.audit import Audit
from accordant.document.common import Document
from accordant.document.coverage import Coverage
from accordant.document.histories import AdapterCheck, HistoryCheck
from accordant.report.adapters import adapter_lines, adapter_outcome
from accordant.report.audit import audit_lines, audit_outcomes
from accordant.report.ci.outcome import Outcome
from accordant.report.coverage import coverage_lines, coverage_outcomes, coverage_part
from accordant.report.histories import history_lines, history_outcome, history_part
from accordant.report.html.document import Execution, Part, Spec, Tone
from accordant.report.text import (
    build,
    explore,
    independent_checks,
    infer,
    logs,
    simulate,
    trace,
    validation,
    verify,
)
from accordant.report.text.layout import WIDTH
from accordant.report.text.plurals import plural
from accordant.report.text.verify import is_refuted
lazy from accordant.report.html.recovery import recovery_plots


def text(document: Document, details: bool = False, width: int = WIDTH) -> str:
    """Return what a command prints. `details` and the `width` of paragraphs are for `verify`."""
    lines: Iterable[str]
    match document:
        case proofs.Verification():
            lines = verify.verify_lines(document, details, width)
        case proofs.Inference():
            return infer.inference_text(document)
        case proofs.ProofCheck():
            lines = independent_checks.proof_lines(document)
        case Coverage():
            lines = coverage_lines(document, width)
        case modules.Build():
            lines = build.build_lines(document)
        case modules.Validation():
            lines = validation.validation_lines(document)
        case runs.Exploration():
            lines = explore.exploration_lines(document)
        case runs.Simulation():
            lines = simulate.simulation_lines(document)
        case runs.Replay():
            lines = simulate.replay_lines(document)
        case runs.ModelBasedTest():
            lines = simulate.play_lines(document)
        case runs.TraceCheck():
            lines = trace.trace_lines(document)
        case runs.LogCheck():
            lines = logs.log_lines(document)
        case HistoryCheck():
            lines = history_lines(document)
        case AdapterCheck():
            lines = adapter_lines(document)
        case Audit():
            lines = audit_lines(document)
        case runs.Running():
            lines = ()
        case _:
            raise TypeError(f"{type(document).__name__} has no text")
    return "".join(f"{line}\n" for line in lines)


def outcomes(document: Document) -> list[Outcome]:
    """Return the entries of a JUnit or SARIF report."""
    from accordant.report.ci import independent_checks, torture, validation, verify
    from accordant.report.ci import runs as of_runs

    match document:
        case proofs.Verification():
            found = verify.of_verification(document)
        case proofs.Inference():
            found = verify.of_inference(document)
        case proofs.ProofCheck():
            found = independent_checks.of_proof_check(document)
        case Coverage():
            found = coverage_outcomes(document)
        case modules.Build():
            found = validation.of_build(document)
        case modules.Validation():
            found = validation.of_parts(document.checks, document.file)
        case runs.Exploration():
            found = of_runs.of_exploration(document)
        case runs.Simulation() | runs.Replay() | runs.ModelBasedTest():
            found = of_runs.of_simulation(document)
        case runs.TraceCheck():
            found = of_runs.of_trace(document, document.directory)
        case runs.LogCheck():
            found = of_runs.of_log(document)
        case runs.Torture():
            found = torture.of_torture(document)
        case HistoryCheck():
            return [history_outcome(document)]
        case AdapterCheck():
            return [adapter_outcome(document)]
        case Audit():
            return list(audit_outcomes(document))
        case runs.Running():
            return []
        case _:
            raise TypeError(f"{type(document).__name__} has no outcomes")
    return list(found)


def part(document: Document, tone: Tone, spec: Spec | None, steps: Execution | None) -> Part:
    """Return a section of a page. One that has only the text of its document has the given `tone`.

    A page also shows the `spec` and the recorded `steps` of a run, which documents leave out.
    """
    from accordant.report.html import runs as of_runs
    from accordant.report.html import torture, verify

    match document:
        case proofs.Verification():
            return verify.verify_part(document, text(document, not is_refuted(document)), spec)
        case Coverage():
            return coverage_part(document, spec)
        case runs.Exploration():
            return replace(of_runs.explore_part(document, text(document)), spec=spec)
        case runs.Simulation():
            found = of_runs.simulation_part(document)
        case runs.Replay():
            found = of_runs.replay_part(document)
        case runs.ModelBasedTest():
            found = replace(_plain(document, tone), pictures=(*recovery_plots(document.liveness),))
        case runs.LogCheck():
            found = _plain(document, tone)
        case runs.TraceCheck():
            found = of_runs.trace_part(document)
        case runs.Torture():
            found = torture.torture_part(document)
        case HistoryCheck():
            return history_part(document, tone)
        case runs.Running(done=done, seeds=seeds):
            summary = f"{done:,} of {plural(seeds, 'seed')}, {plural(document.steps, 'step')}"
            return Part(document.protocol, "open", "not finished", summary)
        case _:
            return _plain(document, tone)
    return replace(found, spec=spec, executions=() if steps is None else (steps,))


def _plain(document: Document, tone: Tone) -> Part:
    report = text(document)
    summary = report.partition("\n")[0].removeprefix("# ")
    return Part(document.protocol, tone, document.status, summary, logs={"Report": report})
