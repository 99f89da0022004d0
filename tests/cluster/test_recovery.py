"""Backups over the network, and new clusters made of a backup or of one disk."""

import asyncio
import json
import shutil
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant_runtime import replicated
from accordant_runtime.cluster.backup import MANIFEST, back_up_remotely, checksums
from accordant_runtime.cluster.errors import ClusterFailure
from accordant_runtime.cluster.recovery import force_new_cluster, restore_backup
from accordant_runtime.host.config import read_config
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.security import certificates
from accordant_runtime.load import load
from accordant_runtime.raft.administration import Administration, MembershipError
from accordant_runtime.wire.calls import AccessDenied

from tests.host.test_members import Site, run, until

pytestmark = pytest.mark.ci

ALL = "r1 r2 r3"
RAFT = load("raft")
QUIET = node_logger("test", "critical")


class Orders:
    def __init__(self) -> None:
        self.placed: list[str] = []

    def place(self, order: str) -> int:
        self.placed.append(order)
        return len(self.placed)


def commands(host: Any) -> list[object]:
    entries = (host.code.entry.get(index) for index in range(host.code.last + 1))
    return [entry for entry in entries if entry is not None]


async def commit(host: Any, command: str) -> None:
    await until(lambda: host.code.leads == host.id)
    assert await host.request(RAFT.Submit(command))
    await until(lambda: command in commands(host) and host.code.committed == host.code.last)


@pytest.mark.slow
def test_an_object_is_backed_up_under_load_and_restored_under_other_names(tmp_path: Path) -> None:
    tuning = replicated.Tuning(log_bytes=20_000, part_bytes=10_000)

    async def test(site: Site) -> None:
        async def start(id: str, names: str, join: bool = False) -> Any:
            place = id, site.file(id, names), tmp_path / id
            replica = replicated.start(Orders, *place, join=join, tuning=tuning, log_level="error")
            return await stack.enter_async_context(replica)

        async with AsyncExitStack() as stack:
            orders, *_ = [await start(id, ALL) for id in ALL.split()]
            placed = 0
            while placed < 200:
                placed = await orders.place(f"{placed:500}")
            before = placed
            backups = asyncio.gather(
                *(back_up_remotely(site.admin("r2"), tmp_path / name) for name in ("one", "two"))
            )
            while not backups.done():
                placed = await orders.place(f"{placed:500}")
            await backups
            await until(lambda: not list(tmp_path.glob("r*/copy-*")))
        assert list(tmp_path.glob("two/nodes/*/application/state/*"))
        for id in ALL.split():
            shutil.rmtree(tmp_path / id)
        config = read_config(site.file("r4", "r4 r5"))
        restore_backup(RAFT, "r4", config, tmp_path / "r4", tmp_path / "two", logger=QUIET)
        async with AsyncExitStack() as stack:
            await start("r4", "r4 r5")
            orders = await start("r5", "r4 r5", join=True)
            await site.admin("r4").add("r5")
            await site.admin("r4").transfer("r5")
            found = await orders.placed
            assert before <= len(found) <= placed
            assert [int(order) for order in found] == list(range(len(found)))
            assert await orders.place("next") == len(found) + 1

    run(tmp_path, RAFT, test)


def test_a_backup_has_only_committed_entries_and_a_disk_has_all(tmp_path: Path) -> None:
    async def test(site: Site) -> None:
        await site.found("r1 r2")
        await site.admin("r1").transfer("r1")
        await commit(leader := site.hosts["r1"], "committed")
        site.hosts["r2"]._stand(True)  # it answers the administrator, and acknowledges nothing
        leader._steps._timers.disarm(RAFT.CheckQuorumTimer())
        await leader.request(RAFT.Submit("pending"))
        await until(lambda: "pending" in commands(leader))
        await back_up_remotely(site.admin("r1"), tmp_path / "backup")
        await site.stop("r1", "r2")
        for id, create, source, wanted in (
            ("r3", restore_backup, "backup", ["committed"]),
            ("r4", force_new_cluster, "r1", ["committed", "pending"]),
        ):
            config = read_config(site.file(id, id))
            create(RAFT, id, config, tmp_path / id, tmp_path / source, logger=QUIET)
            await commit(host := await site.start(id, id), "new")
            assert commands(host) == [*wanted, "new"]

    run(tmp_path, RAFT, test)


