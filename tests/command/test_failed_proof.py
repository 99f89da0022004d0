"""The summary of a failed proof: one screen, one open step, and a command that works."""

import json
import re
import shlex
from pathlib import Path

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.inference.find import Found
from accordant.pipeline.proof.lemmas import unfinished_report as inferred
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.lemmas.declaration import Declaration
from accordant.verdict import Cause, Refuted, Unknown
from msgspec.structs import replace

from tests.command.running import LOCKSTEP, ONCE, run, text_report
from tests.deciding import decide_claims
from tests.inference.specimens import REGISTRATION

pytestmark = [pytest.mark.ci, pytest.mark.usefixtures("without_derived_lemmas")]

QUICK = ("--jobs", "1", "--search", "0.2", "--infer-time", "0.2")
HURRIED = {"search": 0.2, "infer_time": 5, "timeout": 120, "jobs": 1, "cache": False}

CHAIN = '''\
protocol Chain

request Go
message First
message Second
message Noise

role Node never crashes:
    began: bool
    done: bool
    chatty: bool

    on request Go:
        began := true
        broadcast First to Node

    on First:
        chatty := true
        broadcast Second to Node
        broadcast Noise to Node

    on Second: done := true

safety caused: forall n: Node: n.done implies requested Go
safety noisy: forall n: Node: n.chatty implies sent Noise from n
invariant second:
    """Lacks lemma #1, about First."""
    sent Second implies requested Go  # a comment
invariant noise: sent First implies sent Noise or exists n: Node: n.began or not n.began
'''

LEMMA = Declaration("granted", "invariant granted:\n    sent Granted(_) implies sent Apply(_)\n")


def spec(text, name="spec.accord"):
    Path(name).write_text(text, "utf-8")
    return name


def fits(text):
    lines = text.splitlines()
    said = [line for line in lines if line.strip(" #")]
    return len(lines) <= 30 and max(map(len, lines)) <= 100 and len({*said}) == len(said)


def command_in(text):
    (line,) = re.findall(r"(?m)^#? {4,5}accordant (.*)$", text)
    return shlex.split(line)


def give_up(monkeypatch, reason, lemmas=(LEMMA,)):
    """Make inference fail with some true lemmas, and the step that they leave open."""

    def find(*_):
        model = extended(compile_file(Path("spec.accord")), lemmas).model
        report = decide_claims(model, VerifyOptions(search=False))
        result = next(r for r in report.obligations if isinstance(r.verdict, Refuted))
        step = replace(result.verdict.counterexample, after=None)
        return Found(
            lemmas,
            False,
            reason,
            result.obligation.name,
            step,
            out_of_time=reason == "time ran out",
        )

    monkeypatch.setattr("accordant.pipeline.proof.stages.of_infer.find_in_parallel", find)
    monkeypatch.setattr("accordant.inference.portfolio.find_in_parallel", find)


@pytest.mark.slow
def test_written_invariants_that_are_not_inductive():
    result = run("verify", spec(CHAIN), "--no-infer", *QUICK)
    assert result.code == 1
    assert fits(result.out)
    lines = result.out.splitlines()
    assert lines[:4] == [
        "spec.accord: Chain",
        "  proved      noisy, noise",
        "  open        second",
        "  blocked     caused",
    ]
    start = lines.index("Node.on_first does not preserve second:")
    assert lines[start + 1 : start + 6] == [
        "  line 26     sent Second implies requested Go",
        "  where       Node: n1, n2",
        "  before      not requested Go at n1; not requested Go at n2; sent First from n2 to every "
        "Node",
        "  step        n1: on First from n2  (line 17)",
        "  after       sent Second from n1 to every Node",
    ]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["two words; $x.accord", "./-dash.accord"])
def test_the_next_command_works_as_printed(name):
    words = command_in(run("verify", spec(REGISTRATION, name), "--no-infer", *QUICK).out)
    assert words[0] == "infer"
    assert run(*words).code == 0


@pytest.mark.slow
def test_details_list_all_verdicts_and_the_whole_state():
    out = run("verify", spec(CHAIN), "--no-infer", "--details", *QUICK).out
    assert re.search(r"\n    noise +proved\n", out)
    assert "  * n1.chatty = true  (was false)" in out
    assert out.count("Is a violation of second reachable?") == 1


@pytest.mark.slow
def test_the_json_has_the_graph_and_the_failure():
    (data,) = json.loads(run("verify", spec(CHAIN), "--no-infer", "--json", *QUICK).out)
    graph = {node["name"]: (node["status"], node["needs"], node["open"]) for node in data["graph"]}
    assert graph["caused"] == ("blocked", ["second"], [])
    assert graph["second"] == ("open", [], ["Node.on_first"])
    assert (data["failure"]["name"], data["failure"]["action"]) == ("second", "Node.on_first")
    assert data["failure"]["command"] == "accordant infer spec.accord"
    assert accordant.verify("once.accord").data["failure"] is None


