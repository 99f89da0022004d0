"""An `int` offset into a list that only grows is read as a position, or the report says why not."""

from pathlib import Path

import accordant
import pytest
from accordant.describe.spellings.advice import spelling_advice
from accordant.inference.simplify import simplifications

from tests.compiling import compile_text
from tests.upgrade.verified import edited

pytestmark = pytest.mark.ci

WATERMARK = (Path(__file__).parent / "watermark.accord").read_text()

CURSOR = """protocol Cursor
opaque Payload
record Entry(payload: Payload, urgent: bool)
request Add(payload: Payload, urgent: bool)
request Step
role Node:
    log: list Entry
    done: set Payload
    cursor: int
    on request Add(payload, urgent): log += Entry(payload, urgent)
    on request Step when cursor < len(log):
        if log[cursor].urgent: done += log[cursor].payload
        cursor += 1
safety urgent_is_done: forall n: Node, i: int:
    0 <= i < n.cursor and n.log[i].urgent implies n.log[i].payload in n.done
"""

BATCHES = edited(
    WATERMARK,
    (
        "    operation position",
        "    operation rest(offset: int): int = len(log[offset:])\n    operation position",
    ),
    ("await Broker.position()", "await Broker.rest(0)"),
)


def with_positions(text):
    return [one for one in simplifications(compile_text(text).model) if one.positions]


def test_all_offsets_become_one_counter():
    (simple,) = with_positions(WATERMARK)
    assert len(simple.model.counters) == 1


def test_a_volatile_list_of_records_is_read_too():
    assert with_positions(CURSOR)


def test_a_sliced_list_is_not_read_and_the_report_names_its_line():
    assert not with_positions(BATCHES)
    line = BATCHES[: BATCHES.index("log[offset:]")].count("\n") + 1
    (advice,) = spelling_advice(compile_text(BATCHES).protocol)
    assert advice.startswith(f"In line {line}, `log` is read or extended in batches")
    assert not spelling_advice(compile_text(WATERMARK).protocol)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "guard"),
    [
        (WATERMARK, ("min(in_flight, default=next)", "next")),
        (CURSOR, ("if log[cursor].urgent:", "if cursor > 0:")),
    ],
    ids=["watermark", "cursor"],
)
def test_it_is_proved_with_no_written_line_but_not_without_its_guard(text, guard, tmp_path):
    path = tmp_path / "p.accord"
    path.write_text(text)
    assert accordant.verify(path, jobs=1, cache=False, check=True).status == "proved"
    path.write_text(edited(text, guard))
    assert accordant.verify(path, jobs=1, cache=False).status == "refuted"
