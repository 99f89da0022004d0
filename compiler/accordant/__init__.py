"""Accordant's commands as Python functions.

    import accordant
    assert accordant.verify("paxos").status == "proved"

docs/reference/api.md lists the public names. Each is imported on first use.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
