"""Data and traces that carry the legacy hash of a spec, beside modules of this version."""

import asyncio
import io
from contextlib import closing

import pytest
from accordant.conformance.recorded import TraceError, read_recording, trace_files
from accordant.frontend import is_built_from
from accordant_runtime.host.host import Host
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.membership import make_cluster
from accordant_runtime.simulation.simulator import simulate
from accordant_runtime.storage.store import Identity, SqliteStore, StorageError

from tests.compiling import compile_text
from tests.host.clusters import configure
from tests.host.test_peers import eventually
from tests.runtime.building import module_of, scratch
from tests.runtime.tracing import write_traces

SPEC = """protocol Echo
request Go
message Ping
message Yes
message No
ghost reply: bool for asked
role Node:
    durable got: bool
    on request Go: broadcast Ping to Node
    on Ping from sender:
        reply Yes
        reply := true
    on Yes: got := true
safety asked: reply implies sent Ping
"""


def built(text, changes=()):
    path = scratch() / f"echo_{abs(hash(text))}.accord"
    path.write_text(text)
    return module_of(path, changes)


NEW = built(SPEC)
OLD = built(SPEC, [(NEW.SPEC_SHA256, NEW.LEGACY_SHA256)])
RENAMED = built(SPEC.replace("sender", "asker"))
COLLIDING = built(SPEC.replace("reply Yes", "reply Yes\n        reply No"))


def store(directory, module):
    identity = Identity("Echo", module.SPEC_SHA256, "n1", "Node", "{}")
    return closing(SqliteStore(directory, module, identity))


def test_the_legacy_hash_is_ambiguous_and_brittle():
    assert COLLIDING.LEGACY_SHA256 == NEW.LEGACY_SHA256 != RENAMED.LEGACY_SHA256
    assert RENAMED.SPEC_SHA256 == NEW.SPEC_SHA256 != COLLIDING.SPEC_SHA256


def test_old_data_learns_the_new_hash_and_still_opens_with_its_old_module(tmp_path):
    with store(tmp_path, OLD) as first:
        first.commit([OLD.Write("got", (), True)])
    with pytest.raises(StorageError, match="another version"):
        store(tmp_path, RENAMED)
    for module in NEW, RENAMED, OLD, RENAMED:
        with store(tmp_path, module) as opened:
            assert [(write.variable, write.value) for write in opened.load()] == [("got", True)]
    with pytest.raises(StorageError, match="another version"):
        store(tmp_path, COLLIDING)


def test_new_data_is_refused_by_other_code_with_the_same_legacy_hash(tmp_path):
    with store(tmp_path, NEW) as first:
        first.commit([NEW.Write("got", (), True)])
    with pytest.raises(StorageError, match="another version"):
        store(tmp_path, COLLIDING)


@pytest.mark.parametrize(
    ("dialling", "dialled", "talk"),
    [(NEW, RENAMED, True), (NEW, COLLIDING, False)],
    ids=["renamed", "colliding"],
)
def test_peers(tmp_path, dialling, dialled, talk):
    async def main():
        config, sockets = configure(NEW, {"Node": 2})
        log = io.StringIO()

        def host(module, id):
            logger = node_logger(id, "error", log)
            return Host(module, id, config, tmp_path / id, listener=sockets[id], logger=logger)

        async with host(dialled, "n2"), host(dialling, "n1") as first:
            connected = first.statistics.connected
            await eventually(lambda: connected["n2"] or "refused by peer" in log.getvalue())
            assert bool(connected["n2"]) == talk

    asyncio.run(main())


def test_old_traces_are_read(tmp_path):
    cluster = make_cluster(OLD, {"Node": 2})
    write_traces(tmp_path, OLD, cluster, simulate(OLD, cluster, 0, steps=20, record=True).records)
    assert read_recording(NEW, trace_files(tmp_path)).traces.keys() == {"n1", "n2"}
    with pytest.raises(TraceError, match="another version"):
        read_recording(built(SPEC.replace("got", "had")), trace_files(tmp_path))


def test_which_modules_are_checked_against_a_spec():
    fitting = [is_built_from(m, compile_text(SPEC)) for m in (NEW, OLD, RENAMED, COLLIDING)]
    assert fitting == [True, True, True, False]
    assert not is_built_from(NEW, compile_text(SPEC + "counter Count\nghost n: Count\n"))
