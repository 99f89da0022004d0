"""`accordant infer`: what it prints can be written into the spec, and proves it."""

import json
from pathlib import Path

import pytest

from tests.command.running import run
from tests.inference.specimens import written

pytestmark = pytest.mark.slow

BELL = """\
protocol Bell

request Press
request Reset
message Ring
message Rung

role Button single:
    durable pressed: bool
    durable told: bool
    on request Press:
        pressed := true
        broadcast Ring to Bell
    on Rung: told := true
    on request Reset when told and not pressed: told := false

role Bell:
    durable rung: bool
    on Ring:
        rung := true
        reply Rung

safety only_if_pressed: forall b: Bell: b.rung or Button.told implies Button.pressed
"""


def test_invariants_are_written_beside_the_properties(tmp_path: Path) -> None:
    path = written(tmp_path)
    before = path.read_text("utf-8")
    shown = run("infer", "--jobs", "1", path)
    assert shown.code == 0
    assert "invariant " in shown.out
    assert path.read_text("utf-8") == before
    assert run("infer", "--jobs", "1", "--write", path).code == 0
    after = path.read_text("utf-8")
    assert after.startswith(before.rstrip())
    assert run("verify", path).code == 0
    again = json.loads(run("infer", "--jobs", "1", "--json", path).out)
    assert again["complete"]
    assert again["invariants"] == []


@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_spec_is_proved_without_invariants(tmp_path: Path) -> None:
    path = written(tmp_path)
    assert run("verify", "--no-infer", "--search", "1", path).code == 1
    result = run("verify", "--jobs", "1", "--search", "1", "--infer-time", "300", path)
    assert result.code == 0
    assert "one_owner" in result.out
    assert "proved, with " in result.out


@pytest.mark.usefixtures("without_derived_lemmas")
def test_a_proved_spec_is_told_of_a_handler_that_never_comes(tmp_path: Path) -> None:
    """That it does not follows from what was found."""
    path = written(tmp_path, BELL)
    result = run("verify", "--jobs", "1", "--search", "1", "--infer-time", "300", path)
    assert result.code == 1
    assert "only_if_pressed                            proved, with " in result.out
    assert "error: Button.on_request_reset can never happen" in result.out
