"""Messages survive the wire, and nothing that its type does not allow gets in."""

from random import Random
from typing import Any

import msgspec
import pytest
from accordant_runtime.contract import Message, Module
from accordant_runtime.large_values import LARGE
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.types import IntShape, MapShape, OpaqueShape, OptionShape, Types
from accordant_runtime.wire.fragments import Large
from accordant_runtime.wire.frames import FIRST_MESSAGE, FrameError, FrameReader
from accordant_runtime.wire.messages import Checker, MessageCodec
from accordant_runtime.wire.value_count import MOST_VALUES
from accordant_runtime.wire.values import UnfitError, from_wire
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.host.modules import MODULES, PATHS, generated

NODES = ("a1", "a2", "p1", "s1")
ENCODE = msgspec.msgpack.Encoder().encode


def unframe(data: bytes | Large) -> tuple[int, bytes]:
    assert isinstance(data, bytes)
    ((kind, body),) = FrameReader().feed(data)
    return kind, body


def decode(codec: MessageCodec, data: bytes | Large) -> Message:
    return codec.decode(*unframe(data))


@pytest.mark.parametrize("module", MODULES, ids=PATHS)
def test_every_message_survives(module: Module) -> None:
    codec, types, random = MessageCodec(module, NODES), Types(module), Random(1)
    for class_ in module.MESSAGES.values():
        draw = drawer(types.of_class(class_), dict.fromkeys(module.ROLES, NODES), Pool())
        for _ in range(50):
            message = draw(random)
            if owners_fit(message):
                assert decode(codec, codec.encode(message)) == message


def owners_fit(value: Any) -> bool:
    """Whether all ordered values in `value` that have an owner have a number, too."""
    if isinstance(value, frozenset):
        return all(map(owners_fit, value))
    if isinstance(value, tuple):
        if hasattr(value, "owner"):
            return bool(value[0])
        return all(map(owners_fit, value))
    fields = getattr(value, "__dataclass_fields__", {})
    return all(owners_fit(getattr(value, name)) for name in fields)


OPAQUE = st.recursive(
    st.one_of(
        st.text(max_size=5),
        st.binary(max_size=5),
        st.booleans(),
        st.integers(-(2**63), 2**64 - 1),
        st.floats(allow_nan=False, allow_infinity=False),
    ),
    lambda inner: st.lists(inner, max_size=3).map(tuple),
    max_leaves=6,
)


@pytest.mark.ci
@given(OPAQUE)
def test_opaque_values_survive_with_their_types(value: object) -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    for message in (
        paxos.Accept(paxos.Ballot(1, "p1"), value),
        paxos.Promise(paxos.Ballot(1, "p1"), (paxos.Ballot(0, ""), value)),
    ):
        assert repr(decode(codec, codec.encode(message))) == repr(message)


@pytest.mark.parametrize(
    ("name", "fields"),
    [
        ("Prepare", []),
        ("Prepare", [[1, "p1"], 2]),
        ("Prepare", {"ballot": [1, "p1"]}),
        ("Prepare", [[1, "stranger"]]),
        ("Prepare", [[1, ""]]),
        ("Prepare", [[0, "p1"]]),
        ("Prepare", [[-1, "p1"]]),
        ("Prepare", [[True, "p1"]]),
        ("Prepare", [[1.0, "p1"]]),
        ("Prepare", [["1", "p1"]]),
        ("Prepare", [[1]]),
        ("Prepare", [None]),
        ("Accept", [[1, "p1"], None]),
        ("Accept", [[1, "p1"], {"a": 1}]),
        ("Accept", [[1, "p1"], [1, [{}]]]),
        ("Accept", [[1, "p1"], float("nan")]),
        ("Accept", [[1, "p1"], msgspec.msgpack.Ext(5, b"x")]),
        ("Accept", [[1, "p1"], [[[1]] * 2, None]]),
        ("Promise", [[1, "p1"], [[1, "p1"]]]),
        ("Promise", [[1, "p1"], 7]),
    ],
)
def test_what_the_type_does_not_allow_is_refused(name: str, fields: Any) -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    kind = FIRST_MESSAGE + list(paxos.MESSAGES).index(name)
    with pytest.raises(FrameError, match="malformed frame"):
        codec.decode(kind, ENCODE(fields))


