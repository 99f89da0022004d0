"""Coverage of runs: which handlers took a step, and why others never did.

A run without a violation says something only about the steps in it. So a monitor counts the actions
that were taken, the events that no handler took, and those that an assumption of the spec blocked.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import assert_never

from accordant.conformance.actions import trigger_name
from accordant.model import system
from accordant.model.system import Action, Model
from accordant.model.term import symbols_of

type Event = tuple[str, str, str]
"""What handlers react to: a role, a kind of event, and the name of a message, request or timer."""


@dataclass(slots=True)
class Coverage:
    """Counts over any number of runs.

    `taken`: by the name of an action of the model, how often it was a step. `ignored`: events that
    no handler took. `put_off`: by action and line of the spec, how often an event had to wait since
    what is assumed there was not so.
    """

    taken: Counter[str] = field(default_factory=Counter)
    ignored: Counter[Event] = field(default_factory=Counter)
    put_off: Counter[tuple[str, int]] = field(default_factory=Counter)

    def add(self, other: Coverage) -> None:
        """Add the coverage of other runs."""
        self.taken += other.taken
        self.ignored += other.ignored
        self.put_off += other.put_off

    def assumptions(self) -> dict[int, int]:
        """Return by line how often an event was put off to keep what the spec assumes there."""
        found = Counter[int]()
        for (_, line), count in self.put_off.items():
            found[line] += count
        return dict(sorted(found.items()))

    def untaken(self, model: Model) -> dict[str, str]:
        """Return by its listed name, for each handler that never took a step, why in words."""
        came, calls = self._events(model), _call_steps(model)
        return {
            name: calls.get(_request(action), ("", ""))[1]
            or self._why(action, came[event_of(action)])
            for name, action in listed(model).items()
            if not self.taken[action.name]
        }

    def unchecked(self, model: Model) -> dict[str, str]:
        """Return the claims that no step could have violated, by name, each with the reason.

        A correct protocol may never run the handler that violates a claim. So it is enough that
        the event of that handler occurred, or the event of one that could have led to it,
        other than a start.
        """
        came, actions = self._events(model), list(handlers(model))
        risks = {
            claim.name: [a for a in actions if not a.changed.isdisjoint(symbols_of(claim.formula))]
            for claim in model.properties
            if claim.kind == "safety"
        }
        for claim in model.linearizabilities:
            risks[claim.name] = _with_effect(actions, {("output", name) for name in claim.outputs})
        for action in actions:
            for assertion in action.assertions:
                risks.setdefault(assertion.name, []).append(action)
        later = [action for action in actions if not isinstance(action.trigger, system.Started)]
        risks[model.name] = later  # conformance
        found = {}
        for name, direct in risks.items():
            causes = _with_causes(model, later, direct)
            if causes and not any(came[event_of(action)] for action in causes):
                more = f" and {len(direct) - 1} more" if len(direct) > 1 else ""
                first = _call_steps(model).get(_request(direct[0]), (direct[0].name,))[0]
                found[name] = f"it depends on {first}{more}, which never ran"
        return found

    def _events(self, model: Model) -> Counter[Event]:
        came = Counter(self.ignored)
        for action in handlers(model):
            came[event_of(action)] += self.taken[action.name]
        return came

    def _why(self, action: Action, came: int) -> str:
        lines = sorted({line for name, line in self.put_off if name == action.name})
        if lines:
            named = " and ".join(map(str, lines))
            return f"the assumption in line {named} was false whenever it could have run"
        if came:
            return "its guard was false whenever the event occurred"
        trigger = action.trigger
        match trigger:
            case system.Received(message=name):
                return f"no `{name}` arrived"
            case system.Requested(request=name):
                return f"`{name}` was never requested"
            case system.TimedOut(timer=name):
                return f"timer `{name}` never fired"
            case system.Started():
                return "no node started"
            case system.Recovered():
                return "no node restarted after a crash"
            case system.Crashed() | system.Forged() | system.Ticked():
                raise AssertionError("this action is not a handler")
            case _:
                assert_never(trigger)


def unfired(timeouts: Mapping[str, int]) -> dict[str, str]:
    """Return the timers of `Run.timeouts` that were left unchecked, each with the reason."""
    never = (name for name, count in timeouts.items() if not count)
    return {f"timer {name}": "it was armed, but never fired" for name in never}


def _with_effect(actions: Iterable[Action], effects: set[tuple[str, str]]) -> list[Action]:
    return [a for a in actions if any((e.kind, e.name) in effects for e in a.effects)]


def _with_causes(model: Model, actions: list[Action], direct: list[Action]) -> list[Action]:
    """Add the handlers that cause the messages, timeouts and calls of these, transitively."""
    kinds = {system.Received: "send", system.TimedOut: "arm"}
    found = {action.name: action for action in direct}
    while True:
        wanted = {(kinds.get(type(a.trigger), ""), trigger_name(a)) for a in found.values()}
        requests = {*map(_request, found.values())}
        called = (c for c in model.calls if requests & {c.runs, c.answered, c.unknown, c.lands})
        wanted |= {("output", site.call) for site in called}
        more = {a.name: a for a in _with_effect(actions, wanted) if a.name not in found}
        if not more:
            return list(found.values())
        found |= more


def handlers(model: Model) -> Iterator[Action]:
    """Yield the actions that are handlers of the spec."""
    for action in model.actions:
        if isinstance(action.trigger, system.Crashed | system.Forged | system.Ticked):
            continue
        if not action.skips and not action.raises:
            yield action


def listed(model: Model) -> dict[str, Action]:
    """Return the handlers by the names that reports give them, and the outcomes of calls."""
    calls = _call_steps(model)
    silent = {name for site in model.calls for name in (site.runs, site.delayed)}
    return {
        calls.get(_request(action), (action.name,))[0]: action
        for action in handlers(model)
        if _request(action) not in silent
    }


def _call_steps(model: Model) -> dict[str, tuple[str, str]]:
    """Return for each hidden request its name in the spec's terms, and what its absence means."""
    found = {}
    for site in model.calls:
        call, line = f"{site.role}'s {site.label}", f"the call in line {site.span.line}"
        found[site.runs] = call, f"{line} never ran"
        found[site.answered] = f"{call} answered", f"{line} was never answered"
        found[site.unknown] = f"{call} unknown", f"{line} never had an unknown outcome"
        if site.delayed is not None and site.lands is not None:
            found[site.delayed] = f"{call} delayed", f"{line} was never delayed"
            found[site.lands] = f"{site.service}.{site.operation} lands", "no call took effect late"
    return found


def _request(action: Action) -> str:
    """Return the name of an action's request; empty for another event."""
    return action.trigger.request if isinstance(action.trigger, system.Requested) else ""


def event_of(action: Action) -> Event:
    """Return what an action reacts to."""
    return action.role, type(action.trigger).__name__, trigger_name(action)
