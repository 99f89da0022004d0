"""Hover and completion for unions."""

from pathlib import Path

import pytest
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.documents import View
from accordant.editor.names import hover
from accordant.editor.text import Text
from lsprotocol import types

from tests.editor.client import at

SPEC = (Path(__file__).parents[1] / "specs" / "all_data.accord").read_text("utf-8")


@pytest.mark.ci
@pytest.mark.parametrize(
    ("marked", "shown"),
    [
        ("case P¦ut(k, v)", "Put(key: Key, value: Value): Op"),
        ("store[k] := some ¦v", "v: Value"),
        ("pending: O¦p", "union Op: Put(key: Key, value: Value), Move"),
    ],
)
def test_hover(marked: str, shown: str) -> None:
    text, position = at(SPEC.replace(marked.replace("¦", ""), marked))
    analysis = analyse(Text("spec.accord", text))
    found = hover(View(analysis.text, analysis), position)
    assert found is not None
    assert isinstance(found.contents, types.MarkupContent)
    assert shown in found.contents.value


@pytest.mark.ci
@pytest.mark.parametrize(
    ("line", "written"),
    [
        ("case _: pass", "case ¦"),
        ("case _: pass", "case ¦: pass"),
        ("pending := op", "if op is ¦"),
        ("pending := op", "pending := ¦"),
    ],
)
def test_cases_are_offered(line: str, written: str) -> None:
    text, position = at(SPEC.replace(line, written))
    items = complete(Text("spec.accord", text), analyse(Text("spec.accord", SPEC)), position)
    assert {"Put", "Move", "Get", "Noop"} <= {item.label for item in items}
