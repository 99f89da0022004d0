"""Proofs with integers and sums."""

from dataclasses import replace
from pathlib import Path

import pytest
from accordant.cache import Cache
from accordant.model.system import Model
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from accordant.prove.encoding.fragment import alternation_cycles
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.solvers.prover import Effort
from accordant.verdict import Proved

from tests.compiling import model_of
from tests.deciding import decide_claims
from tests.prove.both import solve_both
from tests.prove.integer_specs import PROVED, TWINS, Twin, text_of

pytestmark = pytest.mark.ci


def unproved(model: Model, only: str | None = None, cache: Cache | None = None) -> set[str]:
    work = work_of(model, ())
    goals = tuple(goal for goal in work.goals if only in (None, goal.obligation.name))
    effort: Effort = "high" if only is None else "normal"
    answers = solve_both(replace(work, goals=goals), effort=effort, cache=cache, fails_once=True)
    return {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}


@pytest.mark.slow
@pytest.mark.parametrize("name", PROVED)
def test_a_correct_spec_is_proved(name: str) -> None:
    assert not unproved(model_of(text_of(name)))


@pytest.mark.slow(but=["slots-bounded"])
@pytest.mark.parametrize("twin", TWINS, ids=str)
def test_a_wrong_twin_is_not_proved(twin: Twin) -> None:
    assert unproved(twin.model, twin.broken) == {twin.broken}


def test_a_condition_on_the_variable_of_a_sum_is_not_one_constant() -> None:
    """If it were, the count could only be zero or the number of nodes."""
    text = """
    protocol Heard
    message Hello
    request Go
    ghost heard: int = 0
    role Node:
        on request Go:
            send Hello to self
            heard := size({a: Node where exists b: Node: sent Hello from a to b})
    safety all_or_none: heard = 0 or heard = size({a: Node where true})
    """
    assert unproved(model_of(text)) == {"all_or_none"}


@pytest.mark.slow
def test_many_conditional_integers_in_one_comparison() -> None:
    names = [f"x{i}" for i in range(24)]
    text = "\n".join(
        (
            "protocol Wide\nrequest Go(a: int)\nrole Node:",
            *(f"    durable {name}: int = 0" for name in names),
            "    on request Go(a):",
            *(f"        {name} += max(a, {i})" for i, name in enumerate(names)),
            f"safety positive: forall n: Node: {' + '.join(f'n.{name}' for name in names)} >= 0\n",
        )
    )
    assert not unproved(model_of(text))


@pytest.mark.slow
def test_the_cache_tells_literals_and_summands_apart(tmp_path: Path) -> None:
    cache, model = Cache(tmp_path), model_of(text_of("crashes"))
    assert not unproved(model, cache=cache)
    again = solve_both(work_of(model, ()), cache=cache)
    assert {answer.outcome for answer in again} == {Proved("cache")}
    for old, new, broken in (
        ("amount >= 1", "amount >= -1", "loans_not_negative"),
        ("sum(n.held for", "sum(n.held * 2 for", "held_was_taken"),
        ("sum(a.loans[b] for a, b: Node)", "sum(a.loans[a] for a, b: Node)", "loans_were_lent"),
    ):
        edited = model_of(text_of("crashes").replace(old, new))
        assert unproved(edited, broken, cache) == {broken}


@pytest.mark.slow
def test_a_proof_depends_on_the_invariants_that_bound_its_summands() -> None:
    answers = solve_both(work_of(model_of(text_of("crashes")), ()), effort="normal")
    used = {name for a in answers if a.obligation.name == "held_was_taken" for name in a.core}
    assert "held_not_negative" in used


def test_the_fragment_report_names_sums_and_arithmetic() -> None:
    def causes(text: str) -> list[str]:
        cycles = alternation_cycles(work_of(model_of(text), ()))
        return [f"{edge.kind} in {edge.cause}" for cycle in cycles for edge in cycle]

    bank = text_of("bank")
    assert causes(bank) == ["sum in nothing_is_made", "sum in conserved"]
    plain = bank[: bank.index("safety nothing_is_made")] + bank[bank.index("invariant") :]
    assert causes(plain) == []
    shifted = plain.replace("implies amount <=", "implies amount - 1 <")
    assert causes(shifted) == ["arithmetic in totals_are_paid"]


def statuses(text: str) -> dict[str, str]:
    options = VerifyOptions(timeout=120, search=False)
    return {p.property.name: p.status for p in decide_claims(model_of(text), options).properties}


@pytest.mark.slow
def test_corollaries_of_invariants_about_sums_are_proved() -> None:
    assert set(statuses(text_of("counter")).values()) == {"proved"}


@pytest.mark.slow
def test_two_false_properties_are_not_derived_from_each_other() -> None:
    text = """
    protocol Circle
    request Go
    role Node:
        durable count: int
        on request Go: count += 1
    safety one: sum(n.count for n: Node) <= 3
    safety other: sum(n.count for n: Node) < 4
    safety weaker: sum(n.count for n: Node) < 9
    """
    assert "proved" not in statuses(text).values()
