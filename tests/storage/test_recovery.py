"""What a store reads when it is opened is durable, whatever the last process left unsynced."""

import asyncio
import errno
import os
from pathlib import Path

import pytest
from accordant_runtime.replicated.log.snapshot_files import Files
from accordant_runtime.storage.directory import APPLICATION, StorageError
from accordant_runtime.storage.wal import LOG, written

from tests.storage.test_store import contents, crashed, no_room, opened, write


class Disk:
    """Models the disk under a log: it gets only what is written from now on, and then synced."""

    def __init__(self, log: Path, patch: pytest.MonkeyPatch, durable: int) -> None:
        self.content = bytearray(log.read_bytes()[:durable].ljust(log.stat().st_size, b"\0"))
        self.synced: set[int] = set()
        inode, pwrite, fsync = log.stat().st_ino, os.pwrite, os.fsync
        dirty: list[tuple[int, bytes]] = []

        def writing(file: int, data: bytes, start: int) -> int:
            count = pwrite(file, data[:5000], start)  # a write may be short
            if os.fstat(file).st_ino == inode:
                dirty.append((start, data[:count]))
            return count

        def syncing(file: int) -> None:
            fsync(file)
            self.synced.add(os.fstat(file).st_ino)
            while dirty and os.fstat(file).st_ino == inode:
                start, data = dirty.pop(0)
                self.content[start : start + len(data)] = data

        patch.setattr(os, "pwrite", writing)
        patch.setattr(os, "fsync", syncing)


@pytest.mark.parametrize("share", [0, 0.5, 0.95])
def test_commits_whose_sync_failed_survive_a_reboot_once_they_were_read(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, share: float
) -> None:
    dead = crashed(tmp_path, 5)
    with monkeypatch.context() as patch:
        disk = Disk(dead / LOG, patch, int(written(dead / LOG) * share))
        store = opened(dead)
    assert store.load() == [write("last", 4)]
    (tmp_path / "rebooted").mkdir()
    for path in dead.iterdir():
        content = disk.content if path.name == LOG else path.read_bytes()
        (tmp_path / "rebooted" / path.name).write_bytes(content)
    store.close()
    assert contents(tmp_path / "rebooted") == {("last", ()): 4}


def test_every_file_and_the_path_to_it_are_synced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    dead = crashed(tmp_path, 1)
    (dead / APPLICATION / "state").mkdir(parents=True)
    for name in ("members", "disks", "taken", f"{APPLICATION}/state/part"):
        (dead / name).write_text("copied")
    wanted = {path: path.stat().st_ino for path in (tmp_path, dead, *dead.rglob("*"))}
    os.mkfifo(dead / APPLICATION / "pipe")
    (dead / APPLICATION / "dangling").symlink_to("nowhere")
    disk = Disk(dead / LOG, monkeypatch, 0)
    store = opened(dead)
    assert [path for path, inode in wanted.items() if inode not in disk.synced] == []
    store.close()


@pytest.mark.skipif(not hasattr(os, "posix_fadvise"), reason="the start is refused there")
def test_a_log_that_cannot_be_written_again_is_read_from_the_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    dead, calls = crashed(tmp_path, 5), []
    inode = (dead / LOG).stat().st_ino
    monkeypatch.setattr(os, "fsync", lambda file: calls.append(("sync", os.fstat(file).st_ino)))
    monkeypatch.setattr(
        os, "posix_fadvise", lambda file, *_: calls.append(("drop", os.fstat(file).st_ino))
    )
    with no_room():
        store = opened(dead)
    store.close()
    assert calls[:2] == [("sync", inode), ("drop", inode)]


def test_a_store_that_cannot_be_synced_does_not_open(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def failing(file: int) -> None:
        raise OSError(errno.EIO, "Input/output error")

    dead = crashed(tmp_path, 5)
    with monkeypatch.context() as patch:
        patch.setattr(os, "fsync", failing)
        with pytest.raises(StorageError, match="Input/output error"):
            opened(dead)
    assert contents(dead) == {("last", ()): 4}


def test_the_path_to_a_part_of_a_snapshot_is_synced_even_if_it_was_there(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    folder, synced = tmp_path / APPLICATION / "state", []
    monkeypatch.setattr(os, "fsync", lambda file: synced.append(os.fstat(file).st_ino))
    for _ in range(2):
        synced.clear()
        asyncio.run(Files(folder, lambda *_: False).write(b"part"))
        assert {path.stat().st_ino for path in (folder, folder.parent, tmp_path)} <= set(synced)
