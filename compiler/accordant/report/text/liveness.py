"""An undecided liveness claim as text: where progress is not shown, and what to try."""

from collections.abc import Iterator
from typing import Final

from accordant.document.proofs import LivenessProof, UnshownProgress
from accordant.report.text.layout import WIDTH, wrapped

_WIDTH: Final = WIDTH - 6
"""What the margin of a claim's remarks leaves."""


_WITH_A_STATE: Final = (
    "If this state cannot occur, exclude it with an earlier `inductive` or `always` step. If it "
    "can, add a `never` for the event that is due next, or a `shrinks` for what is used up."
)
_WITHOUT_A_STATE: Final = (
    "Smaller steps help: state what this one takes for granted, in `always` lines above it, and "
    "name its witness with `choose`. If some code does break it, but only finitely often, add a "
    "`shrinks` for what that code uses up. With `--quick` the solver gives up early, so first run "
    "without that."
)
_IF_LATE: Final = (
    "Run it again, since what is proved is cached; `--quick` names a hard step sooner. If it stops "
    "at the same step, split that with `always` lines above it, or raise `--timeout`."
)
_WITHOUT_A_PROOF: Final = (
    "To prove it, append a `proof:` that begins with a `never` for the last event before the goal. "
    "`accordant guide proving-liveness` has recipes, and `accordant infer` finds simple proofs."
)


def repair_lines(proof: LivenessProof) -> list[str]:
    """Return what to try if a step of a written proof fails, unless the failure says it already."""
    if (proof.place is None and not proof.is_late) or ". " in (proof.failure or ""):
        return []
    advice = _WITH_A_STATE if proof.counterexample else _WITHOUT_A_STATE
    return wrapped(_IF_LATE if proof.is_late else advice, _WIDTH, "- ", "  ")


def unshown_lines(name: str, unshown: UnshownProgress) -> Iterator[str]:
    """Yield the remarks on a claim for which no proof was found."""
    if unshown.state:
        yield "Progress is not shown in this state, which may be unreachable:"
        yield from (f"    {formula}" for formula in unshown.state)
    yield from wrapped(unshown.reason, _WIDTH)
    for step in (unshown.step or "").splitlines():
        yield from wrapped(step, _WIDTH, " " * 4, " " * 8)
    for suggestion in unshown.advice:
        yield from wrapped(suggestion.text, _WIDTH, "- ", "  ")
        yield from (f"      {line}" for line in suggestion.lines)
    yield _leaving_open(name)


def unproved_lines(name: str) -> list[str]:
    """Return what to try for an undecided claim that has neither a proof nor an outline."""
    return [*wrapped(_WITHOUT_A_PROOF, _WIDTH, "- ", "  "), _leaving_open(name)]


def _leaving_open(name: str) -> str:
    return f"- To build without a proof, give `accordant build` the option `--leave-open {name}`."
