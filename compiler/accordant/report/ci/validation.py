"""The documents of `validate` and `build` as outcomes."""

from collections.abc import Iterator

from accordant.document.common import Place
from accordant.document.modules import Build, Part
from accordant.report.ci.independent_checks import of_check
from accordant.report.ci.outcome import Outcome, Result
from accordant.report.text.build import comparison, left_open, undecided
from accordant.report.text.validation import difference_lines, headline


def of_parts(parts: list[Part], path: str, open_: Result = "unknown") -> Iterator[Outcome]:
    """Yield an outcome for each part of the module at `path`; an undecided one is `open_`."""
    results: dict[str, Result] = {"validated": "passed", "differs": "failed"}
    for part in parts:
        result, details = results.get(part.status, open_), difference_lines(part.difference)
        place = None if part.line is None else Place(path, part.line, 1, part.line, 1)
        yield Outcome(
            path, "validation", part.title, result, headline(part), place, "\n".join(details)
        )


def of_build(document: Build) -> Iterator[Outcome]:
    """Yield the outcomes of `build`, which fails for an undecided check only if time ran out."""
    spec, module = document.file, document.module
    if document.validation is not None:
        yield from of_parts(document.validation.checks, module, "warning")
    if document.status == "current":
        yield Outcome(spec, "module", module, "passed", "up to date")
    elif document.status == "not written":
        yield Outcome(spec, "module", module, "unknown", "not written")
    elif document.status != "written":
        result: Result = "failed" if document.status == "stale" else "unknown"
        yield Outcome(spec, "module", module, result, comparison(document))
    elif document.check is not None:
        yield from of_check(document.check, spec, "warning")
    for name, message in undecided(document).items():
        yield Outcome(spec, "module", f"{module}: {name}", "unknown", message)
    for name in document.left_open:
        yield Outcome(spec, "module", f"{module}: {name}", "unchecked", left_open([name]))
