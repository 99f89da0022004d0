"""The bounds of a check on a stable network, and why nothing moves in a stall there."""

from collections.abc import Iterable, Iterator
from itertools import islice

from accordant.describe.counterexamples.executions import describe_steps
from accordant.describe.counterexamples.links import does_nothing, never_resent
from accordant.model.system import Eventuality, Model, Received, Ticked, TimedOut
from accordant.verdict import Reachable
lazy from accordant.finite import needed_sorts
lazy from accordant.modelcheck.sizes import drawn_sorts


def _listed(names: Iterable[str]) -> str:
    *others, last = dict.fromkeys(names)
    return f"{', '.join(others)} and {last}" if others else last


def bounds(model: Model, claim: Eventuality) -> Iterator[str]:
    """Yield how the model checker bounds the stable phase of a claim that holds."""
    if not claim.stable:
        return
    fresh = (sort for action in model.actions for sort in needed_sorts(model, action))
    if raised := [sort.name for sort in fresh if sort != model.positions]:
        yield f"sizes bound {_listed(raised)} until it is stable; then steps take the next value"
    if drawn := [sort.name for sort in drawn_sorts(model)]:
        yield f"sizes bound the values of {_listed(drawn)} that are in use when it becomes stable"


def why_stalled(model: Model, found: Reachable) -> str:
    """Return one sentence on what keeps a stable execution from its goal.

    Only what was tested on the lasso is given as a cause. The rest says what happens in its cycle.
    """
    endless, steps = found.endless, found.trace.steps
    assert endless is not None
    fired = (step.action.trigger for step in steps[endless.again :])
    # A timer that never fires is kept back, as a watchdog is. Shortening it would only hide why.
    if (one := endless.faster) and any(
        isinstance(t, TimedOut) and t.timer == one.timer for t in fired
    ):
        own, rival, shorter = (f"{a} to {b}" for a, b in (one.delay, one.rival_delay, one.shorter))
        return (
            f"the delays may be the cause: `{one.rival}` ({rival}) can keep firing before "
            f"`{one.timer}` ({own}), and with `{one.timer} after {shorter}` this stall is gone; "
            "rely on that only if the real system keeps such delays"
        )
    cycle = list(zip(steps, describe_steps(model, found.trace), strict=True))[endless.again :]
    cycle = [one for one in cycle if not isinstance(one[0].action.trigger, Ticked)]
    triggers = [step.action.trigger for step, _ in cycle]
    messages = [f"`{one.message}`" for one in triggers if isinstance(one, Received)]
    if cycle and len(messages) == len(cycle):
        return f"nodes send each other {_listed(messages)} forever, so no time passes"
    (without,) = (claim.without for claim in model.eventualities if claim.name == found.name)
    sites = [t.event.site for _, t in cycle if t.event and t.event.site.service not in without]
    if sites and len(sites) + len(messages) == len(cycle):
        return f"the call in line {sites[0].span.line} is repeated forever, so no time passes"
    reasons = [f"{role.name} need not respond" for role in model.roles if role.name in without]
    lost = never_resent(model, found, without)
    reasons += _ignored(model, found)
    if not cycle:
        reasons.append("no timer has to fire" if lost else "no message or timeout is due")
    elif not (reasons or lost):
        causes = (
            f"call in line {text.event.site.span.line}"
            if text.event
            else (text.timeout or text.what).removeprefix("on ")
            for _, text in cycle
            if text.sender is None and (text.event is None or text.event.caller)
        )
        reasons.append(f"each {_listed(causes)} only leads back to where it began")
    seen = ", and ".join(reasons)
    if not lost:
        return f"nothing moves while {seen}"
    cause = f"nothing moves because nothing resends {_listed(f'`{name}`' for name in lost)}"
    return f"{cause}, while {seen}" if seen else cause


def _ignored(model: Model, found: Reachable) -> Iterator[str]:
    """Yield for each node the messages and timeouts of the cycle to which it never reacts."""
    assert found.endless is not None
    trace = found.trace
    taken = zip(trace.steps, trace.states, describe_steps(model, trace), strict=False)
    reacts: dict[tuple[str, str, str | None], bool] = {}
    for step, state, text in islice(taken, found.endless.again, None):
        match step.action.trigger:
            case Received(message=name):
                is_idle = "ignored" in text.choices or does_nothing(model, state, step)
            case TimedOut(timer=timer):
                name = f"timeout {timer}"
                is_idle = "ignored" in text.choices
            case _:
                continue
        key = (text.node, name, text.sender)
        reacts[key] = reacts.get(key, False) or not is_idle
    answered = {(node, name) for (node, name, _), has_reacted in reacts.items() if has_reacted}
    ignored: dict[str, list[str]] = {}
    for (node, name, sender), has_reacted in reacts.items():
        if not has_reacted:
            source = f" from {sender}" if (node, name) in answered else ""
            ignored.setdefault(node, []).append(f"`{name}`{source}")
    yield from (f"{node} keeps ignoring {_listed(names)}" for node, names in ignored.items())
