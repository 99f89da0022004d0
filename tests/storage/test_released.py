"""What earlier versions have stored opens and means the same, or is refused with what to do.

`released.jsonl` has the directories of nodes as commit 0ff3788 left them, one of each role, after
some requests and a planned stop.
"""

import json
import sqlite3
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from accordant_runtime.host.config import Address, ClusterConfig, NodeConfig
from accordant_runtime.host.membership.identity import describe
from accordant_runtime.host.membership.identity import identity as identity_of
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.restarts import beginning
from accordant_runtime.host.upgrades.data import migrate
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.store import DATABASE, Identity, SqliteStore
from accordant_runtime.storage.values import ValueCodec
from accordant_runtime.versions import upgrade_from

from tests.host.modules import generated

LINES = (Path(__file__).parent / "released.jsonl").read_text("utf-8").splitlines()
STORED: list[dict[str, Any]] = [json.loads(line) for line in LINES]


def laid_out(directory: Path, stored: dict[str, Any]) -> None:
    """Make the database that a node had."""
    connection = sqlite3.connect(directory / DATABASE)
    connection.executescript(
        "CREATE TABLE identity (name TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;"
        "CREATE TABLE durable (number INTEGER PRIMARY KEY, variable TEXT NOT NULL,"
        " keys BLOB NOT NULL, value BLOB NOT NULL, written INTEGER NOT NULL,"
        " checksum INTEGER NOT NULL, total INTEGER NOT NULL);"
    )
    connection.executemany("INSERT INTO identity VALUES (?, ?)", stored["identity"].items())
    rows = [
        (number, variable, bytes.fromhex(keys), bytes.fromhex(value), *rest)
        for number, variable, keys, value, *rest in stored["durable"]
    ]
    connection.executemany("INSERT INTO durable VALUES (?, ?, ?, ?, ?, ?, ?)", rows)
    connection.commit()
    connection.close()


def migrated(module: Any, directory: Path, stored: dict[str, Any]) -> list[Any]:
    """Migrate the data of a spec that has changed since, as a node does; return its rows."""
    id, shape = stored["identity"]["node"], json.loads(stored["identity"]["cluster"])
    members = [(name, role) for role, names in shape["roles"].items() for name in names]
    nodes = {
        name: NodeConfig(
            name,
            role,
            Address("127.0.0.1", port),
            constants=shape["constants"] if name == id else {},
        )
        for port, (name, role) in enumerate(members, 7001)
    }
    config = ClusterConfig(module.PROTOCOL, nodes)
    assert migrate(module, id, config, directory, logger=node_logger(id, "error"))
    with closing(SqliteStore(directory, module, identity_of(module, config, id))) as store:
        return store.load()


@pytest.mark.parametrize(
    "stored", STORED, ids=lambda stored: f"{stored['module']}-{stored['identity']['role']}"
)
def test_data_of_an_earlier_version(tmp_path: Path, stored: dict[str, Any]) -> None:
    laid_out(tmp_path, stored)
    module, facts = generated(stored["module"]), stored["identity"]
    id, role, shape = facts["node"], facts["role"], json.loads(facts["cluster"])
    members = {module.CLUSTER_FIELDS[name]: tuple(ids) for name, ids in shape["roles"].items()}
    cluster = module.Cluster(**members, **shape["parameters"])
    constants = shape["constants"]
    identity = Identity(
        module.PROTOCOL, module.SPEC_SHA256, id, role, describe(module, cluster, constants)
    )

    if upgrade_from(module, facts["spec_sha256"]) is not None:
        rows = {(w.variable, w.keys): w.value for w in migrated(module, tmp_path, stored)}
        codec = ValueCodec(module)
        for _, variable, keys, value, *_ in filter(lambda row: row[1], stored["durable"]):
            place = variable, codec.decode(bytes.fromhex(keys))
            before = codec.decode(bytes.fromhex(value))
            if isinstance(before, frozenset):  # sets were written whole, and now by element
                assert {k[-1] for v, k in rows if (v, k[:-1]) == place} == before
            elif place in rows:
                assert rows[place] == before
            else:
                assert before == getattr(module.ROLES[role](id, cluster, **constants), variable)
        return

    def opened() -> tuple[Any, str]:
        store = SqliteStore(tmp_path, module, identity)
        try:
            how = beginning(
                module, cluster, id, role, constants, store.notes, store.incarnation == 0, True
            )
            return store.load(), how
        finally:
            store.close()

    if role in module.GIVEN_UP or role in module.NEVER_CRASHES:
        with pytest.raises(StorageError, match="tart a new cluster, with new data") as refused:
            opened()
        assert "--from OLD" not in str(refused.value)  # no upgrade could restart this node
        return
    writes, how = opened()
    assert how == "recover"
    module.ROLES[role](id, cluster, writes, **constants)
    codec = ValueCodec(module)
    kept = {(w.variable, codec.encode(w.keys).hex(), codec.encode(w.value).hex()) for w in writes}
    assert kept == {tuple(row[1:4]) for row in stored["durable"] if row[1]}


def test_of_two_protocols_nothing_was_stored() -> None:
    kept = {stored["module"] for stored in STORED if any(row[1] for row in stored["durable"])}
    assert {stored["module"] for stored in STORED} - kept == {
        "chain_replication",
        "three_phase_commit",
    }
