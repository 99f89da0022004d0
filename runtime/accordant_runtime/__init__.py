"""Runs generated modules: in the deterministic simulator, or as processes with durable storage.

docs/reference/api-runtime.md lists the public names. Each is imported on first use. The runtime
imports nothing from the compiler.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
