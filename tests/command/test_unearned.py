"""A model-checked claim passes only if something that could have violated it was checked."""

import json
import re
import shlex
from pathlib import Path

import accordant
import pytest
from accordant.modelcheck.linearizability import check as linearizability
from accordant.modelcheck.linearizability.long_histories import LongHistories
from accordant.modelcheck.sizes import thresholds

from tests.command.running import ROOT, run

SPECS = ROOT / "tests/modelcheck/liveness"


def spec(name: str) -> str:
    return (SPECS / f"{name}.accord").read_text("utf-8")


def written(text: str) -> str:
    Path("spec.accord").write_text(text, "utf-8")
    return "spec.accord"


def claim_of(text: str, *options: str) -> tuple[int, dict]:
    """Return the exit code, and the verdict on the spec's one liveness property."""
    told = run("verify", written(text), "--json", "--liveness-states=20000", *options)
    (report,) = json.loads(told.out)
    (claim,) = report["eventualities"] + report["possibilities"]
    return told.code, claim


@pytest.fixture
def within_thresholds(monkeypatch, tmp_path):
    """Keep the deep search from the instances in which it would refute a claim."""
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "own cache"))
    monkeypatch.setattr(thresholds, "beyond_thresholds", lambda *_: {})
    monkeypatch.setattr(linearizability, "_DEEP_WORK", 0.0)
    monkeypatch.setattr(LongHistories, "violation", lambda _: None)


PARAMETER = spec("parameter_least_only")
LIVELOCK = spec("livelock_passes")
ONE_STEP = """
protocol OneStep
role Node never crashes:
    done: bool
    timer tick
    on start: arm tick
    on timeout tick when true: done := true
"""
FINISHES = "eventually finishes: forall n: Node: true leads to n.done\n"
FOUR = "a != b and a != c and a != d and b != c and b != d and c != d"
ONLY_WITH_FOUR = ONE_STEP.replace("when true", "when total Node < 4") + (
    f"eventually finishes: forall a, b, c, d: Node: {FOUR} leads to a.done\n"
)
GROWS = """
protocol Grows
counter Round
role Node never crashes:
    round: Round
    fast: Round
    done: bool
    timer tick
    on start: arm tick
    on timeout tick:
        if total Node < 2 or fast < round:
            done := true
        else:
            fast := fast.next.next
            round += 1
            arm tick
eventually finishes: forall n: Node: true leads to n.done
"""
# A constant can tell the rounds apart, so no cycle repeats with greater ones.
INDEXED = GROWS.replace("role", "const odd(r: Round): bool\nrole").replace(
    "fast < round", "(odd(round) and fast < round)"
)
TOKENS = """
protocol Tokens
network at most once, reliable
counter Token
request Want
message Acquire
message Grant(token: Token)
role Client never crashes:
    waiting: bool
    on request Want when not waiting:
        waiting := true
        send Acquire to Server
    on Grant(_): waiting := false
role Server single never crashes:
    token: Token
    on Acquire:
        token += 1
        reply Grant(token)
eventually served: forall c: Client: c.waiting leads to not c.waiting
"""
FLOOD = """
protocol Flood
network fifo, reliable
message Echo
role Node never crashes:
    done: bool
    timer tick
    on start: arm tick
    on timeout tick:
        if total Node = 1: done := true
        send Echo to Node - self
    on Echo:
        reply Echo
        reply Echo
eventually finishes: forall n: Node: true leads to n.done
"""
INTERRUPTED = """
protocol Interrupted
network fifo, reliable
counter Try
request Restart
message Offer(t: Try)
message Accept(t: Try)
role Peer never crashes:
    try: Try
    done: bool
    on request Restart:
        try += 1
        send Offer(try) to Peer - self
    on Offer(t): reply Accept(t)
    on Accept(t) when t = try: done := true
eventually agrees: forall a, b: Peer: a != b and a.try > zero leads to a.done
"""

