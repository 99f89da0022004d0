"""The value of a term in a state of the instance, and the state after some updates.

Everything is computed when it is first read. A term that reads nothing which a step has changed is
computed in the state before, so it is the very same literal there.

Integers between two bounds, and the lists of a long execution, are limited in number. A value is
exact wherever the literals of these *limits* are true, and `State.holds` includes them.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache, partial
from typing import Any, NamedTuple, assert_never

from accordant.finite.domains import contributes
from accordant.model.system import Update
from accordant.model.term import (
    BOOL,
    FALSE,
    TRUE,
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
    conjunction,
    disjunction,
    exists,
    free_variables,
    negation,
)
from accordant.modelcheck.circuits import FALSE_LITERAL, TRUE_LITERAL, Literal
from accordant.modelcheck.small_instance.domains import Bindings, unshadowed
from accordant.modelcheck.small_instance.grounding import Grounding
from accordant.modelcheck.small_instance.values import Cell, Cells, Guarded


class Change(NamedTuple):
    """An `update` that happens if `taken` is true, with the `arguments` of its action."""

    taken: Literal
    update: Update
    arguments: Bindings


class State(ABC):
    """One state. It differs from the one `before` it only in the symbols that are `changed`."""

    def __init__(
        self, instance: Grounding, before: State | None, changed: Iterable[Symbol]
    ) -> None:
        self.instance = instance
        self.before = before
        self.changed = frozenset(changed)
        self._known: dict[object, tuple[Any, Sequence[Literal]]] = {}

    @abstractmethod
    def _apply(self, symbol: Symbol, arguments: Cells) -> Cell:
        """Return the value of a changed symbol."""

    @abstractmethod
    def _rows(self, symbol: Symbol) -> Sequence[Guarded]:
        """Return the `rows` of a changed symbol."""

    def holds(self, formula: Term, bindings: Mapping[Var, Cell] = {}) -> Literal:
        """Return the literal that a formula is true, within the limits of the instance."""
        limits = self.instance.limits
        mark = len(limits)
        found = [self.value(formula, bindings), *limits[mark:]]
        del limits[mark:]
        return self.instance.circuit.conjunction(found)

    def fails(self, formula: Term, bindings: Mapping[Var, Cell] = {}) -> Literal:
        """Return the literal that it is false, within these limits."""
        return self.holds(negation(formula), bindings)

    def apply(self, symbol: Symbol, arguments: Cells) -> Cell:
        """Return the value of a symbol."""
        owner = self._owner(symbol)
        return owner._once((symbol, arguments), partial(owner._apply, symbol, arguments))

    def rows(self, symbol: Symbol) -> Sequence[Guarded]:
        """Return a relation's rows, or keys among which are all that a function has entries for."""
        owner = self._owner(symbol)
        rows: Sequence[Guarded] = owner._once(symbol, partial(owner._rows, symbol))
        return rows

    def _owner(self, symbol: Symbol) -> State:
        state = self
        while state.before is not None and symbol not in state.changed:
            state = state.before
        return state

    def _once(self, key: object, compute: Callable[[], Cell]) -> Cell:
        limits = self.instance.limits
        if (known := self._known.get(key)) is not None:
            limits += known[1]
            return known[0]
        mark = len(limits)
        found = compute()
        own: Sequence[Literal] = ()
        if len(limits) > mark:
            own = limits[mark:] = [self.instance.circuit.conjunction(limits[mark:])]
        self._known[key] = found, own
        self.instance.count_step()
        return found

    def value(self, term: Term, bindings: Bindings) -> Cell:
        """Return the value of a term. Raises `OutOfTime` at the instance's deadline."""
        if type(term) is Var:
            return bindings[term]
        if type(term) is Not:
            return -self.value(term.operand, bindings)
        free, read = self.instance.parts_of(term)
        state = self
        while state.before is not None and state.changed.isdisjoint(read):
            state = state.before
        key = (term, *[bindings[variable] for variable in free])
        if (known := state._known.get(key)) is not None and not known[1]:
            return known[0]
        return state._once(key, partial(state._computed, term, bindings))

    def _computed(self, term: Term, bindings: Bindings) -> Cell:
        values, circuit, value = self.instance.values, self.instance.circuit, self.value
        if type(term) is Apply:  # the usual ones come first, since `match` is slow
            return self.apply(term.symbol, tuple([value(a, bindings) for a in term.arguments]))
        if type(term) is Equal or type(term) is Iff:
            sides = value(term.left, bindings), value(term.right, bindings)
            return values.equal(term.left.sort, *sides)
        if type(term) is And or type(term) is Or:
            sign, parts = 1 if type(term) is And else -1, []
            for operand in term.operands:
                if (part := sign * value(operand, bindings)) == FALSE_LITERAL:
                    return sign * part
                parts.append(part)
            return sign * circuit.conjunction(parts)
        match term:
            case Quantified(kind=kind, variables=variables, body=body):
                sign, sought = (1, body) if kind == "exists" else (-1, negation(body))
                return sign * self.instance.joins.has_solution(self, variables, sought, bindings)
            case Implies():
                if (left := value(term.left, bindings)) == FALSE_LITERAL:
                    return TRUE_LITERAL
                return circuit.disjunction((-left, value(term.right, bindings)))
            case Ite():
                if abs(test := value(term.condition, bindings)) == TRUE_LITERAL:
                    return value(term.then if test > 0 else term.otherwise, bindings)
                cases = value(term.then, bindings), value(term.otherwise, bindings)
                return values.choose(term.sort, test, *cases)
            case AtMost():
                return circuit.at_most(value(term.left, bindings), value(term.right, bindings))
            case Arithmetic():
                sides = value(term.left, bindings), value(term.right, bindings)
                return circuit.operation(term.operator, *sides)
            case Truth(value=given) | Number(value=given) | Element(name=given):
                return values.constant(term.sort, given)
            case Operation():
                return values.operation(term, tuple([value(a, bindings) for a in term.arguments]))
            case Sum() | Join():
                return self._folded(term, bindings)
            case Var() | Not() | Apply() | Equal() | Iff() | And() | Or():
                raise AssertionError(term)
        assert_never(term)

    def _folded(self, term: Sum | Join, bindings: Bindings) -> Cell:
        values, variables = self.instance.values, term.variables
        rows = self.instance.joins.solutions(self, variables, _support(term), bindings, term.body)
        parts = [
            (
                there,
                row,
                self.value(term.body, {**bindings, **dict(zip(variables, row, strict=True))}),
            )
            for there, row in values.distinct([variable.sort for variable in variables], rows)
        ]
        if isinstance(term, Sum):
            return values.total((there, part) for there, _, part in parts)
        empty = values.blank(term.sort)
        present = [
            (row, values.choose(term.sort, there, part, empty)) for there, row, part in parts
        ]
        return values.joined(term.sort, present)


