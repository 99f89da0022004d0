"""Continues a seed's run with a stable phase, and counts what came of many such runs."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from random import Random
from typing import Final, get_args

from accordant_runtime.contract import Module, clock_drift, clock_skew, stopping
from accordant_runtime.membership import nodes
from accordant_runtime.schedule import Schedule, Stabilization
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.record import steps_of
from accordant_runtime.step import Crash, Entry, Handled

from accordant.conformance import Monitor
from accordant.testing.liveness.runs import Recovery, StableRun

_STEPS: Final = 30
"""A stable phase may take so many steps for each node and each step of the faulty run."""

_LOSSES: Final = (1, 1, 1, 0.8, 0.5, 0)
"""The share of the undelivered messages that are lost; each phase has one of these."""


def stabilized(
    module: Module,
    monitor: Monitor,
    faulty: Schedule,
    claim: str,
    seed: int,
    steps: int,
    faults: Faults,
    call_times: Mapping[str, int] = {},
) -> StableRun:
    """Take a part of a `faulty` run of at most `steps` steps, a last fault, and a stable phase.

    Many goals are met early and for good, so early cuts are likelier. Half of the runs go on from
    there until a goal is open. The last crashes often hit the node that has just taken a step.
    """
    random, members = Random(f"{seed}:{claim}:cut"), nodes(module, faulty.cluster)
    loss = random.choice(_LOSSES) if faults.loss else 0
    part, _ = clock_drift(module) or (0, 1)
    drifts = part > 0 and clock_skew(module) is None  # steady drift would exceed any skew
    most = _STEPS * steps * len(members)
    stable = Stabilization(claim, seed, most, loss, dict(call_times), drift=drifts)
    run = StableRun(module, monitor, replace(faulty, stable=stable))
    cut = int(len(faulty.steps) * min(1.0, 1.1 * random.random()) ** 2)
    until_open = random.random() < 0.5
    mortal = [node for node, role in members.items() if role not in module.NEVER_CRASHES]

    def prefix() -> Iterator[Entry]:
        last = None
        for index, step in enumerate(faulty.steps):
            if index >= cut and (run.goals.open or not until_open):
                break
            last = getattr(step, "node", last)
            yield step
        if not mortal or not faults.crash_interval or random.random() < 0.3:
            return
        first = last if last in mortal and random.random() < 0.5 else random.choice(mortal)
        yield Crash(first)
        share = random.choice((0, 0, 0.5, 1))
        for node in mortal:  # few stop for good, or no quorum would be left
            if random.random() < share / (4 if members[node] in stopping(module) else 1):
                yield Crash(node)

    return run.play(prefix())


@dataclass(slots=True)
class Tally:
    """The stable phases for one claim. In `premise` of the `runs` the premise held at some time.

    `undecided` has seeds. The other runs without a recovery had no open goal in their phase.
    `steps` has only the phases. `handler_steps` has the whole runs, with their replayed beginnings.
    """

    runs: int = 0
    steps: int = 0
    premise: int = 0
    stuck: int = 0
    undecided: list[int] = field(default_factory=list)
    recoveries: list[Recovery] = field(default_factory=list)
    handler_steps: int = 0

    def count(self, run: StableRun) -> None:
        """Add a run."""
        self.runs += 1
        self.steps += len(run.records)
        taken = steps_of(run.result.records)
        self.handler_steps += sum(isinstance(step, get_args(Handled)) for step in taken)
        self.premise += run.goals.held
        self.stuck += run.stuck
        if run.ending == "undecided":
            self.undecided.append(run.stable.seed)
        elif run.ending == "met" and run.recovery is not None:
            self.recoveries.append(run.recovery)

    def add(self, other: Tally) -> None:
        """Add other runs."""
        self.runs += other.runs
        self.steps += other.steps
        self.handler_steps += other.handler_steps
        self.premise += other.premise
        self.stuck += other.stuck
        self.undecided += other.undecided
        self.recoveries += other.recoveries


def undecided(tallies: Mapping[str, Tally]) -> dict[str, str]:
    """Return the claims that do not pass although no run was stuck, each with the reason."""
    found = {}
    for name, tally in tallies.items():
        if tally.undecided:
            runs = f"{len(tally.undecided):,} of {tally.runs:,} runs"
            found[name] = f"undecided in {runs}, first in seed {min(tally.undecided)}"
        elif not tally.premise:
            found[name] = "its premise never held"
        elif not tally.recoveries:
            found[name] = "its goal was never due while the network was stable"
    return found
