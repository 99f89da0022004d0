"""What every function of the API returns, and what it passes to a progress callback."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar, Final

from accordant.version import VERSION

if TYPE_CHECKING:
    from accordant.diagnostics import Diagnostic
    from accordant.report.ci.outcome import Outcome
    from accordant.report.html.document import Part

UNFINISHED: Final = "unfinished"
"""The status of a result that a progress callback gets while the work continues."""

EXIT_CODES: Final[Mapping[str, int]] = {
    **dict.fromkeys(("refuted", "vacuous", "unreachable handler", "not inductive"), 1),
    **dict.fromkeys(("violation", "deviates", "differs", "stale", "rejected"), 1),
    **dict.fromkeys(("unknown", "undecided", UNFINISHED), 3),
    **dict.fromkeys(("nothing claimed", "nothing checked"), 4),
    **dict.fromkeys(("safe after a full stop", "safe to roll"), 0),
    **dict.fromkeys(("kept", "as expected", "proved", "holds", "confirmed"), 0),
    **dict.fromkeys(("no violation", "conforms", "validated", "written", "current"), 0),
}
"""The exit code of each status, the worst first."""


class Warnings(str):
    """Rendered warnings, with a variant for terminals."""

    colored: str

    def __new__(cls, plain: str = "", colored: str = "") -> Warnings:
        """Return `plain`, which remembers `colored`."""
        text = super().__new__(cls, plain)
        text.colored = colored or plain
        return text

    @classmethod
    def of(cls, diagnostics: Sequence[Diagnostic]) -> Warnings:
        """Render the warnings about a spec."""
        if not diagnostics:
            return cls()
        from accordant.diagnostics.render import render

        return cls(render(list(diagnostics), color=False), render(list(diagnostics), color=True))


@dataclass(frozen=True)
class Views:
    """How a result is reported. Each format is computed only when it is asked for."""

    text: Callable[[], str]
    data: Callable[[], Mapping[str, Any]]
    outcomes: Callable[[], Iterable[Outcome]]
    part: Callable[[], Part] | None = None


@dataclass(frozen=True, kw_only=True, repr=False, eq=False)
class Result:
    """The result of a call. It is true exactly if the command would exit with code 0."""

    command: ClassVar[str]

    protocol: str
    file: Path
    status: str
    warnings: str = ""
    _views: Views

    @property
    def exit_code(self) -> int:
        """The exit code of the same command on the command line."""
        return EXIT_CODES[self.status]

    @property
    def ok(self) -> bool:
        """Whether the check passed. `unknown` never does."""
        return self.exit_code == 0

    @cached_property
    def text(self) -> str:
        """The report that the command prints."""
        return self._views.text()

    @cached_property
    def data(self) -> Mapping[str, Any]:
        """What the command prints with `--json`."""
        return self._views.data()

    def html(self) -> str:
        """Return the report as a self-contained HTML page."""
        from accordant.report.html.document import Document
        from accordant.report.html.write import html

        return html(Document(self.command, VERSION, (part_of(self),), ""))

    def junit(self) -> str:
        """Return the verdicts as JUnit XML."""
        return self._document("junit")

    def sarif(self) -> str:
        """Return the failures as SARIF 2.1.0, with paths relative to the current directory."""
        return self._document("sarif")

    def _document(self, format: str) -> str:
        from accordant.report.ci.documents import document

        return document(format, outcomes_of(self), self.exit_code, str(self.file), Path.cwd())

    def __bool__(self) -> bool:
        return self.ok

    def __str__(self) -> str:
        return self.text

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.protocol}: {self.status}>"

    def _repr_html_(self) -> str:
        """Return the HTML report for a notebook, in a frame that isolates its style and script."""
        from html import escape

        style = "width:100%;height:40em;border:0;resize:vertical"
        page = escape(self.html())
        return f'<iframe sandbox="allow-scripts" style="{style}" srcdoc="{page}"></iframe>'


def part_of(result: Result) -> Part:
    """Return a result's section of an HTML report, which may hold several."""
    from accordant.report.html.document import Part, Tone

    if result._views.part is not None:
        return result._views.part()
    tone: Tone = "good" if result.ok else "bad" if result.exit_code == 1 else "open"
    summary = result.text.partition("\n")[0].removeprefix("# ")
    return Part(result.protocol, tone, result.status, summary, logs={"Report": result.text})


def outcomes_of(result: Result) -> list[Outcome]:
    """Return a result's entries of a JUnit or SARIF report, which may hold several results."""
    return list(result._views.outcomes())


def joined(lines: Iterable[str]) -> str:
    """Return lines as one text."""
    return "".join(f"{line}\n" for line in lines)


@dataclass(frozen=True)
class Progress:
    """An event of a running call.

    It has a `warning`, or a `result` (so far, or final), or else says what is being done: `done` of
    `total` units of the present phase, which `message` names.
    """

    protocol: str
    message: str = ""
    done: int = 0
    total: int | None = None
    result: Result | None = field(default=None, kw_only=True)
    warning: str = field(default="", kw_only=True)
