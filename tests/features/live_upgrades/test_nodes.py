"""Hosts of two versions: their data, their handshake and their links."""

import asyncio
import functools
import inspect
import json
import sqlite3
from collections.abc import Awaitable, Callable
from contextlib import closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.upgrades.data import UpgradeRefused, migrate, roll_back
from accordant_runtime.host.upgrades.history import history
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.directory import StorageError

from tests.features.live_upgrades.versions import LEDGER, LEDGER_2, build, edited
from tests.host.applications import Recorder, eventually
from tests.host.linked import Nodes

pytestmark = pytest.mark.ci


class Mixed(Nodes):
    """Two hosts, each of any version."""

    async def run_as(self, module: Any, *ids: str, **more: Any) -> None:
        for id in ids:
            if id in self.hosts:
                await self[id].stop()
        self.module = module
        await self.start(*ids, **more)

    def roll_back(self, module: Any, id: str, **more: Any) -> None:
        logger = node_logger(id, "warning", self._log)
        roll_back(module, id, self.config, self.directory / id, logger=logger, **more)

    async def log_is(self, id: str, *numbers: int) -> None:
        await eventually(lambda: len(self[id].code.log) >= len(numbers))
        assert tuple(entry.number for entry in self[id].code.log) == numbers

    def rows(self, id: str) -> dict[int, Any]:
        with closing(sqlite3.connect(self.directory / id / "state.sqlite")) as database:
            return {row[0]: row[1:-1] for row in database.execute("SELECT * FROM durable")}


def mixed(body: Callable[..., Awaitable[None]]) -> Any:
    """Run an async test with `nodes` in place of the fixture `tmp_path`."""

    @functools.wraps(body)
    def test(tmp_path: Path, **more: Any) -> None:
        nodes = Mixed(more["ledger"].old, {"Node": 2}, tmp_path)
        nodes.run(lambda: body(nodes, **more))

    first, *rest = inspect.signature(body).parameters.values()
    vars(test)["__signature__"] = inspect.Signature([first.replace(name="tmp_path"), *rest])
    return test


class Slow(Recorder):
    """Never takes an output."""

    def output(self, output: Any) -> Any:
        super().output(output)
        return asyncio.Event().wait()


@mixed
async def test_a_start_migrates_all_that_is_stored(nodes: Mixed, ledger: Any) -> None:
    old, new, big = ledger.old, ledger.new, b"x" * LARGE
    await nodes.run_as(old, "n1", app=Slow())
    for request in (old.Keep(1, big), old.Keep(2, "two"), old.Wait(), old.Put("n1", 7, "")):
        await nodes["n1"].request(request)
    await nodes.log_is("n1", 7)
    nodes["n1"].directory.mkdir()
    (nodes["n1"].directory / "file").write_text("kept")
    await nodes.kill("n1")
    data = nodes.directory / "n1"
    files = {p.name: p.stat().st_ino for p in data.iterdir() if p.name[:5] in ("value", "disks")}
    before = nodes.rows("n1")

    await nodes.run_as(new, "n1")
    code = nodes["n1"].code
    entry = new.Entry(7, new.Kind.PLAIN, 1)
    assert (code.log, code.last, code.values) == ((entry,), entry, {1: big, 2: "two"})
    assert (code.marks, code.known) == (0, {"n1", "n2"})
    assert nodes.apps["n1"].outputs == [new.Got(entry)]
    assert list(nodes["n1"]._steps._timers.left()) == [new.TIMERS["Node", "alarm"]()]
    await nodes["n1"].stop()
    assert len(files) == 2
    assert files == {name: (data / name).stat().st_ino for name in files}
    assert (data / "application" / "file").read_text() == "kept"
    after = nodes.rows("n1")
    kept = {number: row for number, row in before.items() if row[0] == "values"}
    assert len(kept) == 2
    assert kept.items() <= after.items()
    assert "obsolete" not in {row[0] for row in after.values()}
    with pytest.raises(StorageError, match=r"accordant node NEW --rollback"):
        await nodes.run_as(old, "n1")


