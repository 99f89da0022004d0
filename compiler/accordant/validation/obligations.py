"""What has to hold for a run of the code to be what the model says.

A step ends in one of three ways. For `on Ask when voted = none`:

- `taken`: where the guard holds, the variables, durable writes and effects are the action's.
- `ignored`: where no guard holds, the code returns None and has changed nothing.
- `asked`: if a handler needs the answer to an `ask`, the code returns only that question. It must
  have changed nothing, because the driver runs the step again with the answer.

A taken step may assume the action's assertions, which the spec's proof establishes. So `log[i]`
need not be safe in every state, but only where the model asserts that `i` is in range.
"""

from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass
from functools import partial

from accordant.validation import algebra, functions, logic
from accordant.validation.actions import Handler, Step
from accordant.validation.algebra import within
from accordant.validation.durability import Durability
from accordant.validation.effects import same_effects, selected
from accordant.validation.events import Event, Vocabulary
from accordant.validation.logic import FALSE, TRUE, Term, any_of, both, implies, negate
from accordant.validation.python.loops import UNREPEATABLE
from accordant.validation.python.nodes import Run
from accordant.validation.python.paths import Fault
from accordant.validation.python.source import Unsupported
from accordant.validation.semantics import Semantics
from accordant.validation.values import (
    NOTHING,
    UNSORTED,
    Atom,
    Constant,
    Items,
    Loop,
    Product,
    Sequence,
    Stream,
    Value,
    any_item,
    cases,
    frozen,
    guarded,
    is_none,
)
from accordant.validation.world import abstract, entry_type


@dataclass(frozen=True, slots=True)
class Goal:
    """A formula that has to hold, for all values of its free variables.

    `subject` says in words what it is about. It may be that the code does not have a `fault`.
    """

    subject: str
    formula: Term
    fault: Fault | None = None


class Obligations:
    """The goals for the runs of one role's code."""

    def __init__(
        self, semantics: Semantics, vocabulary: Vocabulary, durability: Durability
    ) -> None:
        self._semantics, self._vocabulary, self._durability = semantics, vocabulary, durability

    def state(self, run: Run, expected: Mapping[str, Value]) -> list[Goal]:
        """Return the goals for a constructor, given the abstract variables that it has to give."""
        return [*_faults(run), *self._variables(run, expected)]

    def kept(self, run: Run, value: Value) -> list[Goal]:
        """Return the goals for a constructor that is given the fields of a value."""
        same = partial(algebra.equal, run.result, value, exact=True)
        return [*_faults(run), *_guarded("a record", lambda: iter([("a record's fields", same())]))]

    def _variables(self, run: Run, expected: Mapping[str, Value]) -> Iterator[Goal]:
        yield Goal("the rest of the node", run.intact)
        for name, variable in self._semantics.world.variables.items():
            value = run.variables[name]
            # A variable that neither side has touched is still the same object, and needs no goal.
            if value is not variable.value or expected[name] is not self._semantics.before[name]:
                yield from _guarded(
                    f"`{name}`", partial(self._variable, name, value, expected[name])
                )

    def _variable(self, name: str, value: Value, expected: Value) -> Iterator[tuple[str, Term]]:
        variable = self._semantics.world.variables[name]
        type_, value = variable.type, frozen(value) if variable.kind == "const" else value
        absent = self._semantics.absent.get(name) or algebra.default(entry_type(type_)) or NOTHING
        same = algebra.equal(abstract(value, type_, absent), expected, exact=True)
        yield f"`{name}`", both(within(value, type_, goal=True), same)

    def ignored(self, run: Run) -> list[Goal]:
        """Return the goals for an event that no handler accepts."""
        unchanged = self._variables(run, self._semantics.before)
        refused = Goal(
            "whether the event is accepted", logic.either(is_none(run.result), self._asks(run))
        )
        return [*_faults(run), refused, *unchanged]

    def taken(self, run: Run, step: Step) -> list[Goal]:
        """Return the goals for an event that a handler accepts."""
        effects, listed = _effects(run.result)
        goals = [
            Goal("whether the event is accepted", listed),
            Goal(
                UNREPEATABLE,
                negate(_unsorted(effects)),
                Fault(TRUE, "unsupported", UNREPEATABLE, None),
            ),
            *self._variables(run, step.variables),
            *_guarded("the writes", lambda: self._durability.written(effects, step.variables)),
            *_guarded("the effects", lambda: same_effects(self._vocabulary, effects, step.effects)),
        ]
        answered = both(step.premises, negate(self._asks(run)))
        return [
            *(Goal(g.subject, implies(step.premises, g.formula), g.fault) for g in _faults(run)),
            Goal("what is picked", logic.either(self._asks(run), step.guard)),
            *(Goal(g.subject, implies(answered, g.formula), g.fault) for g in goals),
        ]

    def _questions(self, run: Run) -> Items:
        ask = self._vocabulary.classes["Ask"]
        return selected(_effects(run.result)[0], lambda v: getattr(v, "class_", None) is ask)

    def _asks(self, run: Run) -> Term:
        return any_item(self._questions(run))

    def asked(self, run: Run, event: Event, handlers: list[Handler]) -> list[Goal]:
        """Return the goals for a step that returns a question."""
        if (asks := self._asks(run)) is FALSE:
            return []

        def is_due(effect: Value) -> Term:
            assert isinstance(effect, Product)
            question, *own = effect.parts
            return any_of(
                both(
                    _has_key(own, "" if key == answer.question else key),
                    negate(event.answer(key).given),
                    handler.asks(question, key, picks),
                )
                for key, answer in event.answers.items()
                for handler in handlers
                for picks in handler.guesses(run.choices)[:1]
            )

        alone = logic.equal(functions.length_of(Stream(_effects(run.result)[0])), logic.ONE)
        wrong = any_item(self._questions(run), lambda effect: negate(is_due(effect)))
        goals = [
            Goal("the question", both(alone, negate(wrong))),
            *self._variables(run, self._semantics.before),
        ]
        return [Goal(goal.subject, implies(asks, goal.formula), goal.fault) for goal in goals]


