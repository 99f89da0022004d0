"""How the time and the memory to check another program's log grow with its length.

Each log is checked at two lengths. The CPU times are those of one process, without the time to
compile the spec. With `--memory`, each check is a process of its own, and its peak resident size is
printed. A deviating log has a wrong value near its end.

    python -m benchmarks.logs [--memory] [LINES]
"""

import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from itertools import count, islice
from pathlib import Path
from typing import Any

import accordant

ROOT = Path(__file__).parents[1]
ORDERS = ROOT / "tests/conformance/orders.accord"
ELECTION = ROOT / "tests/conformance/election.accord"
PAXOS = ROOT / "specs/paxos.accord"

Event = dict[str, Any]


def orders() -> Iterator[Event]:
    """Ship order after order; both nodes remember all of them."""
    for number in count():
        order = {"order": f"o{number}"}
        yield {"node": "shop", "event": "Place", **order}
        yield {"node": "shop", "event": "Ship", "to": "depot", **order}
        yield {"node": "depot", "event": "Ship", "from": "shop", **order}
        yield {"node": "depot", "event": "Shipped", **order}
        yield {"node": "depot", "event": "Confirm", "to": "shop", **order}
        yield {"node": "shop", "event": "Confirm", "from": "depot", **order}
        yield {"node": "shop", "event": "Done", **order}


def outputs() -> Iterator[Event]:
    """Log only the outputs of `orders`: every step is hidden."""
    return (event for event in orders() if event["event"] in ("Shipped", "Done"))


def _exchange(sender: str, receiver: str, name: str, **fields: Any) -> Iterator[Event]:
    yield {"node": sender, "event": name, "to": receiver, **fields}
    yield {"node": receiver, "event": name, "from": sender, **fields}


def elections() -> Iterator[Event]:
    """Elect the nodes in turn; timeouts, crashes and answers are hidden."""
    for term in count(1):
        leader, *others = (f"n{(term + index) % 3}" for index in range(3))
        for name in ("RequestVote", "AppendEntries"):
            for other in others:
                yield {"node": leader, "event": name, "to": other, "term": term}
            for other in others:
                yield {"node": other, "event": name, "from": leader, "term": term}
                if name == "RequestVote" and other == others[0]:
                    yield from _exchange(other, leader, "ResponseVote", term=term)


def heartbeats() -> Iterator[Event]:
    """Elect one leader, which then stays: the model's state does not grow."""
    yield from islice(elections(), 10)
    while True:
        for other in ("n2", "n0"):
            yield from _exchange("n1", other, "AppendEntries", term=1)


def repeats() -> Iterator[Event]:
    """Ship three orders, and then confirm duplicates of them: the model's state does not grow."""
    yield from islice(orders(), 21)
    for number in count():
        order = f"o{number % 3}"
        yield {"node": "depot", "event": "Ship", "from": "shop", "order": order}
        yield from _exchange("depot", "shop", "Confirm", order=order)


def ballots() -> Iterator[Event]:
    """Run the first phase of Paxos again and again; each ballot is picked in a hidden step."""
    for number in count(1):
        proposer, acceptor = f"p{number % 2}", f"a{number % 3}"
        yield from _exchange(proposer, acceptor, "Prepare", ballot=number)
        yield from _exchange(acceptor, proposer, "Promise", ballot=number, accepted=None)


CASES: dict[str, tuple[Path, Callable[[], Iterator[Event]], str | None]] = {
    "orders, all messages": (ORDERS, orders, None),
    "orders, only outputs": (ORDERS, outputs, None),
    "Paxos, messages": (PAXOS, ballots, None),
    "elections, messages": (ELECTION, elections, None),
    "heartbeats": (ELECTION, heartbeats, None),
    "duplicates": (ORDERS, repeats, None),
    "duplicates, deviating": (ORDERS, repeats, "Confirm"),
    "orders, deviating": (ORDERS, orders, "Shipped"),
    "elections, deviating": (ELECTION, elections, "ResponseVote"),
}


def log_of(name: str, length: int) -> Iterator[Event]:
    """Yield the events of a case."""
    _, make, wrong = CASES[name]
    events = enumerate(islice(make(), length))
    last = max((n for n, e in events if e["event"] == wrong and "from" not in e), default=None)
    for number, event in enumerate(islice(make(), length)):
        yield event | {"order" if "order" in event else "term": 0} if number == last else event


def _written(events: Iterable[Event], folder: Path) -> Path:
    with (path := folder / "log.jsonl").open("w") as file:
        file.writelines(json.dumps(event) + "\n" for event in events)
    return path


def measure(name: str, length: int, folder: Path) -> tuple[float, accordant.LogResult]:
    """Return the CPU seconds to check a log in a file, and the result."""
    path = _written(log_of(name, length), folder)
    began = time.process_time()
    result = accordant.check_log(path, spec=CASES[name][0])
    return time.process_time() - began, result


def peak(name: str, length: int, folder: Path) -> tuple[float, str]:
    """Return the peak resident megabytes of the command that checks a log, and its verdict."""
    arguments = ["check-trace", _written(log_of(name, length), folder), "--spec", CASES[name][0]]
    command = [sys.executable, "-m", "accordant", *map(str, arguments), "--json"]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None
        status = json.load(process.stdout)["status"]
        size = os.wait4(process.pid, 0)[2].ru_maxrss
    return size / (1e6 if sys.platform == "darwin" else 1e6 / 1024), status


def memory(lines: int = 10_000) -> None:
    """Print a row of peak sizes for logs whose model has a fixed state, and a growing one."""
    print(f"{'log':<24}{'verdict':<10}{lines:>9,} lines{10 * lines:>9,} lines")
    with tempfile.TemporaryDirectory() as folder:
        for name in ("heartbeats", "duplicates, deviating", "elections, messages"):
            (short, _), (long, status) = (peak(name, n, Path(folder)) for n in (lines, 10 * lines))
            print(f"{name:<24}{status:<10}{short:>12.0f} MB{long:>12.0f} MB", flush=True)


def main(lines: int = 1000) -> None:
    """Print a row of times for each kind of log."""
    print(f"{'log':<24}{'verdict':<10}{lines:>9,} lines{10 * lines:>9,} lines  ratio  of steps")
    with tempfile.TemporaryDirectory() as folder:
        for name in CASES:
            (base, _), (short, small), (long, large) = (
                min((measure(name, length, Path(folder)) for _ in range(2)), key=lambda m: m[0])
                for length in (30, lines, 10 * lines)
            )
            short, long = short - base, long - base
            steps = large.data["attempts"] / small.data["attempts"]
            print(
                f"{name:<24}{large.status:<10}{short:>13.2f} s{long:>13.2f} s"
                f"{long / short:>7.1f}{steps:>10.1f}",
                flush=True,
            )


if __name__ == "__main__":
    numbers = [int(word) for word in sys.argv[1:] if word != "--memory"]
    (memory if "--memory" in sys.argv else main)(*numbers)
