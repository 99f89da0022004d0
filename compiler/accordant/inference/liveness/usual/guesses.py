"""The steps that the usual argument may have."""

from collections.abc import Iterable, Iterator, Sequence
from itertools import chain, combinations, combinations_with_replacement, permutations, product
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from accordant.inference.derived import timer_facts
from accordant.inference.liveness.usual.queue import Count, Queue
from accordant.inference.liveness.usual.tables import Tables, both
from accordant.inference.liveness.usual.tasks import Wait, waits_of
from accordant.model.fairness import Fairness, row_of
from accordant.model.formulas.forms import instantiate, numbered, rename
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.system import Eventuality
from accordant.model.term import (
    INT,
    ONE,
    TRUE,
    ZERO,
    Apply,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    disjunction,
    equal,
    forall,
    implication,
    negation,
    symbols_of,
)


class Guess(Struct, frozen=True, cache_hash=True):
    """A step of a proof, with a function for each column of a table.

    The `variables` of a `never` are those of its `exists`. A guess is tried only once the one that
    it `needs` holds. `edge` is the value of the last variable that leaves a counter's set next.
    A guess that `is_usual` belongs in an outline even if it fails. One that `is_implicit` need not
    be written, since `verify` adds it to a written proof. One that `is_auxiliary` serves only the
    guess that needs it.
    """

    kind: Literal["inductive", "meanwhile", "choose", "always", "shrinks", "never", "every"]
    variables: tuple[Var, ...]
    formula: Term
    needs: Guess | None = None
    edge: Term | None = None
    name: str = ""
    is_usual: bool = False
    is_implicit: bool = False
    is_auxiliary: bool = False

    @property
    def is_plain(self) -> bool:
        """Whether it is a step of the plain argument, or what one of those takes for granted."""
        return self.is_usual or self.is_implicit

    def given(self, case: Term) -> Guess:
        """Return the step that says the same in one case, and nothing in the others."""
        return replace(self, formula=conjunction((case, self.formula)))


