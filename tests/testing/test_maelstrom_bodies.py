"""Message bodies that Maelstrom accepts."""

import sys

import accordant
import pytest
from accordant.testing.maelstrom.services import Services

from tests.testing.test_maelstrom import drawn

NODE = """
import json, sys
seen = []
def send(dest, body):
    print(json.dumps({"src": message["dest"], "dest": dest, "body": body}), flush=True)
for line in sys.stdin:
    message = json.loads(line)
    body, kind = message["body"], message["body"].get("type")
    peers = body["node_ids"] if kind == "init" else peers
    seen += body.get("values", []) + ([body["message"]] if kind == "broadcast" else [])
    if "msg_id" in body:
        if kind == "broadcast":
            for peer in peers:
                send(peer, {"values": [body["message"]]})
        reply = {"in_reply_to": body["msg_id"], "messages": seen or None}
        send(message["src"], reply if sys.argv[1:] else {"type": kind + "_ok", **reply})
        send(message["src"], {})
        if kind == "topology":
            send(message["dest"], {"type": 7})
"""


def run(*arguments):
    play = {"Node": [sys.executable, "-S", "-c", NODE, *arguments]}
    options = {"seeds": 1, "duration": 0.3, "faults": "none", "play_timeout": 120}
    return accordant.simulate("maelstrom/broadcast", play=play, maelstrom=True, **options)


@pytest.mark.regression
@pytest.mark.ci
def test_null_is_empty_and_only_clients_need_a_type():
    result = run()
    assert result.status == "no violation"
    assert "message" in {step["name"] for step in drawn(result)["steps"]}


@pytest.mark.ci
def test_a_reply_needs_a_type():
    with pytest.raises(accordant.UsageError, match="a reply to a client needs a `type`"):
        run("untyped")


def test_a_service_does_not_take_1_for_true():
    services = Services()
    services.answer("lin-kv", {"type": "write", "key": "k", "value": 1})
    assert (
        services.answer("lin-kv", {"type": "cas", "key": "k", "from": True, "to": 2})["code"] == 22
    )
