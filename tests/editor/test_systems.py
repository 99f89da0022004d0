"""Hover, completion and the outline for links, clocks, shared constants and objects."""

from pathlib import Path

import pytest
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.documents import View
from accordant.editor.names import hover
from accordant.editor.outline import outline
from accordant.editor.text import Text
from lsprotocol import types

from tests.editor.client import at

SPEC = (Path(__file__).parents[1] / "specs" / "all_systems.accord").read_text("utf-8")
ANALYSIS = analyse(Text("spec.accord", SPEC))


@pytest.mark.parametrize(
    ("marked", "shown"),
    [
        ("send V¦ote(", "message Vote(voter: Client) at most once"),
        ("Vote(spo¦nsor(self))", "const sponsor(client: Client): Client"),
        ("= foun¦ders", "const founders: set Client"),
        ("since := n¦ow", "now: int"),
        ("deadline(c.be¦at)", "timer beat after 100 to 200"),
        ("atomic: Cou¦nter", "object Counter"),
        ("Counter.va¦lue", "variable of `Counter`"),
        ("sum(¦x for pending", "x: int"),
    ],
)
def test_hover(marked: str, shown: str) -> None:
    _, position = at(SPEC.replace(marked.replace("¦", ""), marked))
    found = hover(View(ANALYSIS.text, ANALYSIS), position)
    assert found is not None
    assert isinstance(found.contents, types.MarkupContent)
    assert shown in found.contents.value


@pytest.mark.parametrize(
    ("line", "written", "offered"),
    [
        ("network fifo, reliable", "network ¦", {"fifo", "reliable"}),
        ("since := now", "since := ¦", {"now", "founders", "sponsor"}),
        ("Server.heard <= Server.now", "Server.heard <= Server.¦", {"now", "heard"}),
        ("Counter.value =", "Counter.¦ =", {"value"}),
        ("atomic: Counter", "atomic: ¦", {"Counter"}),
        ("value += amount", "value += ¦", {"value", "amount"}),
        ("linearize client", "linearize ¦", {"client"}),
        ("size(pending Done(_)", "size(pending ¦(_)", {"Done", "Increment"}),
    ],
)
def test_completion(line: str, written: str, offered: set[str]) -> None:
    text, position = at(SPEC.replace(line, written))
    items = complete(Text("spec.accord", text), ANALYSIS, position)
    assert offered <= {item.label for item in items}


def test_outline() -> None:
    assert ANALYSIS.declarations is not None
    details = {s.name: s.detail for s in outline(ANALYSIS.text, ANALYSIS.declarations.protocol)}
    assert (details["Counter"], details["atomic"]) == ("object", "linearizable")
    assert details["sponsor"] == "const"
