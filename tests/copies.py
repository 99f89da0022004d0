"""A copy of the checkout in which the source can be changed, and the tests be run.

Many tests start processes with their own `PYTHONPATH`, so that variable cannot redirect them to a
copy. The copy therefore gets a virtual environment, which links to the installed packages.
"""

import os
import shutil
import subprocess
import sys
import sysconfig
from pathlib import Path

from tests.packages import ROOT, ROOTS


def copy_checkout(copy: Path) -> Path:
    """Copy the files as they are now, also those that are not committed."""
    subprocess.run(["git", "clone", "-q", "--shared", "--no-checkout", ROOT, copy], check=True)
    subprocess.run(["git", "reset", "-q"], cwd=copy, check=True)
    listing = ["git", "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.check_output(listing, cwd=ROOT, text=True).split("\0"):
        if (ROOT / name).is_file() or (ROOT / name).is_symlink():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(ROOT / name, copy / name, follow_symlinks=False)
    for folder in ROOTS:  # compiling the source again takes longer than most tests
        for bytecode in (ROOT / folder).rglob("__pycache__"):
            shutil.copytree(bytecode, copy / bytecode.relative_to(ROOT))
    _copy_environment(copy)
    return copy


def _copy_environment(copy: Path) -> None:
    environment = copy / ".venv"
    subprocess.run([sys.executable, "-m", "venv", "--without-pip", environment], check=True)
    for kind in ("purelib", "scripts"):
        for path in Path(sysconfig.get_path(kind)).iterdir():
            target = environment / path.relative_to(sys.prefix)
            if target.exists():
                continue
            if path.suffix == ".pth" or (kind == "scripts" and _is_script(path)):
                text = path.read_text("utf-8").replace(sys.prefix, str(ROOT / ".venv"))
                target.write_text(text.replace(str(ROOT), str(copy)), "utf-8")
                shutil.copymode(path, target)
            else:
                target.symlink_to(path)


def _is_script(path: Path) -> bool:
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(2) == b"#!"


def pytest_in(copy: Path, *arguments: str | os.PathLike) -> list[str]:
    """Return the command that runs pytest in a copy, with the programs that CI has."""
    return ["bash", str(copy / ".ci/pytest"), *map(str, arguments)]
