"""A value that is handed out once determines what is stored with it, wherever that is copied.

These are guesses: code may store different things under one such key.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import combinations, permutations

from accordant.inference.derived.candidate import Candidate, Kind, rule
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.holders import TaskState
from accordant.inference.derived.literals import applications, canonical
from accordant.inference.derived.paths import Path
from accordant.inference.derived.places import (
    Copy,
    Place,
    Supply,
    is_constant,
    row_with,
    sources_of,
)
from accordant.model.term import (
    BOOL,
    TRUE,
    Apply,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    free_variables,
)


def lemmas(flow: Flow, supply: Supply) -> Iterator[Candidate]:
    """Yield that rows with the same value agree with each other, and with the task that has it."""
    of_tasks = {symbol for task in flow.tasks for symbol in task.symbols}
    places = [
        place
        for place in supply.places
        if place.symbol.result == BOOL
        and place.symbol not in of_tasks
        and (place.symbol.is_history or place.symbol.kind == "variable")
    ]
    copies = [copy for copy in supply.copies if copy.target in places]
    for copy in copies:
        for task in flow.tasks:
            yield from _with_task(flow, supply, task, copy)
    for place in places:
        yield from _with_itself(flow, place)
    related = _related(copies)
    for one, other in combinations(places, 2):
        flow.deadline.check()
        yield from _with_other(flow, one, other, related)
    for one, other in _together(flow, copies):
        for later in supply.reached([one]):
            if later != other and later in places:
                first, second = _rows(flow, later, other)
                rest = sorted(free_variables(second) - free_variables(first), key=repr)
                yield _guess(later, [first], exists(rest, second))


def _together(flow: Flow, copies: Sequence[Copy]) -> list[tuple[Place, Place]]:
    """Return the pairs of places that one step gives a value, if no step empties the second."""
    made: dict[tuple[Path, Term], list[Place]] = {}
    for copy in copies:
        made.setdefault((copy.path, copy.write.row[copy.target.column]), []).append(copy.target)
    pairs = dict.fromkeys(pair for own in made.values() for pair in permutations(own, 2))
    return [
        (one, other)
        for one, other in pairs
        if all(path.gains[other.symbol] for path in flow.stability.moves[other.symbol])
    ]


def _guess(place: Place, premises: Sequence[Term], conclusion: Term) -> Candidate:
    return Candidate(Kind.CARRIED, f"same {place.symbol.declared}", rule(premises, conclusion))


def _rows(flow: Flow, one: Place, other: Place) -> tuple[Apply, Apply]:
    """Return rows that have the same value in two places."""
    value = Var("value", one.symbol.arguments[one.column])
    return (
        Apply(one.symbol, row_with(flow.model, one, value, "column")),
        Apply(other.symbol, row_with(flow.model, other, value, "other")),
    )


def _with_itself(flow: Flow, place: Place) -> Iterator[Candidate]:
    """Yield for each other column that the value determines it. A retry repeats only some."""
    first, second = _rows(flow, place, place)
    pairs = [*zip(first.arguments, second.arguments, strict=True)]
    if all(a == b for a, b in pairs[: len(pairs) - place.symbol.unique]):
        return  # a map has one entry for each key anyway
    for a, b in pairs:
        if a != b:
            yield _guess(place, (first, second), equal(a, b))


def _with_other(
    flow: Flow, one: Place, other: Place, related: dict[Place, set[Place]]
) -> Iterator[Candidate]:
    first, second = _rows(flow, one, other)
    for i, a in enumerate(first.arguments):
        for j, b in enumerate(second.arguments):
            is_content = i != one.column and j != other.column and a != b
            if is_content and Place(other.symbol, j) in related.get(Place(one.symbol, i), ()):
                yield _guess(one, (first, second), equal(a, b))


def _related(copies: Sequence[Copy]) -> dict[Place, set[Place]]:
    """Return for each place those that get the same values in the rows of some copies."""
    groups: dict[tuple[Path, Term], set[Place]] = {}
    for copy in copies:
        literals = (*copy.path.literals, *copy.write.literals)
        for column, value in enumerate(copy.write.row):
            if not is_constant(value):
                group = groups.setdefault((copy.path, value), set())
                group.update(sources_of(value, literals), [Place(copy.target.symbol, column)])
    related: dict[Place, set[Place]] = {}
    for group in groups.values():
        whole = group.union(*(related.get(place, ()) for place in group))
        related |= dict.fromkeys(whole, whole)
    return related


def _with_task(flow: Flow, supply: Supply, task: TaskState, copy: Copy) -> Iterator[Candidate]:
    """Yield that a row with a task's value has what that task writes, as long as it knows that."""
    who = task.instance(copy.path)
    if who is None or not any(p.symbol in task.locals and p in supply.places for p in copy.sources):
        return
    value = copy.write.row[copy.target.column]
    other = Apply(copy.target.symbol, row_with(flow.model, copy.target, value, "other"))
    contents = [
        literal
        for literal in (*copy.path.literals, *copy.write.literals)
        if isinstance(literal, Apply) and literal.symbol in task.locals and literal.symbol.unique
    ]
    known = set[Var]().union(*map(free_variables, (*who, *contents)))
    same = [
        canonical(equal(column, written))
        for column, written in zip(other.arguments, copy.write.row, strict=True)
        if free_variables(written) <= known
        and all(one.symbol in task.locals for one in applications([written]))
    ]
    for equation in (one for one in same if one != TRUE):
        used = free_variables(conjunction((equation, other))).difference(who)
        premises = [*(row for row in contents if not used.isdisjoint(free_variables(row))), other]
        read = (one.symbol for one in applications((*premises, equation)))
        scopes = [task.locals[symbol] for symbol in read if symbol in task.locals]
        labels = [label for label in task.labels if all(label in scope for scope in scopes)]
        yield _guess(copy.target, (task.at(labels, who), *premises), equation)
