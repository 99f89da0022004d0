"""The instance of the search shows what depends on who is in a quorum."""

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.inference.sampling import sizes

from tests.compiling import compile_spec
from tests.inference.specimens import registration, smallest

SEATS = """\
protocol Seats

parameter capacity: capacity < total Customer
quorum TooMany of Customer: size > capacity

request Book

role Customer:
    durable booked: bool
    on request Book: booked := true

safety some_seats: forall many: TooMany: exists c: Customer: c in many
"""


def test_neither_everybody_nor_anybody_is_a_quorum_by_itself() -> None:
    scope = sizes.first(compile_source(Source("seats.accord", SEATS)).model)
    assert scope is not None
    assert scope.parameters == (("capacity", 1),)


@pytest.mark.ci
def test_no_greater_instance_has_more_of_what_there_is_one_of() -> None:
    """There is one master, and what is reached for one question has nothing to do with others."""
    model = compile_spec("specs/chain_replication.accord").model
    scope = sizes.first(model)
    assert scope is not None
    greater = [*sizes.greater(model, sizes.with_free_quorums(model, scope))]
    grown = {name for one in greater for name, size in one.sizes if size > scope.size(name)}
    assert grown == {"Replica", "Value", "Index", "View"}


@pytest.mark.slow
def test_instances_of_a_protocol_with_wide_messages_stay_affordable() -> None:
    model = compile_spec("specs/raft.accord").model
    first = sizes.with_free_quorums(model, smallest(model))
    small = sizes.affordable(model, first)
    assert [small.size(name) for name in ("Server", "Command", "Term")] == [2, 1, 3]
    assert not [*sizes.greater(model, first)]
    assert max(one.size("Term") * one.size("Index") for one in sizes.samples(model, first)) <= 20


def test_lean_instances_are_there_only_where_great_ones_are_too_slow() -> None:
    wide = registration("""\
protocol Wide
counter Epoch
counter Offset
opaque Record
request Go(to_whom: Node, a: Epoch, b: Epoch, c: Epoch, offset: Offset, record: Record)
message Data(a: Epoch, b: Epoch, c: Epoch, offset: Offset, record: Record)
role Node:
    last: option Record
    on request Go(other, a, b, c, offset, record): send Data(a, b, c, offset, record) to other
    on Data(_, _, _, _, record): last := some record
""")
    lean = sizes.lean(wide, sizes.with_free_quorums(wide, smallest(wide)))
    assert {(one.size("Epoch"), one.size("Offset")) for one in lean} >= {(5, 3), (3, 5)}
    narrow = compile_spec("specs/paxos.accord").model
    assert not [*sizes.lean(narrow, sizes.with_free_quorums(narrow, smallest(narrow)))]
