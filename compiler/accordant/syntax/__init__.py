"""Text to syntax tree: the only package that knows the grammar and Lark."""

from accordant.syntax.digest import digest
from accordant.syntax.parser import load, parse

__all__ = ["digest", "load", "parse"]
