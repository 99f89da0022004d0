"""The search for lemmas recovers from too small an instance, and from dropped lemmas."""

import pytest
from accordant.deadline import Deadline
from accordant.inference.atoms.all_atoms import vocabulary
from accordant.inference.sampling import sizes
from accordant.inference.sampling.evidence import Evidence
from accordant.inference.search import instances
from accordant.inference.search.candidates import Generalizer
from accordant.inference.search.cti_solver import StepSolver
from accordant.inference.search.induction import Proofs
from accordant.inference.search.loop import LemmaSearch

from tests.inference.specimens import REGISTRATION, registration, smallest

FEW = (
    REGISTRATION[: REGISTRATION.index("safety")]
    + """\
safety few_owners:
    forall a, b, c: Applicant, h: Handle:
        h in a.handles and h in b.handles and h in c.handles implies a = b or b = c or a = c
"""
)
"""Two applicants can't break it."""


def begun(text: str) -> tuple[LemmaSearch, Evidence]:
    model, never = registration(text), Deadline(None)
    scope = sizes.with_free_quorums(model, smallest(model))
    evidence = Evidence(model, vocabulary(model), seed=1, states=500)
    evidence.gather([scope])
    return LemmaSearch(StepSolver(model, scope, never), Proofs(model, never), evidence, 1), evidence


@pytest.mark.ci
def test_it_goes_on_in_an_instance_that_shows_what_is_missing() -> None:
    search, _ = begun(FEW)
    assert search.run() is None
    assert search.steps.transition.scope.size("Applicant") == 3


@pytest.mark.ci
def test_the_provers_step_does_where_greater_instances_take_too_long(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(instances, "_GROUNDING", 0.0)
    search, _ = begun(FEW)
    assert search.run() is None
    assert search.steps.transition.scope.size("Applicant") == 2
    assert search.argument.lemmas


@pytest.mark.slow
def test_what_depends_on_a_lemma_is_open_without_it() -> None:
    search, _ = begun(REGISTRATION)
    assert search.run() is None
    argument = search.argument
    argument.drop([*argument.lemmas])
    assert not argument.needs
    assert not argument.proved
    search.restart(2)
    assert search.run() is None
    assert argument.proved.issuperset(argument.needed())


def test_another_lemma_takes_the_place_of_one_that_leads_nowhere() -> None:
    search, evidence = begun(REGISTRATION)
    (one_owner,) = search.argument.wanted
    assert search.steps.needed(one_owner, []) is None
    found, guesses = search.steps.breaking(one_owner), Generalizer(evidence, 1, Deadline(None))
    first = next(guesses.against(found))
    guesses.avoid(first)
    others = [*guesses.against(found)]
    assert others
    assert first not in others
