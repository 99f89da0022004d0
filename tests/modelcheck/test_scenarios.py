"""Scenarios: what is found, what is not there and why, and what a verdict on a spec makes of it."""

import pytest
from accordant.deadline import OutOfTime
from accordant.modelcheck.scenarios import check as scenarios
from accordant.modelcheck.scenarios.check import decide, shown
from accordant.modelcheck.scenarios.stages import ScenarioVisit
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.verdict import Impossible, Reachable, ScenarioResult, Step, Unknown

from tests.compiling import model_of
from tests.deciding import decide_claims

SPEC = """protocol Sample
opaque Value
ordered Ballot
parameter f: f <= total Node
quorum Enough of Node: size > f
request Put(value: Value)
message Copy(ballot: Ballot, value: Value)
message Done
role Node:
    value: option Value = none
    ballot: Ballot
    done: set Node
    timer once
    on start: arm once
    on request Put(new) when value is none:
        pick fresh in Ballot where fresh > ballot
        ballot := fresh
        value := some new
        broadcast Copy(fresh, new) to Node
    on Copy(number, new) from n when number > ballot:
        ballot := number
        value := some new
        reply Done
    on Copy(number, _) from n: reply Done
    on Done from n when value is some:
        done += n
    on timeout once when done includes Enough: value := none
safety one_value:
    forall m, n: Node, v, w: Value: m.value = some v and n.value = some w implies v = w
"""


def result_of(lines: str, seconds: float = 60.0) -> ScenarioResult:
    indented = "".join(f"    {line.strip()}\n" for line in lines.strip().splitlines())
    model = model_of(f"{SPEC}scenario sample:\n    with m, n: Node, f = 1\n{indented}")
    return decide(model, model.scenarios[0], seconds)


def steps_of(lines: str) -> list[str]:
    verdict = result_of(lines).verdict
    assert isinstance(verdict, Reachable), verdict
    return [told(step) for step in verdict.trace.steps]


def told(step: Step) -> str:
    return f"{step.arguments[step.action.node]}.{step.action.handler}"


def why_not(lines: str) -> tuple[str, str]:
    verdict = result_of(lines).verdict
    assert isinstance(verdict, Impossible), verdict
    assert verdict.span is not None
    return verdict.span.text, verdict.reason


def test_nodes_start_by_themselves_and_given_steps_follow() -> None:
    assert steps_of("m: request Put(v)\nn: Copy from m\nexpect n.value = some v") == [
        "m.on_start",
        "n.on_start",
        "m.on_request_put",
        "n.on_copy",
    ]


def test_a_start_that_is_given_happens_then() -> None:
    steps = steps_of("n: request Put(v)\nm: start\nexpect n.value = some v")
    assert steps == ["n.on_start", "n.on_request_put", "m.on_start"]


def test_an_open_stretch_is_as_short_as_it_can_be() -> None:
    steps = steps_of("m: request Put(_)\n...\nm: timeout once\nexpect m.value = none")
    assert steps[2] == "m.on_request_put"
    assert sorted(steps[3:]) == [  # both have to answer before the timeout
        "m.on_copy_2",
        "m.on_done",
        "m.on_done",
        "m.on_timeout_once",
        "n.on_copy",
    ]
    assert steps_of("...\nexpect m.value is none") == ["m.on_start", "n.on_start"]


def test_open_steps_may_be_those_of_some_nodes() -> None:
    given = "m: request Put(_)\n... by m\nexpect m in m.done"
    assert {step.partition(".")[0] for step in steps_of(given)[2:]} == {"m"}
    expected = ("expect n in m.done", "this does not hold after the preceding steps")
    assert why_not(given.replace("m in m.done", "n in m.done")) == expected


@pytest.mark.ci
def test_a_name_is_one_value_and_two_names_are_two() -> None:
    same = "m: request Put(v)\nn: request Put(v)\nexpect violation of one_value"
    assert why_not(same)[1] == "this does not hold after the preceding steps"
    steps_of(same.replace("n: request Put(v)", "n: request Put(w)"))
    twice = "m: request Put(_)\nn: Copy(b, _)\nn: Copy(c, _)\nexpect true"
    assert why_not(twice) == (
        "n: Copy(c, _)",
        "this step is enabled only with values other than the given ones",
    )
    steps_of(twice.replace("Copy(c", "Copy(b"))


