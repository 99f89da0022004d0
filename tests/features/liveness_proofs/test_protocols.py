"""Liveness proofs of real protocols, their certificates, and mutants that stall."""

import json
from pathlib import Path

import accordant
import pytest

pytestmark = pytest.mark.ci

HERE = Path(__file__).parent
SPECS = HERE.parents[2] / "specs"
COMMIT = (SPECS / "two_phase_commit.accord").read_text()
ELECTION = (SPECS / "raft_election.accord").read_text()
PAXOS = (SPECS / "paxos.accord").read_text()
MULTI_PAXOS = (SPECS / "multi_paxos.accord").read_text()
BROADCAST = (HERE / "broadcast.accord").read_text()
TICKETS = (HERE / "ticket_lock.accord").read_text()


def written(folder, text):
    (path := folder / "spec.accord").write_text(text.partition("\nscenario ")[0] + _claims(text))
    return path


def _claims(text):
    """Return a claim that follows the scenarios."""
    _, word, rest = text.partition("\nscenario ")[2].partition("\neventually ")
    return word + rest


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "name"),
    [
        (BROADCAST, "delivers"),
        (TICKETS, "served"),
    ],
    ids=["broadcast", "tickets"],
)
def test_it_is_proved_and_checked(tmp_path, text, name):
    result = accordant.verify(written(tmp_path, text), check=True, jobs=1, timeout=900)
    assert (result.status, result.claim(name).status) == ("proved", "proved")


@pytest.mark.slow
def test_a_certificate_covers_the_proof(tmp_path):
    spec, file = written(tmp_path, COMMIT), tmp_path / "proof.json"
    result = accordant.verify(spec, certificate=file, jobs=1)
    assert result.claim("ended").status == "proved"
    assert "only model checked" not in result.text
    checked = accordant.check_proof(file, spec=spec, jobs=1)
    assert (checked.status, checked.data["uncovered"]) == ("confirmed", [])

    data = json.loads(file.read_text())
    evidence = data["eventualities"]["ended"]
    for name in [name for name in evidence if name.startswith("ended: step 3")]:
        del evidence[name]
    data["proof"]["omitted"] = ["ended: step 3"]
    file.write_text(json.dumps(data))
    assert accordant.check_proof(file, spec=spec, jobs=1).status == "rejected"

    del data["eventualities"]
    file.write_text(json.dumps(data))
    assert accordant.check_proof(file, spec=spec, jobs=1).data["uncovered"] == [
        "eventually decides",
        "eventually ended",
    ]

    file.write_text(json.dumps({**data, "eventualities": {"other": evidence}}))
    with pytest.raises(accordant.UsageError, match="no `eventually other`"):
        accordant.check_proof(file, spec=spec)


@pytest.mark.slow
def test_a_certificate_of_version_1_gets_new_hints_where_its_own_do_not_fit(tmp_path):
    spec, file = written(tmp_path, TICKETS), tmp_path / "proof.json"
    accordant.verify(spec, certificate=file, jobs=1)
    data = json.loads(file.read_text())
    evidence = data["eventualities"]["served"]
    *_, missing, stale = evidence
    del evidence[missing]
    evidence[stale]["instances"] = [["a quantifier of the earlier rule"]]
    for version, status in (data["version"], "rejected"), (1, "confirmed"):
        file.write_text(json.dumps({**data, "version": version}))
        assert accordant.check_proof(file, spec=spec, jobs=1).status == status


@pytest.mark.regression
def test_a_failed_proof_leaves_the_finite_verdict_and_shows_a_state(tmp_path):
    text = COMMIT.replace("        never pending DoCommit(t) to p or pending DoAbort(t) to p\n", "")
    result = accordant.verify(written(tmp_path, text), size="Participant=1", jobs=1)
    assert (result.exit_code, result.claim("ended").status) == (3, "holds")
    assert "the proof of ended fails" in result.text
    assert "<error" in result.junit()
    (proof,) = (one["proof"] for one in result.data["eventualities"] if one["name"] == "ended")
    assert proof["failure"].startswith("`never` in line")
    assert "pending Inquire" in proof["counterexample"]


MUTANTS = {
    "no inquiry": (COMMIT, "ended", "send Inquire(transaction) to Coordinator\n        arm", "arm"),
    "one inquiry": (
        COMMIT,
        "ended",
        "to Coordinator\n        arm inquire(transaction)",
        "to Coordinator",
    ),
    "no timer after a crash": (
        COMMIT,
        "ended",
        "Coordinator\n            arm inquire(transaction)",
        "Coordinator",
    ),
    "no election after a crash": (ELECTION, "elects", "recover: arm election", "recover: pass"),
    "one vote request": (
        ELECTION,
        "who_stands_alone_leads",
        "broadcast RequestVote(term) to Server",
        "pass",
    ),
    "no release after a crash": (TICKETS, "served", "recover: arm work", "recover: pass"),
    "no next turn": (TICKETS, "served", "send Turn(serving) to client", "pass"),
    "volatile echoes": (BROADCAST, "delivers", "durable echoes", "echoes"),
    "one retry": (PAXOS, "decides", "to Acceptor\n        arm retry", "to Acceptor"),
    "one resend of proposals": (
        MULTI_PAXOS,
        "decides_despite_loss",
        "to Acceptor\n            arm retry",
        "to Acceptor",
    ),
}


@pytest.mark.slow
@pytest.mark.parametrize("mutant", MUTANTS)
def test_a_mutant_that_stalls_is_not_proved(tmp_path, mutant):
    text, name, old, new = MUTANTS[mutant]
    assert text.count(old) == 1
    spec = written(tmp_path, text.replace(old, new))
    result = accordant.verify(spec, only=name, search=10, jobs=1, timeout=1800)
    (claim,) = result.data["eventualities"]
    assert claim["status"] in ("refuted", "unknown")
    # A step has a place only if the solver has used its full work on it, not after a timeout.
    assert claim["proof"]["place"]


@pytest.mark.slow
def test_a_safety_bug_is_reported_without_model_checking_claims_that_have_proofs(tmp_path):
    spec = written(tmp_path, f"{COMMIT}\n")
    spec.write_text(f"{spec.read_text()}\nsafety wrong: not sent Inquire(_)\n")
    result = accordant.verify(spec, jobs=1)
    assert (result.exit_code, result.claim("wrong").status) == (1, "refuted")
    assert [(one["status"], one["instances"]) for one in result.data["eventualities"]] == [
        ("unknown", [])
    ] * 2
