"""Look for false proofs in many tiny random specs:

    python -m tests.fuzz.run 0 20000 --results FILE

Each seed's outcome is appended to the file as a line of JSON, and seeds that it has are skipped, so
a run can be resumed. The exit code is 1 if there is a finding. Without a file nothing is kept, and
`python -m tests.fuzz.run SEED 1` reproduces a finding.
"""

import json
import os
import re
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from tests.end_to_end.many import limited
from tests.fuzz.command import as_command, reported, seed_parser
from tests.fuzz.opinions import Outcome, examine

LONGEST = 2
"""Seconds of processor time after which a spec is given up."""

FEATURES = {
    "integers": r"\bint\b",
    "sums and sizes": r"\b(sum|size)\(",
    "sets": r"\bset ",
    "maps": r"\bmap ",
    "lists": r"\blist ",
    "options": r"\boption ",
    "enums": r"^enum",
    "records": r"^record",
    "unions": r"^union",
    "ordered types and counters": r"^(ordered|counter)",
    "functions": r"function ",
    "a function called twice": r"\b([fh])\((?s:.*)\b\1\((?s:.*)\b\1\(",
    "nested calls": r"\b[fh]\([^()]*\b[fh]\(",
    "list indexes": r"\b([uv]): list(?s:.*)\b\1\[[^:\]]+\]",
    "extremes of collections": r"default=|\b(max|min)\(([uv]|\(.* for .*\))\)",
    "quorums and facts": r"^quorum",
    "messages": r"^message",
    "links": r"(fifo|at most once)$",
    "order of events": r"repeated\(| before ",
    "clocks": r"^clocks",
    "crashes that lose state": r"^role N( single)?:(?s:.*)^    [uv]:",
    "crash-stop and recovery": r" stops:|on recover",
    "ghosts and histories": r"^(ghost|history)",
    "assertions": r"assert ",
    "step properties": r"^(safety|invariant).*old\(",
    "migrations": r"on upgrade",
}


def totals(outcomes: Iterable[Outcome]) -> Counter[str]:
    found = Counter[str]()
    for outcome in outcomes:
        found.update(outcome.counts)
        found.update({"specs": 1, f"specs: {outcome.kind}": 1, "findings": len(outcome.findings)})
        found.update(
            f"with {f}" for f, re_ in FEATURES.items() if re.search(re_, outcome.text, re.M)
        )
    return found


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    parser = seed_parser(__doc__)
    parser.add_argument("--results", type=Path, default=Path(os.devnull))
    given = parser.parse_args(arguments)
    seeds, done = range(given.first, given.first + given.count), dict[int, Outcome]()
    with given.results.open("a+", encoding="utf-8") as results:
        results.seek(0)
        for outcome in (Outcome(**json.loads(line)) for line in results):
            done[outcome.seed] = replace(outcome, counts=Counter(outcome.counts))
        for seed in (seed for seed in seeds if seed not in done):
            outcome = Outcome(seed, counts=Counter({"given up": 1}))
            with suppress(TimeoutError), limited(LONGEST):  # the limit can strike after the end
                outcome = examine(seed)
            done[seed] = outcome
            print(json.dumps(vars(outcome)), file=results, flush=True)
            if outcome.findings:
                print(outcome.text, *outcome.findings, sep="\n", flush=True)
    return reported(totals(done[seed] for seed in seeds))


if __name__ == "__main__":
    as_command(main)
