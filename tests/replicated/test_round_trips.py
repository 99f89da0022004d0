"""A restored object graph behaves like the original, or the graph is refused."""

import datetime as dt
import enum
import re
import threading
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field, make_dataclass
from functools import cached_property
from pathlib import PurePosixPath
from random import Random
from types import SimpleNamespace
from typing import Any, NamedTuple
from zoneinfo import ZoneInfo

import msgspec
import pytest
from accordant_runtime import payloads
from accordant_runtime.payloads import PayloadError, Record
from accordant_runtime.replicated.classes import Class
from accordant_runtime.replicated.divergence.state_watch import survey
from accordant_runtime.replicated.user_objects import encoding as state
from accordant_runtime.replicated.user_objects import shapes
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st


@dataclass
class Job:
    content: Any
    done = False

    def __post_init__(self) -> None:
        self.wrapped = [self.content]

    @cached_property
    def size(self) -> int:
        return len(self.wrapped)


@dataclass(frozen=True, slots=True)
class Key:
    content: Any


class Price(msgspec.Struct, frozen=True, dict=True):
    content: Any

    def __post_init__(self) -> None:
        msgspec.structs.force_setattr(self, "content", (self.content, 100))


class Untracked(msgspec.Struct, gc=False, kw_only=True):
    content: Any


class Pair(NamedTuple):
    left: Any
    right: Any = None


class Doubled(Pair):
    def __new__(cls, left: Any, right: Any = None) -> Doubled:
        return tuple.__new__(cls, ([left, left], right))


class Plain:
    def __init__(self, content: Any) -> None:
        self.content = content


class Guarded(Plain):
    __slots__ = ("__hidden", "unset")

    def __init__(self, content: Any) -> None:
        object.__setattr__(self, "_Guarded__hidden", content)

    def __setattr__(self, name: str, value: object) -> None:
        raise AttributeError(name)


class Color(enum.Enum):
    RED = enum.auto()
    BLUE = object()


class Mode(enum.IntFlag):
    READ = 1
    WRITE = 2


ZONES = st.sampled_from(
    [None, dt.UTC, dt.timezone(dt.timedelta(hours=2), "X"), ZoneInfo("Europe/Berlin")]
)
SCALARS = st.one_of(
    st.none() | st.booleans() | st.integers() | st.binary(max_size=3),
    st.integers(2**64, 2**70) | st.floats(allow_nan=False) | st.complex_numbers(allow_nan=False),
    st.text(st.characters(), max_size=3) | st.just("\ud800"),
    st.decimals(allow_nan=False) | st.fractions() | st.uuids() | st.timedeltas() | st.dates(),
    st.datetimes(dt.datetime(2020, 1, 1), dt.datetime(2030, 1, 1), timezones=ZONES),
    st.times(timezones=ZONES),
    st.sampled_from([*Color, Mode(3), Mode(8), range(1, 9, 2), PurePosixPath("a/b"), Job, int]),
)
KEYS = st.recursive(
    SCALARS,
    lambda keys: st.one_of(
        st.tuples(keys), st.frozensets(keys, max_size=2), keys.map(Key), keys.map(Price)
    ),
    max_leaves=3,
)
WRAPPERS: list[Callable[[Any, Any, Any], Any]] = [
    lambda key, a, b: [a, b],
    lambda key, a, b: (a, b),
    lambda key, a, b: {"z": b, key: a},
    lambda key, a, b: {key},
    lambda key, a, b: deque([a, b], maxlen=2),
    lambda key, a, b: defaultdict(list, {key: a}),
    lambda key, a, b: defaultdict(Counter),
    lambda key, a, b: Counter([key, key]),
    lambda key, a, b: OrderedDict([(key, a), (0, b)]),
    lambda key, a, b: SimpleNamespace(b=b, a=a),
    lambda key, a, b: bytearray(b"x"),
    lambda key, a, b: Random(1),
    lambda key, a, b: Untracked(content=a),
    lambda key, a, b: {Plain(a): b},
    *(lambda key, a, b, kind=kind: kind(a) for kind in (Job, Key, Price, Doubled, Plain, Guarded)),
]


@st.composite
def graphs(draw: st.DrawFn) -> dict[str, Any]:
    """Attributes whose values share parts and have cycles."""
    pool = [draw(KEYS), draw(st.just(float("nan")) | st.just(-0.0))]
    some = st.integers(0, 99).map(lambda number: pool[number % len(pool)])
    for wrap in draw(st.lists(st.sampled_from(WRAPPERS), min_size=1, max_size=8)):
        pool.append(wrap(draw(KEYS), draw(some), draw(some)))
    for value in pool:
        if isinstance(value, list | deque):
            value.append(draw(some))
        elif isinstance(value, Job) and value.size:
            value.done = draw(some)
    return {"last": pool[-1], "b": draw(some), "all": pool}


def exercise(value: Any, seen: dict[int, Any]) -> object:
    """Use and change a graph as a method might, and return all that can be observed."""
    kind = type(value)

    def each(parts: Any) -> list[object]:
        return [exercise(part, seen) for part in list(parts)]

    if isinstance(value, dt.datetime):
        later = value + dt.timedelta(days=180)
        return repr(value), later.isoformat(), later.tzname()
    if isinstance(value, tuple):
        return kind, each(value)
    if isinstance(value, set | frozenset):
        assert all(element in value for element in value)
        return kind, sorted(repr(exercise(element, {})) for element in value)
    if isinstance(value, type | enum.Enum):
        return id(value) if isinstance(value, type | Color) else repr(value)
    own = kind.__module__ == __name__ or kind is SimpleNamespace
    if not own and not isinstance(value, list | deque | dict | bytearray | Random):
        return kind, repr(value)
    if id(value) in seen:
        return "again", list(seen).index(id(value))
    seen[id(value)] = value
    if isinstance(value, Random):
        return value.random(), value.gauss()
    if isinstance(value, list | deque | bytearray):
        value.append(7)
        return kind, each(value)
    if isinstance(value, dict):
        assert all(key in value for key in value)
        missing = value["missing"] if isinstance(value, defaultdict | Counter) else None
        return kind, each([missing, *value, *value.values()])
    names = [*getattr(value, "__dict__", ()), "content", "done", "unset", "_Guarded__hidden"]
    return kind, names, each(getattr(value, name, "none") for name in names)