@pytest.mark.parametrize(("newer", "older"), [("n1", "n2"), ("n2", "n1")])
@mixed
async def test_the_newer_node_speaks_the_older_version(
    nodes: Mixed, ledger: Any, newer: str, older: str
) -> None:
    old, new = ledger.old, ledger.new
    trace = nodes.directory / "trace"
    await nodes.run_as(new, newer)
    await nodes[newer].request(new.Ring(older))  # waits for the connection, in the new encoding
    nodes.options = {"trace": trace}
    await nodes.run_as(old, older)
    nodes.options = {}
    for request in (new.Heavy(older, 1, b"x" * LARGE), new.Mark(older), new.Put(older, 2, "")):
        await nodes[newer].request(request)
    await nodes[older].request(old.Put(newer, 3, ""))
    await nodes[older].request(old.Ring(newer))
    await nodes.log_is(older, 1, 2)
    await nodes.log_is(newer, 3)
    assert nodes[newer].code.log[0].weight == 1
    await eventually(lambda: old.Rung() in nodes.apps[older].outputs)
    await eventually(lambda: new.Rung() in nodes.apps[newer].outputs)
    lines = map(json.loads, trace.read_text().splitlines())
    assert [line["discarded"] for line in lines if "discarded" in line] == [
        {"from": newer, "version": new.SPEC_SHA256, "message": {"Marked": []}}
    ]

    await nodes.run_as(new, older)
    for request in (new.Mark(older), new.Heavy(older, 4, "")):
        await nodes[newer].request(request)
    await nodes.log_is(older, 1, 2, 4)
    assert [entry.weight for entry in nodes[older].code.log] == [1, 1, 9]
    assert nodes[older].code.marks == 1


@mixed
async def test_two_new_nodes_never_talk_in_the_old_version(nodes: Mixed, ledger: Any) -> None:
    """The dialer has learned the old hash just before its peer was upgraded."""
    await nodes.run_as(ledger.new, "n2")
    nodes.module = ledger.new

    class Stale(Recorder):
        async def start(self, node: Any) -> None:
            node._peers.fallbacks["n2"] = ledger.old.SPEC_SHA256

    await nodes.start("n1", app=Stale())
    await nodes["n1"].request(ledger.new.Heavy("n2", 1, ""))
    await nodes.log_is("n2", 1)
    assert nodes["n2"].code.log[0].weight == 9


@pytest.mark.parametrize("receiver", ["old", "new", "stop"])
@mixed
async def test_an_outbox_survives_its_senders_upgrade(
    nodes: Mixed, ledger: Any, receiver: str
) -> None:
    new = ledger.stop if receiver == "stop" else ledger.new
    await nodes.run_as(ledger.old, "n1")
    for number, value in enumerate(("", b"x" * LARGE, "")):
        await nodes["n1"].request(ledger.old.Put("n2", number, value))
    await nodes.run_as(new, "n1")
    await nodes["n1"].request(new.Put("n2", 3, ""))
    await nodes.run_as(new, "n1")
    await nodes.run_as(getattr(ledger, receiver), "n2")
    await nodes.log_is("n2", 0, 1, 2, 3)


@mixed
async def test_a_dropped_field_still_reaches_an_old_receiver(nodes: Mixed, ledger: Any) -> None:
    """With the versions exchanged, the newer one lacks a field, a message and a constant."""
    directory = nodes.directory
    reset = "\n    on upgrade:\n        log := []\n        last := none\n"
    rich = build(directory, "rich", LEDGER_2)
    lean = build(directory, "lean", LEDGER + reset, "rich")
    await nodes.run_as(rich, "n1")
    for request in (rich.Heavy("n2", 1, ""), rich.Mark("n2"), rich.Put("n2", 2, "")):
        await nodes["n1"].request(request)
    await nodes.run_as(lean, "n1")
    await nodes.run_as(rich, "n2")
    await nodes.log_is("n2", 1, 2)
    assert (nodes["n2"].code.log[0].weight, nodes["n2"].code.marks) == (9, 1)
    for request in (rich.Mark("n1"), rich.Put("n1", 3, "")):
        await nodes["n2"].request(request)
    await nodes.log_is("n1", 3)


@pytest.mark.slow(but=["n2-n1"])
@pytest.mark.parametrize(("newer", "older"), [("n1", "n2"), ("n2", "n1")])
@mixed
async def test_older_peers_are_refused_without_a_rolling_proof(
    nodes: Mixed, ledger: Any, newer: str, older: str
) -> None:
    await nodes.run_as(ledger.old, older)
    await nodes.run_as(ledger.stop, newer)
    await eventually(lambda: nodes.logged("refused") and nodes.logged("refused by peer"))
    lines = [*nodes.logged("refused"), *nodes.logged("refused by peer")]
    assert all("full stop" in line["advice"] for line in lines if line["node"] == newer)
    assert not nodes[newer].statistics.connected[older]


