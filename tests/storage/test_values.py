"""Durable values come back as they were, and equal keys have equal bytes."""

from random import Random
from typing import Any

import pytest
from accordant.emit import emit
from accordant_runtime.contract import Module
from accordant_runtime.random_values import Pool, drawer
from accordant_runtime.storage.values import StoredValueError, ValueCodec
from accordant_runtime.types import Types
from hypothesis import given
from hypothesis import strategies as st

from tests.emit.building import compiled_text, loaded_text
from tests.host.modules import MODULES, PATHS, generated

SCALARS = st.one_of(
    st.none(),
    st.text(max_size=4),
    st.binary(max_size=4),
    st.booleans(),
    st.integers(-(2**63), 2**64 - 1),
    st.floats(allow_nan=False),
)
PAXOS = generated("paxos")
VALUES = st.recursive(
    st.one_of(
        SCALARS,
        st.builds(PAXOS.Ballot, st.integers(0, 9), st.sampled_from(["p1", ""])),
        st.sampled_from(list(PAXOS.ProposerState)),
    ),
    lambda inner: st.one_of(
        st.lists(inner, max_size=3).map(tuple), st.frozensets(inner, max_size=3)
    ),
    max_leaves=8,
)


@pytest.mark.slow
@given(VALUES)
def test_values_come_back_with_their_types(value: object) -> None:
    codec = ValueCodec(PAXOS)
    back = codec.decode(codec.encode(value))
    assert back == value
    assert type(back) is type(value)


@pytest.mark.slow
@given(st.lists(VALUES, max_size=3).map(tuple))
def test_keys_come_back_equal(keys: tuple[object, ...]) -> None:
    codec = ValueCodec(PAXOS)
    assert codec.decode(codec.encode(keys)) == keys


def test_the_lists_and_tuples_in_a_record_come_back_as_tuples() -> None:
    protocol = compiled_text("""protocol Routes
record Route(hops: list int, ends: (int, int))
request Keep(route: Route)
role Node:
    durable last: option Route
    on request Keep(route): last := some route
""")
    module = loaded_text(emit(protocol, spec_path="routes.accord", proved=False), "stored_routes")
    codec, route = ValueCodec(module), module.Route((1, 2, 3), (1, 3))
    back = codec.decode(codec.encode(route))
    assert (back.hops, back.ends) == ((1, 2, 3), (1, 3))
    assert back in {route}


def test_equal_sets_have_the_same_bytes() -> None:
    codec = ValueCodec(PAXOS)
    names = ["b", "a", "c"]
    assert codec.encode((frozenset(names),)) == codec.encode((frozenset(names[::-1]),))


@pytest.mark.parametrize("module", MODULES, ids=PATHS)
def test_whatever_a_module_declares_can_be_stored(module: Module) -> None:
    codec, types, random = ValueCodec(module), Types(module), Random(3)
    for class_ in (*module.RECORDS.values(), *(type(v) for v in module.ORDEREDS.values())):
        if class_ is int:
            continue
        draw = drawer(types.of_class(class_), dict.fromkeys(module.ROLES, ("a", "b")), Pool())
        for _ in range(20):
            value = draw(random)
            assert codec.decode(codec.encode(value)) == value
            assert type(codec.decode(codec.encode(value))) is class_


@pytest.mark.parametrize("value", [object(), {"a": 1}, [1], 2**64, "\ud800", (1, {})])
def test_what_cannot_be_stored_is_told(value: object) -> None:
    with pytest.raises(StoredValueError):
        ValueCodec(PAXOS).encode(value)


@given(st.binary(max_size=30))
def test_any_bytes_are_a_value_or_refused(data: bytes) -> None:
    codec = ValueCodec(PAXOS)
    try:
        value: Any = codec.decode(data)
    except StoredValueError:
        return
    hash_or_dict = value if isinstance(value, dict) else hash(value)
    assert hash_or_dict is not None
