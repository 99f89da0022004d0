"""What is proved of random specs with integers and sums is true.

The specs are small and their properties survive a short random execution, so that many are true
and many others are nearly so. Proofs are checked in two ways that know nothing of the lemmas about
sums: by long random executions in the evaluator, and by the search for counterexamples.
"""

from collections.abc import Iterator
from dataclasses import replace
from random import Random

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.integers import inputs
from accordant.finite.domains.structure import Structure
from accordant.finite.steps.successors import (
    initial_structure,
    machine,
    rigid_structure,
    sized_carriers,
)
from accordant.model.system import Model
from accordant.modelcheck.executions.replaying import broken_properties
from accordant.modelcheck.sizes.scope import uniform_scopes
from accordant.modelcheck.small_instance.bounded_search import SymbolicSearch
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.counterexample import Context, CounterexampleFinder
from accordant.verdict import Proved
from msgspec import structs

from tests.compiling import model_of
from tests.prove.both import solve_both
from tests.thorough import examples

GUARDS = ("a > 0", "a > 0 and a <= x", "p not in s", "a >= 0 and size(s) < 2", "a < m[p]")

STATEMENTS = (
    "x += a",
    "x += a; g += a",
    "x -= a; m[p] += a",
    "m[p] += a; g += a",
    "m[p] := max(m[p], a)",
    "y += a - m[p]; m[p] := a",
    "s += p; y += 1",
    "s -= p",
    "y := size(s)",
    "y := sum(m[q] for q in s)",
    "g += size(s); for q in s: m[q] += 1",
    "for q in s: m[q] := 0",
    "k += a",
    "x := x // 2",
)

SENDS = ("send Note(x) to p", "send Note(m[p]) to p", "send Note(a) to p")

TOTALS = (
    "0",
    "g",
    "sum(n.x for n: Node)",
    "sum(n.y for n: Node)",
    "sum(n.x + n.y for n: Node)",
    "sum(n.m[q] for n, q: Node)",
    "sum(q.m[n] for n, q: Node)",
    "sum(n.x for n: Node) + sum(n.m[q] for n, q: Node)",
    "sum(n.m[n] for n: Node)",
    "sum(size(n.s) for n: Node)",
    "size({n: Node where n.x > 0})",
    "size({n: Node where exists i: int: sent Note(i) from n})",
)

OF_A_NODE = (
    "o.x",
    "o.y",
    "o.m[r]",
    "size(o.s)",
    "sum(o.m[q] for q: Node)",
    "sum(q.m[o] for q: Node)",
    "sum(i for i in o.k)",
)


def random_spec(rng: Random) -> str:
    lines = ["protocol Random", "request A(p: Node, a: int)", "request B(p: Node, a: int)"]
    lines += ["message Note(a: int)", "ghost g: int", "role Node:"]
    for variable in ("x: int", "y: int", "m: map Node to int", "s: set Node", "k: set int"):
        lines.append(f"    {'durable ' * (rng.random() < 0.8)}{variable}")
    for head in ("request A(p, a)", "request B(p, a)", "Note(a) from p"):
        guard = GUARDS[0] if head.startswith("request A") else rng.choice(GUARDS)
        lines.append(f"    on {head} when {guard}:")
        chosen = rng.sample(STATEMENTS, rng.choice((1, 2)))
        chosen[:1] = [rng.choice(STATEMENTS[:4])] if head.startswith("request A") else chosen[:1]
        chosen += [rng.choice(SENDS)] * head.startswith("request B")
        lines += [f"        {line}" for some in chosen for line in some.split("; ")]
    claims = [f"{one} >= 0" for one in OF_A_NODE[:3]]
    for _ in range(40):
        left, right = rng.choice(TOTALS[1:] + OF_A_NODE), rng.choice(TOTALS + OF_A_NODE[:2])
        claims += [f"{left} {rng.choice(('<=', '>=', '='))} {right}"] * (left != right)
    lines += [f"safety p{i}: forall o, r: Node: {claim}" for i, claim in enumerate(claims)]
    return "\n".join(lines) + "\n"


def execution(model: Model, rng: Random, steps: int) -> Iterator[Structure]:
    carriers = sized_carriers(model, {"Node": rng.randint(1, 3)})
    state = initial_structure(model, rigid_structure(model, carriers))
    yield state
    for _ in range(steps):
        action = rng.choice(model.actions)
        known = {v: rng.choice((-1, 0, 1, 1, 2, 3, 70_000)) for v in inputs(action)}
        if choices := list(machine(model).enabled(action, state, known)):
            state = machine(model).apply(action, state, rng.choice(choices))
            yield state


def violated(model: Model, rng: Random, executions: int, steps: int) -> set[str]:
    states = (state for _ in range(executions) for state in execution(model, rng, steps))
    return {name for state in states for name in broken_properties(model, state)}


def without(model: Model, names: set[str], most: int | None = None) -> Model:
    kept = tuple(p for p in model.properties if p.name not in names)
    return structs.replace(model, properties=kept[:most])


def check(seed: int) -> tuple[int, int]:
    """Check one spec; return how many obligations were proved, and how many properties."""
    rng = Random(seed)
    model = model_of(random_spec(rng))
    model = without(model, violated(model, rng, 4, 8), most=5)
    obligations = 0
    while True:  # drop what is not proved, until the rest is inductive
        work = work_of(model, ())
        answers = solve_both(work, effort="normal", fails_once=True)
        open_ = tuple(a.goal for a in answers if not isinstance(a.outcome, Proved))
        answers += solve_both(replace(work, goals=open_[:1]), effort="high", timeout=2)
        proved = [a.obligation for a in answers if isinstance(a.outcome, Proved)]
        finder = CounterexampleFinder(Context(model, model.properties))
        for obligation in proved:
            assert finder.find(obligation, 0.2) is None, (seed, obligation.name)
        obligations += len(proved)
        if not open_:
            break
        model = without(model, {goal.obligation.name for goal in open_})
    assert not violated(model, rng, 10, 25), seed
    return obligations, len(model.properties)


@pytest.mark.slow
@pytest.mark.parametrize("first", range(0, examples(6), 3))
def test_what_is_proved_is_not_violated(first: int) -> None:
    obligations, properties = map(sum, zip(*map(check, range(first, first + 3)), strict=True))
    assert obligations > 10
    assert properties


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(examples(4)))
def test_bounded_model_checking_finds_what_random_executions_find(seed: int) -> None:
    rng = Random(seed)
    model = model_of(random_spec(rng))
    scopes = {scope: 0 for size in (1, 2, 3) for scope in uniform_scopes(model, size)}
    search, broken = SymbolicSearch(model, scopes, 3), sorted(violated(model, rng, 20, 3))
    assert broken
    for name in rng.sample(broken, min(6, len(broken))):
        assert search.violation(name, Deadline(60)) is not None, name
