"""Escape analysis: where a new value of a task cannot be yet while it waits at an await.

Needed by `FRESH` in tests/inference/derived/specs.py.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from accordant.inference.derived.analysis import (
    Candidate,
    Copy,
    Flow,
    Kind,
    Path,
    Place,
    Rows,
    Supply,
    TaskState,
    applications,
    has_row,
    row_of,
    rule,
    substituted,
)
from accordant.model.term import (
    BOOL,
    FALSE,
    Apply,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    free_variables,
    negation,
)


class _Progress(NamedTuple):
    """How far a call has come: the task's flags that are `unset`, and tests of its `answer`."""

    unset: tuple[Symbol, ...]
    answer: tuple[Term, ...] = ()


def lemmas(flow: Flow, supplies: Iterable[Supply]) -> Iterator[Candidate]:
    """Yield for each local or answer that holds only new values where else these are not."""
    for supply in supplies:
        drawn = dict.fromkeys(copy.target for copy in supply.copies if copy.drawn)
        for task in flow.tasks:
            for place in drawn:
                if place.symbol in task.locals and place in supply.issuers:
                    yield from _Local(flow, task, supply, place, place).lemmas()
                elif place.symbol in task.answers and place in supply.places:
                    kept = (copy.target for copy in supply.copies if place in copy.sources)
                    for local in dict.fromkeys((place, *kept)):
                        if local.symbol in task.symbols and local in supply.places:
                            yield from _Local(flow, task, supply, local, place).lemmas()


