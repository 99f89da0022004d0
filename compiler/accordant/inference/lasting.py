"""What each outline says of the late calls and outputs in its scope, for the advice in a report."""

from accordant.inference.derived import Writer, of_late_calls, of_outputs
from accordant.inference.derived.analysis import Flow
from accordant.inference.derived_seeds import as_lemmas
from accordant.model.outlines import Outline
from accordant.model.term import Term


def lasting_outlines(flow: Flow) -> tuple[tuple[Term, ...], ...]:
    """Return the formulas for each outline of the flow's model. Raises `OutOfTime`."""
    model = flow.model
    writer = Writer(model)

    def restated(outline: Outline) -> tuple[Term, ...]:
        waiting = (claim for claim in model.properties if claim.name == outline.waiting)
        found = (*of_late_calls(flow, waiting), *of_outputs(flow, [outline]))
        lemmas = as_lemmas(model, (writer.plain(one.formula) for one in found))
        return tuple(lemma.formula for lemma in lemmas)

    return tuple(map(restated, model.outlines))
