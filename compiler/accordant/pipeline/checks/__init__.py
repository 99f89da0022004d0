"""Runs the independent checks: the proof checker, the interpreter and the validator.

Read `independent_checks` first.
"""

# mypy: implicit-reexport

lazy from accordant.pipeline.checks.certificates import (
    check_writable,
    read_certificate,
    safety_claims,
)
lazy from accordant.pipeline.checks.independent_checks import Contradicted, recheck, with_checks
lazy from accordant.pipeline.checks.unread_parts import compare, upgrades_of
lazy from accordant.pipeline.checks.validator_run import Validated, validated
