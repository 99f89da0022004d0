"""Changes of stored records are proved at the first attempt, or refuted before slower ones."""

import pytest
from accordant.model.term import Apply, subterms
from accordant.pipeline.proof.stages import of_upgrade
from accordant.prove.lemmas import houdini
from accordant.prove.obligations.counterexample import CounterexampleFinder
from accordant.prove.options import VerifyOptions
from accordant.upgrade import Incompatible

from tests.services.test_change_proofs import violation
from tests.upgrade.test_composition import is_proved
from tests.upgrade.verified import edited
from tests.upgrade.versions import composed

TICKETS = """\
protocol Tickets
opaque Booking
enum Status: Held, Paid
record Order(seats: int, total: int, status: Status, until: int)
request Book(booking: Booking, seats: int)
service Box:
    orders: map Booking to option Order
    operation book(booking: Booking, seats: int):
        if booking not in orders and seats > 0: orders[booking] := some Order(seats, 5, Held, 9)
role Web:
    async on request Book(booking, seats): await Box.book(booking, seats)
safety seated: forall b in Box.orders: Box.orders[b].seats > 0
"""

GROWN = edited(
    TICKETS,
    ("Held, Paid", "Held, Paid, Used"),
    ("int)\nreq", "int, fee: int = 0)\nreq"),
    ("Held, 9)", "Held, 9, 0)"),
)

NESTED = """\
protocol Nested
opaque Key
record Inner(flag: bool)
union Shape: Dot, Line(long: bool)
request Go(key: Key)
service S:
    rows: map Key to {type}
    operation put(key: Key): rows[key] := {value}
role N:
    async on request Go(key): await S.put(key)
"""


@pytest.mark.ci
def test_the_lemma_about_old_rows_reads_the_table_once():
    system = composed("rolling", TICKETS, GROWN)
    about_rows = [one for one in system.lemmas if one.name.startswith("Box_orders")]
    (lemma,) = (p for p in system.extended(about_rows).model.properties if p.kind == "invariant")
    reads = [part for part in subterms(lemma.formula) if isinstance(part, Apply)]
    assert [read.symbol.name for read in reads] == ["Box.orders"]
    assert is_proved(system)


@pytest.mark.ci
@pytest.mark.slow(only=["list Inner-[[]Inner(true)]", "option Inner-some Inner(true)"])
@pytest.mark.parametrize(
    ("type_", "value"),
    [
        ("option Inner", "some Inner(true)"),
        ("option (bool, Inner)", "some (true, Inner(true))"),
        ("option Shape", "some Line(true)"),
        ("list Inner", "[Inner(true)]"),
    ],
)
def test_an_added_field_is_old_only_with_its_default(type_, value):
    old = NESTED.format(type=type_, value=value)

    def system(added):
        new = NESTED.format(type=type_, value=value.replace("(true)", f"(true, {added})"))
        return composed("rolling", old, new.replace(": bool)", ": bool, added: bool = true)"))

    assert is_proved(system("true"))
    name, steps = violation(system("false"))
    assert name.startswith("assert at line 8")
    assert steps[-1] == "put_of_n_runs_old"


@pytest.mark.ci
def test_a_changed_operation_gets_the_old_lemmas_before_any_search(monkeypatch):
    old = edited(TICKETS, (" and seats > 0", ""), ("seats): await", "seats) when seats > 0: await"))
    old += "invariant late: forall b: Booking, n: int: delayed(Box.book(b, n)) implies n > 0\n"
    old += "invariant waiting: forall w: Web: w.Book.awaits = Box.book implies w.Book.seats > 0\n"
    monkeypatch.setattr(of_upgrade._Proof, "_short_search", lambda *_: pytest.fail("a search"))
    system = composed("rolling", old, TICKETS)
    found = of_upgrade.attempt(system, VerifyOptions(jobs=1), 0, lambda *_: None)
    assert (found.proved, found.how) == (True, "by the invariants of both versions")


@pytest.mark.ci
def test_old_data_is_searched_before_the_slower_attempts_of_the_solver(monkeypatch):
    def quick_only(work, *, strategy, **options):
        assert strategy.effort == "normal"
        return solve(work, strategy=strategy, **options)

    solve = houdini.solve
    monkeypatch.setattr(houdini, "solve", quick_only)
    monkeypatch.delattr(CounterexampleFinder, "find")
    new = edited(GROWN, ("fee: int = 0", "fee: int = 2"), (".seats > 0", ".fee = 0"))
    system = composed("stop", TICKETS, new)
    found = of_upgrade.attempt(system, VerifyOptions(jobs=1), 0, lambda *_: None)
    assert found.execution.name == "seated"
    steps = [step.action for step in found.execution.trace.steps]
    assert [action.name for action in steps[1:]] == ["Box.book_of_web_runs_old", "Web.stop"]
    assert all(action in system.model.actions for action in steps[:-1])
    assert "only upgrades were tried after the full stop" in found.execution.bound


@pytest.mark.ci
def test_an_old_call_passes_exactly_the_maps_whose_entries_are_old():
    old = """\
protocol Pages
opaque Key
record Row(flag: bool)
request Go(page: map Key to Row)
service S:
    rows: map Key to Row
    operation install(page: map Key to Row): rows := page
role N:
    async on request Go(page): await S.install(page)
"""
    new = edited(old, (": bool)", ": bool, added: bool = false)"), ("rows := page", "rows := {}"))
    claim = "safety unset: forall k: Key: not S.rows[k]."
    assert is_proved(composed("stop", old, f"{new}{claim}added\n"))
    assert violation(composed("stop", old, f"{new}{claim}flag\n"))[0] == "unset"


def test_an_old_map_is_refused_if_its_absent_entries_would_be_new():
    old = """\
protocol Saved
opaque Key
record Row(flag: bool)
request Load(page: map Key to Row)
role N:
    durable saved: option (map Key to Row)
    on request Load(page): saved := some page
"""
    with pytest.raises(Incompatible, match="a type within the map changed"):
        composed("stop", old, edited(old, (": bool)", ": bool, added: bool = true)")))
