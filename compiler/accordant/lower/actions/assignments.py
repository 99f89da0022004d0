"""Primitive assignments: what a place holds after one, in all rounds of the loops around it.

A loop ranges over a set of unknown size, so it cannot be unrolled. Instead we ask, for each place,
whether some iteration writes it. After `for job in expired: open -= job`, a job `j` is open if

    open(j) and not exists job. expired(job) and j = job

After `for job in expired: tries[job] := limit[job]`, the key tells which iteration has written the
entry, so `tries(j)` is `if expired(j) then limit(j) else tries(j)`. This needs no loop invariant.
It is right because the checker only accepts loops whose iterations are independent.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Literal, assert_never

from accordant.diagnostics import Code, Diagnostic, Span, SpecError
from accordant.lower.terms import values
from accordant.lower.terms.values import (
    Columns,
    MapValue,
    Names,
    OptionValue,
    Parts,
    Scalar,
    SetValue,
    SymbolicValue,
    all_equal,
    flatten,
)
from accordant.model.formulas.substitute import exists_conjunction, substitute
from accordant.model.system import Iteration
from accordant.model.term import (
    TRUE,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    free_variables,
    ite,
    negation,
)

type Place = tuple[str, str]
"""A variable: the name of its role, "" for the protocol's ghosts, and its own."""

type Predicate = Callable[[Columns], Term]


@dataclass(frozen=True, slots=True)
class Loop:
    """The loops around a statement: their variables, and what holds of these.

    A loop over a list has a round for each of the `positions` of an element, which `placed` gives.
    That matters only for how often an effect happens.
    """

    variables: tuple[Var, ...] = ()
    condition: Term = TRUE
    positions: tuple[Var, ...] = ()
    placed: Term = TRUE
    iterations: tuple[Iteration, ...] = ()

    def extended(self, variables: tuple[Var, ...], *conditions: Term) -> Loop:
        """Return the loop with more variables and conditions."""
        condition = conjunction((self.condition, *conditions))
        return replace(self, variables=self.variables + variables, condition=condition)

    def entered(self, variables: tuple[Var, ...], ordered: bool) -> Loop:
        """Return the loop with one more of `iterations`."""
        return replace(self, iterations=(*self.iterations, Iteration(variables, ordered)))

    def repeated(self, position: Var, placed: Term) -> Loop:
        """Return the loop with one more of `positions`."""
        placed = conjunction((self.placed, placed))
        return replace(self, positions=(*self.positions, position), placed=placed)


@dataclass(frozen=True, slots=True)
class Assigned:
    """A primitive assignment, made in every round of `loop` in which `condition` holds."""

    place: Place
    keys: tuple[Columns, ...]
    operator: Literal["set", "add", "remove", "union", "difference"]
    value: SymbolicValue
    condition: Term
    loop: Loop
    span: Span

    def under(self, path: Term) -> Assigned:
        """Return the assignment, made only where `path` holds."""
        return replace(self, condition=conjunction((path, self.condition)))


def assign(
    present: SymbolicValue,
    keys: tuple[Columns, ...],
    row: Columns,
    effect: Assigned,
) -> SymbolicValue:
    """Return `present` with an assignment made below the map entry `row`, for all rounds."""
    if keys:
        assert isinstance(present, MapValue)
        table = present

        def at(key: Columns) -> SymbolicValue:
            return assign(table.at(key), keys[1:], row + key, effect)

        return MapValue(table.key, cache(at))  # or each read would repeat all earlier writes
    wanted = [column for key in effect.keys for column in key]
    here = [equal(column, key) for column, key in zip(row, wanted, strict=True)]
    conditions = [*here, effect.loop.condition, effect.condition]
    if effect.operator == "set":
        return _overwrite(present, wanted, row, effect, conditions)
    assert isinstance(present, SetValue)
    old = present

    def contains(element: Columns) -> Term:
        if effect.operator in ("add", "remove"):
            touched = all_equal(element, flatten(effect.value))
        else:
            assert isinstance(effect.value, SetValue)
            touched = effect.value.contains(element)
        hit = exists_conjunction(effect.loop.variables, [*conditions, touched])
        if effect.operator in ("add", "union"):
            return disjunction((old.contains(element), hit))
        return conjunction((old.contains(element), negation(hit)))

    return SetValue(old.shape, cache(contains))


