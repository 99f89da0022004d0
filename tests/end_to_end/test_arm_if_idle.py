"""`arm t if idle`: a running timer keeps its deadline, wherever a protocol runs or is checked."""

from itertools import count

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.modelcheck.liveness.eventually import decide_eventually as decide
from accordant.syntax import parse
from accordant.typecheck import check
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.faults import Faults
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.simulation.workload import Arrival

from tests.compiling import ROOT, model_of
from tests.runtime.building import module_of, module_path

STARTERS = ROOT / "compiler" / "accordant" / "library" / "starters"
BELL = """protocol Bell
request Press
output Rang
role Door single never crashes:
    pressed: bool
    timer ring after 300 to 300
    on request Press:
        pressed := true
        arm ring if idle
    on timeout ring:
        pressed := false
        output Rang
eventually rings: Door.pressed leads to not Door.pressed
"""


@pytest.fixture
def bell(tmp_path):
    spec = tmp_path / "bell.accord"
    spec.write_text(BELL)
    return spec


@pytest.mark.parametrize(
    ("statements", "status"),
    [
        ("arm ring if idle", "holds"),
        ("arm ring", "refuted"),
        ("disarm ring\n        arm ring if idle", "refuted"),
    ],
)
def test_only_a_restart_excuses_a_timer_from_firing(statements, status):
    model = model_of(BELL.replace("arm ring if idle", statements))
    assert decide(model, model.eventualities[0], 60.0).status == status


@pytest.mark.parametrize(("changes", "rings"), [((), True), (((", if_idle=True", ""),), False)])
def test_the_simulator_fires_it_under_load(bell, changes, rings):
    module = module_of(bell, changes)

    class Steady:
        def next(self, random):
            return Arrival(20_000, "d1", module.Press())

    run = simulate(module, make_cluster(module), 0, steps=100, faults=Faults(), workload=Steady())
    assert bool(run.outputs) == rings


@pytest.mark.ci
@pytest.mark.slow(only=["cluster"])
def test_clusters_fire_it_under_load_again_and_again(accordant, bell):
    async def body(cluster):
        for presses in count():
            if len(cluster.outputs) >= 2:
                return
            assert presses < 1000
            await cluster.request("d1", cluster.module.Press())
            await cluster.sleep(0.01)

    accordant(module_path(bell), body, check=False)


def diagnose(text):
    source, diagnostics = Source("test.accord", text), Diagnostics()
    tree = parse(source, diagnostics)
    if not diagnostics.has_errors:
        check(tree, source, diagnostics)
    return diagnostics.sorted()


def codes(text):
    return [diagnostic.code.value for diagnostic in diagnose(text)]


def test_idle_is_still_a_name():
    assert codes(BELL.replace("pressed", "idle")) == []


def test_another_condition_gets_advice():
    (error,) = diagnose(BELL.replace("if idle", "if pressed"))
    assert "use an `if` statement" in error.help


@pytest.mark.ci
@pytest.mark.parametrize("name", ["outbox", "log"])
def test_templates_would_starve_without_it(name):
    text = (STARTERS / f"{name}.accord").read_text()
    assert codes(text) == []
    assert codes(text.replace(" if idle", "")) == ["W105"]


POST = """protocol Post
opaque Item
counter Index
request Add(item: Item)
message Carry(item: Item)
message Upto(index: Index)
role Node never crashes:
    pending: set Item
    last: Index
    acked: Index
    running: bool
    timer t
    on request Add(item):
        {}
    on timeout t:
        {}
"""
RESEND = "for i in pending: broadcast Carry(i) to Node; arm t"


@pytest.mark.parametrize(
    ("request_", "timeout", "starves"),
    [
        ("pending += item; arm t", RESEND, True),
        ("if item not in pending: pending += item; arm t", RESEND, True),
        ("pending += item; arm t", "pick i in pending; broadcast Carry(i) to Node; arm t", True),
        (
            "last := last.next; broadcast Upto(last) to Node; arm t",
            "if acked < last: broadcast Upto(last) to Node; arm t",
            True,
        ),
        # Armed for the first item only.
        ("if pending = {}: arm t; pending += item", RESEND, False),
        ("if not running: arm t; running := true; pending += item", RESEND, False),
        # Restarted on progress, a lease that drops what it held, and a heartbeat.
        ("pending -= item; arm t", RESEND, False),
        ("pending += item; arm t", f"{RESEND}; pending := {{}}", False),
        (
            "last := last.next; broadcast Upto(last) to Node; arm t",
            "broadcast Upto(last) to Node; arm t",
            False,
        ),
    ],
)
def test_the_warning_spares_deliberate_restarts(request_, timeout, starves):
    found = codes(POST.format(request_, timeout).replace("; ", "\n        "))
    assert all(code.startswith("W") for code in found)
    assert ("W105" in found) == starves
