"""Truth tables of atoms on samples are the same with and without a C compiler."""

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
    atoms = vocabulary(model)
    sample = (
        initial_states(model, smallest(model), seed=1, native=False).roam(12, 1, 200, 1).sample()
    )
    quick, plain = Tables(model, atoms)(sample), PlainTable(model, atoms, sample)
    assert isinstance(quick, CompiledTable)
    rows = [
        (number, row)
        for number, atom in enumerate(atoms)
        for row in product(*(range(sample.sizes[formal.sort]) for formal in atom.formals))
    ]
    columns = [quick.column(*row) for row in rows]
    assert columns == [plain.column(*row) for row in rows]
    assert len(set(columns)) > len(atoms) / 4  # they tell the states apart
    near = {sort: min(size, 2) for sort, size in sample.sizes.items()}
    assert quick.flags(near) == plain.flags(near)
    for lemma in random_lemmas(atoms, 20):
        said = [(atoms.index(part.atom), part.row, part.truth) for part in lemma.parts]
        excluded = sample.all ^ Columns(model, sample).formula(lemma.formula)()
        assert quick.together(said, 1 << 30) == plain.together(said, 1 << 30) == excluded