@pytest.mark.slow
@pytest.mark.parametrize("seconds", [60.0, 0.0], ids=["verified again", "no time left"])
@pytest.mark.parametrize("reason", ["time ran out", "the search made no progress"])
def test_inference_that_gives_up(monkeypatch, reason, seconds):
    with monkeypatch.context() as patch:
        give_up(patch, reason)
        patch.setattr(inferred, "_ATTEMPT_SECONDS", seconds)
        result = accordant.verify(spec(REGISTRATION), **HURRIED)
    status = "unknown" if reason == "time ran out" else "not inductive"
    assert (result.status, result.data["inferred"]) == (status, [])
    assert fits(result.text)
    assert "  proved      1 inferred invariant\n  open        one_owner\n" in result.text
    assert f"  inference   gave up: {reason}\n" in result.text
    assert result.text.count("does not preserve") == 1
    assert "  proved      1 inferred invariant\n" in result.text
    assert [n["name"] for n in result.data["graph"] if n["inferred"]] == ["granted"]
    assert ("--timeout" in command_in(result.text)) == (reason == "time ran out")
    assert run(*command_in(result.text)).code == 0


@pytest.mark.slow
def test_a_step_that_violates_a_proved_lemma_is_not_shown_for_lack_of_time(monkeypatch):
    found = Found((LEMMA,), False, "time ran out", out_of_time=True)
    monkeypatch.setattr("accordant.inference.portfolio.find_in_parallel", lambda *_: found)
    monkeypatch.setattr("accordant.pipeline.proof.lemmas.unfinished_report._ATTEMPT_SECONDS", 0.0)
    result = accordant.verify(spec(REGISTRATION), **HURRIED)
    assert result.status == "unknown"
    assert "does not preserve" not in result.text
    assert "--timeout" in command_in(result.text)


@pytest.mark.slow
def test_an_invariant_that_only_needs_inferred_lemmas_is_proved(monkeypatch):
    lemma = Declaration("first", "invariant first:\n    sent First implies requested Go\n")
    give_up(monkeypatch, "time ran out", (lemma,))
    text = CHAIN + "safety begun: forall n: Node: n.done implies exists m: Node: m.began\n"
    result = accordant.verify(spec(text), **HURRIED)
    graph = {node["name"]: node for node in result.data["graph"]}
    assert [name for name, node in graph.items() if node["status"] != "proved"] == ["begun"]
    assert "first" in graph["second"]["needs"]
    assert result.claim("second").status == "proved"
    assert result.status == "unknown"


def test_infer_starts_with_the_summary_and_can_still_be_pasted(monkeypatch):
    give_up(monkeypatch, "the search made no progress")
    result = run("infer", spec(REGISTRATION), "--jobs", "1", "--no-cache")
    summary, _, rest = result.out.partition("\n\n")
    assert result.code == 3
    assert fits(summary)
    assert "# Applicant.on_granted does not preserve one_owner:" in summary
    assert rest.endswith(LEMMA.text)
    assert compile_file(Path(spec(REGISTRATION + result.out))).model.properties[1].name == "granted"


def failed(text):
    return decide_claims(compile_file(Path(spec(text))).model, VerifyOptions(search=False))


@pytest.mark.parametrize(
    ("reason", "option"), [("the solver gave up", "--profile"), ("out of time", "--timeout")]
)
def test_an_undecided_obligation(reason, option):
    cause = {"--profile": Cause.SOLVER_GAVE_UP, "--timeout": Cause.TIME}[option]
    report = failed(REGISTRATION)
    results = tuple(
        replace(r, verdict=Unknown(reason, cause=cause)) if isinstance(r.verdict, Refuted) else r
        for r in report.obligations
    )
    text = text_report(replace(report, obligations=results), "spec.accord")
    assert f"one_owner in Applicant.on_granted ({reason})" in " ".join(text.split())
    assert option in command_in(text)
    assert run(*command_in(text), *QUICK, "--no-infer").code == 1


@pytest.mark.slow
def test_long_names_and_a_large_state_still_fit():
    names = [f"a_variable_with_a_rather_long_name_{i}" for i in range(40)]
    text = "protocol Wide\nrequest Go\nrole Node never crashes:\n    done: bool\n"
    text += "".join(f"    {name}: bool\n" for name in names)
    text += f"    on request Go when {' and '.join(names)}: done := true\n"
    text += (
        f"safety idle: forall n: Node: not ({' and '.join(f'n.{x}' for x in names)} and n.done)\n"
    )
    text += "".join(f"invariant {x}_idle: forall n: Node: not (n.done and n.{x})\n" for x in names)
    out = text_report(failed(text), "spec.accord")
    assert len(out.splitlines()) <= 50
    assert max(map(len, out.splitlines())) <= 100
    assert re.search(r"\n  also .* does not preserve \w+_idle\n", out)
    assert re.search(r"and \d+ more\n  step ", out)


@pytest.mark.slow
def test_verdicts_that_were_held_back_are_printed_on_interrupt(monkeypatch):
    def interrupted(one, settings, pool, observer, **options):
        observer.early(decide_claims(one.model, VerifyOptions()).properties[0])
        raise KeyboardInterrupt

    monkeypatch.setattr("accordant.pipeline.verify.report_on", interrupted)
    result = run("verify", spec(ONCE), "--no-cache")
    assert result.code == 130
    assert re.search(r"one_value +proved", result.out)


@pytest.mark.slow
def test_the_number_of_open_actions_does_not_read_like_an_execution():
    text = LOCKSTEP.replace("request Go", "request Go\nrequest Again", 1).replace(
        "safety", "    on request Again:\n        a += 1\n        b += 2\nsafety"
    )
    out = run("verify", spec(text), "--no-infer", "--search", "1", "--jobs", "1").out
    assert "  open        in_step (for 2 different actions)\n" in out
