"""The lemmas of a lock: what a task has read while it holds the lock is current.

If the lock names its owner by a `fresh` value, only one task can hold it. Any other lock, such as a
flag or a set of keys, gets two further lemmas: it is taken while a task or a late call is in its
critical section, and no two of them are in theirs at once. An output of a critical section
is guessed to keep what held when it was made, such as that its row is marked as done.

Needed by tests/inference/derived/locks/vouchers.accord.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import combinations_with_replacement
from typing import NamedTuple

from accordant.inference.derived.analysis import (
    Candidate,
    Flow,
    Kind,
    Point,
    Shared,
    applications,
    columns,
    continues,
    is_set,
    of_fresh,
    rule,
    sections,
    solved,
    substituted,
    variable_for,
)
from accordant.inference.derived.carried import parts
from accordant.model.formulas.forms import replace
from accordant.model.term import (
    FALSE,
    TRUE,
    Apply,
    Equal,
    Quantified,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    symbols_of,
)


class _Claimant(NamedTuple):
    """`who` may have a lock: the position of a task, or the row of a late call."""

    who: Apply
    held: Term


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield the candidates for all locks. Raises `OutOfTime`."""
    shared = Shared(flow)
    places: dict[tuple[object, Term], dict[Point, list[Term]]] = {}
    for task in flow.tasks:
        for point, facts in sections(flow, shared, task).items():
            place = point.case[0] if point.is_row else (task, point.label, point.is_answered)
            places.setdefault((place, point.held), {})[point] = facts
    owned = {
        place.symbol
        for supply in of_fresh(flow)
        for place in supply.places
        if place.column >= len(place.symbol.arguments) - place.symbol.unique
    }
    inside: dict[_Claimant, Term] = {}
    for points in places.values():
        first = next(iter(points))
        row = applications([first.held, *first.case])[0]
        yield from (_candidate(row, one) for one in _current(flow, shared, points))
        if first.held == TRUE or row.symbol in owned:
            continue
        for case in _cases(points):
            claimant, there = _claim(flow, first, case)
            inside[claimant] = disjunction((inside.get(claimant, FALSE), there))
    for claimant, there in inside.items():
        yield _candidate(claimant.held, conjunction(parts(rule([there], claimant.held))))
    for one, other in combinations_with_replacement(inside, 2):
        if applications([one.held])[0].symbol in symbols_of(other.held):
            yield _candidate(one.held, _exclusion(one, other, inside))


def _candidate(about: Term, formula: Term) -> Candidate:
    return Candidate(Kind.CARRIED, f"lock {applications([about])[0].symbol.name}", formula)


def _cases(points: Iterable[Point]) -> list[tuple[Term, ...]]:
    """Return the cases of some points, with those merged that differ in only one literal."""
    cases = [point.case for point in points]
    for case in cases:  # the list grows meanwhile
        for other in cases:
            differing = {*case} ^ {*other}
            merged = tuple(literal for literal in case if literal not in differing)
            if _are_opposite(differing) and merged not in cases:
                cases.append(merged)
    return [case for case in cases if not any({*other} < {*case} for other in cases)]


def _are_opposite(literals: set[Term]) -> bool:
    return len(literals) == 2 and all(negation(one) in literals for one in literals)


def _current(flow: Flow, shared: Shared, points: Mapping[Point, Sequence[Term]]) -> Iterator[Term]:
    """Yield the facts of the points of one place. One that several cases share is stated once."""
    first = next(iter(points))

    def stated(case: Sequence[Term], fact: Term) -> Term:
        rows, said = shared.with_rows(fact)
        premises = (*_position(flow, first), *case, first.held, *rows)
        return rule((_of_locals(first, one) for one in premises), _of_locals(first, said))

    for fact in dict.fromkeys(fact for facts in points.values() for fact in facts):
        for case in _cases(point for point, facts in points.items() if fact in facts):
            yield from (stated(case, part) for part in _halves(flow, fact))
    # Nothing is said of the cases that cannot occur, so these must be excluded.
    truths: dict[tuple[Term, ...], list[Term]] = {}
    for case in _cases(points):
        rows = tuple(one for one in case if applications([one]))
        truths.setdefault(rows, []).append(conjunction(one for one in case if one not in rows))
    yield from (stated(rows, disjunction(either)) for rows, either in truths.items())


def _halves(flow: Flow, fact: Term) -> Sequence[Term]:
    """Return an equation as two bounds, since others may still move a value in one direction."""
    if isinstance(fact, Equal) and flow.orders.has(fact.left.sort) and applications([fact]):
        return [*map(flow.orders.formula, flow.orders.bounds(fact))] or [fact]
    return [fact]


def _position(flow: Flow, point: Point) -> list[Term]:
    """Return that the task is at a point. If it must give up, a delayed call has the lock."""
    task = point.task
    if point.is_row:
        return []
    answered, delayed = ([Apply(flag, task.who) for flag in task.flags[n : n + 1]] for n in (0, 1))
    if point.is_answered:
        return [task.at([point.label]), *answered]
    onward = (ends for path, ends in flow.steps[task].items() if continues(point, path))
    gives_up = point.label in task.sites and all([*ends] == [task.idle] for ends in onward)
    return [task.at([point.label]), *map(negation, (*answered, *(delayed if gives_up else ())))]


def _of_locals(point: Point, term: Term) -> Term:
    """Return a term with the locals in place of the variables that stand for them."""
    task = point.task
    scalars = (s for s in (*task.locals, *task.answers) if len(s.arguments) == len(task.who))
    return substituted(term, {variable_for(symbol): Apply(symbol, task.who) for symbol in scalars})


def _claim(flow: Flow, point: Point, case: Sequence[Term]) -> tuple[_Claimant, Term]:
    """Return who is at a point, and that it is there with the lock that the claimant names."""
    row = applications([point.held])[0]
    lock = Apply(row.symbol, columns(flow.model, row.symbol.arguments, "lock"))
    who = case[0] if point.is_row else Apply(point.task.awaits, point.task.who)
    assert isinstance(who, Apply)
    held = is_set(lock) if isinstance(point.held, Quantified) else replace(point.held, {row: lock})
    pairs = zip(lock.arguments, row.arguments, strict=True)
    same = (equal(name, value) for name, value in pairs if name in free_variables(held))
    given = (*_position(flow, point), *case, *same)
    literals = [_of_locals(point, one) for one in given]
    hidden = free_variables(conjunction(literals)) - free_variables(who) - free_variables(lock)
    variables = sorted(hidden, key=repr)
    _, rest = solved(variables, literals)
    return _Claimant(who, held), exists(variables, conjunction(rest))


def _exclusion(one: _Claimant, other: _Claimant, inside: Mapping[_Claimant, Term]) -> Term:
    """Return that two claimants which are `inside` with the same lock are the same."""
    names: dict[Var, Term] = {v: Var(f"other {v.name}", v.sort) for v in free_variables(other.who)}
    second = (substituted(argument, names) for argument in other.who.arguments)
    same = conjunction(map(equal, one.who.arguments, second)) if one == other else FALSE
    both = inside[one], substituted(inside[other], names)
    return conjunction(parts(rule((*both, one.held, other.held), same)))
