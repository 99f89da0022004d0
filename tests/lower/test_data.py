"""What the models of lists and nested values mean, judged by what is proved of them."""

import pytest
from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.model.sorts import IntegerSort, MapSort
from accordant.model.validate import validate
from accordant.prove.hypotheses.used_assumptions import work_of
from accordant.prove.obligations.request import Stopping, Strategy
from accordant.prove.solving.scheduling import solve
from accordant.verdict import Proved

HEAD = """protocol P
request Go(i: int, xs: list int, s: set int)
output Out(x: int)
ghost seen: int
ask flag: bool
function either(use: bool, x: int): int = x if use else 0
role Node:
    m: map int to int
    o: option int
"""


def model_of(text):
    model = compile_source(Source("p.accord", text)).model
    assert validate(model) == []
    return model


def unproved(model):
    answers = solve(
        work_of(model, ()), strategy=Strategy(effort="normal"), stopping=Stopping(timeout=30)
    )
    return {a.obligation.name for a in answers if not isinstance(a.outcome, Proved)}


def handler(text):
    return model_of(f"{HEAD}    on request Go(i, xs, s){text}\n")


@pytest.mark.ci
@pytest.mark.slow(but=[" when max(s) > 0 and s != {}: pass"])
@pytest.mark.parametrize(
    "text",
    [
        " when xs[i] = 1 and 0 <= i and i < len(xs): pass",
        " when xs[0] = 1 and false: pass",
        " when o is some k and k >= 0 and xs[k] = 1 and k < len(xs): pass",
        " when max(s) > 0 and s != {}: pass",
        ":\n        let x = xs[-1]\n        require xs != []\n        output Out(x)",
        ":\n        pick k in s where xs[k] = 1 and 0 <= k and k < len(xs)\n        output Out(k)",
    ],
)
def test_what_is_evaluated_before_a_decision_is_checked_though_the_step_is_refused(text):
    check, action, _crash = handler(text).actions
    assert (check.raises, action.raises, action.assertions) == (True, False, ())
    assert unproved(handler(text)) == {check.assertions[0].name}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    "text",
    [
        ": output Out(either(false, xs[0]))",
        " when len(xs) > 1: output Out(xs[-3])",
        ":\n        for k in s: output Out(xs[k])",
        ": output Out(sum(xs[k + 1] for k in range(0, len(xs))))",
        ": output Out(size({xs[k] for k in s}))",
        ": m := {k: xs[k] for k in s}",
        " when s != {}: output Out(max(s, key=lambda k: xs[k]))",
        ": clear m[k] where k >= 0 and xs[k] = 0",
        ": seen := xs[0]",
        ":\n        if ask flag and xs[0] > 0: seen := 1",
        ":\n        if xs[0] > 0: pass\n        elif ask flag: pass",
        ": assert not xs[0] = 1 or i = i",
    ],
)
def test_an_index_that_may_be_out_of_range_is_not_proved(text):
    assert [name for name in unproved(handler(text)) if name.startswith("index in range")]


@pytest.mark.parametrize(
    "text",
    [
        " when i < 0 or i + 1 >= len(xs) or xs[i + 1] = xs[i]: pass",
        " when xs != [] and xs[-1] = 0: output Out(xs[0])",
        " when s != {} and max(s) > 0: pass",
        " when o is some k and 0 < k and k <= len(xs) and xs[k - 1] = 1: pass",
        ":\n        for k in range(1, len(xs)): output Out(xs[k - 1])",
        ":\n        for k in s:\n            if 0 < k and k < len(xs): output Out(xs[k - 1])",
        ": output Out(xs[1] if len(xs) > 2 else 0)",
        ":\n        if xs[i] = seen: seen := 1",
    ],
)
def test_conditions_on_the_way_to_an_index_count(text):
    assert not unproved(handler(text))


@pytest.mark.ci
def test_in_a_formula_an_atom_with_an_invalid_index_is_false():
    model = model_of("""protocol P
role Node:
    xs: list bool
safety same: forall n: Node: n.xs[0] = n.xs[0]
safety neither: forall n: Node: not n.xs[0] = true and not n.xs[0] != true and not n.xs[-1]
""")
    assert unproved(model) == {"same"}


NESTED = """protocol P
opaque Key
union Op: Put(key: Key, flag: bool), Noop
record Pod(owner: option Node, ready: bool)
request Do(op: Op)
request Own(key: Key)
message Said(op: Op)
message State(key: Key, pod: Pod)
role Node:
    durable last: Op = Noop
    durable keys: set Key
    durable owners: map Key to option Node
    on request Do(op):
        last := op
        broadcast Said(last) to Node
    on request Own(k):
        keys += k
        owners[k] := some self
        for key in keys:
            broadcast State(key, Pod(owners[key], true)) to Node
    on Said(op): last := op
    on State(_, _): pass
"""


@pytest.mark.ci
def test_options_and_unions_stay_first_order_and_their_padding_is_invisible():
    model = model_of(
        NESTED
        + """
safety one_noop: forall a, b: Node: a.last is Noop and b.last is Noop implies a.last = b.last
safety all_ops: (forall op: Op: op is Put or op = Noop)
safety said: forall n: Node: n.last = Noop or sent Said(n.last)
safety mine: forall n: Node, k: Key: k in n.keys implies n.owners[k] = some n
safety told: forall n: Node, k: Key: k in n.keys implies sent State(k, Pod(n.owners[k], true))
safety wrong: forall n: Node, k: Key: sent State(k, _) implies sent State(k, Pod(n.owners[k], true))
"""
    )
    assert not model.sorts_of(MapSort)
    assert not model.sorts_of(IntegerSort)
    assert unproved(model) == {"wrong"}
