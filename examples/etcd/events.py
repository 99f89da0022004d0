"""The events and variables in the log of etcd 3.4, for `accordant check-trace --map`."""

import json
import re
from typing import Any

ID = "([0-9a-f]+)"
MESSAGES = {"App": "Append", "Heartbeat": "Append", "Snap": "Append", "AppResp": "Stale"}


def events(line: str) -> list[dict[str, Any]]:
    """Return what a line says. Those that are not JSON come from etcd's start-up."""
    text = json.loads(line)["msg"] if line.startswith("{") else ""
    node = re.match(f"(?:newRaft )?{ID} ", text)
    return [{"node": node[1], **record} for record in _records(text)] if node else []


def _records(text: str) -> list[dict[str, Any]]:
    if m := re.match(r"newRaft .* term: ([1-9]\d*), commit", text):
        return [
            {"event": "restart"},
            {"event": "Recovered", "term": m[1], "variables": {"term": m[1]}},
        ]
    if m := re.search(r"is starting a new election at term (\d+)", text):
        return [{"variables": {"term": m[1]}}, {"event": "timeout election"}]
    if "stepped down to follower since quorum is not active" in text:
        return [{"event": "timeout check_quorum"}]
    if m := re.search(r"became (candidate|leader) at term (\d+)", text):
        event = "Standing" if m[1] == "candidate" else "Leading"
        return [{"event": event, "term": m[2], "variables": {"state": m[1], "term": m[2]}}]
    if m := re.search(rf"sent MsgVote request to {ID} at term (\d+)", text):
        return [{"event": "Vote", "to": m[1], "term": m[2]}]
    if m := re.search(rf"vote: {ID}\] (cast|rejected) MsgVote \w+ {ID} .* at term (\d+)", text):
        answer, vote = ("Grant", m[3]) if m[2] == "cast" else ("Reject", m[1])
        after = {"term": m[4], "voted": None if vote == "0" else vote}
        return [
            {"event": "Vote", "from": m[3], "term": m[4]},
            {"event": answer, "to": m[3], "term": m[4], "variables": after},
        ]
    if m := re.match(rf"{ID} received MsgVoteResp (rejection )?from {ID} at term (\d+)", text):
        reply = {"event": "Reject" if m[2] else "Grant", "from": m[3], "term": m[4]}
        term = {"variables": {"term": m[4]}}
        return [] if m[1] == m[3] else [term, reply | term]
    if m := re.search(rf"term: (\d+)\] received a Msg(\w+) .* from {ID} \[term: (\d+)", text):
        before, after = {"variables": {"term": m[1]}}, {"term": m[4]}
        if m[2] not in MESSAGES:
            return [before]  # a request for a vote gets another line
        return [before, {"event": MESSAGES[m[2]], "from": m[3], "term": m[4], "variables": after}]
    return []
