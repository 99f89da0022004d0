"""A replicated object beside a plain one, through calls, snapshots, kills, new code and repairs.

The two agree, or a node has stopped with advice and agrees again after a rollback.
"""

import asyncio
import datetime as dt
import re
import tempfile
import uuid
from collections import defaultdict, deque
from collections.abc import Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
import pytest
from accordant_runtime import HostError, replicated
from accordant_runtime.replicated.user_objects import object_service
from hypothesis import HealthCheck, Phase, settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    rule,
    run_state_machine_as_test,
)

from tests.replicated.clusters import Replicas, until


class Price(msgspec.Struct):
    cents: int

    def __post_init__(self) -> None:
        self.cents *= 100


@dataclass
class Order:
    price: Price
    due: dt.datetime
    delays = 0  # not a field


class Shop:
    def __init__(self) -> None:
        self.orders: dict[int, Order] = {}
        self.recent: deque[Order] = deque(maxlen=2)
        self.refusals: defaultdict[int, int] = defaultdict(int)
        self.voucher: uuid.UUID | None = None

    def order(self, item: int) -> int:
        due = dt.datetime(2027, 3, 27, 9, tzinfo=ZoneInfo("Europe/Berlin"))
        self.recent.append(self.orders.setdefault(item, Order(Price(item), due)))
        return len(self.orders)

    def delay(self, item: int) -> str:
        order = self.orders[item]
        order.delays += 1
        order.due += dt.timedelta(days=1)
        return order.due.isoformat()

    def refuse(self, item: int) -> None:
        self.refusals[item] += 1
        raise (ValueError, MemoryError, SystemExit, asyncio.CancelledError)[item % 4](item)

    def gift(self) -> None:
        self.voucher = uuid.uuid4()

    @replicated.read
    def refused(self, item: int) -> int:
        return self.refusals[item]

    @replicated.read
    def view(self) -> object:
        return [
            (order.price.cents, order.delays, (order.due + dt.timedelta(days=9)).isoformat())
            for order in (*self.orders.values(), *self.recent)
        ], [*self.refusals.items(), self.voucher]


class Canary(Shop):
    def __init__(self) -> None:
        super().__init__()
        self.tags: dict[str, str] = {}


class NewParameter(Shop):
    def order(self, item: int, customer: str) -> int:  # type: ignore[override]
        return super().order(item)


class Stricter(Shop):
    def order(self, item: int) -> int:
        if item % 2:
            raise ValueError("sold out")
        return super().order(item)


def _renamed(function: Any) -> Any:
    names = tuple("bookings" if one == "orders" else one for one in function.__code__.co_names)
    copy = type(function)(function.__code__.replace(co_names=names), globals())
    vars(copy).update(vars(function))
    return copy


Renamed = type("Renamed", (), {n: _renamed(f) for n, f in vars(Shop).items() if callable(f)})


def next_version(number: int, previous: type, kept: frozenset[str]) -> type:
    """Return a version of `Shop` whose `upgrade` sets only some attributes."""

    def upgrade(self: Shop, old: Shop) -> None:
        vars(self).update({name: getattr(old, name) for name in kept})

    class_ = type("Shop", (Shop,), {"upgrade": upgrade})
    return replicated.version(number, previous=previous)(class_)


ITEMS, NODES = st.integers(0, 3), st.integers(0, 2)
CALLS = st.lists(
    st.tuples(NODES, st.sampled_from(["order", "delay", "refuse"]), ITEMS), min_size=2, max_size=6
)


def on_loop(step: Callable[..., Coroutine[Any, Any, None]]) -> Any:
    @wraps(step)
    def run(self: Model, **arguments: object) -> None:
        self.loop.run(asyncio.wait_for(step(self, **arguments), 60))

    return run


