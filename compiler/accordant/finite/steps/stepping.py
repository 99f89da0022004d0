"""Guards and updates compiled to Python functions that compute only the changed rows.

A relation's update is split by Shannon expansion on the old `R(row)`: the gained rows satisfy it
with `R(row)` false, and the lost rows falsify it with `R(row)` true. Each is a join, which
equations narrow to a few rows. A function's update is an if-then-else tree, whose leaves with the
old value are skipped. Without equations, as when a map is cleared up to an index, the search scans
the relation's current rows, or those where the function has another value.
"""

from collections.abc import Callable, Container, Iterable, Mapping, Set
from dataclasses import dataclass
from typing import Any

from msgspec import Struct, field

from accordant.deadline import spend
from accordant.finite.domains import (
    OTHER,
    Row,
    Structure,
    Value,
    assume,
    canonical,
    equations,
    inputs,
    is_keyed,
    lookup,
    rank,
    same_row,
)
from accordant.finite.fast import Determined, Indexes, Plan, Program, propagated
from accordant.finite.reference import carrier
from accordant.finite.steps.determined_inputs import stored_inputs
from accordant.model.formulas.forms import branches
from accordant.model.system import Action, Received, Requested, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    Apply,
    Equal,
    Not,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    free_variables,
    negation,
)

_NONE: frozenset[Row] = frozenset()

_MANY_OPTIONS = 4
"""From this many columns in the optional fields of an event on, an absent one gets one value."""

_FEW_VALUES = 500
"""Searches count a fixed amount of work for a guard, which covers a loop over so many values."""

_VALUE_WORK = 4e-7
"""The work of trying one value in a longer loop, as over the sets of a wide record."""


@dataclass(frozen=True, slots=True)
class Effect:
    """The update of one symbol, and where in a result of the program its rows stand.

    `gained` and `lost` (relations) are indexes of lists of rows; `put` (functions) is that of
    a list of rows with their new values. None where there can be none.
    """

    symbol: Symbol
    gained: int | None = None
    lost: int | None = None
    put: int | None = None
    keyed: bool = False


class Change(Struct, frozen=True):
    """What a step changes of one symbol: rows of a relation, or values of a function."""

    gained: Set[Row] = frozenset()
    lost: Set[Row] = frozenset()
    put: Mapping[Row, Value] = field(default_factory=dict)


def changed(structure: Structure, changes: Mapping[Symbol, Change]) -> Structure:
    """Return the structure after `changes`; it shares what has not changed."""
    relations: dict[Symbol, Set[Row]] | None = None
    functions: dict[Symbol, Mapping[Row, Value]] | None = None
    for symbol, change in changes.items():
        if change.put:
            if functions is None:
                functions = dict(structure.functions)
            functions[symbol] = canonical(symbol, {**functions[symbol], **change.put})
            continue
        if relations is None:
            relations = dict(structure.relations)
        rows = relations[symbol]
        if change.lost:
            rows = rows - change.lost
        if change.gained:
            rows = rows | change.gained
        relations[symbol] = rows
    if relations is None and functions is None:
        return structure
    return Structure(
        structure.carriers,
        structure.relations if relations is None else relations,
        structure.functions if functions is None else functions,
    )


def _new_entries(
    symbol: Symbol, before: Mapping[Row, Value], put: dict[Row, Value]
) -> dict[Row, Value]:
    """Return the entries that change a keyed function."""
    new = {row: value for row, value in put.items() if lookup(symbol, before, row) != value}
    # Under a new default, an entry with the old one is a change too.
    return put if any(OTHER in row for row in new) else new


