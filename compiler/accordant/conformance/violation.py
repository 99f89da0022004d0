"""What a check of a run has found, as data."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal


@dataclass(frozen=True, slots=True)
class Violation:
    """Something that must not be.

    `property`: the property called `name` fails in the state after the step; `assertion`: the
    assertion called `name` fails in the step; `mismatch`: the code's step is not one of the
    model's, `name` is the handler's or the variable's; `nondeterminism`: two runs of one seed
    differ. `step` counts the steps of the run from 1, crashes and restarts among them; it is
    0 for the initial state. `detail` is for a person.
    """

    kind: Literal["property", "mismatch", "assertion", "nondeterminism"]
    name: str
    step: int
    detail: str

    def __str__(self) -> str:
        return f"{self.kind} `{self.name}`, step {self.step}: {self.detail}"
