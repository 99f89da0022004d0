"""Loops with an unknown number of iterations.

The body is run once, for any element, and its changes are then applied for all elements together.
That summary is only a guess. What makes it right is an induction, whose step becomes a fault: take
any set of iterations that are done, and the summary of these; one more iteration must give the
summary of the larger set, and append what the first run appended. So it holds in every order.

For `for job in expired: self.open.discard(job)`, the summary is that `open` loses the jobs of all
finished iterations, and one more iteration agrees with it. A body that discards a job only while
`open` has more than one would fail the induction, since it depends on the earlier iterations.

A list that the body appends to and never reads needs no induction.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial

from accordant.validation import algebra, logic
from accordant.validation.logic import BOOL, FALSE, TRUE, Row, Symbol, Term, both, either, negate
from accordant.validation.python.heap import Change, Heap, changed, fills_cache
from accordant.validation.python.source import Unsupported
from accordant.validation.values import (
    EMPTY_SET,
    UNSORTED,
    Item,
    Items,
    Loop,
    Product,
    Reference,
    Set,
    Stream,
    Value,
    View,
    cases,
    flattened,
    frozen,
    guarded,
    opened,
    substituted,
    substituted_items,
)

Visit = Callable[[Value], None]

UNREPEATABLE = "the result depends on the order of a set or dict; use `sorted(…, key=repr)`"


@dataclass(frozen=True, slots=True)
class _Iteration:
    """One run of a body: what it does to the cells that were there before."""

    loop: Loop
    changes: tuple[Change, ...]
    appended: dict[int, Items]
    heap: dict[int, Value]


class Machine(Heap):
    """Paths, objects and loops. `enclosing` are the variables of the loops being run."""

    def __init__(self) -> None:
        super().__init__()
        self.enclosing: Row = ()
        self._marks: dict[tuple[str, int], Term] = {}
        self.choices: list[tuple[str, Term, Value]] = []

    def items(self, value: Value) -> Items:
        """Return what iterating over a value yields."""
        found: list[Item | Loop] = []
        sets: Value = EMPTY_SET
        for condition, case in cases(self.narrowed(value)):
            if isinstance(case, View):
                found += guarded(condition, case.items())
                continue
            for own, content in cases(self.snapshot(case) if isinstance(case, Reference) else case):
                if isinstance(content, Stream) and content.journal:
                    raise Unsupported("iteration over the noted writes")
                there = both(condition, own)
                if isinstance(content, Set) and there is not TRUE:
                    # Alternative sets become one loop, as `sorted` and `min` need it.
                    sets = algebra.merge(there, frozen(content), sets)
                else:
                    found += guarded(there, algebra.items_of(content))
        return (*found, *algebra.items_of(sets))

    def for_each(self, value: Value, visit: Visit, partly: bool = False) -> None:
        """Run a body for the elements of a value; if `partly`, for some of them."""
        start = len(self.changes)
        self.iterate(self.items(value), visit, partly)
        for _, case in cases(value):
            for source in case.sources if isinstance(case, View) else (case,):
                for _, reference in cases(source):
                    if isinstance(reference, Reference):
                        self._unchanged(self.resolved(reference), self.changes[start:])

    def _unchanged(self, reference: Reference, changes: Sequence[Change]) -> None:
        for change in changes:
            steps = zip(change.path, reference.path, strict=False)
            apart = any(isinstance(one, str) and one != other for one, other in steps)
            if change.cell == reference.cell and not apart:
                self.fault(change.condition, "unsupported", "a loop changes what it iterates over")

    def iterate(self, items: Items, visit: Visit, partly: bool = False) -> None:
        """Run a body for items, in their order."""
        for item in items:
            if isinstance(item, Loop):
                self.repeat((item,), visit, partly)
                continue
            start = len(self.changes)
            before = set(self.heap) if partly else set()
            self.branch(item.condition, partial(visit, item.value))
            # Nothing else sees an object that the item itself has made, such as a record.
            changes = (change for change in self.changes[start:] if change.cell in before)
            if any(one.operation != "append" and not fills_cache(one) for one in changes):
                raise Unsupported("a generator that changes an object may stop early")

    def repeat(self, loops: Sequence[Loop], visit: Visit, partly: bool = False) -> None:
        """Run a body for the items of several loops, in any order."""
        runs = [self._iteration(opened(loop), TRUE, self.heap, visit, partly) for loop in loops]
        lists = dict.fromkeys(cell for run in runs for cell in run.appended)
        if lists and len(runs) > 1:
            raise Unsupported("a list whose order is not determined")
        done = [self._some(run.loop.variables) for run in runs]
        if any(self._differing(run.heap, self.heap, run) for run in runs):
            self._induction(runs, done, visit, partly)
        for run, some in zip(runs, done, strict=True):
            for change in _lifted(run, some if partly else TRUE):
                self.change(change)
            for cell, items in run.appended.items():
                loop = replace(run.loop, items=items)
                self.change(Change(cell, (), "append", Stream((loop,))))

    def _some(self, variables: Row) -> Term:
        """Return that the variables are in a set of which nothing is known."""
        row = (*self.enclosing, *variables)
        return logic.apply(Symbol("some", tuple(v.sort for v in row), BOOL), *row)

    def _differing(
        self, one: dict[int, Value], other: dict[int, Value], run: _Iteration
    ) -> list[int]:
        return [c for c in self.heap if c not in run.appended and one[c] is not other[c]]

    def _iteration(
        self, loop: Loop, condition: Term, heap: dict[int, Value], visit: Visit, partly: bool
    ) -> _Iteration:
        changes, reads, outer = len(self.changes), len(self.reads), self.enclosing

        def run() -> None:
            self.heap = dict(heap)
            before = dict(self.variables)
            self.iterate(loop.items, visit, partly)
            for name, value in before.items():
                if self.variables.get(name) is not value:
                    raise Unsupported(f"the variable `{name}` is carried through a loop")

        self.enclosing += loop.variables
        end = self.attempt(both(loop.condition, condition), run)
        self.enclosing = outer
        own: list[Change] = []
        appended: dict[int, Items] = {}
        for change in self.changes[changes:]:
            there = self.since(self.condition, change.condition)
            if change.cell not in self.heap:
                continue
            if change.operation == "append" and not change.path:
                assert isinstance(change.value, Stream)
                more = guarded(there, change.value.items)
                appended[change.cell] = (*appended.get(change.cell, ()), *more)
                if change.value.journal:
                    raise Unsupported("a loop copies the noted writes")
            else:
                own.append(replace(change, condition=there))
        del self.changes[changes:]
        if appended.keys() & {*self.reads[reads:], *(change.cell for change in own)}:
            raise Unsupported("a loop reads a list that it appends to")
        return _Iteration(loop, tuple(own), appended, heap if end is None else end.heap)

    def _summary(self, runs: Sequence[_Iteration], done: Sequence[Term]) -> dict[int, Value]:
        heap = dict(self.heap)
        for run, some in zip(runs, done, strict=True):
            for change in _lifted(run, some):
                heap[change.cell] = changed(heap[change.cell], change)
        return heap

    def _induction(
        self, runs: Sequence[_Iteration], done: Sequence[Term], visit: Visit, partly: bool
    ) -> None:
        before = self._summary(runs, done)
        for number, first in enumerate(runs):
            loop = opened(first.loop)
            names = dict(zip(first.loop.variables, loop.variables, strict=True))
            new = negate(logic.substitute(done[number], names))
            second = self._iteration(loop, new, before, visit, partly)
            larger = list(done)
            larger[number] = either(done[number], logic.equal_rows(tuple(names), loop.variables))
            after = self._summary(runs, larger)
            same = [
                algebra.equal(second.heap[cell], after[cell], exact=True)
                for cell in self._differing(second.heap, after, second)
            ]
            for cell in {**first.appended, **second.appended}:
                expected = substituted_items(first.appended.get(cell, ()), names)
                own = second.appended.get(cell, ())
                if getattr(self.heap[cell], "journal", False):
                    same.append(_alike_writes(own, expected, first, cell, done[number]))
                else:
                    same.append(_alike(own, expected))
            wrong = both(loop.condition, new, negate(logic.all_of(same)))
            self.fault(wrong, "unsupported", "the iterations of a loop depend on each other")

    def chosen(self, loop: Loop, value: Value, extra: Term = TRUE, end: int = 0) -> Value:
        """Return `value` at the first row that satisfies `extra`; if `end` is -1, at the last.

        Nothing is known of the order. A mark, which is meant to be true, keeps this choice apart
        from all others that are not made in the same order.
        """
        mark = self._some(())
        if loop.sorting not in ("", UNSORTED):
            mark = self._marks.setdefault((loop.sorting, end), logic.constant("some", BOOL))
        return substituted(value, logic.choose(loop.variables, loop.condition, both(extra, mark)))

    def in_order(self, loop: Loop) -> None:
        """Note that a result depends on the order of a loop."""
        self.fault(TRUE if loop.sorting == UNSORTED else FALSE, "unsupported", UNREPEATABLE)

    def note_choice(self, name: str, value: Value) -> None:
        """Record a value that may be what the model picks. It is a hint, and is not trusted."""
        if not self.enclosing:
            self.choices.append((name, self.condition, value))


def _lifted(run: _Iteration, some: Term) -> list[Change]:
    return [
        replace(
            change,
            rounds=(*run.loop.variables, *change.rounds),
            condition=both(change.condition, some),
        )
        for change in run.changes
    ]


def _alike(one: Items, other: Items) -> Term:
    """Return that two runs of the same statements appended the same."""
    if len(one) != len(other):
        return FALSE
    found = []
    for a, b in zip(one, other, strict=True):
        if isinstance(a, Item) and isinstance(b, Item):
            variables, same = tuple[Term, ...](), algebra.equal(a.value, b.value, exact=True)
        elif isinstance(a, Loop) and isinstance(b, Loop) and _same_range(a, b):
            a = opened(a)
            b = opened(b, a.variables)
            variables, same = a.variables, _alike(a.items, b.items)
        else:
            return FALSE
        agree = both(logic.equal(a.condition, b.condition), logic.implies(a.condition, same))
        found.append(logic.forall(variables, agree))
    return logic.all_of(found)


def _alike_writes(real: Items, expected: Items, run: _Iteration, cell: int, done: Term) -> Term:
    """Return that a run noted the expected writes, except for those that were noted before.

    Only one statement may write such a place. All its writes there are equal, or the check of
    durable writes fails; so leaving out a repetition changes nothing.
    """
    every = (replace(run.loop, items=run.appended.get(cell, ())),)
    earlier = list(flattened((replace(every[0], condition=done),)))
    pairs, found = (list(flattened(real)), list(flattened(expected))), []
    if not len(pairs[0]) == len(pairs[1]) == len(earlier):
        return FALSE
    for number, ((own, there, write), (row, due, wanted)) in enumerate(zip(*pairs, strict=True)):
        if [variable.sort for variable in own] != [variable.sort for variable in row]:
            return FALSE
        names = dict(zip(own, row, strict=True))
        there, write = logic.substitute(there, names), substituted(write, names)
        variables, condition, before = earlier[number]
        repeats = logic.exists(
            variables, both(condition, algebra.equal(before, wanted, exact=True))
        )
        rivals = (
            logic.exists(variables, both(condition, _same_place(other, wanted)))
            for index, (variables, condition, other) in enumerate(flattened(every))
            if index != number
        )
        needless = both(repeats, negate(logic.any_of(rivals)))
        right = both(due, algebra.equal(write, wanted, exact=True))
        found.append(logic.forall(row, logic.ite(there, right, logic.implies(due, needless))))
    return logic.all_of(found)


def _same_place(one: Value, other: Value) -> Term:
    """Return that two writes have the same variable and keys."""
    assert isinstance(one, Product)
    assert isinstance(other, Product)
    variable = algebra.equal(one.parts[0], other.parts[0])
    return variable if variable is FALSE else algebra.equal(one.parts[1], other.parts[1])


def _same_range(one: Loop, other: Loop) -> bool:
    sorts = ([variable.sort for variable in loop.variables] for loop in (one, other))
    return one.ordered == other.ordered and next(sorts) == next(sorts)
