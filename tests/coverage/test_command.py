"""The command `coverage`: its exit codes, its reports, its cache and its errors."""

import json
from pathlib import Path

import accordant
import jsonschema
import pytest
from accordant.document.schema import json_schema
from accordant.pipeline.coverage import command as pipeline

from tests.command.running import run

from .specs import FLAG, HERE, TILL, covered, written

ACCEPTED = FLAG.replace("seen: bool", "seen: bool  # unclaimed: only for display").replace(
    "request Raise:", "request Raise:  # unclaimed: nothing has to happen"
)


def command(text, *options):
    return run("coverage", written(text), "--jobs", "1", *options)


@pytest.mark.ci
def test_findings_fail_only_if_strict():
    lenient = command(FLAG)
    assert lenient.code == 0
    assert "       8  delete `seen := true`\n" in lenient.out
    assert "cannot see missing code" in lenient.out
    assert "%" not in lenient.out
    assert command(FLAG, "--strict").code == 1


@pytest.mark.ci
def test_marks_are_listed_and_repeat_no_work(monkeypatch):
    command(FLAG)
    monkeypatch.setattr(pipeline, "begin", None)
    stale = ACCEPTED.replace("up: bool", "up: bool  # unclaimed: a claim needs this")
    result = command(stale, "--strict")
    assert result.code == 0
    assert (
        "       5  only for display\n            line 5: delete `durable` from `seen`\n"
        in result.out
    )
    assert "a claim needs this (warning: this mark accepts nothing)" in result.out


@pytest.mark.slow
def test_an_edit_of_a_claim_is_not_answered_from_the_cache():
    assert covered(FLAG).status == "findings"
    both = "safety both: forall p: Pole: p.up iff p.seen\n"
    assert covered(FLAG + both).status == "no findings"


@pytest.mark.parametrize("mark", ["# unclaimed", "# unclaimed:", "# unclaimed:  "])
def test_a_mark_needs_a_reason(mark):
    result = command(FLAG.replace("seen := true", f"seen := true  {mark}"))
    assert result.code == 2
    assert "spec.accord:8:23: this mark needs a reason" in result.err


@pytest.mark.parametrize(
    ("text", "message"),
    [
        (FLAG.replace("durable up", "up"), "is not proved (refuted)"),
        ((HERE / "empty_claim.accord").read_text("utf-8"), "is not proved (vacuous)"),
        (FLAG[: FLAG.index("safety")], "has no claims"),
    ],
    ids=["refuted", "vacuous", "no claims"],
)
def test_a_spec_must_be_proved_first(text, message):
    result = command(text)
    assert (result.code, result.out) == (2, "")
    assert message in result.err


@pytest.mark.slow
def test_a_program_can_apply_each_edit_of_the_json():
    text = TILL.replace("protocol Till", "protocol Till  # für den Laden")
    document = json.loads(command(text, "--json").out)
    jsonschema.validate(document, json_schema())
    edited = []
    for edit in (edit for edit in document["edits"] if edit["outcome"] == "unclaimed"):
        place = edit["place"]
        lines = text.split("\n")
        line = lines[place["line"] - 1]
        before = line[: place["column"] - 1]
        after = line[place["end_column"] - 1 :]
        assert before + edit["original"] + after == line
        lines[place["line"] - 1] = before + edit["replacement"] + after
        edited.append("\n".join(lines))
    assert edited == [edit.edited for edit in covered(text).edits]


@pytest.mark.ci
@pytest.mark.parametrize(("options", "level"), [((), "warning"), (("--strict",), "error")])
def test_the_reports_for_ci_and_the_page_name_the_lines(options, level):
    command(FLAG, "--sarif", "a.sarif", "--junit", "a.xml", "--report", "a.html", *options)
    (results,) = (one["results"] for one in json.loads(Path("a.sarif").read_text())["runs"])
    lines = [one["locations"][0]["physicalLocation"]["region"]["startLine"] for one in results]
    assert lines == [5, 7, 8]
    assert {one["level"] for one in results} == {level}
    assert ("<failure" in Path("a.xml").read_text()) == bool(options)
    assert '"kind":"unclaimed","name":"line 8"' in Path("a.html").read_text("utf-8")


@pytest.mark.ci
def test_several_jobs_give_the_same_result():
    alone = covered(TILL, cache=False)
    events = []
    shared = covered(TILL, cache=False, jobs=2, progress=events.append)
    assert shared.data["edits"] == alone.data["edits"]
    done = [(event.done, event.total) for event in events if event.message == "trying edits"]
    assert done == [(number, done[0][1]) for number in range(done[0][1] + 1)]


@pytest.mark.ci
def test_edits_that_the_time_limit_leaves_out_make_it_unknown(monkeypatch):
    begin = pipeline.begin

    def stopping(proof):
        judge = begin(proof)

        def first_only(edit):
            if edit.span.line > 4:
                raise accordant.OutOfTime
            return judge(edit)

        return first_only

    with monkeypatch.context() as patch:
        patch.setattr(pipeline, "begin", stopping)
        result = covered(ACCEPTED, strict=True)
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert "edits not tried within the time limit" in result.text
    assert covered(ACCEPTED, strict=True).ok
