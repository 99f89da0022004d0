"""Saving and restoring an object, classes that are refused, and the comparison of replicas."""

from collections import Counter, OrderedDict, defaultdict, deque, namedtuple
from dataclasses import dataclass, field, make_dataclass
from functools import cached_property
from typing import Any

import msgspec
import pytest
from accordant_runtime.payloads import PayloadError
from accordant_runtime.replicated import ClassError, RemoteError, version
from accordant_runtime.replicated.classes import Class, versions
from accordant_runtime.replicated.divergence.audit import GRACE, Audit
from accordant_runtime.replicated.errors import outcome, raised
from accordant_runtime.replicated.user_objects import encoding as state

Pair = namedtuple("Pair", ["left", "right"])


@dataclass(slots=True)
class Job:
    name: str
    after: list[Any] = field(default_factory=list)


class Worker(msgspec.Struct, frozen=True):
    jobs: Any


def test_containers_order_and_sharing_survive() -> None:
    job, numbers = Job("a"), [1]
    job.after.append(job)
    queue = deque([job], maxlen=3)
    before = {
        "queue": queue,
        "index": {"z": job, "a": Pair(numbers, Worker(queue))},
        "groups": defaultdict(list, x=numbers),
        "counts": Counter("abb"),
        "recent": OrderedDict(b=(numbers,), a={1}),
    }
    after = state.restore(saved := state.save(before))
    assert state.save(after) == saved
    assert {name: type(one) for name, one in after.items()} == {
        name: type(one) for name, one in before.items()
    }
    assert after["queue"][0] is after["index"]["z"] is after["index"]["z"].after[0]
    assert after["index"]["a"].left is after["groups"]["x"] is after["recent"]["b"][0]
    assert after["index"]["a"].right.jobs is after["queue"]
    assert (after["queue"].maxlen, after["groups"]["new"]) == (3, [])
    assert (list(after["index"]), after["counts"]["b"]) == (["z", "a"], 2)


def test_the_sharing_of_immutable_values_is_not_state() -> None:
    one = (1, 2)
    assert state.save({"a": [one, one]}) == state.save({"a": [one, tuple(range(1, 3))]})


def test_a_field_with_its_default_does_not_count_in_a_comparison() -> None:
    def compared(value: object) -> bytes:
        return state.save({"a": [value]}, comparing=True)["a"]

    before = make_dataclass("Job", ["name"])
    struct = msgspec.defstruct("Job", ["name", ("after", list, []), ("tries", int, 0)])
    assert compared(before("a")) == compared(Job("a")) == compared(struct("a"))
    others = Job("a"), Job("b"), Job("a", [1]), struct("a", tries=1), struct("a", tries=False)
    assert len(set(map(compared, others))) == len(others)


@pytest.mark.parametrize("value", [object(), defaultdict(lambda: 1), [open]])
def test_what_cannot_be_saved_is_named(value: object) -> None:
    with pytest.raises(PayloadError, match="attribute `bad`"):
        state.save({"good": 1, "bad": value})


def test_slots_and_deleted_attributes() -> None:
    class_, job = Class(lambda: Job("a")), Job("b", [1])
    assert class_.restore(class_.save(job)) == job
    del job.name
    assert not hasattr(class_.restore(class_.save(job)), "name")


async def _waits(self: object) -> None:
    pass


@pytest.mark.parametrize(
    ("class_", "message"),
    [
        (Job("a"), "pass a class"),
        (Job, "missing a required argument"),
        (dict, "is a container"),
        (type("C", (), {"items": []}), "belongs to the class"),
        (type("C", (), {"wait": _waits}), "is async"),
        (type("C", (), {"size": cached_property(len)}), "would change one replica"),
        (lambda: Job("a", [object()]), "`after` cannot be saved"),
        (version(1, previous=object)(type("C", (), {})), "needs a higher version"),
    ],
)
def test_classes_that_cannot_be_replicated(class_: Any, message: str) -> None:
    with pytest.raises(ClassError, match=message):
        versions(class_)


@pytest.mark.parametrize(
    "error", [KeyError("k"), FileNotFoundError(2, "gone"), UnicodeDecodeError("a", b"x", 0, 1, "r")]
)
def test_exceptions_keep_their_class_and_text(error: Exception) -> None:
    with pytest.raises(type(error)) as found:
        outcome(raised(error))
    assert str(found.value) == str(error)


def test_an_exception_of_an_unknown_class() -> None:
    with pytest.raises(RemoteError, match=r"builtins\.OurError: k"):
        outcome(raised(KeyError("k")).replace(b"KeyError", b"OurError"))


def test_a_contradicted_replica_needs_a_majority() -> None:
    time, voters = [0.0], ("s1", "s2", "s3")
    audit = Audit("s1", lambda: time[0])
    audit.add("s1", 5, {"n": (b"1", True), "added": (b"0", True)})
    audit.add("s2", 5, {"n": (b"2", True)})
    audit.add("learner", 5, {"n": (b"1", True)})
    assert audit.verdict(voters) is None
    time[0] += GRACE
    assert "from s2 in `n`," in str(audit.verdict(voters))
    audit.add("s3", 5, {"n": (b"1", True)})
    assert audit.verdict(voters) is None
    audit.add("s3", 5, {"n": (b"1", True), "lazy": (b"0", False)})
    assert "from s2, s3 in `lazy`, `n`" in str(audit.verdict(voters))
