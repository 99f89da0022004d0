"""The table that is kept between runs changes nothing but the time it takes."""

from pathlib import Path

import pytest
from accordant.syntax import parser_cache
from accordant.syntax.parser_cache import load_parser

TEXT = (Path(__file__).parents[2] / "specs/paxos.accord").read_text("utf-8")


def lexed() -> list[tuple[str, str]]:
    return [(token.type, str(token)) for token in load_parser().lex(TEXT)]


@pytest.mark.slow
def test_kept_spoilt_and_missing_tables(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(parser_cache, "user_cache_path", lambda *_, **__: directory)
    directory = tmp_path / "cache"
    fresh = lexed()
    (kept,) = directory.iterdir()
    written = kept.stat().st_mtime_ns
    assert (lexed(), kept.stat().st_mtime_ns) == (fresh, written)
    kept.write_bytes(kept.read_bytes()[:1000])
    assert lexed() == fresh
    assert kept.stat().st_size > 1000
    directory = kept / "not a directory"
    assert lexed() == fresh
    monkeypatch.chdir(tmp_path)
    directory = Path("relative")
    assert lexed() == fresh
    assert not directory.exists()