def test_a_name_that_stands_twice_in_a_step_is_one_value() -> None:
    spec = """protocol Pairs
ordered Height
request Take(one: Height, other: Height)
role Node:
    one: Height
    other: Height
    on request Take(first, second):
        one := first
        other := second
scenario a_pair:
    with n: Node
    n: request Take(GIVEN)
    expect n.one != n.other
"""
    for given, status in (("h, _", "happens"), ("h, h", "does not happen")):
        model = model_of(spec.replace("GIVEN", given))
        assert decide(model, model.scenarios[0], 10.0).status == status


def test_the_first_impossible_step_is_told_with_what_is_in_its_way() -> None:
    sent = "m: request Put(v)\nn: Done from m\nn: crash\nexpect true"
    assert why_not(sent) == ("n: Done from m", "no such message was sent")
    full = "m: request Put(v)\nm: request Put(w)\nexpect true"
    assert why_not(full) == ("m: request Put(w)", "`value is none` is false")
    after = "... by n\nn: Done from m\nexpect true"
    assert why_not(after)[0] == "n: Done from m"


def test_the_first_handler_that_accepts_an_event_takes_it() -> None:
    steps = steps_of("m: request Put(v)\nn: Copy from m\nn: Copy from m\nexpect true")
    assert steps[-2:] == ["n.on_copy", "n.on_copy_2"]


def test_numbers_that_are_not_assumed() -> None:
    text = f"{SPEC}scenario sample:\n    with n: Node, f = 2\n    expect true\n"
    model = model_of(text)
    verdict = decide(model, model.scenarios[0], 10.0).verdict
    assert isinstance(verdict, Impossible)
    assert verdict.reason == "the assumption f <= total Node does not hold"


@pytest.mark.ci
def test_out_of_time_is_no_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    verdict = result_of("...\nexpect m.ballot != m.ballot", seconds=0.0).verdict
    assert isinstance(verdict, Unknown)
    assert "up to" in verdict.reason

    def late(*_: object) -> None:
        raise OutOfTime

    monkeypatch.setattr(scenarios, "compiler", lambda: None)
    monkeypatch.setattr(ScenarioVisit, "_open", late)
    verdict = result_of(
        "m: request Put(_)\n...\nm: crash\n...\nexpect m.ballot != m.ballot"
    ).verdict
    assert isinstance(verdict, Unknown)
    assert "none so far gets past `expect m.ballot != m.ballot`" in verdict.reason
    assert verdict.reason.endswith("or with a C compiler: `pip install ziglang`")


CLIMB = """protocol Climb
ordered Height
counter Step
request Leap(to: Height)
role Climber:
    height: Height
    steps: Step
    timer climb
    timer walk
    on timeout climb:
        pick next in Height where next > height
        height := next
    on timeout walk: steps := steps.next
    on request Leap(to) when to > height: height := to
scenario climbs:
    with a: Climber
    STEPS
    expect END
"""


def climbs(steps: str, end: str) -> ScenarioResult:
    model = model_of(CLIMB.replace("STEPS", steps).replace("END", end))
    return decide(model, model.scenarios[0], 60.0)


@pytest.mark.parametrize(
    ("steps", "end"),
    [
        ("...", "exists h: Height: zero < h and h < a.height"),
        ("...", "exists g, h, i: Height: zero < g and g < h and h < i and i < a.height"),
        ("...", "exists i, j, k: Step: zero < i and i < j and j < k and k < a.steps"),
        (
            "a: request Leap(_)\n    a: request Leap(_)",
            "exists h: Height: zero < h and h < a.height",
        ),
    ],
)
def test_ordered_values_do_not_run_out(steps: str, end: str) -> None:
    assert climbs(steps, end).status == "happens"


