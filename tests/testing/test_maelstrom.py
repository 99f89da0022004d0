"""Programs that speak Maelstrom's protocol: in real time, and their RPCs in the simulator."""

import json
import sys
from pathlib import Path

import accordant
import pytest

NODE = Path(__file__).with_name("maelstrom_node.py")
WORKLOADS = ["broadcast", "g_set", "g_counter", "pn_counter"]


def run(workload, bug, **options):
    play = {"Node": [sys.executable, "-S", NODE, workload, bug]}
    return accordant.simulate(
        f"maelstrom/{workload}", play=play, maelstrom=True, seeds=1, duration=0.5, **options
    )


@pytest.mark.ci
@pytest.mark.parametrize("workload", WORKLOADS)
def test_the_spec_is_proved(workload):
    assert accordant.verify(f"maelstrom/{workload}", infer=False, jobs=1).status == "proved"


@pytest.mark.default_cases("broadcast")
@pytest.mark.parametrize("workload", WORKLOADS)
def test_a_correct_program_passes(workload):
    result = run(workload, "none", play_timeout=120)
    assert result.status == "no violation"
    assert result.data["real_time"]["updates"] == 12
    assert "not replayable: when the programs' timers fire" in result.text


@pytest.mark.ci
@pytest.mark.parametrize("workload", ["g_set", "pn_counter"])
def test_an_invented_value_is_found(workload):
    assert run(workload, "invents", play_timeout=120).violation.name == "answers"


@pytest.mark.ci
def test_replicas_must_converge(tmp_path):
    result = run("broadcast", "silent", play_timeout=0.5, save=tmp_path / "messages.jsonl")
    assert result.violation.name == "convergence"
    first = (tmp_path / "messages.jsonl").read_text().splitlines()[0]
    assert json.loads(first)["body"]["type"] == "init"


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


def test_ids_are_kept_between_played_nodes(tmp_path):
    assert {b["in_reply_to"] for b in received(tmp_path) if b["type"] == "Pong"} == {777}


@pytest.mark.ci
@pytest.mark.parametrize("large", [False, True])
def test_integers_fit_a_double_unless_asked(tmp_path, large):
    bodies = received(tmp_path, large_integers=large)
    assert (max(abs(body.get("amount", 0)) for body in bodies) >= 2**53) == large
