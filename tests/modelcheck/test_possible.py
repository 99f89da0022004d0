"""`possible`: what can always still be reached, in instances small enough to visit whole."""

from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.finite.reference.evaluator import evaluate
from accordant.model.system import Crashed, Model
from accordant.modelcheck.liveness.possible import counts
from accordant.modelcheck.liveness.possible import decide_possible as decide
from accordant.verdict import Possible, Reachable, Unknown
from msgspec.structs import replace

from tests.compiling import model_of
from tests.finite.exploring import explore

SPECS = Path(__file__).parents[2] / "specs"

LAMPS = """
protocol Lamps
message Wake
role Keeper single stops:
    lit: bool
    on timeout tick when not lit:
        lit := true
        broadcast Wake to Lamp
    timer tick
role Lamp:
    on_: bool
    broken: bool
    timer flicker
    on Wake when not broken: on_ := true
    on timeout flicker when on_:
        broken := true
        on_ := false
possible WHAT: FORMULA
"""


def lamps(what: str, formula: str) -> Model:
    return model_of(LAMPS.replace("WHAT", what).replace("FORMULA", formula))


@pytest.mark.ci
@pytest.mark.slow(only=["*-holds"])
@pytest.mark.parametrize(
    ("what", "formula", "status"),
    [
        ("seen", "forall k: Keeper: k.lit or k is down", "holds"),
        ("seen without Keeper", "forall k: Keeper: k.lit or k is down", "holds"),
        ("seen without Keeper", "forall k: Keeper: k.lit", "refuted"),
        ("glows", "forall l: Lamp: l.on_", "refuted"),
        ("ends", "forall l: Lamp, k: Keeper: k is down or l.broken", "holds"),
    ],
)
def test_verdicts(what: str, formula: str, status: str) -> None:
    model = lamps(what, formula)
    result = decide(model, model.possibilities[0], 60.0)
    assert result.status == status


def test_the_execution_leads_to_where_nothing_helps() -> None:
    model = lamps("glows", "forall l: Lamp: l.on_")
    (possibility,) = model.possibilities
    verdict = decide(model, possibility, 60.0).verdict
    assert isinstance(verdict, Reachable)

    # The plain explorer, with the steps that count, does not find the formula from its end.
    forward = tuple(action for action in model.actions if counts(action, possibility))
    last = verdict.trace.states[-1]
    found = explore(replace(model, actions=forward), last)
    assert found.complete
    assert not any(evaluate(possibility.formula, state, {}) for state in found.states)


def test_without_a_role_its_nodes_may_only_crash() -> None:
    model = lamps("seen without Keeper", "true")
    (possibility,) = model.possibilities
    for action in model.actions:
        crash = isinstance(action.trigger, Crashed)
        assert counts(action, possibility) == (crash if action.role == "Keeper" else not crash)


def test_what_is_not_found_out_is_unknown() -> None:
    model = lamps("seen", "true")
    verdict = decide(model, model.possibilities[0], 0.0).verdict
    assert isinstance(verdict, Unknown)


@pytest.mark.slow
def test_what_holds_is_remembered(tmp_path: Path) -> None:
    model = lamps("seen", "Keeper.lit or Keeper is down")
    (possibility,) = model.possibilities
    cache = Cache(tmp_path, "x")
    first = decide(model, possibility, 60.0, cache)
    assert isinstance(first.verdict, Possible)
    assert decide(model, possibility, 0.0, cache) == first


@pytest.mark.slow
def test_ordered_values_do_not_run_out() -> None:
    """In an instance with two values there is no greater one, but in truth there always is."""
    model = model_of(
        """
        protocol Climb
        ordered Height
        role Climber:
            durable now: Height
            durable top: Height
            timer up
            timer mark
            on timeout up:
                pick next in Height where next > now
                now := next
            on timeout mark: top := now
        possible higher: forall c: Climber: c.now > c.top
        """
    )
    assert decide(model, model.possibilities[0], 60.0).status == "holds"


