"""The bundled proof file proves the bundled Raft after edits, without a cache."""

import shutil
import tomllib
from pathlib import Path

import accordant
import pytest

from tests.compiling import ROOT

pytestmark = pytest.mark.slow

FOLLOWER_READS = tomllib.loads(Path(__file__).with_name("follower_reads.toml").read_text("utf-8"))

DECLARED = "    confirms: map"
NUDGE = """\
        on request Nudge:
            broadcast AppendEntries(term, last, term, last, term, {}, committed) to Server

"""
REFUSAL = """\
    on RequestVote(number, _, _, _) when number < term: reply Stale(term)

    on Stale(number) when number > term: follow(number)

"""


def before(line, more):
    return line, more + line


EDITS = {
    "a count of elections": [
        before(DECLARED, "    wins: int = 0\n"),
        before("                record_election()\n", "                wins += 1\n"),
    ],
    "smaller batches": [("min(previous + 16, last)", "min(previous + 4, last)")],
    "a refusal of old candidates": [
        before("message TimeoutNow(", "message Stale(term: Term)\n"),
        before("    state Candidate:\n", REFUSAL),
    ],
    "a request for a heartbeat": [
        before("request Read(query: Query)\n", "request Nudge\n"),
        before("        on timeout install:", NUDGE),
    ],
    "a set of the servers that have answered": [
        before(DECLARED, "    contacts: set Server\n"),
        before("            if index > matched[follower]:\n", "            contacts += follower\n"),
        before("            votes += voter\n", "            contacts += voter\n"),
    ],
}


def verified(folder, edits, *, with_upgrade=True):
    specs = shutil.copytree(ROOT / "specs", folder / "specs")
    text = (specs / "raft.accord").read_text("utf-8")
    for old, new in edits:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    if not with_upgrade:
        text = text.replace('upgrades from "previous/raft_1.accord" by stop\n', "")
        text = text[: text.index("on upgrade:")] + text[text.index("definition lasting") :]
    (specs / "raft.accord").write_text(text, "utf-8")
    return accordant.verify(specs / "raft.accord", jobs=1, cache=False, timeout=1200)


def test_follower_reads(tmp_path):
    edits = [(one["old"], one["new"]) for one in FOLLOWER_READS["edit"]]
    assert verified(tmp_path, edits, with_upgrade=False).status == "proved"


@pytest.mark.parametrize("name", EDITS)
def test_an_edit_that_keeps_the_proof(tmp_path, name):
    assert verified(tmp_path, EDITS[name]).status == "proved"
