"""The simulator and replay do all that a link allows, and nothing that it excludes."""

from collections import defaultdict
from dataclasses import replace
from pathlib import Path

import pytest
from accordant.conformance import Monitor
from accordant.modelcheck.explore.exhaustive import ExploreOptions, explore
from accordant.pipeline.simulation.schedules import schedule_of
from accordant.testing.campaign import Plan, reproduce
from accordant_runtime.membership import make_cluster
from accordant_runtime.schedule import schedule_for
from accordant_runtime.simulation.faults import DEFAULT_FAULTS
from accordant_runtime.simulation.record import Taken
from accordant_runtime.simulation.replay import ReplayError, replay
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.simulation.workload import RandomWorkload
from accordant_runtime.step import Crash, Deliver, Request, Restart

from tests.runtime.building import model_of, module_of, module_path

SPEC = Path(__file__).with_name("streams.accord")
M = module_of(SPEC)
CLUSTER = make_cluster(M)
FAULTS = replace(
    DEFAULT_FAULTS,
    loss=0.1,
    duplication=0.1,
    crash_interval=60,
    partition_interval=200,
    swarm=False,
)


def traffic(seed):
    """Return the numbers sent and delivered, by message class, sender and receiver."""
    workload = RandomWorkload(M, CLUSTER, limit=60)
    run = simulate(M, CLUSTER, seed, duration=30_000, faults=FAULTS, workload=workload, record=True)
    assert min(run.faults[kind] for kind in ("torn", "partitions", "delayed")) > 0
    assert replay(M, run.schedule).skipped == ()
    sent, delivered = defaultdict(list), defaultdict(list)
    for record in run.records:
        if isinstance(record, Taken):
            if isinstance(step := record.step, Deliver):
                delivered[type(step.message), step.sender, step.node].append(step.message.number)
            for send in (e for e in record.effects or () if isinstance(e, M.Send)):
                sent[type(send.message), step.node, send.receiver].append(send.message.number)
    return sent, delivered


@pytest.mark.ci
def test_each_link_suffers_exactly_the_faults_that_it_allows():
    seen = defaultdict(set)
    for seed in range(6):
        sent, delivered = traffic(seed)
        for link, numbers in sent.items():
            got, faults = delivered[link], seen[link[0].__name__]
            faults |= {"lost"} if set(numbers) - set(got) else set()
            faults |= {"duplicated"} if len(set(got)) < len(got) else set()
            faults |= {"reordered"} if got != sorted(got) else set()
    assert seen == {
        "Ordered": set(),
        "Once": {"lost", "reordered"},
        "Sure": {"duplicated", "reordered"},
        "Exact": {"reordered"},
        "Plain": {"lost", "duplicated", "reordered"},
    }


def played(*steps):
    go = Request("n1", M.Go("n2"))
    steps = [s if isinstance(s, Crash | Restart) else Deliver("n2", "n1", s) for s in steps]
    return replay(M, schedule_for(M, CLUSTER, (go, go, *steps)))


def test_replay_refuses_what_a_link_excludes():
    played(M.Once(2), M.Once(1), M.Sure(2), M.Sure(2), M.Plain(1), M.Plain(1))
    with pytest.raises(ReplayError, match=r"step 3: Ordered\(number=1\) is ahead of"):
        played(M.Ordered(2))
    for message in M.Once(1), M.Ordered(1):
        with pytest.raises(ReplayError, match=r"step 4: .* was already delivered"):
            played(message, message)


def test_an_ignored_message_is_consumed_and_a_crash_leaves_the_link_alone():
    result = played(M.Ordered(1), Crash("n2"), Restart("n2"), M.Ordered(2))
    assert result.ignored == (2,)
    assert len(result.taken) == 6
    assert result.nodes["n2"].last == 2


@pytest.mark.ci
def test_a_counterexample_with_a_skipped_message_replays_on_the_code():
    model = model_of(SPEC)
    options = ExploreOptions(sizes={"Node": 1, "link": 2}, seconds=60)
    schedule = schedule_of(model, explore(model, options).found.trace, M)
    monitor = Monitor(model)
    assert len(replay(M, schedule, monitor).ignored) == 1
    assert [violation.name for violation in monitor.violations] == ["small"]


def test_shrinking_keeps_the_ignored_head_of_a_fifo_link():
    plan = Plan(str(module_path(SPEC)), {"Node": 1}, model=model_of(SPEC), steps=100)
    found = reproduce(plan, 0)
    steps = found.shrunk.schedule.steps
    assert [s.message for s in steps if isinstance(s, Deliver)] == [M.Ordered(1), M.Ordered(2)]
    assert len(steps) == 4
