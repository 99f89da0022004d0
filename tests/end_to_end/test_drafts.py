"""First drafts of protocols with known bugs, written without regard for the language's limits."""

from pathlib import Path

import accordant
import pytest

DRAFTS = {
    "checkout": "stock_never_negative",
    "pods": "one_copy",
    "readindex": "reads_are_fresh",
    "table": "table_is_readable",
    "terms": "one_history",
}


def path(name: str) -> Path:
    return Path(__file__).parent / "drafts" / f"{name}.accord"


@pytest.mark.ci
@pytest.mark.slow(but=["terms"])
@pytest.mark.parametrize("name", DRAFTS)
def test_a_draft_builds(name: str, tmp_path: Path) -> None:
    built = accordant.build(path(name), output=tmp_path, unproved=True)
    assert accordant.load(built.path).PROTOCOL.lower() == name


@pytest.mark.slow
@pytest.mark.parametrize(("name", "claim"), DRAFTS.items())
def test_the_bug_of_a_draft_is_found(name: str, claim: str) -> None:
    assert accordant.verify(path(name)).claim(claim).status == "refuted"