@pytest.mark.regression
@pytest.mark.ci
def test_what_more_values_might_help_is_not_said_to_be_impossible(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(scenarios, "_FURTHER_WORK", 0.1)
    assert climbs("a: timeout climb", "a.height = zero").status == "does not happen"
    verdict = climbs("...", "a.height < zero").verdict
    assert isinstance(verdict, Unknown)
    assert (
        "`expect a.height < zero`: this does not hold after the preceding steps" in verdict.reason
    )
    assert verdict.reason.endswith("more values of Height and Step may help")


@pytest.mark.regression
@pytest.mark.ci
def test_an_open_stretch_may_have_many_steps() -> None:
    walk = "".join(
        f"    state S{n}{' (initial)' if n == 0 else ''}:\n        on timeout go: become S{n + 1}\n"
        for n in range(40)
    )
    model = model_of(
        f"""protocol Walk
role Walker:
    timer go
{walk}    state S40
scenario arrives:
    with a: Walker
    ...
    expect a is S40
"""
    )
    verdict = decide(model, model.scenarios[0], 60.0).verdict
    assert isinstance(verdict, Reachable)
    assert len(verdict.trace.steps) == 40


def test_what_was_enabled_on_the_way_has_been_seen() -> None:
    model = model_of(
        f"{SPEC}scenario sample:\n    with n: Node, f = 0\n    n: request Put(v)\n    expect true\n"
    )
    seen = shown(model, [decide(model, model.scenarios[0], 10.0)])
    assert {"Node.on_start", "Node.on_request_put", "Node.on_copy_2"} <= seen
    assert "Node.on_timeout_once" not in seen


def test_a_scenario_that_does_not_happen_fails_the_spec_and_one_that_does_proves_nothing() -> None:
    head = """protocol Switch
role Node:
    lit: bool
    timer flip
    on timeout flip: lit := true
"""
    tail = """scenario flips:
    with n: Node
    n: timeout flip
    expect WHAT
"""
    claim = "safety dark: forall n: Node: not n.lit\n"
    happens = decide_claims(model_of(head + tail.replace("WHAT", "n.lit")))
    assert (happens.status, happens.scenarios[0].status) == ("as expected", "happens")
    fails = decide_claims(model_of(head + tail.replace("WHAT", "not n.lit")))
    assert (fails.status, fails.scenarios[0].status) == ("refuted", "does not happen")

    # The execution of a scenario is the answer to the property that it breaks.
    broken = decide_claims(model_of(head + claim + tail.replace("WHAT", "violation of dark")))
    assert broken.status == "refuted"
    assert broken.properties[0].execution is broken.scenarios[0].verdict

    # Without a search the verdict on the spec is the same.
    built = decide_claims(
        model_of(head + tail.replace("WHAT", "not n.lit")), VerifyOptions(search=False)
    )
    assert (built.status, built.scenarios[0].status) == ("refuted", "does not happen")


def test_a_crash_is_a_step_where_it_loses_nothing() -> None:
    spec = """protocol Durable
request Go
role Node:
    durable went: bool
    on request Go when not went: went := true
scenario goes_after_a_crash:
    with n: Node
    n: crash
    n: request Go
    expect n.went
"""
    model = model_of(spec)
    verdict = decide(model, model.scenarios[0], 10.0).verdict
    assert isinstance(verdict, Reachable)
    assert [told(step) for step in verdict.trace.steps] == ["n.crash", "n.on_request_go"]
    never = model_of(spec.replace("    n: crash\n", ""))  # where no scenario has it, it is none
    assert [action.name for action in never.actions] == ["Node.on_request_go"]


ASKING = """protocol Asking
request Go
ask ok(): bool
ask amount(): int
role Node single:
    blocked: bool
    last: bool
{handlers}
    on request Go{guard}: last := true
scenario falls_through:
    {line}
    expect Node.last
"""


@pytest.mark.regression(only=["*-False-True-Node: request Go", "guards3--False-True-..."])
@pytest.mark.slow(
    but=[
        "*-False-...",
        "*-False-Node: request Go",
        "*-False-True-Node: request Go",
        "guards2- when not ask ok()-True-True-...",
        "guards3--False-True-...",
    ]
)
@pytest.mark.parametrize("line", ["Node: request Go", "..."])
@pytest.mark.parametrize("native", [False, pytest.param(True, marks=pytest.mark.ci)])
@pytest.mark.parametrize(
    ("guards", "own", "found"),
    [
        (["ask ok()"], "", True),
        (["ask amount() < 100"], "", True),
        (["ask ok()"], " when not ask ok()", True),
        (["ask ok() or not blocked"], "", False),
        (["ask ok()", "not ask ok()"], "", False),
        (["ask ok()"], " when ask ok()", False),
        (["ask ok()", "not blocked"], "", False),
        (["ask ok()", "blocked"], "", True),
        (["ask amount() > 1", "ask amount() < 2"], "", False),
    ],
)
def test_a_later_handler_needs_answers_with_which_the_earlier_ones_decline(
    guards: list[str],
    own: str,
    found: bool,
    line: str,
    native: bool,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    if native:
        monkeypatch.setattr(scenarios, "_ALONE", 0.0)
    handlers = "\n".join(f"    on request Go when {guard}: pass" for guard in guards)
    model = model_of(ASKING.format(handlers=handlers, guard=own, line=line))
    verdict = decide(model, model.scenarios[0], 60.0).verdict
    assert isinstance(verdict, Reachable) == found
    if isinstance(verdict, Reachable):
        assert all(step.action in model.actions for step in verdict.trace.steps)
