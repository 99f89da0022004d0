"""The report of `check-trace` on another program's log, as text."""

from collections.abc import Iterable, Iterator, Mapping

from accordant.document.runs import LogCheck
from accordant.report.text.plurals import plural


def log_lines(verdict: LogCheck) -> Iterator[str]:
    """Yield the report."""
    line, count = verdict.place, plural(verdict.total, "logged event")
    name = verdict.protocol
    if line is None:
        start = "unknown: not all of the log was checked; " if verdict.bounds else ""
        yield f"{name}: {start}an execution of the spec explains {count} ({verdict.seconds:.1f} s)"
        yield from _rows("because", verdict.bounds)
        steps = ", ".join(f"{event} ({n:,})" for event, n in verdict.inferred.items())
        yield from _rows("inferred", [steps] if steps else [])
    else:
        source = f"{line.file}:{line.line}"
        if verdict.status == "deviates":
            scope = "with the listed nodes"
            yield f"{name}: no execution of the spec explains {source} {scope}"
        else:
            yield f"{name}: unknown: found no execution that explains {source}"
        yield from _rows("line", [line.text.strip()])
        yield from _rows("event", [f"{line.node}: {line.event}"])
        yield from _rows("because", verdict.bounds or [verdict.detail or ""])
        yield from _rows("guard", [f"{one.remark} ({one.place})" for one in verdict.guards or ()])
        yield from _rows("allowed", verdict.allowed)
        yield from _rows("before", _assignments(verdict.before))
        yield from _rows("state", _assignments(verdict.variables))
        yield from _rows(
            "handlers", [f"{one.remark} at {one.place}" for one in verdict.spec or ()][:4]
        )
        gap = "" if verdict.first else "; the search could not decide all lines before this one"
        yield from _rows("explained", [f"{verdict.steps:,} of {count}{gap}"])
    yield from _rows("lost", _some(verdict.lost))
    if verdict.mid_run:
        first = plural(verdict.mid_run, "event")
        scope = f"older messages arrive only in the first {first} of each node, and with a line"
        yield from _rows(
            "assumed", [f"the log begins in mid-run; {scope}", *_some(verdict.assumed)]
        )
    yield from _rows("nodes", [f"{role}: {', '.join(ids)}" for role, ids in verdict.nodes.items()])
    hidden = [f"{role}: {', '.join(events)}" for role, events in verdict.hidden.items() if events]
    fields = [f"fields: {', '.join(verdict.absent_fields)}"] if verdict.absent_fields else []
    yield from _rows("hidden", hidden + fields)
    yield from _rows("unchecked", verdict.unchecked)
    yield from _rows("skipped", [plural(verdict.skipped, "other line")] if verdict.skipped else [])
    yield from _rows("files", verdict.files if len(verdict.files) > 1 else [])
    yield from left_out_rows(verdict.left_out)
    yield from _rows("warning", verdict.warnings)
    yield from _rows("advice", verdict.advice)


def left_out_rows(left_out: Mapping[str, str]) -> Iterator[str]:
    """Yield a line for each file that was not read."""
    return _rows("left out", [f"{file}: {why}" for file, why in left_out.items()])


def _some(texts: list[str] | None, most: int = 12) -> list[str]:
    texts = texts or []
    return texts if len(texts) <= most else [*texts[:most], f"and {len(texts) - most:,} more"]


def _assignments(variables: Mapping[str, str] | None) -> list[str]:
    """Return the variables on one line if they fit, or else on one line each."""
    texts = [f"{name} = {value}" for name, value in (variables or {}).items()]
    together = ", ".join(texts)
    return [together] if 0 < len(together) <= 100 else texts


def _rows(label: str, texts: Iterable[str] | None) -> Iterator[str]:
    for index, text in enumerate(texts or ()):
        short = text if len(text) <= 400 else f"{text[:399]}…"
        printable = "".join(c if c.isprintable() else ascii(c)[1:-1] for c in short)
        yield f"  {'' if index else label:<10}{printable}"
