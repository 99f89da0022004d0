"""Which logs are explained, which are rejected and where, and which stay unknown."""

import random
from itertools import islice
from pathlib import Path

import accordant
import pytest

from benchmarks.logs import CASES, ELECTION, ORDERS, PAXOS, ROOT, elections, orders
from tests.compiling import runs_on_nodes
from tests.conformance.recording import only, record, thinned

SPECS = sorted(
    p for p in (ROOT / "specs").glob("*.accord") if p.stem != "raft" and runs_on_nodes(p.stem)
)
CHEAP = {"paxos", "safra", "timed_lease", "vector_clocks", "two_phase_commit"}
BUNDLED = [
    pytest.param(path, id=path.stem, marks=() if path.stem in CHEAP else pytest.mark.ci)
    for path in SPECS
]

LOTTERY = """\
protocol Lottery
ordered Round
opaque Ticket
request Enter(ticket: Ticket)
request Stake(amount: int)
output Won(ticket: Ticket)
output Opened(round: Round)
output Pot(amount: int)
ask generous(): bool
role Host single never crashes:
    tickets: set Ticket
    round: Round
    pot: int
    timer draw
    timer advance
    timer count
    on request Enter(ticket): tickets += ticket
    on request Stake(amount) when amount > 0: pot += amount
    on timeout count: output Pot(pot)
    on timeout draw:
        pick ticket in tickets
        if ask generous():
            tickets -= ticket
            output Won(ticket)
    on timeout advance:
        pick later in Round where later > round
        round := later
        output Opened(later)
"""

LINK = """\
protocol Link
network {}
request Go(n: int)
message Item(n: int)
role Source single:
    on request Go(n): send Item(n) to Sink
role Sink single stops:
    last: int
    on Item(n): last := n
"""


@pytest.fixture
def spec(tmp_path: Path):
    def write(text: str) -> Path:
        (path := tmp_path / "spec.accord").write_text(text)
        return path

    return write


def verdict(events, spec, **options):
    result = accordant.check_log(events, spec=spec, **{"search": 5000, **options})
    return result.status, result.line and result.line[1]


def host(*events):
    return [{"node": "h", "event": name, **fields} for name, fields in events]


@pytest.mark.slow
def test_any_pick_and_any_answer_is_allowed(spec) -> None:
    """Generated code would draw `a` first, and open round 1."""
    entries = [("Enter", {"ticket": ticket}) for ticket in "abc"]
    draws = [("draw", {}), ("draw", {}), ("Won", {"ticket": "c"}), ("Opened", {"round": 70})]
    log, lottery = host(*entries, *draws), spec(LOTTERY)
    assert verdict(log, lottery) == ("conforms", None)
    again = host(("draw", {}), ("Won", {"ticket": "c"}))
    assert verdict(log + again, lottery) == ("deviates", 9)
    assert verdict(log + host(("Opened", {"round": 70})), lottery) == ("deviates", 8)


def test_hidden_values_are_found_and_revised(spec) -> None:
    log = host(*[("Enter", {})] * 2, ("Won", {"ticket": 1}), ("Won", {"ticket": {"id": 2}}))
    assert verdict(log, spec(LOTTERY)) == ("conforms", None)
    log += host(("Won", {"ticket": 3}))
    assert verdict(log, spec(LOTTERY)) == ("deviates", 5)


@pytest.mark.ci
def test_a_search_over_sampled_values_never_rejects(spec) -> None:
    """The pot cannot shrink, but only some amounts of the hidden requests are tried."""
    log = host(("Pot", {"amount": 5}), ("Pot", {"amount": 12}), ("Pot", {"amount": 11}))
    assert verdict(log[:2], spec(LOTTERY)) == ("conforms", None)
    result = accordant.check_log(log, spec=spec(LOTTERY), search=300)
    assert (result.status, result.exit_code, result.line[1]) == ("unknown", 3, 3)
    assert "raise --search" in result.detail
    log = host(("Stake", {}), ("Pot", {"amount": -4}))
    result = accordant.check_log(log, spec=spec(LOTTERY))
    assert (result.status, result.detail) == (
        "unknown",
        "only some values of int were tried in `request Stake`",
    )


