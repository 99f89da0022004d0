"""The key-value store grows from three hosts to five and loses all founders, under load.

    python -m benchmarks.hosts [--data DIR]

Each host is a network namespace with a directory of its own, and the commands are those of the
pages in docs/operators/. Clients write all the time, and every acknowledged write is read back
at the end. It needs Linux, root, iproute2 and redis-py, and exits with 2 if it cannot create
namespaces.
"""

import argparse
import itertools
import os
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

HOSTS = range(1, 6)
FOUNDERS = "s1", "s2", "s3"
HOST_OF = {"s1": 1, "s2": 2, "s3": 3, "s4": 4, "s5": 5, "s6": 1, "s7": 2, "s8": 3}
WRITERS = 4
PATIENCE = 120
PLAIN = 'protocol = "Raft"\nrequire_init = true\n'
HEADER = PLAIN + '\n[tls]\nca = "certs/ca.pem"\n'


class Failure(Exception):
    """The cluster did not do what the manual says."""


def ip(line: str) -> None:
    """Run a command of iproute2."""
    subprocess.run(["ip", *line.split()], check=True, capture_output=True, text=True)


def connect_hosts(stack: ExitStack, network: str) -> None:
    """Create the namespace `network`, for the administrator and the clients, and one per host."""
    for name in (network, *(f"{network}-{host}" for host in HOSTS)):
        ip(f"netns add {name}")
        stack.callback(ip, f"netns delete {name}")
        ip(f"-n {name} link set lo up")
    ip(f"-n {network} link add switch up type bridge")
    ip(f"-n {network} address add 10.0.0.254/24 dev switch")
    for host in HOSTS:
        ip(f"-n {network} link add port{host} type veth peer name eth0 netns {network}-{host}")
        ip(f"-n {network} link set port{host} master switch up")
        ip(f"-n {network}-{host} address add 10.0.0.{host}/24 dev eth0")
        ip(f"-n {network}-{host} link set eth0 up")


def tables(*nodes: str) -> str:
    """Return the cluster file's tables for `nodes`."""
    return "".join(
        f'\n[nodes.{node}]\nrole = "Server"\naddress = "10.0.0.{HOST_OF[node]}:7101"\n'
        f'clients = "10.0.0.{HOST_OF[node]}:6379"\n'
        for node in nodes
    )


def until(condition: Callable[[], object], what: str) -> None:
    """Wait for a condition, or fail."""
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise Failure(f"waited {PATIENCE} s for {what}")
        time.sleep(0.05)


