"""Decides facts about quorums by counting, so that other proofs can use them as axioms.

Read `facts` first.
"""
