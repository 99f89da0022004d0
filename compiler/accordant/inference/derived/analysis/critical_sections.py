"""Critical sections: where a task may hold a lock, and what it has read since it took that.

The code of a task is followed from each step that takes a lock to those that release it, as if
nobody else wrote meanwhile. So whatever the task has read, tested or written is taken to be still
true of the state. That is a guess, which `locks.py` states and the prover checks.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from itertools import product
from typing import NamedTuple

from accordant.inference.derived.analysis.clause_form import clauses
from accordant.inference.derived.analysis.flow import Flow
from accordant.inference.derived.analysis.holders import TaskState, columns
from accordant.inference.derived.analysis.literals import (
    applications,
    canonical,
    is_contradictory,
    is_set,
    isolated,
    literals_of,
    same_contents,
    solved,
    substituted,
)
from accordant.inference.derived.analysis.paths import Path
from accordant.inference.derived.analysis.shared import Assignment, Shared
from accordant.inference.derived.analysis.stability import Move, threats
from accordant.model.formulas.forms import transform
from accordant.model.system import Crashed
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Symbol,
    Term,
    Var,
    children,
    conjunction,
    equal,
    free_variables,
    implication,
    negation,
    symbols_of,
)


@dataclass(frozen=True, slots=True)
class Point:
    """An await of a `task` in a critical section, or a row that was made there and outlasts it.

    `held` says that the lock is taken, and by whom if it has an owner. A late call has the lock,
    but of an output `held` is just true. `case` has the rows of the locals, or the one that
    outlasts them, and the truth values in these that are known.
    """

    task: TaskState
    label: str
    is_answered: bool
    is_row: bool
    held: Term
    case: tuple[Term, ...]


def variable_for(symbol: Symbol) -> Var:
    """Return what stands in a `Point` and its facts for a local that is not an option."""
    return Var(f"own {symbol.name}", symbol.result)


def sections(flow: Flow, shared: Shared, task: TaskState) -> dict[Point, list[Term]]:
    """Return the points of a task, each with what all ways to it have shown. Raises `OutOfTime`."""
    paths = [
        path
        for path in flow.paths
        if task.instance(path)
        and not (path.action.skips or isinstance(path.action.trigger, Crashed))
    ]
    found: dict[Point, list[Term]] = {}
    steps = [
        _Step(task, path, shared, held, ())
        for path in paths
        for held in _acquired(flow, path, shared)
    ]
    for step in steps:  # the list grows meanwhile
        flow.deadline.check(2e-3)
        for point, facts in step.points():
            common = [fact for fact in found.get(point, facts) if fact in facts]
            if found.get(point) != common:
                found[point] = common
                onward = (path for path in paths if continues(point, path))
                steps += (_after(point, common, path, shared) for path in onward)
    return found


def continues(point: Point, path: Path) -> bool:
    """Whether a task can take a path from a point."""
    task = point.task
    if point.is_row or task.origin(path) != point.label:
        return False
    needed = {path.table.get(Apply(flag, task.instance(path) or ())) for flag in task.flags[:1]}
    return (FALSE if point.is_answered else TRUE) not in needed


def _acquired(flow: Flow, path: Path, shared: Shared) -> Iterator[Term]:
    """Yield what a path writes to an entry that it has found free, and that a path can free."""
    for taken in shared.assignments(path):
        others = (other for other in flow.paths if taken.row.symbol in other.updates)
        undone = (one for other in others for one in shared.assignments(other))
        if _was_free(path, shared, taken) and any(
            one.row.symbol == taken.row.symbol and one.value != taken.value for one in undone
        ):
            yield taken.literal


def _was_free(path: Path, shared: Shared, taken: Assignment) -> bool:
    """Whether a path has tested an option, a flag or an enum in the way in which a lock is."""
    row, entry = taken.row, shared.entry(taken.row)
    if row.sort == BOOL and not row.symbol.unique:
        return negation(taken.literal) in path.literals
    threatening = (threat for literal in path.literals for threat in threats(literal))
    moves = {move for applied, move in threatening if shared.entry(applied) == entry}
    if row.sort != BOOL:
        return bool(moves) and isinstance(taken.value, Element)
    return taken.value == TRUE and Move.RISE in moves and is_set(row) not in path.literals


def _after(point: Point, facts: Sequence[Term], path: Path, shared: Shared) -> _Step:
    """Return the step that takes a path from a point."""
    task, known = point.task, (point.held, *point.case, *facts)
    names: dict[Var, Term] = {v: _earlier(v) for one in known for v in free_variables(one)}
    who = zip(task.who, task.instance(path) or (), strict=True)
    names |= {column: term for column, term in who if isinstance(column, Var)}
    held, *others = (substituted(literal, names) for literal in known)
    return _Step(task, path, shared, held, (held, *others))


def _earlier(variable: Var) -> Var:
    return Var(f"earlier {variable.name}", variable.sort)


class _Way(NamedTuple):
    """A `row` for the case of a point, and the literals that are `given` if a step makes it."""

    row: Term
    given: Sequence[Term]


@dataclass(frozen=True, slots=True)
class _Step:
    """A `path` of a task before which some literals are `known`, with a lock that is `held`."""

    task: TaskState
    path: Path
    shared: Shared
    held: Term
    known: Sequence[Term]

    def points(self) -> Iterator[tuple[Point, list[Term]]]:
        """Yield the points to which it leads while the lock stays taken, each with its facts."""
        task, path = self.task, self.path
        label, *others = task.ends(path)
        is_answered, is_delayed = (any(map(path.gains.get, task.flags[n : n + 1])) for n in (0, 1))
        for symbol in (symbol for symbol in path.updates if symbol not in task.symbols):
            if is_delayed or (symbol.kind == "output" and self.known):
                names = columns(self.shared.model, symbol.arguments, "own column")
                rows = (write.row for write in path.gains[symbol] if not write.literals)
                ways = [_Way(Apply(symbol, names), [*map(equal, names, row)]) for row in rows]
                for held, case, facts in self._outcomes([ways]):
                    if is_delayed and held is None:
                        continue
                    lock = held if held is not None and is_delayed else TRUE
                    yield Point(task, label, False, True, lock, case), facts
        if not (is_delayed or others or label == task.idle):
            for held, case, facts in self._outcomes(self._locals(label, is_answered=is_answered)):
                if held is not None:
                    yield Point(task, label, is_answered, False, held, case), facts

    def _outcomes(
        self, choices: Iterable[Sequence[_Way]]
    ) -> Iterator[tuple[Term | None, tuple[Term, ...], list[Term]]]:
        """Yield the lock, the case and the facts for each possible combination of some ways."""
        for chosen in product(*choices):
            held, facts = self._facts([literal for way in chosen for literal in way.given])
            if FALSE not in facts:
                rows = (way.row for way in chosen if way.row != TRUE)
                truths = [one for one in facts if type(one) is Var or type(negation(one)) is Var]
                case = (*rows, *sorted(truths, key=repr))
                yield held, case, [fact for fact in facts if fact not in truths]

    def _locals(self, label: str, *, is_answered: bool) -> Iterator[list[_Way]]:
        """Yield the ways in which each local can be after the step."""
        task, path = self.task, self.path
        who = task.instance(path) or ()
        yield [_Way(TRUE, [*map(equal, task.who, who)])]
        read = symbols_of(conjunction((*path.literals, *self.known)))
        for symbol, labels in (task.locals | task.answers if is_answered else task.locals).items():
            if label not in labels or len(symbol.arguments) != len(who) + symbol.unique:
                continue
            if not symbol.unique:
                yield [_Way(TRUE, [equal(variable_for(symbol), path.after(Apply(symbol, who)))])]
            elif symbol in read or symbol in path.updates:
                names = columns(
                    self.shared.model, symbol.arguments[len(who) :], f"own {symbol.name}"
                )
                row, own = Apply(symbol, (*who, *names)), Apply(symbol, (*task.who, *names))
                ways = [
                    *path.making([one for one in names if isinstance(one, Var)], [row], kept=True)
                ]
                found = [
                    _Way(own, [*rest, *map(equal, values, values.values())])
                    for values, rest in ways
                ]
                if all(rest for _, rest in ways):
                    found.append(_Way(negation(is_set(own)), [path.after(negation(is_set(row)))]))
                yield found

    def _facts(self, given: Sequence[Term]) -> tuple[Term | None, list[Term]]:
        """Return the lock if the task still has it after the step, and what holds then."""
        before = [self._without_scalars(one) for one in (*self.path.literals, *self.known, *given)]
        clause = next(clauses(implication(canonical(conjunction(before)), FALSE)), None)
        if clause is None:
            return None, [FALSE]
        literals = [*clause.premises, *same_contents(clause.premises)]
        # Keys must get the names of locals, so equations between variables are used first.
        plain = [one for one in literals if not any(map(children, children(one)))]
        names, _ = solved(
            self._unknown(literals), (one for one in plain if not applications([one]))
        )
        literals = [*literals_of(conjunction(substituted(one, names) for one in literals))]
        shared = self.shared

        def renamed(term: Term) -> Term:
            return substituted(self._without_scalars(term), names)

        held = renamed(self.held)
        lock = shared.entry(applications([held])[0])
        made = [
            Assignment(Apply(row.symbol, tuple(map(renamed, row.arguments))), renamed(value))
            for row, value in shared.assignments(self.path)
        ]
        is_released = any(shared.entry(one.row) == lock and one.literal != held for one in made)
        if isinstance(held, Apply) and lock.symbol.unique and self._unknown([held]):
            held = is_set(held)  # as for a late call that does not say who has made it
        state = [*literals_of(conjunction(shared.after(literals, made)))]
        unknown = self._unknown(state)
        _, rest = solved(unknown, (isolated(unknown, one) for one in state))
        if is_contradictory({*literals}) or is_contradictory({*rest}):
            return None, [FALSE]
        readable = shared.symbols - {lock.symbol}
        return None if is_released or self._unknown([held]) else held, [
            fact
            for fact in rest
            if not self._unknown([fact])
            and all(shared.entry(one).symbol in readable for one in applications([fact]))
        ]

    def _without_scalars(self, term: Term) -> Term:
        """Return a term with variables for the locals that are not options."""
        task, who = self.task, self.task.instance(self.path)

        def named(applied: Apply) -> Term:
            is_own = applied.symbol in task.locals or applied.symbol in task.answers
            is_scalar = is_own and applied.arguments == who
            return _earlier(variable_for(applied.symbol)) if is_scalar else applied

        return canonical(transform(term, named))

    def _unknown(self, terms: Iterable[Term]) -> list[Var]:
        """Return the variables of some terms that a point has no name for."""
        free = set[Var]().union(*map(free_variables, terms))
        others = (v for v in free if v not in self.task.who and not v.name.startswith("own "))
        return sorted(others, key=repr)