class _Local:
    """A `local` or an answer of a task, with a value that was drawn into the place `first`."""

    def __init__(
        self, flow: Flow, task: TaskState, supply: Supply, local: Place, first: Place
    ) -> None:
        self._flow, self._task, self._local, self._copies = flow, task, local, supply.copies
        self._supply = supply
        self._steps = flow.steps[task]
        self._tests = {path: _tests_of_answer(task, path) for path in self._steps}
        self._draws = {one.path for one in supply.copies if one.drawn and one.target == first}
        self._labels = (task.locals | task.answers)[local.symbol]
        self._asked = task.answers.get(first.symbol, ())
        """The labels of the calls that answer with the value."""

    def lemmas(self) -> Iterator[Candidate]:
        """Yield where the value is not, then where else if the call has not come so far."""
        flags, places = self._task.flags, _by_distance(self._copies)
        open_ = {label: {*places} for label in self._labels}
        for progress, labels in self._stages():
            absent: dict[Place, list[str]] = {place: [] for place in places}
            for label in labels:
                for place in open_[label] - self._escaped(label, progress):
                    absent[place].append(label)
                    if not progress.answer:
                        open_[label].remove(place)
            given = [negation(Apply(flag, self._task.who)) for flag in progress.unset]
            if progress.answer:
                given = [Apply(flags[0], self._task.who), *progress.answer]
            yield from self._absences(absent, given)

    def _stages(self) -> Iterator[tuple[_Progress, Sequence[str]]]:
        """Yield the states of a call, each with the labels at which the task can be in it."""
        flags = (*self._task.flags,)
        for unset in dict.fromkeys(((), flags[1:])):
            yield _Progress(unset), self._labels
        if self._local.symbol in self._task.answers:
            return
        tested = ((self._task.origin(path), tests) for path, tests in self._tests.items())
        for label, tests in dict.fromkeys(tested):
            if tests and label in self._labels:
                yield _Progress(flags[1:], tests), [label]
        yield _Progress(flags), self._labels

    def _absences(
        self, absent: Mapping[Place, Sequence[str]], given: Sequence[Term]
    ) -> Iterator[Candidate]:
        """Yield that the value is not in some places, at some labels, if the `given` holds."""
        flow, task, local = self._flow, self._task, self._local
        row, rows = row_of(flow.model, local.symbol), Rows(flow.model)
        value, holds = row[local.column], [has_row(local.symbol, row)]
        if local.symbol in task.answers:
            holds.append(Apply(task.flags[0], task.who))
        issuer = self._supply.issuers[local].of_row(row, "column")
        for place, labels in absent.items():
            symbol = place.symbol
            owners = [one for one in flow.tasks if symbol in one.symbols]
            if not labels or not (symbol.result == BOOL or owners):
                continue
            if place not in self._supply.issuers:
                continue
            other, same_issuer = self._supply.row_with(place, value, issuer.keys, "other")
            cases = rows.cases(Apply(symbol, other)) if symbol.result == BOOL else [other]
            for case in (case for case in cases if case[place.column] == value):
                found, entry = has_row(symbol, case), Apply(symbol, case[: len(symbol.arguments)])
                premises: list[Term] = [task.at(labels), *given, *holds]
                premises += (one.has_value(entry) for one in owners)
                premises += (*issuer.premises, *same_issuer)
                conclusion = negation(found)
                if symbol in task.symbols:  # the task itself may have it there
                    premises.append(found)
                    conclusion = conjunction(map(equal, task.who, case))
                yield Candidate(Kind.FACT, f"fresh {local.symbol.name}", rule(premises, conclusion))

    def _before(self, label: str) -> set[str]:
        """Return the labels at which the task may have waited with this value, up to a label."""
        before = {label}
        while (
            more := {
                self._task.origin(path)
                for path, ends in self._steps.items()
                if path not in self._draws and not before.difference(self._asked).isdisjoint(ends)
            }.intersection((*self._labels, *self._asked)).difference(before)
        ):
            before |= more
        return before

    def _escaped(self, label: str, progress: _Progress) -> set[Place]:
        """Return the places outside the task's own state that the value may have reached."""
        task, draws, before = self._task, self._draws, self._before(label)
        onward = [path for path, ends in self._steps.items() if not before.isdisjoint(ends)]

        def can_be_past(flag: Symbol, call: Path) -> bool:
            """Whether the task can have gone on from a step of its call that has set a flag."""
            return any(
                _can_answer(task, call, self._tests[path])
                if flag == task.flags[0]
                else task.flags[0] not in _found_symbols(path)
                for path in onward
                if task.origin(path) == task.origin(call)
            )

        def has_happened(path: Path) -> bool:
            """Whether the run of the task that has drawn the value can have caused a step."""
            if task.instance(path) is None or not (path in draws or task.origin(path) in before):
                return False
            if path in self._steps:
                return path in onward
            is_current = task.origin(path) == label and _can_answer(task, path, progress.answer)
            return all(
                (is_current and flag not in progress.unset) or can_be_past(flag, path)
                for flag in task.flags
                if path.gains.get(flag)
            )

        happened = set(filter(has_happened, {copy.path for copy in self._copies}))
        own, escaped = set[Place](), set[Place]()
        count = -1
        while count != len(own) + len(escaped):
            count = len(own) + len(escaped)
            for copy in self._copies:
                if not copy.drawn and copy.sources <= escaped:
                    escaped.add(copy.target)
                is_own = copy.path in draws if copy.drawn else copy.sources <= own | escaped
                if is_own and copy.path in happened:
                    (own if copy.target.symbol in task.symbols else escaped).add(copy.target)
        return escaped


def _tests_of_answer(task: TaskState, path: Path) -> tuple[Term, ...]:
    """Return the conditions of a task's step that are about nothing but the answer."""
    who = zip(task.instance(path) or (), task.who, strict=True)
    names = {term: column for term, column in who if isinstance(term, Var)}
    return tuple(
        substituted(literal, names)
        for literal in path.literals
        if (read := {one.symbol for one in applications([literal])})
        and read <= task.answers.keys()
        and free_variables(literal) <= names.keys()
    )


def _can_answer(task: TaskState, call: Path, tests: Iterable[Term]) -> bool:
    """Whether the answer that a step of a service gives may pass some tests."""
    who = zip(task.who, task.instance(call) or (), strict=True)
    names = {column: term for column, term in who if isinstance(column, Var)}
    return all(call.after(substituted(test, names)) != FALSE for test in tests)


def _found_symbols(path: Path) -> set[Symbol]:
    return {literal.symbol for literal in path.literals if isinstance(literal, Apply)}


def _by_distance(copies: Collection[Copy]) -> dict[Place, None]:
    """Return the places, first those that the fewest copies lead to. Their proofs are shortest."""
    places = dict.fromkeys(copy.target for copy in copies if copy.drawn)
    while more := [c.target for c in copies if c.target not in places and c.sources <= {*places}]:
        places |= dict.fromkeys(more)
    return places | dict.fromkeys(copy.target for copy in copies)
