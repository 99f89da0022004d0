"""Instances with more opaque values than usual, which quorums of values and capacities need."""

from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.modelcheck.instances.drawn import Draws

from tests.command.running import run
from tests.compiling import model_of

JURY = """protocol Jury
opaque Juror
quorum Enough of Juror: size >= {}
request Vote(juror: Juror)
role Court single never crashes:
    ayes: set Juror
    on request Vote(juror): ayes += juror
safety open: forall c: Court, q: Enough: exists j: Juror: j in q and j not in c.ayes
"""

PETITION = """protocol Petition
opaque Signer
{}
request Sign(who: Signer)
request Withdraw(who: Signer)
role Clerk single:
    signed: set Signer
    filed: bool
    on request Sign(who):
        signed += who
        if signed includes Valid: filed := true
    on request Withdraw(who): signed -= who
safety backed:
    forall c: Clerk: c.filed implies exists q: Valid: forall s: Signer: s in q implies s in c.signed
"""


@pytest.fixture(autouse=True)
def in_folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def spec(text: str) -> Path:
    Path("spec.accord").write_text(text)
    return Path("spec.accord")


@pytest.mark.regression
@pytest.mark.parametrize("threshold", [5, 11])
def test_explore_takes_enough_values_to_form_a_quorum(threshold: int) -> None:
    result = run("explore", spec(JURY.format(threshold)), "--jobs", "1")
    assert result.code == 1
    assert f"{threshold} Juror" in result.out


def test_verify_takes_enough_values_to_form_a_quorum() -> None:
    result = accordant.verify(spec(JURY.format(11)), jobs=1, cache=False)
    assert result.claim("open").status == "refuted"


@pytest.mark.regression
def test_explore_does_not_pass_where_no_quorum_can_be_formed() -> None:
    result = run("explore", spec(JURY.format(100)), "--jobs", "1")
    assert result.code == 3
    assert "--size Juror=100" in result.out


def test_no_draw_has_more_quorums_than_a_search_can_list() -> None:
    draws, rng = Draws(model_of(JURY.format(5)), (), {}), Random(0)
    assert max(draws.draw(rng).scope.size("Juror") for _ in range(300)) == 10


@pytest.mark.parametrize(("size", "states"), [(20, "1,048,576 states (21 up"), (40, "41 states w")])
def test_permutations_are_counted_only_while_their_number_fits(size: int, states: str) -> None:
    text = JURY.replace("quorum Enough of Juror: size >= {}\n", "").partition("safety")[0]
    text += "safety s: forall j: Juror: j in Court.ayes implies Court.ayes != {}\n"
    result = run("explore", spec(text), "--size", f"Juror={size}", "--jobs", "1")
    assert f"all {states}" in result.out


def test_a_hundred_values_do_not_crash_the_symmetry_reduction() -> None:
    text = JURY.format(100).partition("safety")[0] + "safety few: size(Court.ayes) < 3\n"
    assert run("explore", spec(text), "--size", "Juror=100", "--jobs", "1").code == 1


@pytest.mark.regression
@pytest.mark.parametrize(
    "quorum",
    [
        "quorum Valid of Signer: size >= 7",
        "parameter k: k >= 6\nquorum Valid of Signer: size >= k",
        "role Peer:\n    idle: bool\nquorum Valid of Signer: size > total Peer + 3",
    ],
    ids=["number", "parameter", "nodes"],
)
def test_a_bug_behind_a_handlers_quorum_is_found(quorum: str) -> None:
    path = spec(PETITION.format(quorum))
    assert run("explore", path, "--jobs", "1").code == 1
    assert accordant.verify(path, jobs=1, cache=False).claim("backed").status == "refuted"


@pytest.mark.regression
@pytest.mark.parametrize(("threshold", "advice"), [(100, "--size Signer=100"), (5000, "verify")])
def test_explore_does_not_pass_where_a_handlers_quorum_cannot_be_formed(threshold, advice) -> None:
    path = spec(PETITION.format(f"quorum Valid of Signer: size >= {threshold}"))
    result = run("explore", path, "--jobs", "1")
    assert result.code == 3
    (reason,) = (
        line for line in result.out.splitlines() if "in an instance that decides it" in line
    )
    assert advice in reason


@pytest.mark.slow
def test_a_right_spec_passes_in_an_instance_that_forms_its_quorum() -> None:
    text = PETITION.format("quorum Valid of Signer: size >= 4")
    right = text.replace("signed -= who", "\n        signed -= who\n        filed := false")
    result = run("explore", spec(right), "--jobs", "1")
    assert result.code == 0
    assert "4 Signer" in result.out


@pytest.mark.regression
@pytest.mark.parametrize(
    ("quorum", "guard"),
    [
        ("size >= 4", "who not in signed and signed includes Valid"),
        ("size >= 2", "signed includes Valid and gone includes Valid"),
        ("size >= 1 + 4 * strict", "strict = 1 and signed includes Valid"),
    ],
    ids=["one more value", "two quorums", "one value of a parameter"],
)
def test_a_bug_that_needs_more_than_the_smallest_quorum_is_found(quorum: str, guard: str) -> None:
    path = spec(f"""protocol Petition
opaque Signer
{"parameter strict: strict <= 1" if "strict" in quorum else ""}
quorum Valid of Signer: {quorum}
request Sign(who: Signer)
request Withdraw(who: Signer)
role Clerk single never crashes:
    signed: set Signer
    gone: set Signer
    filed: bool
    on request Sign(who):
        if {guard}: filed := true
        signed += who
        gone -= who
    on request Withdraw(who):
        signed -= who
        gone += who
safety open: not Clerk.filed
""")
    assert run("explore", path, "--jobs", "1").code == 1
    assert accordant.verify(path, jobs=1, cache=False).claim("open").status == "refuted"


def test_a_quorum_that_nothing_uses_need_not_be_formed() -> None:
    text = JURY.format(100).partition("safety")[0]
    text += "safety s: forall j: Juror: j in Court.ayes implies Court.ayes != {}\n"
    assert run("explore", spec(text), "--jobs", "1").code == 0


@pytest.mark.regression
def test_a_large_parameter_of_a_threshold_does_not_make_a_spec_vacuous() -> None:
    text = PETITION.format("parameter k: k >= 20\nquorum Valid of Signer: size >= k")
    result = run("explore", spec(text), "--jobs", "1")
    is_advised = result.code == 3 and "--size Signer=20,k=20" in result.out
    assert result.code == 1 or is_advised  # which of the two depends on the time
