"""The repaired checkout takes orders on PostgreSQL, under kills, through three deployments."""

import json
import signal
import subprocess
import sys
import time
from contextlib import ExitStack
from itertools import count
from random import Random

import accordant
import psycopg
import pytest

from tests.compiling import ROOT
from tests.servers.postgresql import shared, wait_until
from tests.services import checkout
from tests.services.test_change_deployments import modules
from tests.services.test_databases import sql
from tests.upgrade.verified import edited

pytestmark = pytest.mark.slow

SECONDS = 3000
ORDERS = "checkout__shop__orders"
LATER = {
    "Reserved": {"Confirmed", "Shipped", "Declined", "Expired", "Refunded"},
    "Confirmed": {"Shipped"},
    "Expired": {"Refunded"},
}
"""The states that an order can reach from each."""


def written(directory, *texts):
    paths = [directory / f"checkout_{number}.accord" for number in range(len(texts))]
    paths[0].write_text(texts[0])
    for before, path, text in zip(paths, paths[1:], texts[1:], strict=False):
        path.write_text(f'{text}upgrades from "{before.name}" by stop\n')
    return paths


class Shop:
    """Two web nodes and a worker, as processes. The web nodes log what they have acknowledged."""

    def __init__(self, directory, stack):
        self.url = shared().database()
        self._directory = directory
        self._processes = {}
        self._runs = count()
        self._random = Random(0)
        stack.callback(self.kill_all)

    def start(self, module, node):
        arguments = module, node, self._directory, self.url, next(self._runs)
        command = [sys.executable, "-m", "tests.services.checkout_node", *map(str, arguments)]
        self._processes[node] = subprocess.Popen(command, cwd=ROOT)

    def kill(self, node):
        process = self._processes.pop(node)
        process.kill()
        assert process.wait() == -signal.SIGKILL, f"{node} has ended by itself"

    def kill_all(self):
        with ExitStack() as stack:
            for node in list(self._processes):
                stack.callback(self.kill, node)

    def wait_for(self, condition):
        def holds():
            time.sleep(0.1)
            assert all(process.poll() is None for process in self._processes.values())
            return condition()

        wait_until(holds)

    def acknowledged(self):
        logs = self._directory.glob("*.acknowledged")
        return [json.loads(line) for log in logs for line in log.read_text().split("\n")[:-1]]

    def table(self, name):
        rows = sql(self.url, f"SELECT key, value FROM {name}")
        return {json.loads(key): json.loads(value) for key, value in rows}

    def take_orders(self, module, states):
        """Run a version, and kill each node at work. Kill all once orders have some states."""
        nodes = ["web1", "web2", "worker"]
        for node in nodes:
            self.start(module, node)
        for node in (*self._random.sample(nodes, 3), None):
            self._wait_for_more(lambda: len(self.acknowledged()), self._random.randint(20, 40))
            self._wait_for_more(lambda: len(self.table("checkout__payments__charges")), 3)
            if node is not None:
                self.kill(node)
                self.start(module, node)
        self.wait_for(lambda: states <= {one["status"] for one in self.table(ORDERS).values()})
        self.kill_all()
        self.wait_for(lambda: self._sessions("true") == 0)

    def _wait_for_more(self, count_, more):
        goal = count_() + more
        self.wait_for(lambda: count_() >= goal)

    def kill_during_migration(self, module):
        """Kill a node whose migration has written `deadline`, and waits to write the orders."""
        with psycopg.connect(self.url) as blocker:
            blocker.execute(f"LOCK {ORDERS} IN SHARE MODE")
            self.start(module, "web1")
            writing = (
                f"pid IN (SELECT pid FROM pg_locks WHERE relation = '{ORDERS}'::regclass "
                "AND mode = 'RowExclusiveLock' AND NOT granted)"
            )
            self.wait_for(lambda: self._sessions(f"{writing} AND backend_xid IS NOT NULL"))
            self.kill("web1")
        self.wait_for(lambda: self._sessions("true") == 0)

    def _sessions(self, condition):
        ours = "datname = current_database() AND application_name = 'accordant'"
        return sql(self.url, f"SELECT count(*) FROM pg_stat_activity WHERE {ours} AND {condition}")[
            0
        ][0]

    def check(self):
        """Compare the database with the acknowledgements, and return its orders."""
        orders = self.table(ORDERS)
        for told in self.acknowledged():
            order = orders[told["id"]]
            assert (order["customer"], order["lines"]) == (told["customer"], told["lines"])
            assert order["total"] == told["total"]
            assert order["status"] in {told["status"], *LATER.get(told["status"], ())}
        stock = self.table("checkout__shop__stock")
        for order in orders.values():
            if order["status"] in ("Reserved", "Confirmed", "Shipped"):
                for line in order["lines"]:
                    stock[line["product"]] = stock.get(line["product"], 0) + line["quantity"]
        assert stock == self.table("checkout__shop__supplied")
        return orders


def unchanging(order):
    return order["customer"], order["lines"], order["total"], order.get("postage", 0)


def test_no_order_is_lost_through_three_deployments_under_kills(tmp_path):
    """A database would always pick `Approved`. The spec also allows this choice of outcomes."""
    pick = "pick outcome in Charge"
    declining = f"{pick} where (outcome = Rejected iff amount > 2500)"
    versions = [edited(text, (pick, declining)) for text in checkout.VERSIONS]
    deploy([one.__file__ for one in modules(tmp_path, *versions, proved="stop")], tmp_path)


def deploy(paths, directory):
    with ExitStack() as stack:
        shop = Shop(directory, stack)
        earlier = {}
        for module in paths:
            if module == paths[-1]:
                shop.kill_during_migration(module)
                assert shop.table(ORDERS) == earlier
                assert sql(shop.url, "SELECT to_regclass('checkout__shop__deadline')") == [(None,)]
            states = {"Confirmed", "Declined", "OutOfStock"}
            shop.take_orders(module, states if module == paths[0] else {*states, "Shipped"})
            orders = shop.check()
            for id, order in earlier.items():
                assert unchanging(orders[id]) == unchanging(order)
                assert orders[id]["status"] in {order["status"], *LATER.get(order["status"], ())}
            before, earlier = earlier, orders
        deadlines = shop.table("checkout__shop__deadline")
    assert all(deadlines.get(id, 0) == order["expires"] for id, order in before.items())
    assert not any("expires" in order for order in orders.values())
    assert {one.get("postage", 0) for one in orders.values()} == {0, 490}


def test_a_wrong_deployment_is_refuted(tmp_path):
    """The search copes with a spec of this size. The guard is test_wrong_deployments.py."""
    old, new = written(tmp_path, checkout.FIRST, checkout.WRONG_SHIPPING)
    result = accordant.verify(new, previous=old, mode="stop", jobs=1, timeout=SECONDS)
    upgrade = result.data["upgrade"]
    assert [version["status"] for version in upgrade["versions"]] == ["proved", "proved"]
    assert (result.status, upgrade["stop"]["reason"]) == ("refuted", "stock_conserved is violated")


def test_the_migration_is_proved(tmp_path):
    """The prover copes with a spec of this size. test_change_deployments.py proves a chain."""
    old, new = written(tmp_path, checkout.POSTAGE, checkout.DEADLINES)
    result = accordant.verify(new, previous=old, mode="stop", jobs=1, timeout=SECONDS)
    assert result.status == "safe after a full stop", result.text
