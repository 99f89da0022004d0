"""Checked tree to readable, standalone Python.

`emit` is a function from a checked protocol to the text of a module; docs/generated-code.md says
what such a module looks like and how it is driven. The text is formatted as it is written:
nothing here runs a formatter, reads a file or a clock, or depends on the order of hashes.
"""

from accordant.emit.module import emit
from accordant.emit.names import module_name
from accordant.emit.output import write_module
from accordant.emit.upgrades import Previous

__all__ = ["Previous", "emit", "module_name", "write_module"]
