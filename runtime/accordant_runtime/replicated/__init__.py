"""State machines on the generated Raft: replicated classes, locks, and the core of the store.

docs/protocols/embedding.md describes the public names. Each is imported on first use.

Read `proxy` first for replicated classes, and the package `log` for the replication itself.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
