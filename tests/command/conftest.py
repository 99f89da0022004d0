"""Every test works in an empty directory, with the proofs that the tests share."""

from pathlib import Path

import pytest

from tests.command.running import FORGETFUL, ONCE, WEAK
from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas


@pytest.fixture(autouse=True)
def work(tmp_path: Path, proofs: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the present directory, which holds three specs."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))
    for name, text in (("once", ONCE), ("forgetful", FORGETFUL), ("weak", WEAK)):
        (tmp_path / f"{name}.accord").write_text(text)
    return tmp_path
