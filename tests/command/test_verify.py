"""`accordant verify`: verdicts, exit codes, options, and the cache."""

import json
import re
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path

import pytest
from accordant.command.main import main
from accordant.describe.proofs.verify import verification
from accordant.diagnostics import Source, Span
from accordant.frontend import compile_file
from accordant.pipeline.context.calls import Call
from accordant.pipeline.proof import finishing
from accordant.report import render
from accordant.verdict import (
    Cause,
    FactProved,
    FactResult,
    Obligation,
    ObligationResult,
    Report,
    Unknown,
)

from tests.command.running import ASSERTING, ONCE, ROOT, run, text_report
from tests.command.test_time_limit import hang_in

SPECS = Path(__file__).parent / "specs"


@pytest.mark.ci
@pytest.mark.slow(but=["*-0", "files4-1"])
@pytest.mark.parametrize(
    ("files", "code"),
    [
        (["once"], 0),
        (["forgetful"], 1),
        (["weak"], 1),
        (["once", "forgetful"], 1),
        (["forgetful", "once"], 1),
        (["once", "once"], 0),
    ],
)
def test_the_exit_code_is_that_of_the_worst_verdict(files: list[str], code: int) -> None:
    options = ("--jobs", "1", "--no-infer")
    result = run("verify", *options, *(f"{name}.accord" for name in files))
    assert (result.code, result.err) == (code, "")
    assert [line for line in result.out.splitlines() if line.endswith("accord: Once")] == [
        f"{name}.accord: Once" for name in files
    ]


def test_a_mistake_in_one_file_is_told_before_anything_is_proved(work: Path) -> None:
    (work / "bad.accord").write_text(ONCE.replace("some value", "valeu"))
    result = run("verify", "once.accord", "bad.accord")
    assert (result.code, result.out) == (2, "")
    assert "error[E101]" in result.err


@pytest.mark.ci
def test_a_refutation_shows_an_execution() -> None:
    result = run("verify", "forgetful.accord")
    assert "one_value is violated by this execution" in result.out
    assert "  2. s1: crash" in result.out
    assert "does not preserve" not in result.out


@pytest.mark.ci
def test_out_of_time_is_unknown_and_never_proved(monkeypatch: pytest.MonkeyPatch) -> None:
    hang_in(monkeypatch, "pipeline.proof.obligations.induction.solve")
    result = run(
        "verify", ROOT / "specs/paxos.accord", "--timeout", "600", "--no-cache", "--no-infer"
    )
    assert result.code == 3
    assert "unknown: Paxos" in result.out.splitlines()[-1]
    assert re.search(r"undecided +agreement", result.out)


def test_what_is_named_is_proved_with_what_it_leans_on() -> None:
    result = run("verify", "once.accord", "--only", "one_value", "--json")
    (report,) = json.loads(result.out)
    assert report["selected"] == ["one_value"]
    names = {obligation["name"] for obligation in report["obligations"]}
    assert names == {"one_value", "what_is_told_is_kept"}


def test_what_is_named_and_leans_on_nothing_is_proved_alone() -> None:
    result = run("verify", "once.accord", "--only", "what_is_told_is_kept", "--json")
    (report,) = json.loads(result.out)
    assert {obligation["name"] for obligation in report["obligations"]} == {"what_is_told_is_kept"}


@pytest.mark.regression
@pytest.mark.ci
def test_what_leans_on_something_false_is_not_proved(work: Path) -> None:
    """The invariant says more than is so; without it the property is not inductive."""
    (work / "leaning.accord").write_text(ONCE.replace("    durable kept", "    kept"))
    result = run("verify", "leaning.accord", "--only", "one_value", "--jobs", "1")
    assert result.code == 1
    assert "proved: only" not in result.out.splitlines()[-1]


def test_what_an_action_keeps_is_not_proved_to_hold() -> None:
    result = run("verify", "once.accord", "--only", "Store.on_request_put", "--json")
    (report,) = json.loads(result.out)
    assert (result.code, report["status"]) == (0, "kept")
    assert report["given"]
    text = run("verify", "once.accord", "--only", "Store.on_request_put").out
    assert text.splitlines()[-1].startswith("kept by Store.on_request_put of Once, if all")


