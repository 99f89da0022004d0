"""Whether inference and written proofs depend on how a spec is spelled.

    python -m benchmarks.rewrites [--rewrites A,B] [--sample N] [--results FILE] [SPEC ...]
    python -m benchmarks.rewrites --write FOLDER [SPEC ...]
    python -m benchmarks.rewrites --payloads [--rewrites A,B] [--results FILE] [SPEC ...]

Each spec loses its proof and is rewritten in each way that applies. Inference then runs on the
result and on the original, as in `benchmarks.infer`. A SPEC is a file, or a pattern for the names
in the corpus, such as `crdts/*` or `textbook_raft`.

A third of the corpus is held out, so that there is a figure for specs on which inference was not
tuned. It runs only with `--set held-out` or `--set all`.

With `--payloads` the corpus is the bundled specs, which keep their proofs of safety. The rewrites
are `record`, `union`, `list` and `int`, each of which replaces the opaque types. The prover runs.
"""

import argparse
import json
import random
import zlib
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass
from fnmatch import fnmatch
from hashlib import sha256
from pathlib import Path
from statistics import geometric_mean
from tempfile import TemporaryDirectory

from accordant.diagnostics import Source, SpecError
from accordant.syntax import load

from benchmarks.checking import ROOT
from benchmarks.infer import Tree
from benchmarks.proofless import without_proof
from benchmarks.rewrites import REWRITES, NotApplicable
from benchmarks.rewrites.payloads import PAYLOADS, prove, safety_only, with_payloads

RAFT = ROOT / "specs/tutorial/textbook_raft.accord"
CORPUS = (*sorted(ROOT.glob("tests/inference/*/*.accord")), RAFT)
BUNDLED = sorted(ROOT.glob("specs/*.accord"), key=lambda path: (path.stem == "raft", path))
ORIGINAL = "original"
SETS = "tuning", "held-out"
_TOLERATED = 3
"""How many times the original's work a rewritten spec may take."""


@dataclass(frozen=True)
class Case:
    """A spec in one spelling."""

    path: Path
    rewrite: str
    source: Source

    @property
    def digest(self) -> str:
        """What tells its text from that of another version of the spec or the rewrite."""
        return sha256(self.source.text.encode()).hexdigest()[:16]


@dataclass(frozen=True)
class Result:
    """A line of the results file. `digest` is of the spec's text, and `limit` in seconds."""

    spec: str
    rewrite: str
    seed: int
    digest: str
    limit: float
    seconds: float
    verdict: str
    work: float = 0.0

    @property
    def cost(self) -> float:
        """The work, which is the same on any machine; the CPU time if a tree does not count it."""
        return max(0.01, self.work or self.seconds)


def name_of(path: Path) -> str:
    """Return the name of a spec in reports. Stems alone are not unique."""
    return f"{path.parent.name}/{path.stem}"


def set_of(name: str) -> str:
    """Return the set that a spec belongs to."""
    stem = name.rpartition("/")[2]
    return SETS[stem != RAFT.stem and zlib.crc32(stem.encode()) % 3 == 0]


def cases(
    paths: Sequence[Path], rewrites: Sequence[str], sample: int | None, seed: int
) -> list[Case]:
    """Return rewritten specs, each after its original, and print the rewrites that do not apply."""
    pairs = [(path, rewrite) for path in paths for rewrite in rewrites]
    if sample is not None:
        random.Random(seed).shuffle(pairs)
    originals = {path: without_proof(load(path)) for path in paths}
    found: list[Case] = []
    for path, rewrite in pairs:
        if len(found) == sample:
            break
        try:
            source = originals[path] if rewrite == ORIGINAL else REWRITES[rewrite](originals[path])
            found.append(Case(path, rewrite, source))
        except NotApplicable as reason:
            print(f"{name_of(path)} {rewrite}: does not apply: {reason}", flush=True)
    found = [case for case in found if case.rewrite != ORIGINAL] + [
        Case(path, ORIGINAL, originals[path]) for path in {case.path for case in found}
    ]
    return sorted(found, key=lambda case: (case.path, case.rewrite != ORIGINAL, case.rewrite))


def payload_cases(paths: Sequence[Path], kinds: Sequence[str]) -> Iterator[Case]:
    """Yield specs with payloads, each after its original, and print the types that stay opaque."""
    for path in paths:
        original, found = safety_only(load(path)), []
        try:
            for kind in (kind for kind in kinds if kind != ORIGINAL):
                source, refused = with_payloads(original, kind)
                found.append(Case(path, kind, source))
                for name, reason in refused.items():
                    print(f"{name_of(path)} {kind}: not for {name}: {reason}", flush=True)
        except NotApplicable as reason:
            print(f"{name_of(path)}: does not apply: {reason}", flush=True)
        else:
            yield from (Case(path, ORIGINAL, original), *found)


def _run(chosen: Sequence[Case], options: argparse.Namespace, folder: Path) -> Iterator[Result]:
    """Yield the result of each case and seed, from the results file if it is there."""
    file: Path = options.results or folder / "results"
    lines = file.read_text().splitlines() if file.exists() else []
    earlier = (Result(**json.loads(line)) for line in lines if line.strip())
    known = {(r.spec, r.rewrite, r.seed, r.digest, r.limit): r for r in earlier}
    tree = None
    for case in chosen:
        for seed in options.seeds:
            key = name_of(case.path), case.rewrite, seed, case.digest, options.time
            if (result := known.get(key)) is None:
                if options.payloads:
                    run = prove(case.source, options.time, seed)
                else:
                    tree = tree or Tree(options.tree.resolve(), folder)
                    run = tree.run(case.source, options.time, seed, options.jobs)
                result = Result(*key, round(run.seconds, 2), run.verdict, round(run.work, 2))
                with file.open("a") as results:
                    print(json.dumps(asdict(result)), file=results)
            said = f"{result.verdict}, {result.seconds:.1f} s"
            print(f"{result.spec} {result.rewrite}, seed {seed}: {said}", flush=True)
            yield result


