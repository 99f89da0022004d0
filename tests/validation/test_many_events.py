"""The work for one event does not grow with the others, and the shortcuts for that hide no bug."""

from collections import Counter

import pytest
from accordant.emit import emit
from accordant.validation import solver
from accordant.validation.python.interpreter import Interpreter
from accordant.validation.validator import validate

from benchmarks.operations import calls, variables
from tests.compiling import compile_text


def validated(spec, *edits):
    one = compile_text(spec)
    text = emit(one.protocol, spec_path="many.accord", proved=False)
    for old, new in edits:
        assert old in text
        text = text.replace(old, new, 1)
    return validate(text, one.protocol, one.model)


@pytest.mark.slow
def test_statements_and_queries_grow_linearly(monkeypatch):
    work = Counter()
    execute, check = Interpreter._statement, solver.Query.check

    def statement(self, node):
        work["statements"] += 1
        execute(self, node)

    def query(self, *more):
        work["longest query"] = max(work["longest query"], self.text.count("\n"))
        return check(self, *more)

    monkeypatch.setattr(Interpreter, "_statement", statement)
    monkeypatch.setattr(solver.Query, "check", query)
    assert validated(calls(2)).status == "validated"
    few = work.copy()
    work.clear()
    assert validated(calls(6)).status == "validated"
    assert work["statements"] <= 3 * few["statements"]
    assert work["longest query"] == few["longest query"]


TEST = "        if isinstance(request, R0):\n"
OTHER = "        if isinstance(request, R1):\n"
BUGS = {
    "a local name hides the class": (TEST, f"        R0 = R1\n{TEST}"),
    "a local name hides isinstance": (TEST, f"        isinstance = len\n{TEST}"),
    "the test has an else": (
        OTHER,
        f"{TEST}            pass\n        else:\n            return None\n{OTHER}",
    ),
    "the variable is another value": (TEST, f"        request = R0(request.key)\n{TEST}"),
    "the constructor fails": (
        "        self.id = id\n",
        "        self.id = id\n        assert False\n",
    ),
    "another variable changes": (OTHER, f"{OTHER}            self.seen0 = set()\n"),
}


@pytest.mark.ci
@pytest.mark.slow(but=["the constructor fails"])
@pytest.mark.parametrize("edit", BUGS.values(), ids=BUGS)
def test_a_bug_in_the_dispatch_is_found(edit):
    found = validated(variables(2), edit)
    assert {c.status for c in found.checks if c.name == "on_request_r1"} - {"validated"}


def test_a_fault_in_one_event_is_not_carried_into_the_next():
    found = validated(variables(2), (TEST, f"{TEST}            assert False\n"))
    assert [check.name for check in found.checks if check.status != "validated"] == [
        "on_request_r0"
    ]
