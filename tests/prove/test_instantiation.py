"""Proofs by instances: none of what has a model, and a model of what has no proof."""

import math
import random
from collections import Counter
from collections.abc import Sequence

import pytest
import z3
from accordant.finite.domains.structure import Structure
from accordant.finite.fast.compiled import Program
from accordant.finite.fast.indexes import Indexes
from accordant.finite.reference.evaluator import evaluate
from accordant.model.term import (
    BOOL,
    Apply,
    Equal,
    Iff,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    negation,
)
from accordant.prove.encoding.rules import Signature
from accordant.prove.encoding.translate import Translator
from accordant.prove.goals.goal import Task
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.generation import Obligations, hypothesis, total_digest
from accordant.prove.quorums.facts import prove_facts, usable
from accordant.prove.solvers.blocking import BlockingInstantiation, TightInstantiation
from accordant.prove.solvers.instantiation import Instantiation, Result

from tests.compiling import compile_spec

THING = Sort("Thing")
RED, NEAR = Symbol("red", (THING,), BOOL, True), Symbol("near", (THING, THING), BOOL, True)
MATE, ONE = Symbol("mate", (THING,), THING, False), Symbol("one", (), THING, False)


def formula(rng: random.Random, bound: Sequence[Var], depth: int) -> Term:
    """Return a random formula, in which variables may hide others."""

    def term() -> Term:
        plain: Term = rng.choice(bound) if bound else Apply(ONE, ())
        return Apply(MATE, (plain,)) if rng.random() < 0.2 else plain

    def part() -> Term:
        return formula(rng, bound, depth - 1)

    if not depth:
        atoms: list[Term] = [
            Apply(RED, (term(),)),
            Apply(NEAR, (term(), term())),
            Equal(term(), term()),
        ]
        return rng.choice([*atoms, *map(negation, atoms)])
    if len(bound) < 2 or rng.random() < 0.3:
        new = Var(rng.choice("xyz"), THING)
        body = formula(rng, [*bound, new], depth - 1)
        return Quantified("forall" if rng.random() < 0.6 else "exists", (new,), body)
    one, other = part(), part()
    return rng.choice([conjunction((one, other)), disjunction((one, other)), Iff(one, other)])


@pytest.mark.ci
@pytest.mark.slow(but=["TightInstantiation"])
@pytest.mark.parametrize("kind", [Instantiation, BlockingInstantiation, TightInstantiation])
def test_random_formulas_are_what_the_solver_and_the_evaluator_say(
    kind: type[Instantiation],
) -> None:
    rng, answers = random.Random(1), Counter[str]()
    signature, translator = Signature((RED, NEAR, MATE, ONE), (), {}), Translator({})
    for _ in range(80):
        formulas = [formula(rng, (), 4) for _ in range(2)]
        given = {hypothesis("", one, {}): one for one in formulas}
        result = kind(signature, (), [(one, 1) for one in given]).run(math.inf, work=2_000)
        answers[result.status] += 1
        if result.status == "unsat":
            solver = z3.SimpleSolver(ctx=translator.context)
            solver.add([translator.term(f) for h, f in given.items() if h.digest in result.core])
            assert solver.check() == z3.unsat
        elif result.status == "sat":
            assert result.last is not None
            assert evaluate(conjunction(formulas), result.last.state, {})
    assert min(answers["sat"], answers["unsat"]) > 15


def test_blocking_takes_as_many_elements_as_it_must() -> None:
    """Each thing is near another, which is not near it: no fewer than three will do."""
    x, y = Var("x", THING), Var("y", THING)
    one_way = conjunction((Apply(NEAR, (x, y)), negation(Apply(NEAR, (y, x)))))
    each = Quantified("forall", (x,), Quantified("exists", (y,), one_way))
    question = Signature((RED, NEAR), (), {}), [Apply(RED, (x,))], [(hypothesis("", each, {}), 1)]
    assert Instantiation(*question).run(math.inf).status == "horizon"
    blocking = BlockingInstantiation(*question)
    assert blocking.run(math.inf, work=3).status == "unknown"
    result = blocking.run(math.inf)
    assert result.status == "sat"
    assert result.last is not None
    assert len(result.last.state.carriers[THING]) == 3


def attempted(path: str) -> tuple[Obligations, list[tuple[Task, Result]]]:
    model = compile_spec(path).model
    work = work_of(model, usable(model, prove_facts(model, None)))
    signature = Signature(work.model.symbols, work.total, work.members)
    found = []
    for task in work.tasks:
        given = (*work.axioms, *work.properties) if task.inductive else work.axioms
        ranked = [(one, int(one.name != task.obligation.name)) for one in given]
        found.append((task, Instantiation(signature, task.formulas, ranked).run(math.inf)))
    return work, found


@pytest.mark.regression
@pytest.mark.ci
def test_paxos_is_proved_and_cores_have_what_goes_without_saying() -> None:
    """The cache takes a core for all that a proof depends on."""
    work, results = attempted("specs/paxos.accord")
    assert {result.status for _, result in results} == {"unsat"}
    digests = {one.name: one.digest for one in (*work.axioms, *work.properties)}
    for task, result in results:
        for symbol in task.symbols.intersection(work.total):
            assert {digests[f"unique {symbol.name}"], total_digest(symbol)} <= result.core
        if any(symbol.name == "Ballot.<" for symbol in task.symbols):
            assert digests["Ballot: transitive"] in result.core


@pytest.mark.slow
@pytest.mark.parametrize("name", ["one_phase_paxos", "paxos_volatile_promise"])
def test_what_is_wrong_has_a_model(name: str) -> None:
    _, results = attempted(f"specs/flawed/{name}.accord")
    assert "sat" in {result.status for _, result in results}


@pytest.mark.parametrize("name", ["x1", "y1", "0", "a.b"])
def test_a_constant_may_have_any_name(name: str) -> None:
    other = Var("other", THING)
    differs = Quantified("exists", (other,), negation(Equal(other, Var(name, THING))))
    assert Instantiation(Signature((), (), {}), [differs], []).run(math.inf).status == "sat"


def test_constants_of_two_sorts_may_have_one_name() -> None:
    orders = [Symbol(f"{s}.<", (s, s), BOOL, False, kind="less") for s in map(Sort, "AB")]
    both = conjunction(
        Apply(less, tuple(map(Var, names, less.arguments)))
        for less, names in zip(orders, ("pq", "qp"), strict=True)
    )
    assert Instantiation(Signature(orders, (), {}), [both], []).run(math.inf).status == "sat"


def test_one_value_is_not_leaned_on_unless_it_is_given() -> None:
    one, other = Var("p", THING), Var("q", THING)
    two = [Apply(RED, (one,)), Apply(RED, (other,)), negation(Equal(one, other))]
    assert Instantiation(Signature((RED,), (RED,), {}), two, []).run(math.inf).status == "unknown"


def test_a_search_with_more_loops_than_fit_in_one_function_still_yields() -> None:
    flags = [Var(f"b{i}", BOOL) for i in range(24)]
    program = Program((), Indexes(), {})
    program.yields = True
    program.collect(flags, [], (), lambda: [f"yield {program.name(flags[-1])}"])
    found = program.build()[1](Structure({}, {}, {}))
    assert [next(found), next(found)] == [False, True]
