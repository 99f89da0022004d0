"""Restores, upgrades and changes of a class that must keep the data, or be refused."""

import asyncio
import datetime as dt
import enum
from dataclasses import dataclass
from typing import Any, ClassVar

import msgspec
import pytest
from accordant_runtime import payloads
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import version
from accordant_runtime.replicated.classes import Class, versions
from accordant_runtime.replicated.divergence.state_watch import survey
from accordant_runtime.replicated.errors import outcome, raised
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects import shapes
from accordant_runtime.replicated.user_objects.objects import ObjectMachine, ObjectSnapshots


def moved(instance: object, old: Class, new: Class, *, live: bool = True) -> Any:
    saved = old.save(instance)
    return new.restore(saved, old.changed(saved), live=live)


class Store:
    def __init__(self) -> None:
        self.items: list[Any] = []


def test_the_trial_of_a_snapshot_leaves_a_single_instance_alone() -> None:
    store = Store()
    classes = versions(lambda: store)
    machine = ObjectMachine(classes)
    files: Any = None  # a small state needs none
    machine.version = 1
    capture, saved = ObjectSnapshots(classes).capture(machine), machine.save()
    assert capture is not None
    store.items.append(1)
    asyncio.run(capture.write(files, None, 10**6))
    assert store.items == [1]
    machine.restore(saved)
    assert (machine.instance, store.items) == (store, [])


def test_the_trial_of_an_upgrade_leaves_a_single_instance_alone() -> None:
    @version(2, previous=Store)
    class Next(Store):
        def upgrade(self, old: Store) -> None:
            self.items += old.items

    store, old = Next(), Store()
    old.items.append(1)
    new, previous = versions(lambda: store).values()
    assert (new.upgraded(old, previous).items, store.items) == ([1], [])
    assert new.upgraded(old, previous, live=True) is store


class Priced(msgspec.Struct, dict=True):
    count: int

    def __post_init__(self) -> None:
        vars(self)["total"] = 2 * self.count


class Scaled(msgspec.Struct):
    amount: int

    def __post_init__(self) -> None:
        self.amount *= 100


class Offset(dt.tzinfo):
    def utcoffset(self, _: object) -> dt.timedelta:
        return dt.timedelta(hours=1)

    dst = tzname = None  # type: ignore[assignment]


def test_old_calls_and_snapshots_run_constructors() -> None:
    data = payloads.encode([Priced(3), Scaled(1)])
    for line, cents in (state.loads(data), state.restore({"a": data})["a"]):
        assert (line.total, cents.amount) == (6, 10_000)


def test_new_calls_and_payloads_keep_fields_and_derived_attributes() -> None:
    values, time = [Priced(3), Scaled(1)], dt.datetime(2026, 1, 1, tzinfo=Offset())
    for line, cents, *_ in (
        state.loads(state.dumps(values)),
        state.loads(state.dumps([*values, time])),
        payloads.decode(payloads.encode(values)),
    ):
        assert (line.total, cents.amount) == (6, 100)


@dataclass
class Box[T]:
    value: T


def test_an_instance_of_a_subscripted_class() -> None:
    assert state.restore(state.save({"a": Box[int](1)})) == {"a": Box(1)}
    assert not survey([Box[int](1)]).refused
    assert survey([Box[object](object())]).refused


class Wallet:
    def __init__(self, balance: int = 0) -> None:
        self.balance = balance


class Checked:
    def __init__(self) -> None:
        self.balance = 0

    @property
    def balance(self) -> int:
        return self._balance

    @balance.setter
    def balance(self, value: int) -> None:
        self._balance = value


def test_a_property_does_not_hide_stored_data() -> None:
    old, new = Class(Wallet), Class(Checked)
    with pytest.raises(PayloadError, match="no longer has `balance`"):
        moved(Wallet(5), old, new)
    with pytest.raises(PayloadError, match="no longer has `balance`"):
        new.restore({"balance": payloads.encode(5)})
    shapes.describe(Checked)
    nested = state.save({"a": Wallet(5)})["a"].replace(b"\xa6Wallet", b"\xa7Checked")
    with pytest.raises(PayloadError, match="no longer has the stored `balance`"):
        state.restore({"a": nested})
    (checked := Checked()).balance = 5
    assert (moved(Wallet(), old, new).balance, moved(checked, new, new).balance) == (0, 5)


