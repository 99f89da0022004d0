"""A `frozendict` as a payload, and in place of a dict for a map."""

import json
from dataclasses import dataclass, field
from decimal import Decimal

import pytest
from accordant_runtime import (
    NO_FAULTS,
    dump_schedule,
    load_module,
    load_schedule,
    make_cluster,
    simulate,
)
from accordant_runtime.codec import Codec
from accordant_runtime.host.config import constants_by_node, shared_data
from accordant_runtime.payloads import DEEPEST, PayloadError, Record, decode, encode, pack
from accordant_runtime.plain_json import PlainCodec
from accordant_runtime.services.spellings.splitting import joined, split
from accordant_runtime.services.state_lines import readable_codec
from accordant_runtime.sharded.errors import UsageError
from accordant_runtime.sharded.values import content_of
from accordant_runtime.shared import decode_shared, encode_shared
from accordant_runtime.simulation.workload import Arrival

from tests.emit.building import emitted, loaded

ONE, OTHER = frozendict(b=1, aa=(2,)), frozendict(aa=(2,), b=1)


@dataclass(frozen=True)
class Tagged:
    tags: frozendict = field(default_factory=frozendict)


VALUES = [frozendict(), ONE, frozendict({1: [ONE], ONE: None}), (ONE,), Tagged(ONE), {ONE: {ONE}}]


@pytest.fixture(scope="module")
def shelf(tmp_path_factory):
    path = tmp_path_factory.mktemp("built") / "shelf.py"  # which the processes of nodes read
    path.write_text(emitted("tests/embedding/shelf.accord"))
    return load_module(path)


@pytest.mark.parametrize("value", VALUES)
def test_it_comes_back_with_its_type_and_order(value):
    assert decode(encode(value)) == value
    assert repr(decode(encode(value, keep_order=True))) == repr(value)


def test_equal_ones_have_equal_bytes():
    assert encode(ONE) == encode(OTHER) == b"\xc7\x0b\x0f\x82\xa2aa\xd5\x01\x91\x02\xa1b\x01"
    assert encode(frozendict({1: 0, ONE: 0})) == encode(frozendict({OTHER: 0, 1: 0}))
    assert [*decode(encode(ONE))] == ["aa", "b"]


def test_it_is_as_deep_as_a_dict_and_has_no_subclasses():
    value = 0
    for _ in range(DEEPEST):
        value = frozendict(a=value)
    assert decode(encode(value)) == value
    for wrong in ([value], type("Sub", (frozendict,), {})(a=1)):
        with pytest.raises(PayloadError):
            encode(wrong)


def test_a_new_field_may_default_to_an_empty_one():
    encode(Tagged())
    assert decode(encode(Record("Tagged", {}))) == Tagged()


def test_the_spellings_of_its_keys_and_values():
    one = pack(frozendict({Decimal("10"): Decimal("1.0"), Decimal("2.00"): 0}))
    other = pack(frozendict({Decimal("10.000"): Decimal("1"), Decimal("2"): 0}))
    assert split(one).value == split(other).value
    assert joined(*split(one)) == one


def test_the_sharded_store_takes_it_as_an_object():
    assert content_of([ONE]) == content_of([dict(OTHER)])
    for wrong in (frozendict({1: 2}), frozendict(a={1: 2})):  # JSON would make the key a string
        with pytest.raises(UsageError, match="keys of an object"):
            content_of(wrong)


@pytest.mark.ci
def test_through_nodes_and_a_restart(accordant, shelf):
    async def body(cluster):
        for count, item in enumerate(VALUES, 1):
            await cluster.request("f1", shelf.Put(item))
            await cluster.until(lambda count=count: len(cluster.outputs) == count)
        await cluster.restart("b1")
        await cluster.until(lambda: len(cluster.outputs) > len(VALUES))
        got = [told.output.item for told in cluster.outputs[: len(VALUES) + 1]]
        assert [*map(encode, got)] == [*map(encode, [*VALUES, VALUES[-1]])]
        await cluster.request("f1", shelf.PutAll(frozenset({ONE}), (), shelf.Box(ONE, None)))
        await cluster.request("f1", shelf.Fetch(ONE))
        everything, fetched = (told.output for told in cluster.outputs if told.node == "f1")
        assert everything == shelf.GotAll(frozenset({ONE}), (), shelf.Box(ONE, None))
        assert repr(fetched) == repr(shelf.Fetched(OTHER, OTHER, OTHER, OTHER))

    given = {"answers": {"fetch": ONE}, "shared": {"common": ONE}}
    accordant(shelf, body, constants={"f1": frozendict(own=ONE)}, **given)


@pytest.mark.ci
def test_in_the_simulator_and_its_schedules(shelf):
    requests = map(shelf.Put, VALUES)

    class Workload:
        def next(self, random):
            request = next(requests, None)
            return request and Arrival(1_000_000, "f1", request)

    cluster = make_cluster(shelf, shared={"common": ONE})
    run = simulate(shelf, cluster, seed=1, faults=NO_FAULTS, workload=Workload(), record=True)
    assert [told.output for told in run.outputs] == [*map(shelf.Got, VALUES)]
    assert load_schedule(shelf, dump_schedule(shelf, run.schedule)) == run.schedule


@pytest.mark.ci
def test_as_json(shelf):
    shape = Codec(shelf).types.of_class(shelf.Put).parts[0]
    assert Codec(shelf).decode(shape, [ONE]) == pack([ONE])
    assert json.dumps(readable_codec(shelf).encode(shape, pack(ONE))) == '{"aa": [2], "b": 1}'


@pytest.mark.ci
def test_as_the_map_of_a_constant():
    module = loaded("tests/runtime/constant_maps.accord")

    def written(make):
        given = make(allowed=make(tea=True), groups=make(milk={"tea"}))
        return constants_by_node(module, {"n1": "Node"}, make(Node=given))

    assert written(frozendict) == written(dict)
    shape = Codec(module).types.constants(module.ROLES["Node"])["allowed"]
    assert PlainCodec(module).decode(shape, frozendict(tea=True)) == {"tea": True}


@pytest.mark.ci
def test_as_the_table_of_a_shared_function():
    module = loaded("tests/emit/specs/systems.accord")

    def forms(make):
        given = make(leader=make({2: "n1"}), shard=make(k=module.Shard.RIGHT))
        data = shared_data(module, given)
        read = decode_shared(module, make(shard=make(k="Right")), complete=False)
        return data, read, encode_shared(module, make_cluster(module, shared=given))

    assert forms(frozendict) == forms(dict)
