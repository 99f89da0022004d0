"""Formulas about the model's symbols, rewritten to read only the relations of `tables.py`.

A literal `L[f(k)]` becomes `(exists v. entry(k, v) and L[v]) or (no entry(k) and L[initial])`. That
is equivalent, since a key has at most one entry. The second case is usually false, as `0 < 0` is in
a search for a negative stock. The search then goes through the entries, and not through all keys.
"""

from collections.abc import Iterator
from functools import reduce

from accordant.conformance.audit.clauses import Unevaluable
from accordant.conformance.audit.tables import Tables
from accordant.finite.domains import Normalizer
from accordant.model.formulas.forms import instantiate, rebuild, replace, transform
from accordant.model.formulas.tags import blank_of
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
    ZERO,
    And,
    Apply,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Or,
    Quantified,
    Sum,
    Term,
    Truth,
    Var,
    arithmetic,
    children,
    conjunction,
    disjunction,
    exists,
    ite,
    negation,
    subterms,
    summation,
)


class Sparse:
    """Rewrites formulas. `normalizer` names all bound variables, so that none is captured."""

    def __init__(self, tables: Tables, normalizer: Normalizer) -> None:
        self._tables = tables
        self._normalizer = normalizer
        self._initial = {update.symbol: update for update in tables.model.initial}

    def formula(self, formula: Term) -> Term:
        """Return an equivalent formula in normal form."""
        return self._rewritten(transform(formula, self._relation))

    def _relation(self, atom: Apply) -> Term:
        table = self._tables.of.get(atom.symbol)
        if table is None or atom.sort != BOOL:
            return atom
        stored = Apply(table.entries, atom.arguments[table.first :])
        if table.assigned is None:
            return stored
        is_missing = negation(Apply(table.assigned, atom.arguments[table.first : table.width]))
        return disjunction((stored, conjunction((is_missing, self._default(atom)))))

    def _default(self, read: Apply) -> Term:
        """Return the value of a map where it has no entry."""
        update = self._initial.get(read.symbol)
        if update is not None:
            value = transform(update.value, self._relation)  # it may read constants
            return instantiate(value, dict(zip(update.formals, read.arguments, strict=True)))
        blank = blank_of(self._tables.model.sort(read.sort.name))
        if blank is None:
            raise Unevaluable(f"reads the constant {read.symbol}, which has no default")
        return blank

    def _rewritten(self, formula: Term) -> Term:
        return self._normal(self._normalizer.formula(formula))

    def _normal(self, term: Term) -> Term:
        match term:
            case And() | Or() | Quantified() | Not(operand=Quantified()):
                return rebuild(term, self._normal)
            case Iff(left=left, right=right):
                return self._rewritten(Ite(left, right, negation(right)))
            case Not(operand=Iff(left=left, right=right)):
                return self._rewritten(Ite(left, negation(right), right))
            case Ite() | Implies() | Not(operand=And() | Or() | Ite() | Implies()):
                return self._rewritten(term)  # folding an equation has left the normal form
            case _:
                return self._literal(term)

    def _literal(self, literal: Term) -> Term:
        part = self._first_choice(children(literal.operand if type(literal) is Not else literal))
        if part is None:
            return self._with_sums(literal)
        return self._rewritten(
            disjunction(
                exists(variables, conjunction((condition, replace(literal, {part: value}))))
                for variables, condition, value in self._cases(part)
            )
        )

    def _first_choice(self, terms: tuple[Term, ...]) -> Term | None:
        """Return an innermost read of a function, conditional or formula, outside all binders."""
        for term in terms:
            if isinstance(term, Var | Truth | Sum | Join):
                continue
            if isinstance(term, Ite) or term.sort == BOOL:
                return term
            if (inner := self._first_choice(children(term))) is not None:
                return inner
            if self._is_read(term):
                return term
        return None

    def _is_read(self, term: Term) -> bool:
        return isinstance(term, Apply) and term.sort != BOOL and term.symbol in self._tables.of

    def _cases(self, part: Term) -> Iterator[tuple[tuple[Var, ...], Term, Term]]:
        """Yield new variables, a condition, and the part's value. Exactly one case applies."""
        if part.sort == BOOL:
            yield (), part, TRUE
            yield (), negation(part), FALSE
        elif isinstance(part, Ite):
            yield (), part.condition, part.then
            yield (), negation(part.condition), part.otherwise
        else:
            assert isinstance(part, Apply)
            table = self._tables.of[part.symbol]
            value = self._normalizer.fresh(Var("value", part.sort))
            entry = Apply(table.entries, (*part.arguments[table.first :], value))
            yield (value,), entry, value
            if table.width and table.entries.mutable:
                yield (), negation(exists((value,), entry)), self._default(part)

    def _with_sums(self, term: Term) -> Term:
        if isinstance(term, Sum):
            return self._sum(term.variables, TRUE, term.body)
        if isinstance(term, Join):
            if any(map(self._is_read, subterms(term))):
                raise Unevaluable("builds a list or a map from the entries of a map")
            return term
        return rebuild(term, self._with_sums)

    def _sum(self, variables: tuple[Var, ...], condition: Term, body: Term) -> Term:
        """Return the sum of a body over the values that satisfy a condition."""
        if body == ZERO or condition == FALSE:
            return ZERO
        if isinstance(body, Sum):
            return self._sum(variables + body.variables, condition, body.body)
        part = self._first_choice((body,))
        if part is None:
            summand = ite(self._rewritten(condition), self._with_sums(body), ZERO)
            return summation(variables, summand)
        sums = (
            self._sum(
                variables + more,
                conjunction((condition, case)),
                self._normalizer.term(replace(body, {part: value})),
            )
            for more, case, value in self._cases(part)
        )
        return reduce(lambda left, right: arithmetic("+", left, right), sums)
