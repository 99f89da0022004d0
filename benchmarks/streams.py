"""The bundled protocols that serve a stream of requests, after N requests and after 10 N.

    python -m benchmarks.streams [--size 2000] [NAME…]

All nodes run in this process, in virtual time: a message takes a millisecond and is never lost.
CPU time covers the steps and the encoding of messages and writes, but no sockets or syncs. Bytes
are those sent and written. Recovery is the CPU time from opening the store of the node that takes
the requests to the next answer. Exit code 1 if the bytes per request grow by half.
"""

import argparse
import gc
import heapq
import random
import sys
import tempfile
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

from accordant_runtime.contract import Module, clock_drift, pausing
from accordant_runtime.effects import carrier
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.storage.store import Identity, SqliteStore
from accordant_runtime.storage.values import ValueCodec
from accordant_runtime.wire.messages import MessageCodec

GENERATED = Path(__file__).parents[1] / "generated"
LIMIT, ROUNDS, SNAPSHOT_EVERY, PATIENCE = 1.5, 5, 200, 60_000
ANSWERS = {"can_commit": True, "compute": "data"}
REFUSALS = ("Refused", "Elsewhere")


@dataclass(frozen=True)
class Stream:
    """How to load a protocol.

    `request` makes a request for a node of `role`, from the module, the node and a new item. The
    output `answer` ends it, at the node `at` if that is given. `key` is the field with the item;
    without one, an answer ends the oldest request. `wake` makes a request after each start.
    With `repeat`, a request is made again every so many milliseconds until it is answered.
    """

    role: str
    request: Callable[[Any, Any, str], Any]
    answer: str
    key: str | None = None
    at: str | None = None
    in_flight: int = 16
    repeat: int = 0
    wake: Callable[[Any], Any] | None = None
    sizes: Mapping[str, int] = field(default_factory=dict)
    constants: Mapping[str, Any] = field(default_factory=dict)


def _plain(name: str) -> Callable[[Any, Any, str], Any]:
    return lambda module, _node, item: module.REQUESTS[name](item)


def _join_or_leave(module: Any, directory: Any, _item: str) -> Any:
    point = module.Point(2)
    return module.Leave(point) if point in directory.ring else module.Join(point)


def _add_or_remove(module: Any, node: Any, _item: str) -> Any:
    outside = sorted(set(node.cluster.node) - node.config)
    return module.Add(outside[0]) if outside else module.Remove(max(node.config - {node.id}))


STREAMS = {
    "multi_paxos": Stream(
        "Proposer",
        _plain("Submit"),
        "Decided",
        "command",
        wake=lambda module: module.Lead(),
        sizes={"Proposer": 1, "Learner": 1},
        constants={"noop": "nothing"},
    ),
    "raft": Stream("Server", _plain("Submit"), "Applied", "command"),
    "viewstamped_replication": Stream("Replica", _plain("Submit"), "Executed", "command"),
    "logless_reconfiguration": Stream("Node", _add_or_remove, "Committed", in_flight=1),
    "two_phase_commit": Stream("Coordinator", _plain("Begin"), "Decided", "transaction"),
    "three_phase_commit": Stream("Coordinator", _plain("Begin"), "Decided", "transaction"),
    "primary_backup": Stream("Server", _plain("Store"), "Stored"),
    "linearizable_register": Stream(
        "Client", _plain("Write"), "Written", in_flight=1, sizes={"Client": 1}
    ),
    "chain_replication": Stream("Replica", _plain("Update"), "Stored"),
    "timed_lease": Stream(
        "Client", lambda m, _node, _item: m.Acquire(), "Held", in_flight=1, sizes={"Client": 1}
    ),
    "lineage": Stream("Driver", _plain("Collect"), "Collected", "partition", repeat=100),
    "shard_transfer": Stream(
        "Node", lambda m, _node, item: m.Put(item[-2:], item), "Stored", "value"
    ),
    "consistent_hashing": Stream(
        "Directory", _join_or_leave, "Moved", in_flight=1, wake=lambda m: m.Join(m.Point(1))
    ),
    "causal_broadcast": Stream("Node", _plain("Broadcast"), "Deliver", "value", "n2"),
    "vector_clocks": Stream("Node", _plain("Broadcast"), "Deliver", "value", "n2"),
    "money_transfer": Stream(
        "Branch",
        lambda m, _node, _item: m.Transfer("b2", 1),
        "Balance",
        at="b2",
        wake=lambda module: module.Deposit(10**9),
    ),
    "pn_counter": Stream("Replica", lambda m, _node, _item: m.Add(1), "Value", at="r2"),
    "safra": Stream("Worker", lambda m, _node, _item: m.Delegate("w2"), "Woken"),
}


