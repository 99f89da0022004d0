"""A failed proof says what is known of each open claim, in the spec's words and on any screen."""

import re
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import accordant
import pytest
from accordant.describe.proofs.outline_advice import remedy
from accordant.describe.proofs.verify import verification
from accordant.document import schema
from accordant.document.proofs import Undecided, Verification
from accordant.editor.verdicts import latest_verdicts, verdicts
from accordant.frontend import compile_file
from accordant.mcp_server.reach import reach
from accordant.pipeline import verify as pipeline
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.report import render
from accordant.report.html.proof import next_step
from accordant.report.text.failure import Block
from accordant.report.text.layout import folded
from accordant.report.text.obligations import undecided
from accordant.report.text.undecided import undecided_lines
from accordant.verdict import TIME_RAN_OUT, Cause, Refuted, Report, Unknown
from msgspec.structs import replace

from tests.command.running import ROOT, run
from tests.compiling import compile_text
from tests.deciding import decide_claims

DRIFT = """protocol Drift
opaque Key
record Row(amount: int, fee: int)
request Go
request Put(pair: (Key, Key), key: Key)
role Node single never crashes:
    a: int
    b: int
    seen: set (Key, Key)
    rows: map Key to option Row
    on request Go:
        a += 1
        b += 2
    on request Put(pair, key) when a = 3 and b = 5:
        seen += pair
        rows[key] := some Row(0, 1)
safety in_step: Node.a = 2 implies Node.b = 4
safety unseen: forall p: (Key, Key): p not in Node.seen
safety positive: forall k in Node.rows: Node.rows[k].amount > 0
"""
"""True, but each claim needs the equation between the counters, which a quick run does not find."""

CLAIMS = {"in_step", "unseen", "positive"}
INTERNAL = re.compile(r"\b[a-z]\w*(?:'|_\d+)(?= = |\[)")

LIGHT = """protocol Light
opaque Key
enum Colour: Red, Green
request Go(key: Key)
service S:
    colours: map Key to Colour = Red
    operation paint(key: Key):
        if Red = colours[key]:
            colours[key] := Green
role N:
    async on request Go(key): await S.paint(key)
"""


class Drift:
    """A run without inference: the engines' report, the document, and the news meanwhile."""

    def __init__(self, folder: Path) -> None:
        self.news: list[Mapping[str, Any]] = []
        spec = folder / "drift.accord"
        spec.write_text(DRIFT)
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(pipeline, "verification", self._describe)
            accordant.verify(
                spec, infer=False, search=0.2, jobs=1, cache=False, progress=self._hear
            )

    def _describe(self, report: Report, *arguments: Any) -> Verification:
        self.report = report
        self.document = verification(report, *arguments)
        return self.document

    def _hear(self, event: accordant.Progress) -> None:
        if event.so_far is not None:
            self.news.append(event.so_far())

    def undecided(self, names: set[str], reason: str, cause: Cause) -> Report:
        """Return the report as if the failing steps of some claims had not been found."""
        results = (
            replace(one, verdict=Unknown(reason, cause=cause))
            if one.obligation.name in names and isinstance(one.verdict, Refuted)
            else one
            for one in self.report.obligations
        )
        return replace(self.report, obligations=tuple(results))


@pytest.fixture(scope="module")
def drift(tmp_path_factory: pytest.TempPathFactory) -> Drift:
    return Drift(tmp_path_factory.mktemp("drift"))


@pytest.mark.slow
def test_each_open_claim_has_a_failing_step_in_every_format(drift: Drift) -> None:
    data = schema.encode(drift.document)
    failure = data["failure"]
    others = [step["claim"]["name"] for step in failure["other_steps"]]
    assert sorted([failure["name"], *others]) == sorted(CLAIMS)
    assert "provisional" not in failure
    for details in (False, True):
        text = render.text(drift.document, details)
        assert {*re.findall(r"does not preserve (\w+)", text)} == CLAIMS
    assert len(next_step(drift.document).lines["other failing steps"]) == 2
    for name in CLAIMS:
        assert f"does not preserve {name}" in verdicts(data)[name].execution


