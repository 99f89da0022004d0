"""Few values for the integers that nothing is computed from.

The range of an instance has values around every literal of the spec. An input that is only copied
and compared can tell few of them apart, and each would multiply the states. So it takes only:

- the literals that it meets and `radius` + 1 other values, if it is only tested for equality;
- the values within `radius` of those literals, if it is also ordered.

A *duration* is also added to readings of clocks. Two that are a millisecond apart behave alike, so
it takes twice its literals as well, and a constant takes only the least and the greatest value.

This is a heuristic: a spec can count the different values that it has seen. So reports list the
values, and say that the instance lacks the others.
"""

from collections import Counter
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import dataclass

from msgspec.structs import replace

from accordant.finite.domains import (
    RADIUS,
    IntegerClasses,
    Slot,
    alternatives,
    constants,
    inputs,
    intervals,
    leaves,
    needs_range,
    result_of,
)
from accordant.finite.reference import settled_inputs
from accordant.finite.steps import durations, event_inputs, event_key
from accordant.model.system import Action, Axiom, Model, TimedOut
from accordant.model.term import (
    FALSE,
    INT,
    TRUE,
    Apply,
    AtMost,
    Number,
    Symbol,
    Term,
    Var,
    conjunction,
    disjunction,
    equal,
    forall,
)
from accordant.modelcheck.instances.initial_states import assuming
from accordant.modelcheck.sizes import Scope


@dataclass(frozen=True, slots=True)
class FewValues:
    """The values of some `inputs`, by action and parameter, and of some `constants`."""

    inputs: Mapping[tuple[str, Var], tuple[int, ...]]
    constants: Mapping[Symbol, tuple[int, ...]]

    @property
    def values(self) -> set[int]:
        """All of them."""
        return set[int]().union(*self.inputs.values(), *self.constants.values())

    def describe(self) -> list[str]:
        """Return a phrase for each input and constant."""
        named = {(variable.name, values) for (_, variable), values in self.inputs.items()}
        named |= {(symbol.name, values) for symbol, values in self.constants.items()}
        return [f"{name} {_listed(values)}" for name, values in sorted(named)]

    @property
    def missing(self) -> str | None:
        """What an instance with these values lacks, if anything."""
        names = {variable.name for _, variable in self.inputs} | {s.name for s in self.constants}
        return f"other values of {', '.join(sorted(names))}" if names else None

    def impose(self, model: Model) -> Model:
        """Return the model with guards and assumptions that allow no other values."""

        def guarded(action: Action) -> Action:
            own = [_among(v, vs) for (name, v), vs in self.inputs.items() if name == action.name]
            if not own:
                return action
            # As an assumption it does not hand the event to a later handler.
            guard, assumption = (conjunction((*own, f)) for f in (action.guard, action.assumption))
            return replace(action, guard=guard, assumption=assumption)

        axioms = []
        for symbol, values in self.constants.items():
            row = tuple(Var(f"column {n}", sort) for n, sort in enumerate(symbol.arguments))
            formula = forall(row, _among(Apply(symbol, row), values))
            axioms.append(Axiom(f"values of {symbol}", formula, "assumption"))
        if not (axioms or self.inputs):
            return model
        actions = tuple(map(guarded, model.actions))
        return replace(model, actions=actions, axioms=(*model.axioms, *axioms))


def few_values(model: Model, scope: Scope) -> FewValues:
    """Return the values in an instance. Inputs that take its whole range are not listed."""
    if not needs_range(model):
        return FewValues({}, {})
    uses, radius = _Uses(model), dict(scope.sizes).get(INT.name, RADIUS)
    whole, find = set(scope.integers(model)), uses.classes.find
    chosen = {
        (action.name, variable): values
        for action in model.actions
        if not isinstance(action.trigger, TimedOut)  # its fields are those of an `arm`
        for variable in inputs(action)
        if variable not in settled_inputs(model, action, whole)
        if (values := uses.values(find((action.name, variable)), radius, whole))
        and set(values) != whole
    }
    fixed = {
        symbol: extremes
        for symbol in constants(model)
        if INT not in symbol.arguments and (own := find(result_of(symbol))) in uses.durations
        if (extremes := _extremes(model, symbol, uses.values(own, 1, whole)))
    }
    return FewValues(chosen, fixed)


