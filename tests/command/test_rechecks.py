"""The proof checker and the interpreter in `verify`, `check-proof` and `build`."""

import json
import re
import time
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path

import accordant
import pytest
import z3
from accordant.frontend import compile_file
from accordant.pipeline import verify as proof
from accordant.pipeline.checks import independent_checks as rechecks
from accordant.pipeline.checks.interpreted import Interpreted
from accordant.pipeline.upgrades.plan import Plan
from accordant.proofcheck import solvers
from accordant.proofcheck.certificate import Refused
from msgspec.structs import replace

from tests.command.running import FORGETFUL, ONCE, run

CERTIFY = ("verify", "once.accord", "--certificate", "once.json")
CHECK = ("check-proof", "once.json", "--spec", "once.accord")
DISBELIEF = "must not be believed"


@pytest.fixture
def false_proof(monkeypatch):
    """Make the prover give the verdicts on `once.accord` for `forgetful.accord`."""
    real = proof.run_stages

    def verify(one, *arguments):
        wrong = one.source.path == "forgetful.accord"
        return real(compile_file("once.accord") if wrong else one, *arguments)

    monkeypatch.setattr(proof, "run_stages", verify)


def answer_always(monkeypatch, answer):
    monkeypatch.setattr("accordant.proofcheck.check._ALONE", float("inf"))  # no other process
    monkeypatch.setattr(solvers.Solver, "answer", lambda *arguments, **options: answer)


def hide_cvc5(monkeypatch):
    def without(name):
        if name == "cvc5":
            raise PackageNotFoundError(name)
        return version(name)

    monkeypatch.setattr(solvers, "version", without)


# --- verify --------------------------------------------------------------------------------------


@pytest.mark.slow
def test_check_adds_both_results_even_after_a_cached_run():
    assert "proof checker" not in run("verify", "once.accord").out
    for _ in range(2):
        result = run("verify", "once.accord", "--recheck", "--junit", "report.xml")
        assert result.code == 0
        assert re.search(r"proof checker: (\d+) of \1 obligations confirmed by cvc5 \d", result.out)
        assert re.search(r"interpreter: no violation in \d+ random executions", result.out)
        assert result.out.count("once.accord: Once") == 1
        assert result.out.splitlines()[-1].startswith("proved: Once")
    assert 'name="proof checker"' in Path("report.xml").read_text()
    assert "check" not in accordant.verify("once.accord").data


@pytest.mark.slow
def test_a_counterexample_is_replayed():
    result = accordant.verify("forgetful.accord", check=True)
    assert (result.status, result.exit_code) == ("refuted", 1)
    assert result.data["check"]["interpreter"]["replayed"] == 2
    assert "proof checker" in result.html()


@pytest.mark.ci
def test_inferred_invariants_are_in_the_certificate():
    assert accordant.verify("weak.accord", certificate="weak.json")
    assert accordant.check_proof("weak.json", spec="weak.accord")


@pytest.mark.ci
@pytest.mark.usefixtures("false_proof")
@pytest.mark.parametrize("options", [("--recheck",), ("--certificate", "out.json")])
def test_the_checker_stops_a_false_proof(options):
    assert run("verify", "forgetful.accord", "--no-cache").code == 0
    result = run("verify", "forgetful.accord", "--no-cache", "--junit", "report.xml", *options)
    assert result.code == 70
    assert re.search(r"rejected: what_is_told_is_kept .*crash", result.err)
    assert DISBELIEF in result.err
    assert "proved: " not in result.out
    assert "<error" in Path("report.xml").read_text()
    assert not Path("out.json").exists()


@pytest.mark.usefixtures("false_proof")
def test_the_interpreter_stops_a_false_proof_that_the_checker_confirms(monkeypatch):
    answer_always(monkeypatch, "unsat")
    with pytest.raises(accordant.InternalError, match=r"(?s)fails in the interpreter.*Put"):
        accordant.verify("forgetful.accord", check=True, cache=False)


def test_a_refusal_of_the_provers_own_certificate_is_an_internal_error(monkeypatch):
    def refuse(*arguments):
        raise Refused("it declares too much")

    monkeypatch.setattr(rechecks, "certify", refuse)
    result = run("verify", "once.accord", "--recheck")
    assert result.code == 70
    assert re.search(f"it declares too much\n.*{DISBELIEF}", result.err)


