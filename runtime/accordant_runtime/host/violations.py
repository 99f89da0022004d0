"""Counts and logs the violations of a spec's bounds on timers and on messages."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from typing import Any, Final

from prometheus_client.core import CounterMetricFamily, Metric

_KINDS: Final = {
    "timer": ("timer lateness bound broken", "accordant_timer_violations", "Overdue timers."),
    "peer": ("message delay bound broken", "accordant_delay_violations", "Overdue probes."),
}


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
                _KINDS[self._label][0],
                **{self._label: which},
                reason=f"{reason}; the bound is {self.bound} ms",
                risk="properties that depend on clocks may not hold",
            )

    def collect(self) -> Iterator[Metric]:
        """Yield the counter, for a registry."""
        counter = CounterMetricFamily(*_KINDS[self._label][1:], labels=[self._label])
        for which, count in self.counts.items():
            counter.add_metric([which], count)
        yield counter
