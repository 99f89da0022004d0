"""The negation normal form from which the compiled evaluator plans its joins.

It has atoms, `And`, `Or`, `Iff` and existential quantifiers, with `Not` only before atoms, `Iff`
and quantifiers. A universal quantifier becomes a negated existential: a search for a
counterexample. All bound variables are distinct, so later stages need not avoid capture.
"""

from collections.abc import Collection, Iterable, Mapping, Set
from itertools import pairwise
from typing import Final, assert_never

from accordant.finite.domains.counted_quorums import (
    Count,
    count,
    count_of_listed,
    count_of_set,
    counted,
    has_base,
    listed_variables,
    met_variables,
)
from accordant.model.formulas.forms import rebuild
from accordant.model.formulas.operations import is_empty, joined
from accordant.model.term import (
    BOOL,
    ONE,
    TRUE,
    ZERO,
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
    at_most,
    conjunction,
    conjuncts,
    disjunction,
    equal,
    equivalence,
    exists,
    forall,
    free_variables,
    ite,
    negation,
    summation,
)

_LONG_GAP: Final = 4
"""Fewer values between two others are found sooner than all of them are counted."""


class Normalizer:
    """Normalizes the terms of one program.

    `counts`, unless None, has the quorum formulas that were replaced by atoms (see
    `counted_quorums`). Listed quorums are counted only if the `computed` sorts are known.
    """

    def __init__(self, counting: bool = False, computed: Set[Sort] | None = None) -> None:
        self._bound = 0
        self._computed = computed
        self.counts: dict[Symbol, Count] | None = {} if counting else None

    def fresh(self, variable: Var) -> Var:
        """Return a variable of the same sort that occurs nowhere else."""
        self._bound += 1
        # No variable of a model has an apostrophe in its name.
        return Var(f"{variable.name}'{self._bound}", variable.sort)

    def formula(self, term: Term, positive: bool = True) -> Term:
        """Return the normal form of the formula, or of its negation."""
        return self._formula(term, positive, {})

    def term(self, term: Term, names: Mapping[Var, Var] | None = None) -> Term:
        """Return a term of any sort with the formulas inside it in normal form.

        `names` renames free variables; the new ones must be `fresh`.
        """
        return self._term(term, names or {})

    def _formula(self, term: Term, positive: bool, names: Mapping[Var, Var]) -> Term:
        match term:
            case Truth(value=value):
                return Truth(value is positive)
            case Var():
                atom: Term = names.get(term, term)
                return atom if positive else Not(atom)
            case Apply(symbol=symbol, arguments=arguments):
                atom = Apply(symbol, tuple(self._term(a, names) for a in arguments))
                return atom if positive else Not(atom)
            case Equal(left=left, right=right):
                if left.sort == BOOL:
                    return self._iff(left, right, positive, names)
                same = equal(self._term(left, names), self._term(right, names))
                return same if positive else negation(same)
            case Not(operand=operand):
                return self._formula(operand, not positive, names)
            case And(operands=operands) | Or(operands=operands):
                parts = [self._formula(operand, positive, names) for operand in operands]
                both = isinstance(term, And) is positive
                return conjunction(parts) if both else disjunction(parts)
            case Implies(left=left, right=right):
                parts = [
                    self._formula(left, not positive, names),
                    self._formula(right, positive, names),
                ]
                return disjunction(parts) if positive else conjunction(parts)
            case Iff(left=left, right=right):
                return self._iff(left, right, positive, names)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                holds = self._formula(condition, True, names)
                fails = self._formula(condition, False, names)
                return disjunction(
                    (
                        conjunction((holds, self._formula(then, positive, names))),
                        conjunction((fails, self._formula(otherwise, positive, names))),
                    )
                )
            case Quantified(kind="forall", variables=(_, _, *_), body=Iff(left=left, right=right)):
                # Each direction is a join that starts from its premise, and lists no carriers.
                ways = (Implies(left, right), Implies(right, left))
                both_ways = conjunction(forall(term.variables, way) for way in ways)
                return self._formula(both_ways, positive, names)
            case Quantified() if (counted_gap := as_count(term)) is not None:
                return self._formula(counted_gap, positive, names)
            case Quantified(kind=kind, variables=variables, body=body):
                renamed = {variable: self.fresh(variable) for variable in variables}
                inner = {**names, **renamed}
                existential = kind == "exists"
                found = self._exists(renamed.values(), self._formula(body, existential, inner))
                return found if existential is positive else negation(found)
            case AtMost(left=left, right=right):
                atom = at_most(self._term(left, names), self._term(right, names))
                return atom if positive else negation(atom)
            case Operation():
                atom = rebuild(term, lambda operand: self._term(operand, names))
                return atom if positive else negation(atom)
            case Element() | Number() | Arithmetic() | Sum() | Join():
                raise AssertionError("not a formula")
        assert_never(term)

    def _exists(self, variables: Collection[Var], body: Term) -> Term:
        """Return `exists variables. body`, with atoms for quorums that can be counted."""
        if self.counts is None:
            return exists(variables, body)
        parts = conjuncts(body)
        for quorum, met in met_variables(variables, parts):
            about = [part for part in parts if part != met and quorum in free_variables(part)]
            enough = count(quorum, met, about)
            if enough is None:
                continue
            found, rest = enough
            atom = counted(len(self.counts), found)
            self.counts[atom.symbol] = found
            apart = [part for part in parts if part != met and part not in about]
            # What is said again has bound variables of its own.
            parts = conjuncts(conjunction((*apart, atom, self._formula(rest, True, {}))))
        bound = list(variables)
        for quorum in (v for v in variables if has_base(v, parts)):
            inner = [p for p in parts if isinstance(p, Quantified) and quorum in free_variables(p)]
            outer = (part for part in parts if part not in inner)
            opened = conjuncts(conjunction((*outer, *(part.body for part in inner))))
            about = [part for part in opened if quorum in free_variables(part)]
            of_set = count_of_set(quorum, about)
            if of_set is not None:
                atom = counted(len(self.counts), of_set)
                self.counts[atom.symbol] = of_set
                parts = (*(part for part in opened if part not in about), atom)
                bound += (variable for part in inner for variable in part.variables)
        for quorum in listed_variables(variables, parts):
            about = [part for part in parts if quorum in free_variables(part)]
            of_listed = count_of_listed(quorum, about)
            if of_listed is not None and self._has_carriers(of_listed):
                atom = counted(len(self.counts), of_listed)
                self.counts[atom.symbol] = of_listed
                parts = (*(part for part in parts if part not in about), atom)
        return exists(bound, conjunction(parts))

    def _has_carriers(self, found: Count) -> bool:
        """Whether no variable of a count is guarded: its atom would hide the guard."""
        sorts = [variable.sort for variable in (found.element, *found.arguments)]
        return self._computed is not None and self._computed.isdisjoint(sorts)

    def _iff(self, left: Term, right: Term, positive: bool, names: Mapping[Var, Var]) -> Term:
        first = self._formula(left, True, names)
        second = self._formula(right, True, names)
        # `equivalence` would put a negation before any formula, which is not the normal form.
        for known, other in ((first, right), (second, left)):
            if isinstance(known, Truth):
                return self._formula(other, positive is known.value, names)
        same = equivalence(first, second)
        return same if positive else negation(same)

    def _term(self, term: Term, names: Mapping[Var, Var]) -> Term:
        if term.sort == BOOL:
            return self._formula(term, True, names)
        match term:
            case Var():
                return names.get(term, term)
            case Apply(symbol=symbol, arguments=arguments):
                return Apply(symbol, tuple(self._term(a, names) for a in arguments))
            case Ite(condition=condition, then=then, otherwise=otherwise):
                return ite(
                    self._formula(condition, True, names),
                    self._term(then, names),
                    self._term(otherwise, names),
                )
            case Arithmetic() | Operation():
                return rebuild(term, lambda operand: self._term(operand, names))
            case Sum(variables=variables, body=body) | Join(variables=variables, body=body):
                renamed = {variable: self.fresh(variable) for variable in variables}
                binder = summation if isinstance(term, Sum) else joined
                return binder(renamed.values(), self._term(body, {**names, **renamed}))
            case _:
                return term


