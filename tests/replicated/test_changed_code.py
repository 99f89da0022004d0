"""New code for stored data: it keeps the data's meaning, or is refused with advice."""

import enum
import re
from dataclasses import make_dataclass
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import attrs
import pydantic
import pytest
from accordant_runtime import replicated
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import proxy
from accordant_runtime.replicated.classes import Class, versions
from accordant_runtime.replicated.divergence import audit
from accordant_runtime.replicated.log.batch import Header, pack
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects import object_service
from accordant_runtime.replicated.user_objects.objects import UPGRADE, ObjectMachine
from structlog.testing import CapturingLogger

from tests.replicated.clusters import Replicas, run, until
from tests.replicated.test_mistakes import call


class Shop:
    def __init__(self) -> None:
        self.cents = 0
        self.orders: dict[Any, int] = {}

    def order(self, item: object) -> None:
        self.orders[item] = 5
        self.pay()

    def pay(self) -> None:
        self.cents += 5

    def euros(self) -> float:
        return self.cents / 100


def renamed(*lines: str) -> type:
    """Return version 2, which has `balance` in place of `cents`, with this body of `upgrade`."""
    scope: dict[str, Any] = {}
    exec(
        "class Next:\n def __init__(self): self.balance, self.orders = 0, {}\n"
        " def upgrade(self, old):\n  " + "\n  ".join(lines),
        scope,
    )
    return replicated.version(2, previous=Shop)(scope["Next"])


BALANCE, ORDERS = "self.balance = old.cents", "self.orders = old.orders"


def try_upgrade(class_: type, *dropped: str) -> None:
    new, previous = versions(class_, dropped).values()
    (old := Shop()).order("tea")
    new.try_upgrade(old, previous, 0)


@pytest.mark.parametrize(
    ("lines", "lost"),
    [
        ([BALANCE], "orders"),
        ([ORDERS], "cents"),
        ([BALANCE, "self.count = len(old.orders)"], "orders"),
        ([BALANCE, "self.orders['new'] = 1"], "orders"),
        ([BALANCE, "self.orders.update(old.orders if old.cents < 0 else {})"], "orders"),
        ([BALANCE, "self.orders = {k: 2 * v for k, v in self.orders.items()}"], "orders"),
        ([BALANCE, "if old.cents < 0: self.orders = old.orders"], "orders"),
        ([ORDERS, "if not old.orders: self.balance = old.cents"], "cents"),
    ],
)
def test_an_upgrade_that_loses_data_is_refused(lines: list[str], lost: str) -> None:
    with pytest.raises(PayloadError, match=f"would lose data: for `{lost}`[^;]*$"):
        try_upgrade(renamed(*lines))
    try_upgrade(renamed(*lines), lost)


@pytest.mark.parametrize(
    "lines",
    [
        [BALANCE, ORDERS],
        [BALANCE, "self.orders = {}"],
        [BALANCE, "self.orders = self.orders | {k: 2 * v for k, v in old.orders.items()}"],
        [ORDERS, "del old.cents"],
        [ORDERS, "self.balance = old.euros()"],
        [BALANCE, "self.orders.update({k: 2 * v for k, v in old.orders.items()})"],
        ["vars(self).update(vars(old))", "self.balance = vars(self).pop('cents')"],
    ],
)
def test_an_upgrade_may_keep_convert_or_drop(lines: list[str]) -> None:
    try_upgrade(renamed(*lines))


@pytest.mark.parametrize(
    ("make", "part"), [(dict, "data['{}']"), (SimpleNamespace, "data.{}")], ids=["dict", "instance"]
)
def test_an_upgrade_accounts_for_each_part_of_an_initial_value(make: Any, part: str) -> None:
    class Old:
        def __init__(self) -> None:
            self.data = make(orders=[], users=[], unused=[])

    def upgrade_with(code: str) -> None:
        class New(Old):
            def upgrade(self, old: Old) -> None:
                exec(f"self.{orders} = old.{orders}; {code}", {"self": self, "old": old})

        (old := Old()).data = make(orders=[1], users=[2], unused=[])
        Class(replicated.version(2)(New)).try_upgrade(old, Class(Old), 0)

    orders, users = part.format("orders"), part.format("users")
    upgrade_with(f"self.{users} = []")
    upgrade_with(f"self.{users} += map(str, old.{users})")
    with pytest.raises(PayloadError, match=f"data: for `{re.escape(users)}`[^;]*$"):
        upgrade_with("pass")


