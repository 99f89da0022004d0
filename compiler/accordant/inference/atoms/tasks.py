"""Atoms for tasks: that one waits somewhere, with some local or answer; that a call is delayed.

A task can end at any time, and a delayed call need never land. So nothing depends on one being
there, and a lemma only ever denies that some are there together: these atoms are never negated.
Nor do they mention a local outside its scope, or an answer that has not come. What is left is an
annotation of each `await`, and few formulas of that form hold in all samples by accident.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.inference.language import NEVER, PART, SENDER, Atom, rows, variables
from accordant.inference.printing import TaskNames, waits_at
from accordant.model.layout import symbols_in
from accordant.model.sorts import OpaqueSort
from accordant.model.system import Model, Task
from accordant.model.term import (
    Apply,
    Quantified,
    Symbol,
    Term,
    Var,
    conjunction,
    free_variables,
    negation,
    subterms,
)

_SITE, _IDLE = 6, 10
"""The cost of saying where a task waits, and that it is idle. Each flag adds one."""

_LESS = 3
"""The discount for a local variable, whose atom usually comes with a site."""

_DETOUR = 14
"""The extra cost of successors and of `new` or `down`, which often hold by accident in long
samples."""

_IDENTITY = 6
"""The extra cost of distinguishing equal calls."""


@dataclass(frozen=True, slots=True)
class _Task:
    """The symbols of a task that a model has left. `scopes` are by symbol; see `Task`."""

    awaits: Symbol
    labels: tuple[str, ...]
    flags: tuple[Symbol, ...]
    scopes: dict[Symbol, tuple[str, ...]]

    def at(self, who: Sequence[Term], labels: Sequence[str], *flags: bool) -> Term:
        """Return that the task of a node and its keys waits at some sites, with the first flags."""
        atoms = (Apply(flag, tuple(who)) for flag in self.flags)
        said = (atom if true else negation(atom) for atom, true in zip(atoms, flags, strict=False))
        return conjunction((waits_at(Apply(self.awaits, tuple(who)), labels, self.labels), *said))


def with_tasks(model: Model, atoms: Iterable[Atom]) -> Iterator[Atom]:
    """Yield the atoms for tasks, and those of some others that do not mention any."""
    tasks = [one for task in model.tasks if (one := _symbols(model, task))]
    owners = {s: task for task in tasks for s in (task.awaits, *task.flags, *task.scopes)}
    delayed = TaskNames(model).delayed
    opaque = frozenset(declaration.sort for declaration in model.sorts_of(OpaqueSort))
    used = _used_values(model)
    for atom in atoms:
        applications = [a for a in subterms(atom.term) if isinstance(a, Apply) and a.symbol.mutable]
        if any(applied.symbol in used for applied in applications):
            continue
        if any(applied.symbol in owners for applied in applications):
            task = owners.get(applications[0].symbol)
            if task and applications[0].symbol in task.scopes and atom.kind in ("atom", "value"):
                yield from _of_local(task, atom, applications[0])
        elif calls := [applied for applied in applications if applied.symbol in delayed]:
            if atom.kind == "atom":
                more = _IDENTITY * (calls[0].arguments[0] in atom.formals)
                yield replace(atom, cost=atom.cost + more, neg_cost=NEVER)
        elif atom.kind == "tie" or any(applied.symbol.kind == "phase" for applied in applications):
            yield replace(atom, cost=atom.cost + _DETOUR)
        elif atom.kind != "atom":
            yield atom
        elif _is_entry(atom):
            yield replace(atom, neg_cost=min(atom.neg_cost, SENDER), loose=opaque)
        else:  # only in a sample can all values of such a type be used
            yield replace(atom, loose=atom.loose | opaque)
    for task in tasks:
        yield from _of_sites(model, task)


def _used_values(model: Model) -> set[Symbol]:
    """Return the sets `T.used` of `fresh`. What a proof needs to know of them is derived."""
    names = {f"{declaration.sort.name}.used" for declaration in model.sorts_of(OpaqueSort)}
    ghosts = (ghost for ghost in model.ghosts.variables if ghost.name in names)
    return {symbol for ghost in ghosts for symbol in symbols_in(ghost.stored)}


def _is_entry(atom: Atom) -> bool:
    """Whether an atom leaves only the content of an option open. That one exists costs little."""
    term = atom.term
    if not isinstance(term, Quantified) or not isinstance(applied := term.body, Apply):
        return False
    return {*term.variables}.isdisjoint(
        applied.arguments[: len(applied.arguments) - applied.symbol.unique]
    )


def _symbols(model: Model, task: Task) -> _Task | None:
    role = next(role for role in model.roles if role.name == task.role)
    stored = {v.name: [*symbols_in(v.stored)] for v in (*role.variables, *model.ghosts.variables)}
    scopes = dict(task.scopes)
    flags = [s for name in task.mailbox if name not in scopes for s in stored.get(name, ())]
    own = {s: labels for name, labels in scopes.items() for s in stored.get(name, ())}
    found = stored.get(task.variables[0])
    return _Task(found[0], model.enums[found[0].result], tuple(flags), own) if found else None


def _of_sites(model: Model, task: _Task) -> Iterator[Atom]:
    """Yield that a task waits at a site; also that its call has an answer, has none, or is open."""
    idle, *sites = task.labels
    phases = [(), (True,), (False,), (False, False)][: 1 + 2 * len(task.flags)]
    for who in rows(model, task.awaits.arguments):
        formals = variables(who)
        yield Atom(formals, task.at(who, sites), _SITE, "task", NEVER)
        for label in task.labels:
            for flags in phases[:1] if label == idle else phases:  # the rest is derived
                cost = (_IDLE if label == idle else _SITE) + len(flags)
                yield Atom(formals, task.at(who, [label], *flags), cost, "task", NEVER)


def _of_local(task: _Task, atom: Atom, applied: Apply) -> Iterator[Atom]:
    """Yield an atom about a local or an answer, and its opposite, each where it has a value."""
    who = applied.arguments[: len(task.awaits.arguments)]
    if {column for column in who if isinstance(column, Var)} <= free_variables(atom.term):
        is_answer = not applied.symbol.holder
        there = task.at(who, task.scopes[applied.symbol], *[True] * is_answer)
        cost = atom.cost - _LESS
        yield Atom(atom.formals, conjunction((there, atom.term)), cost, "task", NEVER)
        if atom.kind == "atom":
            opposite = conjunction((there, negation(atom.term)))
            more = PART * (len(atom.formals) > len(variables(who)))
            yield Atom(atom.formals, opposite, cost + 1 + more, "task", NEVER)
