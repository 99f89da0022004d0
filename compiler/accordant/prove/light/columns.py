"""A table of records that is summed over or has many cases, as one function for each column.

A map to optional records is a relation `R(key, c1, …, cn)`, and a sum over its rows binds all the
columns. The lemmas about a sum take it apart at tuples of known terms, and there are far too many
such tuples for so many variables. Here `R(key, c1, …, cn)` becomes `has(key) and c1 = f1(key) and
…`. The equations then eliminate the columns from quantifiers and sums, which range over keys alone.

The same helps where several columns are enums or Booleans. A quantifier over them is expanded into
all their combinations, and the uniqueness of a row into the square of that number. And it helps for
an option in a record that a step sends, whose content would otherwise take an `exists`. The light
encoding rewrites every table, since Z3 then finds the instances of quantifiers by E-matching.

Why it is sound. Any values of `has` and the functions stand for one relation, and each formula has
the value there that it has for that relation. Eliminating `c` from `c = t and F` keeps the value of
a quantifier, and that of a sum, since only `t` gives a summand. An update `R(key, c) := F` is
rewritten only if `F` is equivalent to `G and c1 = t1 and …`, where no column occurs in `G` or a
`t`. Then `has(key) := G` and `f1(key) := t1` stand for the updated relation. So each execution of
the model is one of the result. A relation with any other update is left as it is. `_given_rows` and
`_decided` replace an atom by its value only where it has that value.
"""

from collections.abc import Collection, Iterator, Sequence
from functools import cached_property
from math import prod
from typing import Final, NamedTuple

from msgspec import structs

from accordant.finite.domains import Row, Structure, Value, lookup
from accordant.model.formulas.forms import instantiate, members, quantified, rebuild, replace
from accordant.model.formulas.membership import mentioned
from accordant.model.sorts import IntegerSort
from accordant.model.system import Action, Content, Model, Property, Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    ZERO,
    And,
    Apply,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Or,
    Quantified,
    Sum,
    Symbol,
    Term,
    Var,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    forall,
    free_among,
    implication,
    ite,
    negation,
    size_of,
    subterms,
    summation,
)

_MANY: Final = 8
"""From so many combinations of its finite columns, a table is rewritten."""

_FEW_TESTS: Final = 3
_MOST_ATOMS: Final = 7
"""An update becomes a decision tree only if it has more tests, which have so many atoms at most."""


class _Table(NamedTuple):
    """What stands for a relation. The `blanks` are constants for the columns of an empty one."""

    has: Symbol
    columns: tuple[Symbol, ...]
    blanks: tuple[Symbol, ...]


class _Solved(NamedTuple):
    """A formula as `variable = value and rest`. The variable occurs in neither part."""

    value: Term
    rest: Term


