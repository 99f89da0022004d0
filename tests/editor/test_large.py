"""A text that takes long to analyse: what is told at once, and what is given up."""

import asyncio
import threading

import pytest
from accordant.editor.analysis import analyse
from accordant.editor.documents import Analyst
from accordant.editor.incremental import glance
from accordant.editor.text import Text

from tests.editor.client import editor, run
from tests.editor.test_names import SPEC

URI = "file:///specs/large.accord"


def told(text: Text, old: str) -> list[tuple[str, int, int]]:
    found = glance(text, analyse(Text("locks.accord", old)))
    return [(d.message, d.span.line, d.span.column) for d in found]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("mode := Held", "mode :="),
        ("mode := Held", "mode := Held\n\n\n        mode mode"),
        ("opaque", "opaque opaque"),
        ("protocol", "\nprotocol 3"),
    ],
)
def test_a_glance_finds_the_mistakes_of_form(old: str, new: str) -> None:
    text = Text("locks.accord", SPEC.replace(old, new, 1))
    assert text.source.text != SPEC
    whole = [(d.message, d.span.line, d.span.column) for d in analyse(text).diagnostics]
    assert whole
    assert told(text, SPEC) == whole


def test_what_was_known_of_other_lines_goes_where_they_have_gone() -> None:
    broken = SPEC.replace("> zero", "> nobody")
    (mistake,) = analyse(Text("locks.accord", broken)).diagnostics
    message, line, column = mistake.message, mistake.span.line, mistake.span.column
    assert message.startswith("`nobody` is not defined here")
    longer = broken.replace("protocol", "# one more\nprotocol", 1)
    assert told(Text("locks.accord", longer), broken) == [(message, line + 1, column)]
    assert told(Text("locks.accord", SPEC), broken) == []


def test_what_nobody_waits_for_is_given_up() -> None:
    async def session() -> None:
        analyst, begun = Analyst(), threading.Event()

        def endless() -> None:
            begun.set()
            while True:
                pass

        for _ in range(20):
            begun.clear()
            waiting = asyncio.ensure_future(analyst.do(endless))
            await asyncio.to_thread(begun.wait)
            after = asyncio.ensure_future(analyst.do(lambda: "done"))
            waiting.cancel()
            assert await after == "done"

    run(session())


@pytest.mark.slow
def test_typing_in_a_large_text() -> None:
    async def session() -> None:
        large = SPEC + "# a line of the long story of this protocol\n" * 5_000
        async with editor() as client:
            client.open(URI, large)
            assert await client.mistakes(URI) == []
            for version in range(2, 8):
                client.change(
                    URI, large.replace("mode := Held", f"mode :={' ' * version}"), version
                )
            (mistake,) = await client.mistakes(URI, 7)
            assert mistake.range.start.line == 17
            client.change(URI, large, 8)
            assert await client.mistakes(URI, 8) == []

    run(session())
