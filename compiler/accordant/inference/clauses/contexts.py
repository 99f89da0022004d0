"""Contexts: the records and further variables that a clause is about, and the atoms over them.

An atom compares two values of the context, or says that some record has some of them. Its cost says
how readily a clause uses it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from functools import cached_property
from itertools import combinations, combinations_with_replacement, groupby, islice, product
from typing import NamedTuple, TypeAlias, TypeVar

from accordant.finite.structure import Row, Structure, Value
from accordant.finite.successors import machine
from accordant.inference.clauses.records import Record, Records
from accordant.inference.clauses.units import Units
from accordant.inference.numeric.frames import variable
from accordant.inference.numeric.templates import Template, Templates, direction
from accordant.inference.sampling.query import Query
from accordant.inference.search.cti_solver import picker
from accordant.model.sorts import OpaqueSort, OrderedSort, RoleSort, SetSort
from accordant.model.term import (
    BOOL,
    INT,
    ONE,
    ZERO,
    Apply,
    Element,
    Equal,
    Operation,
    Quantified,
    Sort,
    Term,
    Var,
    at_most,
    children,
    conjunction,
    conjuncts,
    exists,
    subterms,
)

_RECORD, LITERAL = 3, 2
"""The cost of a record and of a plain literal. A further variable or an equated pair costs 1."""

_NEVER = 32
"""The cost of a literal that no clause has: negated, `xs[i] = v` no longer guards `v` in a spec."""

_PARTS = 3
"""The most records and further variables of a context, together. With so many, a context that has
a record costs more, and its further variables are nodes."""

_INSTANCES = 400
"""The most atoms of one context that come from one record, without stored values and with them."""

_REMEMBERED = 400
"""The most states whose records are kept."""

_Result = TypeVar("_Result")
_Test: TypeAlias = Callable[[Row], object]
_Getter: TypeAlias = Callable[[Row], Row]


class Atom(NamedTuple):
    """A template at some terms of a context. `costs`: as a conclusion, and as a premise."""

    template: Record
    places: tuple[int, ...]
    costs: tuple[int, int]
    record: Record | None = None
    """The one that the template is a projection of."""


class Language:
    """What the contexts of one model share. `rows` lists a record's rows in a state."""

    def __init__(self, templates: Templates) -> None:
        self.templates, self.model = templates, templates.model
        records = self.records = Records(templates)
        self.rows = {
            record: _by_state(Query(self.model, record.variables, record.formula))
            for record in (*records.rows, *records.ranges, *records.processed, *records.differences)
        }
        self._units = Units(self.model)
        self._functions: dict[tuple[Term, tuple[Var, ...]], Callable[..., Value]] = {}
        self._projections: dict[tuple[Record, tuple[bool, ...]], Record | None] = {}
        self._tests: dict[Record, Callable[[Structure], _Test]] = {}

    def contexts(self) -> Iterator[Context]:
        """Yield all contexts; their atoms are made when they are first needed."""
        model, records = self.model, self.records
        kinds = (d.sort for d in model.sorts if isinstance(d, RoleSort | OpaqueSort | OrderedSort))
        sorts = [sort for sort in kinds if sort not in model.singles and sort != model.positions]
        nodes = [sort for sort in sorts if sort in dict(model.role_sorts())]
        singles = ((record,) for record in (*records.rows, *records.ranges, *records.processed))
        for some in ((), *singles, *combinations_with_replacement(records.rows, 2)):
            for count in range(_PARTS + 1 - len(some)):
                kept = nodes if some and len(some) + count == _PARTS else sorts
                for further in combinations_with_replacement(kept, count):
                    yield Context(self, some, further)

    def function(self, term: Term, variables: tuple[Var, ...]) -> Callable[..., Value]:
        """Return a term as a function of a state and some variables."""
        if (term, variables) not in self._functions:
            self._functions[term, variables] = machine(self.model).compile(term, variables).function
        return self._functions[term, variables]

    def test(self, template: Record) -> Callable[[Structure], _Test]:
        """Return for each state the test of whether a template holds of a row."""
        if template not in self._tests:
            holds = self.function(template.formula, template.variables)
            self._tests[template] = lambda state: lambda row: holds(state, *row)
        return self._tests[template]

    def types(self, formula: Term, terms: Sequence[Term]) -> list[Hashable]:
        """Return the sorts of some terms, or for integers their units where a formula holds."""
        scope = object()
        self._units.of(formula, scope)
        return [self._units.of(term, scope) if term.sort == INT else term.sort for term in terms]

    def projection(self, record: Record, kept: tuple[bool, ...]) -> Record | None:
        """Return that a record has some values in the `kept` columns, if a spec can say that."""
        if (record, kept) not in self._projections:
            pairs = [*zip(record.variables, kept, strict=True)]
            names = [v if keep else Var(f"some {v.name}", v.sort) for v, keep in pairs]
            formula = exists((v for v in names if v not in record.variables), record.at(names))
            found = Record(tuple(v for v, keep in pairs if keep), formula, record.size)
            self._projections[record, kept] = found if self.templates.can_use(formula) else None
            if (rows := self.rows.get(record)) is not None:
                columns = picker([i for i, keep in enumerate(kept) if keep])
                self._tests[found] = _by_state(lambda s: {*map(columns, rows(s))}.__contains__)
        return self._projections[record, kept]