class Guesses:
    """The guesses for one claim."""

    def __init__(self, fairness: Fairness, tables: Tables, queue: Queue) -> None:
        self._fairness = fairness
        self._model = fairness.context.model
        self._claim: Eventuality = fairness.context.claim
        self._tables = tables
        self._queue = queue
        self._subject = queue.subject
        self._item = queue.item
        self._statuses = [*chain(*queue.statuses)]
        self._waits = [wait for task in self._model.tasks for wait in waits_of(self._model, task)]
        requests = {request.name for request in self._model.requests}
        self._own_waits = [wait for wait in self._waits if wait.task.name not in requests]
        """Those of the tasks that timers or messages start. No request is sure to come."""

    def of(self, formula: Term, subject: Var) -> Term:
        """Return what a formula about the queue's item says of another variable."""
        return instantiate(formula, {self._item: subject})

    def _of_any(self, formula: Term) -> Term:
        """Return what a formula about the claim's variable says of the queue's item."""
        return instantiate(self._tables.columns.term(formula), {self._subject: self._item})

    # --- before the tail ---

    def invariants(self) -> Iterator[Guess]:
        """Yield how timers, sets, statuses and counters may depend on each other."""
        for fact in timer_facts(self._model):
            yield Guess("inductive", (), fact, is_implicit=True)
        started = {(task.role, task.name) for task in self._model.tasks}
        for timer in self._model.timers:
            if not timer.fields and (timer.role.name, timer.name) not in started:
                row = row_of(timer.armed)
                is_up = self._fairness.context.in_phase(row[0], "Up")
                yield Guess(
                    "inductive", (), forall(row, implication(is_up, Apply(timer.armed, row)))
                )
        for formula in dict.fromkeys(self._of_rows()):
            if formula != TRUE:
                yield Guess("inductive", (), forall((self._item,), formula))
        if any(symbol.is_history for symbol in symbols_of(self._claim.before)):
            yield from (Guess("inductive", (), one) for one in self._acknowledged_is_stored())

    def _acknowledged_is_stored(self) -> Iterator[Term]:
        """Yield that a premise about an output means a stored item, as a call that has run does."""
        stored = disjunction(self._queue.sets)
        conclusion = self.of(stored, self._subject)
        yield forall(self._claim.variables, implication(self._claim.before, conclusion))
        for wait in self._waits:
            for holds in wait.holding(self._item):
                if wait.answered is not None:
                    has_run = conjunction((wait.waits, wait.answered, holds))
                    yield forall((*wait.row, self._item), implication(has_run, stored))

    def _of_rows(self) -> Iterator[Term]:
        queue = self._queue
        guarded = self._tables.guarded
        for one, other in permutations(queue.sets, 2):
            yield implication(one, other)
        for one, other in combinations(queue.sets, 2):
            yield implication(one, negation(other))
        for status, member in product(self._statuses, queue.sets):
            if symbols_of(member) - symbols_of(status):
                yield implication(status, member)
                yield implication(member, status)
        for count in queue.counts:
            for state in (*self._statuses, *queue.sets):
                yield implication(state, guarded(_has_room(count)))
            yield negation(guarded(negation(at_most(ZERO, count.value))))
        for cell, symbol in product(queue.cells, self._model.symbols):
            service = cell.arguments[:1]
            if (
                symbol.holder
                and symbol.arguments == (service[0].sort,)
                and symbol.result == cell.sort
            ):
                last = Apply(symbol, service)
                if symbol.kind == "variable" and cell.sort == INT:
                    yield negation(guarded(negation(at_most(cell, last))))
                elif less := self._model.orders.get(cell.sort):
                    yield negation(guarded(Apply(less, (last, cell))))

    def lasting(self) -> Iterator[Guess]:
        """Yield what may hold from the premise until the goal."""
        sets = self._queue.sets
        goal = symbols_of(self._tables.columns.term(self._claim.after)) - {
            *self._model.singles.values()
        }
        waiting = [one for one in sets if goal.isdisjoint(symbols_of(one))]
        yield Guess("meanwhile", (), self._tables.columns.term(self._claim.before))
        unions = (disjunction(some) for some in (*combinations(waiting, 2), waiting, sets) if some)
        for formula in dict.fromkeys((*sets, *unions)):
            yield Guess("meanwhile", (), self.of(formula, self._subject))

    def unfinished(self, lasting: Iterable[Guess]) -> Term:
        """Return that the queue's item is stored like the claim's, and is short of the goal."""
        stored = [one.formula for one in lasting]
        stored = [one for one in stored if not any(s.is_history for s in symbols_of(one))]
        is_stored = self._of_any(conjunction(stored[:1]))
        return both(is_stored, self._of_any(negation(self._claim.after)))

    def blockers(self, unfinished: Term) -> Iterator[tuple[Term, Term]]:
        """Yield a status in which the item may wait for the other one, and how that one is."""
        queue = self._queue
        swapped: dict[Var, Term] = {queue.item: queue.other, queue.other: queue.item}
        for reference, status in product(queue.references, (*self._statuses, *queue.sets)):
            is_free = self.of(both(unfinished, negation(status)), queue.other)
            yield status, conjunction((instantiate(reference, swapped), is_free))
            yield status, conjunction((reference, is_free))

    # --- the tail ---

    def first(self, subject: Var) -> Iterator[Guess]:
        """Yield the steps of the plain argument about a subject."""
        queue = self._queue
        for count in queue.counts:
            guess = self._counting(count, (), TRUE)
            assert guess.edge is not None
            formula = self.of(guess.formula, subject)
            yield replace(guess, formula=formula, edge=self.of(guess.edge, subject), is_usual=True)
        for deadline in queue.deadlines:
            is_early = self.of(self._tables.guarded(deadline), subject)
            settles = Guess("shrinks", (), is_early, is_usual=True)
            yield settles
            yield Guess("never", (), is_early, needs=settles, is_usual=True)
        for order in queue.orders:
            ahead = instantiate(order.ahead, {queue.other: subject})
            rivals = conjunction((self._tables.guarded(order.condition), ahead))
            yield Guess("shrinks", (self._item,), rivals, is_usual=True)
        for wait in self._own_waits:
            if wait.answered is not None:
                has_run = conjunction((wait.waits, wait.answered))
                yield Guess("shrinks", wait.row, has_run, is_implicit=True)
                yield Guess("never", wait.row, wait.waits, is_usual=True)
        for timer in self._model.timers:
            row = row_of(timer.armed)
            yield Guess("never", row, Apply(timer.armed, row), is_usual=True)

    def groups(self, subject: Var) -> list[list[Guess]]:
        """Return that a subject's statuses settle, in groups that each tell cases apart."""
        queue = self._queue
        groups = (*queue.statuses, queue.sets, [*map(negation, queue.sets)])
        return [[Guess("shrinks", (), self.of(one, subject)) for one in group] for group in groups]

    def further(self, subject: Var, unfinished: Term) -> Iterator[Guess]:
        """Yield steps about all items ahead of a subject, and about the tasks that hold them."""
        queue = self._queue
        yield from chain(*self.groups(subject))
        yield from self._holders(equal(self._item, subject), None)
        aheads = (instantiate(order.ahead, {queue.other: subject}) for order in queue.orders)
        for ahead in dict.fromkeys(aheads if queue.orders else (TRUE,)):
            scope = conjunction((unfinished, ahead))
            settles = Guess("shrinks", (self._item,), scope)
            yield settles
            yield from self._sets_within(scope, settles)
            yield from self._holders(scope, settles)
            if not self._claim.stable:  # a call is sure to be answered only if its item is fixed
                yield from self._holders(negation(scope), settles)
        for wait in self._own_waits:
            for outcome in wait.outcomes(self._model) if wait.answered is not None else ():
                assert wait.answered is not None
                yield Guess("shrinks", wait.row, conjunction((wait.waits, wait.answered, outcome)))
        yield from () if self._claim.stable else self._delayed_calls(subject)

    def _sets_within(self, scope: Term, needs: Guess | None = None) -> Iterator[Guess]:
        """Yield that the counters and statuses of some items settle.

        Solvers seldom find the right instance of a set of pairs of an item and a number. So a
        second step restates it with the counter's own value, which they can match.
        """
        queue = self._queue
        for count in queue.counts:
            left = self._counting(count, (self._item,), scope)
            left = replace(left, needs=needs, is_auxiliary=True)
            yield left
            stands = equal(count.value, left.variables[-1]), _has_room(count)
            formula = conjunction((scope, self._tables.guarded(conjunction(stands))))
            yield Guess("shrinks", left.variables, formula, left, count.value)
        for state in (*self._statuses, *queue.sets):
            if (formula := conjunction((scope, state))) != scope:
                yield Guess("shrinks", (self._item,), formula, needs)

    def _counting(self, count: Count, variables: tuple[Var, ...], scope: Term) -> Guess:
        """Return that the values between a counter and its bound become fewer."""
        value = Var("number", INT)
        if count.rises:
            ends = negation(at_most(value, count.value)), at_most(value, count.bound)
            edge = arithmetic("+", count.value, ONE)
        else:
            ends = negation(at_most(value, count.bound)), at_most(value, count.value)
            edge = count.value
        formula = conjunction((scope, self._tables.guarded(conjunction(ends))))
        return Guess("shrinks", (*variables, value), formula, edge=edge)

    def _holders(self, condition: Term, needs: Guess | None) -> Iterator[Guess]:
        """Yield that tasks cease to hold the items with some condition."""
        for wait in self._own_waits:
            for holds in wait.holding(self._item):
                has_one = exists_conjunction((self._item,), (holds, condition))
                state = conjunction((wait.waits, has_one))
                if wait.answered is not None:
                    has_run = conjunction((wait.waits, wait.answered, has_one))
                    yield Guess("shrinks", wait.row, has_run, needs)
                yield Guess("never", wait.row, state, needs)
                yield Guess("shrinks", wait.row, state, needs)

    def _delayed_calls(self, subject: Var) -> Iterator[Guess]:
        """Yield that the delayed calls about a subject run out."""
        for symbol in self._model.symbols:
            if symbol.arguments[:1] == (self._model.call_sort,) and symbol.mutable:
                row = row_of(symbol)
                for key in (one for one in row if one.sort == subject.sort):
                    call = instantiate(Apply(symbol, row), {key: subject})
                    yield Guess("shrinks", tuple(one for one in row if one != key), call)

    # --- a stable network ---

    def within_an_instant(self, task: str) -> Iterator[Guess]:
        """Yield the sets that a task may use up while no time passes."""
        queue = self._queue
        conditions = (self._tables.guarded(order.condition) for order in queue.orders)
        guesses = [Guess("every", (self._item,), one, is_usual=True) for one in conditions]
        guesses += (Guess("every", (self._item,), member) for member in queue.sets)
        for member in queue.sets:
            guesses += self._sets_within(member)
        for wait in self._waits:
            if wait.task.name == task and wait.answered is not None:
                has_run = conjunction((wait.waits, wait.answered))
                cases = (conjunction((has_run, one)) for one in wait.outcomes(self._model))
                guesses += (Guess("every", wait.row, one) for one in (wait.waits, has_run, *cases))
        for guess in guesses:
            needs = guess.needs and replace(guess.needs, kind="every", name=task)
            yield replace(guess, kind="every", name=task, needs=needs)

    def undisturbed(self) -> Iterator[Guess]:
        """Yield that tasks take turns, so that an item stays as its holder has found it."""
        yield from (Guess("always", (), one) for one in self._turns())
        queue = self._queue
        timed = (literal for one in queue.timed for literal in (one, negation(one)))
        states = (*self._statuses, *queue.sets, *map(self._tables.guarded, timed))
        for wait in (wait for wait in self._own_waits if wait.answered is not None):
            assert wait.answered is not None
            for holds in wait.holding(self._item):
                is_local = wait.answered not in (holds, *getattr(holds, "operands", ()))
                given = wait.waits, holds, negation(wait.answered) if is_local else TRUE
                for state in (*states, *self._copies(wait)):
                    formula = implication(conjunction(given), state)
                    yield Guess("always", (), forall((*wait.row, self._item), formula))

    def _copies(self, wait: Wait) -> Iterator[Term]:
        """Yield that a task has a value of its item, such as the token of its lock."""
        guarded = self._tables.guarded
        for cell, is_present in self._queue.cells.items():
            value = Var("a value", cell.sort)
            for has in wait.having((*wait.locals, *wait.answer), value):
                yield guarded(conjunction((is_present, instantiate(has, {value: cell}))))
            if cell.sort == wait.row[0].sort:
                yield guarded(conjunction((is_present, equal(cell, wait.row[0]))))

    def _turns(self) -> Iterator[Term]:
        """Yield for each pair of tasks that no two instances of them are in a call at once."""
        calls: dict[tuple[str, str], list[Wait]] = {}
        for wait in (wait for wait in self._waits if wait.answered is not None):
            calls.setdefault((wait.task.role, wait.task.name), []).append(wait)
        for own, other in combinations_with_replacement(calls.values(), 2):
            new = numbered("other task ")
            row: Sequence[Var] = [*map(new, other[0].row)]
            names: dict[Var, Term] = dict(zip(other[0].row, row, strict=True))
            both = (
                disjunction(wait.waits for wait in own),
                rename(disjunction(wait.waits for wait in other), new, names),
            )
            same = conjunction(map(equal, own[0].row, row)) if own is other else negation(TRUE)
            yield forall((*own[0].row, *row), implication(conjunction(both), same))


def _has_room(count: Count) -> Term:
    """Return that a counter has not reached its bound."""
    if count.rises:
        return negation(at_most(count.bound, count.value))
    return negation(at_most(count.value, count.bound))
