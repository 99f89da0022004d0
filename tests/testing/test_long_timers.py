"""Every armed timer gets its turn, and runs that could not have failed do not pass."""

from functools import cache, partial
from pathlib import Path

import accordant
import pytest
from accordant.conformance import Monitor
from accordant.testing.model_based import directed
from accordant_runtime import make_cluster, simulate
from accordant_runtime.simulation.faults import PRESETS
from accordant_runtime.simulation.record import Taken
from accordant_runtime.step import Timeout

pytestmark = [pytest.mark.ci, pytest.mark.usefixtures("no_scenarios")]

DELAYS = {"5s": 5_000, "hour": 3_600_000, "week": 604_800_000}

SPEC = """
protocol Gossip
{clocks}
opaque Element
request Add(element: Element)
request Read
output Value(value: set Element)
message Replicate(value: set Element)
message Beat

role Node:
    durable elements: set Element
    ghost added: set Element
    timer gossip after {delay} to {delay}
    timer beat after 10 to 10

    on start:
        arm gossip
        {beat}
    on recover:
        arm gossip
        {beat}
    on request Add(element):
        elements += element
        added += element
        {restart}
    on request Read: output Value(elements)
    on Replicate(value): elements {merge} value
    on timeout gossip:
        send Replicate(elements) to Node - self
        arm gossip
    on timeout beat:
        send Beat to Node - self
        arm beat
    on Beat: {restart}

safety nothing_is_lost: forall n: Node, e: Element: e in n.added implies e in n.elements
"""

SETTINGS = {
    "alone": {},
    "heartbeat": {"beat": "arm beat"},
    "restarted": {"beat": "arm beat", "restart": "arm gossip"},
    "clocks": {"beat": "arm beat", "clocks": "clocks drift 1 percent"},
}


@pytest.fixture(scope="module")
def built(tmp_path_factory):
    @cache
    def build(text):
        spec = tmp_path_factory.mktemp("spec") / "gossip.accord"
        spec.write_text(text)
        accordant.build(spec, output=spec.parent, unproved=True)
        return next(spec.parent.glob("[!_]*.py"))

    return build


def gossip(delay, setting, merge="+="):
    parts = {"clocks": "", "beat": "disarm beat", "restart": "disarm beat"}
    if "beat" in SETTINGS[setting]:
        parts["restart"] = "arm beat if idle"
    return SPEC.format(delay=DELAYS[delay], merge=merge, **parts | SETTINGS[setting])


@pytest.fixture(autouse=True)
def only_seeds(monkeypatch):
    monkeypatch.setattr(directed, "_CANDIDATES", 0)
    monkeypatch.setattr("accordant.pipeline.simulation.model_search._found", lambda *_: None)


@pytest.mark.regression(only=["none-week-*"])
@pytest.mark.slow(but=["none-week-*"])
@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("delay", DELAYS)
@pytest.mark.parametrize("faults", ["all", "none"], ids=str)
def test_generated_code_that_overwrites_fails(built, faults, delay, setting):
    module = built(gossip(delay, setting, ":="))
    result = accordant.simulate(module, seeds=30, faults=faults, jobs=1)
    assert result.violation.name == "nothing_is_lost", result.text
    assert accordant.simulate(module, replay=result.schedule).status == "violation"


class Replica:
    """It sets the spec's timers, or private ones if there is a `prefix`."""

    def __init__(self, delay, setting, prefix, overwrites, node):
        self.node, self.delay, self.prefix, self.overwrites = node, delay, prefix, overwrites
        self.setting, self.elements = SETTINGS[setting], set(node.stored.get("elements", ()))
        node.set_timer(f"{prefix}gossip", delay)
        if "beat" in self.setting:
            node.set_timer(f"{prefix}beat", 10)

    def handle(self, src, body):
        kind = body["timer"]["type"] if "timer" in body else body["type"]
        kind, node = kind.removeprefix(self.prefix), self.node
        others = [other for other in node.roles["Node"] if other != node.id]
        if kind == "Add":
            self.elements.add(body["element"])
        elif kind == "Read":
            node.output("Value", value=sorted(self.elements))
        elif kind == "Replicate":
            self.elements = {*body["value"], *(() if self.overwrites else self.elements)}
        elif kind == "gossip":
            for other in others:
                node.send(other, "Replicate", value=sorted(self.elements))
        elif kind == "beat":
            for other in others:
                node.send(other, "Beat")
            node.set_timer(f"{self.prefix}beat", 10)
        if kind == "gossip" or (kind in ("Add", "Beat") and "restart" in self.setting):
            node.set_timer(f"{self.prefix}gossip", self.delay)
        node.store("elements", sorted(self.elements))


