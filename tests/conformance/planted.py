"""Bugs planted in the recorded logs of etcd. Each returns the file and index of the wrong line."""

import json
import re
from pathlib import Path

RECORDED = Path(__file__).with_name("etcd") / "faults"
BUGS = {}


class Logs(dict):
    """The messages in each file."""

    def __init__(self, folder: Path) -> None:
        files = sorted(folder.glob("*.log"))
        records = {f.name: list(map(json.loads, f.read_text().splitlines())) for f in files}
        super().__init__({name: [r["msg"] for r in own] for name, own in records.items()})
        self._times = {(f, i): r["ts"] for f, own in records.items() for i, r in enumerate(own)}

    def find(self, pattern: str, number: int = 0) -> tuple[str, int]:
        """Return a line that matches, counted in the order of time."""
        found = (at for at in self._times if re.search(pattern, self[at[0]][at[1]]))
        return sorted(found, key=self._times.get)[number]

    def change(self, at: tuple[str, int], pattern: str, new) -> tuple[str, int]:
        self[at[0]][at[1]], count = re.subn(pattern, new, self[at[0]][at[1]], count=1)
        assert count
        return at

    def insert(self, at: tuple[str, int], text: str) -> tuple[str, int]:
        """Put a line in front of another; `{me}` is the node, and `{term}` that line's term."""
        line = self[at[0]][at[1]]
        me, term = re.search(r"[0-9a-f]{12,}", line)[0], re.search(r"\bterm:? (\d+)", line)[1]
        self[at[0]].insert(at[1], text.format(me=me, term=term))
        return at

    def write(self, folder: Path) -> None:
        for name, lines in self.items():
            (folder / name).write_text("".join(json.dumps({"msg": x}) + "\n" for x in lines))


def bug(function):
    BUGS[function.__name__] = function
    return function


def shifted(amount: int):
    return lambda match: str(int(match[0]) + amount)


TERM = r"(?<=at term )\d+"


@bug
def two_votes_in_a_term(logs):
    at = logs.find(r"vote: \w{8,}\] rejected MsgVote")
    return logs.change(at, "rejected MsgVote from", "cast MsgVote for")


@bug
def vote_lost_in_a_restart(logs):
    """The member has asked for votes in this term, and another one has logged its request."""
    file, index = logs.find(r"vote: \w{8,}\] rejected MsgVote")
    logs.change((file, index), "rejected MsgVote from", "cast MsgVote for")
    logs.insert((file, index), "newRaft {me} [peers: [], term: {term}, commit: 0]")
    return file, index + 1


@bug
def vote_forgotten(logs):
    return logs.change(logs.find(r"vote: \w{8,}\] rejected MsgVote"), r"vote: \w+", "vote: 0")


@bug
def vote_in_an_old_term(logs):
    at = logs.find("ignored a MsgVote message with lower term")
    old = r" .term: .* from (\w+) .term: (\d+)\]"
    return logs.change(at, old, r" [vote: 0] cast MsgVote for \1 [index: 0] at term \2")


@bug
def vote_counted_but_never_cast(logs):
    file, index = logs.find("became leader", 1)
    me, voter, term = re.match(r"(\w+) .* from (\w+) at term (\d+)", logs[file][index - 2]).groups()
    cast = logs.find(f"^{voter} .* cast MsgVote for {me} .* at term {term}$")
    logs.change(cast, "cast MsgVote for", "rejected MsgVote from")
    return file, index - 2


@bug
def leader_without_a_majority(logs):
    file, index = logs.find("became leader", 2)
    assert "received MsgVoteResp from" in logs[file].pop(index - 2)
    return file, index - 1


@bug
def rejection_counted_as_a_vote(logs):
    file, index = logs.find("received MsgVoteResp rejection")
    term = logs[file][index].split()[-1]
    logs[file].insert(index + 1, f"{logs[file][index].split()[0]} became leader at term {term}")
    return file, index + 1


@bug
def leader_after_a_restart(logs):
    file, index = logs.find(r"newRaft .* term: [1-9]", 2)
    logs.insert((file, index), "{me} became leader at term {term}")
    logs[file][index : index + 2] = reversed(logs[file][index : index + 2])
    return file, index + 1


@bug
def leader_of_another_term(logs):
    return logs.change(logs.find("became leader", 3), TERM, shifted(1))


@bug
def heartbeat_of_a_follower(logs):
    at = logs.find("received a MsgApp message with higher term")
    me, leader = re.match(r"(\w+) .* from (\w+)", logs[at[0]][at[1]]).groups()
    (other,) = {lines[0].split()[0] for lines in logs.values()} - {me, leader}
    return logs.change(at, leader, other)


@bug
def term_lost_in_a_restart(logs):
    at = logs.find(r"newRaft .* term: [1-9]", 1)
    return logs.change(at, r"(?<= term: )\d+", shifted(-1))


@bug
def term_reused(logs):
    return logs.change(logs.find("became candidate", 3), TERM, shifted(-1))


@bug
def higher_term_not_adopted(logs):
    return logs.change(logs.find("is starting a new election", 2), TERM, shifted(-1))


@bug
def request_of_another_term(logs):
    return logs.change(logs.find("sent MsgVote request", 8), TERM, shifted(1))
