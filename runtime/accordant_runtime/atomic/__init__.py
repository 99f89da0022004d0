"""Atomic commit across PostgreSQL databases, on the generated `prepared_commit`.

docs/products/atomic-commit.md describes the public names. Each is imported on first use.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
