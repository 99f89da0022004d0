"""A bug is shown although `build` was run instead of `verify`, or an invariant is false too."""

from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.bugs.search import NoveltySearch
from accordant.pipeline.proof.stages import inference

from tests.command.running import run

pytestmark = [pytest.mark.ci, pytest.mark.usefixtures("in_folder")]

PINGS = """protocol Pings
request Go
message Ping(loud: bool)
role Node:
    bad: bool
    on request Go: broadcast Ping(true) to Node
    on Ping(loud):
        if not loud: bad := true
safety good: forall n: Node: not n.bad
"""
WRONG = PINGS.replace("Ping(true)", "Ping(false)")

SEATS = """protocol Seats
request Book
service Db:
    guests: set Guest
    operation taken(): int = size(guests)
    operation add(guest: Guest): guests += guest
role Guest:
    async on request Book:
        let taken = await Db.taken()
        if taken < 3: await Db.add(self)
safety never_oversold: size(Db.guests) <= 3
invariant helper: size(Db.guests) <= 1
"""
"""Its bug needs four nodes."""


@pytest.fixture
def in_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def spec(text: str) -> Path:
    Path("spec.accord").write_text(text)
    return Path("spec.accord")


def forbidden(*arguments: object, **keywords: object) -> None:
    pytest.fail("this work is not needed")


@pytest.mark.parametrize(
    "scenario",
    ["", "scenario shown:\n    with n: Node\n    expect violation of good\n"],
    ids=["search", "led"],
)
def test_build_shows_a_counterexample_before_it_infers_lemmas(
    monkeypatch: pytest.MonkeyPatch, scenario: str
) -> None:
    monkeypatch.setattr(inference, "find", forbidden)
    result = run("build", str(spec(WRONG + scenario)), "--jobs", "1", "--no-cache")
    assert result.code == 2
    assert "`Pings` is not proved, so it is not built: `good` is refuted" in result.err
    assert "on Ping(false)" in result.err
    assert not Path("generated").exists()


def test_the_error_of_build_has_the_counterexample_as_data() -> None:
    with pytest.raises(accordant.SpecError) as raised:
        accordant.build(spec(WRONG), jobs=1, cache=False)
    (error,) = raised.value.diagnostics
    assert "on Ping(false)" in (error.details or "")


@pytest.mark.parametrize("proof", ["written", "cached"])
def test_build_does_not_search_if_it_has_a_proof(
    monkeypatch: pytest.MonkeyPatch, proof: str
) -> None:
    path = spec(PINGS + "invariant loud: not sent Ping(false)\n" if proof == "written" else PINGS)
    if proof == "cached":
        accordant.build(path, jobs=1, cache="cache")
    monkeypatch.setattr(NoveltySearch, "find", forbidden)
    assert accordant.build(path, jobs=1, cache="cache").ok


@pytest.mark.slow
def test_a_false_invariant_does_not_hide_a_false_claim() -> None:
    result = accordant.verify(spec(SEATS), jobs=1, cache=False, search=1)
    assert result.claim("helper").status == "refuted"
    assert result.claim("never_oversold").status == "refuted"


COUNTS = """protocol Counts
request Go
request Up
request Reset
role Node single never crashes:
    gone: bool
    count: int
    on request Go: gone := true
    on request Up: count += 1
    on request Reset: count := 0
safety low: Node.count < 25
"""
"""The first steps do not find its bug."""

STAYS = "safety stays: not Node.gone\n"
GO = "scenario go:\n    with n: Node\n    n: request Go\n"


@pytest.mark.regression
@pytest.mark.parametrize(
    "other",
    [
        pytest.param(f"{GO}    expect not n.gone\n", id="scenario"),
        pytest.param("eventually goes: true leads to Node.gone\n", id="liveness"),
        pytest.param(STAYS.replace("safety", "invariant"), id="invariant"),
    ],
)
def test_another_refutation_does_not_hide_a_false_claim(other: str) -> None:
    result = accordant.verify(spec(COUNTS + other), jobs=1, cache=False, quick=True)
    assert result.claim("low").status == "refuted"


@pytest.mark.regression
def test_a_dropped_claim_does_not_hide_that_an_old_version_is_unsafe() -> None:
    Path("old.accord").write_text(COUNTS + STAYS)
    new = spec(COUNTS.replace("count += 1", "count := 1"))
    result = run("verify", new, "--from", "old.accord", "--jobs", "1", "--no-cache")
    assert result.code == 1
    assert "old.accord is unsafe by itself" in result.out
