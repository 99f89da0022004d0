"""A slice is enough: whatever the rest of the state is, the step violates the claim."""

import random
from dataclasses import replace

import pytest
from accordant.describe.counterexamples.relevant import relevant
from accordant.finite.reference.evaluator import carrier, evaluate, table_rows
from accordant.finite.reference.slicing import slice_of
from accordant.finite.steps.successors import apply
from accordant.model.term import BOOL
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.verdict import Refuted

from tests.compiling import compile_spec, compile_text
from tests.deciding import decide_claims


def failures(model):
    for result in decide_claims(model, VerifyOptions(search=False, instances=False)).obligations:
        if isinstance(result.verdict, Refuted):
            yield result.obligation, result.verdict.counterexample


def scrambled(model, state, kept, rng):
    """Return a state with random values in all mutable cells but those `kept`."""
    relations, functions = dict(state.relations), dict(state.functions)
    for symbol in (s for s in model.symbols if s.mutable):
        free = [row for row in table_rows(state, symbol) if (symbol, row) not in kept]
        if symbol.result == BOOL:
            relations[symbol] = relations[symbol] ^ {row for row in free if rng.random() < 0.5}
        else:
            values = carrier(state, symbol.result)
            functions[symbol] = {**functions[symbol], **{r: rng.choice(values) for r in free}}
    return replace(state, relations=relations, functions=functions)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["election", "consensus", "german", "consistent_broadcast"])
def test_the_rest_of_the_state_does_not_matter(name):
    model, rng = compile_spec(f"tests/inference/protocols/{name}.accord").model, random.Random(0)
    claims, changed = {p.name: p.formula for p in model.properties}, 0
    for obligation, found in failures(model):
        action, arguments, claim = found.step.action, found.step.arguments, claims[obligation.name]
        kept = slice_of(claim, found.before, action, arguments, found.after).before
        for _ in range(20):
            other = scrambled(model, found.before, kept, rng)
            changed += other.fingerprint() != found.before.fingerprint()
            assert evaluate(action.guard, other, arguments)
            assert not evaluate(claim, apply(model, action, other, arguments), {})
    assert changed >= 20


def test_an_assertion_about_a_default_entry_of_a_map_with_integer_keys():
    model = compile_text("""\
        protocol Stock
        request Take(item: int)
        role Shop single never crashes:
            count: map int to int
            other: int
            on request Take(item) when item = 7 and count[item] >= 0:
                assert count[item] > 0
                other := 1
    """).model
    ((obligation, found),) = failures(model)
    assert relevant(model, obligation, found).before == ("s1.count[7] = 0",)
