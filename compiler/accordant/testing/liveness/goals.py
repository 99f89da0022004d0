"""Follows an `eventually` claim along a run."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from functools import lru_cache
from itertools import islice

from accordant_runtime.integers import show

from accordant.conformance.abstraction import Unnamed
from accordant.finite.domains import Row, Structure, member_rows
from accordant.finite.fast import Compiled, Indexes, Program, known_sizes
from accordant.finite.steps import Machine, Query
from accordant.model.sorts import SetSort
from accordant.model.system import Eventuality
from accordant.model.term import (
    Apply,
    Iff,
    Quantified,
    Symbol,
    conjunction,
    conjuncts,
    free_variables,
    negation,
    symbols_of,
)


@lru_cache(maxsize=16)
def _compiled(machine: Machine, claim: Eventuality) -> tuple[Query, Query, Compiled]:
    """Return the values with the premise, those with it and without the goal, and the goal."""
    sizes = known_sizes(machine.model)
    premise, unmet = (
        Query(Program((), Indexes(), sizes), (), claim.variables, condition)
        for condition in (claim.before, conjunction((claim.before, negation(claim.after))))
    )
    return premise, unmet, machine.compile(claim.after, claim.variables)


@lru_cache(maxsize=16)
def _named_sets(machine: Machine, claim: Eventuality) -> list[tuple[SetSort, int, Query]]:
    """Return the sets that the premise equates with a variable, as in `jobs = Database.open`.

    The rows of each query are an element, with so many columns, and what else the set depends on.
    """
    sorts, found = {one.member: one for one in machine.model.sorts_of(SetSort)}, []
    for part in conjuncts(claim.before):
        match part:
            case Quantified(kind="forall", variables=row, body=Iff(left=left, right=right)):
                for one, other in (left, right), (right, left):
                    if isinstance(one, Apply) and one.symbol in sorts and one.arguments[:-1] == row:
                        rest = (v for v in claim.variables if v in free_variables(other))
                        program = Program((), Indexes(), known_sizes(machine.model))
                        query = Query(program, (), (*row, *rest), other)
                        found.append((sorts[one.symbol], len(row), query))
    return found


class Goals:
    """`open` has the values of the claim's variables whose premise has held and whose goal is due.

    With `always`, a goal is open again whenever it is false. `held` is whether the premise has held
    at all. Once `closed`, further premises add nothing, so that a stream of them cannot keep a run
    from ending.
    """

    def __init__(self, machine: Machine, claim: Eventuality) -> None:
        self._claim = claim
        self._premise, self._unmet, self._goal = _compiled(machine, claim)
        self._footprint = symbols_of(claim.before) | symbols_of(claim.after)
        self._named = _named_sets(machine, claim)
        self._sets = defaultdict[SetSort, set[frozenset[Row]]](set)
        self._watched: set[Row] = set()
        self.open: set[Row] = set()
        self.held = self.closed = False

    def forget(self) -> None:
        """Drop what was concluded from earlier states, which have been reinterpreted."""
        self._watched, self.open = set(), set()

    def update(self, state: Structure, changed: Iterable[Symbol] | None = None) -> None:
        """Take the next state, in which only these symbols have changed, if they are given."""
        if changed is not None and self._footprint.isdisjoint(changed):
            return
        always, state = self._claim.always, self._with_sets(state)
        if not self.closed:
            self._watched.update(self._unmet.run(state))
            premises = self._premise.run(state) if always or not self.held else ()
            self._watched.update(premises if always else ())
            self.held = self.held or bool(premises or self._watched)
        if self._claim.fair:  # no request can have a value that stands for all the unused ones
            self._watched = {row for row in self._watched if not is_unnamed(row)}
        self.open = {row for row in self._watched if not self._goal(state, *row)}
        if not always:
            self._watched = set(self.open)

    def _with_sets(self, state: Structure) -> Structure:
        """Add the sets that the premise has named: a run has only those of its messages."""
        for declared, width, query in self._named:
            sets = defaultdict[Row, set[Row]](set)
            for row in query.run(state):
                sets[row[width:]].add(row[:width])
            self._sets[declared].update(map(frozenset, sets.values()))
            new = sorted(self._sets[declared].difference(state.carriers[declared.sort]), key=_text)
            rows = frozenset(row for one in new for row in member_rows(declared, one))
            state = replace(
                state,
                carriers={**state.carriers, declared.sort: (*state.carriers[declared.sort], *new)},
                relations={
                    **state.relations,
                    declared.member: rows.union(state.relations[declared.member]),
                },
            )
        return state

    def example(self) -> str:
        """Return the values of one open goal, as ` for p = p1`; nothing without variables."""
        columns = iter(min(self.open, key=repr))
        values = (
            f"{name} = {', '.join(map(_text, islice(columns, width)))}"
            for name, width in self._claim.names
        )
        return f" for {', '.join(values)}" if self._claim.names else ""


def is_unnamed(row: Row) -> bool:
    """Whether a row has the placeholder for the values that a run has not used."""
    return any(isinstance(value, Unnamed) for value in row)


def _text(value: object) -> str:
    if isinstance(value, frozenset):
        return f"{{{', '.join(sorted(map(_text, value)))}}}"
    return value if isinstance(value, str) else show(value)
