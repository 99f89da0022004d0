"""The server: who answers what an editor asks, over standard input and output.

An editor waits for the first answer, which says what can be asked. So the compiler is loaded behind
it, and this module knows the session by its type alone.
"""

import gc
import sys
import threading
from collections.abc import Awaitable, Callable, Mapping
from functools import cached_property
from importlib import import_module
from typing import Any, Final

from lsprotocol import types
from pygls.lsp.server import LanguageServer

from accordant.editor.capabilities import CANCEL, LEGEND, REPORT, SHOW, VERIFY
from accordant.version import VERSION
lazy from accordant.editor.session import Known, Session

type _News = Callable[[Session, Any], None]
type _Question = Callable[..., Awaitable[Any]]

_SWITCH: Final = 0.0005
"""Seconds after which the analysis makes way for an answer."""

_NEWS: Final[Mapping[str, _News]] = {
    types.TEXT_DOCUMENT_DID_OPEN: lambda session, params: session.opened(params),
    types.TEXT_DOCUMENT_DID_CHANGE: lambda session, params: session.changed(params),
    types.TEXT_DOCUMENT_DID_CLOSE: lambda session, params: session.closed(params),
}
_QUESTIONS: Final[Mapping[str, _Question]] = {
    types.TEXT_DOCUMENT_HOVER: lambda session, params: session.hover(params),
    types.TEXT_DOCUMENT_DEFINITION: lambda session, params: session.definition(params),
    types.TEXT_DOCUMENT_REFERENCES: lambda session, params: session.references(params),
    types.TEXT_DOCUMENT_DOCUMENT_HIGHLIGHT: lambda session, params: session.highlights(params),
    types.TEXT_DOCUMENT_PREPARE_RENAME: lambda session, params: session.renaming(params),
    types.TEXT_DOCUMENT_RENAME: lambda session, params: session.rename(params),
    types.TEXT_DOCUMENT_COMPLETION: lambda session, params: session.completion(params),
    types.TEXT_DOCUMENT_DOCUMENT_SYMBOL: lambda session, params: session.outline(params),
    types.TEXT_DOCUMENT_FORMATTING: lambda session, params: session.format(params),
    types.TEXT_DOCUMENT_SEMANTIC_TOKENS_FULL: lambda session, params: session.tokens(params),
    types.TEXT_DOCUMENT_CODE_LENS: lambda session, params: session.lenses(params),
    types.TEXT_DOCUMENT_CODE_ACTION: lambda session, params: session.actions(params),
}
_COMMANDS: Final[Mapping[str, _Question]] = {
    VERIFY: lambda session, uri: session.verify(uri),
    CANCEL: lambda session, uri: session.cancel(uri),
    SHOW: lambda session, uri, name: session.show(uri, name),
    REPORT: lambda session, uri: session.open_report(uri),
}
_OPTIONS: Final[Mapping[str, object]] = {
    types.TEXT_DOCUMENT_RENAME: types.RenameOptions(prepare_provider=True),
    types.TEXT_DOCUMENT_COMPLETION: types.CompletionOptions(trigger_characters=["."]),
    types.TEXT_DOCUMENT_SEMANTIC_TOKENS_FULL: LEGEND,
    types.TEXT_DOCUMENT_CODE_ACTION: types.CodeActionOptions([types.CodeActionKind.QuickFix]),
}


def serve(known: Known) -> int:
    """Serve one editor, until it says goodbye or is gone; return the exit code.

    The protocol asks for 1 after an `exit` without a `shutdown`.
    """
    sys.setswitchinterval(_SWITCH)
    gc.disable()  # see `documents.Analyst`
    server = LanguageServer(
        "accordant", VERSION, text_document_sync_kind=types.TextDocumentSyncKind.Full
    )
    load = _Loader(server, known)
    server.feature(types.INITIALIZED)(lambda _: load.begin())
    for name, told in _NEWS.items():
        server.feature(name)(_telling(load, told))
    for name, asked in _QUESTIONS.items():
        server.feature(name, _OPTIONS.get(name))(_answering(load, asked))
    for name, asked in _COMMANDS.items():
        server.command(name)(_answering(load, asked))
    received: set[str] = set()

    def shut_down(_: None) -> None:
        received.add(types.SHUTDOWN)
        load.session.shut_down()

    server.feature(types.SHUTDOWN)(shut_down)
    server.feature(types.EXIT)(lambda *_: received.add(types.EXIT))
    # pygls closes its output on `exit`; standard output itself has to stay open.
    with open(sys.stdout.fileno(), "wb", closefd=False) as output:
        server.start_io(stdout=output)
    return 1 if received == {types.EXIT} else 0


class _Loader:
    """Has the session, and with it the compiler, when the editor has its first answer."""

    def __init__(self, server: LanguageServer, known: Known) -> None:
        self._server = server
        self._known = known

    def begin(self) -> None:
        """Load the compiler, beside what the editor says next."""
        module = "accordant.editor.session"
        threading.Thread(target=import_module, args=(module,), daemon=True).start()

    @cached_property
    def session(self) -> Session:
        """The one session of this server."""
        return Session(self._server, self._known)


# pygls marks the functions that it is given, and looks at their first parameter.


def _telling(load: _Loader, told: _News) -> Callable[[Any], None]:
    return lambda params: told(load.session, params)


def _answering(
    load: _Loader, asked: Callable[..., Awaitable[Any]]
) -> Callable[..., Awaitable[Any]]:
    async def answer(*arguments: Any) -> Any:
        return await asked(load.session, *arguments)

    return answer
