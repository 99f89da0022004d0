"""Atomic writes: what is on the disk after success and after each kind of failure."""

import errno
import os
import stat
import sys
from pathlib import Path
from types import SimpleNamespace

import pytest
from accordant.diagnostics import SpecError
from accordant.emit.output import writing_modules
from accordant_common import files
from accordant_common.files import drafting, rewrite, write_atomically


@pytest.fixture
def path(tmp_path: Path) -> Path:
    (tmp_path / "file").write_bytes(b"old")
    return tmp_path / "file"


def contents(directory: Path) -> dict[str, bytes]:
    return {path.name: path.read_bytes() for path in directory.iterdir()}


def disk_full(*_: object) -> None:
    raise OSError(errno.ENOSPC, "No space left on device")


def test_a_draft_is_private_from_the_start_and_dropped_without_a_commit(path: Path) -> None:
    with drafting(path, mode=0o600) as draft:
        assert stat.S_IMODE(draft.name.stat().st_mode) == 0o600
        draft.write(b"new")
    assert contents(path.parent) == {"file": b"old"}


@pytest.mark.parametrize("call", ["write", "fsync", "replace"])
def test_a_failure_leaves_the_old_file_and_no_draft(
    path: Path, monkeypatch: pytest.MonkeyPatch, call: str
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "linux")
        patch.setattr(os, call, disk_full)
        with pytest.raises(OSError, match="No space left"):
            write_atomically(path, b"new", durable=True)
    assert contents(path.parent) == {"file": b"old"}


def test_short_writes_are_continued(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    write = os.write
    with monkeypatch.context() as patch:
        patch.setattr(os, "write", lambda descriptor, data: write(descriptor, data[:1]))
        write_atomically(path, b"new")
    assert contents(path.parent) == {"file": b"new"}


def test_the_file_is_synced_before_the_rename_and_the_directory_after(
    path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen = []

    def sync(descriptor: int) -> None:
        seen.append((stat.S_ISDIR(os.fstat(descriptor).st_mode), path.read_bytes()))

    monkeypatch.setattr(files, "sync", sync)
    write_atomically(path, b"new", durable=True)
    write_atomically(path, b"not synced")
    assert seen == [(False, b"old"), (True, b"new")]


def test_macos_flushes_the_drive_and_falls_back_to_fsync(monkeypatch: pytest.MonkeyPatch) -> None:
    calls: list[object] = []
    fcntl = SimpleNamespace(F_FULLFSYNC="full", fcntl=lambda _, command: calls.append(command))
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "darwin")
        patch.setattr(files, "fcntl", fcntl)
        patch.setattr(os, "fsync", lambda _: calls.append("fsync"))
        files.sync(0)
        fcntl.fcntl = disk_full
        files.sync(0)
    assert calls == ["full", "fsync"]


def test_a_draft_left_by_a_crash_is_replaced(path: Path) -> None:
    left = path.with_suffix(".new")
    left.write_bytes(b"half of something")
    write_atomically(path, b"new", mode=0o600, name=left)
    assert contents(path.parent) == {"file": b"new"}
    assert stat.S_IMODE(path.stat().st_mode) == 0o600


def test_rewriting_keeps_the_mode_and_symbolic_links(path: Path) -> None:
    link = path.with_name("x" * 255)
    link.symlink_to(path)
    path.chmod(0o764)
    rewrite(link, b"new")
    assert link.is_symlink()
    assert contents(path.parent) == {"file": b"new", link.name: b"new"}
    assert stat.S_IMODE(path.stat().st_mode) == 0o764


def test_no_module_is_replaced_unless_all_can_be_written(path: Path) -> None:
    with pytest.raises(SpecError), writing_modules({path: "new", path / "below.py": "new"}):
        pass
    assert contents(path.parent) == {"file": b"old"}
