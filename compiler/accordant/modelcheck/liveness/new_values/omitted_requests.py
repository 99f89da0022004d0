"""Whether a loop stays a counterexample once a `fair` request is made with every value.

Fairness is owed to each value of a request's fields, and no loop has all integers. A value that the
loop leaves out is *harmless* if, in some state of the loop, the node refuses it, or takes it and
changes nothing that matters to the claim (see `influence`), or changes that just as the request
that the loop makes there. If all are harmless, a fair execution repeats the loop and inserts or
substitutes one of them in each repetition. There are countably many, so each gets infinitely many
turns. The solver has to show that no other value exists; see `known_state`.
"""

from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

import z3

from accordant.deadline import spend
from accordant.finite.domains import Structure, Value, assume
from accordant.finite.reference import assignments
from accordant.finite.steps import event_inputs, refused
from accordant.model.system import Action, Eventuality, Model, Update
from accordant.model.term import (
    FALSE,
    INT,
    Apply,
    Sort,
    Symbol,
    Term,
    Var,
    conjunction,
    exists,
    implication,
)
from accordant.modelcheck.liveness.new_values.known_state import (
    Bindings,
    Expression,
    KnownState,
    Values,
)
from accordant.verdict import Step

_STEPS: Final = 3_000_000
"""Z3's steps for one question, and their work."""
_STEP_WORK: Final = 3e-7

_SMALL: Final = (10, 1_000, 100_000)
"""An example is within the first of these bounds that has one."""


class Omitted(NamedTuple):
    """Values that may not be harmless exist. These are the `integers` of one, if they are known."""

    integers: tuple[int, ...]


class Moment(NamedTuple):
    """A state of the loop in which a request can arrive, and the loop's step if it is that one."""

    state: Structure
    step: Step | None


class _Effect(NamedTuple):
    """The new value of a symbol, or the rows that a step `repeats` even if they are there."""

    symbol: Symbol
    repeats: bool = False


