"""How the time to check another program's log grows with its length.

Each log is checked at two lengths, in one process, and the ratio of the CPU times is printed. The
time to compile the spec is subtracted. A deviating log has a wrong value near its end.

    python -m benchmarks.logs [LINES]
"""

from __future__ import annotations

import json
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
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
    "orders, deviating": (ORDERS, orders, "Shipped"),
    "elections, deviating": (ELECTION, elections, "ResponseVote"),
}


def measure(spec: Path, events: list[Event], folder: Path) -> tuple[float, accordant.LogResult]:
    """Return the CPU seconds to check the events in a file, and the result."""
    path = folder / "log.jsonl"
    path.write_text("".join(json.dumps(event) + "\n" for event in events))
    began = time.process_time()
    result = accordant.check_log(path, spec=spec)
    return time.process_time() - began, result


def main(lines: int = 1000) -> None:
    """Print a row for each kind of log."""
    print(f"{'log':<24}{'verdict':<10}{lines:>9,} lines{10 * lines:>9,} lines  ratio  of steps")
    with tempfile.TemporaryDirectory() as folder:
        for name, (spec, make, wrong) in CASES.items():
            logs = [list(islice(make(), length)) for length in (30, lines, 10 * lines)]
            for log in logs if wrong else ():
                last = [e for e in log if e["event"] == wrong and "from" not in e][-1]
                last["order" if "order" in last else "term"] = 0
            (base, _), (short, small), (long, large) = (
                min((measure(spec, log, Path(folder)) for _ in range(2)), key=lambda m: m[0])
                for log in logs
            )
            short, long = short - base, long - base
            steps = large.data["attempts"] / small.data["attempts"]
            print(
                f"{name:<24}{large.status:<10}{short:>13.2f} s{long:>13.2f} s"
                f"{long / short:>7.1f}{steps:>10.1f}",
                flush=True,
            )


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
