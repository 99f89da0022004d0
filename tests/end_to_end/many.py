"""Many random specs, each taken all the way, in one process that goes on after a failure:

    python -m tests.end_to_end.many 1000000 20000

takes the specs of 20,000 seeds. It tells how far it is, and each failure with its seed; the spec
is written to the folder `--failures`, with the traceback. The exit code is 1 if there was one. What
takes too long is no failure: a few have formulas of 100,000 terms. It is counted by itself.

Every spec is compiled and run beside its model, and the solver gets obligations that the run has
refuted, then others. One in `--closely` also goes through all of `verify`.
"""

import argparse
import gc
import os
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import islice
from pathlib import Path

from accordant.cache import Cache, default_directory
from accordant.pipeline.proof.lemmas.claims import VerifyOptions

from tests.end_to_end.compiling import too_large
from tests.end_to_end.specs import specs
from tests.end_to_end.test_pipeline import go_briefly, go_through

THOROUGH = VerifyOptions(
    timeout=4.0,
    search_seconds=0.5,
    counterexample_seconds=0.2,
    instances=True,
)
FAILURES = Path(tempfile.gettempdir()) / "accordant-random-specs"

LONGEST = 30
"""Seconds of this process's own time after which a spec is given up."""


@contextmanager
def limited(seconds: int) -> Iterator[None]:
    """End the block with a `TimeoutError` if it takes longer, where there are such signals."""

    def late(number: int, frame: object) -> None:
        raise TimeoutError(f"more than {seconds} s")

    if not hasattr(signal, "setitimer"):
        yield
        return
    before = signal.signal(signal.SIGPROF, late)
    signal.setitimer(signal.ITIMER_PROF, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


def main(arguments: list[str]) -> int:
    """Return the exit code."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").splitlines()[0])
    parser.add_argument("first", type=int, help="the first seed")
    parser.add_argument("count", type=int, help="how many specs")
    parser.add_argument("--failures", type=Path, default=FAILURES)
    parser.add_argument(
        "--closely",
        type=int,
        default=40,
        metavar="N",
        help="one spec in N is verified, with counterexamples, executions and vacuity",
    )
    parser.add_argument(
        "--seconds", type=float, default=0.2, help="the time for the solver in each spec"
    )
    given = parser.parse_args(arguments)
    gc.set_threshold(200_000)  # as in a command
    cache = Cache(default_directory()) if os.environ.get("ACCORDANT_CACHE") else None
    scratch = tempfile.TemporaryDirectory()  # the facts about quorums recur in many specs
    facts = cache or Cache(Path(scratch.name))
    start, failures, late = time.monotonic(), 0, 0
    steps = refuted = others = proved = 0
    for number, (seed, text) in enumerate(islice(specs(given.first), given.count), 1):
        try:
            with limited(LONGEST):
                observed, asked, shown = go_briefly(text, given.seconds, facts)
                steps, refuted, others = steps + observed.steps, refuted + asked, others + shown
                if seed % given.closely == 0:
                    proved += go_through(text, 2, options=THOROUGH, cache=cache)
        except TimeoutError:
            late += 1
        except Exception as error:
            if too_large(text):
                continue
            failures += 1
            given.failures.mkdir(parents=True, exist_ok=True)
            (given.failures / f"{seed}.accord").write_text(text, encoding="utf-8")
            (given.failures / f"{seed}.txt").write_text(traceback.format_exc(), encoding="utf-8")
            print(f"seed {seed}: {type(error).__name__}: {str(error)[:300]}", flush=True)
        if number % 20 == 0 or number == given.count:
            seconds = time.monotonic() - start
            print(
                f"{number} specs up to seed {seed}, {steps} steps, {refuted} false obligations "
                f"tried, {others} others and {proved} properties proved, "
                f"{failures} failures, {late} given up, {seconds:.0f} s",
                flush=True,
            )
    scratch.cleanup()
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
