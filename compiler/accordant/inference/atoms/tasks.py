"""Atoms for tasks: that one waits somewhere, with some local or answer; that a call is delayed.

A task can end at any time, and a delayed call need never land. So nothing depends on one being
there, and a lemma only ever denies that some are there together: these atoms are never negated.
Nor do they mention a local outside its scope, or an answer that has not come. What is left is an
annotation of each `await`, and few formulas of that form hold in all samples by accident.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.inference.atoms.atom import NEVER, PART, SENDER, Word, rows, variables
from accordant.inference.printing.tasks import TaskWords, waits_at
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
"""What it costs to say where a task waits, and that it does not. Each flag costs one more."""

_LESS = 3
"""What it costs less to speak of a local than of another variable: it mostly comes with a site."""

_DETOUR = 14
"""What it costs more to speak of the next value, or of a node that is new or down. In the long
executions of tasks, much is true of these by accident."""

_IDENTITY = 6
"""What it costs more to say which of several equal calls is meant."""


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


def with_tasks(model: Model, words: Iterable[Word]) -> Iterator[Word]:
    """Yield the atoms for tasks, and those of some others that do not mention any."""
    tasks = [one for task in model.tasks if (one := _symbols(model, task))]
    owners = {s: task for task in tasks for s in (task.awaits, *task.flags, *task.scopes)}
    delayed = TaskWords(model).delayed
    opaque = frozenset(declaration.sort for declaration in model.sorts_of(OpaqueSort))
    for word in words:
        atoms = [a for a in subterms(word.term) if isinstance(a, Apply) and a.symbol.mutable]
        if any(atom.symbol in owners for atom in atoms):
            task = owners.get(atoms[0].symbol)
            if task and atoms[0].symbol in task.scopes and word.kind in ("atom", "value"):
                yield from _of_local(task, word, atoms[0])
        elif calls := [atom for atom in atoms if atom.symbol in delayed]:
            if word.kind == "atom":
                more = _IDENTITY * (calls[0].arguments[0] in word.formals)
                yield replace(word, cost=word.cost + more, denied=NEVER)
        elif word.kind == "tie" or any(atom.symbol.kind == "phase" for atom in atoms):
            yield replace(word, cost=word.cost + _DETOUR)
        elif word.kind != "atom":
            yield word
        elif _is_entry(word):
            yield replace(word, denied=min(word.denied, SENDER), loose=opaque)
        else:  # only in a sample can all values of such a type be used
            yield replace(word, loose=word.loose | opaque)
    for task in tasks:
        yield from _of_sites(model, task)


def _is_entry(word: Word) -> bool:
    """Whether an atom leaves only the content of an option open. That one exists costs little."""
    term = word.term
    if not isinstance(term, Quantified) or not isinstance(atom := term.body, Apply):
        return False
    return {*term.variables}.isdisjoint(atom.arguments[: len(atom.arguments) - atom.symbol.unique])


def _symbols(model: Model, task: Task) -> _Task | None:
    role = next(role for role in model.roles if role.name == task.role)
    stored = {v.name: [*symbols_in(v.stored)] for v in (*role.variables, *model.ghosts.variables)}
    scopes = dict(task.scopes)
    flags = [s for name in task.mailbox if name not in scopes for s in stored.get(name, ())]
    own = {s: labels for name, labels in scopes.items() for s in stored.get(name, ())}
    found = stored.get(task.variables[0])
    return _Task(found[0], model.enums[found[0].result], tuple(flags), own) if found else None


def _of_sites(model: Model, task: _Task) -> Iterator[Word]:
    """Yield that a task waits at a site; also that its call has an answer, has none, or is open."""
    idle, *sites = task.labels
    phases = [(), (True,), (False,), (False, False)][: 1 + 2 * len(task.flags)]
    for who in rows(model, task.awaits.arguments):
        formals = variables(who)
        yield Word(formals, task.at(who, sites), _SITE, "task", NEVER)
        for label in task.labels:
            for flags in phases[: 2 if label == idle else None]:
                cost = (_IDLE if label == idle else _SITE) + len(flags)
                yield Word(formals, task.at(who, [label], *flags), cost, "task", NEVER)


def _of_local(task: _Task, word: Word, atom: Apply) -> Iterator[Word]:
    """Yield an atom about a local or an answer, and its opposite, each where it has a value."""
    who = atom.arguments[: len(task.awaits.arguments)]
    if {column for column in who if isinstance(column, Var)} <= free_variables(word.term):
        is_answer = not atom.symbol.holder
        there = task.at(who, task.scopes[atom.symbol], *[True] * is_answer)
        cost = word.cost - _LESS
        yield Word(word.formals, conjunction((there, word.term)), cost, "task", NEVER)
        if word.kind == "atom":
            opposite = conjunction((there, negation(word.term)))
            more = PART * (len(word.formals) > len(variables(who)))
            yield Word(word.formals, opposite, cost + 1 + more, "task", NEVER)