def test_an_overridden_upgrade_does_not_count() -> None:
    base: Any = renamed(BALANCE, ORDERS)

    class Overriding(base):  # type: ignore[misc]
        def upgrade(self, old: Shop) -> None:
            self.balance = old.cents

    with pytest.raises(PayloadError, match="for `orders`"):
        try_upgrade(Overriding)


@pytest.mark.parametrize(
    ("tried", "wanted"),
    [
        (b"", {"balance": 5, "orders": {}}),  # an entry of an earlier release
        (state.dumps(["cents"]), {"cents": 5, "orders": {"tea": 5}}),  # ordered after the trial
    ],
)
def test_a_logged_switch_has_one_meaning(tried: bytes, wanted: object) -> None:
    machine = ObjectMachine(versions(renamed(BALANCE)))
    call(machine, "order", "tea")
    machine.apply(2, pack(Header("s1", 1, 2, 2), [[UPGRADE, b"2", b"1", tried]]), None, None)
    assert vars(machine.instance) == wanted


@pytest.mark.regression
@pytest.mark.ci
def test_a_refused_upgrade_can_be_corrected(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Shop)
        await nodes["s1"].order("tea")
        await nodes.stop()
        await nodes.start(renamed(BALANCE))
        await until(lambda: nodes.runners["s1"].service._upgrade_at)
        assert await nodes["s1"].orders == {"tea": 5}
        await nodes.stop()
        await nodes.start(renamed(BALANCE, ORDERS))
        await until(lambda: nodes.runners["s1"].service.machine.version == 2)
        assert (await nodes["s1"].orders, await nodes["s1"].balance) == ({"tea": 5}, 5)

    run(body, tmp_path, 1)


@pytest.mark.regression
@pytest.mark.ci
def test_a_corrected_upgrade_waits_until_all_members_have_it(tmp_path: Path) -> None:
    async def body(nodes: Replicas) -> None:
        await nodes.start(Shop)
        await nodes["s1"].order("tea")
        await nodes.stop()
        await nodes.start(renamed(BALANCE, ORDERS), "s1", "s2")
        leader = nodes.runners[await nodes.leader()].service
        await nodes.start(renamed(BALANCE), "s3")
        services = [runner.service for runner in nodes.runners.values()]
        await until(lambda: any(one._warned or one.machine.version == 2 for one in services))
        assert [one.machine.version for one in services if one.machine.version == 2] == []
        await nodes.stop("s3")
        await nodes.start(renamed(BALANCE, ORDERS), "s3")
        await until(lambda: leader.machine.version == 2)
        assert await nodes["s3"].orders == {"tea": 5}

    run(body, tmp_path)


def reloaded(value: object, new: type) -> Any:
    """Save a value, and restore it after `new` has replaced its class."""
    saved = state.save({"value": value})
    state.save({"class": new})  # which makes it the class of that name
    return state.restore(saved)["value"]


def flag(names: Any) -> Any:
    return enum.Flag("Right", names)


@pytest.mark.parametrize("names", ["READ ADMIN WRITE", "WRITE READ", "READ ADMIN"])
def test_a_flag_never_changes_its_meaning(names: str) -> None:
    with pytest.raises(PayloadError, match=r"`Right\.WRITE` was stored as 2"):
        reloaded(flag("READ WRITE").WRITE, flag(names))


def test_a_flag_may_gain_members_at_the_end() -> None:
    old, new = (
        flag({"READ": 1, "WRITE": 2, "ALL": 3}),
        flag({"READ": 1, "WRITE": 2, "X": 4, "ALL": 7}),
    )
    assert reloaded(old.ALL, new) == new.READ | new.WRITE


def test_a_flag_has_the_digest_of_earlier_releases() -> None:
    saved = state.save({"": flag("READ WRITE").WRITE}, comparing=True)
    assert saved == {"": b"\xc1\x93\x90\x93\xa5Right\xc0\x02\x90"}


def model(head: str, *fields: str) -> Any:
    scope: dict[str, Any] = {"pydantic": pydantic, "attrs": attrs, "__name__": __name__}
    exec(f"{head}: {'; '.join(fields)}", scope)
    return scope["User"]


MODEL = "class User(pydantic.BaseModel)"


