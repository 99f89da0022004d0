"""The derived invariant, the marks and the checker of histories agree on arbitrary executions."""

import random
from collections import Counter

import pytest
from accordant.finite.domains.structure import Structure
from accordant.finite.runs.histories import History, SequentialObject
from accordant.finite.steps.successors import machine
from accordant.model.system import Model, Requested
from accordant.modelcheck.instances.slots import with_slots
from accordant_runtime.history.check import Illegal, Linearizable, check
from accordant_runtime.history.operation import Operation

from benchmarks.sample_instance import instance
from tests.compiling import model_of

CHAOS = """
protocol Chaos

opaque Id
opaque Value

request Swap(<id: Id, >value: option Value)
request Read<(id: Id)>
request Quick(<id: Id, >value: option Value)
request Mark(key: KEY)
request Say(<id: Id, >value: option Value)
request Twice(<id: Id, >one: option Value, other: option Value)
request Each(<id: Id>)
output Old(<id: Id, >value: option Value)
output Done<(id: Id)>

object Register:
    held: option Value

    on request Swap(<id, >value):
        output Old(<id, >held)
        held := value

    on request Read<(id)>: output Old(<id, >held)

    on request Quick(<id, >value):
        if value is some: held := value
        output Done<(id)>

linearizable atomic: Register< by id>

role Node:
    seen: set Value

    on request Swap(<_, >value):
        if value is some v: seen += v

    on request Read<(_)>: pass

    on request Quick(<id, >_):
        linearize
        output Done<(id)>

    on request Mark(key): linearize key
    on request Say(<id, >value): output Old(<id, >value)

    on request Twice(<id, >one, other):
        output Old(<id, >one)
        output Old(<id, >other)

    on request Each<(id)>:
        for value in seen: output Old(<id, >some value)
"""


def chaos(by: bool) -> Model:
    """Return a protocol that marks and answers whatever it is asked to."""
    text = CHAOS.replace("Each(<id: Id>)", "Each<(id: Id)>").replace("KEY", "Id" if by else "Node")
    parts = text.replace(">", "<").split("<")
    return model_of("".join(parts if by else parts[::2]))


def is_linearizable(model: Model, history: History, state: Structure) -> bool:
    operations = [
        Operation("", *c.request, 2 * c.invoked, c.answered and 2 * c.answered + 1, c.answer)
        for c in history.calls
    ]
    verdict = check(SequentialObject(model, history.claim, state, len(operations)), operations)
    assert isinstance(verdict, Linearizable | Illegal)
    return isinstance(verdict, Linearizable) and not history.strays


@pytest.mark.slow
@pytest.mark.parametrize("by", [True, False], ids=["by id", "by node"])
def test_all_three_judge_random_executions_alike(by: bool) -> None:
    model = chaos(by)
    (claim,) = model.linearizabilities
    assert claim.marks is not None
    assert claim.lemma is not None
    derived = with_slots(model, claim, 3)
    evaluator, chance = machine(derived), random.Random(0)
    marks, lemma = (evaluator.compile(one.formula) for one in (claim.marks, claim.lemma))
    start, seen = instance(derived, {"Id": 3}), Counter[tuple[bool, bool, bool]]()
    for _ in range(120):
        state, history, marked, holds = start, History(evaluator, claim), True, True
        for time in range(1, 14):
            action = chance.choice(derived.actions)
            for arguments in chance.sample(
                ways := [*evaluator.enabled(action, state, {})], min(4, len(ways))
            ):
                after = evaluator.apply(action, state, arguments)
                if evaluator.properties["atomic"](after) or chance.random() < 0.03:
                    history.record(action, arguments, state, time)
                    state = after
                    break
            holds, marked = bool(evaluator.properties["atomic"](state)), marked and marks(state)
            assert holds == is_linearizable(model, history, state)
            assert holds or not marked
            assert lemma(state)
            if not holds:
                break
        if sum(call.answer is not None for call in history.calls) > 1:
            seen[holds, bool(marked), bool(history.strays)] += 1
    # Proved by the marks, linearizable despite them, without an order, and with a stray output.
    kinds = {(True, True, False), (True, False, False), (False, False, False), (False, False, True)}
    assert set(seen) == kinds


STALE = """
protocol Stale
request Raise
request Read
output Done
output Got(raised: bool)

object Flag:
    raised: bool
    on request Raise:
        raised := true
        output Done
    on request Read: output Got(raised)

linearizable atomic: Flag

role Node:
    on request Raise: output Done
    on request Read: output Got(false)
"""


@pytest.mark.parametrize(("order", "holds"), [("Read Raise", True), ("Raise Read", False)])
def test_an_operation_follows_the_one_that_was_answered_just_before(
    order: str, holds: bool
) -> None:
    model = model_of(STALE)
    derived = with_slots(model, model.linearizabilities[0], 2)
    evaluator, state = machine(derived), instance(derived, {})
    actions = {a.trigger.request: a for a in derived.actions if isinstance(a.trigger, Requested)}
    for request in order.split():
        arguments, *_ = evaluator.enabled(actions[request], state, {})
        state = evaluator.apply(actions[request], state, arguments)
    assert bool(evaluator.properties["atomic"](state)) == holds
