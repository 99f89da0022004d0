"""Whatever text a spec holds, each format has it as text."""

import json
from pathlib import Path

import pytest
from accordant.document.common import Located, Place
from accordant.report.ci.annotations import annotate
from accordant.report.ci.junit import junit
from accordant.report.ci.outcome import Outcome
from accordant.report.ci.sarif import Rule, sarif
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.report.reading import annotated, junit_cases, sarif_results

STRANGE = (
    "<script>\"a\" & 'b'</script>, 100% :: \u202eright to left\u202c\r\n]]> \x00\x1b[31m \ud800"
)

OUTCOMES = (
    Outcome("a.accord", "safety", "held", "passed", "proved"),
    Outcome("a.accord", "safety", "late", "unknown", "out of time", seconds=1.5),
    Outcome("a.accord", "safety", "other", "skipped", "not looked at"),
    Outcome("a.accord", "redundant", "much", "note", "says nothing", Place("a.accord", 2)),
    Outcome("a.accord", "W101", "never", "warning", "never sent", Place("a.accord", 3)),
    Outcome(
        "a.accord",
        "safety",
        STRANGE,
        "failed",
        STRANGE,
        Place("weird %20, name:1.accord", 4, 5, 6, 7),
        STRANGE,
        (Located(STRANGE, None), Located("crash", Place("/elsewhere/b.accord", 1))),
        (Located("first here", Place("a.accord", 1, 2, 1, 9)),),
    ),
)


def log(*outcomes: Outcome) -> str:
    return sarif(
        outcomes,
        version="1.0",
        root=Path.cwd(),
        rules={"safety": Rule("It is safe.", "Why", "*Why*")},
        exit_code=1,
    )


def test_a_log_is_one_by_the_standard() -> None:
    late, note, warning, failed = sarif_results(log(*OUTCOMES))
    assert [r["level"] for r in (late, note, warning, failed)] == [
        "error",
        "note",
        "warning",
        "error",
    ]
    (location,) = failed["locations"]
    artifact = location["physicalLocation"]["artifactLocation"]
    assert artifact == {"uri": "weird%20%2520%2C%20name%3A1.accord", "uriBaseId": "ROOT"}
    first, second = failed["codeFlows"][0]["threadFlows"][0]["locations"]
    assert first["location"]["physicalLocation"]["region"]["startLine"] == 4  # that of the result
    place = second["location"]["physicalLocation"]["artifactLocation"]
    assert place["uri"] == "file:///elsewhere/b.accord"


def test_a_message_has_no_placeholders_or_links() -> None:
    text, escaped = r"{0} \[a](1)", r"{{0}} \\\[a\](1)"
    outcome = Outcome("a.accord", "safety", "held", "failed", text, related=(Located(text, None),))
    (result,) = sarif_results(log(outcome))
    assert result["message"] == result["relatedLocations"][0]["message"] == {"text": escaped}


def test_cases_are_counted_and_remarks_are_not() -> None:
    text = junit(OUTCOMES)
    cases = junit_cases(text)
    assert list(cases.values()) == ["passed", "error", "skipped", "failure"]
    assert "note: a.accord:2: says nothing" in text


def test_an_annotation_says_where_and_how() -> None:
    found = annotated(annotate(OUTCOMES, Path.cwd()))
    assert [level for level, *_ in found] == ["error", "notice", "warning", "error"]
    _, properties, text = found[-1]
    assert properties["file"] == "weird %20, name:1.accord"
    assert (properties["line"], properties["endLine"]) == ("4", "6")
    assert "col" not in properties, "columns are refused where there are several lines"
    assert text.endswith("2. crash")


@pytest.mark.ci
@settings(max_examples=40)
@given(st.text(st.characters(), max_size=20))
def test_any_text_can_be_told(text: str) -> None:
    outcome = Outcome(text, "safety", text, "failed", text, None, text, (Located(text, None),))
    (case,) = junit_cases(junit([outcome])).values()
    assert case == "failure"
    (result,) = sarif_results(log(outcome))
    json.dumps(result, ensure_ascii=False).encode()  # no half of a character
    ((level, _, _),) = annotated(annotate([outcome]))
    assert level == "error"
