"""Mailboxes and delayed calls as a spec writes them; the inverse of `typecheck.tasks.formulas`."""

from collections.abc import Collection, Sequence

from msgspec.structs import replace

from accordant.inference.language import ANY, Values, parts_of
from accordant.model.formulas.forms import rebuild
from accordant.model.layout import Flat, Product, StoredSet, symbols_in
from accordant.model.system import Model
from accordant.model.term import (
    Apply,
    Element,
    Equal,
    Not,
    Sort,
    Symbol,
    Term,
    conjunction,
    disjunction,
)


def waits_at(awaits: Term, labels: Collection[str], every: Sequence[str]) -> Term:
    """Return that `awaits` is one of some labels, by the fewer of these and the others."""
    tests = {label: Equal(awaits, Element(label, awaits.sort)) for label in every}
    if 2 * len(labels) <= len(every):
        return disjunction(test for label, test in tests.items() if label in labels)
    return conjunction(Not(test) for label, test in tests.items() if label not in labels)


class TaskNames:
    """The ghosts and enums that tasks add to a model.

    `mailbox`: the name of each such ghost after its node. `delayed`: the operation and the shape of
    the rows of each set of delayed calls. `sites`: the enums of `awaits`, which have no type name.
    """

    def __init__(self, model: Model) -> None:
        self.mailbox = {
            name: name.removeprefix(f"{task.role}.")
            for task in model.tasks
            for name in task.mailbox
        }
        operations = {f"{site.service}.{site.operation}": site for site in model.calls}
        self._operations = operations
        self.delayed: dict[Symbol, tuple[str, Flat]] = {
            ghost.stored.symbol: (ghost.name, ghost.stored.element)
            for ghost in model.ghosts.variables
            if ghost.name in operations and isinstance(ghost.stored, StoredSet)
        }
        self.sites = {Sort(f"{task.role}.{task.name}") for task in model.tasks}
        own = {
            *self.mailbox,
            *(name for task in model.tasks for name in (*task.variables, *task.ghosts)),
        }
        self._nouns = {
            symbol: "delayed_" * (symbol in self.delayed) + variable.name.rpartition(".")[2]
            for role in (*model.roles, model.ghosts)
            for variable in role.variables
            if variable.name in own or variable.name in operations
            for symbol in symbols_in(variable.stored)
        }

    def call(self, symbol: Symbol, values: Values, row: Sequence[str], yes: bool) -> str:
        """Return that a call is delayed, or is not; with its identity unless that is `ANY`."""
        name, shape = self.delayed[symbol]
        columns = [None if text == ANY else text for text in row]
        parts = parts_of(shape if isinstance(shape, Product) else Product((shape,)), columns)
        which, *arguments = (values.text(part, own, lambda _: ANY) for part, own in parts)
        text = self._operations[name].written(arguments) + f", {which}" * (which != ANY)
        return f"{'' if yes else 'not '}delayed({text})"

    def for_titles(self, term: Term) -> Term:
        """Return a formula whose symbols and sites are called as in the name of an invariant."""
        term = rebuild(term, self.for_titles)
        match term:
            case Not(operand=Equal(left=left, right=Element(name="idle", sort=sort))):
                return Equal(left, Element("running", sort)) if sort in self.sites else term
            case _:
                pass
        if isinstance(term, Element) and term.sort in self.sites:
            site = term.name.rpartition(".")[2]
            return Element("idle" if term.name == "none" else f"awaiting_{site}", term.sort)
        if isinstance(term, Apply) and term.symbol in self._nouns:
            return Apply(replace(term.symbol, declared=self._nouns[term.symbol]), term.arguments)
        return term