class UpdatePlan:
    """Writes a program that fills so many `lists` with the rows of the `effects` of updates."""

    def __init__(
        self, program: Plan, updates: Iterable[Update], parameters: tuple[Var, ...]
    ) -> None:
        self._program, self._bound = program, frozenset(parameters)
        self.lists = 0
        self.effects = tuple(self._compile(update) for update in updates)

    def _list(self) -> int:
        number = self.lists
        self.lists += 1
        self._program.lines.append(self._program.new_list(number))
        return number

    def _compile(self, update: Update) -> Effect:
        normalizer = self._program.normalizer
        names = {formal: normalizer.fresh(formal) for formal in update.formals}
        old = Apply(update.symbol, tuple(names.values()))
        value = normalizer.term(update.value, names)
        if update.symbol.result == BOOL:
            gained = self._rows(old, assume(value, old, False))
            lost = self._rows(old, conjunction((old, negation(assume(value, old, True)))), old)
            return Effect(update.symbol, gained=gained, lost=lost)
        number, keyed = self._list(), is_keyed(update.symbol)
        if keyed:
            self._program.integers.keys.update(names.values())
            self._program.integers.also_in(names.values(), old, value)
        for condition, leaf in branches(value, TRUE):
            if not same_row(leaf, old, equations(conjuncts(condition), old)):
                condition = propagated(normalizer.formula(condition))
                if condition != FALSE:
                    self._collect(old, condition, number, leaf, self._differs(old, leaf, condition))
        return Effect(update.symbol, put=number, keyed=keyed)

    def _differs(self, old: Apply, new: Term, condition: Term) -> Term | None:
        """Return `old != new` as a filter, if many rows get `new` and may already have it."""
        if is_keyed(old.symbol):
            return None
        determined = {argument for argument, _ in equations(conjuncts(condition), old)}
        if free_variables(new) <= self._bound and not determined.issuperset(old.arguments):
            return Not(Equal(old, new))
        return None

    def _rows(self, row: Apply, condition: Term, present: Term | None = None) -> int | None:
        condition = propagated(self._program.normalizer.formula(condition))
        if condition == FALSE:
            return None
        number = self._list()
        self._collect(row, condition, number, None, present)
        return number

    def _collect(
        self, row: Apply, condition: Term, number: int, value: Term | None, present: Term | None
    ) -> None:
        program = self._program
        formals = [formal for formal in row.arguments if isinstance(formal, Var)]

        def leaf() -> list[str]:
            return [program.append(number, formals, value)]

        terms = [condition] if present in (None, row) else [condition, present]
        program.collect(formals, terms, self._bound, leaf, present=present)


class Updates:
    """Simultaneous updates, compiled. Call with a structure and the parameters' values."""

    def __init__(
        self,
        updates: tuple[Update, ...],
        parameters: tuple[Var, ...],
        indexes: Indexes,
        sizes: Mapping[Sort, int],
    ) -> None:
        program = Program(parameters, indexes, sizes)
        plan = UpdatePlan(program, updates, parameters)
        self._effects = plan.effects
        program.lines.append(f"return ({''.join(f'l{i}, ' for i in range(plan.lists))})")
        self.source, self._function = program.build()

    def __call__(self, structure: Structure, values: tuple[Value, ...]) -> Structure:
        """Return the structure after the updates; it shares what has not changed."""
        return self.apply(structure, values)[0]

    def apply(
        self, structure: Structure, values: tuple[Value, ...]
    ) -> tuple[Structure, dict[Symbol, Change]]:
        """Return the structure after the updates, and what has changed of each symbol."""
        changes = self.changes(structure, values)
        return changed(structure, changes), changes

    def changes(
        self, structure: Structure, values: tuple[Value, ...], again: Container[Symbol] = ()
    ) -> dict[Symbol, Change]:
        """Return what the updates change of each symbol, and leave the structure as it is.

        The relations `again` also gain the rows that are added once more.
        """
        results = self._function(structure, *values)
        changes: dict[Symbol, Change] = {}
        for effect in self._effects:
            symbol = effect.symbol
            if effect.put is not None:
                put = results[effect.put]
                if put:
                    before = structure.functions[symbol]
                    if effect.keyed:
                        new = _new_entries(symbol, before, dict(put))
                    else:
                        new = {row: value for row, value in put if before[row] != value}
                    if new:
                        changes[symbol] = Change(put=new)
                continue
            gained = results[effect.gained] if effect.gained is not None else ()
            lost = results[effect.lost] if effect.lost is not None else ()
            if gained or lost:
                rows = structure.relations[symbol]
                old = _NONE if symbol in again else rows
                come = frozenset([row for row in gained if row not in old]) if gained else _NONE
                gone = frozenset([row for row in lost if row in rows]) if lost else _NONE
                if come or gone:
                    changes[symbol] = Change(come, gone)
        return changes