def summary(results: Sequence[Result], payloads: bool = False) -> Iterator[str]:
    """Yield the lines of a table for each set of specs, or for the written proofs."""
    originals = {(r.spec, r.seed): r for r in results if r.rewrite == ORIGINAL}

    def row(title: str, runs: Sequence[Result]) -> str:
        proved = [run for run in runs if run.verdict == "proved"]
        pairs = [(run, originals[run.spec, run.seed]) for run in runs]
        pairs = [(run, old) for run, old in pairs if old.verdict == "proved"]
        ratios = [r.cost / old.cost for r, old in pairs if r in proved]
        timely = sum(ratio <= _TOLERATED for ratio in ratios)
        cells = [title, len(runs), *(f"{n} ({n / len(runs):.0%})" for n in (len(proved), timely))]
        cells += [len(pairs) - len(ratios), f"{geometric_mean(ratios):.2f}" if ratios else ""]
        return f"| {' | '.join(map(str, cells))} |"

    written = [r for r in results if originals[r.spec, r.seed].verdict == "proved"]
    sets = {title: [result for result in results if set_of(result.spec) == title] for title in SETS}
    for title, own in ({"bundled": written} if payloads else sets).items():
        if own:
            yield ""
            yield f"| {title} set | runs | proved | within {_TOLERATED} times | lost | work ratio |"
            yield "| --- " * 6 + "|"
            for rewrite in (ORIGINAL, *REWRITES, *PAYLOADS):
                if runs := [result for result in own if result.rewrite == rewrite]:
                    yield row(rewrite, runs)
            if runs := [result for result in own if result.rewrite != ORIGINAL]:
                yield row("all rewrites", runs)
    yield ""
    yield "Lost: not proved, although the original is. Work ratio: the work to the original's,"
    yield "as a geometric mean over the runs in which both are proved."


def _write(chosen: Sequence[Case], folder: Path) -> None:
    for case in chosen:
        target = folder / f"{name_of(case.path)}.{case.rewrite}.accord"
        target.parent.mkdir(parents=True, exist_ok=True)
        target.write_text(case.source.text)
    for rewrite, number in sorted(Counter(case.rewrite for case in chosen).items()):
        print(f"{rewrite}: {number} written")


def _paths(
    parser: argparse.ArgumentParser, specs: Sequence[str], sets: str, corpus: Sequence[Path]
) -> list[Path]:
    paths: list[Path] = []
    for spec in specs or ["*"]:
        named = [p for p in corpus if fnmatch(name_of(p), spec) or fnmatch(p.stem, spec)]
        if not named and not Path(spec).is_file():
            parser.error(f"`{spec}` is not a file, and matches no spec of the corpus")
        paths += named or [Path(spec).resolve()]
    paths = [path for path in dict.fromkeys(paths) if sets in ("all", set_of(name_of(path)))]
    if not paths:
        parser.error(f"none of these specs is in the {sets} set; add `--set all`")
    return paths


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each run, and then the tables."""
    listed = (
        f"  {name}: {str(one.edit.__doc__).splitlines()[0]}" for name, one in REWRITES.items()
    )
    parser = argparse.ArgumentParser(
        description=__doc__,
        epilog="\n".join(["rewrites:", *listed]),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    add = parser.add_argument
    add("specs", nargs="*", metavar="SPEC")
    add("--set", choices=(*SETS, "all"), default="tuning")
    add("--rewrites", type=lambda text: text.split(","), metavar="A,B")
    add("--payloads", action="store_true", help="measure written proofs with other payloads")
    add("--seeds", type=lambda text: [*map(int, text.split(","))], default=[0], metavar="N,N")
    add("--sample", type=int, metavar="N", help="take N of the rewritten specs, at random")
    add("--sample-seed", type=int, default=0, metavar="N")
    add("--time", type=float, default=120.0, help="seconds for each run")
    add("--jobs", type=int, default=1)
    add("--results", type=Path, metavar="FILE", help="record runs here, and skip those it has")
    add("--tree", type=Path, default=ROOT, metavar="FOLDER", help="measure another source tree")
    add("--write", type=Path, metavar="FOLDER", help="write the specs, and run nothing")
    options = parser.parse_args(arguments)
    known = [*PAYLOADS] if options.payloads else [*REWRITES]
    rewrites = options.rewrites or known
    for unknown in sorted({*rewrites} - {ORIGINAL, *known}):
        parser.error(f"there is no rewrite `{unknown}`; `--help` lists them")
    if options.payloads and (options.sample is not None or options.tree != ROOT):
        parser.error("--payloads measures all specs that are named, in this source tree")
    try:
        if options.payloads:
            chosen = [*payload_cases(_paths(parser, options.specs, "all", BUNDLED), rewrites)]
        else:
            paths = _paths(parser, options.specs, options.set, CORPUS)
            chosen = cases(paths, rewrites, options.sample, options.sample_seed)
    except SpecError as error:
        parser.error(f"{error.diagnostics[0].span}: {error.diagnostics[0].message}")
    if options.write:
        _write(chosen, options.write)
        return
    with TemporaryDirectory(prefix="accordant-rewrites-") as folder:
        print(*summary([*_run(chosen, options, Path(folder))], options.payloads), sep="\n")


if __name__ == "__main__":
    main()
