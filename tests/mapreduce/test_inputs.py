"""Inputs are unpacked, decoded and split rightly, or refused by name."""

import bz2
import gzip
import io
import lzma
import tarfile
import tracemalloc
import zipfile
from compression import zstd
from pathlib import Path
from random import Random

import pytest
from accordant_common.compression import BLOCK
from accordant_common.files import drafting
from accordant_runtime.mapreduce import BadInput, content, lines
from accordant_runtime.mapreduce.inputs import Input, divide, find_inputs
from accordant_runtime.mapreduce.texts import check_encoding, is_binary, read, read_parts, surveyed

PACKERS = pytest.mark.parametrize(
    "packer", [gzip, bz2, lzma, zstd], ids=["gzip", "bzip2", "xz", "zstd"]
)


def saved(data, encoding=None):
    Path("a.txt").write_bytes(data)
    return surveyed(Input("a.txt", "a.txt"), encoding)


def whole(data, encoding=None):
    return read(saved(data, encoding), encoding)


def in_parts(data, size, tasks=1, encoding=None):
    ranges = [one for split in divide([saved(data, encoding)], tasks, size) for one in split]
    return [text for one in ranges for text in read_parts(one, encoding, size)]


# --- compressed files ---


@PACKERS
def test_all_streams_are_unpacked_whatever_the_name(packer):
    data = "tea\r\nf\u00fcr two\n".encode("utf-8-sig")
    assert whole(packer.compress(data[:7]) + packer.compress(data[7:])) == "tea\nf\u00fcr two\n"


@PACKERS
def test_a_truncated_archive_is_refused(packer):
    first = packer.compress(b"tea\n")
    both = first + packer.compress(b"for two\n")
    for length in {*range(10, len(both))} - {len(first)}:
        with pytest.raises(BadInput, match=r"cannot unpack a\.txt: "):
            whole(both[:length])


@PACKERS
def test_a_damaged_later_stream_is_not_dropped(packer):
    """The standard library's `open` takes it for trailing data, in bzip2 and xz."""
    second = bytearray(packer.compress(b"for two\n"))
    second[0] ^= 1
    with pytest.raises(BadInput, match=r"cannot unpack a\.txt"):
        whole(packer.compress(b"tea\n") + second)


def test_a_damaged_archive_is_refused():
    data = bytearray(gzip.compress(b"tea for two\n"))
    data[-5] ^= 1
    with pytest.raises(BadInput, match=r"cannot unpack a\.txt: damaged gzip data"):
        whole(data)


def test_the_limits_of_unpacking(monkeypatch):
    monkeypatch.setattr(content, "_KEPT_UNCOUNTED", 100)
    monkeypatch.setattr(content, "LARGEST_UNPACKED", 400)
    monkeypatch.setattr(content, "LARGEST_UNPACKED_IN_PARTS", 800)
    assert whole(gzip.compress(b"tea\n" * 100)) == "tea\n" * 100
    with pytest.raises(BadInput, match=r"a\.txt unpacks to more than .*; give --split-size"):
        whole(gzip.compress(b"tea\n" * 101))
    assert in_parts(gzip.compress(b"tea\n" * 200), 400) == ["tea\n" * 100] * 2
    with pytest.raises(BadInput, match="decompress it first"):
        in_parts(gzip.compress(b"tea\n" * 201), 400)


# --- binary files ---


def archive(kind):
    file = io.BytesIO()
    if kind == "zip":
        with zipfile.ZipFile(file, "w") as zipped:
            zipped.writestr("a", "tea")
    else:
        with tarfile.open(fileobj=file, mode=kind) as tar:
            tar.addfile(tarfile.TarInfo("a"))
    return file.getvalue()


NOISE = Random(1).randbytes(3000)
BINARY = {
    "noise": NOISE,
    "PDF": b"%PDF-1.4\n1 0 obj\n",
    "zip": archive("zip"),
    "tar": archive("w"),
    "tar.gz": archive("w:gz"),
    "packed twice": gzip.compress(gzip.compress(b"tea for two")),
}


@pytest.mark.parametrize("encoding", [None, "latin-1"])
@pytest.mark.parametrize("kind", BINARY)
def test_a_binary_file_is_refused_by_name(kind, encoding):
    with pytest.raises(BadInput, match=r"a\.txt"):
        whole(BINARY[kind], encoding)
    assert is_binary(Input("a.txt", "a.txt"), encoding)


@pytest.mark.parametrize(
    "data",
    [b"\xff\xfe" + NOISE, b"tea\n" * BLOCK + NOISE, b"\0\0\0\1Bud1\0\0"],
    ids=["after a mark", "after text", "ASCII"],
)
def test_binary_data_that_begins_like_text_is_refused(data):
    with pytest.raises(BadInput, match=r"a\.txt is (a binary file|not utf-8 text)"):
        whole(data)


def test_control_codes_in_a_text_are_kept():
    text = "\x1b[31mred\x1b[0m\x01field\x01\x0c\n"
    assert whole(text.encode()) == text
    fields = "caf\u00e9\x01a\x02b\x03c\n" * 9
    assert whole(fields.encode("latin-1"), "latin-1") == fields
    assert whole(b"one\0two\0\0", "utf-8") == "one\0two\0\0"


# --- parts ---

# In UTF-16 and UTF-32, these characters have the bytes of a line's end.
TRICKY = "a\u0a0d\u0d0a\u0100\u0a00\u0100\u010a\U0001000a\ufeff"


