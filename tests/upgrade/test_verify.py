"""`verify --from` and `build --from`: verdicts, counterexamples, reports and modules."""

import json
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import accordant
import pytest
from accordant import SpecError, UsageError, VerifyResult
from accordant_runtime.versions import upgrades

from tests.command.running import ROOT, run
from tests.upgrade import verified as specs
from tests.upgrade.verified import edited

slow = pytest.mark.slow


@pytest.fixture(autouse=True)
def _here(tmp_path: Path, proofs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))


def written(*texts: str) -> list[str]:
    names = [f"v{number}.accord" for number in range(1, len(texts) + 1)]
    for name, text in zip(names, texts, strict=True):
        Path(name).write_text(text)
    return names


def check(*texts: str, **options: Any) -> VerifyResult:
    *old, new = written(*texts)
    return accordant.verify(new, previous=old, jobs=1, **options)


def modes(result: VerifyResult) -> list[str]:
    return [result.claim(mode).status for mode in ("stop", "rolling", "rollback")]


@pytest.mark.slow
@pytest.mark.parametrize(
    "edit", [pytest.param(e, marks=[] if e == "variable" else [slow]) for e in specs.EDITS]
)
def test_everyday_edits_roll_and_roll_back(edit: str) -> None:
    result = check(specs.ORDERS, edited(specs.ORDERS, *specs.EDITS[edit]))
    assert (result.status, result.exit_code, result.counterexample) == ("safe to roll", 0, None)
    assert modes(result) == ["proved"] * 3


@pytest.mark.slow
def test_a_forgotten_rename_is_refuted_in_each_versions_names_and_lines() -> None:
    result = check(specs.ELECTION, specs.RENAMED)
    assert (result.status, result.exit_code) == ("refuted", 1)
    assert modes(result) == ["refuted", "refuted", "not checked"]
    assert "voted" in result.warnings
    execution = result.claim("rolling").execution
    assert execution is not None
    votes = [step for step in execution.steps if step["event"] == "on Ask"]
    old = next(step for step in votes if step["version"] == "old")
    new = next(step for step in votes if step["version"] == "new")
    assert [name.partition(".")[2] for name in old["changed"]["variables"]] == ["voted"]
    assert [name.partition(".")[2] for name in new["changed"]["variables"]] == ["choice"]
    assert (old["place"]["file"], old["place"]["line"]) == ("v1.accord", 12)
    assert new["place"]["file"] == "v2.accord"
    assert "(old): upgrade to new" in execution.text
    assert "full stop of all nodes" in result.text
    assert ElementTree.fromstring(result.junit()).find(".//failure") is not None
    flow = json.loads(result.sarif())["runs"][0]["results"][-1]["codeFlows"]
    assert "v1.accord" in json.dumps(flow)
    assert "Rolling upgrade: one_leader is violated" in result.html()
    with pytest.raises(SpecError, match=r"verify v2\.accord --from v1\.accord"):
        accordant.build("v2.accord", previous="v1.accord", jobs=1)
    assert not Path("generated").exists()


@pytest.mark.slow
def test_a_rename_with_its_migration_rolls() -> None:
    result = check(specs.ELECTION, specs.MIGRATED, mode="rolling")
    assert (result.status, modes(result)) == ("safe to roll", ["proved", "proved", "not checked"])


@pytest.mark.slow
def test_rolling_back_needs_the_reverse_migration() -> None:
    assert modes(check(specs.ELECTION, specs.MIGRATED))[2] in ("refuted", "not possible")
    assert modes(check(specs.ELECTION, specs.REVERSIBLE)) == ["proved"] * 3


