"""Interval analysis for integer variables with bounds, as in `0 <= i and i < len(xs)`.

The values that matter for a guarded variable are those of its `integers.sources`, and those of its
`spans`. A variable that has both bounds and another guard gets no span, since the bounds may be
very far apart.
"""

from collections.abc import Container, Iterable, Iterator, Sequence, Set
from dataclasses import dataclass
from typing import Final

from accordant.model.formulas.operations import is_empty
from accordant.model.formulas.substitute import substitute
from accordant.model.term import (
    FALSE,
    INT,
    ONE,
    TRUE,
    ZERO,
    And,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Iff,
    Implies,
    Ite,
    Join,
    Not,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Term,
    Var,
    arithmetic,
    children,
    conjunction,
    disjunction,
    exists,
    free_among,
    free_variables,
    is_nonlinear,
    negation,
    subterms,
)

_CROSSED: Final = 4
"""The most disjunctions of bounds whose cases are multiplied out."""

type _Cases = tuple[Term, ...]


@dataclass(frozen=True, slots=True)
class Span:
    """The integers from `low` to `high`, both included.

    `conditions` are formulas that have the variable only as a key of symbols. If one fails where
    it is `OTHER`, then only the variable's sources matter, and the span does not.
    """

    low: Term
    high: Term
    conditions: tuple[Term, ...] = ()

    @property
    def free(self) -> frozenset[Var]:
        """The variables of its ends."""
        return free_variables(self.low) | free_variables(self.high)


def contributes(body: Term) -> Term:
    """Return a formula that holds wherever the body of a sum is not 0, or of a join not empty."""
    match body:
        case Ite(condition=condition, then=then, otherwise=otherwise):
            cases = ((condition, contributes(then)), (negation(condition), contributes(otherwise)))
            return disjunction(map(conjunction, cases))
        case Arithmetic(operator="+" | "-") | Operation(operator="+"):
            return disjunction(map(contributes, children(body)))
        case Arithmetic(operator="*", left=left, right=right) if is_nonlinear(body):
            return conjunction((contributes(left), contributes(right)))
        case Arithmetic(left=left) | Operation(operator="length" | "slice", arguments=(left, *_)):
            return contributes(left)
    if body == ZERO or is_empty(body):
        return FALSE
    if isinstance(body, Sum | Join):
        return contributes(body.body)
    return Not(Equal(body, ZERO)) if type(body) is Apply and body.sort == INT else TRUE


def spans(
    variable: Var, formulas: Sequence[Term], known: Set[Var], computed: Set[Sort]
) -> list[Span]:
    """Return spans that have every value of `variable` that satisfies `formulas` and has no source.

    No variable of the formulas may shadow another. Spans may mention variables that are not `known`
    yet. `computed`: see `domains.collections.computed_sorts`.
    """
    if variable.sort != INT or not any(_compares(variable, formula) for formula in formulas):
        return []
    return list(dict.fromkeys(_SpanSearch(variable, known, computed).spans(formulas, [], [])))


def interval(
    variable: Var, formulas: Sequence[Term], known: Set[Var], computed: Set[Sort]
) -> Span | None:
    """Return a span of `known` variables with all values that satisfy `formulas`, if it is best."""
    if variable.sort != INT:
        return None
    literals, choices = _flattened(formulas)
    found = _SpanSearch(variable, known, computed).between(literals, choices)
    return next((s for s in found or () if s.free <= known and not s.conditions), None)


def prefixed(variable: Var, formulas: Sequence[Term], known: Set[Var]) -> Term | None:
    """Return a list of `known` variables of which one of `formulas` says `variable` is a prefix."""
    for term in formulas:
        if isinstance(term, Operation) and term.operator == "prefix":
            part, whole = term.arguments
            if part == variable and free_variables(whole) <= known:
                return whole
    return None


def is_determined(variable: Var, formula: Term) -> bool:
    """Whether rows, equations or lists give all values of a variable that satisfy a formula."""
    literals, choices = _flattened((formula,))
    others = free_variables(formula) - {variable}
    listed = _SpanSearch(variable, others, ()).is_listed(variable, literals, choices, frozenset())
    return listed or prefixed(variable, literals, others) is not None