def _overwrite(
    present: SymbolicValue,
    wanted: Sequence[Term],
    row: Columns,
    effect: Assigned,
    conditions: Sequence[Term],
) -> SymbolicValue:
    """Return the value of a place after `:=` in all rounds of the loop.

    The keys determine the round (the checker's rule), so the loop's variables are solved from
    them and put into the value. What is then left are the contents of options that conditions
    in the loop match. An option or a set can be assigned with them in it, since it is a
    predicate; a scalar cannot, since a term would have to name the content.
    """
    solved = {
        key: column
        for column, key in zip(row, wanted, strict=True)
        if isinstance(key, Var) and key in effect.loop.variables
    }
    value = values.substitute_in(effect.value, solved)
    free = [variable for variable in effect.loop.variables if variable not in solved]
    left = [substitute(condition, solved) for condition in conditions]
    hit = exists_conjunction(free, left)
    if not free or not _mentions(value, free):
        return values.choose(hit, value, present)

    def matched(new: Predicate, old: Predicate) -> Predicate:
        return lambda row: ite(hit, exists_conjunction(free, [*left, new(row)]), old(row))

    match value, present:
        case OptionValue() as new, OptionValue() as old:
            return OptionValue(new.shape, matched(new.some, old.some))
        case SetValue() as new, SetValue() as old:
            return SetValue(new.shape, matched(new.contains, old.contains))
        case _:
            raise SpecError(
                (
                    Diagnostic(
                        Code.LOOP_DEPENDENCE,
                        "this value depends on the content of an option that the loop matches, or "
                        "on `.next` or `.previous` of a value that differs between iterations",
                        effect.span,
                        "test the option without a pattern and read its fields, as in "
                        "`if m[k] is some: x[k] := m[k].f`; or assign an option instead, or use "
                        "the name in the key. For `.next`, handle one element per step, or count "
                        "with an `int`",
                    ),
                )
            )


def map_at(value: SymbolicValue, keys: Sequence[Columns]) -> MapValue:
    """Return the map to which some keys lead in a map of maps."""
    assert isinstance(value, MapValue)
    return map_at(value.at(keys[0]), keys[1:]) if keys else value


def clear(
    present: SymbolicValue,
    outer: Sequence[Columns],
    first: MapValue,
    key: tuple[Var, ...],
    condition: Term,
) -> MapValue:
    """Return `present` with the entries of `first` at each `key` of which `condition` holds.

    Only the map at the keys `outer` changes.
    """
    assert isinstance(present, MapValue)

    def at(row: Columns) -> SymbolicValue:
        if outer:
            here = conjunction((all_equal(row, outer[0]), condition))
            return clear(present.at(row), outer[1:], first, key, here)
        cleared = substitute(condition, dict(zip(key, row, strict=True)))
        return values.choose(cleared, first.at(row), present.at(row))

    return MapValue(present.key, cache(at))


def _mentions(value: SymbolicValue, variables: Sequence[Var]) -> bool:
    match value:
        case Scalar(term=term):
            return bool(free_variables(term) & set(variables))
        case Parts(parts=parts):
            return any(_mentions(part, variables) for part in parts)
        case OptionValue(shape=shape, some=predicate) | SetValue(shape=shape, contains=predicate):
            return bool(free_variables(predicate(Names().for_shape(shape, "·"))) & set(variables))
        case MapValue(key=key, at=at):
            return _mentions(at(Names().for_shape(key, "·")), variables)
    assert_never(value)
