"""A step of an instance in which only a few messages of each wide kind have been sent.

A message with seven fields has thousands of rows even in a small instance, but a counterexample to
induction needs only the one that is received and the one or two that a lemma is about. So such a
relation becomes a few *slots*, each with a variable for each field. This can only hide
counterexamples, which the prover then finds.
"""

from collections.abc import Callable, Collection, Iterator, Sequence

from msgspec.structs import replace

from accordant.deadline import Deadline
from accordant.finite.domains import Row, Structure
from accordant.inference.language import witnessed
from accordant.model.formulas.forms import instantiate, numbered, rebuild, rename, transform
from accordant.model.formulas.substitute import exists_conjunction
from accordant.model.formulas.tags import paddings
from accordant.model.system import Model, Update
from accordant.model.term import (
    BOOL,
    Apply,
    Or,
    Symbol,
    Term,
    conjunction,
    disjunction,
    equal,
    implication,
    symbols_of,
)
from accordant.modelcheck.circuits import Core, Formula, Grounder, Literal, Transition
from accordant.modelcheck.sizes import Scope

_SLOTS = 3
"""The most messages of one kind in a state."""

_WIDE = 6
"""The least number of columns of a wide message."""

_Cases = Callable[[Symbol, Sequence[Term]], list[Term]]


def wide_messages(model: Model) -> list[Symbol]:
    """Return the wide messages that are sent whatever other wide ones there are."""
    wide = [s for s in model.symbols if s.kind == "sent" and len(s.arguments) >= _WIDE]
    updates = [update for action in model.actions for update in action.updates]
    return [
        symbol
        for symbol in wide
        if all(
            symbols_of(c).isdisjoint(wide) for u in updates if u.symbol == symbol for c in _new(u)
        )
    ]


def narrowed(model: Model) -> Model:
    """Return the model with slots for its wide messages, which no step fills."""
    wide = wide_messages(model)

    def narrow(update: Update) -> Update:
        return replace(update, value=_expanded(update.value, wide, _in_slots))

    actions = (
        replace(a, updates=tuple(narrow(u) for u in a.updates if u.symbol not in wide))
        for a in model.actions
    )
    slots = (cell.symbol for symbol in wide for slot in _slots(symbol) for cell in slot)
    kept = (symbol for symbol in model.symbols if symbol not in wide)
    return replace(model, symbols=(*kept, *slots), actions=tuple(actions))


class SparseTransition(Transition):
    """A transition of the `narrowed` model, with formulas and states of the original one."""

    def __init__(self, model: Model, scope: Scope, deadline: Deadline) -> None:
        self._whole, self._wide = model, wide_messages(model)
        super().__init__(narrowed(model), scope, deadline)
        self.actions = model.actions
        for symbol, row, padded in paddings(model):
            for used, *fields in _slots(symbol) if symbol in self._wide else ():
                allowed = instantiate(padded, dict(zip(row, fields, strict=True)))
                self.clauses.append([self.before.closed(implication(used, allowed))])
        before, after = self.before, self.after
        after.relations |= {_old(s): table for s, table in before.relations.items() if s.mutable}
        after.functions |= {_old(s): table for s, table in before.functions.items() if s.mutable}

    def formula(self, term: Term, ground: Grounder) -> Formula:
        """See `Transition`."""
        cases = _in_slots if ground is self.before else self._after
        return ground.formula(_expanded(term, self._wide, cases))

    def structure(self, true: Collection[Literal]) -> Structure:
        """See `Transition`."""
        state = super().structure(true)
        own = {*self._whole.symbols}
        relations = {symbol: rows for symbol, rows in state.relations.items() if symbol in own}
        for symbol in self._wide:
            relations[symbol] = frozenset(row for _, row in _filled(state, symbol))
        functions = {symbol: rows for symbol, rows in state.functions.items() if symbol in own}
        return Structure(state.carriers, relations, functions)

    def cells(self, literals: Collection[Literal], true: Collection[Literal]) -> Core:
        """See `Transition`."""
        found, state = super().cells(literals, true), super().structure(true)
        own = {*self._whole.symbols}
        core = {key: values for key, values in found.items() if key[0] in own}
        for symbol in self._wide:
            read = (row for used, row in _filled(state, symbol) if (used, ()) in found)
            core.update(((symbol, row), [True]) for row in read)
        return core

    def _after(self, symbol: Symbol, row: Sequence[Term]) -> list[Term]:
        cases = _in_slots(symbol, row)
        for action in self._whole.actions:
            for update in (u for u in action.updates if u.symbol == symbol):
                given = self._parameters[action.name] | dict(zip(update.formals, row, strict=True))
                for case in _new(update):
                    old = transform(case, lambda atom: replace(atom, symbol=_old(atom.symbol)))
                    cases.append(conjunction((self._is(action), rename(old, numbered("n"), given))))
        return cases


def _new(update: Update) -> list[Term]:
    """Return the cases in which an update adds a row."""
    cases = update.value.operands if isinstance(update.value, Or) else (update.value,)
    return [case for case in cases if case != Apply(update.symbol, update.formals)]


def _old(symbol: Symbol) -> Symbol:
    return replace(symbol, name=f"old {symbol.name}") if symbol.mutable else symbol


def _slots(symbol: Symbol) -> list[list[Apply]]:
    """Return for each slot whether it is used, and its fields."""
    sorts = [*enumerate((BOOL, *symbol.arguments))]
    return [
        [Apply(Symbol(f"{symbol.name} {slot} {i}", (), sort, True), ()) for i, sort in sorts]
        for slot in range(_SLOTS)
    ]


def _in_slots(symbol: Symbol, row: Sequence[Term]) -> list[Term]:
    return [conjunction((used, *map(equal, row, fields))) for used, *fields in _slots(symbol)]


def _filled(state: Structure, symbol: Symbol) -> Iterator[tuple[Symbol, Row]]:
    for used, *fields in _slots(symbol):
        if state.relations[used.symbol]:
            yield (
                used.symbol,
                tuple(
                    bool(state.relations[s]) if s.result == BOOL else state.functions[s][()]
                    for s in (field.symbol for field in fields)
                ),
            )


def _expanded(term: Term, wide: Collection[Symbol], cases: _Cases) -> Term:
    """Return a formula with each wide message as the disjunction of its `cases`."""
    if symbols_of(term).isdisjoint(wide):
        return term
    bound, atom = witnessed(term)
    if isinstance(atom, Apply) and atom.symbol in wide:
        found = cases(atom.symbol, atom.arguments)
        return disjunction(exists_conjunction(bound, (case,)) for case in found)
    return rebuild(term, lambda child: _expanded(child, wide, cases))
