"""Test bodies that run on the simulator and on processes alike."""

import asyncio
from typing import Any

import pytest
from accordant.pytest_plugin.fixtures import Runner
from accordant_runtime.cluster import ClusterFailure, Driver, NodeDown, SimulatedCluster
from accordant_runtime.host.application import RequestError

from tests.compiling import ROOT
from tests.host.modules import GENERATED
from tests.runtime.building import module_path

PAXOS = GENERATED / "paxos.py"
COMMIT = GENERATED / "two_phase_commit.py"
FORMS = ROOT / "tests" / "emit" / "specs" / "forms.accord"
SMALL = {"Proposer": 2, "Acceptor": 3, "Learner": 1}


@pytest.mark.slow
def test_paxos_decides_once(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        assert await cluster.request("p1", module.Propose("tea"))
        await cluster.until(lambda: cluster.outputs)
        await cluster.kill("a1")
        assert await cluster.request("p2", module.Propose("coffee"))
        while (await cluster.variables("p2"))["proposal"] is not None:
            await cluster.sleep(0.1)  # it rests when it hears of a decision
        assert {told.output for told in cluster.outputs} == {module.Decided("tea")}

    accordant(PAXOS, body, nodes=SMALL)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["causal_broadcast", "vector_clocks"])
def test_an_answer_waits_for_its_question(accordant: Runner, name: str) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module

        def delivered(node: str) -> list[object]:
            outputs: list[Any] = [told.output for told in cluster.outputs if told.node == node]
            return list(dict.fromkeys(output.value for output in outputs))

        await cluster.kill("n3")
        await cluster.request("n1", module.Broadcast("question"))
        await cluster.until(lambda: delivered("n2"))
        await cluster.kill("n1")
        await cluster.restart("n3")
        await cluster.request("n2", module.Broadcast("answer"))
        await cluster.sleep(0.5)
        assert delivered("n3") == []
        await cluster.restart("n1")
        await cluster.until(lambda: len(delivered("n3")) == 2)
        assert delivered("n3") == ["question", "answer"]

    accordant(GENERATED / f"{name}.py", body, nodes=3)


