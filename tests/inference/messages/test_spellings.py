"""Sizes are read as comparisons of sets, and integer identifiers as an order."""

from itertools import product
from pathlib import Path

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.integers import has_computed_values
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.inference.derived.derivation import candidates
from accordant.inference.set_comparisons import with_set_comparisons
from accordant.inference.simplify import simplifications
from accordant.pipeline.proof.lemmas.declarations import extended
from accordant.prove.obligations.generation import has_sums, uses_sums

from tests.compiling import compile_text
from tests.deciding import decide_claims
from tests.inference.patiently import CHECK, infer
from tests.upgrade.verified import edited

HERE = Path(__file__).parent
INTEGERS = (HERE / "ricart_agrawala_integers.accord").read_text()
SIZE = "size(replies) = size(Node) - 1"
PAIR = "(my_ts, id) < (ts, pid)"


def declaring(text):
    return "enum Mode", f"{text}\nenum Mode"


SPELLINGS = {
    "as it is": (),
    "at least": ((SIZE, "size(replies) >= size(Node) - 1"),),
    "flipped": ((SIZE, "total Node = 1 + size(replies)"),),
    "the others": ((SIZE, "size(replies) = size(Node - self)"),),
    "the missing": ((SIZE, "size(Node - replies) <= 1"),),
    "with its own": ((SIZE, "size(replies) = size(Node)"), ("replies := {}", "replies := {self}")),
    "a function": (
        (SIZE, "size(replies) = rest()"),
        declaring("function rest(): int = size(Node) - 1"),
    ),
    "an assumed constant": (
        (SIZE, "size(replies) = peers"),
        ("    clock: int", "    const peers: int\n    clock: int"),
        declaring("assume all_others: forall n: Node: n.peers = size(Node) - 1"),
    ),
    "a pair written out": ((PAIR, "(my_ts < ts or (my_ts = ts and id < pid))"),),
    "positive identifiers": (
        ("    clock: int", "    last: int\n    clock: int"),
        ("clock := max", "last := pid\n        clock := max"),
        (PAIR, "(my_ts, id) < (ts, last)"),
        declaring("assume positive: forall n: Node: n.id > 0"),
    ),
}


@pytest.mark.ci
@pytest.mark.slow(but=["flipped"])
@pytest.mark.parametrize("name", SPELLINGS)
def test_the_first_simplified_model_has_no_numbers(name):
    first = next(simplifications(compile_text(edited(INTEGERS, *SPELLINGS[name])).model))
    assert not has_computed_values(first.model)
    assert not first.quorums


@pytest.mark.slow
@pytest.mark.parametrize("name", SPELLINGS)
def test_each_spelling_is_inferred(name):
    one = compile_text(edited(INTEGERS, *SPELLINGS[name]))
    found = infer(one.model)
    assert found.complete
    report = decide_claims(extended(one, found.invariants).model, CHECK)
    assert all(result.status == "proved" for result in report.properties)


@pytest.mark.ci
def test_a_comparison_of_sets_has_the_value_of_the_comparison_of_sizes():
    operators = ("=", "!=", "<", "<=", ">", ">=")
    bounds = ("0", "1", "size(Node)", "size(Node) - 1", "size(Node - n)", "size(Node) + 1")
    claims = (
        f"invariant claim_{number}: forall n: Node: size(n.seen) {operator} {bound}\n"
        for number, (operator, bound) in enumerate(product(operators, bounds))
    )
    head = "protocol Sizes\nrequest Add(n: Node)\nrole Node:\n    seen: set Node\n"
    model = compile_text(f"{head}    on request Add(n): seen += n\n{''.join(claims)}").model
    read = with_set_comparisons(model)
    assert not uses_sums(read)
    seen = next(symbol for symbol in model.symbols if symbol.name == "Node.seen")
    for total in range(1, 5):
        nodes = [f"n{number}" for number in range(total)]
        for size in range(total + 1):
            rows = frozenset(product(nodes, nodes[:size]))
            state = Structure({seen.arguments[0]: nodes}, {seen: rows}, {})
            for old, new in zip(model.properties, read.properties, strict=True):
                assert evaluate(old.formula, state, {}) == evaluate(new.formula, state, {})


def test_a_majority_is_no_comparison_of_sets():
    model = compile_text(edited(INTEGERS, (SIZE, "2 * size(replies) > size(Node)"))).model
    assert with_set_comparisons(model) is model


def test_a_test_of_a_set_that_the_handler_has_changed_is_derived():
    model = compile_text(INTEGERS).model
    assert any(has_sums(one.formula) for one in candidates(model, Deadline(None)))
