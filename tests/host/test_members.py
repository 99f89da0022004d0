"""Nodes with files of their own join, move and leave; nobody else is restarted."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.host.application import HostError, NoApplication
from accordant_runtime.host.config import ConfigError, read_config
from accordant_runtime.host.host import Host, Options
from accordant_runtime.host.membership import joining
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.security import certificates
from accordant_runtime.load import load
from accordant_runtime.raft.administration import Administration, MembershipError
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.disk_ids import DiskIds, successor, write_notes
from accordant_runtime.wire.calls import AccessDenied

from benchmarks.ports import free_port
from tests.runtime.building import module_of

pytestmark = pytest.mark.ci

SHOPS = """protocol Shops
opaque Order
request Place(order: Order)
request Push(shop: Shop, order: Order)
message Ship(order: Order)
message Confirm(order: Order) fifo
role Shop:
    durable done: set Order
    on request Place(order): send Ship(order) to Warehouse
    on Confirm(order): done += order
role Warehouse single:
    on Ship(order): reply Confirm(order)
    on request Push(shop, order): send Confirm(order) to shop
"""
ROLES = {"s": "Shop", "w": "Warehouse", "r": "Server"}


class Site:
    """Hosts in this process. A node's role is given by the first letter of its name."""

    def __init__(self, directory: Path, module: Any) -> None:
        self.directory, self.module = directory, module
        self.ports: dict[str, int] = {}
        self.hosts: dict[str, Any] = {}
        self.tls = ""

    def file(self, owner: str, names: str, extra: str = "") -> Path:
        # Without it, a wiped node would refuse to start, and its peers would not be tested.
        text = f'protocol = "{self.module.PROTOCOL}"\nrequire_init = false\n{self.tls}'
        for name in names.split():
            if name not in self.ports:
                self.ports[name] = free_port()
            text += f'[nodes.{name}]\nrole = "{ROLES[name[0]]}"\n'
            text += f'address = "127.0.0.1:{self.ports[name]}"\n'
        path = self.directory / f"{owner}.toml"
        path.write_text(text + extra)
        return path

    async def start(self, id: str, names: str, application: Any = None, **options: Any) -> Any:
        config, logger = read_config(self.file(id, names)), node_logger(id, "critical")
        data, settings = self.directory / id, Options(**options)
        host = Host(self.module, id, config, data, application, options=settings, logger=logger)
        await host.start()
        self.hosts[id] = host
        return host

    async def found(self, names: str) -> None:
        for id in names.split():
            await self.start(id, names)
        await self.meshed(names)

    async def meshed(self, names: str) -> None:
        ids = names.split()
        links = [(self.hosts[a].statistics.connected, b) for a in ids for b in ids if a != b]
        await until(lambda: all(connected.get(peer) for connected, peer in links))

    async def stop(self, *ids: str) -> None:
        for id in ids:
            await self.hosts.pop(id).stop()

    def admin(self, names: str, certificate: str = "admin") -> Administration:
        return Administration(read_config(self.file("admin", names)), certificate, seconds=20)


