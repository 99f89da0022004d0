"""The handlers of a spec, as far as a check has to have run them before its pass means much."""

from collections.abc import Collection

from msgspec.structs import replace

from accordant.model.system import Action, Assertion, Crashed, Forged, Model, Requested, Ticked
from accordant.model.term import FALSE


def handler_name(action: Action) -> str:
    """Return the name of an action's handler, which is the same in each derived model."""
    return f"{action.role}.{action.handler}"


def handlers(model: Model) -> dict[str, Action]:
    """Return the actions that run the spec's code, by name. Faults and failures are left out."""
    faults = {name for site in model.calls for name in (site.unknown, site.delayed, site.lands)}
    return {
        handler_name(action): action
        for action in model.actions
        if not (action.skips or action.raises)
        if not isinstance(action.trigger, Crashed | Forged | Ticked)
        if not (isinstance(action.trigger, Requested) and action.trigger.request in faults)
    }


def marked(model: Model, names: Collection[str]) -> Model:
    """Return a model whose only claims are that each of some actions is never taken."""
    actions = (
        replace(a, assertions=(Assertion(a.name, FALSE),) if a.name in names else ())
        for a in model.actions
    )
    return replace(model, actions=tuple(actions), properties=())
