"""The job queue under random pauses, kills, restarts, dumps and a rolling upgrade.

    python -m benchmarks.job_queue.endurance [--seconds 180] [--seed 1] [--programs DIR]...

Three processes enqueue and run jobs. They begin with the released queue, and are upgraded one at a
time after a third of the run. Then a job arrives that ends every process which runs it. Meanwhile
one fault follows another. The figures are the longest time in which no job ended, and the jobs
that were lost, repeated, cut short by a graceful stop, or wrongly dead. Jobs are repeated by
design after a kill or a long pause; the exit code is 1 if one is lost or wrongly dead.

It starts a server of its own, once for each directory with PostgreSQL's programs, or else from
PATH. `micromamba create -p DIR -c conda-forge postgresql` installs the newest into DIR/bin.
"""

import argparse
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Final

import psycopg
from accordant_runtime import start

from benchmarks.job_queue.endurance_node import POISON
from generated import job_queue
from tests.job_queue.versions import second_queue
from tests.servers.postgresql import PostgreSQL

_NODES: Final = 3
_PATIENCE: Final = 120.0


def jobs_in(url: str, variable: str) -> set[str]:
    """Return the keys of one of the queue's variables."""
    with psycopg.connect(url) as connection:
        rows = connection.execute(f"SELECT key FROM job_queue__database__{variable}".encode())
        return {json.loads(key) for (key,) in rows}


class Node:
    """One process. Its events go to the file `log`, and its messages to another beside it."""

    def __init__(self, module: Path, url: str, rate: float, log: Path) -> None:
        self.module = module
        self.log = log
        command = [sys.executable, "-m", "benchmarks.job_queue.endurance_node"]
        with log.open("w") as events, log.with_suffix(".messages").open("w") as messages:
            self.process = subprocess.Popen(
                [*command, str(module), url, str(rate)], stdout=events, stderr=messages
            )

    def jobs(self, event: str) -> list[str]:
        """Return the jobs of which it has reported an event."""
        lines = (line.partition(" ") for line in self.log.read_text().splitlines())
        return [job for kind, _, job in lines if kind == event]


class Stalls(threading.Thread):
    """Measures the `longest` time in which no job has ended, and notes the fault `during` it."""

    def __init__(self, url: str) -> None:
        super().__init__(daemon=True)
        self._url = url
        self.ended = threading.Event()
        self.longest = 0.0
        self.fault = ""
        self.during = ""

    def run(self) -> None:
        """Count the finished jobs until the run has `ended`."""
        count = None
        changed_at = time.monotonic()
        fault = self.fault
        while not self.ended.wait(0.1):
            with suppress(psycopg.OperationalError), psycopg.connect(self._url) as connection:
                connection.autocommit = True
                while not self.ended.wait(0.1):
                    found = connection.execute("SELECT count(*) FROM job_queue__database__result")
                    now = time.monotonic()
                    if now - changed_at > self.longest:
                        self.longest = now - changed_at
                        self.during = " and ".join(dict.fromkeys((fault, self.fault)))
                    if (row := found.fetchone()) != count:
                        count = row
                        changed_at = now
                        fault = self.fault


