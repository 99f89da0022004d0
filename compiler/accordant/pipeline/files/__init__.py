"""The files that commands read and write: generated modules, specs and saved executions.

Read `module_source` first.
"""
