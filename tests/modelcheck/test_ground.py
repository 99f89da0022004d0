"""The grounding against the evaluator: on random formulas and states, and on random actions."""

import random
from collections.abc import Iterator

import pytest
from accordant.deadline import Deadline
from accordant.finite.domains.structure import Structure
from accordant.finite.reference.evaluator import evaluate
from accordant.finite.steps.successors import machine
from accordant.model.layout import RoleLayout
from accordant.model.sorts import EnumSort, OpaqueSort, OrderedSort, RoleSort
from accordant.model.system import Action, Model, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    And,
    Apply,
    Element,
    Quantified,
    Sort,
    Symbol,
    Term,
    Var,
)
from accordant.modelcheck.circuits.ground import Grounder, conjuncts
from accordant.modelcheck.circuits.sat import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.circuits.transition import State, Transition
from accordant.modelcheck.sizes.scope import Scope

from tests.finite.random_actions import random_action
from tests.finite.vocabulary import (
    LESS,
    MODE,
    MODES,
    NODE,
    OWNER,
    SYMBOLS,
    TIME,
    VALUE,
    ZERO,
    RandomTerms,
)

NEVER = Deadline(None)


def vocabulary_model(*actions: Action) -> Model:
    """Return a model over the random vocabulary, all of it false or first at the start."""
    rigid = [s for s in SYMBOLS if not s.mutable]
    mutable = [s for s in SYMBOLS if s.mutable]
    initial = []
    for symbol in mutable:
        formals = tuple(Var(f"f{i}", sort) for i, sort in enumerate(symbol.arguments))
        initial.append(Update(symbol, formals, _first(symbol.result)))
    constant = Symbol("Node.first", (), NODE, mutable=False)
    return Model(
        name="Vocabulary",
        sorts=(
            RoleSort(NODE),
            OrderedSort(TIME, less=LESS, zero=ZERO, owner=OWNER),
            OpaqueSort(VALUE),
            EnumSort(MODE, elements=MODES),
        ),
        symbols=(*rigid, constant, *mutable),
        axioms=(),
        initial=tuple(initial),
        actions=actions,
        properties=(),
        quorums=(),
        assumptions=(),
        facts=(),
        roles=(),
        ghosts=RoleLayout("", None, False, ()),
        messages=(),
        requests=(),
        outputs=(),
    )


def _first(sort: Sort) -> Term:
    if sort == BOOL:
        return FALSE
    if sort == MODE:
        return Element(MODES[0], MODE)
    if sort == TIME:
        return Apply(ZERO, ())
    return Apply(Symbol("Node.first", (), NODE, mutable=False), ())


def random_scope(rng: random.Random) -> Scope:
    return Scope((("Node", rng.randint(1, 3)), ("Time", rng.randint(1, 3)), ("Value", 2)))


def random_state(
    rng: random.Random, step: Transition, chosen: list[Literal]
) -> tuple[Structure, list[Literal]]:
    """Fix a state at random where `chosen` hold; return it and the assumptions that fix it."""
    step.circuit.prefer(chosen, [rng.choice((x, -x)) for x in step.state], NEVER)
    true = step.circuit.assignment.true
    return step.structure(true), [x if x in true else -x for x in step.state]


def meaning(ground: Grounder, structure: Structure) -> Iterator[Literal]:
    """Yield that the mutable symbols are as in a structure."""
    for symbol in (s for s in ground.model.symbols if s.mutable):
        for places in ground.rows(symbol.arguments):
            row = tuple(
                ground.carriers[s][p] for s, p in zip(symbol.arguments, places, strict=True)
            )
            if symbol.result == BOOL:
                literal = ground.relations[symbol][places]
                yield literal if row in structure.relations[symbol] else -literal
            else:
                cell = ground.functions[symbol][places]
                place = ground.carriers[symbol.result].index(structure.functions[symbol][row])
                cases = {cell: TRUE_LITERAL} if isinstance(cell, int) else dict(cell)
                yield cases.get(place, FALSE_LITERAL)


@pytest.mark.ci
@pytest.mark.slow(but=["18", "21", "30", "7"])
@pytest.mark.parametrize("seed", range(40))
def test_steps_are_the_evaluators_steps(seed: int) -> None:
    rng = random.Random(seed)
    action = random_action(rng)
    model = vocabulary_model(action)
    step = Transition(model, random_scope(rng), NEVER)
    circuit, carriers = step.circuit, step.before.carriers
    # Without the guard, so that there is a state in any case.
    guard = step.guards[action.name]
    circuit.require(c for c in step.clauses if c != [-step.taken[action.name], guard])
    assert circuit.solve([guard], NEVER) or circuit.solve([], NEVER)
    structure, state = random_state(rng, step, [guard] * circuit.solve([guard], NEVER))
    inputs = [dict(step.choice(term)) for term in step._parameters[action.name].values()]
    for places in step.before.rows([p.sort for p in action.parameters]):
        pairs = zip(action.parameters, places, strict=True)
        arguments = {p: carriers[p.sort][place] for p, place in pairs}
        if not all(evaluate(c.formula, structure, arguments) for c in action.contents):
            continue  # the random guards do depend on what is not there
        given = [*state, *(one[place] for one, place in zip(inputs, places, strict=True))]
        possible = bool(evaluate(action.guard, structure, arguments))
        assert circuit.solve([*given, guard], NEVER) == possible
        if possible:
            assert step.step(circuit.assignment.true).arguments == arguments
            after = machine(model).apply(action, structure, arguments)
            assert not circuit.solve(
                [*given, -circuit.conjunction(meaning(step.after, after))], NEVER
            )


def test_negated_conjuncts_keep_the_meaning() -> None:
    rng = random.Random(7)
    terms = RandomTerms(rng)
    scope = tuple(Var(f"p{i}", sort) for i, sort in enumerate((NODE, TIME, VALUE, MODE, BOOL)))
    ground = Grounder(vocabulary_model(), Scope((("Node", 2), ("Time", 2), ("Value", 1))))
    for symbol in ground.model.symbols:
        if symbol.mutable and symbol.result == BOOL:
            ground.relations[symbol] = ground.new_relation(symbol)
        elif symbol.mutable:
            ground.functions[symbol] = ground.new_function(symbol)
    for _ in range(200):
        formula = terms.formula(2, scope)
        parts = [ground.formula(part)() for part in conjuncts(formula, False)]
        # Circuits are shared, so equal formulas mostly have equal literals; constants always.
        if abs(ground.formula(formula)()) == 1:
            assert ground.circuit.conjunction(parts) == -ground.formula(formula)()


def test_a_shadowing_quantifier_leaves_the_outer_variable_alone() -> None:
    x = Var("x", NODE)
    inner = Quantified("exists", (x,), _seen(x))
    formula = Quantified("forall", (x,), _both(_seen(x), inner, _seen(x)))
    state = State(vocabulary_model(), Scope((("Node", 2), ("Time", 1), ("Value", 1))))
    plain = state.before.closed(Quantified("forall", (x,), _seen(x)))
    same = state.circuit.equivalence(plain, state.before.closed(formula))
    assert not state.circuit.solve([-same], NEVER)


def _seen(node: Var) -> Term:
    up = next(s for s in SYMBOLS if s.name == "Node.up")
    return Apply(up, (node,))


def _both(*terms: Term) -> Term:
    return And(terms)
