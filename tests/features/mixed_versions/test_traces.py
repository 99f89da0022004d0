"""Trace validation of clusters that change their versions or their members."""

import json
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.errors import UsageError
from accordant.frontend import compile_file
from accordant.pipeline.files.modules import module_of
from accordant_runtime import Observer, load_module, make_cluster, simulate
from accordant_runtime.codec import Codec
from accordant_runtime.contract import Effects, Module, NodeId, Role
from accordant_runtime.host.monitoring.trace import Trace
from accordant_runtime.simulation.mixed import inner_node, lower_step, mixture_of, version_of
from accordant_runtime.step import Crash, Deliver, Request, Restart, Step

from tests.features.mixed_versions import versions
from tests.features.mixed_versions.test_simulate import mixed_of
from tests.features.mixed_versions.versions import ORDERS, ORDERS_2, build, changed, on_fifo, write
from tests.runtime.tracing import write_traces

pytestmark = pytest.mark.ci


class Recorder(Observer):
    """Writes the traces that real nodes would write in a simulated run of mixed versions."""

    def __init__(self, directory: Path, monitor: Monitor) -> None:
        self.directory, self.monitor = directory, monitor
        self.traces: dict[NodeId, Trace] = {}
        self.lives: dict[NodeId, int] = {}

    def begin(self, module: Module, cluster: Any, code: Mapping[NodeId, Role]) -> None:
        self.monitor.begin(module, cluster, code)
        self.mixture: Any = mixture_of(module)
        self.due = set(code)

    def permits(self, step: Step) -> bool:
        return self.monitor.permits(step)

    def after(self, step: Step, code: Role, effects: Effects | None) -> bool:
        assert not self.monitor.after(step, code, effects)
        control = self.mixture.controls.get(type(step.request)) if type(step) is Request else None
        if isinstance(step, Crash | Restart) or control:
            self.due |= set() if control and control[1] == "stop" else {code.id}
            return False
        version = self.mixture.versions[version_of(code)]
        if code.id in self.due:
            self.start(version.module, inner_node(code))
        trace, own = self.traces[code.id], lower_step(code, step)
        if own is not None:
            trace.step(own, effects and [self.lowered(version, effect) for effect in effects])
        elif isinstance(step, Deliver):
            newest = self.mixture.versions[-1]
            message = Codec(newest.module).encode_message(newest.lower(step.message))
            sha256 = newest.module.SPEC_SHA256
            trace.discarded({"from": step.sender, "version": sha256, "message": message})
        trace.batch(0)
        trace.done(0)
        return False

    def start(self, module: Module, node: Any) -> None:
        self.due.remove(node.id)
        if node.id in self.traces:
            self.traces[node.id].close()
        self.lives[node.id] = self.lives.get(node.id, 0) + 1
        trace = self.traces[node.id] = Trace(self.directory / f"{node.id}.trace", module)
        trace.begin(node._cluster, node.id, node.role, node._constants, self.lives[node.id], 0)

    @staticmethod
    def lowered(version: Any, effect: Any) -> object:
        parts = [getattr(effect, name) for name in effect.__match_args__]
        own = [version.lower(part) or part for part in parts]
        return getattr(version.module, type(effect).__name__)(*own)

    def end(self) -> None:
        for trace in self.traces.values():
            trace.close()


def record(directory: Path, old: str, new: str, mode: str, seed: int) -> Mapping[str, int]:
    mixed = mixed_of(*write(directory, old, new), mode)
    recorder = Recorder(directory, Monitor(mixed.composed.model, check="end"))
    cluster = make_cluster(mixed.module)
    return simulate(mixed.module, cluster, seed, steps=120, observer=recorder).faults


def checked(directory: Path, **options: Any) -> Any:
    old, new = directory / "old.accord", directory / "new.accord"
    return accordant.check_trace(directory, spec=new, previous=old, **options)


@pytest.mark.slow(but=["orders-never"])
@pytest.mark.parametrize("properties", ["never", 1])
@pytest.mark.parametrize(
    ("old", "new", "mode"),
    [
        pytest.param(ORDERS, ORDERS_2, "rollback", id="orders"),
        pytest.param(ORDERS, ORDERS_2, "stop", id="stop"),
        pytest.param(on_fifo(ORDERS), on_fifo(ORDERS_2), "rollback", id="fifo"),
        pytest.param(versions.SHAPES, versions.SHAPES_2, "rolling", id="shapes"),
    ],
)
def test_mixed_traces_conform(
    tmp_path: Path, old: str, new: str, mode: str, properties: object
) -> None:
    faults = record(tmp_path, old, new, mode, 1)
    result = checked(tmp_path, properties=properties)
    assert result.status == "conforms", str(result)
    assert result.data["upgrades"] == faults["upgrades"] > 0


def rewrite(path: Path, change: Callable[[dict[str, Any]], object]) -> None:
    lines = [json.loads(line) for line in path.read_text().splitlines()]
    for line in lines:
        change(line)
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))


