"""An editor for tests: pygls' own client, which starts `accordant lsp` and keeps what is said."""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from lsprotocol import types
from pygls.lsp.client import LanguageClient

PATIENCE = 60.0
"""Seconds after which a test has failed that waits for the server."""


class Editor(LanguageClient):
    """A client that remembers diagnostics, and answers what the server asks."""

    def __init__(self) -> None:
        super().__init__("tests", "1")
        self.told: dict[str, types.PublishDiagnosticsParams] = {}
        self.refreshed = 0
        self.shown: list[str] = []
        self.logged: list[str] = []
        self.steps: list[Any] = []
        self.news = asyncio.Event()

        def keep(method: str, note: Callable[[Any], None]) -> None:
            def noted(params: Any) -> None:
                note(params)
                self.news.set()

            self.feature(method)(noted)

        keep(types.TEXT_DOCUMENT_PUBLISH_DIAGNOSTICS, lambda p: self.told.update({p.uri: p}))
        keep(types.WORKSPACE_CODE_LENS_REFRESH, lambda _: self._refresh())
        keep(types.WINDOW_LOG_MESSAGE, lambda p: self.logged.append(p.message))
        keep(types.WINDOW_WORK_DONE_PROGRESS_CREATE, lambda _: None)
        keep(types.PROGRESS, lambda p: self.steps.append(p.value))

        @self.feature(types.WINDOW_SHOW_DOCUMENT)
        def show(params: types.ShowDocumentParams) -> types.ShowDocumentResult:
            self.shown.append(params.uri)
            self.news.set()
            return types.ShowDocumentResult(True)

    def _refresh(self) -> None:
        self.refreshed += 1

    async def until(self, so: Callable[[], bool]) -> None:
        """Wait for news until something is so."""
        async with asyncio.timeout(PATIENCE):
            while not so():
                self.news.clear()
                await self.news.wait()

    def open(self, uri: str, text: str, version: int = 1) -> None:
        """Open a document."""
        item = types.TextDocumentItem(uri, "accord", version, text)
        self.text_document_did_open(types.DidOpenTextDocumentParams(item))

    def change(self, uri: str, text: str, version: int) -> None:
        """Replace a document's text."""
        self.text_document_did_change(
            types.DidChangeTextDocumentParams(
                types.VersionedTextDocumentIdentifier(version, uri),
                [types.TextDocumentContentChangeWholeDocument(text)],
            )
        )

    async def mistakes(self, uri: str, version: int = 1) -> list[types.Diagnostic]:
        """Return the diagnostics of a version, when they are there."""
        await self.until(lambda: uri in self.told and self.told[uri].version == version)
        return list(self.told[uri].diagnostics)


@asynccontextmanager
async def editor(
    folder: Path | None = None, encodings: list[types.PositionEncodingKind | str] | None = None
) -> AsyncIterator[Editor]:
    """Start a server and say hello; at the end say goodbye, and see it gone in good order."""
    client = Editor()
    await client.start_io(sys.executable, "-m", "accordant", "lsp")
    window = types.WindowClientCapabilities(
        work_done_progress=True, show_document=types.ShowDocumentClientCapabilities(True)
    )
    workspace = types.WorkspaceClientCapabilities(
        code_lens=types.CodeLensWorkspaceClientCapabilities(refresh_support=True)
    )
    general = types.GeneralClientCapabilities(position_encodings=encodings)
    await client.initialize_async(
        types.InitializeParams(
            types.ClientCapabilities(workspace=workspace, window=window, general=general),
            workspace_folders=None
            if folder is None
            else [types.WorkspaceFolder(folder.as_uri(), folder.name)],
        )
    )
    client.initialized(types.InitializedParams())
    try:
        yield client
        await client.shutdown_async(None)
    finally:
        client.exit(None)
        await client.stop()  # type: ignore[no-untyped-call]
    assert client.logged == []


def run(session: Coroutine[Any, Any, None]) -> None:
    """Run a session with an editor."""

    async def limited() -> None:
        async with asyncio.timeout(2 * PATIENCE):
            await session

    asyncio.run(limited())


def at(text: str, mark: str = "¦") -> tuple[str, types.Position]:
    """Return a text without its mark, and the mark's position in UTF-16."""
    before, _, after = text.partition(mark)
    line = before.rpartition("\n")[2]
    column = len(line.encode("utf-16-le")) // 2
    return before + after, types.Position(before.count("\n"), column)
