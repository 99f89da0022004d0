"""Vacuous specs are reported, and others are not."""

import threading
from pathlib import Path

import accordant
import pytest
from accordant import deadline
from accordant.model.system import Axiom
from accordant.model.term import FALSE
from accordant.modelcheck.bugs.bug_search import SearchOptions, ViolationSearch
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.prove import vacuity
from accordant.prove.vacuity import Evidence, findings
from msgspec.structs import replace

from tests.compiling import model_of
from tests.prove.specimens import model_of_file, text_of

PATIENT = SearchOptions(seconds=60)


def test_sound_specs_have_no_findings() -> None:
    for name in ("paxos.accord", "two_phase_commit.accord"):
        model = model_of_file(name)
        assert findings(model, ViolationSearch(model, PATIENT), seconds=60) == ()


def vacuous() -> str:
    return text_of("two_phase_commit.accord").replace(
        "on Inquire(transaction):",
        "on Inquire(transaction) when decision[transaction] = Commit and transaction in open:",
    )


@pytest.mark.slow
def test_an_action_that_never_happens_is_a_note() -> None:
    model = model_of(vacuous())
    search = ViolationSearch(model, SearchOptions(seconds=60, layers=6))
    (finding,) = findings(model, search, seconds=60)
    assert (finding.severity, finding.kind) == ("note", "unseen_action")
    assert finding.name == "Coordinator.on_inquire"
    assert "layers with 1 Coordinator" in finding.message
    assert finding.span is not None


@pytest.mark.slow
def test_with_a_proof_it_is_an_error() -> None:
    model = model_of(vacuous())
    search = ViolationSearch(model, SearchOptions(seconds=60, layers=4))
    evidence = Evidence(dead=frozenset(["Coordinator.on_inquire"]))
    (finding,) = findings(model, search, evidence, seconds=60)
    assert (finding.severity, finding.kind) == ("error", "dead_action")


def test_a_proof_about_an_action_that_was_seen_is_not_believed() -> None:
    model = model_of_file("two_phase_commit.accord")
    evidence = Evidence(dead=frozenset(["Coordinator.on_inquire"]))
    assert findings(model, ViolationSearch(model, PATIENT), evidence, seconds=60) == ()


def test_inconsistent_axioms() -> None:
    model = model_of_file("two_phase_commit.accord")
    evidence = Evidence(inconsistent=True)
    (finding,) = findings(model, ViolationSearch(model, PATIENT), evidence)
    assert (finding.severity, finding.kind) == ("error", "inconsistent")
    hopeless = replace(model, axioms=(*model.axioms, Axiom("no", FALSE, "fact")))
    kinds = [f.kind for f in findings(hopeless, ViolationSearch(hopeless, PATIENT), seconds=60)]
    assert kinds[0] == "no_initial_state"


@pytest.mark.ci
def test_thresholds_that_no_small_number_meets() -> None:
    text = text_of("paxos.accord").replace("2 * size > total", "size >= 9")
    model = model_of(text)
    (finding,) = findings(model, ViolationSearch(model, PATIENT))
    assert (finding.severity, finding.kind) == ("note", "inconsistent")


def test_redundant_invariants_are_handed_through() -> None:
    model = model_of_file("two_phase_commit.accord")
    evidence = Evidence(redundant=frozenset(["open_is_undecided"]))
    (finding,) = findings(model, ViolationSearch(model, PATIENT), evidence, seconds=60)
    assert (finding.severity, finding.kind) == ("note", "redundant")
    assert finding.span is not None


@pytest.mark.ci
def test_a_guard_that_reads_many_rows_is_seen_to_hold() -> None:
    spec = Path(__file__).parents[1] / "specs/rows_read_after_a_loop.accord"
    result = accordant.verify(spec, jobs=1, cache=False, timeout=120)
    assert (result.status, result.data["findings"]) == ("proved", [])


LAMP = """protocol Lamp
request Press
request Repair
role N single:
    presses: int
    on request Press: presses += 1
    on request Repair when presses {guard}: presses := 0
safety counts: N.presses >= 0
"""


@pytest.mark.ci
@pytest.mark.parametrize(("guard", "status"), [("> 1", "proved"), ("< 0", "unreachable handler")])
def test_a_search_that_does_not_end_leaves_the_verdict_to_the_solver(
    guard: str, status: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    calls = []

    def endless(*arguments: object) -> None:
        calls.append(arguments)
        threading.Event().wait(60)
        raise AssertionError("the search was not interrupted")

    monkeypatch.setattr(NoveltySearch, "actions", endless)
    monkeypatch.setattr(vacuity, "_SEARCH_SECONDS", 0.1)
    monkeypatch.setattr(deadline, "GRACE", 0.1)
    spec = tmp_path / "lamp.accord"
    spec.write_text(LAMP.format(guard=guard), "utf-8")
    result = accordant.verify(spec, jobs=1, cache=False, timeout=120)
    assert calls
    assert result.status == status
    assert "out_of_time" not in {finding["kind"] for finding in result.data["findings"]}
