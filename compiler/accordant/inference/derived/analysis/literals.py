"""Conjunctions of literals: simplifying under them, solving their equations, splitting cases."""

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import chain, islice, product
from operator import attrgetter

from accordant.model.formulas.forms import instantiate, lift_conditionals, quantified, rebuild
from accordant.model.term import (
    FALSE,
    TRUE,
    And,
    Apply,
    Arithmetic,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Operation,
    Or,
    Quantified,
    Term,
    Truth,
    Var,
    arithmetic,
    children,
    conjunction,
    disjunction,
    equal,
    exists,
    free_variables,
    negation,
    subterms,
)

_CACHED = 50_000

_BOUND = "bound "
"""How `canonical` begins the names of bound variables. No name in a spec has a space."""

_CASES = 32
"""The most cases of one formula. With more, it stays whole."""


@lru_cache(_CACHED)
def rank(term: Term) -> tuple[int, str]:
    """Return a key that sorts terms, the smallest first, and is the same in every run."""
    return sum(1 for _ in subterms(term)), repr(term)


@lru_cache(_CACHED)
def canonical(term: Term) -> Term:
    """Return a term with bound variables named by their nesting, and with equations oriented."""
    if not children(term):
        return term
    term = rebuild(term, canonical)
    match term:
        case Quantified(kind="forall", variables=variables, body=Not(operand=Apply() as row)):
            return negation(canonical(exists(variables, row)))  # as `s = {}` and `any` must agree
        case _:
            pass
    if isinstance(term, Quantified):
        height = sum(isinstance(part, Quantified) for part in subterms(term))
        order = dict.fromkeys(part for part in subterms(term.body) if part in term.variables)
        names = {
            old: Var(f"{_BOUND}{height}.{number}", old.sort)
            for number, old in enumerate(order)
            if isinstance(old, Var)
        }
        if tuple(names.values()) != term.variables:
            body = canonical(instantiate(term.body, dict(names)))
            return quantified(term.kind, names.values(), body)
    if isinstance(term, Equal):
        left, right = sorted(children(term), key=lambda side: (type(side) is Element, rank(side)))
        return Equal(left, right)
    return term


def is_bound(variable: Var) -> bool:
    """Whether a variable in a part of a canonical term is bound around that part."""
    return variable.name.startswith(_BOUND)


def substituted(term: Term, values: Mapping[Var, Term]) -> Term:
    """Return a canonical term with values for some of its variables."""
    return _substituted(term, *map(values.get, _free(term)))


@lru_cache(_CACHED)
def _free(term: Term) -> tuple[Var, ...]:
    """Return the free variables, in an order that is the same whenever it is computed."""
    return tuple(sorted(free_variables(term), key=attrgetter("name", "sort.name")))


@lru_cache(_CACHED)
def _substituted(term: Term, *values: Term | None) -> Term:
    """Substitute a value for each of the `_free` variables; None leaves one as it is.

    The dataflow analysis restates the same facts with the same values in each of its rounds.
    """
    pairs = zip(_free(term), values, strict=True)
    used = {variable: value for variable, value in pairs if value is not None}
    return canonical(instantiate(term, used) if used else term)


def literals_of(formula: Term) -> Iterator[Term]:
    """Yield the conjuncts of a formula, also those under a negation."""
    match formula:
        case Truth(value=True):
            pass
        case And(operands=operands):
            for operand in operands:
                yield from literals_of(operand)
        case Not(operand=Or(operands=operands)):
            for operand in operands:
                yield from literals_of(negation(operand))
        case Not(operand=Implies(left=left, right=right)):
            yield from literals_of(left)
            yield from literals_of(negation(right))
        case _:
            yield formula


def table_of(literals: Iterable[Term]) -> dict[Term, Term]:
    """Return the values that some canonical literals give to atoms, and to terms of an enum."""
    table: dict[Term, Term] = {}
    for literal in literals:
        if type(literal) is Not:
            table[literal.operand] = FALSE
        elif type(literal) is Equal and type(literal.right) is Element:
            table[literal.left] = literal.right
        else:
            table[literal] = TRUE
    return table


def simplified(term: Term, table: Mapping[Term, Term]) -> Term:
    """Return a canonical term with the values of a table for its subterms."""
    if term in table:
        return table[term]
    if table.keys().isdisjoint(_parts(term)) and _is_folded(term):
        return term
    changed = rebuild(term, lambda child: simplified(child, table))
    if changed == term:
        return term
    changed = canonical(changed)
    return table.get(changed, changed)


@lru_cache(_CACHED)
def _parts(term: Term) -> frozenset[Term]:
    """Return the proper subterms."""
    return frozenset(children(term)).union(*map(_parts, children(term)))


@lru_cache(_CACHED)
def _is_folded(term: Term) -> bool:
    """Whether `rebuild` finds nothing to fold in a term or its parts."""
    return all(map(_is_folded, children(term))) and rebuild(term, lambda child: child) == term


def solved(
    variables: Sequence[Var], literals: Iterable[Term]
) -> tuple[dict[Var, Term], tuple[Term, ...]]:
    """Eliminate variables by equations, the first ones first; return values and other literals."""
    values: dict[Var, Term] = {}
    left = [*dict.fromkeys(literals)]
    while solutions := {v: t for one in left for v, t in _solutions(one) if v in variables}:
        variable = min(solutions, key=variables.index)
        step = {variable: solutions[variable]}
        values = {old: substituted(value, step) for old, value in values.items()} | step
        left = [*literals_of(conjunction(substituted(one, step) for one in left))]
    return values, tuple(left)


