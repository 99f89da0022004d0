"""Truth tables of atoms on samples are the same with and without a C compiler."""

from itertools import product

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.lemma import Lemma, Part
from accordant.inference.sampling.columns import Columns
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.sampling.program import TooLarge
from accordant.inference.sampling.samples import initial_states
from accordant.inference.sampling.table import CompiledTable, PlainTable, Tables, library
from accordant.model.term import Equal, Or, Var, exists

from tests.compiling import compile_spec, compile_text
from tests.inference.specimens import random_lemmas, smallest


@pytest.mark.ci
@pytest.mark.slow(but=["tests/*"])
@pytest.mark.parametrize(
    "path",
    [
        "specs/consistent_hashing.accord",
        "specs/fast_paxos.accord",
        "tests/inference/protocols/believed.accord",
        "tests/inference/protocols/coins.accord",
    ],
)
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


@pytest.mark.skipif(library() is None, reason="only the compiled table has limits")
def test_a_query_beyond_the_limits_is_refused_and_refutes_no_lemma() -> None:
    model = compile_text("protocol P\nopaque V\nrole R:\n    seen: option V\n").model
    evidence = Evidence(model, (), 0, states=8, native=False)
    evidence.gather([smallest(model)])
    values = [Var(f"v{i}", model.sort("V").sort) for i in range(65)]
    same = [Equal(values[0], value) for value in values[1:]]

    def lemma(*literals):
        return Lemma(tuple(v.sort for v in values), tuple(Part.of(values, x) for x in literals))

    for too_large, largest in [
        (lemma(Or((*same[:8],))), lemma(Or((*same[:7],)))),
        (lemma(exists(values, Or((*same,)))), lemma(exists(values[:64], Or((*same[:63],))))),
        (lemma(*same[:1] * 65), lemma(*same[:1] * 64)),
        (lemma(same[63]), lemma(same[62])),
    ]:
        with pytest.raises(TooLarge):
            evidence.tables[0].together(evidence._literals(too_large))
        assert evidence.allows(too_large)
        assert not evidence.allows(largest)