class Context:
    """Some records and further variables.

    A *vector* has a bit for each of the `atoms`, which is set if the atom is true of some row.
    """

    def __init__(
        self, language: Language, records: Sequence[Record], further: Sequence[Sort]
    ) -> None:
        self._language, self._model, self._further = language, language.model, further
        self.records = records
        self.cost = sum(_RECORD + record.size - 1 for record in records) + len(further)
        self.cost += 2 * (bool(records) and len(records) + len(further) == _PARTS)

    @cached_property
    def variables(self) -> tuple[Var, ...]:
        """The columns of the records, and then the further variables."""
        sorts = [*(v.sort for record in self.records for v in record.variables), *self._further]
        return tuple(variable(sort, sorts[:i].count(sort)) for i, sort in enumerate(sorts))

    @cached_property
    def guard(self) -> tuple[Term, ...]:
        """That the records are there, and that the nodes are not faulty."""
        rest = iter(self.variables)
        formulas = [record.at([*islice(rest, len(record.variables))]) for record in self.records]
        parts = (part for formula in formulas for part in conjuncts(formula))
        return (*parts, *self._language.templates.correct(self.variables))

    @cached_property
    def rows(self) -> Query:
        """The values of the variables in a state."""
        return Query(self._model, self.variables, conjunction(self.guard))

    @cached_property
    def terms(self) -> list[Term]:
        """The variables, and then the values that are stored at them."""
        return [*self.variables, *self._stored]

    @cached_property
    def atoms(self) -> list[Atom]:
        """The atoms; those with one template are together."""
        atoms = [*self._projections()]
        if any(record in self._language.records.ranges for record in self.records):
            atoms = [atom for atom in atoms if 0 in atom.places]  # some row has the range's number
        else:
            atoms = [*self._comparisons(), *self._tests(), *self._conditions(), *atoms]
        runs: defaultdict[Record, list[Atom]] = defaultdict(list)
        for atom in atoms:
            runs[atom.template].append(atom)
        return [atom for run in runs.values() for atom in run]

    def formula(self, atom: Atom) -> Term:
        """Return what an atom says."""
        return atom.template.at([self.terms[place] for place in atom.places])

    def vector(self, state: Structure, row: Row) -> int:
        """Return the vector of a row."""
        values = (*row, *(read(state, *get(row)) for read, get in self._value_readers))
        bits = [
            "1" if holds(get(values)) else "0"
            for test, getters in self._atom_readers
            for holds in [test(state)]
            for get in getters
        ]
        return int("0" + "".join(reversed(bits)), 2)

    @cached_property
    def _value_readers(self) -> list[tuple[Callable[..., Value], _Getter]]:
        function = self._language.function
        return [(function(t.term, t.formals), picker(at)) for t, at in self._stored.values()]

    @cached_property
    def _atom_readers(self) -> list[tuple[Callable[[Structure], _Test], list[_Getter]]]:
        return [
            (self._language.test(template), [picker(atom.places) for atom in run])
            for template, run in groupby(self.atoms, lambda atom: atom.template)
        ]

    def _places(self, formals: Sequence[Var]) -> Iterator[tuple[int, ...]]:
        numbered = [*enumerate(self.variables)]
        return product(*([i for i, v in numbered if v.sort == f.sort] for f in formals))

    @cached_property
    def _stored(self) -> dict[Term, tuple[Template, tuple[int, ...]]]:
        templates = self._language.templates
        return {
            template.at([self.variables[i] for i in places]): (template, places)
            for template in (*templates.quantities, *templates.values, *templates.wholes)
            if template.origin in ("stored", "written") and template.term not in template.formals
            for places in self._places(template.formals)
        }

    @cached_property
    def _types(self) -> list[Hashable]:
        return self._language.types(conjunction(self.guard), self.terms)

    # --- the atoms ----------------------------------------------------------------------------

    def _comparisons(self) -> Iterator[Atom]:
        for (i, one), (j, other) in combinations(enumerate(self.terms), 2):
            kind = None if one.sort in (BOOL, INT) else self._model.sort(one.sort.name)
            if self._types[i] != self._types[j] or isinstance(kind, SetSort):
                continue
            x, y = Var("x0", one.sort), Var("x1", one.sort)
            less = self._model.orders.get(one.sort)
            ordered = one.sort == INT or less is not None
            keys = {_key(one), _key(other)} - {None}
            cost = LITERAL + 3 * (len(keys) > 1)  # as for two entries of a vector clock
            costs = (cost + ordered - isinstance(kind, OpaqueSort), cost - isinstance(other, Var))
            yield Atom(Record((x, y), Equal(x, y)), (i, j), costs)
            if ordered:
                order = Record((x, y), Apply(less, (x, y)) if less else at_most(x, y))
                yield from (Atom(order, pair, (cost, cost)) for pair in ((i, j), (j, i)))

    def _tests(self) -> Iterator[Atom]:
        """Yield the atoms about one value. A CTI has many zeros by accident, so those cost more."""
        zeros = {d.sort: Apply(d.zero, ()) for d in self._model.sorts_of(OrderedSort)}
        for i, term in enumerate(self.terms):
            x = Var("x0", term.sort)
            members = (Element(name, x.sort) for name in self._model.enums.get(x.sort, ()))
            tests: list[Term] = [x] if x.sort == BOOL else [Equal(x, one) for one in members]
            cost = LITERAL if tests else 2 * LITERAL
            tests += [at_most(x, ZERO), at_most(ZERO, x)] if x.sort == INT else []
            tests += [Equal(x, zeros[x.sort])] if x.sort in zeros else []
            yield from (Atom(Record((x,), test), (i,), (cost, cost)) for test in tests)

    def _conditions(self) -> Iterator[Atom]:
        for template in self._language.templates.conditions:
            if template.origin == "written" and not _is_plain(template.term):
                record, cost = Record(template.formals, template.term), LITERAL + 1
                yield from (Atom(record, at, (cost, cost)) for at in self._places(template.formals))

    def _projections(self) -> Iterator[Atom]:
        """Yield that some record has some of the terms, and any values in its other columns."""
        records, roles = self._language.records, dict(self._model.role_sorts())
        derived = (*records.processed, *records.differences)
        for record in (*records.rows, *records.memberships, *derived):
            is_member, is_derived = record in records.memberships, record in derived
            for row in self._arguments(record):
                places = tuple(i for i in row if i is not None)
                hidden = [v.sort for v, i in zip(record.variables, row, strict=True) if i is None]
                values = [i for i in places if self.terms[i].sort not in roles]
                if len({*values}) < len(values) or (is_member and records.wholes & {*hidden}):
                    continue
                if record in records.differences and not _hides_only_values(record, row):
                    continue
                template = self._language.projection(record, tuple(i is not None for i in row))
                if template is None:
                    continue
                stored = any(i >= len(self.variables) for i in places)
                cost = LITERAL + record.size - 1 + stored
                witness = bool(hidden) + (not is_derived and not roles.keys() >= {*hidden})
                witness *= not _is_option_test(template.formula)
                # As a premise it is a second record, which is more general in a context of two.
                premise = 2 * (not is_member) + bool(hidden) + 6 * stored
                premise += _NEVER * (bool(hidden) and reads_element(template.formula))
                yield Atom(template, places, (cost + witness, cost + premise), record)

    def _arguments(self, record: Record) -> Iterator[tuple[int | None, ...]]:
        """Yield places or None for a record's columns. With stored values, only nodes are None."""
        types, count = self._language.types(record.formula, record.variables), len(self.variables)
        fitting = [[i for i, own in enumerate(self._types) if own == one] for one in types]
        own = ([*(i for i in some if i < count), None] for some in fitting)
        yield from islice(product(*own), _INSTANCES)
        if len(self.records) < 2:
            roles = dict(self._model.role_sorts())
            pairs = zip(fitting, record.variables, strict=True)
            rows = product(*([*some, *[None] * (v.sort in roles)] for some, v in pairs))
            yield from islice((r for r in rows if any(i and i >= count for i in r)), _INSTANCES)


