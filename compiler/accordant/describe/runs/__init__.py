"""Runs of real code as documents: simulations, traces, logs and torture.

Read `simulate` first.
"""
