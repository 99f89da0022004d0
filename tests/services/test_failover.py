"""The bundled protocols under kills, behind PgBouncer and through a standby's promotion.

With `-s`, each test prints the counts of calls.
"""

import asyncio
from contextlib import contextmanager

import pytest
from accordant.conformance.trace import Conforms
from accordant_runtime import Cluster
from accordant_runtime.calls import services
from accordant_runtime.cluster.random_load import RandomLoad
from accordant_runtime.load import load

from tests.servers.postgresql import PgBouncer, SynchronousPair, shared, wait_until
from tests.services.test_torture import built, judge, more  # noqa: F401

pytestmark = pytest.mark.ci


@contextmanager
def pgbouncer():
    """Yield a URL, and the fault of its place. The pool is smaller than the number of nodes."""
    with PgBouncer(shared(), default_pool_size=2) as pooler:

        def fault():
            pooler.kill()
            pooler.start()
            shared().restart()

        yield pooler.url(shared().database()), fault


@contextmanager
def standby():
    """Like `pgbouncer`. Before the primary is lost, it shows commits that the standby lacks."""
    with SynchronousPair() as pair:

        def fault():
            pair.standby.stop()
            for _ in range(2):
                wait_until(pair.waiting)
                pair.primary.restart()
            wait_until(pair.waiting)
            pair.fail_over()

        yield pair.url(), fault


def run(one, data, place, *, nodes, kills, calls):
    """Kill nodes before and after the fault of a place, with so many calls after each event."""

    async def kill_some(cluster):
        for number in range(kills):
            await more(cluster, calls, "answered")
            node = cluster.members[number % len(cluster.members)]
            await cluster.kill(node)
            await cluster.restart(node)

    async def main(url, fault):
        urls = dict.fromkeys(services(load(one[0])), url)
        async with Cluster(one[0], nodes, data=data, services=urls) as cluster:
            requests = RandomLoad(cluster, 0, rate=200, clients=4, answers=False)
            running = asyncio.create_task(requests.run())
            await kill_some(cluster)
            await more(cluster, calls, "answered")
            await asyncio.to_thread(fault)
            await kill_some(cluster)
            await more(cluster, calls, "answered")
            requests.stop()
            await running

    with place() as (url, fault):
        asyncio.run(main(url, fault))
    verdict = judge(one, data)
    assert isinstance(verdict, Conforms), verdict
    assert not verdict.unread
    totals = [sum(column) for column in zip(*verdict.calls.values(), strict=True)]
    print(f"\n{place.__name__}: acknowledged, unknown, applied, late, lost = {totals}")
    logs = [path.read_text() for path in data.rglob("log")]
    assert logs
    assert not any("lacks a commit" in text for text in logs)


def test_no_transfer_is_lost_when_a_standby_takes_over(built, tmp_path):  # noqa: F811
    run(built("bank_transfer"), tmp_path, standby, nodes=2, kills=1, calls=10)


@pytest.mark.slow(but=["table_commit-pgbouncer"])
@pytest.mark.parametrize(
    ("name", "place"),
    [("bucket_log", standby), ("job_queue", pgbouncer), ("table_commit", pgbouncer)],
)
def test_a_short_run_loses_nothing(built, tmp_path, name, place):  # noqa: F811
    nodes = 3 if name == "table_commit" else 2  # it has one role, and must outnumber the pool
    run(built(name), tmp_path, place, nodes=nodes, kills=1, calls=10)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "place"),
    [
        ("bank_transfer", pgbouncer),
        ("bucket_log", pgbouncer),
        ("job_queue", standby),
        ("table_commit", standby),
    ],
)
def test_a_protocol_loses_nothing(built, tmp_path, name, place):  # noqa: F811
    run(built(name), tmp_path, place, nodes=3, kills=3, calls=60)
