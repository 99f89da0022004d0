"""Domain independence: whether a formula can observe values that occur nowhere in a state."""

from dataclasses import dataclass

from accordant.finite.runs import swept_above
from accordant.model.formulas.forms import lift_conditionals, negation_normal
from accordant.model.system import Model
from accordant.model.term import (
    FALSE,
    And,
    Apply,
    Equal,
    Join,
    Operation,
    Or,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    Var,
    children,
    free_variables,
    subterms,
)


def empty_before_use(model: Model) -> frozenset[Symbol]:
    """Return the relations that contain a value only after a step has added that value."""
    empty = frozenset(update.symbol for update in model.initial if update.value == FALSE)
    return empty - swept_above(model)


@dataclass(frozen=True, slots=True)
class ActiveDomain:
    """A syntactic range-restriction analysis for some `sorts`. `empty`: see `empty_before_use`.

    With the `successor` relation of a counter, the neighbours of used values count as used. The
    caller must then bound how far a formula can look, by the number of its atoms of that relation.
    """

    sorts: frozenset[Sort]
    empty: frozenset[Symbol]
    successor: Symbol | None = None

    def of_unused(self, term: Term) -> bool:
        """Whether a quantifier in `term` may range over values that are not used."""
        return any(isinstance(part, Quantified) and self.open(part) for part in subterms(term))

    def open(self, term: Quantified) -> frozenset[Var]:
        """Return the variables of a quantifier for which unused values may affect the result."""
        variables = frozenset(v for v in term.variables if v.sort in self.sorts)
        if not variables:
            return variables
        body = negation_normal(lift_conditionals(term.body), term.kind == "exists")
        return variables - self._used(body, variables)

    def _used(self, body: Term, unknown: frozenset[Var]) -> frozenset[Var]:
        """Return variables that stand for used values wherever `body` (in normal form) holds.

        The free variables that are not `unknown` are known to do so.
        """
        match body:
            case Apply(symbol=symbol, arguments=pair) if symbol == self.successor:
                is_near = any(unknown.isdisjoint(free_variables(side)) for side in pair)
                return frozenset(side for side in pair if is_near and isinstance(side, Var))
            case Apply(symbol=symbol, arguments=arguments) if symbol in self.empty:
                return frozenset(a for a in arguments if isinstance(a, Var))
            case Operation(operator="contains", arguments=(Apply(), *columns)):
                return frozenset(c for c in columns if isinstance(c, Var))
            case (
                Equal(left=Var() as variable, right=Apply() | Operation(arguments=(Apply(), _)))
                | Equal(left=Apply() | Operation(arguments=(Apply(), _)), right=Var() as variable)
            ):
                return frozenset((variable,))
            case And(operands=operands):
                found = frozenset[Var]().union(*(self._used(one, unknown) for one in operands))
                if self.successor is None or found.isdisjoint(unknown):
                    return found
                return found | self._used(body, unknown - found)
            case Or(operands=operands):
                return frozenset.intersection(*(self._used(one, unknown) for one in operands))
            case Quantified(variables=variables, body=inner):
                return self._used(inner, unknown.union(variables)) - frozenset(variables)
            case _:
                return frozenset()

    def witnesses(self, formula: Term, below: bool = False) -> int | None:
        """Return the most unused values that `formula` (in normal form) needs in order to be true.

        None if there is no bound. `below`: the formula is under a universal quantifier.
        """
        if isinstance(formula, Sum | Join):  # its body is not in normal form
            return None if self.of_unused(formula) else 0
        found = 0
        if isinstance(formula, Quantified):
            found = len(self.open(formula))
            if found and (below or formula.kind == "forall"):
                return None
            below = below or formula.kind == "forall"
        for child in children(formula):
            more = self.witnesses(child, below)
            if more is None:
                return None
            found += more
        return found
