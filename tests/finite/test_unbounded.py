"""No verdict depends on the greater values and the sets that a finite instance lacks.

Nor does handler priority depend on assumptions: generated code does not test them.
"""

import pytest
from accordant.finite.domains.rigid import rigid_structure, sized_carriers
from accordant.finite.steps.successors import initial_structure
from accordant.finite.unbounded import Unbounded

from tests.compiling import model_of
from tests.prove.test_verify import report_on

HEAD = """protocol Endless

counter Count
ordered Ticket
request Go
request Off

role Node single:
    durable count: Count
    durable ticket: Ticket
    durable begun: bool
    durable stuck: bool
    ready: bool
    other: bool
    on start:
        begun := true
        ready := true
    on request Off when other and not other: ready := false
"""
READY = "safety readiness: Node.begun and Node is up implies Node.ready\n"
NEXT = "    on request Go: count := count.next\n"
HIGHER = """    on request Go:
        pick higher in Ticket where higher > ticket
        if ticket > zero: stuck := true
        ticket := higher
"""

ALTERNATING = """protocol Alternating
ordered Ticket
counter Count
message Seen(all: set Ticket)
role Node:
    ticket: Ticket
    on start: broadcast Seen({}) to Node
    on Seen(all) when ticket in all: ticket := zero
"""


SWEEPING = """    ghost above: set Ticket
    ghost copied: set Ticket
    on request Go when not other:
        pick higher in Ticket where higher > ticket
        ticket := higher
        other := true
        above := {t: Ticket where t > higher}
    on request Off when other: copied := {t: Ticket where t in above}
"""

LABELS = """    const label: map Ticket to Ticket
    const places: map (Ticket, Ticket) to Count
    on request Go when not other:
        pick higher in Ticket where higher > ticket
        ticket := higher
        other := true
"""

BRIEFLY = 5.0


def status_of(text: str, seconds: float = 600.0) -> str:
    """Return the only verdict that is not about the properties that always hold.

    A test that expects no verdict passes `BRIEFLY`, since its search may never end.
    """
    report = report_on(HEAD + text, search_seconds=seconds)
    statuses: list[str] = [r.status for r in report.properties if r.property.name != "trivial"]
    statuses += [result.status for result in report.possibilities]
    statuses += [result.status for result in report.scenarios]
    (status,) = statuses
    return status


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("recovery", "status"),
    [
        ("count := count.next", "proved"),
        ("pick higher in Ticket where higher > ticket", "proved"),
        ("assume exists n: Node: n.stuck", "proved"),
        ("require count.next != zero.next", "refuted"),
        ("require stuck", "refuted"),
    ],
)
def test_a_node_recovers_if_its_code_does(recovery: str, status: str) -> None:
    text = f"    on recover:\n        {recovery}\n        ready := true\n"
    assert status_of(NEXT + text + READY) == status


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "first",
    ["count := count.next", "pick higher in Ticket where higher > ticket", "assume stuck"],
)
def test_a_later_handler_has_to_wait_for_ever(first: str) -> None:
    handlers = (
        f"    on request Go when not other:\n        {first}\n        ready := true\n"
        "    on request Go: stuck := true\n"
    )
    text = (
        "safety trivial: Node.begun or not Node.begun\n"
        "scenario later:\n    Node: request Go\n    ...\n    expect Node.stuck\n"
    )
    assert status_of(handlers + text, BRIEFLY) != "happens"


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "wrong"),
    [
        ("possible top: forall t: Ticket: t <= Node.ticket", "holds"),
        ("possible top: exists t: Ticket: forall u: Ticket: u <= t", "holds"),
        ("possible free: not Node.stuck", "holds"),
        (
            "scenario top:\n    Node: request Go\n    expect forall t: Ticket: t <= Node.ticket",
            "happens",
        ),
    ],
)
def test_there_is_no_greatest_value(text: str, wrong: str) -> None:
    trivial = "safety trivial: Node.begun or not Node.begun\n"
    assert status_of(f"{HIGHER}{trivial}{text}\n", BRIEFLY) != wrong


