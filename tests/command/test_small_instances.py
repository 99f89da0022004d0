"""Small instances are searched before inference, and a report says if none was useful."""

import re

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.modelcheck.explicit.reachability import Sweep
from accordant.modelcheck.novelty.search import NoveltySearch
from accordant.modelcheck.portfolio import Search

from benchmarks.without import without

pytestmark = pytest.mark.slow

CLAIM = """protocol Claim
request Take
message Taken
role Node never crashes:
    holds: bool
    knows: bool
    on request Take when not knows:
        holds := true
        broadcast Taken to Node
    on Taken: knows := true
"""
FALSE = "safety alone: forall a, b: Node: a.holds and b.holds implies a = b\n"
TRUE = "safety caused: forall n: Node: n.knows implies exists m: Node: m.holds\n"
LEMMAS = ["derived-lemmas"]


def verify(tmp_path, text, skip=(), **options):
    (path := tmp_path / "spec.accord").write_text(text)
    with without(*skip):
        return accordant.verify(path, jobs=1, cache=False, **options)


def test_a_bug_in_a_small_instance_is_found_without_inference(tmp_path, monkeypatch):
    monkeypatch.setattr(NoveltySearch, "violations", lambda *given: iter(()))
    result = verify(tmp_path, CLAIM + FALSE, skip=[*LEMMAS, "inference"], search=2)
    assert result.status == "refuted"
    assert "with 2 Node, no execution has fewer steps" in result.text


def test_the_long_search_continues_with_the_finished_instances(tmp_path):
    (path := tmp_path / "spec.accord").write_text(CLAIM + TRUE)
    model = compile_file(path).model
    first = Search(model)
    assert first.sweep.first_violation(["caused"], 0.8) is None
    later = Search(model, begun=first).not_reached("caused")
    assert later.complete[0].sizes == "2 Node"
    assert not later.shallow


@pytest.mark.parametrize(("quick", "command"), [(False, "explore"), (True, "verify")])
def test_without_a_useful_instance_the_command_searches(tmp_path, monkeypatch, quick, command):
    monkeypatch.setattr(Sweep, "first_violation", lambda *given: None)
    options = {"quick": True} if quick else {"infer": False}
    result = verify(tmp_path, CLAIM + TRUE, skip=LEMMAS, search=0.2, **options)
    failure = result.data["failure"]
    assert re.search("write an `invariant`.*No instance of a useful size was", failure["advice"])
    assert failure["command"] == f"accordant {command} {tmp_path / 'spec.accord'}"


def test_with_a_useful_instance_the_advice_is_an_invariant(tmp_path):
    result = verify(tmp_path, CLAIM + TRUE, skip=LEMMAS, search=1, infer=False)
    assert "write an `invariant`" in result.data["failure"]["advice"]
    assert "No instance" not in result.data["failure"]["advice"]
