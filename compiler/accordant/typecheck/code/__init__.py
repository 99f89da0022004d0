"""Checks the code that runs: handlers, procedures and their statements.

Read `handlers` first, and then `statements`. Code that awaits is rewritten in `typecheck.tasks`.
"""
