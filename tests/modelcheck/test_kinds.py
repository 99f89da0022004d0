"""Executions that break one property in several ways."""

from accordant.diagnostics import Source
from accordant.frontend import compile_source
from accordant.modelcheck.bugs.alternatives import kind, other_kinds
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.executions.replaying import replay, violations
from accordant.modelcheck.scenarios.check import decide
from accordant.verdict import Reachable

LEAKY = """
protocol Leaky
request Fill
request Tip
message Drop
message Flood
role Bucket:
    full: bool
    durable wet: bool
    on request Fill: full := true
    on request Tip when full: broadcast Drop to Floor
    on recover: broadcast Flood to Floor
role Floor:
    wet: bool
    on Drop: wet := true
    on Flood: wet := true
safety dry: forall f: Floor: not f.wet
"""


def test_each_way_does_without_something() -> None:
    model = compile_source(Source("leaky.accord", LEAKY)).model
    first = ViolationSearch(model).find_violation("dry", 10)
    assert isinstance(first, Reachable)
    found = [first, *other_kinds(model, first, 10)]
    assert {kind(execution) for execution in found} == {
        frozenset({"Bucket.crash", "Bucket.on_recover", "Floor.on_flood"}),
        frozenset({"Bucket.on_request_fill", "Bucket.on_request_tip", "Floor.on_drop"}),
    }
    assert len(found) == 2
    for execution in found:
        trace = replay(model, execution.trace.states[0], execution.trace.steps)
        assert trace is not None
        assert "dry" in violations(model, trace)


def test_a_scenario_does_not_hide_what_is_found_without_it() -> None:
    scenario = """
scenario a_long_way:
    with b: Bucket, f: Floor
    b: crash
    b: recover
    b: request Fill
    f: Flood
    expect violation of dry
"""
    model = compile_source(Source("leaky.accord", LEAKY + scenario)).model
    first = decide(model, model.scenarios[0], 10).verdict
    assert isinstance(first, Reachable)
    found = [kind(execution) for execution in other_kinds(model, first, 10)]
    assert frozenset({"Bucket.on_request_fill", "Bucket.on_request_tip", "Floor.on_drop"}) in found
    assert len(set(found)) == len(found)
