"""The documents of `build` and `validate`."""

from typing import Literal

from accordant.document.common import Document, Finding, Record
from accordant.document.proofs import Checks


class Difference(Record, frozen=True):
    """An input on which the `code` does not take the step of the `model`."""

    setting: dict[str, str]
    state: dict[str, str]
    event: str
    code: list[str]
    model: list[str]


class Part(Record, frozen=True):
    """The validator's verdict on one part of a module. `line` is a line of the module."""

    role: str
    name: str
    status: Literal["validated", "undecided", "unsupported", "differs"]
    reason: str
    line: int | None
    difference: Difference | None

    @property
    def title(self) -> str:
        """The part's name with its role."""
        return f"{self.role}.{self.name}" if self.role else self.name


class Validated(Record, frozen=True):
    """The verdicts on a module. `trusted` lists what they assume is correct, such as CPython."""

    status: Literal["validated", "differs", "unknown"]
    out_of_time: bool
    checks: list[Part]
    trusted: list[str]


class Validation(Document, frozen=True, kw_only=True, tag="validate"):
    """The result of `validate` on one module."""

    spec: str
    out_of_time: bool
    checks: list[Part]
    trusted: list[str]


class Growth(Record, frozen=True):
    """A note on a variable that only grows, or that an operation of a service scans."""

    kind: Literal["growth", "scan"]
    role: str
    variable: str
    line: int
    message: str


class Renamed(Record, frozen=True):
    """A name of the spec that had to change in the module. `python` is the new name."""

    kind: str
    name: str
    python: str


class Build(Document, frozen=True, kw_only=True, tag="build"):
    """The result of `build` on one spec.

    - `validation` is null if the module is not proved.
    - `open` lists the undecided claims, and `next` has a command to run for each.
      `open_liveness` lists those of them that `--leave-open` could name.
    - `left_open` lists the undecided claims that `--leave-open` has named. They are not in `open`.
    - `upgrades` lists the upgrades that the module records, and `limits` has caveats about them.
    - `on_demand` lists the claims that were skipped because they are marked `on demand`.
    - `model_checked` lists the claims that hold in small instances, but are not proved.
    - `anonymous` lists the roles whose nodes need no name and no data directory.
    - `out_of_time` is true if the time limit stopped the proof checker, the interpreter or the
      validator.
    """

    module: str
    upgrades: list[str]
    limits: list[str]
    notes: list[Growth]
    open: list[str]
    next: list[str]
    validation: Validated | None
    check: Checks | None
    renamed: list[Renamed]
    on_demand: list[Finding] = []
    anonymous: list[str] = []
    out_of_time: bool = False
    model_checked: list[str] = []
    open_liveness: list[str] = []
    left_open: list[str] = []
