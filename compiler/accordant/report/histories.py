"""The document of `check-history` as text, as an outcome for CI, and as a part of a page."""

from collections.abc import Iterator
from typing import Final

from accordant_common.text_files import printable

from accordant.document.common import Place
from accordant.document.histories import HistoryCheck, Window
from accordant.report.ci.outcome import Outcome, Result, clean
from accordant.report.html.document import Part, Picture, Tone
from accordant.report.text.plurals import plural

_SHOWN: Final = 40
_REASONS: Final = {
    "empty": "no operation has a result, so nothing was checked",
    "vacuous": "every result is that of the initial state, so a service that ignores all updates "
    "would pass too",
    "search": "the search reached its limit; raise --search, or record fewer concurrent operations",
    "cut": "only the last line is unexplained, and its value may be cut off; end it with a line "
    "break if it is complete, or remove it",
    "time": "the time limit was reached; raise --timeout",
}


def history_lines(run: HistoryCheck) -> Iterator[str]:
    """Yield the report."""
    yield from map(printable, _report_lines(run))


def _report_lines(run: HistoryCheck) -> Iterator[str]:
    keys = f" on {plural(run.keys, 'key')}" if run.keys else ""
    is_read = run.operations or run.reason != "time"
    size = plural(run.operations, "operation") if is_read else "not read to its end"
    yield f"{run.file}: {size}{keys}, {run.seconds:.1f} s"
    yield f"  model          {run.protocol}"
    if is_read:
        yield f"  failed         {run.failed:,}, which had no effect"
        yield f"  indeterminate  {run.indeterminate:,}, which may have had one"
    yield _verdict(run)
    if run.window is not None:
        yield from _window_lines(run.window)
    if run.saved is not None:
        yield f"drawing: {run.saved}"


def _verdict(run: HistoryCheck) -> str:
    text = run.status if run.reason is None else f"unknown: {_REASONS[run.reason]}"
    if run.window is not None:
        key = "" if run.window.key is None else f" on the key {run.window.key}"
        text = f"not linearizable: no order explains these operations{key}"
    return printable("; ".join([text, *run.notes]))


def _window_lines(window: Window) -> Iterator[str]:
    more = " or …" * (len(window.states) > 4)
    yield f"  the state before them: {' or '.join(window.states[:4])}{more}"
    wrong = next((n for n, one in enumerate(window.operations) if one.unexplained), 0)
    first = max(min(wrong - _SHOWN // 2, len(window.operations) - _SHOWN), 0)
    rows = [("order", "lines", "client", "operation")]
    for one in window.operations[first : first + _SHOWN]:
        order = "none" if one.unexplained else str(one.order or "")
        lines = str(one.line) if one.end_line is None else f"{one.line}-{one.end_line}"
        rows.append((order, lines, printable(one.client), one.text))
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    for *cells, text in rows:
        yield "  " + "  ".join([*map(str.ljust, cells, widths), text])
    if any(one.text.endswith("?") for one in window.operations):
        yield "  `?`: the result is unknown, or makes no difference"
    if len(window.operations) > _SHOWN:
        yield f"  and {len(window.operations) - _SHOWN:,} more in the drawing"


def history_outcome(run: HistoryCheck) -> Outcome:
    """Return the verdict; a violation is at its first unexplained operation."""
    result: Result = "failed" if run.window else "unknown" if run.reason else "passed"
    about = run.file, "linearizable", "the history is linearizable", result, _verdict(run)
    if run.window is None:
        return Outcome(*about, seconds=run.seconds)
    wrong = (one.end_line or one.line for one in run.window.operations if one.unexplained)
    line, details = min(wrong, default=1), "\n".join(map(printable, _window_lines(run.window)))
    return Outcome(*about, Place(run.file, line, 1, line), details, seconds=run.seconds)


def history_part(run: HistoryCheck, tone: Tone) -> Part:
    """Return the report with the drawing."""
    pictures = () if run.window is None else (Picture("Client history", clean(run.window.drawing)),)
    logs = {"Report": "\n".join(history_lines(run))}
    return Part(run.file, tone, run.status, _verdict(run), pictures=pictures, logs=logs)
