"""Follows one long run, and evaluates claims only where its state has changed.

Read `mutable_state` first, and then `incremental`.
"""
