"""Clocks that count milliseconds or parts of them, for which Z3 finds times much sooner.

A tick's amount is then what a slow clock gains, and a fast one may gain an extra amount within the
drift. Each such execution is one of the model, whose ticks are in nanoseconds.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final, cast

from msgspec.structs import replace

from accordant.model.clocks import ClockLayout, Ticked
from accordant.model.formulas import forms
from accordant.model.sorts import SetSort
from accordant.model.system import (
    Action,
    Model,
    Update,
)
from accordant.model.term import (
    BOOL,
    INT,
    ZERO,
    Apply,
    Arithmetic,
    Ite,
    Number,
    Sort,
    Term,
    Var,
    arithmetic,
    at_most,
    conjunction,
    forall,
    free_variables,
    ite,
    negation,
)
from accordant.modelcheck.liveness.clocks.timed import rewritten
from accordant.verdict import Step

_EXTRA: Final = Var("extra amount", INT)


@dataclass(frozen=True, slots=True)
class CoarseClocks:
    """Clocks with so many `parts` to a millisecond. With only one, all of them run slow."""

    model: Model
    parts: int

    @property
    def drift(self) -> bool:
        """Whether some clocks can run fast."""
        return self.parts > 1 and self._layout.drift[0] > 0

    @property
    def _layout(self) -> ClockLayout:
        assert self.model.clocks is not None
        return self.model.clocks

    @property
    def _unit(self) -> int:
        """The units of an exact clock in one part."""
        return self._layout.units // self.parts

    def reading(self, clock: Term) -> Term:
        """Return the milliseconds of a coarse clock."""
        return clock if self.parts == 1 else arithmetic("//", clock, Number(self.parts))

    def update(self, update: Update, amount: Var | None = None) -> Update:
        """Return an update with coarse clocks. `amount`: that of the tick, in a tick."""
        is_node_clock = update.symbol.kind == "clock" and update.symbol != self._layout.real
        own = self._clock(update.value, amount) if is_node_clock else None
        return replace(update, value=self._term(update.value, amount) if own is None else own)

    def action(self, action: Action) -> Action:
        """Return an action with coarse clocks."""
        tick = action.trigger if isinstance(action.trigger, Ticked) else None
        amount = None if tick is None else tick.amount
        updates = tuple(self.update(update, amount) for update in action.updates)
        action = replace(rewritten(action, lambda t: self._term(t, amount)), updates=updates)
        if tick is None:
            return action
        slow, fast = self._layout.rates
        most = arithmetic("*", tick.amount, Number(fast - slow)) if self.drift else ZERO
        bounds = [at_most(ZERO, _EXTRA), at_most(arithmetic("*", _EXTRA, Number(slow)), most)]
        for role, nodes in tick.fast:
            bounds.append(self._is_empty(role, _nobody(nodes)))
            if not self.drift:
                bounds.append(self._is_empty(role, nodes))
        parameters = (*action.parameters, _EXTRA, *(_nobody(nodes) for _, nodes in tick.fast))
        return replace(action, parameters=parameters, guard=conjunction((action.guard, *bounds)))

    def start(self, value: int) -> int:
        """Return the exact clock for a coarse one. The middle of a part leaves room for errors."""
        return value * self._unit + (self._unit // 2 if self.parts > 1 else 0)

    def exactly(self, steps: Iterable[Sequence[Step]]) -> Iterator[list[Step]]:
        """Yield groups of steps with ticks in nanoseconds, each one as up to two."""
        slow, fast = self._layout.rates
        behind = 0  # the units that slow clocks have yet to gain
        for group in steps:
            found = list[Step]()
            for step in group:
                if not isinstance(tick := step.action.trigger, Ticked):
                    found.append(step)
                    continue
                given = step.arguments
                behind += cast(int, given[tick.amount]) * self._unit
                total = -(-behind // slow)
                behind -= total * slow
                extra = cast(int, given[_EXTRA]) * self._unit
                hurried = min(total, extra // (fast - slow)) if extra else 0
                nobody = {nodes: given[_nobody(nodes)] for _, nodes in tick.fast}
                if hurried:
                    found.append(Step(step.action, {**given, tick.amount: hurried}))
                if hurried < total:
                    found.append(
                        Step(step.action, {**given, **nobody, tick.amount: total - hurried})
                    )
            yield found

    def _is_empty(self, role: Sort, nodes: Var) -> Term:
        if nodes.sort == BOOL:
            return negation(nodes)
        (member,) = (d.member for d in self.model.sorts_of(SetSort) if d.sort == nodes.sort)
        node = Var("fast node", role)
        return forall((node,), negation(Apply(member, (node, nodes))))

    def _clock(self, term: Term, amount: Var | None) -> Term | None:
        """Return the coarse clock for the exact clock of a node, perhaps after the tick."""
        layout = self._layout
        match term:
            case Apply(symbol=symbol) if symbol in (*layout.clocks, *layout.starts):
                return None if symbol == layout.real else term
            case Arithmetic(operator="+", left=Apply() as clock, right=gain):
                if self._clock(clock, None) is None or amount not in free_variables(gain):
                    return None
                later = arithmetic("+", clock, amount)
                if isinstance(gain, Ite) and self.drift:
                    return arithmetic("+", later, ite(gain.condition, _EXTRA, ZERO))
                return later
            case _:
                return None

    def _term(self, term: Term, amount: Var | None) -> Term:
        layout = self._layout
        if (clock := self._clock(term, amount)) is not None:
            return arithmetic("*", clock, Number(self._unit))
        match term:
            case Arithmetic(operator="//", left=left, right=right) if right == Number(layout.units):
                if (clock := self._clock(left, amount)) is not None:
                    return self.reading(clock)
            case Arithmetic(operator="+", left=Apply(symbol=layout.real) as real, right=gain):
                if amount is not None and amount in free_variables(gain):
                    most = (
                        -(-self._unit // layout.rates[0]) * layout.drift[1]
                    )  # no less than passes
                    return arithmetic("+", real, arithmetic("*", amount, Number(most)))
            case _:
                pass
        return forms.rebuild(term, lambda child: self._term(child, amount))


def _nobody(nodes: Var) -> Var:
    """Return a tick's parameter for the empty set of the sort of `nodes`."""
    return Var(f"no {nodes.name}", nodes.sort)
