"""The canonical encoding of payloads."""

import dataclasses
import datetime
import enum
import subprocess
import sys
from collections import namedtuple

import msgspec
import pytest
from accordant_runtime import payloads
from accordant_runtime.payloads import PREFIX, PayloadError, Record, decode, encode, pack, unpack
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.embedding.shops import BASKET, Basket, Line

Pair = namedtuple("Pair", "left right")
Colour = enum.Enum("Colour", "red green")
KEYS = st.one_of(
    *(st.none(), st.booleans(), st.integers(), st.floats(allow_nan=False), st.text()),
    *(st.binary(), st.binary().map(PREFIX.__add__), st.uuids(), st.sampled_from(Colour)),
    *(st.dates(), st.times(), st.timedeltas(), st.datetimes(timezones=st.just(datetime.UTC))),
    st.decimals(allow_nan=False),
)
VALUES = st.recursive(
    KEYS | st.sets(KEYS, max_size=3) | st.frozensets(KEYS, max_size=3),
    lambda inner: st.one_of(
        *(st.lists(inner, max_size=3), st.tuples(inner), st.dictionaries(KEYS, inner, max_size=3)),
        *(st.builds(kind, inner, inner) for kind in (Pair, Line, Basket)),
    ),
    max_leaves=5,
)


@pytest.mark.slow
@settings(max_examples=100, deadline=None)
@given(VALUES)
def test_values_come_back_as_they_were(value):
    back = decode(encode(value))
    assert (back, type(back), encode(back)) == (value, type(value), encode(value))
    assert unpack(pack(value)) == value


def test_order_and_the_sign_of_zero_do_not_count():
    one, other = {"a": {0, 8}, "b": {1: 0.0, "x": 2}}, {"b": {"x": 2, 1: -0.0}, "a": {8, 0}}
    assert encode(one) == encode(other)
    assert list(decode(encode(other, keep_order=True))["b"]) == ["x", 1]


def test_the_stored_format():
    assert pack({"b": [1], "a": (None,)}) == PREFIX + b"\x82\xa1a\xd5\x01\x91\xc0\xa1b\x91\x01"
    assert encode(Line("t")) == b"\xc7\x15\x06\x92\xa4Line\x82\xa5count\x01\xa4item\xa1t"
    for plain in ("a", 1, 2**64 - 1, b"x", True, 1.5, ("t", (1, b"x"))):
        assert pack(plain) is plain


def test_another_process_uses_its_imported_classes_and_imports_nothing(tmp_path):
    (tmp_path / "shop.py").write_text(
        "import dataclasses\n@dataclasses.dataclass(frozen=True, slots=True)\n"
        "class Line:\n    item: str\n    count: int\n    gift: bool = False\n"
    )
    script = f"""
import sys
from accordant_runtime.payloads import decode, encode
data, before = {encode(BASKET)!r}, set(sys.modules)
basket = decode(data)
print(basket.lines, encode(basket) == data, set(sys.modules) == before)
import shop
print(decode(data).lines)
"""
    lines = subprocess.check_output([sys.executable, "-c", script], cwd=tmp_path, text=True)
    assert lines.splitlines() == [
        "[Record:Line(count=2, item='tea')] True True",
        "[Line(item='tea', count=2, gift=False)]",
    ]


def test_a_class_that_does_not_fit_or_is_pythons_own_gives_a_record():
    for name, fields in (
        ("Line", {"item": "tea", "count": 1, "more": 2}),
        ("Line", {"count": 1}),
        ("Popen", {}),
        ("CacheInfo", {"hits": 0, "misses": 0, "maxsize": 0, "currsize": 0}),
    ):
        found = decode(encode(Record(name, fields)))
        assert (type(found), vars(found)) == (Record, fields)
    assert Record("Line", {"item": "tea", "count": 1}) == Line("tea")


def test_a_renamed_class_reads_its_old_values():
    @dataclasses.dataclass
    class Renamed:
        x: int

    old = encode(Record("Former", {"x": 1}))
    payloads.register(Renamed, "Former")
    assert (decode(old), encode(Renamed(1))) == (Renamed(1), old)


def test_what_is_no_payload_is_refused():
    cycle = []
    cycle.append(cycle)
    for value in (cycle, [print], ["\ud800"], Line, {"a": object()}):
        with pytest.raises(PayloadError):
            encode(value)
    unknown, cut = msgspec.msgpack.encode(msgspec.msgpack.Ext(99, b"\x01")), encode(BASKET)[:-1]
    for data in (b"", unknown, cut, b"\x91" * 100_000, b"\xd5\x06\x91\x01"):
        with pytest.raises(PayloadError):
            decode(data)
        assert unpack(PREFIX + data) == PREFIX + data
