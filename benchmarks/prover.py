"""How long the obligations of specs take to prove, under several seeds of the solver.

    python -m benchmarks.prover [--seeds N] [--jobs N] [--timeout SECONDS] [--attempts] SPEC ...

For each spec and seed: how many obligations the solver was given, how many of them it left open,
the time of all, and the slowest one. Nothing is taken from the cache.

`--attempts` instead verifies each spec once, with its upgrades and without inference, in this
process. It prints a line for each attempt that was made: its table and row in
`prove/solvers/attempts.py`, how often it was made, how many obligations it proved, and the
processor time.
"""

import argparse
import os
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest.mock import patch

import accordant
from accordant.diagnostics import SpecError
from accordant.diagnostics.render import render
from accordant.frontend import compile_file
from accordant.model.system import Model
from accordant.prove.encoding.relational import relationalise
from accordant.prove.goals.goal import Task
from accordant.prove.obligations.generation import obligations
from accordant.prove.obligations.request import Resources, Stopping, Strategy
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.prove.solvers.attempts import Attempt
from accordant.prove.solvers.engines import Engines, Outcome
from accordant.prove.solvers.prover import Finding, Prover
from accordant.prove.solving.scheduling import Answer, solve
from accordant.verdict import Proved

from benchmarks.without import without_proof_files

HEAD = f"{'spec':<24} {'seed':>4} {'given':>6} {'open':>5} {'all':>8} {'slowest':>8}  which"


def answers_of(model: Model, seed: int, jobs: int, timeout: float) -> tuple[list[Answer], float]:
    """Return the answer to every obligation of a model, and the seconds that all took."""
    start = time.monotonic()
    work = obligations(model, relationalise(model), usable(model, prove_facts(model)))
    answers = solve(
        work, resources=Resources(seed=seed, jobs=jobs), stopping=Stopping(timeout=timeout)
    )
    hard = [i for i, answer in enumerate(answers) if not isinstance(answer.outcome, Proved)]
    if hard:  # as `verify` does, after it has looked for counterexamples
        again = replace(work, goals=tuple(answers[i].goal for i in hard))
        left = max(0.1, timeout - (time.monotonic() - start))
        for i, answer in zip(
            hard,
            solve(
                again,
                resources=Resources(seed=seed, jobs=jobs),
                strategy=Strategy(effort="highest"),
                stopping=Stopping(timeout=left),
            ),
            strict=True,
        ):
            answers[i] = replace(answer, seconds=answers[i].seconds + answer.seconds)
    return answers, time.monotonic() - start


def row(spec: Path, seed: int, answers: Sequence[Answer], seconds: float) -> str:
    """Return the line of the table for one spec and seed."""
    left = sum(not isinstance(answer.outcome, Proved) for answer in answers)
    slowest = max(answers, key=lambda answer: answer.seconds)
    action = slowest.obligation.action
    which = slowest.obligation.name + ("" if action is None else f" after {action.name}")
    return (
        f"{spec.stem:<24} {seed:>4} {len(answers):>6} {left:>5} {seconds:>6.1f} s "
        f"{slowest.seconds:>6.2f} s  {which}"
    )


def name_of(attempt: Attempt) -> str:
    """Return a row in words, without the fields that have their defaults."""
    usual = Attempt._field_defaults
    fields = (
        field if value is True else f"{field}={getattr(value, 'name', value)}"
        for field, value in attempt._asdict().items()
        if usual.get(field, value) != value and field not in ("movable", "repeated")
    )
    head = (attempt.efforts[0], attempt.hypotheses, attempt.engine, str(attempt.budget))
    return ", ".join((*head, *fields))


@contextmanager
def recording() -> Iterator[list[tuple[str, bool, float]]]:
    """Yield a list that gets each attempt's name, whether it was a proof, and its seconds."""
    made: list[tuple[str, bool, float]] = []
    prove, run, table = Prover._prove, Engines.run, ""

    def proving(prover: Prover, task: Task, *rest: Any) -> Finding:
        nonlocal table
        table = prover.table(task)
        return prove(prover, task, *rest)

    def running(engines: Engines, task: Task, given: Any, row: Attempt, seconds: float) -> Outcome:
        start = time.process_time()
        outcome = run(engines, task, given, row, seconds)
        if row.efforts:  # not a single query of inference
            spent = time.process_time() - start
            made.append((f"{table}: {name_of(row)}", outcome.status == "unsat", spent))
        return outcome

    with patch.object(Prover, "_prove", proving), patch.object(Engines, "run", running):
        yield made


def print_attempts(made: Sequence[tuple[str, bool, float]]) -> None:
    """Print a line for each row that was made."""
    for name, count in sorted(Counter(name for name, _, _ in made).items()):
        own = [(proved, seconds) for other, proved, seconds in made if other == name]
        proofs, seconds = map(sum, zip(*own, strict=True))
        print(f"{count:>7} {proofs:>7} {seconds:>7.1f} s  {name}", flush=True)


def attempts(specs: Sequence[Path], timeout: float) -> int:
    """Print which attempts prove the obligations of each spec; return 1 if one is not proved."""
    statuses = set()
    print(f"{'made':>7} {'proofs':>7} {'time':>9}  attempt")
    for spec in specs:
        with recording() as made, without_proof_files():
            result = accordant.verify(spec, infer=False, cache=False, jobs=1, timeout=timeout)
        print(f"{spec}: {result.status}")
        print_attempts(made)
        statuses.add(result.status)
    return int(statuses != {"proved"})


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the table; return 1 if an obligation was left open."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.prover")
    parser.add_argument("specs", nargs="+", type=Path, metavar="SPEC")
    parser.add_argument("--seeds", type=int, default=5, metavar="N")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, metavar="N")
    parser.add_argument("--timeout", type=float, default=300.0, metavar="SECONDS")
    parser.add_argument("--attempts", action="store_true")
    options = parser.parse_args(arguments)
    if options.attempts:
        return attempts(options.specs, options.timeout)
    print(HEAD)
    open_ones = False
    for spec in options.specs:
        try:
            model = compile_file(spec).model
        except SpecError as error:
            sys.stderr.write(render(error.diagnostics, color=False))
            return 2
        for seed in range(options.seeds):
            answers, seconds = answers_of(model, seed, options.jobs, options.timeout)
            if answers:
                print(row(spec, seed, answers, seconds), flush=True)
            open_ones |= any(not isinstance(answer.outcome, Proved) for answer in answers)
    return 1 if open_ones else 0


if __name__ == "__main__":
    sys.exit(main())
