"""Files are read as editors, shells and word processors save them."""

from __future__ import annotations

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
MARKS = {"utf-16-le": b"\xff\xfe", "utf-16-be": b"\xfe\xff", "utf-8": b"\xef\xbb\xbf"}


@pytest.mark.parametrize("ends", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("encoding", [*MARKS, "utf-32-le"])
@pytest.mark.parametrize("marked", [True, False])
def test_encodings_and_line_ends(tmp_path: Path, encoding: str, ends: str, marked: bool) -> None:
    if encoding == "utf-32-le":
        marked = True  # nobody saves it, and without a mark nobody can tell it from other files
    mark = {**MARKS, "utf-32-le": b"\xff\xfe\0\0"}[encoding] if marked else b""
    path = tmp_path / "sample.accord"
    path.write_bytes(mark + SPEC.replace("\n", ends).encode(encoding))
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
    text = '[n1]\u00a0# the\u00a0first\nid\u00a0=\u00a0"a\u00a0b"\n'
    path.write_bytes(b"\xff\xfe" + text.replace("\n", "\r").encode("utf-16-le"))
    assert read_constants(path) == {"n1": {"id": "a\u00a0b"}}


@pytest.mark.parametrize(
    ("text", "encoding", "message"),
    [
        (
            "# a\n# Caf\u00e9 cr\u00e8me",
            "cp1252",
            "(line 2, column 6): it is probably in Windows-1252",
        ),
        (
            "# \u043f\u0440\u0438\u0432\u0435\u0442 \u043c\u0438\u0440",
            "cp1251",
            "(line 1, column 3): it is probably in Windows-1251",
        ),
    ],
)
def test_other_code_pages_are_named(text: str, encoding: str, message: str) -> None:
    with pytest.raises(TextError) as raised:
        decode(text.encode(encoding))
    assert message in str(raised.value)
    assert raised.value.shown == text


def test_a_stray_byte_does_not_make_utf8_another_encoding() -> None:
    with pytest.raises(TextError, match=r"\(line 2, column 7\): a byte there") as raised:
        decode(b"caf\xc3\xa9\nna\xc3\xafve \xa0 end")
    assert raised.value.shown == "caf\u00e9\nna\u00efve \ufffd end"
    assert raised.value.code_page is None


def test_half_a_letter() -> None:
    with pytest.raises(
        TextError, match="it starts like UTF-16 text, but is not valid in that encoding"
    ):
        decode(b"\xff\xfea")
