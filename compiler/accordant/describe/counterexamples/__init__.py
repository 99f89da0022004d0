"""States and executions of the model, in the spec's own words.

Read `executions` first.
"""
