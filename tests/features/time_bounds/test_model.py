"""Proofs rely on the bounds and on no more, searches keep them, and time goes on."""

import re
from random import Random

import accordant
import pytest
from accordant.diagnostics import Source
from accordant.emit.identity import spec_hash
from accordant.errors import UsageError
from accordant.finite.steps.successors import machine
from accordant.interpreter import Machine, Spec, search
from accordant.model.clocks import NANOSECONDS
from accordant.model.system import Crashed, Requested, Ticked
from accordant.modelcheck.bugs.bug_search import ViolationSearch
from accordant.modelcheck.instances.first_states import begin
from accordant.pipeline.export import to_tla
from accordant.upgrade.composition import compose
from accordant.upgrade.result import Incompatible

from tests.compiling import compile_text, model_of
from tests.features.time_bounds.variants import FOLDER, text_of


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "assumption"),
    [
        ("watchdog", "timers fire at most 100 ms after their highest delay"),
        ("receipt_lease", "messages are delivered within 50 ms or never"),
        ("heartbeat", "Beat within that time, unless sender or receiver stops"),
    ],
)
def test_a_proof_with_a_bound_is_confirmed_and_lists_it(name, assumption):
    result = accordant.verify(FOLDER / f"{name}.accord", check=True, jobs=1)
    assert result.status == "proved"
    assert "confirmed" in str(result)
    assert assumption in str(result)
    assert assumption in str(result.data)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "old", "new"),
    [
        ("watchdog", ", timers late 100", ""),
        ("watchdog", "late 100", "late 101"),
        ("receipt_lease", ", messages within 50", ""),
        ("heartbeat", "within 50", "within 51"),
        ("heartbeat", "late 20", "late 21"),
        ("heartbeat", "Beat reliable", "Beat"),
    ],
)
def test_without_the_bound_or_with_a_larger_one_it_is_refuted(tmp_path, name, old, new):
    (path := tmp_path / "spec.accord").write_text(text_of(name, old, new, invariants=False))
    result = accordant.verify(path, check=True, jobs=1)
    assert result.status == "refuted"
    assert "1 execution of the report replayed" in str(result)


def steps(model, state, wanted):
    evaluator = machine(model)
    return [
        (action, arguments)
        for action in model.actions
        if wanted(action.trigger)
        for arguments in evaluator.enabled(action, state, {})
    ]


def ticks(model, state):
    """Return the ticks that are offered, by their nanoseconds."""
    found = steps(model, state, lambda trigger: isinstance(trigger, Ticked))
    return {arguments[action.trigger.amount]: (action, arguments) for action, arguments in found}


def first_state(model):
    return begin(model, ViolationSearch(model).scopes[0])[0][0]


def test_ticks_go_up_to_a_bound_and_no_further():
    model = model_of(text_of("heartbeat"))
    state, longest = first_state(model), []
    for name in ("Peer.on_start", "Peer.on_timeout_beat"):
        ((action, arguments),) = (s for s in steps(model, state, bool) if s[0].name == name)
        state = machine(model).apply(action, state, arguments)
        longest.append(max(offered := ticks(model, state)))
        action, arguments = offered[longest[-1]]
        state = machine(model).apply(action, state, arguments)
        assert not ticks(model, state)
    assert longest == [121 * NANOSECONDS - 1, 50 * NANOSECONDS]


@pytest.mark.parametrize("name", ["heartbeat", pytest.param("links", marks=pytest.mark.ci)])
def test_where_time_stands_still_the_nodes_can_let_it_go_on(name):
    model, random, stood = model_of(text_of(name)), Random(0), 0
    state = first_state(model)
    for _ in range(60):
        for _ in range(200):
            if offered := ticks(model, state):
                break
            own = steps(model, state, lambda t: not isinstance(t, Crashed | Requested))
            action, arguments = random.choice(own)
            state, stood = machine(model).apply(action, state, arguments), stood + 1
        others = steps(model, state, lambda t: not isinstance(t, Crashed | Ticked))
        action, arguments = random.choice(
            [offered[max(offered)], *random.sample(others, len(others) > 0)]
        )
        state = machine(model).apply(action, state, arguments)
    assert stood > 5


@pytest.mark.ci
@pytest.mark.parametrize(
    ("old", "new", "violated"),
    [("", "", False), ("late 5", "late 50", True), ("within 30", "within 300", True)],
)
def test_the_interpreter_keeps_the_bounds(old, new, violated):
    found = search(Machine(Spec(Source("links.accord", text_of("links", old, new)))))
    assert (found.violation is not None, found.undecided) == (violated, {})


@pytest.mark.slow
def test_a_counterexample_to_induction_shows_ages(tmp_path):
    (path := tmp_path / "spec.accord").write_text(text_of("receipt_lease", "(999 -", "(9 -"))
    result = accordant.verify(path, only=["grants_are_covered"], search=0.1, infer=False, jobs=1)
    assert re.search(r"age\(sent Grant from s1 to c\d\) = \d", result.text)


def test_the_hash_has_the_bounds_and_the_delays_that_they_rely_on():
    def hashed(text):
        return spec_hash(compile_text(text).protocol)

    text = text_of("heartbeat", invariants=False)
    edits = [("", ""), ("late 20", "late 21"), ("within 50", "within 51"), ("to 200", "to 201")]
    assert len({hashed(text.replace(*edit)) for edit in edits}) == len(edits)
    text = text.replace("timers late 20, ", "")
    assert hashed(text) == hashed(text.replace("to 200", "to 201"))


def test_the_words_of_the_bounds_are_still_names():
    model = model_of(
        """protocol P
        clocks drift 0, messages within 5
        function age(late: int): int = late
        role Node:
            timers: int
            messages: int
            within: int
        safety s: forall n: Node: n.timers = age(n.messages + n.within)
    """.replace("\n        ", "\n")
    )
    assert model.clocks.within == 5


@pytest.mark.ci
def test_export_and_upgrades_refuse_a_bound_by_name():
    bounded = compile_text(text_of("watchdog"))
    with pytest.raises(UsageError, match="timers late"):
        to_tla(bounded, {})
    plain = compile_text(text_of("watchdog", ", timers late 100", ""))
    for old, new in ((plain, bounded), (bounded, plain)):
        with pytest.raises(Incompatible) as error:
            compose([old], new, "rolling")
        assert "timers late" in error.value.diagnostics[0].message
