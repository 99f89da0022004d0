"""What comes with Accordant: specs, the modules that were built of them, and example programs.

In a checkout they lie in its folders `specs`, `generated` and `examples`; an installed package has
these folders here. Each can be named where a file is expected: `accordant verify paxos`. A file of
that name goes first.
"""

import re
from pathlib import Path
from typing import Final

_HERE: Final = Path(__file__).parent
ROOT: Final = _HERE if (_HERE / "specs").is_dir() else _HERE.parents[2]

ROOT_OF_STARTERS: Final = _HERE / "starters"
STARTERS: Final = ("lock", "log", "outbox", "lease", "jobs")
"""What `accordant init` can begin with: a spec each, and a test of it."""

SKILL: Final = _HERE.parent / ".agents" / "skills" / "accordant" / "SKILL.md"
"""Instructions for coding agents. Their tools search installed packages for this path."""

GUIDE: Final = ROOT / "docs/reference/specs/in-brief.md"
"""The manual's summary of the language, short enough for a prompt."""

_NAME: Final = re.compile(r"[a-z_]{1,60}(/[a-z_]{1,60})?")

APPLICATIONS: Final = {"kv": "accordant_runtime.kv.service:application"}
"""Applications for nodes, by name."""


def spec(text: str) -> Path:
    """Return the spec that is meant by a path or by the name of one that comes with Accordant."""
    return _find(text, "specs", ".accord")


def module(text: str) -> Path:
    """Return the generated module that is meant, as `spec` does."""
    return _find(text, "generated", ".py")


def is_installed(path: Path) -> bool:
    """Whether a file is part of the installed package, which no command may change."""
    return path.resolve().is_relative_to(_HERE.resolve())


def application(text: str) -> str:
    """Return the factory of an application, `package.module:factory`, that is meant."""
    return APPLICATIONS.get(text, text)


def examples() -> dict[str, Path]:
    """Return the example programs by name."""
    found = sorted((ROOT / "examples").glob("*.py"))
    return {path.stem: path for path in found if path.stem not in ("__init__", "common")}


def _find(text: str, folder: str, suffix: str) -> Path:
    given = Path(text)
    if _NAME.fullmatch(text) is None or given.exists():
        return given
    known = ROOT / folder / f"{text}{suffix}"
    return known if known.is_file() else given