class Model(RuleBasedStateMachine):
    size = 1

    def __init__(self) -> None:
        super().__init__()
        self.loop, self.directory = asyncio.Runner(), tempfile.TemporaryDirectory()
        self.nodes, self.plain = Replicas(Path(self.directory.name), self.size), Shop()
        self.version = 1

    def deployed(self, class_: type) -> type:
        """Return a variant of `Shop` in the version that the cluster has reached."""
        return replicated.version(self.version)(type(class_.__name__, (class_,), {}))

    def teardown(self) -> None:
        with self.directory, self.loop:
            self.loop.run(self.nodes.stop())

    def id(self, node: int) -> str:
        return f"s{node % self.size + 1}"

    def service(self, id: str) -> Any:
        return self.nodes.runners[id].service

    async def agree(self, ids: list[str]) -> None:
        """Each of these replicas has the plain object's state; `HostError` if one has failed."""
        assert await self.nodes[ids[0]].view() == self.plain.view()
        index = max(self.service(id).machine.index for id in self.nodes)
        for id in ids:
            service, host = self.service(id), self.nodes.runners[id].host
            await until(lambda: host.failed or service.machine.index >= index)  # noqa: B023
            if host.failed:
                raise host.error()
            assert service.machine.instance.view() == self.plain.view()

    async def compact(self, id: str) -> None:
        service = self.service(id)
        index = service.machine.index
        await until(lambda: self.nodes.code(id).base >= index or service.replica.relieve())

    @initialize(item=ITEMS)
    @on_loop
    async def start(self, item: int) -> None:
        await self.nodes.start(Shop)
        await self.make([(0, "order", item), (0, "delay", item)])
        # Before that, a replay under another name is as good as the original, and is accepted.
        services = [self.service(id) for id in self.nodes]
        await until(lambda: all(one._replay.record.changed.get("orders") for one in services))

    @invariant()
    @on_loop
    async def all_agree(self) -> None:
        await self.agree(list(self.nodes.cluster))

    async def make(self, calls: list[Any]) -> None:
        for call in calls:
            await self.call(*call)

    async def call(self, node: int, method: str, item: int) -> None:
        reports = self.service(self.id(node))._reports
        await until(
            lambda: not reports.lacking(self.version, method, 1, ())
        )  # a rollback is news at first
        call = getattr(self.nodes[self.id(node)], method)(item)
        try:
            expected = getattr(self.plain, method)(item)
        except BaseException as error:
            kind = type(error) if isinstance(error, Exception) else replicated.RemoteError
            with pytest.raises(kind, match=str(item)):
                await call
        else:
            assert await call == expected

    @rule(calls=CALLS, node=NODES, item=ITEMS)
    @on_loop
    async def call_and_read(self, calls: list[Any], node: int, item: int) -> None:
        await self.make(calls)
        assert await self.nodes[self.id(node)].refused(item) == self.plain.refusals.get(item, 0)

    @rule(node=NODES)
    @on_loop
    async def snapshot(self, node: int) -> None:
        await self.compact(self.id(node))

    @rule(node=st.none() | NODES, calls=CALLS, kill=st.booleans())
    @on_loop
    async def restart(self, node: int | None, calls: list[Any], kill: bool) -> None:
        await self.make(calls)
        ids = list(self.nodes.cluster) if node is None else [self.id(node)]
        await self.nodes.stop(*ids, kill=kill)
        await self.nodes.start(self.deployed(Shop), *ids)

    @rule(
        node=NODES,
        classes=st.permutations([Renamed, Canary, NewParameter, Stricter]),
        calls=CALLS,
        kill=st.booleans(),
        snapshot=st.booleans(),
    )
    @on_loop
    async def deploy_and_roll_back(
        self, node: int, classes: list[type], calls: list[Any], kill: bool, snapshot: bool
    ) -> None:
        id = self.id(node)
        for class_ in classes[:2]:
            if snapshot:
                await self.compact(id)
            await self.make(calls)
            await self.agree([id])
            await self.nodes.stop(id, kill=kill)
            try:
                await self.nodes.start(self.deployed(class_), id)
                await self.agree([id])
            except HostError as error:
                if class_ is Canary or not re.search("No data is lost|previous code", str(error)):
                    raise
            if snapshot and class_ is Canary:
                await self.compact(id)
            if id in self.nodes:
                await self.nodes.stop(id, kill=kill)
            await self.nodes.start(self.deployed(Shop), id)

    @rule(node=NODES, class_=st.sampled_from([NewParameter, Stricter, Shop]))
    @on_loop
    async def diverge_and_repair(self, node: int, class_: type) -> None:
        chosen = self.service(id := self.id(node))
        with suppress(replicated.Uncertain):
            await self.nodes[id].gift()
        if self.size > 1:
            for one in self.nodes.cluster:
                assert "diverged" in await self.nodes.failure(one)
        await self.nodes.stop()
        self.plain.voucher, index = chosen.machine.instance.voucher, chosen.machine.index
        await self.nodes.start(self.deployed(class_), repair_from=id)
        await until(lambda: all(self.nodes.code(one).base > index for one in self.nodes))
        await self.agree(list(self.nodes))
        await self.nodes.stop()
        await self.nodes.start(self.deployed(Shop))

    @rule(omitted=st.frozensets(st.sampled_from([*vars(Shop())]), max_size=2), calls=CALLS)
    @on_loop
    async def upgrade_some_attributes(self, omitted: frozenset[str], calls: list[Any]) -> None:
        """The switch happens exactly if the attributes that `upgrade` omits hold no data."""
        await self.make(calls)
        await self.nodes.stop()
        kept, following = frozenset(vars(self.plain)) - omitted, self.version + 1
        await self.nodes.start(next_version(following, self.deployed(Shop), kept))
        services = [self.service(id) for id in self.nodes]
        if any(getattr(self.plain, name) for name in omitted):
            await until(lambda: any(one._upgrade_at for one in services))
            assert {one.machine.version for one in services} <= {0, self.version}
        else:
            await until(lambda: all(one.machine.version == following for one in services))
            self.version = following
            for id in self.nodes:
                await self.compact(id)
        await self.agree(list(self.nodes))
        await self.nodes.stop()
        await self.nodes.start(self.deployed(Shop))


@pytest.mark.regression(only=["1-3"])
@pytest.mark.ci
@pytest.mark.slow(but=["1-3"])
@pytest.mark.parametrize(("size", "examples"), [(1, 3), (1, 8), (3, 12)])
def test_a_replicated_object_behaves_like_a_plain_one(
    size: int, examples: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(object_service, "TICK", 0.03)
    chosen = settings(
        max_examples=examples,
        stateful_step_count=8,
        deadline=None,
        database=None,
        phases=[Phase.generate],  # each restart takes an election, so shrinking takes too long
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(type("Model", (Model,), {"size": size}), settings=chosen)
