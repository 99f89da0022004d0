"""The end of an instant, chains over intervals, and nodes that stay down."""

import accordant
import pytest
from accordant.diagnostics import Source, SpecError
from accordant.frontend import compile_source

from .steps import failures
from .test_rule import edited

PROMPT = """protocol Prompt
request Go
role Node never crashes:
    waiting: bool
    timer soon after 0 to 0
    on request Go:
        waiting := true
        arm soon if idle
    on timeout soon: waiting := false
eventually ends when stable:
    forall n: Node: n.waiting leads to not n.waiting
    proof:
        inductive n.waiting implies armed(n.soon)
"""

WALK = """protocol Walk
counter Index
request Begin(first: Index)
request Grow
role Node never crashes:
    last: Index
    done: bool
    timer walk(index: Index) after 0 to 0
    timer finish after 10 to 10
    on start: arm finish
    on request Grow: last := last.next
    on request Begin(first): arm walk(first)
    on timeout walk(index) when index < last: arm walk(index.next)
    on timeout finish: done := true
eventually ends when stable:
    forall n: Node: true leads to n.done
    proof:
        inductive n is new or n.done or armed(n.finish)
        every walk shrinks false
        every walk shrinks m: Node, i, j: Index where armed(m.walk(i)) and i <= j and j = m.last
        never armed(n.finish)
"""

ASK = """protocol Ask
message Hello
message Welcome
role Server single:
    on recover: pass
    on Hello: reply Welcome
role Client never crashes:
    joined: bool
    timer retry
    on start: arm retry
    on timeout retry:
        send Hello to Server
        arm retry
    on Welcome: joined := true
eventually ends when stable without recover:
    forall c: Client: true leads to c.joined or Server is down
    proof:
        inductive c is new or armed(c.retry)
        never pending Welcome to c
        never pending Hello from c
        never armed(c.retry)
"""
NEEDS_THE_SERVER = edited(ASK, " or Server is down", "")


def written(folder, text):
    (path := folder / "spec.accord").write_text(text)
    return path


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [PROMPT, WALK, ASK, edited(NEEDS_THE_SERVER, " without recover", "")],
    ids=["prompt", "walk", "stays down", "recovers"],
)
def test_it_is_proved_and_checked(tmp_path, text):
    result = accordant.verify(written(tmp_path, text), check=True, jobs=1)
    assert (result.status, result.claim("ends").status) == ("proved", "proved")


WRONG = {
    "a delay": (edited(PROMPT, "0 to 0", "0 to 1"), 0),
    "an unfair timer": (edited(PROMPT, "when stable", "when stable without soon"), 0),
    "the same interval": (edited(WALK, "walk(index.next)", "walk(index)"), 3),
    "a wider interval": (edited(WALK, "walk(index.next)", "walk(zero)"), 3),
    "a moving end": (
        edited(
            WALK,
            " arm walk(index.next)",
            "\n        last := last.next\n        arm walk(index.next)",
        ),
        3,
    ),
    "the last set loses nothing": (edited(WALK, "where armed(m.walk(i)) and", "where"), 3),
    "a server that stays down": (NEEDS_THE_SERVER, 4),
}


@pytest.mark.ci
@pytest.mark.slow(but=["a moving end"])
@pytest.mark.parametrize("case", WRONG)
def test_a_step_fails(case):
    text, number = WRONG[case]
    model = compile_source(Source("spec.accord", text)).model
    assert failures(model, model.eventualities[0], number)


@pytest.mark.slow
def test_a_node_stays_down_in_simulation_and_in_the_deep_search(tmp_path):
    spec = written(tmp_path, NEEDS_THE_SERVER.partition("    proof:")[0])
    assert accordant.verify(spec, jobs=1).claim("ends").status == "refuted"
    assert "has stopped" in accordant.simulate(spec, seeds=40, steps=10, jobs=1).text


@pytest.mark.slow
def test_a_timer_named_recover_lets_no_node_stay_down(tmp_path):
    timer = "    timer recover\n    on timeout recover: pass\n    timer retry\n"
    text = edited(NEEDS_THE_SERVER, "    timer retry\n", timer)
    assert accordant.verify(written(tmp_path, text), jobs=1).claim("ends").status == "proved"
    spec = written(tmp_path, text.partition("    proof:")[0])
    assert accordant.verify(spec, jobs=1).claim("ends").status == "holds"
    assert "has stopped" not in accordant.simulate(spec, seeds=40, steps=10, jobs=1).text


RESTARTS = edited(NEEDS_THE_SERVER, "    on recover: pass\n", "")


@pytest.mark.regression
@pytest.mark.ci
def test_proof_and_simulation_agree_that_a_role_without_recovery_restarts(tmp_path):
    spec = written(tmp_path, RESTARTS + "role Other single:\n    on recover: pass\n")
    assert accordant.verify(spec, jobs=1).claim("ends").status == "proved"
    assert accordant.simulate(spec, seeds=40, steps=10, jobs=1).exit_code == 0


def test_some_role_must_be_able_to_stay_down():
    with pytest.raises(SpecError) as error:
        compile_source(Source("spec.accord", RESTARTS))
    assert "no role has `on recover`" in error.value.diagnostics[0].message