@pytest.mark.ci
def test_what_was_promised_survives(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.request("p1", module.Propose("tea"))
        await cluster.until(lambda: cluster.outputs)
        before = await cluster.variables("a2")
        assert before["accepted"] is not None
        await cluster.kill("a2")
        await cluster.kill("p2")
        with pytest.raises(NodeDown):
            await cluster.variables("a2")
        with pytest.raises(NodeDown):
            await cluster.request("p2", module.Propose("milk"))
        await cluster.restart("a2")
        assert await cluster.variables("a2") == before

    accordant(PAXOS, body, nodes={**SMALL, "Acceptor": 2})


@pytest.mark.ci
@pytest.mark.slow(only=["cluster"])
def test_a_partition_keeps_a_minority_from_deciding(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.partition([["p1", "a1"]])
        await cluster.request("p1", module.Propose("tea"))
        await cluster.sleep(0.5)
        assert not cluster.outputs
        await cluster.heal()
        await cluster.until(lambda: cluster.outputs)

    accordant(PAXOS, body, nodes=SMALL)


@pytest.mark.ci
def test_a_group_is_a_list(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        with pytest.raises(ClusterFailure, match=r"a group is a list of nodes: \['p1'\], not 'p1'"):
            await cluster.partition(["p1"])

    accordant(PAXOS, body, nodes=SMALL)


def finished(cluster: Driver) -> list[Any]:
    module: Any = cluster.module
    return [told.output for told in cluster.outputs if isinstance(told.output, module.Finished)]


@pytest.mark.slow(but=["simulator-False"])
@pytest.mark.parametrize("answer", [True, False])
def test_the_application_answers(accordant: Runner, answer: bool) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.answer("p2", "can_commit", answer)
        await cluster.request("c1", module.Begin("t1"))
        await cluster.until(lambda: len(finished(cluster)) == 3)
        assert {output.status.value for output in finished(cluster)} == {
            "Committed" if answer else "Aborted"
        }

    accordant(COMMIT, body, answers={"can_commit": True})


@pytest.mark.ci
def test_an_answer_is_a_value_or_its_encoding(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        await cluster.request("w1", module.Confirm("tea"))
        await cluster.answer("w1", "mood", module.Mood.CALM)
        await cluster.request("w1", module.Confirm("milk"))
        await cluster.until(lambda: len(cluster.outputs) == 2)
        felt = [module.Felt(module.Mood.TENSE), module.Felt(module.Mood.CALM)]
        assert [told.output for told in cluster.outputs] == felt
        with pytest.raises(RequestError, match="'Merry' is none of Calm, Tense"):
            await cluster.answer("w1", "mood", "Merry")
        with pytest.raises(RequestError, match="no question is called `mode`"):
            await cluster.answer("w1", "mode", "Calm")

    accordant(module_path(FORMS), body, nodes=1, answers={"mood": "Tense", "sure": True})


@pytest.mark.ci
def test_an_answer_to_no_question_is_refused(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        raise AssertionError("it has started")

    with pytest.raises(ClusterFailure, match="no question is called `can_comit`"):
        accordant(COMMIT, body, answers={"can_comit": True})


def test_equal_seeds_are_equal_runs() -> None:
    async def run(seed: int) -> tuple[int, int]:
        async with SimulatedCluster(PAXOS, seed=seed) as cluster:
            module: Any = cluster.module
            await cluster.request("p1", module.Propose("tea"))
            await cluster.request("p2", module.Propose("coffee"))
            await cluster.until(lambda: len(cluster.outputs) >= 3)
            return cluster.time, len(cluster.outputs)

    assert asyncio.run(run(1)) == asyncio.run(run(1))
    assert len({asyncio.run(run(seed)) for seed in range(5)}) > 1


def test_the_simulator_says_what_does_not_come() -> None:
    async def body() -> None:
        async with SimulatedCluster(COMMIT) as cluster:
            with pytest.raises(TimeoutError, match="after 2 s of virtual time"):
                await cluster.until(lambda: cluster.outputs, 2)
            module: Any = cluster.module
            await cluster.request("c1", module.Begin("t1"))
            with pytest.raises(ClusterFailure, match="no answer is configured"):
                await cluster.sleep(1)

    asyncio.run(body())


@pytest.mark.ci
@pytest.mark.slow(only=["cluster"])
def test_a_node_that_is_not_there(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        with pytest.raises(ClusterFailure, match="no node is called `p9`; there are: p1, p2, a1"):
            await cluster.request("p9", cluster.module.Propose("tea"))  # type: ignore[attr-defined]

    accordant(PAXOS, body, nodes=SMALL)


@pytest.mark.slow
def test_what_is_no_request(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        wrong = [
            ("n1", module.Put("k", None), "a NoneType is not a valid opaque value"),
            ("n1", module.Put("k", [print]), "cannot be a payload"),
            ("n1", module.Move("k", "n9"), "Invalid enum value 'n9'"),
            ("n1", module.Transfer("k", "tea", 1), "is not a request of"),
        ]
        for node, request, problem in wrong:
            with pytest.raises(RequestError, match=problem):
                await cluster.request(node, request)

    accordant(GENERATED / "shard_transfer.py", body, nodes=2)


@pytest.mark.ci
@pytest.mark.slow(only=["cluster"])
def test_who_never_takes_a_request(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        module: Any = cluster.module
        with pytest.raises(
            RequestError, match="Acceptor has no handler for Propose, which is handled by Proposer"
        ):
            await cluster.request("a1", module.Propose("tea"))
        assert await cluster.request("p1", module.Propose("tea"))
        assert not await cluster.request("p1", module.Propose("tea"))  # it proposes already

    accordant(PAXOS, body, nodes=SMALL)


@pytest.mark.ci
def test_a_failing_body_fails_the_test(accordant: Runner) -> None:
    async def body(cluster: Driver) -> None:
        raise AssertionError("on purpose")

    with pytest.raises(AssertionError, match="on purpose"):
        accordant(PAXOS, body, nodes=SMALL)