class Run:
    """A cluster under load. It is the `World` of its nodes' effects."""

    def __init__(self, module: Module, stream: Stream) -> None:
        self.module, self.stream = module, stream
        self.cluster = make_cluster(module, stream.sizes)
        self.roles = {
            name: role
            for role in module.ROLES
            for name in getattr(self.cluster, module.CLUSTER_FIELDS[role])
        }
        self.wire, self.values = MessageCodec(module, self.roles), ValueCodec(module)
        self.carry_out = carrier(module, self)
        self.random, self.numbers = random.Random(0), count()
        self.now = self.bytes = self.steps = 0
        self.events: list[tuple[int, int, str, str, tuple[Any, ...]]] = []
        self.timers: dict[tuple[str, Any], int] = {}  # the number of the event that fires each
        self.rows: dict[str, dict[Any, Any]] = {name: {} for name in self.roles}
        self.open: dict[str, None] = {}
        self.servers = [name for name, role in self.roles.items() if role == stream.role]
        self.nodes = {name: self.new(name, []) for name in self.roles}
        for name in self.roles:
            self.step(name, "start")
        self.wake()
        while self.events and self.now < 2000:  # for elections and views
            self.advance()

    def new(self, name: str, rows: list[Any]) -> Any:
        """Return a node with the durable state `rows`."""
        constants = self.stream.constants if name in self.servers else {}
        return self.module.ROLES[self.roles[name]](name, self.cluster, rows, **constants)

    def wake(self) -> None:
        """Make the request that follows a start."""
        if self.stream.wake is not None:
            self.step(self.servers[0], "request", self.stream.wake(self.module))

    def step(self, name: str, method: str, *arguments: Any) -> bool:
        """Take a step; return whether it was neither ignored nor a refusal."""
        clock = {} if clock_drift(self.module) is None else {"now": self.now}
        effects = getattr(self.nodes[name], method)(*arguments, ANSWERS, **clock)
        self.steps += 1
        self.carry_out(name, effects or ())
        return effects is not None and not any(
            type(getattr(effect, "output", None)).__name__ in REFUSALS for effect in effects
        )

    def later(self, delay: int, name: str, method: str, *arguments: Any) -> int:
        """Schedule a step; return its number."""
        number = next(self.numbers)
        heapq.heappush(self.events, (self.now + delay, number, name, method, arguments))
        return number

    def advance(self) -> None:
        """Take the next scheduled step."""
        self.now, number, name, method, arguments = heapq.heappop(self.events)
        if method == "timeout":
            if self.timers.get((name, arguments[0])) != number:
                return
            del self.timers[name, arguments[0]]
        elif method == "repeat":
            if arguments[0] not in self.open:
                return
            self.later(self.stream.repeat, name, method, *arguments)
            method, arguments = "request", arguments[1:]
        self.step(name, method, *arguments)

    def persist(self, node: str, effect: Any) -> None:
        """Keep the last write to each place."""
        for write in effect.writes:
            self.bytes += self.size(write)
            if write.initial:
                self.rows[node].pop((write.variable, write.keys), None)
            else:
                self.rows[node][write.variable, write.keys] = write

    def size(self, write: Any) -> int:
        """Return the bytes of a write's keys and value."""
        return len(self.values.encode(write.keys)) + len(self.values.encode(write.value))

    def send(self, node: str, effect: Any) -> None:
        """Encode a message, and deliver it in a millisecond."""
        frame = self.wire.encode(effect.message)
        self.bytes += len(frame) if isinstance(frame, bytes) else frame.size
        self.later(1, effect.receiver, "deliver", effect.message, node)

    def tell(self, node: str, effect: Any) -> None:
        """End the request that an output answers. Take snapshots where the protocol asks."""
        stream, output = self.stream, effect.output
        if type(output).__name__ != stream.answer or stream.at not in (None, node):
            return
        item = getattr(output, stream.key) if stream.key else next(iter(self.open), "")
        self.open.pop(item, None)
        if "Keep" in self.module.REQUESTS and output.index % SNAPSHOT_EVERY == 0:
            self.later(0, node, "request", self.module.REQUESTS["Keep"](output.index, "state"))

    def arm(self, node: str, effect: Any) -> None:
        """Start a timer."""
        if not (effect.if_idle and (node, effect.timer) in self.timers):
            delay = self.random.randint(effect.low, effect.high)
            self.timers[node, effect.timer] = self.later(delay, node, "timeout", effect.timer)

    def disarm(self, node: str, effect: Any) -> None:
        """Stop a timer."""
        self.timers.pop((node, effect.timer), None)

    def submit(self) -> bool:
        """Offer a request to each node until one takes it; that node is asked first next time."""
        item = f"item-{next(self.numbers):010}"
        self.open[item] = None
        for name in self.servers:
            if "Close" in self.module.REQUESTS:  # a partition is computed once it is closed
                self.step(name, "request", self.module.REQUESTS["Close"](item))
            request = self.stream.request(self.module, self.nodes[name], item)
            if self.step(name, "request", request):
                if self.stream.repeat:
                    self.later(self.stream.repeat, name, "repeat", item, request)
                self.servers.sort(key=name.__ne__)
                return True
        self.open.pop(item, None)
        return False

    def serve(self, many: int) -> None:
        """Make `many` requests, and run until all are answered."""
        deadline = self.now + PATIENCE
        while many or self.open:
            if many and len(self.open) < self.stream.in_flight and self.submit():
                many, deadline = many - 1, self.now + PATIENCE
            elif not self.events or self.now > deadline:
                raise RuntimeError(f"{self.module.PROTOCOL} has stopped answering")
            else:
                self.advance()
            while self.events and self.events[0][0] <= self.now:
                self.advance()

    def stored(self) -> int:
        """Return the bytes of all nodes' durable state."""
        return sum(self.size(write) for rows in self.rows.values() for write in rows.values())

    def recovery(self) -> float | None:
        """Restart the node that takes the requests; return the CPU seconds until one is served.

        None if it is crash-stop, and must not be restarted.
        """
        name, module = self.servers[0], self.module
        if self.stream.role in module.GIVEN_UP:
            return None
        identity = Identity(module.PROTOCOL, module.SPEC_SHA256, name, self.stream.role, "{}")
        with tempfile.TemporaryDirectory() as folder:
            store = SqliteStore(Path(folder), module, identity)
            store.commit(self.rows[name].values(), 1)
            store.close()
            start = time.process_time()
            store = SqliteStore(Path(folder), module, identity)
            self.nodes[name] = self.new(name, store.load())
            store.close()
        if self.stream.role not in pausing(module):
            self.timers = {key: number for key, number in self.timers.items() if key[0] != name}
            self.step(name, "recover")
        self.wake()
        self.serve(1)
        return time.process_time() - start