@pytest.mark.regression
@pytest.mark.parametrize(
    ("head", "field"),
    [
        (MODEL, "age: int = 7"),
        (MODEL, "age: int"),
        (MODEL, "_age: int = 7"),
        ("@pydantic.dataclasses.dataclass\nclass User", "age: int = pydantic.Field(default=7)"),
        ("@attrs.frozen\nclass User", "age: int = 7"),
    ],
)
def test_a_stored_model_never_lacks_a_field(head: str, field: str) -> None:
    user = model(head, "name: str")(name="a")
    assert reloaded(user, model(head, "name: str")).name == "a"
    with pytest.raises(PayloadError, match=r"the new `User\._?age`"):
        reloaded(user, model(head, "name: str", field))


def test_the_settings_of_a_library_cause_no_warning() -> None:
    user = model(MODEL, "model_config = {'frozen': True}")

    class Users:
        def add(self) -> object:
            return user()

    assert Class(Users).unsaved() == []


def test_a_replay_notices_a_changed_default() -> None:
    def replayed(**defaults: int) -> ObjectMachine:
        item = make_dataclass("Item", [(name, int, one) for name, one in defaults.items()])

        class Items(Shop):
            def add(self) -> None:
                self.orders[0] = item()

        call(machine := ObjectMachine(versions(Items)), "add")
        return machine

    record = audit.record_of(replayed(price=5), b"code")
    assert audit.replayed(replayed(price=5, added=1), record) == []
    assert audit.replayed(replayed(price=7), record) == ["Item.price"]


@pytest.mark.parametrize(
    "call",
    ["cached()", "TABLE['a']()", "bound()", "self._size()", "getattr(self, f'_on_{kind}')()"],
)
def test_a_fingerprint_covers_indirect_calls(call: str) -> None:
    def fingerprint(fee: int, other: int) -> bytes:
        scope: dict[str, Any] = {"__name__": __name__}
        exec(
            f"from functools import cache, partial\ndef fee(): return {fee}\n"
            "cached, bound, TABLE = cache(fee), partial(fee), {'a': fee}\n"
            f"class Fees:\n def pay(self, kind): {call}\n def other(self): return {other}\n"
            f" def _on_a(self): return {fee}\n @cache\n def _size(self): return {fee}",
            scope,
        )
        return Class(scope["Fees"]).fingerprint("pay")[0]

    assert fingerprint(1, 1) == fingerprint(1, 2) != fingerprint(2, 1)


class Cheaper(Shop):
    def pay(self) -> None:
        self.cents += 1


class Extended(Shop):
    def clear(self) -> None:
        self.orders.clear()


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("quick", "reason"), [(9, "in `cents`"), (0, "`order`, which was changed")]
)
def test_a_method_that_changes_after_a_kill_is_noticed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, quick: int, reason: str
) -> None:
    monkeypatch.setattr(object_service, "_QUICK", quick)  # 0 stands for a large state
    monkeypatch.setattr(object_service.ObjectService, "_due", lambda _: None)  # no periodic check

    async def body(nodes: Replicas) -> None:
        await nodes.start(Shop)
        await nodes["s1"].order("tea")
        await nodes.stop(kill=True)
        for _ in range(2):
            assert reason in await nodes.refusal(Cheaper, "s1")
        await nodes.start(Extended)
        assert await nodes["s1"].cents == 5

    run(body, tmp_path, 1)


@pytest.mark.ci
def test_a_value_that_differs_in_each_run_does_not_stop_a_killed_node(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(object_service, "_QUICK", 0)
    monkeypatch.setattr(object_service.ObjectService, "_due", lambda _: None)
    monkeypatch.setattr(proxy, "node_logger", lambda *_: CapturingLogger())

    def in_process(pid: int) -> type:
        hashed = model("@attrs.frozen\nclass User", "name: str")
        code = hashed.__hash__.__code__  # has a constant that depends on the hash seed
        hashed.__hash__.__code__ = code.replace(co_consts=(*code.co_consts, pid))

        class Logging(Shop):
            def pay(self) -> None:
                print(pid, hashed("a"))
                self.cents += 5

        return Logging

    async def body(nodes: Replicas) -> None:
        await nodes.start(in_process(1))
        await nodes["s1"].pay()
        await nodes.stop(kill=True)
        await nodes.start(in_process(2))
        assert await nodes["s1"].cents == 5
        events = [one.args[0] for one in nodes.runners["s1"].host.logger.calls]
        assert "a call is replayed with other constants" in events

    run(body, tmp_path, 1)
