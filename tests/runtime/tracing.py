"""Traces of nodes made from runs of the simulator, as the nodes would have written them."""

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any

from accordant_runtime.contract import Module, NodeId, clock_drift
from accordant_runtime.host.monitoring.trace import Trace
from accordant_runtime.membership import nodes
from accordant_runtime.simulation.record import Record, Taken
from accordant_runtime.step import Crash, Forge, Restart, Tick


def write_traces(
    directory: Path,
    module: Module,
    cluster: Any,
    records: Iterable[Record],
    constants: Mapping[NodeId, Mapping[str, object]] | None = None,
    batch: int = 1,
) -> dict[NodeId, Path]:
    """Write a trace for each node into `directory`; `batch` steps are committed together."""
    roles = nodes(module, cluster)
    paths = {node: directory / f"{node}.trace" for node in roles}
    traces = {node: Trace(path, module) for node, path in paths.items()}
    readings, time = dict.fromkeys(roles, 0), 0
    for node, trace in traces.items() if clock_drift(module) else ():
        trace._times = lambda node=node: {"time": 10**18 + 1000 * time, "clock": readings[node]}
    commits = dict.fromkeys(roles, 0)
    lives = dict.fromkeys(roles, 1)
    open_ = dict.fromkeys(roles, 0)
    down: set[NodeId] = set()

    def begin(node: NodeId) -> None:
        given = (constants or {}).get(node, {})
        traces[node].begin(cluster, node, roles[node], given, lives[node], commits[node])

    def commit(node: NodeId) -> None:
        if open_[node]:
            commits[node] += 1
            traces[node].batch(commits[node])
            traces[node].done(commits[node])
            open_[node] = 0

    for node in roles:
        begin(node)
    for record in records:
        if not isinstance(record, Taken) or isinstance(record.step, Forge):
            continue
        step, time = record.step, record.time
        if isinstance(step, Tick):
            readings.update(step.clocks)
        elif isinstance(step, Crash):
            commit(step.node)
            down.add(step.node)
        elif isinstance(step, Restart):
            lives[step.node] += 1
            down.discard(step.node)
            begin(step.node)
        else:
            traces[step.node].step(step, record.effects)
            open_[step.node] += 1
            if open_[step.node] >= batch:
                commit(step.node)
    for node, trace in traces.items():
        commit(node)
        trace.close(None if node in down else commits[node])
    return paths
