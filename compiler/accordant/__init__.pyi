from accordant_common.errors import AccordantError
from accordant_runtime.load import LoadError

from accordant.api.functions import (
    build,
    check_adapter,
    check_history,
    check_log,
    check_proof,
    check_trace,
    explore,
    infer,
    simulate,
    validate,
    verify,
)
from accordant.api.results import (
    AdapterResult,
    BuildResult,
    Claim,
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
from accordant.deadline import OutOfTime
from accordant.diagnostics import Diagnostic, SpecError
from accordant.errors import InternalError, UsageError
from accordant.frontend import compile_file
from accordant.pipeline.modules import load
from accordant.validation.result import Check, Difference

__all__ = [
    "AccordantError",
    "AdapterResult",
    "BuildResult",
    "Check",
    "Claim",
    "Diagnostic",
    "Difference",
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
    "build",
    "check_adapter",
    "check_history",
    "check_log",
    "check_proof",
    "check_trace",
    "compile_file",
    "explore",
    "infer",
    "load",
    "simulate",
    "validate",
    "verify",
]
