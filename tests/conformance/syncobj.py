"""PySyncObj's elections, observed at its transport and checked against `election.accord`.

The library runs unchanged, in this process, on a simulated network and clock. The log is plain
text; `event` maps it. This prints the table of docs/measurements.md for the installed version:

    python -m tests.conformance.syncobj
"""

import heapq
import logging
import random
import re
import sys
import tempfile
from collections import Counter, defaultdict
from itertools import count
from pathlib import Path
from unittest.mock import patch

import accordant
from pysyncobj import SyncObj, SyncObjConf
from pysyncobj.node import Node
from pysyncobj.transport import Transport
from pysyncobj.version import VERSION

SPEC = Path(__file__).with_name("election.accord")
TICK = 0.02
SCENARIOS = {
    "no restarts": {},
    "restarts, with a journal file": {"restarts": True, "journal": True},
    "restarts, without one": {"restarts": True},
    "duplicated messages, five nodes": {"duplicates": True, "nodes": "abcde"},
}


def event(line):
    """Map `1.20 a -> b request_vote term=1`, the same with `<-`, or `1.20 a restarted`."""
    if found := re.fullmatch(r"\S+ (\w+) (->|<-) (\w+) (\w+) term=(\d+)", line):
        node, arrow, peer, name, term = found.groups()
        return {"node": node, "event": name, "to" if arrow == "->" else "from": peer, "term": term}
    if found := re.fullmatch(r"\S+ (\w+) restarted", line):
        return {"node": found[1], "event": "restart"}
    return None


class Wire(Transport):
    def __init__(self, cluster, name):
        super().__init__(None, None, None)
        self.cluster, self.name = cluster, name

    def send(self, node, message):
        self.cluster.send(self.name, node.id, message)
        return True


class Cluster:
    """Each link is ordered, like TCP. Now and then one node is cut off, or restarted."""

    def __init__(self, seed, folder, nodes="abc", restarts=False, journal=False, duplicates=False):
        self.random, self.folder, self.names = random.Random(seed), Path(folder), nodes
        self.restarts, self.journal, self.duplicates = restarts, journal, duplicates
        self.now, self.serial, self.isolated = 0.0, count(), None
        self.lines, self.flying, self.arrival, self.running = [], [], defaultdict(float), {}

    def log(self, node, arrow, peer, message):
        term = f" term={message['term']}" if "term" in message else ""
        self.lines.append(f"{self.now:.2f} {node} {arrow} {peer} {message['type']}{term}")

    def send(self, sender, receiver, message):
        self.log(sender, "->", receiver, message)
        if self.isolated not in (sender, receiver):
            link = sender, receiver
            self.arrival[link] = max(self.arrival[link], self.now + self.random.uniform(0, 0.25))
            for _ in range(1 + (self.duplicates and self.random.random() < 0.2)):
                heapq.heappush(self.flying, (self.arrival[link], next(self.serial), link, message))

    def start(self, name):
        wire, others = Wire(self, name), [Node(other) for other in self.names if other != name]
        journal = str(self.folder / f"{name}.journal") if self.journal else None
        conf = SyncObjConf(autoTick=False, journalFile=journal, leaderFallbackTimeout=2.0)
        self.running[name] = SyncObj(Node(name), others, conf, transport=wire), wire
        for other in others:
            wire._onNodeConnected(other)

    def run(self, seconds):
        with (
            patch("pysyncobj.syncobj.monotonicTime", lambda: self.now),
            patch("pysyncobj.syncobj.random", self.random),
            patch.object(Node, "__hash__", lambda node: ord(node.id)),  # the same order in each run
        ):
            for name in self.names:
                self.start(name)
            for _ in range(round(seconds / TICK)):
                self.tick()
            for node, _ in self.running.values():
                node.destroy()
        return self.lines

    def tick(self):
        self.now += TICK
        if self.random.random() < TICK / 1.5:
            self.isolated = self.random.choice([None, *self.names])
        if self.restarts and self.random.random() < TICK / 1.5:
            name = self.random.choice(self.names)
            self.running[name][0].destroy()
            self.lines.append(f"{self.now:.2f} {name} restarted")
            self.start(name)
        while self.flying and self.flying[0][0] <= self.now:
            *_, (sender, receiver), message = heapq.heappop(self.flying)
            self.log(receiver, "<-", sender, message)
            self.running[receiver][1]._onMessageReceived(Node(sender), message)
        for node, _ in self.running.values():
            node.doTick()


def check(folder, seed, seconds, **scenario):
    """Run a cluster, and return the result of checking its log, and the log."""
    lines = Cluster(seed, folder, **scenario).run(seconds)
    path = Path(folder) / "cluster.log"
    path.write_text("".join(f"{line}\n" for line in lines))
    return accordant.check_log(path, spec=SPEC, map=event), lines


def two_leaders(lines):
    """Whether two nodes sent `append_entries` in one term. This does not use the spec."""
    leaders = {(e["term"], e["node"]) for e in map(event, lines) if _leads(e)}
    return len(leaders) > len(dict(leaders))


def _leads(found):
    return found is not None and found["event"] == "append_entries" and "to" in found


def main(seeds=10, seconds=30):
    logging.disable()  # the library reports each divergence of its state machines
    print(f"PySyncObj {VERSION}, {seeds} runs of {seconds} simulated seconds each")
    for name, scenario in SCENARIOS.items():
        counts, example = Counter(), ""
        for seed in range(seeds):
            with tempfile.TemporaryDirectory() as folder:
                result, lines = check(folder, seed, seconds, **scenario)
            counts.update([result.status, *["with two leaders in a term"] * two_leaders(lines)])
            counts["events"] += result.data["total"]
            example = example or ("" if result else f"seed {seed}: {result.text}")
        print(f"{name}: {', '.join(f'{n:,} {what}' for what, n in sorted(counts.items()))}")
        print(example, end="", flush=True)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
