"""Which variables of a search matter only at values that the rows determine.

A type has infinitely many values, and a search can try only some. A variable is *anchored* if the
formula is false unless its value is in a row, or is computed from such values. Then it makes no
difference which other values are tried. `carriers.py` says what is done for the other variables.
"""

from collections.abc import Collection, Iterator, Sequence
from collections.abc import Set as AbstractSet

from accordant.conformance.audit.clauses import Unevaluable
from accordant.finite.domains import Normalizer, contributes, interval, prefixed
from accordant.finite.fast import parts_of
from accordant.model.term import (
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
    conjunction,
    free_variables,
)


class Anchors:
    """Finds the sorts of which a search for a counterexample has variables without an anchor.

    The `unbounded` sorts need anchors, and the `computed` ones among them are integers, lists and
    maps. The `uniform` ones need an anchor only in a sum. `steps` are the successor relations.
    """

    def __init__(
        self,
        unbounded: AbstractSet[Sort],
        computed: AbstractSet[Sort],
        uniform: AbstractSet[Sort],
        steps: Collection[Symbol],
    ) -> None:
        self._unbounded = unbounded
        self._computed = computed
        self._uniform = uniform
        self._steps = steps

    def loose_sorts(self, search: Term) -> set[Sort]:
        """Return them for a closed formula in normal form.

        Only the values of the counterexample itself may lack an anchor. Raises `Unevaluable` for
        a variable under a negation or in a sum, and for one of a computed sort.
        """
        found: set[Sort] = set()
        self._visit(search, frozenset(), found)
        if computed := found & self._computed:
            raise _endless(computed)
        return found

    def _visit(self, term: Term, loose: frozenset[Var], outer: set[Sort] | None) -> None:
        """`outer` collects the sorts; it is None in a part that is negated or computes a value."""
        if isinstance(term, Quantified):
            own = {v for v in term.variables if v.sort in self._unbounded - self._uniform}
            own &= self._loose([term.body], loose | own)
            if outer is not None:
                outer.update(variable.sort for variable in own)
            elif own:
                raise _endless({variable.sort for variable in own})
            loose |= own
        elif isinstance(term, Sum | Join):
            own = {v for v in term.variables if v.sort in self._unbounded}
            support = Normalizer().formula(contributes(term.body))
            if own := own & self._loose([support], loose | own, counted=own):
                raise _endless({variable.sort for variable in own})
        for child in children(term):
            self._visit(child, loose, outer if isinstance(term, And | Or | Quantified) else None)

    def _loose(
        self,
        formulas: Sequence[Term],
        variables: AbstractSet[Var],
        counted: AbstractSet[Var] = frozenset(),
    ) -> set[Var]:
        """Return the variables that a conjunction does not anchor.

        One that does not occur needs no anchor, unless its values are `counted`.
        """
        whole = conjunction(formulas)
        conjuncts, inner = parts_of(whole)
        terms = [conjunct.term for conjunct in conjuncts]
        loose = {v for v in variables if v in free_variables(whole) or v in counted}
        loose.update(v for v in inner if v.sort in self._unbounded)
        while anchored := loose.intersection(self._anchored(terms, loose)):
            loose -= anchored
        choice = next((t for t in terms if isinstance(t, Or) and free_variables(t) & loose), None)
        if choice is not None:
            rest = [term for term in terms if term is not choice]
            cases = [self._loose([*rest, case], loose, counted) for case in choice.operands]
            loose = set[Var]().union(*cases)
        return loose & variables

    def _anchored(self, terms: Sequence[Term], loose: AbstractSet[Var]) -> Iterator[Term]:
        """Yield the terms whose values some conjuncts determine, given all but the `loose`."""

        def is_fixed(*parts: Term) -> bool:
            return all(loose.isdisjoint(free_variables(part)) for part in parts)

        for term in terms:
            match term:
                case Apply(symbol=symbol, arguments=arguments) if symbol.mutable:
                    yield from arguments
                case Apply(symbol=symbol, arguments=arguments) if symbol in self._steps:
                    yield from arguments if any(map(is_fixed, arguments)) else ()
                case Apply(symbol=symbol, arguments=arguments) if symbol.unique:
                    if is_fixed(*arguments[: -symbol.unique]):
                        yield from arguments
                case Equal(left=left, right=right) if is_fixed(left) or is_fixed(right):
                    yield from (left, right)
                case Operation(operator="contains", arguments=(whole, *row)) if is_fixed(whole):
                    yield from row
                case _:
                    pass
        fixed = free_variables(conjunction(terms)) - loose
        for variable in loose:
            is_limited = interval(variable, terms, fixed, self._computed) is not None
            if is_limited or prefixed(variable, terms, fixed) is not None:
                yield variable


def _endless(sorts: AbstractSet[Sort]) -> Unevaluable:
    name = min(sort.name for sort in sorts).removesuffix(" value")
    advice = "state it about stored values"
    return Unevaluable(f"depends on values of {name} that are in no row; {advice}")
