"""Values as plain JSON."""

import json

import pytest
from accordant.pipeline.files.modules import module_of
from accordant_runtime.codec import CodecError
from accordant_runtime.plain_json import PlainCodec

from tests.compiling import compile_text

MODULE = module_of(
    compile_text("""\
    protocol Values
    ordered Term
    ordered Ballot owned by Node
    opaque Key
    enum Colour: LightRed, Blue
    record Entry(term: Term, ballot: Ballot)
    union Op: Put(key: Key, entry: Entry), Noop
    request All(ops: list Op, clock: map Node to int, colours: set Colour,
        last: option (Term, bool))
    role Node:
        on request All(ops, clock, colours, last): pass
    """).protocol
)
CODEC, ALL = PlainCodec(MODULE), MODULE.REQUESTS["All"]
PLAIN = {
    "ops": [{"Put": {"key": "k", "entry": {"term": 3, "ballot": [2, "n1"]}}}, "Noop"],
    "clock": {"7": -1},
    "colours": ["Blue", "LightRed"],
    "last": [0, True],
}


def test_round_trip() -> None:
    assert json.loads(json.dumps(CODEC.encode_fields(CODEC.decode_fields(ALL, PLAIN)))) == PLAIN


def test_other_spellings() -> None:
    entry = {"Term": "3", "ballot": {"number": 2.0, "owner": "n1"}, "extra": 1}
    other = {
        "ops": [{"type": "put", "key": "k", "entry": entry}, {"Noop": []}],
        "clock": [[7, -1], ["n2", 0]],
        "colours": ["light_red", "BLUE"],
        "last": ["0", "true"],
    }
    assert CODEC.decode_fields(ALL, other) == CODEC.decode_fields(ALL, PLAIN)


@pytest.mark.parametrize(("text", "value"), [("True", True), ("TRUE", True), ("False", False)])
def test_booleans_in_any_case(text: str, value: bool) -> None:
    assert CODEC.decode_fields(ALL, PLAIN | {"last": [0, text]}).last[1] is value


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"ops": ["Get"]}, "its cases are: Put, Noop"),
        ({"ops": [{"Put": {"key": 1}}]}, "needs the field `entry`"),
        ({"ops": [{"Put": [1, [1, 5]]}]}, r'write \[5, "NODE"\]'),
        ({"last": [-1, True]}, "`last` of `All`"),
        ({"clock": [["a", 1], ["a", 2]]}, "has a key twice"),
    ],
)
def test_errors(change: dict, message: str) -> None:
    with pytest.raises(CodecError, match=message):
        CODEC.decode_fields(ALL, PLAIN | change)