@mixed
async def test_an_unproved_upgrade_needs_the_override(nodes: Mixed, ledger: Any) -> None:
    await nodes.run_as(ledger.old, "n1")
    await nodes["n1"].request(ledger.old.Keep(1, "one"))
    with pytest.raises(UpgradeRefused, match=r"a test says so.*--unproved-upgrade"):
        await nodes.run_as(ledger.unproved, "n1")
    nodes.options = {"unproved_upgrade": True}
    await nodes.run_as(ledger.unproved, "n1")
    assert nodes["n1"].code.values == {1: "one"}
    assert nodes.logged("migrated without a proof")[0]["checked"] == "types only"
    assert [entry["override"] for entry in history(nodes["n1"]._store.notes)] == ["types only"]
    assert nodes.logged("the data has been converted without a proof")


@pytest.mark.slow
@mixed
async def test_an_unknown_version_is_refused_with_advice(nodes: Mixed, ledger: Any) -> None:
    await nodes.run_as(ledger.old, "n1")
    with pytest.raises(StorageError, match="accordant build NEW --from OLD"):
        await nodes.run_as(build(nodes.directory, "alone", LEDGER_2), "n1")


@mixed
async def test_constants_must_stay_and_new_ones_are_fixed(nodes: Mixed, ledger: Any) -> None:
    await nodes.run_as(ledger.old, "n1")
    config = nodes.config
    nodes.config = replace(config, shared={"limit": 6})
    with pytest.raises(StorageError, match="limit"):
        await nodes.run_as(ledger.new, "n1")
    nodes.config = replace(config, shared={"founders": ["n2"]})
    await nodes.run_as(ledger.new, "n1")
    assert nodes["n1"].code.known == {"n2"}
    nodes.config = replace(config, shared={"founders": ["n1"]})
    with pytest.raises(StorageError, match="founders"):
        await nodes.run_as(ledger.new, "n1")


@mixed
async def test_a_rollback_waits_for_messages_that_it_would_change(
    nodes: Mixed, ledger: Any
) -> None:
    old, new = ledger.old, ledger.new
    await nodes.run_as(old, "n1")
    await nodes["n1"].request(old.Put("n2", 0, ""))
    await nodes.run_as(new, "n1")
    await nodes["n1"].request(new.Heavy("n2", 1, ""))
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match="outbox to n2 has a message Item"):
        nodes.roll_back(new, "n1")
    await nodes.run_as(new, "n1", "n2")
    await eventually(lambda: nodes["n1"].link_counts()["n2"] == (2, 2))
    await nodes["n1"].stop()
    nodes.roll_back(new, "n1")
    await nodes.run_as(new, "n1")  # and up again
    await nodes["n2"].stop()
    await nodes["n1"].request(new.Put("n2", 2, ""))
    await nodes["n1"].stop()
    for id in ("n1", "n1", "n2"):
        nodes.roll_back(new, id)
    await nodes.run_as(old, "n1", "n2")
    await nodes.log_is("n2", 0, 1, 2)


@mixed
async def test_an_unproved_rollback_needs_the_override(nodes: Mixed, ledger: Any) -> None:
    await nodes.run_as(ledger.stop, "n1")
    await nodes["n1"].request(ledger.stop.Keep(1, "one"))
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match="not proved safe"):
        nodes.roll_back(ledger.stop, "n1")
    nodes.roll_back(ledger.stop, "n1", override=True)
    assert nodes.logged("rolled back without a proof")
    await nodes.run_as(ledger.old, "n1")
    assert nodes["n1"].code.values == {1: "one"}


@pytest.mark.regression
@mixed
async def test_a_third_version_minds_the_first(nodes: Mixed, ledger: Any) -> None:
    text = edited(LEDGER_2, ("marks += 1", "marks += 2"))
    third = build(ledger.directory, "third", text, "new")
    await nodes.run_as(ledger.old, "n1")
    await nodes["n1"].request(ledger.old.Put("n2", 0, ""))
    await nodes.run_as(ledger.new, "n1")
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match="outbox to n2 still has messages of the version"):
        migrate(third, "n1", nodes.config, nodes.directory / "n1", logger=None, override="types")
    await nodes.run_as(ledger.new, "n1", "n2")
    await eventually(lambda: nodes["n1"].link_counts()["n2"] == (1, 1))
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match=f"earlier version {ledger.old.SPEC_SHA256[:12]}"):
        migrate(third, "n1", nodes.config, nodes.directory / "n1", logger=None)
    covering = build(ledger.directory, "covering", text, "new", covers=(ledger.old.SPEC_SHA256,))
    await nodes.run_as(covering, "n1")