def _idle(action: Action) -> dict[Var, Var]:
    """Map the contents of optional fields, if there are many, to their presence flags.

    An absent field's content is irrelevant, so one value suffices. With few fields all values are
    tried: that costs little, and keeps random executions unchanged.
    """
    trigger = action.trigger
    if not isinstance(trigger, Received | Requested):
        return {}
    optional = [field for field in trigger.fields if field.present is not None]
    if sum(len(field.variables) for field in optional) < _MANY_OPTIONS:
        return {}
    return {v: f.present for f in optional if f.present is not None for v in f.variables}


def plan_guard(
    program: Plan, action: Action, known: tuple[Var, ...], leaf: Callable[[], list[str]]
) -> None:
    """Write a program that runs `leaf` for each assignment that satisfies an action's guard."""
    determined = []
    stored = stored_inputs(action, known)
    for content in (*stored.options, *action.contents):
        formula = program.normalizer.formula(content.formula)
        read = free_variables(formula) - set(content.variables)
        determined.append(Determined(content.variables, formula, read))
    program.idle = _idle(action)
    unknown = [v for v in action.parameters if v not in known]
    program.collect(unknown, [program.normalizer.formula(stored.guard)], known, leaf, determined)


class Guard:
    """The guard of an action, compiled for given `known` parameters.

    Call with a structure and the values of `known`; the result is every distinct assignment of
    the action's parameters, as tuples, in the order of the carriers. Integer, list and map inputs
    that are not known take the values of their carrier. Unless they are `ranged`, those that the
    state determines may have any value.
    """

    def __init__(
        self,
        action: Action,
        known: tuple[Var, ...],
        indexes: Indexes,
        sizes: Mapping[Sort, int],
        ranged: bool = True,
    ) -> None:
        self._parameters = action.parameters
        program = Program(known, indexes, sizes)
        self._computed = program.integers.computed
        if ranged:
            program.integers.inputs = set(inputs(action, self._computed)).difference(known)
        tests = [
            f"{program.name(v)} in {program.carrier(v.sort)}"
            for v in action.parameters
            if v in program.integers.inputs
        ]
        test = f"if {' and '.join(tests)}: " if tests else ""
        program.lines.append(program.new_list(0))
        plan_guard(program, action, known, lambda: [test + program.append(0, action.parameters)])
        program.lines.append("return l0")
        self.source, self._function = program.build()
        scanned = program.scanned.difference(program.idle)
        self._scanned = [p.sort for p in action.parameters if p in scanned and p.sort != BOOL]

    def __call__(self, structure: Structure, values: Iterable[Value]) -> list[Row]:
        """Return the assignments that satisfy the guard."""
        for sort in self._scanned:
            elements = structure.carriers[sort]
            if isinstance(elements, tuple) and len(elements) > _FEW_VALUES:
                spend(_VALUE_WORK * len(elements))
        found: list[Row] = self._function(structure, *values)
        if len(found) > 1:
            keys = [
                rank if p.sort in self._computed else carrier(structure, p.sort).index
                for p in self._parameters
            ]

            def places(row: Row) -> list[Any]:
                return [key(v) for key, v in zip(keys, row, strict=True)]

            # Rows come in the order of hash tables, which differs from process to process.
            found = sorted(set(found), key=places)
        return found
