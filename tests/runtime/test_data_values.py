"""Lists, nested values and unions as JSON, on the wire, on disk and in simulated runs."""

import json
import os
import subprocess
import sys
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest
from accordant.testing.campaign import Plan, reproduce, run_campaign
from accordant.testing.state_machine import values
from accordant_runtime.cluster.faults.disk import written
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.clients.requests import Requests
from accordant_runtime.host.config import decode_constants
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.step import Request
from accordant_runtime.storage.store import LOG, Identity, SqliteStore
from accordant_runtime.storage.values import ValueCodec
from accordant_runtime.types import Types
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FIRST_MESSAGE, FrameError
from accordant_runtime.wire.messages import MessageCodec
from accordant_runtime.wire.value_count import MOST_LIST_VALUES
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.compiling import ROOT
from tests.runtime.building import module_of, module_path

DATA = ROOT / "tests/emit/specs/data.accord"
NESTING = ROOT / "tests/emit/specs/nesting.accord"
ROLES, MEMBERS = {"a": "Node", "b": "Node"}, {"Node": ["a", "b"]}


@pytest.fixture(scope="module")
def m() -> Any:
    return module_of(DATA)


@pytest.fixture(scope="module")
def nesting() -> Any:
    return module_of(NESTING)


@pytest.mark.slow
def test_random_requests_survive_every_encoding(m: Any, nesting: Any) -> None:
    for module in m, nesting:
        codec, stored, requests = Codec(module), ValueCodec(module), Requests(module, ROLES)
        random = Random(0)
        for class_ in module.REQUESTS.values():
            shape = codec.types.of_class(class_)
            draw = drawer(shape, MEMBERS, Pool())
            for request in (draw(random) for _ in range(30)):
                data = json.loads(json.dumps(codec.encode_message(request)))
                fields = tuple(getattr(request, name) for name in shape.names)
                assert {codec.decode_message(module.REQUESTS, data)} == {request}
                assert {requests.normalize(request)[0]} == {request}
                assert {stored.decode(stored.encode(fields))} == {fields}


@pytest.mark.ci
@settings(max_examples=30, deadline=None)
@given(st.data())
def test_messages_survive_the_wire(m: Any, data: st.DataObject) -> None:
    message = data.draw(values(Types(m).of_class(m.State), MEMBERS))
    frame = MessageCodec(m, ROLES).encode(message)
    assert isinstance(frame, bytes)
    assert MessageCodec(m, ROLES).decode(FIRST_MESSAGE, frame[6:]) == message


@pytest.mark.slow
def test_encodings_do_not_depend_on_the_order_of_insertion(m: Any) -> None:
    one, other = m.Shelf({"a": 1, "b": 2}, []), m.Shelf({"b": 2, "c": 0, "a": 1}, [])
    assert Codec(m).encode(one) == Codec(m).encode(other) == [[["a", 1], ["b", 2]], []]
    assert ValueCodec(m).encode(one) == ValueCodec(m).encode(other)


def test_short_forms_of_input(m: Any) -> None:
    def decoded(name: str, *fields: object) -> object:
        return Codec(m).decode_message(m.REQUESTS, {name: list(fields)})

    assert decoded("Apply", "Noop") == decoded("Apply", {"Noop": []}) == m.Apply(m.Noop())
    assert decoded("Load", {}, {"k": {"-3": True}}, []) == m.Load({}, {"k": {-3: True}}, {})
    for wrong in "Put", {"Pat": ["k", 1]}, ["k", 1], {"Put": ["k"]}, {"Noop": [], "Get": ["k"]}:
        with pytest.raises(CodecError, match=r"cases are: Put, Get|has 2 fields"):
            decoded("Apply", wrong)
    with pytest.raises(CodecError, match="nested deeper"):
        decoded("Reset", json.loads("[" * 500 + "]" * 500))


@pytest.mark.slow
def test_constants_from_a_file(nesting: Any) -> None:
    data = {"table": [["A", [1, 1]]], "first": {"Leaf": ["v"]}, "limits": [[2], [3]]}
    assert decode_constants(nesting, ROLES, "a", data) == {
        "table": {nesting.Kind.A: (1, 1)},
        "first": nesting.Leaf("v"),
        "limits": ((2,), frozenset({3})),
    }


