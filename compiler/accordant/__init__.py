"""Accordant's commands as Python functions.

    import accordant
    assert accordant.verify("paxos").status == "proved"

docs/reference/api.md lists the public names. Each is imported on first use.
"""

lazy from accordant_common.errors import AccordantError
lazy from accordant_runtime.load import LoadError

lazy from accordant.api.functions import (
    audit,
    build,
    check_adapter,
    check_history,
    check_log,
    check_proof,
    check_trace,
    coverage,
    explore,
    infer,
    simulate,
    validate,
    verify,
)
lazy from accordant.api.results import (
    AdapterResult,
    AuditResult,
    BuildResult,
    Claim,
    CoverageResult,
    Edit,
    Execution,
    ExploreResult,
    HistoryResult,
    InferResult,
    Instance,
    LogResult,
    Obligation,
    Progress,
    ProofResult,
    Result,
    SimulateResult,
    TraceResult,
    ValidateResult,
    VerifyResult,
)
lazy from accordant.deadline import OutOfTime
lazy from accordant.diagnostics import Diagnostic, SpecError
lazy from accordant.errors import InternalError, UsageError
lazy from accordant.frontend import compile_file
lazy from accordant.pipeline.files import load
lazy from accordant.validation.result import Check, Difference

__all__ = [
    "AccordantError",
    "AdapterResult",
    "AuditResult",
    "BuildResult",
    "Check",
    "Claim",
    "CoverageResult",
    "Diagnostic",
    "Difference",
    "Edit",
    "Execution",
    "ExploreResult",
    "HistoryResult",
    "InferResult",
    "Instance",
    "InternalError",
    "LoadError",
    "LogResult",
    "Obligation",
    "OutOfTime",
    "Progress",
    "ProofResult",
    "Result",
    "SimulateResult",
    "SpecError",
    "TraceResult",
    "UsageError",
    "ValidateResult",
    "VerifyResult",
    "audit",
    "build",
    "check_adapter",
    "check_history",
    "check_log",
    "check_proof",
    "check_trace",
    "compile_file",
    "coverage",
    "explore",
    "infer",
    "load",
    "simulate",
    "validate",
    "verify",
]
