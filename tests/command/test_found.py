"""Found invariants beside a spec: they add to its claims, and change none."""

from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.deadline import OutOfTime
from accordant.frontend import compile_file
from accordant.inference.counterexample_sources import General
from accordant.inference.search.loop import LemmaSearch
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.proof.lemmas.declarations import keep, remembered
from accordant.pipeline.verify import run_stages
from accordant.prove.lemmas.declaration import Declaration
from accordant.verdict import PossibilityResult, Proved, Unknown

from tests.command.running import run
from tests.inference.specimens import GREEDY, REGISTRATION, written


@pytest.mark.parametrize(
    "text",
    [
        "        or true\n",
        "invariant i: true\nassume nothing: false\n",
        "invariant other: true\n",
        "invariant i: no_such_thing\n",
    ],
)
def test_what_is_not_one_invariant_is_not_remembered(tmp_path: Path, text: str) -> None:
    one, cache = compile_file(written(tmp_path, GREEDY)), Cache(tmp_path / "cache")
    keep(one.model, [Declaration("i", text)], cache)
    assert remembered(one, cache) == ()
    good = (Declaration("i", "# Why.\ninvariant i:\n    true\n"),)
    keep(one.model, good, cache)
    assert remembered(one, cache) == good


@pytest.mark.regression
@pytest.mark.ci
def test_a_spec_with_a_false_fact_is_not_called_proved(tmp_path: Path) -> None:
    text = """\
protocol Few
quorum Some of Node: size >= 1
fact meet: forall p, q: Some: exists n: Node: n in p and n in q
request Go
role Node:
    gone: bool
    on request Go: gone := true
safety asked: forall n: Node: n.gone implies requested Go
"""
    result = run("infer", "--jobs", "1", written(tmp_path, text))
    assert result.code == 3
    assert "meet is not proved" in result.out


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_one_property_is_proved_though_time_runs_out_for_another(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    text = f"""{REGISTRATION}
safety asked: forall a: Applicant, h: Handle: h in a.handles implies requested Register(h)
"""
    whole, attempts = LemmaSearch.run, []

    def first_alone(search: LemmaSearch) -> None:
        assert not attempts, "with no search for counterexamples, there is one attempt"
        attempts.append(search)
        asked = search.argument.wanted.pop()
        assert whole(search) is None
        search.argument.wanted.append(asked)
        raise OutOfTime

    monkeypatch.setattr(LemmaSearch, "run", first_alone)
    monkeypatch.setattr("accordant.inference.schedule._kinds", lambda *_: ([General], []))
    one, options = compile_file(written(tmp_path, text)), VerifyOptions(search=False)
    report = run_stages(one, options, inference=300.0)
    verdicts = {result.property.name: result.status for result in report.properties}
    assert verdicts == {"one_owner": "proved", "asked": "unknown"}
    assert report.properties[0].found
    assert report.status == "not inductive"
    failing = {r.obligation.name for r in report.obligations if not isinstance(r.verdict, Proved)}
    assert failing == {"asked"}


@pytest.mark.slow
@pytest.mark.parametrize("is_inferred", [True, False])
@pytest.mark.usefixtures("without_derived_lemmas")
def test_liveness_gets_only_a_first_look_before_inference(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_inferred: bool
) -> None:
    given: list[float] = []

    def decide(model, claim, seconds, *limits, **options):
        given.append(seconds)
        return PossibilityResult(claim, Unknown(f"look {len(given)}"))

    monkeypatch.setattr("accordant.modelcheck.liveness.possible.decide_possible", decide)
    text = f"{REGISTRATION}\npossible served: exists a: Applicant: a.handles != {{}}\n"
    one, options = compile_file(written(tmp_path, text)), VerifyOptions(timeout=3000.0)
    report = run_stages(one, options, inference=300.0 * is_inferred)
    assert given == [10.0, 120.0]
    assert [result.verdict for result in report.possibilities] == [Unknown("look 2")]
    assert all(result.status == "proved" for result in report.properties) == is_inferred
