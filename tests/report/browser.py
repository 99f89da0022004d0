"""A real browser that opens a page, does something there, and says what it sees."""

import json
import os
import re
import shutil
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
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
    path = folder / "page.html"
    path.write_text(page, "utf-8")
    done = subprocess.run(
        [
            *_command(folder),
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


def _command(folder: Path) -> list[str]:
    assert BROWSER is not None
    # Chromium does not start as root with its sandbox.
    root = ["--no-sandbox"] if hasattr(os, "geteuid") and os.geteuid() == 0 else []
    return [BROWSER, *QUIET, *root, f"--user-data-dir={folder / 'browser'}"]


class Navigated(Exception):
    """The tab has left the page before it could answer."""


class Tab:
    """A tab that is driven through the DevTools protocol, so pages keep their own policy."""

    def __init__(self, process: subprocess.Popen) -> None:
        self.process, self.sent, self.unread, self.session = process, 0, b"", {}
        target = self.call("Target.createTarget", url="about:blank")
        self.session = self.call("Target.attachToTarget", **target, flatten=True)

    def call(self, method: str, **params: Any) -> Any:
        self.sent += 1
        request = {"id": self.sent, "method": method, "params": params, **self.session}
        self.process.stdin.write(json.dumps(request).encode() + b"\0")
        self.process.stdin.flush()
        while True:
            while b"\0" not in self.unread:
                more = self.process.stdout.read1()
                assert more, "the browser has ended"
                self.unread += more
            message, _, self.unread = self.unread.partition(b"\0")
            if (answer := json.loads(message)).get("id") == self.sent:
                if "navigated" in answer.get("error", {}).get("message", ""):
                    raise Navigated
                assert "error" not in answer, answer
                return answer["result"]

    def open(self, address: str, width: int = 1400, height: int = 900) -> None:
        size = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
        self.call("Emulation.setDeviceMetricsOverride", **size)
        self.value("window.stale = true")
        self.call("Page.navigate", url=address)
        self.wait("!window.stale && document.readyState === 'complete'")

    def value(self, expression: str) -> Any:
        found = self.call(
            "Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in found, found
        return found["result"].get("value")

    def wait(self, condition: str) -> None:
        end = time.monotonic() + 120
        while True:
            with suppress(Navigated):  # ask the page to which it has redirected
                if self.value(f"Boolean({condition})"):
                    return
            assert time.monotonic() < end, condition
            time.sleep(0.02)

    def texts(self, selector: str) -> list[str]:
        return self.value(f"{_all(selector)}.map((e) => e.textContent)")

    def click(self, selector: str, text: str = "") -> None:
        """Click the first element with a text, and wait for the explorer's answer, if any."""
        found = f"{_all(selector)}.find((e) => e.textContent.includes({json.dumps(text)}))"
        self.value(f"{found}.click()")
        self.settle()

    def click_at(self, x: float, y: float, count: int = 1) -> None:
        """Click whatever is at a point of the window, as a mouse does."""
        for kind in ("mousePressed", "mouseReleased"):
            event = {"x": x, "y": y, "button": "left", "clickCount": count}
            self.call("Input.dispatchMouseEvent", type=kind, **event)
        self.settle()

    def settle(self) -> None:
        self.wait("!document.querySelector('[aria-busy]')")

    def press(self, key: str) -> None:
        """Press a key as the keyboard does, so that it also has its default action."""
        code = {"Tab": 9, "Enter": 13, "Escape": 27, " ": 32, "ArrowLeft": 37, "ArrowDown": 40}[key]
        event = {"key": key, "windowsVirtualKeyCode": code}
        text = {"Enter": "\r", " ": " "}.get(key, "")
        self.call("Input.dispatchKeyEvent", type="keyDown", text=text, **event)
        self.call("Input.dispatchKeyEvent", type="keyUp", **event)
        self.settle()

    def box(self, element: str) -> dict[str, float]:
        """Return where the element of an expression is in the window."""
        return self.value(f"{element}.getBoundingClientRect().toJSON()")


def _all(selector: str) -> str:
    return f"[...document.querySelectorAll({json.dumps(selector)})]"


@contextmanager
def browser_tab(folder: Path) -> Iterator[Tab]:
    """Start a browser, which reads commands from descriptor 3 and answers on 4."""
    shell = ["sh", "-c", 'exec "$@" 3<&0 4>&1 >/dev/null 2>&1', "sh"]
    command = [*shell, *_command(folder), "--remote-debugging-pipe"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield Tab(process)
        finally:
            process.terminate()
