"""A spec that `benchmarks.rewrites` has spelled differently is proved with about the same work."""

import pytest
from accordant.frontend import compile_source
from accordant.syntax import load

from benchmarks.infer import verdict
from benchmarks.proofless import without_proof
from benchmarks.rewrites import REWRITES
from tests.compiling import ROOT
from tests.inference.patiently import infer

pytestmark = pytest.mark.slow


def work(name, rewrite=None):
    source = without_proof(load(ROOT / f"tests/inference/{name}.accord"))
    one = compile_source(REWRITES[rewrite](source) if rewrite else source)
    found = infer(one.model.with_marks)
    assert verdict(one, found) == "proved"
    return found.work


@pytest.mark.parametrize(
    ("name", "rewrites"),
    [
        ("protocols/ledger", "variable_to_states"),  # a quorum's members are in a state, and behind
        ("protocols/election", "counted_quorums"),  # the quorum comes before the arithmetic
        ("protocols/hotel", "counter_to_int"),  # only a successor bounds an integer
        ("protocols/german", "counter_to_int"),  # and that in a message with an option
        # All integers above a bound, and a ghost's sets; a part of a record is left open.
        ("protocols/abd", "counter_to_int,fields_to_record"),
        ("crdts/or_set_state", "counter_to_int"),  # a message has a set of integers
        ("protocols/last_write_wins", "opaque_to_int"),  # lemmas about all keys of a map
        ("logs/plain_raft", "counter_to_int"),  # a request has an index
        ("replication/sequence_paxos", "merge_handlers,counted_quorums"),  # most steps do nothing
    ],
)
def test_a_rewritten_spec_takes_at_most_three_times_the_work(name, rewrites):
    original = work(name)
    for rewrite in rewrites.split(","):
        assert work(name, rewrite) <= 3 * original, rewrite


def test_the_size_of_a_nested_set_is_an_integer_in_a_spec_that_has_none():
    work("protocols/members", "fields_to_record")  # which asserts the proof


def test_paxos_is_proved_with_integers_for_values():
    assert work("../../specs/paxos", "opaque_to_int") <= 3 * work("../../specs/paxos")
