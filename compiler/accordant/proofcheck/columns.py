"""The relation of an option as one function for each column of its content.

The model has `owner: map Key to option (Node, Term)` as a relation `owner(key, node, term)`, and
the property `unique owner` says that a key has at most one row. A solver that gets only this must
guess a term for each column of each quantifier, and it fails for wide rows. Here the atom becomes
`has(key) and node = f1(key) and term = f2(key)`, and the columns leave the quantifiers.

Why it is sound. A query speaks only of the state before a step, since its goal is a weakest
precondition. A relation is rewritten only if its uniqueness is a hypothesis there. Any such state
has values for `has` and the functions with which each atom keeps its truth. So if the query has a
model, the rewritten query has one too.
"""

from collections.abc import Iterator, Set

from accordant.model import term as t
from accordant.model.term import Symbol, Term
from accordant.proofcheck.one_point import eliminated
from accordant.proofcheck.terms import rewritten, substitute


def by_columns(formula: Term, relations: Set[Symbol]) -> Term:
    """Return a closed formula with numbered variables, without some relations."""
    # A split would make two sums of one, which the laws then cannot compare with another.
    has_sums = any(isinstance(part, t.Sum) for part in t.subterms(formula))

    def rule(part: Term) -> Term | None:
        if isinstance(part, t.Apply) and part.symbol in relations:
            row = t.Apply(part.symbol, tuple(rewritten(one, rule) for one in part.arguments))
            equations = map(t.equal, _given(row), _stored(row))
            return t.conjunction((_is_present(row), *equations))
        if isinstance(part, t.Quantified) and not has_sums:
            body = part.body if part.kind == "forall" else t.negation(part.body)
            for row in _determining(body, part.variables, relations):
                whole = _split(part.variables, body, row, rewritten(row, rule))
                return rewritten(whole if part.kind == "forall" else t.negation(whole), rule)
        return None

    plain = rewritten(formula, rule)
    return substitute(eliminated(plain) if has_sums else plain, {})


def _split(variables: tuple[t.Var, ...], body: Term, row: t.Apply, equations: Term) -> Term:
    """Return `forall variables: body` in two cases: a `row` in the body is true, or it is false.

    The `equations` mean the same as the row. In the first case they give its columns their values.
    The second case mostly vanishes, since the row is a premise.
    """

    def case_of(truth: Term) -> Term:
        return rewritten(body, lambda part: truth if part == row else None)

    if_true = t.implication(equations, case_of(t.TRUE))
    if_false = t.disjunction((equations, case_of(t.FALSE)))
    values: dict[t.Var, Term] = {one: one for one in t.free_variables(if_true)}
    for given, stored in zip(_given(row), _stored(row), strict=True):
        if isinstance(given, t.Var) and given in variables:
            values[given] = stored
    cases = substitute(if_true, values), if_false
    return t.conjunction(t.forall(variables, case) for case in cases)


def _determining(
    body: Term, variables: tuple[t.Var, ...], relations: Set[Symbol]
) -> Iterator[t.Apply]:
    """Yield the rows that have some of the variables as columns, and none of those in their key.

    No binder in the body binds a variable of such a row, so it means the same wherever it stands.
    """
    parts = [*t.subterms(body)]
    binders = (part for part in parts if isinstance(part, t.Quantified | t.Sum | t.Join))
    inner = {variable for binder in binders for variable in binder.variables}
    for row in parts:
        if isinstance(row, t.Apply) and row.symbol in relations:
            columns = {*_given(row)}.intersection(variables)
            is_circular = not columns.isdisjoint(t.free_variables(_is_present(row)))
            if columns and not is_circular and inner.isdisjoint(t.free_variables(row)):
                yield row


def _given(row: t.Apply) -> tuple[Term, ...]:
    return row.arguments[-row.symbol.unique :]


def _stored(row: t.Apply) -> list[Term]:
    return [_at_key(row, f"column {n}", one.sort) for n, one in enumerate(_given(row), 1)]


def _is_present(row: t.Apply) -> Term:
    return _at_key(row, "presence", t.BOOL)


def _at_key(row: t.Apply, part: str, sort: t.Sort) -> Term:
    key = row.arguments[: -row.symbol.unique]
    name = f"{part} of {row.symbol.name}"  # no symbol of a model is named so
    return t.Apply(Symbol(name, tuple(one.sort for one in key), sort, False), key)
