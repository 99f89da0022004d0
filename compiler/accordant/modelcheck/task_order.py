"""The order in which a random walk tries the actions of a spec with services.

Most of these actions are faults. If all were equally likely, a task with five calls would hardly
ever finish, and a walk would never see a certificate that is issued, replaced and then revoked. So
a walk here resembles a real run: tasks mostly continue, new ones start now and then, and faults are
rare. Each walk draws its own rate for every action, so that in some a task pauses at one call, or a
delayed call takes effect only after many other tasks.
"""

from __future__ import annotations

from random import Random
from typing import Final

from accordant.finite.structure import Structure
from accordant.model.calls import CallSite
from accordant.model.system import Action, Crashed, Model, Requested
from accordant.model.term import Symbol

_CONTINUES: Final = 1.0
_STARTS: Final = 0.1
_LANDS: Final = (0.01, 0.1)
_FAULTS: Final = (0.0, 0.1, 0.3)
"""The usual rates of a task's next step, of other events, of late effects and of faults. A walk
takes one of the last two at random."""

_CRASHES: Final = 0.03
"""The rate of crashes in relation to other faults, which are possible only during a call."""

_SPREAD: Final = 1.2
"""The standard deviation of a rate's logarithm between walks."""


class TaskOrder:
    """The rates of one walk."""

    def __init__(self, model: Model, rng: Random) -> None:
        self._rng = rng
        faults = rng.choice(_FAULTS)
        usual: dict[str | None, float] = {}
        calls: dict[str | None, CallSite] = {}
        for site in model.calls:
            usual[site.lands] = rng.choice(_LANDS)
            own: dict[str | None, float] = {site.runs: _CONTINUES, site.answered: _CONTINUES}
            own |= {site.delayed: faults, site.unknown: faults}
            usual |= own
            calls |= dict.fromkeys(own, site)
        self._rates: dict[str, float] = {}
        self._anytime: list[Action] = []
        self._during: dict[Symbol, dict[object, list[Action]]] = {}
        for action in model.actions:
            event = action.trigger.request if isinstance(action.trigger, Requested) else None
            rate = usual.get(event, _STARTS) if event else _STARTS
            if isinstance(action.trigger, Crashed):
                rate = _CRASHES * faults
            if rate == 0:
                continue
            self._rates[action.name] = rate * rng.lognormvariate(0, _SPREAD)
            if event and event in calls:
                site = calls[event]
                for variable in _awaits(model, site):
                    self._during.setdefault(variable, {}).setdefault(site.label, []).append(action)
            else:
                self._anytime.append(action)

    def actions(self, state: Structure) -> list[Action]:
        """Return the actions in a random order, without those of calls that nobody awaits."""
        possible = [*self._anytime]
        for variable, by_label in self._during.items():
            for label in dict.fromkeys(state.functions[variable].values()):
                possible += by_label.get(label, ())
        return sorted(possible, key=lambda action: self._rng.expovariate(self._rates[action.name]))


def _awaits(model: Model, site: CallSite) -> list[Symbol]:
    """Return the variable that says where a site's task waits; in an upgrade there may be two."""
    names = {t.variables[0] for t in model.tasks if (t.role, t.name) == (site.role, site.task)}
    return [one for one in model.symbols if one.holder == site.role and one.declared in names]
