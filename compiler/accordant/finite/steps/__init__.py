"""The initial state, the steps that a state enables, and the state after each.

Read `successors` first.
"""
