"""Reads the fenced blocks of the manual, and runs their commands as a reader would."""

import os
import re
import shlex
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from benchmarks.ports import free_port
from tests.processes import started

ROOT = Path(__file__).parents[1]
FENCE = re.compile(r"^( *)```(\w*)[^\n]*\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
DIAGNOSTICS = "compiler/accordant/library/diagnostics.md"
PAGES = [
    path.relative_to(ROOT).as_posix()
    for pattern in (
        *("*.md", "docs/*.md", "docs/backend/*.md", "docs/protocols/*.md"),
        *("docs/operators/*.md", "docs/products/*.md", "docs/reference/*/*.md"),
        *("editors/*/*.md", "benchmarks/*.md", DIAGNOSTICS),
    )
    for path in sorted(ROOT.glob(pattern))
]


def headings(text: str) -> list[tuple[str, int, int]]:
    """Return each heading's anchor as GitHub writes it, its level, and its offset in the text."""
    prose = FENCE.sub(lambda found: " " * len(found[0]), text)
    return [
        (re.sub(r"[^\w\- ]", "", found[2].lower()).replace(" ", "-"), len(found[1]), found.start())
        for found in re.finditer(r"(?m)^(#+) (.*)$", prose)
    ]


def read(page: str) -> str:
    """Return a page, given by its path in the repository, or with `#anchor` one of its sections."""
    path, _, anchor = page.partition("#")
    text = (ROOT / path).read_text("utf-8")
    if not anchor:
        return text
    found = headings(text)
    ((level, start),) = ((level, offset) for name, level, offset in found if name == anchor)
    ends = (offset for _, other, offset in found if offset > start and other <= level)
    return text[start : next(ends, None)]


def fenced(page: str) -> list[tuple[str, str]]:
    """Return the kind and text of each block of a page or section."""
    return [
        (kind, re.sub(f"(?m)^{indent}", "", text))
        for indent, kind, text in FENCE.findall(read(page))
    ]


def blocks(page: str, kind: str) -> list[str]:
    """Return the blocks of one kind, in page order."""
    return [text for found, text in fenced(page) if found == kind]


def block(page: str, kind: str, containing: str) -> str:
    """Return the only block of a kind that contains some text."""
    found = [text for text in blocks(page, kind) if containing in text]
    assert len(found) == 1, f"{page} has {len(found)} {kind} blocks with {containing!r}"
    return found[0]


def session(text: str) -> list[tuple[str, list[str]]]:
    """Return the commands of a console block, each with the lines shown after it."""
    parts = re.split(r"(?m)^\$ ", text.replace("\\\n", ""))[1:]
    return [(command, shown) for command, *shown in map(str.splitlines, parts)]


def with_free_ports(text: str) -> str:
    """Replace the loopback ports of an example, which other programs may be using."""
    return re.sub(r"127\.0\.0\.1:\d+", lambda _: f"127.0.0.1:{free_port()}", text)


class Background:
    """A command that keeps running in a terminal of its own."""

    def __init__(self, process: subprocess.Popen[bytes], log: Path) -> None:
        self.process = process
        self.log = log

    def expect(self, text: str) -> None:
        """Wait until the command has printed some text."""
        deadline = time.monotonic() + 120
        while True:
            running = self.process.poll() is None and time.monotonic() < deadline
            printed = self.log.read_text("utf-8", "replace")
            if text in printed:
                return
            assert running, f"{text!r} is not in:\n{printed}"
            time.sleep(0.02)

    def wait(self) -> None:
        """Wait until the command has succeeded."""
        assert self.process.wait(120) == 0, self.log.read_text("utf-8", "replace")

    def stop(self) -> None:
        """End the command with SIGTERM."""
        self.process.terminate()
        self.wait()


class Shell:
    """A reader's shell, in a directory that has the repository's specs and generated modules."""

    def __init__(self, directory: Path, cleanup: ExitStack) -> None:
        self.directory = directory
        self._cleanup = cleanup
        self._started: list[Background] = []
        path = f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"
        self.environment = os.environ | {"PATH": path, "PYTHONPATH": f".{os.pathsep}{ROOT}"}

    def write(self, name: str, text: str) -> None:
        """Save a file."""
        (self.directory / name).write_text(text, "utf-8")

    def run(self, script: str) -> str:
        """Run commands, which must all succeed, and return their standard output."""
        done = subprocess.run(
            ["sh", "-e", "-c", script],
            cwd=self.directory,
            env=self.environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=600,
            check=False,
        )
        assert done.returncode == 0, script + done.stdout + done.stderr
        return done.stdout

    def start(self, command: str, ready: str) -> Background:
        """Start a command that keeps running, and wait until it prints `ready`."""
        log = self.directory / f"terminal-{len(self._started)}.log"
        with log.open("wb") as file:
            process = self._cleanup.enter_context(
                started(
                    shlex.split(command, comments=True),
                    cwd=self.directory,
                    env=self.environment,
                    stdout=file,
                    stderr=subprocess.STDOUT,
                )
            )
        background = Background(process, log)
        self._started.append(background)
        background.expect(ready)
        return background


@contextmanager
def shell_in(directory: Path) -> Iterator[Shell]:
    """Open a shell. Commands that still run afterwards are killed."""
    for name in ("specs", "generated"):
        if not (directory / name).exists():
            (directory / name).symlink_to(ROOT / name)
    with ExitStack() as cleanup:
        yield Shell(directory, cleanup)
