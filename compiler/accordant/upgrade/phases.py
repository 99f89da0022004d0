"""The obligations of a full stop, split by phase so that each part is simple.

Every action is in a phase, and has to preserve every property there. An action that needs the stop
to have happened, or not, is simplified with that knowledge, and so are the properties. After the
stop the formulas are then mostly the new version's own, and the cache has their proofs. Where they
differ in anything, such as a field or a sender of a message, they are other formulas.

The last phase also takes every node to be upgraded, since a full stop migrates all nodes before any
runs. A node that migrates later takes no step until then, and its migration touches no other node.
So the run is equivalent to one in which it migrates with the others, and stays down. A node that
had never started is one that first starts in the new version. Roles that `stop` are excepted:
their halted nodes never migrate.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from msgspec.structs import replace

from accordant.model.forms import transform
from accordant.model.system import Action, Assertion, Content, Forged, Model, Property, Update
from accordant.model.term import FALSE, TRUE, Symbol, Term, symbols_of
from accordant.upgrade.composition import Composed
from accordant.upgrade.gates import symbol_of

_T = TypeVar("_T")


def phases(composed: Composed, model: Model) -> tuple[Model, ...]:
    """Return models that together have the steps of `model`. The first has its initial state."""
    step = composed.steps[-1]
    if step.stopped is None:
        return (model,)
    stopped = symbol_of(model.ghosts, step.stopped)
    roles = composed.versions[-1].compiled.protocol.roles
    migrating = {role.type.name for role in roles if not role.stops}
    flags = [symbol_of(role, step.flag) for role in model.roles if role.name in migrating]
    gated = tuple(
        action
        for action in model.actions
        if action.changed.isdisjoint((stopped, *flags))
        and action.name not in composed.upgrade_actions
        and stopped in symbols_of(action.guard)
        and not isinstance(action.trigger, Forged)
    )

    def phase(known: Mapping[Symbol, Term]) -> Model:
        actions = tuple(a for a in _given(gated, known) if a.guard != FALSE)
        return replace(model, actions=actions, properties=_given(model.properties, known))

    change = replace(model, actions=tuple(a for a in model.actions if a not in gated))
    return change, phase(dict.fromkeys((stopped, *flags), TRUE)), phase({stopped: FALSE})


def _given(part: _T, known: Mapping[Symbol, Term]) -> _T:
    """Return actions or properties with values in place of some symbols."""
    found: Any = part
    if isinstance(part, tuple):
        found = tuple(_given(one, known) for one in part)
    elif isinstance(part, Action | Assertion | Content | Property | Update):
        found = replace(
            part, **{n: _given(getattr(part, n), known) for n in part.__struct_fields__}
        )
    elif isinstance(part, Term):
        found = transform(part, lambda atom: known.get(atom.symbol, atom))
    return cast(_T, found)
