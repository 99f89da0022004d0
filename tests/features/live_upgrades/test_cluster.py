"""Upgrades of local clusters, from Python and from the command line."""

import asyncio
import json
import shutil
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant.pipeline.audit.stored_state import StoredStateCheck
from accordant_runtime.cluster.cluster import Cluster
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.upgrade_data import UpgradeOptions
from accordant_runtime.host.application import RequestError

from tests.features.live_upgrades.versions import LEDGER_2, ORDERS, build, edited

pytestmark = pytest.mark.ci


def events(cluster: Cluster, node: str) -> list[str]:
    lines = cluster.process(node).log.read_text().splitlines()
    return [json.loads(line)["event"] for line in lines if line.startswith("{")]


async def numbers(cluster: Cluster, node: str) -> int:
    await cluster.delivered()
    return len((await cluster.variables(node))["log"])


class Interrupted(Exception):
    pass


@pytest.mark.slow
def test_a_rolling_upgrade_is_resumed_and_rolled_back(ledger: Any, tmp_path: Path) -> None:
    old, new = ledger.old, ledger.new

    async def run() -> None:
        async with Cluster(old, 3, data=tmp_path) as cluster:

            @asynccontextmanager
            async def turn(nodes: Sequence[str]) -> AsyncIterator[None]:
                assert all(status.process == "up" for status in await cluster.status())
                if list(nodes) == ["n2"]:
                    raise Interrupted
                yield

            await cluster.request("n1", old.Put("n3", 1, "a"))
            with pytest.raises(Interrupted):
                await cluster.upgrade(new, turn=turn)
            await cluster.request("n1", new.Heavy("n3", 2, "b"))
            await cluster.request("n2", new.Put("n3", 3, "c"))
            await cluster.request("n1", old.Put("n3", 4, "d"))
            with pytest.raises(RequestError, match="earlier version"):
                await cluster.request("n2", new.Mark("n1"))
            assert await numbers(cluster, "n3") == 4
            assert new.Got(new.Entry(2, new.Kind.PLAIN, 1)) in [t.output for t in cluster.outputs]
            await cluster.kill("n3")
            assert await cluster.upgrade(new) == ["n2 upgraded", "n3 upgraded"]
            assert cluster.process("n3").state == "down"
            assert await cluster.upgrade(new) == ["all nodes run this version already"]
            await cluster.restart("n3")
            await cluster.request("n2", new.Heavy("n3", 5, "e"))
            assert len(await cluster.roll_back(old)) == 3
            assert cluster.module is old
            assert await numbers(cluster, "n3") == 5
            assert [e for e in events(cluster, "n1") if e in ("migrated", "rolled back")] == [
                "migrated",
                "rolled back",
            ]

    asyncio.run(run())


def test_a_full_stop_with_a_new_constant_and_an_old_backup(ledger: Any, tmp_path: Path) -> None:
    text = edited(LEDGER_2, ("set Node default Node", "set Node"))
    new = build(ledger.directory, "needy", text, "old", proved="stop")

    async def run() -> None:
        async with Cluster(ledger.old, 2, data=tmp_path / "cluster") as cluster:
            await cluster.request("n1", ledger.old.Keep(1, "one"))
            await cluster.back_up(tmp_path / "backup")
            with pytest.raises(ClusterFailure, match="`founders` needs a value"):
                await cluster.upgrade(new)
            with pytest.raises(ClusterFailure, match="cannot change existing constants"):
                await cluster.upgrade(new, UpgradeOptions(shared={"founders": [], "limit": 6}))
            cluster.events.clear()
            await cluster.upgrade(new, UpgradeOptions(shared={"founders": ["n2"]}))
            states = [h.text.split()[-1] for h in cluster.events]
            assert states.index("starting") > max(i for i, s in enumerate(states) if s == "down")
            await cluster.request("n1", new.Keep(2, "two"))
            with pytest.raises(ClusterFailure, match="not proved safe"):
                await cluster.roll_back(ledger.old)
            await cluster.restore(tmp_path / "backup")
            await cluster.connected()
            found = await cluster.variables("n1")
            assert (found["known"], len(found["values"])) == (["n2"], 1)

    asyncio.run(run())


def test_a_module_that_is_rebuilt_in_place_needs_the_command(ledger: Any, tmp_path: Path) -> None:
    path = Path(shutil.copy(ledger.old.__file__, tmp_path / "ledger.py"))

    async def run() -> None:
        async with Cluster(path, 2, data=tmp_path / "cluster") as cluster:
            shutil.copy(ledger.new.__file__, path)
            with pytest.raises(ClusterFailure, match="accordant cluster upgrade"):
                await cluster.restart("n2")
            cluster.deaths.clear()
            assert await cluster.upgrade(path) == ["n1 upgraded", "n2 upgraded"]
            await cluster.restart("n2")
            await cluster.connected()

    asyncio.run(run())


