"""A store's status, and one client's calls, in the text format of Prometheus."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import get_args

from prometheus_client import CollectorRegistry, generate_latest
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from accordant_runtime.sharded.health import State
from accordant_runtime.sharded.results import GroupStatus


@dataclass(eq=False)
class Metrics(Collector):
    """The `groups`, and the numbers of `calls` by group and outcome."""

    groups: Sequence[GroupStatus]
    calls: Mapping[tuple[str, str], int]

    def collect(self) -> Iterator[Metric]:
        """Yield the metrics, for a registry."""
        states = GaugeMetricFamily(
            "accordant_sharded_group_state",
            "1 for the state of a sharded store's group, and 0 for the other states.",
            labels=["group", "state"],
        )
        slots = GaugeMetricFamily(
            "accordant_sharded_group_slots", "Slots of a sharded store's group.", labels=["group"]
        )
        calls = CounterMetricFamily(
            "accordant_sharded_calls",
            "A client's calls to a sharded store's group. The outcome is answered or failed.",
            labels=["group", "outcome"],
        )
        for group in self.groups:
            slots.add_metric([group.name], group.slots)
            for state in get_args(State):
                states.add_metric([group.name, state], int(group.state == state))
        for labels, count in sorted(self.calls.items()):
            calls.add_metric(labels, count)
        yield from (states, slots, calls)

    def text(self) -> str:
        """Return what a scrape gets."""
        registry = CollectorRegistry()
        registry.register(self)
        return generate_latest(registry).decode()
