"""A finite state in which an obligation fails, from Z3, with few elements of each sort.

The models that Z3 gives of quantified formulas have dozens of elements or are not found at
all. With "sort S has at most k elements" added for every sort the question is decidable, and k
is raised until there is an answer; then each sort is made smaller by itself. Functions are total
here: in a finite state that costs nothing, and it tells a real failure from one in a state
that has no value for a function.

It is the fallback for `counterexample`, which is faster but tries few combinations of sizes.
"""

from __future__ import annotations

import itertools
import math
import time
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any

import z3

from accordant.deadline import Deadline
from accordant.finite.smaller import without_elements
from accordant.finite.structure import Row, Structure, Value
from accordant.finite.successors import apply
from accordant.model.sorts import DeclaredSort, EnumSort, OrderedSort
from accordant.model.system import Model
from accordant.model.term import BOOL, Apply, Sort, Symbol, Var, exists, forall
from accordant.prove.counterexample import Context, confirmed_counterexample, refutes, replayed
from accordant.prove.obligations import Obligations, Task
from accordant.prove.translate import Translator
from accordant.verdict import Counterexample, Obligation, Step

_READING = 10.0
"""Seconds for reading a state, row by row; a message of many fields has very many rows."""

_ROWS = 1 << 18
"""Rows of relations that can't be read in that time: a message with 18 fields of two values."""


@dataclass(frozen=True, slots=True)
class Found:
    """A state of the encoded model, and the values of the encoded action's parameters.

    For an initial obligation `arguments` is empty.
    """

    structure: Structure
    arguments: Mapping[Var, Value]


def find_structure(
    work: Obligations, task: Task, *, largest: int = 4, seconds: float = 10.0, seed: int = 0
) -> Found | None:
    """Return a state that satisfies the hypotheses and breaks `task`, or None.

    `largest` bounds the elements of each sort. None is no proof: it may mean that there is
    none so small, or that time ran out.
    """
    search = _Search(work, task, time.monotonic() + seconds, seed)
    for bound in range(1, largest + 1):
        bounds = dict.fromkeys(search.sorts, bound)
        model = search.satisfy(bounds)
        if model is None:
            continue
        for sort in search.sorts:
            while bounds[sort] > 1:
                smaller = search.satisfy({**bounds, sort: bounds[sort] - 1})
                if smaller is None:
                    break
                model, bounds = smaller, {**bounds, sort: bounds[sort] - 1}
        return search.read(model, bounds)
    return None


