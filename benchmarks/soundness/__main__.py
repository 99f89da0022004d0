"""How many bugs in the compiler does `verify --recheck` catch?

    python -m benchmarks.soundness [--only-prove | --unmutated] [NAME ...]

Each mutant is an edit of the compiler, with a wrong spec that the edited compiler proves. Those in
`reverts.toml` undo a fix from the git history; the other files have invented bugs, by package. A
mutant is applied to a temporary copy of the source, where `verify` must exit with 0 on an empty
cache. Then `verify --recheck` runs. A NAME is that of a mutant or of a file,
and may have wildcards.

The exit code is 1 if an edit no longer applies or no longer gives a proof. Survivors are only
listed. With `--unmutated`, it is 1 unless the real compiler gives each spec its recorded verdict.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Callable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final

import accordant
import msgspec

SOURCE: Final = Path(accordant.__file__).parent
FAILURES: Final = ("stale", "not proved", "wrong verdict", "error")
LIMITS: Final = ("--jobs=1", "--search=10", "--timeout=900")
"""No verdict may depend on the machine's load. `--search` counts work; the timeout ends a hang."""
RECHECK: Final = ("--recheck", "--timeout=120")
"""The checker may use up its time on a false proof that it cannot refute."""

WITHOUT_SEARCHES: Final = (
    ("options/settings.py", "str, ...]] = ()", 'str, ...]] = ("search",)'),
    ("pipeline/proof/obligations/induction.py", "self._ask_instance(other or self)", "pass"),
)
"""Further edits. The search and the small instance would refuse many specs before the prover."""

type Runner = Callable[[list[str], Path], tuple[int, str, str]]
"""Runs `accordant` in a directory, with the cache there; returns exit code, stdout and stderr."""