@pytest.mark.ci
def test_an_undecided_obligation_does_not_pass(monkeypatch):
    answer_always(monkeypatch, "unknown")
    result = accordant.verify("once.accord", check=True, cache=False)
    assert (result.status, result.data["status"], result.exit_code) == ("unknown", "unknown", 3)
    assert "undecided: one_value" in result.text
    assert result.text.splitlines()[-1].startswith("unknown: Once: the proof checker has not")
    assert "<error" in result.junit()
    assert '"level": "error"' in result.sarif()
    assert accordant.verify("forgetful.accord", check=True, cache=False).status == "refuted"


@pytest.mark.slow
def test_what_the_interpreter_cannot_decide_is_only_named(monkeypatch):
    found = Interpreted(1, 1, undecided=tuple((f"claim{n}", "infinite") for n in range(9)))
    monkeypatch.setattr(rechecks, "interpret", lambda *arguments: found)
    result = accordant.verify("once.accord", check=True)
    assert result.ok
    assert "undecided: claim4: infinite\n    and 4 more" in result.text
    assert "could not test these in every state; that changes no verdict" in result.text
    assert len(result.data["check"]["interpreter"]["undecided"]) == 9


@pytest.mark.ci
def test_only_selects_claims_but_not_handlers():
    assert accordant.verify("once.accord", only="one_value", check=True).data["check"]["checker"]
    result = run("verify", "once.accord", "--only", "Store.on_request_put", "--recheck")
    assert (result.code, result.out) == (2, "")
    assert "selects the handler" in result.err


@pytest.mark.slow
def test_answers_are_remembered_in_the_cache_until_it_is_cleared(work, monkeypatch):
    monkeypatch.setenv("ACCORDANT_CACHE", str(work / "cache"))
    memory = work / "cache" / "confirmed"
    assert run("verify", "once.accord", "--recheck", "--no-cache").code == 0
    assert not memory.exists()
    assert run("verify", "once.accord", "--recheck").code == 0
    assert memory.exists()
    assert run("cache", "clear").code == 0
    assert not memory.exists()
    memory.write_text("my own notes\n")
    assert run("cache", "clear").code == 0
    assert memory.exists()


def test_an_interrupt_gives_no_verdict(monkeypatch):
    def interrupt(*arguments, **options):
        raise KeyboardInterrupt

    monkeypatch.setattr(solvers.Solver, "answer", interrupt)
    result = run(*CERTIFY)
    assert (result.code, "proved: " in result.out, Path("once.json").exists()) == (
        130,
        False,
        False,
    )


# --- certificates --------------------------------------------------------------------------------


@pytest.mark.ci
@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig"])
def test_a_certificate_is_confirmed(encoding):
    for _ in range(2):
        assert "certificate: once.json written" in run(*CERTIFY).out
    Path("once.json").write_text(Path("once.json").read_text(), encoding)
    result = run(*CHECK, "--json")
    data = json.loads(result.out)
    assert (result.code, data["status"], data["solver"]) == (0, "confirmed", "cvc5")
    assert data["confirmed"] == data["obligations"] > 0


@pytest.mark.ci
def test_no_certificate_is_written_for_what_is_not_proved():
    result = run("verify", "forgetful.accord", "--certificate", "out.json")
    assert result.code == 1
    assert "out.json not written: not every safety claim is proved" in result.out
    assert not Path("out.json").exists()


@pytest.mark.parametrize(
    ("arguments", "reason"),
    [
        (("weak.accord",), "is not a certificate"),
        ((".",), "is a directory"),
        (("weak.accord/out.json",), "cannot write"),
        (("out.json", "weak.accord"), "one whole spec"),
        (("out.json", "--only", "one_value"), "one whole spec"),
        (("out.json", "--junit", "out.json"), "also the output"),
    ],
)
def test_a_wrong_certificate_option_fails_before_the_proof(arguments, reason):
    before = Path("weak.accord").read_text()
    result = run("verify", "--certificate", *arguments, "once.accord")
    assert (result.code, result.out) == (2, "")
    assert reason in result.err
    assert Path("weak.accord").read_text() == before