@pytest.mark.parametrize(
    ("network", "received", "line"),
    [
        ("reliable", [2, 1, 1], None),
        ("at most once", [2, 1], None),
        ("at most once", [2, 1, 1], 5),
        ("fifo", [1, 2], None),
        ("fifo", [2, 1], 3),
        ("fifo", [1, 2, 3], 5),
    ],
)
def test_links(spec, network: str, received: list[int], line: int | None) -> None:
    log = [{"node": "s", "event": "Go", "n": n} for n in (1, 2)]
    log += [{"node": "t", "event": "Item", "n": n} for n in received]
    assert verdict(log, spec(LINK.format(network))) == ("deviates" if line else "conforms", line)


@pytest.mark.slow
def test_failure_models(spec) -> None:
    assert verdict(host(("count", {}), ("crash", {})), spec(LOTTERY)) == ("deviates", 2)
    log = [{"node": "t", "event": name} for name in ("receive Item", "crash", "restart")]
    assert verdict(log[:2], spec(LINK.format("fifo"))) == ("conforms", None)
    assert verdict(log, spec(LINK.format("fifo"))) == ("deviates", 3)


@pytest.mark.ci
def test_only_the_order_of_each_node_matters() -> None:
    log = list(islice(orders(), 21))
    for first in ("shop", "depot"):
        assert verdict(sorted(log, key=lambda e: e["node"] != first), ORDERS)[0] == "conforms"


def test_a_message_cannot_cause_itself() -> None:
    place, ship, *depot, confirm, done = islice(orders(), 7)
    result = accordant.check_log([confirm, done, place, ship, *depot], spec=ORDERS)
    assert result.status == "deviates"
    assert "sent only after" in result.detail


def test_a_message_that_nobody_sent() -> None:
    log = list(islice(orders(), 7))
    result = accordant.check_log([*log, {**log[2], "order": "x"}], spec=ORDERS)
    assert (result.status, result.line[1]) == ("deviates", 8)
    assert result.allowed == ("receive Ship(order='o0') from shop",)


@pytest.mark.ci
def test_a_repeated_and_a_missing_output() -> None:
    log = list(islice(orders(), 14))
    result = accordant.check_log([*log[:7], *log[2:5]], spec=ORDERS)
    assert (result.status, result.line[1]) == ("deviates", 9)
    assert result.allowed == ("send Confirm(order='o0') to shop",)
    assert result.data["variables"] == {"handled": "{'o0'}"}
    result = accordant.check_log([*log[:3], *log[4:]], spec=ORDERS)
    assert (result.status, result.line[1]) == ("deviates", 9)
    assert result.allowed == ("output Shipped(order='o0')",)


@pytest.mark.ci
def test_a_crash_may_cut_a_step_short() -> None:
    _, _, ship, shipped, confirm = log = list(islice(orders(), 5))
    restart = {"node": "depot", "event": "restart"}
    for again in ([ship, shipped, confirm], [ship, confirm]):  # without its write, and with it
        assert verdict([*log[:3], restart, *again], ORDERS, logged="all")[0] == "conforms"
    assert verdict([*log, restart, ship, shipped], ORDERS) == ("deviates", 8)


@pytest.mark.ci
def test_an_unlogged_restart_is_searched_for_unless_restarts_are_logged(spec) -> None:
    forgetful = spec(ORDERS.read_text().replace("durable handled", "handled"))
    log = list(islice(orders(), 5))
    result = accordant.check_log(log + log[2:], spec=forgetful)
    assert (result.status, result.data["inferred"]) == ("conforms", {"crash": 1})
    assert verdict(log + log[2:], forgetful, logged="restart") == ("deviates", 7)


@pytest.mark.slow
def test_a_whole_protocol_is_inferred_from_an_output() -> None:
    log = [{"node": "l", "event": "Decided", "value": "v"}]
    result = accordant.check_log(log, spec=PAXOS, nodes="Acceptor=3")
    assert result
    assert result.data["inferred"]["receive Accept"] >= 2
    assert verdict(log, PAXOS, nodes="Acceptor=3", search=5) == ("unknown", 1)
    assert accordant.check_log(log, spec=PAXOS, timeout=1e-9).detail == "out of time"


@pytest.mark.ci
def test_the_first_sender_owns_a_bare_ballot() -> None:
    log = [{"node": node, "event": "Prepare", "to": "a", "ballot": 7} for node in "pq"]
    assert verdict(log[:1], PAXOS) == ("conforms", None)
    assert verdict(log, PAXOS, logged="receive,Propose", search=3000)[0] != "conforms"
    with pytest.raises(accordant.UsageError, match=r'write it as \[7, "NODE"\]'):
        verdict([{"node": "a", "event": "receive Prepare", "ballot": 7}], PAXOS)


