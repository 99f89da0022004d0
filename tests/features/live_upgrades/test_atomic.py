"""A migration that is killed, or whose disk is full, leaves the data wholly of one version."""

import io
import os
import resource
import shutil
import signal
import sqlite3
import subprocess
import sys
from collections import Counter
from collections.abc import Callable
from contextlib import closing
from itertools import count
from pathlib import Path
from typing import Any, Final

import pytest
from accordant_runtime.host.config import Address, ClusterConfig, NodeConfig, dump_config
from accordant_runtime.host.membership.identity import identity
from accordant_runtime.host.monitoring.logger import node_logger
from accordant_runtime.host.restarts import WHOLE
from accordant_runtime.host.upgrades.data import migrate, pending
from accordant_runtime.large_values import LARGE
from accordant_runtime.storage.directory import StorageError
from accordant_runtime.storage.store import NOTES, SqliteStore

pytestmark = [pytest.mark.ci, pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")]

CONFIG: Final = ClusterConfig("Ledger", {"n1": NodeConfig("n1", "Node", Address("127.0.0.1", 0))})
BIG: Final = b"x" * LARGE
REFUSED: Final = 2


def fill(old: Any, data: Path, entries: int) -> None:
    """Store a log, a large value, and rows that are void."""
    with closing(SqliteStore(data, old, identity(old, CONFIG, "n1"))) as store:
        store.files.hold(store.files.write(BIG).result())
        log = [old.Write("log", (n,), (old.Entry(n, old.Kind.URGENT),)) for n in range(entries)]
        values = [old.Write("values", (n,), "gone" if n else BIG) for n in range(100)]
        store.commit([*log, *values, old.Write(NOTES, (WHOLE,), True)], incarnation=1)
        store.commit([old.Write("values", (n,), None, True) for n in range(1, 100)])


def version(ledger: Any, data: Path, entries: int) -> str:
    """Return the version of the data, after checking all of it with that version's module."""
    name = "old" if pending(ledger.new, data) else "new"
    module = getattr(ledger, name)
    with closing(SqliteStore(data, module, identity(module, CONFIG, "n1"))) as store:
        code = module.ROLES["Node"]("n1", CONFIG.cluster(module), store.load())
        assert (store.commits, store.incarnation) == (2, 1)
    assert code.log == tuple(module.Entry(n, module.Kind.URGENT) for n in range(entries))
    assert code.values == {0: BIG}
    return name


def upgrade(ledger: Any, data: Path) -> None:
    migrate(ledger.new, "n1", CONFIG, data, logger=node_logger("n1", stream=io.StringIO()))


def attempt(ledger: Any, data: Path, prepare: Callable[[], object]) -> tuple[int, str]:
    """Migrate a copy in a child process; return its exit code and the version that it left."""
    copy = data.with_name("copy")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(data, copy)
    if not (child := os.fork()):
        code = 1
        try:
            prepare()
            upgrade(ledger, copy)
            code = 0
        except StorageError:
            code = REFUSED
        finally:
            os._exit(code)
    code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
    left = version(ledger, copy, 300)
    upgrade(ledger, copy)
    assert version(ledger, copy, 300) == "new"
    return code, left


@pytest.mark.slow
def test_sigkill_after_every_call_to_the_database_or_the_system(
    ledger: Any, tmp_path: Path
) -> None:
    fill(ledger.old, data := tmp_path / "data", 300)

    def kill_at(point: int) -> None:
        calls = count()

        def watch(frame: Any, event: str, function: Any) -> None:
            if (
                event == "c_return"
                and (
                    isinstance(function.__self__, sqlite3.Connection | sqlite3.Cursor | io.IOBase)
                    or function.__name__ in ("link", "unlink", "replace", "pwrite", "ftruncate")
                )
                and next(calls) == point
            ):
                os.kill(os.getpid(), signal.SIGKILL)

        sys.setprofile(watch)

    seen = Counter[tuple[int, str]]()
    for point in count():
        seen[attempt(ledger, data, lambda point=point: kill_at(point))] += 1  # type: ignore[misc]
        if (0, "new") in seen:
            break
    assert seen.keys() == {(-signal.SIGKILL, "old"), (-signal.SIGKILL, "new"), (0, "new")}


@pytest.mark.slow(but=["killed"])
@pytest.mark.parametrize("killed", [True, False], ids=["killed", "refused"])
def test_a_write_fails_anywhere_in_the_transaction(
    ledger: Any, tmp_path: Path, killed: bool
) -> None:
    """The system refuses to write beyond a limit, also within a page, or ends the process there."""
    fill(ledger.old, data := tmp_path / "data", 300)

    def limit(size: int) -> None:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        resource.setrlimit(resource.RLIMIT_FSIZE, (size, size))
        signal.signal(signal.SIGXFSZ, signal.SIG_DFL if killed else signal.SIG_IGN)

    seen = {
        attempt(ledger, data, lambda size=size: limit(size)) for size in range(0, 90_000, 11_000)
    }  # type: ignore[misc]
    assert {(-signal.SIGXFSZ if killed else REFUSED, "old"), (0, "new")} <= seen
    assert (REFUSED, "new") not in seen


@pytest.mark.slow
def test_a_file_system_that_is_full(ledger: Any, tmp_path: Path) -> None:
    """The rows that change are more than the room that a store keeps in its log."""
    private = ["unshare", "--map-root-user", "--mount"]
    mount = ["mount", "-t", "tmpfs", "-o", "size=40m", "none", str(tmp_path)]
    if not shutil.which("unshare") or subprocess.run([*private, *mount], check=False).returncode:
        pytest.skip("this user cannot mount a small file system")
    fill(ledger.old, tmp_path / "data", entries := 100_000)
    (tmp_path / "disk").mkdir()
    (tmp_path / "cluster.toml").write_text(dump_config(CONFIG))
    node = (
        f"{sys.executable} -m accordant node {ledger.new.__file__} --id n1 --cluster cluster.toml"
    )
    script = f"""
        mount -t tmpfs -o size=40m none disk && cp -r data disk/ || exit
        cat /dev/zero > disk/filler 2> /dev/null
        {node} --data disk/data 2> message; echo $? > code
        cp -r disk/data after
    """
    subprocess.run([*private, "sh", "-c", script], cwd=tmp_path, check=True, timeout=300)
    assert (tmp_path / "code").read_text() == "2\n"
    assert "its disk is full" in (tmp_path / "message").read_text()
    assert version(ledger, tmp_path / "after", entries) == "old"
    upgrade(ledger, tmp_path / "after")
    assert version(ledger, tmp_path / "after", entries) == "new"