@pytest.mark.slow
@pytest.mark.parametrize("founders", [ALL, "r1"])
def test_the_old_members_are_shut_out(tmp_path: Path, founders: str) -> None:
    async def test(site: Site) -> None:
        await site.found(founders)
        for id in sorted(set(ALL.split()) - set(founders.split())):
            await site.start(id, ALL, join=True)
            await site.admin("r1").add(id)
        await site.admin("r1").transfer("r1")
        await commit(site.hosts["r1"], "old")
        config, data, old = read_config(site.file("r1", ALL)), tmp_path / "r1", tmp_path / "old"
        with pytest.raises(ClusterFailure, match="stop that node first"):
            force_new_cluster(RAFT, "r1", config, tmp_path / "new", data, logger=QUIET)
        await site.stop("r1")
        before = checksums(data.rename(old))
        origin = force_new_cluster(RAFT, "r1", config, data, old, logger=QUIET)
        assert "r2, r3 acknowledged without r1" in origin.lost
        assert checksums(old) == before
        new = await site.start("r1", ALL)
        await commit(new, "new")
        await until(
            lambda: all("another cluster" in new._peers.refusals.get(p, "") for p in new.peers)
        )
        assert (new.peers, new.code.voters, new.failed) == (("r2", "r3"), {"r1"}, False)
        assert commands(new) == ["old", "new"]
        assert "new" not in commands(site.hosts["r2"])

    run(tmp_path, RAFT, test)


def test_no_backup_is_made_without_permission_space_or_leader_or_of_damaged_data(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def test(site: Site) -> None:
        certificates.make_authority(certs := tmp_path / "certs")
        for node in ("r1", "r2"):
            certificates.make_node(certs, node)
        certificates.make_admin(certs, "admin")
        site.tls = '[tls]\nca = "certs/ca.pem"\n'
        await site.found("r1 r2")
        target = tmp_path / "backup"
        with pytest.raises(AccessDenied):
            await back_up_remotely(site.admin("r1", "r2"), target)
        for host in site.hosts.values():
            (host.directory / "state").mkdir(parents=True)
            (host.directory / "state" / ("0" * 64)).write_text("rotten")
        with pytest.raises(ClusterFailure, match="is damaged on r"):
            await back_up_remotely(site.admin("r1"), target)
        with monkeypatch.context() as patch:
            usage = shutil.disk_usage(tmp_path)._replace(free=1000)
            patch.setattr(shutil, "disk_usage", lambda path: usage)
            with pytest.raises(MembershipError, match="MB of free disk space"):
                await back_up_remotely(site.admin("r1"), target)
        await site.stop("r2")
        hasty = Administration(read_config(site.file("admin", "r1")), seconds=0.1)
        with pytest.raises(TimeoutError, match="there is no leader"):
            await back_up_remotely(hasty, target)
        hasty = Administration(read_config(site.file("admin", "r1")), timeout=0.1)
        with pytest.raises(TimeoutError, match=r"not done after 0\.1 s: there is no leader"):
            await back_up_remotely(hasty, target)
        assert not list(tmp_path.glob("backup*"))

    run(tmp_path, RAFT, test)


def test_the_commands_refuse_bad_input_and_change_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def test(site: Site) -> None:
        await commit(await site.start("r1", "r1"), "kept")
        assert (
            await asyncio.to_thread(main, ["cluster", "backup", "good", "--cluster", "r1.toml"])
            == 0
        )

    def refused(line: str, text: str) -> None:
        assert main(line.split()) == 2
        assert text in capsys.readouterr().err
        assert {path.name for path in tmp_path.glob("new/*")} <= {"lock"}

    monkeypatch.chdir(tmp_path)
    run(tmp_path, RAFT, test)
    before = checksums(tmp_path / "r1")
    node = "node raft --id r1 --cluster r1.toml --data"
    refused("cluster backup good --cluster r1.toml", "already exists")
    refused("cluster restore good", "--restore good")
    refused(f"{node} r1 --restore good", "already holds a node's data")
    refused(f"{node} r1 --force-new-cluster r1", "must be a new directory")
    refused(f"{node} new --restore r1", "is not a backup")
    refused(f"{node} new --force-new-cluster good", "use --restore")
    refused(f"{node} new --restore good --join", "cannot be combined")
    refused(f"{node} new --restore good".replace("raft", "paxos"), "needs Raft")
    refused(f"{node} new --restore good".replace("id r1", "id r9"), "no node is called `r9`")
    for name in json.loads((tmp_path / "good" / MANIFEST).read_text())["files"]:
        shutil.copytree("good", "bad", dirs_exist_ok=True)
        (tmp_path / "bad/nodes/r1" / name).write_text("changed")
        refused(f"{node} new --restore bad", f"{name} was removed, modified or added")
    shutil.copytree("r1", "broken")
    (tmp_path / "broken/state.sqlite").write_text("no database" * 100)
    refused(f"{node} new --force-new-cluster broken", "broken is damaged")
    assert checksums(tmp_path / "r1") == before
    assert main(f"{node} new --restore good".split()) == 0
    assert "May be lost: writes acknowledged after" in capsys.readouterr().out
