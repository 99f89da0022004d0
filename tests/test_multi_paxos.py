"""Multi-Paxos forgets decided slots, its learners catch up, and its released data still opens."""

import asyncio
from dataclasses import replace
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.load import load

from benchmarks.streams import GENERATED, STREAMS, Run

NEW: Any = load(GENERATED / "multi_paxos.py")
PREVIOUS = GENERATED.parent / "specs/previous/multi_paxos_1.accord"
THREE_LEARNERS = replace(STREAMS["multi_paxos"], sizes={"Proposer": 1, "Learner": 3})


class Partitioned(Run):
    """Loses the messages to and from the nodes that are `cut` off."""

    cut: frozenset[str] = frozenset()

    def send(self, node: str, effect: Any) -> None:
        if self.cut.isdisjoint((node, effect.receiver)):
            super().send(node, effect)

    def wait(self, milliseconds: int) -> None:
        end = self.now + milliseconds
        while self.now < end:
            self.advance()


@pytest.mark.ci
def test_a_new_leader_has_no_work_for_decided_slots() -> None:
    run = Partitioned(NEW, THREE_LEARNERS)
    run.serve(500)
    run.wait(500)
    assert [run.nodes[name].votes for name in run.cluster.acceptor] == [set()] * 3
    assert [run.nodes[name].votes for name in run.cluster.learner] == [{}] * 3
    steps = run.steps
    run.recovery()
    assert run.steps - steps < 100
    assert run.nodes["p1"].next == 501


def test_acceptors_forget_only_what_half_of_the_learners_have() -> None:
    run = Partitioned(NEW, THREE_LEARNERS)
    run.cut = frozenset({"l2", "l3"})
    run.serve(50)
    run.wait(500)
    assert (run.nodes["a1"].base, len(run.nodes["a1"].votes)) == (0, 50)
    run.cut = frozenset({"l1", "l3"})  # the only learner that has the log is gone
    run.recovery()
    run.wait(500)
    assert len(run.nodes["l2"].decided) == 51
    assert run.nodes["l1"].decided.items() <= run.nodes["l2"].decided.items()


@pytest.mark.ci
def test_a_learner_gets_forgotten_slots_from_the_others() -> None:
    run = Partitioned(NEW, THREE_LEARNERS)
    for cut in ({"l3"}, set(), {"l3"}, set(), {"l3"}):
        run.cut = frozenset(cut)
        run.serve(40)
    run.wait(500)
    assert run.nodes["a1"].base == 200
    run.cut = frozenset()
    run.wait(600)
    assert run.nodes["l3"].decided == run.nodes["l1"].decided
    assert run.nodes["l3"].first == 200


@pytest.mark.slow
@pytest.mark.parametrize("rolling", [True, False], ids=["rolling", "restarted"])
def test_a_cluster_of_the_previous_version_keeps_its_log(tmp_path: Path, rolling: bool) -> None:
    old: Any = load(accordant.build(PREVIOUS, output=tmp_path, unproved=True).path)
    options: dict[str, Any] = {
        "data": tmp_path / "cluster",
        "constants": {"Proposer": {"noop": "nothing"}},
    }
    sizes = {"Proposer": 1, "Acceptor": 3, "Learner": 2}

    async def decide(cluster: Cluster, commands: list[str]) -> None:
        module: Any = cluster.module
        await cluster.connected()
        await cluster.request("p1", module.Lead())
        async with asyncio.timeout(60):
            for command in commands:
                while not await cluster.request("p1", module.Submit(command)):
                    await cluster.sleep(0.05)
        await cluster.until(lambda: set(commands) <= {t.output.command for t in cluster.outputs})

    async def carry_on(cluster: Cluster) -> None:
        await decide(cluster, ["new"])
        assert NEW.Decided(20, "new") in [told.output for told in cluster.outputs]
        async with asyncio.timeout(60):
            while (await cluster.variables("a1"))["base"] < 21:
                await cluster.sleep(0.05)
        assert not (await cluster.variables("a1"))["votes"]
        assert len((await cluster.variables("l2"))["decided"]) == 21

    async def run() -> None:
        async with Cluster(old, sizes, **options) as cluster:
            await decide(cluster, [f"old {number}" for number in range(20)])
            if rolling:
                await cluster.upgrade(NEW)
                await carry_on(cluster)
                return
        async with Cluster(NEW, sizes, **options) as cluster:
            await carry_on(cluster)

    asyncio.run(run())
