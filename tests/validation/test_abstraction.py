"""The abstraction from Python values, against CPython.

For each handler, the solver chooses a state and an event that the handler accepts. The real code
runs on the corresponding objects. It must take the model's step, and do what the symbolic execution
of the code predicts.
"""

import ast
from itertools import islice

import pytest
from accordant.validation import algebra, logic
from accordant.validation.actions import Handler
from accordant.validation.differences.concrete import load, shown
from accordant.validation.differences.confirm import Confirmation, Trial
from accordant.validation.differences.witness import SIZES, Inexact, small_inputs
from accordant.validation.durability import Durability
from accordant.validation.effects import selected
from accordant.validation.events import Vocabulary
from accordant.validation.python.nodes import Node
from accordant.validation.python.source import Source
from accordant.validation.schema import Schema
from accordant.validation.semantics import Semantics
from accordant.validation.values import NONE, cases
from accordant.validation.world import World

from tests.compiling import ROOT, compile_spec
from tests.emit.building import emitted
from tests.validation.comparing import Predicted, agrees, occurs, session

CHEAP = ["specs/paxos.accord", "specs/vector_clocks.accord"]
BUNDLED = sorted(f"specs/{path.name}" for path in (ROOT / "specs").glob("*.accord"))
OTHERS = [path for path in (*BUNDLED, "tests/specs/all_constructs.accord") if path not in CHEAP]


class Role:
    def __init__(self, schema, role, module):
        self.world = world = World(schema, role)
        self.semantics, self.vocabulary = Semantics(world), Vocabulary(world)
        self.durability = Durability(self.semantics, self.vocabulary)
        self.node = Node(self.semantics, self.vocabulary)
        self.real = Confirmation(
            module, self.semantics, self.vocabulary, self.durability, self.node
        )
        axioms = (one.formula for one in schema.model.axioms if one.origin == "assumption")
        self.facts = logic.both(*world.facts, *(self.semantics.assumption(a, {}) for a in axioms))

    def some_input(self, *conditions):
        formula = logic.both(self.facts, *conditions)
        return islice(small_inputs(self.world, formula, lambda: None, SIZES), 1)

    def check_recovery(self):
        _, expected, present = self.durability.store()
        for given in self.some_input(*present.values()):
            assert Trial(self.real, given).constructor(expected, present) is None

    def check_steps(self, event):
        """Yield for each handler whether it was run."""
        run = self.node.step(event)
        handlers = [Handler(self.semantics, self.vocabulary, a, event) for a in event.actions]
        answered = [answer.given for answer in event.answers.values()]
        for handler in handlers:
            step = handler.step
            enabled = logic.exists(handler.parameters, logic.both(step.guard, step.premises))
            try:
                for given in self.some_input(*event.facts, *answered, enabled):
                    assert Trial(self.real, given).step(event, handlers, False) is None
                    # Code that picks has several predicted results.
                    if not any(c.kind == "pick" for a in event.actions for c in a.choices):
                        self.check_prediction(event, run, given)
                    yield True
                    break
                else:
                    yield False
            except Inexact:
                yield False

    def check_prediction(self, event, run, given):
        trial, module = Trial(self.real, given), self.real.module
        node = trial.prepared_node()
        call, result, error = trial.run(event, node, False)
        trial.state(node)  # tells the input which integers there are
        assert not error, call
        assert not any(occurs(given, f) for f in run.faults if f.kind == "raises"), call
        objects = Predicted(given, module, self.world.schema.source)
        for name, variable in self.world.variables.items():
            if variable.kind != "const":
                real = getattr(node, self.node.attributes[name])
                assert agrees(objects.real(run.variables[name]), real), (call, name)
        predicted = next(case for test, case in cases(run.result) if given.value(test))
        assert (predicted is NONE) == (result is None), call
        if result is not None:  # the writes are compared by `Trial`, through a store
            items = selected(algebra.items_of(predicted), lambda one: one.class_.name != "Persist")
            real = [effect for effect in result if not isinstance(effect, module.Persist)]
            assert sorted(map(shown, objects.each(items))) == sorted(map(shown, real)), call


@pytest.mark.slow(but=["specs/reliable_broadcast.accord", "specs/timed_lease.accord"])
@pytest.mark.parametrize("path", [*CHEAP, *(pytest.param(p, marks=pytest.mark.ci) for p in OTHERS)])
def test_real_steps_are_the_models_and_the_predicted_ones(path):
    compiled, text = compile_spec(path), emitted(path)
    code, ran = compile(text, path, "exec", dont_inherit=True), []
    with session():
        schema = Schema(Source(ast.parse(text)), compiled.protocol, compiled.model)
        module = load(code, schema.source)
        for one in compiled.protocol.roles:
            role = Role(schema, one, module)
            role.check_recovery()
            for event in role.vocabulary.events():
                ran += role.check_steps(event)
    assert sum(ran) > 0.75 * len(ran), f"only {sum(ran)} of {len(ran)} handlers were run"
