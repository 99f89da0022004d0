"""A Maelstrom program for the bundled workloads. Its arguments are a workload and a bug."""

import json
import sys
import threading
import time

WORKLOAD, BUG = sys.argv[1:]
lock, updates = threading.Lock(), {}


def send(src, dest, **body):
    print(json.dumps({"src": src, "dest": dest, "body": body}), flush=True)


def gossip(me, nodes):
    while BUG != "silent":
        time.sleep(0.05)
        with lock:
            for node in set(nodes) - {me}:
                send(me, node, type="merge", updates=updates)


def handle(me, src, body):
    match body["type"]:
        case "init":
            threading.Thread(target=gossip, args=(me, body["node_ids"]), daemon=True).start()
        case "merge":
            updates.update(body["updates"])
            return
        case "add" | "broadcast":
            (field,) = body.keys() - {"type", "msg_id"}
            updates[f"{me} {body['msg_id']}"] = body[field]
    fields = {}
    if body["type"] == "read":
        values = [*updates.values(), *[10**6] * (BUG == "invents")]
        name = "messages" if WORKLOAD == "broadcast" else "value"
        fields[name] = sum(values) if "counter" in WORKLOAD else values
    send(me, src, type=f"{body['type']}_ok", in_reply_to=body["msg_id"], **fields)


for line in sys.stdin:
    envelope = json.loads(line)
    with lock:
        handle(envelope["dest"], envelope["src"], envelope["body"])
