"""Two clusters with the same node names neither mix nor stop each other."""

import asyncio
import shutil
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.host.application import HostError
from accordant_runtime.host.config import ConfigError
from accordant_runtime.load import load
from accordant_runtime.raft.administration import MembershipError
from accordant_runtime.wire.hello import FOREIGN

from tests.host.test_members import Site, run, until

pytestmark = pytest.mark.ci

ALL = "r1 r2 r3"


def both(directory: Path, test: Callable[[Site, Site], Awaitable[None]]) -> None:
    async def main(ours: Site) -> None:
        theirs = Site(directory / "staging", ours.module)
        theirs.directory.mkdir()
        try:
            await test(ours, theirs)
        finally:
            await theirs.stop(*theirs.hosts)

    run(directory, load("raft"), main)


def notes(site: Site) -> dict[Path, bytes]:
    paths = (site.directory / id / name for id in site.hosts for name in ("disks", "members"))
    return {path: path.read_bytes() for path in paths}


async def refused(host: Any, *peers: str) -> None:
    await until(lambda: all(host._peers.refusals.get(peer) == FOREIGN for peer in peers))


@pytest.mark.regression(only=["r4"])
@pytest.mark.slow(but=["r4"])
@pytest.mark.parametrize("stranger", ["r1", "r2", "r4"])
def test_a_node_with_another_clusters_addresses_is_refused(tmp_path: Path, stranger: str) -> None:
    async def test(ours: Site, theirs: Site) -> None:
        await ours.found(ALL)
        await theirs.found(ALL)
        await theirs.start("r4", f"{ALL} r4", join=True)
        await theirs.meshed(f"{ALL} r4")
        await theirs.stop(*theirs.hosts)
        before = notes(ours)
        theirs.ports |= {id: port for id, port in ours.ports.items() if id != stranger}
        host = await theirs.start(stranger, f"{ALL} r4")
        await refused(host, *ours.hosts.keys() - {stranger})
        await ours.meshed(ALL)
        assert not any(host.failed for host in (host, *ours.hosts.values()))
        assert notes(ours) == before

    both(tmp_path, test)


@pytest.mark.regression
def test_a_foreign_node_at_a_members_address_is_refused_by_all(tmp_path: Path) -> None:
    async def test(ours: Site, theirs: Site) -> None:
        await ours.found(ALL)
        await theirs.found(ALL)
        await ours.stop("r3")
        await theirs.stop(*theirs.hosts)
        theirs.ports["r3"] = ours.ports["r3"]
        host = await theirs.start("r3", ALL)
        await refused(ours.hosts["r1"], "r3")
        with pytest.raises(MembershipError, match="and r3 belong to different clusters"):
            await ours.admin(ALL).remove("r2")
        with pytest.raises(ConfigError, match="and r3 belong to different clusters"):
            await ours.start("r4", f"{ALL} r4", join=True)
        await ours.admin("r1 r2").remove("r3")
        assert not any(host.failed for host in (host, *ours.hosts.values()))

    both(tmp_path, test)


@pytest.mark.regression
def test_nodes_that_never_met_tell_by_a_third_that_they_are_foreign(tmp_path: Path) -> None:
    async def test(ours: Site, theirs: Site) -> None:
        for site, names in ((ours, "r2 r3"), (theirs, "r1 r3")):
            for id in names.split():
                await site.start(id, ALL)
            await site.meshed(names)
        await theirs.stop("r1", "r3")
        before = notes(ours)
        theirs.ports["r2"] = ours.ports["r2"]
        await refused(await theirs.start("r1", ALL), "r2")
        assert notes(ours) == before

    both(tmp_path, test)


@pytest.mark.regression
def test_two_wiped_nodes_that_have_met_each_other_still_stop(tmp_path: Path) -> None:
    async def test(site: Site) -> None:
        await site.found(ALL)
        await site.stop(*site.hosts)
        for id in ("r2", "r3"):
            shutil.rmtree(tmp_path / id)
            await site.start(id, ALL)
        await site.meshed("r2 r3")
        survivor = await site.start("r1", ALL)
        for id in ("r2", "r3"):
            with pytest.raises(HostError, match="If no disk was lost, r1 belongs to another"):
                await asyncio.wait_for(site.hosts[id].wait(), 20)
        assert not survivor.failed

    run(tmp_path, load("raft"), test)
