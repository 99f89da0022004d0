"""Checked tree to readable, standalone Python.

`emit` is a function from a checked protocol to the text of a module;
accordant_runtime/contract.py says what such a module looks like and how it is driven.
Nothing here reads a file or a clock, or depends on the order of hashes. ruff-api lays out the text,
with its own copy of the formatter, so the bytes do not depend on the user's `ruff`.

Read `module` first.
"""

lazy from accordant.emit.interface.upgrades import Previous
lazy from accordant.emit.module import emit
lazy from accordant.emit.output import write_module
lazy from accordant.emit.python.names import module_name

__all__ = ["Previous", "emit", "module_name", "write_module"]
