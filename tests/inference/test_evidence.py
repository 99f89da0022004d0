"""The sampled states on which a search tests its lemmas."""

import pytest
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.atom import Atom
from accordant.inference.language.lemma import Lemma, Part
from accordant.inference.sampling.evidence import Evidence
from accordant.model.term import Apply, Var
from msgspec.structs import replace

from tests.inference.specimens import registration, smallest


@pytest.mark.parametrize(("ones", "zeros"), [(400_000, 0), (300, 9_999), (3, 400_000)])
def test_states_are_chosen_from_a_column(ones: int, zeros: int) -> None:
    """However they lie, and however many there are."""
    bits, model = ((1 << ones) - 1) << zeros, registration()
    chosen = Evidence(model, vocabulary(model), seed=1)._some(bits, 32)
    assert len(set(chosen)) == min(32, bits.bit_count())
    assert all(bits >> number & 1 for number in chosen)


@pytest.mark.ci
@pytest.mark.parametrize("directed", [True, False])
def test_what_a_sample_has_missed_is_seen_in_other_states(directed: bool) -> None:
    """Where only first states were seen, nothing was sent."""
    model = registration()
    evidence = Evidence(model, vocabulary(model), seed=1, states=500)
    evidence._limit = 0
    evidence.gather([smallest(model)])
    alone = [
        Lemma(
            tuple(v.sort for v in atom.formals),
            (Part(atom, tuple(range(len(atom.formals))), True),),
        )
        for atom in vocabulary(model)
        if atom.kind == "atom"
    ]
    assert alone
    assert all(map(evidence.allows, alone))
    if directed:
        assert all(evidence.falsify(lemma, 1_000) for lemma in alone)
        assert evidence.refuted(alone) == alone
    else:
        assert evidence.sample_more(alone) == alone
    assert not any(map(evidence.allows, alone))
    assert evidence.sample_more([]) == []  # and once more, from the rare states too


def test_a_lemma_says_more_without_an_accident() -> None:
    """That two facts are about the same nodes may be an accident; there is only one handle."""
    model = registration()
    sent = next(symbol for symbol in model.symbols if symbol.name == "sent.Granted")
    formals = tuple(Var(f"x{number}", sort) for number, sort in enumerate(sent.arguments))
    handle = formals[-1].sort
    atom = Atom(formals, Apply(sent, formals), 10, "atom")
    twice = Lemma((formals[0].sort, formals[1].sort, handle), (Part(atom, (0, 1, 2), True),) * 2)
    looser = list(twice.looser({handle}))
    assert looser
    assert all(lemma.sorts.count(handle) == 1 for lemma in looser)
    assert all(len(lemma.sorts) == 4 for lemma in looser)
    thrice = replace(twice, parts=twice.parts[:1] * 3)
    first = {tuple(part.row[0] for part in lemma.parts) for lemma in thrice.looser({handle})}
    assert {(0, 0, 3), (0, 3, 0), (0, 3, 3)} <= {tuple(3 * (i > 0) for i in row) for row in first}


def test_a_lemma_does_not_say_that_there_is_one_more_node() -> None:
    """A variable that is only said to be another one explains nothing."""
    model = registration()
    same = next(atom for atom in vocabulary(model) if atom.kind == "equal")
    node, handle = same.formals[0].sort, model.sort("Handle").sort
    has = next(w for w in vocabulary(model) if {v.sort for v in w.formals} == {node, handle})

    def about(variable: int) -> Part:
        return Part(has, tuple(variable if v.sort == node else 2 for v in has.formals), True)

    lone = Lemma((node, node, handle), (Part(same, (0, 1), False), about(0)))
    assert lone.has_idle()
    assert not replace(lone, parts=(*lone.parts, about(1))).has_idle()
