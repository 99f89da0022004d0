"""Keeps former addresses of the site working, by the table in docs/redirects.toml.

A small page at each former address sends the browser on. It needs a script for that, because only
the browser knows the anchor, and the sections of one page may have moved to several. A page that
has no entry itself still exists, and gets a script for those of its sections that have moved.
"""

from __future__ import annotations

import json
import posixpath
import tomllib
from pathlib import Path

_PAGE = """\
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>This page has moved</title>
<link rel="canonical" href="{page}">
<script>
const sections = {sections};
location.replace(sections[location.hash] ?? "{page}" + location.hash);
</script>
<noscript><meta http-equiv="refresh" content="0; url={page}"></noscript>
<p>This page has <a href="{page}">moved</a>.</p>
</html>
"""
_SCRIPT = """\
<script>
const movedSections = {sections};
if (location.hash in movedSections) location.replace(movedSections[location.hash]);
</script>
"""


def read_redirects(root: Path) -> dict[str, dict[str, str]]:
    """Return the new addresses by former page, and then by `#anchor`, or by `""` for the page."""
    pages: dict[str, dict[str, str]] = {}
    for old, new in tomllib.loads((root / "docs/redirects.toml").read_text("utf-8")).items():
        page, mark, anchor = old.partition("#")
        pages.setdefault(page, {})[mark + anchor] = new
    return pages


def write_redirects(root: Path, site: Path) -> None:
    """Add the pages to a built site. Raises `FileExistsError` if one would replace a real page."""
    for page, addresses in read_redirects(root).items():
        folder = posixpath.dirname(page) or "."
        sections = {anchor: posixpath.relpath(new, folder) for anchor, new in addresses.items()}
        if "" not in sections:
            script = _SCRIPT.format(sections=json.dumps(sections))
            text = (site / page).read_text("utf-8")
            (site / page).write_text(text.replace("</head>", f"{script}</head>", 1), "utf-8")
            continue
        whole = sections.pop("")
        (site / folder).mkdir(parents=True, exist_ok=True)
        with (site / page).open("x", encoding="utf-8") as file:
            file.write(_PAGE.format(page=whole, sections=json.dumps(sections)))