COUNTERS = """
protocol Tally
SORT
role Node:
    now: Height
    timer up
    on timeout up: WHAT
possible high: forall n: Node: FORMULA
"""
FOURTH = "exists i, j, k: Height: zero < i and i < j and j < k and k < n.now"
PICK = "\n        pick next in Height where next > now\n        now := next"
NEXT = "now := now.next"


@pytest.mark.regression
@pytest.mark.parametrize(
    ("sort", "what", "formula", "status"),
    [
        (
            "counter",
            NEXT,
            "exists i, j, k: Height: zero < i and i < j and j < k and k < n.now",
            "holds",
        ),
        (
            "ordered",
            PICK,
            "exists i, j, k: Height: zero < i and i < j and j < k and k < n.now",
            "holds",
        ),
        ("ordered", PICK, "n.now < zero", "unknown"),  # climbing for ever is no proof
        ("ordered", "now := zero", "n.now > zero", "refuted"),
    ],
)
def test_further_values_are_added_as_long_as_they_may_help(
    sort: str, what: str, formula: str, status: str
) -> None:
    text = COUNTERS.replace("SORT", f"{sort} Height").replace("WHAT", what)
    model = model_of(text.replace("FORMULA", formula))
    assert decide(model, model.possibilities[0], 60.0).status == status


@pytest.mark.regression
@pytest.mark.ci
def test_a_node_that_must_climb_often_is_not_stuck() -> None:
    model = model_of(
        """
        protocol Rungs
        ordered Height
        role Climber:
            now: Height
            state Ground (initial):
                on timeout up:
                    pick next in Height where next > now
                    now := next
                    become First
            state First:
                on timeout up:
                    pick next in Height where next > now
                    now := next
                    become Second
            state Second:
                on timeout up:
                    pick next in Height where next > now
                    now := next
                    become Third
            state Third:
                on timeout up:
                    pick next in Height where next > now
                    now := next
                    become Top
            state Top
            timer up
        possible arrives: forall c: Climber: c is Top
        """
    )
    assert decide(model, model.possibilities[0], 60.0).status == "holds"


RIVALS = """
protocol Rivals
ordered T
request Go
role R:
    durable x: bool
    y: bool
    on request Go when not y: y := false
    on request Go: x := true
possible p: forall r: R: r.x = VALUE
"""


@pytest.mark.parametrize(("value", "status"), [("true", "refuted"), ("false", "unknown")])
def test_what_an_earlier_handler_takes_is_no_step_of_a_later_one(value: str, status: str) -> None:
    model = model_of(RIVALS.replace("VALUE", value))
    assert decide(model, model.possibilities[0], 60.0).status == status


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("assumed", ["f > 3", "f >= total Lamp and f >= 5"])
def test_parameters_may_be_greater_than_the_number_of_nodes(assumed: str) -> None:
    text = LAMPS.replace("WHAT", "seen").replace("FORMULA", "Keeper.lit or Keeper is down")
    model = model_of(text.replace("message Wake", f"message Wake\nparameter f: {assumed}"))
    assert decide(model, model.possibilities[0], 60.0).status == "holds"


@pytest.mark.ci
def test_two_phase_commit_blocks_without_its_coordinator() -> None:
    path = SPECS / "flawed" / "two_phase_commit_blocking.accord"
    model = model_of(path.read_text(encoding="utf-8"))
    verdict = decide(model, model.possibilities[0], 60.0).verdict
    assert isinstance(verdict, Reachable)
    assert [step.action.name for step in verdict.trace.steps] == [
        "Coordinator.on_request_begin",
        "Participant.on_prepare",
    ]


@pytest.mark.slow
def test_a_value_that_is_written_in_a_branch_is_the_only_one() -> None:
    """Further values of `Tick` are still free."""
    model = model_of(
        """
        protocol Slots
        ordered Tick
        request Use(t: Tick, b: bool)
        ghost free: map Tick to bool = true
        role Node:
            durable used: set Tick
            on request Use(t, b) when not t in used:
                used += t
                if b: free[t] := false
        possible free_: exists t: Tick: free[t]
        """
    )
    assert decide(model, model.possibilities[0], 60.0).status == "holds"
