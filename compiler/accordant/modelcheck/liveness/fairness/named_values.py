"""Whether a state of an instance misses the formula of a `possible` for lack of opaque values.

A caller can always name an order that nobody has named before. So the search is repeated from that
state with one further value, then with two, and so on. If one search reaches the formula, so does
the spec, since the steps are real ones.

Steps can use up any number of values, so no search may have enough. The *profile* of a further
value is all the rows that have it. The *view* of a state has the rows without further values, and
how many further values have each profile, as far as a formula can count them. The state counts as
stuck only if some search has visited all its states, and

- has as many further values as one formula can tell apart, and
- has no other views than the search with as many fewer values as one step can name.

Then each view occurs in a state that has unused values left for any step, so more of them lead to
no further view. A search that ends at its limit says nothing either way. Views forget which further
values share a row, so this is no proof, and the counterexample states the number of values.

Views count beyond the size of a quorum, and beyond a literal or an unchanging integer with which
the size of a set is compared. With any other use of a sum over the type, they count all values.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal, cast

from accordant.deadline import spend
from accordant.finite import SETS, endless_opaque, with_more_sets, with_more_values
from accordant.finite.domains import Met, Structure, Value, listed, sorts_inside
from accordant.finite.steps import event_inputs
from accordant.model.formulas.substitute import bound_variables
from accordant.model.layout import leaves
from accordant.model.sorts import SetSort
from accordant.model.system import Action, Model, Requested
from accordant.model.term import (
    BOOL,
    Apply,
    AtMost,
    Equal,
    Ite,
    Join,
    Number,
    Quantified,
    Sort,
    Sum,
    Symbol,
    Term,
    children,
    subterms,
    symbols_of,
)
from accordant.modelcheck.bugs import stored_integers
from accordant.modelcheck.liveness.fairness.calls import call_step, is_late
from accordant.modelcheck.liveness.fairness.picks import orders, with_orders

_MOST_VALUES: Final = 12
"""The most further values of each type."""

_MOST_STEPS: Final = 8_000, 1_500
"""The steps of one search, and those of one that only confirms a cutoff."""

_ROW: Final = 1.5e-5
"""The work for each row in which a state differs from the first."""

type _Changes = frozenset[Value]
type _Further = Mapping[Value, Sort]
type _Goal = Callable[[Structure], bool]
type _Steps = Callable[[Structure], Iterable[Structure]]


class NamedValues:
    """The opaque `sorts` of which some actions or a formula can use values that no state has."""

    def __init__(self, model: Model, actions: Sequence[Action], formula: Term) -> None:
        self._model = model
        named = {variable.sort for variable in bound_variables(formula)}
        terms = [formula]
        for action in actions:
            named.update(_given(model, action))
            contents = (content.formula for content in action.contents)
            terms += action.unfolded(action.guard, *contents, *(u.value for u in action.updates))
        sets = (one for one in model.sorts_of(SetSort) if one.sort in named)
        named.update(*(leaves(one.element) for one in sets))
        self.sorts = sorted(sorts_inside(model, *named) & endless_opaque(model), key=str)
        changed = {symbol for action in actions for symbol in action.changed}
        self._thresholds = {t for term in terms for t in _thresholds(term, self.sorts, changed)}
        read = {symbol for term in terms for symbol in symbols_of(term)}
        self._quorums = [one for one in model.quorums if one.of in self.sorts and one.met in read]
        self._symbols = [one for one in model.symbols if one in read and one.mutable]
        given = (_given(model, action).count(sort) for sort in self.sorts for action in actions)
        self._has_picks = any(symbol.arguments[0] in self.sorts for symbol in orders(model))
        self._named = max((1, *given))
        self._nested = max((1, *(_depth(term, sort) for sort in self.sorts for term in terms)))

    def escapes(self, state: Structure, goal: _Goal, steps: _Steps) -> tuple[bool | None, int]:
        """Return whether further values lead to the goal, or None if that is undecided.

        The number says with how many of them it was certainly missed.
        """
        views, is_stuck, most = list[set[Hashable]](), False, self._countable(state)
        for count in range(_MOST_VALUES + 1):
            if (start := self._start(state, count)) is None:
                break
            further = {
                value: sort
                for sort in self.sorts
                for value in start.carriers[sort][len(state.carriers[sort]) :]
            }
            reached = self._reached(start, further, goal, steps, _MOST_STEPS[is_stuck])
            if reached is True:
                return True, 0
            if reached is None:
                break
            views.append({_view(changes, further, most) for changes in reached})
            is_enough = count >= max(self._named, self._nested, self._quorum(state))
            is_stuck = is_enough and views[count] == views[count - self._named]
        return False if is_stuck else None, max(0, len(views) - 1)

    def _countable(self, state: Structure) -> float:
        """Return how many alike rows a formula can count."""
        if None in self._thresholds:
            return float("inf")
        numbers = stored_integers(state, (t for t in self._thresholds if isinstance(t, Symbol)))
        numbers.update(t for t in self._thresholds if isinstance(t, int))
        return max((self._nested, self._quorum(state), *(1 + abs(number) for number in numbers)))

    def _quorum(self, state: Structure) -> int:
        """Return how many values it may take to form one of their quorums."""
        known = (state.relations[one.met] for one in self._quorums if one.met is not None)
        sizes = range(_MOST_VALUES + 1)
        return max((next(filter(cast(Met, met).of, sizes), len(sizes)) for met in known), default=0)

    def _start(self, state: Structure, count: int) -> Structure | None:
        """Return a state with further values; None if it has too many sets.

        Each of them may use up ordered values, so there are more of these too.
        """
        model = self._model
        if any(2 ** (len(state.carriers[one.of]) + count) > SETS for one in listed(model)):
            return None
        more = with_more_sets(model, with_more_values(model, state, count, self.sorts))
        return None if more is None else with_orders(model, more)

    def _reached(
        self, start: Structure, further: _Further, goal: _Goal, steps: _Steps, limit: int
    ) -> Literal[True] | list[_Changes] | None:
        """Return True at the goal, and else all states up to symmetry; None beyond the limit."""
        reached, seen = [start], {frozenset[Value](): frozenset[Value]()}
        for state in reached:
            if goal(state):
                return True
            for after in steps(state):
                if (limit := limit - 1) < 0:
                    return None
                changes = self._changes(after, start)
                spend(_ROW * len(changes))
                key = changes if self._has_picks else _sorted(changes, further)
                if key not in seen:
                    seen[key] = changes
                    reached.append(after)
        return [*seen.values()]

    def _changes(self, state: Structure, start: Structure) -> _Changes:
        """Return the rows in which a state differs from the `start`, with their symbols' places."""
        return frozenset(
            (number, row)
            for number, symbol in enumerate(self._symbols)
            for row in (
                state.relations[symbol] ^ start.relations[symbol]
                if symbol.result == BOOL
                else state.functions[symbol].items() - start.functions[symbol].items()
            )
        )