@pytest.mark.regression
@pytest.mark.ci
@settings(max_examples=60, deadline=None, suppress_health_check=list(HealthCheck))
@given(graphs())
def test_a_restored_graph_behaves_like_the_original(graph: dict[str, Any]) -> None:
    restored, sent = state.restore(state.save(graph)), state.loads(state.dumps(graph))
    assert state.save(restored, comparing=True) == state.save(graph, comparing=True)
    assert survey(graph.values()).refused == 0
    assert exercise(restored, {}) == exercise(sent, {}) == exercise(graph, {})


class Table(dict[str, int]):
    pass


class Connection:
    def __del__(self) -> None:
        pass


class Zone(dt.tzinfo):
    def utcoffset(self, _: object) -> dt.timedelta:
        return dt.timedelta(hours=1)

    dst = tzname = None  # type: ignore[assignment]


REFUSED = [
    *(object(), lambda: 0, print, Plain(0).__init__, iter([]), {0: 0}.keys(), re.compile("a")),  # type: ignore[misc]
    *(threading.Lock(), threading.Event(), ValueError(), Table(), Connection(), re, Connection),
    *(defaultdict(lambda: 0), dt.datetime(2026, 1, 1, tzinfo=Zone())),
]


@pytest.mark.parametrize("bad", REFUSED, ids=lambda value: type(value).__name__)
def test_the_survey_finds_what_the_encoding_refuses(bad: object) -> None:
    for wrap in WRAPPERS:
        graph = {"good": [1], "bad": wrap("k", [bad], 0)}
        if "bad" not in repr(exercise(wrap("k", "bad", 0), {})):
            continue  # it does not keep that argument
        with pytest.raises(PayloadError, match="attribute `bad`"):
            state.save(graph)
        assert survey(graph.values()).refused


@pytest.mark.regression
@pytest.mark.ci
def test_a_long_chain_and_a_reference_to_the_object_itself() -> None:
    class_, owner = Class(lambda: Plain(None)), Plain(None)
    for _ in range(5000):
        owner.content = Key([owner.content, owner])
    restored = class_.restore(class_.save(owner), {})
    assert class_.save(restored, comparing=True) == class_.save(owner, comparing=True)
    link, length = restored.content, 0
    while link is not None:
        assert link.content[1] is restored
        link, length = link.content[0], length + 1
    assert length == 5000


NOBODY = Plain(None)


def test_a_constant_that_compares_by_identity_is_refused() -> None:
    class Seats:
        def free(self) -> None:
            self.guest = NOBODY

    (seats := Seats()).free()
    with pytest.raises(PayloadError, match="would not be equal"):
        Class(Seats).save(seats)
    assert survey([NOBODY], seats).refused


def test_accidents_do_not_count_in_a_comparison_and_details_do() -> None:
    def compared(value: object) -> bytes:
        return state.save({"a": value}, comparing=True)["a"]

    key, job, done, nodes = Key(1), Job(1), Job(1), [Plain(n % 2) for n in range(20)]
    others, done.done = [Plain(n % 2) for n in range(20)], True
    assert compared([key, key]) == compared([Key(1), Key(1)])
    assert compared([set(nodes), nodes]) == compared([set(others), others])
    assert (job.size, compared(job)) == (1, compared(Job(1)))
    berlin = dt.datetime(2026, 1, 1, tzinfo=ZoneInfo("Europe/Berlin"))
    different = [job, job], [job, Job(1)], job, done, berlin, berlin.astimezone(ZoneInfo("CET"))
    assert len(set(map(compared, different))) == len(different)


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        (["a", ("b", list, field(default_factory=list))], {"a": 1, "b": []}),
        (["a", "b"], "new `Changing.b` has no constant default"),
        ([("b", int, 0)], "no longer has the stored `a`"),
    ],
)
def test_a_changed_class_takes_its_values_or_is_refused(fields: Any, expected: Any) -> None:
    saved = state.save({"x": make_dataclass("Changing", ["a"])(1)})
    shapes.describe(make_dataclass("Changing", fields))
    if isinstance(expected, str):
        with pytest.raises(PayloadError, match=expected):
            state.restore(saved)
    else:
        assert vars(state.restore(saved)["x"]) == expected


def test_a_missing_class_is_a_record_in_arguments_and_an_error_in_state() -> None:
    data = state.dumps([Plain(1), Color.RED]).replace(b"Plain", b"Plane").replace(b"Col", b"Dol")
    plane, red = state.loads(data)
    assert (type(plane), plane.content, red.value) == (Record, 1, "RED")
    with pytest.raises(PayloadError, match=r"no imported class is called `(Plane|Dolor)`"):
        state.restore({"a": data})


def test_payloads_run_no_constructor_again() -> None:
    for value in (Price(1), Doubled(1), Untracked(content=[Price(2)])):
        assert repr(payloads.decode(payloads.encode(value))) == repr(value)
