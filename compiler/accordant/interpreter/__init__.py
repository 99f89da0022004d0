"""The language's definition: an interpreter of the syntax tree, on plain Python values.

It shares only the parser with the compiler, and so is a second opinion on the translation from text
to model. Start with `values` and `scope`; `machine` has the steps, and `search` runs them.
"""

from accordant.interpreter.machine import Machine
from accordant.interpreter.search import Search, Violation, search
from accordant.interpreter.spec import Spec
from accordant.interpreter.upgrades import Upgrade

__all__ = ["Machine", "Search", "Spec", "Upgrade", "Violation", "search"]
