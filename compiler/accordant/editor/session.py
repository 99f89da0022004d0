"""A session with an editor: its open documents, and an answer to each question.

Answers come from the last analysis (`documents.py`), so none waits for another. What an editor
shows at its leisure (outline, colours, lenses) waits for the analysis of the present text; what a
user waits for does not.
"""

import asyncio
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

from lsprotocol import types
from pygls.exceptions import JsonRpcException
from pygls.lsp.server import LanguageServer
from pygls.uris import from_fs_path, to_fs_path

from accordant.describe.spellings.spelling import Spelling
from accordant.diagnostics import Code, Diagnostic, Severity, Source
from accordant.editor import fixes, highlighting, names
from accordant.editor.capabilities import CANCEL, REPORT, SHOW, VERIFY
from accordant.editor.completion import complete
from accordant.editor.documents import Analyst, Document
from accordant.editor.outline import outline
from accordant.editor.text import UTF_16, Shift, Text
from accordant.editor.verdicts import Data, Verdict, claims, latest_verdicts, whole
from accordant.editor.verification import VerificationError, verified
from accordant.emit.indexing.scans import Note
from accordant.typecheck.names.imports import imported

_MOST: Final = 500
"""Mistakes of a file that are told."""

Known = Callable[[Path, bytes], Data | None]
"""What is known of a spec from before: by its path, and its bytes."""


_Version = tuple[str, tuple[Source, ...]]
"""What a report depends on: a document's text, and the files that it imports."""


