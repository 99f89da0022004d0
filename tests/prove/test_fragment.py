"""The alternation graph and its cycles."""

import pytest
from accordant.model.term import Apply, Sort, Symbol, Term, Var, conjunction, exists, forall
from accordant.prove.encoding.fragment import (
    adds_no_cycle,
    alternation_cycles,
    alternations,
    functions,
)
from accordant.prove.encoding.relational import relationalise
from accordant.prove.obligations.generation import obligations

from tests.compiling import model_of
from tests.finite.vocabulary import LINK, MODE, NEXT, NODE, OWNER, SEEN, STATUS, TERM, TIME, UP
from tests.prove.specimens import facts_of, model_of_file, text_of

N, M, T = Var("n", NODE), Var("m", NODE), Var("t", TIME)
A, B, C = Sort("A"), Sort("B"), Sort("C")


def seen(node: Term, time: Term) -> Term:
    return Apply(SEEN, (node, time))


@pytest.mark.parametrize(
    ("formula", "expected"),
    [
        (forall((N, T), seen(N, T)), set()),
        (exists((N,), forall((T,), seen(N, T))), set()),
        (forall((N,), exists((T,), seen(N, T))), {(NODE, TIME)}),
        (forall((N,), exists((M,), Apply(LINK, (N, M)))), {(NODE, NODE)}),
        # The existential does not speak of the universal's variable.
        (forall((N,), conjunction((Apply(UP, (N,)), exists((T,), seen(M, T))))), set()),
        # It depends on it through another existential.
        (
            forall(
                (N,),
                exists(
                    (M,), conjunction((Apply(LINK, (N, M)), forall((), exists((T,), seen(M, T)))))
                ),
            ),
            {(NODE, NODE), (NODE, TIME)},
        ),
    ],
)
def test_alternations(formula: Term, expected: set[tuple[Sort, Sort]]) -> None:
    assert alternations(formula) == expected


def test_functions_to_enums_and_relations_are_no_edges() -> None:
    symbols = (TERM, OWNER, NEXT, STATUS, SEEN, Symbol("zero", (), TIME, False))
    assert functions(symbols, [MODE]) == {(NODE, TIME), (TIME, NODE), (NODE, NODE)}


def test_adding_edges() -> None:
    assert adds_no_cycle([(A, B), (B, C)], [])
    assert not adds_no_cycle([(C, A)], [(A, B), (B, C)])
    assert not adds_no_cycle([(A, A)], [])
    # A cycle that is there already is not added.
    assert adds_no_cycle([(A, B), (A, C)], [(A, B), (B, A)])
    assert not adds_no_cycle([(A, C), (C, B)], [(A, B), (B, A)])


@pytest.mark.ci
def test_paxos_is_not_decidable_and_says_why() -> None:
    model = model_of_file("paxos.accord")
    cycles = alternation_cycles(obligations(model, relationalise(model), facts_of(model)))
    causes = {edge.cause for cycle in cycles for edge in cycle}
    assert "last_vote_is_last" in causes
    for cycle in cycles:
        for edge, following in zip(cycle, (*cycle[1:], cycle[0]), strict=True):
            assert edge.target == following.source
    spans = {edge.cause: edge.span for cycle in cycles for edge in cycle}
    found = spans["last_vote_is_last"]
    assert found is not None
    assert found.source.text.splitlines()[found.line - 1].startswith("invariant last_vote_is_last")


def test_two_phase_commit_is_decidable() -> None:
    model = model_of_file("two_phase_commit.accord")
    cycles = alternation_cycles(obligations(model, relationalise(model), facts_of(model)))
    assert cycles == ()


@pytest.mark.slow
def test_a_function_in_a_cycle_is_named() -> None:
    text = text_of("paxos.accord") + (
        "\ninvariant everyone_owns: forall p: Proposer: exists b: Ballot: b.owner = p\n"
    )
    model = model_of(text)
    cycles = alternation_cycles(obligations(model, relationalise(model), facts_of(model)))
    lines = {str(edge) for cycle in cycles for edge in cycle}
    assert "the function Ballot.owner leads from Ballot to Proposer" in lines
    assert "everyone_owns has an exists over Ballot under a forall over Proposer" in lines