@pytest.mark.parametrize(
    ("claim", "status"), [("", "proved"), ("possible goes: forall n: Node: n.went", "as expected")]
)
def test_a_quorum_fact_proves_no_other_claim(work: Path, claim: str, status: str) -> None:
    (work / "fact.accord").write_text(f"""\
protocol Fact
quorum Majority of Node: 2 * size > total
fact meet: forall p, q: Majority: exists n: Node: n in p and n in q
request Go
role Node:
    went: bool
    on request Go: went := true
{claim}
""")
    assert run("verify", "fact.accord").out.splitlines()[-1].startswith(f"{status}: Fact")


@pytest.mark.ci
@pytest.mark.slow(only=["*forall n*", "more4-0-as expected"])
@pytest.mark.parametrize(
    ("more", "code", "status"),
    [
        ("", 4, "nothing claimed"),
        (
            "\nscenario goes:\n    with n: Node\n    n: request Go\n    expect n.went\n",
            0,
            "as expected",
        ),
        ("\nsafety fine: forall n: Node: n.went implies requested Go at n\n", 0, "proved"),
        ("\neventually stays: forall n: Node: n.went leads to n.went\n", 3, "unknown"),
        (
            "    on start: went := true\n    on recover: went := true\n"
            "eventually e: forall n: Node: true leads to n.went\n",
            0,
            "as expected",
        ),
        ("\npossible goes: forall n: Node: n.went\n", 0, "as expected"),
    ],
)
def test_nothing_to_prove_is_not_proved(work: Path, more: str, code: int, status: str) -> None:
    text = "protocol Nothing\nrequest Go\nrole Node:\n    went: bool\n"
    text += "    on request Go: went := true\n"
    (work / "nothing.accord").write_text(text + more)
    result = run("verify", "nothing.accord", "--json")
    (report,) = json.loads(result.out)
    assert (result.code, report["status"]) == (code, status)
    noted = any(finding["kind"] == "nothing_claimed" for finding in report["findings"])
    assert noted == (status == "nothing claimed")
    assert run("build", "nothing.accord").code == (3 if status == "unknown" else 0)
    module = work / "generated" / "nothing.py"
    if status == "unknown":
        assert not module.exists()
    else:
        assert f"PROVED: Final = {status == 'proved'}" in module.read_text()


@pytest.mark.ci
def test_a_verdict_says_on_what_it_rests() -> None:
    result = run("verify", SPECS / "ring.accord", "--json")
    (report,) = json.loads(result.out)
    assert (result.code, report["status"]) == (0, "proved")
    assert [one["place"]["line"] for one in report["depends_on_assumptions"]] == [29, 33, 37]
    text = run("verify", SPECS / "ring.accord").out
    assert text.splitlines()[-1].startswith(
        "proved, under the assumptions in lines 29, 33 and 37: Ring, for any number"
    )
    run("build", SPECS / "ring.accord")
    module = Path("generated/ring.py").read_text()
    assumed = module.partition("Assumed, not proved:")[2]
    assert all(f"\n- ring.accord:{line}: " in assumed for line in (29, 33, 37))


@pytest.mark.regression
@pytest.mark.ci
def test_delays_that_contradict_what_is_assumed(work: Path) -> None:
    wrong = SPECS / "jobs_wrong_delays.accord"
    result = run("verify", wrong)
    assert result.code == 1
    assert (
        "error: the delays contradict the assumption in line 35: timer `lease` of Scheduler fires"
        in result.out
    )
    (work / "worse.accord").write_text(wrong.read_text() + "\nsafety worse: false\n")
    result = run("verify", "worse.accord")
    assert "the delays contradict the assumption in line 35" in result.out, (
        "beside what is refuted, too"
    )
    text = wrong.read_text().replace("after 50 to 50", "after 1000 to 1000")
    (work / "right.accord").write_text(text.replace("after 5000 to 5000", "after 500 to 500"))
    assert run("verify", "right.accord").code == 0


@pytest.mark.ci
def test_an_execution_comes_with_its_constants() -> None:
    result = run("verify", SPECS / "const_hidden.accord", "--save-executions", "found")
    assert result.code == 1
    (report,) = json.loads(run("verify", SPECS / "const_hidden.accord", "--json").out)
    execution = report["properties"][0]["execution"]
    node = execution["steps"][-1]["node"]
    boss = execution["constants"][f"{node}.boss"]
    assert f"{node}.mode = Solo; {node}.boss = {boss}" in " ".join(result.out.split())
    assert boss != node
    assert execution["parameters"] == {}
    (saved,) = Path("found").iterdir()
    assert json.loads(saved.read_text())["constants"][node]["boss"] == boss


