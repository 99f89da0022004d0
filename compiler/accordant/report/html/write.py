"""A document as HTML, in one file that loads nothing.

What comes from specs and data is JSON in the page, which the script there turns into text nodes.
So it is never markup. A policy in the page's head allows this one script, known by its digest, and
no connection at all.
"""

import base64
import hashlib
import json
import re
from collections.abc import Sequence
from dataclasses import asdict
from html import escape
from importlib.resources import files
from typing import Final

from accordant.report.html.document import Document

SCRIPTS: Final = (
    "elements.js",
    "spec.js",
    "diagram.js",
    "execution.js",
    "claims.js",
    "graph.js",
    "main.js",
)
"""The script, in the order in which its files follow each other."""

_WORDS: Final = re.compile(r"\{\{(\w+)\}\}")


def html(document: Document, explorer: bool = False) -> str:
    """Return the whole page. That of the `explorer` has one more script, and asks its server."""
    script = _joined((*SCRIPTS, "explorer.js") if explorer else SCRIPTS)
    words = {
        "title": escape(_title(document)),
        "policy": f"default-src 'none'; style-src 'unsafe-inline'; img-src data:; "
        f"script-src 'sha256-{_digest(script)}'" + "; connect-src 'self'" * explorer,
        "style": _joined(("page.css",)),
        "data": _inert(document),
        "plain": escape(_plain(document)),
        "script": script,
    }
    return _WORDS.sub(lambda match: words[match[1]], _read("page.html"))


def _title(document: Document) -> str:
    names = ", ".join(f"{part.title}: {part.verdict}" for part in document.parts)
    return names or f"accordant {document.command}"


def _plain(document: Document) -> str:
    """Return what is read where scripts do not run."""
    text = "\n".join(part.text or f"{part.title}: {part.verdict}" for part in document.parts)
    return f"{document.unfinished}\n\n{text}" if document.unfinished else text


def _inert(document: Document) -> str:
    """Return a document as JSON in which nothing ends the element that it stands in."""
    text = json.dumps(asdict(document), ensure_ascii=False, separators=(",", ":"))
    # A lone half of a surrogate pair has no UTF-8.
    text = text.encode("utf-8", "backslashreplace").decode("utf-8")
    return text.replace("<", "\\u003c")


def _digest(script: str) -> str:
    return base64.b64encode(hashlib.sha256(script.encode()).digest()).decode()


def _joined(names: Sequence[str]) -> str:
    return "\n" + "\n".join(_read(name) for name in names)


def _read(name: str) -> str:
    return files(__package__).joinpath("assets", name).read_text("utf-8")
