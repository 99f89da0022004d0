"""Hidden steps that the search can leave out, by reasoning about counters such as a term.

A counter variable that no handler lowers cannot rise above the value that a later line states.
And a handler that only compares a message's counter with those of the node treats all values
between two of them alike. So a few values decide whether any message could make a difference to a
node. If none could, the search need not deliver any, nor move their senders.
"""

from collections.abc import Iterator, Mapping
from itertools import pairwise
from typing import Any

from accordant_runtime.contract import NodeId

from accordant.conformance.logs.events import EFFECTS, Line
from accordant.conformance.logs.handlers import Handler, Input
from accordant.conformance.logs.network import Packet, atoms
from accordant.conformance.logs.spool import Spool, Store
from accordant.conformance.logs.system import System
from accordant.conformance.logs.unsynced import Changes
from accordant.model.formulas import forms
from accordant.model.formulas.substitute import substitute
from accordant.model.layout import Leaf
from accordant.model.sorts import OrderedSort
from accordant.model.system import Action, Update
from accordant.model.term import BOOL, INT, Apply, Symbol, Term, Var, conjuncts, negation


def _never_lowers(action: Action, update: Update, counter: OrderedSort) -> bool:
    assert counter.next is not None
    old = Apply(update.symbol, (action.node,))
    value = substitute(update.value, {update.formals[0]: action.node})
    for condition, new in forms.branches(value, action.guard):
        higher: set[Term] = {Apply(order, (old, new)) for order in (counter.less, counter.next)}
        higher.add(negation(Apply(counter.less, (new, old))))
        if new != old and higher.isdisjoint(conjuncts(condition)):
            return False
    return True


class Counters:
    """The counters of one system."""

    def __init__(self, system: System) -> None:
        self._system, model = system, system.model
        self._sorts = {one.sort: one for one in model.sorts_of(OrderedSort) if one.next is not None}
        self._variables = {
            symbol
            for symbol in model.symbols
            if symbol.kind == "variable" and len(symbol.arguments) == 1
            if symbol.result in self._sorts
        }
        self._symbols = {symbol.name: symbol for symbol in self._variables}
        rising = self._variables - {
            update.symbol
            for action in model.actions
            for update in action.updates
            if update.symbol in self._variables
            if not _never_lowers(action, update, self._sorts[update.symbol.result])
        }
        store = Store()
        self._backwards = {
            node: Spool(store, self._find_ceilings(lines, rising))
            for node, lines in system.lines.items()
            if rising and system.stated_names[node]
        }

    def _ceilings(self, line: Line | None) -> Mapping[Symbol, Any]:
        if line is None or (own := self._backwards.get(line.node)) is None:
            return {}
        return {self._symbols[name]: x for name, x in own[len(own) - 1 - line.rank].items()}

    def _find_ceilings(self, lines: Spool[Line], rising: set[Symbol]) -> Iterator[dict[str, Any]]:
        """Yield for each line, backwards, the next stated values, unless a crash may undo them.

        An effect does not look beyond its own step. If a later statement is wrong, it would
        otherwise get the blame.
        """
        later, found = "", dict[str, Any]()
        for line in reversed(lines):
            last_effect = line.event.kind in EFFECTS and later not in EFFECTS
            if last_effect or (later == "crash" and line in self._system.losable):
                found = {}
            for symbol, rows in (
                x for own in self._system.stated(line).values() for x in own.items()
            ):
                found = found | {symbol.name: rows[line.node,]} if symbol in rising else found
            yield found
            later = line.event.kind

    def overshoots(self, line: Line | None, change: Changes) -> bool:
        """Whether a change before a node's next line raises a variable above what it states."""
        ceilings = self._ceilings(line)
        return any(
            x > ceilings[s] for s in ceilings.keys() & change for x in change[s].put.values()
        )

    def useful(
        self, handler: Handler, node: NodeId, sender: NodeId, line: Line | None
    ) -> Iterator[Mapping[Var, Any] | None]:
        """Yield the inputs with which a hidden message may make a difference before a line.

        Booleans are left open. None comes first if the inputs cannot be listed.
        """
        system, now = self._system, self._system.state.structure
        if handler.sender is None or handler.sender.sort.name != system.members.roles[sender]:
            return
        known: dict[Var, Any] = {handler.action.node: node, handler.sender: sender}
        inputs = [one.variables[0] for one in handler.inputs if one.shape != Leaf(BOOL)]
        if not inputs:
            yield from [known] if self._matters(handler, known, line, None) else []
            return
        if len(inputs) > 1 or not self._only_compares(handler, variable := inputs[0]):
            yield None
            return
        own: Iterator[Any] = (now.functions[s].get((node,), 0) for s in self._variables)
        held = sorted({0, *own, *self._ceilings(line).values()})

        def given(value: int) -> dict[Var, Any]:
            return known | {variable: system.abstraction.element(variable.sort, value)}

        if self._matters(handler, given(held[-1] + 1), line, held[-1] + 1):
            yield None
        yield from (given(x) for x in held if self._matters(handler, given(x), line, None))
        for low, high in pairwise(held):
            if low + 1 < high and self._matters(handler, given(low + 1), line, low + 1):
                yield from map(given, range(low + 1, high))

    def _only_compares(self, handler: Handler, variable: Var) -> bool:
        """Whether an input is a counter that meets only zero and the node's plain variables."""
        counter, action = self._sorts.get(variable.sort), handler.action
        if counter is None or Input((variable,), Leaf(variable.sort)) not in handler.inputs:
            return False
        used = (handler.reads | action.changed) - {counter.less, counter.zero, *self._variables}
        elsewhere = {sort for symbol in used for sort in (*symbol.arguments, symbol.result)}
        elsewhere |= {v.sort for v in set(action.parameters) - {variable, *action.definitions}}
        declarations = (self._system.sorts[sort] for sort in elsewhere - {BOOL, INT})
        return counter.sort not in elsewhere and not any(one.composite for one in declarations)

    def _matters(
        self, handler: Handler, known: Mapping[Var, Any], line: Line | None, sample: int | None
    ) -> bool:
        """Whether a step changes a variable, or has an effect that counts."""
        machine, now = self._system.machine, self._system.state.structure
        for arguments in machine.enabled(handler.action, now, known):
            change = machine.changes(handler.action, now, arguments)
            if not self.overshoots(line, change) and (
                any(one.put or one.gained or one.lost for one in change.values())
                or any(self._effects(handler, arguments, sample))
            ):
                return True
        return False

    def _effects(
        self, handler: Handler, arguments: Mapping[Var, Any], sample: int | None
    ) -> Iterator[bool]:
        """Yield for each effect whether a line may show it, or a node may receive it.

        The `sample` stands for several values, so a message with it stands for several too.
        """
        system, node = self._system, arguments[handler.action.node]
        for event, fields, receiver in system.effects(handler, arguments):
            yield system.logged(node, event, receiver) or system.logged(node, event)
            yield event in system.logged.optional[node]
            if receiver is not None:
                yield sample in atoms(fields)
                yield not system.unreceived(Packet(event.name, node, receiver, fields))
