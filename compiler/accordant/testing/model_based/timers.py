"""Follows the model's timers for a played node, and finds those that its code has lost.

A timer that runs in the model is *needed* while its timeout would do something. The code may cancel
any other: the model allows that timer to fire at once, to no effect.
"""

from collections import defaultdict
from collections.abc import Hashable, Iterable, Iterator, Mapping
from dataclasses import dataclass
from itertools import chain

from accordant_runtime.contract import NodeId
from msgspec.structs import replace

from accordant.conformance.actions import picked
from accordant.conformance.effects import Occurrence
from accordant.finite.domains import Structure
from accordant.finite.steps import Machine
from accordant.model.system import Action, TimedOut
from accordant.model.term import Var, conjunction, conjuncts, symbols_of
from accordant.testing.model_based.comparison import Behaviour, armed_after, visible


@dataclass(frozen=True, slots=True)
class Timers:
    """The model's timers of one node after a step, each as its `arm`.

    The `lost` ones are needed, and the code has not set them. By name, the `awaited` ones are lost
    and would send or output something, and a private timer has `shown` such effects in this step.
    """

    running: frozenset[Occurrence] = frozenset()
    lost: frozenset[Occurrence] = frozenset()
    awaited: frozenset[str] = frozenset()
    shown: frozenset[str] = frozenset()


def effects_of(
    machine: Machine, action: Action, arguments: Mapping[Var, Hashable], state: Structure
) -> tuple[Occurrence, ...]:
    """Return the messages, outputs and timer operations of a step from `state`."""
    values = tuple(arguments[parameter] for parameter in action.parameters)
    return tuple(
        Occurrence(compiled.effect.kind, compiled.effect.name, fields, receiver)
        for compiled in machine.effects(action)
        for fields, receiver in compiled(state, values)
    )


def fired_by(action: Action | None, arguments: Mapping[Var, Hashable]) -> Occurrence | None:
    """Return the timer whose timeout a step of the model is."""
    if action is None or not isinstance(action.trigger, TimedOut):
        return None
    fields = tuple(tuple(arguments[v] for v in field.variables) for field in action.trigger.fields)
    return Occurrence("arm", action.trigger.timer, fields, None)


class TimerCheck:
    """Evaluates the `timeouts` of each role as if their deadlines had passed."""

    def __init__(self, machine: Machine, timeouts: Mapping[str, Iterable[Action]]) -> None:
        self._machine = machine
        clocks = machine.model.clocks
        self._deadlines = {
            (timer.role.name, timer.name): clocks.deadline_of(timer)
            for timer in machine.model.timers
            if clocks is not None
        }
        timed = set(self._deadlines.values())
        self._probes: dict[tuple[str, str], list[tuple[Action, list[Var]]]] = defaultdict(list)
        for action in chain.from_iterable(timeouts.values()):
            assert isinstance(action.trigger, TimedOut)
            guard = conjunction(
                [c for c in conjuncts(action.guard) if timed.isdisjoint(symbols_of(c))]
            )
            updates = tuple(update for update in action.updates if update.symbol not in timed)
            probe = replace(action, name=f"{action.name} when due", guard=guard, updates=updates)
            variables = [v for field in action.trigger.fields for v in field.variables]
            self._probes[action.role, action.trigger.timer].append((probe, variables))

    def settled(
        self,
        role: str,
        node: NodeId,
        running: Iterable[Occurrence],
        did: Behaviour,
        state: Structure,
    ) -> Timers:
        """Compare the timers that are `running` in the `state` after a step with the code's."""
        kept, lost, awaited, shown = set(running), set[Occurrence](), set[str](), set[str]()
        for timer in kept - did.timers:
            steps = list(self._timeouts(role, node, timer, state))
            if did.private_timeout:
                # One private timer may repeat the messages of many timeouts; the model takes one.
                same = [due for due, _ in steps if visible(due) and {*visible(due)} <= {*did.done}]
                if same:
                    shown.add(timer.name)
                    if not any(timer in armed_after((), due) for due in same):
                        kept.remove(timer)
                        continue
            if any(
                changes or visible(due) or armed_after((), due) - {timer} for due, changes in steps
            ):
                lost.add(timer)
                if all(visible(due) for due, _ in steps):
                    awaited.add(timer.name)
            elif not any(armed_after((), due) for due, _ in steps) and self._may_lapse(role, timer):
                kept.remove(timer)
        return Timers(frozenset(kept), frozenset(lost), frozenset(awaited), frozenset(shown))

    def early(self, role: str, node: NodeId, did: Behaviour, state: Structure) -> Iterator[str]:
        """Yield the timers that a step has set to fire before their deadlines in `state`."""
        for timer, fires in did.deadlines:
            key = (node, *_columns(timer))
            for row in state.relations[self._deadlines[role, timer.name]]:
                if row[:-1] == key and isinstance(row[-1], int) and fires < row[-1]:
                    yield f"`{timer}` fires {row[-1] - fires} ms earlier than the spec allows"

    def _may_lapse(self, role: str, timer: Occurrence) -> bool:
        """Whether an ignored timeout can happen now. A `pick` may only lack a value so far."""
        probes = self._probes[role, timer.name]
        return not self._deadlines and not any(picked(probe) for probe, _ in probes)

    def _timeouts(
        self, role: str, node: NodeId, timer: Occurrence, state: Structure
    ) -> Iterator[tuple[tuple[Occurrence, ...], bool]]:
        """Yield the effects of each step for a timeout, and whether it changes the state."""
        for probe, variables in self._probes[role, timer.name]:
            known: dict[Var, Hashable] = {probe.node: node}
            known.update(zip(variables, _columns(timer), strict=True))
            for arguments in self._machine.enabled(probe, state, known):
                changes = self._machine.changes(probe, state, arguments).values()
                changed = any(change.gained or change.lost or change.put for change in changes)
                yield effects_of(self._machine, probe, arguments, state), changed


def _columns(timer: Occurrence) -> Iterator[Hashable]:
    """Yield the columns of a timer's fields, each of which is a row."""
    for row in timer.fields:
        assert isinstance(row, tuple)
        yield from row