@lru_cache(_CACHED)
def _solutions(literal: Term) -> tuple[tuple[Var, Term], ...]:
    match literal:
        case Var():
            return ((literal, TRUE),)
        case Not(operand=Var() as variable):
            return ((variable, FALSE),)
        case Equal(left=left, right=right) | Iff(left=left, right=right):
            return tuple(
                (side, other)
                for side, other in ((left, right), (right, left))
                if isinstance(side, Var) and side not in free_variables(other)
            )
        case _:
            return ()


def same_contents(literals: Iterable[Term]) -> Iterator[Term]:
    """Yield that the contents are equal which some literals give to one option."""
    first: dict[Term, tuple[Term, ...]] = {}
    for row in literals:
        if isinstance(row, Apply) and row.symbol.unique and row.symbol.mutable:
            content = row.arguments[-row.symbol.unique :]
            earlier = first.setdefault(is_set(row), content)
            yield from (
                canonical(equal(a, b)) for a, b in zip(content, earlier, strict=True) if a != b
            )


def isolated(variables: Collection[Var], literal: Term) -> Term:
    """Return `x + a = b` as `x = b - a`, if `x` is one of some variables."""
    if isinstance(literal, Equal):
        for side, other in (children(literal), children(literal)[::-1]):
            if isinstance(side, Arithmetic) and side.operator in "+-" and side.left in variables:
                inverse = arithmetic("-" if side.operator == "+" else "+", other, side.right)
                return Equal(side.left, inverse)
    return literal


@lru_cache(_CACHED)
def cases(formula: Term) -> Sequence[tuple[Term, ...]]:
    """Return conjunctions of canonical literals whose disjunction is a formula."""
    whole = canonical(lift_conditionals(formula))
    found = _cases(whole)
    return found if len(found) <= _CASES else [tuple(literals_of(whole))]


def _cases(formula: Term) -> list[tuple[Term, ...]]:
    match formula:
        case Truth(value=value):
            return [()] if value else []
        case And(operands=operands):
            every = islice(product(*map(_cases, operands)), _CASES + 1)
            return [tuple(literal for part in parts for literal in part) for parts in every]
        case Or(operands=operands):
            return [case for operand in operands for case in _cases(operand)]
        case Implies(left=left, right=right):
            return _cases(negation(left)) + _cases(right)
        case Ite(condition=test, then=then, otherwise=otherwise):
            return _cases(And((test, then))) + _cases(And((negation(test), otherwise)))
        case Not(operand=And(operands=operands)):
            return _cases(disjunction(map(negation, operands)))
        case Not(operand=Or() | Implies()):
            return _cases(conjunction(literals_of(formula)))
        case Not(operand=Ite(condition=test, then=then, otherwise=otherwise)):
            return _cases(Ite(test, negation(then), negation(otherwise)))
        case _:
            return [(formula,)]


def matched(pattern: Term, term: Term, variables: Collection[Var]) -> dict[Var, Term] | None:
    """Return the values of some variables that make a pattern equal to a term, if there are any."""
    values: dict[Var, Term] = {}
    pairs = [(pattern, term)]
    for one, other in pairs:
        if type(one) is Var and one in variables:
            if one.sort != other.sort or values.setdefault(one, other) != other:
                return None
        elif type(one) is Apply and type(other) is Apply and one.symbol == other.symbol:
            pairs += zip(one.arguments, other.arguments, strict=True)
        elif type(one) is Operation and type(other) is Operation and one.operator == "contains":
            if other.operator != "contains" or len(one.arguments) != len(other.arguments):
                return None
            pairs += zip(one.arguments, other.arguments, strict=True)
        elif one != other:
            return None
    return values


def is_instance(row: Term, literal: Term) -> bool:
    """Whether a literal says that there is some row, and the other one is such a row."""
    if not isinstance(literal, Quantified) or literal.kind != "exists":
        return False
    body = row.body if isinstance(row, Quantified) and row.kind == "exists" else row
    return matched(literal.body, body, literal.variables) is not None


def is_contradictory(literals: Collection[Term]) -> bool:
    """Whether one literal plainly denies another."""
    if FALSE in literals:
        return True
    for atom in [literal.operand for literal in literals if type(literal) is Not]:
        if atom in literals:
            return True
        if type(atom) is Quantified and atom.kind == "exists" and type(atom.body) is Apply:
            symbol = atom.body.symbol
            rows = (one for one in literals if type(one) is Apply and one.symbol == symbol)
            if any(matched(atom.body, row, atom.variables) is not None for row in rows):
                return True
    return False


@lru_cache(_CACHED)
def is_set(row: Apply) -> Term:
    """Return that the option of which this is a row has some content."""
    first = len(row.arguments) - row.symbol.unique
    content = [Var(f"content {n}", sort) for n, sort in enumerate(row.symbol.arguments[first:])]
    return canonical(exists(content, Apply(row.symbol, (*row.arguments[:first], *content))))


def applications(terms: Iterable[Term]) -> list[Apply]:
    """Return the applications of mutable symbols in some terms, each once."""
    return [*dict.fromkeys(chain.from_iterable(map(_applications, terms)))]


@lru_cache(_CACHED)
def _applications(term: Term) -> tuple[Apply, ...]:
    found = (part for part in subterms(term) if type(part) is Apply and part.symbol.mutable)
    return tuple(dict.fromkeys(found))
