"""What a node notes of disks: names that stay, and are others in a copy."""

from pathlib import Path

import pytest
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.disk_ids import FILE, DiskIds, rename_disks


def test_notes_are_there_again(tmp_path: Path) -> None:
    first = DiskIds(tmp_path)
    first.meet("s2", "aa")
    first.meet("s3", "")  # says nothing of its disk
    first.meet("s2", "bb")
    again = DiskIds(tmp_path)
    assert (again.own, again.of("s2"), again.of("s3")) == (first.own, "aa", "")
    assert len(first.own) == 16


def test_each_directory_has_another_name(tmp_path: Path) -> None:
    for name in "ab":
        (tmp_path / name).mkdir()
    assert DiskIds(tmp_path / "a").own != DiskIds(tmp_path / "b").own


def test_copies_know_each_other_and_not_what_they_are_copies_of(tmp_path: Path) -> None:
    for name in ("s1", "s2"):
        (tmp_path / name).mkdir()
    before = {name: DiskIds(tmp_path / name) for name in ("s1", "s2")}
    before["s1"].meet("s2", before["s2"].own)
    before["s2"].meet("s1", before["s1"].own)
    for name in ("s1", "s2"):
        rename_disks(tmp_path / name, "copy")
    one, other = DiskIds(tmp_path / "s1"), DiskIds(tmp_path / "s2")
    assert (one.of("s2"), other.of("s1")) == (other.own, one.own)
    assert one.own != before["s1"].own
    assert other.own != before["s2"].own


@pytest.mark.parametrize(
    ("data", "text"),
    [
        (b"", "damaged"),
        (b'{"format":1,"own":"ab","others":{},"checksum":5}', "damaged"),
        (b'{"format":2,"own":"ab","others":{},"checksum":5}', "the format 2"),
    ],
)
def test_what_is_not_right_is_refused(tmp_path: Path, data: bytes, text: str) -> None:
    (tmp_path / FILE).write_bytes(data)
    with pytest.raises(StorageError, match=text):
        DiskIds(tmp_path)
    assert (tmp_path / FILE).read_bytes() == data
