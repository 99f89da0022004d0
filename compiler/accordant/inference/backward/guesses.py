"""Further literals for a counterexample to induction (CTI), by splitting it into cases.

A pre-image never says that something exists, and a universal guard or premise makes pre-images grow
for ever. So a CTI is split by atoms from the postconditions of the steps that can have written what
it reads: whether the rows that these steps leave are there, and whether their conditions hold. It
is also split by how its numbers compare. A cube with a missing row is a lemma with a witness.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache, cached_property
from itertools import chain, filterfalse, islice, product

from accordant.finite.domains import is_keyed
from accordant.inference.backward.formulas import (
    Preimages,
    atom_of,
    definitions,
    denied,
    is_inequality,
    is_row,
)
from accordant.inference.backward.samples import variables_of
from accordant.inference.backward.solver import Cti
from accordant.model.formulas.forms import branches, instantiate, numbered, replace
from accordant.model.system import Action, Model
from accordant.model.term import (
    BOOL,
    FALSE,
    INT,
    TRUE,
    ZERO,
    And,
    Apply,
    Not,
    Or,
    Quantified,
    Term,
    Var,
    at_most,
    conjunction,
    conjuncts,
    equal,
    exists,
    free_among,
    free_variables,
    negation,
    subterms,
    symbols_of,
)
from accordant.prove.solvers import present

_PATHS = 16
"""The most cases of one update."""


@dataclass(frozen=True, slots=True)
class _Write:
    """Under a `condition`, a step gives a `value` to a `target`, which is a cell or a row."""

    target: Apply
    value: Term
    condition: Term


@dataclass(frozen=True, slots=True)
class _Step:
    """The `writes` of an action, and the `rows` that it receives or adds."""

    writes: Sequence[_Write]
    rows: Sequence[Apply]


class Guesses:
    """Splits the CTIs of one model."""

    def __init__(self, model: Model, preimages: Preimages) -> None:
        self._model, self._preimages = model, preimages
        self._initial = {u.symbol: u.value for u in model.initial if _is_constant(u.value)}

    def refined(self, cti: Cti) -> Cti:
        """Return a case of a CTI. Guesses replace the universal literals that deny more than a row.

        A row is only guessed to be missing if that relates to what those literals read.
        """
        denials = [*filter(None, map(denied, cti.literals))]
        universal = [one for one in denials if not is_row(one.body)]
        plain = [literal for literal in cti.literals if denied(literal) not in universal]
        read = {symbol for one in universal for symbol in symbols_of(one) if symbol.mutable}
        variables, rows = variables_of(cti.literals), [*filter(is_row, (*plain, *cti.implied))]
        facts: list[tuple[Apply, Term]] = [
            (x, TRUE if x in plain else FALSE) for x in map(atom_of, plain) if is_row(x)
        ]
        facts += ((x, x) for x in _cells(plain, variables))
        tests, wanted = list[Term](), list[Term]()
        for fact in (fact for fact in facts if fact[0].symbol not in read):
            for one in self._postconditions(*fact):
                if not any(map(is_row, conjuncts(one))):
                    tests.append(one if cti.holds(one) else negation(one))
                elif not read.isdisjoint(symbols_of(one)):
                    wanted.append(one)
        bodies = [*_partial_instances(universal, [*filterfalse(self._is_ordered, variables)])]
        for parts in map(conjuncts, bodies):
            if denials != universal or any(map(is_inequality, parts)):
                wanted += (x for x in parts if is_row(x) and not free_variables(x) <= {*variables})
        for one in dict.fromkeys(wanted):
            some = exists((v for v in variables_of([one]) if v not in variables), one)
            witnesses = (_matched(one, row, variables) for row in rows)
            if not any(map(cti.holds, (*witnesses, *filter(present, [some])))):
                plain.append(negation(some))
        cells = _cells((*plain, *tests, *wanted, *bodies), variables)
        entries = (Not(equal(x, ZERO)) for x in cells if x.sort == INT and is_keyed(x.symbol))
        plain += filter(cti.holds, entries)  # these guard their keys
        # Keys, and the contents of options, are mostly names even where they are integers.
        names = {x for one in cells for x in one.arguments}
        names.update(
            x for row in rows if row.symbol.unique for x in row.arguments[-1:] if x.sort == INT
        )
        columns = [v for v in variables if v not in names and any(v in x.arguments for x in rows)]
        tests += self._comparisons(cells, columns, cti.holds)
        return Cti(plain, [*cti.implied, *tests], cti.holds)

    def _at_most(self, low: Term, high: Term) -> Term:
        less = self._model.orders.get(low.sort)
        return Not(Apply(less, (high, low))) if less else at_most(low, high)

    def _is_ordered(self, term: Term) -> bool:
        return term.sort == INT or term.sort in self._model.orders

    def _comparisons(
        self, cells: Sequence[Apply], variables: Sequence[Var], holds: Callable[[Term], bool]
    ) -> Iterator[Term]:
        """Yield how each cell compares with variables, its initial value, and other nodes' own."""
        for number, cell in enumerate(cells):
            alike = (x for x in cells[:number] if x.symbol == cell.symbol)
            alike = (x for x in alike if x.arguments[1:] == cell.arguments[1:])
            for other in (*variables, *alike, self._initial.get(cell.symbol, TRUE)):
                if other.sort == cell.sort and self._is_ordered(cell):
                    sides = self._at_most(cell, other), self._at_most(other, cell)
                    yield from [negation(side) for side in sides if not holds(side)] or sides

    # --- postconditions -----------------------------------------------------------------------

    def _postconditions(self, target: Apply, value: Term) -> Iterator[Term]:
        """Yield conjunctions that a step which writes a cell or row may leave true, or false."""
        for step in () if target.symbol.is_history else self._steps:
            for write in (write for write in step.writes if write.target.symbol == target.symbol):
                known = dict(zip(write.target.arguments, target.arguments, strict=True))
                if tuple(map(known.get, write.target.arguments)) != target.arguments:
                    continue
                if target.sort == BOOL:
                    yield from _conditions(write, step, known)
                if target.sort != BOOL or write.value == value:
                    for row in (row for row in step.rows if row.symbol != target.symbol):
                        yield from self._traces(row, step, known)

    def _traces(self, row: Apply, step: _Step, known: Mapping[Term, Term]) -> Iterator[Term]:
        """Yield a row of a step in terms of what is `known`, and of the cells that it assigns.

        A cell whose keys are not all known is assigned by other steps too, so it is only a bound.
        """
        fresh = numbered("trace ")

        @cache
        def name(term: Term) -> Term:
            return term if _is_constant(term) else known.get(term) or fresh(Var("", term.sort))

        def values(column: Term) -> Iterator[tuple[Term, Term]]:
            is_open = column not in known and not _is_constant(column)
            cells = [write.target for write in step.writes if is_open and write.value == column]
            keys = max((len(cell.arguments) for cell in cells), default=0)
            for cell in dict.fromkeys(cell for cell in cells if len(cell.arguments) == keys):
                later = Apply(cell.symbol, tuple(map(name, cell.arguments)))
                if all(x in known or _is_constant(x) for x in cell.arguments):
                    yield later, TRUE
                elif self._is_ordered(cell):
                    yield name(column), self._at_most(name(column), later)

        for choice in product(*([*values(x)] or [(name(x), TRUE)] for x in row.arguments)):
            columns, bounds = zip(*choice, strict=True)
            yield conjunction((Apply(row.symbol, columns), *bounds))

    @cached_property
    def _steps(self) -> list[_Step]:
        found = []
        for action in self._model.actions:
            guard = self._preimages.of(FALSE, action)
            tags = _solved(guard, lambda _, value: _is_constant(value))
            writes = [*self._writes(action, tags)]
            read = filter(is_row, conjuncts(instantiate(guard, tags)))
            rows = [row for row in read if row.symbol.is_history]
            rows += (one.target for one in writes if one.value == TRUE and is_row(one.target))
            found.append(_Step(writes, [*dict.fromkeys(rows)]))
        return found

    def _writes(self, action: Action, tags: Mapping[Var, Term]) -> Iterator[_Write]:
        names = {p: instantiate(x, tags) for p, x in self._preimages.parameters(action).items()}
        for update in action.updates:
            old, value = Apply(update.symbol, update.formals), instantiate(update.value, names)
            if value.sort != BOOL:
                changes = [pair for pair in branches(value, TRUE) if pair[1] != old]
            else:
                changes = []
                for to, same in ((TRUE, old), (FALSE, Not(old))):
                    paths = _paths(self._preimages.normal(value, to == TRUE), update.formals)
                    changes += ((x, to) for x in islice(paths, _PATHS) if same not in conjuncts(x))
            for condition, new in (change for change in changes if change[0] != FALSE):
                keys = _solved(condition, lambda variable, _: variable in old.arguments)  # noqa: B023  called at once
                target = Apply(old.symbol, tuple(keys.get(v, v) for v in update.formals))
                yield _Write(target, instantiate(new, keys), instantiate(condition, keys))


