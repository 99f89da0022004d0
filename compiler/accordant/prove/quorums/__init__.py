"""Decides facts about quorums by counting, so that other proofs can use them as axioms.

Read `facts` first.
"""

# mypy: implicit-reexport

lazy from accordant.prove.quorums.counting import Counting, Unsupported
lazy from accordant.prove.quorums.facts import contradictory, prove_fact, prove_facts, usable