def test_deep_nesting_is_refused() -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    body = b"\x92" + ENCODE([1, "p1"]) + b"\x91" * 100_000 + b"\x01"
    with pytest.raises(FrameError, match="malformed frame"):
        codec.decode(FIRST_MESSAGE + 2, body)
    body = b"\x92" + ENCODE([1, "p1"]) + b"\x91" * 40 + b"\x01"
    with pytest.raises(FrameError, match="nested deeper than 32"):
        codec.decode(FIRST_MESSAGE + 2, body)


@pytest.mark.slow
def test_too_many_values_are_refused_before_they_are_made() -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    kind = FIRST_MESSAGE + list(paxos.MESSAGES).index("Accept")
    before = b"\x92" + ENCODE([1, "p1"])  # four values, with the array
    most = MOST_VALUES - 5
    allowed = before + b"\xdd" + most.to_bytes(4, "big") + b"\x90" * most
    assert codec.decode(kind, allowed).value == ((),) * most  # type: ignore[attr-defined]
    for body in (
        before + b"\xdd" + (most + 1).to_bytes(4, "big") + b"\x90" * (most + 1),
        before + b"\xdd" + (2**31).to_bytes(4, "big") + b"\x90" * 20_000_000,
        before + b"\x91" * 2_000_000,
    ):
        with pytest.raises(FrameError, match=f"kind {kind} with more than {MOST_VALUES} values"):
            codec.decode(kind, body)


@pytest.mark.ci
def test_what_others_would_refuse_for_its_many_values_is_not_sent() -> None:
    paxos = generated("paxos")
    codec, check = MessageCodec(paxos, NODES), checker(paxos, "Propose")
    most = MOST_VALUES - 5
    large = codec.encode(paxos.Accept(paxos.Ballot(1, "p1"), ((),) * most))
    assert isinstance(large, Large)
    assert codec.decode(large.kind, b"".join(large.parts))
    with pytest.raises(FrameError, match=f"Accept of more than {MOST_VALUES} values"):
        codec.encode(paxos.Accept(paxos.Ballot(1, "p1"), ((),) * (most + 1)))
    own = MOST_VALUES // 2 - 2
    assert check.size(paxos.Propose((1,) * own), 10**6)
    with pytest.raises(UnfitError, match=f"more than {MOST_VALUES // 2} values"):
        check.size(paxos.Propose((1,) * (own + 1)), 10**6)


def test_a_refusal_does_not_quote_all_that_came() -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    for fields in ([[1, "x" * 10**6], 1], [[1, "p1"], {"x" * 10**6: 1}]):
        with pytest.raises(FrameError) as caught:
            codec.decode(FIRST_MESSAGE + list(paxos.MESSAGES).index("Accept"), ENCODE(fields))
        assert len(str(caught.value)) < 400


@pytest.mark.ci
@given(st.integers(0, 70), st.binary(max_size=60))
@settings(max_examples=300)
def test_random_bodies_are_messages_or_refused(kind: int, body: bytes) -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES)
    try:
        message = codec.decode(kind, body)
    except FrameError:
        return
    assert decode(codec, codec.encode(message)) == message


def test_too_large_a_message_is_not_encoded() -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES, message_limit=100)
    codec.encode(paxos.Accept(paxos.Ballot(1, "p1"), b"x" * 80))
    with pytest.raises(FrameError, match="the limit is 100"):
        codec.encode(paxos.Accept(paxos.Ballot(1, "p1"), b"x" * 100))


def test_what_is_larger_than_a_frame_is_to_be_cut() -> None:
    paxos = generated("paxos")
    codec = MessageCodec(paxos, NODES, frame_limit=100, message_limit=200)
    message = paxos.Accept(paxos.Ballot(1, "p1"), b"x" * 120)
    large = codec.encode(message)
    assert isinstance(large, Large)
    assert large.message is message
    assert codec.decode(large.kind, bytearray(b"".join(large.parts))) == message
    overhead = large.size - 120
    fits = paxos.Accept(paxos.Ballot(1, "p1"), b"x" * (98 - overhead))
    assert len(unframe(codec.encode(fits))[1]) == 98
    with pytest.raises(FrameError, match="a message Accept of 210 bytes; the limit is 200"):
        codec.encode(paxos.Accept(paxos.Ballot(1, "p1"), b"x" * (210 - overhead)))