@pytest.mark.parametrize(
    ("file", "spec", "reason"),
    [
        ("none.json", "once.accord", "cannot read"),
        ("cut.json", "once.accord", "damaged"),
        ("binary.json", "once.accord", "not UTF-8 text"),
        ("once.json", "forgetful.accord", "another text"),
    ],
)
def test_a_wrong_certificate_is_refused(file, spec, reason):
    run(*CERTIFY)
    Path("cut.json").write_text(Path("once.json").read_text()[:-20])
    Path("binary.json").write_bytes(b"\x89PNG\x80\x81")
    result = run("check-proof", file, "--spec", spec)
    assert (result.code, result.out) == (2, "")
    assert reason in result.err
    assert "--certificate FILE` writes" in result.err


@pytest.mark.regression
@pytest.mark.ci
def test_a_missing_obligation_is_rejected_and_an_omitted_claim_undecided():
    run(*CERTIFY)
    data = json.loads(Path("once.json").read_text())
    name = next(name for name in data["proof"]["obligations"] if name.startswith("one_value"))
    del data["proof"]["obligations"][name]
    Path("once.json").write_text(json.dumps(data))
    result = run(*CHECK)
    assert (result.code, f"rejected: {name}: " in result.out) == (1, True)
    data["proof"]["omitted"] = ["one_value"]
    Path("once.json").write_text(json.dumps(data))
    result = run(*CHECK)
    assert (result.code, "undecided: one_value: " in result.out) == (3, True)


def test_a_spec_without_claims_does_not_pass(monkeypatch):
    Path("once.accord").write_text(ONCE[: ONCE.index("safety")])
    assert "not written: the spec has no safety claim" in run(*CERTIFY).out
    monkeypatch.setattr(rechecks, "missing", lambda *arguments: "")
    run(*CERTIFY)
    assert run(*CHECK).code == 4


@pytest.mark.ci
def test_claims_outside_the_certificate_are_named():
    Path("once.accord").write_text(f"{ONCE}\npossible done: exists s: Store: s.kept is some\n")
    assert run(*CERTIFY).code == 0
    assert accordant.check_proof("once.json", spec="once.accord").uncovered == ("possible done",)
    assert "not covered by a certificate: possible done" in (out := run(*CHECK).out)
    assert out.splitlines()[-1].endswith("; not covered: possible done")


@pytest.mark.slow
def test_an_upgrade_is_checked():
    Path("old.accord").write_text(ONCE)
    assert run(*CERTIFY, "--from", "old.accord", "--mode", "stop", "--recheck").code == 0
    result = accordant.check_proof("once.json", spec="once.accord", previous="old.accord")
    assert (result.status, {one.part for one in result.obligations}) == (
        "confirmed",
        {"spec", "stop"},
    )
    rolling = run(*CHECK, "--from", "old.accord", "--mode", "rolling")
    assert (rolling.code, rolling.out.endswith("its upgrade (rolling)\n")) == (3, True)
    assert run(*CHECK).err.rstrip().endswith("--from")


@pytest.mark.regression
@pytest.mark.ci
def test_an_upgrade_cannot_declare_an_infinite_sum():
    Path("old.accord").write_text(ONCE)
    assert run(*CERTIFY, "--from", "old.accord", "--mode", "stop").code == 0
    data = json.loads(Path("once.json").read_text())
    data["upgrades"][0]["declarations"] = "invariant big: sum(1 for k: int where k >= 0) = 7\n"
    Path("once.json").write_text(json.dumps(data))
    refused = run(*CHECK, "--from", "old.accord")
    assert (refused.code, "infinitely many" in refused.err) == (2, True)


@pytest.mark.regression
@pytest.mark.ci
def test_a_rolling_upgrade_cannot_take_an_earlier_one_for_a_stop(monkeypatch):
    versions = ("--from", "first.accord", "--from", "second.accord", "--mode", "rolling")
    Path("first.accord").write_text(ONCE)
    Path("second.accord").write_text(ONCE)
    with monkeypatch.context() as patch:
        patch.setattr(Plan, "earlier", ("stop",))
        assert run(*CERTIFY, *versions).code == 0
        assert run(*CHECK, *versions).code == 0
    assert run(*CHECK, *versions).code == 3


