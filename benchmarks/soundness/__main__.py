"""How many bugs in the compiler does `verify --check` catch?

    python -m benchmarks.soundness [--only-prove | --unmutated] [NAME ...]

Each mutant is an edit of the compiler, with a wrong spec that the edited compiler proves. Those in
`reverts.toml` undo a fix from the git history; the other files have invented bugs, by package. A
mutant is applied to a temporary copy of the source, where `verify` must exit with 0 on an empty
cache. Then `verify --check` runs. A NAME is that of a mutant or of a file, and may have wildcards.

The exit code is 1 if an edit no longer applies or no longer gives a proof. Survivors are only
listed.
"""

from __future__ import annotations

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final

import accordant
import msgspec

SOURCE: Final = Path(accordant.__file__).parent
FAILURES: Final = ("stale", "not proved", "proved without the edit", "error")


class Mutant(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """`edits` are a file, a text that it has once, and its replacement.

    `previous` are the versions for `--from`, and `cached` is verified first with the same cache.
    `library` is what `import library` reads. `commit` is the fix that a revert undoes.
    """

    bug: str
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
    for file, old, new in mutant.edits:
        if file not in texts and (SOURCE / file).exists():
            texts[file] = (SOURCE / file).read_text("utf-8")
        if texts.get(file, "").count(old) != 1:
            return None
        texts[file] = texts[file].replace(old, new)
    return texts


def verify(mutant: Mutant, spec: str, directory: Path, *more: str) -> tuple[int, Any]:
    """Run the compiler that is in `directory`; return its exit code, and its report or errors."""
    command = [sys.executable, "-m", "accordant", "verify", "spec.accord", "--json", "--jobs=1"]
    command += ["--timeout=120", "--search=10", "--infer-time=10", *mutant.options, *more]
    command += [] if mutant.infer else ["--no-infer"]
    files = {"spec.accord": spec, "library.accord": mutant.library}
    for number, text in enumerate(mutant.previous, 1):
        files[f"version_{number}.accord"] = text
        command.append(f"--from=version_{number}.accord")
    for name, text in files.items():
        (directory / name).write_text(text, "utf-8")
    paths = {"PYTHONPATH": str(directory / "source"), "ACCORDANT_CACHE": str(directory / "cache")}
    done = subprocess.run(
        command, cwd=directory, env=os.environ | paths, capture_output=True, text=True, check=False
    )
    if done.stdout.strip():
        return done.returncode, json.loads(done.stdout)[0]
    lines = [line.strip() for line in done.stderr.splitlines()]
    errors = [line for line in lines if "error" in line or line.startswith("rejected:")]
    return done.returncode, {"status": " ".join(errors[:2] or lines).split("spec.accord: ")[-1]}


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
        if mutant.cached and verify(mutant, mutant.cached, directory)[0]:
            return "not proved", "the spec that fills the cache"
        code, report = verify(mutant, mutant.spec, directory)
        if not mutate:
            return ("fails" if code else "proved without the edit"), report["status"]
        if code or not check:
            return ("not proved", report["status"]) if code else ("proved", "")
        return classified(*verify(mutant, mutant.spec, directory, "--check"))


def classified(code: int, report: Any) -> tuple[str, str]:
    """Return which check has caught a false proof, from the report of `verify --check`."""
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
    kind.add_argument("--only-prove", action="store_true", help="do not run `verify --check`")
    kind.add_argument("--unmutated", action="store_true", help="see each spec fail as it should")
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
