"""Programs that speak Maelstrom's protocol: in real time, and their RPCs in the simulator."""

import json
import re
import sys
from pathlib import Path
from random import Random

import accordant
import pytest
from accordant.testing.maelstrom import network

NODE = Path(__file__).with_name("maelstrom_node.py")
WORKLOADS = ["broadcast", "g_set", "g_counter", "pn_counter"]


def run(workload, bug, **options):
    play = {"Node": [sys.executable, "-S", NODE, workload, bug]}
    return accordant.simulate(
        f"maelstrom/{workload}", play=play, maelstrom=True, seeds=1, duration=0.5, **options
    )


@pytest.mark.slow
@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_spec_is_proved(workload):
    assert accordant.verify(f"maelstrom/{workload}", infer=False, jobs=1).status == "proved"


@pytest.mark.ci
@pytest.mark.slow(but=["g_counter"])
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_correct_program_passes(workload):
    result = run(workload, "none", play_timeout=120)
    assert result.status == "no violation"
    assert result.data["real_time"]["updates"] == 12
    assert "not replayable: when the programs' timers fire" in result.text
    steps = drawn(result)["steps"]
    assert sum(step["name"] in ("add", "broadcast") for step in steps) == 12
    merges = [step for step in steps if step["name"] == "merge" and step["sender"]]
    assert merges
    assert all(steps[step["sent"]]["node"] == step["sender"] for step in merges)


@pytest.mark.ci
@pytest.mark.slow(only=["g_set"])
@pytest.mark.parametrize("workload", ["g_set", "pn_counter"])
def test_an_invented_value_is_found(workload):
    assert run(workload, "invents", play_timeout=120).violation.name == "answers"


@pytest.mark.slow
def test_replicas_must_converge(tmp_path):
    result = run("broadcast", "silent", play_timeout=0.5, save=tmp_path / "messages.jsonl")
    assert result.violation.name == "convergence"
    first = (tmp_path / "messages.jsonl").read_text().splitlines()[0]
    assert json.loads(first)["body"]["type"] == "init"
    assert re.search(r"\n    n\d lacks [-\d, ]+ in `messages`\n", result.text)


STUCK = """
import json, sys, threading, time
threading.Thread(target=time.sleep, args=(600,)).start()
for line in sys.stdin:
    request = json.loads(line)
    body = request["body"]
    if body["type"] == "add":
        print("first words", "filler\\n" * 1000, file=sys.stderr)
        raise ValueError("the \\x1b[2Jcause")
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], "value": 0}
    print(json.dumps({"src": request["dest"], "dest": request["src"], "body": answer}), flush=True)
"""


@pytest.mark.slow
def test_standard_error_is_shown_and_saved(tmp_path):
    (tmp_path / "stuck.py").write_text(STUCK)
    result = accordant.simulate(
        "maelstrom/g_counter",
        maelstrom=True,
        play={"Node": [sys.executable, str(tmp_path / "stuck.py")]},
        seeds=1,
        duration=2,
        play_timeout=2,
        save=tmp_path / "messages.jsonl",
    )
    assert result.status == "violation"
    assert "    | ValueError: the \\x1b[2Jcause\n" in result.text
    assert "first words" not in result.text
    assert "first words" in (tmp_path / "messages.stderr.txt").read_text()


def drawn(result):
    """Return the execution on a result's page."""
    page = re.search(r'\{"command":.*\}', result.html())[0]
    (execution,) = json.loads(page)["parts"][0]["executions"]
    return execution


@pytest.mark.slow
def test_the_drawing_ends_at_the_wrong_answer():
    execution = drawn(run("g_set", "invents", play_timeout=120))
    steps, last = execution["steps"], execution["steps"][-1]
    assert (execution["tone"], last["node"], last["name"]) == ("bad", "clients", "read_ok")
    assert last["event"].endswith("(not explained)")
    asked = steps[last["sent"]]
    assert (asked["node"], asked["kind"], asked["name"]) == (last["sender"], "request", "read")


def test_a_node_hears_no_other_before_it_has_answered_init():
    class Process:
        def __init__(self):
            self.got = []

        def post(self, envelope):
            self.got.append(envelope["body"]["type"])

        def poll(self):
            return []

    slow = Process()
    net = network.Network({"n0": Process(), "n1": slow}, Random(0), pytest.fail)

    def delivered():
        net.now += 1
        net.poll()
        return slow.got

    net.send("n0", "n1", {"type": "gossip"})
    net.send("c1", "n1", {"type": "init"})
    assert delivered() == ["init"]
    net.admit("n1")
    assert delivered() == ["init", "gossip"]
    net.send("n0", "n1", {"type": "more"})
    assert delivered() == ["init", "gossip", "more"]


def test_bad_input_is_refused():
    def refused(spec, command, message, **options):
        with pytest.raises(accordant.UsageError, match=message):
            accordant.simulate(spec, play={"Node": command}, maelstrom=True, seeds=1, **options)

    refused("maelstrom/g_set", [sys.executable, "-S", "-c", "pass"], "exited with code 0")
    refused("maelstrom/g_set", "true", "cannot be replayed", replay="schedule.json")
    refused("two_phase_commit", "true", "must have one role")


RPC = """protocol Rpc
request Go(amount: int)
message Ping
message Pong
role Node:
    on request Go(_): send Ping to Node - self
    on Ping: reply Pong
    on Pong: pass
"""


def received(tmp_path, **options):
    """Return the bodies that two played nodes get."""
    bodies = []

    class Node:
        def __init__(self, context):
            self.context = context

        def handle(self, src, body):
            bodies.append(body)
            if body["type"] == "Go":
                self.context.send("n2" if self.context.id == "n1" else "n1", "Ping", msg_id=777)
            elif body["type"] == "Ping":
                self.context.send(src, "Pong", in_reply_to=body["msg_id"])

    (spec := tmp_path / "rpc.accord").write_text(RPC)
    module = accordant.build(spec, output=tmp_path, unproved=True)
    assert accordant.simulate(module, nodes="Node=2", seeds=10, play={"Node": Node}, **options)
    return bodies


@pytest.mark.slow
def test_ids_are_kept_between_played_nodes(tmp_path):
    assert {b["in_reply_to"] for b in received(tmp_path) if b["type"] == "Pong"} == {777}


@pytest.mark.slow
@pytest.mark.parametrize("large", [False, True])
def test_integers_fit_a_double_unless_asked(tmp_path, large):
    bodies = received(tmp_path, large_integers=large)
    assert (max(abs(body.get("amount", 0)) for body in bodies) >= 2**53) == large
