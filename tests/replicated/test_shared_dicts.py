"""Snapshots of instances whose `__dict__` is also reached in another way."""

from collections import Counter, defaultdict, namedtuple
from dataclasses import dataclass, make_dataclass
from types import SimpleNamespace
from typing import Any

import msgspec
import pydantic
import pytest
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import ClassError
from accordant_runtime.replicated.classes import Class
from accordant_runtime.replicated.divergence.state_watch import survey
from accordant_runtime.replicated.user_objects import encoding as state


class Row:
    def __init__(self, fields: dict[str, Any]) -> None:
        self.__dict__ = fields


@dataclass(frozen=True)
class Frozen:
    n: int = 0


class Model(pydantic.BaseModel):
    n: int = 0


class Struct(msgspec.Struct, dict=True):
    pass


class Point(namedtuple("Point", "x")):
    """Without `__slots__`, it can have attributes."""


INSTANCES = [lambda: Row({"n": 0}), Frozen, Model, Struct, lambda: Point(1), SimpleNamespace]


@pytest.mark.parametrize("make", INSTANCES)
@pytest.mark.parametrize("name", ["before", "then"])
def test_a_shared_dict_stays_shared(make: Any, name: str) -> None:
    one = make()
    before = {"one": one, name: [vars(one), Row(vars(one)), 2**70]}
    after = state.restore(saved := state.save(before))
    table, row, _ = after[name]
    assert table is vars(row) is vars(after["one"])
    assert (type(after["one"]), table) == (type(one), vars(one))
    assert state.save(after) == saved


def test_instances_share_a_dict_that_nothing_else_holds() -> None:
    fields, point = {"n": 0}, Point(1)
    after = state.restore(state.save({"a": [Row(fields), point], "b": [Row(fields), point]}))
    for one, other in zip(after["a"], after["b"], strict=True):
        one.n = 5
        assert other.n == 5


def test_a_dict_keeps_its_type_and_may_hold_itself() -> None:
    row: Any = Row(defaultdict(list))
    row.own = vars(row)
    after = state.restore(state.save({"a": row, "b": Row(defaultdict(int))}))
    assert after["a"].own is vars(after["a"])
    assert (after["a"].own["new"], vars(after["b"])["new"]) == ([], 0)


def test_sharing_changes_neither_a_comparison_nor_other_snapshots() -> None:
    fields = {"n": 0}
    shared, split = {"a": Row(fields), "b": fields}, {"a": Row({"n": 0}), "b": fields}
    assert state.save(shared, comparing=True) == state.save(split, comparing=True)
    _, _, nodes = msgspec.msgpack.decode(state.save(split)["a"][1:])
    assert nodes == [[0, {"n": 0}]]


def test_a_new_field_gets_its_default_in_the_shared_dict() -> None:
    old = make_dataclass("Grown", ["n"])(1)
    saved = state.save({"a": old, "b": vars(old)})
    state.save({"a": make_dataclass("Grown", ["n", ("more", int, 7)])(1)})  # makes it known
    after = state.restore(saved)
    assert after["b"] is vars(after["a"])
    assert after["b"] == {"n": 1, "more": 7}


SHARED: dict[str, Any] = {}


class Borg:
    def __init__(self) -> None:
        self.__dict__ = SHARED


class Table:
    def __init__(self) -> None:
        self.table: Any = {"n": 0}


def test_what_cannot_be_restored_is_refused() -> None:
    with pytest.raises(ClassError, match="`Borg` itself is shared"):
        Class(Borg)
    for view in (vars, lambda owner: Row(vars(owner))):
        owner = Table()
        owner.table = view(owner)
        with pytest.raises(PayloadError, match="`Table` itself is shared"):
            Class(Table).save(owner)
        assert survey([owner.table], owner).refused
    counts = Counter("a")
    with pytest.raises(PayloadError, match="`Counter` is shared"):
        state.save({"a": [counts, vars(counts)]})


def test_a_key_that_cannot_be_an_attribute_is_refused() -> None:
    with pytest.raises(PayloadError, match="key that is no string"):
        state.save({"a": Row({1: "one"})})
    point = Point(1)
    vars(point)["x"] = 2
    with pytest.raises(PayloadError, match=r"`Point\.x` has another value"):
        state.save({"a": point})


def test_a_new_attribute_may_not_share_a_stored_dict() -> None:
    class Next(Table):
        def __init__(self) -> None:
            super().__init__()
            self.row = Row(self.table)

    with pytest.raises(PayloadError, match="shares a value with `table`"):
        Class(Next).restore(Class(Table).save(Table()), {})