class _Uses:
    """The classes of a model, joined where their values are compared with each other."""

    def __init__(self, model: Model) -> None:
        classes = self.classes = IntegerClasses(model)
        self._longest = max(durations(model), default=1)
        literals: list[tuple[Slot, int]] = []
        ordered: list[Slot] = []
        compared: list[tuple[Slot, str, Term]] = []
        computed, durations_ = [*classes.timed, *classes.counted], list[Slot]()

        def slots(place: str, *terms: Term) -> Iterator[Slot]:
            found = (classes.of(place, leaf) for term in terms for leaf in leaves(term))
            return (slot for slot in found if slot is not None and slot not in classes.timed)

        for slot, place, term in classes.sources:
            if isinstance(term, Number):
                literals.append((slot, term.value))
            else:
                computed.append(slot)
                (durations_ if classes.is_timed(place, term) else computed).extend(
                    slots(place, term)
                )
        for place, term in classes.operands:
            computed += slots(place, term)
        joined, first = list[tuple[Slot, Slot]](), dict[Hashable, Slot]()
        for action in model.actions:  # a later handler gets the values that an earlier one refuses
            for column, variable in enumerate(event_inputs(action)):
                slot = (action.name, variable)
                joined.append(
                    (first.setdefault((action.role, event_key(action), column), slot), slot)
                )
        for place, test in classes.tests:
            sides = [*alternatives(test.left), *alternatives(test.right)]
            own = list(slots(place, *sides))
            if isinstance(test, AtMost) and any((place, s) in classes.unguarded for s in sides):
                computed += own  # the bounds of a range
            if any(classes.is_timed(place, side) for side in sides):
                durations_ += own
            elif not all(isinstance(s, Number) or classes.of(place, s) for s in sides):
                computed += own
            elif own:
                joined += [(own[0], other) for other in own]
                literals += [(own[0], side.value) for side in sides if isinstance(side, Number)]
                ordered += own * isinstance(test, AtMost)
                compared += [(own[0], place, s) for s in sides if not isinstance(s, Number)]
        for pair in joined:
            classes.join(*pair)
        # A constant or parameter may have any value of the range, and the others may have to match.
        rigid = (s for s in model.symbols if not s.mutable)
        given = {classes.find((s, n)) for s in rigid for n in range(len(s.arguments) + 1)}
        self._literals = [(classes.find(slot), value) for slot, value in literals]
        # A claim or handler that compares several terms may need them all to differ.
        distinct = {(classes.find(slot), place, term) for slot, place, term in compared}
        terms = Counter((slot, place) for slot, place, _ in distinct)
        self._least = {slot: n for (slot, _), n in reversed(terms.most_common())}
        self._ordered = set(map(classes.find, ordered))
        self._computed = set(map(classes.find, computed))
        self.durations = set(map(classes.find, durations_)) - self._computed
        self._computed |= given - self.durations

    def values(self, slot: Slot, radius: int, whole: set[int]) -> tuple[int, ...]:
        """Return the values of a class; none if it needs the `whole` range."""
        if slot in self._computed:
            return ()
        own = {value for one, value in self._literals if one == slot}
        near = {value + step for value in own or {0} for step in range(-radius, radius + 1)}
        if slot in self.durations:
            return tuple(sorted(near | {2 * n for n in own - {0} or {self._longest}}))
        least = self._least.get(slot, 0)
        if slot in self._ordered:
            return tuple(sorted(near & whole)) if len(near & whole) >= least else ()
        others = sorted(whole - own, key=lambda value: (abs(value), value < 0))
        return tuple(sorted(own.union(others[: max(radius + 1, least)])))


def _extremes(model: Model, symbol: Symbol, values: tuple[int, ...]) -> tuple[int, ...]:
    """Return the least and greatest positive value of a constant, unless others restrict it."""
    outcomes = {n: conjunction(assuming(model, symbol, n)) for n in values if n > 0}
    if any(outcome not in (TRUE, FALSE) for outcome in outcomes.values()):
        return ()
    allowed = [value for value, outcome in outcomes.items() if outcome == TRUE]
    return tuple(sorted({*allowed[:1], *allowed[-1:]}))


def _among(term: Term, values: tuple[int, ...]) -> Term:
    return disjunction(equal(term, Number(value)) for value in values)


def _listed(values: tuple[int, ...]) -> str:
    parts = (str(low) if low == high else f"{low}..{high}" for low, high in intervals(values))
    return " or ".join(parts)