class Session:
    """What one editor has open, and what it is answered."""

    def __init__(self, server: LanguageServer, known: Known) -> None:
        self.server = server
        self.known = known
        self.analyst = Analyst()
        self.helper = Analyst()  # for what a user waits for, and takes longer in a large text
        self.documents: dict[str, Document] = {}
        self.reports: dict[str, tuple[_Version, Data]] = {}  # by document
        self.running: dict[str, asyncio.Task[Data]] = {}
        self.unfinished: dict[str, tuple[_Version, Data]] = {}  # of those that are running
        self.pages: dict[str, tuple[_Version, Path]] = {}  # the same as pages for a browser
        self.folder = tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True)

    # --- documents ---

    def opened(self, params: types.DidOpenTextDocumentParams) -> None:
        """Take a document that was opened."""
        item = params.text_document
        self.closed(types.DidCloseTextDocumentParams(types.TextDocumentIdentifier(item.uri)))
        text = self._text(item.uri, item.text)
        self.documents[item.uri] = Document(
            item.uri, text, item.version, self.analyst, self.tell, self.failed
        )

    def changed(self, params: types.DidChangeTextDocumentParams) -> None:
        """Take the new text of a document."""
        uri = params.text_document.uri
        document = self.documents.get(uri)
        if document is not None:
            raw = self.server.workspace.get_text_document(uri).source
            document.change(self._text(uri, raw), params.text_document.version)

    def closed(self, params: types.DidCloseTextDocumentParams) -> None:
        """Forget a document: it was closed, renamed or deleted."""
        uri = params.text_document.uri
        document = self.documents.pop(uri, None)
        self.reports.pop(uri, None)
        self.pages.pop(uri, None)
        if uri in self.running:
            self.running[uri].cancel()
        if document is not None:
            document.close()
            self.server.text_document_publish_diagnostics(types.PublishDiagnosticsParams(uri, []))

    def shut_down(self) -> None:
        """End what still runs."""
        for task in self.running.values():
            task.cancel()

    def tell(
        self,
        document: Document,
        diagnostics: Sequence[Diagnostic],
        notes: Sequence[Note | Spelling],
    ) -> None:
        """Publish the diagnostics of a document's text, and its notes."""
        told = [_diagnostic(d, document.uri, document.text) for d in diagnostics[:_MOST]]
        told += (_note(note, document.text) for note in notes[:_MOST])
        self.server.text_document_publish_diagnostics(
            types.PublishDiagnosticsParams(document.uri, told, document.version)
        )

    def failed(self, trace: str) -> None:
        """Tell of a mistake in the server, which goes on."""
        self.server.window_log_message(types.LogMessageParams(types.MessageType.Error, trace))

    def _text(self, uri: str, raw: str) -> Text:
        encoding = self.server.workspace.position_encoding
        name = getattr(encoding, "value", encoding)
        return Text(to_fs_path(uri) or uri, raw, name or UTF_16)

    # --- answers ---

    async def hover(self, params: types.HoverParams) -> types.Hover | None:
        """Tell what a name is."""
        document = self.documents.get(params.text_document.uri)
        return None if document is None else names.hover(await document.recent(), params.position)

    async def definition(self, params: types.DefinitionParams) -> types.Location | None:
        """Tell where a name is declared."""
        uri = params.text_document.uri
        document = self.documents.get(uri)
        if document is None:
            return None
        return names.definition(await document.recent(), uri, params.position)

    async def references(self, params: types.ReferenceParams) -> list[types.Location]:
        """Tell where a name is used."""
        uri = params.text_document.uri
        document = self.documents.get(uri)
        if document is None:
            return []
        declared = params.context.include_declaration
        found = names.mentions(await document.recent(), params.position, declared=declared)
        return [types.Location(uri, range_) for range_ in found]

    async def highlights(
        self, params: types.DocumentHighlightParams
    ) -> list[types.DocumentHighlight]:
        """Tell where else the name under the cursor is."""
        document = self.documents.get(params.text_document.uri)
        if document is None:
            return []
        found = names.mentions(await document.recent(), params.position)
        return [types.DocumentHighlight(range_) for range_ in found]

    async def renaming(
        self, params: types.PrepareRenameParams
    ) -> types.PrepareRenamePlaceholder | None:
        """Tell whether a name can be changed."""
        document = self.documents.get(params.text_document.uri)
        return (
            None if document is None else names.renaming(await document.recent(), params.position)
        )

    async def rename(self, params: types.RenameParams) -> types.WorkspaceEdit | None:
        """Return the changes that give something another name."""
        uri = params.text_document.uri
        document = self.documents.get(uri)
        if document is None:
            return None
        view = await document.current()
        try:
            edits = await self.analyst.do(
                lambda: names.renamed(view.analysis, params.position, params.new_name)
            )
        except names.RefusedError as error:
            raise _refusal(str(error)) from None
        return types.WorkspaceEdit({uri: edits})

    async def completion(self, params: types.CompletionParams) -> types.CompletionList:
        """Tell what could stand at a place."""
        document = self.documents.get(params.text_document.uri)
        if document is None:
            return types.CompletionList(False, [])
        view = await document.recent()
        found = await self.helper.do(lambda: complete(view.text, view.analysis, params.position))
        return types.CompletionList(False, found)

    async def actions(self, params: types.CodeActionParams) -> list[types.CodeAction]:
        """Return the fixes of the diagnostics on the lines of a range, for the present text."""
        uri, only = params.text_document.uri, params.context.only
        document = self.documents.get(uri)
        if document is None or (only and types.CodeActionKind.QuickFix not in only):
            return []
        analysis = (await document.current()).analysis
        text, first, last = analysis.text, params.range.start.line + 1, params.range.end.line + 1
        found = [
            fixes.action(one.edit, _diagnostic(one, uri, text), uri, text)
            for one in analysis.diagnostics[:_MOST]
            if one.edit is not None
            and one.edit.span.source.path == text.source.path
            and one.span.line <= last
            and first <= one.span.end_line
        ]
        if (protocol := analysis.protocol) is not None:
            lines = range(first, last + 1)
            found += await self.helper.do(lambda: fixes.respellings(protocol, lines, uri, text))
        return found

    async def outline(self, params: types.DocumentSymbolParams) -> list[types.DocumentSymbol]:
        """Tell what is in a document."""
        document = self.documents.get(params.text_document.uri)
        if document is None:
            return []
        analysis = (await document.current()).analysis
        if analysis.declarations is None:
            return []
        return outline(analysis.text, analysis.declarations.protocol)

    async def format(self, params: types.DocumentFormattingParams) -> list[types.TextEdit] | None:
        """Return what changes a document into the one layout; nothing if it has mistakes."""
        document = self.documents.get(params.text_document.uri)
        if document is None:
            return None
        analysis = (await document.current()).analysis
        if analysis.layout is None:
            raise _refusal("a spec with syntax errors can't be formatted")
        text, result = analysis.text, await self.analyst.do(analysis.layout)
        old = text.source.text
        if result == old:
            return []
        shift = Shift(old, result)
        new = result[shift.start : shift.new_end]
        if "\r\n" in text.raw:
            new = new.replace("\n", "\r\n")
        range_ = text.range(text.place_at(shift.start), text.place_at(shift.end))
        return [types.TextEdit(range_, new)]

    async def tokens(self, params: types.SemanticTokensParams) -> types.SemanticTokens:
        """Tell what each word is."""
        document = self.documents.get(params.text_document.uri)
        if document is None:
            return types.SemanticTokens([])
        return types.SemanticTokens(highlighting.highlighted((await document.current()).analysis))

    # --- verdicts ---

    async def lenses(self, params: types.CodeLensParams) -> list[types.CodeLens]:
        """Tell the verdict on each claim, as far as it is known."""
        uri = params.text_document.uri
        document = self.documents.get(uri)
        if document is None:
            return []
        analysis = (await document.current()).analysis
        if analysis.declarations is None:
            return []
        text, protocol = analysis.text, analysis.declarations.protocol
        report = None if analysis.protocol is None else await self._report(uri, text)
        found = await self._verdicts(uri, text, report)
        if uri in self.running:
            overall = types.Command("verifying … cancel", CANCEL, arguments=[uri])
        elif report is None:
            overall = types.Command("verify", VERIFY, arguments=[uri])
        else:
            overall = types.Command(whole(report), VERIFY, arguments=[uri])
        lenses = [types.CodeLens(text.span(protocol.name.span), overall)]
        if report is not None and self._shows_documents():
            page = types.Command("report", REPORT, arguments=[uri])
            lenses.append(types.CodeLens(text.span(protocol.name.span), page))
        for name, span in claims(protocol, found):
            verdict = found.get(name)
            if verdict is None:
                command = overall
            elif verdict.execution is None:
                command = types.Command(verdict.title, VERIFY, arguments=[uri])
            else:
                command = types.Command(
                    f"{verdict.title}: {verdict.link}", SHOW, arguments=[uri, name]
                )
            lenses.append(types.CodeLens(text.span(span), command))
        return lenses

    async def _verdicts(self, uri: str, text: Text, report: Data | None) -> dict[str, Verdict]:
        """Return the verdicts on a text: those of its report, and those of a running check."""
        version = await self._version(text)
        kept = self.unfinished.get(uri)
        return latest_verdicts(report, kept[1] if kept and kept[0] == version else None)

    async def _report(self, uri: str, text: Text) -> Data | None:
        """Return the report on a text, if there is one already."""
        kept, version = self.reports.get(uri), await self._version(text)
        if kept is not None and kept[0] == version:
            return kept[1]
        file, content = Path(to_fs_path(uri) or "untitled"), _bytes(text)
        report = await self.analyst.do(lambda: self.known(file, content))
        if report is not None and uri in self.documents:
            self.reports[uri] = (version, report)
        return report

    async def _version(self, text: Text) -> _Version:
        if "import" not in text.raw:
            return text.raw, ()
        return text.raw, await self.analyst.do(lambda: imported(text.source))

    def _file(self, uri: str) -> Path:
        """Return a document's path in the folder that it was opened with."""
        path = Path(to_fs_path(uri) or "untitled")
        for folder in self.server.workspace.folders.values():
            root = to_fs_path(folder.uri)
            if root is not None and path.is_relative_to(root) and path != Path(root):
                return path.relative_to(root)
        return Path(path.name or "untitled")

    async def verify(self, uri: str) -> Data | None:
        """Verify a document, and return the report. One that runs already is waited for."""
        document = self.documents.get(uri)
        if document is None:
            return None
        task = self.running.get(uri)
        if task is None:
            task = asyncio.ensure_future(self._verify(uri, document.text))
            self.running[uri] = task
            task.add_done_callback(lambda done: self._verified(uri, done))
            self._refresh()
        try:
            return await asyncio.shield(task)
        except asyncio.CancelledError:
            return None
        except VerificationError as error:
            raise _refusal(str(error)) from None

    async def _verify(self, uri: str, text: Text) -> Data:
        token = f"accordant {id(text)}"
        shown = self.server.client_capabilities.window
        progress = self.server.work_done_progress
        if shown is None or not shown.work_done_progress:
            return await self._reported(uri, text)
        await progress.create_async(token)
        title = f"Verifying {self._file(uri).name}"
        progress.begin(token, types.WorkDoneProgressBegin(title, cancellable=True))
        loop, task = asyncio.get_running_loop(), asyncio.current_task()
        progress.tokens[token].add_done_callback(
            lambda future: future.cancelled() and task and loop.call_soon(task.cancel)
        )
        try:
            return await self._reported(uri, text)
        finally:
            progress.end(token, types.WorkDoneProgressEnd())

    async def _reported(self, uri: str, text: Text) -> Data:
        page, version = self._place("report.html"), await self._version(text)
        folder = Path(text.source.path).parent
        imports = {Path(file.path).relative_to(folder): file.text for file in version[1]}

        def show_news(unfinished: Data) -> None:
            self.unfinished[uri] = (version, unfinished)
            self._refresh()

        for quick in (True, False):  # the quick answer is shown while the rest is tried
            report = await verified(self._file(uri), _bytes(text), page, imports, quick, show_news)
            self.unfinished.pop(uri, None)
            if uri in self.documents:
                self.reports[uri] = (version, report)
                self.pages[uri] = (version, page)
            if not report.get("not_tried"):
                break
            self._refresh()
        return report

    def _verified(self, uri: str, task: asyncio.Task[Data]) -> None:
        if self.running.get(uri) is task:
            del self.running[uri]
            self.unfinished.pop(uri, None)
        if not task.cancelled():
            task.exception()  # told to who asked
        self._refresh()

    def _refresh(self) -> None:
        """Have the editor ask for the verdicts again, if it can be told to."""
        workspace = self.server.client_capabilities.workspace
        lens = None if workspace is None else workspace.code_lens
        if lens is not None and lens.refresh_support:
            self.server.workspace_code_lens_refresh(None)

    async def cancel(self, uri: str) -> None:
        """End the verification of a document."""
        if uri in self.running:
            self.running[uri].cancel()

    async def show(self, uri: str, name: str) -> str | None:
        """Show the execution behind a verdict; return it as text."""
        document = self.documents.get(uri)
        if document is None:
            return None
        report = await self._report(uri, document.text)
        verdict = (await self._verdicts(uri, document.text, report)).get(name)
        if verdict is None or verdict.execution is None:
            return None
        if self._shows_documents():
            place = self._place(f"{name}.txt")
            place.write_text(verdict.execution, "utf-8")
            shown = types.ShowDocumentParams(from_fs_path(str(place)) or "", take_focus=True)
            self.server.window_show_document(shown)
        return verdict.execution

    async def open_report(self, uri: str) -> str | None:
        """Show the report on a document in the browser; return the page's address."""
        document = self.documents.get(uri)
        if document is None:
            return None
        if uri not in self.pages or self.pages[uri][0] != await self._version(document.text):
            await self.verify(uri)  # what is known from before is told at once
        if uri not in self.pages:
            return None
        address = from_fs_path(str(self.pages[uri][1])) or ""
        if self._shows_documents():
            self.server.window_show_document(types.ShowDocumentParams(address, external=True))
        return address

    def _shows_documents(self) -> bool:
        window = self.server.client_capabilities.window
        return bool(window and window.show_document and window.show_document.support)

    def _place(self, name: str) -> Path:
        """Return a new place for a file that the editor is to show; it goes with the session."""
        return Path(tempfile.mkdtemp(dir=self.folder.name)) / name


def _bytes(text: Text) -> bytes:
    return text.raw.encode("utf-8", "replace")


def _refusal(message: str) -> JsonRpcException:
    """Return the answer that something can't be done, which the editor shows."""
    return JsonRpcException(message, types.LSPErrorCodes.RequestFailed.value)


def _note(note: Note | Spelling, text: Text) -> types.Diagnostic:
    severity = types.DiagnosticSeverity.Information
    return types.Diagnostic(text.span(note.span), note.message, severity, source="accordant")


def _diagnostic(diagnostic: Diagnostic, uri: str, text: Text) -> types.Diagnostic:
    help_ = "" if diagnostic.help is None else f"\n{diagnostic.help}"
    unused = diagnostic.code is Code.UNUSED_NAME
    return types.Diagnostic(
        text.span(diagnostic.span),
        diagnostic.message + help_,
        types.DiagnosticSeverity.Error
        if diagnostic.severity is Severity.ERROR
        else types.DiagnosticSeverity.Warning,
        diagnostic.code.value,
        source="accordant",
        tags=[types.DiagnosticTag.Unnecessary] if unused else None,
        related_information=[
            types.DiagnosticRelatedInformation(names.location(label.span, uri, text), label.text)
            for label in diagnostic.labels
        ],
    )