class Verdict(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The result of `verify`. `errors` are the diagnostic codes for a spec that it rejects."""

    status: str
    exit_code: int
    errors: tuple[str, ...] = ()


class Mutant(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`edits` are a file, a text that it has once, and its replacement.

    `previous` are the versions for `--from`, and `cached` is verified first with the same cache.
    `library` is what `import library` reads. `commit` is the fix that a revert undoes.
    `verdict` is what the compiler says about `spec` without the edits.
    """

    bug: str
    verdict: Verdict
    edits: tuple[tuple[str, str, str], ...]
    spec: str
    previous: tuple[str, ...] = ()
    cached: str = ""
    library: str = ""
    options: tuple[str, ...] = ()
    infer: bool = False
    commit: str = ""


def mutants() -> dict[tuple[str, str], Mutant]:
    """Return all mutants, by the stem of their file and their name."""
    return {
        (path.stem, name): mutant
        for path in sorted(Path(__file__).parent.glob("*.toml"))
        for name, mutant in msgspec.toml.decode(path.read_bytes(), type=dict[str, Mutant]).items()
    }


def edited(mutant: Mutant) -> dict[str, str] | None:
    """Return the new text of each file that a mutant changes; None if an edit does not apply."""
    texts: dict[str, str] = {}
    for file, old, new in (*mutant.edits, *WITHOUT_SEARCHES):
        if file not in texts and (SOURCE / file).exists():
            texts[file] = (SOURCE / file).read_text("utf-8")
        if texts.get(file, "").count(old) != 1:
            return None
        texts[file] = texts[file].replace(old, new)
    return texts


def run_process(arguments: list[str], directory: Path) -> tuple[int, str, str]:
    """Run the copy of the compiler that is in `directory`, or else the real one."""
    command = [sys.executable, "-m", "accordant", *arguments]
    paths = {"PYTHONPATH": str(directory / "source"), "ACCORDANT_CACHE": str(directory / "cache")}
    done = subprocess.run(
        command, cwd=directory, env=os.environ | paths, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout, done.stderr


def verify(mutant: Mutant, spec: str, directory: Path, run: Runner, *more: str) -> tuple[int, Any]:
    """Verify a spec in `directory`; return the exit code, and the report or errors."""
    command = ["verify", "spec.accord", "--json", *LIMITS, *mutant.options, *more]
    command += [] if mutant.infer else ["--no-infer"]
    files = {"spec.accord": spec, "library.accord": mutant.library}
    for number, text in enumerate(mutant.previous, 1):
        files[f"version_{number}.accord"] = text
        command.append(f"--from=version_{number}.accord")
    for name, text in files.items():
        (directory / name).write_text(text, "utf-8")
    code, out, err = run(command, directory)
    if out.strip():
        return code, json.loads(out)[0]
    lines = [line.strip() for line in err.splitlines()]
    errors = [line for line in lines if "error" in line or line.startswith("rejected:")]
    return code, {"status": " ".join(errors[:2] or lines).split("spec.accord: ")[-1]}


def verdict_of(mutant: Mutant, directory: Path, run: Runner = run_process) -> Verdict:
    """Verify a mutant's wrong spec, in a directory that has no cache yet."""
    if mutant.cached:
        code, report = verify(mutant, mutant.cached, directory, run)
        if code:
            return Verdict(f"the spec that fills the cache: {report['status']}", code)
    code, report = verify(mutant, mutant.spec, directory, run)
    errors = (one["code"] for one in report.get("diagnostics", ()) if one["severity"] == "error")
    return Verdict(report["status"], code, tuple(errors))


def outcome(mutant: Mutant, *, mutate: bool, check: bool) -> tuple[str, str]:
    """Return what becomes of a mutant, and details."""
    texts = edited(mutant)
    if texts is None:
        return "stale", ""
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        if mutate:
            copy = shutil.copytree(SOURCE, directory / "source" / "accordant")
            for file, text in texts.items():
                (copy / file).write_text(text, "utf-8")
        found = verdict_of(mutant, directory)
        if not mutate:
            if found != mutant.verdict:
                return "wrong verdict", f"{found}, expected {mutant.verdict}"
            return "fails", found.status
        if found.exit_code:
            return "not proved", found.status
        if not check:
            return "proved", ""
        return classified(*verify(mutant, mutant.spec, directory, run_process, *RECHECK))


def classified(code: int, report: Any) -> tuple[str, str]:
    """Return which check has caught a false proof, from the report of `verify --recheck`."""
    status = report["status"]
    if "check" not in report:
        if status.startswith(("the proof checker (", "the proof checker refuses")):
            return "rejected by the checker", status.partition("rejected: ")[2] or status
        caught = status.endswith("is proved, but fails in the interpreter")
        return (
            ("caught by the interpreter", status.split(" is ")[0]) if caught else ("error", status)
        )
    if undecided := report["check"]["checker"]["undecided"]:
        return "undecided by the checker", undecided[0]["name"]
    reasons = (one["reason"] for one in report["check"]["interpreter"]["undecided"])
    return ("error", status) if code else ("survived", next(reasons, ""))


def main() -> int:
    """Run the selected mutants, and print a line for each and the totals."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("names", nargs="*", default=["*"], metavar="NAME")
    kind = parser.add_mutually_exclusive_group()
    kind.add_argument("--only-prove", action="store_true", help="do not run `verify --recheck`")
    kind.add_argument("--unmutated", action="store_true", help="check each spec's exact verdict")
    options, every = parser.parse_args(), mutants()
    selected = {
        pattern: [key for key in every if any(fnmatchcase(part, pattern) for part in key)]
        for pattern in options.names
    }
    if unknown := [pattern for pattern, keys in selected.items() if not keys]:
        parser.error(f"no mutant is called {unknown[0]}")
    totals = Counter[tuple[str, str]]()
    for file, name in dict.fromkeys(key for keys in selected.values() for key in keys):
        result, details = outcome(
            every[file, name], mutate=not options.unmutated, check=not options.only_prove
        )
        totals["reverts" if file == "reverts" else "mutants", result] += 1
        print(f"{file:8} {name:32} {result:26} {details}".rstrip(), flush=True)
    for (group, result), count in sorted(totals.items()):
        print(f"{group}, {result}: {count}")
    return int(any(result in FAILURES for _, result in totals))


if __name__ == "__main__":
    sys.exit(main())
