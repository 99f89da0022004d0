"""Services in generated modules, in the simulator and in replays."""

import json
from collections import Counter
from dataclasses import replace
from functools import cache
from pathlib import Path
from typing import Any

import pytest
from accordant.command.main import main
from accordant.conformance import Monitor
from accordant.emit import emit
from accordant.emit.scopes import renamed
from accordant.frontend import Compiled, compile_file
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.testing.campaign import Plan, attempt_for, reproduce, simulate_seed
from accordant.testing.liveness.seeds import stabilized
from accordant.testing.state_machine import protocol_machine
from accordant_runtime.calls import KINDS, Calls
from accordant_runtime.host.application import NoApplication
from accordant_runtime.host.bridge import Bridge
from accordant_runtime.load import load
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import Schedule, ScheduleError, dumps, loads
from accordant_runtime.simulation.calling import COUNTS
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, NO_FAULTS, Faults
from accordant_runtime.simulation.open_calls import Fresh, OpenCalls
from accordant_runtime.simulation.replay import Player, ReplayError, replay
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.step import Request, Start, Timeout
from hypothesis import settings
from hypothesis.stateful import run_state_machine_as_test

SPECS = Path(__file__).with_name("specs")

ROUGH = Faults(loss=0.1, delay=0.2, crash_interval=60, torn=0.6, partition_interval=300)

LATE = """protocol Late
request Open
output Closed
service Valve:
    is_open: bool
    operation set_open(value: bool): is_open := value
role Operator single:
    durable tried: bool
    async on request Open when not tried:
        tried := true
        try:
            await Valve.set_open(true)
        except Unknown:
            await Valve.set_open(false)
            output Closed
safety stays_closed: output Closed implies not Valve.is_open
"""

POLLING = """protocol Polling
clocks drift 1 percent
opaque Token
request Want
output Got
service Lock:
    free_at: int
    wanted: bool
    granted: bool
    operation want():
        free_at := now + 2000
        wanted := true
    operation take(token: Token): bool:
        if not wanted or now < free_at: return false
        granted := GRANTED
        return true
role Client single:
    async on request Want:
        await Lock.want()
        while true:
            let token = fresh Token
            let got = await Lock.take(token)
            if got: break
    every 500 to 600:
        while true:
            let token = fresh Token
            let got = await Lock.take(token)
            if got: break
eventually granted when stable: Lock.wanted leads to Lock.granted
"""

ASSUMING = """protocol Assuming
opaque Id
request Mint(n: int)
output Minted(id: Id, n: int)
role Node:
    ready: bool
    every 5 to 10: ready := not ready
    on request Mint(n):
        assume ready
        let id = fresh Id
        output Minted(id, n)
safety once: forall id: Id, m, n: int: output Minted(id, m) and output Minted(id, n) implies m = n
"""

PICKING = """protocol Picking
enum Colour: Amber, Green, Red
request Look
output Seen(first: Colour, second: Colour)
service Light:
    operation look():
        pick first in Colour
        pick second in Colour
        output Seen(first, second)
role Driver single:
    async on request Look:
        await Light.look()
safety never_red_then_green: not output Seen(Red, Green)
"""

GIVING_UP = """protocol GivingUp
service Store:
    operation ping(): pass
role Client single never crashes:
    over: bool
    async on start:
        try: await Store.ping()
        except Unknown: pass
        over := true
eventually ends without Store: true leads to Client.over
"""

TEXTS = {
    "giving_up": GIVING_UP,
    "insisting": GIVING_UP.replace(
        "ping()\n        except", "ping() until answered\n        except"
    ),
    "picking": PICKING,
    "late": LATE,
    "polling": POLLING.replace("GRANTED", "true"),
    "polling_in_vain": POLLING.replace("GRANTED", "false"),
    "assuming": ASSUMING,
}


class Built:
    def __init__(self, name: str, folder: Path) -> None:
        spec, self.path = SPECS / f"{name}.accord", folder / f"{name}.py"
        if name in TEXTS:
            (spec := folder / spec.name).write_text(TEXTS[name])
        self.one: Compiled = compile_file(spec)
        self.path.write_text(emit(self.one.protocol, spec_path=str(spec), proved=False))
        self.module: Any = load(self.path)
        self.model, self.cluster = self.one.model, make_cluster(self.module)
        self.plan = Plan(str(self.path), model=self.model, steps=200)

    def schedule(self, *steps: dict[str, object]) -> Schedule:
        header = json.loads(dumps(self.module, Schedule(self.model.name, "", self.cluster)))
        return loads(self.module, json.dumps(header | {"steps": steps}))


