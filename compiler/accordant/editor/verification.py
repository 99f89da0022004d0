"""Verification in a process of its own, of the text as the editor has it, saved or not.

The text is laid into a folder of its own under the name that the file has in the workspace. So the
report is the one that `accordant verify` keeps of that file, and either finds the other's.
"""

import asyncio
import json
import os
import re
import signal
import sys
import tempfile
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path

from accordant_common.processes import python

import accordant
from accordant.document.status import UNFINISHED
from accordant.editor.verdicts import Data

_NICE = 5
"""The priority: an editor goes before a proof."""

_LONGEST = 2**30
"""The limit on a report, in bytes."""


class VerificationError(Exception):
    """There is no report; the message says why."""


async def verified(
    file: Path,
    content: bytes,
    page: Path,
    imports: Mapping[Path, str] | None = None,
    quick: bool = False,
    on_news: Callable[[Data], None] | None = None,
) -> Data:
    """Return the report on a spec. Ended with its processes when the caller is cancelled.

    `file` is the path by which it is told of; `page` gets the report for a browser. `imports` are
    the texts of imported files, by their paths relative to the spec's directory. `on_news` gets an
    unfinished report whenever more is known. Raises `VerificationError`, with the text that the
    command prints.
    """
    with tempfile.TemporaryDirectory(prefix="accordant-", ignore_cleanup_errors=True) as folder:
        place = Path(folder) / file
        place.parent.mkdir(parents=True, exist_ok=True)
        # The earlier versions are not in this folder, so the spec is verified alone.
        place.write_bytes(re.sub(rb"(?m)^(?=upgrades\s+from\b)", b"# ", content))
        for path, text in (imports or {}).items():
            (place.parent / path).parent.mkdir(parents=True, exist_ok=True)
            (place.parent / path).write_text(text, "utf-8")
        process = await asyncio.create_subprocess_exec(
            *python(__name__, str(file), str(page), "quick" if quick else "full"),
            cwd=folder,
            stdin=asyncio.subprocess.DEVNULL,
            stdout=asyncio.subprocess.PIPE,
            stderr=asyncio.subprocess.PIPE,
            start_new_session=True,
            limit=_LONGEST,
        )
        try:
            if hasattr(os, "setpriority"):
                with suppress(OSError):
                    os.setpriority(os.PRIO_PROCESS, process.pid, _NICE)
            assert process.stdout is not None
            assert process.stderr is not None
            report, errors = await asyncio.gather(
                _final_report(process.stdout, on_news), process.stderr.read()
            )
            await process.wait()
        finally:
            _end(process)
    if report is None:
        raise VerificationError(errors.decode("utf-8", "replace").strip())
    return report


async def _final_report(
    lines: asyncio.StreamReader, on_news: Callable[[Data], None] | None
) -> Data | None:
    """Pass on the unfinished reports, and return the final one if there is one."""
    async for line in lines:
        try:
            report: Data = json.loads(line)
        except ValueError:  # the process has died within a line
            return None
        if report["status"] != UNFINISHED:
            return report
        if on_news is not None:
            on_news(report)
    return None


def main() -> int:
    """In the new process: verify a spec, write its HTML report, and print its JSON reports."""
    file, page, effort = sys.argv[1:]
    try:
        result = accordant.verify(file, quick=effort == "quick", progress=_print_news)
        Path(page).parent.mkdir(parents=True, exist_ok=True)
        Path(page).write_text(result.html(), "utf-8")
    except (accordant.AccordantError, OSError) as error:
        sys.exit(str(error))
    print(json.dumps(result.data))
    return 0


def _print_news(event: accordant.Progress) -> None:
    if event.so_far is not None:
        print(json.dumps(event.so_far()), flush=True)


def _end(process: asyncio.subprocess.Process) -> None:
    """End a process and those that it has started."""
    with suppress(ProcessLookupError, PermissionError):
        if hasattr(os, "killpg"):
            os.killpg(process.pid, signal.SIGKILL)  # the leader of its group
        else:
            process.kill()
