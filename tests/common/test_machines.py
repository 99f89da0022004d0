"""A Dask cluster of processes on this machine does what a command would do itself."""

import os
import signal
import socket
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator
from contextlib import closing
from dataclasses import replace
from importlib.metadata import version
from itertools import count
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from accordant.modelcheck.bugs import background
from accordant.prove.obligations.request import Resources, Strategy
from accordant.prove.solving.scheduling import Answer, solve
from accordant_common.workers import dask_cluster as machines
from accordant_common.workers.dask_cluster import Machines
from accordant_common.workers.pool import Job, Piece, WorkerPoolError
from distributed import Client, LocalCluster

from tests.command.running import FORGETFUL, ONCE, run
from tests.common.jobs import begin
from tests.processes import started
from tests.prove.test_solve import work_of_file

pytestmark = pytest.mark.ci

OPTIONS = {"host": "127.0.0.1", "dashboard_address": "127.0.0.1:0", "silence_logs": 50}


def address(cluster: Any) -> tuple[str, int]:
    host, port = cluster.scheduler_address.removeprefix("tcp://").split(":")
    return host, int(port)


@pytest.fixture(scope="module")
def cluster(proofs: Path) -> Iterator[Any]:
    options = {"n_workers": 2, "threads_per_worker": 1, "processes": True, **OPTIONS}
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ACCORDANT_CACHE", str(proofs))
        with LocalCluster(**options) as found:
            yield found


@pytest.fixture
def work(tmp_path: Path, proofs: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))
    for name, text in (("once", ONCE), ("forgetful", FORGETFUL)):
        (tmp_path / f"{name}.accord").write_text(text)
    return tmp_path


@pytest.mark.slow
def test_a_worker_that_is_lost_costs_no_result(cluster: Any) -> None:
    work = work_of_file("two_phase_commit.accord")
    work = replace(work, goals=work.goals[:16])
    seen: list[Answer] = []

    def lose(answer: Answer) -> None:
        if not seen:
            os.kill(cluster.workers[0].pid, signal.SIGKILL)
        seen.append(answer)

    pool = Machines(*address(cluster))
    try:
        there = solve(
            work, resources=Resources(pool=pool), strategy=Strategy(light=False), on_result=lose
        )
    finally:
        pool.close()
    assert [(a.goal, a.outcome) for a in there] == [
        (a.goal, a.outcome) for a in solve(work, strategy=Strategy(light=False))
    ]
    assert len(seen) == len(there)


@pytest.mark.slow
def test_commands_say_the_same(cluster: Any, work: Path) -> None:
    host, port = address(cluster)
    run("build", "--unproved", "forgetful.accord")
    few = ("--seeds", "16", "--steps", "60", "--save", "found.json")
    for command in (
        ("explore", "forgetful.accord"),
        ("simulate", "generated/forgetful.py", *few),
    ):
        here, there = run(*command), run(*command, "--workers", f"dask://{host}:{port}")
        assert (here.code, there.code, there.err) == (1, 1, "")
        # How many seeds were begun before one was found to be wrong comes first, and may differ.
        found = [result.out[result.out.index("what_is_told_is_kept") :] for result in (here, there)]
        assert found[0] == found[1]


@pytest.mark.slow
@pytest.mark.usefixtures("work")
def test_the_workers_search_for_a_bug_too(cluster: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def in_vain(search: Any, *_: Any) -> None:
        while search._has_workers and not search.has_found:
            time.sleep(0.05)

    monkeypatch.setattr(background.BugSearch, "_search_here", in_vain)
    there = ("--jobs", "1", "--no-cache", "--workers", "dask://{}:{}".format(*address(cluster)))
    result = run("verify", "forgetful.accord", *there)
    assert (result.code, result.err) == (1, "")
    assert "violated by this execution" in result.out
    assert run("verify", "once.accord", *there).code == 0


def refused(host: str, port: int) -> str:
    result = run("verify", "once.accord", "--no-cache", "--workers", f"dask://{host}:{port}")
    assert (result.code, result.out) == (2, "")
    return result.err


@pytest.mark.slow
@pytest.mark.usefixtures("work")
def test_workers_that_are_not_like_this_program(
    cluster: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    place = address(cluster)
    monkeypatch.setattr(machines, "IDENTITY", "0.0.1 (of old)")
    assert f"has a different accordant: {version('accordant')} (" in refused(*place)
    monkeypatch.setattr(machines, "sys", SimpleNamespace(version_info=(3, 9, 1)))
    assert "and this is Python 3.9\n" in refused(*place)


WORKER = """
import sys
sys.modules.update(accordant=None, accordant_runtime=None, accordant_common=None)
from distributed.cli.dask_worker import main
main()
"""
"""A worker in whose Python there is no Accordant."""


@pytest.mark.slow
@pytest.mark.usefixtures("work")
def test_a_cluster_without_workers_and_workers_without_accordant() -> None:
    with LocalCluster(n_workers=0, processes=True, **OPTIONS) as cluster:
        assert "has no workers" in refused(*address(cluster))
        options = ("--no-nanny", "--no-dashboard", "--host", "127.0.0.1")
        command = (sys.executable, "-c", WORKER, cluster.scheduler_address, *options)
        with started(command, stderr=subprocess.DEVNULL), Client(cluster) as client:
            client.wait_for_workers(1, timeout=60)
            assert "has a different accordant: none that can act" in refused(*address(cluster))


def test_a_scheduler_that_goes_away(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machines, "_PATIENCE", 3.0)
    with LocalCluster(n_workers=1, processes=False, protocol="tcp", **OPTIONS) as cluster:
        pool = Machines(*address(cluster))
        try:
            with closing(pool.share(Job(begin, 100), map(Piece, count()))) as answers:
                next(answers)
                cluster.close()
                with pytest.raises(
                    WorkerPoolError, match="lost the connection to the Dask scheduler"
                ):
                    deque(answers, 0)
            with pytest.raises(WorkerPoolError, match="lost the connection"):
                next(pool.share(Job(begin, 100), [Piece(0)]))
        finally:
            pool.close()


@pytest.mark.slow
@pytest.mark.usefixtures("work")
def test_no_scheduler(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(machines, "_PATIENCE", 0.5)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        assert "answers like a Dask scheduler" in refused("127.0.0.1", port)
    assert f"there is no Dask scheduler at 127.0.0.1:{port}: " in refused("127.0.0.1", port)
    for wrong in ("tcp://127.0.0.1:8786", "dask://127.0.0.1", "dask://127.0.0.1:99999"):
        result = run("explore", "once.accord", "--workers", wrong)
        assert (result.code, "is not of the form dask://HOST:PORT" in result.err) == (2, True)