@pytest.mark.slow
def test_a_protocol_that_uses_up_its_ordered_values() -> None:
    result = run("verify", SPECS / "lamport_tcp.accord", "--jobs", "1")
    assert result.code == 1
    assert "one_inside is violated by this execution (with 2 Node, " in result.out


def test_only_may_name_what_is_in_one_of_the_files() -> None:
    result = run("verify", "weak.accord", "once.accord", "--only", "what_is_told_is_kept")
    assert result.code == 0
    assert "weak.accord" not in result.out


def test_only_with_an_unknown_name() -> None:
    close = run("verify", "once.accord", "--only", "one_vale")
    assert (close.code, close.out) == (2, "")
    assert close.err == "accordant: --only: unknown name `one_vale`; did you mean `one_value`?\n"
    far = run("verify", "once.accord", "--only", "zzz")
    assert far.code == 2
    assert "the names are\n  one_value, what_is_told_is_kept, Store.on_request_put" in far.err


def test_quorum_lines_read_well_with_any_name() -> None:
    model = compile_file(Path("once.accord")).model
    span = Span(Source("once.accord", ONCE), 1, 1, 1, 1)
    facts = tuple(
        FactResult(kind, "Everyone", FactProved(), span) for kind in ("available", "monotone")
    )
    document = verification(Report(model, (), facts, (), (), (), (), 0.0), "once.accord")
    lines = render.text(document, details=True).splitlines()
    assert [line.split("  ")[2] for line in lines[2:4]] == [
        "Everyone: the set of all nodes is a quorum",
        "Everyone: every superset of a quorum is a quorum",
    ]


QUORUMS = """protocol Quorums
quorum Most of Node: 2 * size > total
request Go
role Node:
    flag: bool
    on request Go: flag := false
fact meet: forall p, q: Most: exists n: Node: n in p and n in q
safety never_set: forall n: Node: not n.flag
"""


@pytest.mark.ci
def test_the_short_report_has_only_the_facts_that_are_written_or_fail() -> None:
    Path("q.accord").write_text(QUORUMS)
    short = run("verify", "q.accord", "--jobs", "1").out
    assert re.search(r"  quorums\n    meet +proved\n  safety\n", short)
    assert "obligation" not in short
    long = run("verify", "q.accord", "--jobs", "1", "--details").out
    assert "Most: the set of all nodes is a quorum" in long
    assert re.search(r"\d+ obligations?: ", long)

    Path("q.accord").write_text(QUORUMS.replace("2 * size > total", "size > total"))
    failed = run("verify", "q.accord", "--jobs", "1").out
    assert re.search(r"Most: the set of all nodes is a quorum +refuted", failed)
    assert "superset" not in failed


def undecided(text: str, reason: str, cause: Cause) -> list[str]:
    """Return the end of a report in which one obligation of a spec is open."""
    Path("open.accord").write_text(text)
    model = compile_file(Path("open.accord")).model
    action = next(action for action in model.actions if action.name == "Store.on_request_put")
    obligation = Obligation("preserved", "one_value", action)
    results = (ObligationResult(obligation, Unknown(reason, cause=cause), 0.0),)
    report = text_report(Report(model, (), (), results, (), (), (), 0.0), "open.accord")
    return report.splitlines()[2:-2]


def test_what_the_solver_gives_up_comes_with_what_makes_it_hard(work: Path) -> None:
    hard = ONCE + "\ninvariant others: forall s: Store: exists t: Store: s.kept = t.kept\n"
    assert undecided(hard, "the solver gave up", Cause.SOLVER_GAVE_UP) == [
        "not decided: the solver gave up",
        "  does Store.on_request_put preserve one_value?",
        "These obligations may still hold. Split properties that make several claims, and state",
        "the facts that the steps rely on as separate invariants.",
        "The proof is outside the decidable fragment (EPR), because",
        "  - others has an exists over Store under a forall over Store (open.accord:23:1)",
        "Avoid the `exists` if you can, for example with a variable that stores the witness.",
    ]


