"""Hypothesis selection for the prover, by minimal unsat cores in a small instance.

The prover often decides an obligation quickly from a minimal set, but not with ten more.
`prove/hypotheses/advice.py` names a spec that needs this.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from accordant.deadline import Deadline, OutOfTime
from accordant.inference.denial import clause
from accordant.inference.language import Lemma
from accordant.inference.sampling import sizes
from accordant.inference.search import SparseTransition, StepSolver, narrowed
from accordant.model.formulas.forms import numbered, rename
from accordant.model.system import Model
from accordant.model.term import And, Implies, Quantified, Term
from accordant.verdict import Obligation


def needs(
    model: Model, obligations: Sequence[Obligation], seconds: float
) -> dict[Obligation, set[str]]:
    """Return, for each obligation that holds in the instance, the properties in its core."""
    found: dict[Obligation, set[str]] = {}
    if (first := sizes.first(model)) is None:
        return found
    narrow, free = narrowed(model), sizes.with_free_quorums(model, first)
    clauses = {
        p.name: [*_clauses((), rename(p.formula, numbered("v"), {}))] for p in model.properties
    }
    with suppress(OutOfTime):
        scope = sizes.longer(narrow, sizes.affordable(narrow, free))
        if all(one.action is None for one in obligations):
            # A core may suffice only because the instance is small. Without a step, a larger one
            # costs little. Needed by tests/inference/logs/fetch.accord.
            scope = sizes.longer(narrow, scope, effort=4)
        steps = StepSolver(model, scope, Deadline(seconds), SparseTransition)
        for obligation in (one for one in obligations if one.name in clauses):
            if (names := _least(steps, clauses, obligation)) is not None:
                found[obligation] = names
    return found


def _least(steps: StepSolver, clauses: dict[str, list[Lemma]], goal: Obligation) -> set[str] | None:
    def core(own: Lemma, names: Sequence[str], soon: bool) -> list[str] | None:
        given = [lemma for name in (*chosen, *names) for lemma in clauses[name]]
        if goal.action is None:
            used = steps.implying(own, given)
        else:
            used = steps.needed(own, given, soon=soon, by=goal.action)
        if used is None:
            return None
        return [name for name in names if not {*used}.isdisjoint(clauses[name])]

    chosen = [] if goal.action is None else [goal.name]
    usable = [p.name for p in steps.model.properties if goal.action or p.kind == "invariant"]
    for own in clauses[goal.name]:
        names = core(own, [name for name in usable if name not in chosen], soon=False)
        if names is None:
            return None
        for name in sorted(names, key=lambda name: not any(x.existential for x in clauses[name])):
            if name in names:
                fewer = core(own, [other for other in names if other != name], soon=True)
                names = names if fewer is None else fewer
        chosen += names
    return {*chosen}


def _clauses(premises: tuple[Term, ...], formula: Term) -> Iterator[Lemma]:
    """Split `premises => formula` into clauses with few variables each."""
    match formula:
        case Quantified(kind="forall", body=body):
            yield from _clauses(premises, body)
        case Implies(left=left, right=right):
            yield from _clauses((*premises, left), right)
        case And(operands=parts):
            yield from (lemma for part in parts for lemma in _clauses(premises, part))
        case _:
            yield clause(premises, formula)
