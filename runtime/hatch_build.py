"""Adds the repository's generated modules to the runtime's sdist and wheel.

The runtime loads some of them itself, such as `prepared_commit` for `accordant_runtime.atomic`.
A fixed path in pyproject.toml would not do, because an unpacked sdist has no repository around it.
"""

from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface


class BundledModules(BuildHookInterface):
    """Includes the whole folder, so that a new module needs no entry here."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Include the modules, unless this is an sdist, which has them in place."""
        root = Path(self.root)
        target = "accordant_runtime/generated"
        if not (root / target).is_dir():
            build_data["force_include"][str(root.parent / "generated")] = target