@pytest.mark.parametrize(
    ("codec", "mark", "given"),
    [
        ("utf-8", "", None),
        ("utf-8", "\ufeff", "utf-8-sig"),
        ("utf-16-le", "\ufeff", "utf-16"),
        ("utf-16-be", "\ufeff", "utf-16"),
        ("utf-32-be", "\ufeff", "utf-32"),
        ("gb18030", "", "gb18030"),
    ],
)
def test_parts_are_whole_lines_and_the_same_for_any_tasks(codec, mark, given, monkeypatch):
    monkeypatch.setattr(content, "BLOCK", 7)
    random = Random(1)
    text = "a" + "".join(random.choices([*TRICKY, "\n", "\r", "\r\n", "long" * 9], k=60)) + "z"
    data = (mark + text).encode(codec)
    for size in (1, 2, 5, 31, 1000):
        parts = in_parts(data, size, 1, given)
        assert "".join(parts) == text.replace("\r\n", "\n").replace("\r", "\n")
        assert all(part.endswith("\n") for part in parts[:-1])
        assert in_parts(data, size, 9, given) == parts
        assert in_parts(gzip.compress(data), size, 9, given) == parts
    assert [part.count("\n") for part in in_parts(data, 1, 9, given)[:-1]] == [1] * (
        parts[0].count("\n")
    )


def test_one_file_is_shared_among_all_tasks():
    splits = divide([saved(b"tea\n" * 100_000)], 4, 1000)
    assert len(splits) == 4
    for split in splits:
        assert 85_000 < sum(one.stop - one.start for one in split) < 115_000


def test_an_empty_file_is_one_empty_part():
    assert in_parts(b"", 10) == [""]


def test_an_invalid_byte_is_located_in_its_file():
    with pytest.raises(BadInput, match=r"a\.txt is not utf-8 text \(byte 11\)"):
        in_parts(b"tea\nfor\ncaf\xe9\n", 1, 2)


def test_a_long_line_stays_whole_up_to_a_limit(monkeypatch):
    monkeypatch.setattr(lines, "LONGEST_LINE", 200_000)
    assert in_parts(b"a" * 150_000 + b"\nb\n", 100, 4) == ["a" * 150_000 + "\n", "b\n"]
    with pytest.raises(BadInput, match=r"a\.txt has a line of more than .* at byte 100,"):
        in_parts(b"a" * 250_000 + b"\n", 100, 4)


@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_parts_take_bounded_memory(pack):
    one = saved(pack(b"tea for two\n" * 500_000))
    tracemalloc.start()
    try:
        assert sum(map(len, read_parts(one, None, 50_000))) == 6_000_000
        assert tracemalloc.get_traced_memory()[1] < 1_000_000
    finally:
        tracemalloc.stop()


def test_an_encoding_with_a_state_is_not_split():
    with pytest.raises(BadInput, match="can be read only from its start"):
        check_encoding("iso-2022-kr", in_parts=True)


# --- files that change, and hidden ones ---


def test_every_attempt_reads_the_same_of_a_file_that_changes():
    one = saved(b"tea\n")
    Path("a.txt").write_bytes(b"tea\nlater\n")
    assert read(one, None) == "tea\n"
    for other in (b"te", b"pot\n"):
        Path("a.txt").write_bytes(other)
        with pytest.raises(BadInput, match=r"a\.txt differs from the file with which"):
            read(one, None)


def test_only_names_that_are_found_in_a_directory_count_as_hidden():
    for name in ("in/.git/HEAD", "in/_SUCCESS", "in/sub/.a", "in/sub/b_", "_given/c", ".d"):
        Path(name).parent.mkdir(exist_ok=True)
        Path(name).touch()
    asked = []
    found = find_inputs([Path("in"), Path("_given"), Path(".d")], Path("out"), asked.append)
    assert [one.name for one in found] == ["in/sub/b_", "_given/c", ".d"]
    assert list(map(str, asked)) == ["in/_SUCCESS", "in/.git", "in/sub/.a"]


# --- the output among the inputs ---


def names_beside_output(data):
    Path("logs").mkdir()
    Path("logs/a").touch()
    Path("logs/out").write_bytes(data)
    return [one.name for one in find_inputs([Path("logs")], Path("logs/out"))]


@pytest.mark.parametrize(
    "data", [b"", b'["a", 1]\n', b'["a", "%s"]\n' % (b"a" * 2**20)], ids=["empty", "short", "long"]
)
def test_an_earlier_output_is_no_input(data):
    assert names_beside_output(data) == ["logs/a"]


@pytest.mark.parametrize(
    "data",
    [b"tea\n", b"[12:00] tea\n", b'{"a": 1, "b": 2}\n', b"[1]\n"],
    ids=["text", "log", "object", "array"],
)
def test_an_input_in_a_directory_is_not_replaced_by_the_output(data):
    with pytest.raises(BadInput, match="logs/out is also an input"):
        names_beside_output(data)


def test_the_unfinished_output_of_a_killed_run_is_no_input():
    with drafting(Path("out")) as draft:
        name = draft.name.name
    assert names_beside_output(b"") == ["logs/a"]
    Path("logs", name).write_text('["a", 1]\n')
    assert [one.name for one in find_inputs([Path("logs")], Path("logs/out"))] == ["logs/a"]
