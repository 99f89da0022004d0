"""The report of `build` as text."""

from collections.abc import Iterator
from typing import Final

from accordant.document.modules import Build
from accordant.report.text import independent_checks, validation
from accordant.report.text.instances import listed, not_checked

_NAMED: Final = 3
_COMPARED: Final = {
    "stale": "out of date: differs from the output of `accordant build`",
    "unknown": "unknown: the code is up to date, but the time limit was reached before the "
    "header's statement on validation was checked; raise it with --timeout",
}


def build_lines(document: Build) -> Iterator[str]:
    """Yield the report on one module."""
    module, spec, validated = document.module, document.file, document.validation
    if document.status == "not written":
        yield f"{module}: not written, since the build does not pass"
        if document.out_of_time:
            yield from _check_lines(document)
    elif document.status == "written":
        limit = ", not proved" if validated is None else not_checked(document.on_demand)
        yield f"{module}: written{limit}"
        if document.left_open:
            yield f"  {left_open(document.left_open)}"
        if document.model_checked:
            yield f"  not proved, only model checked: {listed(document.model_checked)}"
        yield from (f"  note: {one.message}" for one in document.on_demand)
        yield from (f"  {line}" for line in document.upgrades)
        yield from (f"  note: {limit}" for limit in document.limits)
        yield from _check_lines(document)
        if document.anonymous:
            roles = ", ".join(document.anonymous)
            yield f"  roles that start without a name or a data directory: {roles}"
        yield from (f"{spec}:{note.line}: note: {note.message}" for note in document.notes)
        for one in document.renamed:
            what = f"the {one.kind} `{one.name}` is called `{one.python}`"
            yield f"{spec}: note: {what} in the module"
    elif document.status != "current":
        yield comparison(document)
    elif document.left_open:
        yield f"{module}: up to date; {left_open(document.left_open)}"
    yield from (f"{module}: unknown: {message}" for message in undecided(document).values())
    if found := unconfirmed(document):
        yield f"{module}: warning: {found}"


def _check_lines(document: Build) -> Iterator[str]:
    if document.check is not None:
        yield from (f"  {line}" for line in independent_checks.lines(document.check))
    if document.validation is not None and document.validation.checks:
        yield from validation.build_lines(document.validation, document.module)


def unconfirmed(document: Build) -> str:
    """Return what the checks have left undecided in a module that passes; empty if nothing."""
    if document.status not in ("written", "current") or document.validation is None:
        return ""
    obligations = document.check.checker.undecided if document.check else ()
    found = {
        "not rechecked": [independent_checks.title(entry) for entry in obligations],
        "not validated": [p.title for p in document.validation.checks if p.status != "validated"],
    }
    return "; ".join(
        f"{what}: {', '.join(names[:_NAMED])}"
        + (f" and {len(names) - _NAMED} more" if names[_NAMED:] else "")
        for what, names in found.items()
        if names
    )


def left_open(names: list[str]) -> str:
    """Return what is said of the claims that `--leave-open` has let pass."""
    return f"left open, neither proved nor refuted: {listed(names)}"


def comparison(document: Build) -> str:
    """Return why `build --dry-run` does not pass."""
    return f"{document.module}: {_COMPARED[document.status]}"


def undecided(document: Build) -> dict[str, str]:
    """Return a message for each open claim, and for checks that the time limit has stopped."""
    commands = zip(document.open, document.next, strict=True)
    found = {name: f"{name} is undecided; run `{run}` for the reason" for name, run in commands}
    for name in document.open_liveness:
        found[name] += f", or build with --leave-open {name}"
    if document.out_of_time and document.status == "not written":
        is_rechecked = document.check and document.validation and document.validation.out_of_time
        what = "the code was validated" if is_rechecked else "the proof was rechecked"
        found["time limit"] = f"the time limit was reached before {what}; raise it with --timeout"
    return found
