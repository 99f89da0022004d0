"""Escape analysis for `fresh`: where a task's new value cannot be yet while it waits at an await.

A place is one column of a symbol. A step copies a value to a place if its guard has found that
value in other places. A value that comes from anywhere else, as from a request, may be any value.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from accordant.inference.derived.candidate import Candidate, Kind, rule
from accordant.inference.derived.flow import Flow
from accordant.inference.derived.holders import Rows, TaskState, columns
from accordant.inference.derived.paths import Path
from accordant.model.term import (
    BOOL,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    negation,
)


class _Place(NamedTuple):
    symbol: Symbol
    column: int


@dataclass(frozen=True, slots=True)
class _Copy:
    """A `path` writes to the `target` a value that is in all `sources`, or that it has `drawn`."""

    path: Path
    target: _Place
    sources: frozenset[_Place]
    drawn: bool


def lemmas(flow: Flow) -> Iterator[Candidate]:
    """Yield for each local that holds only fresh values where else these are not."""
    drawn = {v for path in flow.paths for v in _drawn(flow, path)}
    for sort in sorted({variable.sort for variable in drawn}, key=str):
        copies = [copy for path in flow.paths for copy in _copies(flow, path, sort)]
        for task in flow.tasks:
            own = (copy.target for copy in copies if copy.drawn)
            for place in dict.fromkeys(one for one in own if one.symbol in task.locals):
                yield from _of_local(flow, task, place, copies)


def _drawn(flow: Flow, path: Path) -> list[Var]:
    choices = (choice for choice in path.action.choices if choice.name in flow.model.draws)
    return [variable for choice in choices for variable in choice.variables]


def _copies(flow: Flow, path: Path, sort: Sort) -> Iterator[_Copy]:
    blanks = {declaration.blank for declaration in flow.model.sorts}
    for symbol, writes in path.gains.items():
        for write in writes:
            rows = [row for row in (*path.literals, *write.literals) if isinstance(row, Apply)]
            for column, value in enumerate(write.row):
                if value.sort != sort or (isinstance(value, Apply) and value.symbol in blanks):
                    continue
                sources = frozenset(
                    _Place(row.symbol, number)
                    for row in rows
                    for number, argument in enumerate(row.arguments)
                    if argument == value and row.symbol.mutable
                )
                yield _Copy(path, _Place(symbol, column), sources, value in _drawn(flow, path))


def _of_local(
    flow: Flow, task: TaskState, local: _Place, copies: Collection[_Copy]
) -> Iterator[Candidate]:
    """Yield where a value is not, then where else if the call is not delayed, or has not run."""
    places = _by_distance(copies)
    open_ = {label: {*places} for label in task.locals[local.symbol]}
    for unset in dict.fromkeys(((), (*task.flags[1:],), (*task.flags,))):
        absent: dict[_Place, list[str]] = {place: [] for place in places}
        for label, own in open_.items():
            for place in own - _escaped(flow, task, local, label, copies, unset):
                absent[place].append(label)
                own.remove(place)
        given = [negation(Apply(flag, task.who)) for flag in unset]
        yield from _absences(flow, task, local, absent, given)


def _absences(
    flow: Flow,
    task: TaskState,
    local: _Place,
    absent: Mapping[_Place, Sequence[str]],
    given: Sequence[Term],
) -> Iterator[Candidate]:
    """Yield that a local's value is not in some places, at some labels, if the `given` holds."""
    row = Apply(local.symbol, columns(flow.model, local.symbol.arguments))
    value, rows = row.arguments[local.column], Rows(flow.model)
    for (symbol, column), labels in absent.items():
        if not labels or symbol.result != BOOL:
            continue
        others = columns(flow.model, symbol.arguments, "other")
        other = Apply(symbol, (*others[:column], value, *others[column + 1 :]))
        for case in (case for case in rows.cases(other) if case[column] == value):
            found = Apply(symbol, case)
            premises: list[Term] = [task.at(labels), *given, row]
            premises += (one.has_value(found) for one in flow.tasks if symbol in one.symbols)
            conclusion = negation(found)
            if symbol in task.symbols:  # the task itself may have it there
                premises.append(found)
                conclusion = conjunction(map(equal, task.who, case))
            yield Candidate(Kind.FACT, f"fresh {local.symbol.name}", rule(premises, conclusion))


def _found_symbols(path: Path) -> set[Symbol]:
    return {literal.symbol for literal in path.literals if isinstance(literal, Apply)}


def _by_distance(copies: Collection[_Copy]) -> dict[_Place, None]:
    """Return the places, first those that the fewest copies lead to. Their proofs are shortest."""
    places = dict.fromkeys(copy.target for copy in copies if copy.drawn)
    while more := [c.target for c in copies if c.target not in places and c.sources <= {*places}]:
        places |= dict.fromkeys(more)
    return places | dict.fromkeys(copy.target for copy in copies)


def _escaped(
    flow: Flow,
    task: TaskState,
    local: _Place,
    label: str,
    copies: Collection[_Copy],
    unset: Collection[Symbol],
) -> set[_Place]:
    """Return the places outside the task's own state that a value may have reached by a label.

    The `unset` flags of the task say that its call there has no answer, or is not delayed.
    """
    steps = flow.steps[task]
    draws = {copy.path for copy in copies if copy.drawn and copy.target == local}
    before = {label}
    while (
        more := {
            task.origin(path)
            for path in steps
            if path not in draws and not before.isdisjoint(steps[path])
        }.intersection(task.locals[local.symbol]).difference(before)
    ):
        before |= more
    onward = [path for path, ends in steps.items() if not before.isdisjoint(ends)]

    def can_be_past(flag: Symbol, site: str) -> bool:
        """Whether the task can have gone on from a call that has set one of its flags."""
        return any(
            flag == task.flags[0] or task.flags[0] not in _found_symbols(path)
            for path in onward
            if task.origin(path) == site
        )

    def has_happened(path: Path) -> bool:
        """Whether the run of the task that has drawn the value can have caused a step by now."""
        if task.instance(path) is None or not (path in draws or task.origin(path) in before):
            return False
        if path in steps:
            return not before.isdisjoint(steps[path])
        site = task.origin(path)
        return all(
            (site == label and flag not in unset) or can_be_past(flag, site)
            for flag in task.flags
            if path.gains.get(flag)
        )

    own, escaped = set[_Place](), set[_Place]()
    count = -1
    while count != len(own) + len(escaped):
        count = len(own) + len(escaped)
        for copy in copies:
            if not copy.drawn and copy.sources <= escaped:
                escaped.add(copy.target)
            is_own = copy.path in draws if copy.drawn else copy.sources <= own | escaped
            if is_own and has_happened(copy.path):
                (own if copy.target.symbol in task.symbols else escaped).add(copy.target)
    return escaped
