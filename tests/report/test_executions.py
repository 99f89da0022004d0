"""The order in which the steps of a recorded run are shown."""

import accordant
import pytest
from accordant.report.html.document import PageStep
from accordant.report.html.executions import interleaved


def test_nodes_take_turns_and_what_led_to_a_step_stands_before_it() -> None:
    a = [PageStep("a", "other", f"a{i}", "step") for i in range(3)]
    b = [
        PageStep("b", "message", "from a1", "message", sender="a", sent=1),
        PageStep("b", "other", "b1", "step"),
    ]
    c = [PageStep("c", "other", "c0", "step")]
    steps = interleaved((*a, *b, *c))
    assert [step.event for step in steps] == ["a0", "a1", "a2", "from a1", "b1", "c0"]
    assert [step.sent for step in steps] == [None, None, None, 1, None, None]
    steps = interleaved((*c, *a, *b))
    assert [step.event for step in steps] == ["c0", "a0", "a1", "from a1", "a2", "b1"]


def test_no_steps() -> None:
    assert interleaved(()) == ()


CONFIGS = """protocol Configs
ordered Round
opaque Member
request Ask(round: Round, members: set Member)
message Known(rounds: set Round, configs: map Round to set Member)
role N single never crashes:
    rounds: set Round
    configs: map Round to set Member
    heard: bool
    on request Ask(round, members):
        send Known(rounds, configs) to N
        rounds += round
        configs[round] := members
    on Known(known, _): heard := known != {}
safety deaf: not N.heard
"""


@pytest.mark.ci
def test_a_message_with_sets_is_printed_once(tmp_path):
    (path := tmp_path / "configs.accord").write_text(CONFIGS, "utf-8")
    (claim,) = accordant.verify(path, jobs=1).data["properties"]
    sent = [
        [record for record in step["changed"]["records"] if record.startswith("sent Known(")]
        for step in claim["execution"]["steps"]
    ]
    assert [*map(len, sent)] == [1, 1, 0]
