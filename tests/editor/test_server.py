"""A session with an editor, over standard input and output."""

import asyncio
import subprocess
import sys
from pathlib import Path

import pytest
from lsprotocol import types
from pygls.exceptions import JsonRpcException
from pygls.uris import to_fs_path

from tests.command.running import FORGETFUL, LOCKSTEP, ONCE
from tests.command.running import run as command
from tests.editor.client import Editor, at, editor, run
from tests.editor.test_names import SPEC

URI = "file:///specs/locks.accord"
DOCUMENT = types.TextDocumentIdentifier(URI)


@pytest.fixture(autouse=True)
def _cache(proofs: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(proofs))


@pytest.mark.slow
def test_mistakes_are_told_while_a_line_is_written() -> None:
    async def session() -> None:
        async with editor() as client:
            client.open(URI, SPEC)
            assert await client.mistakes(URI) == []
            broken = SPEC.replace("mode := Held", "mode :=").replace("> zero", "> nobody")
            client.change(URI, broken, 2)
            (mistake,) = await client.mistakes(URI, 2)  # those of meaning come when this is mended
            assert mistake.range.start.line == 17
            assert mistake.severity is types.DiagnosticSeverity.Error
            _, position = at(broken.replace("latest := turn", "latest := tu¦rn"))
            hover = await client.text_document_hover_async(types.HoverParams(DOCUMENT, position))
            assert "turn: Turn" in str(hover)
            place = await client.text_document_definition_async(
                types.DefinitionParams(DOCUMENT, position)
            )
            assert isinstance(place, types.Location)
            assert place.range.start == types.Position(16, 28)
            client.change(URI, SPEC.replace("> zero", "> nobody"), 3)
            (mistake,) = await client.mistakes(URI, 3)
            assert mistake.message.startswith("`nobody` is not defined here")

    run(session())


async def everything(client: Editor, uri: str, position: types.Position) -> None:
    """Ask all that can be asked of a place; each has an answer, if only that there is none."""
    document = types.TextDocumentIdentifier(uri)
    await client.text_document_hover_async(types.HoverParams(document, position))
    await client.text_document_definition_async(types.DefinitionParams(document, position))
    context = types.ReferenceContext(True)
    await client.text_document_references_async(types.ReferenceParams(context, document, position))
    await client.text_document_document_highlight_async(
        types.DocumentHighlightParams(document, position)
    )
    await client.text_document_prepare_rename_async(types.PrepareRenameParams(document, position))
    await client.text_document_completion_async(types.CompletionParams(document, position))
    await client.text_document_document_symbol_async(types.DocumentSymbolParams(document))
    await client.text_document_semantic_tokens_full_async(types.SemanticTokensParams(document))
    await client.text_document_code_lens_async(types.CodeLensParams(document))


