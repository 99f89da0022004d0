"""Running commands: in this process where that will do, in one of their own where it will not."""

import io
import os
import signal
import subprocess
import sys
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import dataclass
from pathlib import Path

from accordant.command.main import main
from accordant.describe.proofs.verify import verification
from accordant.report import render
from accordant.verdict import Report

ROOT = Path(__file__).parents[2]
ONCE = (Path(__file__).parent / "once.accord").read_text("utf-8")
"""A small spec that is proved."""
FORGETFUL = ONCE.replace("durable kept", "kept")
"""Refuted: a crash forgets what was told."""
WEAK = (
    ONCE[: ONCE.index("invariant")]
    .replace("option Value = none", "set Value")
    .replace("kept is none", "kept - value = {}")
    .replace("kept := some value", "kept := {value}")
)
"""Not inductive: true, but it lacks an invariant, and its guard keeps that from being derived."""
LOCKSTEP = """protocol Lockstep
request Go
role Node single never crashes:
    a: int
    b: int
    on request Go:
        a += 1
        b += 2
safety in_step: Node.a = 2 implies Node.b = 4
"""
"""True, but only the long inference finds the equation that it needs."""
ASSUMING = ONCE.replace("role Store:", "parameter f: 2 * f < total Store\n\nrole Store:")
"""Proved for clusters in which less than half of the stores are `f`."""
ASSERTING = ONCE.replace(
    "        kept := some value\n", "        assert not early\n        kept := some value\n"
)
ASSERTING = ASSERTING.replace("    durable kept", "    early: bool = true\n    durable kept")
"""Refuted: its `assert` is wrong, and generated code has it too."""

COMMAND = [sys.executable, "-m", "accordant"]


@dataclass(frozen=True, slots=True)
class Result:
    """What a command left: its exit code and what it wrote to either stream."""

    code: int
    out: str
    err: str


def run(*arguments: str | Path) -> Result:
    """Run a command in this process, its streams no terminals."""
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err):
        code = main([str(argument) for argument in arguments])
    assert "Traceback" not in err.getvalue()
    return Result(code, out.getvalue(), err.getvalue())


def assert_current(path: Path, text: str) -> None:
    """Check a generated file; with ACCORDANT_UPDATE_GOLDENS=1, write it."""
    if os.environ.get("ACCORDANT_UPDATE_GOLDENS") == "1":
        path.write_text(text, "utf-8")
    assert path.read_text("utf-8") == text, f"run with ACCORDANT_UPDATE_GOLDENS=1 to update {path}"


def text_report(report: Report, path: str) -> str:
    """Return what `verify` prints for a report."""
    return render.text(verification(report, path))


def environment(cache: Path) -> dict[str, str]:
    """Return the environment of a command in a process of its own."""
    return {**os.environ, "ACCORDANT_CACHE": str(cache), "PYTHONPATH": str(ROOT)}


def hear_interrupts() -> None:
    """Let a new process hear interrupts.

    A shell starts what it runs in the background deaf to them, and so may these tests be.
    """
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def run_process(cache: Path, *arguments: str | Path, **options: object) -> Result:
    """Run a command in a process of its own."""
    done = subprocess.run(
        [*COMMAND, *map(str, arguments)],
        env=environment(cache),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
        **options,  # type: ignore[call-overload]
    )
    return Result(done.returncode, done.stdout, done.stderr)