class Updated(State):
    """The state after some changes, of which one at most is taken for each symbol.

    Its lists have up to `longest` elements, if that is given.
    """

    def __init__(
        self, before: State, changes: Iterable[Change], longest: int | None = None
    ) -> None:
        self._changes: dict[Symbol, list[Change]] = {}
        for change in changes:
            self._changes.setdefault(change.update.symbol, []).append(change)
        super().__init__(before.instance, before, self._changes)
        self._before = before
        self._longest = longest

    def _apply(self, symbol: Symbol, arguments: Cells) -> Cell:
        values, changes = self.instance.values, self._changes[symbol]
        is_certain = changes[0].taken == TRUE_LITERAL
        found = None if is_certain else self._before.apply(symbol, arguments)
        for taken, update, given in changes:
            formals = dict(zip(update.formals, arguments, strict=True))
            mark = len(self.instance.limits)
            new = self._before.value(update.value, {**given, **formals})
            if self._longest is not None:
                new, fits = values.shortened(symbol.result, new, self._longest)
                self.instance.limit("lists", self._longest, fits)
            self._only_if(taken, mark)
            found = new if is_certain else values.choose(symbol.result, taken, new, found)
        return found

    def _rows(self, symbol: Symbol) -> Sequence[Guarded]:
        circuit, changes = self.instance.circuit, self._changes[symbol]
        stays = -circuit.disjunction(change.taken for change in changes)
        if symbol.result != BOOL and self._before.before is not None:  # not the initial state
            stays = TRUE_LITERAL
        cases = [] if stays == FALSE_LITERAL else [(stays, self._before.rows(symbol))]
        for taken, update, given in changes:
            mark = len(self.instance.limits)
            new = _new_rows(update, self.instance.initial_values.get(symbol))
            rows = self.instance.joins.solutions(
                self._before, update.formals, new, given, update.value
            )
            cases.append((taken, rows))
            self._only_if(taken, mark)
        guards: dict[Cells, list[Literal]] = {}
        for taken, solutions in cases:
            for there, row in solutions:
                guards.setdefault(row, []).append(circuit.conjunction((taken, there)))
        return [(circuit.disjunction(either), row) for row, either in guards.items()]

    def _only_if(self, taken: Literal, mark: int) -> None:
        """Keep the limits of a step that is not taken from restricting the others."""
        limits, circuit = self.instance.limits, self.instance.circuit
        limits[mark:] = (circuit.disjunction((-taken, limit)) for limit in limits[mark:])


@lru_cache(1024)
def _new_rows(update: Update, initial: Term | None) -> Term:
    """Return a formula that holds of a relation's rows, and of a function's new entries."""

    def differs(value: Term) -> Term:
        if isinstance(value, Ite):
            cases = ((value.condition, value.then), (negation(value.condition), value.otherwise))
            return disjunction(conjunction((test, differs(branch))) for test, branch in cases)
        is_default = value == initial and not free_variables(value)
        return FALSE if is_default or value == Apply(update.symbol, update.formals) else TRUE

    return update.value if update.symbol.result == BOOL else differs(update.value)


@lru_cache(1024)
def _support(term: Sum | Join) -> Term:
    """Return a formula that holds wherever the body is not 0 or empty."""
    free = free_variables(term.body)
    found = contributes(unshadowed(term.body, free.union(term.variables)))
    return exists(sorted(free_variables(found) - free, key=repr), found)