def _thresholds(
    term: Term, sorts: Collection[Sort], changed: Collection[Symbol]
) -> Iterator[int | Symbol | None]:
    """Yield the number that each sum over the sorts is compared with; None if that is not known."""

    def is_counting(part: Term) -> bool:
        return isinstance(part, Sum | Join) and any(v.sort in sorts for v in part.variables)

    if is_counting(term):
        yield None
    for whole in (part for part in subterms(term) if any(map(is_counting, children(part)))):
        other = [part for part in children(whole) if not (is_counting(part) and _is_size(part))]
        match whole, other:
            case AtMost() | Equal(), [Number(value=value)]:
                yield value
            case AtMost() | Equal(), [Apply(symbol=symbol)] if symbol not in changed:
                yield symbol
            case _:
                yield None


def _is_size(term: Term) -> bool:
    body = term.body if isinstance(term, Sum) else None
    return isinstance(body, Ite) and (body.then, body.otherwise) == (Number(1), Number(0))


def _view(changes: _Changes, further: _Further, most: float) -> Hashable:
    shared = frozenset(change for change in changes if not _inside(change, further))
    profiles = _profiles(changes, further)
    alike = Counter((further[value], frozenset(rows)) for value, rows in profiles.items())
    return shared, frozenset((profile, min(count, most)) for profile, count in alike.items())


def _profiles(changes: _Changes, further: _Further) -> dict[Value, list[Value]]:
    """Return the rows of each further value that has some, without the names of such values."""
    rows = defaultdict[Value, list[Value]](list)
    for change in changes:
        for value in _inside(change, further):
            rows[value].append(_renamed(change, {**further, value: None}))
    return rows


def _sorted(changes: _Changes, further: _Further) -> _Changes:
    """Rename the further values in the order of their rows, so that most symmetric states agree.

    Any renaming is sound: the values are alike at the start, and only `pick` can tell them apart.
    """
    rows = _profiles(changes, further)
    used = sorted(rows, key=lambda value: (sorted(map(hash, rows[value])), str(value)))
    names = {value: (further[value], number) for number, value in enumerate(used)}
    return frozenset(_renamed(change, names) for change in changes)


def _given(model: Model, action: Action) -> list[Sort]:
    """Return the sort of each value that a step gets from outside the protocol, or picks."""
    is_call = call_step(model, action) is not None or is_late(model, action)
    is_request = isinstance(action.trigger, Requested) and not is_call
    chosen = (variable for choice in action.choices for variable in choice.variables)
    return [one.sort for one in (*(event_inputs(action) if is_request else ()), *chosen)]


def _depth(term: Term, sort: Sort) -> int:
    """Return the most variables of a sort that are bound at one place of a term."""
    bound = term.variables if isinstance(term, Quantified | Sum | Join) else ()
    inner = max((_depth(child, sort) for child in children(term)), default=0)
    return inner + sum(variable.sort == sort for variable in bound)


def _renamed(value: Value, names: Mapping[Value, Value]) -> Value:
    if isinstance(value, tuple):
        return tuple(_renamed(part, names) for part in value)
    if isinstance(value, frozenset):
        return frozenset(_renamed(part, names) for part in value)
    return names.get(value, value)


def _inside(value: Value, further: _Further) -> set[Value]:
    if isinstance(value, tuple | frozenset):
        return {one for part in value for one in _inside(part, further)}
    return {value} if value in further else set()
