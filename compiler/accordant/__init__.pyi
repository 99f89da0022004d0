from accordant_common.errors import AccordantError
from accordant_runtime.load import LoadError

from accordant.api.result import Progress, Result
from accordant.api.verdicts import Claim, Execution, VerifyResult
from accordant.api.verify import verify
from accordant.deadline import OutOfTime
from accordant.diagnostics import Diagnostic, SpecError
from accordant.errors import InternalError, UsageError
from accordant.frontend import compile_file
from accordant.pipeline.build import BuildResult, build
from accordant.pipeline.check_log import LogResult, check_log
from accordant.pipeline.check_proof import Obligation, ProofResult, check_proof
from accordant.pipeline.check_trace import TraceResult, check_trace
from accordant.pipeline.explore import ExploreResult, Instance, explore
from accordant.pipeline.infer import InferResult, infer
from accordant.pipeline.modules import load
from accordant.pipeline.replay import SimulateResult
from accordant.pipeline.simulate import simulate
from accordant.pipeline.validate import ValidateResult, validate
from accordant.translation.result import Check, Difference

__all__ = [
    "AccordantError",
    "BuildResult",
    "Check",
    "Claim",
    "Diagnostic",
    "Difference",
    "Execution",
    "ExploreResult",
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
