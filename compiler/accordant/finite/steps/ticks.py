"""The ticks that finite engines try. Any amount of time can pass, so this is only a selection.

A *threshold* is a future reading of a node's clock at which a comparison in the model changes its
value, as far as the present state determines it: a deadline, or `free` in `now >= free`. Time
passes until a clock reaches a threshold or the millisecond before it, for one millisecond, or for
one of the durations that the spec mentions.

Drift does most harm where one clock disagrees with all others. So on the way to a threshold either
its own clock alone runs fast, or any one clock alone runs slow.

Under bounds, time also passes up to the last instant at which a timer may fire or a message may
arrive. A bound on skew may leave no room for drift, so then all clocks also run at one rate. The
caller drops the ticks that go beyond a bound.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import cast

from accordant.finite.domains import Structure, Value, computed_sorts, integer_range
from accordant.finite.fast import Indexes, Program
from accordant.finite.steps.effects import Query
from accordant.model.clocks import NANOSECONDS, Ticked, is_clock, rounded
from accordant.model.formulas.forms import instantiate
from accordant.model.system import Action, Model
from accordant.model.term import (
    BOOL,
    INT,
    ZERO,
    Apply,
    Arithmetic,
    AtMost,
    Equal,
    Ite,
    Number,
    Operation,
    Sort,
    Symbol,
    Term,
    Var,
    arithmetic,
    conjunction,
    free_variables,
    subterms,
    symbols_of,
)

type Node = tuple[Symbol, Value]
"""A node, with the symbol of its clock."""

type _Sets = Mapping[Sort, Mapping[frozenset[Value], Value]]

_FORMS = 16
"""The most linear forms into which conditionals split one side of a comparison."""


@dataclass(frozen=True, slots=True)
class Linear:
    """`factor * now + rest`, where `now` is the reading of `clock`, if there is one."""

    rest: Term
    clock: Apply | None = None
    factor: int = 0


@dataclass(frozen=True, slots=True)
class Comparison:
    """`factor * now + rest <= 0`, for the `variables` that meet a `condition`.

    `row` has the node and `rest`.
    """

    clock: Symbol
    factor: int
    variables: tuple[Var, ...]
    condition: Term
    row: tuple[Term, ...]
    of_timer: bool

    def threshold(self, rest: int) -> int:
        """Return the first reading at which it has changed its value."""
        return -rest // self.factor + 1 if self.factor > 0 else -(rest // self.factor)


def durations(model: Model) -> list[int]:
    """Return the constants of a model that may be durations in milliseconds."""
    return [value for value in integer_range(model, {}, radius=0) if value > 1]


class Ticks:
    """Call it with a state, for the arguments of the ticks to try there, the shortest first."""

    def __init__(
        self, model: Model, action: Action, indexes: Indexes, sizes: Mapping[Sort, int]
    ) -> None:
        assert model.clocks is not None
        assert isinstance(action.trigger, Ticked)
        self._model, self._layout = model, model.clocks
        self._action, self._trigger = action, action.trigger
        self._durations = durations(model)
        self._queries = [
            (one, Query(Program((), indexes, sizes), (), one.variables, one.condition, (one.row,)))
            for one in comparisons(model)
        ]

    def __call__(self, state: Structure) -> Iterator[dict[Var, Value]]:
        """Yield the arguments of each tick."""
        layout, sets = self._layout, self._sets(state)
        nodes = [(c, node) for c in layout.clocks for node in state.carriers[c.arguments[0]]]
        every, thresholds = frozenset(nodes), self.thresholds(state)
        uniform = (frozenset[Node](),) if layout.skew else ()

        def until(node: Node, reading: int, fast: frozenset[Node]) -> int:
            gap = reading * layout.units - _exact(state, node)
            return -(-gap // layout.rates[node in fast])

        found = [(until(nodes[0], self._now(state, nodes[0]) + 1, every), every)]
        found += [(duration * NANOSECONDS, every) for duration in self._durations]
        for node in nodes:
            alone = frozenset((node,))
            for reading in sorted(thresholds.get(node, ())):
                found.append((until(node, reading - 1, alone), alone))
                for fast in (alone, *(every - {slow} for slow in nodes), *uniform):
                    found.append((until(node, reading, fast), fast))
                found += ((until(node, reading - 1, fast), fast) for fast in uniform)
        for node, reading in self._overdue(state):
            for fast in (frozenset((node,)), *(every - {slow} for slow in nodes), *uniform):
                found.append((until(node, reading, fast) - 1, fast))
        for amount in sorted(self._expiring(state)):
            for node in nodes:
                found += ((amount, frozenset((node,))), (amount, every - {node}))
            found += ((amount, fast) for fast in uniform)
        seen = set()
        for amount, fast in sorted(found, key=lambda tick: tick[0]):
            arguments = self.arguments(state, amount, fast, sets)
            if amount > 0 and arguments and (row := tuple(arguments.values())) not in seen:
                seen.add(row)
                yield arguments

    def arguments(
        self, state: Structure, amount: int, fast: frozenset[Node], sets: _Sets | None = None
    ) -> dict[Var, Value] | None:
        """Return the arguments of one tick; None if the instance lacks the set of `fast` nodes."""
        sets = self._sets(state) if sets is None else sets
        arguments = {self._action.node: state.carriers[self._action.node.sort][0]}
        arguments[self._trigger.amount] = amount
        for role, variable in self._trigger.fast:
            own = frozenset(node for clock, node in fast if clock.arguments == (role,))
            arguments[variable] = bool(own) if variable.sort == BOOL else sets[role].get(own)
        if None in arguments.values():
            return None
        return {parameter: arguments[parameter] for parameter in self._action.parameters}

    def _overdue(self, state: Structure) -> Iterator[tuple[Node, int]]:
        """Yield for each armed timer the first reading at which it would be too late."""
        layout = self._layout
        for timer in self._model.timers if layout.late else ():
            clock, rows = layout.clock_of(timer.role), state.relations[layout.deadline_of(timer)]
            assert clock is not None
            for node, *_, deadline in sorted(rows, key=str):
                yield (clock, node), cast(int, deadline) + layout.slack(timer) + 1

    def _expiring(self, state: Structure) -> set[int]:
        """Return the nanoseconds that the messages have left."""
        layout = self._layout
        if layout.real is None or layout.within is None:
            return set()
        (now,) = state.functions[layout.real].values()
        stamps = {row[-1] for symbol in layout.stamps for row in state.relations[symbol]}
        ages = (cast(int, now) - cast(int, stamp) for stamp in stamps)
        return {layout.within * NANOSECONDS - age // layout.drift[1] for age in ages}

    def _now(self, state: Structure, node: Node) -> int:
        return _exact(state, node) // self._layout.units

    def thresholds(self, state: Structure, timers: bool = True) -> dict[Node, set[int]]:
        """Return the thresholds of each node, with or without the deadlines of `timers`."""
        found: dict[Node, set[int]] = {}
        for comparison, query in (one for one in self._queries if timers or not one[0].of_timer):
            for ((value, rest),) in query.run(state).values():
                node, reading = (comparison.clock, value), comparison.threshold(rest)
                if reading > self._now(state, node):
                    found.setdefault(node, set()).add(reading)
        return found

    def _sets(self, state: Structure) -> _Sets:
        """Return the elements of the sorts of fast sets, by role and by their members."""
        found = {}
        for role, variable in self._trigger.fast:
            if variable.sort != BOOL:
                member = next(
                    s for s in self._model.sort(variable.sort.name).symbols if s.arguments
                )
                rows, nodes = state.relations[member], state.carriers[role]
                found[role] = {
                    frozenset(node for node in nodes if (node, element) in rows): element
                    for element in state.carriers[variable.sort]
                }
        return found


def _exact(state: Structure, node: Node) -> int:
    return cast(int, state.functions[node[0]][node[1],])


def comparisons(model: Model) -> Iterator[Comparison]:
    """Yield the comparisons with a clock in a model."""
    assert model.clocks is not None
    for form, condition in dict.fromkeys(_comparisons(model)):
        assert form.clock is not None
        row = (*form.clock.arguments, form.rest)
        free = frozenset[Var]().union(*map(free_variables, (*row, condition)))
        of_timer = not symbols_of(condition).isdisjoint(model.clocks.deadlines)
        variables = tuple(sorted(free, key=str))
        yield Comparison(form.clock.symbol, form.factor, variables, condition, row, of_timer)


def _comparisons(model: Model) -> Iterator[tuple[Linear, Term]]:
    """Yield each comparison with a clock as `form <= 0`, and a formula that binds its variables."""
    claims = [claim.formula for claim in model.properties]
    claims += (s.expectation for s in model.scenarios if not isinstance(s.expectation, str))
    contexts: list[tuple[list[Term], Mapping[Var, Term]]] = [([c], {}) for c in claims]
    for action in model.actions:
        terms = [action.guard, *(content.formula for content in action.contents)]
        terms += (*(u.value for u in action.updates), *(a.formula for a in action.assertions))
        contexts.append((terms, {v: t for v, t in action.definitions.items() if v.sort == INT}))
    computed = computed_sorts(model)
    for terms, definitions in contexts:
        parts = [*dict.fromkeys(part for term in terms for part in subterms(term))]
        for atom in parts:
            for form in _forms(atom, definitions):
                assert form.clock is not None
                free = (v for v in free_variables(form.rest) if v.sort in computed)
                binders = [_binder(v, parts, computed) for v in sorted(free, key=str)]
                if None not in binders:
                    yield form, conjunction(binder for binder in binders if binder is not None)


def _binder(variable: Var, parts: Iterable[Term], computed: frozenset[Sort]) -> Term | None:
    """Return an atom that takes the values of a variable from a relation, list or map."""
    for part in parts:
        if isinstance(part, Apply | Operation) and part.sort == BOOL:
            columns = part.arguments[isinstance(part, Operation) :]
            unbound = (v for v in free_variables(part) if v.sort in computed and v not in columns)
            if variable in columns and not any(unbound):
                return part
    return None


def _forms(atom: Term, definitions: Mapping[Var, Term]) -> Iterator[Linear]:
    """Yield the forms that change their sign where an atom changes its value as time passes."""
    if not isinstance(atom, AtMost | Equal) or atom.left.sort != INT:
        return
    if isinstance(atom, Equal) and Var in (type(atom.left), type(atom.right)):
        return  # it defines or stores a value
    sides = [(atom.left, atom.right), (atom.right, atom.left)][: 1 + isinstance(atom, Equal)]
    for left, right in sides:
        yield from (f for f in linear_forms(Arithmetic("-", left, right), definitions) if f.factor)


def linear_forms(term: Term, definitions: Mapping[Var, Term]) -> list[Linear]:
    """Return the linear forms of the branches of an integer term; none if it has two clocks."""
    if (clock := rounded(term)) is not None:
        return [Linear(ZERO, clock, 1)]
    match term:
        case Var() if term in definitions:
            return linear_forms(definitions[term], definitions)
        case Ite(then=then, otherwise=otherwise):
            return [*linear_forms(then, definitions), *linear_forms(otherwise, definitions)][
                :_FORMS
            ]
        case Arithmetic(operator="+" | "-" as operator, left=left, right=right):
            sign, rights = 1 if operator == "+" else -1, linear_forms(right, definitions)
            return [
                Linear(
                    arithmetic(operator, a.rest, b.rest),
                    a.clock or b.clock,
                    a.factor + sign * b.factor,
                )
                for a in linear_forms(left, definitions)
                for b in rights
                if a.clock is None or b.clock in (None, a.clock)
            ][:_FORMS]
        case (
            Arithmetic(operator="*", left=other, right=Number() as number)
            | Arithmetic(operator="*", left=Number() as number, right=other)
        ):
            return [
                Linear(arithmetic("*", a.rest, number), a.clock, a.factor * number.value)
                for a in linear_forms(other, definitions)
            ]
        case _:
            whole = instantiate(term, definitions)
            return [] if any(map(is_clock, subterms(whole))) else [Linear(whole)]
