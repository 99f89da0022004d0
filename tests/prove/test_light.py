"""The light encoding: what it proves, what it must not prove, its cache, and its place in `solve`.

`tests/fuzz` compares it with the prover and with executions on random specs.
"""

from dataclasses import replace

import pytest
from accordant.cache import Cache, RunCache
from accordant.deadline import Deadline, spend
from accordant.pipeline.proof.stages.of_spec import prove_without_inference
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.light import light_solver
from accordant.prove.obligations.request import Resources, Strategy
from accordant.prove.options import VerifyOptions
from accordant.prove.solvers.attempts import LARGE, MEDIUM
from accordant.prove.solvers.engines import Engines, Outcome
from accordant.prove.solvers.prover import Prover, Theory
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved

from tests.compiling import compile_text, model_of
from tests.prove.both import solve_both

SHOP = """
protocol Shop
opaque Id
enum Stage: Open, Paid{members}
record Order(amount: int, stage: Stage, payer: Id)
request Place(id: Id, amount: int)
request Pay(id: Id)
role Shop{single}:
    durable orders: map Id to option Order
    durable taken: int
    durable log: list int
    on request Place(id, amount) when amount > 0 and id not in orders:
        orders[id] := some Order(amount, Open, id)
    on request Pay(id):
        if id in orders and orders[id].stage = Open:
            orders[id].stage := Paid
            taken += orders[id].amount
            log += [taken]
{claims}
"""

POSITIVE = "safety positive: forall s: Shop: forall i in s.orders: s.orders[i].amount > 0"


def shop(claims, members="", single=""):
    return SHOP.format(claims=claims, members=members, single=single)


def lightly(text):
    """Return whether the light encoding proves the obligations of the claim `c`."""
    work = work_of(model_of(text), ())
    usable = {one.name for one in work.properties}
    goals = (goal for goal in work.goals if goal.obligation.name == "c")
    return {work.light.prove(goal, usable, Deadline(None)) is not None for goal in goals}


@pytest.mark.parametrize(
    "claim",
    [
        "forall s: Shop: s.taken >= 0",
        "forall s: Shop: forall i in s.orders: s.orders[i].payer = i",
        "forall s: Shop, i: Id: s.orders[i] is some o and o.stage = Paid implies s.taken > 0",
    ],
    ids=["lemma", "column", "pattern"],
)
def test_it_proves_true_claims(claim):
    assert lightly(
        shop(f"{POSITIVE}\ninvariant t: forall s: Shop: s.taken >= 0\nsafety c: {claim}")
    ) == {True}


@pytest.mark.parametrize(
    "claim",
    [
        "forall s: Shop: s.taken = 0",
        "forall s: Shop: forall i in s.orders: s.orders[i].stage = Open",
        "forall s: Shop: forall i, j in s.orders: s.orders[i].amount = s.orders[j].amount",
        "forall s, t: Shop: s.taken = t.taken",
        "forall s: Shop: sum(s.orders[i].amount for i in s.orders) = 0",
        "forall s: Shop: size({i for i in s.orders if s.orders[i].stage = Paid}) = 0",
        "forall s: Shop: len(s.log) = 0",
        "forall s: Shop: all(x = 0 for x in [y + 1 for y in s.log])",
        "forall s: Shop: s.taken * s.taken = 0",
        "forall s: Shop: s.taken // 2 = 0 and s.taken % 2 = 0",
    ],
)
def test_it_does_not_prove_that_a_step_keeps_a_false_claim(claim):
    work = work_of(model_of(shop(f"{POSITIVE}\nsafety c: {claim}")), ())
    steps = [g for g in work.goals if g.obligation.name == "c" and g.inductive]
    usable = {one.name for one in work.properties}
    assert any(work.light.prove(g, usable, Deadline(None)) is None for g in steps)


@pytest.mark.ci
def test_only_a_single_role_has_one_node():
    claim = "safety c: forall s, t: Shop: s.taken = t.taken"
    assert lightly(shop(claim, single=" single")) <= {True}
    assert False in lightly(shop(claim))


@pytest.mark.slow
def test_a_sum_is_left_to_the_other_engines():
    total = "sum(s.orders[i].amount for i in s.orders if s.orders[i].stage = Paid)"
    text = shop(f"safety c: forall s: Shop: s.taken = {total}")
    assert False in lightly(text)
    assert all(isinstance(one.outcome, Proved) for one in solve_both(work_of(model_of(text), ())))


def by(text, cache):
    """Return how each obligation of a spec is proved, or that it is not."""
    answers = solve(
        work_of(model_of(text), ()),
        resources=Resources(cache=cache),
        strategy=Strategy(effort="normal"),
    )
    return {one.obligation.key: getattr(one.outcome, "by", "open") for one in answers}