def test_there_is_no_advice_about_an_exists_that_the_spec_lacks(work: Path) -> None:
    hard = ONCE + "\ninvariant few: sum(1 for s: Store where s.kept is some) >= 0\n"
    report = "\n".join(undecided(hard, "the solver gave up", Cause.SOLVER_GAVE_UP))
    assert "few has a sum" in report
    assert "exists" not in report


def test_check_prints_the_errors_of_every_spec(work: Path) -> None:
    for name in ("first", "second"):
        text = f"protocol P\nrequest Go\nrole N:\n    on request Go: {name}_name := 1\n"
        Path(f"{name}.accord").write_text(text)
    result = run("check", "first.accord", "missing.accord", "once.accord", "second.accord")
    assert result.code == 2
    assert all(word in result.err for word in ("first_name", "missing.accord", "second_name"))
    assert result.out == "once.accord: no errors; its claims were not checked\n"


@pytest.mark.slow
def test_a_verdict_is_printed_once_although_its_column_widens(work: Path) -> None:
    """Quorums that are read from `size` get their names only in the final report."""
    spec = str(Path(__file__).with_name("bracha.accord"))
    for _ in range(2):  # the second run has the lemmas at once
        assert run("verify", spec, "--details", "--jobs", "1").out.count("  safety") == 1


def test_where_time_ran_out_there_is_nothing_to_say_of_the_spec(work: Path) -> None:
    assert undecided(ONCE, "out of time", Cause.TIME) == [
        "not decided: out of time",
        "  does Store.on_request_put preserve one_value?",
    ]


# --- the cache -----------------------------------------------------------------------------------


def counts(*options: str) -> str:
    result = run("verify", "once.accord", "--details", *options)
    assert result.code == 0
    return next(line for line in result.out.splitlines() if "obligations: " in line).strip()


@pytest.mark.ci
def test_the_second_run_is_answered_from_the_cache(
    work: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))
    assert "proved by the solver" in counts()
    again = counts()
    assert "(cached)" in again
    assert "solver" not in again
    assert "(cached)" not in counts("--no-cache")


def test_a_stored_report_says_that_its_time_is_an_earlier_one(work, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))
    first = run("verify", "once.accord").out
    assert "cached" not in first
    verdict, _, seconds = first.rpartition("(")
    assert run("verify", "once.accord").out == f"{verdict}(cached; took {seconds}"


@pytest.mark.ci
@pytest.mark.parametrize("place", ["file", "file/below", "read-only"])
def test_a_cache_that_cannot_be_written_changes_no_verdict(
    work: Path, monkeypatch: pytest.MonkeyPatch, place: str
) -> None:
    (work / "file").write_text("not a directory")
    (work / "read-only").mkdir(mode=0o500)
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / place))
    assert run("verify", "once.accord").code == 0


def test_a_cache_in_the_present_directory_is_not_believed(
    work: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("ACCORDANT_CACHE")
    monkeypatch.setenv("XDG_CACHE_HOME", str(work / "home"))
    run("verify", "once.accord")
    assert (work / "home" / "accordant").is_dir()
    assert not (work / ".accordant").exists()


@pytest.mark.ci
def test_an_option_names_the_cache(work: Path) -> None:
    for cache in (work / "one", work / "two"):
        assert run("verify", "once.accord", "--cache", cache).code == 0
        assert cache.is_dir()


@pytest.mark.ci
def test_a_spoilt_cache_is_no_proof(work: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))
    counts()
    for entry in (work / "cache").rglob("*.json"):
        entry.write_bytes(b"\x00 not JSON")
    assert "(cached)" not in counts()


# --- executions for the generated code -----------------------------------------------------------


@pytest.mark.ci
def test_an_execution_is_saved_and_replays_on_the_generated_code(work: Path) -> None:
    result = run("verify", "forgetful.accord", "--save-executions", "found")
    assert result.code == 1
    assert sorted(path.name for path in (work / "found").iterdir()) == [
        "forgetful_one_value.json",
        "forgetful_what_is_told_is_kept.json",
    ]
    assert run("build", "--unproved", "forgetful.accord").code == 0
    replayed = run(
        "simulate", "generated/forgetful.py", "--replay", "found/forgetful_one_value.json"
    )
    assert replayed.code == 1
    assert "violation: property `one_value`" in replayed.out


