"""An execution as a `scenario` of the language: its steps, and what is so at its end."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from accordant.describe.counterexamples.calls import CallEvent
from accordant.describe.counterexamples.clocks import readings
from accordant.describe.counterexamples.executions import StepText, describe_step
from accordant.describe.counterexamples.states import Painter, added, changes
from accordant.finite.domains.naming import Naming
from accordant.finite.structure import Structure
from accordant.model.system import Model, Ticked
from accordant.verdict import Trace

_TOO_LONG = re.compile(r"-?\b\d{19,}\b")
_OPEN = re.compile(rf"(?:some )?(?:\{{[^{{}}]*\}}|{_TOO_LONG.pattern})")
"""What a scenario cannot spell: sets, and integers that are too long for a literal."""


def scenario_text(model: Model, trace: Trace, name: str, broken: str | None, mark: str = "") -> str:
    """Return a declaration that the execution fits.

    `broken`: the property that it violates, if that is what it is to show. `mark` is added to the
    names of nodes and values, for specs that have something of such a name.
    """
    painter = Painter(model, trace.states[0], trace.named, plain=True)
    painter.naming = _names(model, trace.states[0], painter.naming, mark)
    lines = [f"scenario {name}:"]
    nodes = list(_nodes(model, trace.states[0], painter.naming))
    given = [f"{', '.join(names)}: {role}" for role, names in nodes]
    given += [f"{parameter} = {value}" for parameter, value in trace.parameters]
    if given:
        lines.append(f"    with {', '.join(given)}")
    steps: list[str] = []
    delayed: dict[object, CallEvent] = {}
    for step in trace.steps:
        text = describe_step(painter, step)
        if (event := text.event) is not None:
            if event.kind == "delayed":
                delayed[event.copy] = event
            made = delayed[event.copy] if event.kind == "lands" else event
            operation = made.site.label.partition(".")[2]
            written = _OPEN.sub("_", made.site.written(made.arguments, operation))
            steps.append(f"{made.caller}: {written} {event.kind}")
        elif not isinstance(step.action.trigger, Ticked):
            steps.append(_line(text))
        elif steps[-1:] != ["..."]:
            steps.append("...")
    lines += [f"    {line}" for line in steps]
    expected = f"violation of {broken}"
    if broken is None:
        known = set(re.findall(r"\w+", "\n".join(lines)))
        expected = " and ".join(_ending(model, trace, painter, known)) or "true"
    return "\n".join([*lines, f"    expect {expected}"]) + "\n"


def _names(model: Model, start: Structure, naming: Naming, mark: str) -> Naming:
    """Return names as a scenario has them: of a single node its role's, of the least `zero`."""
    names = {}
    for (sort, element), name in naming.names.items():
        if sort in model.singles:
            name = sort.name
        elif sort in model.orders and element == start.carriers[sort][0]:
            name = "zero"
        elif model.sort(sort.name).atomic:
            name += mark
        names[sort, element] = name
    return Naming(names, naming.collections)


def _nodes(model: Model, start: Structure, naming: Naming) -> Iterator[tuple[str, Sequence[str]]]:
    for role in model.roles:
        if role.sort is not None and role.sort not in model.singles:
            yield role.sort.name, [naming(role.sort, n) for n in start.carriers[role.sort]]


def _line(step: StepText) -> str:
    """Return a step as a line: what was picked and answered is left open, and so are sets."""
    what = (step.timeout or step.what).removeprefix("on ")
    if what.startswith("crash"):
        what = "crash"
    if what.startswith("forge "):
        what = what.partition(" to ")[0]
    sender = "" if step.sender is None else f" from {step.sender}"
    return f"{step.node}: {_OPEN.sub('_', what)}{sender}"


def _ending(model: Model, trace: Trace, painter: Painter, known: set[str]) -> Iterator[str]:
    """Yield what the last step has changed, as formulas over names that are `known`."""
    if not trace.steps:
        return
    before, after = (painter.picture(state) for state in trace.states[-2:])
    variables = {
        f"{name}.{variable.name}": variable
        for role in model.roles
        for (sort, _), name in painter.naming.names.items()
        if sort == role.sort
        for variable in role.variables
    }
    clocks = dict(readings(model, trace.states[-1], painter.naming))
    for change in changes(before, after):
        text = f"{change.place} = {change.after}"
        variable = variables.get(change.place)
        if variable is not None and variable.is_state:
            text = f"{change.place.rpartition('.')[0]} is {change.after}"
        elif change.after in ("true", "false"):
            text = f"{'' if change.after == 'true' else 'not '}{change.place}"
        is_phase = variable is not None and variable.is_phase
        if is_phase or change.place in clocks or _TOO_LONG.search(text):
            continue
        is_ghost = " " in change.place.partition("[")[0]  # such as `invoked Write[c1]`
        if not is_ghost and _speaks_of(model, painter, text, known):
            yield text
    for record in added(before, after):
        text = record.partition(" to every ")[0]
        if not _OPEN.search(text) and _speaks_of(model, painter, text, known):
            yield text


def _speaks_of(model: Model, painter: Painter, text: str, known: set[str]) -> bool:
    """Whether all nodes and values in a formula have names in the scenario."""
    named = {name for (s, _), name in painter.naming.names.items() if model.sort(s.name).atomic}
    return named.intersection(re.findall(r"\w+", text)) <= known | {"zero"}
