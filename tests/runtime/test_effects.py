"""Conformance compares the effects of each step, with multiplicity."""

import pytest
from accordant.conformance import Monitor
from accordant.conformance.recorded import read_recording, trace_files
from accordant.conformance.trace import Conforms, Deviates, TraceOptions, check_trace
from accordant.describe.runs.deviations import places_in_spec
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate

from tests.compiling import compile_text
from tests.runtime.building import model_of, module_of, module_path, scratch
from tests.runtime.tracing import write_traces

pytestmark = pytest.mark.ci

SPEC = """protocol Orders
opaque Order
request Place(order: Order)
output Shipped(order: Order)
output Stock(all: set Order, last: option Order)
message Ship(order: Order)
message Confirm(order: Order)
message Tick
role Shop:
    timer resend(order: Order) after 10 to 20
    on request Place(order):
        send Ship(order) to Warehouse
        arm resend(order) if idle
    on timeout resend(order): send Ship(order) to Warehouse
    on Confirm(order): disarm resend(order)
role Warehouse single:
    durable handled: set Order
    last: option Order
    timer audit after 5 to 5
    on Ship(order):
        if order not in handled:
            handled += order
            last := some order
            output Shipped(order)
        reply Confirm(order)
        disarm audit
        arm audit
    on timeout audit:
        output Stock(handled, last)
        for _ in handled: broadcast Tick to Shop
safety shipped: forall o: Order: sent Confirm(o) implies output Shipped(o)
"""
REPLY = "reply Confirm(order)"
AGAIN = "    output Shipped", "output Shipped"
WRONG = {
    "output again": (*AGAIN, "output Shipped", "once in the code, not in"),
    "no second reply": (REPLY, f"    {REPLY}", "send Confirm", "not in the code, once in"),
    "doubled reply": (REPLY, f"{REPLY}\n        {REPLY}", "send Confirm", "twice in the code"),
    "one round": ("for _ in handled", "if handled != {}", "send Tick", "once in the code"),
    "other set": ("Stock(handled,", "Stock({},", "output Stock", "in the model"),
    "other option": ("handled, last)", "handled, none)", "output Stock", "in the model"),
    "no arm": ("        arm audit\n", "", "arm audit", "not in the code"),
    "no disarm": ("        disarm audit\n", "", "disarm audit", "not in the code"),
    "extra arm": (REPLY, f"{REPLY}\n        arm audit", "arm audit", "twice in the code"),
    "restart": (" if idle", "", "arm resend", "once in the code, not in"),
    "timer order": (
        "disarm audit\n        arm audit",
        "arm audit\n        disarm audit",
        "arm audit; disarm audit",
        "`disarm audit; arm audit` in the model",
    ),
}


def spec_file(text):
    path = scratch() / f"orders_{abs(hash(text))}.accord"
    path.write_text(text)
    return path


def impostor(old, new):
    """A changed spec, and the edits by which its module claims to be built from `SPEC`."""
    assert old in SPEC
    spec = spec_file(SPEC.replace(old, new))
    right, wrong = module_of(spec_file(SPEC)), module_of(spec)
    return spec, [(wrong.SPEC_SHA256, right.SPEC_SHA256), (wrong.SPEC, right.SPEC)]


def verdicts(module, directory):
    """What the monitor and the trace checker say of one run."""
    right = spec_file(SPEC)
    cluster, monitor = make_cluster(module, {"Shop": 1}), Monitor(model_of(right))
    run = simulate(module, cluster, 1, steps=300, observer=monitor, record=True)
    write_traces(directory, module, cluster, run.records)
    own = module_of(right)
    recording = read_recording(own, trace_files(directory))
    return monitor.violations, check_trace(own, model_of(right), recording, TraceOptions())


@pytest.mark.slow
@pytest.mark.parametrize("delay", ["10 to 20", "30 to 40"])
def test_right_effects_pass_whatever_the_delays(delay, tmp_path):
    violations, verdict = verdicts(module_of(*impostor("10 to 20", delay)), tmp_path)
    assert violations == []
    assert isinstance(verdict, Conforms)


@pytest.mark.regression
@pytest.mark.parametrize("name", WRONG)
def test_wrong_effects_fail(name, tmp_path):
    old, new, effect, words = WRONG[name]
    (violation,), verdict = verdicts(module_of(*impostor(old, new)), tmp_path)
    assert isinstance(verdict, Deviates)
    for found in violation, verdict:
        assert found.kind == "mismatch"
        assert f"`{effect}" in found.detail
        assert words in found.detail
    (span, _), *_ = places_in_spec(compile_text(SPEC), verdict)
    assert effect.split()[-1] in SPEC.splitlines()[span.line - 1]


@pytest.mark.regression
def test_the_fixtures_fail_on_an_order_that_is_shipped_twice(accordant):
    async def body(cluster):
        for _ in range(2):
            await cluster.request("s1", cluster.module.Place("tea"))
        shipped = cluster.module.Shipped("tea")
        await cluster.until(lambda: [told.output for told in cluster.outputs].count(shipped) > 1)

    with pytest.raises(pytest.fail.Exception, match="once in the code, not in the model"):
        accordant(module_path(*impostor(*AGAIN)), body, nodes={"Shop": 1})
