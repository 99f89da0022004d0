"""Counterexamples to induction are small, real, and found for obligations that do fail."""

from itertools import count
from types import SimpleNamespace

import pytest
from accordant.model.sorts import OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Model
from accordant.model.term import Sort
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder, refutes
from accordant.verdict import Counterexample, Obligation, Refuted

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.prove.specimens import ASSERTING, facts_of, model_of_file


def context_without(model: Model, *names: str) -> Context:
    return Context(
        model, tuple(p for p in model.properties if p.name not in names), facts_of(model)
    )


def preserved(model: Model, name: str, action: str) -> Obligation:
    return Obligation("preserved", name, next(a for a in model.actions if a.name == action))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "roles"),
    [("paxos.accord", ("Learner",)), ("two_phase_commit.accord", ("Coordinator", "Participant"))],
)
def test_proved_specs_have_no_counterexample(name: str, roles: tuple[str, ...]) -> None:
    model = model_of_file(name)
    finder = CounterexampleFinder(context_without(model))
    for action in model.actions:
        for item in model.properties if action.role in roles else ():
            assert finder.find(Obligation("preserved", item.name, action), work=60) is None
    for item in model.properties:
        assert finder.find(Obligation("initial", item.name, None), work=60) is None


@pytest.mark.ci
@pytest.mark.parametrize(
    ("spec", "missing", "name", "action", "elements"),
    [
        ("paxos", "one_value_a_ballot", "agreement", "Learner.on_accepted", 9),
        ("two_phase_commit", "commit_is_unanimous", "unanimity", "Participant.on_do_commit", 3),
    ],
)
def test_a_missing_invariant_shows(
    spec: str, missing: str, name: str, action: str, elements: int
) -> None:
    model = model_of_file(f"{spec}.accord")
    context = context_without(model, missing)
    obligation = preserved(model, name, action)
    found = CounterexampleFinder(context).find(obligation, work=60)
    assert found is not None
    assert refutes(context, obligation, found)
    sizes = {d.sort: len(found.before.carriers[d.sort]) for d in model.sorts}
    counted = [
        sizes[d.sort] for d in model.sorts if isinstance(d, RoleSort | OpaqueSort | OrderedSort)
    ]
    assert sum(counted) == elements
    rows = sum(len(r) for s, r in found.before.relations.items() if s.mutable)
    assert rows <= 14  # no row can be removed, but which remain depends on the solver


def test_an_initial_state_is_a_counterexample_without_a_step() -> None:
    model = model_of(ASSERTING + "\nsafety seen: forall w: Watch: w.seen is some\n")
    found = CounterexampleFinder(context_without(model)).find(Obligation("initial", "seen", None))
    assert found is not None
    assert found.step is None
    assert found.after is None


def test_an_assertion_fails_in_the_state_before() -> None:
    model = model_of(ASSERTING)
    action = next(a for a in model.actions if a.assertions)
    obligation = Obligation("assertion", action.assertions[0].name, action)
    context = context_without(model)
    found = CounterexampleFinder(context).find(obligation)
    assert found is not None
    assert found.after is None
    assert refutes(context, obligation, found)


@pytest.mark.slow
def test_what_refutes_nothing_is_not_a_counterexample() -> None:
    model = model_of_file("paxos.accord")
    context = context_without(model, "one_value_a_ballot")
    obligation = preserved(model, "agreement", "Learner.on_accepted")
    found = CounterexampleFinder(context).find(obligation, work=60)
    assert found is not None
    full = context_without(model)
    assert not refutes(full, obligation, found)
    assert not refutes(context, preserved(model, "validity", "Learner.on_accepted"), found)
    assert not refutes(context, obligation, Counterexample(found.before, found.step, found.before))
    assert not refutes(context, obligation, Counterexample(found.after or found.before, None, None))


SHELF = """protocol Shelf

opaque Item
opaque Label

request Put(item: Item)

role Node:
    durable items: set Item
    on request Put(item):
        items += item

safety room: forall n: Node: not (FULL)
"""


@pytest.mark.ci
@pytest.mark.parametrize(
    ("full", "sizes"),
    [
        (
            "exists a, b, c, d in n.items: a != b and a != c and a != d"
            " and b != c and b != d and c != d",
            (4, 1),
        ),
        ("(exists a, b in n.items: a != b) and (forall k, l: Label: k = l)", (2, 1)),
    ],
    ids=["four", "uneven"],
)
def test_other_sizes_are_tried_before_an_obligation_is_left_open(full, sizes) -> None:
    model = model_of(SHELF.replace("FULL", full))
    obligation = preserved(model, "room", "Node.on_request_put")
    assert CounterexampleFinder(context_without(model)).find(obligation) is None
    report = decide_claims(model, VerifyOptions(search=False))
    (found,) = (
        r.verdict.counterexample for r in report.obligations if isinstance(r.verdict, Refuted)
    )
    assert tuple(len(found.before.carriers[Sort(name)]) for name in ("Item", "Label")) == sizes
    rows = [row for s, rows in found.before.relations.items() if s.mutable for row in rows]
    assert len(rows) == sizes[0] - 1


def test_a_counterexample_does_not_depend_on_the_clock(monkeypatch) -> None:
    model = model_of_file("two_phase_commit.accord")
    context = context_without(model, "commit_is_unanimous")
    obligation = preserved(model, "unanimity", "Participant.on_do_commit")
    usual = CounterexampleFinder(context).find(obligation)
    monkeypatch.setattr("accordant.deadline.time", SimpleNamespace(monotonic=count(0, 60).__next__))
    found = CounterexampleFinder(context).find(obligation)
    assert (found.before.fingerprint(), found.step) == (usual.before.fingerprint(), usual.step)


WIDE = """
protocol Wide
opaque Id
opaque Room
enum Stage: Held, Paid, Gone
record Booking(room: Room, price: int, stage: Stage, due: option int, late: bool, guest: Id)
request Hold(id: KEY, room: Room, price: int, guest: Id)
request Pay(id: KEY)
role Desk single never crashes:
    bookings: map KEY to option Booking
    taken: set Room
    on request Hold(id, room, price, guest) when id not in bookings and room not in taken:
        bookings[id] := some Booking(room, price, Held, none, false, guest)
        taken += room
    on request Pay(id) when id in bookings and bookings[id].late:
        bookings[id].stage := Paid
safety once:
    forall a, b in Desk.bookings: Desk.bookings[a].room = Desk.bookings[b].room implies a = b
safety unpaid: forall a in Desk.bookings: Desk.bookings[a].stage != Paid
"""


@pytest.mark.ci
@pytest.mark.parametrize("key", ["Id", "int"])
def test_a_wide_row_has_its_counterexample_for_little_work(key: str) -> None:
    model = model_of(WIDE.replace("KEY", key))
    context = Context(model, model.properties)
    hold, pay = (a for a in model.actions if a.handler.startswith("on_request"))
    (table,) = (symbol for symbol in model.symbols if symbol.unique > 1)
    finder = CounterexampleFinder(context)
    for obligation in Obligation("preserved", "once", hold), Obligation("preserved", "unpaid", pay):
        found = finder.find(obligation, 0.5)
        assert found is not None
        assert refutes(context, obligation, found)
        assert len(found.before.relations[table]) == 1
    assert finder.find(Obligation("preserved", "once", pay), 0.5) is None
