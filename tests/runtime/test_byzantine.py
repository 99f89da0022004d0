"""Byzantine nodes in runs: who may send what, how many, and that the model has it all."""

from dataclasses import replace
from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.conformance.requests import Possible
from accordant.testing.state_machine import protocol_machine
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import ScheduleError, dumps, loads, schedule_for
from accordant_runtime.simulation.faults import DEFAULT_FAULTS, NO_FAULTS
from accordant_runtime.simulation.replay import ReplayError, replay
from accordant_runtime.simulation.simulator import Run, simulate
from accordant_runtime.step import Deliver, Forge
from hypothesis.stateful import run_state_machine_as_test

from tests.compiling import ROOT
from tests.runtime.building import PAXOS, model_of, module_of
from tests.runtime.test_testing import FIXED

TWO_ROLES = """\
protocol Tickets
ordered Ticket owned by Client
byzantine at most 1 of Client
byzantine at most 0 of Server
request Buy
message Want(ticket: Ticket, friend: Client, seen: set Client, before: option Ticket)
message Sold(ticket: Ticket)
role Client:
    durable last: Ticket = zero
    on request Buy:
        pick fresh in Ticket where fresh > last and fresh.owner = self
        last := fresh
        broadcast Want(fresh, self, {self}, none) to Server
    on Sold(ticket) when ticket > last: last := ticket
role Server:
    friends: set Client
    on Want(ticket, friend, seen, before):
        friends += friend
        friends += seen
        if before is some earlier and earlier < ticket:
            reply Sold(earlier)
        else:
            reply Sold(ticket)
safety nothing: forall c: Client: c is correct or c is faulty
"""

SPEC = ROOT / "specs" / "reliable_broadcast.accord"
MODULE = module_of(SPEC)
CLUSTER = make_cluster(MODULE, {"Node": 4, "f": 1})
SAY = MODULE.MESSAGES["Initial"]


def forgers(run: Run) -> set[str]:
    return {step.node for step in run.schedule.steps if isinstance(step, Forge)}


@pytest.mark.ci
def test_simulated_liars_are_steps_of_the_model() -> None:
    monitor = Monitor(model_of(SPEC))
    seen: set[str] = set()
    for seed in range(12):
        run = simulate(MODULE, CLUSTER, seed, steps=150, observer=monitor, record=True)
        assert monitor.violations == []
        steps = [step for step in run.schedule.steps if isinstance(step, Forge)]
        assert run.faults["forged"] == len(steps)
        assert len(forgers(run)) <= 1
        seen |= forgers(run)
    assert len(seen) > 1  # it is not always the same node


@pytest.mark.ci
def test_forged_messages_name_nodes_of_the_right_roles(tmp_path: Path) -> None:
    """The module takes any node for any other; what is forged is to be a message of the model."""
    spec = tmp_path / "tickets.accord"
    spec.write_text(TWO_ROLES)
    module, model = module_of(spec), model_of(spec)
    cluster, monitor, forged = make_cluster(module), Monitor(model), 0
    for seed in range(8):
        possible = Possible(module, cluster, model)
        run = simulate(module, cluster, seed, steps=100, observer=monitor, possible=possible)
        assert monitor.violations == []
        forged += run.faults["forged"]
    assert forged > 100


@pytest.mark.ci
def test_what_was_forged_is_run_again() -> None:
    faults = replace(DEFAULT_FAULTS, swarm=False)
    seeds = (simulate(MODULE, CLUSTER, s, steps=60, faults=faults, record=True) for s in range(9))
    run = next(run for run in seeds if forgers(run))
    schedule = loads(MODULE, dumps(MODULE, run.schedule))
    assert schedule.steps == run.schedule.steps
    monitor = Monitor(model_of(SPEC))
    replay(MODULE, schedule, monitor)
    assert monitor.violations == []


def test_without_faults_nobody_lies() -> None:
    run = simulate(MODULE, CLUSTER, 1, steps=60, faults=NO_FAULTS, record=True)
    assert run.faults["forged"] == 0
    assert forgers(run) == set()


@pytest.mark.slow
def test_only_where_the_spec_has_such_nodes() -> None:
    module = module_of(PAXOS)
    run = simulate(module, make_cluster(module), 1, steps=60)
    assert "forged" not in run.faults


def test_a_replay_has_no_more_liars_than_there_may_be() -> None:
    one, two = Forge("n1", "n2", SAY("v")), Forge("n3", "n2", SAY("v"))
    heard = Deliver("n2", "n1", SAY("v"))
    replay(MODULE, schedule_for(MODULE, CLUSTER, (one, heard, one)))
    with pytest.raises(ReplayError, match="n3 is correct: no more than 1 of Node are faulty"):
        replay(MODULE, schedule_for(MODULE, CLUSTER, (one, heard, two)))


@pytest.mark.slow
def test_nobody_lies_where_the_spec_has_no_liars() -> None:
    module = module_of(PAXOS)
    prepare = module.MESSAGES["Prepare"](module.ORDEREDS["Ballot"])
    schedule = schedule_for(module, make_cluster(module), (Forge("p1", "a1", prepare),))
    with pytest.raises(ReplayError, match="no faulty Proposer sends Prepare to Acceptor"):
        replay(module, schedule)


def test_a_schedule_says_who_is_sent_what_is_forged() -> None:
    text = dumps(MODULE, schedule_for(MODULE, CLUSTER, (Forge("n1", "n2", SAY("v")),)))
    with pytest.raises(ScheduleError, match="step 1: no node is called 'n9'"):
        loads(MODULE, text.replace('"to": "n2"', '"to": "n9"'))


@pytest.mark.slow
def test_hypothesis_has_them_lie() -> None:
    machine = protocol_machine(MODULE, CLUSTER, model_of(SPEC))
    run_state_machine_as_test(machine, settings=FIXED)