class _SpanSearch:
    def __init__(self, variable: Var, known: Set[Var], computed: Container[Sort]) -> None:
        self._variable, self._known, self._computed = variable, known, computed

    def spans(
        self, formulas: Iterable[Term], literals: list[Term], choices: list[_Cases]
    ) -> Iterator[Span]:
        """Yield the spans for `formulas`, where `literals` and a case of each choice hold too."""
        more, further = _flattened(formulas)
        if _conflict(more, literals):
            return
        literals, choices = literals + more, choices + further
        found = self.between(literals, choices)
        if found is None:
            return
        yield from found
        if any(span.free <= self._known for span in found):
            return
        choices = [c for c in choices if any(_compares(self._variable, case) for case in c)]
        for number, cases in enumerate(choices):
            rest = choices[number + 1 :] if len(choices) <= _CROSSED else []
            for case in cases:
                yield from self.spans((case,), literals, rest)
        for case in (case for literal in more for case in _inside(literal)):
            if _compares(self._variable, case):
                yield from self.spans((case,), literals, [])

    def between(self, literals: list[Term], choices: list[_Cases]) -> list[Span] | None:
        """Return the spans that the literals give; None if the variable has another guard."""
        variable = self._variable
        lows = list(self._ends(variable, literals, False, frozenset()))
        highs = list(self._ends(variable, literals, True, frozenset())) if lows else []
        if self.is_listed(variable, literals, choices, frozenset()):
            return None
        conditions = tuple(self._conditions(literals, choices)) if highs else ()
        found = [Span(low, high, conditions) for low in lows for high in highs]
        return [span for span in found if span.free <= self._known][:1] or found

    def _conditions(self, literals: list[Term], choices: list[_Cases]) -> Iterator[Term]:
        """Yield formulas that hold at `OTHER` if a value without a source satisfies these."""
        variable = self._variable
        for literal in literals:
            atom = literal.operand if isinstance(literal, Not) else literal
            if isinstance(atom, Apply) and variable in atom.arguments:
                continue
            if not free_among((variable,), literal) or not _is_key(variable, literal):
                continue
            others = sorted(
                free_variables(literal) - self._known - {variable}, key=lambda v: v.name
            )
            fresh = {
                v: Var(f"some {v.name}", v.sort) for v in others if v.sort not in self._computed
            }
            beside = {
                v: variable for v in others if v.sort == INT and _is_key(v, literal, variable)
            }
            if len(fresh) + len(beside) == len(others):
                yield exists(fresh.values(), substitute(literal, fresh | beside))
        for cases in choices:
            if not any(free_among((variable,), case) for case in cases):
                continue
            either = disjunction(
                conjunction(self._conditions(more, further))
                for more, further in (_flattened((case,)) for case in cases)
                if not self.is_listed(variable, more, further, frozenset())
            )
            if either != TRUE:
                yield either

    def _ends(
        self, variable: Var, literals: list[Term], upper: bool, seen: frozenset[Var]
    ) -> Iterator[Term]:
        """Yield lower or upper bounds, also through other variables: `i < j and j < n`."""
        seen |= {variable}
        for literal in literals:
            match literal:
                case AtMost(left=small, right=large):
                    solved = _solved(variable, small, large)
                case Not(operand=AtMost(left=large, right=small)):
                    solved = _solved(variable, arithmetic("+", small, ONE), large)
                case _:
                    continue
            if solved is None or solved[0] is not upper or free_among(seen, solved[1]):
                continue
            yield solved[1]
            other, offset = _leading(solved[1])
            if isinstance(other, Var) and other not in self._known:
                for end in self._ends(other, literals, upper, seen):
                    yield arithmetic("+", end, offset)

    def is_listed(
        self, variable: Var, literals: list[Term], choices: list[_Cases], seen: frozenset[Var]
    ) -> bool:
        """Whether the variable's sources certainly have all its values."""
        seen |= {variable}

        def settled(term: Term) -> bool:
            return all(
                v not in seen and self.is_listed(v, literals, [], seen)
                for v in free_variables(term) - self._known
                if v.sort in self._computed
            )

        for literal in literals:
            match literal:
                case Apply(arguments=arguments) if variable in arguments:
                    return True
                case Operation(operator="contains", arguments=(whole, *columns)):
                    if variable in columns and settled(whole):
                        return True
                case Equal(left=left, right=right) if variable in (left, right):
                    if settled(right if left == variable else left):
                        return True
        return any(
            all(
                _conflict(more, literals) or self.is_listed(variable, more, further, seen)
                for more, further in (_flattened((case,)) for case in cases)
            )
            for cases in choices
        )


