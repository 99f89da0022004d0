"""The places at which tasks wait, and the items that they hold there."""

from collections.abc import Iterator
from typing import NamedTuple

from accordant.inference.derived import awaits_symbol
from accordant.model.layout import symbols_in
from accordant.model.system import Model, Task
from accordant.model.term import (
    BOOL,
    Apply,
    Element,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    exists,
    negation,
)


class Wait(NamedTuple):
    """An `await` of a `task`, whose instances are told apart by a `row`.

    `waits` says that it waits there, and has the event that ends the wait. Of a call, `answered`
    says that it has run. `locals` and `answer` are the variables that have values then.
    """

    task: Task
    row: tuple[Var, ...]
    waits: Term
    answered: Term | None
    locals: tuple[Symbol, ...]
    answer: tuple[Symbol, ...]

    def having(self, symbols: tuple[Symbol, ...], value: Var) -> Iterator[Term]:
        """Yield for each part of some variables that has the sort of a value, that it is that."""
        for symbol in symbols:
            content = [Var(f"part {n}", s) for n, s in enumerate(symbol.arguments[len(self.row) :])]
            if not content and symbol.result == value.sort:
                yield equal(Apply(symbol, self.row), value)
            for part in (part for part in content if part.sort == value.sort):
                row = (value if one == part else one for one in content)
                yield exists(content, Apply(symbol, (*self.row, *row)))

    def holding(self, item: Var) -> Iterator[Term]:
        """Yield the ways in which the task has an item: in a key, in a local, or in its answer."""
        yield from (equal(key, item) for key in self.row[1:] if key.sort == item.sort)
        yield from self.having(self.locals, item)
        if self.answered is not None:
            yield from (conjunction((self.answered, one)) for one in self.having(self.answer, item))

    def outcomes(self, model: Model) -> Iterator[Term]:
        """Yield the cases of the answer: whether it is true or some, or which member of an enum."""
        for symbol in self.answer:
            content = [Var(f"part {n}", s) for n, s in enumerate(symbol.arguments[len(self.row) :])]
            read = Apply(symbol, (*self.row, *content))
            if symbol.result == BOOL:
                yield exists(content, read)
                yield negation(exists(content, read))
        for sort, names in model.enums.items():
            case = Var("a case", sort)
            for has in self.having(self.answer, case):
                for name in names:
                    yield exists((case,), conjunction((equal(case, Element(name, sort)), has)))


def waits_of(model: Model, task: Task) -> Iterator[Wait]:
    """Yield the awaits of a task, the last one first."""
    awaits = awaits_symbol(model, task)
    row = tuple(Var(f"task {n}", sort) for n, sort in enumerate(awaits.arguments))
    role = next(role for role in model.roles if role.name == task.role)
    stored = {one.name: one.stored for one in (*role.variables, *model.ghosts.variables)}
    sleeps = {one.name: one.armed for one in model.timers if one.role == Sort(task.role)}
    calls = {site.label for site in model.calls if (site.role, site.task) == (task.role, task.name)}
    for label in reversed(model.enums[awaits.result]):
        waits = equal(Apply(awaits, row), Element(label, awaits.result))
        names = [name for name, labels in task.scopes if label in labels and name in stored]
        own = (s for name in names if name in task.variables for s in symbols_in(stored[name]))
        answer = (s for name in names if name in task.mailbox for s in symbols_in(stored[name]))
        if label in calls:
            (flag,) = symbols_in(stored[task.mailbox[0]])
            yield Wait(task, row, waits, Apply(flag, row), tuple(own), tuple(answer))
        elif label in sleeps and sleeps[label].arguments == awaits.arguments:
            sleeping = conjunction((Apply(sleeps[label], row), waits))
            yield Wait(task, row, sleeping, None, tuple(own), ())
