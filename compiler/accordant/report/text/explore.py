"""The report of `explore`, as text."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping

from accordant.model.sorts import ListSort
from accordant.model.system import Model
from accordant.modelcheck.explicit.exhaustive import Ending, Exploration, Visited
from accordant.modelcheck.needs import meets
from accordant.modelcheck.scope import TICKS, Scope, faults, size_option
from accordant.report.text.executions import trace_diagram, trace_text
from accordant.report.text.links import exclusion_lines
from accordant.report.text.plurals import plural

VACUOUS = "no instance of these sizes has an initial state that meets the assumptions"

ENDINGS: Mapping[Ending, str] = {
    "done": "",
    "broken": "",
    "time": "time limit reached",
    "memory": "memory limit reached; raise --memory",
    "disk": "no disk space left for temporary files",
    "interrupted": "interrupted",
}


def exploration_lines(
    model: Model, path: str, found: Exploration, operations: int | None = None
) -> Iterator[str]:
    """Yield the report; its last line is the verdict. `operations`: their limit, on each object."""
    yield f"{path}: {model.name}"
    if operations is not None:
        objects = " and on ".join(claim.object for claim in model.linearizabilities)
        yield f"  Executions have at most {plural(operations, 'operation')} on {objects}."
    if any(TICKS in dict(instance.scope.sizes) for instance in found.visited):
        yield "  Python runs the search, with selected amounts of time."
    elif found.without is not None:
        yield f"  slow: {found.without}, so Python runs the search."
        yield "  With a C compiler it is 1,000 times faster: `pip install ziglang`."
    for instance in found.visited:
        yield f"  {_instance(model, instance)}"
    vacuous: dict[str, list[str]] = {}
    for name, needs in found.too_small_for(model).items():
        vacuous.setdefault(", ".join(f"{n} {sort}" for sort, n in needs.items()), []).append(name)
    for sizes, claims in vacuous.items():
        yield (
            f"  {', '.join(claims)} cannot fail in the fully explored instances: "
            f"a violation needs at least {sizes}"
        )
    if found.unsure:
        names = ", ".join(found.unsure)
        yield f"  {names} undecided: violated only because a finite instance lacks further values"
    if found.found is not None:
        yield ""
        yield f"{found.found.name} is violated by this execution ({found.found.bound}):"
        yield from trace_text(model, found.found.trace).splitlines()
        yield ""
        yield from trace_diagram(model, found.found.trace).splitlines()
        yield from exclusion_lines(model, found.found)
    gap = unchecked(model, path, found)
    yield from [f"  {gap}"] * bool(gap)
    yield ""
    yield f"{'unknown: ' * bool(gap)}{_conclusion(model, found)}"


def unchecked(model: Model, path: str, found: Exploration) -> str:
    """Say why the complete instances do not support a pass, and what to run; or return nothing."""
    whole = [v.scope for v in found.visited if v.complete and v.states]
    if found.found is not None or not whole:
        return ""

    def run(command: str, *options: str) -> str:
        return f"run `{shlex.join(('accordant', command, path, *options))}`"

    asserted = [one.name for action in model.actions for one in action.assertions]
    asked = [*(p.name for p in model.properties if p.kind != "invariant"), *asserted]
    asked = asked or [p.name for p in model.properties]
    if not asked and (model.possibilities or model.eventualities):
        return f"`explore` does not check `possible` or `eventually`; {run('verify')}"
    small = {name: needs for name, needs in found.too_small_for(model).items() if name in asked}
    excluded = [v.scope for v in found.visited if found.ending == "done" and not v.states]
    for name, needs in small.items():
        if any(meets(scope, needs) for scope in excluded):  # by the spec's assumptions
            continue
        larger = whole[-1]
        for sort, size in needs.items():
            larger = larger.resized(sort, max(size, larger.size(sort)))
        larger = Scope(larger.sizes)
        return f"{name} was not checked; {run('explore', *size_option(model, larger))}"
    if found.unsure:
        return f"{', '.join(found.unsure)} cannot be decided in these instances; {run('verify')}"
    covered = {fault for scope in whole for fault in faults(model, scope)}
    values = {p: {dict(s.parameters)[p] for s in whole} for p, _ in whole[0].parameters}
    for scope in (v.scope for v in found.visited if not v.complete):
        new = [p for p, n in scope.parameters if len(values[p]) == 1 and n not in values[p]]
        if new or not faults(model, scope) <= covered:
            what = f"another value of {new[0]}" if new else "a faulty node"
            return (
                f"no instance with {what} was fully explored; "
                f"{run('explore', *size_option(model, scope))}"
            )
    return ""


def _instance(model: Model, instance: Visited) -> str:
    words = plural(instance.states, "state")
    if instance.distinct != instance.states:
        words += f" ({instance.distinct:,} up to symmetry)"
    lacking = "" if instance.missing is None else f", without {instance.missing}"
    if instance.limited:
        lacking += " (limited: steps that leave this range are not taken)"
    share = "all" if instance.complete else f"up to {plural(instance.depth, 'step')}:"
    sizes = instance.scope.describe(model)
    return f"{share} {words}{f' with {sizes}' if sizes else ''}{lacking}"


def _conclusion(model: Model, found: Exploration) -> str:
    if found.found is not None:
        return f"refuted: {model.name}"
    if found.is_vacuous:
        return f"vacuous: {VACUOUS}: {model.name}"
    whole = sum(instance.complete for instance in found.visited if instance.states)
    ending = ENDINGS[found.ending]
    said = f"nothing violated in {plural(whole, 'fully explored instance')}"
    if limited := sum(instance.limited for instance in found.visited if instance.complete):
        lists = " or the length of lists" if model.sorts_of(ListSort) else ""
        said += f", {limited} limited by the range of integers{lists}"
    if not whole:
        said = "nothing violated so far, but no instance was fully explored"
    if found.saved:
        ending += "; continue with --resume"
    return f"{said}; not a proof for all sizes{f' ({ending})' if ending else ''}: {model.name}"