@pytest.fixture(scope="module")
def built(tmp_path_factory: pytest.TempPathFactory) -> Any:
    folder = tmp_path_factory.mktemp("services")
    return cache(lambda name: Built(name, folder))


def kinds(one: Built, steps: Any) -> list[str]:
    calls = OpenCalls(one.module, one.cluster)
    return [kind for step in steps if (kind := calls.kind(step))]


class Deaf:
    def answer(self, *question: object) -> object:
        raise AssertionError(f"the application was asked {question}")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["commit", "jobs", "every_form"])
def test_runs_under_all_faults_are_runs_of_the_model(built: Any, name: str) -> None:
    one, counts = built(name), Counter[str]()
    monitor, hides = Monitor(one.model), Calls(one.module).hides
    assert not monitor.assumes
    for seed in range(4):
        how = {"faults": ROUGH, "application": Deaf(), "steps": 200, "record": True}
        run = simulate(one.module, one.cluster, seed, observer=monitor, **how)
        assert (monitor.violations, run.failed) == ([], None)
        assert not any(hides(type(told.output)) for told in run.outputs)
        assert (
            loads(one.module, text := dumps(one.module, run.schedule)).steps == run.schedule.steps
        )
        assert ".runs" not in text
        again = replay(one.module, run.schedule)
        assert not any(hides(type(told.output)) for told in again.outputs)
        assert not kinds(one, (run.schedule.steps[index] for index in again.ignored))
        unwatched = simulate(one.module, one.cluster, seed, **how | {"record": False})
        assert (unwatched.outputs, unwatched.faults) == (run.outputs, run.faults)
        counts.update(run.faults)
    assert all(counts[kind] for kind in (*COUNTS, "torn", "partitions"))


def test_without_faults_every_call_is_answered(built: Any) -> None:
    one = built("commit")
    run = simulate(one.module, one.cluster, 0, steps=300, faults=NO_FAULTS, record=True)
    assert set(kinds(one, run.schedule.steps)) == {"runs", "answered"}
    assert len({told.output.file for told in run.outputs}) == len(run.outputs) > 5


@pytest.mark.slow
def test_partitions_alone_make_outcomes_unknown(built: Any) -> None:
    one = built("commit")
    run = simulate(one.module, one.cluster, 0, steps=300, faults=Faults(partition_interval=50))
    assert run.faults["unknown outcomes"]


def test_a_call_can_land_after_its_caller_has_restarted(built: Any) -> None:
    one, found = built("commit"), False
    faults = Faults(crash_interval=30, down_range=(5, 20))
    run = simulate(one.module, one.cluster, 0, steps=1000, faults=faults, record=True)
    callers, restarted = {}, set()
    for step in json.loads(dumps(one.module, run.schedule))["steps"]:
        if step["step"] == "delayed":
            callers[step["id"]] = step["node"]
        elif step["step"] == "restart":
            restarted |= {id for id, node in callers.items() if node == step["node"]}
        found |= step["step"] == "lands" and step["id"] in restarted
    assert found


@pytest.mark.ci
@pytest.mark.slow(but=["picking-20-3-needed3"])
@pytest.mark.parametrize(
    ("name", "seeds", "length", "needed"),
    [
        ("commit_cleans_up", 10, 10, ["unknown"]),
        ("commit_retries", 10, 12, ["unknown"]),
        ("late", 100, 6, ["delayed", "lands"]),
        ("picking", 20, 3, []),
    ],
)
def test_bugs_are_found_and_shrunk(
    built: Any, name: str, seeds: int, length: int, needed: list[str]
) -> None:
    one = built(name)
    plan, monitor = replace(one.plan, steps=20 if name == "late" else 200), Monitor(one.model)

    def fails(seed: int) -> bool:
        simulate_seed(plan, one.module, seed, monitor, record=False)
        return bool(monitor.violations)

    found = reproduce(plan, next(filter(fails, range(seeds))))
    assert found is not None
    steps = found.shrunk.schedule.steps
    assert (found.violation.kind, found.shrunk.minimal) == ("property", True)
    assert len(steps) <= length
    assert set(needed) <= set(kinds(one, steps))
    replay(one.module, found.shrunk.schedule, monitor)
    assert monitor.violations[0].name == found.violation.name


