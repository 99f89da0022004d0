"""Runs three members of etcd on 127.0.0.1, kills, pauses and restarts them, and keeps their logs.

    python examples/etcd/cluster.py DIRECTORY [FAULTS]

The directory is created, and gets the logs. The program `etcd` must be on the PATH.
"""

import json
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

NAMES = ("m1", "m2", "m3")


class Cluster:
    """The members, each with a free port for its peers and one for clients."""

    def __init__(self, etcd: str, logs: Path, data: Path) -> None:
        self.etcd, self.logs, self.data = etcd, logs, data
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        with ExitStack() as stack:
            held = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(6)]
            urls = [f"http://127.0.0.1:{one.getsockname()[1]}" for one in held]
        self.peers = dict(zip(NAMES, urls[:3], strict=True))
        self.clients = dict(zip(NAMES, urls[3:], strict=True))

    def start(self, names: Sequence[str]) -> None:
        """Start members, which continue their logs."""
        for name in names:
            options = {
                "name": name,
                "data-dir": self.data / name,
                "logger": "zap",
                "log-outputs": "stderr",
                "listen-peer-urls": self.peers[name],
                "initial-advertise-peer-urls": self.peers[name],
                "listen-client-urls": self.clients[name],
                "advertise-client-urls": self.clients[name],
                "initial-cluster": ",".join(f"{n}={url}" for n, url in self.peers.items()),
                "heartbeat-interval": 50,
                "election-timeout": 300,
                "pre-vote": "false",
            }
            command = [self.etcd, *(f"--{key}={value}" for key, value in options.items())]
            with (self.logs / f"{name}.log").open("ab") as log:
                self.running[name] = subprocess.Popen(command, stdout=log, stderr=log, env={})

    def kill(self, names: Sequence[str]) -> None:
        """End members with SIGKILL."""
        for name in names:
            self.running[name].kill()
        for name in names:
            self.running.pop(name).wait()

    def leader(self, names: Sequence[str]) -> str:
        """Wait until one of some members leads."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        for _ in range(300):
            for name in names:
                url = f"{self.clients[name]}/v3/maintenance/status"
                with suppress(OSError), opener.open(url, b"{}", timeout=0.5) as response:
                    status = json.load(response)
                    if status.get("leader") == status["header"]["member_id"]:
                        return name
            time.sleep(0.1)
        raise SystemExit(f"etcd elected no leader; see {self.logs}")

    def fault(self, number: int) -> None:
        """Pause the leader, or kill one, two or all members, and then let the cluster recover."""
        leader = self.leader(NAMES)
        others = [name for name in NAMES if name != leader]
        if victims := [leader, *others][: (number + 1) % 4]:
            self.kill(victims)
            time.sleep(1)
            self.start(victims)
        else:
            self.running[leader].send_signal(signal.SIGSTOP)
            self.leader(others)
            self.running[leader].send_signal(signal.SIGCONT)
        time.sleep(0.5)


def main(directory: str = "etcd-logs", faults: str = "8") -> None:
    """Run the cluster through some faults."""
    if (etcd := shutil.which("etcd")) is None:
        raise SystemExit("etcd is not on the PATH")
    if (logs := Path(directory)).exists():
        raise SystemExit(f"{logs} exists; name a new directory")
    logs.mkdir(parents=True)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as data:
        cluster = Cluster(etcd, logs, Path(data))
        try:
            cluster.start(NAMES)
            for number in range(int(faults)):
                cluster.fault(number)
            cluster.leader(NAMES)
        finally:
            cluster.kill(list(cluster.running))


if __name__ == "__main__":
    main(*sys.argv[1:])
