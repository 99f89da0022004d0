"""Liveness verdicts hold for every answer and pick, and for the handler that code would run."""

import pytest
from accordant.modelcheck.liveness import eventually, possible

from tests.command.running import run
from tests.compiling import model_of

HEAD = """protocol P
counter View
const leader(view: View): Node
ask ok(): bool
ask lookup(): option bool
ask amount(): int
ask healthy(node: Node): bool
request Go
message Ping
message Lead(view: View) reliable
role Node single never crashes:
    done: bool
    view: View
    last: option bool
    timer poll
"""
START = "on start: arm poll\n"
RETRY = "    view := view.next\n    arm poll\n"
RESEND = f"{START}on timeout poll:\n    send Ping to self\n    arm poll\n"
BOTH = pytest.mark.parametrize("clauses", ["", " when stable"])


def spec(handlers, claim):
    return HEAD + "".join(f"    {line}\n" for line in handlers.splitlines()) + claim + "\n"


def status(handlers, clauses=""):
    model = model_of(spec(handlers, f"eventually ends{clauses}: true leads to Node.done"))
    return eventually.decide_eventually(model, model.eventualities[0], 600.0).status


ENDLESS = {
    "a branch": """on start: send Lead(zero) to leader(zero)
on Lead(v):
    if ask ok(): done := true
    else: send Lead(v.next) to leader(v.next)""",
    "a later handler": f"""{START}on timeout poll when ask healthy(leader(view)): done := true
on timeout poll:\n{RETRY}""",
    "an earlier handler": f"""{START}on timeout poll when ask ok():\n{RETRY}
on timeout poll: done := true""",
    "a pick": f"""{START}on timeout poll:
    pick stop in {{true, false}}
    if stop: done := true
    else:
        view := view.next
        last := some (leader(view) = self)
        arm poll""",
}


@pytest.mark.regression
@BOTH
@pytest.mark.parametrize(
    "way", [pytest.param(w, marks=[pytest.mark.ci] * (w == "a branch")) for w in ENDLESS]
)
def test_a_way_to_the_goal_does_not_hide_one_that_needs_ever_greater_values(way, clauses):
    assert status(ENDLESS[way], clauses) in ("refuted", "unknown")


ENDING = {
    "an option": f"""{START}on timeout poll:
    let answer = ask lookup()
    last := answer
    done := true""",
    "a counter in one branch": f"""{START}on timeout poll:
    if ask ok(): view := view.next
    done := true""",
    "a large integer": f"""{START}on timeout poll when ask amount() < 100: done := true
on timeout poll: done := true""",
    "both answers": f"""{START}on timeout poll when ask ok(): done := true
on timeout poll when not ask ok(): done := true""",
    "both answers at the start": """on start when ask ok(): done := true
on start when not ask ok(): done := true""",
    "both answers to a lossy message": f"""{RESEND}on Ping when ask ok(): done := true
on Ping when not ask ok(): done := true""",
    "an unreached handler": f"""{START}on timeout poll when ask ok() or not done: done := true
on timeout poll:\n{RETRY}""",
}


@BOTH
@pytest.mark.parametrize("way", ENDING)
def test_an_event_is_taken_whatever_the_answer_is(way, clauses):
    assert status(ENDING[way], clauses) == "holds"


@pytest.mark.regression
@pytest.mark.ci
@BOTH
@pytest.mark.parametrize("condition", ["ask ok()", "ask lookup() is some", "ask amount() < 100"])
def test_an_answer_can_disable_a_handler_for_ever(condition, clauses):
    assert status(f"{START}on timeout poll when {condition}: done := true", clauses) == "refuted"
    assert status(f"{RESEND}on Ping when {condition}: done := true", clauses) == "refuted"
    fair = f"{clauses} with fair Go"
    assert status(f"on request Go when {condition}: done := true", fair) == "refuted"


@pytest.mark.regression
@pytest.mark.ci
@BOTH
def test_a_fair_request_is_accepted_for_some_answer(clauses):
    one = "on request Go when ask ok(): done := true\n"
    assert status(one, f"{clauses} with fair Go, ok") == "holds"
    assert status(one + one.replace("ask", "not ask"), f"{clauses} with fair Go") == "holds"


@pytest.mark.parametrize("test", ["< limit + 100", "- 100 < limit", "< 3 * limit", "// 3 < limit"])
def test_an_answer_beyond_every_literal_can_keep_the_goal_away(test):
    poll = f"on timeout poll:\n    if ask amount() {test}: done := true\n    arm poll\n"
    assert status(f"limit: int = 50\n{START}{poll}") == "refuted"


@pytest.mark.regression
@pytest.mark.ci
def test_an_instance_that_is_too_small_to_become_stable_decides_nothing():
    handlers = """on start:
    view := view.next.next
    send Lead(view) to self
on Lead(_) when ask ok(): done := true
on Lead(_):
    view := view.next
    send Lead(view) to self"""
    assert status(handlers, " when stable") in ("refuted", "unknown")


