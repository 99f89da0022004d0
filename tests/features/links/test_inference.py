"""Invariants about pending messages are found, and printed in the language."""

from itertools import product
from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.finite.reference.evaluator import evaluate
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.pending import Links, scoped
from accordant.model.term import equivalence, forall

from tests.compiling import model_of
from tests.end_to_end.states import any_state, small_starts
from tests.inference.test_round_trip import round_trip

pytestmark = pytest.mark.ci

SPECS = Path(__file__).parent / "specs"

CHANNELS = """\
protocol Channels
network fifo
enum Key: x, y
request Go
message Ask(key: option Key)
message Told(node: Node)
role Hub single:
    on request Go:
        broadcast Ask(none) to Node
        for node in Node: send Told(node) to node
        for node in Node: broadcast Told(node) to Node
    on Ask(_) from node: Node: pass
role Node:
    on Ask(key) from hub: Hub: reply Ask(key)
    on Told(node): send Ask(some x) to Hub
"""


def test_every_kind_of_atom_is_offered() -> None:
    model = model_of(CHANNELS)
    queries = map(Links(model).query, (word.term for word in vocabulary(model)))
    assert {query.kind for query in queries if query} == {"some", "twice", "ahead"}


@pytest.mark.slow
def test_printed_lemmas_keep_their_meaning() -> None:
    round_trip(CHANNELS)


def test_atoms_keep_their_meaning_when_quantifiers_are_moved() -> None:
    model, random = model_of(CHANNELS), Random(0)
    states = [any_state(model, start, random) for start in [*small_starts(model, random, 2)] * 2]
    words = [word for word in vocabulary(model) if Links(model).query(word.term)]
    for word, state in product(words, states):
        same = forall(word.formals, equivalence(word.term, scoped(word.term)))
        assert evaluate(same, state, {}), word.term


@pytest.mark.slow
def test_a_cleanup_after_a_timeout_removes_a_file_that_is_then_committed() -> None:
    result = accordant.explore(SPECS / "table_broken.accord")
    assert result.violated == "table_is_readable"
    assert "timeout patience" in str(result)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["table_mended", "payments"])
def test_proved_from_safety_alone(name: str) -> None:
    # Otherwise another process searches for a counterexample for as long as inference takes.
    result = accordant.verify(SPECS / f"{name}.accord", search=2, infer_time=1500, timeout=1800)
    assert result.status == "proved"


@pytest.mark.slow
def test_lamport_needs_order(tmp_path: Path) -> None:
    text = (SPECS / "lamport.accord").read_text("utf-8").replace("fifo", "at most once")
    (tmp_path / "spec.accord").write_text(text, encoding="utf-8")
    assert accordant.verify(tmp_path / "spec.accord").status == "refuted"
