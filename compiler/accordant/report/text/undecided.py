"""The obligations that are neither proved nor known to fail, in one sentence."""

from collections.abc import Sequence

from accordant.document.proofs import SOLVER_CAUSES, Undecided
from accordant.report.text.instances import a_few
from accordant.report.text.layout import wrapped
from accordant.report.text.plurals import plural


def undecided_lines(obligations: Sequence[Undecided], width: int) -> list[str]:
    """Return the sentence. It names an obligation at which the solver has given up, if any."""
    if not obligations:
        return []
    first = min(
        obligations, key=lambda one: (one.cause not in SOLVER_CAUSES, one.claim == "a lemma")
    )
    text = f"Neither proved nor shown to fail: {first.claim} in {first.step} ({first.reason})"
    if others := [one for one in obligations if one is not first]:
        claims = a_few([*dict.fromkeys(one.claim for one in others)])
        text += f"; and {plural(len(others), 'more obligation')} of {claims}"
    return wrapped(f"{text}.", width)
