"""Candidates that say that a task's local has its default while it is out of scope.

The code resets it, but a proof also starts from states that no code leads to. Only a formula that
reads a local from outside its task can tell the difference, so the others get no candidate.

Needed by tests/inference/derived/test_scopes.py.
"""

from collections.abc import Iterator

from accordant.inference.derived.analysis import (
    Candidate,
    Kind,
    TaskState,
    columns,
    rule,
    substituted,
)
from accordant.model.system import Model
from accordant.model.term import FALSE, Apply, Symbol, Term, equal, negation, symbols_of


def lemmas(model: Model) -> Iterator[Candidate]:
    """Yield a candidate for each local or answer that a claim or a proof reads."""
    read = set[Symbol]().union(*map(symbols_of, _written(model)))
    for task in (TaskState(model, task) for task in model.tasks):
        scoped = read & {*task.locals, *task.answers}
        for first in (update for update in model.initial if update.symbol in scoped):
            local = Apply(first.symbol, columns(model, first.symbol.arguments))
            default = substituted(
                first.value, dict(zip(first.formals, local.arguments, strict=True))
            )
            is_set = local if default == FALSE else negation(equal(local, default))
            name = f"{task.task.role}.{task.task.name} scope"
            yield Candidate(Kind.FACT, name, rule([is_set], task.has_value(local)))


def _written(model: Model) -> Iterator[Term]:
    """Yield the formulas of the claims and proofs. An outline reads only what is in scope."""
    outlines = {outline.span for outline in model.outlines}
    yield from (one.formula for one in model.properties if one.span not in outlines)
    for claim in model.eventualities:
        yield from (claim.before, claim.after, *(step.formula for step in claim.proof))
