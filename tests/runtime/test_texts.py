"""Files are read as editors, shells and word processors save them."""

from pathlib import Path

import pytest
from accordant.diagnostics import Diagnostics
from accordant.syntax import digest, load, parse
from accordant_common.text_files import TextError, decode
from accordant_runtime.host.config import read_constants

SPEC = """protocol Sample
    \"\"\"Caf\u00e9.\"\"\"
request Go
role Node:
    durable went: bool
    on request Go when not went:
        went := true
"""


@pytest.mark.parametrize("ends", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_marks_and_line_ends(tmp_path: Path, encoding: str, ends: str) -> None:
    path = tmp_path / "sample.accord"
    path.write_bytes(SPEC.replace("\n", ends).encode(encoding))
    assert load(path).text == SPEC


def test_spaces_that_do_not_break(tmp_path: Path) -> None:
    path = tmp_path / "sample.accord"
    path.write_text(
        SPEC.replace("    ", " \u00a0\u202f\u00a0").replace("not went", "not\u00a0went")
    )
    source, diagnostics = load(path), Diagnostics()
    assert parse(source, diagnostics) is not None
    assert diagnostics.items == []
    path.write_text(SPEC)
    assert digest(source) == digest(load(path))


def test_constants_too(tmp_path: Path) -> None:
    path = tmp_path / "constants.toml"
    path.write_bytes('[n1]\rid = "a\u00a0b"\r'.encode("utf-8-sig"))
    assert read_constants(path) == {"n1": {"id": "a\u00a0b"}}


@pytest.mark.parametrize(
    ("data", "line", "column"),
    [
        ("# a\r\n# Caf\u00e9".encode("cp1252"), 2, 6),
        ("na\u00efve ".encode("utf-8-sig") + b"\xa0", 1, 7),
        (SPEC.encode("utf-16"), 1, 1),
        ("tea".encode("utf-16-le"), 1, 2),
    ],
    ids=["cp1252", "stray byte", "utf-16", "utf-16 without a mark"],
)
def test_anything_else_is_refused_with_its_place(data: bytes, line: int, column: int) -> None:
    with pytest.raises(TextError, match=f"line {line}, column {column}.; save it as UTF-8"):
        decode(data)
