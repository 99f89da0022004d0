"""Dynamic slicing: the part of a state that decides a formula, or makes a step violate one.

A cell is one row of one symbol. The cells of a term are enough to fix its value: one false conjunct
of a false conjunction, one witness of a true `exists`, all instances of a true `forall`. So every
state over the same elements that agrees in these cells gives the same value. Reports use this to
show only the relevant state; no verdict depends on it.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import islice
from typing import Final, assert_never

from accordant.finite.domains import Row, Structure, Value
from accordant.finite.reference.evaluator import environments, evaluate
from accordant.model.system import Action, Content
from accordant.model.term import (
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
    Sum,
    Symbol,
    Term,
    Truth,
    Var,
    children,
    symbols_of,
)

type Cell = tuple[Symbol, Row]
"""A row of a symbol. The empty row stands for all of them."""

type Environment = Mapping[Var, Value]
type _Case = tuple[Term, Environment]

_CHOICES: Final = 4
"""How many of the operands or instances that each decide a formula are compared."""

_INSTANCES: Final = 200
"""With more instances of a quantifier, as over a wide row, all rows count unless one decides."""

_VISITS: Final = 100_000
"""The most subterms visited in one state; for further ones all rows count."""


@dataclass(frozen=True, slots=True)
class Slice:
    """Why a claim is violated.

    `before` are the cells that enable the step and lead to the violation, and `after` those that
    the claim reads afterwards. `instance` has the values for which a universal claim is false.
    """

    before: frozenset[Cell]
    after: frozenset[Cell]
    instance: Environment


def slice_of(
    claim: Term,
    before: Structure,
    action: Action | None,
    arguments: Environment,
    after: Structure | None,
) -> Slice:
    """Return why `claim` is false: `after` a step, or else in the state `before`."""
    reader = _Reader(before, () if action is None else action.contents, arguments)
    if after is None:
        instance, cells = reader.violation(claim, arguments)
        read: frozenset[Cell] = frozenset()
    else:
        assert action is not None
        instance, read = _Reader(after, (), {}).violation(claim, {})
        cells = _union(reader.origins(cell, action) for cell in read)
    if action is not None:
        reader.known |= cells
        cells |= reader.cells(action.guard, arguments)
    return Slice(cells, read, instance)


def _union(sets: Iterable[frozenset[Cell]]) -> frozenset[Cell]:
    return frozenset[Cell]().union(*sets)


def _whole(term: Term) -> frozenset[Cell]:
    return frozenset((symbol, ()) for symbol in symbols_of(term))


class _Reader:
    """Finds the cells of terms in one state. It prefers those that are `known` to matter."""

    def __init__(
        self, state: Structure, contents: Iterable[Content], arguments: Environment
    ) -> None:
        self.known: frozenset[Cell] = frozenset()
        self._state, self._arguments, self._visits = state, arguments, 0
        self._parameters: dict[Var, frozenset[Cell]] = {}
        for content in contents:  # each may mention earlier ones
            cells = self.cells(content.formula, arguments)
            self._parameters |= dict.fromkeys(content.variables, cells)

    def violation(self, claim: Term, outer: Environment) -> tuple[Environment, frozenset[Cell]]:
        """Return the instance of a false claim that depends on least, and its cells."""
        found = (
            ({v: value for v, value in inner.items() if v not in outer}, self.cells(term, inner))
            for term, inner in islice(self._false_instances(claim, outer), _CHOICES)
        )
        return min(found, key=lambda one: len(one[1]), default=({}, _whole(claim)))

    def _false_instances(self, term: Term, environment: Environment) -> Iterator[_Case]:
        if isinstance(term, Quantified) and term.kind == "forall":
            for inner in environments(term, self._state, environment, pruned=True):
                yield from self._false_instances(term.body, inner)
        elif isinstance(term, Implies) and isinstance(term.right, Quantified):
            # So it is with `forall a, b in rows`, whose second variable is bound within.
            if evaluate(term.left, self._state, environment):
                for right, values in self._false_instances(term.right, environment):
                    yield Implies(term.left, right), values
        elif isinstance(term, And):
            for operand in term.operands:
                yield from self._false_instances(operand, environment)
        elif not evaluate(term, self._state, environment):
            yield term, environment

    def origins(self, cell: Cell, action: Action) -> frozenset[Cell]:
        """Return the cells that fix the value of a cell after a step."""
        symbol, row = cell
        update = next((one for one in action.updates if one.symbol == symbol), None)
        if update is None:
            return frozenset({cell})
        if len(row) < len(update.formals):
            return _union((_whole(update.value), *self._parameters.values()))
        at = dict(zip(update.formals, row, strict=True))
        return self.cells(update.value, {**self._arguments, **at})

    def cells(self, term: Term, environment: Environment) -> frozenset[Cell]:
        """Return cells that fix the value of a term."""
        self._visits += 1
        if self._visits > _VISITS:
            return _whole(term)
        state = self._state
        match term:
            case Var():
                return self._parameters.get(term, frozenset())
            case Truth() | Element() | Number():
                return frozenset()
            case Apply(symbol=symbol, arguments=arguments):
                row = tuple(evaluate(argument, state, environment) for argument in arguments)
                return self._all((a, environment) for a in arguments) | {(symbol, row)}
            case And(operands=operands) | Or(operands=operands):
                return self._deciding([(o, environment) for o in operands], isinstance(term, Or))
            case Implies(left=left, right=right):
                return self._deciding([(Not(left), environment), (right, environment)], True)
            case Ite(condition=condition, then=then, otherwise=otherwise):
                taken = then if evaluate(condition, state, environment) else otherwise
                return self._all([(condition, environment), (taken, environment)])
            case Quantified(kind=kind, body=body):
                every = list(islice(environments(term, state, environment), _INSTANCES + 1))
                if len(every) <= _INSTANCES:
                    return self._deciding([(body, inner) for inner in every], kind == "exists")
                likely = environments(term, state, environment, pruned=True)
                cells = self._of_one(((body, inner) for inner in likely), kind == "exists")
                return _whole(term) if cells is None else cells
            case Sum(body=body) | Join(body=body):
                return self._all((body, inner) for inner in environments(term, state, environment))
            case Not() | Equal() | Iff() | Arithmetic() | AtMost() | Operation():
                return self._all((child, environment) for child in children(term))
        assert_never(term)

    def _all(self, cases: Iterable[_Case]) -> frozenset[Cell]:
        return _union(self.cells(*case) for case in cases)

    def _deciding(self, cases: Sequence[_Case], value: bool) -> frozenset[Cell]:
        """Return the cells of one case that has `value`, or of all cases if none has it."""
        cells = self._of_one(cases, value)
        return self._all(cases) if cells is None else cells

    def _of_one(self, cases: Iterable[_Case], value: bool) -> frozenset[Cell] | None:
        """Return the cells of one case that has `value`, if there is one."""
        having = (case for case in cases if evaluate(case[0], self._state, case[1]) == value)
        options = [self.cells(*case) for case in islice(having, _CHOICES)]
        return min(options, key=lambda cells: len(cells - self.known), default=None)
