"""Code actions: each kind of fix is applied as an editor would, and the result compiles."""

import asyncio
from pathlib import Path
from unittest.mock import Mock

import accordant
import pytest
from accordant.editor.analysis import analyse
from accordant.editor.session import Session
from accordant.editor.text import Text
from lsprotocol import types

from tests.editor.client import editor, run

SPEC = '''protocol Lamp
request Press
message Set(level: int, lit: bool)
role Bulb:
    """Une ampoule 💡."""
    has: bool = false
    level: int
    last: option Bulb
    timer dim
    on request Press when not has:
        has := true
        last := none
        arm dim
        send Set(1, has) to self
    on Set(new, lit) from other:
        if lit and new <= 3: level := new // 2
        elif lit: last := some other
    on timeout dim: has := false
safety low: forall a, b: Bulb: a.level = 9 implies b.has
'''
MISTAKES = [
    ("has := true", "hsa := true", "Replace `hsa` with `has`"),
    ("b.has", "b.hass", "Replace `hass` with `has`"),
    ("send Set", "send Sett", "Replace `Sett` with `Set`"),
    ("option Bulb", "option bulb", "Replace `bulb` with `Bulb`"),
    ("    level: int", "    level: nat", "Replace `nat` with `int`"),
    (":= none", ":= null", "Replace `null` with `none`"),
    ("on timeout dim", "on dim", "Replace `dim` with `timeout dim`"),
    ("on timeout dim", "on timer dim", "Replace `timer dim` with `timeout dim`"),
    ("on Set(", "on message Set(", "Replace `message Set` with `Set`"),
    ("safety", "saftey", "Replace `saftey` with `safety`"),
    ("has := true", "has = true", "Replace `=` with `:=`"),
    ("bool = false", "bool := false", "Replace `:=` with `=`"),
    ("role Bulb:", "role Bulb", "Insert `:`"),
    ("dim: has", "dim has", "Insert `:`"),
    ("a, b", "a b", "Insert `,`"),
    ("elif", "else if", "Replace `else if` with `elif`"),
    ("when", "if", "Replace `if` with `when`"),
    ("(new, lit)", "(new: int, lit)", "Remove `: int`"),
    ("level = 9", "level == 9", "Replace `==` with `=`"),
    ("not has", "!has", "Replace `!` with `not`"),
    ("lit and new", "lit&&new", "Replace `&&` with `and`"),
    ("<=", "≤", "Replace `≤` with `<=`"),
]


def request(uri: str, first: int = 0, last: int = 99, only=None) -> types.CodeActionParams:
    lines = types.Range(types.Position(first, 0), types.Position(last, 0))
    context = types.CodeActionContext([], only)
    return types.CodeActionParams(types.TextDocumentIdentifier(uri), lines, context)


def actions(text: str, params: types.CodeActionParams) -> list[types.CodeAction]:
    async def ask() -> list[types.CodeAction]:
        session = Session(Mock(**{"workspace.position_encoding": None}), lambda *_: None)
        item = types.TextDocumentItem(params.text_document.uri, "accord", 1, text)
        session.opened(types.DidOpenTextDocumentParams(item))
        with session.folder:
            return await session.actions(params)

    return asyncio.run(ask())


def applied(text: str, action: types.CodeAction) -> str:
    ((edit,),) = action.edit.changes.values()
    lines, start, end = text.split("\n"), edit.range.start, edit.range.end
    line = lines[start.line][: start.character] + edit.new_text + lines[end.line][end.character :]
    return "\n".join([*lines[: start.line], line, *lines[end.line + 1 :]])


@pytest.mark.parametrize(("right", "wrong", "title"), MISTAKES, ids=[m[1] for m in MISTAKES])
def test_a_fix_makes_the_spec_compile(right: str, wrong: str, title: str, tmp_path: Path) -> None:
    assert SPEC.count(right) == 1
    path, text = tmp_path / "lamp.accord", SPEC.replace(right, wrong)
    (action,) = actions(text, request(path.as_uri()))
    assert (action.title, applied(text, action)) == (title, SPEC)
    path.write_text(applied(text, action), "utf-8")
    assert accordant.compile_file(path).warnings == ()


def test_only_the_fixes_that_are_asked_for_are_offered() -> None:
    uri, text = "file:///lamp.accord", SPEC.replace("has := true", "hsa := true")
    assert len(actions(text, request(uri, 10, 10))) == 1
    assert actions(text, request(uri, 0, 9)) == actions(text, request(uri, 11)) == []
    assert actions(text, request(uri, only=[types.CodeActionKind.Refactor])) == []


def test_a_guess_is_no_fix() -> None:
    assert actions(SPEC.replace("// 2", "** 2"), request("file:///lamp.accord")) == []
    assert actions(SPEC.replace("<= 3", "=> 3"), request("file:///lamp.accord")) == []


def test_a_fix_keeps_the_lines_and_comments_of_an_event() -> None:
    right = SPEC.replace("on Set(new, lit)", "on Set(new,  # the level\n           lit)")
    text = right.replace("on Set(", "on message Set(")
    (action,) = actions(text, request("file:///lamp.accord"))
    assert applied(text, action) == right


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-32"])
def test_columns_count_the_spaces_that_the_editor_has(encoding: str) -> None:
    before = "        if lit\N{NO-BREAK SPACE}and\N{EM SPACE}"
    raw = SPEC.replace("        if lit and new", f"{before}nwe").replace("\n", "\r\n")
    text = Text("/lamp.accord", raw, encoding)
    (span,) = (one.edit.span for one in analyse(text).diagnostics if one.edit)
    start = text.span(span).start
    assert start.character == len(before.encode() if encoding == "utf-8" else before)
    assert text.place(start) == (span.line, span.column)


def test_an_error_in_an_imported_file_does_not_edit_this_one(tmp_path: Path) -> None:
    (tmp_path / "logs.accord").write_text("protocol Logs\nrecord Entry(number: nat)\n")
    path = tmp_path / "main.accord"
    text = "protocol Main\nimport logs\nrole Node:\n    last: option Entry\n"
    (error,) = analyse(Text(str(path), text)).diagnostics
    assert (error.span.line, error.edit.text) == (2, "int")
    assert actions(text, request(path.as_uri())) == []


@pytest.mark.slow
def test_an_editor_gets_the_fix_for_its_present_text() -> None:
    uri = "file:///typo.accord"
    text = "protocol Typo\nrequest Press\nrole Bulb:\n    has: bool\n"
    text += "    on request Press: hsa := true\n"

    async def session() -> None:
        async with editor() as client:
            client.open(uri, text)
            await client.mistakes(uri)
            client.change(uri, f"\n{text}", 2)
            (action,) = await client.text_document_code_action_async(request(uri, 5, 5))
            assert action.diagnostics[0].range.start.line == 5
            client.change(uri, applied(f"\n{text}", action), 3)
            assert await client.mistakes(uri, 3) == []

    run(session())