def test_a_property_may_keep_its_value_under_its_own_name() -> None:
    class Lazy:
        @property
        def balance(self) -> Any:
            return vars(self).get("balance", 0)

        def add(self) -> None:
            self.count = 1

    assert Class(Lazy).restore({"balance": payloads.encode(5)}).balance == 5


def test_references_to_the_object_follow_an_upgrade() -> None:
    @version(2, previous=Store)
    class Next(Store):
        pass

    (old := Store()).items.append(Box(old))
    new, previous = versions(Next).values()
    instance = new.upgraded(old, previous, live=True)
    assert instance.items[0].value is instance


def test_an_upgrade_method_must_move_references_to_the_object() -> None:
    @version(2, previous=Store)
    class Next(Store):
        def upgrade(self, old: Store) -> None:
            self.items = old.items
            self.items[0].value = self

    new, previous = versions(Next).values()
    (old := Store()).items.append(Box(old))
    assert new.upgraded(old, previous).items
    old.items.append(Box(old))
    with pytest.raises(PayloadError, match="still refer to the old Store"):
        new.upgraded(old, previous)


def test_an_inherited_upgrade_does_not_run_again() -> None:
    @version(2, previous=Wallet)
    class Second(Store):
        def upgrade(self, old: Wallet) -> None:
            self.items = [old.balance]

    @version(3, previous=Second)
    class Third(Second):
        pass

    third, second, first = versions(Third).values()
    assert third.upgraded(second.upgraded(Wallet(5), first), second).items == [5]
    assert "upgrade" not in third.methods


def test_a_new_attribute_may_not_share_a_stored_value() -> None:
    class Sharing:
        def __init__(self) -> None:
            self.items: list[Any] = []
            self.report = Box(self.items)

    class Asking:
        def __init__(self) -> None:
            self.items: list[Any] = [self]
            self.report = Box(self)

    old, new = Class(Store), Class(Sharing)
    with pytest.raises(PayloadError, match=r"Sharing\.report` shares a value with `items`"):
        moved(Store(), old, new)
    with pytest.raises(PayloadError, match="shares a value"):
        new.upgraded(Store(), old)
    assert moved(Store(), old, Class(Asking)).report.value.items == []
    restored = moved(Sharing(), new, new)
    assert restored.report.value is restored.items


READERS, GUESTS = ["read"], ["read"]


class Roles(Store):
    DEFAULTS: ClassVar[dict[str, list[str]]] = {"admin": ["write"]}

    def add(self) -> None:
        self.items += [READERS, GUESTS, self.DEFAULTS["admin"], ["read"]]


def test_a_constant_that_is_stored_before_and_after_a_snapshot() -> None:
    class_, roles = Class(Roles), Roles()
    roles.add()
    restored, trial = moved(roles, class_, class_), moved(roles, class_, class_, live=False)
    assert trial.items == roles.items
    assert trial.items[0] is not READERS
    roles.add()
    restored.add()
    assert class_.save(restored, comparing=True) == class_.save(roles, comparing=True)


def test_a_changed_constant_does_not_change_stored_data(monkeypatch: pytest.MonkeyPatch) -> None:
    class_, roles = Class(Roles), Roles()
    roles.items.append(Roles.DEFAULTS)
    roles.add()
    saved = class_.save(roles)
    monkeypatch.setitem(Roles.DEFAULTS, "other", [])
    assert class_.restore(saved, {}, live=True).items[0] == {"admin": ["write"]}


def test_a_comparison_is_linear_in_elements_with_a_common_parent() -> None:
    def compared(size: int, last: int = 0) -> bytes:
        parent: list[Any] = []
        for number in [*range(size), last]:
            (child := Store()).items = [parent, number]
            parent.append({child})
        return state.save({"a": parent}, comparing=True)["a"]

    assert len(compared(200)) < 3 * len(compared(100))
    assert compared(3) == compared(3) != compared(3, last=1)


class Status(enum.Enum):
    KNOWN = 1

    @classmethod
    def _missing_(cls, value: object) -> Status:
        member = object.__new__(cls)
        vars(member).update(_name_="UNKNOWN", _value_=value)
        return member


def test_a_member_that_an_enum_makes_on_demand() -> None:
    known, other = state.restore(state.save({"a": [Status(1), Status(7)]}))["a"]
    assert (known, other.name, other.value) == (Status.KNOWN, "UNKNOWN", 7)


@dataclass(slots=True)
class RefusedError(Exception):
    code: int


def test_an_exception_keeps_its_slots() -> None:
    with pytest.raises(RefusedError) as found:
        outcome(raised(RefusedError(code=3)))
    assert found.value.code == 3
