"""What words say of samples: the same with and without a C compiler."""

from __future__ import annotations

from itertools import product

import pytest
from accordant.inference.atoms.vocabulary import vocabulary
from accordant.inference.sampling.columns import Columns
from accordant.inference.sampling.samples import initial_states
from accordant.inference.sampling.table import CompiledTable, PlainTable, Tables

from tests.compiling import compile_spec
from tests.inference.specimens import random_lemmas, smallest


@pytest.mark.parametrize(
    "path",
    [
        "specs/consistent_hashing.accord",
        "specs/fast_paxos.accord",
        "tests/inference/protocols/believed.accord",
        "tests/inference/protocols/coins.accord",
    ],
)
@pytest.mark.default_cases("tests/*")
def test_both_ways_say_the_same(path: str) -> None:
    """Of single nodes, enums, options, quorums, faulty nodes and conditions with functions."""
    model = compile_spec(path).model.without_instances
    words = vocabulary(model)
    sample = (
        initial_states(model, smallest(model), seed=1, native=False).roam(12, 1, 200, 1).sample()
    )
    quick, plain = Tables(model, words)(sample), PlainTable(model, words, sample)
    assert isinstance(quick, CompiledTable)
    rows = [
        (number, row)
        for number, word in enumerate(words)
        for row in product(*(range(sample.sizes[formal.sort]) for formal in word.formals))
    ]
    columns = [quick.column(*row) for row in rows]
    assert columns == [plain.column(*row) for row in rows]
    assert len(set(columns)) > len(words) / 4  # they tell the states apart
    near = {sort: min(size, 2) for sort, size in sample.sizes.items()}
    assert quick.look(near) == plain.look(near)
    for lemma in random_lemmas(words, 20):
        said = [(words.index(part.atom), part.row, part.truth) for part in lemma.parts]
        excluded = sample.all ^ Columns(model, sample).formula(lemma.formula)()
        assert quick.together(said, 1 << 30) == plain.together(said, 1 << 30) == excluded