REFUTED = {
    "the second value of a parameter": PARAMETER,
    "the third value": PARAMETER.replace("n = 1:", "n < 3:"),
    "a value at a literal": PARAMETER.replace("n = 1:", "n < 40:"),
    "a large least value": PARAMETER.replace("n: n >= 1", "n: n >= 500").replace(
        "n = 1:", "n = 500:"
    ),
    "two parameters": PARAMETER.replace("n: n >= 1", "n: n >= 1\nparameter m: m >= 1").replace(
        "n = 1:", "n = 1 or m = 1:"
    ),
    "a fault that needs four nodes": ONE_STEP.replace("when true", "when f = 0").replace(
        "role", "parameter f: 3 * f < total Node\nrole"
    )
    + FINISHES,
    "at least five nodes": ONE_STEP.replace("when true", "when total Node < 5").replace(
        "role", "parameter f: total Node >= 5\nrole"
    )
    + FINISHES,
    "distinct constants": ONE_STEP.replace("when true", "when total Node < 3").replace(
        "role",
        "opaque Id\nconst id(n: Node): Id\n"
        "assume distinct: forall a, b: Node: id(a) = id(b) implies a = b\nrole",
    )
    + FINISHES,
    "an integer constant": ONE_STEP.replace("when true", "when limit = 5").replace(
        "role", "const limit: int\nassume enough: limit >= 5\nrole"
    )
    + FINISHES,
    "a threshold on the number of nodes": ONLY_WITH_FOUR,
    "two counters at different rates": GROWS,
    "a livelock on fifo links": LIVELOCK,
    "a livelock that requests drive": INTERRUPTED,
    "a livelock with pending messages in the goal": spec("dial_broken"),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", REFUTED)
def test_a_wrong_liveness_property_is_refuted_with_a_cold_and_a_warm_cache(name):
    for _ in range(2):
        code, claim = claim_of(REFUTED[name], "--cache=cache")
        assert (code, claim["status"]) == (1, "refuted"), claim["reason"]


UNKNOWN = {
    "an empty quantifier": (ONLY_WITH_FOUR, "the premise never holds with 3 Node"),
    "a goal that is trivial with few nodes": (
        ONE_STEP + "eventually e: forall n: Node: true leads to total Node < 4 or n.done\n",
        "the goal already holds wherever the premise does",
    ),
    "a possible that is trivial with few nodes": (
        ONE_STEP + f"possible p: forall a, b, c, d: Node: {FOUR} implies a.done\n",
        "the formula holds in every state",
    ),
    "one node finishes, two count for ever": (INDEXED, "needs another Round"),
    "only three nodes count for ever": (INDEXED.replace("Node < 2", "Node < 3"), "with 3 Node"),
    "one node finishes, two fill their links": (FLOOD, "needs another place on a full link"),
}


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("name", UNKNOWN)
def test_what_could_not_fail_is_unknown_with_a_next_command(name, within_thresholds):
    text, reason = UNKNOWN[name]
    sizes = ("--size", "Node=3") if "quantifier" in name or "trivial" in name else ()
    for _ in range(2):
        code, claim = claim_of(text, "--cache=cache", *sizes)
        assert (code, claim["status"]) == (3, "unknown")
        assert reason in claim["reason"]
    if "for ever" in name or "fill" in name:  # no size is enough
        assert claim["next"] is None
    else:
        assert run(*shlex.split(claim["next"])[1:]).code in (0, 1)


@pytest.mark.slow
def test_a_claim_that_could_not_fail_is_checked_where_it_can(within_thresholds):
    assert claim_of(ONLY_WITH_FOUR)[0] == 1
    code, claim = claim_of(UNKNOWN["a possible that is trivial with few nodes"][0])
    assert (code, [one["sizes"] for one in claim["instances"]]) == (0, ["4 Node"])


HOLDS = {
    "a parameter that does not matter": PARAMETER.replace("n = 1:", "n >= 1:"),
    "a counter that runs out only late": TOKENS,
}


@pytest.mark.slow
@pytest.mark.parametrize("name", HOLDS)
def test_a_right_liveness_property_holds(name):
    code, claim = claim_of(HOLDS[name])
    assert (code, claim["status"]) == (0, "holds"), claim["reason"]


@pytest.mark.slow
def test_a_right_spec_with_a_dead_handler_passes_only_in_a_chosen_instance():
    """Every `Close` arrives after the `Open` that replaces its connection."""
    code, claim = claim_of(spec("dial_fixed"))
    assert (code, claim["status"]) == (3, "unknown")
    assert "Peer.on_close (line 36) never ran" in claim["reason"]
    code, claim = claim_of(spec("dial_fixed"), "--size=Peer=3,Serial=3")
    assert (code, claim["status"]) == (0, "holds"), claim["reason"]


@pytest.mark.slow
def test_sizes_are_part_of_every_cache_key():
    text = PARAMETER + "safety sane: Node.done implies n = 1\n"  # so that the report is stored
    for size, code in [("n=1", 0), ("n=7", 1), ("", 1), ("n=1", 0)] * 2:
        assert claim_of(text, f"--size={size}", "--cache=cache")[0] == code
    assert accordant.verify("spec.accord", size={"n": 1}, cache="cache").ok
    assert "n = 7" in accordant.verify("spec.accord", size="n=7", cache="cache").text


@pytest.mark.parametrize("command", ["verify", "build"])
@pytest.mark.parametrize(
    ("size", "message"),
    [
        ("m=1", "has no `m`"),
        ("n=0", "allow no small instance"),
        ("Node=2", "single"),
        ("n", "form"),
    ],
)
def test_a_wrong_size_is_invalid_input(command, size, message):
    told = run(command, written(PARAMETER), f"--size={size}")
    assert told.code == 2
    assert message in told.err


@pytest.mark.slow
def test_each_spec_takes_the_sizes_that_it_has():
    Path("other.accord").write_text(
        ONE_STEP.replace("Node", "Peer") + FINISHES.replace("Node", "Peer")
    )
    told = run("verify", written(PARAMETER), "other.accord", "--size=n=1,Peer=4")
    assert told.code == 0
    assert "with 4 Peer" in told.out


@pytest.mark.slow
def test_build_writes_no_module_and_names_what_is_open(within_thresholds):
    path = written(ONLY_WITH_FOUR + "safety few: forall n: Node: n.done implies total Node < 4\n")
    told = run("build", path, "--size=Node=3")
    assert told.code == 3
    assert "finishes is undecided" in told.out
    assert not Path("generated").exists()
    result = accordant.build(path, size={"Node": 3})
    assert (result.status, result.open, result.ok) == ("not written", ("finishes",), False)
    assert run("build", path, "--size=Node=4", "--output=refuted").code == 2
    assert not Path("refuted/spec.py").exists()


LOSS = spec("possible_ignores_loss")
RESENT = LOSS.replace(
    "    on start: send Go to Receiver",
    "    timer again\n    on start: arm again\n    on timeout again: send Go to Receiver",
)


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize(
    ("text", "warned"),
    [
        (LOSS, True),
        (LOSS.replace("message Go", "network at most once\nmessage Go"), True),
        (LOSS.replace("send Go", "broadcast Go"), True),
        (LOSS.replace("finishes: ", "finishes: sent Go implies "), True),
        (LOSS.replace("message Go", "network reliable\nmessage Go"), False),
        (RESENT, False),
    ],
    ids=["default", "at most once", "broadcast", "history", "reliable", "resent"],
)
def test_possible_warns_where_lost_messages_block_it(text, warned):
    for _ in range(2):
        code, claim = claim_of(text, "--cache=cache")
        assert (code, claim["warning"] is not None) == (0, warned)
        assert "every message that was sent can still arrive" in claim["assumes"][0]
    assert ("warning" in run("verify", "spec.accord").out.splitlines()[-1]) == warned


@pytest.mark.slow
@pytest.mark.parametrize(("name", "warned"), [("prevote_broken", True), ("prevote_fixed", False)])
def test_an_election_that_one_lost_message_blocks(name, warned):
    text = re.split(r"\n(?:eventually|possible) ", spec(name))[0] + (
        "\npossible gets_a_leader:\n"
        "    total Node > 1 and (exists q: Majority: forall n in q: n is up)\n"
        "    implies exists n: Node: n is up and n.mode = Leader\n"
    )
    _, claim = claim_of(text, "--only=gets_a_leader", "--size=Node=2")
    assert (claim["status"], claim["warning"] is not None) == ("holds", warned)


@pytest.mark.ci
def test_an_undecided_possible_names_the_suspect_steps():
    code, claim = claim_of(spec("possible_unknown"))
    assert code == 3
    assert "Voter.on_request_break" in claim["reason"]
    assert "another Term" in claim["reason"]


@pytest.mark.regression
@pytest.mark.ci
def test_a_message_that_arrives_a_round_late_is_not_called_lost():
    code, claim = claim_of(spec("false_lost_note"))
    assert (code, claim["excluded_by"]) == (1, [])


@pytest.mark.regression
@pytest.mark.ci
def test_linearizability_with_a_single_node_is_no_pass(within_thresholds):
    path = ROOT / "tests/features/linearizability/specs/abd_without_write_back.accord"
    result = accordant.verify(path, liveness_states=2000, infer=False)
    assert result.status == "unknown"
    assert "only one number of nodes" in result.text


@pytest.mark.regression
@pytest.mark.ci
def test_explore_varies_parameters():
    path = written(PARAMETER.replace("n = 1:", "n > 1:") + "safety idle: not Node.done\n")
    assert run("explore", path).code == 1
    assert run("explore", path, "--size=n=1").code == 0


@pytest.mark.regression
@pytest.mark.ci
def test_explore_does_not_pass_what_it_could_not_violate():
    path = written(ONE_STEP + "safety one: forall a, b: Node: a.done and b.done implies a = b\n")
    told = run("explore", path, "--size=Node=1")
    assert told.code == 3
    assert "run `accordant explore spec.accord --size Node=2`" in told.out
    assert json.loads(run("explore", path, "--size=Node=1", "--json").out)["status"] == "unknown"
    told = run("explore", written(ONE_STEP + FINISHES), "--size=Node=2")
    assert told.code == 3
    assert "accordant verify" in told.out


REMINDS = """
protocol Reminds
parameter limit: limit >= 1
role Biller single never crashes:
    count: int = 0
    done: bool
    timer daily
    on start: arm daily
    on timeout daily when not done:
        if count < limit:
            count += 1
            if REARMS: arm daily
        else:
            done := true
eventually ends: true leads to Biller.done
"""


@pytest.mark.regression(but=["count < 365"])
@pytest.mark.ci
@pytest.mark.slow(only=["count < 365"])
@pytest.mark.parametrize("test", ["count < 30", "count < 365", "count % 7 != 0", "count // 7 < 2"])
def test_a_parameter_takes_the_values_at_which_a_test_changes(test):
    code, claim = claim_of(REMINDS.replace("REARMS", test))
    assert (code, claim["status"]) == (1, "refuted")


@pytest.mark.regression
@pytest.mark.ci
def test_a_counter_reaches_a_large_parameter():
    assert claim_of(REMINDS.replace("REARMS", "true"), "--size=limit=100")[0] == 0


@pytest.mark.regression
@pytest.mark.ci
def test_advice_keeps_the_sizes_that_were_given():
    path = written(REMINDS.replace("REARMS", "count < 5000"))
    for command in ("verify", "build"):
        told = run(command, path, "--size", "limit=5000,int=3")
        assert told.code == 3
        advice = told.out.split("accordant verify")[-1]
        assert "limit=5000" in advice
        assert "int=" in advice


BLOCKS = """
protocol Blocks
request Go
DECLARATIONS
role N single never crashes:
    waits: bool
    VARIABLE
    timer t
    on request HANDLER
    on request Go when not waits:
        waits := true
        arm t
    on timeout t when waits and GUARD: waits := false
"""
BEYOND = {
    "counter": ("counter C\nrequest Add", "c: C", "Add when not waits: c += 1", "c < 3"),
    "input": (
        "counter C\nrequest Add(k: C)",
        "s: bool",
        "Add(k) when not waits: s := k > 5",
        "not s",
    ),
    "offset": ("parameter p\nrequest Add", "s: bool", "Add: s := true", "p - 6 < 6"),
    "quorum": (
        "opaque V\nrequest Add(k: V)\nparameter f: f >= 2\nquorum Q of V: size > f",
        "s: set V",
        "Add(k) when not waits: s += k",
        "not (s includes Q)",
    ),
}


@pytest.mark.regression
@pytest.mark.ci(only=["input-*"])
@pytest.mark.parametrize(
    "claim", ["possible e: not N.waits", "eventually e: N.waits leads to not N.waits"]
)
@pytest.mark.parametrize("name", BEYOND)
def test_instances_reach_the_thresholds_of_the_spec(name, claim):
    text = BLOCKS
    for place, part in zip(
        ("DECLARATIONS", "VARIABLE", "HANDLER", "GUARD"), BEYOND[name], strict=True
    ):
        text = text.replace(place, part)
    assert claim_of(f"{text}{claim}\n")[0] == 1


@pytest.mark.regression
@pytest.mark.ci
def test_linearizability_needs_an_answer_to_each_request(within_thresholds):
    told = run("verify", str(SPECS / "reads_need_four.accord"))
    assert (told.code, "no `R` is answered" in " ".join(told.out.split())) == (3, True)