def test_large_bytes_are_sent_as_they_are() -> None:
    raft = generated("raft")
    codec, state = MessageCodec(raft, NODES), bytes(LARGE)
    for message in (
        raft.Install(raft.Term(1), 7, raft.Term(1), state),
        raft.AppendEntries(raft.Term(1), 6, raft.Term(1), 7, raft.Term(1), {7: state}, 5),
    ):
        large = codec.encode(message)
        assert isinstance(large, Large)
        assert any(part is state for part in large.parts)
        assert large.size < LARGE + 50
        assert codec.decode(large.kind, b"".join(large.parts)) == message


def checker(module: Module, request: str) -> Checker:
    return Checker(Types(module).of_class(module.REQUESTS[request]), NODES)


@pytest.mark.parametrize(
    ("value", "problem"),
    [
        (None, "not a valid opaque value"),
        ([1], "would change when encoded"),
        (2**64, "64"),
        ("\ud800", "surrogates"),
        (float("nan"), "not a valid opaque value"),
        (float("inf"), "not a valid opaque value"),
        (object(), "unsupported"),
        (b"x" * 200, "the limit is 100"),
        (("a", (None,)), "not a valid opaque value"),
    ],
)
def test_requests_with_unfit_values_are_told_apart(value: object, problem: str) -> None:
    paxos = generated("paxos")
    with pytest.raises(UnfitError, match=problem):
        checker(paxos, "Propose").size(paxos.Propose(value), 100)


def test_a_fit_request_has_no_problem_and_another_class_has() -> None:
    paxos = generated("paxos")
    check = checker(paxos, "Propose")
    assert check.size(paxos.Propose(("tea", 2, b"x", True, 1.5)), 100) == 20
    with pytest.raises(UnfitError, match="a record with the field `value`, got `Prepare`"):
        check.size(paxos.Prepare(paxos.BALLOT_ZERO), 100)
    with pytest.raises(UnfitError, match="a record with the field `value`, got `int`"):
        check.size(100, 100)


def test_large_bytes_count_and_the_rest_is_checked_as_well() -> None:
    raft = generated("raft")
    check = checker(raft, "Keep")
    state = bytes(LARGE)
    assert check.size(raft.Keep(1, state), 2 * LARGE) in range(LARGE, LARGE + 10)
    with pytest.raises(UnfitError, match=f"the limit is {LARGE}"):
        check.size(raft.Keep(1, state), LARGE)
    with pytest.raises(UnfitError, match=">= 0"):
        check.size(raft.Keep(-1, state), 2 * LARGE)


def test_a_request_for_a_node_that_is_none_is_told() -> None:
    shards = generated("shard_transfer")
    check = checker(shards, "Move")
    assert check.size(shards.Move("k", "s1"), 100)
    with pytest.raises(UnfitError, match="s9"):
        check.size(shards.Move("k", "s9"), 100)


def test_answers_are_checked_by_their_type() -> None:
    commit = generated("two_phase_commit")
    check = Checker(Types(commit).of(commit.ANSWERS["can_commit"]), NODES)
    assert check.size(True, 100) == 1
    with pytest.raises(UnfitError, match="bool"):
        check.size(1, 100)


def test_a_decoded_map_is_checked_and_has_no_default_entries() -> None:
    convert = from_wire(MapShape(IntShape(), OptionShape(OpaqueShape("Command")), frozen=True))
    assert convert is not None
    found = convert(((1, b"a"), (2, None), (3, [0, "b"]), (4, 0)))
    assert found == {1: b"a", 3: (0, "b"), 4: 0}
    assert hash(found) == hash(convert(((4, 0), (3, [0, "b"]), (1, b"a"))))
    with pytest.raises(UnfitError, match="repeated key"):
        convert(((1, None), (1, b"a")))
    with pytest.raises(UnfitError, match="not a valid opaque value"):
        convert(((1, {}),))
