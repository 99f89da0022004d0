"""The results of translation validation, as plain data."""

from dataclasses import dataclass
from typing import Final, Literal

type Status = Literal["validated", "undecided", "unsupported", "differs"]
"""`undecided`: neither proved nor refuted. `unsupported`: outside the subset of Python."""

INDEXES: Final = "indexes"
"""The name of the part that stands for the definitions of a service's indexes."""

_SEVERITY: Final[tuple[Status, ...]] = ("validated", "undecided", "unsupported", "differs")


@dataclass(frozen=True, slots=True)
class Difference:
    """An input on which the code was run and did not take the model's step.

    Values are written in Python syntax.
    """

    setting: tuple[tuple[str, str], ...]
    """The node's id, its cluster and its constants, as pairs of a name and a value."""
    state: tuple[tuple[str, str], ...]
    """The node's variables before the step, in the same form."""
    event: str
    code: tuple[str, ...]
    """What the code did, as lines of text."""
    model: tuple[str, ...]
    """What the model does, as lines of text."""


@dataclass(frozen=True, slots=True)
class Check:
    """The verdict on one part of a module.

    `name` is usually that of a handler, such as `on_prepare`. The other parts are `initial state`,
    `recovery`, `indexes` and `dispatch`, which covers the events that no handler takes. `role` is
    empty for the module as a whole. `line` is a line of the module. `difference` is set only if the
    status is `differs`.
    """

    role: str
    name: str
    status: Status
    reason: str = ""
    line: int | None = None
    difference: Difference | None = None

    @property
    def title(self) -> str:
        """The part's name with its role."""
        return f"{self.role}.{self.name}" if self.role else self.name


@dataclass(frozen=True, slots=True)
class Validation:
    """The verdicts on all parts of a module."""

    checks: tuple[Check, ...]

    @property
    def status(self) -> Status:
        """The worst verdict."""
        return max((c.status for c in self.checks), key=_SEVERITY.index, default="validated")
