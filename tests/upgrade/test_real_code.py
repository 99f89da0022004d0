"""Soundness: the generated code of two versions, with its migrations, takes only composed steps."""

from pathlib import Path

import accordant
import pytest

from tests.upgrade.versions import EDITS, JOBS, edited


@pytest.mark.slow
@pytest.mark.parametrize("name", EDITS)
def test_runs_conform_to_the_composition(name: str, tmp_path: Path) -> None:
    old, new = tmp_path / "old.accord", tmp_path / "new.accord"
    old.write_text(JOBS)
    new.write_text(edited(JOBS, *EDITS[name]))
    result = accordant.simulate(
        new,
        previous=old,
        mode="stop" if name == "a set becomes a map" else "rollback",
        seeds=4,
        steps=80,
        jobs=1,
        safety_only=True,
    )
    assert result.ok, str(result)
