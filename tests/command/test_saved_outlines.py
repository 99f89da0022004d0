"""`verify --save-outlines` never replaces what somebody has written."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from accordant.pipeline.saving.saved_outlines import save_outlines

OUTLINE = "    proof:\n        never armed(n.tick)  # fails\n"


@pytest.mark.regression
def test_an_edited_outline_is_kept(tmp_path: Path) -> None:
    claim = SimpleNamespace(name="ends", outline=OUTLINE)
    document: Any = SimpleNamespace(file="queue.accord", eventualities=[claim])
    notes: list[str] = []
    save_outlines(tmp_path, document, notes.append)
    edited = OUTLINE + "        by begins(n)\n"
    (tmp_path / "queue-ends.outline").write_text(edited, "utf-8")
    for _ in range(2):
        save_outlines(tmp_path, document, notes.append)
    assert {path.name: path.read_text("utf-8") for path in tmp_path.glob("*.outline")} == {
        "queue-ends.outline": edited,
        "queue-ends.2.outline": OUTLINE,
    }
    assert "queue-ends.2.outline is written" in notes[-1]
