"""Checks what a spec claims: formulas, liveness proofs, scenarios and linearizability.

Read `formulas` first.
"""