class Deployment:
    """The hosts' directories and processes, as the administrator sees them."""

    def __init__(self, stack: ExitStack, network: str, root: Path) -> None:
        self.stack, self.network, self.root = stack, network, root
        self.nodes: dict[str, subprocess.Popen[bytes]] = {}
        self.serving: tuple[str, ...] = FOUNDERS
        self.acknowledged: list[tuple[str, float]] = []

    def command(self, line: str, node: str | None) -> list[str]:
        """Return the arguments that run `accordant LINE` in the right namespace."""
        host = ["ip", "netns", "exec", f"{self.network}-{HOST_OF[node]}"] if node else []
        return [*host, sys.executable, "-m", "accordant", *line.split()]

    def run(self, line: str, node: str | None = None, code: int = 0) -> str:
        """Run `accordant LINE` as the administrator, or on the host of `node`."""
        print(f"{node or 'admin'}$ accordant {line}", flush=True)
        done = subprocess.run(
            self.command(line, node),
            cwd=self.root / (node or ""),
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=4 * PATIENCE,
            check=False,
        )
        print(done.stdout, end="", flush=True)
        if done.returncode != code:
            raise Failure(f"the exit code is {done.returncode}, not {code}")
        return done.stdout

    def install(self, node: str, *listed: str) -> None:
        """Give a node its certificate, and a cluster file with the nodes `listed`."""
        self.run(f"certs node certs {node} --host 10.0.0.{HOST_OF[node]}")
        certs = self.root / node / "certs"
        certs.mkdir(parents=True)
        for name in ("ca.pem", f"{node}.pem", f"{node}-key.pem"):
            shutil.copy(self.root / "certs" / name, certs)
        (self.root / node / "cluster.toml").write_text(HEADER + tables(*listed))

    def start(self, node: str) -> None:
        """Start a node in the background."""
        line = f"node raft --id {node} --cluster cluster.toml --data data --app kv"
        line += "" if node in FOUNDERS else " --join"
        print(f"{node}$ accordant {line} &", flush=True)
        with (self.root / node / "log").open("ab") as log:
            self.nodes[node] = subprocess.Popen(
                self.command(line, node), cwd=self.root / node, stdout=log, stderr=log
            )
        self.stack.callback(self.nodes[node].wait)
        self.stack.callback(self.nodes[node].kill)

    def kill(self, node: str) -> None:
        """Crash a node."""
        self.nodes[node].kill()
        self.nodes[node].wait()

    def expect_refusal(self, node: str) -> None:
        """Wait until a node exits with code 2, and print its reason."""
        until(lambda: self.nodes[node].poll() is not None, f"{node} to exit")
        print((self.root / node / "log").read_text().splitlines()[-1], flush=True)
        if self.nodes[node].returncode != 2:
            raise Failure(f"{node} exited with {self.nodes[node].returncode}, not 2")

    def expect_voters(self, *nodes: str) -> None:
        """Check the output of `members list`."""
        rows = [line.split() for line in self.run("members list").splitlines()]
        voters = {id for id, _, state, *_ in rows if state in ("leader", "voter")}
        if voters != set(nodes):
            raise Failure(f"the voters are {sorted(voters)}, not {sorted(nodes)}")

    def client(self, node: str) -> redis.Redis:
        """Return a client that does not retry."""
        certs = self.root / "certs"
        return redis.Redis(
            f"10.0.0.{HOST_OF[node]}",
            ssl=True,
            ssl_ca_certs=str(certs / "ca.pem"),
            ssl_certfile=str(certs / "app.pem"),
            ssl_keyfile=str(certs / "app-key.pem"),
            socket_timeout=5,
            socket_connect_timeout=5,
            retry=Retry(NoBackoff(), 0),
            decode_responses=True,
        )

    def write(self, writer: int, stop: threading.Event) -> None:
        """Write new keys, and move to the next node after an error or 100 writes."""
        keys = (f"{writer}:{number}" for number in itertools.count())
        for turn in itertools.count(writer):
            serving = self.serving
            try:
                with self.client(serving[turn % len(serving)]) as client:
                    for key in itertools.islice(keys, 100):
                        if stop.wait(0.01):
                            return
                        client.set(key, key)
                        self.acknowledged.append((key, time.monotonic()))
            except redis.RedisError:
                if stop.wait(0.05):
                    return

    @contextmanager
    def load(self) -> Iterator[None]:
        """Write during the block."""
        stop = threading.Event()
        threads = [threading.Thread(target=self.write, args=(n, stop)) for n in range(WRITERS)]
        for thread in threads:
            thread.start()
        try:
            yield
        finally:
            stop.set()
            for thread in threads:
                thread.join()

    @contextmanager
    def stage(self, title: str) -> Iterator[None]:
        """Run a stage, wait for more writes, and print the longest gap between two of them."""
        print(f"\n== {title}", flush=True)
        first = max(len(self.acknowledged) - 1, 0)
        yield
        enough = len(self.acknowledged) + 100
        until(lambda: len(self.acknowledged) >= enough, "writes")
        times = sorted(at for _, at in self.acknowledged[first:])
        gap = max(later - earlier for earlier, later in itertools.pairwise(times))
        print(f"-- {len(times)} writes, longest gap {gap:.2f} s", flush=True)

    def read_back(self, node: str) -> None:
        """Check that a node returns every acknowledged write."""
        keys = [key for key, _ in self.acknowledged]
        with self.client(node) as client:
            for start in range(0, len(keys), 1000):
                some = keys[start : start + 1000]
                if client.mget(some) != some:
                    raise Failure(f"{node} has lost acknowledged writes")


