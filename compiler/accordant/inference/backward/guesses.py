"""Further literals for a CTI, by which a cube can do without a universal formula.

A pre-image never says that something exists, and a universal guard or premise makes its pre-images
grow for ever. So the CTI is split into cases. One kind of case is that some row is missing, which
makes a lemma with an existential conclusion. The other is how two of its numbers compare.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache, cached_property
from itertools import filterfalse, product

from accordant.inference.backward.formulas import (
    Preimages,
    atom_of,
    cases,
    definitions,
    denied,
    is_row,
)
from accordant.inference.backward.samples import variables_of
from accordant.inference.backward.solver import Cti
from accordant.model.forms import branches, instantiate, numbered
from accordant.model.system import Action, Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    Apply,
    Not,
    Quantified,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.prove.ematching import present


@dataclass(slots=True)
class _Effects:
    """The `changes` of a step, as cells or rows with their new values, and the `rows` it leaves."""

    rows: list[Apply]
    changes: list[tuple[Apply, Term]] = field(default_factory=list)


class Guesses:
    """Splits the CTIs of one model."""

    def __init__(self, model: Model, preimages: Preimages) -> None:
        self._model, self._preimages = model, preimages
        self._initial = {u.symbol: u.value for u in model.initial if _is_constant(u.value)}

    def refined(self, cti: Cti) -> Cti:
        """Return a case of a CTI, with guesses in place of its universal literals.

        A literal that only denies a row stays. The guesses read what the others do.
        """
        universal = [x for x in filter(None, map(denied, cti.literals)) if not is_row(x.body)]
        plain = [literal for literal in cti.literals if denied(literal) not in universal]
        read = {symbol for one in universal for symbol in symbols_of(one) if symbol.mutable}
        variables, rows = variables_of(cti.literals), [*filter(is_row, (*plain, *cti.implied))]
        facts = [(x, TRUE if x in plain else FALSE) for x in map(atom_of, plain) if is_row(x)]
        facts += ((x, x) for x in _cells(plain, variables))
        traces = (x for fact in facts if fact[0].symbol not in read for x in self._traces(*fact))
        bodies = [*_partial_instances(universal, [*filterfalse(self._is_ordered, variables)])]
        partial = (x for body in bodies for x in conjuncts(body) if is_row(x))
        wanted = [one for one in traces if not read.isdisjoint(symbols_of(one))]
        wanted += (row for row in partial if not free_variables(row) <= {*variables})
        for one in dict.fromkeys(wanted):
            missing = negation(exists((v for v in variables_of([one]) if v not in variables), one))
            witnesses = (_matched(one, row, variables) for row in rows)
            if not any(map(cti.holds, (*witnesses, *filter(present, [atom_of(missing)])))):
                plain.append(missing)
        cells = _cells((*plain, *wanted, *bodies), variables)
        columns = [v for v in variables if any(v in row.arguments for row in rows)]
        return Cti(plain, [*cti.implied, *self._comparisons(cells, columns, cti.holds)], cti.holds)

    def _at_most(self, low: Term, high: Term) -> Term:
        less = self._model.orders.get(low.sort)
        return Not(Apply(less, (high, low))) if less else at_most(low, high)

    def _is_ordered(self, term: Term) -> bool:
        return term.sort == INT or term.sort in self._model.orders

    def _comparisons(
        self, cells: Sequence[Apply], variables: Sequence[Var], holds: Callable[[Term], bool]
    ) -> Iterator[Term]:
        """Yield how each cell compares with variables, its initial value, and that of other nodes."""
        for number, cell in enumerate(cells):
            alike = (x for x in cells[:number] if x.symbol == cell.symbol)
            alike = (x for x in alike if x.arguments[1:] == cell.arguments[1:])
            for other in (*variables, *alike, self._initial.get(cell.symbol, TRUE)):
                if other.sort == cell.sort and self._is_ordered(cell):
                    sides = self._at_most(cell, other), self._at_most(other, cell)
                    yield from [negation(side) for side in sides if not holds(side)] or sides

    def _traces(self, target: Apply, value: Term) -> Iterator[Term]:
        """Yield what is left by the steps that assign a cell, or that add or remove a row."""
        for effects in () if target.symbol.is_history else self._effects:
            for changed, new in effects.changes:
                if changed.symbol == target.symbol and (new == value or new.sort != BOOL):
                    known = dict(zip(changed.arguments, target.arguments, strict=True))
                    fits = tuple(map(known.get, changed.arguments)) == target.arguments
                    for row in (x for x in effects.rows if fits and x.symbol != target.symbol):
                        yield from self._postconditions(row, effects, known)

    def _postconditions(
        self, row: Apply, effects: _Effects, known: Mapping[Term, Term]
    ) -> Iterator[Term]:
        """Yield a row of a step in terms of what is `known`, and of the cells that it assigns.

        A cell whose keys are not all known is assigned by other steps too, so it is only a bound.
        """
        fresh = numbered("trace ")

        @cache
        def name(term: Term) -> Term:
            return term if _is_constant(term) else known.get(term) or fresh(Var("", term.sort))

        def values(column: Term) -> Iterator[tuple[Term, Term]]:
            is_open = column not in known and not _is_constant(column)
            cells = [cell for cell, new in effects.changes if is_open and new == column]
            for cell in (x for x in cells if all(len(x.arguments) >= len(y.arguments) for y in cells)):
                later = Apply(cell.symbol, tuple(map(name, cell.arguments)))
                if all(x in known or _is_constant(x) for x in cell.arguments):
                    yield later, TRUE
                elif self._is_ordered(cell):
                    yield name(column), self._at_most(name(column), later)

        for choice in product(*([*values(x)] or [(name(x), TRUE)] for x in row.arguments)):
            columns, bounds = zip(*choice, strict=True)
            yield conjunction((Apply(row.symbol, columns), *bounds))

    @cached_property
    def _effects(self) -> list[_Effects]:
        return [*map(self._effects_of, self._model.actions)]

    def _effects_of(self, action: Action) -> _Effects:
        guard = self._preimages.of(FALSE, action)
        tags = _solved(guard, lambda _, value: _is_constant(value))
        found = _Effects([*filter(is_row, conjuncts(instantiate(guard, tags)))])
        found.rows = [row for row in found.rows if row.symbol.is_history]
        for update in action.updates:
            old = Apply(update.symbol, update.formals)
            value = instantiate(instantiate(update.value, self._preimages.parameters(action)), tags)
            if value.sort != BOOL:
                changes = [pair for pair in branches(value, TRUE) if pair[1] != old]
            else:
                changes = [
                    (case, new)
                    for new, same in ((TRUE, old), (FALSE, Not(old)))
                    for case in cases(self._preimages.normal(value, new == TRUE))
                    if same not in conjuncts(case) and case != FALSE
                ]
            for condition, new in changes:
                keys = _solved(condition, lambda variable, _: variable in old.arguments)  # noqa: B023
                changed = Apply(old.symbol, tuple(keys.get(v, v) for v in update.formals))
                found.rows += [changed] * (new == TRUE and is_row(changed))
                found.changes.append((changed, instantiate(new, keys)))
        return found


def _is_constant(term: Term) -> bool:
    return not free_variables(term) and not any(symbol.mutable for symbol in symbols_of(term))


def _solved(condition: Term, may: Callable[[Var, Term], bool]) -> dict[Var, Term]:
    """Return the values that a conjunction gives to variables, as far as one `may` use them."""
    pairs = (pair for part in conjuncts(condition) for pair in definitions(part) if may(*pair))
    for variable, value in pairs:
        rest = _solved(instantiate(condition, {variable: value}), may)
        return rest | {variable: instantiate(value, rest)}
    return {}


def _cells(formulas: Sequence[Term], variables: Collection[Var]) -> list[Apply]:
    """Return the variables of the spec that some formulas read at known keys, other than sets."""
    read = (x for one in formulas for x in subterms(one) if type(x) is Apply and x.sort != BOOL)
    own = (x for x in read if x.symbol.kind == "variable" and free_variables(x) <= {*variables})
    return [*dict.fromkeys(own)]


def _partial_instances(formulas: Sequence[Quantified], variables: Sequence[Var]) -> Iterator[Term]:
    """Yield the bodies of some formulas, with a value for one bound variable."""
    for inner in formulas:
        names = {v: Var(f"trace {i}", v.sort) for i, v in enumerate(inner.variables)}
        for bound, value in product(inner.variables, variables):
            if bound.sort == value.sort:
                yield instantiate(inner.body, {**names, bound: value})


def _matched(wanted: Term, row: Apply, variables: Collection[Var]) -> Term:
    """Return that a row is a witness of a conjunction, which begins with a row."""
    pattern, *bounds = conjuncts(wanted)
    if not (is_row(pattern) and pattern.symbol == row.symbol):
        return FALSE
    pairs = [*zip(pattern.arguments, row.arguments, strict=True)]
    values = {x: y for x, y in pairs if type(x) is Var and x not in variables}
    return instantiate(conjunction((*(equal(*pair) for pair in pairs), *bounds)), values)
