"""No value from the application ends a node, and a node that fails says why."""

import asyncio
import enum
import io
import tempfile
from collections import namedtuple
from dataclasses import replace
from pathlib import Path

import pytest
from accordant_runtime.host.application import RequestError
from accordant_runtime.host.host import Host, HostError, Options
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.large_values import LARGE
from hypothesis import example, given, settings
from hypothesis import strategies as st

from tests.emit.building import loaded
from tests.host.applications import Recorder
from tests.host.clusters import bound, configure

M = loaded("tests/host/payloads.accord")
Pair = namedtuple("Pair", "left right")
Word, Number = enum.StrEnum("Word", "tea"), enum.IntEnum("Number", "one")


class Touchy(tuple):
    def __ne__(self, other):
        raise KeyError("no comparison")

    __eq__ = __ne__


ODD = [
    *(Pair(5, Pair("a", b"b")), Word.tea, Number.one, bytearray(b"x"), memoryview(b"y")),
    *(Touchy(), object(), "\ud800", 2**64 - 1, 2**64, -(2**63), 1e300, -0.0, None, float("nan")),
    *(M.Rank(3), M.Put(1), type("Text", (str,), {})("a"), type("Real", (float,), {})(2)),
]
VALUES = st.recursive(
    st.one_of(
        *(st.sampled_from(ODD), st.booleans(), st.integers(), st.floats(), st.text()),
        *(st.binary(), st.uuids(), st.decimals(), st.datetimes(), st.sets(st.integers())),
    ),
    lambda inner: st.one_of(
        st.lists(inner),
        st.tuples(inner),
        st.builds(Pair, inner, inner),
        st.dictionaries(st.text(), inner),
    ),
    max_leaves=4,
)


def host(data, app=None, own="own", log=None):
    config, sockets = configure(M, {})
    sockets["n1"].close()
    config = replace(config, nodes={"n1": replace(config.nodes["n1"], constants={"own": own})})
    logger, options = node_logger("n1", "error", log), Options(trace=data / "trace")
    return Host(M, "n1", config, data, app, listener=bound(), logger=logger, options=options)


@pytest.mark.regression
@pytest.mark.ci
@settings(max_examples=25, deadline=None)
@given(st.lists(VALUES, min_size=10, max_size=30))
@example(ODD)
@example([bytes(LARGE), Pair(bytearray(LARGE), 1), (3,), True, {Pair(1, 2)}])
def test_a_request_is_refused_or_survives_a_restart(values):
    async def main(data):
        async with host(data, Recorder()) as first:
            for value in values:
                for make in (M.Put, M.PutAll, M.Raise):
                    try:
                        taken = first.request(make(value))
                    except RequestError:
                        continue
                    assert await taken
        async with host(data) as second:
            assert sorted(map(repr, second.code.seen)) == sorted(map(repr, first.code.seen))
            assert second.code.rank == first.code.rank

    with tempfile.TemporaryDirectory() as folder:
        asyncio.run(main(Path(folder)))


def test_requests_answers_and_constants_become_plain_values(tmp_path):
    async def main():
        async with host(tmp_path, Recorder(lambda _: Pair(3, 4)), own=Pair(5, Word.tea)) as node:
            await node.request(M.Put(Pair(1, 2)))
            await node.request(M.Fetch())
            assert sorted(map(repr, node.code.seen)) == ["(1, 2)", "(3, 4)", "(5, 'tea')"]

    asyncio.run(main())


@pytest.mark.parametrize("value", [None, float("nan"), (1, float("nan"))])
def test_none_and_nan_are_refused(tmp_path, value):
    async def main():
        async with host(tmp_path, Recorder(lambda _: value)) as node:
            with pytest.raises(RequestError, match="not a valid opaque value"):
                node.request(M.Put(value))
            with pytest.raises(HostError, match="the answer to fetch"):
                await node.request(M.Fetch())
            assert not node.code.seen

    asyncio.run(main())


@pytest.mark.parametrize("error", [KeyError("my bug"), asyncio.CancelledError("my bug")])
def test_a_failed_host_logs_why_and_raises_it_to_callers(tmp_path, error):
    class Buggy(Recorder):
        def output(self, output):
            raise error

    async def main():
        async with host(tmp_path, Buggy(), log=log) as node:
            for call in (lambda: node.request(M.Put(1)), lambda: node.request(M.Put(2)), node.wait):
                with pytest.raises(HostError, match="my bug") as raised:
                    await call()
                assert raised.value.__cause__ is error

    log = io.StringIO()
    asyncio.run(main())
    (line,) = log.getvalue().splitlines()
    assert "my bug" in line
