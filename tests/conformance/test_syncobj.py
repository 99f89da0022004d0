"""PySyncObj, a Raft library that was not written for Accordant, against a spec of its election."""

from pathlib import Path

import accordant
import pytest

from tests.conformance.syncobj import SPEC, check

pytestmark = pytest.mark.ci


@pytest.mark.filterwarnings("ignore:unclosed file")  # PySyncObj leaves its metadata file open
@pytest.mark.parametrize("restarts", [False, True])
def test_it_conforms_with_a_journal(tmp_path: Path, restarts: bool) -> None:
    result, lines = check(tmp_path, 0, 10, journal=True, restarts=restarts)
    assert result, result.text
    assert result.data["inferred"]["timeout election"] > 1
    assert any("restarted" in line for line in lines) == restarts


@pytest.mark.slow
def test_without_a_journal_a_restarted_node_reuses_a_term(tmp_path: Path) -> None:
    result, lines = check(tmp_path, 0, 10, restarts=True)
    assert result.status == "deviates"
    node, before = result.data["place"]["node"], lines[: result.line[1] - 1]
    assert lines[result.line[1] - 1].endswith("request_vote term=1")
    assert any(line.endswith(f"{node} restarted") for line in before)
    assert result.data["variables"]["term"] != "0"


@pytest.mark.slow
def test_a_duplicated_vote_counts_twice(tmp_path: Path) -> None:
    result, lines = check(tmp_path, 0, 11, duplicates=True, nodes="abcde")
    assert result.status == "deviates"
    assert "append_entries" in lines[result.line[1] - 1]
    assert result.data["variables"]["state"] == "Candidate"
    assert len(result.data["variables"]["votes"].split(",")) == 2


@pytest.mark.slow
def test_the_spec_is_proved() -> None:
    assert accordant.verify(SPEC).status == "proved"
