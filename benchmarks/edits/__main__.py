"""The time from an edit of a spec to the first useful answer, in multiples of `accordant check`.

    python -m benchmarks.edits [--verbose] [NAME ...]

Each spec is verified with an empty cache, and then after each of ten edits, which build on each
other. The useful answer is the proof, or the counterexample, at the end of the command. If
neither is expected, it is the first failing step, when a terminal would show it. Times are CPU time
with `--jobs 1`.
"""

import argparse
import json
import os
import resource
import subprocess
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory

_FOLDER = Path(__file__).parent
_ROOT = _FOLDER.parents[1]
_CHECKS = 5

_UNTIL_A_STEP = """
import os, sys
import accordant

def watch(event):
    if event.provisional is not None and "Provisional" in event.provisional():
        print("not inductive", flush=True)
        os._exit(0)

print(accordant.verify(sys.argv[1], jobs=1, quick=True, progress=watch).status)
"""


@dataclass(frozen=True, slots=True)
class Edit:
    """A change of `old` to `new`, after which the right `answer` is a status of `verify`."""

    what: str
    old: str
    new: str
    answer: str


@dataclass(frozen=True, slots=True)
class Workspace:
    """A folder with one spec and its cache."""

    folder: Path

    @property
    def spec(self) -> Path:
        """The file that is edited."""
        return self.folder / "spec.accord"

    def run(self, *arguments: str) -> tuple[float, str]:
        """Return the CPU seconds and the output of Python, with the spec as last argument."""
        line = [sys.executable, *arguments, str(self.spec)]
        environment = {**os.environ, "ACCORDANT_CACHE": str(self.folder / "cache")}
        before = _children_seconds()
        done = subprocess.run(line, env=environment, capture_output=True, text=True, check=False)
        return _children_seconds() - before, done.stdout or done.stderr

    def verify(self, answer: str) -> float:
        """Return the CPU seconds until `verify` gives an answer, which must be the expected one."""
        if answer == "not inductive":
            seconds, output = self.run("-c", _UNTIL_A_STEP)
        else:
            seconds, output = self.run("-m", "accordant", "verify", "--jobs=1", "--json")
        status = json.loads(output)[0]["status"] if output.startswith("[") else output.strip()
        if status != answer:
            raise SystemExit(f"expected `{answer}`, but got: {status}")
        return seconds

    def apply(self, edit: Edit) -> None:
        """Change the spec."""
        text = self.spec.read_text("utf-8")
        if edit.old not in text:
            raise SystemExit(f"the spec lacks `{edit.old}`")
        self.spec.write_text(text.replace(edit.old, edit.new), "utf-8")


def _children_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def replay(text: str, edits: list[Edit]) -> Iterator[tuple[str, float]]:
    """Yield the cold run and then each edit, with its time in multiples of `check`."""
    with TemporaryDirectory() as folder:
        space = Workspace(Path(folder))
        space.spec.write_text(text, "utf-8")
        unit = median(space.run("-m", "accordant", "check")[0] for _ in range(_CHECKS))
        yield f"cold; `check` takes {unit:.2f} s", space.verify("proved") / unit
        for edit in edits:
            space.apply(edit)
            yield f"{edit.what}: {edit.answer}", space.verify(edit.answer) / unit


def main() -> None:
    """Print one row for each spec."""
    parser = argparse.ArgumentParser(description=__doc__)
    every = sorted(path.stem for path in _FOLDER.glob("*.toml"))
    parser.add_argument("names", nargs="*", default=every, metavar="NAME")
    parser.add_argument("--verbose", action="store_true", help="print the time of each edit")
    arguments = parser.parse_args()
    print(f"{'spec':10} {'lines':>5} {'cold':>6} {'median':>6} {'worst':>6}")
    for name in arguments.names:
        script = tomllib.loads((_FOLDER / f"{name}.toml").read_text("utf-8"))
        text = (_ROOT / script["spec"]).read_text("utf-8")
        ratios = []
        for what, ratio in replay(text, [Edit(**edit) for edit in script["edit"]]):
            ratios.append(ratio)
            if arguments.verbose:
                print(f"  {ratio:6.1f}  {what}", flush=True)
        cold, *edited = ratios
        row = f"{cold:6.1f} {median(edited):6.1f} {max(edited):6.1f}"
        print(f"{name:10} {len(text.splitlines()):5} {row}", flush=True)


if __name__ == "__main__":
    main()