class _Search:
    def __init__(self, work: Obligations, task: Task, deadline: float, seed: int) -> None:
        self.work = work
        self.task = task
        self.deadline = deadline
        self.seed = seed
        self.translator = Translator(work.members)
        self.sorts = [d.sort for d in work.model.sorts if not isinstance(d, EnumSort)]
        hypotheses = (*work.axioms, *work.properties) if task.inductive else work.axioms
        formulas = [*task.formulas, *(h.formula for h in hypotheses)]
        if task.inductive:
            # Of few values of a counter the last has no next one; see `_gapless`.
            formulas += [_total(symbol) for symbol in work.total if symbol.mutable]
        self.formulas = [self.translator.term(formula) for formula in formulas]

    def element(self, sort: Sort, number: int) -> Any:
        return self.translator.variable(Var(f"element{number}", sort))

    def satisfy(self, bounds: Mapping[Sort, int]) -> Any:
        """Return a Z3 model with at most so many elements of each sort, or None."""
        left = self.deadline - time.monotonic()
        if left <= 0:
            return None
        solver = z3.SimpleSolver(ctx=self.translator.context)
        solver.set("timeout", max(1, int(left * 1000)))
        solver.set("random_seed", self.seed)
        solver.add(self.formulas)
        for sort, bound in bounds.items():
            any_ = self.translator.variable(Var("any", sort))
            is_one = z3.Or([any_ == self.element(sort, number) for number in range(bound)])
            solver.add(z3.ForAll([any_], is_one))
        for declaration in self.work.model.sorts_of(OrderedSort):
            if declaration.next is not None:
                solver.add(list(self._gapless(declaration.less, declaration.next, bounds)))
        return solver.model() if solver.check() == z3.sat else None

    def _gapless(
        self, less: Symbol, following: Symbol, bounds: Mapping[Sort, int]
    ) -> Iterator[Any]:
        """Yield that each element of a counter but the last has a next one.

        Element by element: with a quantifier for "nothing is between" the solver does not end.
        """
        below, follows = self.translator.symbol(less), self.translator.symbol(following)
        sort = less.arguments[0]
        elements = [self.element(sort, number) for number in range(bounds[sort])]
        for a, b in itertools.permutations(elements, 2):
            between = [z3.And(below(a, c), below(c, b)) for c in elements]
            yield z3.Implies(z3.And(below(a, b), z3.Not(z3.Or(between))), follows(a, b))

    def read(self, model: Any, bounds: Mapping[Sort, int]) -> Found | None:
        """Turn a Z3 model into a structure; None if that takes longer than `_READING`.

        Nothing is read where there are more than `_ROWS` to read.
        """
        end = time.monotonic() + _READING
        values: dict[Sort, list[tuple[Any, Value]]] = {
            BOOL: [(z3.BoolVal(truth, self.translator.context), truth) for truth in (False, True)]
        }
        for declaration in self.work.model.sorts:
            values[declaration.sort] = self.carrier(model, declaration, bounds)
        sizes = {sort: len(elements) for sort, elements in values.items()}
        symbols = self.work.model.symbols
        if sum(math.prod(sizes[sort] for sort in s.arguments) for s in symbols) > _ROWS:
            return None

        def evaluate(term: Any) -> Any:
            return model.eval(term, model_completion=True)

        def named(sort: Sort, term: Any) -> Value:
            result = evaluate(term)
            return next(value for element, value in values[sort] if element.eq(result))

        relations: dict[Symbol, frozenset[Row]] = {}
        functions: dict[Symbol, dict[Row, Value]] = {}
        for symbol in symbols:
            declared = self.translator.symbol(symbol)
            found: dict[Row, Value] = {}
            for row in itertools.product(*(values[sort] for sort in symbol.arguments)):
                if time.monotonic() > end:
                    return None
                term = declared(*[element for element, _ in row])
                found[tuple(value for _, value in row)] = named(symbol.result, term)
            if symbol.result == BOOL:
                relations[symbol] = frozenset(row for row, holds in found.items() if holds)
            else:
                functions[symbol] = found
        carriers = {
            sort: tuple(value for _, value in pairs)
            for sort, pairs in values.items()
            if sort != BOOL
        }
        obligation = self.task.obligation
        arguments: dict[Var, Value] = {}
        if obligation.action is not None:
            actions = {action.name: action for action in self.work.model.actions}
            for number, parameter in enumerate(actions[obligation.action.name].parameters, 1):
                constant = self.translator.variable(Var(f"p{number}", parameter.sort))
                arguments[parameter] = named(parameter.sort, constant)
        return Found(Structure(carriers, relations, functions), arguments)

    def carrier(
        self, model: Any, declaration: DeclaredSort, bounds: Mapping[Sort, int]
    ) -> list[tuple[Any, Value]]:
        """Return the elements of a sort, as Z3's and as the structure's, ordered ones ascending."""
        sort = declaration.sort
        if isinstance(declaration, EnumSort):
            return [(self.translator.term(e), e.name) for e in self.work.members[sort]]
        distinct: list[Any] = []
        for number in range(bounds[sort]):
            element = model.eval(self.element(sort, number), model_completion=True)
            if not any(element.eq(other) for other in distinct):
                distinct.append(element)
        if isinstance(declaration, OrderedSort):
            less = self.translator.symbol(declaration.less)
            below = [
                sum(z3.is_true(model.eval(less(a, b), model_completion=True)) for a in distinct)
                for b in distinct
            ]
            distinct = [distinct[i] for i in sorted(range(len(distinct)), key=below.__getitem__)]
        return [(element, f"{sort}{number}") for number, element in enumerate(distinct)]


