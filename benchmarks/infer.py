"""How far specs are proved from their safety properties alone.

    python -m benchmarks.infer [--seeds 0,1,2] [--against COMMIT] FILE ...

Each spec loses its invariants, facts and proof-only ghosts (see `proofless`), and inference looks
for others. It counts as proved if the ordinary verifier then proves it, for any number of nodes.

Every run is a process of its own. Its cache has the search's own C library and nothing else, so
each instance is compiled again. Seconds are the CPU time of inference and of its child processes,
without imports and without the second proof. Over several seeds they are a geometric mean.
The results of another commit are not proved again.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean, geometric_mean
from tempfile import TemporaryDirectory

from accordant.diagnostics import Source
from accordant.frontend import Compiled, compile_source
from accordant.inference.find import Found
from accordant.model.term import And, Iff, Implies, Or, Quantified, Term
from accordant.pipeline.proof.lemmas.claims import VerifyOptions, decide_claims
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.syntax import load

from benchmarks.checking import ROOT, source_tree
from benchmarks.proofless import without_proof

_RUN = """
import dataclasses, gc, json, os, sys
from accordant.diagnostics import Source
from accordant.inference.find import Options
from accordant.inference.portfolio import find_in_parallel
from benchmarks.infer import compile_source, verdict

gc.set_threshold(200_000)  # as the command does
path, text, seconds, seed, jobs, check = json.load(sys.stdin)
one = compile_source(Source(path, text))
one = dataclasses.replace(one, model=getattr(one.model, "with_marks", one.model))
start = sum(os.times()[:4])
found = find_in_parallel(one.model, Options(seconds, seed, jobs), jobs - 1)
end = sum(os.times()[:4])
said = verdict(one, found) if check or not found.complete else "proved"
texts = [d.text for d in found.invariants]
work = getattr(found, "work", 0.0)
json.dump([end - start, sum(os.times()[:4]) - end, said, texts, work], sys.stdout)
"""
"""One run, with the import paths that every commit has."""


@dataclass(frozen=True)
class Run:
    """The CPU `seconds` of one search, those of the `check` after it, and the results."""

    seconds: float
    check: float
    verdict: str
    invariants: Sequence[str]
    work: float = 0.0


class Tree:
    """A source tree whose inference is measured. Its caches go into `folder`."""

    def __init__(self, root: Path, folder: Path) -> None:
        self._root, self._first, self._cache = root, folder / "first", folder / "cache"
        self._first.mkdir(parents=True)
        self.run(load(ROOT / "tests/inference/protocols/barrier.accord"), 60.0, 0, 1)
        shutil.copytree(self._cache, self._first, dirs_exist_ok=True)

    def run(self, source: Source, seconds: float, seed: int, jobs: int) -> Run:
        """Infer invariants for a spec; in this checkout, also verify it with them."""
        shutil.rmtree(self._cache, ignore_errors=True)
        shutil.copytree(self._first, self._cache)
        path = os.pathsep.join(str(self._root / part) for part in ("compiler", "runtime"))
        own = {"PYTHONPATH": path, "PYTHONDONTWRITEBYTECODE": "", "ACCORDANT_CACHE": self._cache}
        done = subprocess.run(
            [sys.executable, "-c", _RUN],
            input=json.dumps(
                [os.path.abspath(source.path), source.text, seconds, seed, jobs, self._root == ROOT]
            ),
            cwd=self._root,
            env={**os.environ, **{name: str(value) for name, value in own.items()}},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            return Run(seconds, 0.0, "failed: " + done.stderr.strip().rpartition("\n")[2], ())
        return Run(*json.loads(done.stdout))


def bare(path: Path, keep_ghosts: bool = False) -> Compiled:
    """Return a spec without its invariants, facts and proof-only ghosts.

    As for `accordant infer`, its linearization points are among its properties.
    """
    one = compile_source(without_proof(load(path), keep_ghosts))
    return replace(one, model=one.model.with_marks)


def verdict(one: Compiled, found: Found) -> str:
    """Return what the ordinary verifier says, or what is in the way."""
    if not found.complete:
        return f"not proved: {found.reason}" + (f" ({found.broken})" if found.broken else "")
    options = VerifyOptions(search=False, instances=False, objects=False)
    report = decide_claims(extended(one, found.invariants).model, options)
    proved = all(result.status == "proved" for result in report.properties)
    return "proved" if proved else "not proved again"


def proof_size(source: Source) -> tuple[int, int]:
    """Return how many invariants and facts a spec declares, and how many clauses these have."""
    model = compile_source(source).model
    formulas = [p.formula for p in model.properties if p.kind == "invariant" and p.span]
    facts = sum(fact.span is not None for fact in model.facts)
    return len(formulas) + facts, sum(map(_clauses, formulas)) + facts


def _clauses(formula: Term) -> int:
    """Count conjuncts; those of a conclusion count once for each case of the premise."""
    match formula:
        case Quantified(kind="forall", body=body):
            return _clauses(body)
        case And(operands=operands):
            return sum(map(_clauses, operands))
        case Implies(left=left, right=right):
            return (len(left.operands) if isinstance(left, Or) else 1) * _clauses(right)
        case _:
            return 1 + isinstance(formula, Iff)


def _seconds(runs: Sequence[Run]) -> float:
    return geometric_mean(max(0.01, run.seconds) for run in runs)


def _verdicts(runs: Sequence[Run], seeds: Sequence[int]) -> str:
    pairs = zip(seeds, runs, strict=True)
    failed = [f"seed {seed}: {run.verdict}" for seed, run in pairs if run.verdict != "proved"]
    return "; ".join(failed) or "proved"


def _row(*cells: object) -> None:
    print("|", " | ".join(map(str, cells)), "|", flush=True)


def _measure(options: argparse.Namespace, trees: Sequence[Tree]) -> None:
    head = ["spec", "written (clauses)", "inferred (clauses)", "seconds", "check", "verdict"]
    head += ["baseline: inferred", "seconds", "verdict", "time ratio"] * (len(trees) - 1)
    _row(*head)
    _row(*["---"] * len(head))
    ratios: dict[str, list[float]] = {}
    for path in options.files:
        source = without_proof(load(path), options.keep_ghosts)
        rounds = [
            [tree.run(source, options.time, seed, options.jobs) for tree in trees]
            for seed in options.seeds
        ]
        runs, *baselines = zip(*rounds, strict=True)
        written = proof_size(load(path))
        texts = ("\n".join((source.text, *run.invariants)) for run in runs)
        sizes = [proof_size(Source(source.path, text)) for text in texts]
        found = [*map(fmean, zip(*sizes, strict=True))]
        cells = [f"`{path.stem}`", *(f"{a:.0f} ({b:.0f})" for a, b in (written, found))]
        cells += [f"{_seconds(runs):.1f}", f"{fmean(run.check for run in runs):.1f}"]
        cells += [_verdicts(runs, options.seeds)]
        if written[0] and all(run.verdict == "proved" for run in runs):
            for name, mine, theirs in zip(("declarations", "clauses"), found, written, strict=True):
                ratios.setdefault(f"{name}, inferred to written", []).append(max(1, mine) / theirs)
        for old in baselines:
            if any(run.verdict.startswith("failed") for run in (*runs, *old)):
                cells += ["", "", _verdicts(old, options.seeds), ""]
                continue
            ratio = _seconds(runs) / _seconds(old)
            cells += [f"{fmean(len(run.invariants) for run in old):.0f}", f"{_seconds(old):.1f}"]
            cells += [_verdicts(old, options.seeds), f"{ratio:.2f}"]
            ratios.setdefault(f"seconds, to {options.against}", []).append(ratio)
        _row(*cells)
    for name, some in ratios.items():
        print(f"\n{name}: {geometric_mean(some):.2f} (geometric mean of {len(some)})", end="")
    print()


def main() -> None:
    """Print a row for each spec, and the geometric means."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("files", nargs="+", type=Path, metavar="FILE")
    parser.add_argument("--time", type=float, default=300.0, help="seconds for each run")
    parser.add_argument("--seeds", "--seed", type=_numbers, default=[0], metavar="N,N")
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--keep-ghosts", action="store_true", help="remove no ghosts")
    parser.add_argument("--against", metavar="COMMIT", help="a commit or a source tree")
    options = parser.parse_args()
    with TemporaryDirectory(prefix="accordant-baseline-") as name:
        folder, roots = Path(name), [ROOT]
        if options.against:
            (folder / "tree").mkdir()
            roots.append(source_tree(options.against, folder / "tree"))
        _measure(options, [Tree(root, folder / str(i)) for i, root in enumerate(roots)])


def _numbers(text: str) -> list[int]:
    return [int(part) for part in text.split(",")]


if __name__ == "__main__":
    main()
