"""All that the core uses of the searches. `__init__.pyi` lists the names.

The prover needs finite instances for two things: to show a step that breaks an obligation, and to
check that a spec is not vacuous. Each name is imported on first use, since some of them load Z3.
"""

from accordant_common.lazy import lazy_exports

__getattr__, __dir__ = lazy_exports(__name__)