def as_count(term: Quantified) -> Term | None:
    """Return that many values lie between two others, if the term says so by naming each.

    That is how a counter is compared with a literal, and a search for such values is exponential.
    """
    chain: list[Apply] = []
    variables: list[Var] = []
    rest: Term = term
    while isinstance(rest, Quantified) and rest.kind == "exists":
        variables += rest.variables
        *first, rest = conjuncts(rest.body) or (TRUE,)
        chain += (one for one in first if isinstance(one, Apply) and one.symbol.kind == "less")
        if len(chain) != len(variables) or len(first) != 1:
            return None
    if len(variables) < _LONG_GAP or not (isinstance(rest, Apply) and rest.symbol.kind == "less"):
        return None
    low, high = chain[0].arguments[0], rest.arguments[1]
    links = [one.arguments for one in (*chain, rest)]
    is_closed = (free_variables(low) | free_variables(high)).isdisjoint(variables)
    if not is_closed or links != [*pairwise((low, *variables, high))]:
        return None
    value = variables[0]
    inside = conjunction((Apply(rest.symbol, (low, value)), Apply(rest.symbol, (value, high))))
    return at_most(Number(len(variables)), summation((value,), ite(inside, ONE, ZERO)))


def support(summand: Term) -> Term:
    """Return a formula that holds wherever a summand is not zero or empty, if one is evident."""
    if isinstance(summand, Ite) and (summand.otherwise == ZERO or is_empty(summand.otherwise)):
        return conjunction((summand.condition, support(summand.then)))
    return TRUE


