"""Other code can call a public operation between any two steps, also on a stable network."""

import accordant
import pytest
from accordant.deadline import OutOfTime
from accordant.modelcheck.liveness.survey import surveying as instances

pytestmark = pytest.mark.ci

SWAP = """protocol Swap
counter Version
service S:
    version: Version
    done: bool
    public operation touch(): version += 1
    operation read(): Version = version
    operation cas(v: Version):
        if v = version: done := true
role W:
    every 100:
        let v = await S.read()
        await S.cas(v)
eventually e when stable:
    not S.done leads to S.done
"""

PROOF = """    proof:
        always forall w: W:
            w.every.awaits = S.read and w.every.answered implies w.every.read_answer = S.version
        always forall w: W:
            w.every.awaits = S.cas implies w.every.v = S.version and not w.every.answered
        never exists w: W: w.every.awaits = S.cas
        never exists w: W: w.every.awaits = S.read
        never exists w: W: armed(w.every)
"""

FLUSH = """protocol Flush
service S:
    n: int
    seen: int
    public operation add(): n += 1
    operation flush(): seen := n
role W:
    every 100: await S.flush()
eventually e when stable: S.seen != S.n leads to always S.seen = S.n
"""


def saved(text, tmp_path):
    (path := tmp_path / "spec.accord").write_text(text)
    return path


def verified(text, tmp_path, **options):
    return accordant.verify(saved(text, tmp_path), jobs=1, cache=False, **options)


@pytest.mark.regression
def test_a_proof_cannot_exclude_a_call_between_a_read_and_its_swap(tmp_path):
    result = verified(SWAP + PROOF, tmp_path, search=0.5)
    assert not result.ok
    (claim,) = result.data["eventualities"]
    assert claim["status"] != "proved"


def test_that_proof_holds_if_the_public_operation_leaves_the_version_alone(tmp_path):
    text = SWAP.replace("touch(): version += 1", "touch(): touched := true")
    result = verified(text.replace("done: bool", "done: bool\n    touched: bool") + PROOF, tmp_path)
    assert [claim["status"] for claim in result.data["eventualities"]] == ["proved"]
    assert "assumes a quiet network: timers wait until" in result.text


@pytest.mark.regression
def test_model_checking_finds_the_starved_swap(tmp_path):
    result = verified(SWAP, tmp_path)
    assert result.status == "refuted"
    cycle = result.text.partition("repeat forever")[2]
    assert cycle.index("S.read()") < cycle.index("other code calls S.touch") < cycle.index("S.cas(")


@pytest.mark.regression
def test_the_simulator_finds_the_starved_swap(tmp_path):
    result = accordant.simulate(saved(SWAP, tmp_path), seeds=10, steps=20, nodes={"W": 1}, jobs=1)
    assert not result.ok
    assert "other code keeps calling `S.touch`" in result.text


@pytest.mark.regression
@pytest.mark.parametrize("clause", [" when stable", ""])
def test_no_budget_stops_public_calls(clause, tmp_path):
    text = FLUSH.replace(" when stable", clause)
    assert not verified(text, tmp_path, size={"requests": 2, "W": 1}, search=1).ok


@pytest.mark.regression
@pytest.mark.parametrize(
    ("declared", "operation"),
    [
        ("counter T", "last: T\n    public operation add():\n        last += 1\n        n += 1"),
        (
            "opaque T",
            "known: set T\n    public operation add(t: T):\n"
            "        if t not in known:\n            known += t\n            n += 1",
        ),
    ],
    ids=["counter", "opaque"],
)
def test_the_end_of_an_instance_does_not_stop_public_calls(declared, operation, tmp_path):
    text = FLUSH.replace("public operation add(): n += 1", operation).replace(" when stable", "")
    text = text.replace("service S:", f"{declared}\nservice S:").replace("W:", "W single:")
    result = verified(
        text.replace("S.seen != S.n", "S.seen != S.n and S.n > 0"), tmp_path, size={"int": 3}
    )
    assert not result.ok
    assert "endless calls of public operations" in result.text


@pytest.mark.regression
def test_a_branch_is_not_called_unreached_if_the_search_for_it_was_stopped(tmp_path, monkeypatch):
    def stopped(*_):
        raise OutOfTime

    monkeypatch.setattr(instances, "note_branches", stopped)
    text = SWAP.replace("if v = version", "if v <= version").replace("W:", "W single:")
    result = verified(text, tmp_path)
    assert result.status == "unknown"
    assert "was never" not in result.text
    assert "out of time in the search for the branches" in result.text
