"""The interpreter replays executions of composed versions."""

from collections import Counter
from pathlib import Path

import accordant
import pytest
from accordant.interpreter import Upgrade
from accordant.model.system import Requested
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.pipeline.checks.interpreted import replay_upgrade, spec_of
from accordant.upgrade.losses import exact
from accordant.verdict import Reachable

from tests.fuzz.walks import walks
from tests.upgrade import verified
from tests.upgrade.versions import EDITS, JOBS, MIGRATED, RENAMED, composed, edited, versions

pytestmark = pytest.mark.ci

SPECS = Path(__file__).parents[1] / "upgrade" / "specs"


def machine(mode, *texts):
    return Upgrade(*map(spec_of, versions(*texts)), mode)


@pytest.mark.slow(but=["stop-a member is renamed"])
@pytest.mark.parametrize("edit", sorted(EDITS.keys() - {"clocks are added"}))
@pytest.mark.parametrize("mode", ["rolling", "stop"])
def test_executions_of_the_composition_are_the_interpreters(mode, edit):
    texts = JOBS, edited(JOBS, *EDITS[edit])
    both = composed(mode, *texts)
    stop = Requested(both.steps[0].stop, ())
    model = exact(both.model, {a.name for a in both.model.actions if a.trigger == stop})
    answers = [
        replay_upgrade(machine(mode, *texts), both, Reachable("", trace))
        for trace in walks(model, 1, 4, 25)
    ]
    counts = Counter(answer.status for answer in answers)
    assert (counts["contradicted"], counts["confirmed"] > 0) == (0, True), answers


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    ["stop_new_field", "stop_old_output", "upgrade_loses_register", "upgrade_resets_counter"],
)
def test_verify_replays_the_counterexample_of_an_upgrade(name):
    old = SPECS / f"{name}_old.accord"
    result = accordant.verify(SPECS / f"{name}.accord", previous=old, check=True, jobs=1)
    found = result.data["check"]["interpreter"]
    assert (result.status, found["undecided"], found["replayed"] > 0) == ("refuted", [], True)


def test_a_counterexample_that_the_migration_prevents_is_contradicted():
    old = verified.ELECTION.replace("one_leader", "one")
    both = composed("rolling", old, RENAMED)
    execution = ViolationSearch(both.model).find_violation("one", 600)
    assert replay_upgrade(machine("rolling", old, RENAMED), both, execution).status == "confirmed"
    answer = replay_upgrade(machine("rolling", old, MIGRATED), both, execution)
    assert answer.status == "contradicted"


RELAY = """\
protocol Relay
request Go
message M(v: bool)
role A:
    on request Go: broadcast M(false) to B
role B:
    durable strict: bool = true
    durable bad: bool
    on M(v): bad := v
safety s: forall b: B: not b.bad
"""
FAULTY = edited(RELAY, "role A", "byzantine at most 1 of A\nrole A", ":= v", ":= v and not strict")
MONOTONE = edited(
    RELAY, "not b.bad", "old(b.strict) implies b.strict", "bad := v", "strict := not v"
)
HIDDEN = "M(false)", "M(true)", "    on M", "    on upgrade: bad := false\n    on M"
REFUTED = {
    "a faulty node sends while it is stopped": (
        *("stop", FAULTY),
        edited(FAULTY, "    on M", "    on upgrade: strict := false\n    on M"),
    ),
    "a renamed claim fails on stored values": (
        *("rolling", RELAY),
        edited(RELAY, *HIDDEN, ":= v", ":= false", "safety s", "safety t"),
    ),
    "a step property fails on stored values": (
        *("rolling", MONOTONE),
        edited(MONOTONE, *HIDDEN, "bad := false", "strict := true", "not v", "true"),
    ),
}


@pytest.mark.regression
@pytest.mark.parametrize("case", REFUTED)
def test_a_true_counterexample_is_not_contradicted(case):
    mode, *texts = REFUTED[case]
    both = composed(mode, *texts)
    execution = ViolationSearch(both.model).find_violation(None, 600)
    answer = replay_upgrade(machine(mode, *texts), both, execution)
    assert answer.status == ("confirmed" if mode == "stop" else "undecided")
