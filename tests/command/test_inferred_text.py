"""What inference prints compiles with the spec, goes to the right place, and is no verdict."""

import accordant
import pytest
from accordant.frontend import compile_file
from accordant.inference import portfolio
from accordant.inference.find import Found

from tests.command.running import run
from tests.command.test_next_step import RELAY

pytestmark = pytest.mark.ci

INFER = ("infer", "--jobs", "1", "--no-cache")

CONSTANTS = """protocol Constants
opaque Value
const a: Value
const b: Value
const c: Value
request Go
ghost flag: bool
role N single never crashes:
    on request Go: flag := true
safety later: flag implies a = b or a = c or b = c
safety at_once: a = b or a = c or b = c
"""


@pytest.mark.regression
def test_the_proof_of_a_step_is_none_of_an_initial_state_with_the_same_formulas(tmp_path):
    (spec := tmp_path / "spec.accord").write_text(CONSTANTS)
    found = portfolio.find(compile_file(spec).model)
    assert (found.complete, found.proved) == (False, ())


@pytest.mark.regression
def test_a_failed_search_is_not_believed_about_what_it_has_proved(tmp_path, monkeypatch):
    (spec := tmp_path / "spec.accord").write_text(RELAY + "safety plain: true\n")
    claimed = Found((), False, "the search made no progress", proved=("caused", "plain"))
    monkeypatch.setattr(portfolio, "find", lambda *_: claimed)
    data = accordant.infer(spec, jobs=1, cache=False).data
    assert data["proved"] == ["plain"]
    assert [p["name"] for p in data["attempt"]["properties"] if p["status"] == "proved"] == [
        "plain"
    ]


IMPORTED = """protocol Library
opaque Value
const n: Value
quorum Quorum of Node: size = total
#
#
#
history was(v: Value): sent Copy(v)
"""

IMPORTING = '''protocol Main
import library
safety one: forall a, b: Node: a.won and b.won and was(n) implies a = b
request Stand
message Copy(v: Value)
message Vote
role Node never crashes:
    """A docstring.

A line in the first column.
"""
    voted: option Node
    votes: set Node
    won: bool
    on request Stand: broadcast Copy(n) to Node
    on Copy(v) from other when v = n and voted = none:
        voted := some other
        reply Vote
    on Vote from other:
        votes += other
        if 2 * size(votes) > size(Node): won := true
'''


@pytest.mark.slow
def test_inferred_text_avoids_the_names_and_line_numbers_of_an_import(tmp_path):
    (tmp_path / "library.accord").write_text(IMPORTED)
    (spec := tmp_path / "main.accord").write_text(IMPORTING)
    assert run(*INFER, "--write", spec).code == 0
    head, _, rest = IMPORTING.partition("request Stand\n")
    assert spec.read_text().startswith(head)
    assert spec.read_text().endswith(rest)
    assert run("verify", spec, "--jobs", "1", "--no-infer").code == 0