@pytest.mark.slow
def test_a_late_deviation_is_found_with_hidden_steps_on_all_nodes() -> None:
    log = list(islice(elections(), 300))
    log.append({"node": "n0", "event": "RequestVote", "to": "n1", "term": 30})
    assert verdict(log, ELECTION) == ("deviates", 301)


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name, case in CASES.items() if case[2] is None])
def test_the_number_of_attempts_is_linear(name: str) -> None:
    spec, make, _ = CASES[name]
    short, long = (accordant.check_log(islice(make(), n), spec=spec) for n in (60, 600))
    assert (short.status, long.status) == ("conforms", "conforms")
    assert long.data["attempts"] <= 12 * short.data["attempts"]


def simulated(path: Path, folder: Path, count: int, seed: int):
    events, nodes, constants = record(path, count, seed)
    (table := folder / "constants.toml").write_text(constants)
    return events, {"spec": path, "nodes": nodes, "constants": table}


@pytest.mark.slow
@pytest.mark.parametrize("path", BUNDLED)
def test_a_simulated_run_is_explained(path: Path, tmp_path: Path) -> None:
    events, options = simulated(path, tmp_path, 100, 1)
    for log in (events, only(events, "request", "receive", "send", "restart")):
        result = accordant.check_log(log, **options)
        assert result, result.text


@pytest.mark.ci
@pytest.mark.slow(but=["viewstamped_replication"])
@pytest.mark.parametrize("path", SPECS, ids=lambda path: path.stem)
def test_no_part_of_a_simulated_run_is_rejected(path: Path, tmp_path: Path) -> None:
    for seed in (1, 2, 3, 4):
        events, options = simulated(path, tmp_path, 40, seed)
        result = accordant.check_log(thinned(events, random.Random(seed)), search=500, **options)
        assert result.status != "deviates", result.text


@pytest.mark.ci
@pytest.mark.slow(but=["vector_clocks"])
@pytest.mark.parametrize("name", sorted(CHEAP))
def test_a_send_that_no_step_makes_does_not_pass(name: str, tmp_path: Path) -> None:
    """The last send of a run is logged twice."""
    path = ROOT / "specs" / f"{name}.accord"
    events, options = simulated(path, tmp_path, 100, 1)
    last = max(i for i, event in enumerate(events) if event["event"].startswith("send"))
    log = [*events[: last + 1], events[last]]
    result = accordant.check_log(log, logged="all", search=3000, **options)
    assert (result.status, result.line[1]) == ("deviates", len(log)), result.text


def loosened(events, chance: random.Random):
    """Return a correct log without some of its lines and variables, and the options for it."""
    names = sorted({event["event"] for event in events if "event" in event})
    optional = chance.sample(names, min(2, len(names)))
    start = chance.choice([0, len(events) // 3])
    if start:  # a message from before the log needs a line
        optional = [name for name in optional if not name.startswith("receive")]
    log = []
    for event in events[start:]:
        stated = {k: v for k, v in event.get("variables", {}).items() if chance.random() < 0.7}
        if "event" not in event:
            log += [{**event, "variables": stated}] if stated else []
        elif event["event"] not in optional or chance.random() < 0.5:
            log.append(event)
    unsynced = chance.choice([(), "all"])
    return log, {"optional": optional, "unsynced": unsynced, "mid_run": len(log) if start else None}


@pytest.mark.ci
@pytest.mark.slow(but=["lineage", "safra"])
@pytest.mark.parametrize("path", [ELECTION, *SPECS], ids=lambda path: path.stem)
def test_no_freedom_rejects_a_simulated_run(path: Path, tmp_path: Path) -> None:
    verdicts = []
    for seed in (1, 2, 3) if path == ELECTION else (1,):
        events, nodes, constants = record(path, 40, seed, variables=True)
        (table := tmp_path / "constants.toml").write_text(constants)
        options = {"spec": path, "nodes": nodes, "constants": table, "search": 500}
        verdicts.append(accordant.check_log(events, **options).status)
        log, freedoms = loosened(events, random.Random(seed))
        result = accordant.check_log(log, **options, **freedoms)
        assert result.status != "deviates", result.text
    assert set(verdicts) == {"conforms"}
