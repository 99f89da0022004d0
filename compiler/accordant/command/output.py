"""Where the results of a command go: the terminal, JSON, an HTML page, and reports for CI."""

import json
import os
import sys
from argparse import Namespace
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import takewhile
from typing import Any

from accordant.api.results import Progress, Result, outcomes_of, part_of, text_of
from accordant.command.console import Silent, color, columns, progress, with_colours
from accordant.deadline import OutOfTime
from accordant.diagnostics import SpecError
from accordant.document.status import EXIT_CODES, UNFINISHED
from accordant.heuristics import failed_searches, heuristic
from accordant.report.html.document import Part
from accordant.report.html.file import PageFile, page_file
from accordant.report.text.layout import folded
lazy from accordant.describe.common import error
lazy from accordant.document.schema import encode


class Output:
    """The progress callback of a command: it prints and records results as they arrive."""

    def __init__(self, options: Namespace, command: str, page: PageFile, bar: Silent) -> None:
        self.results: list[Result] = []
        self.unfinished: Result | None = None
        self._printed: Result | None = None
        self._json = getattr(options, "json", False)
        self._publisher = options.publisher
        self._command, self._page, self._bar = command, page, bar
        self._columns = columns() if command == "verify" else None

    def __call__(self, event: Progress) -> None:
        """Show an event."""
        if event.warning:
            colored = getattr(event.warning, "colored", event.warning)
            text = colored if color(sys.stderr) else event.warning
            self._bar.write(text.removesuffix("\n") + "\n", sys.stderr)
            if _share_a_file():  # the report starts again, so that the note is not inside it
                self._printed = None
        elif event.result is None:
            self._bar(event.done, event.total, event.message, event.protocol)
            if event.provisional is not None:
                self._bar.preview(event.provisional)
        elif event.result.command == self._command:
            self._show(event.result)
        elif self._publisher.wanted:  # the proof of what is built, which may claim nothing
            self._publisher.add(one for one in outcomes_of(event.result) if one.rule != "claims")

    def _show(self, result: Result) -> None:
        if not self._json:
            before = "" if self._printed is None else self._text(self._printed)
            whole = self._text(result)
            printed = _shared_lines(before, whole)
            gap = self._command == "verify" and self.results and self.unfinished is None
            text = ("\n" if gap else "") + whole[printed:]
            self._bar.write(with_colours(text) if color(sys.stdout) else text)
        self._printed = result if result.status == UNFINISHED else None
        if result.status == UNFINISHED:
            self.unfinished = result
            self._on_page(self._page.show, result)
        else:
            self.unfinished = None
            self.results.append(result)
            self.publish(result)
            self._on_page(self._page.end, result)

    def _on_page(self, add: Callable[[Callable[[], Part]], None], result: Result) -> None:
        with failed_searches() as failed, heuristic("the HTML report"):
            add(partial(part_of, result))
        for note in () if result.status == UNFINISHED else failed.values():
            self._page.unfinished = f"A result is missing: {note}"
            self._bar.write(f"note: {note}\n", sys.stderr)

    def _text(self, result: Result) -> str:
        """Return a result's text. If that cannot be made, its data still has all verdicts."""
        with failed_searches() as failed, heuristic("the text of the report"):
            return self._folded(result)
        if result.status == UNFINISHED:
            return ""
        notes = "".join(f"note: {note}\n" for note in failed.values())
        return f"{json.dumps(result.data, indent=2)}\n{notes}{result.status}: {result.protocol}\n"

    def _folded(self, result: Result) -> str:
        """Return a result's text, with lines broken between words before the screen breaks them."""
        if self._columns is None:
            return result.text
        text = text_of(result, self._columns)
        if sys.stdout.isatty() or result.status == UNFINISHED:
            return folded(text, self._columns)
        # Scripts read the verdict from the last line, so in a pipe that stays one line.
        report, gap, verdict = text.removesuffix("\n").rpartition("\n")
        return f"{folded(report, self._columns)}{gap}{verdict}\n"

    def publish(self, result: Result | None) -> None:
        """Add a result to the reports for CI."""
        if result is not None and self._publisher.wanted:
            self._publisher.add(outcomes_of(result))

    @property
    def exit_code(self) -> int:
        """The exit code of the worst result."""
        statuses = {result.status for result in self.results}
        worst = next(code for status, code in EXIT_CODES.items() if status in statuses)
        return worst or max(result.exit_code for result in self.results)


def _share_a_file() -> bool:
    """Whether both streams go to one file or pipe, as with `2>&1`."""
    with suppress(OSError):  # a stream in memory has no descriptor
        is_same = os.path.sameopenfile(sys.stdout.fileno(), sys.stderr.fileno())
        return is_same and not sys.stdout.isatty()
    return False


def _shared_lines(before: str, text: str) -> int:
    """Return the length of the first lines of a text that were printed `before`: normally all.

    A line counts as printed even if a later, longer name has since widened its column.
    """
    pairs = zip(before.splitlines(True), text.splitlines(True), strict=False)
    shared = takewhile(lambda pair: pair[0].split() == pair[1].split(), pairs)
    return sum(len(line) for _, line in shared)


@contextmanager
def output(options: Namespace, command: str) -> Iterator[Output]:
    """Yield the callback for a command. What it has received is reported however the body ends."""
    as_json = getattr(options, "json", False)
    with (
        page_file(getattr(options, "report", None), command) as page,
        progress(command, enabled=not as_json) as bar,
    ):
        shown, failure = Output(options, command, page, bar), None
        try:
            yield shown
        except BaseException as error:
            failure = error
            if isinstance(error, KeyboardInterrupt):
                shown.publish(shown.unfinished)
            raise
        finally:
            if as_json:
                print_json(options, command, [result.data for result in shown.results], failure)


def print_json(
    options: Namespace, command: str, documents: list[Any], failure: BaseException | None = None
) -> None:
    """Print the documents of a command. If it has none for a spec with errors, print one on these.

    The list of `verify` is printed only if it is complete, or ends with the error.
    """
    if isinstance(failure, SpecError | OutOfTime) and (command == "verify" or not documents):
        given = vars(options)
        first = given["files"][0] if "files" in given else given.get("file") or given["module"]
        documents = [*documents, encode(error(failure, first))]
    elif not documents or (failure is not None and command == "verify"):
        return
    several = command in ("verify", "build", "validate")
    print(json.dumps(documents if several else documents[0], indent=2), flush=True)
