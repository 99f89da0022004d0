"""What one source has reached refutes the lemmas of the others."""

from accordant.deadline import Deadline
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.language.lemma import Lemma, Part
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.sampling.store import Store
from accordant.inference.sampling.walks import Walks
from accordant.inference.search.cti_solver import StepSolver
from accordant.inference.search.induction import Proofs
from accordant.inference.search.loop import LemmaSearch

from tests.inference.specimens import registration, smallest

MODEL = registration()
ATOM = next(atom for atom in vocabulary(MODEL) if atom.kind == "atom")
NEVER = Lemma(
    tuple(formal.sort for formal in ATOM.formals),
    (Part(ATOM, tuple(range(len(ATOM.formals))), True),),
)
"""A lemma that holds only at first."""


def evidence(store: Store, *, sampled: bool) -> Evidence:
    found = Evidence(MODEL, vocabulary(MODEL), seed=1, states=500, store=store)
    found.gather([smallest(MODEL)] if sampled else [])
    return found


def test_sampled_instances_refute_a_lemma_and_stay_out_of_other_tables() -> None:
    store = Store()
    blind, seeing = evidence(store, sampled=False), evidence(store, sampled=True)
    assert not store.allows(NEVER.formula)
    assert not blind.others_allow(NEVER)
    assert blind.allows(NEVER)
    assert seeing.others_allow(NEVER)
    assert not seeing.allows(NEVER)


def test_a_guided_search_drops_a_lemma_that_the_walks_of_another_source_refute() -> None:
    store, deadline, scope = Store(), Deadline(None), smallest(MODEL)
    steps, proofs = StepSolver(MODEL, scope, deadline), Proofs(MODEL, deadline)
    search = LemmaSearch(steps, proofs, evidence(store, sampled=False), 0)
    search.argument.lemmas[NEVER] = None
    assert not search._falsify(NEVER, 1)
    walks = Walks(MODEL, scope, (0, 1), 0)
    store.add("another source", walks, walks.states(5, deadline))
    assert search._falsify(NEVER, 1)
    assert NEVER not in search.argument.lemmas