@pytest.mark.slow
@pytest.mark.parametrize("name", ["commit_retries", "late", "picking"])
def test_a_counterexample_runs_on_the_code(built: Any, name: str) -> None:
    one = built(name)
    found = explore(
        one.model, ExploreOptions(sizes={"Writer": 1} if "commit" in name else {})
    ).found
    assert found is not None
    schedule = schedule_of(one.model, found.trace, one.module)
    assert schedule is not None
    assert attempt_for(one.module, one.model, "property", found.name)(schedule) == schedule.steps


def call(kind: str, node: str = "o1", **more: object) -> dict[str, object]:
    return {"step": kind, "node": node, "call": {"Valve.set_open": [True]}, **more}


OPEN = {"step": "request", "node": "o1", "request": {"Open": []}}
RESTART = [{"step": "crash", "node": "o1"}, {"step": "restart", "node": "o1"}]
DELAYED, LANDS = call("delayed", id="c"), call("lands", "v1", id="c")


@pytest.mark.parametrize(
    ("steps", "reason"),
    [
        ([call("runs")], "is open"),
        ([OPEN, call("runs"), call("runs")], "is open"),
        ([OPEN, call("answered")], "has this answer"),
        ([OPEN, call("runs"), DELAYED], "is open"),
        ([OPEN, DELAYED, call("runs")], "is open"),
        ([OPEN, call("unknown"), call("runs")], "is open"),
        ([OPEN, call("runs"), *RESTART, call("answered")], "has this answer"),
        ([OPEN, *RESTART, call("unknown")], "is awaited"),
        ([OPEN, DELAYED, *RESTART, LANDS, LANDS], "is delayed"),
    ],
)
def test_a_replay_refuses_what_no_driver_does(built: Any, steps: Any, reason: str) -> None:
    one = built("late")
    with pytest.raises(ReplayError, match=f"step {len(steps)}: no such call of Valve.* {reason}"):
        replay(one.module, one.schedule(*steps))


@pytest.mark.parametrize(
    ("step", "message"),
    [
        (call("runs", "v1"), "v1 has no call `Valve.set_open`"),
        (call("delayed"), "needs `id`"),
        (call("runs", by=[1]), "are 1 and 0"),
        (call("runs", call=[]), "is of the form"),
        (call("runs", call={"Valve.set_open": [3]}), "step 1"),
    ],
)
def test_a_malformed_step_of_a_call_is_explained(built: Any, step: Any, message: str) -> None:
    with pytest.raises(ScheduleError, match=message):
        built("late").schedule(step)


def test_a_driver_that_repeats_a_call_is_a_mismatch(built: Any) -> None:
    one = built("late")
    schedule, monitor = one.schedule(OPEN, call("runs"), call("runs")), Monitor(one.model)
    player = Player(one.module, schedule)
    player.calls.obstacle = player.calls.take = lambda step: None  # type: ignore[method-assign]
    replay(one.module, schedule, monitor, player=player)
    assert monitor.permits(schedule.steps[2])
    assert [(v.kind, v.step) for v in monitor.violations] == [("mismatch", 3)]
    assert "the driver" in monitor.violations[0].detail


def test_written_assumptions_are_kept_beside_fresh(built: Any) -> None:
    one = built("assuming")
    monitor = Monitor(one.model)
    run = simulate(one.module, one.cluster, 0, steps=60, faults=NO_FAULTS, observer=monitor)
    assert monitor.violations == []
    assert len(run.outputs) > 1
    assert monitor.coverage.put_off
    twice = Request("n1", one.module.Mint(2), (("fresh Id", "i"),))
    replay(
        one.module,
        one.schedule().with_steps(
            (Start("n1"), Timeout("n1", one.module.EveryTimer()), twice, twice)
        ),
        monitor,
    )
    assert "`fresh` got a value that was used" in monitor.violations[0].detail


def test_fresh_values_differ_from_those_of_earlier_steps() -> None:
    fresh = Fresh([Request("n", None, (("fresh Id", "id#2"),))])
    assert [fresh("Id"), fresh("Id")] == ["id#1", "id#3"]


def phases(one: Built, claim: str, seeds: int, steps: int) -> list[Any]:
    monitor, found = Monitor(one.model, check="end"), []
    for seed in range(seeds):
        faulty = simulate(one.module, one.cluster, seed, steps=steps, faults=ROUGH, record=True)
        found.append(stabilized(one.module, monitor, faulty.schedule, claim, seed, 500, ROUGH))
    return found


