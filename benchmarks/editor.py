"""How long an editor waits for the language server.

    python -m benchmarks.editor [SPEC] [--names N]

The server is started anew, as an editor does it, and asked about names in all parts of it; then
the same while somebody types, right behind each letter and when it is at work on the text.
"""

import argparse
import asyncio
import re
import statistics
import sys
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

from lsprotocol import types
from pygls.exceptions import JsonRpcException
from pygls.lsp.client import LanguageClient

ROOT = Path(__file__).parents[1]
STARTS = 5
PLACES = 40
LETTER = 0.1
"""Seconds from one letter to the next."""

Question = Callable[
    [LanguageClient, types.TextDocumentIdentifier, types.Position], Awaitable[object]
]

QUESTIONS: dict[str, Question] = {
    "hover": lambda c, d, p: c.text_document_hover_async(types.HoverParams(d, p)),
    "definition": lambda c, d, p: c.text_document_definition_async(types.DefinitionParams(d, p)),
    "references": lambda c, d, p: c.text_document_references_async(
        types.ReferenceParams(types.ReferenceContext(True), d, p)
    ),
    "completion": lambda c, d, p: c.text_document_completion_async(types.CompletionParams(d, p)),
    "outline": lambda c, d, _: c.text_document_document_symbol_async(types.DocumentSymbolParams(d)),
    "colours": lambda c, d, _: c.text_document_semantic_tokens_full_async(
        types.SemanticTokensParams(d)
    ),
    "verdicts": lambda c, d, _: c.text_document_code_lens_async(types.CodeLensParams(d)),
    "rename": lambda c, d, p: c.text_document_rename_async(types.RenameParams(d, p, "new_name")),
    "format": lambda c, d, _: c.text_document_formatting_async(
        types.DocumentFormattingParams(d, types.FormattingOptions(4, True))
    ),
}
AT_WORK = ("hover", "definition", "references", "completion")
"""What a user waits for while writing; the others are for the text as it is then."""


async def start() -> tuple[LanguageClient, float]:
    """Start a server; return it, and the seconds until it has said what it can do."""
    client = LanguageClient("benchmark", "1")
    client.feature(types.TEXT_DOCUMENT_PUBLISH_DIAGNOSTICS)(lambda _: None)
    begun = time.perf_counter()
    await client.start_io(sys.executable, "-m", "accordant", "lsp")
    await client.initialize_async(types.InitializeParams(types.ClientCapabilities()))
    client.initialized(types.InitializedParams())
    return client, time.perf_counter() - begun


async def end(client: LanguageClient) -> None:
    """End a server."""
    await client.shutdown_async(None)
    client.exit(None)
    await client.stop()  # type: ignore[no-untyped-call]


def places(text: str, count: int) -> list[types.Position]:
    """Return the second letters of some names, from all parts of a text."""
    code = re.sub(r'""".*?"""|#[^\n]*', lambda m: re.sub(r"\w", " ", m[0]), text, flags=re.S)
    found = [
        types.Position(number, match.start() + 1)
        for number, line in enumerate(code.split("\n"))
        for match in re.finditer(r"\b[a-z]\w{3,}\b", line)
    ]
    return found[:: max(1, len(found) // count)]


def told(name: str, seconds: list[float]) -> str:
    """Return a line on how long something took."""
    middle, worst = statistics.median(seconds) * 1000, max(seconds) * 1000
    return f"  {name:12} {middle:6.1f} ms, at most {worst:6.1f} ms"


async def measure(path: Path, names: int = PLACES) -> None:
    """Print how long each kind of question takes."""
    starts = []
    for _ in range(STARTS):
        client, seconds = await start()
        starts.append(seconds)
        await end(client)
    print(told("start", starts))
    client, _ = await start()
    text, uri = path.read_text("utf-8"), path.absolute().as_uri()
    document = types.TextDocumentIdentifier(uri)
    client.text_document_did_open(
        types.DidOpenTextDocumentParams(types.TextDocumentItem(uri, "accord", 1, text))
    )
    begun = time.perf_counter()
    await QUESTIONS["outline"](client, document, types.Position(0, 0))
    print(told("first look", [time.perf_counter() - begun]))
    asked = places(text, names)
    version = 1
    for heading, questions, pause in (
        ("at rest", tuple(QUESTIONS), 0.0),
        ("behind a letter", AT_WORK, 0.0),
        ("at work", AT_WORK, 0.3),
    ):
        print(heading)
        for name in questions:
            taken = []
            for position in asked:
                if questions is AT_WORK:
                    await asyncio.sleep(LETTER)
                    version += 1
                    changed = types.TextDocumentContentChangeWholeDocument(f"{text}# {version}\n")
                    identifier = types.VersionedTextDocumentIdentifier(version, uri)
                    client.text_document_did_change(
                        types.DidChangeTextDocumentParams(identifier, [changed])
                    )
                    await asyncio.sleep(pause)
                begun = time.perf_counter()
                with suppress(JsonRpcException):  # a word of the language can't be renamed
                    await QUESTIONS[name](client, document, position)
                taken.append(time.perf_counter() - begun)
            print(told(name, taken), flush=True)
    await end(client)


def main() -> None:
    """Measure with one spec."""
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n")[0])
    parser.add_argument("spec", nargs="?", type=Path, default=ROOT / "specs/previous/raft_1.accord")
    parser.add_argument("--names", type=int, default=PLACES, help="how many names to ask about")
    options = parser.parse_args()
    if options.names < 1:
        parser.error("--names must be at least 1")
    asyncio.run(measure(options.spec, options.names))


if __name__ == "__main__":
    main()
