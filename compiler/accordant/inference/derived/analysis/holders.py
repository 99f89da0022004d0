"""What can hold a fact over time: a waiting task, an answer, a message, a late call, a variable."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import chain, islice, product

from accordant.inference.derived.analysis.literals import (
    applications,
    canonical,
    is_set,
    substituted,
)
from accordant.inference.derived.analysis.paths import Path, with_singles
from accordant.inference.language import argument_shapes, cases_of
from accordant.inference.printing import waits_at
from accordant.model.formulas import forms
from accordant.model.formulas.operations import contains
from accordant.model.layout import leaves, symbols_in
from accordant.model.sorts import MapSort
from accordant.model.system import Crashed, Model, Task
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Element,
    Equal,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    equal,
    free_variables,
    negation,
)

_CASES = 32
"""The most combinations of the cases of the unions in one row."""


def columns(model: Model, sorts: Sequence[Sort], prefix: str = "column") -> tuple[Term, ...]:
    """Return a variable for each sort, or the node of a single role."""
    return tuple(with_singles(model, Var(f"{prefix} {n}", sort)) for n, sort in enumerate(sorts))


class TaskState:
    """The symbols of a task. `who` stands for its node and keys.

    `locals` and `answers` have for each symbol the labels at which it has a value.
    """

    def __init__(self, model: Model, task: Task) -> None:
        role = next(role for role in model.roles if role.name == task.role)
        variables = (*role.variables, *model.ghosts.variables)
        stored = {variable.name: [*symbols_in(variable.stored)] for variable in variables}
        scopes = dict(task.scopes)
        scoped = {s: labels for name, labels in scopes.items() for s in stored.get(name, ())}
        self._model, self.task = model, task
        self.awaits = stored[task.variables[0]][0]
        self.flags = [s for name in task.mailbox if name not in scopes for s in stored[name]]
        self.answers = {s: labels for s, labels in scoped.items() if not s.holder}
        self.locals = {s: labels for s, labels in scoped.items() if s.holder}
        self.symbols = {self.awaits, *self.flags, *scoped}
        self.idle, *self.labels = model.enums[self.awaits.result]
        self.who = columns(model, self.awaits.arguments)
        self.sites = {c.label: c for c in model.calls if (c.role, c.task) == (task.role, task.name)}

    def at(self, labels: Sequence[str], who: tuple[Term, ...] | None = None) -> Term:
        """Return that the task, or that of a given node and keys, waits at one of some labels."""
        return waits_at(Apply(self.awaits, who or self.who), labels, (self.idle, *self.labels))

    def has_value(self, applied: Apply) -> Term:
        """Return that a local is in scope, or that an answer has come."""
        who, symbol = applied.arguments[: len(self.who)], applied.symbol
        labels = self.locals.get(symbol) or self.answers[symbol]
        there = self.at(labels, who)
        return there if symbol in self.locals else conjunction((there, Apply(self.flags[0], who)))

    def instance(self, path: Path) -> tuple[Term, ...] | None:
        """Return the node and keys of the task for which a path is taken, if there is one."""
        for literal in path.literals:
            match literal:
                case Equal(left=Apply(symbol=self.awaits, arguments=who), right=Element()):
                    return who
                case _:
                    pass
        starts = self.awaits in path.updates and not isinstance(path.action.trigger, Crashed)
        return (path.node,) if starts and len(self.who) == 1 else None

    def origin(self, path: Path) -> str:
        """Return the label at which the task of a path waits before it."""
        found = path.table.get(Apply(self.awaits, self.instance(path) or ()))
        return found.name if isinstance(found, Element) else self.idle

    def ends(self, path: Path) -> Sequence[str]:
        """Return the labels at which the task may wait after a path through its code."""
        found = path.after(Apply(self.awaits, self.instance(path) or ()))
        return [found.name] if isinstance(found, Element) else self.labels

    def is_continued_by(self, path: Path) -> bool:
        """Whether a path runs code of this task."""
        trigger = path.action.trigger
        if path.action.role != self.task.role or isinstance(trigger, Crashed):
            return False
        return self.instance(path) is not None and not path.action.skips


def tasks_of(model: Model) -> list[TaskState]:
    """Return the tasks of which a model, which may be a slice, has kept all symbols."""
    roles = {role.name: {v.name for v in role.variables} for role in model.roles}
    ghosts = {variable.name for variable in model.ghosts.variables}
    return [
        TaskState(model, task)
        for task in model.tasks
        if task.variables[0] in roles.get(task.role, ())
        and ghosts.issuperset({*task.mailbox} - dict(task.scopes).keys())
    ]


@dataclass(frozen=True, eq=False)
class Holder:
    """The values of some variables for which the literals of a `premise` hold.

    It has the facts of its `parent` too. A holder of a `task` is about one `label`, and may be
    about the state in which the call there is `answered`. `subject`: the function whose value the
    holder is about.
    """

    name: str
    premise: tuple[Term, ...]
    parent: Holder | None = None
    task: TaskState | None = None
    label: str = ""
    answered: bool = False
    subject: Apply | None = None
    is_joint: bool = False
    """Whether its premise names the contents of several locals, so that facts can relate them."""
    is_phase: bool = False
    """Whether it has those of its parent's records in which a flag or an enum has one value."""

    @cached_property
    def row(self) -> Apply:
        """The application that the last literal of the premise is about."""
        return applications(self.premise[-1:])[0]

    @property
    def is_case(self) -> bool:
        """Whether it is one case of the unions in its parent's row."""
        parent = None if self.is_phase else self.parent
        return parent is not None and len(parent.premise) == len(self.premise)

    @cached_property
    def variables(self) -> tuple[Var, ...]:
        """The free variables of the premise."""
        return tuple(sorted(set[Var]().union(*map(free_variables, self.premise)), key=repr))

    @cached_property
    def node(self) -> Term | None:
        """The node in whose state it is."""
        if self.task is not None:
            return self.task.who[0]
        return self.row.arguments[0] if self.row.symbol.holder else None

    def is_its_entry(self, applied: Apply) -> bool:
        """Whether an atom is about the row of a table that it is, and so says nothing new."""
        keys = len(applied.arguments) - applied.symbol.unique
        is_table = self.task is None and applied.symbol == self.row.symbol and applied.symbol.unique
        return bool(is_table) and applied.arguments[:keys] == self.row.arguments[:keys]

    def owns(self, applied: Apply) -> bool:
        """Whether a value is part of the holder, so that it does not change while that lasts."""
        task = self.task
        if task is None:
            return applied == self.subject
        answer = task.answers.get(applied.symbol, ()) if self.answered else ()
        in_scope = self.label in task.locals.get(applied.symbol, answer)
        return in_scope and applied.arguments[: len(task.who)] == task.who


