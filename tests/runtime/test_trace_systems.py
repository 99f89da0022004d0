"""Recorded runs with links, clocks and shared constants, checked against the model."""

import json
from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.conformance.trace import Conforms, Deviates, TraceOptions
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Deliver, Request

from tests.runtime.building import model_of, module_of
from tests.runtime.test_trace import checked
from tests.runtime.tracing import write_traces

TESTS = Path(__file__).parents[1]
STREAMS = TESTS / "runtime/streams.accord"
TIMERS = TESTS / "features/clocks/specs/timers.accord"
SYSTEMS = TESTS / "emit/specs/systems.accord"

VIEWS = """\
protocol Views
union Place: Here, There(number: int)
const leader(view: int): Node
const voters(view: int): set Node
const backup(node: Node, view: int): option Node
const keeper(place: Place): Node
request Next
message Lead(view: int)
role Node:
    durable view: int
    boss: option Node = some leader(3)
    on request Next:
        view += 7
        boss := backup(self, view % 4)
        send Lead(view) to leader(2 * view + 1)
        send Lead(view) to keeper(There(view))
        for voter in voters(view - 1): send Lead(view) to voter
    on Lead(v) when self in voters(v): boss := some leader(v)
safety led: forall n: Node, v: int: sent Lead(v) from n implies v <= n.view
"""


def traced(directory, spec, seed=1, steps=300):
    module = module_of(spec)
    cluster = make_cluster(module)
    run = simulate(module, cluster, seed, steps=steps, record=True)
    cluster = run.schedule.cluster
    return write_traces(directory, module, cluster, run.records, run.schedule.constants)


def edit(files, select, change):
    """Change the lines of the first trace in which `select` finds two steps."""
    for path in files.values():
        lines = [json.loads(line) for line in path.read_text().splitlines()]
        found = [i for i, line in enumerate(lines) if "step" in line and select(line["step"])]
        if len(found) >= 2:
            change(lines, *found[:2])
            path.write_text("".join(json.dumps(line) + "\n" for line in lines))
            return
    pytest.fail("the run has no such steps")


@pytest.mark.ci
@pytest.mark.parametrize("properties", [0, 1])
@pytest.mark.parametrize("spec", [TIMERS, SYSTEMS], ids=lambda spec: spec.stem)
def test_a_correct_run_conforms(tmp_path, spec, properties):
    traced(tmp_path, spec)
    verdict = checked(tmp_path, spec, TraceOptions(properties=properties))
    assert isinstance(verdict, Conforms)
    assert verdict.steps > 100


def repeat(lines, first, _):
    lines.insert(first, lines[first])


def drop(lines, first, _):
    del lines[first]


@pytest.mark.ci
@pytest.mark.parametrize(
    ("message", "change", "words"),
    [
        ("Ordered", drop, "is ahead of"),
        ("Ordered", repeat, "already delivered"),
        ("Once", repeat, "already delivered"),
    ],
)
def test_a_delivery_that_the_link_forbids_deviates(tmp_path, message, change, words):
    files = traced(tmp_path, STREAMS, steps=600)
    assert isinstance(checked(tmp_path, STREAMS), Conforms)
    edit(files, lambda s: message in s.get("message", ()) and s["from"] == "n2", change)
    verdict = checked(tmp_path, STREAMS)
    assert isinstance(verdict, Deviates)
    assert (verdict.kind, verdict.name) == ("faults", message)
    assert words in verdict.detail


def test_the_model_itself_refuses_a_gap_on_a_fifo_link():
    module = module_of(STREAMS)
    cluster = make_cluster(module)
    code = {name: module.Node(name, cluster) for name in cluster.node}
    monitor = Monitor(model_of(STREAMS), check="end")
    monitor.begin(module, cluster, code)
    for _ in range(2):
        go = module.Go("n2")
        assert not monitor.after(Request("n1", go), code["n1"], code["n1"].request(go))
    second = module.Ordered(2)
    assert monitor.after(Deliver("n2", "n1", second), code["n2"], code["n2"].deliver(second, "n1"))
    assert "fifo link from n1 cannot deliver" in monitor.violations[0].detail


@pytest.mark.ci
def test_a_timer_that_fires_early_deviates(tmp_path):
    def early(lines, first, _):
        arms = [i for i in range(first) if '"arm"' in json.dumps(lines[i].get("effects"))]
        timeout = lines.pop(first)
        timeout["step"]["now"] = lines[arms[0]]["step"]["now"]
        lines.insert(arms[0] + 1, timeout)

    edit(traced(tmp_path, SYSTEMS, steps=600), lambda s: "retry" in s.get("timer", ()), early)
    verdict = checked(tmp_path, SYSTEMS)
    assert isinstance(verdict, Deviates)
    assert "fired early" in verdict.detail


def test_a_clock_that_goes_back_deviates(tmp_path):
    def back(lines, first, second):
        lines[second]["step"]["now"] = lines[first]["step"]["now"] - 1

    edit(traced(tmp_path, TIMERS), lambda step: step["now"] > 0, back)
    verdict = checked(tmp_path, TIMERS)
    assert isinstance(verdict, Deviates)
    assert "went back" in verdict.detail


def test_shared_functions_are_defined_at_every_integer(tmp_path):
    spec = tmp_path / "views.accord"
    spec.write_text(VIEWS)
    module = module_of(spec)
    shared = {"voters": [{"n1"}, {"n2", "n3"}, set()], "backup": {("n1", 3): "n2"}}
    monitor = Monitor(model_of(spec))
    simulate(module, make_cluster(module, shared=shared), 1, steps=300, observer=monitor)
    assert monitor.violations == []
    assert monitor.coverage.taken["Node.on_lead"] > 10
