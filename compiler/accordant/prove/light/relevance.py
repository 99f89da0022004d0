"""Finds the hypotheses that cannot matter to an obligation.

A service has hundreds of candidate lemmas, and most are about other tasks and other calls:

    forall c: Cert: delayed(Ca.revoke(c)) implies dead(c)

If neither the step nor the claim reads the delayed calls of `Ca.revoke`, a counterexample can do
without any, and then satisfies this lemma. In general, we suppose that each variable which the
obligation does not read has its initial value. A hypothesis that is true for this reason alone is
left out. Any other one is relevant, and its variables may now have any value, which can make more
hypotheses relevant. In SAT solving, such a partial assignment is called an autarky.

A proof from fewer hypotheses is a proof, so nothing here is trusted. No proof is lost either: a
counterexample with the relevant hypotheses satisfies all, once the other variables are reset.

Needed by benchmarks/ablation/drive.accord, in a quick round.
"""

from collections.abc import Iterable, Mapping, Set
from typing import NamedTuple

from accordant.model.system import Model
from accordant.model.term import (
    And,
    Apply,
    Element,
    Equal,
    Iff,
    Implies,
    Ite,
    Not,
    Number,
    Or,
    Quantified,
    Symbol,
    Term,
    Truth,
    symbols_of,
)


class Relevant(NamedTuple):
    """The `names` of the relevant hypotheses. The others hold if `unused` variables are reset."""

    names: frozenset[str]
    unused: frozenset[Symbol]


class Relevance:
    """Selects among some named `hypotheses` about a model."""

    def __init__(self, model: Model, hypotheses: Mapping[str, Term], facts: Iterable[Term]) -> None:
        """The `facts` are always assumed, like axioms, so their variables are never reset."""
        self._hypotheses = hypotheses
        assumed = [*facts, *(axiom.formula for axiom in model.axioms)]
        if model.clocks is not None:
            assumed += (formula for _, formula in model.clocks.invariants())
        fixed = set[Symbol]().union(*map(symbols_of, assumed))
        self._initial = {
            update.symbol: update.value
            for update in model.initial
            if isinstance(update.value, Truth | Element | Number) and update.symbol not in fixed
        }
        self._variables = frozenset(self._initial)
        self._reads = {name: self._variables & symbols_of(f) for name, f in hypotheses.items()}
        self._holds: dict[tuple[str, frozenset[Symbol]], bool] = {}

    def among(self, names: Iterable[str], read: Set[Symbol]) -> Relevant:
        """Select for an obligation whose step and claim `read` some variables."""
        unused = self._variables.difference(read)
        relevant: set[str] = set()
        others = [*names]
        while new := [name for name in others if not self._holds_without(name, unused)]:
            relevant.update(new)
            unused = unused.difference(*(self._reads[name] for name in new))
            others = [name for name in others if name not in relevant]
        return Relevant(frozenset(relevant), unused)

    def _holds_without(self, name: str, unused: frozenset[Symbol]) -> bool:
        own = self._reads[name] & unused
        if (holds := self._holds.get((name, own))) is None:
            values = {symbol: self._initial[symbol] for symbol in own}
            holds = self._holds[name, own] = _is(self._hypotheses[name], True, values)
        return holds


def _is(formula: Term, truth: bool, values: Mapping[Symbol, Term]) -> bool:
    """Whether a formula surely has some truth value, if some variables have constant `values`."""
    match formula:
        case Apply() | Truth():
            return _constant(formula, values) == Truth(truth)
        case Not():
            return _is(formula.operand, not truth, values)
        case And() | Or():
            needed = all if isinstance(formula, And) == truth else any
            return needed(_is(operand, truth, values) for operand in formula.operands)
        case Implies() if truth:
            return _is(formula.left, False, values) or _is(formula.right, True, values)
        case Implies():
            return _is(formula.left, True, values) and _is(formula.right, False, values)
        case Quantified():  # no sort is empty
            return _is(formula.body, truth, values)
        case Equal():
            left = _constant(formula.left, values)
            right = _constant(formula.right, values)
            return left is not None and right is not None and (left == right) == truth
        case Iff():
            return any(
                _is(formula.left, side, values) and _is(formula.right, side == truth, values)
                for side in (False, True)
            )
        case Ite():
            return all(
                _is(formula.condition, not taken, values) or _is(branch, truth, values)
                for taken, branch in ((True, formula.then), (False, formula.otherwise))
            )
        case _:
            return False


def _constant(term: Term, values: Mapping[Symbol, Term]) -> Term | None:
    if isinstance(term, Apply):
        return values.get(term.symbol)
    return term if isinstance(term, Truth | Element | Number) else None
