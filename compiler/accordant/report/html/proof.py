"""The dependency graph of a proof and the next step after a failed one."""

from collections.abc import Callable, Iterator, Mapping
from typing import Final

from accordant.document.proofs import Failure, Node, Relevant, Verification
from accordant.report.html.document import GraphNode, NextStep, Tone
from accordant.report.text.failure import CUT_SHORT, broken, name_for_users
from accordant.report.text.instances import deep_lines

_TONES: Final[Mapping[str, Tone]] = {
    "proved": "good",
    "blocked": "open",
    "open": "bad",
    "refuted": "bad",
}
"""By status, from the best to the worst."""


def graph_of(data: Verification, execution: Callable[[str], int | None]) -> tuple[GraphNode, ...]:
    """Return the graph; nothing if it has no edge and the proof did not fail."""
    if data.failure is None and not any(node.needs for node in data.graph):
        return ()
    boxes = _boxes(data)
    members: dict[str, list[Node]] = {}
    for node in data.graph:
        members.setdefault(boxes.get(node.name, node.name), []).append(node)
    nodes, titles = [], {one.name: one.title or one.name for one in data.actions}
    failing = {one.name for one in data.obligations if one.status == "refuted"}
    for name, group in members.items():
        worst = max(group, key=lambda node: list(_TONES).index(node.status))
        needs = (boxes.get(other, other) for node in group for other in node.needs)
        actions = (
            titles.get(action, action) if action else "the initial state"
            for node in group
            for action in node.open
        )
        shown = (execution(node.name) for node in group)
        named = (f"{n.name} ({n.status})" for n in group if n.status == worst.status)
        is_undecided = worst.status == "open" and failing.isdisjoint(n.name for n in group)
        nodes.append(
            GraphNode(
                name=name,
                kind=worst.kind,
                inferred=worst.inferred,
                status=worst.status,
                tone="open" if is_undecided else _TONES[worst.status],
                text="; ".join(named) if len(group) > 1 else worst.text,
                needs=tuple(other for other in dict.fromkeys(needs) if other != name),
                open=tuple(dict.fromkeys(actions)),
                execution=next((index for index in shown if index is not None), None),
            )
        )
    return tuple(nodes)


def _boxes(data: Verification) -> dict[str, str]:
    """Return one name for all assertions of a handler that has several.

    Every obligation of a handler assumes all of them, so separate nodes would only multiply edges.
    """
    handlers: dict[str, list[str]] = {}
    for obligation in data.obligations:
        if obligation.kind == "assertion" and obligation.action is not None:
            handlers.setdefault(obligation.title or obligation.action, []).append(obligation.name)
    return {
        name: f"{action}: {len(names)} asserts"
        for action, names in handlers.items()
        if len(names) > 1
        for name in names
    }


def _undecided(failure: Failure) -> Iterator[str]:
    """Yield each claim that has undecided obligations, with the steps of these."""
    steps: dict[str, list[str]] = {}
    for one in failure.undecided:
        steps.setdefault(one.claim, []).append(one.step)
    yield from (f"{claim}: {', '.join(dict.fromkeys(own))}" for claim, own in steps.items())


def _searched(failure: Failure) -> Iterator[str]:
    """Yield how far the search for a violating execution went."""
    if failure.checked is None:
        yield "there was none"
        return
    yield f"none was found: {failure.searched}"
    if failure.checked.deep is not None:
        yield from deep_lines(failure.checked.deep)


def next_step(data: Verification) -> NextStep | None:
    """Return the open obligation with its relevant state, and the next command."""
    failure = data.failure
    if failure is None:
        return None
    state = failure.relevant or Relevant([], [], "", [], [])
    lines = {
        "inference gave up": [failure.inference or ""],
        "provisional": [CUT_SHORT] if failure.provisional and failure.relevant else [],
        "open claim": [name_for_users(step.claim) for step in data.failing_steps[:1]],
        "where": state.where,
        "before": state.before,
        "step": [state.step],
        "after": state.after,
        "false for": state.instance,
        "other failing steps": [broken(one) for one in failure.other_steps],
        "undecided, not known to fail": [*_undecided(failure)],
        "search for a violation": [*_searched(failure)],
    }
    given = {label: tuple(items) for label, items in lines.items() if any(items)}
    name = failure.name or ""
    return NextStep(_boxes(data).get(name, name), given, failure.advice, failure.command)
