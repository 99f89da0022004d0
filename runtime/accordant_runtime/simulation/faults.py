"""The fault model of the simulator: what goes wrong, and how often, as one value."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from random import Random
from typing import Any, Final


@dataclass(frozen=True, slots=True)
class Latency:
    """How long a message travels, in microseconds: `low` and more, `mean` on average.

    The time above `low` is distributed exponentially and cut off at ten times its mean.
    """

    low: int = 500
    mean: int = 4_000

    def __post_init__(self) -> None:
        if not 0 < self.low <= self.mean:
            raise ValueError("a latency needs 0 < low <= mean")


@dataclass(frozen=True, slots=True)
class Faults:
    """The rates of the simulator's faults. A rate of 0 turns a fault off.

    A field that ends in `_interval` is a mean time. One that ends in `_range` has the shortest and
    the longest duration. Both are in virtual milliseconds.
    """

    latency: Latency = Latency()
    loss: float = 0.0
    """The probability that a message is lost."""
    duplication: float = 0.0
    """The probability that a message is delivered twice, each time with its own latency."""
    delay: float = 0.0
    """The probability that a message is held back for `delay_range`."""
    delay_range: tuple[int, int] = (20, 400)
    partition_interval: int = 0
    """The time from the end of one partition to the next."""
    partition_range: tuple[int, int] = (50, 500)
    crash_interval: int = 0
    """The time from one crash to the next, in the whole cluster."""
    down_range: tuple[int, int] = (10, 300)
    torn: float = 0.0
    """The share of the crashes that fall within a step."""
    forge_interval: int = 0
    """The time from one message that Byzantine nodes forge to the next."""
    skew: float = 0.0
    """The most by which clocks run too fast or too slow, as a fraction."""
    swarm: bool = False
    """Whether each run draws its own mix of the faults."""
    pause_interval: int = 0
    """The time from one pause to the next. Nodes pause only in a spec with clocks."""
    pause_range: tuple[int, int] = (10, 500)
    """The duration of a pause.

    Some pauses ignore this range. They end close to a deadline of the node, such as the end of its
    lease, because the node behaves differently from then on.
    """
    jumps: bool = False
    """Whether time jumps ahead to timers that would otherwise not fire within the run."""

    def __post_init__(self) -> None:
        for name in ("loss", "duplication", "delay", "torn", "skew"):
            if not 0.0 <= getattr(self, name) < 1.0 + (name == "torn"):
                raise ValueError(f"`{name}` is not a probability")
        if self.loss + self.duplication + self.delay >= 1.0:
            raise ValueError("loss, duplication and delay leave no message untouched")
        for name in ("delay_range", "partition_range", "down_range", "pause_range"):
            low, high = getattr(self, name)
            if not 0 < low <= high:
                raise ValueError(f"`{name}` is not a range of positive times")
        intervals = self.partition_interval, self.crash_interval, self.forge_interval
        if min(*intervals, self.pause_interval) < 0:
            raise ValueError("an interval is negative")

    def without(self, *names: str) -> Faults:
        """Return the same faults with some turned off.

        `names` are those of the rates, or `partition`, `crash`, `forge` and `pause`.
        """
        changes: dict[str, Any] = {}
        for name in names:
            rate = f"{name}_interval" if name in ("partition", "crash", "forge", "pause") else name
            changes[rate] = 0
        return replace(self, **changes)


def weather(faults: Faults, random: Random) -> Faults:
    """Return the faults of one run: each rate is some factor away from that of `faults`.

    A fault may be off, rare or frequent, latencies short or long against the timers, nodes
    down for long or hardly at all, each for itself. Runs that differ in kind find more than
    runs that are all alike (Alex Groce and others, Swarm Testing, 2012): a mistake that needs
    many crashes and no losses is as near as any other.
    """

    def factor() -> float:
        return random.choice(FACTORS)

    rates = [faults.loss * factor(), faults.duplication * factor(), faults.delay * factor()]
    much = max(1.0, sum(rates) / MOST_TROUBLE)
    loss, duplication, delay = (rate / much for rate in rates)
    crashes, partitions = factor(), factor()
    low, high = faults.down_range
    brevity = random.choice(BREVITY)
    return replace(
        faults,
        latency=Latency(faults.latency.low, faults.latency.mean * random.choice(SLOWNESS)),
        loss=loss,
        duplication=duplication,
        delay=delay,
        crash_interval=_interval(faults.crash_interval, crashes),
        partition_interval=_interval(faults.partition_interval, partitions),
        down_range=(max(1, low // brevity), max(1, high // brevity)),
        forge_interval=_interval(faults.forge_interval, factor()),
        pause_interval=_interval(faults.pause_interval, factor()),
        swarm=False,
    )


def _interval(mean: int, factor: float) -> int:
    return max(1, int(mean / factor)) if mean and factor else 0


FACTORS: Final = (0.0, 0.25, 1.0, 1.0, 4.0, 16.0)
SLOWNESS: Final = (1, 2, 8, 24)
BREVITY: Final = (1, 3, 10)
MOST_TROUBLE: Final = 0.6

NO_FAULTS: Final = Faults()
"""Every message arrives, once; messages still overtake each other."""

DEFAULT_FAULTS: Final = Faults(
    loss=0.03,
    duplication=0.03,
    delay=0.03,
    partition_interval=2_000,
    crash_interval=400,
    torn=0.5,
    forge_interval=5,
    skew=0.1,
    swarm=True,
    pause_interval=300,
    jumps=True,
)
"""The simulator's usual faults. Each run draws its own mix of them."""

PRESETS: Final[Mapping[str, Faults]] = {"none": Faults(jumps=True), "default": DEFAULT_FAULTS}
"""The choices of `accordant simulate --faults`; every timer gets its turn in both."""
