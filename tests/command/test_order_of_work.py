"""What `verify` tries first, what it keeps after an edit, and when it stops."""

import tomllib
from dataclasses import dataclass
from pathlib import Path

import accordant
import pytest
from accordant.cache import Cache
from accordant.frontend import compile_file
from accordant.inference import find, patience
from accordant.options.settings import VerifySettings
from accordant.pipeline.proof.finishing import infer_seconds
from accordant.pipeline.proof.stages import (
    guesses,
    last_run,
)
from accordant.prove.lemmas.declaration import Declaration

from tests.inference.specimens import REGISTRATION

ROOT = Path(__file__).parents[2]
EDITS = ROOT / "benchmarks" / "edits"
ELECTION = (EDITS / "election.accord").read_text()
GUARDED = ELECTION.replace("on Vote from voter:", "on Vote from voter when voter not in votes:")
ASKED = "safety asked: forall c: Candidate: output Elected at c implies requested Stand at c\n"


@pytest.fixture
def verify(tmp_path):
    """Return a function that saves a text in one file and verifies it, with a cache of its own."""

    def run(text, **options):
        (tmp_path / "spec.accord").write_text(text)
        return accordant.verify(
            tmp_path / "spec.accord", jobs=1, cache=tmp_path / "cache", **options
        )

    return run


def shorten_patience(monkeypatch):
    monkeypatch.setattr("accordant.inference.patience.patience_for", lambda seconds: 0.01)


def forbidden(*arguments, **keywords):
    pytest.fail("this work is not needed")


def work_on(verify, text):
    """Return the verdict on a text, and whether it has needed a search for lemmas."""
    shown = []
    status = verify(text, progress=shown.append).status
    return status, any(one.message.startswith(("inferring", "deriving")) for one in shown)


@pytest.mark.slow
@pytest.mark.parametrize(
    "edited", [GUARDED, ELECTION.replace("voted", "chosen")], ids=["guard", "new name"]
)
def test_an_edit_keeps_the_lemmas(verify, edited):
    assert work_on(verify, ELECTION) == ("proved", True)
    assert work_on(verify, edited) == ("proved", False)


@pytest.mark.slow
def test_a_shallow_bug_comes_before_any_lemma_and_its_fix_has_the_old_ones(verify):
    verify(ELECTION)
    assert work_on(verify, ELECTION.replace("durable ", "")) == ("refuted", False)
    assert work_on(verify, GUARDED) == ("proved", False)


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_new_claim_that_is_open_leaves_the_old_one_proved(verify, monkeypatch):
    verify(ELECTION)
    result = verify(ELECTION + ASKED, quick=True)
    verdicts = {claim["name"]: claim["status"] for claim in result.data["properties"]}
    assert (verdicts["one_leader"], verdicts["asked"]) == ("proved", "unknown")


@pytest.mark.slow
def test_no_infer_leaves_out_the_lemmas_of_the_last_run(verify):
    verify(ELECTION)
    assert verify(GUARDED, infer=False, search=0.01).status == "not inductive"


@pytest.mark.slow
def test_written_invariants_come_before_those_of_the_last_run(verify):
    verify(ELECTION)
    written = """
fact meet: forall p, q: Majority: exists v: Voter: v in p and v in q
invariant a: forall v: Voter, c: Candidate: sent Vote from v to c implies v.voted = some c
invariant b: forall v: Voter, c: Candidate: v in c.votes implies v.voted = some c
invariant c: forall c: Candidate:
    output Elected at c implies exists q: Majority: forall v in q: v.voted = some c
"""
    result = verify(ELECTION + written)
    assert result.status == "proved"
    assert result.data["inferred"] == []


PINGS = """protocol Pings
request Go
message Ping(loud: bool)
output Whisper
role Node:
    bad: bool
    on request Go: broadcast Ping(true) to Node
    on Ping(loud):
        if not loud: bad := true
safety good: forall n: Node: not n.bad
"""


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "handler",
    [
        "on Ping(loud) when not loud: output Whisper",
        "on Ping(loud) when not loud: bad := not loud and loud",
        "on Ping(loud): output Whisper",
    ],
)
def test_needless_lemmas_of_the_last_run_change_no_verdict(verify, handler):
    assert "1 lemma derived" in verify(PINGS).text
    result = verify(PINGS.replace("on Ping(loud):\n        if not loud: bad := true", handler))
    assert result.status == "proved"
    assert "derived" not in result.text


