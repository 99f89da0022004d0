"""`--itf`: executions in the Informal Trace Format."""

import json
from pathlib import Path
from typing import Any

import accordant
import pytest

from tests.command.running import FORGETFUL, ONCE, run

VALUES = """\
protocol Values
enum Colour: Red, Green
record Entry(colour: Colour, count: int)
union Op: Put(entry: Entry), Skip
request Go
message Note(op: Op, maybe: option bool, seen: set Node, counts: map Node to int) fifo
ghost begun: bool
role Node single never crashes:
    op: Op = Skip
    pair: (bool, option Colour)
    log: list Entry
    sparse: map int to bool
    marks: map Colour to set Node
    on request Go when log = []:
        op := Put(Entry(Green, -1))
        pair := (true, some Red)
        log += Entry(Red, 1)
        sparse[1] := true
        marks[Green] += self
        begun := true
        send Note(op, some true, {self}, {self: 1}) to self
    on Note(_, _, _, _): pass
safety idle: not begun
"""


@pytest.fixture(autouse=True)
def work(tmp_path: Path, proofs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))


def trace(name: str) -> Any:
    """Read a trace, and check the structure that the format requires."""
    found = json.loads(Path("out", f"{name}.itf.json").read_text("utf-8"))
    for index, state in enumerate(found["states"]):
        assert [*state] == ["#meta", *found["vars"]]
        assert state["#meta"] == {"index": index}
    return found


@pytest.mark.ci
def test_every_kind_of_value() -> None:
    Path("x.accord").write_text(VALUES)
    assert accordant.explore("x.accord", size="int=1,list=1,link=1", itf="out").status == "refuted"
    first, last = trace("x_idle")["states"]
    assert first["Node.pair"] == {"#map": [["n1", {"#tup": [False, {"#set": []}]}]]}
    assert first["Node.op"] == {"#map": [["n1", {"tag": "Skip", "value": {}}]]}
    put = {"tag": "Put", "value": {"entry": {"colour": "Green", "count": {"#bigint": "-1"}}}}
    fields = {
        "op": put,
        "maybe": {"#set": [True]},
        "seen": {"#set": ["n1"]},
        "counts": {"#map": [["n1", {"#bigint": "1"}]]},
    }
    note = {"sender": "n1", "receiver": "n1", "fields": fields}
    own = {
        "op": put,
        "pair": {"#tup": [True, {"#set": ["Red"]}]},
        "log": [{"colour": "Red", "count": {"#bigint": "1"}}],
        "sparse": {"#map": [[{"#bigint": "1"}, True]]},
        "marks": {"#map": [["Red", {"#set": []}], ["Green", {"#set": ["n1"]}]]},
    }
    assert last == {
        "#meta": {"index": 1},
        "mbt::actionTaken": "Node.on_request_go",
        "accordant::step": "n1: on request Go",
        **{f"Node.{name}": {"#map": [["n1", value]]} for name, value in own.items()},
        "begun": True,
        "sent.Note": {"#set": [note]},
        "accordant::pending": [{"tag": "Note", "value": note}],
    }


@pytest.mark.slow
def test_verify_writes_although_its_report_is_cached_and_keeps_other_files() -> None:
    Path("x.accord").write_text(FORGETFUL)
    assert run("verify", "x.accord", "--jobs", "1").code == 1
    assert run("verify", "x.accord", "--jobs", "1", "--itf", "out").code == 1
    states = trace("x_one_value")["states"]
    put = "Store.on_request_put"
    assert [state["mbt::actionTaken"] for state in states] == ["init", put, "Store.crash", put]
    assert len(states[-1]["output.Done"]["#set"]) == 2
    mine = Path("out/x_one_value.itf.json")
    mine.write_text("{}")
    result = run("verify", "x.accord", "--jobs", "1", "--itf", "out")
    assert "was not written by Accordant; writing out/x_one_value.itf.2.json" in result.err
    assert mine.read_text() == "{}"


def test_a_liveness_counterexample_has_a_loop() -> None:
    claim = "eventually stored: forall s: Store: true leads to s.kept != none\n"
    Path("x.accord").write_text(f"{ONCE}\n{claim}")
    assert accordant.verify("x.accord", itf="out", jobs=1).status == "refuted"
    found = trace("x_stored")
    assert found["loop"] == len(found["states"]) - 1  # no client asks, so nothing more happens


def test_the_loop_begins_after_the_steps_that_lead_to_it() -> None:
    claim = "eventually freed: forall s: Store: s.kept != none leads to s.kept = none\n"
    Path("x.accord").write_text(f"{ONCE}\n{claim}")
    assert accordant.verify("x.accord", itf="out", jobs=1).status == "refuted"
    found = trace("x_freed")
    assert found["loop"] == len(found["states"]) - 1 > 0


def test_an_unwritable_directory_is_an_error() -> None:
    Path("x.accord").write_text(FORGETFUL)
    result = run("explore", "x.accord", "--itf", "x.accord")
    assert result.code == 2
    assert "cannot write x.accord/" in result.err