@pytest.mark.regression(only=["meaning"])
@pytest.mark.slow(but=["meaning"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new"),
    [
        pytest.param(specs.GRANTING, specs.REFUSING, id="meaning"),
        pytest.param(specs.READ_ONE, specs.READ_MAJORITY, id="quorums"),
    ],
)
def test_versions_that_cannot_be_mixed_are_safe_after_a_stop(old: str, new: str) -> None:
    result = check(old, new)
    assert (result.status, result.exit_code) == ("safe after a full stop", 0)
    assert modes(result) == ["proved", "refuted", "not checked"]
    assert "rolling is NOT safe" in result.text.splitlines()[-1]
    assert ElementTree.fromstring(result.junit()).find(".//failure") is None
    assert check(old, new, mode="rolling").exit_code == 1


@pytest.mark.slow
def test_a_stop_does_not_excuse_data_that_the_new_version_misreads() -> None:
    assert check(specs.READ_MAJORITY, specs.READ_ONE, mode="stop").status == "refuted"


@pytest.mark.slow
def test_rolling_can_be_safe_where_rolling_back_is_not() -> None:
    result = check(specs.ELECTION, specs.ABSTAINING)
    assert (result.status, modes(result)) == ("safe to roll", ["proved", "proved", "refuted"])
    assert "(new): roll back to old" in result.text
    module = accordant.build("v2.accord", previous="v1.accord", jobs=1)
    (upgrade,) = upgrades(accordant.load(module)).values()
    assert (upgrade.proved, upgrade.rollback) == ("rolling", False)


@pytest.mark.slow
def test_the_fix_of_an_unsafe_version_needs_the_override() -> None:
    result = check(specs.FORGETFUL, specs.ELECTION)
    assert (result.status, result.data["upgrade"]["unsafe"]) == ("refuted", "v1.accord")
    assert "(old): crash" in str(result.counterexample)
    assert "--unproved-upgrade" in result.text
    module = accordant.build("v2.accord", previous="v1.accord", unproved=True)
    assert [upgrade.proved for upgrade in upgrades(accordant.load(module)).values()] == [None]


@slow
def test_a_chain_is_one_system() -> None:
    third = edited(specs.RENAMED, ("    votes: set", "    durable tired: bool\n    votes: set"))
    result = check(specs.ELECTION, specs.MIGRATED, third)
    assert result.data["upgrade"]["rolling"]["reason"] == "by the new version's invariants"
    module = accordant.build("v3.accord", previous=["v1.accord", "v2.accord"], jobs=1)
    (upgrade,) = upgrades(accordant.load(module)).values()
    first = accordant.load(accordant.build("v1.accord", unproved=True))
    assert list(upgrade.earlier) == [first.SPEC_SHA256]
    assert check(specs.RENAMED, third).status == "safe to roll"
    result = check(specs.ELECTION, specs.RENAMED, third)
    assert result.status == "refuted"
    assert "(version 1): upgrade to version 2" in result.text


@pytest.mark.slow
def test_a_spec_can_ask_for_a_stop_only() -> None:
    declared = edited(specs.ORDERS, ("opaque", 'upgrades from "v1.accord" by stop\n\nopaque'))
    result = check(specs.ORDERS, edited(declared, *specs.EDITS["guard"]))
    assert modes(result) == ["proved", "not checked", "not checked"]
    assert "imply the new ones" in result.text
    (upgrade,) = upgrades(accordant.load(accordant.build("v2.accord", jobs=1))).values()
    assert upgrade.proved == "stop"
    assert accordant.build("v2.accord", check=True, jobs=1).status == "current"


@pytest.mark.ci
def test_a_stop_that_cannot_happen_proves_nothing() -> None:
    never = f"{specs.ORDERS}\non upgrade:\n    assume exists s: Shop: s != s\n"
    result = check(specs.ORDERS, never, mode="stop")
    assert (result.status, "vacuous" in result.text) == ("unknown", True)


@pytest.mark.ci
def test_the_time_limit_gives_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    assert check(specs.ORDERS, specs.ORDERS, timeout=0.001, cache=False).exit_code == 3
    monkeypatch.setattr("accordant.prove.lemmas.houdini.time_left", lambda: 0.0)
    result = check(specs.ORDERS, specs.ORDERS, seed=1)
    assert (result.status, modes(result)) == ("unknown", ["unknown", "unknown", "not checked"])
    assert "--timeout" in result.text
    assert ElementTree.fromstring(result.junit()).find(".//error") is not None


@pytest.mark.ci
def test_a_cached_result_depends_on_the_old_version() -> None:
    first = check(specs.ELECTION, specs.ELECTION, mode="rolling")
    again = check(specs.ELECTION, specs.ELECTION, mode="rolling")
    assert again.text.replace("(cached; took ", "(") == first.text != again.text
    assert again.junit() == first.junit()
    assert check(specs.FORGETFUL, specs.ELECTION, mode="rolling").status == "refuted"


@pytest.mark.ci
def test_a_broken_new_version_is_reported_alone() -> None:
    result = check(specs.ELECTION, specs.FORGETFUL)
    assert result.claim("one_leader").status == "refuted"
    assert result.text.splitlines()[-2] == "The upgrade was not checked."


@pytest.mark.slow
def test_the_old_version_can_be_a_module_whose_spec_is_unchanged() -> None:
    written(specs.ORDERS, edited(specs.ORDERS, *specs.EDITS["variable"]))
    module = accordant.build("v1.accord", unproved=True)
    assert accordant.verify("v2.accord", previous=module, mode="stop", jobs=1)
    written(edited(specs.ORDERS, *specs.EDITS["guard"]))
    with pytest.raises(UsageError, match="no longer the spec"):
        accordant.verify("v2.accord", previous=module)


@pytest.mark.parametrize(
    ("line", "arguments", "message"),
    [
        ("", "verify v2.accord --mode stop", "--mode needs --from"),
        ("", "verify v2.accord --from missing.accord", "no such file"),
        ("", "verify v2.accord --from paxos", "not a version of Orders"),
        ("", "verify v2.accord --from v1.accord --only nothing_is_lost", "cannot be combined"),
        ('upgrades from "gone.accord"', "build v2.accord", "there is no file gone.accord"),
        ('upgrades from "v1.accord" by stops', "build v2.accord", "write `by stop`"),
    ],
)
def test_bad_input(line: str, arguments: str, message: str) -> None:
    written(specs.ORDERS, edited(specs.ORDERS, ("opaque", f"{line}\nopaque")))
    result = run(*arguments.split())
    assert (result.code, message in result.err) == (2, True), result.err


@slow
def test_a_saved_counterexample_replays_on_both_versions() -> None:
    check(specs.ELECTION, specs.RENAMED, mode="rolling", save_executions="saved")
    (schedule,) = Path("saved").iterdir()
    result = run("simulate", "v2.accord", "--from", "v1.accord", "--replay", str(schedule))
    assert (result.code, "one_leader" in result.out) == (1, True), result.err


@slow
@pytest.mark.parametrize(
    ("name", "before", "after"),
    [
        ("paxos", "    durable promised", "    durable retired: bool\n    durable promised"),
        (
            "paxos",
            "message Prepare(ballot: Ballot",
            "message Prepare(ballot: Ballot, urgent: bool = false",
        ),
        (
            "paxos",
            "    on Chosen:",
            "    on timeout retry when proposal is none: arm retry\n\n    on Chosen:",
        ),
    ],
)
def test_an_edited_bundled_protocol_rolls(name: str, before: str, after: str) -> None:
    text = (ROOT / "specs" / f"{name}.accord").read_text("utf-8").partition("\neventually ")[0]
    result = check(text, edited(text, (before, after)), infer=False)
    assert modes(result) == ["proved"] * 3


METER = """protocol Parking
request Pay
role Meter:
    durable minutes: int
    on request Pay: minutes += 1
safety never_negative: forall m: Meter: m.minutes >= 0
"""


def in_seconds(*migrations: str) -> str:
    lines = "".join(f"    {line}\n" for line in migrations)
    return edited(METER, ("minutes", "seconds"), ("+= 1\n", f"+= 60\n{lines}"))


@pytest.mark.parametrize("read", ["minutes", "old.minutes"])
def test_a_migration_that_omits_old_gets_advice(read: str) -> None:
    with pytest.raises(SpecError, match=r"as `old\(NAME\)`"):
        check(METER, in_seconds(f"on upgrade: seconds := 60 * {read}"))


@pytest.mark.slow
@pytest.mark.parametrize("back", [(), ("on rollback: minutes := old(seconds) // 60",)])
def test_a_rollback_that_loses_data_is_noted(back: tuple[str, ...]) -> None:
    result = check(METER, in_seconds("on upgrade: seconds := 60 * old(minutes)", *back))
    notes = result.data["upgrade"]["notes"]
    assert any("rolling back resets `minutes`" in note for note in notes) == (not back)


@pytest.mark.regression
@pytest.mark.ci
def test_a_stop_keeps_a_message_that_only_the_old_version_sends_reliably() -> None:
    old = """\
protocol Orders
request Place(amount: int)
message Add(amount: int) reliable
role Client:
    on request Place(amount): send Add(amount) to Server
role Server single:
    durable total: int
    on Add(amount): total += max(amount, 0)
safety positive: Server.total >= 0
"""
    new = edited(
        old,
        (" reliable", ""),
        ("Place(amount):", "Place(amount) when amount > 0:"),
        ("max(amount, 0)", "amount"),
        ("safety", "invariant validated: forall x: int: sent Add(x) implies x > 0\nsafety"),
    )
    assert check(old, new, mode="stop").claim("stop").status == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_a_stop_loses_a_message_that_only_the_new_version_sends_reliably() -> None:
    old = """\
protocol Flag
request Go
message M(v: bool)
role N:
    durable bad: bool
    on request Go: send M(false) to self
    on M(v): bad := v
safety s: forall n: N: not n.bad
invariant i: not sent M(true)
"""
    new = edited(
        old,
        ("v: bool)", "v: bool) reliable"),
        ("send M(false)", "send M(true)"),
        (":= v", ":= not v"),
        ("sent M(true)", "sent M(false)"),
    )
    result = check(old, new, mode="stop", search=2, infer_time=0.5)
    assert result.claim("stop").status == "unknown"  # the proof still delivers the old copies
