"""The failing step and the undecided obligations of each open claim, as `verify` words them."""

from collections.abc import Iterator
from dataclasses import dataclass

from accordant.document.proofs import Verification
from accordant.report.text.failure import CUT_SHORT, claim_name, fitted, step_parts
from accordant.report.text.layout import WIDTH
from accordant.report.text.obligations import question, violation
from accordant.report.text.undecided import undecided_lines

_HEIGHT = 200
"""An editor scrolls, so a step need not fit one screen."""

_MAY_BE_UNREACHABLE = "This state may be unreachable."
_SEARCHING = "Provisional: the search continues, and may find lemmas that exclude this step."


@dataclass(frozen=True, slots=True)
class OpenClaim:
    """A claim that is neither proved nor refuted. Unless it `fails` in a step, it is undecided."""

    name: str
    text: str
    fails: bool
    provisional: bool = False


def open_claims(document: Verification) -> Iterator[OpenClaim]:
    """Yield the claims that have a failing step or an undecided obligation."""
    failure = document.failure
    if failure is None and document.provisional is None:
        yield from _beside_a_bug(document)
        return
    provisional = failure is None or failure.provisional
    note = _SEARCHING if failure is None else CUT_SHORT if provisional else _MAY_BE_UNREACHABLE
    steps = {claim_name(step.claim): step for step in document.failing_steps}
    undecided = [] if failure is None else failure.undecided
    for name in dict.fromkeys((*steps, *(one.claim for one in undecided))):
        lines = [*undecided_lines([one for one in undecided if one.claim == name], WIDTH)]
        if (step := steps.get(name)) is not None:
            shown = fitted([*step_parts(document, step, WIDTH)], WIDTH, _HEIGHT)
            lines = [*shown, "", note, "", *lines]
        fails = step is not None
        yield OpenClaim(name, "\n".join(lines).rstrip() + "\n", fails, fails and provisional)


def _beside_a_bug(document: Verification) -> Iterator[OpenClaim]:
    """A report with a refuted claim has no summary of the open ones, only their obligations."""
    for claim in document.properties:
        if claim.status != "unknown":
            continue
        own = [one for one in document.obligations if one.name == claim.name]
        steps = (
            f"{violation(one)}. {_MAY_BE_UNREACHABLE}\n\n{one.counterexample.text}\n"
            for one in own
            if one.counterexample is not None
        )
        questions = [f"{question(one)} Not decided: {one.reason}\n" for one in own if one.reason]
        if step := next(steps, ""):
            yield OpenClaim(claim.name, step, fails=True)
        elif questions:
            yield OpenClaim(claim.name, "".join(questions), fails=False)
