"""What one round of work on a spec of real size costs, in multiples of `accordant check`.

    python -m benchmarks.rounds [NAME ...] [--build] [--operations N ...]

Each spec of `rounds.toml` is verified with an empty cache, and again after a small edit. The first
useful answer is the first failing step that a terminal would show, or else the verdict. `proofs` is
the share of the first run that successful proofs take. Times are CPU time with `--jobs 1`. An
unfinished proof is verified with `--quick`, as its author would.

`--build` also builds each proved spec with an empty cache, and gives that time in multiples of
`verify`. `--operations` verifies a generated service of each size, in place of the specs.
"""

import argparse
import json
import shutil
import tomllib
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

from benchmarks.edits.__main__ import Edit, Workspace
from benchmarks.rounds.growth import service_with

_FOLDER = Path(__file__).parent
_CHECKS = 3

_VERIFY = """
import json, sys
import accordant
import accordant.pipeline.verify
from accordant.stopwatch import Times, cpu_seconds

first = []
times = Times()
accordant.pipeline.verify.Times = lambda: times  # `profile=True` would leave the cache empty

def watch(event):
    if not first and event.provisional is not None and "Provisional" in event.provisional():
        first.append(cpu_seconds())

result = accordant.verify(sys.argv[2], jobs=1, progress=watch, **json.loads(sys.argv[1]))
verdict = cpu_seconds()
first = verdict if result.ok or not first else first[0]
print(json.dumps([result.status, first, verdict, times.proofs / verdict]))
"""


@dataclass(frozen=True, slots=True)
class Case:
    """A spec, its `status`, and an edit of `old` to `new` that keeps that status.

    It is verified as an upgrade if it has a `previous` version.
    """

    name: str
    status: str
    old: str
    new: str
    quick: bool = False
    previous: str = ""
    mode: str | None = None


@dataclass(frozen=True, slots=True)
class Run:
    """The CPU seconds until the `first` useful answer and the `verdict`. `proofs` is a share."""

    first: float
    verdict: float
    proofs: float


def _run(space: Workspace, case: Case) -> Run:
    options: dict[str, object] = {"quick": case.quick, "timeout": 3600}
    if case.previous:
        options |= {"previous": str(_FOLDER / f"{case.previous}.accord"), "mode": case.mode}
    _, output = space.run("-c", _VERIFY, json.dumps(options))
    if not output.startswith("["):
        raise SystemExit(output)
    status, first, verdict, proofs = json.loads(output)
    if status != case.status:
        raise SystemExit(f"{case.name}: expected `{case.status}`, but got `{status}`")
    return Run(first, verdict, proofs)


def _row(case: Case, *, build: bool) -> str:
    with TemporaryDirectory() as folder:
        space = Workspace(Path(folder))
        shutil.copy(_FOLDER / f"{case.name}.accord", space.spec)
        lines = len(space.spec.read_text("utf-8").splitlines())
        unit = median(space.run("-m", "accordant", "check")[0] for _ in range(_CHECKS))
        cold = _run(space, case)
        status = case.status
        if build and status == "proved":
            status += f"; build takes {_build_seconds(case) / cold.verdict:.1f} times as long"
        space.apply(Edit("", case.old, case.new, case.status))
        edited = _run(space, case)
    seconds = (cold.first, cold.verdict, edited.first, edited.verdict)
    ratios = " ".join(f"{one / unit:8.1f}" for one in seconds)
    return f"{case.name:20} {lines:5} {unit:7.2f} {ratios} {cold.proofs:7.0%}  {status}"


def _build_seconds(case: Case) -> float:
    with TemporaryDirectory() as folder:
        space = Workspace(Path(folder))
        shutil.copy(_FOLDER / f"{case.name}.accord", space.spec)
        options = ("--jobs=1", "--timeout=3600", f"--output={folder}")
        seconds, output = space.run("-m", "accordant", "build", *options)
    if ": written" not in output:
        raise SystemExit(output)
    return seconds


def _growth(sizes: list[int]) -> None:
    """Print how the time of a proof grows with the number of operations."""
    print(f"{'operations':>10} {'lines':>6} {'seconds':>8} {'growth':>7}")
    before = None
    for size in sizes:
        with TemporaryDirectory() as folder:
            space = Workspace(Path(folder))
            text = service_with(size)
            space.spec.write_text(text, "utf-8")
            seconds = _run(space, Case("generated", "proved", "", "")).verdict
        growth = "" if before is None else f"{seconds / before:7.1f}"
        print(f"{size:10} {len(text.splitlines()):6} {seconds:8.1f} {growth}", flush=True)
        before = seconds


def main() -> None:
    """Print one row for each spec."""
    script = tomllib.loads((_FOLDER / "rounds.toml").read_text("utf-8"))
    cases = {name: Case(name, **fields) for name, fields in script.items()}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(cases))
    parser.add_argument("--build", action="store_true")
    parser.add_argument("--operations", nargs="+", type=int, metavar="N")
    arguments = parser.parse_args()
    if arguments.operations:
        _growth(arguments.operations)
        return
    names = arguments.names or [*cases]
    if unknown := sorted(set(names) - cases.keys()):
        parser.error(f"there is no spec `{unknown[0]}`")
    print(f"{'':34} {'cold':>17} {'after an edit':>17}")
    print(f"{'spec':20} {'lines':>5} {'check/s':>7}{'    first  verdict' * 2} {'proofs':>7}")
    for name in names:
        print(_row(cases[name], build=arguments.build), flush=True)


if __name__ == "__main__":
    main()
