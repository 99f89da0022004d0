"""The attempts at one obligation, and the calls to Z3.

Read `light` first, which is tried first. `prover` then goes through the tables in `attempts`.
"""