def reads_element(formula: Term) -> bool:
    """Whether a formula indexes a list."""
    return any(isinstance(part, Operation) and part.operator == "at" for part in subterms(formula))


def _hides_only_values(difference: Record, row: Sequence[int | None]) -> bool:
    """Whether a row asks for some last columns of a known node's elements."""
    known = sum(place is not None for place in row)
    return 0 < known < len(difference.variables) and None not in row[:known]


def _key(term: Term) -> Term | None:
    """Return the last key of a map's entry."""
    if isinstance(term, Operation) and term.operator == "get":
        return term.arguments[-2]
    is_entry = isinstance(term, Apply) and len(term.arguments) > bool(term.symbol.holder)
    return children(term)[-1] if is_entry else None


def _is_plain(condition: Term) -> bool:
    """Whether a condition of the spec only compares two terms."""
    if form := direction(condition):
        return len(form) <= 2 and sum(form.values()) == 0 and ONE not in form
    is_order = isinstance(condition, Apply) and condition.symbol.kind == "less"
    return is_order or isinstance(condition, Var | Equal)


def _is_option_test(formula: Term) -> bool:
    """Whether a formula says that an option is not none."""
    match formula:
        case Quantified(variables=hidden, body=Apply(symbol=symbol, arguments=row)):
            return bool(symbol.unique) and {*hidden} <= {*row[-symbol.unique :]}
        case _:
            return False


def _by_state(compute: Callable[[Structure], _Result]) -> Callable[[Structure], _Result]:
    """Return a function that remembers its results for the last few hundred states."""
    known: dict[int, tuple[Structure, _Result]] = {}  # keeping a state keeps its id unique

    def remembered(state: Structure) -> _Result:
        if id(state) not in known:
            if len(known) > _REMEMBERED:
                known.clear()
            known[id(state)] = state, compute(state)
        return known[id(state)][1]

    return remembered
