"""Random specs go all the way: checked, proved or not, built, and run against what was proved.

Nothing on the way ends in an internal error, and no run breaks a property that is proved. `many`
takes thousands of them.
"""

from dataclasses import replace
from itertools import islice
from random import Random

import pytest
from accordant.cache import Cache
from accordant.deadline import Deadline
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.prove.solvers.prover import Prover, Theory
from accordant.verdict import Obligation

from tests.deciding import decide_claims
from tests.end_to_end.compiling import build
from tests.end_to_end.declarations import WITH_DATA, WITH_PATTERNS, WITH_SHORT_FORMS, WITH_THINGS
from tests.end_to_end.runs import Observed, observe
from tests.end_to_end.specs import specs

_REFUTED = 2
"""So many refuted obligations of a spec are given to the solver."""

QUICK = VerifyOptions(timeout=5.0, jobs=1, search=False, counterexample_seconds=0.2)


def go_through(
    text: str, runs: int, options: VerifyOptions = QUICK, cache: Cache | None = None
) -> int:
    """Take a spec through everything; return how many of its properties are proved."""
    built = build(text)
    assert built is not None, "the checker refuses it"
    report = decide_claims(built.model, replace(options, cache=cache))
    proved = {p.property.name for p in report.properties if p.status == "proved"}
    assert not proved & observe(built, runs).broken
    return len(proved)


def go_briefly(text: str, seconds: float, cache: Cache | None = None) -> tuple[Observed, int, int]:
    """Run a spec, and spend the solver's time first on the obligations that the run refutes.

    Return what was observed, how many of those the solver was asked, and how many others it proved.
    """
    built = build(text)
    assert built is not None, "the checker refuses it"
    observed = observe(built, 1)
    work = work_of(built.model, usable(built.model, prove_facts(built.model, cache)))

    def refuted(obligation: Obligation) -> frozenset[str] | None:
        action = None if obligation.action is None else obligation.action.name
        return observed.refuted.get((obligation.name, action))

    assert all(refuted(obligation) is None for obligation in work.untouched)
    false = [task for task in work.tasks if refuted(task.obligation) is not None]
    others = [task for task in work.tasks if task.obligation.name not in observed.broken]
    prover, asked, proved = Prover(Theory.of(work), 0), 0, 0
    digests = {hypothesis.name: hypothesis.digest for hypothesis in work.properties}
    Random(text).shuffle(false)
    for task in false[:_REFUTED]:
        finding = prover.prove(task, "normal", (), Deadline(0.75 * seconds / _REFUTED))
        excuses = {digests[name] for name in refuted(task.obligation) or ()}
        assert finding.status != "unsat" or finding.core & excuses, task.obligation.name
        asked += 1
    Random(text).shuffle(others)
    deadline = Deadline(0.25 * seconds)
    for task in others:
        if deadline.remaining > 0:
            proved += prover.prove(task, "normal", (), deadline).status == "unsat"
    return observed, asked, proved


def through(first: int, count: int, runs: int) -> int:
    """Take `count` specs through everything, from the seed `first` on."""
    proved = 0
    for seed, text in islice(specs(first), count):
        try:
            proved += go_through(text, runs)
        except Exception as error:
            raise AssertionError(f"spec {seed}: {type(error).__name__}: {error}\n{text}") from error
    return proved


@pytest.mark.slow
@pytest.mark.parametrize(
    ("first", "count"), [(WITH_PATTERNS, 8), (WITH_THINGS + 3, 3), (WITH_SHORT_FORMS, 3)]
)
def test_random_specs_go_all_the_way(first: int, count: int) -> None:
    assert through(first, count, 2)


@pytest.mark.slow
def test_obligations_that_runs_refute_are_not_proved() -> None:
    found = [go_briefly(text, 0.4) for _, text in islice(specs(WITH_DATA), 5)]
    assert sum(observed.steps for observed, _, _ in found) > 50
    assert sum(asked for _, asked, _ in found) > 2
