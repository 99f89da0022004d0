"""The verdicts on the versions and the modes of an upgrade."""

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from typing import Literal

from accordant.describe.counterexamples.upgrade import claim_title, unproved_obligation
from accordant.describe.proofs.infer import unfinished_notes
from accordant.diagnostics import Diagnostic
from accordant.document.status import EXIT_CODES
from accordant.options.settings import MODES, Mode
from accordant.pipeline.proof.stages import Attempt, row_uses
from accordant.pipeline.upgrades.plan import Plan
from accordant.verdict import Reachable, Report, Status

UpgradeStatus = Literal["safe to roll", "safe after a full stop"]


@dataclass
class Checked:
    """The verdicts on an upgrade. A mode is in `attempts`, or in `reasons` why it has none.

    `unsafe` is an earlier version with a counterexample that the new version also forbids.
    `history` has, for each mode, notes on how it takes the earlier upgrades of a chain.
    """

    plan: Plan
    new: Report
    old: list[Report] = field(default_factory=list)
    attempts: dict[Mode, Attempt] = field(default_factory=dict)
    reasons: dict[Mode, tuple[str, str]] = field(default_factory=dict)
    unsafe: tuple[int, Reachable] | None = None
    warnings: dict[Diagnostic, None] = field(default_factory=dict)
    history: dict[Mode, list[str]] = field(default_factory=dict)
    seconds: float = 0.0

    def verdict(self, mode: Mode) -> tuple[str, str]:
        """Return the status of one mode, and the reason for it."""
        if self.unsafe is not None:
            return "refuted", f"{self.plan.old[self.unsafe[0]].source.path} is unsafe by itself"
        if (found := self.attempts.get(mode)) is not None:
            status = "proved" if found.proved else "refuted" if found.execution else "unknown"
            return status, _reason(found)
        if mode == "stop" and self.proves("rolling"):
            return "proved", "a special case of rolling"
        if mode == "rolling" and self.proves("rollback"):
            return "proved", "a special case of rolling back"
        return self.reasons.get(mode, ("not checked", ""))

    def proves(self, mode: Mode) -> bool:
        """Whether a mode is proved."""
        return self.verdict(mode)[0] == "proved"

    @property
    def all_warnings(self) -> tuple[Diagnostic, ...]:
        """The warnings about the new version and about the upgrade."""
        return tuple(dict.fromkeys((*self.plan.new.warnings, *self.warnings)))

    @property
    def is_settled(self) -> bool:
        """Whether each mode is decided, for versions that are all given as specs."""
        decided = bool(self.old) and all(self.verdict(mode)[0] != "unknown" for mode in MODES)
        return decided and not self.plan.has_modules

    @property
    def safe(self) -> bool:
        """Whether the mode that was asked for is proved, or else any."""
        return self.proves(self.plan.mode or "stop")

    @property
    def status(self) -> Status | UpgradeStatus:
        """The verdict on the whole."""
        if not self.old:
            return self.new.status
        if self.safe:
            word: UpgradeStatus = (
                "safe to roll" if self.proves("rolling") else "safe after a full stop"
            )
            return self.new.status if EXIT_CODES[self.new.status] else word
        needed = MODES[: MODES.index(self.plan.mode or "stop") + 1]
        return "refuted" if any(self.verdict(m)[0] == "refuted" for m in needed) else "unknown"


def _reason(found: Attempt) -> str:
    if (execution := found.execution) is None:
        return found.how
    if (span := row_uses(found.composed).get(execution.name)) is not None:
        place = f"{span.source.path}:{span.line}"
        return f"an old node meets a stored value that its version lacks ({place})"
    return f"{claim_title(found.composed.model, execution.name)} is violated"


def notes_on(found: Attempt) -> Iterator[str]:
    """Yield the lines on a failed proof."""
    if found.unproved:
        yield "With the invariants of both versions, these obligations are not proved:"
        yield from (f"  {unproved_obligation(found.composed.model, one)}" for one in found.unproved)
    if found.dropped:
        yield f"Not inductive, so not used: {', '.join(found.dropped)}."
    for composed, unfinished in found.unfinished:
        yield from unfinished_notes(composed, replace(unfinished, invariants=()))
    yield from found.notes