@pytest.mark.ci
def test_the_failing_steps_are_offered_before_the_end(drift: Drift) -> None:
    assert {news["status"] for news in drift.news} == {"unfinished"}
    shown = [latest_verdicts(None, news) for news in drift.news]
    counts = [sum("step" in one.link for one in found.values()) for found in shown]
    assert {1, 2, 3} <= {*counts}


def test_an_undecided_claim_does_not_look_as_if_it_failed(drift: Drift) -> None:
    document = verification(
        drift.undecided({"unseen"}, "too hard", Cause.INCOMPLETE_THEORY), "drift.accord"
    )
    expected = Undecided(
        "unseen",
        "Node.on_request_put",
        "too hard",
        "unseen",
        "Node.on_request_put",
        "incomplete_theory",
    )
    assert document.failure.undecided == [expected]
    text = render.text(document)
    assert re.search(r"(?m)^  open +in_step, positive\n  undecided +unseen$", text)
    assert "unseen in Node.on_request_put" in text
    assert "preserve unseen" not in text
    verdict = verdicts(schema.encode(document))["unseen"]
    assert verdict.title.startswith("undecided")
    assert "Node.on_request_put" in verdict.execution
    assert "not known to fail: unseen." in reach(document)


@pytest.mark.parametrize("cut_short", [False, True])
def test_the_advice_after_a_timeout_is_one_step(drift: Drift, cut_short: bool) -> None:
    report = drift.undecided(CLAIMS, "out of time", Cause.TIME)
    report = replace(report, inferred=replace(report.inferred, cut_short=cut_short))
    document = verification(report, "drift.accord")
    assert document.failure.advice.endswith(" with more time:")
    assert document.failure.command == "accordant verify drift.accord --timeout 300"
    assert "preserve" not in render.text(document)


@pytest.mark.parametrize(
    "cause", [{"reason": TIME_RAN_OUT, "out_of_time": True}, {"cut_short": True}]
)
def test_the_steps_of_a_run_that_was_cut_short_are_provisional(drift: Drift, cause) -> None:
    inferred = replace(drift.report.inferred, **cause)
    document = verification(replace(drift.report, inferred=inferred), "drift.accord")
    assert document.status == "unknown"
    assert document.failure.provisional
    for details in (False, True):
        assert render.text(document, details).count("Provisional") == len(CLAIMS)
    assert {one.result for one in render.outcomes(document) if one.name in CLAIMS} == {"unknown"}
    assert "provisional" in next_step(document).lines
    assert "provisional" in verdicts(schema.encode(document))["unseen"].link


def test_fifty_undecided_obligations_take_one_sentence() -> None:
    obligations = [
        Undecided(f"claim{claim}", f"Node.on_step{step}", "out of time", "", "")
        for claim in range(10)
        for step in range(claim % 2, claim % 2 + 5)
    ]
    lines = [*undecided_lines(obligations, 80)]
    assert len(lines) <= 3
    assert "claim0 in Node.on_step0 (out of time); and 49 more obligations" in " ".join(lines)


@pytest.mark.ci
def test_a_round_with_many_open_claims_names_them_all_in_fifty_lines(tmp_path: Path) -> None:
    numbers = range(10)
    text = "protocol Many\nrequest Go\nrole Node single never crashes:\n"
    text += "".join(f"    a{n}: bool\n    b{n}: bool\n" for n in numbers) + "    on request Go:\n"
    text += "".join(f"        b{n} := a{n}\n" for n in numbers)
    text += "".join(f"safety s{n}: not Node.b{n}\n" for n in numbers)
    options = VerifyOptions(search=False, instances=False, vacuity=False)
    shown = render.text(verification(decide_claims(compile_text(text).model, options), "a.accord"))
    assert len(shown.splitlines()) <= 50
    assert {*re.findall(r"does not preserve (\w+)", shown)} == {f"s{n}" for n in numbers}