def demonstrate(d: Deployment) -> None:
    """Run all stages; raise `Failure` at the first that goes wrong."""
    for line in ("init certs", "admin certs admin", "client certs app"):
        d.run(f"certs {line}")
    (d.root / "cluster.toml").write_text(HEADER + tables(*FOUNDERS))
    with d.load():
        with d.stage("Found the cluster"):
            for node in FOUNDERS:
                d.install(node, *FOUNDERS)
                d.run(f"node raft --id {node} --cluster cluster.toml --data data --init", node)
                d.start(node)

        with d.stage("Administration needs an administrator certificate"):
            (d.root / "plain.toml").write_text(PLAIN + tables(*FOUNDERS))
            d.run("members remove s3 --certificate app", code=2)
            d.run("members remove s3 --certificate s1", code=2)
            d.run("members remove s3", "s1", code=2)
            d.run("members remove s3 --cluster plain.toml --timeout 1", code=3)
            d.expect_voters(*FOUNDERS)

        with d.stage("Grow to five"):
            for node in ("s4", "s5"):
                d.install(node, *FOUNDERS, node)
                d.start(node)
                d.run(f"members add {node}")
                d.serving += (node,)
            (d.root / "cluster.toml").write_text(HEADER + tables(*FOUNDERS, "s4"))
            d.expect_voters(*d.serving)

        with d.stage("s1 loses its disk, and s6 takes its host and addresses"):
            d.kill("s1")
            shutil.rmtree(d.root / "s1" / "data")
            d.start("s1")
            d.expect_refusal("s1")
            d.install("s6", "s2", "s3", "s6")
            d.start("s6")
            d.run("members replace s1 s6")

        with d.stage("The host of s2 disappears while it leads"):
            d.run("members transfer s2")
            ip(f"-n {d.network} link set port2 down")
            d.kill("s2")
            d.serving = "s3", "s4", "s5", "s6"
            d.run("members remove s2")

        with d.stage("s3 is removed while it leads"):
            d.run("members transfer s3")
            d.run("members remove s3")
            d.expect_refusal("s3")
            d.serving = "s4", "s5", "s6"

        with d.stage("The host of s2 returns with its data"):
            ip(f"-n {d.network} link set port2 up")
            d.start("s2")
            d.expect_refusal("s2")

        with d.stage("All nodes crash, and restart with files that list no other member"):
            for node in d.serving:
                d.kill(node)
            for node in d.serving:
                d.start(node)

        with d.stage("s4 is down while all the nodes that it knows are replaced"):
            d.kill("s4")
            for old, new in (("s5", "s7"), ("s6", "s8")):
                d.install(new, old, new)
                d.start(new)
                (d.root / "cluster.toml").write_text(HEADER + tables(old, new))
                d.serving += (new,)
                d.run(f"members replace {old} {new}")
            d.start("s4")
            d.serving = "s4", "s7", "s8"
            d.run("members transfer s4")
    d.expect_voters(*d.serving)
    for node in d.serving:
        d.read_back(node)
    print(f"\nAll {len(d.acknowledged)} acknowledged writes are on {', '.join(d.serving)}.")


def main() -> int:
    """Create the namespaces, and run the stages in the administrator's."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--data", type=Path, help="a new directory in which to keep data and logs")
    parser.add_argument("--inside", help=argparse.SUPPRESS)
    arguments = parser.parse_args()
    os.environ.setdefault("ACCORDANT_KV_LOG_BYTES", "65536")  # so that nodes are sent snapshots
    with ExitStack() as stack:
        if arguments.inside is None:
            network = f"accordant-{os.getpid()}"
            try:
                connect_hosts(stack, network)
            except (OSError, subprocess.CalledProcessError) as error:
                reason = str(getattr(error, "stderr", error)).strip()
                print(f"network namespaces are unavailable: {reason}", file=sys.stderr)
                return 2
            again = sys.executable, __file__, *sys.argv[1:], "--inside", network
            return subprocess.call(["ip", "netns", "exec", network, *again])
        root = arguments.data or Path(stack.enter_context(tempfile.TemporaryDirectory()))
        root.mkdir(parents=True, exist_ok=True)
        if any(root.iterdir()):
            parser.error(f"{root} is not empty")
        try:
            demonstrate(Deployment(stack, arguments.inside, root.resolve()))
        except Failure as failure:
            print(f"failed: {failure}", file=sys.stderr)
            return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