@pytest.mark.ci
def test_a_stable_phase_answers_every_call(built: Any) -> None:
    one = built("jobs")
    runs = phases(one, "ends", 5, 60)
    assert {run.ending for run in runs} == {"met"}
    assert any(run.recovery for run in runs)
    for run in runs:
        assert set(kinds(one, (record.step for record in run.records))) <= {"runs", "answered"}


@pytest.mark.slow
@pytest.mark.parametrize(("name", "ending"), [("polling", "met"), ("polling_in_vain", "cycling")])
def test_polling_lets_time_pass(built: Any, name: str, ending: str) -> None:
    runs = [run for run in phases(built(name), "granted", 2, 20) if run.goals.held]
    assert {run.ending for run in runs} == {ending}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("name", "ends"), [("giving_up", {"met"}), ("insisting", {"met", "cycling"})]
)
def test_a_call_to_a_silent_service_is_unknown(built: Any, name: str, ends: set[str]) -> None:
    assert {run.ending for run in phases(built(name), "ends", 5, 1)} == ends


def test_finished_tasks_leave_no_entries(built: Any) -> None:
    one = built("every_form")
    for seed in range(5):
        run = simulate(one.module, one.cluster, seed, steps=400, faults=DEFAULT_FAULTS)
        for code in (code for code in run.nodes.values() if code and code.ROLE == "Client"):
            names = (name for name in code.VARIABLES.values() if name.startswith("submit_"))
            assert all(getattr(code, name).keys() <= code.submit_awaits.keys() for name in names)
            assert type(code.sweep_awaits).__name__ == "ClientSweepAwaits"
            assert all(site.value != "none" for site in code.submit_awaits.values())


@pytest.mark.slow
def test_a_module_names_hidden_things_as_python_does(built: Any) -> None:
    one = built("every_form")
    assert renamed(one.one.protocol) == []
    assert "N801" not in one.path.read_text()
    assert one.module.FIXED_ROLES.keys() == one.module.SERVICES.keys() == {"Log", "Registry"}


@pytest.mark.slow
def test_hypothesis_drives_calls(built: Any) -> None:
    one, seen = built("commit"), set[str]()
    machine: Any = protocol_machine(one.module, one.cluster, one.model)
    machine.teardown = lambda self: seen.update(kinds(one, self.steps))
    how = settings(derandomize=True, database=None, deadline=None, max_examples=20)
    run_state_machine_as_test(machine, settings=how)
    assert seen == set(KINDS)


@pytest.mark.parametrize(
    "command",
    [
        "torture {module} --upgrade {module}",
        "simulate {module} --play Writer=cat",
    ],
)
def test_commands_that_cannot_run_services_say_so(
    built: Any, command: str, capsys: Any, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    monkeypatch.chdir(tmp_path)
    paths = {"module": built("commit").path}
    assert main([word.format(**paths) for word in command.split()]) == 2
    assert "service" in capsys.readouterr().err
    assert not any(tmp_path.iterdir())


def test_a_node_answers_fresh_itself(built: Any) -> None:
    module = built("assuming").module
    bridge = Bridge(module, NoApplication(), {})
    assert bridge.answer(module.FreshId()) != bridge.answer(module.FreshId())


@pytest.mark.slow
def test_reports_are_in_the_terms_of_the_spec(built: Any, capsys: Any, tmp_path: Path) -> None:
    page, options = tmp_path / "page.html", ["--seeds", "1", "--steps", "40", "--jobs", "1"]
    main(
        ["simulate", str(built("commit").path), *options, "--faults", "none", "--report", str(page)]
    )
    text = capsys.readouterr().out
    assert "never ran Writer's Table.swap unknown: the call in line 32 never had" in text
    assert "never ran Table.swap lands" in text
    for shown in (text, page.read_text()):
        assert not any(hidden in shown for hidden in ("Writer.Table", "_of_writer", ".returns"))


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["rolling", "stop"])
def test_calls_outlast_upgrades(mode: str, capsys: Any, tmp_path: Path) -> None:
    old, new = SPECS / "commit.accord", tmp_path / "new.accord"
    has = "    operation has(file: File): bool = file in files\n    operation put("
    check = "let there = await Table.has(file)\n        if not there: return\n        let swapped"
    new.write_text(old.read_text().replace("    operation put(", has).replace("let swapped", check))
    options = ["--mode", mode, "--seeds", "4", "--jobs", "1"]
    assert main(["simulate", str(new), "--from", str(old), *options]) == 0
    assert "late effects" in capsys.readouterr().out
