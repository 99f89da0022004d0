"""Every test works in a folder with a few specs, beside one that the server must not read."""

from pathlib import Path

import pytest

from tests.command.running import FORGETFUL, ONCE, WEAK


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, proofs: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    inside = tmp_path.resolve() / "project"
    inside.mkdir()
    for name, text in (("once", ONCE), ("forgetful", FORGETFUL), ("weak", WEAK)):
        (inside / f"{name}.accord").write_text(text)
    (tmp_path / "project2").mkdir()
    (tmp_path / "project2" / "other.accord").write_text("protocol Other\nopaque Private\n")
    monkeypatch.chdir(inside)
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))
    return inside
