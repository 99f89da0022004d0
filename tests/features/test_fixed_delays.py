"""A timer's delay can be one number, and a constant can stand for a number."""

import pytest
from accordant.diagnostics import Diagnostics, Source
from accordant.interpreter import Machine
from accordant.pipeline.checks.interpreted import spec_of
from accordant.syntax.format import formatted

from tests.compiling import compile_text
from tests.features.data.tools import error_of

SPEC = """\
protocol Beat

const BEAT = 50
const SLOW = 2 * BEAT
const limit: int
const YES = true
setting pause: 10 to 70 default 20

role Node:
    timer beat after DELAY
    on start: arm beat
    on timeout beat: arm beat
    every DELAY: pass
"""


@pytest.mark.parametrize(
    ("written", "delay"),
    [
        ("50", (50, 50)),
        ("BEAT", (50, 50)),
        ("BEAT to SLOW", (50, 100)),
        ("pause", (10, 70)),
        ("pause to SLOW", (10, 100)),
    ],
)
def test_the_compiler_and_the_interpreter_read_a_delay(written, delay):
    text = SPEC.replace("DELAY", written)
    spec = compile_text(text)
    assert [timer.delay for timer in spec.protocol.roles[0].timers] == [delay, delay]
    interpreted = Machine(spec_of(spec)).spec.roles["Node"].timers
    assert [timer.delay for timer in interpreted] == [delay, delay]
    assert (
        formatted(Source("beat.accord", text.replace("after ", "after  ")), Diagnostics()) == text
    )


@pytest.mark.parametrize("written", ["limit", "YES", "Node", "unknown", "SLOW to BEAT"])
def test_another_delay_is_refused(written):
    assert "test.accord:10:" in error_of(SPEC.replace("DELAY", written)).partition("[E321]")[0]