class FairRequest:
    """The `handlers` of one fair request of a role, in the `moments` of a loop.

    `moving`: the sorts whose values change with each repetition. A request that the loop makes
    stands for those with other such values; see `confirm_fairness`. Only the `symbols` matter.
    """

    def __init__(
        self,
        model: Model,
        claim: Eventuality,
        handlers: Sequence[Action],
        moments: Sequence[Moment],
        moving: Collection[Sort],
        symbols: Collection[Symbol],
    ) -> None:
        self._claim = claim
        self._handlers = [
            refused(handlers[:number], handler, asking=False)
            for number, handler in enumerate(handlers)
        ]
        self._symbols = symbols
        self._moments = moments
        self._moving = moving
        self._values = Values(model, moments[-1].state)
        self._states = [KnownState(self._values, moment.state) for moment in moments]

    def omitted(self, node: Value) -> Omitted | None:
        """Return None only if every value that the loop leaves out at a node is harmless."""
        fields = event_inputs(self._handlers[0])
        finite = tuple(one for one in fields if one.sort not in self._values.unbounded)
        for known in assignments(self._moments[0].state, finite):
            unknown, typed = self._values.fresh(one for one in fields if one not in known)
            event = Bindings({self._handlers[0].node: node, **known}, unknown)
            harmful = (self._is_harmful(number, event) for number in range(len(self._moments)))
            formula = self._values.all((typed, *self._is_left_out(event), *harmful))
            integers = [x for one, x in unknown.items() if one.sort == INT]
            if (found := self._example(formula, integers)) is not None:
                return found
        return None

    def _example(self, formula: Expression, integers: Sequence[Expression]) -> Omitted | None:
        solver = z3.Solver(ctx=self._values.context)
        solver.set(rlimit=_STEPS)
        solver.add(formula)
        answer = solver.check()
        if answer == z3.unknown:
            spend(_STEPS * _STEP_WORK)
        if answer != z3.sat:
            return None if answer == z3.unsat else Omitted(())
        solution = solver.model()
        for bound in _SMALL:
            near = self._values.all(z3.And(-bound <= x, x <= bound) for x in integers)
            if solver.check(near) == z3.sat:
                solution = solver.model()
                break
        return Omitted(tuple(solution.eval(x, model_completion=True).as_long() for x in integers))

    def _is_left_out(self, event: Bindings) -> Iterator[Expression]:
        """Yield, for each request that the loop makes, that the event is another one."""
        for step in (moment.step for moment in self._moments if moment.step is not None):
            pairs = zip(_event(self._handlers[0]), _event(step.action), strict=True)
            yield self._values.any(
                self._states[0].term(own, event)
                != self._values.constant(own.sort, step.arguments[other])
                for own, other in pairs
                if own.sort not in self._moving
            )

    def _is_harmful(self, number: int, event: Bindings) -> Expression:
        """Return that some way to take the event in one state is not harmless."""
        state = self._states[number]
        step = self._moments[number].step
        cases = []
        for handler in self._handlers:
            names = dict(zip(_event(self._handlers[0]), _event(handler), strict=True))
            hidden = [one for one in handler.parameters if one not in names.values()]
            unknown, typed = self._values.fresh(hidden)
            bound = Bindings(
                {names[one]: value for one, value in event.known.items()},
                {names[one]: x for one, x in event.unknown.items()} | unknown,
            )
            parts = [typed, state.term(_enabled(handler), bound)]
            # A further question could use up an answer that the loop relies on.
            if not any(question.name in self._claim.fair for question in handler.questions):
                parts.append(self._differs(state, handler, bound, None))
                if (
                    step is not None
                    and step.arguments[step.action.node] == bound.known[handler.node]
                ):
                    parts.append(self._differs(state, handler, bound, step))
            cases.append(self._values.all(parts))
        return self._values.any(cases)

    def _differs(
        self, state: KnownState, handler: Action, bound: Bindings, step: Step | None
    ) -> Expression:
        """Return that a handler has another effect than a step, or than doing nothing."""
        own = self._effects(handler)
        other = {} if step is None else self._effects(step.action)
        given = Bindings({} if step is None else step.arguments, {})
        cases = []
        for effect, some in (other | own).items():
            row, typed = self._values.fresh(some.formals)
            nothing: Term = FALSE if effect.repeats else Apply(effect.symbol, some.formals)
            default = Update(effect.symbol, some.formals, nothing)
            first = _value(state, own.get(effect, default), bound, [*row.values()])
            second = _value(state, other.get(effect, default), given, [*row.values()])
            cases.append(z3.And(typed, first != second))
        return self._values.any(cases)

    def _effects(self, action: Action) -> dict[_Effect, Update]:
        """Return what matters of a step. Fairness depends on resending, and on restarted timers."""
        effects = {_Effect(one.symbol): one for one in (*action.updates, *action.arming)}
        sends = (one for one in action.updates if one.symbol.kind == "sent")
        for one in (*sends, *action.restarts):
            rows = assume(one.value, Apply(one.symbol, one.formals), False)
            effects[_Effect(one.symbol, repeats=True)] = Update(one.symbol, one.formals, rows)
        return {effect: one for effect, one in effects.items() if effect.symbol in self._symbols}


def _event(action: Action) -> tuple[Var, ...]:
    return action.node, *event_inputs(action)


def _enabled(action: Action) -> Term:
    """Return the guard of an action, and what its contents and definitions are."""
    contents = (
        one.formula
        if one.value is not None
        else implication(exists(one.variables, one.formula), one.formula)
        for one in action.contents
    )
    return conjunction((action.enabling, *contents))


def _value(
    state: KnownState, update: Update, bound: Bindings, row: Sequence[Expression]
) -> Expression:
    known = {one: value for one, value in bound.known.items() if one not in update.formals}
    unknown = {**bound.unknown, **dict(zip(update.formals, row, strict=True))}
    return state.term(update.value, Bindings(known, unknown))
