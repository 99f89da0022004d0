"""The tables of packages in ARCHITECTURE.md: which package may import which."""

import re
from functools import cache
from pathlib import Path

ROOT = Path(__file__).parents[1]

PACKAGES = ("accordant", "accordant_runtime", "accordant_common")
ROOTS = ("compiler", "runtime")
"""The folders that packages are imported from."""

MODULES = sorted(
    path.relative_to(ROOT)
    for folder in (*ROOTS, "generated")
    for path in (ROOT / folder).rglob("*.py")
    if path != ROOT / "runtime" / "hatch_build.py"  # it builds a package, and is in none
)
COMMON = "accordant_common"


def dotted(path: Path) -> str:
    parts = path.with_suffix("").parts
    return ".".join(parts[parts[0] in ROOTS :]).removesuffix(".__init__")


NAMES = {dotted(path): path for path in MODULES}


def within(name: str, package: str) -> bool:
    return name == package or name.startswith(package + ".")


def full(room: str) -> str:
    """Return the dotted name of a room that the map calls by its own name."""
    found = (
        [room] if room in PACKAGES else [n for p in PACKAGES[:2] if (n := f"{p}.{room}") in NAMES]
    )
    assert len(found) == 1, f"ARCHITECTURE.md: which room is `{room}`? {found}"
    return found[0]


def _section(heading: str) -> str:
    """Return the text of ARCHITECTURE.md from a heading to the next one of its level."""
    after = (ROOT / "ARCHITECTURE.md").read_text("utf-8").split(f"\n{heading}\n")[1]
    return after.split(f"\n{heading.split()[0]} ")[0]


TIERS = [
    {full(name) for name in re.findall(r"(?m)^\| `(\w+)`", _section(f"### The {tier}"))}
    for tier in ("core", "searches", "tools")
]


def rooms() -> dict[str, frozenset[str]]:
    """Return what each room may import of the house besides itself, as the map has it."""
    section = _section("## Packages")
    rows = [line.strip("|").split("|") for line in section.splitlines() if line.startswith("| `")]
    cells = {full(first.strip(" `")): last.strip() for first, *_, last in rows}
    clients = {full(name) for name in ("command", "editor", "mcp_server", "pytest_plugin")}
    below = {*cells} - clients - {full("api")}
    groups = {"everything": {*cells, "accordant"}, "everything but `api` and its clients": below}
    return {
        name: frozenset(groups.get(may) or map(full, re.findall(r"`(\w+)`", may)))
        for name, may in cells.items()
    }


MAY_IMPORT = {
    **rooms(),
    "accordant": frozenset({"accordant.command"}),  # `python -m accordant`
    "generated": frozenset[str](),
}


@cache
def room(name: str) -> str:
    """Return the innermost room that a module of the house lies in."""
    return max((r for r in MAY_IMPORT if within(name, r)), key=len)