class Run:
    """The processes of one run, which are restarted as by a supervisor, and its faults."""

    def __init__(self, server: PostgreSQL, folder: Path, options: argparse.Namespace) -> None:
        self._server = server
        self._folder = folder
        self._rate = options.rate / _NODES
        self._random = Random(options.seed)
        self.url = server.database()
        self.all: list[Node] = []
        self.running: list[Node] = []
        self.faults = Counter[str]()
        self.stalls = Stalls(self.url)

    def _started(self, module: Path) -> Node:
        node = Node(module, self.url, self._rate, self._folder / f"{len(self.all)}.log")
        self.all.append(node)
        return node

    def _wait(self, is_over: Callable[[], bool]) -> None:
        deadline = time.monotonic() + _PATIENCE
        while True:
            for place, node in enumerate(self.running):
                if node.process.poll() is not None:
                    self.running[place] = self._started(node.module)
            if is_over():
                return
            if time.monotonic() > deadline:
                messages = self.all[-1].log.with_suffix(".messages").read_text()
                raise SystemExit(f"the queue is stuck; its last process says:\n{messages[-2000:]}")
            time.sleep(0.05)

    def _sleep(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        self._wait(lambda: time.monotonic() >= end)

    def _wait_for_all(self) -> None:
        self._wait(lambda: all(node.log.stat().st_size for node in self.running))

    def _pause(self, node: Node) -> None:
        node.process.send_signal(signal.SIGSTOP)
        self._sleep(self._random.choice((0.2, 0.2, 1, 1, 3, 12)))
        node.process.send_signal(signal.SIGCONT)

    def _kill(self, node: Node) -> None:
        node.process.kill()
        node.process.wait()

    def _stop(self, node: Node) -> None:
        node.process.terminate()
        node.process.wait()

    def _dump(self, _: Node) -> None:
        subprocess.run(["pg_dump", self.url], stdout=subprocess.DEVNULL, check=True)

    def _restart_server(self, _: Node) -> None:
        self._server.stop()
        self._server.start()

    def _upgrade(self) -> None:
        self.stalls.fault = "the upgrade"
        for node in [*self.running]:
            node.module = Path(job_queue.__file__)
        for node in [*self.running]:
            self._stop(node)
            self._wait_for_all()
        services = {"Database": self.url}
        with start(job_queue, role="Front", services=services, log_level="error") as front:
            front.call(job_queue.Enqueue(POISON), job_queue.Queued, timeout=_PATIENCE)

    def _harm(self, seconds: float) -> None:
        faults = {
            "a pause": self._pause,
            "a kill": self._kill,
            "a stop": self._stop,
            "a dump": self._dump,
            "a restart of the server": self._restart_server,
        }
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            [name] = self._random.choices([*faults], weights=(8, 2, 2, 2, 1))
            self.stalls.fault = name
            self.faults[name] += 1
            faults[name](self._random.choice(self.running))
            self._wait_for_all()
            self._sleep(self._random.uniform(0.2, 1))

    def endure(self, seconds: float) -> None:
        """Run the queue under faults, and then until the jobs of that time have ended."""
        try:
            self.running += [self._started(second_queue()) for _ in range(_NODES)]
            self._wait_for_all()
            self.stalls.start()
            self._harm(seconds / 3)
            self._upgrade()
            self._harm(2 * seconds / 3)
            self.stalls.fault = "no fault"
            waiting = jobs_in(self.url, "open")
            while waiting & jobs_in(self.url, "open"):
                self._sleep(1)
                if self.stalls.longest > _PATIENCE:
                    raise SystemExit("the queue is stuck")
        finally:
            self.stalls.ended.set()
            for node in self.running:
                self._kill(node)


def report(run: Run) -> bool:
    """Print the figures of a run; return whether no job was lost or wrongly dead."""
    finished = jobs_in(run.url, "result")
    dead = jobs_in(run.url, "dead")
    queued = {job for node in run.all for job in node.jobs("queued")}
    charged = {job for node in run.all for job in node.jobs("charged")}
    attempts = Counter(job for node in run.all for job in node.jobs("began") if job != POISON)
    lost = (queued - finished - dead - jobs_in(run.url, "open")) | (finished - charged)
    cut_short = sum(len(node.jobs("abandoned")) for node in run.all)
    print("  faults:", ", ".join(f"{name}: {count}" for name, count in sorted(run.faults.items())))
    print(f"  finished jobs: {len(finished)}")
    print(f"  longest time in which none ended: {run.stalls.longest:.1f} s ({run.stalls.during})")
    print(f"  lost: {len(lost)}")
    print(f"  repeated: {sum(count > 1 for count in attempts.values())}")
    print(f"  cut short by a graceful stop: {cut_short}")
    print(f"  wrongly dead: {len(dead - {POISON})}")
    return not lost and dead == {POISON}


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--seconds", type=float, default=180, help="of faults, on each server")
    parser.add_argument("--rate", type=float, default=60, help="new jobs per second")
    parser.add_argument("--seed", type=int, default=1, help="of the faults")
    parser.add_argument("--programs", action="append", help="a directory that has `postgres`")
    options = parser.parse_args()
    for programs in options.programs or ():
        if not Path(programs, "postgres").is_file():
            parser.error(f"{programs} has no `postgres`; name the directory `bin` of a PostgreSQL")
    path = os.environ["PATH"]
    passed = []
    for programs in options.programs or [None]:
        os.environ["PATH"] = path if programs is None else programs + os.pathsep + path
        with PostgreSQL(fsync="on") as server, tempfile.TemporaryDirectory() as folder:
            print("PostgreSQL", server.sql("SHOW server_version")[0][0], flush=True)
            run = Run(server, Path(folder), options)
            run.endure(options.seconds)
            passed.append(report(run))
            log = (server.directory / "log").read_text().splitlines()
            errors = Counter(line.partition(" ERROR: ")[2].strip() for line in log)
            del errors[""]
            print(f"  errors in the server's log: {errors.total()}", *errors, sep="\n    ")
    sys.exit(0 if all(passed) else 1)


if __name__ == "__main__":
    main()
