"""Two restores of one cluster never keep serving beside each other."""

import shutil
from pathlib import Path

import pytest
from accordant_runtime.cluster.backup import back_up_remotely
from accordant_runtime.cluster.recovery import force_new_cluster, restore_backup
from accordant_runtime.host.backups.restores import are_rivals, new_name
from accordant_runtime.host.config import read_config
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.wire.directory import Entry

from tests.cluster.test_recovery import ALL, QUIET, RAFT, commands, commit
from tests.host.test_members import Site, run, until

pytestmark = pytest.mark.ci


def test_only_different_restores_of_one_cluster_are_rivals() -> None:
    def restored(disk: str) -> dict[str, Entry]:
        return {new_name({"r1": disk}): Entry("Server", removed=True)}

    first = restored("a")
    assert are_rivals(first, restored("a"))
    assert not are_rivals(first, first)
    assert not are_rivals(first, restored("b"))


async def restore_everywhere(site: Site, backup: bool) -> None:
    await site.found(ALL)
    await back_up_remotely(site.admin("r1"), site.directory / "backup")
    await until(lambda: all(host.code.last for host in site.hosts.values()))
    await site.stop(*ALL.split())
    for id in ALL.split():
        config, data = read_config(site.file(id, ALL)), site.directory / id
        old = data.rename(site.directory / f"old-{id}")
        create = restore_backup if backup else force_new_cluster
        create(RAFT, id, config, data, site.directory / "backup" if backup else old, logger=QUIET)


@pytest.mark.regression(only=["True"])
@pytest.mark.slow(but=["True"])
@pytest.mark.parametrize("backup", [True, False])
def test_both_stop_until_one_is_chosen(tmp_path: Path, backup: bool) -> None:
    async def test(site: Site) -> None:
        await restore_everywhere(site, backup)
        one, two = await site.start("r1", ALL), await site.start("r2", ALL)
        await until(lambda: one.failed and two.failed)
        assert "r2 runs another restore of the same data" in str(one.error())
        await site.stop("r1", "r2")
        with pytest.raises(StorageError, match="r1 runs another restore"):
            await site.start("r2", ALL)

        (tmp_path / "r1/other-restore").unlink()
        shutil.rmtree(tmp_path / "r2")
        kept = await site.start("r1", ALL)
        await site.start("r2", ALL, join=True)
        await site.admin("r1").add("r2")
        stray = await site.start("r3", ALL)
        await until(lambda: stray.failed)
        await site.admin("r1").transfer("r1")
        await commit(kept, "new")
        assert commands(kept) == ["new"]

    run(tmp_path, RAFT, test)
