"""One place in a spec whose spelling hinders inference."""

from dataclasses import dataclass

from accordant.diagnostics import Span


@dataclass(frozen=True, slots=True)
class Spelling:
    """The `advice` continues "In line 7, ". Places with the same advice are reported together."""

    span: Span
    advice: str

    @property
    def message(self) -> str:
        """The advice as a note, which says what it is good for."""
        return f"for the proof: {self.advice}"
