"""Counts and logs the violations of a spec's bounds on timers and on messages."""

import time
from collections.abc import Iterable, Iterator
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, Metric

_EVENTS: Final = {"timer": "timer lateness bound broken", "peer": "message delay bound broken"}


class Violations:
    """The violations of a `bound` in milliseconds, by the `label` `timer` or `peer`."""

    def __init__(self, bound: int, label: str, known: Iterable[str], logger: Any) -> None:
        self.bound, self._label, self._logger = bound, label, logger
        self.counts = dict.fromkeys(known, 0)
        self._logged: dict[str, float] = {}

    def add(self, which: str, reason: str) -> None:
        """Count a violation, and log it unless there was an entry within the last minute."""
        self.counts = {**self.counts, which: self.counts.get(which, 0) + 1}  # read by a thread
        if (now := time.monotonic()) - self._logged.get(which, float("-inf")) >= 60:
            self._logged[which] = now
            self._logger.error(
                _EVENTS[self._label],
                **{self._label: which},
                reason=f"{reason}; the bound is {self.bound} ms",
                risk="properties that depend on clocks may not hold",
            )

    def collect(self) -> Iterator[Metric]:
        """Yield the counter, for a registry."""
        if self._label == "timer":
            counter = CounterMetricFamily(
                "accordant_timer_violations",
                "Timers that fired later than `timers late` allows.",
                labels=["timer"],
            )
        else:
            counter = CounterMetricFamily(
                "accordant_delay_violations",
                "Test messages to a peer that took longer than the spec's `messages within` "
                "allows.",
                labels=["peer"],
            )
        for which, count in self.counts.items():
            counter.add_metric([which], count)
        yield counter