async def until(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(20):
        while not condition():
            await asyncio.sleep(0.01)


def run(directory: Path, module: Any, test: Callable[[Site], Awaitable[None]]) -> None:
    async def main() -> None:
        site = Site(directory, module)
        try:
            await test(site)
        finally:
            await site.stop(*site.hosts)

    asyncio.run(main())


@pytest.fixture(scope="module")
def shops(tmp_path_factory: pytest.TempPathFactory) -> Any:
    spec = tmp_path_factory.mktemp("shops") / "shops.accord"
    spec.write_text(SHOPS)
    return module_of(spec)


def test_a_shop_joins_is_served_and_leaves(tmp_path: Path, shops: Any) -> None:
    class Watching(NoApplication):
        async def start(self, node: Any) -> None:
            self.node, self.seen = node, list[tuple[str, ...]]()

        def peers_changed(self) -> None:
            self.seen.append(self.node.peers)

    async def test(site: Site) -> None:
        await site.start("s1", "s1 w1")
        w1 = await site.start("w1", "s1 w1", watching := Watching(), outbox_limit=1000)
        s2 = await site.start("s2", "s2 w1")  # neither --join, nor all nodes in its file
        await site.meshed("s1 s2 w1")
        await s2.request(shops.Place("tea"))
        await until(lambda: "tea" in s2.code.done)
        await site.stop("s2")
        while not w1._links.level:  # a full outbox holds up requests
            await w1.request(shops.Push("s2", "more"))
        await site.admin("s1").remove("s2")
        for _ in range(50):
            assert await asyncio.wait_for(w1.request(shops.Push("s2", "lost")), 20)
        assert watching.seen == [("s1", "s2"), ("s1",)]
        await site.stop("s1", "w1")
        await site.found("s1 w1")
        s2 = await site.start("s2", "s2 w1")  # it was down, and has to find out
        with pytest.raises(HostError, match="s2 was removed"):
            await asyncio.wait_for(s2.wait(), 20)
        await site.stop("s2")
        with pytest.raises(StorageError, match="s2 was removed"):
            await site.start("s2", "s2 w1")
        shutil.rmtree(tmp_path / "s2")
        with pytest.raises(StorageError, match="s2 was removed"):
            await site.start("s2", "s2 w1", join=True)

    run(tmp_path, shops, test)


@pytest.mark.parametrize("mover", ["s1", "w1"])
def test_an_address_changes_whichever_side_dials(tmp_path: Path, shops: Any, mover: str) -> None:
    async def test(site: Site) -> None:
        await site.found("s1 s2 w1")
        await site.stop(mover)
        await until(lambda: not site.hosts["s2"].statistics.connected[mover])
        del site.ports[mover]
        await site.start(mover, "s1 s2 w1")
        await site.meshed("s1 s2 w1")
        listed = {m.id: m.address for m in await site.admin("s2").members()}
        assert listed[mover] == f"127.0.0.1:{site.ports[mover]}"

    run(tmp_path, shops, test)


def test_the_file_is_read_again_unless_it_does_not_fit(tmp_path: Path, shops: Any) -> None:
    async def test(site: Site) -> None:
        await site.found("s1 s2 w1")
        s1 = site.hosts["s1"]
        for unfit in ("s1 s2", "s1 s2 w1 w2", "s2 w1"):
            site.file("s1", unfit)
            assert not s1.reload()
        site.file("s1", "s1 s3 w1")
        assert s1.reload()
        assert set(s1.peers) == {"s2", "s3", "w1"}
        site.file("s1", "s1 w1 s3", "removed = true\n")
        assert s1.reload()
        await until(lambda: "s3" in site.hosts["w1"].members.config.removed)
        await site.stop("s1")
        with pytest.raises(StorageError, match="line 11 of the spec declares it `single`"):
            await site.start("s1", "s1 s2 w1 w2")

    run(tmp_path, shops, test)


def test_a_joiner_founds_nothing(
    tmp_path: Path, shops: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(joining, "JOIN_SECONDS", 0.1)

    async def test(site: Site) -> None:
        with pytest.raises(ConfigError, match="no running node to join"):
            await site.start("s2", "s1 s2 w1", join=True)
        assert not (tmp_path / "s2").exists()

    run(tmp_path, shops, test)


def test_a_wiped_disk_is_refused_by_a_node_that_never_met_it(tmp_path: Path) -> None:
    async def test(site: Site) -> None:
        await site.found("r1 r2 r3")
        await site.stop("r1")
        shutil.rmtree(tmp_path / "r1")
        r4 = await site.start("r4", "r2 r4", join=True)
        assert r4.code.voters == {"r1", "r2", "r3"}
        await site.stop("r2", "r3")
        with pytest.raises(StorageError, match="r1 has run before"):
            await site.start("r1", "r1 r4", join=True)
        r1 = await site.start("r1", "r1 r2 r3")
        await until(lambda: "different data directory" in r4._peers.refusals.get("r1", ""))
        assert "r4" not in r1.peers

    run(tmp_path, load("raft"), test)


@pytest.mark.parametrize("rebuilt", [False, True])
def test_two_disks_under_one_name_retire_it_unless_one_succeeds_the_other(
    tmp_path: Path, shops: Any, rebuilt: bool
) -> None:
    async def test(site: Site) -> None:
        await site.found("s1 s2 w1")
        await site.stop("s1", "s2")
        known = DiskIds(tmp_path / "s1")
        other = successor([known.of("s2")]) if rebuilt else "another"
        write_notes(tmp_path / "s1", known.own, {"s2": other, "w1": known.of("w1")})
        await site.start("s1", "s1 s2 w1")
        await site.meshed("s1 w1")
        assert ("s2" in site.hosts["w1"].peers) == rebuilt
        assert (DiskIds(tmp_path / "w1").of("s2") == other) == rebuilt

    run(tmp_path, shops, test)


def test_only_an_administrator_changes_members(tmp_path: Path) -> None:
    async def test(site: Site) -> None:
        certificates.make_authority(certs := tmp_path / "certs")
        for node in ("r1", "r2"):
            certificates.make_node(certs, node)
        certificates.make_client(certs, "alice")
        certificates.make_admin(certs, "admin")
        site.tls = '[tls]\nca = "certs/ca.pem"\n'
        r1 = await site.start("r1", "r1")
        await site.start("r2", "r1 r2", join=True)
        for certificate in ("alice", "r2"):
            with pytest.raises(AccessDenied):
                await site.admin("r1", certificate).add("r2")
        assert (r1.code.voters, r1.code.learners) == ({"r1"}, set())
        await site.admin("r1").replace("r1", "r2")
        assert site.hosts["r2"].code.voters == {"r2"}
        with pytest.raises(HostError, match="r1 was removed"):
            await asyncio.wait_for(r1.wait(), 20)
        with pytest.raises(MembershipError, match="never used again"):
            await site.admin("r2").add("r1")

    run(tmp_path, load("raft"), test)