@pytest.mark.regression
@pytest.mark.ci
def test_a_state_with_the_greatest_value_is_reached_and_dismissed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    answers = []
    evaluate = Unbounded.__call__

    def recorded(formula, *arguments):
        answers.append(evaluate(formula, *arguments))
        return answers[-1]

    monkeypatch.setattr(Unbounded, "__call__", recorded)
    text = f"{HIGHER}safety room: exists t: Ticket: t > Node.ticket\n"
    for seconds in (0.5, 2.0, 8.0, 32.0):  # the search uses all the time that it gets
        assert status_of(text, seconds) != "refuted"
        if answers.count(None) > 1:  # so the search has gone on after the first
            return
    pytest.fail("no search has reached the greatest value of its instance")


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "wrong"),
    [
        ("possible full: exists t: Ticket: t in Node.above", "refuted"),
        ("possible full: exists t: Ticket: t in Node.copied", "refuted"),
        (
            "scenario empty:\n    Node: request Go\n"
            "    expect not (exists t: Ticket: t in Node.above)",
            "happens",
        ),
    ],
)
def test_what_a_ghost_was_given_at_all_values_is_not_known_of_further_ones(
    text: str, wrong: str
) -> None:
    trivial = "safety trivial: Node.begun or not Node.begun\n"
    assert status_of(f"{SWEEPING}{trivial}{text}\n", BRIEFLY) != wrong


@pytest.mark.regression
@pytest.mark.ci
def test_further_values_have_constants_too() -> None:
    labelled = "t > Node.ticket and Node.label[t] != zero and Node.places[t, t] = zero"
    text = f"safety it: Node.other implies exists t: Ticket: {labelled}\n"
    assert status_of(LABELS + text) == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_values_below_a_known_one_are_all_in_the_instance() -> None:
    chain = "a < b and b < c and c < d and d < Node.ticket"
    text = f"safety four: Node.ticket = zero or (exists a, b, c, d: Ticket: {chain})\n"
    assert status_of(HIGHER + text) == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_what_is_stored_for_a_next_value_may_be_asked_for() -> None:
    handler = """
        if kept[count.next] is some number: ready := number = zero
        else: stuck := true
"""
    text = (
        "    durable kept: map Count to option Count\n"
        f"    on recover:{handler}    on request Go when not other:{handler}"
        "    on request Go: other := true\n"
        "safety trivial: Node.begun or not Node.begun\n"
        "scenario later:\n    Node: request Go\n    expect Node.other\n"
    )
    assert status_of(text) == "does not happen"


@pytest.mark.regression
@pytest.mark.ci
def test_what_is_broken_behind_it_is_found() -> None:
    text = "safety both: (exists t: Ticket: t > Node.ticket) and not Node.stuck\n"
    assert status_of(HIGHER + text) == "refuted"


@pytest.mark.parametrize(
    ("formula", "holds"),
    [
        ("forall t: Ticket: exists u: Ticket: u > t", None),
        ("not (exists t: Ticket: forall u: Ticket: u <= t)", None),
        ("forall t: Ticket: exists u, v: Ticket: t < u and u < v", None),
        ("forall c: Count: exists d: Count: d = c.next", None),
        ("forall s: set Ticket: exists t: Ticket: not (t in s)", None),
        ("exists t: Ticket: forall u: Ticket: u <= t", None),
        ("exists s: set Ticket: forall t: Ticket: t in s", None),
        ("exists t: Ticket: forall u: Ticket: u >= t", True),
        ("exists t: Ticket: forall u, v: Ticket: u < v implies t < v", True),
        ("forall t: Ticket: exists u: Ticket: u < t", False),
        ("forall t: Ticket: exists all: set Ticket, n: Node: sent Seen(all) from n", False),
    ],
)
def test_where_quantifiers_alternate_an_instance_shows_only_what_is_so_without_an_end(
    formula: str, holds: bool | None
) -> None:
    model = model_of(ALTERNATING + f"safety it: {formula}\n")
    state = initial_structure(model, rigid_structure(model, sized_carriers(model, {"Ticket": 5})))
    assert Unbounded(model, model.properties[0].formula)(state) is holds
