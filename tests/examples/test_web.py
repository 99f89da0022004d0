"""The FastAPI example as three processes, of which the elected one is killed."""

import http.client
import importlib.util
import json
import os
import subprocess
import sys
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import pytest

from benchmarks.kv.systems import ROOT
from benchmarks.ports import free_ports


def until(find: Callable[[], Any]) -> Any:
    deadline = time.monotonic() + 90
    while time.monotonic() < deadline:
        with suppress(ConnectionError):
            if found := find():
                return found
        time.sleep(0.1)
    raise TimeoutError


@pytest.mark.slow
@pytest.mark.skipif(importlib.util.find_spec("fastapi") is None, reason="needs the extra `web`")
def test_three_processes_serve_while_one_is_killed(tmp_path: Path) -> None:
    ports, cluster = free_ports(6), (ROOT / "examples/web/cluster.toml").read_text("utf-8")
    for number, port in enumerate(ports[3:], 7001):
        cluster = cluster.replace(f':{number}"', f':{port}"')
    (tmp_path / "cluster.toml").write_text(cluster, "utf-8")
    web = dict(zip(("s1", "s2", "s3"), ports, strict=False))

    def start(node: str) -> subprocess.Popen[bytes]:
        given = {"NODE": node, "CLUSTER": str(tmp_path / "cluster.toml"), "DATA": str(tmp_path)}
        command = [sys.executable, "-m", "uvicorn", "examples.web.app:app", f"--port={web[node]}"]
        with (tmp_path / f"{node}.log").open("ab") as log:
            return subprocess.Popen(
                command, cwd=ROOT, env=os.environ | given, stdout=log, stderr=log
            )

    def ask(node: str, method: str, path: str) -> tuple[int, Any]:
        with closing(http.client.HTTPConnection("127.0.0.1", web[node], timeout=30)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            return response.status, json.load(response)

    def leader(node: str) -> str | None:
        status, name = ask(node, "GET", "/leader")
        return name if status == 200 else None

    processes = {node: start(node) for node in web}
    try:
        first = [until(lambda node=node: leader(node)) for node in web][-1]
        one, other = (node for node in web if node != first)
        status, reservation = ask(first, "PUT", "/seats/1A?guest=a")
        assert (status, reservation["guest"]) == (200, "a")
        assert ask(one, "PUT", "/seats/1A?guest=b") == (409, {"detail": "a has 1A"})
        assert ask(other, "GET", "/seats/1B")[0] == 404
        processes[first].kill()
        processes[first].wait()
        assert ask(one, "PUT", "/seats/1B?guest=b")[0] == 200
        processes[first] = start(first)
        until(lambda: leader(first))
        assert ask(first, "GET", "/seats/1A") == (200, reservation)
        assert ask(first, "GET", "/seats/1B")[1]["guest"] == "b"
        until(lambda: any("token 2" in log.read_text("utf-8") for log in tmp_path.glob("*.log")))
        for node, process in processes.items():
            process.terminate()
            process.wait(60)
            assert "Application shutdown complete" in (tmp_path / f"{node}.log").read_text("utf-8")
    finally:
        for process in processes.values():
            process.kill()
            process.wait()
