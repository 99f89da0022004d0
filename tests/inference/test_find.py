"""Invariants are found from the safety property alone, and the ordinary verifier proves them."""

import pytest
from accordant.deadline import OutOfTime
from accordant.inference.find import Found, Options, find
from accordant.inference.quorum_facts import missing_facts
from accordant.inference.search.loop import LemmaSearch, Stuck
from accordant.pipeline.proof.lemmas.claims import VerifyOptions
from msgspec.structs import replace

from tests.compiling import compile_spec
from tests.deciding import decide_claims
from tests.inference.specimens import ALARM, GREEDY, REGISTRATION, TICKETS, TOKEN, registration

pytestmark = pytest.mark.ci


def found(text: str, native: bool = True) -> Found:
    return find(registration(text), Options(seconds=600.0, states=500, native=native))


def proved(text: str) -> bool:
    options = VerifyOptions(search=False, instances=False)
    return all(p.status == "proved" for p in decide_claims(registration(text), options).properties)


@pytest.mark.slow(but=["True"])
@pytest.mark.parametrize("native", [True, False])
def test_what_is_missing_is_found(native: bool) -> None:
    result = found(REGISTRATION, native)
    assert result.complete
    assert result.invariants
    assert not proved(REGISTRATION)
    assert proved("\n".join([REGISTRATION, *(d.text for d in result.invariants)]))


def test_an_attempt_that_leads_nowhere_is_followed_by_another(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    run, times = LemmaSearch.run, [0]

    def stuck_at_first(self: LemmaSearch) -> Stuck | None:
        times[0] += 1
        if times[0] == 1:
            return Stuck("one_owner", None)
        return run(self)

    monkeypatch.setattr(LemmaSearch, "run", stuck_at_first)
    assert found(REGISTRATION).complete


@pytest.mark.slow
def test_what_is_false_is_not_explained_away() -> None:
    result = found(GREEDY)
    assert not result.complete
    assert result.broken == "one_owner"
    assert result.open is not None


@pytest.mark.parametrize("native", [True, False])
def test_what_is_never_so_again_is_a_reachable_state(native: bool) -> None:
    result = find(registration(ALARM), Options(seconds=60.0, states=500, native=native))
    assert result.complete


@pytest.mark.usefixtures("without_derived_lemmas")
def test_invariants_are_merged_and_called_by_what_they_say() -> None:
    (one,) = found(TICKETS).invariants
    assert one.name == "what_ask_means"
    given, then = one.text.strip().splitlines()[-1].strip().split(" implies ")
    assert given == "sent Ask(t) from p"
    assert {*then.split(" and ")} == {"t.owner = p", "t <= p.highest"}


@pytest.mark.slow
def test_nothing_depends_on_there_being_finitely_many_nodes() -> None:
    assert found(TOKEN).complete


@pytest.mark.usefixtures("without_derived_lemmas")
def test_when_time_runs_out_what_holds_is_told_and_what_is_open(monkeypatch) -> None:
    monkeypatch.setattr("accordant.inference.schedule.Backward.is_wanted", False)
    monkeypatch.setattr("accordant.inference.schedule.Mined.is_wanted", False)

    def late(text: str) -> None:
        if text.endswith(", 1 counterexamples to induction excluded"):
            raise OutOfTime

    result = find(registration(), Options(seconds=600.0, states=500), late)
    assert (result.complete, result.broken) == (False, "one_owner")
    assert result.open is not None
    assert not result.exhausted
    registration("\n".join([REGISTRATION, *(d.text for d in (*result.invariants, *result.nearly))]))
    without = REGISTRATION[: REGISTRATION.index("safety")]
    assert proved("\n".join([without, *(d.text for d in result.invariants)]))


@pytest.mark.slow
def test_facts_about_quorums_are_found_too() -> None:
    model = compile_spec("tests/native/two_phase_tla.accord").model
    assert model.facts == ()
    result = find(model, Options(seconds=600.0, states=500))
    assert result.complete
    assert "fact everyone_is_all: forall q: Everyone, n: RM: n in q\n" in [
        declaration.text for declaration in result.invariants
    ]


def test_a_fact_that_the_thresholds_do_not_give_is_not_claimed() -> None:
    model = compile_spec("specs/flexible_paxos.accord").model
    texts = [found.declaration.text for found in missing_facts(replace(model, facts=()), None)]
    assert len(texts) == 1
    assert "forall p: Phase1, q: Phase2: exists n: Acceptor: n in p and n in q" in texts[0]
    assert missing_facts(model, None) == ()


@pytest.mark.slow
def test_a_quorum_has_a_correct_member_where_no_two_meet() -> None:
    model = compile_spec("specs/reliable_broadcast.accord").model
    texts = [found.declaration.text for found in missing_facts(replace(model, facts=()), None)]
    has = "exists n: Node: n in p and n is correct"
    both = "exists n: Node: n in p and n in q and n is correct"
    assert texts == [
        f"fact blocking_has_a_member: forall p: Blocking: {has}\n",
        f"fact certain_has_a_member: forall p: Certain: {has}\n",
        f"fact echoed_meets_echoed: forall p, q: Echoed: {both}\n",
    ]


@pytest.mark.slow
def test_a_search_that_ends_before_its_time_says_so() -> None:
    assert found(GREEDY).exhausted
    assert not found(REGISTRATION).exhausted