FAR = "view := view.next.next.next.next"
AT_ZERO = "on timeout poll when view = zero: done := true"
BURST = "\n        send Ping to self" * 3
RISING = {
    "a branch": f"on start:\n    if ask ok(): arm poll\n    else: {FAR}",
    "a later handler": f"on start when ask ok(): arm poll\non start: {FAR}",
    "a recovery": f"{START}on recover: {FAR}",
    "a branch of it": f"{START}on recover:\n    if ask ok(): arm poll\n    else: {FAR}",
    "a full link": f"on start:\n    if ask ok(): arm poll\n    else:{BURST}\non Ping: pass",
}


def after_crashes(handlers, **sizes):
    text = spec(f"{handlers}\n{AT_ZERO}", "eventually ends when stable: true leads to Node.done")
    text = text.replace(" never crashes", "").replace("message Ping", "message Ping fifo")
    model = model_of(text.replace("const leader(view: View): Node", ""))
    return eventually.decide_eventually(model, model.eventualities[0], 600.0, sizes=sizes).status


@pytest.mark.regression
@pytest.mark.ci
@pytest.mark.parametrize("way", RISING)
def test_one_way_to_come_up_does_not_hide_another_that_lacks_values(way):
    assert after_crashes(RISING[way]) in ("refuted", "unknown")
    assert after_crashes(RISING[way], View=5) == "refuted"


def test_recoveries_that_use_up_the_values_leave_no_instance_open():
    later = "on timeout poll when view != zero: done := true"
    assert after_crashes(f"on start:\n{RETRY}on recover:\n{RETRY}{later}") == "holds"


def test_a_stable_network_reads_a_shared_function_at_further_values():
    step = "    view := view.next\n    done := leader(view) = self"
    assert status(f"{START}on timeout poll:\n{step}", " when stable") == "holds"


def test_a_goal_is_not_possible_by_a_handler_that_code_never_reaches():
    handlers = "on request Go when ask ok() or not done: last := none\non request Go: done := true"
    text = spec(handlers, "possible ends: Node.done")
    model = model_of(text.replace("const leader(view: View): Node", ""))
    assert possible.decide_possible(model, model.possibilities[0], 600.0).status == "refuted"


def verified(tmp_path, text, *options):
    (tmp_path / "p.accord").write_text(text, "utf-8")
    return run("verify", "--jobs", "1", *options, tmp_path / "p.accord")


@pytest.mark.ci
def test_the_type_of_an_answer_does_not_stop_a_proof(tmp_path):
    claim = """eventually ends:
    true leads to Node.done
    proof:
        inductive Node is new or Node.done or armed(Node.poll)
        never armed(Node.poll)"""
    assert verified(tmp_path, spec(ENDING["an option"], claim)).code == 0


FIFO = """protocol P
network fifo
ask ok(x: bool): bool
request Go
request Open
message Data
message Fin
role S single never crashes:
    went: bool
    on request Go when not went:
        went := true
        send Data to R
        send Fin to R
role R single never crashes:
    open: bool
    got: bool
    fin: bool
    on request Open: open := true
    HANDLERS
    on Fin: fin := true
safety in_order: R.fin implies R.got
invariant ahead:
    pending Fin from S to R implies R.got or pending Data from S to R before pending Fin from S to R
invariant after_go: pending Fin from S to R implies S.went
invariant once: not repeated(pending Fin from S to R)
"""


@pytest.mark.parametrize(
    "test", ["require open", "pick x in {true} where open", "require open and not got"]
)
def test_code_tests_a_condition_that_is_also_assumed(test):
    for lines in ("assume open", test), (test, "assume open"):
        handler = "\n        ".join(("on Data:", *lines, "got := true"))
        actions = {a.handler: a for a in model_of(FIFO.replace("HANDLERS", handler)).actions}
        assert not actions["on_data"].assumed
        assert "skip_Data" in actions


@pytest.mark.parametrize("never", ["false", "self != self"])
def test_code_tests_the_guard_of_a_handler_that_is_assumed_never_to_run(never):
    handler = f"on Data when open:\n        assume {never}\n        got := true"
    actions = {a.handler: a for a in model_of(FIFO.replace("HANDLERS", handler)).actions}
    assert actions["on_data"].assumed
    assert "skip_Data" in actions


@pytest.mark.regression(only=["*-0", "*assume open*"])
@pytest.mark.slow(but=["*-0", "*assume open*"])
@pytest.mark.ci
@pytest.mark.parametrize(
    ("handlers", "code"),
    [
        ("on Data:\n        assume open\n        require open\n        got := true", 1),
        ("on Data when ask ok(fin): got := true\n    on Data when not ask ok(fin): got := true", 0),
        ("on Data when ask ok(fin): got := true\n    on Data when not ask ok(got): got := true", 1),
    ],
)
def test_the_interpreter_agrees_on_ignored_events(tmp_path, handlers, code):
    text = FIFO.replace("HANDLERS", handlers)
    result = verified(tmp_path, text, "--recheck")
    assert result.code == code, result.out + result.err