@pytest.mark.slow
def test_a_declared_upgrade_is_checked():
    Path("old.accord").write_text(ONCE)
    Path("once.accord").write_text(
        ONCE.replace("opaque Value", 'upgrades from "old.accord"\n\nopaque Value')
    )
    assert run(*CERTIFY).code == 0
    assert json.loads(run(*CHECK, "--json").out)["upgrades"] == ["rolling", "rollback"]


@pytest.mark.ci
def test_scripts_replace_those_of_an_earlier_run_and_nothing_else():
    run(*CERTIFY)
    result = accordant.check_proof("once.json", spec="once.accord", smtlib="scripts")
    scripts = sorted(Path("scripts").iterdir())
    assert len(scripts) == len(result.obligations)
    for script in scripts:
        solver = z3.Solver()
        solver.from_string(script.read_text())
        assert solver.check() == z3.unsat
    stale, mine = Path("scripts/0099-gone.smt2"), Path("scripts/mine.smt2")
    for path in stale, mine:
        path.write_text(scripts[0].read_text())
    assert "1 of an earlier run removed" in run(*CHECK, "--smtlib", "scripts").out
    assert sorted(Path("scripts").iterdir()) == [*scripts, mine]
    scripts[0].write_text("mine")
    assert run(*CHECK, "--smtlib", "scripts").code == 2
    assert scripts[0].read_text() == "mine"


# --- build ---------------------------------------------------------------------------------------


@pytest.mark.slow
def test_build_check_does_not_depend_on_the_solver(monkeypatch):
    first = accordant.build("once.accord")
    assert re.search(r"\nProof checked: yes\D* every obligation with cvc5.\n", first.source)
    hide_cvc5(monkeypatch)
    assert accordant.build("once.accord", check=True).status == "current"
    second = accordant.build("once.accord")
    assert second.source == first.source.replace("cvc5", "Z3")
    assert second.data["check"]["checker"]["solver"] == "Z3"
    monkeypatch.setattr(rechecks, "recheck", None)
    older = re.sub(r"Proof checked: .*\n", "", first.source)
    for text, code in ((second.source, 0), (older, 0), (first.source.replace("kept", "held"), 1)):
        first.path.write_text(text)
        assert run("build", "--dry-run", "once.accord").code == code
    assert "Proof checked" not in accordant.build("once.accord", unproved=True).source


@pytest.mark.slow
def test_build_names_undecided_obligations_and_passes(monkeypatch):
    answer_always(monkeypatch, "unknown")
    result = accordant.build("once.accord", cache=False)
    assert result.ok
    assert "undecided: one_value" in result.text
    assert re.search(r"Proof checked: NO.*\s+Undecided:\s+\w", result.source)
    assert "<error" not in result.junit()
    assert accordant.build("once.accord", check=True).status == "current"
    assert accordant.validate(result).status == "validated"


@pytest.mark.slow
@pytest.mark.usefixtures("false_proof")
def test_build_writes_no_module_for_a_false_proof():
    assert Path("forgetful.accord").read_text() == FORGETFUL
    result = run("build", "forgetful.accord", "once.accord", "--no-cache")
    assert (result.code, DISBELIEF in result.err) == (70, True)
    assert not Path("generated").exists()


@pytest.mark.slow
@pytest.mark.parametrize("command", [("verify", "--recheck"), ("build",)])
def test_the_checks_get_the_time_that_the_proof_has_left(monkeypatch, command):
    clock, certify, verify = time.monotonic, rechecks.certify, proof.run_stages
    left = []

    def slow_proof(*arguments):
        report = verify(*arguments)
        monkeypatch.setattr(time, "monotonic", lambda: clock() + 600)
        return replace(report, seconds=600)

    def noted(one, report, options, *more):
        left.append(options.until - time.monotonic())
        return certify(one, report, options, *more)

    monkeypatch.setattr(proof, "run_stages", slow_proof)
    monkeypatch.setattr(rechecks, "certify", noted)
    assert run(*command, "once.accord", "--no-cache", "--timeout", "1000").code == 0
    assert 0 < left[0] <= 400
