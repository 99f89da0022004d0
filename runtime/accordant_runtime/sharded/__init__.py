"""A store of JSON values and balances on many databases, on the generated `sharded_documents`.

docs/products/sharding.md describes the public names. Each is imported on first use.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
