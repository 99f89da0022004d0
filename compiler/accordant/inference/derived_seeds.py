"""The derived candidates as lemmas, from which every search of inference starts.

Needed by tests/services/specs/commit.accord.
"""

from collections.abc import Iterable

from accordant.deadline import Deadline, OutOfTime
from accordant.inference.derived import Writer, candidates, parts
from accordant.inference.derived.analysis import Kind
from accordant.inference.language import Lemma
from accordant.inference.printing import Inexpressible, declarations
from accordant.model.system import Model
from accordant.model.term import INT, Apply, Quantified, Term, subterms

_WORK = 3.0
"""The most work for deriving them."""

_WORK_WITH_TASKS = 10.0
"""The same for a model with tasks, on which the searches mostly fail without them."""


def seeds(model: Model, deadline: Deadline) -> list[Lemma]:
    """Return the facts of a model, and what its outlines expand to. They are not proved.

    The other candidates depend on claims that are not inductive yet, or are large.
    """
    try:
        found = candidates(model, deadline.after_work(_WORK_WITH_TASKS if model.tasks else _WORK))
    except OutOfTime:
        deadline.check()
        return []
    kinds = {Kind.FACT, Kind.CARRIED}
    if model.outlines:
        kinds.add(Kind.PRECONDITION)
    writer = Writer(model)
    return as_lemmas(model, (writer.plain(one.formula) for one in found if one.kind in kinds))


def as_lemmas(model: Model, formulas: Iterable[Term]) -> list[Lemma]:
    """Return those parts of some closed formulas that a spec can declare."""
    every = dict.fromkeys(part for formula in formulas for part in parts(formula))
    lemmas = (Lemma.saying(one) for one in every if _is_guarded(one))
    return [lemma for lemma in lemmas if _can_declare(model, lemma)]


def _is_guarded(formula: Term) -> bool:
    """Whether each integer that is said to exist is a column of a row."""
    return all(
        isinstance(part.body, Apply) or all(v.sort != INT for v in part.variables)
        for part in subterms(formula)
        if isinstance(part, Quantified) and part.kind == "exists"
    )


def _can_declare(model: Model, lemma: Lemma) -> bool:
    try:
        return bool(lemma.parts and declarations(model, [lemma]))
    except Inexpressible:
        return False
