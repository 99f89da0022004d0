"""Where the usual argument shows no progress, and what to try there."""

import re
from collections.abc import Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from accordant.describe.common import command
from accordant.describe.proofs.liveness_proof import name_of
from accordant.document.proofs import Suggestion, UnshownProgress
from accordant.inference.printing import folded
from accordant.model.system import Model
from accordant.verdict import Cause, EventualityResult, Gap, OutlineStep, Unknown

_IF_IT_GROWS: Final = (
    "If that code can do so for ever, the claim may be false: limit it in the spec. If not, write "
    "a `shrinks` for whatever runs out there, above this step of the outline."
)
_IF_IT_IS_IDLE: Final = (
    "If no code leads out of this state, the claim is false. If some does, write a `shrinks` for "
    "what that code uses up, above this step of the outline."
)


def unshown_progress(model: Model, path: str, result: EventualityResult) -> UnshownProgress:
    """Return the summary of a claim's outline. The first advice is the next line to write."""
    if result.gap is None:
        found = UnshownProgress([], "The search for a proof has reached its limit.", [])
    else:
        found = _of_gap(model, result.eventuality.name, result.gap, result.outline)
    save = command("verify", path, "--save-outlines", ".")
    finish = Suggestion("To write the proof yourself, start from its outline:", [save])
    if isinstance(result.verdict, Unknown) and result.verdict.cause is Cause.NOT_TRIED:
        check = command("verify", path, "--quick", "--only", result.eventuality.name)
        text = "Append the saved outline to the claim, and repair its first failing step with:"
        finish = Suggestion(text, [check])
    return replace(found, advice=[*found.advice, finish])


def _of_gap(model: Model, name: str, gap: Gap, outline: Sequence[OutlineStep]) -> UnshownProgress:
    state = [*gap.state]
    if gap.dropped is not None:
        reason = f"It arises in {name_of(model, gap.dropped)}, unless the goal holds by then."
        return UnshownProgress(state, reason, [*_outlines(gap)])
    failing = next((step for step in outline if not step.holds), None)
    is_event = failing is None or failing.text.startswith("never")
    if is_event and gap.invariant:
        needs = " and ".join(f"`{text}`" for text in gap.unmet)
        reason = f"A `first` may pass over this item, since it needs {needs}."
        text = "Add this invariant. If it is refuted, the execution shows what the code overlooks:"
        lines = [f"invariant {name}_is_served:", *folded(f"    {gap.invariant}").splitlines()]
        return UnshownProgress(state, reason, [Suggestion(text, lines)])
    if failing is None:
        advice = Suggestion("If this state cannot occur, exclude it with an `invariant`.")
        return UnshownProgress(state, "No call or timer is shown to be due in it.", [advice])
    code = name_of(model, failing.broken_by) if failing.broken_by else "some code"
    reason = f"This step of the proof fails, since {code} may add to it:"
    if is_event:
        reason = f"This step of the proof fails, since {code} may bring no progress:"
    advice = Suggestion(_IF_IT_IS_IDLE if is_event else _IF_IT_GROWS)
    return UnshownProgress(state, reason, [advice], _with_choices(failing, outline))


def _with_choices(step: OutlineStep, outline: Sequence[OutlineStep]) -> str:
    """Return the text of a step, below the `choose` lines that define its names."""
    text = step.text
    for earlier in reversed(outline[: outline.index(step)]):
        chosen = re.match(r"choose (.*?) where ", earlier.text)
        names = re.findall(r"(\w+)[,:]", chosen[1]) if chosen else []
        if not {*names}.isdisjoint(re.findall(r"(?<![.\w])\w+", text)):
            text = f"{earlier.text}\n{text}"
    return text


def _outlines(gap: Gap) -> Iterator[Suggestion]:
    for line, outline in gap.outlines:
        yield Suggestion(f"If it does, write this before the `await` in line {line}:", [outline])
    if not gap.outlines:
        yield Suggestion("If it does, state that in an `invariant` before the `await`.")
