"""The instance of the search shows what depends on who is in a quorum."""

from __future__ import annotations

from accordant.command.front import compile_source
from accordant.diagnostics import Source
from accordant.infer import sizes

from tests.compiling import compile_spec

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


def test_no_greater_instance_has_more_of_what_there_is_one_of() -> None:
    """There is one master, and what is reached for one question has nothing to do with others."""
    model = compile_spec("specs/chain_replication.accord").model
    scope = sizes.first(model)
    assert scope is not None
    greater = [*sizes.greater(model, sizes.as_proofs_see(model, scope))]
    grown = {name for one in greater for name, size in one.sizes if size > scope.size(name)}
    assert grown == {"Replica", "Value", "Index", "View"}
