"""The pipelines behind the commands: each runs the engines and returns one document.

Start reading at `verify.py`.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.build import run_build
lazy from accordant.pipeline.check_adapter import run_check_adapter
lazy from accordant.pipeline.check_history import run_check_history
lazy from accordant.pipeline.check_log import is_recording, run_check_log
lazy from accordant.pipeline.check_proof import run_check_proof
lazy from accordant.pipeline.check_trace import run_check_trace
lazy from accordant.pipeline.explore import run_explore
lazy from accordant.pipeline.export import to_tla, write
lazy from accordant.pipeline.infer import run_infer
lazy from accordant.pipeline.stepping import Stepper
lazy from accordant.pipeline.validate import run_validate
lazy from accordant.pipeline.verify import report_on, run_stages, verify_specs