class Columns:
    """Rewrites such `tables` of a model, as a whole or part by part."""

    def __init__(self, model: Model, *, every: bool = False) -> None:
        """With `every`, all relations of options are rewritten whose updates allow it."""
        options = (symbol for symbol in model.symbols if symbol.unique and symbol.mutable)
        wanted = options if every else (*_summed(model), *_many_cases(model), *_sent(model))
        self.tables = {symbol: _table(symbol) for symbol in wanted}
        self._rewritten: dict[Term, Term] = {}
        updates = (*model.initial, *(one for action in model.actions for one in action.updates))
        while unsolved := {
            one.symbol for one in updates if one.symbol in self.tables and not self.updates(one)
        }:
            self.tables = {s: table for s, table in self.tables.items() if s not in unsolved}
            self._rewritten.clear()
        self._given = model

    @cached_property
    def model(self) -> Model:
        """The result."""
        return self._model(self._given) if self.tables else self._given

    def property(self, property_: Property) -> Property:
        """Return a property of the given model as one of the result."""
        return structs.replace(property_, formula=self.term(property_.formula))

    def restored(self, state: Structure) -> Structure:
        """Return the state of the given model that a state of the result stands for."""
        relations = dict(state.relations)
        functions = dict(state.functions)

        def value(column: Symbol, key: Row) -> Value:
            if column.result == BOOL:
                return key in state.relations[column]
            return lookup(column, state.functions[column], key)

        for symbol, table in self.tables.items():
            keys = relations.pop(table.has)
            rows = ((*key, *(value(column, key) for column in table.columns)) for key in keys)
            relations[symbol] = frozenset(rows)
            for part in (*table.columns, *table.blanks):
                (relations if part.result == BOOL else functions).pop(part)
        return Structure(state.carriers, relations, functions)

    def _model(self, model: Model) -> Model:
        symbols: list[Symbol] = []
        for symbol in model.symbols:
            table = self.tables.get(symbol)
            symbols += (symbol,) if table is None else (table.has, *table.columns, *table.blanks)
        return structs.replace(
            model,
            symbols=tuple(symbols),
            initial=tuple(new for one in model.initial for new in self.updates(one)),
            actions=tuple(map(self.action, model.actions)),
            properties=tuple(map(self.property, model.properties)),
        )

    def action(self, action: Action) -> Action:
        """Return an action of the given model as one of the result."""
        contents = []
        known = []
        for content in action.contents:
            formula = self.term(content.formula)
            solved = None if content.value is not None else _solved_all(content.variables, formula)
            if solved is None:
                contents.append(Content(content.variables, formula))
            else:
                values, present = solved
                equations = conjunction(map(equal, content.variables, values))
                known.append(implication(present, equations))
        return structs.replace(
            action,
            contents=tuple(contents),
            guard=conjunction((*known, self.term(action.guard))),
            updates=tuple(new for one in action.updates for new in self.updates(one)),
            assertions=tuple(
                structs.replace(one, formula=self.term(one.formula)) for one in action.assertions
            ),
        )

    def updates(self, update: Update) -> tuple[Update, ...]:
        """Return the updates that stand for one, or none if it cannot be rewritten."""
        value = self.term(update.value)
        table = self.tables.get(update.symbol)
        if table is None:
            return (Update(update.symbol, update.formals, value),)
        keys = update.formals[: -update.symbol.unique]
        solved = _solved_all(update.formals[len(keys) :], value)
        if value == FALSE:
            solved = [Apply(blank, ()) for blank in table.blanks], FALSE
        if solved is None:
            return ()
        values, present = solved
        pairs = zip((table.has, *table.columns), (present, *values), strict=True)
        return tuple(Update(symbol, keys, _shortened(new)) for symbol, new in pairs)

    def term(self, term: Term) -> Term:
        """Return a term of the given model as one of the result."""
        if not self.tables:
            return term
        if (known := self._rewritten.get(term)) is None:
            known = self._rewritten[term] = self._rewrite(term)
        return known

    def _rewrite(self, term: Term) -> Term:
        match term:
            case Quantified(kind="forall", body=Iff(left=left, right=right)):
                if _bound_columns(term, self.tables):  # each direction determines the columns
                    ways = (implication(left, right), implication(right, left))
                    return conjunction(self.term(forall(term.variables, way)) for way in ways)
        new = rebuild(term, self.term)
        if isinstance(new, Apply) and (table := self.tables.get(new.symbol)) is not None:
            keys = new.arguments[: -new.symbol.unique]
            columns = (Apply(column, keys) for column in table.columns)
            equations = map(equal, new.arguments[len(keys) :], columns)
            return conjunction((Apply(table.has, keys), *equations))
        if isinstance(term, Quantified | Sum):
            return _without(new, _bound_columns(term, self.tables))
        return self._given_rows(new)

    def _given_rows(self, formula: Term) -> Term:
        """Drop the tests for rows that a formula assumes, which `rows[k] is some r` leaves."""
        if not isinstance(formula, And | Implies):
            return formula
        premises = conjuncts(formula.left if isinstance(formula, Implies) else formula)
        tests = {table.has for table in self.tables.values()}
        known: dict[Term, Term] = {
            one: TRUE for one in premises if isinstance(one, Apply) and one.symbol in tests
        }
        if not known:
            return formula
        given = conjunction(one if one in known else replace(one, known) for one in premises)
        if isinstance(formula, Implies):
            return implication(given, replace(formula.right, known))
        return given


def _shortened(value: Term) -> Term:
    """Return the new value of a column as a decision tree, if that is shorter.

    Each assignment to a field rewrites the whole row, so every column has a case for each of them.
    """
    tests = [one.condition for one in subterms(value) if isinstance(one, Ite)]
    atoms = [*dict.fromkeys(atom for test in tests for atom in conjuncts(test))]
    has_binder = any(isinstance(part, Quantified | Sum | Join) for part in subterms(value))
    if len(tests) <= _FEW_TESTS or len(atoms) > _MOST_ATOMS or has_binder:
        return value
    return min(value, _decided(value, atoms), key=size_of)


def _decided(value: Term, atoms: Sequence[Term]) -> Term:
    if not atoms:
        return value
    first, *rest = atoms
    if_true, if_false = (replace(value, {first: truth}) for truth in (TRUE, FALSE))
    if if_true == if_false:
        return _decided(if_true, rest)
    return ite(first, _decided(if_true, rest), _decided(if_false, rest))


def _table(relation: Symbol) -> _Table:
    keys = relation.arguments[: -relation.unique]
    has = structs.replace(relation, name=f"{relation.name} has", arguments=keys, unique=0)
    columns = tuple(
        structs.replace(has, name=f"{relation.name} column {number}", result=sort)
        for number, sort in enumerate(relation.arguments[len(keys) :], 1)
    )
    blanks = (Symbol(f"blank {one.name}", (), one.result, mutable=False) for one in columns)
    return _Table(has, columns, tuple(blanks))


def _rows(term: Term) -> Iterator[Apply]:
    """Yield the atoms in a term that speak of the stored content of an option."""
    for part in subterms(term):
        if isinstance(part, Apply) and part.symbol.unique and part.symbol.mutable:
            yield part


