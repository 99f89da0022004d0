"""The systems that are compared, each as three processes on this machine."""

import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import time
import urllib.request
from collections.abc import Mapping
from importlib.metadata import PackageNotFoundError, version
from pathlib import Path
from typing import Any, Protocol

from benchmarks.kv.load import Address, LoadError, MakeWire
from benchmarks.kv.wires import Grpc, Resp
from benchmarks.ports import free_ports

ROOT = Path(__file__).parents[2]
NODES = ("s1", "s2", "s3")


class System(Protocol):
    """A system that is reached over sockets."""

    name: str
    make_wire: MakeWire
    fresh_reads: bool
    """Whether a read shows all writes before it, and so is worth measuring."""

    @staticmethod
    def version() -> str | None:
        """Return its version, which may be empty; None if it is not installed."""

    @property
    def clients(self) -> Mapping[str, Address]:
        """Return where clients reach the nodes."""

    def start(self, directory: Path) -> None:
        """Start three nodes that keep their data in a directory, and wait for a leader."""

    def leader(self) -> str:
        """Return the node that leads; `LoadError` if none does."""

    def kill(self, node: str) -> None:
        """Kill a node, at once."""

    def stop(self) -> None:
        """Stop all."""


class _Processes:
    """Three processes."""

    def __init__(self, root: Path = ROOT) -> None:
        self._root = root
        self.clients: dict[str, Address] = {}
        self._processes: dict[str, subprocess.Popen[bytes]] = {}

    def _run(self, node: str, directory: Path, *command: str) -> None:
        path = os.pathsep.join(str(self._root / part) for part in ("compiler", "runtime"))
        environment = os.environ | ({} if self._root == ROOT else {"PYTHONPATH": path})
        with (directory / f"{node}.log").open("ab") as output:
            self._processes[node] = subprocess.Popen(
                command, stdout=output, stderr=output, cwd=self._root, env=environment
            )

    def leader(self) -> str:
        raise NotImplementedError

    def wait(self) -> str:
        """Wait for a leader."""
        deadline = time.monotonic() + 60
        while True:
            try:
                return self.leader()
            except OSError, LoadError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.1)

    def kill(self, node: str) -> None:
        """Kill a node, at once."""
        process = self._processes.pop(node)
        process.send_signal(signal.SIGKILL)
        process.wait()

    def stop(self) -> None:
        """Stop all."""
        for process in self._processes.values():
            process.terminate()
        for process in self._processes.values():
            try:
                process.wait(10)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self._processes = {}


class Accordant(_Processes):
    """This service on `module`, the generated Raft.

    `profile` is the directory for profiles of the nodes, if they are to be made. `root` is the
    checkout whose code they run.
    """

    name = "this"
    make_wire: MakeWire = Resp
    fresh_reads = True

    def __init__(self, module: Path, profile: Path | None = None, root: Path = ROOT) -> None:
        super().__init__(root)
        self._module = module
        self._profile = profile

    @staticmethod
    def version() -> str:
        """Return nothing: it is that of this commit."""
        return ""

    def start(self, directory: Path) -> None:
        """Start three nodes."""
        directory.mkdir(parents=True)
        ports = free_ports(6)
        lines = ['protocol = "Raft"']
        for number, node in enumerate(NODES):
            peers, clients = ports[2 * number : 2 * number + 2]
            lines += [
                f"[nodes.{node}]",
                'role = "Server"',
                f'address = "127.0.0.1:{peers}"',
                f'clients = "127.0.0.1:{clients}"',
            ]
            self.clients[node] = ("127.0.0.1", clients)
        cluster = directory / "cluster.toml"
        cluster.write_text("\n".join(lines) + "\n", "utf-8")
        for node in NODES:
            place = ["--cluster", str(cluster), "--data", str(directory / node)]
            program = ["-m", "accordant.command.main"]
            if self._profile is not None:
                program = ["-m", "benchmarks.kv.profiled", str(self._profile / f"{node}.pstats")]
            self._run(
                node,
                directory,
                *(sys.executable, *program),
                *("node", str(self._module), "--id", node, *place),
                *("--app", "accordant_runtime.kv.service:application", "--log-level", "warning"),
            )
        self.wait()

    def leader(self) -> str:
        """Return the node that leads; `LoadError` if none does."""
        for node, address in self.clients.items():
            if node not in self._processes:
                continue
            with socket.create_connection(address, 5) as connection:
                connection.sendall(b"INFO raft\r\nQUIT\r\n")
                said = b"".join(iter(lambda: connection.recv(65536), b""))
            leader = said.partition(b"raft_leader:")[2].partition(b"\r\n")[0].decode()
            committed = said.partition(b"raft_committed:")[2].partition(b"\r\n")[0]
            if leader in self._processes and int(committed or b"0"):
                return leader
        raise LoadError("no leader")


