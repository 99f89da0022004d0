"""Names for the formulas that say that some message was sent, such as `sent Accept(k, b, _)`.

A `_` or a missing `from` is an `exists`. Each instance of an invariant that concludes one makes new
terms, at which the solver instantiates the other invariants. But mostly the proof never asks who
has sent the message. So `exists n: R(n, k)` becomes an atom `P(k)` of a new relation, of which the
solver only knows that `R(n, k)` implies it. These are the derived relations of Padon and others
(Paxos Made EPR, 2017).

Why it is sound. A task and its hypotheses speak of one state. Let each new relation have the rows
that it stands for in that state, so that its laws hold. The formulas are in negation normal form,
and a part of one is only replaced by a consequence:

- `forall x, y: not R(x, y, k)` says the same as `forall y: not P(y, k)`.
- `exists n: F` implies `F` with `P(k)` for each `R(n, k)`, if `n` occurs only in such atoms, and
  none of them is negated.

So if the results have no model, the originals have none. A model of them is no counterexample.

Needed by tests/prove/spellings/cas_store.accord.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import permutations
from typing import NamedTuple

from msgspec import structs

from accordant.model.formulas.forms import rebuild
from accordant.model.term import (
    And,
    Apply,
    Not,
    Or,
    Quantified,
    Symbol,
    Term,
    Var,
    disjunction,
    forall,
    free_among,
    negation,
    subterms,
    symbols_of,
)
from accordant.prove.goals import Hypothesis
from accordant.prove.obligations import digest, hypothesis


class _Projection(NamedTuple):
    """The `kept` columns of a `relation`."""

    relation: Symbol
    kept: tuple[int, ...]

    def atom(self, row: Sequence[Term]) -> Apply:
        if len(self.kept) == len(row):
            return Apply(self.relation, tuple(row))
        columns = tuple(row[column] for column in self.kept)
        name = f"{self.relation.name} at {self.kept}"
        sorts = tuple(column.sort for column in columns)
        return Apply(structs.replace(self.relation, name=name, arguments=sorts), columns)


class Projections:
    """Rewrites formulas with the relations that some hypotheses conclude. False without any."""

    def __init__(self, hypotheses: Iterable[Hypothesis]) -> None:
        found = (one for given in hypotheses for one in _concluded_in(given.formula))
        self._named = tuple(sorted({*found}, key=lambda one: (len(one.kept), repr(one))))

    def __bool__(self) -> bool:
        return bool(self._named)

    def formula(self, formula: Term) -> Term:
        """Return a consequence of a formula."""
        return _rewritten(formula, self._named)

    def hypothesis(self, given: Hypothesis) -> Hypothesis:
        """Return a consequence of a hypothesis. It has another digest if it differs."""
        if (formula := self.formula(given.formula)) == given.formula:
            return given
        key = f"{given.digest} {digest((formula,), {})}"
        return Hypothesis(given.name, formula, key, symbols_of(formula))

    def laws(self) -> Iterator[Hypothesis]:
        """Yield that each row is in the projections that have fewer columns."""
        relations = dict.fromkeys(one.relation for one in self._named)
        wholes = (_Projection(one, tuple(range(len(one.arguments)))) for one in relations)
        for wide, narrow in permutations((*wholes, *self._named), 2):
            if _covers(wide, narrow):
                row = [Var(f"x{n}", sort) for n, sort in enumerate(wide.relation.arguments)]
                law = disjunction((negation(wide.atom(row)), narrow.atom(row)))
                yield hypothesis("law", forall(row, law), {})


@lru_cache(10_000)
def _concluded_in(formula: Term) -> frozenset[_Projection]:
    return frozenset(one for part in subterms(formula) for one in _concluded(part).values())


@lru_cache(10_000)
def _rewritten(formula: Term, named: tuple[_Projection, ...]) -> Term:
    match formula:
        case Quantified(kind="forall", variables=variables, body=Not(operand=Apply() as row)):
            least = _without(row, variables)
            fitting = (one for one in named if least is not None and _covers(one, least))
            if (one := next(fitting, None)) is not None:
                return forall(variables, negation(one.atom(row.arguments)))
        case Quantified(body=body) if (rows := _concluded(formula)) and {*rows.values()} <= {
            *named
        }:
            atoms: dict[Term, Term] = {row: one.atom(row.arguments) for row, one in rows.items()}
            return _rewritten(_with_atoms(body, atoms), named)
        case And() | Or() | Quantified():
            return rebuild(formula, lambda part: _rewritten(part, named))
        case _:
            pass
    return formula


def _with_atoms(formula: Term, atoms: Mapping[Term, Term]) -> Term:
    """Replace some of the `_literals`. No variable of a normal form is bound twice."""
    if isinstance(formula, And | Or | Quantified):
        return rebuild(formula, lambda part: _with_atoms(part, atoms))
    return atoms.get(formula, formula)


def _concluded(formula: Term) -> dict[Apply, _Projection]:
    """Return the atoms with the variables of an `exists`, if these only stand for any column."""
    if not isinstance(formula, Quantified) or formula.kind != "exists":
        return {}
    found: dict[Apply, _Projection] = {}
    for literal in _literals(formula.body):
        if free_among(formula.variables, literal):
            if not isinstance(literal, Apply) or not (one := _without(literal, formula.variables)):
                return {}
            found[literal] = one
    return found if len({*found.values()}) == 1 else {}  # otherwise they link different rows


def _literals(formula: Term) -> Iterator[Term]:
    if isinstance(formula, And | Or):
        for operand in formula.operands:
            yield from _literals(operand)
    elif isinstance(formula, Quantified):
        yield from _literals(formula.body)
    else:
        yield formula


def _without(row: Apply, variables: Sequence[Var]) -> _Projection | None:
    """Return the other columns of a history's row, if each variable in it is just one column."""
    kept = tuple(n for n, one in enumerate(row.arguments) if not free_among(variables, one))
    hidden = [one for n, one in enumerate(row.arguments) if n not in kept]
    is_plain = len({*hidden}) == len(hidden) and all(isinstance(one, Var) for one in hidden)
    return _Projection(row.symbol, kept) if is_plain and row.symbol.is_history else None


def _covers(wide: _Projection, narrow: _Projection) -> bool:
    return wide.relation == narrow.relation and {*narrow.kept} <= {*wide.kept}
