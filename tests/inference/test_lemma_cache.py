"""The lemmas of one search are the first candidates of the next."""

import json
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.find import Options, find
from accordant.inference.lemma_cache import recall, remember

from tests.inference.specimens import GREEDY, REGISTRATION, TICKETS, random_lemmas, registration


@pytest.mark.ci
def test_lemmas_come_back_where_their_atoms_are(tmp_path: Path) -> None:
    cache, atoms = Cache(tmp_path), vocabulary(registration())
    lemmas = random_lemmas(atoms, 20)
    remember(cache, "one", lemmas[:3])
    remember(cache, "one", lemmas)
    assert [*recall(cache, "one", atoms)] == lemmas
    assert not [*recall(cache, "another", atoms)]
    assert not [*recall(cache, "one", vocabulary(registration(TICKETS)))]


def test_what_is_damaged_is_forgotten(tmp_path: Path) -> None:
    cache, atoms = Cache(tmp_path), vocabulary(registration())
    remember(cache, "one", random_lemmas([w for w in atoms if len(w.formals) == 2], 1))
    ((text,),) = cache.near("lemmas of one")
    digest = json.loads(text)[0][0][0]
    rows = [[0], [0, 0], [0, 7], [-1, 0]]
    for damaged in (text[:-3], "{}", "[[]]", *(json.dumps([[[digest, r, True]]]) for r in rows)):
        cache.store("lemmas of one", [damaged])
        assert not [*recall(cache, "one", atoms)]


@pytest.mark.slow
@pytest.mark.usefixtures("without_derived_lemmas")
def test_after_an_edit_nothing_is_found_again_and_nothing_is_believed(tmp_path: Path) -> None:
    options, told = Options(600.0, states=500, cache=Cache(tmp_path), name="spec"), list[str]()
    assert find(registration(), options, told.append).complete
    assert any("excluded" in text for text in told)
    told.clear()
    edited = REGISTRATION.replace(
        "send Apply(handle) to", "if handle not in handles: send Apply(handle) to"
    )
    assert find(registration(edited), options, told.append).complete
    assert not any("excluded" in text for text in told)
    assert not find(registration(GREEDY), options).complete
    told.clear()
    assert find(registration(), options, told.append).complete
    assert not any("excluded" in text for text in told), "a wrong edit has cost nothing"