class Etcd(_Processes):
    """etcd; its reads are linearizable."""

    name = "etcd"
    make_wire: MakeWire = Grpc
    fresh_reads = True

    @staticmethod
    def version() -> str | None:
        """Return its version; None if there is no etcd on the PATH."""
        if shutil.which("etcd") is None:
            return None
        said = subprocess.run(["etcd", "--version"], capture_output=True, text=True, check=True)
        return said.stdout.splitlines()[0].rpartition(" ")[2]

    def start(self, directory: Path) -> None:
        """Start three nodes."""
        directory.mkdir(parents=True)
        ports = free_ports(6)
        peers = {node: f"http://127.0.0.1:{ports[2 * n]}" for n, node in enumerate(NODES)}
        for number, node in enumerate(NODES):
            port = ports[2 * number + 1]
            self.clients[node] = ("127.0.0.1", port)
            mine = f"http://127.0.0.1:{port}"
            self._run(
                node,
                directory,
                *("etcd", "--name", node, "--data-dir", str(directory / node)),
                *("--listen-peer-urls", peers[node]),
                *("--initial-advertise-peer-urls", peers[node]),
                *("--listen-client-urls", mine, "--advertise-client-urls", mine),
                *("--initial-cluster", ",".join(f"{n}={url}" for n, url in peers.items())),
                *("--initial-cluster-state", "new", "--log-level", "error"),
            )
        self.wait()

    def leader(self) -> str:
        """Return the node that leads; `LoadError` if none does."""
        for node, (host, port) in self.clients.items():
            if node not in self._processes:
                continue
            url = f"http://{host}:{port}/v3/maintenance/status"
            with urllib.request.urlopen(url, b"{}", 5) as answer:
                status: dict[str, Any] = json.load(answer)
            if status.get("leader", "0") == status["header"]["member_id"]:
                return node
        raise LoadError("no leader")


class PySyncObj(_Processes):
    """PySyncObj with a journal, behind a small server (benchmarks/kv/pysyncobj_node.py).

    It reads a process's own memory, which may be old.
    """

    name = "PySyncObj"
    make_wire: MakeWire = Resp
    fresh_reads = False

    @staticmethod
    def version() -> str | None:
        """Return its version; None if it is not installed."""
        try:
            return version("pysyncobj")
        except PackageNotFoundError:
            return None

    def start(self, directory: Path) -> None:
        """Start three nodes."""
        directory.mkdir(parents=True)
        ports = free_ports(6)
        addresses = [f"127.0.0.1:{port}" for port in ports[:3]]
        for node, address, port in zip(NODES, addresses, ports[3:], strict=True):
            others = [other for other in addresses if other != address]
            self.clients[node] = ("127.0.0.1", port)
            self._run(
                node,
                directory,
                *(sys.executable, "-m", "benchmarks.kv.pysyncobj_node"),
                *(str(port), str(directory / f"{node}.journal"), address, *others),
            )
        self.wait()

    def leader(self) -> str:
        """Return the node that leads; `LoadError` if none does."""
        for node, address in self.clients.items():
            if node in self._processes:
                with socket.create_connection(address, 5) as connection:
                    connection.sendall(b"LEADER\r\n")
                    if connection.recv(100) == b"1\r\n":
                        return node
        raise LoadError("no leader")