@pytest.mark.ci
def test_an_edit_repeats_only_the_obligations_that_it_affects(tmp_path):
    cache = Cache(tmp_path)
    assert set(by(shop(POSITIVE), cache).values()) <= {"solver", "cache"}
    renamed = shop(POSITIVE.replace("s.", "t.").replace("s:", "t:", 1)).replace("(id", "(key")
    renamed = renamed.replace("[id]", "[key]").replace(" id ", " key ").replace(", id)", ", key)")
    assert set(by(renamed.replace("ordert.", "orders."), cache).values()) == {"cache"}
    edited = by(shop(POSITIVE).replace("amount > 0 and", "amount > 1 and"), cache)
    assert {key[2] for key, how in edited.items() if how == "solver"} == {"Shop.on_request_place"}


@pytest.mark.ci
@pytest.mark.parametrize(
    ("claim", "before", "after"),
    [
        ("forall x: Stage: x = Open or x = Paid", {}, {"members": ", Lost"}),
        ("forall s, t: Shop: s.taken = t.taken", {"single": " single"}, {}),
    ],
)
def test_a_proof_is_not_reused_for_other_sorts(tmp_path, claim, before, after):
    cache = Cache(tmp_path)
    assert "open" not in by(shop(f"safety c: {claim}", **before), cache).values()
    assert "open" in by(shop(f"safety c: {claim}", **after), cache).values()


@pytest.mark.ci
def test_a_proof_is_not_reused_without_its_hypotheses(tmp_path):
    cache, claim = Cache(tmp_path), "safety c: forall s: Shop: s.taken >= 0"
    assert "open" not in by(shop(f"{POSITIVE}\n{claim}"), cache).values()
    assert "open" in by(shop(claim), cache).values()


@pytest.mark.ci
def test_no_obligation_is_proved_twice_in_a_run(monkeypatch):
    proved, check = [], light_solver.LightSolver.check

    def noting(solver, facts, hypotheses, *limits, **options):
        answer = check(solver, facts, hypotheses, *limits, **options)
        if answer.status == "unsat":
            proved.append((solver, facts))
        return answer

    monkeypatch.setattr(light_solver.LightSolver, "check", noting)
    one = compile_text(shop("safety c: forall s: Shop: s.taken >= 0"))
    report = prove_without_inference(one, VerifyOptions(search=False, vacuity=False))
    assert report.status == "proved"
    assert report.inferred.derived
    # The selection may try a goal again to shrink its core. Each stage has a solver of its own.
    assert len({facts for _, facts in proved}) == len(set(proved))


@pytest.fixture
def hard_attempts(monkeypatch):
    """Let each attempt of the prover fail after some work; return the obligations in order."""
    attempts = []

    def run(engines, task, hypotheses, attempt, seconds):
        attempts.append(task.obligation.key)
        spend(0.2)
        return Outcome("unknown", why="too hard")

    monkeypatch.setattr(Engines, "run", run)
    return attempts


def claims_of_shop():
    work = work_of(model_of(shop(POSITIVE)), ())
    return replace(work, goals=tuple(g for g in work.goals if g.obligation.name == "positive"))


def test_each_goal_gets_a_brief_attempt_before_any_gets_more(hard_attempts):
    work = claims_of_shop()
    last = work.goals[-1].obligation.key
    solve(work, strategy=Strategy(effort="normal", light=False, first={last}))
    assert hard_attempts[0] == last
    assert set(hard_attempts[: len(work.goals)]) == {goal.obligation.key for goal in work.goals}
    assert len(hard_attempts) > 2 * len(work.goals)


def test_failures_are_not_repeated(hard_attempts):
    work, cache = claims_of_shop(), RunCache(None)
    solve(work, resources=Resources(cache=cache), strategy=Strategy(effort="normal", light=False))
    first = work.goals[0].obligation.key
    made = hard_attempts.count(first)
    solve(work, resources=Resources(cache=cache), strategy=Strategy(effort="normal", light=False))
    assert hard_attempts.count(first) == made


def test_an_attempt_gets_no_more_steps_than_the_work_that_is_left(monkeypatch):
    budgets = []

    def run(self, task, hypotheses, attempt, seconds):
        budgets.append(0 if attempt.is_model_based else attempt.budget)
        return Outcome("unknown")

    monkeypatch.setattr(Engines, "run", run)
    work = work_of(model_of(shop(POSITIVE)), ())
    task = next(goal.task for goal in work.goals if goal.inductive)
    prover, failed = Prover(Theory.of(work), 0), {}
    brief = prover.prove(task, "normal", (), Deadline(None).after_work(0.1), failed=failed)
    assert (brief.status, max(budgets)) == ("late", MEDIUM)
    assert prover.prove(task, "normal", (), Deadline(None), failed=failed).status == "unknown"
    assert max(budgets) == LARGE