class Rows:
    """Splits rows by the cases of the unions and options in them."""

    def __init__(self, model: Model) -> None:
        self._shapes = argument_shapes(model)
        signatures = (*model.messages, *model.requests, *model.outputs)
        self._histories = {h.symbol: (one, h) for one in signatures for h in one.histories}

    def cases(self, row: Apply) -> list[tuple[Term, ...]]:
        """Return the arguments of a row with each combination of tags, and blanks where unused."""
        if row.symbol in self._shapes:
            return cases_of(self._shapes[row.symbol], row.arguments)
        if row.symbol not in self._histories:
            return [row.arguments]
        signature, history = self._histories[row.symbol]
        parts = [[row.arguments[: 1 + (history.receiver is not None)]]]
        for field, tag, payload in signature.split(history, row.arguments):
            own: list[tuple[Term, ...]] = cases_of(field.shape, payload) if payload else [()]
            if not isinstance(tag, bool):
                own = [(FALSE, *field.blanks), *((TRUE, *one) for one in own)]
            parts.append(own)
        return [tuple(chain(*one)) for one in islice(product(*parts), _CASES)]


def holders_of(
    model: Model, paths: Sequence[Path], tasks: Mapping[TaskState, Collection[Path]]
) -> Iterator[Holder]:
    """Yield the holders of a model, each after its parent. Each task comes with its paths."""
    rows = Rows(model)
    for task in tasks:
        for label in task.labels:
            steps = [path for path in tasks[task] if task.origin(path) == label]
            yield from _of_site(model, rows, task, label, steps)
    of_tasks = {symbol for task in tasks for symbol in task.symbols}
    timed = {s.holder for s in model.symbols if s.kind == "deadline" and s.holder}
    for update in model.initial:
        symbol = update.symbol
        is_timing = symbol.kind in ("deadline", "phase") and symbol.holder in timed
        if symbol in of_tasks or not (symbol.is_history or symbol.kind == "variable" or is_timing):
            continue
        row = Apply(symbol, columns(model, symbol.arguments))
        name = f"{symbol.kind} {symbol.declared}" if symbol.is_history else symbol.name
        initial = substituted(update.value, dict(zip(update.formals, row.arguments, strict=True)))
        if symbol.result == BOOL:
            if initial == FALSE:
                whole = Holder(name, (row,))
                yield from (*_with_cases(rows, whole), *_in_records(model, rows, whole))
                yield from _in_phases(model, paths, whole)
        elif symbol.result in model.enums:
            members = (Element(member, symbol.result) for member in model.enums[symbol.result])
            yield from (Holder(name, (Equal(row, one),)) for one in members if one != initial)
        else:
            yield Holder(name, (negation(canonical(equal(row, initial))),), subject=row)


