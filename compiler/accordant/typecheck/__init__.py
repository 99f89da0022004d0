"""Syntax tree to checked tree: names, types, and what handlers and properties may do."""

from accordant.typecheck.protocol import check

__all__ = ["check"]
