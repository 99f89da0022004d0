"""What could stand at a place, in a text that is being written."""

import pytest
from accordant.editor.analysis import analyse
from accordant.editor.completion import complete
from accordant.editor.text import Text
from lsprotocol import types

from tests.editor.client import at
from tests.editor.test_names import SPEC


def offered(written: str, after: str = "        mode := Held\n") -> tuple[set[str], set[str]]:
    """Return the names and the keywords at the mark in a line that is new in the spec."""
    text, position = at(SPEC.replace(after, f"{after}{written}\n"))
    items = complete(Text("spec.accord", text), analyse(Text("spec.accord", SPEC)), position)
    words = {item.label for item in items if item.kind is types.CompletionItemKind.Keyword}
    return {item.label for item in items} - words, words


@pytest.mark.parametrize(
    ("written", "names"),
    [
        ("        ¦", {"mode", "last", "latest"}),
        ("        mo¦", {"mode", "last", "latest"}),
        ("        mode := ¦", {"Free", "Held", "mode", "client", "turn"}),
        ("        if mode = ¦:", {"Free", "Held"}),
        ("        if self.¦", {"mode", "last", "latest"}),
        ("        output ¦", {"Given"}),
        ("        latest := tu¦ # why", {"turn", "zero"}),
    ],
)
def test_in_a_handler(written: str, names: set[str]) -> None:
    assert names <= offered(written)[0]


def test_values_of_the_type_that_fits_come_first() -> None:
    text, position = at(SPEC.replace("mode := Held", "mode := ¦"))
    items = complete(Text("spec.accord", text), analyse(Text("spec.accord", SPEC)), position)
    names = [item.label for item in sorted(items, key=lambda item: item.sort_text or item.label)]
    assert set(names[:3]) == {"Free", "Held", "mode"}


def test_only_what_fits() -> None:
    assert offered("        if self.¦") == ({"mode", "last", "latest"}, set())
    assert offered("        output ¦")[0] == {"Given"}
    assert offered("        # ¦") == (set(), set())


@pytest.mark.parametrize(
    ("written", "names", "words"),
    [
        ("¦", set[str](), {"role", "safety", "message"}),
        ("message Ask(who: ¦", {"Client", "Keeper", "bool"}, {"option", "set"}),
        ("safety p: ¦", set[str](), {"forall", "exists", "not"}),
        ("safety p: forall k: Keeper: k.¦", {"mode", "last", "latest"}, set[str]()),
        ("safety p: forall k: ¦", {"Keeper", "Turn"}, set[str]()),
        ("role Other:\n    ¦", set[str](), {"durable", "on", "state", "timer"}),
        ("role Other:\n    on ¦", set[str](), {"request", "start", "timeout"}),
    ],
)
def test_among_declarations(written: str, names: set[str], words: set[str]) -> None:
    found = offered(written, "output Given(client: Client)\n")
    assert names <= found[0]
    assert words <= found[1]


def test_in_a_text_that_is_no_spec() -> None:
    for written in ("", "¦", "hello ¦", "\t¦", "protocol ¦", "protocol P\n\n¦", '"""¦'):
        text, position = at(written)
        found = Text("spec.accord", text)
        assert isinstance(complete(found, analyse(found), position), list)