@pytest.mark.regression
@pytest.mark.ci
def test_a_liveness_proof_gets_no_needless_lemma_of_the_last_run(verify, monkeypatch):
    live = "eventually ends: true leads to true\n    proof:\n        inductive true\n"
    verify(PINGS + live, search=0.1)
    monkeypatch.setattr(guesses, "_derived", forbidden)
    verify(PINGS.replace("bad := true", "output Whisper") + live, search=0.1)


@pytest.mark.slow
def test_an_old_version_that_violates_a_dropped_claim_keeps_its_lemmas(verify, tmp_path):
    old = tmp_path / "old.accord"
    old.write_text(PINGS + "safety dropped: forall n: Node: not requested Go at n\n")
    new = PINGS.replace("if not loud: bad := true", "output Whisper")
    result = verify(new, previous=old, mode="rolling", infer=False)
    assert result.status == "safe to roll"


@pytest.mark.parametrize(
    "false",
    [
        "fact guess: forall p: Majority, v: Voter: v in p\n",
        "invariant guess: forall v: Voter: v.voted = none\n",
        "invariant guess: no_such_name\n",
        "assume guess: false\n",
    ],
)
@pytest.mark.ci
@pytest.mark.slow(but=["*Majority*"])
def test_a_false_lemma_of_the_last_run_leaves_no_trace(verify, tmp_path, false):
    verify(ELECTION)
    one, cache = compile_file(tmp_path / "spec.accord"), Cache(tmp_path / "cache")
    kept = (*last_run.recall(one, cache).lemmas, Declaration("guess", false))
    last_run.record(one, cache, kept, inferred=True)
    result = verify(GUARDED)
    assert result.status == "proved"
    assert "guess" not in str(result.data["facts"]) + str(result.data["inferred"])


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_inference_starts_from_the_lemmas_that_an_edit_has_left(verify, monkeypatch):
    verify(ELECTION)
    seen = []

    def search(model, options, *rest):
        seen.extend(options.earlier)
        return find.find(model, options)

    monkeypatch.setattr("accordant.inference.portfolio.find_in_parallel", search)
    assert verify(ELECTION + ASKED).status == "proved"
    assert seen


def test_only_its_own_option_limits_inference():
    assert infer_seconds(VerifySettings(search=0.5)) == VerifySettings().timeout
    assert infer_seconds(VerifySettings(search=500, infer_time=7)) == 7


@dataclass(eq=False)
class Source:
    work: float = 0.0
    lemmas: int = 0
    follows_schema: bool = False

    def inductive(self):
        return range(self.lemmas)


@pytest.mark.parametrize(
    ("turns", "stalled"),
    [
        ([Source(5, 1), Source(15, 1)], False),
        ([Source(5, 1), Source(16, 1)], True),
        ([Source(5, 1), Source(14, 2), Source(23, 2)], False),
        ([Source(5, 2), Source(10, 1), Source(16, 2)], True),
        ([Source(5, 0, True), Source(50, 0, True)], False),
    ],
)
def test_a_search_stalls_when_no_further_claim_becomes_inductive(turns, stalled):
    progress, source = patience.Progress(10), Source()
    for turn in turns:
        vars(source).update(vars(turn))
        progress.note_turn([source])
    assert progress.has_stalled == stalled


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_stalled_proof_stops_both_searches_and_says_so(verify, monkeypatch):
    shorten_patience(monkeypatch)
    result = verify(REGISTRATION, timeout=3000)
    assert result.status == "not inductive"
    assert "nothing had improved for a while" in result.text


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_search_for_bugs_that_is_stopped_after_the_last_candidate_says_so(verify, monkeypatch):
    exhausted = find.Found((), False, "no candidates", exhausted=True)
    shorten_patience(monkeypatch)
    monkeypatch.setattr("accordant.inference.portfolio.find", lambda *_: exhausted)
    result = verify(REGISTRATION, timeout=3000)
    assert "no candidates; nothing had improved for a while" in result.text


@pytest.mark.slow
@pytest.mark.parametrize("script", sorted(EDITS.glob("*.toml")), ids=lambda path: path.stem)
def test_the_edits_of_the_benchmark_apply(script, tmp_path):
    content = tomllib.loads(script.read_text())
    text = (ROOT / content["spec"]).read_text()
    assert len(content["edit"]) == 10
    for edit in content["edit"]:
        assert edit["old"] in text
        text = text.replace(edit["old"], edit["new"])
    (path := tmp_path / "spec.accord").write_text(text)
    compile_file(path)
