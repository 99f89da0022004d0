"""Translation validation as text: the reports of `validate` and `build`, and a module's header."""

import re
import textwrap
from collections.abc import Iterator, Sequence
from typing import Final

from accordant.document.modules import Difference, Part, Validated, Validation
from accordant.report.text.plurals import plural

TRUSTED: Final = (
    "the spec's translation to the model",
    "the validator's semantics of Python",
    "CPython",
    "Z3",
    "the driver",
    "the module's library routines, tables and cluster checks",
)
"""What every validated module still relies on."""

UNPROVED: Final = "Validated: NO (built with --unproved)."
"""The statement in the header of a module that was not validated."""

_WIDTH: Final = 100
_LATE: Final = "the time limit was reached; raise it with --timeout"


def trusted(checks: Sequence[Part]) -> list[str]:
    """Return what a module with these parts relies on. A service may have the part `indexes`."""
    has_indexes = any(check.name == "indexes" for check in checks)
    return [*TRUSTED, "the runtime's indexes"] if has_indexes else [*TRUSTED]


def statement(checks: Sequence[Part]) -> str:
    """Return the lines of a module's header."""
    rest = _open(checks)
    if rest and len(rest) == len(checks):
        result = "NO (no part was decided)."
    elif rest:
        result = f"in part. Not validated: {', '.join(f'{c.title} ({c.status})' for c in rest)}."
    else:
        result = "yes. Z3 has shown that every step of this code is a step of the spec's model."
    lines = (f"Validated: {result}", _trusted("Trusted: these checks rely on", checks))
    return "\n".join(map(_fill, lines))


def without_statement(module: str) -> str:
    """Return the text of a module without its `statement`, which ends its docstring."""
    return re.sub(r'(?m)^Validated: [^"]*(?="""(  # noqa: E501)?$)', "", module, count=1)


def validation_lines(document: Validation) -> Iterator[str]:
    """Yield the report of `validate` on one module."""
    checks, path = document.checks, document.file
    yield f"{path}: {document.status} ({_count(checks)})"
    yield from (line for check in _open(checks) for line in _entry(check, path))
    if document.out_of_time:
        yield f"  note: {_LATE}"
    if document.status != "differs" and len(_open(checks)) < len(checks):
        yield _fill(_trusted("trusted:", checks), "  ")


def build_lines(validated: Validated, path: str) -> Iterator[str]:
    """Yield the lines that `build` prints under a module."""
    checks = validated.checks
    yield f"  {'not validated' if _open(checks) else 'validated'} ({_count(checks)})"
    yield from (line for check in _open(checks) for line in _entry(check, path))
    yield _fill(_trusted("trusted:", checks), "  ")


def miscompiled(checks: Sequence[Part], path: str) -> str:
    """Return why `build` does not write a module."""
    lines = [f"compiler bug: the code for {path} differs from the model, so it is not written"]
    lines += (line for check in checks if check.status == "differs" for line in _entry(check, path))
    return "\n".join(lines)


def headline(check: Part) -> str:
    """Return the verdict on one part, in one line."""
    return f"{check.title}: {check.status}{': ' if check.reason else ''}{check.reason}"


def difference_lines(difference: Difference | None) -> Iterator[str]:
    """Yield the input of a difference and both results."""
    if difference is None:
        return
    for label, lines in (
        ("setting", [f"{name} = {value}" for name, value in difference.setting.items()]),
        ("state", [f"{name} = {value}" for name, value in difference.state.items()]),
        ("event", [difference.event] if difference.event else []),
        ("code", difference.code),
        ("model", difference.model),
    ):
        for index, line in enumerate(lines):
            yield f"{'' if index else label + ':':<9}{line}"


def _entry(check: Part, path: str) -> Iterator[str]:
    yield f"  {path}{'' if check.line is None else f':{check.line}'}: {headline(check)}"
    yield from (f"    {line}" for line in difference_lines(check.difference))


def _open(checks: Sequence[Part]) -> list[Part]:
    return [check for check in checks if check.status != "validated"]


def _count(checks: Sequence[Part]) -> str:
    rest = len(_open(checks))
    total = plural(len(checks), "part")
    return f"{len(checks) - rest} of {total} validated" if rest else total


def _trusted(label: str, checks: Sequence[Part]) -> str:
    return f"{label} {'; '.join(trusted(checks))}."


def _fill(text: str, indent: str = "") -> str:
    return textwrap.fill(
        text,
        _WIDTH,
        initial_indent=indent,
        subsequent_indent=indent * 2,
        break_long_words=False,
        break_on_hyphens=False,
    )