@pytest.mark.parametrize(
    "fields",
    [
        [[], [["a", 1], ["a", 2]], [], None],
        [[], [["stranger", 1]], [], None],
        [[], {"a": 1}, [], None],
        [[], [], [], [5]],
        [[], [], [], [0, "k"]],
        [[], [], [], [4, "extra"]],
        [[], [], [], [1, None]],
        [[], [], [], [1, json.loads("[" * 40 + "]" * 40)]],
        [[[1, [], None], "entry"], [], [], None],
    ],
)
def test_a_malformed_message_is_refused(m: Any, fields: list[object]) -> None:
    with pytest.raises(FrameError, match="malformed"):
        MessageCodec(m, ROLES).decode(FIRST_MESSAGE, msgspec.msgpack.encode(fields))


@pytest.mark.slow
def test_a_default_entry_from_a_peer_is_dropped(m: Any) -> None:
    body = msgspec.msgpack.encode([[], [["a", 0]], [["k", []]], [4]])
    assert MessageCodec(m, ROLES).decode(FIRST_MESSAGE, body) == m.State([], {}, {}, m.Noop())


@pytest.mark.slow
def test_limits(m: Any) -> None:
    codec, entry = MessageCodec(m, ROLES), m.Entry(1, set(), None)
    assert isinstance(codec.encode(m.State([entry] * 100_000, {}, {}, None)), Large)
    body = msgspec.msgpack.encode([[], [], [], [3, [1] * MOST_LIST_VALUES]])
    with pytest.raises(FrameError, match=f"more than {MOST_LIST_VALUES} values"):
        codec.decode(FIRST_MESSAGE, body)
    for wrong in (
        m.Apply(m.Batch([1] * 200_000)),
        m.Apply(entry),
        m.Append([1]),
        m.Merge({"a": "1"}),
    ):
        with pytest.raises(RequestError):
            Requests(m, ROLES).normalize(wrong)


@pytest.mark.slow
def test_a_long_durable_list_writes_only_its_changes(tmp_path: Path) -> None:
    m: Any = module_of(ROOT / "tests/runtime/journal.accord")
    identity, cluster = Identity("Journal", m.SPEC_SHA256, "a", "Node", "{}"), m.Cluster(("a",))
    store, node = SqliteStore(tmp_path, m, identity), m.Node("a", cluster)
    store.commit(node.request(m.Extend(list(range(100_000))))[0].writes)
    store.close()
    store = SqliteStore(tmp_path, m, identity)
    node = m.Node("a", cluster, store.load())
    for request in m.Extend([-1]), m.Keep(0, 99_990), m.Keep(10, 10**6), m.Extend([-2]):
        before = written(tmp_path / LOG)
        store.commit(node.request(request)[0].writes)
        assert 0 < written(tmp_path / LOG) - before < 50_000  # a few pages, of 4 MB
    store.close()
    store = SqliteStore(tmp_path, m, identity)
    assert m.Node("a", cluster, store.load()).log == (*range(10, 99_990), -2)
    store.close()


@pytest.mark.ci
def test_an_index_out_of_range_is_a_failed_assertion_and_lists_shrink(tmp_path: Path) -> None:
    spec = tmp_path / "third.accord"
    spec.write_text(
        "protocol Third\nrequest Add(xs: list bool)\noutput Got(x: bool)\nrole Node:\n"
        "    on request Add(xs) when xs != []: output Got(xs[len(xs) + 2])\n"
    )
    plan = Plan(str(module_path(spec)), {"Node": 1}, seeds=5, jobs=1)
    found = run_campaign(plan).first
    assert found is not None
    assert (found.violation.kind, found.violation.name) == ("assertion", "Node.on_request_add")
    assert found.violation.detail.startswith("an index is out of range in line")
    for seed in range(5):
        reproduced = reproduce(plan, seed)
        assert reproduced is not None
        (step,) = reproduced.shrunk.schedule.steps
        assert isinstance(step, Request)
        assert len(step.request.xs) == 1  # type: ignore[attr-defined]


@pytest.mark.slow
def test_a_run_is_the_same_for_every_hash_seed() -> None:
    program = (
        "import sys; import accordant_runtime as r\n"
        "from accordant_runtime.codec import Codec\n"
        "m = r.load_module(sys.argv[1]); codec = Codec(m)\n"
        "run = r.simulate(m, r.make_cluster(m, {'Node': 2}), 1, steps=600, record=True)\n"
        "print(r.dump_schedule(m, run.schedule))\n"
        "for taken in r.replay_schedule(m, run.schedule).records:\n"
        "    print([codec.encode_effect(effect) for effect in taken.effects or ()])\n"
    )
    command = [sys.executable, "-c", program, str(module_path(DATA))]
    one, other = (
        subprocess.check_output(command, env={**os.environ, "PYTHONHASHSEED": seed})
        for seed in "12"
    )
    assert one == other
    assert all(name in one for name in (b"Chosen", b"State", b"persist"))
