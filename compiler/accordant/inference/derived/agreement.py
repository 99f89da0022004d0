"""A value that is handed out once determines what is stored with it, wherever that is copied.

These are guesses: code may store different things under one such key.

Needed by tests/inference/derived/outbox.accord.
"""

from collections.abc import Iterator, Sequence
from itertools import combinations, permutations

from accordant.inference.derived.analysis import (
    Candidate,
    Copy,
    Flow,
    Kind,
    Path,
    Place,
    Supply,
    TaskState,
    applications,
    canonical,
    is_constant,
    rule,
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
            yield from _with_task(supply, task, copy)
    for place in places:
        yield from _with_itself(supply, place)
    related = _related(copies)
    for one, other in combinations(places, 2):
        flow.deadline.check()
        yield from _with_other(supply, one, other, related)
    for one, other in _together(flow, copies):
        for later in supply.reached([one]):
            if later != other and later in places:
                first, given = _row(supply, later, "column")
                second, implied = _row(supply, other, "other")
                there = conjunction((second, *implied))
                rest = free_variables(there) - free_variables(conjunction((first, *given)))
                yield _guess(later, [first, *given], exists(sorted(rest, key=repr), there))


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


def _row(supply: Supply, place: Place, prefix: str) -> tuple[Apply, tuple[Term, ...]]:
    """Return a row with its premises. All such rows share their value and its issuer."""
    value = Var("value", place.symbol.arguments[place.column])
    row, premises = supply.row_with(place, value, supply.keys, prefix)
    return Apply(place.symbol, row), premises


def _rows(supply: Supply, one: Place, other: Place) -> tuple[Apply, Apply, tuple[Term, ...]]:
    """Return rows that have the same value in two places, and the premises that say so."""
    first, of_first = _row(supply, one, "column")
    second, of_second = _row(supply, other, "other")
    return first, second, (first, second, *of_first, *of_second)


def _with_itself(supply: Supply, place: Place) -> Iterator[Candidate]:
    """Yield for each other column that the value determines it. A retry repeats only some."""
    first, second, both = _rows(supply, place, place)
    pairs = [*zip(first.arguments, second.arguments, strict=True)]
    if all(a == b for a, b in pairs[: len(pairs) - place.symbol.unique]):
        return  # a map has one entry for each key anyway
    for a, b in pairs:
        if a != b:
            yield _guess(place, both, equal(a, b))


def _with_other(
    supply: Supply, one: Place, other: Place, related: dict[Place, set[Place]]
) -> Iterator[Candidate]:
    first, second, both = _rows(supply, one, other)
    for i, a in enumerate(first.arguments):
        for j, b in enumerate(second.arguments):
            is_content = i != one.column and j != other.column and a != b
            if is_content and Place(other.symbol, j) in related.get(Place(one.symbol, i), ()):
                yield _guess(one, both, equal(a, b))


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


def _with_task(supply: Supply, task: TaskState, copy: Copy) -> Iterator[Candidate]:
    """Yield that a row with a task's value has what that task writes, as long as it knows that."""
    who = task.instance(copy.path)
    if who is None or not any(p.symbol in task.locals and p in supply.places for p in copy.sources):
        return
    value = copy.write.row[copy.target.column]
    issuer = supply.issuers[copy.target].of_row(copy.write.row, "column")
    columns, same_issuer = supply.row_with(copy.target, value, issuer.keys, "other")
    other = Apply(copy.target.symbol, columns)
    given = (other, *issuer.premises, *same_issuer)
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
    writers = (one.path for one in supply.copies if one.target == copy.target)
    is_repeated = len({task.origin(path) for path in writers if task.instance(path)}) > 1
    for equation in (one for one in same if one != TRUE):
        used = free_variables(conjunction((equation, *given))).difference(who)
        premises = [*(row for row in contents if not used.isdisjoint(free_variables(row))), *given]
        read = (one.symbol for one in applications((*premises, equation)))
        scopes = [task.locals[symbol] for symbol in read if symbol in task.locals]
        labels = [label for label in task.labels if all(label in scope for scope in scopes)]
        # The task may make the same call elsewhere, with other arguments.
        here = [label for label in labels if label == task.origin(copy.path)]
        for some in (labels, here) if here and is_repeated else (labels,):
            yield _guess(copy.target, (task.at(some, who), *premises), equation)
