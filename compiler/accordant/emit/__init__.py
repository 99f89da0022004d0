"""Checked tree to readable, standalone Python.

`emit` is a function from a checked protocol to the text of a module;
accordant_runtime/contract.py says what such a module looks like and how it is driven.
The text is formatted as it is written: nothing here runs a formatter, reads a file or a clock, or
depends on the order of hashes.

Read `module` first.
"""

from accordant_common.lazy import lazy_exports

# `check` and `verify` need only `scans`.
__getattr__, __dir__ = lazy_exports(__name__)
