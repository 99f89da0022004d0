"""Decide obligations with and without each row of `prove/solvers/attempts.py`.

    python -m benchmarks.ablation.rows [FILE …]

A spec has hundreds of obligations, and a row decides few of them, so the time of a whole run says
little about one row. Instead, each spec is verified once. The obligations that a row has decided
are then given to a new prover with the row, and to one without it. A line shows the first whose
verdict is lost at the same effort, or takes more than twice the CPU time.

Without files, the specs are those that `prove/solvers/attempts.py` names, and the exit code is 1 if
none of them needs some row. The repetitions of a row in the long effort count as that row.

The only row of an effort is needed here as soon as it decides anything. To see whether a whole run
needs it, give it to `python -m benchmarks.ablation`.
"""

import argparse
import inspect
import sys
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final, NamedTuple
from unittest.mock import patch

from accordant.deadline import Deadline
from accordant.prove.goals.goal import Task
from accordant.prove.obligations.theory import Effort, Failures, Finding, Theory
from accordant.prove.solvers import attempts
from accordant.prove.solvers.prover import Prover

from benchmarks.ablation.parts import ROWS, row_name
from benchmarks.ablation.runs import Run
from benchmarks.ablation.specs import Spec, spec_file, specs_named_in

_MOST: Final = 30
"""How many of the obligations that one row has decided in one spec are tried without it."""

_NOISE: Final = 0.2
"""A difference of fewer seconds does not count."""

_SECONDS: Final = 60
_STATUSES: Final = {"unsat": "proved", "sat": "fails"}


class Call(NamedTuple):
    """What a prover was asked."""

    theory: Theory
    task: Task
    effort: Effort
    near: tuple[frozenset[str], ...]
    without: frozenset[str]
    preferred: dict[str, attempts.Attempt]
    """The rows that had last proved something, and so came first."""

    def again(self) -> Run:
        """Ask a new prover, which has translated no formula."""
        prover = Prover(self.theory, 0)
        prover._worked = {**self.preferred}
        found = prover.prove(self.task, self.effort, self.near, Deadline(_SECONDS), self.without)
        return Run(_STATUSES.get(found.status, "unknown"), found.seconds)


@contextmanager
def _recording() -> Iterator[dict[str, list[Call]]]:
    """Yield a dictionary that gets the calls which each row decides."""
    decided: dict[str, list[Call]] = {}
    tried: list[str] = []
    prove = Prover.prove
    rows_of = Prover._attempts

    def noting_rows(prover: Prover, task: Task, *rest: Any) -> Iterator[object]:
        for row, hypotheses in rows_of(prover, task, *rest):
            tried.append(row_name(prover.table(task), row))
            yield row, hypotheses

    def noting_calls(
        prover: Prover,
        task: Task,
        effort: Effort,
        near: Iterable[frozenset[str]],
        deadline: Deadline,
        without: frozenset[str] = frozenset(),
        failed: Failures | None = None,
    ) -> Finding:
        call = Call(prover._theory, task, effort, tuple(near), without, {**prover._worked})
        tried.clear()
        # The provers of weaker theories are not recorded, since their failures decide nothing.
        with patch.object(Prover, "prove", prove):
            found = prove(prover, task, effort, call.near, deadline, without, failed)
        if tried and found.status in _STATUSES:
            decided.setdefault(tried[-1], []).append(call)
        return found

    with patch.multiple(Prover, prove=noting_calls, _attempts=noting_rows):
        yield decided


def _difference(name: str, call: Call) -> str | None:
    on = call.again()
    with ROWS[name].off():
        off = call.again()
    is_noise = off.status == on.status and off.seconds - on.seconds < _NOISE
    return f"{on} with it, {off} without" if off.is_worse_than(on) and not is_noise else None


def need_of(name: str, calls: Sequence[Call]) -> str | None:
    """Describe the first of some calls that needs a row in two measurements; None if none does."""
    for call in calls[:: 1 + len(calls) // _MOST]:
        if _difference(name, call) and (difference := _difference(name, call)):
            _, claim, action = call.task.obligation.key
            return f"{claim} after {action or 'no step'}: {difference}"
    return None


def needed_by(spec: Spec, names: Collection[str]) -> Iterator[str]:
    """Print and yield those of some rows that a spec needs."""
    with TemporaryDirectory() as folder:
        file = spec.file(Path(folder))
        with _recording() as decided:
            print(f"{spec.title}: {spec.status(file, Path(folder))}", flush=True)
    for name in names:
        if need := need_of(name, decided.get(name, ())):
            print(f"  {name}\n    {need}", flush=True)
            yield name


def main(arguments: Sequence[str] | None = None) -> int:
    """Print the rows that each spec needs, and that no earlier one does."""
    parser = argparse.ArgumentParser(prog="python -m benchmarks.ablation.rows")
    parser.add_argument("specs", nargs="*", type=spec_file, metavar="FILE")
    given = parser.parse_args(arguments).specs
    left = [*ROWS]
    for spec in given or dict.fromkeys(specs_named_in(inspect.getsource(attempts))):
        needed = {*needed_by(spec, left)}
        left = [name for name in left if name not in needed]
    if given or not left:
        return 0
    print("NOT NEEDED", *left, sep="\n  ")
    return 1


if __name__ == "__main__":
    sys.exit(main())