def _of_site(
    model: Model, rows: Rows, task: TaskState, label: str, steps: Sequence[Path]
) -> Iterator[Holder]:
    """Yield the holders of a task at one label, from which some `steps` continue."""
    name = f"{task.task.role}.{task.task.name}"
    site = Holder(name, (task.at([label]),), None, task, label)
    parents = [(site, task.locals)]
    if label in task.sites:
        premise = (*site.premise, Apply(task.flags[0], task.who))
        parents.append((Holder(f"{name} answer", premise, site, task, label, True), task.answers))
    contents: list[Apply] = []
    for parent, scopes in parents:
        yield parent
        symbols = [s for s, labels in scopes.items() if label in labels and s.result == BOOL]
        for symbol in symbols:
            row = Apply(symbol, columns(model, symbol.arguments))
            yield from _with_cases(rows, _child(parent, (*parent.premise, row)))
            if len(row.arguments) == len(task.who) + symbol.unique:  # an option or a flag
                yield _child(parent, (*parent.premise, negation(is_set(row))))
        named = [_named_row(model, task, symbol) for symbol in symbols]
        contents += (row for row in named if _is_always_set(task, row.symbol, parent, steps))
        yield from _joint(rows, parent, contents, named)
        # A number in an answer may be related to one local, as in `answer <= Db.last[tenant]`.
        has_scalar = any(label in labels and s.result != BOOL for s, labels in scopes.items())
        if parent.answered and has_scalar and len(contents) == 1 and contents[0] not in named:
            yield replace(_child(parent, (*parent.premise, *contents)), is_joint=True)


def _named_row(model: Model, task: TaskState, symbol: Symbol) -> Apply:
    """Return a row of a local or an answer, with variables that no other one has."""
    own = columns(model, symbol.arguments[len(task.who) :], f"column of {symbol.name}")
    return Apply(symbol, (*task.who, *own))


def _is_always_set(task: TaskState, symbol: Symbol, parent: Holder, steps: Sequence[Path]) -> bool:
    """Whether a local or an answer is an option only because its type has no default value."""
    if not symbol.unique or len(symbol.arguments) != len(task.who) + symbol.unique:
        return False
    read = [{one.symbol for one in path.literals if isinstance(one, Apply)} for path in steps]
    return all(symbol in own for own in read if not parent.answered or task.flags[0] in own)


def _joint(
    rows: Rows, parent: Holder, contents: Sequence[Apply], named: Sequence[Apply]
) -> Iterator[Holder]:
    """Yield holders for all `contents` together, also with each case of one of the `named` rows."""
    premises: list[tuple[Term, ...]] = [(*contents,)]
    for row in named:
        others = [content for content in contents if content != row]
        if row not in contents:
            premises.append((*others, row))
        cases = (case for case in rows.cases(row) if case != row.arguments)
        premises += ((*others, Apply(row.symbol, case)) for case in cases)
    for premise in premises:
        if len(premise) > 1:
            yield replace(_child(parent, (*parent.premise, *premise)), is_joint=True)


def _child(parent: Holder, premise: tuple[Term, ...]) -> Holder:
    return Holder(parent.name, premise, parent, parent.task, parent.label, parent.answered)


def _in_records(model: Model, rows: Rows, table: Holder) -> Iterator[Holder]:
    """Yield the holders that the fields of a role's records would be as variables, if it sends.

    There is one for each value of a flag or an enum, and one for the elements of a set.
    """
    row = table.row
    senders = {history.sender.name for one in model.messages for history in one.histories}
    if not row.symbol.unique or row.symbol.holder not in senders:
        return
    cases = rows.cases(row)
    sets = {one.sort: leaves(one.key) for one in model.sorts_of(MapSort) if one.value is None}
    for column in row.arguments[-row.symbol.unique :]:
        if not isinstance(column, Var) or not all(column in case for case in cases):
            continue  # it is a tag, or belongs to one
        members = (Element(name, column.sort) for name in model.enums.get(column.sort, ()))
        for value in (FALSE, TRUE) if column.sort == BOOL else members:
            yield Holder(table.name, (substituted(row, {column: value}),), table, is_phase=True)
        if column.sort in sets:
            element = contains(column, columns(model, sets[column.sort], "element"))
            yield Holder(table.name, (element, row), table)


def _in_phases(model: Model, paths: Sequence[Path], tally: Holder) -> Iterator[Holder]:
    """Yield a holder for each phase in which a set of nodes grows, if there are several.

    A phase is a value of a flag or an enum of the same node and keys.
    """
    row = tally.row
    roles = {role.sort for role in model.roles}
    if not row.symbol.holder or row.symbol.unique or row.symbol.arguments[-1] not in roles:
        return
    phases: dict[Apply, dict[Term, None]] = {}
    for path in paths:
        for write in path.gains.get(row.symbol, ()):
            for literal in path.literals:
                for read in applications([literal]):
                    count = len(read.arguments)
                    is_own = 0 < count < len(write.row) and read.arguments == write.row[:count]
                    if is_own and read.symbol.kind == "variable" and _is_phase(literal, read):
                        own = Apply(read.symbol, row.arguments[:count])
                        phases.setdefault(own, {})[forms.replace(literal, {read: own})] = None
    for tests in (tests for tests in phases.values() if len(tests) > 1):
        yield from (Holder(tally.name, (test, row), tally) for test in tests)


def _is_phase(literal: Term, read: Apply) -> bool:
    if isinstance(literal, Equal):
        return literal.left == read and isinstance(literal.right, Element)
    return literal in (read, negation(read))


def _with_cases(rows: Rows, holder: Holder) -> Iterator[Holder]:
    yield holder
    for case in rows.cases(holder.row):
        if case != holder.row.arguments:
            yield _child(holder, (*holder.premise[:-1], Apply(holder.row.symbol, case)))