def _is_constant(term: Term) -> bool:
    return not free_variables(term) and not any(symbol.mutable for symbol in symbols_of(term))


def _paths(formula: Term, variables: Collection[Var]) -> Iterable[Term]:
    """Return the cases of a formula in normal form, as far as they differ in some variables."""
    if type(formula) is And:
        return map(conjunction, product(*(_paths(x, variables) for x in formula.operands)))
    if type(formula) is Or and free_among(variables, formula):
        return chain.from_iterable(islice(_paths(x, variables), _PATHS) for x in formula.operands)
    return [formula]


def _solved(condition: Term, may: Callable[[Var, Term], bool]) -> dict[Var, Term]:
    """Return the values that a conjunction gives to variables, as far as one `may` use them."""
    pairs = (pair for part in conjuncts(condition) for pair in definitions(part) if may(*pair))
    for variable, value in pairs:
        rest = _solved(instantiate(condition, {variable: value}), may)
        return rest | {variable: instantiate(value, rest)}
    return {}


def _conditions(write: _Write, step: _Step, known: Mapping[Term, Term]) -> Iterator[Term]:
    """Yield the atoms of a write's condition in the state after it, as far as they are `known`.

    For a universal one, that is what it denies.
    """
    stored = {x.value: x.target for x in step.writes if x.value.sort != BOOL}
    stored = {value: cell for value, cell in stored.items() if value not in known}
    for literal in conjuncts(replace(write.condition, stored)):
        inner = denied(literal)
        names = _apart(inner) if inner else {}
        names |= {v: x for v, x in known.items() if type(v) is Var}
        parts = conjuncts(inner.body) if inner else [atom_of(literal)]
        said = conjunction(part for part in parts if free_variables(part) <= names.keys())
        is_new = symbols_of(said) and write.target.symbol not in symbols_of(said)
        if is_new and bool(inner) == any(map(is_row, conjuncts(said))):
            yield instantiate(said, names)


