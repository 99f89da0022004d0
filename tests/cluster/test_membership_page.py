"""The hosts whose members the manual changes, as processes on the loopback."""

import json
import re
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from benchmarks.ports import free_port
from tests.manual import read

PAGE = "docs/operators/members-and-disks.md#changing-the-members"
ACCORDANT = sys.executable, "-m", "accordant"


@pytest.mark.slow
def test_a_node_joins_and_replaces_a_founder(tmp_path: Path) -> None:
    def accordant(line: str) -> str:
        command = [*ACCORDANT, *line.split()]
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def start(id: str, *more: str) -> subprocess.Popen[bytes]:
        line = f"node raft --id {id} --cluster cluster.toml --data {id} --app kv".split()
        node = stack.enter_context(subprocess.Popen([*ACCORDANT, *line, *more], cwd=tmp_path))
        stack.callback(node.kill)
        return node

    text = re.sub(r"10\.0\.0\.\d:\d+", lambda _: f"127.0.0.1:{free_port()}", read(PAGE))
    founders, joiner = re.findall(r"```toml\n(.*?)```", text, re.DOTALL)
    (tmp_path / "cluster.toml").write_text(founders)
    for line in ("init certs", "admin certs admin", "node certs s1 s2 s3 s4"):
        accordant(f"certs {line}")
    with ExitStack() as stack:
        nodes = {}
        for id in ("s1", "s2", "s3"):
            accordant(f"node raft --id {id} --cluster cluster.toml --data {id} --init")
            nodes[id] = start(id)
        accordant("members transfer s1")
        (tmp_path / "cluster.toml").write_text(founders + joiner)
        start("s4", "--join")
        accordant("members replace s1 s4")
        assert nodes["s1"].wait(30) == 2
        listed = json.loads(accordant("members list --json"))
        states = [member["state"].replace("leader", "voter") for member in listed]
        assert states == ["removed", "voter", "voter", "voter"]
