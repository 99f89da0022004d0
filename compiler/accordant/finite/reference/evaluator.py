"""The reference evaluator: the value of a term in a finite structure.

It follows the definition of truth by recursion, so that it can be checked by reading it. Its one
shortcut is to skip assignments of a quantifier whose first values already decide the body.
`compiled` computes the same values quickly, and tests compare it with this one.

Variables over integers, lists and maps are guarded (see `integers` and `bounds`), so any set that
contains the values that matter will do as their carrier.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import product
from typing import Any, assert_never, cast

from accordant.deadline import OutOfTime
from accordant.finite.domains import (
    OTHER,
    Range,
    Row,
    Sources,
    Span,
    Structure,
    Value,
    contributes,
    first_value,
    is_key_probe,
    is_keyed,
    lookup,
    operations,
    sources,
    spans,
)
from accordant.model.formulas.forms import numbered, rename, replace
from accordant.model.term import (
    BOOL,
    INT,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Number,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    calculate,
    free_variables,
    subterms,
    symbols_of,
)

_WIDEST = 10_000_000
"""The most integers between two bounds. Real times and amounts can lie billions apart."""

_CACHED = 2048
"""For how many binders the analysis of their variables is kept."""


class TooManyIntegers(OutOfTime):
    """A variable has so many values between its bounds that listing them would exhaust memory."""


BOOLEANS: tuple[Value, ...] = (False, True)
"""The carrier of `BOOL`, the same in every structure."""


def carrier(structure: Structure, sort: Sort) -> tuple[Value, ...]:
    """Return the elements of `sort`; also for `BOOL`, which structures need not list."""
    return BOOLEANS if sort == BOOL else structure.carriers[sort]


def assignments(structure: Structure, variables: tuple[Var, ...]) -> Iterator[dict[Var, Value]]:
    """Yield every assignment of elements to `variables`, the last one changing fastest."""
    carriers = [carrier(structure, variable.sort) for variable in variables]
    for values in product(*carriers):
        yield dict(zip(variables, values, strict=True))


def table_rows(structure: Structure, symbol: Symbol) -> Iterator[Row]:
    """Yield the rows of a symbol over the carriers; a keyed function has `OTHER` as well."""
    other = (OTHER,) if is_keyed(symbol) else ()
    return product(
        *((*carrier(structure, s), *(other * symbol.is_sparse_in(s))) for s in symbol.arguments)
    )


def evaluate(term: Term, structure: Structure, environment: Mapping[Var, Value]) -> Value:
    """Return the value of `term`; a `bool` for a formula.

    `environment` gives the free variables. Raises `KeyError` where it, or the structure,
    lacks a meaning that is needed.
    """
    match term:
        case Var():
            return environment[term]
        case Truth(value=value):
            return value
        case Element(name=name):
            return name
        case Apply(symbol=symbol, arguments=arguments):
            row = tuple(evaluate(argument, structure, environment) for argument in arguments)
            if symbol.result == BOOL:
                return row in structure.relations[symbol]
            return lookup(symbol, structure.functions[symbol], row)
        case Equal(left=left, right=right) | Iff(left=left, right=right):
            first = evaluate(left, structure, environment)
            return first == evaluate(right, structure, environment)
        case Not(operand=operand):
            return not evaluate(operand, structure, environment)
        case And(operands=operands):
            return all(evaluate(operand, structure, environment) for operand in operands)
        case Or(operands=operands):
            return any(evaluate(operand, structure, environment) for operand in operands)
        case Implies(left=left, right=right):
            return not evaluate(left, structure, environment) or bool(
                evaluate(right, structure, environment)
            )
        case Ite(condition=condition, then=then, otherwise=otherwise):
            holds = evaluate(condition, structure, environment)
            return evaluate(then if holds else otherwise, structure, environment)
        case Quantified(kind=kind, body=body):
            inner = environments(term, structure, environment, pruned=True)
            cases = (bool(evaluate(body, structure, one)) for one in inner)
            return all(cases) if kind == "forall" else any(cases)
        case Number(value=number):
            return number
        case Arithmetic(operator=operator, left=left, right=right):
            sides = (_integer(side, structure, environment) for side in (left, right))
            return calculate(operator, *sides)
        case AtMost(left=left, right=right):
            return _integer(left, structure, environment) <= _integer(right, structure, environment)
        case Sum(body=body):
            inner = environments(term, structure, environment, pruned=True)
            return sum(_integer(body, structure, one) for one in inner)
        case Operation(arguments=arguments):
            values = [evaluate(argument, structure, environment) for argument in arguments]
            return operate(term, values, structure)
        case Join(variables=variables, body=body):
            inner = environments(term, structure, environment, pruned=True)
            bodies = {tuple(e[v] for v in variables): evaluate(body, structure, e) for e in inner}
            return operations.join(first_value(structure.carriers, term.sort), bodies)
    assert_never(term)


def operate(term: Operation, values: list[Any], structure: Structure) -> Value:
    """Return the value of an operation on lists or maps, given those of its arguments."""
    position = term.position
    match term.operator:
        case "empty":
            return first_value(structure.carriers, term.sort)
        case "unit":
            return (tuple(values),)
        case "entry":
            return frozenset({(tuple(values[:position]), tuple(values[position:]))})
        case "+":
            return operations.plus(*values)
        case "slice":
            return operations.sliced(*values)
        case "length":
            return len(values[0])
        case "at":
            otherwise = first_value(structure.carriers, term.sort)
            return operations.at(values[0], values[1], position, otherwise)
        case "get":
            return operations.get(values[0], tuple(values[1:-1]), position, values[-1])
        case "contains":
            return tuple(values[1:]) in operations.members(values[0])
        case "prefix":
            return operations.is_prefix(*values)
    assert_never(term.operator)


def _integer(term: Term, structure: Structure, environment: Mapping[Var, Value]) -> int:
    return cast(int, evaluate(term, structure, environment))


def environments(
    binder: Quantified | Sum | Join,
    structure: Structure,
    environment: Mapping[Var, Value],
    pruned: bool = False,
) -> Iterator[dict[Var, Value]]:
    """Yield the environment with each assignment to the variables of a binder.

    `pruned`: without some that are no witness or counterexample, or add nothing to a sum.
    """
    variables = tuple(dict.fromkeys(binder.variables))
    outer = {v: value for v, value in environment.items() if v not in variables}
    body = binder.body
    if any(_is_guarded(structure, variable.sort) for variable in variables):
        body = _unshadowed(body, frozenset(variable.name for variable in (*outer, *variables)))
    if isinstance(binder, Quantified):
        deciding = body if binder.kind == "exists" else Not(body)
    else:
        deciding = contributes(body)
    domains = [_domain(v, (body,), deciding, structure, outer, frozenset()) for v in variables]

    def extended(known: dict[Var, Value], number: int) -> Iterator[dict[Var, Value]]:
        if number == len(variables):
            yield known
        elif not (pruned and number) or _decided(deciding, structure, known) is not False:
            for value in domains[number]:
                yield from extended({**known, variables[number]: value}, number + 1)

    return extended(outer, 0)


@lru_cache(_CACHED)
def _unshadowed(body: Term, taken: frozenset[str]) -> Term:
    """Return a term in which no variable shadows another, or one of the names that are `taken`."""
    return rename(body, numbered("inner ", taken), {})


def _decided(formula: Term, structure: Structure, known: Mapping[Var, Value]) -> bool | None:
    """Return the value that a formula has whatever its other variables are; None if not evident."""
    match formula:
        case Not(operand=operand):
            value = _decided(operand, structure, known)
            return None if value is None else not value
        case Implies(left=left, right=right):
            return _decided(Or((Not(left), right)), structure, known)
        case Ite(condition=test, then=then, otherwise=otherwise):
            return _decided(Or((And((test, then)), And((Not(test), otherwise)))), structure, known)
        case And(operands=operands) | Or(operands=operands):
            deciding, values = isinstance(formula, Or), set()
            for operand in operands:
                values.add(_decided(operand, structure, known))
                if deciding in values:
                    return deciding
            return None if None in values else not deciding
    if free_variables(formula) <= known.keys():
        return bool(evaluate(formula, structure, known))
    if isinstance(formula, Quantified):  # no sort is empty
        outer = {v: value for v, value in known.items() if v not in formula.variables}
        return _decided(formula.body, structure, outer)
    if isinstance(formula, Apply) and formula.symbol.mutable:
        given = {
            i: known[a] for i, a in enumerate(formula.arguments) if type(a) is Var and a in known
        }
        rows = structure.relations[formula.symbol]
        return None if any(all(r[i] == given[i] for i in given) for r in rows) else False
    return _decided_by_defaults(formula, structure, known)


def _decided_by_defaults(
    atom: Term, structure: Structure, known: Mapping[Var, Value]
) -> bool | None:
    """Return the value of an atom whose unknown variables are only in keys that have no entry.

    If `count` has no entry whose key begins with 7, then `count(7, y, z) >= 0` is about the default
    for all `y` and `z`. Without this, a key of eight integers has too many values to try.
    """
    if any(isinstance(part, Quantified | Sum | Join) for part in subterms(atom)):
        return None
    names: dict[Term, Term] = {}
    values = dict(known)
    for read in subterms(atom):
        if isinstance(read, Apply) and is_keyed(read.symbol):
            given = {
                i: known[a] for i, a in enumerate(read.arguments) if type(a) is Var and a in known
            }
            entries = structure.functions[read.symbol].items()
            found = {v for row, v in entries if all(row[i] in (given[i], OTHER) for i in given)}
            if len(found) == 1:
                names[read] = name = Var(f"the read {len(values)}", read.sort)
                values[name] = found.pop()
    atom = replace(atom, names)
    return (
        bool(evaluate(atom, structure, values)) if free_variables(atom) <= values.keys() else None
    )


@lru_cache(_CACHED)
def _origins(
    variable: Var,
    read: tuple[Term, ...],
    deciding: Term,
    known: frozenset[Var],
    guarded: frozenset[Sort],
) -> tuple[Sources, list[Span]]:
    """Return where the values of a guarded variable come from. That depends on no state."""
    return sources(variable, read, known, guarded), spans(variable, (deciding,), known, guarded)


def _is_guarded(structure: Structure, sort: Sort) -> bool:
    return sort == INT or isinstance(structure.carriers.get(sort), Range)


def _domain(
    variable: Var,
    read: Sequence[Term],
    deciding: Term,
    structure: Structure,
    outer: Mapping[Var, Value],
    waiting: frozenset[Var],
) -> Collection[Value]:
    """Return the values that can matter for a variable: those for which `deciding` holds.

    Those of a guarded variable are in the rows that are `read`, in the terms that it is compared
    with or looked up in, or between its bounds. `waiting`: variables whose domains depend on it.
    """
    if variable in outer:
        return (outer[variable],)
    if not _is_guarded(structure, variable.sort):
        return carrier(structure, variable.sort)
    found: set[Value] = {first_value(structure.carriers, variable.sort)}
    if is_key_probe(variable):
        found.add(OTHER)
    for symbol in {symbol for term in read for symbol in symbols_of(term)}:
        tables = structure.relations if symbol.result == BOOL else structure.functions
        columns = [i for i, sort in enumerate(symbol.arguments) if sort == variable.sort]
        found.update(row[i] for i in columns for row in tables[symbol] if row[i] != OTHER)
    waiting |= {variable}
    guarded = frozenset(
        (INT, *(sort for sort in structure.carriers if _is_guarded(structure, sort)))
    )
    given, between = _origins(variable, tuple(read), deciding, frozenset(outer), guarded)

    def values(*terms: Term) -> Iterator[list[Any]]:
        """Yield the values of some terms, for all values of their variables."""
        free = tuple(frozenset[Var]().union(*map(free_variables, terms)))
        if waiting.isdisjoint(free):
            domains = (
                _domain(v, given.terms_for(v, read), deciding, structure, outer, waiting)
                for v in free
            )
            for row in product(*domains):
                yield [evaluate(t, structure, dict(zip(free, row, strict=True))) for t in terms]

    for term in given.equals:
        found.update(value for (value,) in values(term))
    for term, column in given.members:
        found.update(row[column] for (whole,) in values(term) for row in operations.members(whole))
    for term in given.prefixes:
        found.update(part for (whole,) in values(term) for part in operations.prefixes(whole))
    for span in between:
        if all(evaluate(c, structure, {**outer, variable: OTHER}) for c in span.conditions):
            for low, high in values(span.low, span.high):
                if high - low > _WIDEST:
                    raise TooManyIntegers
                found.update(range(low, high + 1))
    return found