def _flattened(formulas: Iterable[Term]) -> tuple[list[Term], list[_Cases]]:
    """Return the literals and the disjunctions of a conjunction, also under `exists`."""
    literals: list[Term] = []
    choices: list[_Cases] = []
    stack = list(formulas)[::-1]
    while stack:
        match term := stack.pop():
            case And(operands=operands):
                stack += reversed(operands)
            case Not(operand=Or(operands=operands)):
                stack += map(negation, reversed(operands))
            case Not(operand=Implies(left=left, right=right)):
                stack += (negation(right), left)
            case Quantified(kind="exists", body=body) | Not(operand=Not(operand=body)):
                stack.append(body)
            case Not(operand=Quantified(kind="forall", body=body)):
                stack.append(negation(body))
            case Or(operands=operands):
                choices.append(operands)
            case Not(operand=And(operands=operands)):
                choices.append(tuple(map(negation, operands)))
            case Implies(left=left, right=right):
                choices.append((negation(left), right))
            case Ite(condition=test, then=then, otherwise=other):
                choices.append(_either(test, then, other))
            case Not(operand=Ite(condition=test, then=then, otherwise=other)):
                choices.append(_either(test, negation(then), negation(other)))
            case Iff(left=left, right=right):
                choices.append(_either(left, right, negation(right)))
            case Not(operand=Iff(left=left, right=right)):
                choices.append(_either(left, negation(right), right))
            case _:
                literals.append(term)
    return literals, choices


def _inside(literal: Term) -> _Cases:
    """Return the conditions inside an atom's terms, as in `(1 if 0 <= i < n else 0) != 0`.

    Such an atom guards a variable if it fails where these terms are 0 or empty.
    """
    atom = literal.operand if isinstance(literal, Not) else literal
    if not isinstance(atom, Equal | AtMost | Operation):
        return ()
    return tuple(contributes(term) for term in children(atom) if type(term) is not Apply)


def _conflict(literals: list[Term], others: list[Term]) -> bool:
    return any(negation(literal) in others for literal in literals)


def _either(test: Term, then: Term, otherwise: Term) -> _Cases:
    return And((test, then)), And((negation(test), otherwise))


def _compares(variable: Var, formula: Term) -> bool:
    return any(type(part) is AtMost and free_among((variable,), part) for part in subterms(formula))


def _is_key(variable: Var, term: Term, beside: Var | None = None) -> bool:
    """Whether a variable occurs only as an argument of symbols, together with `beside` if given."""
    if term == variable:
        return False
    keyed = type(term) is Apply and (beside is None or beside in term.arguments)
    return all((keyed and c == variable) or _is_key(variable, c, beside) for c in children(term))


def _solved(variable: Var, small: Term, large: Term) -> tuple[bool, Term] | None:
    """Solve `small <= large` for a variable: whether it is an upper bound, and the bound."""
    upper = bool(free_among((variable,), small))
    side, other = (small, large) if upper else (large, small)
    while not free_among((variable,), other):
        if side == variable:
            return upper, other
        if not isinstance(side, Arithmetic) or side.operator not in ("+", "-"):
            return None
        adds, left, right = side.operator == "+", side.left, side.right
        if free_among((variable,), left):
            side, other = left, arithmetic("-" if adds else "+", other, right)
        elif adds:
            side, other = right, arithmetic("-", other, left)
        else:
            side, other, upper = right, arithmetic("-", left, other), not upper
    return None


def _leading(term: Term) -> tuple[Term, Term]:
    """Return the first summand of a term, and the sum of the others."""
    if type(term) is Arithmetic and term.operator in ("+", "-"):
        first, rest = _leading(term.left)
        if not (isinstance(first, Var) and free_among((first,), term.right)):
            return first, arithmetic(term.operator, rest, term.right)
    return term, ZERO
