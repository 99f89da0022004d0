"""A real browser that opens a page, does something there, and says what it sees."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
from html import unescape
from pathlib import Path
from typing import Any

import pytest

BROWSER = next(
    filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))), None
)

needs_browser = pytest.mark.skipif(BROWSER is None, reason="there is no Chromium on the PATH")

QUIET = (
    "--headless",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
)


def see(page: str, script: str, folder: Path, width: int = 1400) -> Any:
    """Open a page, run the body of a function there, and return what it returns.

    The page's policy would keep the script out, so it is made to allow any. A page that is to be
    seen with its policy is `dump`ed.
    """
    tail = (
        "const end = async () => {" + script + "};"
        "const seen = document.createElement('pre'); seen.id = 'seen';"
        "seen.textContent = JSON.stringify(await end().catch(String)); document.body.append(seen);"
    )
    page = re.sub(r"script-src '[^']*'", "script-src 'unsafe-inline'", page, count=1)
    page = page.replace("</body>", f'<script type="module">{tail}</script></body>')
    found = re.search(r'<pre id="seen">(.*?)</pre>', dump(page, folder, width), re.S)
    assert found is not None
    return json.loads(unescape(found[1]))


def dump(page: str, folder: Path, width: int = 1400) -> str:
    """Open a page as it is, and return what the browser has made of it."""
    assert BROWSER is not None
    path = folder / "page.html"
    path.write_text(page, "utf-8")
    # Chromium does not start as root with its sandbox.
    root = ["--no-sandbox"] if hasattr(os, "geteuid") and os.geteuid() == 0 else []
    done = subprocess.run(
        [
            BROWSER,
            *QUIET,
            *root,
            f"--user-data-dir={folder / 'browser'}",
            f"--window-size={width},900",
            "--virtual-time-budget=10000",
            "--dump-dom",
            path.as_uri(),
        ],
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    return done.stdout
