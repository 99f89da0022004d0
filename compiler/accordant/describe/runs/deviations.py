"""Where in the spec a recorded run deviates from the model."""

from collections.abc import Iterator

from accordant.conformance.explain import Difference, Nearest
from accordant.conformance.trace import Deviates
from accordant.diagnostics import Span
from accordant.frontend import Compiled
from accordant.model.text import show_term
from accordant.typecheck.tree import checked


def _places(compiled: Compiled, near: Nearest) -> list[tuple[Span, str]]:
    """Return what of the spec a step does not fit, each place with a remark."""
    known = dict(near.action.conditions)
    found = [
        (known.get(part, near.action.span), f"false: {show_term(part)}") for part in near.false
    ]
    for difference in near.differences:
        remark = difference.text
        spans: list[Span | None] = list(_statements(compiled, near, difference))
        found += [(span, remark) for span in spans or [near.action.span]]
    return [(span, remark) for span, remark in found if span is not None]


def _statements(compiled: Compiled, near: Nearest, difference: Difference) -> Iterator[Span]:
    """Yield the statements of the action's handler that a difference is about."""
    if difference.effect is not None:
        kind, name = difference.effect
        group = {"send": "sent", "output": "output"}.get(kind, "a timer")
    elif difference.symbol is not None:
        group, name = difference.symbol.holder or difference.symbol.kind, difference.symbol.declared
    else:
        return
    for role in compiled.protocol.roles:
        for handler in role.handlers:
            if (role.type.name, handler.name) != (near.action.role, near.action.handler):
                continue
            for node in checked.walk(handler.body):
                match node:
                    case checked.Assign(variable=variable, span=span):
                        owner = "" if variable.role is None else variable.role.name
                        if (owner, variable.name) == (group, name):
                            yield span
                    case checked.Become(span=span) if (group, name) == (role.type.name, "state"):
                        yield span
                    case checked.Send(message=message, span=span):
                        if (group, name) == ("sent", message.name):
                            yield span
                    case checked.Broadcast(message=message, span=span):
                        if (group, name) == ("sent", message.name):
                            yield span
                    case checked.Emit(output=output, span=span):
                        if (group, name) == ("output", output.name):
                            yield span
                    case checked.Arm(timer=timer) | checked.Disarm(timer=timer):
                        if (group, name) == ("a timer", timer.name):
                            yield node.span
                    case _:
                        pass


def places_in_spec(compiled: Compiled, verdict: Deviates) -> list[tuple[Span, str]]:
    """Return what of the spec a run does not fit, each place with a remark."""
    places = [] if verdict.nearest is None else _places(compiled, verdict.nearest)
    span = _property_span(compiled, verdict)
    whole = any(claim.name == verdict.name for claim in compiled.model.linearizabilities)
    remark = "violated by the recorded history" if whole else "false after this step"
    return places if span is None else [*places, (span, remark)]


def _property_span(compiled: Compiled, verdict: Deviates) -> Span | None:
    for property_ in compiled.model.properties:
        if verdict.kind == "property" and property_.name == verdict.name:
            return property_.span
    for claim in compiled.model.linearizabilities:
        if verdict.kind == "property" and claim.name == verdict.name:
            return claim.span
    for action in compiled.model.actions:
        for assertion in action.assertions:
            if verdict.kind == "assertion" and assertion.name == verdict.name:
                return assertion.span
    return None