@pytest.mark.ci
def test_an_outline_that_stands_at_a_step_is_to_be_strengthened() -> None:
    model = compile_file(ROOT / "benchmarks/rounds/mapreduce_round.accord").model
    advice = {action.name: remedy(model, None, action) for action in model.actions}
    assert advice["Files.put_lands"].startswith("strengthen the `invariant` in line 65 ")
    assert advice["Worker.do_reduce_after_get_2"].startswith("strengthen")
    assert advice["Results.put_if_absent_lands"].startswith("add an invariant")
    advised = {int(n) for text in advice.values() for n in re.findall(r"before line (\d+)", text)}
    assert advised
    assert advised.isdisjoint(outline.span.end_line + 1 for outline in model.outlines)


def test_failing_steps_name_only_the_variables_of_their_claims(drift: Drift) -> None:
    found = {step.claim.name: step.relevant.instance for step in drift.document.failing_steps}
    assert re.fullmatch(r"p = \(k\d, k\d\)", "; ".join(found["unseen"]))
    assert re.fullmatch(r"k = k\d", "; ".join(found["positive"]))
    assert not INTERNAL.search(render.text(drift.document, details=True))


@pytest.mark.ci
@pytest.mark.parametrize(
    ("claim", "names"),
    [
        ("safety s: forall k in Node.rows: Node.rows[k].amount > 0", ["k"]),
        ("definition quiet: forall p: (Key, Key): p not in Node.seen\nsafety s: quiet", ["p"]),
    ],
    ids=["option", "tuple"],
)
def test_a_counterexample_has_no_internal_names(
    tmp_path: Path, claim: str, names: list[str]
) -> None:
    spec = tmp_path / "spec.accord"
    spec.write_text(DRIFT.partition("safety")[0].replace(" when a = 3 and b = 5", "") + claim)
    result = accordant.verify(spec, quick=True, jobs=1)
    assert [*result.data["properties"][0]["witness"]["instance"]] == names
    assert not INTERNAL.search(result.text)


@pytest.mark.slow
def test_an_upgrade_quotes_whole_lines_and_fits_80_columns(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COLUMNS", "80")
    Path("old.accord").write_text(LIGHT)
    Path("new.accord").write_text(
        LIGHT.replace("Red, Green", "Red, Green, Blue").replace(":= Green", ":= Blue")
    )
    options = "--from", "old.accord", "--mode", "rolling", "--jobs", "1"
    *lines, verdict = run("verify", "new.accord", *options).out.splitlines()
    text = " ".join(" ".join(lines).split())
    assert verdict.startswith("refuted:")
    assert "old.accord:8 if Red = colours[key]:" in text
    assert "assert" not in text
    assert not INTERNAL.search(text)
    assert max(map(len, lines)) <= 80


@pytest.mark.parametrize("details", [False, True])
def test_no_word_is_broken_at_80_columns(drift: Drift, details: bool) -> None:
    narrow = folded(render.text(drift.document, details, 80), 80)
    assert max(map(len, narrow.splitlines())) <= 80
    assert {*narrow.split()} - {"\\"} == {*render.text(drift.document, details).split()}


def test_a_block_is_cut_between_words() -> None:
    lines = Block("before", ["well-known unbreakable " * 20], 2).lines(80)
    assert {*" ".join(lines).split()} == {"before", "well-known", "unbreakable", "…"}
    assert max(map(len, lines)) <= 80


def test_many_undecided_obligations_are_counted_by_claim(drift: Drift) -> None:
    late = replace(drift.document.obligations[0], name="unseen", reason="out of time")
    internal = replace(late, name="unique Node.rows")
    document = replace(drift.document, obligations=[late, internal] * 50)
    assert [*undecided(document, details=False)][1:4] == [
        "not decided: out of time",
        "  unseen: 50 obligations",
        "  `--details` lists all 100 obligations",
    ]
