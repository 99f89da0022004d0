"""An outcome: the verdict on one claim, or one error in the input, as other tools see it.

Every format is written from these alone, so all say the same. Text is for people; it may hold
anything that a spec can, and each format sees to it that it stays text.
"""

import re
from dataclasses import dataclass
from typing import Literal

from accordant.document.common import Located, Place

type Result = Literal[
    "passed",
    "failed",
    "unknown",
    "input error",
    "warning",
    "note",
    "skipped",
    "unchecked",
    "assumed",
]
"""`failed`: a claim is not so. `unknown`: no answer, which is never a pass. `input error`: there
are no verdicts. `warning` and `note`: to be read, and nothing fails by them.
`skipped`: it was not looked at, since something else has ended the command. `unchecked`: a claim
that the command leaves out, which is both a skipped test and a note. `assumed`: an assumption of
the verdicts, which is recorded with the run, but is neither a test nor an alert."""

FAILING = frozenset[Result]({"failed", "unknown", "input error"})
"""Those with which no command passes."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """One finding.

    `suite` is the file that it is about, as it was given. `rule` is the kind of thing that was
    judged (`safety`, `scenario`, or the code of a diagnostic), `name` which one. `message` is one
    sentence; `details` are the rest, of any number of lines, an execution with its diagram for
    example.
    `steps` are those of the execution alone. `related` are further places.
    """

    suite: str
    rule: str
    name: str
    result: Result
    message: str
    place: Place | None = None
    details: str = ""
    steps: tuple[Located, ...] = ()
    related: tuple[Located, ...] = ()
    seconds: float = 0.0


_UNSPEAKABLE = re.compile("[^\t\n\r\x20-\x7e\xa0-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")


def clean(text: str) -> str:
    """Return text with a mark in place of each character that no format may hold."""
    return _UNSPEAKABLE.sub("\N{REPLACEMENT CHARACTER}", text)