def test_a_message_that_was_converted_wrongly_deviates(tmp_path: Path) -> None:
    record(tmp_path, ORDERS, ORDERS_2, "rolling", 1)

    def other_order(line: dict[str, Any]) -> None:
        if len(fields := line.get("step", {}).get("message", {}).get("Ship", ())) == 2:
            fields[0] = "another"

    rewrite(tmp_path / "w1.trace", other_order)
    result = checked(tmp_path)
    assert (result.status, result.data["kind"]) == ("deviates", "causality")


def test_every_version_must_be_named(tmp_path: Path) -> None:
    record(tmp_path, ORDERS, ORDERS_2, "rolling", 1)
    with pytest.raises(UsageError, match="--from"):
        accordant.check_trace(tmp_path, spec=tmp_path / "new.accord")
    (tmp_path / "old.accord").write_text(ORDERS.replace(" and order not in done", ""))
    with pytest.raises(UsageError, match="none of those given"):
        checked(tmp_path)


GOSSIP = """\
protocol Gossip
opaque News
request Tell(news: News)
message Rumor(news: News)
role Peer:
    durable heard: set News
    on request Tell(news): broadcast Rumor(news) to Peer
    on Rumor(news): heard += news
safety sourced: forall p: Peer, n: News: n in p.heard implies sent Rumor(n)
"""


def gossip(directory: Path, told: Mapping[str, list[str]], heard: str = "c") -> Any:
    """Check a run in which `a` broadcasts before and after `c` and the silent `d` join."""
    module: Any = load_module(build(directory, GOSSIP, GOSSIP + "request Unused\n")[0])
    early, late = ("b", "a"), ("a", "b", "c", "d")
    traces = {id: Trace(directory / f"{id}.trace", module) for id in "abc"}
    for id, trace in traces.items():
        trace.begin(module.Cluster(late if id == "c" else early), id, "Peer", {}, 1, 0)
    for news, receivers in told.items():
        sends = [module.Send(receiver, module.Rumor(news)) for receiver in receivers]
        traces["a"].step(Request("a", module.Tell_(news)), sends)
        traces["a"]._add({"members": {"Peer": late}})
    write = module.Persist((module.Write("heard", ("late",), True),))
    traces["c"].step(Deliver("c", "a", module.Rumor("late" if heard == "c" else heard)), [write])
    for trace in traces.values():
        trace.batch(1)
        trace.done(1)
        trace.close(1)
    return accordant.check_trace(directory, spec=directory / "old.accord", properties=1)


def test_many_nodes_may_have_joined(tmp_path: Path) -> None:
    spec = tmp_path / "gossip.accord"
    counted = "    on Rumor(news) from p:\n        seen += p\n"
    counted += "        if seen includes Majority of group: heard += news\n"
    text = changed(
        GOSSIP,
        (
            "role Peer:",
            "quorum Majority of Peer: 2 * size > total\nconst group: set Peer\nrole Peer:",
        ),
        ("    on request", "    seen: set Peer\n    on request"),
        ("    on Rumor(news): heard += news\n", counted),
    )
    spec.write_text(text)
    module = module_of(compile_file(spec).protocol)
    cluster = make_cluster(module, {"Peer": 24}, {"group": frozenset({"p1"})})
    run = simulate(module, cluster, 1, steps=60, record=True)
    write_traces(tmp_path, module, cluster, run.records)
    assert accordant.check_trace(tmp_path, spec=spec).status == "conforms"


def test_a_broadcast_reaches_the_members_that_its_sender_knows(tmp_path: Path) -> None:
    result = gossip(tmp_path, {"early": ["b", "a"], "late": ["a", "b", "c", "d"]})
    assert (result.status, result.steps) == ("conforms", 3)


def test_a_broadcast_may_not_skip_a_known_member(tmp_path: Path) -> None:
    result = gossip(tmp_path, {"early": ["b", "a"], "late": ["a", "b", "c"]})
    assert result.status == "deviates"
    assert "not sent to d" in result.detail


@pytest.mark.slow
def test_a_joiner_cannot_receive_what_was_broadcast_before_it(tmp_path: Path) -> None:
    result = gossip(tmp_path, {"early": ["b", "a"], "late": ["a", "b", "c", "d"]}, "early")
    assert (result.status, result.data["kind"]) == ("deviates", "causality")


def test_nobody_can_join_a_recording_that_has_a_version_with_fixed_members(tmp_path: Path) -> None:
    fixed = changed(
        GOSSIP,
        ("role Peer:", "quorum Most of Peer: 2 * size > total\nrole Peer:\n    seen: set Peer"),
        ("on Rumor(news):", "on Rumor(news) when seen includes Most:"),
    )
    modules: Any = map(load_module, build(tmp_path, fixed, GOSSIP))
    for incarnation, (module, members) in enumerate(zip(modules, ("a", "ab"), strict=True), 1):
        trace = Trace(tmp_path / "a.trace", module)
        trace.begin(module.Cluster(tuple(members)), "a", "Peer", {}, incarnation, 0)
        trace.close(0)
    with pytest.raises(UsageError, match="b joined later, but this version has a fixed set"):
        checked(tmp_path)
