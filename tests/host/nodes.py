"""Clusters of `accordant node` processes, in which each may run another module or cluster file.

One whose module has been changed, and still says that it was built of the same spec, is a faulty
node: its certificate and its hello are in order, and what it sends is not.
"""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from pathlib import Path
from threading import Condition, Thread
from typing import IO, Any, Final

from accordant_runtime.host.config import ClusterConfig, dump_config

from tests.processes import started

ROOT: Final = Path(__file__).parents[2]
SECONDS: Final = 30.0


class Process:
    """One node; `heard` is what its application has printed, `log` what the node has logged."""

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self.process = process
        self.heard: list[Any] = []
        self.log: list[Any] = []
        self._arrived = Condition()
        assert process.stdout is not None
        assert process.stderr is not None
        for stream, lines in ((process.stdout, self.heard), (process.stderr, self.log)):
            Thread(target=self._read, args=(stream, lines), daemon=True).start()

    def _read(self, stream: IO[str], lines: list[Any]) -> None:
        for line in stream:
            with self._arrived:
                lines.append(json.loads(line) if line.startswith("{") else line)
                self._arrived.notify_all()

    def until(self, condition: Callable[[], Any]) -> Any:
        """Wait until a condition of what was heard or logged holds; return what it gives."""
        with self._arrived:
            if found := self._arrived.wait_for(condition, SECONDS):
                return found
        raise TimeoutError(f"heard {self.heard[-5:]}, logged {self.log[-5:]}")

    def logged(self, event: str, **about: object) -> Any:
        """Wait for a line of the log, and return it."""

        def found() -> Any:
            return next(
                (
                    line
                    for line in self.log
                    if isinstance(line, dict)
                    and line["event"] == event
                    and about.items() <= line.items()
                ),
                None,
            )

        return self.until(found)

    def request(self, name: str, *fields: object) -> bool:
        """Give the node a request; return whether it took it."""
        before = sum("taken" in line for line in self.heard)
        assert self.process.stdin is not None
        self.process.stdin.write(json.dumps({name: fields}) + "\n")
        self.process.stdin.flush()

        def answers() -> list[bool]:
            return [line["taken"] for line in self.heard if "taken" in line][before:]

        taken: list[bool] = self.until(answers)
        return taken[0]

    def stop(self) -> int:
        """Stop it gracefully; return its exit code."""
        self.process.terminate()
        return self.process.wait(SECONDS)


@contextmanager
def node(directory: Path, id: str, module: Path, config: ClusterConfig) -> Iterator[Process]:
    """Run one node of a cluster, with `Spoken` for its application; it is killed in the end."""
    (directory / id).mkdir(exist_ok=True)
    cluster = directory / id / "cluster.toml"
    cluster.write_text(dump_config(config))
    command = [
        *(sys.executable, "-m", "accordant", "node", str(module), "--id", id),
        *("--cluster", str(cluster), "--data", str(directory / id / "data")),
        *("--app", "tests.host.applications:Spoken"),
    ]
    with started(
        command,
        cwd=ROOT,
        env=os.environ | {"PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    ) as running:
        try:
            yield Process(running)
        finally:
            running.kill()


@contextmanager
def nodes(
    directory: Path, modules: Mapping[str, Path], configs: Mapping[str, ClusterConfig]
) -> Iterator[dict[str, Process]]:
    """Run several nodes, each with its module and its cluster file, until all have started."""
    with ExitStack() as stack:
        found = {
            id: stack.enter_context(node(directory, id, modules[id], configs[id])) for id in modules
        }
        for process in found.values():
            process.logged("started")
        yield found


def connected(found: Mapping[str, Process]) -> None:
    """Wait until all nodes have connections to each other."""
    deadline = time.monotonic() + SECONDS
    for id, process in found.items():
        for other in found.keys() - {id}:
            assert time.monotonic() < deadline
            process.logged("connected", peer=other)
