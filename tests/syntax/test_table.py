"""The table that is kept between runs changes nothing but the time it takes."""

from __future__ import annotations

from pathlib import Path

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.syntax import parser_cache
from accordant.syntax.automaton import END
from accordant.syntax.parser import read
from accordant.syntax.parser_cache import load_parser, table_directories
from lark import Lark, Token, Tree

SPECS = Path(__file__).parents[2] / "specs"
TEXT = (SPECS / "paxos.accord").read_text("utf-8")


def lexed(parser: Lark) -> list[tuple[str, str]]:
    return [(token.type, str(token)) for token in parser.lex(TEXT)]


@pytest.mark.slow
def test_kept_spoilt_and_missing_tables(tmp_path: Path) -> None:
    fresh = lexed(load_parser())
    assert lexed(load_parser([tmp_path])) == fresh
    (kept,) = tmp_path.iterdir()
    assert lexed(load_parser([tmp_path])) == fresh
    kept.write_bytes(kept.read_bytes()[:1000])
    assert lexed(load_parser([tmp_path])) == fresh


@pytest.mark.slow
def test_the_next_directory_is_used_where_one_cannot_be(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("not a directory")
    load_parser([tmp_path / "file", tmp_path / "made"])
    (kept,) = (tmp_path / "made").iterdir()
    assert kept.suffix == ".table"
    assert lexed(load_parser([tmp_path / "file"])) == lexed(load_parser())


def test_a_table_of_another_grammar_is_replaced(tmp_path: Path) -> None:
    old = tmp_path / "grammar.0123456789abcdef.table"
    old.write_bytes(b"old")
    load_parser([tmp_path])
    (kept,) = tmp_path.iterdir()
    assert kept != old


def test_without_bytecode_the_user_s_cache_directory_is_used(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.setattr("sys.dont_write_bytecode", True)
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    assert table_directories() == (tmp_path / "accordant",)
    monkeypatch.setattr("sys.dont_write_bytecode", False)
    first, second = table_directories()
    assert (len({first, second}), second) == (2, tmp_path / "accordant")


def with_places(part: Tree[Token] | Token | None) -> object:
    """Return a part of a tree with where it stands."""
    if not isinstance(part, Tree):
        return part
    place = part.meta
    where = () if place.empty else (place.line, place.column, place.end_line, place.end_column)
    return part.data, where, [with_places(child) for child in part.children]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["raft", "consistent_hashing", "reliable_broadcast"])
def test_a_part_that_is_passed_on_stands_where_it_did(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = (SPECS / f"{name}.accord").read_text("utf-8")
    tokens = [*read(Source(name, text), Diagnostics())[1], Token(END, "")]
    found = []
    for passes_on in (parser_cache._passes_on, lambda rule: False):
        monkeypatch.setattr(parser_cache, "_passes_on", passes_on)
        parser = load_parser().parse_interactive()
        found.append(with_places([parser.feed_token(token) for token in tokens][-1]))
    assert found[0] == found[1]
