"""How the seeds of a campaign differ: in their length, their faults and their requests.

With all kinds of faults in a short run, little work gets done, and a bug in that work stays hidden.
So some runs are long and calm, and some have one kind of fault. The seed alone decides this.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from random import Random
from typing import Any, Final, Literal

from accordant_runtime.simulation.faults import SLOWNESS, Faults, Latency

_Kind = Literal["mixed", "calm", "single", "storm"]

_CYCLE: Final[tuple[_Kind, ...]] = (
    *("mixed", "mixed", "mixed", "mixed", "mixed", "mixed"),
    *("single", "calm", "single", "storm"),
)
"""The kinds of consecutive seeds."""

_LENGTHS: Final[Mapping[_Kind, float]] = {"mixed": 1, "calm": 4, "single": 1.5, "storm": 1}
"""The factors on the number of steps."""

_FAULTS: Final = {
    "crash": "crashes",
    "loss": "losses",
    "delay": "delays",
    "pause": "pauses",
    "duplication": "duplicates",
    "partition": "partitions",
}
"""The kinds of faults that take turns, and their names in reports."""

_STORM: Final = 4
"""The factor on all rates in a storm."""

_INTERVALS, _DRIFTS = (20, 100, 300), (0.0, 0.02, 0.1)
"""Of a longer run: the milliseconds between requests, and the share that bring a new value."""


@dataclass(frozen=True, slots=True)
class Conditions:
    """Those of one run. `workload`: options of `RandomWorkload`. `name`: its faults, in words."""

    steps: int
    faults: Faults
    workload: Mapping[str, Any] = field(default_factory=dict)
    name: str = ""


def conditions(
    seed: int, steps: int, faults: Faults, varies_steps: bool, varies_faults: bool
) -> Conditions:
    """Return the conditions of a seed, given the usual `steps` and `faults`."""
    turn, place = divmod(seed, len(_CYCLE))
    kind, random = _CYCLE[place], Random(f"{seed}:conditions")
    steps = round(steps * _LENGTHS[kind]) if varies_steps else steps
    if not varies_faults:
        return Conditions(steps, faults)
    if kind == "mixed":
        return Conditions(steps, faults, name="a random mix of faults")
    if kind == "storm":
        return Conditions(steps, _scaled(faults, _STORM), name="a storm of faults")
    latency = Latency(faults.latency.low, faults.latency.mean * random.choice(SLOWNESS))
    own = replace(_scaled(faults, random.choice((1, _STORM))), latency=latency)
    workload = {"interval": random.choice(_INTERVALS), "drift": random.choice(_DRIFTS)}
    if kind == "calm":
        return Conditions(steps, own.without(*_FAULTS, "forge"), workload, "no faults")
    number = turn * _CYCLE.count(kind) + _CYCLE[:place].count(kind)
    only = [*_FAULTS][number % len(_FAULTS)]
    own = own.without(*(other for other in _FAULTS if other != only))
    return Conditions(steps, own, workload, f"only {_FAULTS[only]}")


def _scaled(faults: Faults, factor: int) -> Faults:
    """Return faults that all occur, so many times as often."""
    return replace(
        faults,
        loss=faults.loss * factor,
        duplication=faults.duplication * factor,
        delay=faults.delay * factor,
        partition_interval=faults.partition_interval // factor,
        crash_interval=faults.crash_interval // factor,
        pause_interval=faults.pause_interval // factor,
        swarm=False,
    )