CHECKED = edited(
    ORDERS,
    (
        "safety nothing_is_lost:",
        "invariant one_order: forall s: Shop, a: Order, b: Order:\n"
        "    a in s.done and b in s.done implies a = b\n"
        "invariant handled: forall s: Shop, w: Warehouse, o: Order:\n"
        "    o in s.done implies o in w.handled\n"
        "invariant unhandled: forall s: Shop, w: Warehouse, o: Order:\n"
        "    o in w.handled implies o in s.done\n"
        "safety nothing_is_lost:",
    ),
    ("100 to 200", "100 to 200\n    durable extra: bool"),
)
"""Of its new claims, one fails on s1 alone, one holds, and one fails only across nodes."""


def test_the_override_checks_the_stored_state(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    old = build(tmp_path, "old", ORDERS)
    new = build(tmp_path, "new", CHECKED, "old", proved=None)
    data = tmp_path / "cluster"

    async def run() -> None:
        async with Cluster(old, 2, data=data) as cluster:
            for order in ("a", "b"):
                await cluster.request("s1", old.Place(order))
            await cluster.until(
                lambda: sum(type(t.output) is old.Done for t in cluster.outputs) == 2
            )
            with pytest.raises(ClusterFailure, match="--unproved-upgrade"):
                await cluster.upgrade(new)
            check = StoredStateCheck(new, Path(new.__file__))
            with pytest.raises(ClusterFailure, match="violates one_order, unhandled, so"):
                await cluster.upgrade(new, UpgradeOptions(unproved=True, check=check))
            assert cluster.module is old
            assert await cluster.request("s2", old.Place("a"))
            await cluster.until(
                lambda: sum(type(t.output) is old.Done for t in cluster.outputs) >= 3
            )

    asyncio.run(run())

    def command(*words: str) -> tuple[int, str]:
        code = main(list(words))
        captured = capsys.readouterr()
        return code, captured.out + captured.err

    node = ["node", new.__file__, "--id", "s1", "--cluster", str(data / "cluster.toml")]
    node += ["--data", str(data / "nodes/s1/data")]
    code, text = command(*node, "--unproved-upgrade")
    assert (code, "of s1 violates one_order, so" in text) == (2, True)
    upgrade = ["cluster", "upgrade", new.__file__, "--data", str(data), "--unproved-upgrade"]
    assert command(*upgrade, "--accept-violation", "one_order")[0] == 2
    code, text = command(*upgrade, "--accept-violation=one_order", "--accept-violation=unhandled")
    assert code == 0
    assert "3 of 4 properties" in text
    assert "accepted as violated: one_order, unhandled" in (data / "nodes/w1/log").read_text()
    assert command(*node, "--rollback")[0] == 2
    assert command(*node, "--rollback", "--unproved-upgrade")[0] == 0
    back = ["cluster", "rollback", old.__file__, "--data", str(data), "--unproved-upgrade"]
    assert command(*back)[0] == 2
    assert command(*back, "--from", new.__file__) == (
        0,
        "s1 has nothing to roll back\ns2 rolled back\nw1 rolled back\n",
    )


@pytest.mark.slow
@pytest.mark.parametrize("version", ["new", "stop"])
def test_torture_upgrades_during_the_run(
    ledger: Any, version: str, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    new = getattr(ledger, version).__file__
    words = ["torture", ledger.old.__file__, "--upgrade", new, "--data", str(tmp_path)]
    code = main([*words, "--seconds", "12", "--rate", "40", "--json"])
    result = json.loads(capsys.readouterr().out)
    assert (result["trace"], result["faults"]["upgrade"], code) == ("conforms", 1, 0)


@pytest.mark.slow
def test_a_cluster_whose_members_have_changed(tmp_path: Path) -> None:
    old = build(tmp_path, "old", ORDERS)
    text = edited(ORDERS, ("100 to 200", "100 to 200\n    durable extra: bool"))
    new = build(tmp_path, "new", text, "old", rollback=True)

    async def run() -> None:
        async with Cluster(old, 2, data=tmp_path / "cluster") as cluster:
            joined = await cluster.replace("s1")
            await cluster.request(joined, old.Place("a"))
            assert len(await cluster.upgrade(new)) == 3
            last = await cluster.add("Shop")
            assert len(await cluster.roll_back(old)) == 4
            await cluster.request(last, old.Place("b"))
            await cluster.until(lambda: old.Done("b") in [t.output for t in cluster.outputs])
            found = await cluster.variables(joined)
            assert [*found["done"], *found["outbox"]] == ["a"]

    asyncio.run(run())
