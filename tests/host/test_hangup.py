"""A SIGHUP that arrives while a node starts is acted on when the node runs."""

import subprocess
import sys
import threading
from pathlib import Path

import pytest

from benchmarks.ports import free_ports

PROGRAM = """
import signal, sys

def hang_up(event, arguments):
    if event == "import" and arguments[0] == {module!r}:
        signal.raise_signal(signal.SIGHUP)

sys.addaudithook(hang_up)
from {command}.main import main
sys.exit(main())
"""


@pytest.mark.ci
@pytest.mark.slow(but=["*-words1-*"])
@pytest.mark.parametrize(
    ("command", "words", "module"),
    [
        ("accordant.command", ["node"], "accordant.api.process"),
        ("accordant_runtime.node_command", [], "accordant_runtime.node_command.run"),
    ],
)
def test_a_hangup_during_the_imports_is_held_back(
    tmp_path: Path, command: str, words: list[str], module: str
) -> None:
    (tmp_path / "c.toml").write_text(
        f'protocol = "Raft"\n[nodes.s1]\nrole = "Server"\naddress = "127.0.0.1:{free_ports(1)[0]}"'
    )
    line = [sys.executable, "-c", PROGRAM.format(command=command, module=module), *words]
    line += ["raft", "--id", "s1", "--cluster", "c.toml", "--data", "s1"]
    with subprocess.Popen(line, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as node:
        # If the module is never imported, there is no signal, and the node would run for ever.
        limit = threading.Timer(120, node.kill)
        limit.start()
        try:
            assert any("cluster file read again" in event for event in node.stderr or ())
        finally:
            limit.cancel()
            node.terminate()
    assert node.returncode == 0