def _total(symbol: Symbol) -> Any:
    """Return the formula that the function behind a functional relation is total."""
    columns = tuple(Var(f"x{number}", sort) for number, sort in enumerate(symbol.arguments))
    return forall(columns[:-1], exists(columns[-1:], Apply(symbol, columns)))


# --- from a state to a counterexample -------------------------------------------------------------


def minimise(
    context: Context, obligation: Obligation, found: Counterexample, seconds: float = 5.0
) -> Counterexample:
    """Return a smaller counterexample inside `found`, one that the evaluator agrees with.

    For structures of a quantified solver, which can be large. `found` must refute the
    obligation. Elements that the step does not mention are removed one by one, then rows of
    mutable relations, as long as the rest still refutes the obligation.
    """
    deadline = Deadline(seconds)

    def attempt(before: Structure) -> Counterexample | None:
        step = found.step
        after = None
        if obligation.kind == "preserved":
            assert step is not None
            after = apply(context.model, step.action, before, step.arguments)
        candidate = Counterexample(before, step, after)
        return candidate if refutes(context, obligation, candidate) else None

    best = found
    if obligation.kind == "initial":
        return confirmed_counterexample(context, obligation, best)
    progress = True
    while progress and deadline.remaining > 0:
        progress = False
        for before in _without_element(context.model, best):
            if deadline.remaining <= 0:
                break
            smaller = attempt(before)
            if smaller is not None:
                best, progress = smaller, True
                break
    relations = [s for s in context.model.symbols if s.mutable and s.result == BOOL]
    for symbol in sorted(relations, key=lambda s: -len(found.before.relations[s])):
        best = _with_fewer_rows(best, symbol, attempt, deadline)
    return confirmed_counterexample(context, obligation, best)


def _with_fewer_rows(
    best: Counterexample,
    symbol: Symbol,
    attempt: Callable[[Structure], Counterexample | None],
    deadline: Deadline,
) -> Counterexample:
    """Leave out rows of one relation: all, then halves of what is left, down to single ones."""
    rows = sorted(best.before.relations[symbol], key=repr)
    size = len(rows)
    while size:
        start = 0
        while start < len(rows) and deadline.remaining > 0:
            rest = rows[:start] + rows[start + size :]
            relations = {**best.before.relations, symbol: frozenset(rest)}
            smaller = attempt(replace(best.before, relations=relations))
            if smaller is None:
                start += size
            else:
                best, rows = smaller, rest
        size //= 2
    return best


def _without_element(model: Model, found: Counterexample) -> Iterator[Structure]:
    before = found.before
    used = set()
    if found.step is not None:
        used = {(v.sort, element) for v, element in found.step.arguments.items()}
    for declaration in model.sorts:
        sort, carrier = declaration.sort, before.carriers[declaration.sort]
        if isinstance(declaration, EnumSort) or len(carrier) == 1:
            continue
        removable = carrier[1:] if sort in model.orders else carrier
        if sort in model.counters:
            removable = carrier[-1:]  # a counter has no gaps
        for gone in reversed(removable):
            if (sort, gone) in used:
                continue
            yield without_elements(before, sort, (gone,))


def from_encoded(
    context: Context, obligation: Obligation, state: Structure, arguments: Mapping[Var, Value]
) -> Counterexample | None:
    """Return what a state of the encoded model says of the model itself.

    None if it does not refute the obligation there. Functions that the encoding turned into
    relations are functions again; `arguments` are those of the encoded action.
    """
    encoded = {symbol.name: rows for symbol, rows in state.relations.items()}
    functions = {symbol.name: rows for symbol, rows in state.functions.items()}
    before = Structure(
        state.carriers,
        {s: encoded[s.name] for s in context.model.symbols if s.result == BOOL},
        {
            s: functions[s.name]
            if s.name in functions
            else {row[:-1]: row[-1] for row in encoded[s.name]}
            for s in context.model.symbols
            if s.result != BOOL
        },
    )
    action = obligation.action
    step = None if action is None else Step(action, {v: arguments[v] for v in action.parameters})
    found = replayed(context.model, obligation, before, step)
    return found if found is not None and refutes(context, obligation, found) else None