def supported(summand: Term) -> Term:
    """Return what a summand is where its `support` holds."""
    if isinstance(summand, Ite) and support(summand) != TRUE:
        return supported(summand.then)
    return summand


def assume(term: Term, atom: Apply, value: bool) -> Term:
    """Return `term` simplified under the assumption that `atom` is `value`.

    Equations in context count: beside `n = self`, `R(self)` is `R(n)`. The variables of `atom` must
    be bound nowhere in `term`, as in the normal form. The result need not be in normal form.
    """
    return _assume(term, atom, value, frozenset())


Known = frozenset[tuple[Term, Term]]
"""Arguments of the atom, and terms that they are equal to wherever it matters."""


def _assume(term: Term, atom: Apply, value: bool, known: Known) -> Term:
    if same_row(term, atom, known):
        return Truth(value)
    if isinstance(term, And):
        # Where an equation fails, the conjunction does, whatever stands beside it.
        known |= equations(term.operands, atom)
    elif isinstance(term, Or):
        # Where an equation holds whose negation is here; else the disjunction holds anyway.
        known |= equations([o.operand for o in term.operands if isinstance(o, Not)], atom)
    return rebuild(term, lambda part: _assume(part, atom, value, known))


def equations(formulas: Iterable[Term], atom: Apply) -> Known:
    """Return the terms that the equations among `formulas` equate with arguments of `atom`."""
    found: set[tuple[Term, Term]] = set()
    for formula in formulas:
        if isinstance(formula, Equal):
            left, right = formula.left, formula.right
            found |= {(a, b) for a, b in ((left, right), (right, left)) if a in atom.arguments}
    return frozenset(found)


def same_row(term: Term, atom: Apply, known: Known) -> bool:
    """Whether `term` is `atom`, where the equations in `known` hold."""
    return (
        isinstance(term, Apply)
        and term.symbol == atom.symbol
        and all(
            a == b or (b, a) in known for a, b in zip(term.arguments, atom.arguments, strict=True)
        )
    )
