"""Advice is given only where it applies, and with the conditions under which it is right."""

from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas import unfinished_report as unfinished
from accordant.pipeline.proof.stages import inference, of_infer
from accordant.prove.lemmas.declaration import Declaration

from tests.command.test_next_step import RELAY, SECOND
from tests.inference.derived.off import without_derived_lemmas as without_derived_lemmas

RETRY = """protocol Retry
network at most once
request Commit
message Put
message Stored
message Exists
role Store single never crashes:
    written: bool
    on Put:
        if written: reply Exists
        else:
            written := true
            reply Stored
role Writer single never crashes:
    answered: bool
    conflict: bool
    on request Commit when not answered: send Put to Store
    on Stored when not answered: answered := true
    on Exists when not answered: conflict := true
safety alone: not Writer.conflict
"""
SUM = """protocol Sum
request Go
message Add(amount: int)
role Node single never crashes:
    sum_so_far: int = 0
    on request Go: send Add(1) to Node
    on Add(amount): sum_so_far += amount
safety in_range: 0 <= Node.sum_so_far <= 1
"""
UNARMED = """protocol Unarmed
request Begin
role Db single never crashes:
    begun: bool
    finished: bool
    timer finish
    on request Begin:
        begun := true
        arm finish
    on timeout finish: finished := true
safety fine: CLAIM
"""
RESIGN = """protocol Resign
request Resign
message Beat
role Primary single never crashes:
    serving: bool = true
    timer beat after 50 to 50
    on start: arm beat
    on timeout beat:
        send Beat to Backup
        arm beat
    on request Resign: serving := false
role Backup single never crashes:
    serving: bool
    timer takeover after 300 to 450
    on start: arm takeover
    on Beat: arm takeover
    on timeout takeover: serving := true
eventually fails_over when stable: not Primary.serving leads to Backup.serving
"""
ONE_CALL = """protocol OneCall
network at most once, reliable
message Write
message Written
role Db single never crashes:
    on Write: reply Written
role Client single:
    durable done: bool
    on start: send Write to Db
    on recover: send Write to Db
    on Written: done := true
eventually finishes: true leads to Client.done
"""


def written(tmp_path: Path, text: str) -> Path:
    (path := tmp_path / "spec.accord").write_text(text)
    return path


def notes(result: accordant.VerifyResult) -> list[str]:
    return [one["declaration"] for one in result.data["properties"][0]["excluded_by"]]


@pytest.mark.slow
def test_the_note_on_a_link_says_when_it_is_wrong(tmp_path: Path) -> None:
    result = accordant.verify(written(tmp_path, RETRY), jobs=1)
    assert notes(result) == ["fifo"]
    text = " ".join(result.text.split())
    assert "only if the real system guarantees it" in text
    assert "outside service do not, since a retry uses a new connection" in text


@pytest.mark.ci
@pytest.mark.parametrize(
    "text", [RETRY.replace("on Exists when not answered", "on Exists"), SUM], ids=["order", "twice"]
)
def test_a_fault_that_the_violation_does_not_need_gets_no_note(tmp_path: Path, text: str) -> None:
    result = accordant.verify(written(tmp_path, text), jobs=1)
    assert (result.status, notes(result)) == ("refuted", [])


@pytest.mark.slow
def test_a_refuted_claim_shows_no_state_that_may_be_unreachable(tmp_path: Path) -> None:
    spec = written(tmp_path, SUM)
    assert "does not preserve" not in accordant.verify(spec, jobs=1).text
    assert "does not preserve" not in accordant.verify(spec, jobs=1, details=True).text


@pytest.mark.ci
@pytest.mark.slow(but=["verify"])
@pytest.mark.parametrize("command", [accordant.verify, accordant.explore])
def test_a_counterexample_with_armed_timers_is_preferred(tmp_path: Path, command) -> None:
    text = command(written(tmp_path, UNARMED.replace("CLAIM", "not Db.finished"))).text
    assert "1. d1: on request Begin" in text
    assert ", if only armed timers fire" in text
    assert "not armed" not in text


@pytest.mark.ci
@pytest.mark.slow(only=["verify"])
@pytest.mark.parametrize("command", [accordant.verify, accordant.explore])
def test_the_report_says_if_there_is_none(tmp_path: Path, command) -> None:
    spec = written(tmp_path, UNARMED.replace("CLAIM", "Db.finished implies Db.begun"))
    text = command(spec).text
    assert "none was found with only armed timers" in text
    assert "step 1 fires the timer `finish`, which is not armed" in text


@pytest.mark.slow
@pytest.mark.parametrize("beat", ["50 to 50", "50 to 400"])
def test_the_delays_of_a_watchdog_are_not_blamed(tmp_path: Path, beat: str) -> None:
    result = accordant.verify(written(tmp_path, RESIGN.replace("50 to 50", beat)), jobs=1)
    assert result.status == "refuted"
    assert "delays" not in result.data["eventualities"][0]["lasso"]["text"]


@pytest.mark.ci
def test_a_larger_size_is_advised_only_if_it_may_help(tmp_path: Path) -> None:
    result = accordant.verify(written(tmp_path, ONE_CALL), jobs=1)
    assert result.data["eventualities"][0]["next"] is None


@pytest.mark.ci
@pytest.mark.slow(but=["infer"])
@pytest.mark.parametrize("command", [accordant.verify, accordant.infer])
@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_lemma_that_an_execution_refutes_is_not_suggested(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command
) -> None:
    false = Declaration("idle", "invariant idle:\n    forall n: Node: not n.done\n")
    failed = Found((), False, "the search made no progress", nearly=(false, SECOND), exhausted=True)
    monkeypatch.setattr(inference, "find", lambda *arguments: failed)
    monkeypatch.setattr(of_infer, "find_in_parallel", lambda *arguments: failed)
    options = {"search": 0.2, "infer_time": 5} if command is accordant.verify else {}
    result = command(written(tmp_path, RELAY), jobs=1, **options)
    assert [one["name"] for one in result.data["failure"]["additions"]] == ["second"]


def test_a_lemma_is_not_suggested_without_time_to_search(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(unfinished, "time_left", lambda: 1.0)
    found = Found((), False, "time ran out", out_of_time=True, nearly=(SECOND,))
    one = compile_file(written(tmp_path, RELAY))
    assert unfinished.worth_stating(one, found, 0, lambda *_: None).nearly == ()
