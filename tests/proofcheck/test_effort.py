"""An obligation without a proof leaves the checker time for the others."""

from collections import Counter
from types import SimpleNamespace

from accordant.certify import evidence
from accordant.certify.drafts import Draft
from accordant.proofcheck.encoding import Encoder
from accordant.proofcheck.obligations import Obligations, Subject

from tests.compiling import compile_text

SPEC = """
    protocol Flags
    request One
    request Two
    role N:
        durable a: bool
        durable b: bool
        on request One:
            a := false
            b := false
        on request Two:
            a := b
            b := false
    safety first: forall n: N: not n.a
    safety second: forall n: N: not n.b
    """


def searches(monkeypatch, seconds_of, undecided=frozenset()):
    """Count each obligation's searches, which all fail, and say how much of 1000 s is left."""
    model, counts = compile_text(SPEC).model, Counter()
    clock = SimpleNamespace(now=0.0, monotonic=lambda: clock.now)

    def search(self, obligation, encoder, core, attempt, has_sums, until):
        counts[obligation.name] += 1
        clock.now = min(until, clock.now + seconds_of[obligation.claim])

    monkeypatch.setattr(evidence, "time", clock)
    monkeypatch.setattr(evidence.Finder, "_searched", search)
    finder = evidence.Finder(model, Draft({}, ()), None, "Z3", undecided=undecided)
    for obligation in Obligations(Subject(model), (), ()):
        if obligation.step.action is not None:
            list(finder(obligation, Encoder(model), 1000.0))
    return counts, 1000.0 - clock.now


def test_a_long_failure_shortens_the_searches_of_its_claim_only(monkeypatch):
    counts, left = searches(monkeypatch, {"first": 20, "second": 0})
    assert 4 < counts["first in N.on_request_one"] < counts["second in N.on_request_two"]
    assert counts["first in N.on_request_two"] == 4
    assert left >= 750


def test_what_another_part_has_left_undecided_gets_short_searches(monkeypatch):
    undecided = frozenset({"first in N.on_request_one"})
    counts, _ = searches(monkeypatch, {"first": 0, "second": 0}, undecided)
    assert counts["first in N.on_request_one"] == counts["first in N.on_request_two"] == 4
    assert counts["second in N.on_request_one"] > 4