@pytest.mark.ci
def test_an_execution_to_an_assertion_that_fails(work: Path) -> None:
    (work / "asserting.accord").write_text(ASSERTING)
    result = run("verify", "asserting.accord", "--save-executions", "found")
    assert (result.code, result.err) == (1, "")
    (saved,) = Path("found").iterdir()
    run("build", "--unproved", "asserting.accord")
    again = run("simulate", "generated/asserting.py", "--replay", saved)
    assert again.code == 1
    assert "violation: assertion" in again.out


@pytest.mark.regression(only=["Job-job-w.took = Late"])
@pytest.mark.ci
@pytest.mark.slow(but=["Job-job-w.took = Late"])
@pytest.mark.parametrize(
    ("type_", "value", "broken"),
    [
        ("Job", "job", "w.took = Late"),
        ("option Job", "some job", "w.took = some Late"),
        ("set Job", "{job}", "Late in w.took"),
        ("bool", "job = Late", "w.took"),
    ],
)
def test_an_execution_with_another_choice_than_the_code_s_is_not_saved(
    work: Path, type_: str, value: str, broken: str
) -> None:
    initial = " = Early" if type_ == "Job" else ""
    (work / "picking.accord").write_text(
        f"""
protocol Picking
enum Job: Early, Late
request Take
role Worker:
    open: set Job = {{Early, Late}}
    took: {type_}{initial}
    on request Take:
        pick job in open
        took := {value}
safety never_late: forall w: Worker: not ({broken})
"""
    )
    result = run("verify", "picking.accord", "--save-executions", "found")
    assert result.code == 1
    assert "never_late.json was not written: generated code picks different values" in result.err
    assert not Path("found").exists()


@pytest.mark.ci
def test_executions_that_cannot_be_saved(work: Path) -> None:
    (work / "file").write_text("")
    result = run("verify", "forgetful.accord", "--save-executions", "file")
    assert result.code == 2
    assert "accordant: cannot write file/forgetful_one_value.json" in result.err


BROKEN = """
protocol Broken
request Go
request Halt
role Node:
    went: bool
    halted: bool
    on request Go:
        went := true
    on request Halt:
        assert not went
        halted := true

safety never_goes: forall n: Node: not n.went
safety never_halts: forall n: Node: not n.halted
invariant not_alone: forall n: Node: n.went implies n.halted

scenario goes:
    with n: Node
    n: request Go
    expect violation of never_goes
"""


@pytest.mark.ci
def test_each_execution_is_told_once(work: Path) -> None:
    (work / "broken.accord").write_text(BROKEN)
    short = run("verify", "broken.accord", "--jobs", "1").out
    assert short.count("violated by this execution") == 1
    told = run("verify", "broken.accord", "--jobs", "1", "--details").out
    assert told.count("violated by this execution") == 1
    only = run("verify", "broken.accord", "--only", "goes", "--only", "never_goes").out
    assert only.count("\n       n.went = true") == 1
    assert "goes is matched by the same execution\n" in only
    only = run("verify", "broken.accord", "--only", "not_alone").out
    assert "\nnot_alone is violated by this execution" in only


@pytest.mark.slow
def test_a_fact_is_asked_for_where_no_invariant_helps() -> None:
    told = run("verify", SPECS / "seats_not_provable.accord", "--search=2", "--infer-time=2").out
    assert "The proof needs a `fact` about these quorums" in " ".join(told.split())
    assert "needs another invariant" not in told


@pytest.mark.ci
def test_a_note_does_not_stand_inside_the_report_in_a_shared_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    finished = finishing.with_delays
    calls = []
    begin = Call.begin
    monkeypatch.setattr(Call, "begin", lambda call, *a: calls.append(call) or begin(call, *a))

    def with_note(*arguments):
        calls[-1].warn("note: still at work\n")
        return finished(*arguments)

    monkeypatch.setattr(finishing, "with_delays", with_note)
    spec = ROOT / "tests/command/once.accord"
    with (tmp_path / "log").open("w") as log, redirect_stdout(log), redirect_stderr(log):
        main(["verify", str(spec), "--jobs", "1"])
    before, _, after = (tmp_path / "log").read_text().partition("note: still at work\n")
    assert before.startswith(str(spec))
    assert " ".join(after.split()).startswith(" ".join(before.split()))