def _has_key(fields: list[Value], key: str) -> Term:
    """Return that an `Ask` with these fields after its question has a key; "" stands for none."""
    found = cases(fields[0] if fields else Atom(logic.NO_NODE))
    if not key:  # the value of the literal ""
        return any_of(
            both(c, logic.equal(case.term, logic.NO_NODE))
            for c, case in found
            if isinstance(case, Atom) and case.term.sort == logic.NODE
        )
    return any_of(c for c, case in found if isinstance(case, Constant) and case.value == key)


def _unsorted(items: Items) -> Term:
    """Return that a loop whose order differs between processes has effects."""
    return any_of(
        any_item((item,))
        if item.sorting == UNSORTED
        else logic.exists(item.variables, both(item.condition, _unsorted(item.items)))
        for item in items
        if isinstance(item, Loop)
    )


def _faults(run: Run) -> list[Goal]:
    return [Goal(fault.reason, negate(fault.condition), fault) for fault in run.faults]


def _guarded(subject: str, goals: Callable[[], Iterator[tuple[str, Term]]]) -> list[Goal]:
    """Return goals; one that cannot hold if the code's values are not even of the right kinds."""
    try:
        return [Goal(*goal) for goal in goals()]
    except Unsupported as error:
        return [
            Goal(subject, FALSE, Fault(TRUE, "unsupported", f"{subject}: {error.reason}", None))
        ]


def _effects(result: Value) -> tuple[Items, Term]:
    """Return the effects in a result, and that it is a list."""
    lists = [
        (condition, case)
        for condition, case in cases(result)
        if isinstance(case, Stream | Sequence)
        and case.mutable
        and not getattr(case, "journal", False)
    ]
    items = (
        item for condition, case in lists for item in guarded(condition, algebra.items_of(case))
    )
    return tuple(items), any_of(condition for condition, _ in lists)
