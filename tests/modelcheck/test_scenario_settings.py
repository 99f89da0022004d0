"""Constants that a scenario sets, and the time that a scenario gets."""

import pytest
from accordant.diagnostics import SpecError
from accordant.model.system import Model, Scenario
from accordant.modelcheck.executions.confirming import confirmed
from accordant.modelcheck.scenarios import check as search
from accordant.modelcheck.scenarios.check import decide
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.pipeline.verify import run_stages
from accordant.verdict import Cause, Impossible, Reachable, ScenarioResult, Unknown

from tests.compiling import compile_text, model_of

SPEC = """protocol Settings
enum Mode: Slow, Fast
request Go
role Node:
    const limit: int
    const eager: bool
    const mode: Mode
    const peer: Node
    const friends: set Node
    gone: bool
    on request Go when eager and mode = Fast and peer != self and limit != 0: gone := true
assume sane: forall n: Node: n.limit > -50
safety stays: forall n: Node: not n.gone
"""

ALL = "a.limit = {}, a.eager = {}, a.mode = Fast, a.peer = b"


def spec(settings: str, expect: str = "a.gone") -> str:
    lines = ("with a, b: Node", f"with {settings}", "a: request Go", f"expect {expect}")
    return f"{SPEC}scenario go:\n" + "".join(f"    {line}\n" for line in lines)


def verdict_of(text: str) -> object:
    model = model_of(text)
    return confirmed(model, decide(model, model.scenarios[0], 600.0).verdict)


@pytest.mark.slow
@pytest.mark.parametrize("limit", [12_345, -7])
def test_the_execution_has_the_constants(limit: int) -> None:
    found = verdict_of(spec(ALL.format(limit, "true"), f"a.gone and a.limit = {limit}"))
    assert isinstance(found, Reachable)


def test_constants_that_violate_an_assumption_give_no_execution() -> None:
    found = verdict_of(spec(ALL.format(-60, "true")))
    assert isinstance(found, Unknown)
    assert "no constants were found that satisfy the spec's assumptions" in found.reason


def test_a_scenario_is_impossible_only_if_no_free_constant_may_help() -> None:
    def with_one(settings: str) -> object:
        return verdict_of(
            "protocol One\nrequest Go\nrole Node:\n    const limit: int\n"
            "    on request Go when limit = 77: pass\n"
            f"scenario go:\n    with a, b: Node, {settings}\n    a: request Go\n    expect true\n"
        )

    assert isinstance(with_one("a.limit = 77"), Reachable)
    assert isinstance(with_one("a.limit = 5"), Unknown)
    assert isinstance(with_one("a.limit = 5, b.limit = 77"), Impossible)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ("a.gone = true", "`a.gone` is not a constant of a node"),
        ("a.limit = 1, a.limit = 2", "`a.limit` has a value already"),
        ("a.friends = {b}", "`with` sets a constant to an integer"),
        ("a.limit = b.limit", "`with` sets a constant to an integer"),
        ("a.limit = true", "bool"),
        ("a.limits = 1", "limits"),
        ("c.limit = 1", "`c`"),
        ("a.peer = c", "`c`"),
    ],
)
def test_wrong_settings_are_reported(settings: str, message: str) -> None:
    with pytest.raises(SpecError) as caught:
        model_of(spec(settings))
    (diagnostic,) = caught.value.diagnostics
    assert message in diagnostic.message


@pytest.mark.ci
def test_an_undecided_scenario_continues_beside_the_search(monkeypatch: pytest.MonkeyPatch) -> None:
    events: list[object] = []

    def slow(model: Model, scenario: Scenario, seconds: float) -> ScenarioResult:
        events.append(round(seconds, -1))
        if len(events) == 1:
            return ScenarioResult(scenario, Unknown("out of time", cause=Cause.TIME))
        return decide(model, scenario, seconds)

    monkeypatch.setattr(search, "decide", slow)
    one = compile_text(spec(ALL.format(1, "true"), "violation of stays"))
    options = VerifyOptions(timeout=3600, skipped=frozenset({"search"}))
    report = run_stages(one, options, inference=200.0)
    assert events == [10, 60]
    assert [result.status for result in report.properties] == ["refuted"]
    assert isinstance(report.scenarios[0].verdict, Reachable)
