"""A condition that a handler tests after it has changed a set or a map, in the resulting state.

After `replies += peer`, the model has `replies = Node` as a test of the earlier `replies` and of
`peer`. It becomes a test of `replies` again when no element is taken to be `peer`.
"""

from collections.abc import Iterable, Iterator

from accordant.inference.derived.analysis.literals import applications, simplified
from accordant.inference.derived.analysis.paths import Path
from accordant.model.formulas.forms import rebuild
from accordant.model.term import (
    FALSE,
    Equal,
    Quantified,
    Sum,
    Term,
    Var,
    children,
    subterms,
)


def afterwards(path: Path, literals: Iterable[Term]) -> Iterator[Term]:
    """Yield quantified formulas that hold after a step, since some literals held before it."""
    for literal in literals:
        if not any(isinstance(part, Quantified | Sum) for part in subterms(literal)):
            continue
        changed = (one.symbol for one in applications([literal]) if one.symbol in path.updates)
        writes = (
            write
            for symbol in changed
            for write in (*path.gains[symbol], *path.losses.get(symbol, ()))
        )
        keys = {key for write in writes for key in write.row[1:]}
        restated = simplified(_without(literal, keys, set()), path.table)
        if restated != literal and path.after(restated) == simplified(literal, path.table):
            yield restated


def _without(term: Term, keys: set[Term], bound: set[Var]) -> Term:
    """Return a term in which no bound variable equals one of some keys."""
    if isinstance(term, Equal):
        for side, other in (children(term), children(term)[::-1]):
            if side in bound and other in keys:
                return FALSE
    if isinstance(term, Quantified | Sum):
        bound = bound | {*term.variables}
    return rebuild(term, lambda child: _without(child, keys, bound))
