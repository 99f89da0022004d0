"""The type `int` has the same values in JSON, on the wire, on disk and in a running cluster."""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import msgspec
import pytest
from accordant.testing.state_machine import values
from accordant_runtime.codec import Codec, CodecError
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.clients.requests import Answers, Requests
from accordant_runtime.host.config import ConfigError, decode_constants, read_constants
from accordant_runtime.integers import DECIMAL_BITS, INPUT_BITS, MESSAGE_BITS, show, to_bytes
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.storage.values import ValueCodec
from accordant_runtime.types import IntegerShape, Types
from accordant_runtime.wire.frames import FIRST_MESSAGE, KIND_SIZE, FrameError
from accordant_runtime.wire.messages import MessageCodec
from hypothesis import find, given
from hypothesis import strategies as st

from tests.runtime.building import PAXOS, module_of

SPEC = Path(__file__).parent / "integers.accord"
M: Any = module_of(SPEC)
NODES = {"n1": "Node", "n2": "Node"}
CODEC, WIRE, DISK = Codec(M), MessageCodec(M, NODES), ValueCodec(M)
HUGE = 10**5000


def integers(bits: int) -> st.SearchStrategy[int]:
    """Integers of at most `bits`, mostly next to a size at which an encoding changes."""
    sizes = [size for size in (7, 8, 53, 63, 64, 71, 72, DECIMAL_BITS, bits) if size <= bits]
    edges = [s * (2**size + d) for size in sizes for s in (1, -1) for d in (-1, 0, 1)]
    return st.integers() | st.sampled_from([n for n in edges if n.bit_length() <= bits])


def keys(number: int) -> Any:
    return M.Keys(frozenset({number, -number}), M.Range(-number, number), number)


@pytest.fixture
def fewest_digits() -> Iterator[None]:
    before = sys.get_int_max_str_digits()
    sys.set_int_max_str_digits(640)
    yield
    sys.set_int_max_str_digits(before)


@pytest.mark.slow
def test_the_table_tells_integers_from_counters() -> None:
    assert isinstance(Types(M).answers()["price"], IntegerShape)
    assert Types(M).has_integers()
    assert not Types(module_of(PAXOS)).has_integers()


@pytest.mark.ci
@given(integers(MESSAGE_BITS))
def test_round_trips(number: int) -> None:
    message = keys(number)
    text = json.dumps(CODEC.encode_message(message))
    assert CODEC.decode_message(M.MESSAGES, json.loads(text)) == message
    frame = WIRE.encode(message)
    assert isinstance(frame, bytes)
    assert WIRE.decode(FIRST_MESSAGE, frame[4 + KIND_SIZE :]) == message
    stored = (message.keys, message.range, number)
    assert DISK.decode(DISK.encode(stored)) == stored


@pytest.mark.usefixtures("fewest_digits")
@pytest.mark.parametrize("bits", [DECIMAL_BITS, DECIMAL_BITS + 1, 100_000])
def test_json_and_storage_have_no_limit(bits: int) -> None:
    message = keys(2**bits - 1)
    text = json.dumps(CODEC.encode_message(message))
    assert CODEC.decode_message(M.MESSAGES, json.loads(text)) == message
    assert DISK.decode(DISK.encode(message.keys)) == message.keys


def test_the_formats() -> None:
    assert CODEC.encode((-5, 2**64, -(2**2048))) == [-5, 2**64, {"hex": "-1" + "0" * 512}]
    assert DISK.encode(-5) == b"\xfb"
    assert DISK.encode(2**64) == bytes.fromhex("c7 09 05 01") + bytes(8)
    frame = WIRE.encode(M.Keys(frozenset({-5}), None, 2**64))
    assert isinstance(frame, bytes)
    assert frame.endswith(bytes.fromhex("93 91 fb c0 c4 09 01") + bytes(8))


@pytest.mark.parametrize("data", [True, 1.0, "1", None, [1], {"hex": "0x1"}, {"hex": 1}, {}])
def test_json_that_is_no_integer(data: object) -> None:
    with pytest.raises(CodecError, match="should be an integer"):
        CODEC.decode(IntegerShape(), data)


@pytest.mark.parametrize("value", [True, 1.0, "1", b"\x01", None, (1,)])
def test_requests_and_answers_that_are_no_integers(value: object) -> None:
    with pytest.raises(RequestError, match="expected an integer"):
        Requests(M, NODES).normalize(M.Add(1, value))
    with pytest.raises(RequestError, match="expected an integer"):
        Answers(M, NODES).check("price", value)


@pytest.mark.parametrize("sign", [1, -1])
def test_the_limit_on_inputs(sign: int) -> None:
    largest, beyond = sign * (2**INPUT_BITS - 1), sign * 2**INPUT_BITS
    assert Requests(M, NODES).normalize(M.Add(0, largest))[0] == M.Add(0, largest)
    for number in beyond, sign * HUGE:
        with pytest.raises(RequestError, match="bits; the limit is 4096"):
            Requests(M, NODES).normalize(M.Add(0, number))
        with pytest.raises(RequestError, match="bits; the limit is 4096"):
            Answers(M, NODES).check("price", number)
        with pytest.raises(ConfigError, match=r"`floor`.*the limit is 4096"):
            decode_constants(M, NODES, "n1", {"floor": CODEC.encode(number), "fees": []})


@pytest.mark.parametrize("level", [True, 1.0, "1", None, to_bytes(2**MESSAGE_BITS)], ids=type)
def test_a_peer_sends_what_is_no_integer_or_too_large(level: object) -> None:
    with pytest.raises(FrameError, match="malformed"):
        WIRE.decode(FIRST_MESSAGE, msgspec.msgpack.encode([[], None, level]))


def test_a_message_that_peers_would_refuse_is_not_sent() -> None:
    with pytest.raises(FrameError, match="Keys with an integer of 8193 bits; the limit is 8192"):
        WIRE.encode(keys(2**MESSAGE_BITS))


def test_a_constants_file_with_too_many_digits(tmp_path: Path) -> None:
    path = tmp_path / "constants.toml"
    path.write_text(f"[Node]\nfloor = {'9' * 5000}\n")
    with pytest.raises(ConfigError, match="too many digits"):
        read_constants(path)


def test_any_value_can_be_shown() -> None:
    assert show((1, -HUGE)) == "(1, <a negative integer of 16610 bits>)"
    assert show(M.Add(1, HUGE)) == "<Add with a very large integer>"


def test_random_integers_are_small_negative_large_and_near_the_constants() -> None:
    draw, random = drawer(IntegerShape((50_000,)), {}, Pool(landmarks=(700,))), Random(0)
    drawn = [draw(random) for _ in range(2000)]
    assert {-1, 0, 1, 699, 700, 701, 49_999, 50_000, 50_001} <= set(drawn)
    assert min(drawn) < -(2**64) < 2**64 < max(drawn)
    assert sum(abs(number) < 5 for number in drawn) > 1000


def test_some_runs_have_no_large_integers() -> None:
    def largest(seed: int) -> int:
        draw, random = drawer(IntegerShape(), {}, Pool(drift=0.1)), Random(seed)
        return max(draw(random) for _ in range(200))

    assert {largest(seed) > 4 for seed in range(20)} == {False, True}


def test_hypothesis_reaches_the_constants() -> None:
    assert find(values(IntegerShape((50_000,)), {}), lambda n: 50_000 < n < 50_002) == 50_001