class Figures(NamedTuple):
    """Seconds and bytes per request, seconds of a recovery, and stored bytes."""

    cpu: float
    bytes: float
    recovery: float | None
    stored: int


def measure(module: Module, stream: Stream, size: int) -> tuple[Figures, Figures]:
    """Return the figures after `size` requests and after ten times as many.

    The two clusters take turns, so that changes in machine speed affect both alike.
    """
    runs, many = (Run(module, stream), Run(module, stream)), max(1, size // 10)
    for run, history in zip(runs, (size, 10 * size), strict=True):
        run.serve(history)
        run.bytes = 0
    stored, seconds = [run.stored() for run in runs], [0.0, 0.0]
    for _ in range(ROUNDS):
        for index, run in enumerate(runs):
            start = time.process_time()
            run.serve(many)
            seconds[index] += time.process_time() - start
    small, large = (
        Figures(cpu / (ROUNDS * many), run.bytes / (ROUNDS * many), run.recovery(), kept)
        for run, cpu, kept in zip(runs, seconds, stored, strict=True)
    )
    return small, large


def main() -> int:
    """Print a table row for each protocol."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME")
    parser.add_argument("--size", type=int, default=2000)
    options, grown = parser.parse_args(), False
    if unknown := set(options.names) - set(STREAMS):
        parser.error(f"no stream for {min(unknown)}; there are: {', '.join(STREAMS)}")
    print("| protocol | CPU per request, µs | bytes per request | recovery, ms | stored, kB |")
    print("| --- | --- | --- | --- | --- |")
    gc.disable()  # a full collection would land in one cluster's turn
    for name in options.names or STREAMS:
        small, large = measure(load(GENERATED / f"{name}.py"), STREAMS[name], options.size)
        scaled = zip(small, large, (1e6, 1, 1e3, 1e-3), strict=True)
        cells = (
            "no restart" if a is None or b is None else f"{a * scale:,.0f} → {b * scale:,.0f}"
            for a, b, scale in scaled
        )
        print(f"| `{name}` | {' | '.join(cells)} |", flush=True)
        grown |= large.bytes > LIMIT * small.bytes
        gc.collect()
    return int(grown)


if __name__ == "__main__":
    sys.exit(main())