def _cells(formulas: Sequence[Term], variables: Collection[Var]) -> list[Apply]:
    """Return the variables of the spec that some formulas read at known keys, other than sets."""
    read = (x for one in formulas for x in subterms(one) if type(x) is Apply and x.sort != BOOL)
    own = (x for x in read if x.symbol.kind == "variable" and free_variables(x) <= {*variables})
    return [*dict.fromkeys(own)]


def _apart(formula: Quantified) -> dict[Var, Term]:
    """Return names for bound variables that no CTI has."""
    return {v: Var(f"trace {i}", v.sort) for i, v in enumerate(formula.variables)}


def _partial_instances(formulas: Sequence[Quantified], variables: Sequence[Var]) -> Iterator[Term]:
    """Yield the bodies of some formulas, with a value for one bound variable."""
    for inner in formulas:
        for bound, value in product(inner.variables, variables):
            if bound.sort == value.sort:
                yield instantiate(inner.body, _apart(inner) | {bound: value})


def _matched(wanted: Term, row: Apply, variables: Collection[Var]) -> Term:
    """Return that a row is a witness of a conjunction, for the first row of that."""
    pattern = next(filter(is_row, conjuncts(wanted)))
    if pattern.symbol != row.symbol:
        return FALSE
    pairs = [*zip(pattern.arguments, row.arguments, strict=True)]
    values = {x: y for x, y in pairs if type(x) is Var and x not in variables}
    return instantiate(conjunction((*(equal(*pair) for pair in pairs), wanted)), values)
