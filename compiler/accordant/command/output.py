"""Where the results of a command go: the terminal, JSON, an HTML page, and reports for CI."""

from __future__ import annotations

import json
import sys
from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from accordant.api.result import EXIT_CODES, UNFINISHED, Progress, Result, outcomes_of, part_of
from accordant.command.console import Silent, color, progress
from accordant.report.html.file import PageFile, page_file


class Output:
    """The progress callback of a command: it prints and records results as they arrive."""

    def __init__(self, options: Namespace, command: str, page: PageFile, bar: Silent) -> None:
        self.results: list[Result] = []
        self.unfinished: Result | None = None
        self._json = getattr(options, "json", False)
        self._publisher = options.publisher
        self._command, self._page, self._bar = command, page, bar

    def __call__(self, event: Progress) -> None:
        """Show an event."""
        if event.warning:
            colored = getattr(event.warning, "colored", event.warning)
            self._bar.write(colored if color(sys.stderr) else event.warning, sys.stderr)
        elif event.result is None:
            self._bar(event.done, event.total, event.message, event.protocol)
        elif event.result.command == self._command:
            self._show(event.result)
        else:  # the proof of what is built
            self.publish(event.result)

    def _show(self, result: Result) -> None:
        if not self._json:
            printed = 0 if self.unfinished is None else len(self.unfinished.text)
            gap = self._command == "verify" and self.results and self.unfinished is None
            self._bar.write(("\n" if gap else "") + result.text[printed:])
        if result.status == UNFINISHED:
            self.unfinished = result
            self._page.show(partial(part_of, result))
        else:
            self.unfinished = None
            self.results.append(result)
            self.publish(result)
            self._page.end(partial(part_of, result))

    def publish(self, result: Result | None) -> None:
        """Add a result to the reports for CI."""
        if result is not None and self._publisher.wanted:
            self._publisher.add(outcomes_of(result))

    @property
    def exit_code(self) -> int:
        """The exit code of the worst result."""
        statuses = {result.status for result in self.results}
        return next(code for status, code in EXIT_CODES.items() if status in statuses)


@contextmanager
def output(options: Namespace, command: str) -> Iterator[Output]:
    """Yield the callback for a command. What it has received is reported however the body ends."""
    as_json = getattr(options, "json", False)
    with page_file(getattr(options, "report", None), command) as page:
        with progress(command, enabled=not as_json) as bar:
            shown = Output(options, command, page, bar)
            try:
                yield shown
            except KeyboardInterrupt:
                shown.publish(shown.unfinished)
                raise
            finally:
                if as_json and command != "verify" and shown.results:
                    data = [result.data for result in shown.results]
                    several = command in ("build", "validate")
                    bar.write(json.dumps(data if several else data[0], indent=2) + "\n")
        if as_json and command == "verify":
            print(json.dumps([result.data for result in shown.results], indent=2))