@pytest.mark.slow
def test_any_text_has_answers() -> None:
    texts = {
        "empty": "",
        "one": "protocol",
        "other": "int main() { return 0; }\n",
        "tab": "protocol P\n\topaque T\n",
        "cut": SPEC[: len(SPEC) // 2],
        "old": SPEC.replace("\n", "\r\n"),
        "letters": "protocol P\n# 🙂\u2028\U0001d4b3 \ud83d\nopaque T\n\f\u00a0\nmessage M(a:T)",
        "deep": "protocol P\nsafety p: " + "(" * 500 + "true" + ")" * 500,
    }

    async def session() -> None:
        async with editor() as client:
            for name, text in texts.items():
                client.open(f"untitled:{name}", text)
                for position in (types.Position(0, 0), types.Position(3, 5), types.Position(99, 9)):
                    await everything(client, f"untitled:{name}", position)
            await client.until(lambda: len(client.told) == len(texts))
            client.text_document_did_close(
                types.DidCloseTextDocumentParams(types.TextDocumentIdentifier("untitled:cut"))
            )
            await client.until(lambda: not client.told["untitled:cut"].diagnostics)
            await everything(client, "untitled:cut", types.Position(1, 1))
            await everything(client, "untitled:never opened", types.Position(1, 1))

    run(session())


@pytest.mark.slow
def test_a_text_with_other_letters_and_line_ends_is_changed_where_it_should_be() -> None:
    text, position = at(
        SPEC.replace("opaque Client", "opaque Cli¦ent  # 🙂 one").replace("\n", "\r\n")
    )
    text = text.replace("(client: Client,", "(client:  Client,")

    async def session() -> None:
        async with editor() as client:
            client.open(URI, text)
            edit = await client.text_document_rename_async(
                types.RenameParams(DOCUMENT, position, "User")
            )
            assert edit is not None
            assert edit.changes is not None
            assert len(edit.changes[URI]) == 4
            with pytest.raises(JsonRpcException, match="not a name"):
                await client.text_document_rename_async(
                    types.RenameParams(DOCUMENT, position, "a-b")
                )
            options = types.FormattingOptions(4, True)
            asked = types.DocumentFormattingParams(DOCUMENT, options)
            edits = await client.text_document_formatting_async(asked)
            assert edits is not None
            (change,) = edits
            assert change == types.TextEdit(
                types.Range(types.Position(8, 21), types.Position(8, 22)), ""
            )

    run(session())


def lens(found: object, line: int) -> types.Command:
    assert isinstance(found, list | tuple)
    command = next(lens.command for lens in found if lens.range.start.line == line)
    assert isinstance(command, types.Command)
    return command


@pytest.mark.slow
def test_verdicts_stand_above_properties(tmp_path: Path) -> None:
    path = tmp_path / "specs" / "once.accord"
    uri = path.as_uri()  # it was never saved
    line = ONCE[: ONCE.index("safety one_value")].count("\n")

    async def session() -> None:
        async with editor(tmp_path) as client:

            async def shown() -> types.Command:
                params = types.CodeLensParams(types.TextDocumentIdentifier(uri))
                return lens(await client.text_document_code_lens_async(params), line)

            async def clicked(command: types.Command) -> object:
                params = types.ExecuteCommandParams(command.command, command.arguments)
                return await client.workspace_execute_command_async(params)

            client.open(uri, FORGETFUL)
            command = await shown()
            if command.title == "verify":  # not known from a run of the tests before
                await clicked(command)
                assert client.steps[-1] == {"kind": "end"}
                command = await shown()
            assert command.title == "refuted: show how"
            assert "on request Put" in str(await clicked(command))
            await client.until(lambda: bool(client.shown))
            assert client.shown[0].endswith("one_value.txt")
            page = await clicked(types.Command("report", "accordant.openReport", arguments=[uri]))
            text = Path(to_fs_path(str(page)) or "").read_text("utf-8")
            assert "<html" in text
            assert "one_value" in text

            client.change(uri, f"{ONCE}\n# {tmp_path}\n", 2)  # nobody has seen this one
            command = await shown()
            assert command.title == "verify"
            refreshed = client.refreshed
            running = asyncio.create_task(clicked(command))
            await client.until(lambda: client.refreshed > refreshed)
            assert (await shown()).title == "verifying … cancel"
            await clicked(await shown())
            assert await running is None
            assert (await shown()).title == "verify"
            await clicked(await shown())
            assert (await shown()).title == "proved"

    run(session())


@pytest.mark.slow
def test_the_quick_answer_is_shown_while_inference_runs(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("ACCORDANT_CACHE", str(tmp_path / "cache"))
    uri = (tmp_path / "weak.accord").as_uri()
    line = LOCKSTEP[: LOCKSTEP.index("safety")].count("\n")

    async def session() -> None:
        async with editor(tmp_path) as client:

            async def title() -> str:
                params = types.CodeLensParams(types.TextDocumentIdentifier(uri))
                return lens(await client.text_document_code_lens_async(params), line).title

            client.open(uri, LOCKSTEP)
            assert await title() == "verify"
            refreshed = client.refreshed
            params = types.ExecuteCommandParams("accordant.verify", [uri])
            running = asyncio.ensure_future(client.workspace_execute_command_async(params))
            titles: list[str] = []
            while "not proved by the quick check: show the failing step" not in titles:
                await client.until(lambda seen=refreshed: client.refreshed > seen)
                refreshed = client.refreshed
                titles.append(await title())
            assert "not proved so far: show the provisional step" in titles
            assert (await running)["status"] == "proved"
            assert await title() == "proved"

    run(session())


def test_without_pygls_it_says_what_to_install(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "pygls.lsp.server", None)
    monkeypatch.delitem(sys.modules, "accordant.editor.server", raising=False)
    result = command("lsp")
    assert result.code == 2
    assert "pip install 'pygls>=3'" in result.err


@pytest.mark.slow
def test_the_server_begins_without_the_solver() -> None:
    program = (
        "import sys; import accordant.editor.server, accordant.command.lsp;"
        "print([name for name in ('z3', 'pysat', 'accordant.prove') if name in sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, check=True
    )
    assert done.stdout == "[]\n"