@pytest.mark.regression
@mixed
async def test_a_revert_waits_for_messages_of_the_first_version(nodes: Mixed, ledger: Any) -> None:
    first = edited(LEDGER, ("message Item", "message Gone\nmessage Item"))
    old = build(nodes.directory, "first", first)
    second = build(nodes.directory, "second", LEDGER, "first")
    third = build(nodes.directory, "revert", first, "second", covers=(old.SPEC_SHA256,))
    await nodes.run_as(old, "n1")
    await nodes["n1"].request(old.Put("n2", 0, ""))
    await nodes.run_as(second, "n1")
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match="outbox to n2 still has messages of the version"):
        migrate(third, "n1", nodes.config, nodes.directory / "n1", logger=None)


@mixed
async def test_a_chain_covers_no_skipped_version_or_rollback(nodes: Mixed, ledger: Any) -> None:
    text = edited(LEDGER_2, ("marks += 1", "marks += 3"))
    third = build(ledger.directory, "chained", text, "new", covers=(ledger.old.SPEC_SHA256,))
    await nodes.run_as(ledger.old, "n1")
    await nodes["n1"].stop()
    with pytest.raises(StorageError, match="cannot skip a version"):
        migrate(third, "n1", nodes.config, nodes.directory / "n1", logger=None)
    await nodes.run_as(ledger.new, "n1")
    await nodes["n1"].stop()
    nodes.roll_back(ledger.new, "n1")
    await nodes.run_as(ledger.new, "n1")
    await nodes["n1"].stop()
    with pytest.raises(UpgradeRefused, match=r"rollback from .* with --unproved-upgrade"):
        migrate(third, "n1", nodes.config, nodes.directory / "n1", logger=None)
    nodes.options["unproved_upgrade"] = True
    await nodes.run_as(third, "n1")
    (line,) = nodes.logged("migrated without a proof")
    assert f"rollback from {ledger.new.SPEC_SHA256[:12]}" in line["why"]


def test_a_version_with_another_role_runs_only_a_new_cluster(tmp_path: Path, ledger: Any) -> None:
    text = LEDGER + "\nrole Audit:\n    durable rung: bool\n    on request Wait: rung := true\n"
    audited = build(ledger.directory, "audited", text, "old")
    before = Mixed(ledger.old, {"Node": 2}, tmp_path)
    before.run(lambda: before.start("n1"))
    nodes = Mixed(audited, {"Node": 2, "Audit": 1}, tmp_path)
    nodes.run(lambda: nodes.start("n2"))
    with pytest.raises(StorageError, match="cannot gain or lose a role"):
        migrate(audited, "n1", nodes.config, tmp_path / "n1", logger=None)
    with pytest.raises(StorageError, match="cannot gain or lose a role"):
        migrate(ledger.old, "n2", before.config, tmp_path / "n2", logger=None)


@pytest.mark.slow
@mixed
async def test_an_upgrade_from_the_same_hash_converts_nothing(nodes: Mixed, ledger: Any) -> None:
    slower = build(ledger.directory, "slower", edited(LEDGER, ("60000", "70000")), "old")
    await nodes.run_as(ledger.old, "n1", "n2")
    await nodes.run_as(slower, "n1", "n2")
    await nodes["n1"].request(slower.Put("n2", 1, ""))
    await nodes.log_is("n2", 1)
    assert not history(nodes["n1"]._store.notes)
    assert not nodes.logged("refused")


@pytest.mark.slow
@mixed
async def test_the_specs_migration_runs_in_both_directions(nodes: Mixed, ledger: Any) -> None:
    handlers = """
    on upgrade:
        assert old(obsolete) < 2
        tens := 10 * old(obsolete)

    on rollback:
        obsolete := old(tens) // 10
"""
    text = edited(LEDGER, ("obsolete += 1", "tens += 10"), ("obsolete", "tens")) + handlers
    new = build(ledger.directory, "tens", text, "old", rollback=True)
    await nodes.run_as(ledger.old, "n1")
    await nodes["n1"].request(ledger.old.Keep(1, ""))
    await nodes.run_as(new, "n1")
    assert nodes["n1"].code.tens == 10
    await nodes["n1"].request(new.Keep(1, ""))
    await nodes["n1"].stop()
    nodes.roll_back(new, "n1")
    with pytest.raises(UpgradeRefused, match=r"upgrade of n1 fails.*unchanged"):
        await nodes.run_as(new, "n1")
    await nodes.run_as(ledger.old, "n1")
    assert nodes["n1"].code.obsolete == 2
