"""Syntax tree to checked tree: names, types, and what handlers and properties may do.

Read `protocol` first: it checks the declarations in order, and calls into the subpackages.
`tree` defines the result.
"""

from accordant.typecheck.protocol import check

__all__ = ["check"]