def _summed(model: Model) -> list[Symbol]:
    """Return the relations of which one sum binds several columns."""
    found: dict[Symbol, None] = {}
    for formula in mentioned(model) if model.sorts_of(IntegerSort) else ():
        for sum_ in (part for part in subterms(formula) if isinstance(part, Sum)):
            for row in _rows(sum_.body):
                if len({*row.arguments[-row.symbol.unique :]}.intersection(sum_.variables)) > 1:
                    found[row.symbol] = None
    return list(found)


def _many_cases(model: Model) -> Iterator[Symbol]:
    """Yield the relations with several finite columns that have many combinations."""
    sizes = {BOOL: 2} | {sort: len(elements) for sort, elements in members(model).items()}
    for symbol in model.symbols:
        if symbol.unique and symbol.mutable:
            finite = [sizes[sort] for sort in symbol.arguments[-symbol.unique :] if sort in sizes]
            if len(finite) > 1 and prod(finite) >= _MANY:
                yield symbol


def _sent(model: Model) -> Iterator[Symbol]:
    """Yield the options whose content a step puts beside a tag, in a message or an output."""
    for action in model.actions:
        rows = (one.value for one in action.updates if one.symbol.is_history)
        parts = (part for row in rows if action.contents for part in subterms(row))
        tagged = {part.then for part in parts if isinstance(part, Ite) and part.sort != BOOL}
        for content in action.contents:
            if content.value is None and not tagged.isdisjoint(content.variables):
                yield from (row.symbol for row in _rows(content.formula))


def _bound_columns(binder: Quantified | Sum, tables: Collection[Symbol]) -> list[Var]:
    """Return the variables of a quantifier or sum that stand for columns of some tables."""
    rows = (row for row in _rows(binder.body) if row.symbol in tables)
    columns = {column for row in rows for column in row.arguments[-row.symbol.unique :]}
    return [variable for variable in binder.variables if variable in columns]


def _without(binder: Term, variables: Sequence[Var]) -> Term:
    """Eliminate those of some variables from a quantifier or sum that its body determines."""
    for variable in variables:
        if not isinstance(binder, Quantified | Sum) or variable not in binder.variables:
            continue
        others = [one for one in binder.variables if one != variable]
        match binder:
            case Quantified(kind="exists", body=body) if found := _solved(variable, body):
                binder = quantified("exists", others, found.rest)
            case Quantified(kind="forall", body=body) if found := _solved(variable, _denied(body)):
                binder = quantified("forall", others, _denied(found.rest))
            case Sum(body=Ite() as body) if body.otherwise == ZERO:
                if found := _solved(variable, body.condition):
                    summand = instantiate(body.then, {variable: found.value})
                    binder = summation(others, ite(found.rest, summand, ZERO))
    return binder


def _denied(formula: Term) -> Term:
    """Return the negation of a formula, moved through the connectives at its top."""
    match formula:
        case Implies(left=left, right=right):
            return conjunction((left, _denied(right)))
        case Or(operands=operands):
            return conjunction(map(_denied, operands))
        case And(operands=operands):
            return disjunction(map(negation, operands))
    return negation(formula)


def _solved_all(variables: Sequence[Var], formula: Term) -> tuple[list[Term], Term] | None:
    """Return the values that a formula gives to some variables, and the rest of it."""
    values: list[Term] = []
    for variable in variables:
        if (found := _solved(variable, formula)) is None:
            return None
        values = [*(instantiate(one, {variable: found.value}) for one in values), found.value]
        formula = found.rest
    return values, formula


def _solved(variable: Var, formula: Term) -> _Solved | None:
    """Return a formula as an equation for a variable and a rest, if its form allows that."""
    match formula:
        case Var() if formula == variable:
            return _Solved(TRUE, TRUE)
        case Not(operand=operand) if operand == variable:
            return _Solved(FALSE, TRUE)
        case Equal(left=left, right=right) | Iff(left=left, right=right):
            for side, value in (left, right), (right, left):
                if side == variable and not free_among((variable,), value):
                    return _Solved(value, TRUE)
        case And(operands=operands):
            for place, operand in enumerate(operands):
                if found := _solved(variable, operand):
                    others = (*operands[:place], *operands[place + 1 :])
                    rest = (instantiate(other, {variable: found.value}) for other in others)
                    return _Solved(found.value, conjunction((found.rest, *rest)))
        case Or(operands=(one, other)):
            for part in conjuncts(one):
                if (opposite := negation(part)) in conjuncts(other):
                    then = conjunction(rest for rest in conjuncts(one) if rest != part)
                    otherwise = conjunction(rest for rest in conjuncts(other) if rest != opposite)
                    return _solved(variable, Ite(part, then, otherwise))
        case Ite(condition=condition) if not free_among((variable,), condition):
            if_true = _solved(variable, formula.then)
            if_false = _solved(variable, formula.otherwise)
            if if_true and if_false:
                value = ite(condition, if_true.value, if_false.value)
                return _Solved(value, ite(condition, if_true.rest, if_false.rest))
    return None