@pytest.mark.regression(only=["*-week-alone"])
@pytest.mark.slow(but=["*-week-alone", "private-5s-heartbeat"])
@pytest.mark.parametrize("setting", SETTINGS)
@pytest.mark.parametrize("delay", DELAYS)
@pytest.mark.parametrize("prefix", ["", "my_"], ids=["declared", "private"])
def test_played_code_passes_only_if_it_merges(built, prefix, delay, setting):
    module = built(gossip(delay, setting))
    code = partial(Replica, DELAYS[delay], setting, prefix)
    result = accordant.simulate(module, seeds=30, play={"Node": partial(code, True)})
    assert result.status == "violation", result.text
    result = accordant.simulate(module, seeds=3, play={"Node": partial(code, False)})
    assert result.ok, result.text


@pytest.mark.regression(only=["heartbeat"])
@pytest.mark.slow(only=["clocks"])
@pytest.mark.parametrize("setting", ["heartbeat", "clocks"])
def test_every_seed_fires_the_timer_and_none_fires_it_early(built, setting):
    path = built(gossip("week", setting))
    module, model = accordant.load(path), accordant.compile_file(path.with_suffix(".accord")).model
    for seed in range(8):
        monitor, cluster = Monitor(model), make_cluster(module, {})
        run = simulate(
            module, cluster, seed, steps=200, faults=PRESETS["none"], observer=monitor, record=True
        )
        steps = [r for r in run.records if isinstance(r, Taken) and isinstance(r.step, Timeout)]
        times = [r.time for r in steps if type(r.step.timer) is module.TIMERS["Node", "gossip"]]
        assert (run.steps, monitor.violations) == (200, [])
        assert min(times) >= 0.98 * DELAYS["week"] * 1000


QUIET = """
protocol Quiet
role Node:
    rounds: int
    timer round after 3600000 to 3600000
    on start: arm round
    on timeout round:
        rounds += 1
        arm round
safety few: forall n: Node: n.rounds < 3
"""


@pytest.mark.regression
def test_timers_fire_repeatedly_where_only_faults_happen(built):
    result = accordant.simulate(built(QUIET), seeds=8, jobs=1)
    assert result.violation.name == "few", result.text


@pytest.mark.regression
def test_runs_that_end_after_the_starts_are_unknown(built):
    result = accordant.simulate(built(gossip("5s", "alone")), seeds=2, steps=1, jobs=1)
    assert (result.status, result.exit_code) == ("unknown", 3)
    assert set(result.data["unchecked"]) == {"timer Node.gossip", "nothing_is_lost", "Gossip"}
    assert "run again with --steps 200" in result.text
    assert "nothing_is_lost was not checked" in result.junit()
    assert "Not checked: timer Node.gossip" in result.html()


RECOVERS = """
protocol Recovers
request Go
request Alarm
message Bad
role Node:
    gone: bool
    broken: bool
    failed: bool
    on request Go: gone := true
    on request Alarm when failed: send Bad to Node
    on Bad: failed := true
    on recover: broken := true
safety whole: forall n: Node: not n.broken
safety calm: forall n: Node: not n.failed
"""


@pytest.mark.regression
def test_a_claim_that_only_a_disabled_fault_could_violate_is_unknown(built):
    result = accordant.simulate(built(RECOVERS), seeds=2, faults="none", jobs=1)
    assert (result.status, list(result.data["unchecked"])) == ("unknown", ["whole"])
    assert "--faults all" in result.text


@pytest.mark.regression
def test_code_that_omits_everything_does_not_pass(built):
    class Silent:
        def __init__(self, node):
            pass

        def handle(self, src, body):
            pass

    module = built(Path(__file__).with_name("reminders.accord").read_text())
    options = {"play": {"Clerk": Silent}, "seeds": 2, "allow_omissions": True}
    result = accordant.simulate(module, **options)
    assert not result.ok, result.text
