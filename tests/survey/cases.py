"""For each spec: a cluster to simulate, a wrong line, and the steps that expose it."""

import re
from dataclasses import dataclass
from pathlib import Path

Step = dict[str, object]


@dataclass(frozen=True)
class Case:
    name: str
    claim: str
    nodes: dict[str, int]
    right: str
    wrong: str
    steps: str = ""  # the lines of a scenario, separated by semicolons or line breaks

    @property
    def path(self) -> Path:
        return Path(__file__).with_name(f"{self.name}.accord")

    def wrong_variant(self) -> str:
        """Return the spec with the wrong line, and without its invariants and assertions."""
        text = self.path.read_text(encoding="utf-8")
        assert text.count(self.right) == 1
        text = text.replace(self.right, self.wrong)
        return re.sub(r"(?m)^( *)(?:invariant|assert) .*\n(?:\1 .*\n)*", "", text)

    def scenario(self) -> str:
        lines = [*re.split(r"[;\n]", self.steps.strip()), f"expect violation of {self.claim}"]
        return "\nscenario exposed:\n" + "".join(f"    {line.strip()}\n" for line in lines)


CASES = [
    Case(
        "lock_service",
        "mutual_exclusion",
        {"Client": 4},
        "network at most once, reliable",
        "network reliable",
        """
        with a, b, c: Client
        a: request Acquire; b: request Acquire; c: request Acquire
        Server: Lock from a; Server: Lock from b; Server: Lock from c
        a: Grant; a: timeout work; Server: Unlock from a; Server: Unlock from a
        b: Grant; c: Grant
        """,
    ),
    Case(
        "bank_server",
        "answers_are_correct",
        {"Client": 3},
        "network fifo",
        "network at most once",
        """
        with c: Client
        c: request Take(1); Bank: Withdraw; Database: Query; Bank: Balance; c: Answer(true, _)
        c: request Take(1); Bank: Withdraw; Database: Query; Bank: Balance
        """,
    ),
    Case(
        "counted_commit",
        "atomicity",
        {"Participant": 3},
        "network fifo",
        "network reliable",
        """
        with p, q: Participant
        Coordinator: request Write; p: Prepare; Coordinator: Vote from p; Coordinator: Vote from p
        """,
    ),
    Case(
        "lamport_mutex",
        "mutual_exclusion",
        {"Node": 3},
        "network fifo",
        "network at most once",
        """
        with a, b: Node
        a: request Enter; b: request Enter
        a: Request from b; b: Ack from a; b: Request from a; a: Ack from b
        """,
    ),
    Case(
        "suzuki_kasami",
        "mutual_exclusion",
        {"Node": 3},
        " when number > handover:",
        ":",
        """
        with a, b: Node
        b: request Enter; a: Request from b; b: Token; a: request Enter; b: Request from a
        b: request Leave; a: Token; b: request Enter; b: Token
        """,
    ),
    Case(
        "tendermint",
        "agreement",
        {"Node": 4, "f": 1},
        "prevote(some v if free else none)",
        "prevote(some v)",
        """
        with a, b, c, z: Node, f = 1
        z: forge Proposal(zero, v, none); z: forge Prevote(zero, some v)
        a: Proposal from z; a: timeout poll; b: Proposal from z; b: timeout poll
        a: Prevote from a; a: Prevote from b; a: Prevote from z; a: timeout poll
        b: Prevote from a; b: Prevote from b; b: Prevote from z; b: timeout poll
        z: forge Precommit(zero, some v); z: forge Precommit(zero, none)
        a: Precommit from a; a: Precommit from b; a: Precommit(zero, some v) from z
        b: Precommit from a; b: Precommit from b; b: Precommit(zero, none) from z
        b: timeout patience
        z: forge Proposal(r, w, none); z: forge Prevote(r, some w); z: forge Precommit(r, some w)
        b: Proposal(r, _, _) from z; b: timeout poll
        c: Prevote(r, _) from b; c: Prevote(r, _) from z; c: Proposal(r, _, _) from z
        c: timeout poll; c: Prevote from c; c: timeout poll
        b: Prevote(r, _) from b; b: Prevote from c; b: Prevote(r, _) from z; b: timeout poll
        b: Precommit(r, _) from b; b: Precommit from c; b: Precommit(r, _) from z
        """,
    ),
    Case(
        "paxos_register",
        "atomic",
        {"Server": 3},
        "if cast > best:",
        "if cast > ballot:",
        """
        with a, b: Server
        a: request Put(i, v); a: Prepare; b: Prepare; a: Promise from a; a: Promise from b
        a: Accept; b: Accept; a: Accepted from a; a: Accepted from b
        b: request Put(j, w); a: Prepare from b; b: Prepare from b
        b: Promise from a; b: Promise from b
        a: Accept from b; b: Accept from b; b: Accepted from a; b: Accepted from b
        a: Decided from a; a: request Get(k)
        """,
    ),
    Case(
        "kafka_eligible_replicas",
        "candidates_are_complete",
        {"Broker": 3, "min_isr": 2},
        "n > watermark and isr includes Enough and",
        "n > watermark and",
        """
        with a, b: Broker, min_isr = 2
        Controller: request Fence(b); Controller: request Elect(a)
        a: Metadata(_, some a, _, _); a: request Produce(v)
        """,
    ),
]


def deliver(sender: str, receivers: str, **message: object) -> list[Step]:
    return [{"step": "deliver", "from": sender, "to": to, "message": message} for to in receivers]


def request(node: str, **fields: object) -> list[Step]:
    return [{"step": "request", "node": node, "request": fields}]


def stand(node: str) -> list[Step]:
    return [{"step": "timeout", "node": node, "timer": {"election": []}}]


def collect_votes(node: str, voters: str, term: int, position: tuple[int, int]) -> list[Step]:
    steps = deliver(node, voters, RequestVote=[term, *position])
    return steps + [step for voter in voters for step in deliver(voter, node, Vote=[term])]


def schedule(protocol: str, nodes: str, founders: str, *parts: list[Step]) -> dict[str, object]:
    starts = [{"step": "start", "node": node} for node in nodes]
    return {
        "protocol": protocol,
        "cluster": {"Server": list(nodes)},
        "shared": {"founders": list(founders)},
        "steps": [*starts, *(step for part in parts for step in part)],
    }


ETCD = Case(
    "etcd_raft",
    "one_leader_per_term",
    {"Server": 4},
    "extend(voters(commit) - server)",
    "extend({server})",
)

# A scenario does not reach messages with sets as large as this log, so these steps are a schedule.
TWO_LEADERS = schedule(
    "EtcdRaft",
    "abc",
    "abc",
    stand("a"),
    collect_votes("a", "ab", 1, (0, 0)),
    request("a", Remove=["a"]),
    deliver(
        "a",
        "ab",
        Append=[1, 2, [[1, 1], [2, 1]], [[1, "a"], [1, "b"], [1, "c"], [2, "a"]], 0, 0],
    ),
    deliver("a", "a", Ack=[1, 2]),
    deliver("b", "a", Ack=[1, 2]),
    [{"step": step, "node": "a"} for step in ("crash", "restart", "recover")],
    stand("a"),
    collect_votes("a", "a", 2, (1, 2)),
    stand("b"),
    collect_votes("b", "bc", 2, (1, 2)),
)

CCF = Case(
    "ccf_raft",
    "committed_prefixes_agree",
    {"Server": 4},
    "configs(log[:commit])[-1]",
    "configs(log)[-1]",
)

PROVED = [*CASES, ETCD]
ALL = [*PROVED, CCF]
